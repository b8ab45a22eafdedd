#!/usr/bin/env python3
"""Deploys many managed kinds with `stanchion manager` on kube-apiserver, then keeps deleting their objects.

Each kind needs a watch, and kube-apiserver allows 100 per connection. The run fails if an object is not recreated, or if the
manager loses its Lease.

$STANCHION is the binary. etcd, kube-apiserver and kube-controller-manager must be on PATH.
"""

import argparse
import pathlib
import statistics
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "clients" / "tenancy"))
from cluster import Cluster, Json, eventually, new, path, stanchion

GROUP = "example.com"
LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/stanchion-manager"
KINDS_PER_APPLICATION = 10


def widget(i: int) -> Json:
    return {"apiVersion": f"{GROUP}/v1", "kind": f"Widget{i}", "metadata": {"name": "a", "namespace": "default"}}


def crd(i: int) -> Json:
    schema = {"openAPIV3Schema": {"type": "object"}}
    spec = {
        "group": GROUP,
        "scope": "Namespaced",
        "names": {"kind": f"Widget{i}", "plural": f"widget{i}s"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    return new("CustomResourceDefinition", f"widget{i}s.{GROUP}", spec=spec)


def wait_for(c: Cluster, i: int) -> None:
    eventually(lambda: c.send("GET", path(widget(i))).code, 200, seconds=300)


def deploy(c: Cluster, kinds: int) -> None:
    for first in range(0, kinds, KINDS_PER_APPLICATION):
        objects = [widget(i) for i in range(first, min(first + KINDS_PER_APPLICATION, kinds))]
        component = {"name": "c", "type": "k8s-objects", "properties": {"objects": objects}}
        c.apply(new("Application", f"default/a{first}", spec={"components": [component]}))
    for i in range(kinds):
        wait_for(c, i)


def heal(c: Cluster, i: int) -> float:
    """Deletes an object and returns the milliseconds until it is back."""
    assert c.send("DELETE", path(widget(i))).ok
    start = time.monotonic()
    # Less than the resync period, so that only a watch can have noticed.
    eventually(lambda: c.send("GET", path(widget(i))).code, 200, seconds=60)
    return (time.monotonic() - start) * 1000


def term(c: Cluster) -> tuple[str, str]:
    """Returns the holder of the Lease and the start of its term."""
    spec = c.send("GET", LEASE).body["spec"]
    return spec["holderIdentity"], spec["acquireTime"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--kinds", type=int, default=500, help="managed kinds, with one object each")
    parser.add_argument("--seconds", type=float, default=600, help="time over which every object is deleted once")
    args = parser.parse_args()
    with Cluster() as c:
        c.start_reference().stop("controllers")
        for i in range(args.kinds):
            c.apply(crd(i))
        eventually(lambda: len(c.send("GET", f"/apis/{GROUP}/v1").body["resources"]), args.kinds, seconds=300)
        c.spawn("manager", stanchion(), "manager", "--kube-api-qps=400", "--application-re-sync-period=1h")
        manager = c.processes["manager"]
        eventually(lambda: bool(term(c)))
        first_term, start = term(c), time.monotonic()
        try:
            deploy(c, args.kinds)
            print(f"deployed {args.kinds} kinds in {time.monotonic() - start:.0f} s", flush=True)
            start, repairs = time.monotonic(), []
            for i in range(args.kinds):
                repairs.append(heal(c, i))
                time.sleep(max(0, start + args.seconds * (i + 1) / args.kinds - time.monotonic()))
                assert manager.poll() is None and term(c) == first_term, "the manager lost its Lease"
        finally:
            print((c.directory / "manager.log").read_text(), end="", file=sys.stderr)
        print(f"healed {len(repairs)} objects in {time.monotonic() - start:.0f} s without losing the Lease")
        print(f"repair, polled from 20 ms: median {statistics.median(repairs):.0f} ms, maximum {max(repairs):.0f} ms")
        status = pathlib.Path(f"/proc/{manager.pid}/status").read_text().split()
        print(f"peak memory of the manager: {int(status[status.index('VmHWM:') + 1]) // 1024} MB")


if __name__ == "__main__":
    main()
