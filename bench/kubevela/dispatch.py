"""Compare the CPU time, memory and API requests that vela-core and Stanchion need to dispatch Applications.

Each controller gets a new cluster. Start-up is not counted in CPU time and requests. No pod ever becomes ready.
"""

import argparse
import os
import time
from pathlib import Path

from .harness import OAM, Cluster, Object, arguments, load, path, start, until


def application(name: str) -> Object:
    """Returns a webservice with two traits."""
    traits = [{"type": "scaler", "properties": {"replicas": 2}}, {"type": "env", "properties": {"env": {"A": "b"}}}]
    component = {"name": name, "type": "webservice", "properties": {"image": "web:1"}, "traits": traits}
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": OAM, "kind": "Application", "metadata": metadata, "spec": {"components": [component]}}


def cpu_seconds(pid: int) -> float:
    """Returns the user and system time of a process."""
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def megabytes(pid: int, field: str) -> float:
    """Returns a memory figure of a process."""
    return int(Path(f"/proc/{pid}/status").read_text().split(f"{field}:")[1].split()[0]) / 1024


def deployments(cluster: Cluster) -> int:
    """Counts the Deployments without listing them all."""
    page = cluster.send("GET", path("apps/v1", "Deployment") + "?limit=1")
    return len(page["items"]) + int(page["metadata"].get("remainingItemCount", 0))


def measure(args: argparse.Namespace, name: str) -> dict[str, float]:
    """Runs the load against one controller."""
    with start(args) as cluster:
        for definition in ("webservice", "scaler", "env"):
            cluster.apply(load(args.chart / f"templates/defwithtemplate/{definition}.yaml")[0])
        with cluster.controller(name) as pid:
            cluster.apply(application("warm-up"))
            until("the controller works", lambda: deployments(cluster) == 1)
            cpu, requests, begin = cpu_seconds(pid), cluster.requests(), time.monotonic()
            for number in range(args.applications):
                cluster.apply(application(f"app-{number}"))
            until("all are dispatched", lambda: deployments(cluster) > args.applications, 3600)
            figures = {
                "elapsed (s)": time.monotonic() - begin,
                "CPU (s)": cpu_seconds(pid) - cpu,
                "API requests": cluster.requests() - requests,
                "peak memory (MB)": megabytes(pid, "VmHWM"),
                "memory (MB)": megabytes(pid, "VmRSS"),
            }
            spec = cluster.send("GET", path("apps/v1", "Deployment", "default", "warm-up"))["spec"]
            for number in range(args.unrelated):
                unrelated = {"metadata": {"name": f"unrelated-{number}"}, "spec": spec}
                cluster.send("POST", path("apps/v1", "Deployment", "default"), unrelated)
            return {**figures, f"memory with {args.unrelated} unrelated Deployments (MB)": megabytes(pid, "VmRSS")}


def main() -> None:
    """Prints both results and their ratio."""
    parser = arguments(__doc__)
    parser.add_argument("--applications", type=int, default=500)
    parser.add_argument("--unrelated", type=int, default=6073)
    parser.add_argument("--alone", action="store_true", help="measure only Stanchion")
    args = parser.parse_args()
    ours = measure(args, "stanchion")
    if args.alone:
        print("\n".join(f"{figure}: {value:.1f}" for figure, value in ours.items()))
        return
    theirs = measure(args, "kubevela")
    print(f"| {args.applications} Applications | Stanchion | vela-core | ratio |\n|---|---|---|---|")
    for figure, value in ours.items():
        print(f"| {figure} | {value:.1f} | {theirs[figure]:.1f} | {value / theirs[figure]:.2f} |")


if __name__ == "__main__":
    main()
