#!/usr/bin/env python3
"""Measures one GlobalTenantResource with a large inventory, and checks that killing the manager leaks nothing.

$STANCHION is the binary. With --reference, etcd, kube-apiserver and kube-controller-manager must be on PATH.
"""

import argparse
import pathlib
import random
import statistics
import sys
import time
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "clients" / "tenancy"))
from cluster import TENANT, Cluster, Json, eventually, new

PARENT = "GlobalTenantResource"
PAGES = "/apis/tenancy.stanchion.dev/v1/inventorypages"
PATIENCE = 1800


def parent(prefix: str, objects: int) -> Json:
    # Without protection, the benchmark can cause drift.
    blocks = [{"policy": {"protect": i > 0}, "rawItems": [new("ConfigMap", f"{prefix}{i}", data={"a": "{{namespace}}"})]} for i in range(objects)]
    return new(PARENT, "large", spec={"resources": blocks})


def managed(c: Cluster) -> set[str]:
    items = c.send("GET", "/api/v1/configmaps?labelSelector=projectcapsule.dev/managed-by=replications").body["items"]
    return {f"{item['metadata']['namespace']}/{item['metadata']['name']}" for item in items}


def recorded(c: Cluster) -> set[str]:
    """Returns the inventory. Pages count only while the size exceeds the items in the status."""
    status = c.get(PARENT, "large").get("status", {})
    items = status.get("processedItems", [])
    if status.get("size", 0) > len(items):
        items += [item for page in c.send("GET", PAGES).body["items"] for item in page["spec"]["processedItems"]]
    return {f"{item['namespace']}/{item['name']}" for item in items}


def latency(c: Cluster, action: Callable[[], object], keys: list[str]) -> float:
    """Returns the milliseconds from an action until some ConfigMaps exist."""
    start = time.monotonic()
    action()
    for key in keys:
        while not c.get("ConfigMap", key):
            assert time.monotonic() - start < PATIENCE, key
            time.sleep(0.005)
    return (time.monotonic() - start) * 1000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--namespaces", type=int, default=5000)
    parser.add_argument("--objects", type=int, default=10, help="objects per namespace")
    parser.add_argument("--tenants", type=int, default=100)
    parser.add_argument("--samples", type=int, default=40, help="measured new namespaces and repairs")
    parser.add_argument("--pause", type=float, default=2, help="seconds between samples; the default spans a resync")
    parser.add_argument("--kills", type=int, default=3, help="kills of the manager during a rename of all objects")
    parser.add_argument("--qps", type=int, default=5000, help="the manager's requests per second")
    parser.add_argument("--reference", action="store_true", help="use kube-apiserver")
    args = parser.parse_args()
    flags = [f"--kube-api-qps={args.qps}", f"--kube-api-burst={args.qps}"]
    with Cluster() as c:
        (c.start_reference() if args.reference else c.start_server()).start_manager(*flags)
        names = [f"n{i}" for i in range(args.namespaces)]
        c.apply(*(new("Tenant", f"t{i}", spec={}) for i in range(args.tenants)))
        c.apply(*(new("Namespace", name, {TENANT: f"t{i % args.tenants}"}) for i, name in enumerate(names)))
        eventually(lambda: sum(tenant["status"]["size"] for tenant in c.get("Tenant")["items"]), len(names), PATIENCE)

        def converge(title: str, prefix: str, start: float) -> None:
            eventually(lambda: c.condition(PARENT, "large"), "reconciled", PATIENCE)
            print(f"{title}: {time.monotonic() - start:.1f} s, {len(c.send('GET', PAGES).body['items'])} pages", flush=True)
            expected = {f"{name}/{prefix}{i}" for name in names for i in range(args.objects)}
            eventually(lambda: len(expected ^ recorded(c)) + len(expected ^ managed(c)), 0, PATIENCE)

        start = time.monotonic()
        c.apply(parent("a", args.objects))
        converge(f"create {len(names) * args.objects} objects", "a", start)
        samples: dict[str, list[float]] = {"new namespace": [], "repair": []}
        for i in range(args.samples):
            time.sleep(args.pause)
            namespace, key = new("Namespace", f"new{i}", {TENANT: "t0"}), f"{names[i]}/a0"
            names.append(f"new{i}")
            keys = [f"new{i}/a{j}" for j in range(args.objects)]
            samples["new namespace"].append(latency(c, lambda it=namespace: c.apply(it), keys))  # type: ignore[misc]
            samples["repair"].append(latency(c, lambda it=key: c.delete("ConfigMap", it), [key]))  # type: ignore[misc]
        for title, times in samples.items():
            print(f"{title}: median {statistics.median(times):.0f} ms, maximum {max(times):.0f} ms", flush=True)
        assert all("protected by" in c.delete("ConfigMap", f"{name}/a1").message for name in random.sample(names, 20))
        start = time.monotonic()
        c.apply(parent("b", args.objects))
        for _ in range(args.kills):
            time.sleep(random.uniform(0.5, 4))
            c.stop("manager")
            assert managed(c) <= recorded(c), "an object is missing from the inventory"
            c.start_manager(*flags)
        converge(f"rename with {args.kills} kills", "b", start)
        start = time.monotonic()
        assert c.delete(PARENT, "large").ok
        eventually(lambda: c.get(PARENT, "large"), {}, PATIENCE)
        assert not managed(c) and not c.send("GET", PAGES).body["items"]
        print(f"delete: {time.monotonic() - start:.1f} s")


if __name__ == "__main__":
    main()
