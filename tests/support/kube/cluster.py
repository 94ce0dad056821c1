"""A real API server for tests: etcd, kube-apiserver and kube-controller-manager, no nodes.

The programs are found by ``KUBEBUILDER_ASSETS``, the folder that envtest's setup tool prints. Ports are free ones of
loopback, certificates and data live in a temporary directory, and ``stop`` leaves no process.
"""

from __future__ import annotations

import contextlib
import fcntl
import itertools
import json
import os
import signal
import ssl
import subprocess
import urllib.error
import urllib.request
from collections.abc import Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import IO, Any, Final
from urllib.request import HTTPSHandler, OpenerDirector, ProxyHandler, build_opener

import yaml

from support import ROOT
from support.certificates import Certificate
from support.ports import free_ports
from support.waiting import wait_until

CRDS: Final = ROOT / "crds"
PROGRAMS: Final = ("etcd", "kube-apiserver", "kube-controller-manager", "kubectl")
STOP_SECONDS: Final = 10.0
COMMAND_SECONDS: Final = 180.0
REQUEST_SECONDS: Final = 60.0
SERVICES: Final = "10.0.0.0/24"
TOKEN: Final = "administrator"
RBAC: Final = "rbac.authorization.k8s.io"
DEFAULT_ACCOUNT: Final = "/api/v1/namespaces/default/serviceaccounts/default"


class KubeError(AssertionError):
    """The cluster did not start, or a command ended otherwise than expected. The message has its output."""


class Refused(KubeError):
    """The API server refused a request: ``status``, and ``message`` as a person reads it."""

    def __init__(self, status: int, body: str) -> None:
        self.status = status
        try:
            self.message = str(json.loads(body)["message"])
        except (ValueError, KeyError, TypeError):
            self.message = body
        super().__init__(f"{status}: {self.message}")


def assets() -> Path:
    """The folder with the programs.

    Raises:
        LookupError: saying what is missing and what to do.
    """
    folder = os.environ.get("KUBEBUILDER_ASSETS", "")
    if not folder:
        raise LookupError("KUBEBUILDER_ASSETS is not set")
    missing = [name for name in PROGRAMS if not os.access(Path(folder) / name, os.X_OK)]
    if missing:
        raise LookupError(f"KUBEBUILDER_ASSETS={folder} lacks {', '.join(missing)}")
    return Path(folder)


class Cluster:
    """A running control plane, without nodes. ``start`` first, ``stop`` at the end."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.programs = assets()
        self.kubeconfig = directory / "admin.kubeconfig"
        self.server = ""
        self._processes: dict[str, subprocess.Popen[bytes]] = {}
        self._names = itertools.count(1)
        self.etcd = ""
        """Where etcd serves; over HTTP, to anybody."""

    @cached_property
    def certificate(self) -> Certificate:
        """Of the API server, which signs tokens of service accounts with the same key."""
        return Certificate(self.directory, "127.0.0.1", "10.0.0.1", "localhost", "kubernetes")

    @cached_property
    def _requests(self) -> OpenerDirector:
        return requests_over(self.certificate.trusted())

    # --- life ---------------------------------------------------------------------------------

    def start(self) -> None:
        """Start everything, with the CRDs installed. Raises KubeError with the log of what failed."""
        client, peer, secure = free_ports(3)
        self.etcd = f"http://127.0.0.1:{client}"
        self.server = f"https://127.0.0.1:{secure}"
        self.write_kubeconfig(self.kubeconfig)
        self._spawn(
            "etcd",
            f"--data-dir={self.directory / 'etcd'}",
            f"--listen-client-urls={self.etcd}",
            f"--advertise-client-urls={self.etcd}",
            f"--listen-peer-urls=http://127.0.0.1:{peer}",
            "--unsafe-no-fsync=true",
            "--log-level=error",
        )
        self.start_apiserver()
        # Before the controllers: the garbage collector looks for new kinds every 30 seconds only.
        self.install(CRDS)
        self.start_controllers()

    def start_controllers(self) -> None:
        """Start the controller manager, again where it was stopped, and wait until it works."""
        with contextlib.suppress(Refused):
            self.request("DELETE", DEFAULT_ACCOUNT)  # of a former one: it would say nothing of this
        self._spawn(
            "kube-controller-manager",
            f"--kubeconfig={self.kubeconfig}",
            f"--service-account-private-key-file={self.certificate.key}",
            f"--root-ca-file={self.certificate.authority}",
            "--leader-elect=false",
            "--secure-port=0",
            "--kube-api-qps=500",
            "--kube-api-burst=1000",
            "--pvclaimbinder-sync-period=1s",  # 15 by default, which tests of claims would wait for
            "--node-monitor-grace-period=24h",  # nobody sends heartbeats for nodes of tests
        )
        wait_until(lambda: self._exists(DEFAULT_ACCOUNT))

    def start_apiserver(self) -> None:
        """Start the API server, again where it was stopped, and wait until it is ready."""
        certificate, key = self.certificate.file, self.certificate.key
        tokens = self.directory / "tokens.csv"
        tokens.write_text(f"{TOKEN},admin,admin,system:masters\n", "utf-8")
        self._spawn(
            "kube-apiserver",
            f"--etcd-servers={self.etcd}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            f"--secure-port={self.server.rpartition(':')[2]}",
            f"--tls-cert-file={certificate}",
            f"--tls-private-key-file={key}",
            f"--token-auth-file={tokens}",
            "--service-account-issuer=https://kubernetes.default.svc",
            f"--service-account-key-file={certificate}",
            f"--service-account-signing-key-file={key}",
            f"--service-cluster-ip-range={SERVICES}",
            "--authorization-mode=RBAC",
            "--allow-privileged=true",
            "--endpoint-reconciler-type=none",
        )
        wait_until(lambda: self._exists("/readyz"))

    def restart_apiserver(self, *, kill: bool = False) -> None:
        """Have the API server away for a while, as a crash where ``kill``."""
        # Controllers would try again further and further apart, and for half a minute make nothing for the next test.
        self.stop_program("kube-controller-manager", kill=True)
        self.stop_program("kube-apiserver", kill=kill)
        self.start_apiserver()
        self.start_controllers()

    def start_shared(self) -> None:
        """Start it unless another test process has, in the same directory. ``stop_shared`` ends it for all."""
        with (self.directory / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            started = self.directory / "server"
            if started.exists():
                self.server = started.read_text("utf-8")
            else:
                self.start()
                started.write_text(self.server, "utf-8")

    def stop(self) -> None:
        """Kill every process: what they hold is thrown away with the directory."""
        for name in list(self._processes):
            self.stop_program(name, kill=True)

    def stop_program(self, name: str, *, kill: bool = False) -> None:
        """End one of the programs, as a crash where ``kill``."""
        process = self._processes.pop(name)
        process.send_signal(signal.SIGKILL if kill else signal.SIGTERM)
        try:
            process.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()

    def _spawn(self, name: str, *arguments: str) -> None:
        log = self.log(name)
        with log.open("ab") as output:
            process = subprocess.Popen(
                [self.programs / name, *arguments],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                cwd=self.directory,
                start_new_session=True,  # Ctrl-C is for the tests, which then stop it
            )
        self._processes[name] = process
        (self.directory / f"{name}.pid").write_text(str(process.pid), "ascii")

    def log(self, name: str) -> Path:
        """Where a program writes what it has to say."""
        return self.directory / f"{name}.log"

    def _exists(self, path: str) -> bool:
        for name, process in self._processes.items():
            if process.poll() is not None:
                tail = self.log(name).read_text("utf-8", "replace")[-2000:]
                raise KubeError(f"{name} ended with {process.returncode}: {tail}")
        try:
            self.request("GET", path)
        except (Refused, OSError):
            return False
        return True

    # --- requests -----------------------------------------------------------------------------

    def kubectl(
        self, *arguments: str, stdin: str | None = None, code: int | None = 0
    ) -> subprocess.CompletedProcess[str]:
        """Run kubectl as the administrator.

        Raises KubeError if it does not end with ``code``; None = any.
        """
        done = subprocess.run(
            [self.programs / "kubectl", f"--kubeconfig={self.kubeconfig}", *arguments],
            input=stdin,
            capture_output=True,
            text=True,
            timeout=COMMAND_SECONDS,
            env={**os.environ, "HOME": str(self.directory)},
        )
        if code is not None and done.returncode != code:
            raise KubeError(f"kubectl {' '.join(arguments)}: {done.stdout}{done.stderr}")
        return done

    def request(
        self,
        method: str,
        path: str,
        body: Mapping[str, Any] | None = None,
        content_type: str = "application/json",
    ) -> Any:
        """One request to the API as the administrator; far cheaper than kubectl.

        Raises Refused for an answer of 400 and above, OSError when there is none.
        """
        request = urllib.request.Request(
            f"{self.server}{path}",
            method=method,
            data=None if body is None else json.dumps(body).encode(),
            headers={
                "Authorization": f"Bearer {TOKEN}",
                "Content-Type": content_type,
                "Accept": "application/json",
            },
        )
        try:
            with self._requests.open(request, timeout=REQUEST_SECONDS) as answer:
                return decode(answer)
        except urllib.error.HTTPError as error:
            with error:
                raise Refused(error.code, error.read().decode("utf-8", "replace")) from None

    def install(self, directory: Path) -> None:
        """Apply the CRDs of a directory and wait until they are served."""
        self.kubectl("apply", "--server-side", f"--filename={directory}")
        for file in directory.glob("*.yaml"):
            name = yaml.safe_load(file.read_text("utf-8"))["metadata"]["name"]
            wait_until(lambda name=name: self._is_served(name))

    def _is_served(self, crd: str) -> bool:
        # `kubectl wait` fails on a definition that has no conditions yet.
        found = self.request(
            "GET", f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{crd}"
        )
        conditions = found.get("status", {}).get("conditions") or []
        return any(
            each["type"] == "Established" and each["status"] == "True" for each in conditions
        )

    # --- places and people --------------------------------------------------------------------

    def namespace(self) -> str:
        """A fresh namespace. It stays until the end of everything, as deletion takes longer than most tests."""
        name = f"test-{os.getpid()}-{next(self._names)}"
        self.request("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
        account = f"/api/v1/namespaces/{name}/serviceaccounts/default"
        wait_until(lambda: self._exists(account))
        return name

    def as_service_account(self, namespace: str, name: str) -> Path:
        """A kubeconfig that acts as this ServiceAccount, with a token good for an hour."""
        asked = {
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenRequest",
            "spec": {"expirationSeconds": 3600},
        }
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token"
        token = self.request("POST", path, asked)["status"]["token"]
        file = self.directory / f"{namespace}.{name}.kubeconfig"
        return self.write_kubeconfig(file, namespace, token)

    def account(self, namespace: str, name: str, rules: Sequence[Mapping[str, Any]]) -> Path:
        """Make a ServiceAccount with these rights; a kubeconfig that acts as it, once they count."""
        roles = f"/apis/{RBAC}/v1/namespaces/{namespace}"
        for path, body in (
            (f"/api/v1/namespaces/{namespace}/serviceaccounts", {}),
            (f"{roles}/roles", {"rules": rules}),
            (
                f"{roles}/rolebindings",
                {
                    "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": name},
                    "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": namespace}],
                },
            ),
        ):
            self.request("POST", path, {"metadata": {"name": name}, **body})
        asked = (rules[0][field][0] for field in ("verbs", "resources", "apiGroups"))
        wait_until(lambda asked=tuple(asked): self.may(namespace, name, *asked))
        return self.as_service_account(namespace, name)

    def may(self, namespace: str, account: str, verb: str, resource: str, group: str = "") -> bool:
        """Whether a ServiceAccount has a right by now: it comes to count a moment after its role and binding are made."""
        asked = {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SubjectAccessReview",
            "spec": {
                "user": f"system:serviceaccount:{namespace}:{account}",
                "resourceAttributes": {
                    "namespace": namespace,
                    "verb": verb,
                    "group": group,
                    "resource": resource,
                },
            },
        }
        answer = self.request("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", asked)
        return bool(answer["status"]["allowed"])

    def write_kubeconfig(self, path: Path, namespace: str = "default", token: str = TOKEN) -> Path:
        """One that begins in this namespace, of the administrator unless the token is somebody else's."""
        cluster = {"server": self.server, "certificate-authority": str(self.certificate.authority)}
        context = {"cluster": "test", "user": "test", "namespace": namespace}
        document = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": context}],
            "current-context": "test",
        }
        path.write_text(yaml.safe_dump(document), "utf-8")
        path.chmod(0o600)
        return path


def stop_shared(directory: Path) -> None:
    """Kill what ``start_shared`` started, in whichever process."""
    for file in directory.glob("*.pid"):
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(file.read_text("ascii")), signal.SIGKILL)


def decode(answer: IO[bytes]) -> Any:
    """The JSON of an answer, or its text where it is none (``/readyz``)."""
    text = answer.read().decode()
    try:
        return json.loads(text)
    except ValueError:
        return text


def requests_over(context: ssl.SSLContext) -> OpenerDirector:
    """Opens URLs, those of HTTPS with this context.

    ``urlopen`` walks through the environment at each request, in search of proxies, and fails if a gossipctl that runs
    in this process (``CommandLine``) replaces it meanwhile.
    """
    return build_opener(ProxyHandler({}), HTTPSHandler(context=context))
