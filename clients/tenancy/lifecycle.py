"""Quotas under parallel requests, deletion, revocation and replication."""

from concurrent.futures import ThreadPoolExecutor

from cluster import (
    MERGE,
    TENANT,
    Cluster,
    Json,
    binding,
    eventually,
    new,
    path,
    pod,
    replication,
    user,
)


def admitted(c: Cluster, actor: str, objects: list[Json], reason: str = "quota") -> list[Json]:
    """Creates objects in parallel and returns those that were not rejected for the reason."""
    with ThreadPoolExecutor(len(objects)) as pool:
        responses = list(pool.map(lambda obj: c.create(obj, actor), objects))
    assert all(response.ok or reason in response.message.lower() for response in responses), responses
    return [response.body for response in responses if response.ok]


def test_the_namespace_quota_holds_in_parallel(c: Cluster) -> None:
    c.tenant("few", namespaceOptions={"quota": 3})
    assert c.create(new("Namespace", "few-dry"), "few", dry_run=True).ok
    assert len(admitted(c, "few", [new("Namespace", f"few-n{i}") for i in range(10)])) == 2
    assert c.create(new("Namespace", "few-1"), "few").body["reason"] == "AlreadyExists"


def check_shared_limit(c: Cluster, name: str, **spec: Json | list[Json]) -> None:
    c.tenant(name, 2, **spec)
    eventually(lambda: all(c.get("ResourceQuota", f"{name}-{i}/")["items"][0]["status"]["used"] for i in (1, 2)))
    pods = [pod(f"{name}-{i % 2 + 1}/p{i}", {"resources": {"requests": {"cpu": "300m"}}}) for i in range(11)]
    created = admitted(c, name, pods[:10])
    assert len(created) == 3, len(created)
    assert c.send("DELETE", path(created[0])).ok
    eventually(lambda: c.create(pods[10], name).message, "")


def test_shared_quotas_hold_in_parallel(c: Cluster) -> None:
    hard = {"requests.cpu": "1"}
    check_shared_limit(c, "summed", resourceQuotas={"items": [{"hard": hard}]})
    check_shared_limit(c, "shared", rules=[{"quota": [{"name": "cpu", "hard": hard}]}])
    lowered = {"spec": {"rules": [{"quota": [{"name": "cpu", "hard": {"requests.cpu": "500m"}}]}]}}
    # The usage drops to 600m between the deletion of one Pod and the creation of the next, and the status follows later.
    dry_run = f"{path(new('Tenant', 'shared'))}?dryRun=All"
    eventually(lambda: c.send("PATCH", dry_run, lowered, "", MERGE).message.partition(" while ")[2], "900m is allocated")


def test_an_annotation_limits_the_number_of_objects(c: Cluster) -> None:
    c.tenant("counted", 2)
    key = "resources.capsule.clastix.io/roles.rbac.authorization.k8s.io_v1"
    assert c.patch("Tenant", "counted", {"metadata": {"annotations": {f"quota.{key}": "2"}}}).ok
    eventually(lambda: c.get("Tenant", "counted")["metadata"]["annotations"][f"used.{key}"], "0")
    assert len(admitted(c, "counted", [new("Role", f"counted-{i % 2 + 1}/r{i}") for i in range(8)])) == 2


def ingress(key: str, host: str, count: int = 1) -> Json:
    paths = [{"path": f"/{i}", "pathType": "Prefix", "backend": {"service": {"name": "a", "port": {"number": 80}}}} for i in range(count)]
    return new("Ingress", key, spec={"rules": [{"host": host, "http": {"paths": paths}}]})


def test_one_ingress_wins_a_hostname_in_parallel(c: Cluster) -> None:
    for scope, winners in {"Cluster": 1, "Tenant": 2, "Namespace": 3}.items():
        name, options = f"per-{scope.lower()}", {"hostnameCollisionScope": scope}
        c.tenant(f"{name}-a", 2, ingressOptions=options)
        c.tenant(f"{name}-b", 1, ingressOptions=options)
        for attempt in range(3):
            keys = [f"{name}-{place}/i{attempt}-{i}" for i in range(4) for place in ("a-1", "a-2", "b-1")]
            created = admitted(c, "", [ingress(key, f"{name}-{attempt}.example") for key in keys], "already used")
            assert len(created) == winners, (scope, len(created))


def test_a_tenant_reserves_only_its_share_of_hostnames(c: Cluster) -> None:
    c.tenant("greedy", ingressOptions={"hostnameCollisionScope": "Cluster"})
    assert c.create(ingress("greedy-1/a", "greedy.example", 1000), dry_run=True).ok
    assert "too many pending" in c.create(ingress("greedy-1/a", "greedy.example", 1100)).message


def test_a_hostname_is_free_as_soon_as_it_is_unused(c: Cluster) -> None:
    c.tenant("reuse", ingressOptions={"hostnameCollisionScope": "Tenant"})
    assert c.create(ingress("reuse-1/dry", "reuse.example"), dry_run=True).ok
    c.apply(ingress("reuse-1/a", "reuse.example"))
    assert c.delete("Ingress", "reuse-1/a").ok
    c.apply(ingress("reuse-1/b", "reuse.example"), ingress("reuse-1/b", "moved.example"), ingress("reuse-1/c", "reuse.example"))
    assert "already used" in c.create(ingress("reuse-1/d", "moved.example")).message


def test_a_tenant_is_deleted_after_its_namespaces(c: Cluster) -> None:
    c.tenant("ending", preventDeletion=True)
    assert "protected" in c.delete("Tenant", "ending").message
    assert "protected" in c.send("DELETE", path(new("Tenant", "")) + "?fieldSelector=metadata.name=ending").message
    c.apply(new("ConfigMap", "ending-1/held"))
    assert c.patch("ConfigMap", "ending-1/held", {"metadata": {"finalizers": ["example.com/hold"]}}).ok
    assert c.patch("Tenant", "ending", {"spec": {"preventDeletion": False}}).ok
    assert c.delete("Tenant", "ending").ok
    eventually(lambda: "example.com/hold" in str(c.get("Namespace", "ending-1")["status"]))
    eventually(lambda: c.get("Tenant", "ending")["status"]["state"], "Terminating")
    response = c.patch("ConfigMap", "ending-1/held", {"metadata": {"finalizers": None}}, "ending")
    assert response.ok, response
    eventually(lambda: c.get("Tenant", "ending"), {})
    assert not c.get("Namespace", "ending-1")


def test_owners_keep_their_bindings_while_the_namespace_cache_lags(_: Cluster) -> None:
    with Cluster() as c:
        c.start_with_fault("fault: late-watch, resources: [namespaces], delay: 100ms")
        test_a_tenant_is_deleted_after_its_namespaces(c)


def check_withdrawn_metadata_is_removed(fault: str) -> None:
    rule = {"enforce": {"metadata": [{"kinds": ["Namespace"], "labels": {"ruled": {"managed": "1"}}}]}}
    declared = {"cordoned": True, "namespaceOptions": {"additionalMetadata": {"labels": {"added": "1"}}}, "rules": [rule]}
    with Cluster() as c:
        c.start_with_fault(fault)
        c.tenant("brief")
        before = c.get("Namespace", "brief-1")["metadata"]["labels"]
        c.apply(new("Tenant", "brief", spec={"owners": [user("brief")], **declared}))
        eventually(lambda: c.get("Namespace", "brief-1")["metadata"]["labels"]["ruled"], "1")
        c.reconcile(new("Tenant", "brief", spec={"owners": [user("brief")]}))
        eventually(lambda: c.get("Namespace", "brief-1")["metadata"]["labels"], before)


def test_withdrawn_metadata_is_removed_while_the_namespace_cache_lags(_: Cluster) -> None:
    check_withdrawn_metadata_is_removed("fault: late-watch, resources: [namespaces], delay: 1s")


def test_withdrawn_metadata_is_removed_if_conflicts_kept_it_out_of_the_status(_: Cluster) -> None:
    check_withdrawn_metadata_is_removed("fault: conflict, resources: [rulestatuses.capsule.clastix.io]")


def test_an_orphaning_delete_keeps_the_namespaces(c: Cluster) -> None:
    c.tenant("left")
    assert c.send("DELETE", path(new("Tenant", "left")) + "?propagationPolicy=Orphan").ok
    eventually(lambda: c.get("Tenant", "left"), {})
    assert c.get("Namespace", "left-1")["status"]["phase"] == "Active"


def test_a_namespace_terminates_after_the_execution_account_lost_its_permissions(c: Cluster) -> None:
    c.tenant("brief")
    c.apply(binding("brief-1/runner", "edit", {"kind": "ServiceAccount", "name": "default", "namespace": "brief-1"}))
    # A permit whose dry run is forbidden fails for good.
    eventually(lambda: c.can("system:serviceaccount:brief-1:default", "create", "configmaps", "brief-1"))
    account = {"name": "default"}
    template = {"impersonation": account, "approvals": {"auto": True}, "resources": [{"targets": [new("ConfigMap", "a")]}]}
    c.reconcile(new("ResourcePermitTemplate", "brief-1/note", spec=template))
    c.apply(new("ResourcePermit", "brief-1/note", spec={"template": {"kind": "ResourcePermitTemplate", "name": "note"}}))
    c.reconcile(new("TenantResource", "brief-1/note", spec={"serviceAccount": account, "resources": [{"rawItems": [new("ConfigMap", "b")]}]}))
    eventually(lambda: bool(c.get("ConfigMap", "brief-1/a")))
    assert c.delete("RoleBinding", "brief-1/runner").ok and c.delete("Namespace", "brief-1").ok
    eventually(lambda: c.get("Namespace", "brief-1"), {})


def test_an_invalid_binding_does_not_stop_revocation(c: Cluster) -> None:
    c.tenant("former")
    invalid = [{"clusterRoleName": "view", "subjects": [{"kind": "user", "name": "reader"}]}]
    c.apply(new("Tenant", "former", spec={"owners": [user("successor")], "additionalRoleBindings": invalid}))
    eventually(lambda: [c.can(name, "get", "secrets", "former-1") for name in ("former", "successor")], [False, True])
    eventually(lambda: 'Unsupported value: "user"' in c.condition("Tenant", "former"))


def test_no_field_is_silently_ignored(c: Cluster) -> None:
    misspelt = new("Tenant", "typo", spec={"owner": []})
    assert "spec.owner" in c.send("POST", path(misspelt, collection=True) + "?fieldValidation=Strict", misspelt).message
    owner = user("proxied") | {"proxySettings": [{"kind": "Nodes", "operations": ["List"]}]}
    assert "proxySettings has no effect" in c.create(new("Tenant", "proxied", spec={"owners": [owner]})).warnings
    eventually(lambda: "proxySettings" in c.condition("Tenant", "proxied", "Enforced"))


def test_the_node_selector_needs_no_admission_plugin(c: Cluster) -> None:
    c.tenant("pinned", nodeSelector={"pool": "a"})
    assert c.create(pod("pinned-1/a"), "pinned").body["spec"]["nodeSelector"] == {"pool": "a"}
    assert "conflicts" in c.create(pod("pinned-1/b", nodeSelector={"pool": "b"}), "pinned").message


def test_each_namespace_gets_its_own_random_values(c: Cluster) -> None:
    c.tenant("keys", 2)
    template = "apiVersion: v1\nkind: Secret\nmetadata: {name: key}\nstringData:\n  key: {{ (generateAgeKey).Identity }}"
    c.reconcile(replication("keys", "keys", {"policy": {"condition": "object == null"}, "generators": [{"template": template}]}))
    assert c.get("Secret", "keys-1/key")["data"] != c.get("Secret", "keys-2/key")["data"]


def test_orphan_takes_effect_without_a_reconciliation(c: Cluster) -> None:
    c.tenant("kept")
    block = {"rawItems": [new("ConfigMap", "data")]}
    c.reconcile(replication("kept", "kept", block))
    c.apply(replication("kept", "kept", {**block, "policy": {"deletion": "Orphan"}}, cordoned=True))
    assert c.delete("GlobalTenantResource", "kept").ok
    eventually(lambda: c.get("GlobalTenantResource", "kept"), {})
    assert "ownerReferences" not in c.get("ConfigMap", "kept-1/data")["metadata"]


def test_one_namespace_does_not_stop_the_others(c: Cluster) -> None:
    c.tenant("mixed", 2)
    team = {"template": 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: team}\ndata:\n  team: {{ dig "annotations" "team" "none" .namespace.metadata }}'}
    c.reconcile(replication("mixed", "mixed", {"rawItems": [new("ConfigMap", "old")]}, {"generators": [team]}))
    assert c.patch("Namespace", "mixed-1", {"metadata": {"annotations": {"team": "web: shop"}}}).ok
    eventually(lambda: c.condition("GlobalTenantResource", "mixed").startswith("namespace mixed-1: spec.resources[1]: "))

    def present(namespace: str) -> list[str]:
        return [name for name in ("old", "new", "team") if c.get("ConfigMap", f"{namespace}/{name}")]

    c.apply(replication("mixed", "mixed", {"rawItems": [new("ConfigMap", "new")]}, {"generators": [team]}))
    eventually(lambda: c.condition("GlobalTenantResource", "mixed").startswith("namespace mixed-1: "))
    assert (present("mixed-1"), present("mixed-2")) == (["old", "team"], ["new", "team"])
    assert c.patch("Namespace", "mixed-1", {"metadata": {"annotations": None}}).ok
    eventually(lambda: c.condition("GlobalTenantResource", "mixed"), "reconciled")
    assert present("mixed-1") == ["new", "team"]


def test_an_administrator_restores_a_protected_object(c: Cluster) -> None:
    c.tenant("backup")
    c.reconcile(replication("backup", "backup", {"rawItems": [new("Secret", "key")]}))
    saved = new("Secret", "backup-1/key", c.get("Secret", "backup-1/key")["metadata"]["labels"])
    assert c.delete("GlobalTenantResource", "backup").ok
    eventually(lambda: c.get("GlobalTenantResource", "backup"), {})
    assert "set by the controller only" in c.create(saved, "backup").message
    assert c.create(saved).ok


def test_a_recreated_parent_reports_an_orphan_that_it_cannot_adopt(c: Cluster) -> None:
    c.tenant("again")

    def parent(condition: str, **policy: str) -> Json:
        block = {"policy": {"deletion": "Orphan", "condition": condition, **policy}, "rawItems": [new("ConfigMap", "ring", data={"a": "1"})]}
        return replication("again", "again", block)

    due = "object == null || !has(object.data)"
    c.reconcile(parent(due))
    assert c.delete("GlobalTenantResource", "again").ok
    eventually(lambda: c.get("GlobalTenantResource", "again"), {})
    c.apply(parent(due))
    eventually(lambda: "cannot be adopted" in str(c.get("GlobalTenantResource", "again")["status"]["processedItems"]))
    c.reconcile(parent("object == null"))
    c.reconcile(parent(due, creation="Merge"))


def test_objects_follow_their_namespace_to_another_tenant(c: Cluster) -> None:
    c.tenant("giver")
    c.tenant("taker")
    c.apply(new("ConfigMap", "giver-1/note"), new("Event", "giver-1/note", involvedObject={"namespace": "giver-1"}))
    assert c.patch("Namespace", "giver-1", {"metadata": {"labels": {TENANT: "taker"}}}).ok
    eventually(lambda: set(c.get("ConfigMap", "giver-1/note")["metadata"]["labels"].values()), {"taker"})
    eventually(lambda: "giver" in c.get("Event", "giver-1/note")["metadata"].get("labels", {}).values(), False)


def test_a_pod_without_limits_gains_only_the_requests_of_its_rules(_: Cluster) -> None:
    resources = {"requests": {"cpu": {"policy": "Default", "value": "100m"}}, "limits": {"memory": {"policy": "MatchRequest"}}}
    with Cluster() as c:
        c.start_server("--manager", "--feature-gates=PodLevelResources=true")
        c.tenant("level", rules=[{"enforce": {"action": "deny", "workloads": {"resources": resources}}}])
        created = c.create(pod("level-1/p", {"resources": {"limits": {"memory": "1Gi"}}}), "level")
        assert created.ok, created
        assert created.body["spec"]["resources"] == {"requests": {"cpu": "100m"}}
