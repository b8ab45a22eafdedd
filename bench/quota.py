#!/usr/bin/env python3
"""Measures what a shared quota adds to the creation of a Pod, with `stanchion manager` on kube-apiserver.

Three tenants have as many namespaces and Pods: one without a quota, one with plain ResourceQuotas, and one with `rules[].quota`.
Pods are created in each in turn. The second shows what kube-apiserver's own update of a ResourceQuota costs, which the third pays too.
Then many clients create Pods at once, in rounds that alternate between the two kinds of quota, and the ratio of their throughputs is printed.

$STANCHION is the binary. etcd, kube-apiserver and kube-controller-manager must be on PATH.
"""

import argparse
import pathlib
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "clients" / "tenancy"))
from cluster import Cluster, Json, eventually, pod
from quotas import lists

RETRY_SECONDS = 60
HARD = {"pods": "100000"}
TENANTS: dict[str, Json] = {
    "none": {},
    "native": {"resourceQuotas": {"scope": "Namespace", "items": [{"hard": HARD}]}},
    "shared": {"rules": [{"quota": [{"name": "q", "hard": HARD}]}]},
}


def create(c: Cluster, tenant: str, namespace: int, name: str) -> float:
    """Creates a Pod and returns the milliseconds that it took."""
    start = time.monotonic()
    body = pod(f"{tenant}-{namespace + 1}/{name}")
    response = c.create(body, tenant)
    # Like client-go, wait and try again if the server asks for that.
    while response.code in (429, 503) and time.monotonic() - start < RETRY_SECONDS:
        time.sleep(1)
        response = c.create(body, tenant)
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


def create_in_parallel(c: Cluster, clients: ThreadPoolExecutor, tenant: str, prefix: str, args: argparse.Namespace) -> float:
    """Creates a round of Pods and returns the seconds that it took."""
    start = time.monotonic()
    list(clients.map(lambda i: create(c, tenant, i % args.namespaces, f"{prefix}-{i}"), range(args.round_size)))
    return time.monotonic() - start


def throughputs(c: Cluster, args: argparse.Namespace) -> dict[str, float]:
    """Returns the Pods per second under each kind of quota."""
    seconds = {"native": 0.0, "shared": 0.0}
    with ThreadPoolExecutor(args.clients) as clients:
        # This round opens the connections.
        create_in_parallel(c, clients, "none", "connect", args)
        for i in range(args.rounds):
            for tenant in seconds:
                # The controllers finish their work for the previous round.
                time.sleep(3 * args.pause)
                seconds[tenant] += create_in_parallel(c, clients, tenant, f"round{i}", args)
    return {tenant: args.rounds * args.round_size / total for tenant, total in seconds.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--namespaces", type=int, default=30, help="namespaces per tenant")
    parser.add_argument("--pods", type=int, default=900, help="existing Pods per tenant")
    parser.add_argument("--samples", type=int, default=20, help="measured creations per tenant")
    parser.add_argument("--pause", type=float, default=1, help="seconds between creations")
    parser.add_argument("--clients", type=int, default=50, help="parallel clients")
    parser.add_argument("--rounds", type=int, default=3, help="rounds of parallel creations per tenant")
    parser.add_argument("--round-size", type=int, default=500, help="Pods per round")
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
        rates = throughputs(c, args)
    medians = {tenant: statistics.median(times) for tenant, times in samples.items()}
    for tenant, median in medians.items():
        print(f"quota {tenant}: median {median:.1f} ms, {median - medians['none']:+.1f} ms")
    for tenant, rate in rates.items():
        print(f"quota {tenant}: {rate:.1f} Pods/s with {args.clients} clients")
    print(f"throughput ratio shared/native: {rates['shared'] / rates['native']:.2f}")


if __name__ == "__main__":
    main()
