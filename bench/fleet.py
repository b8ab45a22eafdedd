#!/usr/bin/env python3
"""Prints the table of fleets in docs/performance.md: what fleets of Applications and tenants cost a separate `stanchion manager`.

Each fleet gets a new in-memory server, and is created without a rate limit. The manager is then restarted with the chart's limit of 400
requests per second. An Application has 8 objects. A tenant has 3 namespaces, a quota and a TenantResource.

$STANCHION is the binary. Progress, with the most frequent requests of each phase, goes to stderr.
"""

import argparse
import base64
import collections
import contextlib
import dataclasses
import http.client
import json
import os
import re
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import yaml

Object = dict[str, Any]
OAM = "core.oam.dev/v1beta1"
CAPSULE = "capsule.clastix.io/v1beta2"
NAMESPACES = 100
# A connection is reopened after this time, before the server closes it.
IDLE_SECONDS = 30
LIMIT = ["--kube-api-qps=400", "--kube-api-burst=600"]
TEMPLATE = r"""
parameter: image: string
output: {
    apiVersion: "apps/v1", kind: "Deployment"
    spec: selector: matchLabels: app: context.name
    spec: template: {metadata: labels: app: context.name, spec: containers: [{name: "main", image: parameter.image}]}
}
outputs: {
    service: {apiVersion: "v1", kind: "Service", metadata: name: context.name, spec: {clusterIP: "None", ports: [{port: 80}]}}
    account: {apiVersion: "v1", kind: "ServiceAccount", metadata: name: context.name}
    secret: {apiVersion: "v1", kind: "Secret", metadata: name: context.name, data: a: "YQ=="}
    for i in [0, 1, 2, 3] {
        "c\(i)": {apiVersion: "v1", kind: "ConfigMap", metadata: name: "\(context.name)-\(i)", data: v: "x"}
    }
}
"""


def until(what: str, check: Callable[[], object], interval: float = 0.02, seconds: int = 3600) -> float:
    """Polls until a check passes, and returns the seconds that it took."""
    start = time.monotonic()
    while not check():
        if time.monotonic() - start > seconds:
            raise TimeoutError(what)
        time.sleep(interval)
    return time.monotonic() - start


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return int(listener.getsockname()[1])


@contextlib.contextmanager
def running(*command: str) -> Iterator[subprocess.Popen[bytes]]:
    process = subprocess.Popen([*command, "--log-level=warn"], stdout=subprocess.DEVNULL)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


class Cluster:
    """An API server, reached with the first cluster and user of a kubeconfig."""

    def __init__(self, kubeconfig: Path) -> None:
        config = yaml.safe_load(kubeconfig.read_text())
        cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
        authority = base64.b64decode(cluster.get("certificate-authority-data", "")).decode() or None
        tls = ssl.create_default_context(cafile=cluster.get("certificate-authority"), cadata=authority)
        if "client-key-data" in user:
            with tempfile.NamedTemporaryFile() as file:
                file.write(b"\n".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")))
                file.flush()
                tls.load_cert_chain(file.name)
        self.kubeconfig, self.sent, self.last_used = kubeconfig, 0, time.monotonic()
        self.headers = {"Authorization": f"Bearer {user['token']}"} if "token" in user else {}
        self.connection = http.client.HTTPSConnection(cluster["server"].removeprefix("https://"), context=tls)

    def send(self, method: str, path: str, body: Object | None = None) -> tuple[int, bytes]:
        content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        data = None if body is None else json.dumps(body)
        if time.monotonic() - self.last_used > IDLE_SECONDS:
            self.connection.close()
        self.last_used = time.monotonic()
        self.connection.request(method, path, data, {**self.headers, "Content-Type": content_type})
        response = self.connection.getresponse()
        self.sent += path != "/metrics"
        return response.status, response.read()

    def write(self, method: str, path: str, body: Object | None = None) -> None:
        code, response = self.send(method, path, body)
        if code >= 300:
            raise RuntimeError(f"failed to {method} {path}: {response!r}")

    def exists(self, path: str) -> bool:
        return self.send("GET", path)[0] == 200

    def items(self, path: str) -> Iterator[Object]:
        token = ""
        while True:
            page = json.loads(self.send("GET", f"{path}{'&' if '?' in path else '?'}limit=500&continue={token}")[1])
            yield from page["items"]
            if not (token := page["metadata"].get("continue")):
                return

    def requests(self) -> collections.Counter[str]:
        """Counts the requests that the server has handled. A negative entry cancels those of this program."""
        counts = collections.Counter({"own": -self.sent})
        metrics = self.send("GET", "/metrics")[1].decode()
        for text, count in re.findall(r"^apiserver_request_total\{(.*)\} (\S+)", metrics, re.MULTILINE):
            labels = dict(re.findall(r'(\w+)="([^"]*)"', text))
            counts[f"{labels['verb']} {labels['resource']}"] += int(float(count))
        return counts

    def namespace(self, name: str, labels: dict[str, str] | None = None) -> None:
        self.write("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})


@dataclasses.dataclass
class Manager:
    """A running manager."""

    process: subprocess.Popen[bytes]
    port: int

    def cpu(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().split()
        return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")

    def peak_megabytes(self) -> int:
        return int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{self.process.pid}/status").read_text())[0]) // 1024

    def metrics(self) -> str:
        if self.process.poll() is not None:
            raise RuntimeError("the manager has exited")
        connection = http.client.HTTPConnection("127.0.0.1", self.port)
        with contextlib.suppress(ConnectionRefusedError), contextlib.closing(connection):
            connection.request("GET", "/metrics")
            return connection.getresponse().read().decode()
        return ""

    def is_working(self, controller: str) -> bool:
        """A controller registers its queue once its caches have synced."""
        return f'workqueue_depth{{name="{controller}"}}' in self.metrics()

    def reconciles(self, controller: str) -> int:
        pattern = rf'^controller_runtime_reconcile_total\{{controller="{controller}".*\}} (\d+)'
        return sum(map(int, re.findall(pattern, self.metrics(), re.MULTILINE)))

    def settle(self, controller: str, reconciles: int) -> None:
        """Waits until a controller has done this many reconciliations, and the manager is nearly idle."""

        def is_idle() -> bool:
            before = self.cpu()
            time.sleep(1)
            return self.cpu() - before < 0.03 and not re.search(r"^workqueue_depth\S+ [1-9]", self.metrics(), re.MULTILINE)

        until(f"{reconciles} reconciliations", lambda: self.reconciles(controller) >= reconciles, 0.25)
        until("an idle manager", is_idle)


@contextlib.contextmanager
def manager(binary: str, cluster: Cluster, *flags: str) -> Iterator[Manager]:
    port = free_port()
    common = [f"--kubeconfig={cluster.kubeconfig}", "--leader-elect=false", f"--metrics-listen=127.0.0.1:{port}"]
    with running(binary, "manager", *common, *flags) as process:
        yield Manager(process, port)


class Applications:
    """A fleet of Applications, spread over 100 namespaces."""

    noun, controller = "Applications", "application"

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster

    def prepare(self) -> None:
        for name in ["vela-system", *(f"n{i}" for i in range(NAMESPACES))]:
            self.cluster.namespace(name)
        workload = {"definition": {"apiVersion": "apps/v1", "kind": "Deployment"}}
        spec = {"workload": workload, "schematic": {"cue": {"template": TEMPLATE}}}
        definition = {"apiVersion": OAM, "kind": "ComponentDefinition", "metadata": {"name": "d"}, "spec": spec}
        self.cluster.write("POST", f"/apis/{OAM}/namespaces/vela-system/componentdefinitions", definition)

    def create(self, i: int) -> None:
        spec = {"components": [{"name": f"a{i}", "type": "d", "properties": {"image": "i"}}]}
        application = {"apiVersion": OAM, "kind": "Application", "metadata": {"name": f"a{i}"}, "spec": spec}
        self.cluster.write("POST", f"/apis/{OAM}/namespaces/n{i % NAMESPACES}/applications", application)

    def config_map(self, i: int) -> str:
        return f"/api/v1/namespaces/n{i % NAMESPACES}/configmaps/a{i}-0"

    def ready(self) -> int:
        applications = self.cluster.items(f"/apis/{OAM}/applications")
        return sum(it.get("status", {}).get("workflow", {}).get("status") == "succeeded" for it in applications)


class Tenants:
    """A fleet of tenants."""

    noun, controller = "tenants", "replications"

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster

    def prepare(self) -> None:
        pass

    def create(self, i: int) -> None:
        spec: Object = {"owners": [{"kind": "User", "name": f"u{i}"}], "rules": [{"quota": [{"name": "q", "hard": {"pods": "9"}}]}]}
        tenant = {"apiVersion": CAPSULE, "kind": "Tenant", "metadata": {"name": f"t{i}"}, "spec": spec}
        self.cluster.write("POST", f"/apis/{CAPSULE}/tenants", tenant)
        for j in range(3):
            self.cluster.namespace(f"t{i}-{j}", {"capsule.clastix.io/tenant": f"t{i}"})
        item = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "own"}, "data": {"v": "x"}}
        spec = {"resources": [{"rawItems": [item]}]}
        resource = {"apiVersion": CAPSULE, "kind": "TenantResource", "metadata": {"name": "r"}, "spec": spec}
        self.cluster.write("POST", f"/apis/{CAPSULE}/namespaces/t{i}-0/tenantresources", resource)

    def config_map(self, i: int) -> str:
        return f"/api/v1/namespaces/t{i}-1/configmaps/own"

    def ready(self) -> int:
        return sum(1 for _ in self.cluster.items("/api/v1/configmaps?fieldSelector=metadata.name%3Down")) // 3


def requests_since(cluster: Cluster, before: collections.Counter[str], phase: str) -> int:
    counts = cluster.requests()
    counts.subtract(before)
    print(f"{phase}: {counts.total()} requests; {dict(counts.most_common(14))}", file=sys.stderr, flush=True)
    return counts.total()


def measure(binary: str, fleet: Applications | Tenants, count: int) -> dict[str, str]:
    """Creates a fleet and restarts its manager. Returns a column of the table."""
    cluster, controller, title = (fleet.cluster, fleet.controller, f"{count:,} {fleet.noun}")
    with manager(binary, cluster) as first:
        until("the manager", lambda: first.is_working(controller))
        fleet.prepare()
        first.settle(controller, 0)
        cpu, before = first.cpu(), cluster.requests()
        for i in range(count):
            fleet.create(i)
        first.settle(controller, count)
        until("the whole fleet", lambda: fleet.ready() == count, 5)
        column = {
            "": title,
            "Creation: CPU (s)": f"{first.cpu() - cpu:.1f}",
            "Creation: requests each": f"{requests_since(cluster, before, f'creating {title}') / count:.1f}",
            "Creation: peak memory (MB)": str(first.peak_megabytes()),
        }

    # The verification proceeds in the order of names, so it reaches the first two late.
    deleted, drifting, edited = (fleet.config_map(i) for i in (99 % count, 98 % count, count // 2))
    cluster.write("DELETE", deleted)
    cluster.write("PATCH", edited, {"data": {"v": "edited"}})
    before, start = cluster.requests(), time.monotonic()
    with manager(binary, cluster, *LIMIT) as second:
        synced = until("the caches", lambda: second.is_working(controller), 0.05)
        cluster.write("DELETE", drifting)
        fleet.create(count)
        times: dict[str, float] = {}
        paths = [deleted, drifting, fleet.config_map(count)]

        def all_exist() -> bool:
            times.update({it: time.monotonic() - start - synced for it in paths if it not in times and cluster.exists(it)})
            return len(times) == len(paths)

        until("the repairs", all_exist)
        until("the verification", lambda: second.reconciles(controller) > count, 0.25)
        until("the edited object", lambda: b"edited" not in cluster.send("GET", edited)[1], 0.25)
        verified = time.monotonic() - start - synced
        second.settle(controller, count)
        return column | {
            "Restart: CPU (s)": f"{second.cpu():.1f}",
            "Restart: requests": f"{requests_since(cluster, before, f'restarting {title}'):,}",
            "Restart: peak memory (MB)": str(second.peak_megabytes()),
            "Restart: until the caches sync (s)": f"{synced:.1f}",
            "Then, to restore a deleted object (s)": f"{max(times[deleted], times[drifting]):.2f}",
            "Then, to deploy a new one of the fleet (s)": f"{times[paths[2]]:.2f}",
            "Then, to verify everything (s)": f"{verified:.1f}",
        }


@contextlib.contextmanager
def server(binary: str) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as directory:
        kubeconfig, port = Path(directory, "admin.kubeconfig"), free_port()

        def is_listening() -> bool:
            with socket.socket() as probe:
                return kubeconfig.exists() and probe.connect_ex(("127.0.0.1", port)) == 0

        # The requests of built-in controllers would count as the manager's. A confined replication needs the aggregated roles.
        flags = ["--in-memory", f"--data-dir={directory}", f"--listen=127.0.0.1:{port}", "--controllers=namespace-controller,clusterrole-aggregation-controller"]
        with running(binary, "server", *flags):
            until("the server", is_listening, seconds=60)
            yield Cluster(kubeconfig)


def main() -> None:
    binary = os.environ.get("STANCHION", "stanchion")
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--applications", type=int, nargs="*", default=[1000, 10000], metavar="N", help="fleet sizes")
    parser.add_argument("--tenants", type=int, nargs="*", default=[100, 1000], metavar="N", help="fleet sizes")
    parser.add_argument("--server", default=binary, metavar="BINARY", help="another binary for the server")
    parser.add_argument("--kubeconfig", type=Path, help="measure one fleet in this disposable cluster; it is not cleaned up")
    args = parser.parse_args()
    fleets: list[tuple[type[Applications | Tenants], int]] = [(Applications, count) for count in args.applications]
    fleets += [(Tenants, count) for count in args.tenants]
    if not fleets or args.kubeconfig and len(fleets) > 1 or any(count < 10 for _, count in fleets):
        parser.error("specify at least one fleet of 10 or more, and only one with --kubeconfig")
    columns = []
    for kind, count in fleets:
        with contextlib.nullcontext(Cluster(args.kubeconfig)) if args.kubeconfig else server(args.server) as cluster:
            columns.append(measure(binary, kind(cluster), count))
    for name in columns[0]:
        print(f"| {name} | {' | '.join(column[name] for column in columns)} |".replace("|  |", "| |"))
        if not name:
            print("|---|" + "---:|" * len(columns))


if __name__ == "__main__":
    main()
