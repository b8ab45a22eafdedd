"""Namespaces that are meant to outlive their Tenant do, and a stale copy does not outlive its source."""

from cluster import Cluster, Json, binding, eventually, new, path, replication, user

NO_OWNERS: Json = {"metadata": {"ownerReferences": None}}


def is_live(c: Cluster, namespace: str) -> bool:
    metadata = c.get("Namespace", namespace).get("metadata")
    return bool(metadata) and "deletionTimestamp" not in (metadata or {})


def test_only_an_administrator_spares_a_namespace_and_an_owner_is_told(c: Cluster) -> None:
    c.tenant("spare", 2)
    response = c.patch("Namespace", "spare-2", NO_OWNERS, "spare")
    assert response.body["metadata"]["ownerReferences"] and "the namespace is deleted with it" in response.warnings, response
    assert "ownerReferences" not in c.patch("Namespace", "spare-1", NO_OWNERS).body["metadata"]
    assert "ownerReferences" not in c.patch("Namespace", "spare-1", {"metadata": {"labels": {"a": "b"}}}, "spare").body["metadata"]
    assert c.delete("Tenant", "spare").ok
    eventually(lambda: c.get("Tenant", "spare"), {})
    assert [is_live(c, f"spare-{i}") for i in (1, 2)] == [True, False]


def test_a_collector_with_any_name_can_orphan_namespaces(_: Cluster) -> None:
    with Cluster() as c:
        (c.directory / "faults.yaml").write_text("rules: [{fault: late-watch, resources: [tenants.capsule.clastix.io], delay: 500ms}]")
        c.start_server("--in-memory", "--faults=faults.yaml", "--controllers=*,-garbage-collector-controller").start_manager()
        c.apply(binding("operator", "cluster-admin", user("operator")))
        c.tenant("solar", 2)
        assert c.send("DELETE", path(new("Tenant", "solar")) + "?propagationPolicy=Orphan").ok
        for namespace, collector in (("solar-1", "operator"), ("solar-2", "")):
            response = c.patch("Namespace", namespace, NO_OWNERS, collector)
            assert response.ok and "ownerReferences" not in response.body["metadata"], response
        finalizers = [it for it in c.get("Tenant", "solar")["metadata"]["finalizers"] if it != "orphan"]
        assert c.patch("Tenant", "solar", {"metadata": {"finalizers": finalizers}}).ok
        eventually(lambda: c.get("Tenant", "solar"), {})
        assert is_live(c, "solar-1") and is_live(c, "solar-2")


def test_a_copy_that_cannot_be_updated_is_replaced(c: Cluster) -> None:
    c.tenant("rotate")
    c.apply(new("Namespace", "rotate-source"))
    item = {"apiVersion": "v1", "kind": "Secret", "namespace": "rotate-source", "selector": {"matchLabels": {"share": "yes"}}}
    c.apply(replication("rotate", "rotate", {"namespacedItems": [item]}, resyncPeriod="2s"))
    versions: list[Json] = [{"type": "example.com/first"}, {"immutable": True}, {"immutable": True}]
    for token, fields in zip(("YQ==", "Yg==", "Yw=="), versions, strict=True):
        c.delete("Secret", "rotate-source/token")
        c.apply(new("Secret", "rotate-source/token", {"share": "yes"}, data={"token": token}, **fields))
        eventually(lambda: c.get("Secret", "rotate-1/token")["data"], {"token": token})
    assert c.delete("GlobalTenantResource", "rotate").ok


def test_only_an_administrator_deletes_a_rendered_object_that_cannot_be_updated(c: Cluster) -> None:
    def declared(value: str) -> Json:
        return replication("sealed", "sealed", {"rawItems": [new("ConfigMap", "c", immutable=True, data={"value": value})]})

    c.tenant("sealed")
    c.reconcile(declared("old"))
    eventually(lambda: "protected by" in c.send("DELETE", path(new("ConfigMap", "sealed-1/c")) + "?dryRun=All").message)
    c.apply(declared("new"))
    eventually(lambda: "immutable" in str(c.get("GlobalTenantResource", "sealed")["status"]["processedItems"]))
    assert c.get("ConfigMap", "sealed-1/c")["data"] == {"value": "old"}
    assert "protected by" in c.delete("ConfigMap", "sealed-1/c", "sealed").message
    eventually(lambda: c.delete("ConfigMap", "sealed-1/c").message, "")
    eventually(lambda: c.get("ConfigMap", "sealed-1/c")["data"], {"value": "new"})
    assert c.delete("GlobalTenantResource", "sealed").ok
