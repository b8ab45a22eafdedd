#!/usr/bin/env python3
"""Measures the CPU time and the memory that a simulated cluster needs for each Pod, in several shapes.

With --kwok, each shape also runs on etcd, kube-apiserver, kube-controller-manager, kube-scheduler and kwok, with their rate
limits raised, and the ratios are printed. There is one node for every 30 Pods. The CPU time excludes the start of the
programs and the nodes. Both sides keep their data in memory: etcd's directory is in /dev/shm.
"""

import argparse
import contextlib
import http.client
import json
import os
import pathlib
import re
import socket
import ssl
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

Json = dict[str, Any]
CORE, APPS = "/api/v1/namespaces/load/", "/apis/apps/v1/namespaces/load/"
SLICES = "/apis/discovery.k8s.io/v1/namespaces/load/endpointslices"
PODS_PER_NODE, REPLICAS = 30, 10


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


class Cluster:
    """The processes of a control plane, and a connection to it for each thread."""

    def __init__(self, stack: contextlib.ExitStack, pods: int, timeout: float) -> None:
        self.stack, self.pods, self.deadline = stack, pods, time.monotonic() + timeout
        self.nodes = [f"node-{i + 1}" for i in range(max(pods // PODS_PER_NODE, REPLICAS))]
        self.directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm")))
        self.port, self.local = free_port(), threading.local()
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        (self.directory / "tokens").write_text('bench,admin,admin,"system:masters"\n')

    def spawn(self, program: str, *args: str) -> None:
        name = os.path.basename(program)
        with open(self.directory / f"{name}.log", "wb") as log:
            process = subprocess.Popen([os.path.abspath(program) if "/" in program else program, *args], cwd=self.directory, stdout=log, stderr=log)
        self.processes[name] = self.stack.enter_context(process)
        self.stack.callback(process.kill)

    def send(self, method: str, path: str, body: Json | None = None) -> Json:
        if not hasattr(self.local, "connection"):
            connection = http.client.HTTPSConnection("127.0.0.1", self.port, context=ssl._create_unverified_context(), timeout=120)
            connection.connect()
            self.local.connection = connection
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        self.local.connection.request(method, path, body and json.dumps(body), {"Authorization": "Bearer bench", "Content-Type": kind})
        response = self.local.connection.getresponse()
        result: Json = json.load(response)
        if response.status >= 300 and (method, response.status) != ("GET", 404):
            raise RuntimeError(f"{method} {path}: {result}")
        return result

    def wait(self, is_done: Callable[[], object]) -> None:
        while not is_done():
            for name, process in self.processes.items():
                if process.poll() is not None:
                    raise RuntimeError(f"{name} has exited:\n" + (self.directory / f"{name}.log").read_text()[-2000:])
            if time.monotonic() > self.deadline:
                raise TimeoutError("the cluster did not reach the expected state")
            time.sleep(0.5)

    def has(self, path: str) -> bool:
        try:
            return self.send("GET", path).get("code") != 404
        except ConnectionRefusedError:
            return False

    def wait_for_status(self, path: str, **fields: object) -> None:
        self.wait(lambda: fields.items() <= self.send("GET", path).get("status", {}).items())

    def cpu_seconds(self) -> float:
        stats = [pathlib.Path(f"/proc/{process.pid}/stat").read_text().split() for process in self.processes.values()]
        return sum(int(stat[13]) + int(stat[14]) for stat in stats) / os.sysconf("SC_CLK_TCK")

    def peak_megabytes(self) -> float:
        text = "".join(pathlib.Path(f"/proc/{process.pid}/status").read_text() for process in self.processes.values())
        return sum(map(int, re.findall(r"VmHWM:\s+(\d+)", text))) / 1024


COMMON_FLAGS = ["--token-auth-file=tokens", "--service-cluster-ip-range=10.96.0.0/16"]


def start_stanchion(c: Cluster, args: argparse.Namespace) -> None:
    c.spawn(args.stanchion, "server", "--in-memory", "--data-dir=data", f"--listen=127.0.0.1:{c.port}", *COMMON_FLAGS,
            "--workloads=simulated", f"--simulated-nodes={len(c.nodes)}", "--simulated-pod-start=10ms", f"--simulated-events={args.events}")


def start_peer(c: Cluster, args: argparse.Namespace) -> None:
    etcd, members = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    c.spawn(args.etcd, "--data-dir=etcd", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}", f"--listen-peer-urls={members}",
            f"--initial-advertise-peer-urls={members}", f"--initial-cluster=default={members}")
    subprocess.run(["openssl", "genrsa", "-out", c.directory / "key", "2048"], check=True, capture_output=True)
    c.spawn(args.kube_apiserver, f"--etcd-servers={etcd}", "--cert-dir=pki", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
            f"--secure-port={c.port}", "--endpoint-reconciler-type=none", "--authorization-mode=RBAC", *COMMON_FLAGS,
            "--service-account-issuer=bench", "--service-account-key-file=key", "--service-account-signing-key-file=key")
    c.wait(lambda: c.has("/api/v1/namespaces/default"))
    (c.directory / "kubeconfig").write_text(json.dumps({
        "clusters": [{"name": "c", "cluster": {"server": f"https://127.0.0.1:{c.port}", "insecure-skip-tls-verify": True}}],
        "users": [{"name": "u", "user": {"token": "bench"}}],
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}], "current-context": "c"}))
    flags = ["--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false", "--kube-api-qps=5000", "--kube-api-burst=5000"]
    # Stanchion's simulated nodes send no heartbeats, so kwok's need not either.
    c.spawn(args.kube_controller_manager, *flags, "--node-monitor-grace-period=24h")
    c.spawn(args.kube_scheduler, *flags)
    stages = [f"--config={path.resolve()}" for kind in ("node", "pod") for path in args.kwok_stages.glob(f"{kind}/fast/{kind}-*.yaml")]
    c.spawn(args.kwok, "--kubeconfig=kubeconfig", "--manage-all-nodes", "--node-lease-duration-seconds=0", "--cidr=10.244.0.1/14", *stages)
    size = {"cpu": "16", "memory": "64Gi", "pods": "250"}
    for name in c.nodes:
        c.send("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
                                         "status": {"capacity": size, "allocatable": size}})


def template(name: str, **spec: object) -> Json:
    container = {"name": "main", "image": "web:1", "resources": {"requests": {"cpu": "10m"}}}
    return {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container], **spec}}


def workload(name: str, pod_spec: Json, **spec: object) -> Json:
    return {"metadata": {"name": name}, "spec": {"selector": {"matchLabels": {"app": name}}, "template": template(name, **pod_spec), **spec}}


def names(c: Cluster, replicas: int = REPLICAS) -> list[str]:
    return [f"web-{i}" for i in range(c.pods // replicas)]


def wait_for_rollouts(c: Cluster, replicas: int = REPLICAS, generation: int = 1) -> None:
    for name in names(c, replicas):
        c.wait_for_status(f"{APPS}deployments/{name}", observedGeneration=generation, replicas=replicas, updatedReplicas=replicas,
                          availableReplicas=replicas)


def deployments(c: Cluster, replicas: int = REPLICAS, pod_spec: Callable[[Json], Json] = lambda term: {}) -> None:
    for name in names(c, replicas):
        term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": name}}}
        c.send("POST", APPS + "deployments", workload(name, pod_spec(term), replicas=replicas))
    wait_for_rollouts(c, replicas)


def services(c: Cluster, replicas: int = REPLICAS) -> None:
    for name in names(c, replicas):
        c.send("POST", CORE + "services", {"metadata": {"name": name}, "spec": {"selector": {"app": name}, "ports": [{"port": 80}]}})
    deployments(c, replicas)
    c.wait(lambda: sum(it["conditions"]["ready"] for part in c.send("GET", SLICES)["items"] for it in part["endpoints"] or []) == c.pods)


def quota(c: Cluster) -> None:
    c.send("POST", CORE + "resourcequotas", {"metadata": {"name": "all"}, "spec": {"hard": {"pods": str(2 * c.pods)}}})
    c.wait_for_status(CORE + "resourcequotas/all", used={"pods": "0"})
    deployments(c)


def job(c: Cluster) -> None:
    spec = {"completions": c.pods, "parallelism": c.pods // 10, "completionMode": "Indexed", "template": template("work", restartPolicy="Never")}
    c.send("POST", "/apis/batch/v1/namespaces/load/jobs", {"metadata": {"name": "work"}, "spec": spec})
    c.wait_for_status("/apis/batch/v1/namespaces/load/jobs/work", succeeded=c.pods)


def delete(c: Cluster) -> None:
    deployments(c)
    c.send("DELETE", "/api/v1/namespaces/load")
    c.wait(lambda: not c.has("/api/v1/namespaces/load"))


def stateful_sets(c: Cluster) -> None:
    """The peer has no provisioner, so each claim finds a volume that is reserved for it."""
    common, size = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}, {"storage": "1Gi"}
    claims = [{"metadata": {"name": "data"}, "spec": {**common, "resources": {"requests": size}}}]
    for name in names(c):
        for claim in (f"data-{name}-{i}" for i in range(REPLICAS)):
            spec = {**common, "capacity": size, "hostPath": {"path": "/data"}, "claimRef": {"namespace": "load", "name": claim}}
            c.send("POST", "/api/v1/persistentvolumes", {"metadata": {"name": claim}, "spec": spec})
        c.send("POST", APPS + "statefulsets", workload(name, {}, replicas=REPLICAS, podManagementPolicy="Parallel", volumeClaimTemplates=claims))
    for name in names(c):
        c.wait_for_status(f"{APPS}statefulsets/{name}", availableReplicas=REPLICAS)


def daemon_sets(c: Cluster) -> None:
    for name in names(c, len(c.nodes)):
        c.send("POST", APPS + "daemonsets", workload(name, {}))
    for name in names(c, len(c.nodes)):
        c.wait_for_status(f"{APPS}daemonsets/{name}", numberAvailable=len(c.nodes))


def rolling_update(c: Cluster) -> None:
    deployments(c)
    for name in names(c):
        c.send("PATCH", f"{APPS}deployments/{name}", {"spec": {"template": {"metadata": {"annotations": {"version": "2"}}}}})
    wait_for_rollouts(c, generation=2)
    c.wait(lambda: c.send("GET", CORE + "pods?limit=1")["metadata"]["remainingItemCount"] == c.pods - 1)


def drain(c: Cluster) -> None:
    def pods(selector: str) -> list[Json]:
        return list(c.send("GET", f"{CORE}pods?fieldSelector={selector}")["items"])

    def evict_all() -> bool:
        left = [pod["metadata"] for node in c.nodes[::10] for pod in pods(f"spec.nodeName={node}")]
        for name in (metadata["name"] for metadata in left if "deletionTimestamp" not in metadata):
            c.send("POST", f"{CORE}pods/{name}/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})
        return not left

    deployments(c)
    for node in c.nodes[::10]:
        c.send("PATCH", f"/api/v1/nodes/{node}", {"spec": {"unschedulable": True}})
    c.wait(evict_all)
    c.wait(lambda: not pods("status.phase=Pending"))
    wait_for_rollouts(c)


SHAPES: dict[str, Callable[[Cluster], None]] = {
    "deployments": deployments,
    "services": services,
    "one-service": lambda c: services(c, c.pods),
    "spread": lambda c: deployments(c, pod_spec=lambda term: {
        "topologySpreadConstraints": [{**term, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]}),
    "anti-affinity": lambda c: deployments(c, pod_spec=lambda term: {
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}),
    "quota": quota,
    "job": job,
    "delete": delete,
    "statefulsets": stateful_sets,
    "daemonsets": daemon_sets,
    "rolling-update": rolling_update,
    "drain": drain,
}


@contextlib.contextmanager
def probing(c: Cluster) -> Iterator[list[float]]:
    """Reads and writes one object five times a second, and collects the latencies. A failure counts as infinite."""
    latencies: list[float] = []
    stop = threading.Event()

    def probe() -> None:
        while not stop.wait(0.2):
            for method, body in ("GET", None), ("PATCH", {"data": {"count": str(len(latencies))}}):
                start = time.monotonic()
                latencies.append(float("inf"))
                c.send(method, "/api/v1/namespaces/default/configmaps/probe", body)
                latencies[-1] = time.monotonic() - start

    c.send("POST", "/api/v1/namespaces/default/configmaps", {"metadata": {"name": "probe"}})
    thread = threading.Thread(target=probe)
    thread.start()
    try:
        yield latencies
    finally:
        stop.set()
        thread.join()


def measure(start: Callable[[Cluster, argparse.Namespace], None], shape: str, args: argparse.Namespace) -> tuple[float, float]:
    """Prints the figures of one run, and returns its CPU time for each Pod and its memory."""
    with contextlib.ExitStack() as stack:
        c, began = Cluster(stack, args.pods, args.timeout), time.monotonic()
        start(c, args)
        c.wait(lambda: c.has(f"/api/v1/nodes/{c.nodes[-1]}"))
        c.wait(lambda: not any(node["spec"].get("taints") for node in c.send("GET", "/api/v1/nodes")["items"]))
        c.send("POST", "/api/v1/namespaces", {"metadata": {"name": "load"}})
        c.wait(lambda: c.has(CORE + "serviceaccounts/default"))
        before = c.cpu_seconds()
        with probing(c) as latencies:
            SHAPES[shape](c)
            seconds = time.monotonic() - began
            # Events and other writes that follow the last Pod count too.
            time.sleep(1)
        cost = (c.cpu_seconds() - before) / args.pods * 1000
        slowest = statistics.quantiles(latencies, n=100, method="inclusive")[-1] * 1000
        line = f"{shape:15}{start.__name__.removeprefix('start_'):10}{seconds:5.0f} s{cost:7.2f} ms/Pod, p99{slowest:5.0f} ms"
        if args.idle:
            before = c.cpu_seconds()
            time.sleep(args.idle)
            line += f", idle {(c.cpu_seconds() - before) / args.idle:.1%} of a core"
        print(f"{line}, {c.peak_megabytes():.0f} MiB", flush=True)
        return cost, c.peak_megabytes()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--shapes", nargs="+", choices=list(SHAPES), default=list(SHAPES), metavar="SHAPE", help=", ".join(SHAPES))
    parser.add_argument("--pods", type=int, default=1500, help="number of Pods, a multiple of 30")
    parser.add_argument("--timeout", type=float, default=900, help="seconds for one run")
    parser.add_argument("--idle", type=float, default=0, help="seconds for which to measure the idle cluster afterwards")
    for program in "stanchion", "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler":
        parser.add_argument(f"--{program}", default=program, metavar="PATH")
    parser.add_argument("--events", choices=["all", "warnings"], default="warnings", help="Events of Stanchion's kubelet; kwok records none")
    parser.add_argument("--kwok", metavar="PATH")
    parser.add_argument("--kwok-stages", type=pathlib.Path, metavar="PATH", help="the directory kustomize/stage of kwok's source")
    args = parser.parse_args()
    if args.pods <= 0 or args.pods % PODS_PER_NODE:
        parser.error("--pods must be a positive multiple of 30")
    if bool(args.kwok) != bool(args.kwok_stages):
        parser.error("--kwok and --kwok-stages need each other")
    for shape in args.shapes:
        cost, memory = measure(start_stanchion, shape, args)
        if args.kwok:
            peer_cost, peer_memory = measure(start_peer, shape, args)
            print(f"{shape:15}the peer needs {peer_cost / cost:.1f} times the CPU and {peer_memory / memory:.1f} times the memory", flush=True)


if __name__ == "__main__":
    main()
