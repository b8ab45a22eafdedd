"""Limits hold with a separate manager, owners cannot avoid them, and one without effect says so."""

from concurrent.futures import ThreadPoolExecutor

from cluster import MANAGER, MERGE, Cluster, Json, binding, eventually, new, path, pod, user
from custom_quotas import CRD, SECRETS, quota, team
from pools import CLAIM, POOL, claim, limits, pool, pooled, reasons

GLOBAL = "GlobalResourceQuota"
PROTECT = "tenancy.stanchion.dev/protect-limits"


def label(c: Cluster, namespace: str, labels: Json, actor: str = "") -> str:
    return c.patch("Namespace", namespace, {"metadata": {"labels": labels}}, actor).message


def protect(c: Cluster, value: str | None) -> None:
    assert c.patch(CRD, "tenants.capsule.clastix.io", {"metadata": {"annotations": {PROTECT: value}}}).ok


def team_limit(kind: str, name: str, secrets: int) -> Json:
    """Returns a limit of a cluster-scoped kind for the namespaces of the team with the same name."""
    selectors, hard = [{"matchLabels": {"team": name}}], {"hard": {"secrets": secrets}}
    specs: dict[str, Json] = {
        GLOBAL: {"namespaceSelectors": selectors, "quota": hard},
        "GlobalCustomQuota": {"namespaceSelectors": selectors, "limit": secrets, "sources": [SECRETS]},
        POOL: {"selectors": selectors, "quota": hard, "config": {"defaultsZero": True}},
    }
    return new(kind, name, spec=specs[kind])


def shared(hard: Json) -> list[Json]:
    return [{"quota": [{"name": "q", "hard": hard}]}]


def test_only_administrators_move_a_namespace_between_limits(c: Cluster) -> None:
    c.tenant("mover", 2)
    c.tenant("rival")
    # An installation that has taken over its CRDs only warns.
    setting = c.get(CRD, "tenants.capsule.clastix.io")["metadata"].get("annotations", {}).get(PROTECT)
    protect(c, "true")
    for kind in (GLOBAL, "GlobalCustomQuota", POOL):
        name = f"of-{kind.lower()}"
        c.reconcile(team_limit(kind, name, 1))
        assert label(c, "mover-1", {"team": None}) == ""
        assert f"into the {kind} {name}" in label(c, "mover-1", {"team": name}, "mover")
        assert label(c, "mover-1", {"team": name}) == ""
        eventually(lambda kind=kind, name=name: c.get(kind, name)["status"]["namespaces"], ["mover-1"])  # type: ignore[misc]
        assert f"out of the {kind} {name}" in label(c, "mover-1", {"team": None}, "mover")
        assert f"into the {kind} {name}" in label(c, "rival-1", {"team": name}, "rival")
        assert f"into the {kind} {name}" in c.create(new("Namespace", "rival-new", {"team": name}), "rival").message
        assert c.create(new("Namespace", "mover-new", {"team": name}), "mover", dry_run=True).ok
        assert label(c, "mover-1", {"other": name}, "mover") == ""

    rules = [{"apiGroups": [""], "resources": ["namespaces", "namespaces/status"], "verbs": ["patch"]}]
    c.apply(new("ClusterRole", "labeller", rules=rules), binding("mover-1/labeller", "labeller", user("system:labeller")))
    status = path(new("Namespace", "mover-1")) + "/status"
    eventually(lambda: "out of the" in c.send("PATCH", status, {"metadata": {"labels": {"team": None}}}, "system:labeller", MERGE).message)

    protect(c, None)
    assert "tenant owners can leave or join" in c.create(team_limit(GLOBAL, "unguarded", 1), dry_run=True).warnings
    response = c.patch("Namespace", "mover-1", {"metadata": {"labels": {"team": None}}}, "mover")
    assert response.ok and "out of the ResourcePool" in response.warnings, response
    protect(c, setting)
    assert all(c.delete(kind, f"of-{kind.lower()}").ok for kind in (GLOBAL, "GlobalCustomQuota", POOL))


def test_a_new_installation_guards_labels_that_reach_a_limit_through_the_tenant(_: Cluster) -> None:
    with Cluster() as c:
        mapping = {"namespaceSelector": {"matchLabels": {"stage": "live"}}, "labels": {"team": "live"}}
        rule = {"namespaceSelector": {"matchLabels": {"size": "small"}}} | shared({"pods": "1"})[0]
        c.start("embedded").tenant("solar", namespaceOptions={"additionalMetadataList": [mapping]}, rules=[rule])
        c.reconcile(team_limit(GLOBAL, "live", 1))
        assert label(c, "solar-1", {"stage": "live", "size": "small"}, "solar") == ""
        assert "out of the GlobalResourceQuota live" in label(c, "solar-1", {"stage": None}, "solar")
        assert "out of the GlobalResourceQuota solar-q" in label(c, "solar-1", {"size": "large"}, "solar")
        for setting in ("false", None):
            protect(c, setting)
            c.stop("server")
            c.start("embedded")
            assert c.get(CRD, "tenants.capsule.clastix.io")["metadata"].get("annotations", {}).get(PROTECT) == setting
        eventually(lambda: "tenant owners can leave or join" in (c.directory / "server.log").read_text())


def test_a_global_quota_holds_outside_tenants_from_the_start(c: Cluster) -> None:
    team(c, "outer", 4)
    c.apply(team_limit(GLOBAL, "outer", 5))
    with ThreadPoolExecutor(20) as threads:
        assert 0 < sum(threads.map(lambda i: c.create(new("Secret", f"outer-{i % 4 + 1}/s{i}")).ok, range(20))) <= 5
    assert c.delete(GLOBAL, "outer").ok


def test_a_pool_limits_a_new_namespace_outside_tenants(c: Cluster) -> None:
    c.apply(team_limit(POOL, "lone", 1))
    for i in range(10):
        c.apply(new("Namespace", f"lone-{i}", {"team": "lone"}))
        message = c.create(new("Secret", f"lone-{i}/s")).message
        assert "capsule-pool-lone" in message, message
    assert c.delete(POOL, "lone").ok


def test_the_first_writes_in_a_namespace_share_the_default_of_a_pool(c: Cluster) -> None:
    limit = team_limit(POOL, "early", 1)
    limit["spec"]["defaults"] = {"secrets": 2}
    c.apply(limit)
    with ThreadPoolExecutor(8) as threads:
        for i in range(5):
            c.apply(new("Namespace", f"early-{i}", {"team": "early"}))
            assert sum(response.ok for response in threads.map(c.create, [new("Secret", f"early-{i}/s{j}") for j in range(8)])) <= 2
    assert c.delete(POOL, "early").ok


def test_entries_that_limit_nothing_are_rejected_or_reported(c: Cluster) -> None:
    typo = {"requests.cpu": "1", "limit.memory": "1Gi"}
    assert "rules[0].quota[0].hard[limit.memory]" in c.create(new("Tenant", "typo", spec={"rules": shared(typo)})).message
    assert "spec.quota.hard[limit.memory]" in c.create(new(GLOBAL, "typo", spec={"quota": {"hard": typo}})).message
    idle = {"secrets": "1", "count/job.batch": "1", "example.com/gpu": "1"}
    warnings = c.create(new("Tenant", "idle-entries", spec={"rules": shared(idle)}), dry_run=True).warnings
    assert "job.batch: the resource is not served" in warnings and "hard[example.com/gpu]: no object uses" in warnings, warnings


def test_pools_and_quotas_for_each_namespace_report_entries_that_limit_nothing(c: Cluster) -> None:
    c.tenant("misspelt")
    limit = pool("misspelt", {"services": 6, "count/secret": 3})
    limit["spec"]["defaults"] = {"limits.example.com/gpu": 1}
    warnings = c.create(limit).warnings
    assert "secret: the resource is not served" in warnings and "limits.example.com/gpu" in warnings, warnings
    eventually(lambda: "secret: the resource is not served" in c.condition(POOL, "misspelt", "Enforced"))
    eventually(lambda: "the ResourcePool misspelt is not fully enforced" in c.condition("Tenant", "misspelt", "Enforced"))
    assert c.delete(POOL, "misspelt").ok

    def items(name: str) -> Json:
        return {"spec": {"resourceQuotas": {"scope": "Namespace", "items": [{"hard": {name: "1"}}]}}}

    assert "items[0].hard[limit.memory]" in c.patch("Tenant", "misspelt", items("limit.memory")).message
    assert "secret: the resource is not served" in c.patch("Tenant", "misspelt", items("count/secret")).warnings
    eventually(lambda: "items[0]: failed to count secret" in c.condition("Tenant", "misspelt", "Enforced"))


def test_stored_limits_with_a_bad_entry_enforce_the_others_and_say_so(_: Cluster) -> None:
    with Cluster() as c:
        c.start("embedded").tenant("solar")
        c.stop("server")
        c.start_server()
        typo = {"requests.cpu": "1", "limit.memory": "1Gi"}
        assert c.patch("Tenant", "solar", {"spec": {"rules": shared(typo), "resourceQuotas": {"items": [{"hard": {"pods": "5", "cpus": "1"}}]}}}).ok
        c.apply(quota("solar-1/objects", 1, SECRETS, {"kind": "Event", "op": "count"}))
        c.stop("server")
        c.start("embedded")
        for part in ("hard[limit.memory]", "items[0]: hard[cpus]", "solar-1/objects is not fully enforced: spec.sources[1]"):
            eventually(lambda part=part: part in c.condition("Tenant", "solar", "Enforced"))  # type: ignore[misc]
        eventually(lambda: "must specify requests.cpu" in c.create(pod("solar-1/p"), "solar", dry_run=True).message)
        assert c.get("ResourceQuota", "solar-1/capsule-solar-0")["spec"]["hard"] == {"pods": "5"}
        assert "limit.memory" in c.create(pod("solar-1/p", {"resources": {"requests": {"cpu": "1"}}}), "solar").warnings
        first, second = (c.create(new("Secret", f"solar-1/s{i}"), "solar") for i in range(2))
        assert first.ok and "Events cannot be limited" in first.warnings and "exceeds limit" in second.message
        eventually(lambda: "NotEnforced" in [event["reason"] for event in c.get("Event", "solar-1/")["items"]])

        assert "limit.memory" in c.patch("Tenant", "solar", {"spec": {"resourceQuotas": None}}).warnings
        eventually(lambda: c.get("CustomQuota", "solar-1/objects")["status"]["usage"]["used"], "1")
        c.apply(quota("solar-1/objects", 1, SECRETS))
        assert c.patch("Tenant", "solar", {"spec": {"rules": shared({"requests.cpu": "1"})}}).ok
        eventually(lambda: "Enforced" not in [it["type"] for it in c.get("Tenant", "solar")["status"]["conditions"]])


def test_a_kind_that_cannot_be_listed_blocks_nothing_and_is_limited_once_it_can(_: Cluster) -> None:
    with Cluster() as c:
        tokens = c.directory / "tokens"
        tokens.write_text(tokens.read_text().replace(f"{MANAGER},system:masters", MANAGER))
        c.start_server("--in-memory").apply(binding("manager", "cluster-admin", user(MANAGER)))
        c.start_manager()
        c.tenant("solar", 2)
        groups = {"", *(group["name"] for group in c.send("GET", "/apis").body["groups"])} - {"apps"}
        c.apply(new("ClusterRole", "most", rules=[{"apiGroups": sorted(groups), "resources": ["*"], "verbs": ["*"]}]), binding("most", "most", user(MANAGER)))
        assert c.delete("ClusterRoleBinding", "manager").ok
        rules = shared({"secrets": "1", "count/deployments.apps": "1"})
        assert "failed to count deployments.apps" in c.patch("Tenant", "solar", {"spec": {"rules": rules}}).warnings
        eventually(lambda: "failed to count deployments.apps" in c.condition("Tenant", "solar", "Enforced"))
        eventually(lambda: c.create(new("Secret", "solar-1/s"), "solar").message, "")
        assert "exceed" in c.create(new("Secret", "solar-2/s"), "solar").message

        def deployment(key: str) -> Json:
            return new("Deployment", key, spec={"selector": {"matchLabels": {"a": "b"}}, "template": {"metadata": {"labels": {"a": "b"}}, "spec": pod("p")["spec"]}})

        response = c.create(deployment("solar-1/web"), "solar")
        assert response.ok and "the quota solar-q is not enforced" in response.warnings, response
        c.apply(binding("manager", "cluster-admin", user(MANAGER)))
        assert "exceed" in c.create(deployment("solar-2/web"), "solar").message
        eventually(lambda: "Enforced" not in [it["type"] for it in c.get("Tenant", "solar")["status"]["conditions"]])


def test_a_pool_does_not_grant_what_a_terminating_namespace_uses(c: Cluster) -> None:
    pooled(c, "linger", 1)
    assert c.create(claim("linger-1/a", 1), "linger").ok
    eventually(lambda: c.create(new("Secret", "linger-1/s"), "linger").ok)
    assert c.patch("Secret", "linger-1/s", {"metadata": {"finalizers": ["example.com/backup"]}}).ok
    assert c.delete("Namespace", "linger-1", "linger").ok
    eventually(lambda: [c.get(CLAIM, "linger-1/a"), c.get("ResourceQuota", "linger-1/capsule-pool-linger")], [{}, {}])
    assert c.create(claim("linger-2/b", 1), "linger").ok
    eventually(lambda: reasons(c, "linger-2/b")["Exhausted"], "PoolExhausted")
    assert c.patch("Secret", "linger-1/s", {"metadata": {"finalizers": None}}).ok
    eventually(lambda: reasons(c, "linger-2/b")["Exhausted"], "NoExhaustions")


def test_a_claim_reports_the_lower_limit_of_another_pool(c: Cluster) -> None:
    pooled(c, "double", 5)
    other = pool("double", {"secrets": 5})
    other["metadata"]["name"] = "double-other"
    assert "the ResourcePool double limits the same resources" in c.create(other).warnings
    eventually(lambda: c.condition(POOL, "double-other"), "reconciled")
    cap = "the ResourcePool double-other limits secrets to 0 in this namespace"
    assert cap in c.create(claim("double-1/a", 2, pool="double"), "double").warnings
    eventually(lambda: c.condition(CLAIM, "double-1/a", "Bound"), f"granted and unused, but {cap}")
    assert c.create(claim("double-1/b", 2, pool="double-other"), "double").ok
    eventually(lambda: (c.condition(CLAIM, "double-1/a", "Bound"), limits(c, "double")), ("granted and unused", [2, 0]))
