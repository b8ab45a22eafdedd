"""Tenants under late caches and slow writes, and the records of what they have applied."""

from cluster import MERGE, TENANT, Cluster, Json, eventually, new, path, replication, user

UNRECORDED = "tenancy.stanchion.dev/unrecorded-metadata"
GOLD = {"additionalMetadata": {"labels": {"tier": "gold"}}}


def metadata(c: Cluster, kind: str, key: str, field: str) -> Json:
    return dict(c.get(kind, key)["metadata"].get(field, {}))


def test_orphaned_objects_stay_while_the_tenant_cache_lags(_: Cluster) -> None:
    with Cluster() as c:
        c.start_with_fault("fault: late-watch, resources: [tenants.capsule.clastix.io], delay: 1s")
        c.tenant("left", networkPolicies={"items": [{"podSelector": {}, "policyTypes": ["Ingress"]}]})
        assert c.send("DELETE", path(new("Tenant", "left")) + "?propagationPolicy=Orphan").ok
        eventually(lambda: c.get("Tenant", "left"), {})
        assert "ownerReferences" not in c.get("NetworkPolicy", "left-1/capsule-left-0")["metadata"]


def test_a_recreated_tenant_never_has_the_status_of_its_predecessor(_: Cluster) -> None:
    with Cluster() as c:
        c.start_with_fault("fault: delay, resources: [tenants.capsule.clastix.io/status], delay: 2s")
        c.apply(new("Tenant", "again", spec={"owners": [user("alice")]}))
        # The summary follows the same event as the controller, whose status write is then under way.
        c.apply(new("CapsuleConfiguration", "default", spec={}))
        eventually(lambda: c.get("CapsuleConfiguration", "default")["status"]["tenants"], ["again"])
        assert c.delete("Tenant", "again").ok
        c.apply(new("Tenant", "again", spec={"owners": [user("bob")]}))
        eventually(lambda: "owners" in c.get("Tenant", "again")["status"])
        assert [owner["name"] for owner in c.get("Tenant", "again")["status"]["owners"]] == ["bob"]


def test_a_replication_cannot_be_deleted_before_it_has_protected_a_shared_claim(_: Cluster) -> None:
    claim = new("PersistentVolumeClaim", "data", spec={"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})
    with Cluster() as c:
        c.start_with_fault("fault: internal-error, resources: [globaltenantresources.capsule.clastix.io/status], names: [heir]")
        c.tenant("shop")
        c.reconcile(replication("maker", "shop", {"rawItems": [claim]}))
        c.apply(replication("heir", "shop", {"policy": {"deletion": "Orphan"}, "rawItems": [claim]}))
        assert "is not recorded yet" in c.delete("GlobalTenantResource", "heir").message
        assert c.patch("GlobalTenantResource", "heir", {"spec": {"cordoned": True}}).ok
        assert c.delete("GlobalTenantResource", "maker").ok
        assert "was never applied" in c.delete("GlobalTenantResource", "heir").message
        c.reconcile(replication("applied", "shop", {"policy": {"deletion": "Orphan"}, "rawItems": [new("ConfigMap", "settings")]}))
        assert c.patch("GlobalTenantResource", "heir", {"spec": {"resources": [{"policy": {"deletion": "Remove"}, "rawItems": [claim]}]}}).ok
        # These deletions do not need the webhook.
        c.stop("manager")
        assert c.delete("GlobalTenantResource", "heir").ok
        assert c.delete("GlobalTenantResource", "applied").ok


def test_the_record_on_a_namespace_is_temporary_and_owners_cannot_set_it(c: Cluster) -> None:
    c.tenant("noted", namespaceOptions={**GOLD, "forbiddenAnnotations": {"deniedRegex": "stanchion"}})
    eventually(lambda: metadata(c, "Namespace", "noted-1", "annotations"), {})
    assert c.patch("Namespace", "noted-1", {"metadata": {"labels": {"audited": "yes"}}}).ok
    edit = {"metadata": {"annotations": {UNRECORDED: '[{"apiGroup":"v1","kind":"Namespace","field":"labels","key":"audited"}]'}}}
    assert UNRECORDED not in c.patch("Namespace", "noted-1", edit, "noted").body["metadata"].get("annotations", {})
    rules = [{"apiGroups": [""], "resources": ["namespaces/status"], "verbs": ["patch"]}]
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "noted"}
    c.apply(new("ClusterRole", "noted", rules=rules), new("ClusterRoleBinding", "noted", roleRef=reference, subjects=[user("noted")]))
    status = path(new("Namespace", "noted-1")) + "/status"
    eventually(lambda: "only the manager changes" in c.send("PATCH", status, edit, "noted", MERGE).message)


def test_a_recreated_tenant_withdraws_what_its_predecessor_left(c: Cluster) -> None:
    c.tenant("revived", namespaceOptions=GOLD)
    assert c.send("DELETE", path(new("Tenant", "revived")) + "?propagationPolicy=Orphan").ok
    eventually(lambda: c.get("Tenant", "revived"), {})
    assert metadata(c, "Namespace", "revived-1", "labels")["tier"] == "gold"
    c.reconcile(new("Tenant", "revived", spec={"owners": [user("revived")]}))
    eventually(lambda: "tier" in metadata(c, "Namespace", "revived-1", "labels"), False)


def test_a_namespace_that_precedes_its_tenant_gets_a_warning_and_outlives_it(c: Cluster) -> None:
    assert "the Tenant late does not exist" in c.create(new("Namespace", "late-1", {TENANT: "late"})).warnings
    c.reconcile(new("Tenant", "late", spec={"owners": [user("late")]}))
    eventually(lambda: c.can("late", "get", "secrets", "late-1"))
    assert c.delete("Tenant", "late").ok
    eventually(lambda: c.get("Tenant", "late"), {})
    assert c.get("Namespace", "late-1")["status"]["phase"] == "Active"


def test_a_tenant_that_cannot_be_parsed_fails_closed(_: Cluster) -> None:
    with Cluster() as c:
        c.start_server("--manager")
        c.tenant("odd")
        c.stop("server")
        c.start_server()
        crd = c.get("CustomResourceDefinition", "tenants.capsule.clastix.io")
        rule = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]["rules"]["items"]
        rule["properties"]["enforce"]["properties"]["action"]["enum"].append("warn")
        assert c.send("PUT", path(crd), crd).ok
        eventually(lambda: c.patch("Tenant", "odd", {"spec": {"rules": [{"enforce": {"action": "warn"}}]}}).message, "")
        c.stop("server")
        c.start_server("--manager")
        problem = "failed to parse Tenant odd: spec.rules[0].enforce.action"
        eventually(lambda: problem in c.condition("Tenant", "odd"))
        assert problem in c.create(new("ConfigMap", "odd-1/a"), "odd").message
        assert problem in c.delete("Namespace", "odd-1", "odd").message
        c.reconcile(new("Tenant", "odd", spec={"owners": [user("odd")], "rules": []}))
        eventually(lambda: c.create(new("ConfigMap", "odd-1/a"), "odd").message, "")


def test_a_namespace_that_moved_without_a_manager_outlives_its_former_tenant(_: Cluster) -> None:
    with Cluster() as c:
        c.start_server("--manager")
        c.tenant("old", 2)
        c.tenant("new")
        c.stop("server")
        c.start_server()
        for name, tenant in [("old-1", "new"), ("old-2", None)]:
            assert c.patch("Namespace", name, {"metadata": {"labels": {TENANT: tenant}}}).ok
        assert c.delete("Tenant", "old").ok
        c.stop("server")
        c.start_server("--manager")
        eventually(lambda: c.get("Tenant", "old"), {})
        for name in ("old-1", "old-2"):
            assert not {"ownerReferences", "deletionTimestamp"} & c.get("Namespace", name)["metadata"].keys()
