#!/usr/bin/env python3
"""Compares `stanchion manager` with Capsule, each on its own kube-apiserver, with webhooks and the same load.

$STANCHION is the binary. $CAPSULE is described in clients/tenancy/run; it should disable Capsule's client-side rate limit,
because Stanchion has none by default. etcd, kube-apiserver and kube-controller-manager must be on PATH.
"""

import argparse
import os
import pathlib
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "clients" / "tenancy"))
from cluster import MANAGER, Cluster, binding, eventually, new, user

MODES = {"stanchion": "webhooks", "capsule": "capsule"}


def populate(c: Cluster, name: str, args: argparse.Namespace) -> None:
    c.tenant(name, args.namespaces)
    items = [new("ConfigMap", f"item-{i}", data={"namespace": "{{namespace}}"}) for i in range(args.items)]
    c.apply(new("TenantResource", f"{name}-1/items", spec={"resources": [{"rawItems": items}]}))
    eventually(lambda: c.condition("TenantResource", f"{name}-1/items"), "reconciled", seconds=900)


def drift(c: Cluster, key: str) -> float:
    """Returns the milliseconds from sending a delete until a read finds the object again."""
    start = time.monotonic()
    # Only the controller's identity may delete a protected object.
    response = c.delete("ConfigMap", key, MANAGER)
    assert response.ok, response
    while not c.get("ConfigMap", key):
        elapsed = time.monotonic() - start
        assert elapsed < 600, f"{key} was not restored"
        time.sleep(elapsed / 20)
    return (time.monotonic() - start) * 1000


def cpu_seconds(c: Cluster, name: str) -> float:
    ticks = pathlib.Path(f"/proc/{c.processes[name].pid}/stat").read_text().rpartition(") ")[2].split()[11:13]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def replicated(c: Cluster) -> int:
    return sum(item.get("data") == {"namespace": item["metadata"]["namespace"]} for item in c.get("ConfigMap")["items"])


def measure(controller: str, args: argparse.Namespace) -> dict[str, float]:
    with Cluster() as c, ThreadPoolExecutor(4) as pool:
        c.start(MODES[controller]).apply(binding("manager", "cluster-admin", user(MANAGER)))
        start, server = time.monotonic(), cpu_seconds(c, "server")
        for done, _ in enumerate(pool.map(lambda i: populate(c, f"t{i}", args), range(args.tenants)), 1):
            if done % 10 == 0:
                print(f"{controller}: {done} tenants after {time.monotonic() - start:.0f} s", file=sys.stderr)
        eventually(lambda: replicated(c), args.tenants * args.namespaces * args.items, seconds=900)
        elapsed, loaded = time.monotonic() - start, cpu_seconds(c, "manager")
        time.sleep(args.idle)
        peak = pathlib.Path(f"/proc/{c.processes['manager'].pid}/status").read_text().partition("VmHWM:")[2].split()[0]
        figures = {
            "load time (s)": elapsed,
            "CPU, total (s)": cpu_seconds(c, "manager"),
            "CPU, idle period (s)": cpu_seconds(c, "manager") - loaded,
            "kube-apiserver CPU (s)": cpu_seconds(c, "server") - server,
            "peak memory (MiB)": int(peak) / 1024,
        }
        # The server may have closed the idle connection.
        eventually(lambda: c.send("GET", "/readyz").ok)
        delays: list[float] = []
        while (i := len(delays)) < args.repairs and sum(delays) < 60_000:
            delays.append(drift(c, f"t{i * 37 % args.tenants}-1/item-{i % args.items}"))
    return figures | {"drift, median (ms)": statistics.median(delays), "drift, maximum (ms)": max(delays), "drift samples": len(delays)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tenants", type=int, default=100)
    parser.add_argument("--namespaces", type=int, default=5, help="namespaces per tenant")
    parser.add_argument("--items", type=int, default=10, help="objects per namespace")
    parser.add_argument("--idle", type=int, default=70, help="seconds to keep measuring after the load; the default covers one resync")
    parser.add_argument("--repairs", type=int, default=20, help="number of drift samples; sampling stops after a minute")
    parser.add_argument("--only", choices=MODES, help="measure one controller")
    args = parser.parse_args()
    if min(args.tenants, args.namespaces, args.items, args.repairs) < 1:
        parser.error("all counts must be at least 1")
    for controller in [args.only] if args.only else MODES:
        for name, value in measure(controller, args).items():
            print(f"{controller:11}{name:24}{value:10.1f}", flush=True)


if __name__ == "__main__":
    main()
