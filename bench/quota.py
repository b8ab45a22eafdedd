#!/usr/bin/env python3
"""Measures what a shared quota adds to the creation of a Pod, with `stanchion manager` on kube-apiserver.

Three tenants have as many namespaces and Pods: one without a quota, one with plain ResourceQuotas, and one with `rules[].quota`.
Pods are created in each in turn. The second shows what kube-apiserver's own update of a ResourceQuota costs, which the third pays too.

$STANCHION is the binary. etcd, kube-apiserver and kube-controller-manager must be on PATH.
"""

import argparse
import pathlib
import statistics
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "clients" / "tenancy"))
from cluster import Cluster, Json, eventually, pod
from quotas import lists

HARD = {"pods": "100000"}
TENANTS: dict[str, Json] = {
    "none": {},
    "native": {"resourceQuotas": {"scope": "Namespace", "items": [{"hard": HARD}]}},
    "shared": {"rules": [{"quota": [{"name": "q", "hard": HARD}]}]},
}


def create(c: Cluster, tenant: str, namespace: int, name: str) -> float:
    """Creates a Pod and returns the milliseconds that it took."""
    start = time.monotonic()
    response = c.create(pod(f"{tenant}-{namespace + 1}/{name}"), tenant)
    assert response.ok, response
    return (time.monotonic() - start) * 1000


def populate(c: Cluster, tenant: str, args: argparse.Namespace) -> None:
    c.tenant(tenant, args.namespaces)
    for i in range(args.pods):
        create(c, tenant, i % args.namespaces, f"p{i}")
    assert c.patch("Tenant", tenant, {"spec": TENANTS[tenant]}).ok
    if TENANTS[tenant]:
        namespaces = [f"{tenant}-{i + 1}/" for i in range(args.namespaces)]
        eventually(lambda: sum(int(c.get("ResourceQuota", key)["items"][0]["status"]["used"]["pods"]) for key in namespaces), args.pods)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--namespaces", type=int, default=30, help="namespaces per tenant")
    parser.add_argument("--pods", type=int, default=900, help="existing Pods per tenant")
    parser.add_argument("--samples", type=int, default=20, help="measured creations per tenant")
    parser.add_argument("--pause", type=float, default=1, help="seconds between creations")
    args = parser.parse_args()
    with Cluster() as c:
        c.start("webhooks")
        for tenant in TENANTS:
            populate(c, tenant, args)
            create(c, tenant, 0, "warm-up")
        before = lists(c, "pods", "resourcequotas", "quantityledgers")
        samples: dict[str, list[float]] = {tenant: [] for tenant in TENANTS}
        for i in range(args.samples):
            for tenant, times in samples.items():
                time.sleep(args.pause)
                times.append(create(c, tenant, i % args.namespaces, f"sample{i}"))
        print(f"LIST requests: {lists(c, 'pods', 'resourcequotas', 'quantityledgers') - before}")
    medians = {tenant: statistics.median(times) for tenant, times in samples.items()}
    for tenant, median in medians.items():
        print(f"quota {tenant}: median {median:.1f} ms, {median - medians['none']:+.1f} ms")


if __name__ == "__main__":
    main()
