"""Owners divide a ResourcePool with claims, and cannot exceed or bypass it."""

from concurrent.futures import ThreadPoolExecutor
from typing import Any

from cluster import MERGE, TENANT, Cluster, Json, binding, eventually, new, path, replication, user

POOL, CLAIM = "ResourcePool", "ResourcePoolClaim"


def pool(name: str, hard: Json, **config: Any) -> Json:
    """Returns a pool for the tenant with the same name."""
    return new(POOL, name, spec={"selectors": [{"matchLabels": {TENANT: name}}], "quota": {"hard": hard}, "config": {"defaultsZero": True, **config}})


def claim(key: str, secrets: int | str, **spec: Any) -> Json:
    return new(CLAIM, key, spec={"claim": {"secrets": secrets}, **spec})


def pooled(c: Cluster, name: str, secrets: int, **config: Any) -> None:
    """Creates a Tenant with two namespaces and a pool of Secrets. Its owner may write claims and their status."""
    resources = ["resourcepoolclaims", "resourcepoolclaims/status", "resourcequotas"]
    c.apply(new("ClusterRole", "claimant", rules=[{"apiGroups": ["", "capsule.clastix.io"], "resources": resources, "verbs": ["*"]}]))
    c.tenant(name, 2)
    c.apply(binding(f"claimant-{name}", "claimant", user(name)))
    c.reconcile(pool(name, {"secrets": secrets}, **config))
    eventually(lambda: limits(c, name), [0, 0])
    eventually(lambda: c.can(name, "create", "resourcepoolclaims.capsule.clastix.io", f"{name}-1"))


def limits(c: Cluster, name: str) -> list[int]:
    """Returns the limits that are in force in the two namespaces."""
    statuses = [c.get("ResourceQuota", f"{name}-{i}/capsule-pool-{name}")["status"] for i in (1, 2)]
    return [int(status["hard"]["secrets"]) if "secrets" in status["used"] else -1 for status in statuses]


def reasons(c: Cluster, key: str) -> Json:
    return {condition["type"]: condition["reason"] for condition in c.get(CLAIM, key)["status"]["conditions"]}


def test_parallel_claims_do_not_overdraw_a_pool(c: Cluster) -> None:
    pooled(c, "rush", 10)
    keys = [f"rush-{i % 2 + 1}/c{i}" for i in range(12)]
    with ThreadPoolExecutor(12) as threads:
        assert all(threads.map(lambda key: c.create(claim(key, 3), "rush").ok, keys))
    eventually(lambda: sorted(reasons(c, key)["Exhausted"] for key in keys), ["NoExhaustions"] * 3 + ["PoolExhausted"] * 9)
    eventually(lambda: sum(limits(c, "rush")), 9)
    assert c.get(POOL, "rush")["status"]["allocation"] == {"hard": {"secrets": "10"}, "used": {"secrets": "9"}, "available": {"secrets": "1"}}
    eventually(lambda: {"NoExhaustions", "PoolExhausted"} <= {event["reason"] for i in (1, 2) for event in c.get("Event", f"rush-{i}/")["items"]})
    assert "cannot be reduced to 8 while 9 is claimed" in c.patch(POOL, "rush", {"spec": {"quota": {"hard": {"secrets": 8}}}}).message
    assert "immutable" in c.patch(POOL, "rush", {"spec": {"quota": {"hard": {"secrets": None, "pods": 1}, "scopes": ["BestEffort"]}, "defaults": None}}).message
    selector = {"matchExpressions": [{"scopeName": "PriorityClass", "operator": "Exists"}]}
    scoped = {"quota": {"hard": {"secrets": None, "pods": 1}, "scopeSelector": selector}, "defaults": None}
    assert "while claims are granted" in c.patch(POOL, "rush", {"spec": scoped}).message
    if "manager" not in c.processes:
        samples = {'capsule_pool_usage_percentage{pool="rush",resource="secrets"} 90', 'capsule_pool_exhaustion{pool="rush",resource="secrets"} 27'}
        eventually(lambda: samples <= set(c.send("GET", "/metrics").body["text"].splitlines()))


def test_a_claim_in_use_is_guarded_until_its_namespace_terminates(c: Cluster) -> None:
    pooled(c, "busy", 2)
    assert c.create(claim("busy-1/a", 2), "busy").ok
    eventually(lambda: limits(c, "busy"), [2, 0])
    assert c.create(claim("busy-2/b", 1), "busy").ok
    assert "exceeded quota" in c.create(new("Secret", "busy-2/s"), "busy").message
    eventually(lambda: c.create(new("Secret", "busy-1/s"), "busy").ok)
    assert "cannot be deleted" in c.delete(CLAIM, "busy-1/a", "busy").message
    changes: dict[str, Json] = {
        "resized": {"spec": {"claim": {"secrets": 1}}},
        "moved": {"spec": {"pool": "other"}},
        "released": {"metadata": {"annotations": {"projectcapsule.dev/release": "true"}}},
    }
    for action, patch in changes.items():
        assert f"cannot be {action}" in c.patch(CLAIM, "busy-1/a", patch, "busy").message
    assert c.patch(CLAIM, "busy-1/a", {"spec": {"claim": {"secrets": "2000m"}}}, "busy").ok
    eventually(lambda: reasons(c, "busy-1/a")["Bound"], "InUse")
    assert c.delete("Namespace", "busy-1", "busy").ok
    eventually(lambda: reasons(c, "busy-2/b")["Exhausted"], "NoExhaustions")
    eventually(lambda: c.get("Namespace", "busy-1"), {})


def test_a_released_claim_yields_to_an_older_one(c: Cluster) -> None:
    pooled(c, "polite", 3, deleteBoundResources=True)
    assert c.create(claim("polite-1/a", 4), "polite").ok
    assert c.create(claim("polite-2/b", 2), "polite").ok
    eventually(lambda: limits(c, "polite"), [0, 2])
    assert c.patch(CLAIM, "polite-1/a", {"spec": {"claim": {"secrets": 3}}}, "polite").ok
    assert c.patch(CLAIM, "polite-2/b", {"metadata": {"annotations": {"projectcapsule.dev/release": "true"}}}, "polite").ok
    eventually(lambda: limits(c, "polite"), [3, 0])
    eventually(lambda: reasons(c, "polite-2/b")["Exhausted"], "PoolExhausted")
    waiting = c.get(CLAIM, "polite-2/b")["metadata"]
    assert waiting["annotations"] == {"tenancy.stanchion.dev/waiting-uid": waiting["uid"]}
    assert c.delete(POOL, "polite").ok
    eventually(lambda: [c.get(POOL, "polite"), c.get(CLAIM, "polite-1/a"), c.get("ResourceQuota", "polite-1/capsule-pool-polite")], [{}] * 3)


def test_an_owner_cannot_bypass_a_pool(c: Cluster) -> None:
    pooled(c, "sly", 1)
    c.reconcile(pool("rich", {"secrets": 100}))
    assert "no ResourcePool named rich selects this namespace" in c.create(claim("sly-1/foreign", 50, pool="rich"), "sly").warnings
    eventually(lambda: reasons(c, "sly-1/foreign"), {"Ready": "Failed"})
    assert c.get(POOL, "rich")["status"]["claimCount"] == 0
    assert "must not be negative" in c.create(claim("sly-1/negative", -5), "sly").message
    assert c.create(claim("sly-1/half", "0.5"), "sly").message.endswith("spec.claim[secrets]: must be an integer")
    assert "metadata.name" in c.create(claim("sly-1/a.b", 1), "sly").message
    forged = c.send("PATCH", f"{path(new(CLAIM, 'sly-1/foreign'))}/status", {"status": {"pool": {"name": "rich", "uid": "1"}}}, "sly", MERGE)
    assert "only the controller writes this status" in forged.message
    quota = "sly-1/capsule-pool-sly"
    assert "controller managed" in c.patch("ResourceQuota", quota, {"spec": {"hard": {"secrets": "9"}}}, "sly").message
    assert "controller managed" in c.delete("ResourceQuota", quota, "sly").message
    assert c.patch("ResourceQuota", quota, {"spec": {"hard": {"secrets": "9"}}}).ok
    eventually(lambda: c.get("ResourceQuota", quota)["spec"]["hard"], {"secrets": "0"})


def test_a_replication_claims_for_every_namespace(c: Cluster) -> None:
    pooled(c, "even", 4)
    c.reconcile(replication("even", "even", {"rawItems": [claim("base", 2)]}))
    eventually(lambda: limits(c, "even"), [2, 2])
    assert c.delete("GlobalTenantResource", "even").ok
    eventually(lambda: limits(c, "even"), [0, 0])


def test_a_new_namespace_is_limited_from_its_first_write(c: Cluster) -> None:
    pooled(c, "eager", 1)
    for i in range(3, 23):
        assert c.create(new("Namespace", f"eager-{i}"), "eager").ok
        message = c.create(new("Secret", f"eager-{i}/s")).message
        assert "capsule-pool-eager" in message, message


def test_a_recreated_pool_serves_claims_in_use_first_and_reports_other_usage(c: Cluster) -> None:
    pooled(c, "reborn", 2)
    assert c.create(claim("reborn-1/a", 3), "reborn").ok and c.create(claim("reborn-2/b", 1), "reborn").ok
    eventually(lambda: c.create(new("Secret", "reborn-2/s"), "reborn").ok)
    assert c.patch(CLAIM, "reborn-1/a", {"spec": {"claim": {"secrets": 2}}}).ok

    def delete_pool() -> None:
        assert c.delete(POOL, "reborn").ok
        eventually(lambda: c.get(POOL, "reborn"), {})

    delete_pool()
    c.reconcile(pool("reborn", {"secrets": 2}))
    eventually(lambda: limits(c, "reborn"), [0, 1])

    delete_pool()
    assert c.delete(CLAIM, "reborn-2/b").ok
    c.reconcile(pool("reborn", {"secrets": 2}))
    eventually(lambda: "reborn-2 uses secrets=1, above its limit of 0" in c.condition(POOL, "reborn", "Enforced"))


def test_a_deleted_claim_is_not_granted_while_the_claim_cache_lags(_: Cluster) -> None:
    with Cluster() as c:
        c.start_with_fault("fault: late-watch, resources: [resourcepoolclaims.capsule.clastix.io], delay: 1s")
        c.tenant("late")
        c.apply(new("Secret", "late-1/s"), claim("late-1/a", 1, pool="late"))
        eventually(lambda: c.condition(CLAIM, "late-1/a") != "outdated")
        assert c.delete(CLAIM, "late-1/a").ok
        c.reconcile(pool("late", {"secrets": 2}))
        eventually(lambda: "late-1 uses secrets=1, above its limit of 0" in c.condition(POOL, "late", "Enforced"))


def test_a_pool_without_defaults_is_reported(c: Cluster) -> None:
    assert "has no limit on secrets" in c.create(pool("open", {"secrets": 1}, defaultsZero=False)).warnings
    eventually(lambda: "has no limit on secrets" in c.condition(POOL, "open", "Enforced"))
