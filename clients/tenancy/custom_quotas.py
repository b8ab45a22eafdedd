"""CustomQuotas and GlobalCustomQuotas."""

import re
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import MANAGER, MERGE, Cluster, Json, Response, binding, eventually, new, path, pod, user

CRD = "CustomResourceDefinition"
WEBHOOKS = "ValidatingWebhookConfiguration"
SECRETS = {"apiVersion": "v1", "kind": "Secret", "op": "count"}
SIZES = {"kind": "ConfigMap", "path": ".data.size", "selectors": [{"matchLabels": {"sized": "yes"}}]}


def quota(key: str, limit: int | str, *sources: Json, team: str = "") -> Json:
    """Returns a CustomQuota, or a GlobalCustomQuota for the namespaces of a team if the key has no namespace."""
    selectors = {"namespaceSelectors": [{"matchLabels": {"team": team}}]} if team else {}
    return new("CustomQuota" if "/" in key else "GlobalCustomQuota", key, spec={"limit": limit, "sources": sources, **selectors})


def team(c: Cluster, name: str, count: int = 1) -> None:
    """Creates the namespaces NAME-1, NAME-2 and so on, outside tenants."""
    c.apply(*(new("Namespace", f"{name}-{i + 1}", {"team": name}) for i in range(count)))


def sized(key: str, size: str) -> Json:
    return new("ConfigMap", key, {"sized": "yes"}, data={"size": size})


def status(c: Cluster, key: str) -> Json:
    return dict(c.get("CustomQuota" if "/" in key else "GlobalCustomQuota", key)["status"])


def used(c: Cluster, key: str) -> str:
    return str(status(c, key)["usage"]["used"])


def quota_webhooks(c: Cluster) -> list[Json]:
    return [hook for hook in c.get(WEBHOOKS, "stanchion-manager")["webhooks"] if hook["name"].startswith("custom-quotas-")]


def await_rejection(c: Cluster, obj: Json) -> None:
    """Waits until a quota rejects an object. Outside tenants, the API server first has to load the quota's webhook."""
    eventually(lambda: "exceeds limit" in c.create(obj, dry_run=True).message)


def create_in_parallel(c: Cluster, objects: list[Json], actor: str = "") -> int:
    """Returns how many creates succeed. Like a client, retries those that the server could not process."""

    def retry(obj: Json, response: Response) -> Response:
        for _ in range(30):
            if response.code >= 429:
                response = c.create(obj, actor)
        return response

    with ThreadPoolExecutor(len(objects)) as pool:
        responses = list(pool.map(lambda obj: c.create(obj, actor), objects))
    # A machine that is too busy to review them all within the webhook's timeout would be too busy again.
    with ThreadPoolExecutor(8) as pool:
        responses = list(pool.map(retry, objects, responses))
    assert all(it.ok or "exceeds limit" in it.message for it in responses), {it.message for it in responses}
    return sum(response.ok for response in responses)


def test_two_hundred_parallel_creates_never_exceed_a_new_quota(c: Cluster) -> None:
    c.tenant("crowd")
    c.apply(quota("crowd-1/secrets", 25, SECRETS))
    assert create_in_parallel(c, [new("Secret", f"crowd-1/s{i}") for i in range(200)], "crowd") == 25
    eventually(lambda: (used(c, "crowd-1/secrets"), len(status(c, "crowd-1/secrets")["claims"])), ("25", 25))
    eventually(lambda: c.get("QuantityLedger", "crowd-1/secrets")["status"]["reserved"], "0")


def test_two_hundred_parallel_creates_never_exceed_a_new_global_quota(c: Cluster) -> None:
    team(c, "throng", 4)
    c.apply(quota("throng", "50Gi", SIZES, team="throng"))
    assert create_in_parallel(c, [sized(f"throng-{i % 4 + 1}/c{i}", "2Gi") for i in range(200)]) == 25
    eventually(lambda: status(c, "throng")["usage"], {"used": "50Gi", "available": "0"})
    assert status(c, "throng")["namespaces"] == [f"throng-{i + 1}" for i in range(4)]
    assert c.delete("GlobalCustomQuota", "throng").ok


def test_a_quota_holds_from_the_start_and_so_does_its_successor(c: Cluster) -> None:
    team(c, "prompt", 3)
    for namespace in ("prompt-1", "prompt-2", "prompt-3"):
        c.apply(new("Secret", f"{namespace}/first"), quota(f"{namespace}/q", 1, SECRETS))
        assert 'creating resource exceeds limit for CustomQuota "q"' in c.create(new("Secret", f"{namespace}/second")).message
        assert c.delete("CustomQuota", f"{namespace}/q").ok
        c.apply(quota(f"{namespace}/q", 2, SECRETS))
        assert [c.create(new("Secret", f"{namespace}/s{i}")).code for i in range(2)] == [201, 403]


def test_a_ledger_that_capsule_left_is_replaced(c: Cluster) -> None:
    team(c, "scion")
    c.apply(new("QuantityLedger", "scion-1/q", spec={"targetRef": {"kind": "CustomQuota", "name": "q"}}))
    assert c.send("PATCH", path(new("QuantityLedger", "scion-1/q")) + "/status", {"status": {"reserved": "9"}}, media=MERGE).ok
    c.reconcile(quota("scion-1/q", 1, SECRETS))
    assert c.get("QuantityLedger", "scion-1/q")["status"]["reserved"] == "0"
    assert [c.create(new("Secret", f"scion-1/s{i}")).code for i in range(2)] == [201, 403]


def test_updates_are_charged_for_their_increase(c: Cluster) -> None:
    team(c, "growing")
    credits = {"kind": "ConfigMap", "op": "sub", "path": ".data.credit", "selectors": [{"fieldSelectors": [".data.credit"]}]}
    c.apply(quota("growing-1/q", 6, SIZES, credits))
    await_rejection(c, sized("growing-1/a", "7"))
    c.apply(sized("growing-1/a", "5"))
    assert "updating resource exceeds limit" in c.patch("ConfigMap", "growing-1/a", {"data": {"size": "8"}}).message
    assert "negative or not a quantity" in c.create(sized("growing-1/b", "-5")).message
    c.apply(new("ConfigMap", "growing-1/unlabelled", data={"size": "2"}))
    assert "exceeds limit" in c.patch("ConfigMap", "growing-1/unlabelled", {"metadata": {"labels": {"sized": "yes"}}}).message
    c.apply(new("ConfigMap", "growing-1/credit", data={"credit": "2"}))
    eventually(lambda: used(c, "growing-1/q"), "3")
    eventually(lambda: c.patch("ConfigMap", "growing-1/a", {"data": {"size": "8"}}).message, "")
    assert "exceeds limit" in c.patch("ConfigMap", "growing-1/credit", {"data": None}).message
    eventually(lambda: used(c, "growing-1/q"), "6")
    assert "cannot be lowered below current usage" in c.patch("CustomQuota", "growing-1/q", {"spec": {"limit": 5}}).message
    assert "cannot be changed while usage" in c.patch("CustomQuota", "growing-1/q", {"spec": {"sources": [SECRETS]}}).message
    scopes = {"scopeSelectors": [{"matchLabels": {"a": "b"}}]}
    assert "scopeSelectors cannot be changed" in c.patch("CustomQuota", "growing-1/q", {"spec": scopes}).message


def test_sources_that_cannot_be_evaluated_are_rejected(c: Cluster) -> None:
    assert "cannot be listed and watched" in c.create(quota("default/q", 1, {"kind": "Binding", "op": "count"})).message
    assert "need celExpressions" in c.create(quota("default/q", 1, SECRETS | {"selectors": [{"fieldSelectors": [".data.n>3"]}]})).message


def test_a_kind_is_limited_once_it_is_served_and_also_through_scale(c: Cluster) -> None:
    team(c, "herd")
    flocks = {"apiVersion": "example.com/v1", "kind": "Flock", "cel": "quantity(string(object.spec.size))"}
    assert "is not served" in c.create(quota("herd-1/q", 3, flocks)).warnings
    eventually(lambda: c.condition("CustomQuota", "herd-1/q"), "Flock (example.com/v1) is not served")
    scale = {"specReplicasPath": ".spec.size", "statusReplicasPath": ".status.size"}
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema, "subresources": {"scale": scale}}
    names = {"kind": "Flock", "plural": "flocks"}
    c.apply(new(CRD, "flocks.example.com", spec={"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]}))
    flock = new("Flock", "herd-1/f", spec={"size": 4}) | {"apiVersion": "example.com/v1"}
    await_rejection(c, flock)
    c.apply(flock | {"spec": {"size": 1}})
    assert [c.send("PATCH", f"{path(flock)}/scale", {"spec": {"replicas": n}}, media=MERGE).code for n in (4, 3)] == [403, 200]
    eventually(lambda: used(c, "herd-1/q"), "3")


def test_finished_pods_do_not_count(c: Cluster) -> None:
    c.tenant("batch")
    c.apply(quota("batch-1/q", 1, {"kind": "Pod", "op": "count"}), pod("batch-1/first"))
    assert "exceeds limit" in c.create(pod("batch-1/second"), "batch").message
    assert c.send("PATCH", path(pod("batch-1/first")) + "/status", {"status": {"phase": "Succeeded"}}, media=MERGE).ok
    eventually(lambda: c.create(pod("batch-1/second"), "batch").message, "")


def test_an_object_without_the_value_blocks_nothing_else(c: Cluster) -> None:
    team(c, "flawed")
    c.apply(sized("flawed-1/old", ""), quota("flawed-1/q", 2, SIZES))
    problem = 'ConfigMap flawed-1/old: path ".data.size" did not resolve to any value'
    eventually(lambda: c.condition("CustomQuota", "flawed-1/q"), problem)
    await_rejection(c, sized("flawed-1/new", "3"))
    assert "did not resolve to any value" in c.create(sized("flawed-1/new", "")).message
    assert [c.create(sized(f"flawed-1/c{i}", "2")).code for i in range(2)] == [201, 403]
    assert c.patch("ConfigMap", "flawed-1/old", {"data": {"other": "x"}}).ok
    assert "exceeds limit" in c.patch("ConfigMap", "flawed-1/old", {"data": {"size": "1"}}).message
    assert c.delete("ConfigMap", "flawed-1/old").ok
    eventually(lambda: c.condition("CustomQuota", "flawed-1/q"), "reconciled")


def test_the_status_lists_a_bounded_number_of_claims(c: Cluster) -> None:
    team(c, "many")
    with ThreadPoolExecutor(16) as pool:
        assert all(pool.map(lambda i: c.create(new("Secret", f"many-1/s{i}")).ok, range(510)))
    c.reconcile(quota("many-1/q", 1000, SECRETS))
    eventually(lambda: (used(c, "many-1/q"), len(status(c, "many-1/q")["claims"])), ("510", 500))


def test_an_author_must_be_able_to_list_the_sources(c: Cluster) -> None:
    c.tenant("nosy")
    rules = [
        {"apiGroups": ["capsule.clastix.io"], "resources": ["customquotas", "customquotas/status", "quantityledgers"], "verbs": ["*"]},
        {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["list"]},
    ]
    c.apply(new("ClusterRole", "nosy", rules=rules), binding("nosy-1/nosy", "nosy", user("intern")))
    eventually(lambda: c.create(quota("nosy-1/q", 1, SIZES), "intern").message, "")
    pin = {"kind": "Secret", "path": ".data.pin"}
    assert "cannot list Secret" in c.create(quota("nosy-1/pin", 1, pin), "intern").message
    assert "cannot list Secret" in c.patch("CustomQuota", "nosy-1/q", {"spec": {"sources": [pin]}}, "intern").message
    assert "cannot list Vault" in c.create(quota("nosy-1/later", 1, pin | {"apiVersion": "example.org/v1", "kind": "Vault"}), "intern").message
    forged = c.send("PATCH", path(new("CustomQuota", "nosy-1/q")) + "/status", {"status": {"usage": {"used": "7"}}}, "intern", MERGE)
    assert "only the controller" in forged.message
    eventually(lambda: c.condition("CustomQuota", "nosy-1/q"), "reconciled")
    assert "controller or administrators" in c.delete("QuantityLedger", "nosy-1/q", "intern").message
    assert "is not namespaced" in c.create(quota("nosy-1/nodes", 1, {"kind": "Node", "op": "count"})).message
    assert "spec.sources[0].path" in c.create(quota("nosy-1/typo", 1, {"kind": "Pod", "path": "spec"})).message


def test_a_failed_ledger_write_is_retriable_and_holds_no_other_quota(c: Cluster) -> None:
    c.tenant("jammed", rules=[{"quota": [{"name": "q", "hard": {"secrets": "5"}}]}])
    c.reconcile(quota("jammed-1/own", 5, SECRETS))
    eventually(lambda: c.condition("GlobalResourceQuota", "jammed-q"), "reconciled")
    rule = {"apiGroups": ["capsule.clastix.io"], "apiVersions": ["*"], "operations": ["UPDATE"], "resources": ["quantityledgers/status"]}

    def is_jammed(target: str) -> bool:
        ledger = next(it for it in c.get("QuantityLedger")["items"] if it["spec"]["targetRef"]["name"] == target)
        return "denied request" in c.send("PUT", f"{path(ledger)}/status?dryRun=All", ledger).message

    for target in ("jammed-q", "own"):
        validation = {"expression": f"object.spec.targetRef.name != '{target}'"}
        c.apply(new("ValidatingAdmissionPolicy", "jammed", spec={"matchConstraints": {"resourceRules": [rule]}, "validations": [validation]}))
        c.apply(new("ValidatingAdmissionPolicyBinding", "jammed", spec={"policyName": "jammed", "validationActions": ["Deny"]}))
        eventually(lambda target=target: is_jammed(target))  # type: ignore[misc]
        response = c.create(new("Secret", f"jammed-1/{target}"), "jammed")
        assert (response.code, response.body["details"]["retryAfterSeconds"]) == (503, 1), response
        assert f"failed to reserve quota of {target}" in response.message
        # Capsule's CRD prunes the field that allows releasing a reservation early.
        if "x-kubernetes-preserve-unknown-fields" in str(c.get(CRD, "quantityledgers.capsule.clastix.io")["spec"]):
            assert c.get("QuantityLedger", "jammed-1/own")["status"]["reserved"] == "0"
    assert c.delete("ValidatingAdmissionPolicyBinding", "jammed").ok
    eventually(lambda: c.create(new("Secret", "jammed-1/own"), "jammed").message, "")


def test_an_expensive_quota_fails_only_the_writes_in_its_namespace(c: Cluster) -> None:
    c.tenant("costly", 2)
    endless = "true"
    for name in "abcdefg":
        endless = f"[0, 1, 2, 3, 4, 5, 6, 7, 8, 9].all({name}, {endless})"
    c.apply(quota("costly-1/q", 9, SECRETS | {"selectors": [{"celExpressions": [endless]}]}), quota("costly-2/q", 9, SECRETS))
    with ThreadPoolExecutor(8) as pool:
        responses = list(pool.map(lambda i: c.create(new("Secret", f"costly-{i % 2 + 1}/s{i}"), "costly"), range(8)))
    assert all("cost limit exceeded" in it.message for it in responses[::2]) and all(it.ok for it in responses[1::2]), responses


def test_webhooks_select_only_the_namespaces_and_kinds_of_quotas(_: Cluster) -> None:
    with Cluster() as c:
        c.start_server().start_manager()
        c.tenant("inside")
        team(c, "outside", 2)
        before = c.get(WEBHOOKS, "stanchion-manager")["metadata"]["resourceVersion"]
        c.reconcile(quota("inside-1/q", 1, SECRETS))
        assert c.get(WEBHOOKS, "stanchion-manager")["metadata"]["resourceVersion"] == before

        c.apply(quota("outside-1/q", 1, SECRETS), quota("everywhere", 9, SIZES))
        assert len(quota_webhooks(c)) == 3
        c.stop("manager")
        writes = [new("Secret", "outside-1/s"), new("Secret", "outside-2/s"), sized("outside-2/c", "1"), sized("kube-system/c", "1")]
        assert [c.create(obj).ok for obj in writes] == [False, True, False, True]

        c.start_manager()
        eventually(lambda: used(c, "everywhere"), "1")
        assert c.delete("CustomQuota", "outside-1/q").ok and c.delete("GlobalCustomQuota", "everywhere").ok
        eventually(lambda: quota_webhooks(c), [])

        c.stop("manager")
        c.start_manager("--webhook-explicit-rules")
        eventually(lambda: [hook["namespaceSelector"]["matchExpressions"][0]["values"] for hook in quota_webhooks(c)], [["inside-1"]])


def test_a_stored_quota_that_is_invalid_is_reported_and_can_be_corrected(_: Cluster) -> None:
    with Cluster() as c:
        c.start("embedded").stop("server")
        c.start_server()
        team(c, "old")
        c.apply(quota("old-1/q", 1, {"kind": "Secret", "path": "data"}))
        assert c.send("PATCH", path(new("CustomQuota", "old-1/q")) + "/status", {"status": {"usage": {"used": "1"}}}, media=MERGE).ok
        c.stop("server")
        c.start("embedded")
        eventually(lambda: c.condition("CustomQuota", "old-1/q").startswith("the quota is not enforced: spec.sources[0].path"))
        assert c.create(new("Secret", "old-1/s")).ok
        c.reconcile(quota("old-1/q", 1, SECRETS))
        assert used(c, "old-1/q") == "1"


def test_quotas_outside_tenants_fail_closed_after_a_restart_without_the_manager(_: Cluster) -> None:
    with Cluster() as c:
        c.start("embedded").apply(binding("operator", "cluster-admin", user("operator")))
        for name in ("local", "wide", "shared", "free"):
            team(c, name)
        teams = {name: [{"matchLabels": {"team": name}}] for name in ("shared", "pooled")}
        template = {"metadata": {"labels": {"a": "b"}}, "spec": pod("p")["spec"]}
        c.apply(new("Deployment", "local-1/web", spec={"selector": {"matchLabels": {"a": "b"}}, "template": template}))
        c.reconcile(quota("local-1/q", 5, SECRETS, {"apiVersion": "apps/v1", "kind": "Deployment", "path": ".spec.replicas"}))
        c.reconcile(quota("wide", 1, SECRETS, team="wide"))
        c.reconcile(new("GlobalResourceQuota", "shared", spec={"namespaceSelectors": teams["shared"], "quota": {"hard": {"secrets": 1}}}))
        c.reconcile(new("ResourcePool", "p", spec={"selectors": teams["pooled"], "quota": {"hard": {"secrets": 1}}, "defaults": {"secrets": 0}}))
        c.stop("server")
        c.start_server()
        team(c, "pooled")
        assert "CustomQuotas, GlobalCustomQuotas, GlobalResourceQuotas, ResourcePools but no manager" in (c.directory / "server.log").read_text()
        limits = {"local": "CustomQuota q", "wide": "GlobalCustomQuota wide", "shared": "GlobalResourceQuota shared", "pooled": "ResourcePool p"}
        for name, limit in limits.items():
            assert f"no manager enforces the {limit}" in c.create(new("Secret", f"{name}-1/s"), "operator").message
            assert c.create(new("ConfigMap", f"{name}-1/c"), "operator").ok
            assert c.create(new("Secret", f"{name}-1/s")).ok and c.delete("Secret", f"{name}-1/s", "operator").ok
        scale = path(new("Deployment", "local-1/web")) + "/scale"
        assert "no manager enforces" in c.send("PATCH", scale, {"spec": {"replicas": 9}}, "operator", MERGE).message
        assert c.create(new("Secret", "free-1/s"), "operator").ok
        c.start_manager()
        eventually(lambda: c.create(new("Secret", "local-1/s"), "operator").ok)


def watches(c: Cluster) -> dict[str, int]:
    """Returns the number of open watches by RESOURCE/SCOPE."""
    pattern = r'apiserver_longrunning_requests\{.*resource="(\w+)".*scope="(\w+)".*verb="WATCH".*\} (\d+)'
    return {f"{resource}/{scope}": int(count) for resource, scope, count in re.findall(pattern, c.send("GET", "/metrics").body["text"])}


def settled_watches(c: Cluster) -> dict[str, int]:
    """Returns the watches once they have not changed for a second. Controllers open theirs after admission is ready."""
    previous = None
    while (current := watches(c)) != previous:
        previous = current
        time.sleep(1)
    return current


def test_without_quotas_only_their_two_kinds_are_watched(_: Cluster) -> None:
    with Cluster() as c:
        c.start("embedded").tenant("idle")
        c.apply(new("Secret", "idle-1/s"))
        idle = settled_watches(c)
        assert [idle[f"{plural}/cluster"] for plural in ("customquotas", "globalcustomquotas")] == [1, 1]
        assert "quantityledgers/cluster" not in idle
        assert 'name="customquotas"' not in c.send("GET", "/metrics").body["text"]

        first = quota("idle-1/q", 4, SECRETS)
        first["spec"]["options"] = {"emitMetricPerClaimUsage": True}
        c.reconcile(first)
        # A CustomQuota makes the manager cache nothing outside its namespace.
        eventually(lambda: {key for key, count in watches(c).items() if count > idle.get(key, 0)}, {"quantityledgers/cluster", "secrets/namespace"})
        labels = 'custom_quota="q",target_namespace="idle-1"'
        for sample in (f"resource_usage_percentage{{{labels}}} 25", f"resource_available{{{labels}}} 3", "resource_item_usage{"):
            eventually(lambda sample=sample: f"capsule_custom_quota_{sample}" in c.send("GET", "/metrics").body["text"])  # type: ignore[misc]
        assert 'name="customquotas"' in c.send("GET", "/metrics").body["text"]


def test_a_manager_runs_without_the_crds_or_the_permissions(_: Cluster) -> None:
    with Cluster() as c:
        tokens = c.directory / "tokens"
        tokens.write_text(tokens.read_text().replace(f"{MANAGER},system:masters", MANAGER))
        c.start_server().apply(binding("manager", "cluster-admin", user(MANAGER)))
        c.start_manager()
        team(c, "legacy")
        templates = {"kind": "PodTemplate", "op": "count"}
        c.reconcile(quota("legacy-1/q", 1, SECRETS))
        c.stop("manager")
        assert c.delete(CRD, "globalcustomquotas.capsule.clastix.io").ok

        def permit_all_but(*excluded: str) -> None:
            groups = [""] + [group["preferredVersion"]["groupVersion"] for group in c.send("GET", "/apis").body["groups"]]
            rules = []
            for group in groups:
                names = [it["name"] for it in c.send("GET", f"/apis/{group}" if group else "/api/v1").body["resources"]]
                rules.append({"apiGroups": [group.partition("/")[0]], "resources": sorted({*names, "users", "groups"} - {*excluded}), "verbs": ["*"]})
            c.apply(new("ClusterRole", "limited", rules=rules), binding("limited", "limited", user(MANAGER)))

        permit_all_but("customquotas", "podtemplates")
        assert c.delete("ClusterRoleBinding", "manager").ok
        c.start_manager("--install-kinds=false")
        c.tenant("running")
        assert "not enforced until the manager can list" in c.create(quota("running-1/q", 1, SECRETS)).warnings

        permit_all_but("podtemplates")
        eventually(lambda: c.condition("CustomQuota", "running-1/q"), "reconciled")
        c.apply(quota("running-1/templates", 1, templates))
        eventually(lambda: "podtemplates is forbidden" in c.condition("CustomQuota", "running-1/templates"))
        template = new("PodTemplate", "running-1/t", template={"spec": pod("p")["spec"]})
        assert "the quota templates is not enforced" in c.create(template).warnings
