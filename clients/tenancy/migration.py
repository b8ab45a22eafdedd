"""Starts Stanchion on the objects that Capsule 0.14.0 left, which were recorded with their managed fields."""

import json
import pathlib
import time

import inherited
from cluster import MERGE, Cluster, Json, eventually, new, path, replication, user

RECORDED = pathlib.Path(__file__).with_name("migration.jsonl")
# Owners come before their dependents.
KINDS = "Tenant Namespace GlobalTenantResource TenantResource GlobalResourceQuota RuleStatus RoleBinding LimitRange NetworkPolicy ResourceQuota ConfigMap ClusterRole"


def blocks(data: Json) -> list[Json]:
    generator = {"template": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: facts}\ndata: {generated: 'yes'}"}
    source = {"apiVersion": "v1", "kind": "ConfigMap", "name": "source"}
    return [{"rawItems": [new("ConfigMap", "facts", data=data)], "generators": [generator], "namespacedItems": [source]}]


def snapshot(c: Cluster) -> list[Json]:
    objects = [new(kind, "") | item for kind in KINDS.split() for item in c.get(kind)["items"]]
    return [obj for obj in objects if obj["metadata"].get("namespace", obj["metadata"]["name"]).startswith("old") and obj["metadata"]["name"] != "kube-root-ca.crt"]


def record(c: Cluster) -> None:
    """Records Capsule's objects, then migrates the running cluster itself."""
    c.tenant(
        "old",
        2,
        additionalRoleBindings=[{"clusterRoleName": "view", "subjects": [user("reader")]}],
        limitRanges={"items": [{"limits": [{"type": "Container", "max": {"cpu": "1"}}]}]},
        networkPolicies={"items": [{"podSelector": {}}]},
        resourceQuotas={"items": [{"hard": {"pods": "5"}}]},
        rules=[{"quota": [{"name": "services", "hard": {"services": "5"}}]}],
        namespaceOptions={"additionalMetadata": {"labels": {"stage": "test"}}},
    )
    c.apply(new("ConfigMap", "old-1/source", data={"a": "1"}))
    c.reconcile(new("TenantResource", "old-1/facts", spec={"resources": blocks({"changed": "1", "removed": "1"})}))
    c.reconcile(replication("old", "old", {"rawItems": [new("ConfigMap", "global", data={"a": "1"}), new("ClusterRole", "old", {"a": "1"})]}))
    time.sleep(10)
    c.stop("manager")
    before = snapshot(c)
    RECORDED.write_text("".join(json.dumps(obj, sort_keys=True) + "\n" for obj in before))
    for kind in ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"):
        assert c.delete(kind, "").ok
    c.start_manager()
    check_adoption(c, before)


def restore(c: Cluster) -> None:
    uids: dict[str, str] = {}
    for line in RECORDED.read_text().splitlines():
        for recorded, actual in uids.items():
            line = line.replace(recorded, actual)
        obj = json.loads(line)
        uid, _ = obj["metadata"].pop("uid"), obj["metadata"].pop("resourceVersion")
        response = c.create(obj)
        assert response.ok, response
        uids[uid] = response.body["metadata"]["uid"]
        assert c.send("PATCH", path(obj), {"metadata": {"managedFields": obj["metadata"]["managedFields"]}}, media=MERGE).ok
    text = RECORDED.read_text()
    for recorded, actual in uids.items():
        text = text.replace(recorded, actual)
    for obj in map(json.loads, text.splitlines()):
        if "status" in obj:
            assert c.send("PATCH", f"{path(obj)}/status", {"status": obj["status"]}, media=MERGE).ok


def check_adoption(c: Cluster, before: list[Json]) -> None:
    c.reconcile(new("TenantResource", "old-1/facts", spec={"resources": blocks({"changed": "2"})}))
    eventually(lambda: c.get("ConfigMap", "old-2/facts")["data"], {"changed": "2", "generated": "yes"})
    eventually(lambda: c.get("GlobalTenantResource", "old")["status"]["size"], 3)
    assert c.patch("Tenant", "old", {"spec": {"namespaceOptions": None}}).ok
    eventually(lambda: c.condition("Tenant", "old"), "reconciled")
    eventually(lambda: "stage" in c.get("Namespace", "old-1")["metadata"]["labels"], False)
    old, now = ({(path(obj), obj["metadata"]["uid"]) for obj in objects} for objects in (before, snapshot(c)))
    assert old == now, old ^ now
    assert "protected by" in c.delete("ConfigMap", "old-2/source", "old").message

    assert c.patch("Tenant", "old", {"spec": {"owners": [user("successor")]}}).ok
    eventually(lambda: c.can("old", "get", "secrets", "old-1"), False)
    assert c.delete("GlobalTenantResource", "old").ok and c.delete("Tenant", "old").ok
    eventually(lambda: [path(obj) for obj in snapshot(c)], [])


def test_capsules_objects_are_adopted(_: Cluster) -> None:
    with Cluster() as c:
        inherited.install(c.start_server())
        restore(c)
        before = snapshot(c)
        c.start_manager()
        check_adoption(c, before)
