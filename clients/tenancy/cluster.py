"""Starts clusters with a tenant controller on loopback, and sends requests to them."""

import atexit
import contextlib
import http.client
import json
import os
import pathlib
import socket
import ssl
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from typing import Any, NamedTuple, Self

Json = dict[str, Any]
CAPSULE = "capsule.clastix.io/v1beta2"
RBAC = "rbac.authorization.k8s.io/v1"
TENANT = "capsule.clastix.io/tenant"
MANAGER = "system:serviceaccount:capsule-system:capsule"
VERSIONS = {
    CAPSULE: "Tenant TenantOwner TenantResource GlobalTenantResource GlobalResourceQuota CapsuleConfiguration RuleStatus "
    "ResourcePool ResourcePoolClaim QuantityLedger CustomQuota GlobalCustomQuota ResourcePermit ResourcePermitTemplate",
    RBAC: "Role RoleBinding ClusterRole ClusterRoleBinding",
    "apiextensions.k8s.io/v1": "CustomResourceDefinition",
    "core.oam.dev/v1beta1": "Application ApplicationRevision ComponentDefinition PolicyDefinition ResourceTracker",
    "core.oam.dev/v1alpha1": "Policy Workflow",
    "apps/v1": "Deployment",
    "autoscaling/v2": "HorizontalPodAutoscaler",
    "networking.k8s.io/v1": "NetworkPolicy Ingress IngressClass",
    "storage.k8s.io/v1": "StorageClass",
    "scheduling.k8s.io/v1": "PriorityClass",
    "authorization.k8s.io/v1": "SelfSubjectAccessReview",
    "admissionregistration.k8s.io/v1": "ValidatingWebhookConfiguration MutatingWebhookConfiguration "
    "ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding",
}
MERGE, APPLY = "application/merge-patch+json", "application/apply-patch+yaml"
TIMEOUT = float(os.environ.get("TENANCY_TIMEOUT", "90"))
# The seconds after which a connection is not reused. Servers close idle connections, and http.client does not notice.
MAX_IDLE = 10


class Response(NamedTuple):
    code: int
    body: Json
    warnings: str

    @property
    def ok(self) -> bool:
        return self.code < 300

    @property
    def message(self) -> str:
        return str(self.body.get("message", ""))


def new(kind: str, key: str, labels: Json | None = None, **fields: Any) -> Json:
    """Returns an object. The key is NAME or NAMESPACE/NAME; an empty name stands for the collection."""
    namespace, _, name = key.rpartition("/")
    metadata = {field: value for field, value in {"name": name, "namespace": namespace, "labels": labels}.items() if value}
    version = next((version for version, kinds in VERSIONS.items() if kind in kinds.split()), "v1")
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def path(obj: Json, collection: bool = False) -> str:
    """Returns the URL path of an object or of its collection."""
    kind, metadata = obj["kind"].lower(), obj["metadata"]
    plural = kind[:-1] + "ies" if kind.endswith("y") else kind + ("es" if kind.endswith("s") else "s")
    root = "/api/v1" if obj["apiVersion"] == "v1" else f"/apis/{obj['apiVersion']}"
    scope = f"/namespaces/{metadata['namespace']}" if "namespace" in metadata else ""
    return f"{root}{scope}/{plural}" + ("" if collection or "name" not in metadata else f"/{metadata['name']}")


def user(name: str) -> Json:
    return {"kind": "User", "name": name}


def binding(key: str, role: str, *subjects: Json) -> Json:
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role}
    return new("RoleBinding" if "/" in key else "ClusterRoleBinding", key, roleRef=reference, subjects=subjects)


def pod(key: str, container: Json | None = None, **spec: Any) -> Json:
    return new("Pod", key, spec={"containers": [{"name": "main", "image": "images.example/app:1", **(container or {})}], **spec})


def eventually(read: Callable[[], Any], expected: Any = True, seconds: float = TIMEOUT) -> None:
    """Waits until a function returns the expected value. A missing key or a closed port counts as not yet."""
    deadline, pause = time.monotonic() + seconds, 0.02
    while True:
        try:
            actual = read()
        except (LookupError, OSError) as error:
            actual = error
        if actual == expected:
            return
        assert time.monotonic() < deadline, f"expected {expected!r}, got {actual!r}"
        time.sleep(pause := min(pause * 1.3, 0.5))


def free_port() -> int:
    """Reserves a loopback port until this process exits. Linux assigns it to no other job, but a server with SO_REUSEADDR can listen on it."""
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    atexit.register(reservation.close)
    return int(reservation.getsockname()[1])


class Cluster(contextlib.ExitStack):
    """An API server and its controllers, which are stopped on exit."""

    def __init__(self) -> None:
        super().__init__()
        self.directory = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.port = free_port()
        self.connections = threading.local()
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.tokens = {"admin": os.urandom(16).hex(), MANAGER: os.urandom(16).hex()}
        (self.directory / "tokens").write_text("".join(f"{token},{name},{name},system:masters\n" for name, token in self.tokens.items()))

    def spawn(self, name: str, *command: str) -> None:
        with (self.directory / f"{name}.log").open("ab") as log:
            environment = os.environ | {"KUBECONFIG": self.kubeconfig(MANAGER)}
            self.processes[name] = subprocess.Popen(command, stdout=log, stderr=log, cwd=self.directory, env=environment)
        self.callback(self.stop, name)

    def stop(self, name: str) -> None:
        if process := self.processes.pop(name, None):
            process.kill()
            process.wait()

    def kubeconfig(self, name: str) -> str:
        file = self.directory / f"{name.rpartition(':')[2]}.json"
        server = {"server": f"https://127.0.0.1:{self.port}", "insecure-skip-tls-verify": True}
        entries = {"cluster": server, "user": {"token": self.tokens[name]}, "context": {"cluster": "test", "user": "test"}}
        lists = {f"{field}s": [{"name": "test", field: value}] for field, value in entries.items()}
        if not file.exists():
            file.write_text(json.dumps({"apiVersion": "v1", "kind": "Config", "current-context": "test", **lists}))
        return str(file)

    def start_server(self, *flags: str) -> Self:
        """Starts `stanchion server`."""
        self.spawn("server", stanchion(), "server", f"--listen=127.0.0.1:{self.port}", "--data-dir=data", "--token-auth-file=tokens", *flags)
        eventually(lambda: self.send("GET", "/readyz").ok)
        return self

    def start_reference(self) -> Self:
        """Starts etcd, kube-apiserver and kube-controller-manager from PATH."""
        etcd, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        subprocess.run(["openssl", "ecparam", "-genkey", "-noout", "-name", "prime256v1", "-out", "sa.key"], cwd=self.directory, check=True)
        self.spawn("etcd", "etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}")
        flags = f"""--etcd-servers={etcd} --cert-dir=pki --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={self.port}
            --endpoint-reconciler-type=none --authorization-mode=RBAC --token-auth-file=tokens --service-cluster-ip-range=10.0.0.0/24
            --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=sa.key --service-account-signing-key-file=sa.key"""
        self.spawn("server", "kube-apiserver", *flags.split())
        eventually(lambda: self.send("GET", "/readyz").ok, seconds=300)
        flags = f"""--kubeconfig={self.kubeconfig("admin")} --secure-port=0 --leader-elect=false --use-service-account-credentials
            --controllers=namespace,garbagecollector,serviceaccount,resourcequota,clusterrole-aggregation"""
        self.spawn("controllers", "kube-controller-manager", *flags.split())
        eventually(lambda: bool(self.get("ClusterRole", "admin")["rules"]))
        return self

    def start_manager(self, *flags: str) -> None:
        """Starts `stanchion manager` with webhooks."""
        address = f"127.0.0.1:{free_port()}"
        self.spawn("manager", stanchion(), "manager", "--leader-elect=false", f"--webhook-listen={address}", f"--webhook-url=https://{address}", *flags)
        probe = new("Namespace", "stanchion-admission-probe")
        eventually(lambda: "reserved" in self.create(probe, dry_run=True).message, seconds=300)
        # The mutating webhooks are registered separately. An API server uses them only some time after they can be read.
        tenant = new("Tenant", "admission-probe", spec={"owners": [user("nobody")]})
        eventually(lambda: self.create(tenant, dry_run=True).body["metadata"]["labels"]["kubernetes.io/metadata.name"], "admission-probe")

    def start_with_fault(self, fault: str) -> None:
        """Starts a server and a separate manager whose requests get a fault. `fault` has the fields of a rule, in YAML's flow style."""
        (self.directory / "faults.yaml").write_text(f"rules: [{{{fault}, users: ['{MANAGER}']}}]")
        self.start_server("--in-memory", "--faults=faults.yaml").start_manager()

    def start(self, mode: str) -> Self:
        """Starts Stanchion `embedded`, through `webhooks` on kube-apiserver, or `capsule` there with the command in $CAPSULE."""
        if mode == "embedded":
            self.start_server("--manager")
        elif mode == "webhooks":
            self.start_reference().start_manager()
        else:
            self.start_reference().spawn("manager", os.environ["CAPSULE"])
        # The permission is granted, and admission rejects a user who owns no tenant.
        eventually(lambda: "Tenant assigned" in self.create(new("Namespace", "any"), "nobody", dry_run=True).message, seconds=300)
        return self

    def send(self, method: str, target: str, body: Any = None, actor: str = "", media: str = "application/json") -> Response:
        """Sends a request as a superuser, or as `actor`. Actors are in the group of tenant users, except `operator`."""
        headers = {"Authorization": f"Bearer {self.tokens['admin']}", "Content-Type": media}
        if actor:
            headers["Impersonate-User"] = actor
            if actor != "operator" and not actor.startswith("system:"):
                headers["Impersonate-Group"] = "projectcapsule.dev"
        connection = self.connections.__dict__.pop("idle", None)
        if not connection or time.monotonic() - self.connections.used > MAX_IDLE:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
            connection = http.client.HTTPSConnection("127.0.0.1", self.port, context=tls, timeout=90)
            self.callback(connection.close)
        connection.request(method, target, None if body is None else json.dumps(body), headers)
        response = connection.getresponse()
        text = response.read()
        self.connections.idle, self.connections.used = connection, time.monotonic()
        return Response(response.status, json.loads(text) if text.startswith(b"{") else {"text": text.decode(errors="replace")}, response.getheader("Warning", ""))

    def get(self, kind: str, key: str = "") -> Json:
        """Returns an object or a list, or an empty dictionary."""
        response = self.send("GET", path(new(kind, key)))
        return response.body if response.ok else {}

    def create(self, obj: Json, actor: str = "", dry_run: bool = False) -> Response:
        return self.send("POST", path(obj, collection=True) + "?dryRun=All" * dry_run, obj, actor)

    def patch(self, kind: str, key: str, patch: Json, actor: str = "") -> Response:
        return self.send("PATCH", path(new(kind, key)), patch, actor, MERGE)

    def delete(self, kind: str, key: str, actor: str = "") -> Response:
        return self.send("DELETE", path(new(kind, key)), None, actor)

    def apply(self, *objects: Json) -> None:
        for obj in objects:
            response = self.send("PATCH", f"{path(obj)}?fieldManager=test&force=true", obj, media=APPLY)
            assert response.ok, response

    def condition(self, kind: str, key: str, name: str = "Ready") -> str:
        """Returns the message of a condition once the current generation has been reconciled."""
        obj = self.get(kind, key)
        messages = {condition["type"]: condition["message"] for condition in obj["status"]["conditions"]}
        return str(messages[name]) if obj["status"]["observedGeneration"] == obj["metadata"]["generation"] else "outdated"

    def reconcile(self, obj: Json) -> None:
        """Applies an object and waits until it is Ready."""
        self.apply(obj)
        key = f"{obj['metadata'].get('namespace', '')}/{obj['metadata']['name']}"
        eventually(lambda: self.condition(obj["kind"], key), "reconciled")

    def can(self, actor: str, verb: str, resource: str, namespace: str = "") -> bool:
        plural, _, group = resource.partition(".")
        attributes = {"verb": verb, "group": group, "resource": plural, "namespace": namespace}
        review = new("SelfSubjectAccessReview", "", spec={"resourceAttributes": attributes})
        return bool(self.create(review, actor).body["status"]["allowed"])

    def tenant(self, name: str, namespaces: int = 1, **spec: Any) -> None:
        """Creates a Tenant whose owner has the same name, with the namespaces NAME-1, NAME-2 and so on."""
        self.reconcile(new("Tenant", name, spec={"owners": [user(name)], **spec}))
        for i in range(namespaces):
            self.namespace(f"{name}-{i + 1}", name)
        eventually(lambda: self.get("Tenant", name)["status"]["size"], namespaces)

    def namespace(self, name: str, owner: str) -> None:
        eventually(lambda: self.create(new("Namespace", name), owner).message, "")
        eventually(lambda: self.can(owner, "get", "secrets", name) and bool(self.get("ServiceAccount", f"{name}/default")))


def stanchion() -> str:
    return os.path.abspath(os.environ["STANCHION"])


def replication(name: str, tenant: str, *blocks: Json, **spec: Any) -> Json:
    """Returns a GlobalTenantResource for one tenant."""
    selector = {"matchLabels": {"kubernetes.io/metadata.name": tenant}}
    return new("GlobalTenantResource", name, spec={"tenantSelector": selector, "resources": blocks, **spec})
