"""Shared quotas count the objects that exist, and admission reads them from watches."""

import re

from cluster import TENANT, Cluster, Json, eventually, new, pod
from lifecycle import admitted, ingress


def limited(c: Cluster, name: str, hard: Json) -> None:
    """Creates a Tenant with two namespaces that share a quota, and waits until their ResourceQuotas are in effect."""
    c.tenant(name, 2, rules=[{"quota": [{"name": "q", "hard": hard}]}])
    eventually(lambda: all(c.get("ResourceQuota", f"{name}-{i}/")["items"][0]["status"]["used"] for i in (1, 2)))


def reservations(c: Cluster, tenant: str) -> list[Json]:
    ledgers = [ledger for ledger in c.get("QuantityLedger")["items"] if ledger["spec"]["targetRef"]["name"] == f"{tenant}-q"]
    return list(ledgers[0]["status"]["resourceQuota"].get("reservations", []))


def lists(c: Cluster, *resources: str) -> int:
    """Returns how many LIST requests for some resources the API server has served."""
    lines = [line for line in c.send("GET", "/metrics").body["text"].splitlines() if line.startswith("apiserver_request_total{")]
    pattern = re.compile(f'resource="({"|".join(resources)})".*verb="LIST"')
    return sum(int(float(line.rpartition(" ")[2])) for line in lines if pattern.search(line))


def test_a_write_that_a_resource_quota_rejects_reserves_nothing(c: Cluster) -> None:
    limited(c, "careless", {"pods": "3", "requests.cpu": "3"})
    # Until admission's own cache has the ResourceQuota, this write does make a reservation, which then expires.
    eventually(lambda: (c.create(pod("careless-1/probe"), "careless").ok, reservations(c, "careless")), (False, []))
    for i in range(4):
        assert "must specify requests.cpu" in c.create(pod(f"careless-1/p{i}"), "careless").message
    assert reservations(c, "careless") == []


def test_a_generated_resource_quota_has_the_labels_of_its_namespaces_tenant(c: Cluster) -> None:
    c.tenant("labelled", 0)
    c.apply(new("Namespace", "labelled-1", {"team": "labelled"}))
    selectors, quota = [{"matchLabels": {"team": "labelled"}}], {"hard": {"secrets": "3"}}
    c.apply(new("GlobalResourceQuota", "labelled", spec={"namespaceSelectors": selectors, "quota": quota}))
    c.apply(new("ResourcePool", "labelled", spec={"selectors": selectors, "quota": quota}))

    def tenants() -> list[str | None]:
        return [item["metadata"]["labels"].get("capsule.clastix.io/managed-by") for item in c.get("ResourceQuota", "labelled-1/")["items"]]

    eventually(tenants, [None, None])
    for tenant in ("labelled", None):
        assert c.patch("Namespace", "labelled-1", {"metadata": {"labels": {TENANT: tenant}, "ownerReferences": None}}).ok
        eventually(tenants, [tenant, tenant])


def test_deleted_objects_hold_no_quota(c: Cluster) -> None:
    limited(c, "fleeting", {"secrets": "50"})
    for i in range(8):
        assert c.create(new("Secret", f"fleeting-1/s{i}"), "fleeting").ok
        assert c.delete("Secret", f"fleeting-1/s{i}", "fleeting").ok
    # A reservation that is not released expires after 40 seconds.
    eventually(lambda: reservations(c, "fleeting"), [], seconds=30)


def test_a_terminating_namespace_counts_until_it_is_gone(c: Cluster) -> None:
    limited(c, "leaving", {"requests.storage": "10Gi"})
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}}
    c.apply(new("PersistentVolumeClaim", "leaving-1/data", spec=spec))
    assert c.patch("PersistentVolumeClaim", "leaving-1/data", {"metadata": {"finalizers": ["example.com/backup"]}}).ok
    assert c.delete("Namespace", "leaving-1").ok
    eventually(lambda: "example.com/backup" in str(c.get("Namespace", "leaving-1")["status"]))
    second = new("PersistentVolumeClaim", "leaving-2/data", spec=spec)
    assert "exceeds GlobalResourceQuota" in c.create(second, "leaving").message
    assert c.patch("PersistentVolumeClaim", "leaving-1/data", {"metadata": {"finalizers": None}}).ok
    eventually(lambda: c.create(second, "leaving").message, "")


def test_admission_sends_no_lists(_: Cluster) -> None:
    with Cluster() as c:
        # The server's own quota controller lists Pods.
        c.start_server("--controllers=*,-resourcequota-controller").start_manager()
        c.tenant("steady", 2, rules=[{"quota": [{"name": "q", "hard": {"pods": "4"}}]}], ingressOptions={"hostnameCollisionScope": "Cluster"})
        eventually(lambda: c.get("GlobalResourceQuota", "steady-q")["status"]["namespaceCount"], 2)
        c.apply(ingress("steady-1/first", "first.example"), pod("steady-1/first"))

        def lists_for_a_dry_run() -> int:
            before = lists(c, "ingresses")
            assert c.create(ingress("steady-1/dry", "dry.example"), dry_run=True).ok
            return lists(c, "ingresses") - before

        eventually(lists_for_a_dry_run, 0)
        before = lists(c, "pods", "ingresses")
        assert before > 0
        assert len(admitted(c, "steady", [pod(f"steady-{i % 2 + 1}/p{i}") for i in range(8)])) == 3
        # Together, their reservations would exceed the tenant's share of the Lease.
        c.apply(*(ingress(f"steady-1/i{i}", f"{i}.example", 100) for i in range(15)))
        assert "already used" in c.create(ingress("steady-2/copy", "0.example")).message
        assert lists(c, "pods", "ingresses") == before


def test_a_write_that_a_policy_rejects_reserves_nothing(c: Cluster) -> None:
    limited(c, "policed", {"secrets": "3"})
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}
    spec = {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "object.metadata.name != 'banned'"}]}
    c.apply(new("ValidatingAdmissionPolicy", "policed", spec=spec))
    c.apply(new("ValidatingAdmissionPolicyBinding", "policed", spec={"policyName": "policed", "validationActions": ["Deny"]}))
    eventually(lambda: "denied request" in c.create(new("Secret", "policed-1/banned"), dry_run=True).message)
    assert not c.create(new("Secret", "policed-1/banned")).ok
    assert reservations(c, "policed") == []
