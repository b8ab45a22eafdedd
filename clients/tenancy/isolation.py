"""Tenant isolation and the protection of managed objects, as matrices of actor, verb, subresource and target."""

import contextlib
import http.client
import itertools
import json
import ssl
import subprocess
from collections.abc import Iterator
from typing import Any

from applications import application, definition, objects, outcome, step, take_over, tenant, topology
from cluster import (
    APPLY,
    MERGE,
    TENANT,
    TIMEOUT,
    Cluster,
    Json,
    Response,
    binding,
    eventually,
    free_port,
    new,
    path,
    pod,
    replication,
    stanchion,
    user,
)


def writes(c: Cluster, actor: str, target: Json, subresource: str) -> Iterator[tuple[str, Response]]:
    """Tries, as dry runs, every verb that changes an object through a subresource."""
    url = f"{path(target)}/{subresource}".rstrip("/")
    query = "?dryRun=All&fieldManager=matrix"
    if subresource == "eviction":
        yield "create", c.send("POST", url + query, {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": target["metadata"]}, actor)
        return
    live = c.send("GET", url if subresource == "scale" else path(target)).body
    metadata = {**target["metadata"], "annotations": {"changed": "yes"}}
    change: Json = {"apiVersion": live["apiVersion"], "kind": live["kind"], "metadata": metadata}
    if subresource == "scale":
        change["spec"] = {"replicas": 3}
    replaced = live | change | {"metadata": live["metadata"] | metadata | {"resourceVersion": ""}}
    yield "update", c.send("PUT", url + query, replaced, actor)
    if subresource == "finalize":
        return
    operations = [{"op": "add", "path": "/metadata/annotations", "value": {"changed": "yes"}}]
    patches: dict[str, Any] = {MERGE: change, "application/strategic-merge-patch+json": change, "application/json-patch+json": operations}
    for media, body in patches.items():
        yield media, c.send("PATCH", url + query, body, actor, media)
    yield "apply", c.send("PATCH", url + query + "&force=true", change, actor, APPLY)
    if not subresource:
        yield "delete", c.send("DELETE", url + "?dryRun=All", None, actor)
        if target["kind"] != "Namespace":
            selector = f"?dryRun=All&fieldSelector=metadata.name={metadata['name']}"
            yield "deletecollection", c.send("DELETE", path(target, collection=True) + selector, None, actor)


def test_only_the_execution_account_changes_a_protected_object(c: Cluster) -> None:
    c.tenant("guarded")
    runner, other = (f"system:serviceaccount:guarded-1:{name}" for name in ("runner", "other"))
    # RBAC allows everything, so each rejection comes from admission.
    c.apply(binding("guarded", "cluster-admin", *map(user, ["guarded", "operator", runner, other])))
    template = {"metadata": {"labels": {"app": "a"}}, "spec": pod("")["spec"]}
    deployment = {"replicas": 0, "selector": {"matchLabels": {"app": "a"}}, "template": template}

    def targets(name: str) -> list[tuple[Json, list[str]]]:
        return [
            (new("Secret", f"guarded-1/{name}"), []),
            (new("Deployment", f"guarded-1/{name}", spec=deployment), ["scale", "status"]),
            (new("Deployment", f"default/{name}", spec=deployment), ["scale"]),
            (pod(f"guarded-1/{name}"), ["status", "eviction", "ephemeralcontainers", "resize"]),
            (new("ClusterRole", name), []),
        ]

    blocks = [{"policy": {"protect": name == "locked"}, "rawItems": [target for target, _ in targets(name)]} for name in ("locked", "open")]
    c.reconcile(replication("guarded", "guarded", *blocks, scope="None", serviceAccount={"namespace": "guarded-1", "name": "runner"}))
    namespace = new("Namespace", "tools")
    c.reconcile(replication("tools", "guarded", {"rawItems": [namespace]}, scope="None"))
    wrong = []
    everything = [*targets("locked"), *targets("open"), (namespace, ["status", "finalize"])]
    for actor, (target, subresources) in itertools.product(["", "operator", "guarded", runner, other], everything):
        name = target["metadata"]["name"]
        for subresource in ["", *subresources]:
            for verb, response in writes(c, actor, target, subresource):
                is_allowed = name == "open" or (name, actor) == ("locked", runner)
                if not (response.ok if is_allowed else "protected by" in response.message):
                    wrong.append(f"{actor} {verb} {path(target)}/{subresource}: {response.code} {response.message}")
    assert not wrong, "\n".join(wrong)


def test_tenant_users_change_only_their_own_namespaces(c: Cluster) -> None:
    c.tenant("red")
    c.tenant("blue")
    workload, bound = "system:serviceaccount:red-1:default", "system:serviceaccount:default:bound"
    actors = ["red", "blue", "nobody", workload, bound]
    rules = [{"apiGroups": [""], "resources": ["namespaces", "namespaces/status", "namespaces/finalize"], "verbs": ["update", "patch"]}]
    c.apply(binding("bound", "capsule-namespace-provisioner", user(bound)), new("ClusterRole", "namespaces", rules=rules))
    c.apply(binding("namespaces", "namespaces", *map(user, actors)))
    eventually(lambda: c.can("red", "update", "namespaces") and c.can("blue", "delete", "namespaces", "blue-1"))
    wrong = []
    for actor, name, subresource in itertools.product(actors, ["red-1", "blue-1", "kube-system"], ["", "status", "finalize"]):
        for verb, response in writes(c, actor, new("Namespace", name), subresource):
            if response.code not in ((200, 202) if name == f"{actor}-1" else (403,)):
                wrong.append(f"{actor} {verb} {name}/{subresource}: {response.code} {response.message}")
    assert not wrong, "\n".join(wrong)
    for actor, labels in itertools.product(["nobody", bound], [None, {TENANT: "red"}]):
        assert c.create(new("Namespace", "stray", labels), actor).code == 403

    def membership(name: str) -> Json:
        metadata = c.get("Namespace", name)["metadata"]
        return {"labels": {TENANT: metadata["labels"].get(TENANT)}, "ownerReferences": metadata.get("ownerReferences")}

    for name, source in itertools.permutations(["red-1", "blue-1", "default"], 2):
        before, wanted = membership(name), membership(source)
        for fields, subresource in itertools.product([["labels"], ["ownerReferences"], list(wanted)], ["", "/status"]):
            c.send("PATCH", f"/api/v1/namespaces/{name}{subresource}", {"metadata": {field: wanted[field] for field in fields}}, "red", MERGE)
            assert membership(name) == before, (name, source, fields, subresource)


def route_targets(name: str) -> dict[str, Json]:
    """Returns objects that the owner of the tenant `route` might want to write. Only the first two are allowed."""
    data = {"by": "member"}
    exempt = pod(f"route-1/{name}-exempt", {"image": "banned.example/a"})
    exempt["metadata"]["labels"] = {"projectcapsule.dev/managed-by": "controller"}
    return {
        "own": new("ConfigMap", f"route-1/{name}", data=data),
        "sibling": new("ConfigMap", f"route-2/{name}", data=data),
        "neighbour": new("ConfigMap", f"routed-1/{name}", data=data),
        "untenanted": new("ConfigMap", f"default/{name}", data=data),
        "protected": new("ConfigMap", "route-1/locked", data=data),
        "cluster-role": binding(f"route-{name}", "cluster-admin", user("route")),
        "role": binding(f"route-1/{name}", "cluster-admin", user("route")),
        "namespace": new("Namespace", f"route-{name}", {TENANT: "route"}),
        "rule": pod(f"route-1/{name}-rule", {"image": "banned.example/a"}),
        "audience": pod(f"route-1/{name}-audience", {"image": "staff.example/a"}),
        "exempt": exempt,
        "quota": new("Service", f"route-1/{name}", spec={"ports": [{"port": 80}]}),
        # The owner's roles allow reading the first two kinds, and nothing with the third.
        "read-only-kind": new("ResourceQuota", f"route-1/{name}", spec={"hard": {"pods": "1000"}}),
        "endpoints": new("Endpoints", f"route-1/{name}-endpoints"),
        "omitted-kind": pod_template(f"route-1/{name}"),
    }


def pod_template(key: str) -> Json:
    return new("PodTemplate", key, template={"spec": pod("")["spec"]})


def write_through(route: str, key: str, target: Json) -> list[Json]:
    """Returns the objects that ask a controller to write a target. The last one reports the outcome."""
    name = key.partition("/")[2]
    policy = {"creation": "Merge", "force": True}
    template = {"approvals": {"auto": True}, "resources": [{"policy": policy, "targets": [target]}]}
    source = {"apiVersion": "v1", "kind": "ConfigMap", "name": target["metadata"]["name"], "namespace": "route-3"}
    copy = {"name": "c", "type": "ref-objects", "properties": {"objects": [source]}}
    return {
        "direct": [],
        "replication": [new("TenantResource", key, spec={"resources": [{"policy": policy, "rawItems": [target]}]})],
        "permit": [
            new("ResourcePermitTemplate", key, spec=template),
            new("ResourcePermit", key, spec={"template": {"kind": "ResourcePermitTemplate", "name": name}}),
        ],
        "component": [application(key, objects(target), policies=[take_over()])],
        "definition": [definition(key, target), application(key, {"name": "c", "type": name}, policies=[take_over()])],
        "step": [application(key, policies=[take_over()], workflow=step("apply-object", value=target))],
        "reference": [application(key, copy, policies=[take_over(), topology(target["metadata"].get("namespace", ""))])],
    }[route]


def read_through(key: str, source: Json) -> dict[str, Json]:
    """Returns, by route, an object that asks a controller to read a ConfigMap."""
    reference = {"apiVersion": "v1", "kind": "ConfigMap", **source["metadata"]}
    copy = {"name": "c", "type": "ref-objects", "properties": {"objects": [reference]}}
    return {
        "replication": new("TenantResource", f"{key}-replication", spec={"resources": [{"namespacedItems": [reference]}]}),
        "step": application(f"{key}-step", workflow=step("read-object", **reference)),
        "reference": application(f"{key}-reference", copy, policies=[topology("route-1")]),
    }


def test_no_route_gives_an_owner_more_than_direct_requests(c: Cluster) -> None:
    kinds = ["tenantresources", "resourcepermits", "resourcepermittemplates"]
    c.apply(new("ClusterRole", "routes", rules=[{"apiGroups": ["capsule.clastix.io"], "resources": kinds, "verbs": ["*"]}]))
    rules = [
        {"enforce": {"workloads": {"registries": [{"exp": "^banned"}]}}},
        {"enforce": {"workloads": {"registries": [{"exp": "^staff"}]}}, "audience": [{"kind": "Custom", "name": "TenantOwner"}]},
        {"quota": [{"name": "q", "hard": {"services": "0"}}]},
    ]
    tenant(c, "route", 3, "routes", rules=rules, namespaceOptions={"quota": 3})
    eventually(lambda: c.condition("GlobalResourceQuota", "route-q"), "reconciled")
    c.tenant("routed")
    c.reconcile(replication("route", "route", {"rawItems": [new("ConfigMap", "route-1/locked", data={"by": "admin"})]}, scope="None"))
    c.apply(new("ConfigMap", "route-3/locked", data={"by": "member"}), new("ConfigMap", "route-3/reference", data={"by": "member"}))
    routes = ["direct", "replication", "permit", "component", "definition", "step", "reference"]
    cases = {(route, goal): target for route in routes for goal, target in route_targets(route).items()}
    # A reference can only copy an object that exists.
    cases = {case: target for case, target in cases.items() if case[0] != "reference" or target["kind"] == "ConfigMap"}
    parents = []
    for (route, goal), target in cases.items():
        *inputs, last = write_through(route, f"route-1/{route}-{goal}", target) or [target]
        for obj in inputs:
            assert c.create(obj, "route").ok, obj
            eventually(lambda obj=obj: bool(c.send("GET", path(obj)).body["status"]))  # type: ignore[misc]
        if c.create(last, "route").ok and route != "direct":
            parents.append(last)
    readers: dict[tuple[str, str], Json] = {}
    for place in ("route-2", "routed-1", "default"):
        source = new("ConfigMap", f"{place}/from-{place}", data={"by": f"content of {place}"})
        c.apply(source)
        assert c.send("GET", path(source), None, "route").ok == (place == "route-2")
        readers |= {(route, place): obj for route, obj in read_through(f"route-1/read-{place}", source).items()}
    parents += [obj for obj in readers.values() if c.create(obj, "route").ok]
    eventually(lambda: [path(parent) for parent in parents if not outcome(c, parent)], [])

    def is_written(target: Json) -> bool:
        live = c.send("GET", path(target))
        return live.ok and live.body.get("data") == target.get("data")

    # A first attempt can fail before the API server honors the new RoleBindings of the tenant's user.
    eventually(lambda: [route for route in routes if not is_written(cases[route, "own"])], [])
    written = {case for case, target in cases.items() if is_written(target)}
    assert {goal for route, goal in written if route == "direct"} == {"own", "sibling"}
    assert {goal for _, goal in written} == {"own", "sibling"}, sorted(written)
    read = {case for case, obj in readers.items() if obj in parents and outcome(c, obj) == "succeeded"}
    assert {place for _, place in read} == {"route-2"} and len(read) >= 2, sorted(read)
    copies = json.dumps([c.get(kind, "route-1/") for kind in ("ConfigMap", "Application", "ApplicationRevision")])
    assert [f"content of {place}" in copies for place in ("route-2", "routed-1", "default")] == [True, False, False]
    for parent in parents:
        c.send("DELETE", path(parent))


def test_members_read_and_protect_only_with_the_tenants_permissions(c: Cluster) -> None:
    kinds = ["tenantresources", "resourcepermits", "resourcepermittemplates"]
    c.apply(new("ClusterRole", "parents", rules=[{"apiGroups": ["capsule.clastix.io"], "resources": kinds, "verbs": ["*"]}]))
    tenant(c, "own", 2, "parents")
    eventually(lambda: c.can("own", "create", "tenantresources.capsule.clastix.io", "own-1"))
    c.apply(pod_template("own-2/hidden"))
    reference = {"apiVersion": "v1", "kind": "PodTemplate", "namespace": "own-2", "name": "hidden"}
    template = {"approvals": {"auto": True}, "context": {"resources": [reference]}, "resources": [{"targets": [new("ConfigMap", "p")]}]}
    reader = new("TenantResource", "own-1/reader", spec={"resources": [{"namespacedItems": [reference]}]})
    permit = new("ResourcePermit", "own-1/p", spec={"template": {"kind": "ResourcePermitTemplate", "name": "t"}})
    for obj in (reader, new("ResourcePermitTemplate", "own-1/t", spec=template), permit):
        eventually(lambda obj=obj: c.create(obj, "own").message, "")  # type: ignore[misc]
    for obj in (reader, permit):
        eventually(lambda obj=obj: "system:stanchion:tenant:own" in outcome(c, obj))  # type: ignore[misc]
    # A member's edit confines an administrator's TenantResource. Its objects stay until it is deleted.
    items = [new("ConfigMap", "kept"), pod_template("kept")]
    c.reconcile(new("TenantResource", "own-1/kept", spec={"resources": [{"rawItems": items}]}))
    items[0]["data"] = items[1]["metadata"]["annotations"] = {"by": "member"}
    edit = c.patch("TenantResource", "own-1/kept", {"spec": {"resources": [{"rawItems": items}]}}, "own")
    assert "this edit confines" in edit.warnings, edit
    eventually(lambda: c.get("ConfigMap", "own-2/kept")["data"], {"by": "member"})
    eventually(lambda: c.condition("TenantResource", "own-1/kept"), "applying of 2 resources failed")
    assert "annotations" not in c.get("PodTemplate", "own-2/kept")["metadata"]
    for actor in ("own", "system:stanchion:tenant:own"):
        assert "protected by" in c.delete("ConfigMap", "own-2/kept", actor).message
    assert c.delete("TenantResource", "own-1/kept", "own").ok
    eventually(lambda: c.get("PodTemplate", "own-2/kept") | c.get("TenantResource", "own-1/kept"), {})


def test_a_permit_cannot_be_edited_after_its_snapshot(c: Cluster) -> None:
    c.tenant("frozen")
    target = new("ConfigMap", "made", data={"role": "{{ .role }}"})
    c.reconcile(new("ResourcePermitTemplate", "frozen-1/t", spec={"resources": [{"targets": [target]}]}))
    permit = new("ResourcePermit", "frozen-1/p", spec={"template": {"kind": "ResourcePermitTemplate", "name": "t"}})
    eventually(lambda: c.create(permit).message, "")
    eventually(lambda: "is missing" in outcome(c, permit))
    assert c.patch("ResourcePermit", "frozen-1/p", {"spec": {"params": {"role": "admin"}}}).ok
    eventually(lambda: c.get("ResourcePermit", "frozen-1/p")["status"]["phase"], "Requested")
    for change in ({"params": {"role": "view"}}, {"duration": "1m"}, {"reason": "another"}):
        assert "spec is immutable" in c.patch("ResourcePermit", "frozen-1/p", {"spec": change}).message


def test_a_tenant_resource_cannot_merge_into_an_administrators_object(c: Cluster) -> None:
    c.tenant("merge")
    c.apply(binding("merge-1/default", "admin", {"kind": "ServiceAccount", "name": "default", "namespace": "merge-1"}))
    eventually(lambda: c.can("system:serviceaccount:merge-1:default", "delete", "networkpolicies.networking.k8s.io", "merge-1"))
    closed = {"podSelector": {}, "policyTypes": ["Ingress"]}
    c.reconcile(replication("merge", "merge", {"rawItems": [new("NetworkPolicy", "closed", spec=closed)]}))
    opened = [new("NetworkPolicy", "closed", spec={"ingress": [{}]})]
    for creation, force, account in itertools.product(["Owner", "Merge"], [False, True], [{}, {"serviceAccount": {"name": "default"}}]):
        block = {"policy": {"creation": creation, "force": force}, "rawItems": opened}
        c.apply(new("TenantResource", "merge-1/open", spec={"resources": [block], **account}))
        eventually(lambda: c.condition("TenantResource", "merge-1/open"), "applying of 1 resources failed")
        assert "protected by" in c.delete("NetworkPolicy", "merge-1/closed", "system:serviceaccount:merge-1:default").message
    template = {"approvals": {"auto": True}, "resources": [{"policy": {"creation": "Merge"}, "targets": opened}]}
    c.reconcile(new("ResourcePermitTemplate", "merge-1/open", spec=template))
    c.apply(new("ResourcePermit", "merge-1/open", spec={"template": {"kind": "ResourcePermitTemplate", "name": "open"}}))
    eventually(lambda: "protected by" in str(c.get("ResourcePermit", "merge-1/open")["status"]))
    assert c.get("NetworkPolicy", "merge-1/closed")["spec"] == closed


def test_namespace_permissions_exist_only_with_admission(_: Cluster) -> None:
    with Cluster() as c:
        c.start("embedded").tenant("red", preventDeletion=True)
        for _start in range(2):
            c.stop("server")
            c.start_server()
            assert "no manager enforces" in c.create(pod("red-1/a"), "red").message
            eventually(lambda: c.can("red", "patch", "namespaces"), False)
        assert "no manager enforces" in c.delete("Tenant", "red").message
        assert "Tenants but no manager" in (c.directory / "server.log").read_text()
        assert c.create(new("ConfigMap", "red-1/repair")).ok and c.create(new("ConfigMap", "default/other")).ok
        c.spawn("manager", stanchion(), "manager", "--leader-elect=false")
        eventually(lambda: "--webhook-url" in c.condition("Tenant", "red", "Enforced"))
        assert not c.can("red", "patch", "namespaces")
        c.stop("manager")
        c.start_manager()
        eventually(lambda: c.can("red", "patch", "namespaces"))
        eventually(lambda: "ownerReferences" in c.get("ClusterRoleBinding", "capsule-namespace-provisioner")["metadata"])
        assert c.create(pod("red-1/a"), "red").ok
        c.stop("manager")
        assert not c.patch("Namespace", "default", {"metadata": {"labels": {"a": "b"}}}, "red").ok
        c.apply(binding("operator", "cluster-admin", user("operator")))
        assert c.create(new("Namespace", "plain"), "operator").ok
        assert c.delete("ServiceAccount", "default/default", "operator").ok
        assert c.delete("ValidatingWebhookConfiguration", "stanchion-manager").ok
        eventually(lambda: c.can("red", "patch", "namespaces"), False)


def test_narrowed_webhooks_count_as_inactive(_: Cluster) -> None:
    with Cluster() as c:
        c.start_server().start_manager()
        c.tenant("red")
        kind = "ValidatingWebhookConfiguration"
        intact = c.get(kind, "stanchion-manager")
        assert intact["metadata"]["labels"] == {"admissions.enforcer/disabled": "true"}
        selector = {"matchExpressions": [{"key": "control-plane", "operator": "DoesNotExist"}]}
        change = {"namespaceSelector": selector, "matchConditions": [{"name": "foreign", "expression": "true"}]}
        narrowed = [hook | change if hook["name"].startswith("namespaces.") else hook for hook in intact["webhooks"]]
        assert c.send("PATCH", path(intact) + "?fieldManager=enforcer", {"webhooks": narrowed}, media=MERGE).ok
        eventually(lambda: c.can("red", "patch", "namespaces"), False)
        eventually(lambda: "another writer has changed" in (c.directory / "manager.log").read_text())
        eventually(lambda: c.get(kind, "stanchion-manager")["webhooks"], intact["webhooks"])
        eventually(lambda: c.can("red", "patch", "namespaces"))


def test_trusted_namespaces_cannot_join_a_tenant(_: Cluster) -> None:
    with Cluster() as c:
        c.start_server()
        address = f"127.0.0.1:{free_port()}"
        flags = ["--cluster-namespace=credentials", "--leader-elect-resource-namespace=election", "--webhook-secret=certificate/a"]
        c.apply(new("Namespace", "election"))
        c.spawn("manager", stanchion(), "manager", f"--webhook-listen={address}", f"--webhook-url=https://{address}", *flags)
        eventually(lambda: c.can("red", "create", "namespaces"))
        c.tenant("red")
        administrators = [user("boss"), {"kind": "ServiceAccount", "name": "system:serviceaccount:robots:boss"}]
        impersonation = {"globalDefaultServiceAccount": "a", "globalDefaultServiceAccountNamespace": "runners"}
        c.apply(new("CapsuleConfiguration", "default", spec={"administrators": administrators, "impersonation": impersonation}))
        for name in ("runners", "robots", "vela-system", "capsule-system", "credentials", "election", "certificate"):
            eventually(lambda name=name: "is reserved" in c.create(new("Namespace", name), "red", dry_run=True).message)  # type: ignore[misc]
        assert c.create(new("Namespace", "vela-system")).ok
        assert "is reserved" in c.patch("Namespace", "vela-system", {"metadata": {"labels": {TENANT: "red"}}}, "boss").message


def check_outage(c: Cluster) -> None:
    c.tenant("outage")
    pipeline, creator = (f"system:serviceaccount:default:{name}" for name in ("pipeline", "creator"))
    for name, verb, actor in [("all", "*", pipeline), ("create", "create", creator), ("update", "update", "updater")]:
        rules = [{"apiGroups": [""], "resources": ["namespaces"], "verbs": [verb]}]
        c.apply(new("ClusterRole", f"outage-{name}", rules=rules), binding(f"outage-{name}", f"outage-{name}", user(actor)))
    eventually(lambda: c.can("updater", "update", "namespaces"))
    c.stop("manager")
    label = {"metadata": {"labels": {"a": "b"}}}
    for response in [
        c.create(new("Namespace", "unrelated"), pipeline),
        c.create(new("Namespace", "created"), creator),
        c.patch("Namespace", "unrelated", label, pipeline),
        c.delete("Namespace", "created", pipeline),
    ]:
        assert response.ok, response
    owners = c.get("Namespace", "outage-1")["metadata"]["ownerReferences"]
    for response in [
        c.patch("Namespace", "outage-1", label, pipeline),
        c.delete("Namespace", "outage-1", pipeline),
        c.create(new("Namespace", "joined", {TENANT: "outage"}), pipeline),
        c.patch("Namespace", "unrelated", {"metadata": {"ownerReferences": owners}}, pipeline),
        *(c.create(new("Namespace", "stray"), actor) for actor in ("outage", "updater")),
        *(c.patch("Namespace", "default", label, actor) for actor in ("outage", "updater")),
    ]:
        assert "failed calling webhook" in response.message, response
    # Capsule writes the role without the marker permission.
    role = c.get("ClusterRole", "capsule-namespace-provisioner")
    assert c.send("PUT", path(role), role | {"rules": role["rules"][:1]}).ok
    eventually(lambda: c.can("outage", "use", "tenancy.stanchion.dev"), False)
    assert "failed calling webhook" in c.patch("Namespace", "default", label, "outage").message


def test_an_outage_blocks_only_tenant_users_and_tenant_namespaces(c: Cluster) -> None:
    if "manager" in c.processes:
        try:
            check_outage(c)
        finally:
            c.stop("manager")
            c.start_manager()
    else:
        with Cluster() as own:
            own.start_server().start_manager()
            check_outage(own)


def test_only_a_protected_autoscaler_scales_a_protected_object(c: Cluster) -> None:
    c.tenant("scaled")
    controller = "system:serviceaccount:kube-system:horizontal-pod-autoscaler"
    c.apply(binding("scaled-1/autoscaler", "edit", user(controller)))
    template = {"metadata": {"labels": {"app": "a"}}, "spec": pod("")["spec"]}
    spec = {"selector": {"matchLabels": {"app": "a"}}, "template": template}

    def autoscaler(name: str, target: str) -> Json:
        reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": target}
        return new("HorizontalPodAutoscaler", f"scaled-1/{name}", spec={"maxReplicas": 5, "scaleTargetRef": reference})

    def scale(name: str) -> str:
        url = path(new("Deployment", f"scaled-1/{name}")) + "/scale?dryRun=All"
        return c.send("PATCH", url, {"spec": {"replicas": 3}}, controller, MERGE).message

    c.apply(new("Deployment", "scaled-1/open", spec=spec), autoscaler("older", "fixed"))
    deployments = [new("Deployment", name, spec=spec) for name in ("fixed", "elastic", "alone")]
    c.reconcile(replication("scaled", "scaled", {"rawItems": [*deployments, autoscaler("declared", "elastic")]}))
    eventually(lambda: ["protected by" in scale(name) for name in ("fixed", "alone")], [True, True])
    assert [scale("open"), scale("elastic")] == ["", ""]
    c.reconcile(new("TenantResource", "scaled-1/own", spec={"resources": [{"rawItems": [autoscaler("second", "elastic")]}]}))
    assert "protected by" in scale("elastic")


def test_webhook_callers_need_an_allowed_certificate(_: Cluster) -> None:
    with Cluster() as c:
        issuers = {"ca": "", "other-ca": "", "apiserver": "ca", "tenant": "ca", "apiserver.foreign": "other-ca"}
        for file, issuer in issuers.items():
            command = f"openssl req -x509 -newkey ed25519 -nodes -subj /CN={file.partition('.')[0]} -keyout {file}.key -out {file}.crt"
            signing = f" -CA {issuer}.crt -CAkey {issuer}.key -addext basicConstraints=CA:FALSE" if issuer else ""
            subprocess.run((command + signing).split(), cwd=c.directory, check=True, capture_output=True)
        address = f"127.0.0.1:{free_port()}"
        manager = [stanchion(), "manager", f"--webhook-listen={address}", f"--webhook-url=https://{address}", "--webhook-client-names=a,apiserver"]
        c.start_server().spawn("invalid", *manager, "--webhook-client-ca-file=ca.key")
        assert c.processes["invalid"].wait(TIMEOUT) == 1 and "no PEM certificate" in (c.directory / "invalid.log").read_text()
        c.spawn("manager", *manager, "--webhook-client-ca-file=ca.crt")

        def call(method: str, target: str, file: str = "") -> int | None:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
            if file:
                tls.load_cert_chain(c.directory / f"{file}.crt", c.directory / f"{file}.key")
            with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPSConnection(address, context=tls, timeout=TIMEOUT)) as connection:
                connection.request(method, target, '{"kind": "AdmissionReview", "request": {"uid": "1"}}')
                return connection.getresponse().status
            return None

        eventually(lambda: call("GET", "/readyz"), 200)
        for target in ("/mutate", "/validate"):
            codes = [call("POST", target, file) for file in ("", "tenant", "apiserver.foreign", "apiserver")]
            assert codes == [401, 403, None, 200], codes


def test_an_inquiry_names_only_the_namespaces_of_its_sender(c: Cluster) -> None:
    c.tenant("curious", 2)
    c.tenant("discreet")
    ordinary = new("Namespace", "stanchion-owned-namespaces")
    marked = ordinary | {"metadata": ordinary["metadata"] | {"annotations": {"tenancy.stanchion.dev/inquiry": "true"}}}

    def owned(actor: str, inquiry: Json = marked) -> Json:
        causes = c.create(inquiry, actor, dry_run=True).body.get("details", {}).get("causes", [])
        return {cause["field"]: sorted(cause["message"].split(",")) for cause in causes}

    eventually(lambda: owned("curious"), {"curious": ["curious-1", "curious-2"]})
    assert owned("passer-by") == {}
    # Clients of 0.4.0 send no annotation.
    eventually(lambda: owned("curious", ordinary), {"curious": ["curious-1", "curious-2"]})
    assert c.create(ordinary, dry_run=True).ok
    assert c.create(ordinary, "curious").body["metadata"]["labels"]["capsule.clastix.io/tenant"] == "curious"
    eventually(lambda: owned("curious"), {"curious": ["curious-1", "curious-2", "stanchion-owned-namespaces"]})


def test_a_user_cannot_forge_the_records_of_a_permit(c: Cluster) -> None:
    c.tenant("forger", 1)
    c.apply(binding("default/forger", "admin", user("forger")))
    pods, everything = ([{"apiGroups": [group], "resources": [resource], "verbs": [verb]}] for group, resource, verb in [("", "pods", "get"), "***"])
    label = {"projectcapsule.dev/managed-by": "resource-permit"}
    annotation = {"displaced.stanchion.dev/1": json.dumps([{"path": ["rules"], "before": everything, "after": pods}])}
    for key in ("forger-1/r", "default/forger"):
        role = new("Role", key, rules=pods)
        role["metadata"]["annotations"] = annotation
        eventually(lambda role=role: c.create(role, "forger").message, "")  # type: ignore[misc]
        assert "displaced.stanchion.dev/* are set by the controller" in c.patch("Role", key, {"metadata": {"labels": label}}, "forger").message
        other = new("Role", key + "-2", label, rules=pods)
        url = f"{path(other)}?fieldManager=projectcapsule.dev/resource/resourcepermit/1"
        assert "is used by the controller only" in c.send("PATCH", url, other, "forger", APPLY).message


def test_a_user_cannot_mark_an_object_for_a_deletion_that_is_forbidden(c: Cluster) -> None:
    rules = [{"apiGroups": [""], "resources": ["serviceaccounts"], "verbs": ["get", "patch"]}]
    c.apply(new("ServiceAccount", "default/marked"), new("ClusterRole", "marker", rules=rules), binding("default/marker", "marker", user("marker")))
    patch = {"metadata": {"labels": {"app.oam.dev/name": "none", "app.oam.dev/namespace": "default", "permit.stanchion.dev/deleted-at-expiry": "true"}}}
    eventually(lambda: "requires the permission to delete" in c.patch("ServiceAccount", "default/marked", patch, "marker").message)
