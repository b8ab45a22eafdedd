"""A hub and two member clusters, with either controller on the hub."""

import base64
import json
import re
import time
from contextlib import ExitStack
from pathlib import Path

from compat.differential import servers
from compat.differential.servers import Json

from .definitions import CHART_TYPES, DEFINITIONS, WIDGET_CRD
from .gateway import Gateway

CLUSTERS = ["local", "east", "west"]
# Applications are in the first one.
NAMESPACES = ["home", "stage", "prod"]
SERVER_FLAGS = ["--in-memory", "--workloads=simulated", "--simulated-pod-start=1ms", "--log-level=warn"]
VELA_FLAGS = [
    "--metrics-addr=127.0.0.1:0",
    "--health-addr=127.0.0.1:0",
    # The settings of KubeVela's chart.
    "--kube-api-qps=400",
    "--kube-api-burst=600",
    "--optimize-disable-component-revision",
    # These only shorten the waits.
    "--max-workflow-wait-backoff-time=3",
    "--max-workflow-failed-backoff-time=3",
]


def path(api_version: str, kind: str, namespace: str = "", name: str = "") -> str:
    """Return the API path of a collection or an object."""
    parts = ["/api" if api_version == "v1" else "/apis", api_version, namespace and f"namespaces/{namespace}"]
    return "/".join(filter(None, [*parts, kind.lower() + "s", name]))


def path_of(item: Json) -> str:
    return path(item["apiVersion"], item["kind"], item["metadata"].get("namespace", ""), item["metadata"]["name"])


class Rejected(OSError):
    """A server responded with an error."""


class Cluster:
    """A `stanchion server` that this tool started."""

    def __init__(self, stack: ExitStack, directory: Path, binary: str, flags: list[str]) -> None:
        directory.mkdir(parents=True)
        self.directory, self.port = directory, servers.free_port()
        command = [
            binary,
            "server",
            f"--data-dir={directory}",
            f"--listen=127.0.0.1:{self.port}",
            *SERVER_FLAGS,
            *flags,
        ]
        self.server = servers.serve(stack, directory, self.port, command)

    def send(self, method: str, target: str, body: Json | bytes | None = None, media: str = "") -> Json:
        response = self.server.send({"send": f"{method} {target}", "body": body, "type": media})
        if response.code >= 300 and (method, response.code) != ("DELETE", 404):
            raise Rejected(f"failed to {method} {target}: {response.body.get('message')}")
        return response.body

    def apply(self, target: str, body: Json | bytes) -> None:
        self.send("PATCH", f"{target}?fieldManager=user&force=true", body, "apply")

    def items(self, api_version: str, kind: str) -> list[Json]:
        found = self.send("GET", path(api_version, kind))["items"]
        return [{**item, "apiVersion": api_version, "kind": kind} for item in found]

    def secret(self, name: str) -> Json:
        """Return the Secret that registers this cluster with a hub."""
        data = {
            "endpoint": f"https://127.0.0.1:{self.port}".encode(),
            "ca.crt": (self.directory / "pki/ca.crt").read_bytes(),
            "token": b"admintoken",
        }
        labels = {"cluster.core.oam.dev/cluster-credential-type": "ServiceAccountToken", "region": name, "tier": "edge"}
        metadata = {"name": name, "namespace": "vela-system", "labels": labels}
        encoded = {key: base64.b64encode(value).decode() for key, value in data.items()}
        return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": encoded}


Fleet = dict[str, Cluster]


def start(stack: ExitStack, directory: Path, binary: str, hub_flags: list[str]) -> Fleet:
    fleet = {name: Cluster(stack, directory / name, binary, hub_flags if name == "local" else []) for name in CLUSTERS}
    for cluster in fleet.values():
        for namespace in [*NAMESPACES, "vela-system"]:
            cluster.apply(
                path("v1", "Namespace", name=namespace),
                {"apiVersion": "v1", "kind": "Namespace"} | {"metadata": {"name": namespace}},
            )
        cluster.apply(path_of(WIDGET_CRD), WIDGET_CRD)
    for name in CLUSTERS[1:]:
        secret = fleet[name].secret(name)
        fleet["local"].apply(path_of(secret), secret)
    return fleet


def with_stanchion(stack: ExitStack, directory: Path, binary: str) -> Fleet:
    """Start clusters whose hub runs Stanchion's manager."""
    fleet = start(stack, directory, binary, ["--manager", "--workflow-egress-allow=none"])
    deadline = time.monotonic() + servers.START_SECONDS
    for item in DEFINITIONS:
        while fleet["local"].server.get(path(item["apiVersion"], item["kind"])).code != 200:
            if time.monotonic() > deadline:
                raise OSError("the manager did not install its CRDs")
            time.sleep(0.1)
        fleet["local"].apply(path_of(item), item)
    return fleet


def with_vela_core(stack: ExitStack, directory: Path, binary: str, vela_core: str, chart: Path) -> Fleet:
    """Start clusters whose hub has the chart's CRDs and definitions, and run vela-core without webhooks."""
    fleet = start(stack, directory, binary, [])
    hub = fleet["local"]
    definitions = [chart / f"templates/defwithtemplate/{name}.yaml" for name in CHART_TYPES]
    for file in [*sorted(chart.glob("crds/*.yaml")), *definitions]:
        install(hub, file)
    for item in DEFINITIONS:
        hub.apply(path_of(item), item)
    gateway = Gateway({name: fleet[name].port for name in CLUSTERS[1:]}).start(stack)
    cluster = {"server": f"https://127.0.0.1:{hub.port}", "insecure-skip-tls-verify": True}
    parts = {"cluster": cluster, "user": {"token": "admintoken"}, "context": {"cluster": "hub", "user": "hub"}}
    config = {f"{part}s": [{"name": "hub", part: value}] for part, value in parts.items()}
    (directory / "kubeconfig").write_text(json.dumps({"current-context": "hub", **config}))
    environment = ["env", f"KUBECONFIG={directory}/kubeconfig", f"HOME={directory}", "GOGC=400"]
    command = [*environment, vela_core, f"--cluster-gateway-url={gateway}", *VELA_FLAGS]
    servers.spawn(stack, directory / "vela-core.log", command)
    return fleet


def install(hub: Cluster, file: Path) -> None:
    """Apply a file of the chart. The only Helm expression in a definition is its namespace."""
    text, is_namespaced = re.subn(r"namespace: \{\{.*\}\}", "namespace: vela-system", file.read_text())
    api_version, kind, name = (re.findall(rf"(?m)^{key}: (\S+)", text)[0] for key in ("apiVersion", "kind", "  name"))
    hub.apply(path(api_version, kind, "vela-system" if is_namespaced else "", name), text.encode())
