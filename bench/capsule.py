#!/usr/bin/env python3
"""Compares `stanchion manager` with Capsule, each on its own kube-apiserver, with webhooks and the same load.

$STANCHION is the binary. $CAPSULE is described in clients/tenancy/run; it should disable Capsule's client-side rate limit,
because Stanchion has none.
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


def populate(c: Cluster, name: str, args: argparse.Namespace) -> None:
    c.tenant(name, args.namespaces)
    items = [new("ConfigMap", f"item-{i}", data={"namespace": "{{namespace}}"}) for i in range(args.items)]
    c.apply(new("TenantResource", f"{name}-1/items", spec={"resources": [{"rawItems": items}]}))
    eventually(lambda: c.condition("TenantResource", f"{name}-1/items"), "reconciled", seconds=900)


def drift(c: Cluster, key: str) -> float:
    """Returns the milliseconds until a deleted object is restored. Only the controller's identity may delete it."""
    assert c.delete("ConfigMap", key, MANAGER).ok
    start = time.monotonic()
    while not c.get("ConfigMap", key):
        elapsed = time.monotonic() - start
        assert elapsed < 600, f"{key} was not restored"
        time.sleep(elapsed / 20)
    return (time.monotonic() - start) * 1000


def measure(mode: str, args: argparse.Namespace) -> dict[str, float]:
    with Cluster() as c, ThreadPoolExecutor(4) as pool:
        c.start(mode).apply(binding("manager", "cluster-admin", user(MANAGER)))
        list(pool.map(lambda i: populate(c, f"t{i}", args), range(args.tenants)))
        time.sleep(args.idle)
        process = pathlib.Path(f"/proc/{c.processes['manager'].pid}")
        ticks = (process / "stat").read_text().rpartition(") ")[2].split()[11:13]
        peak = (process / "status").read_text().partition("VmHWM:")[2].split()[0]
        delays = [drift(c, f"t{i % args.tenants}-1/item-{i % args.items}") for i in range(args.repairs)]
    return {"CPU (s)": sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"), "peak memory (MiB)": int(peak) / 1024, "median drift (ms)": statistics.median(delays)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tenants", type=int, default=100)
    parser.add_argument("--namespaces", type=int, default=5, help="namespaces per tenant")
    parser.add_argument("--items", type=int, default=10, help="objects per namespace")
    parser.add_argument("--idle", type=int, default=70, help="seconds to keep measuring after the load; the default covers one resync")
    parser.add_argument("--repairs", type=int, default=3, help="number of drift samples")
    args = parser.parse_args()
    ours, theirs = measure("webhooks", args), measure("capsule", args)
    print(f"{'':20}{'Stanchion':>12}{'Capsule':>12}{'ratio':>8}")
    for name, value in ours.items():
        print(f"{name:20}{value:12.1f}{theirs[name]:12.1f}{value / theirs[name]:8.3f}")


if __name__ == "__main__":
    main()
