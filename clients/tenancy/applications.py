"""Applications in tenants: who confines them, what they act as, and how they are cleaned up."""

import base64
import json
import pathlib
import subprocess
from typing import Any

from cluster import TENANT, Cluster, Json, binding, eventually, new, path, replication, stanchion, user

CONFINED, UNCONFINE = "app.stanchion.dev/confined", "app.stanchion.dev/unconfine"
EDITOR = "stanchion-application-editor"


def owner(name: str, *roles: str) -> Json:
    return user(name) | {"clusterRoles": ["admin", EDITOR, *roles]}


def tenant(c: Cluster, name: str, namespaces: int = 1, *roles: str, **spec: Any) -> None:
    """Creates a tenant whose owner may use Applications."""
    eventually(lambda: bool(c.get("ClusterRole", EDITOR)))
    c.tenant(name, namespaces, owners=[owner(name, *roles)], **spec)
    for verb, resource in [("create", "applications.core.oam.dev"), ("create", "pods")]:
        eventually(lambda verb=verb, resource=resource: c.can(name, verb, resource, f"{name}-1"))  # type: ignore[misc]


def application(key: str, *components: Json, **spec: Any) -> Json:
    return new("Application", key, spec={"components": components, **spec})


def objects(*items: Json) -> Json:
    return {"name": "c", "type": "k8s-objects", "properties": {"objects": items}}


def definition(key: str, output: Json) -> Json:
    return new("ComponentDefinition", key, spec={"schematic": {"cue": {"template": f"output: {json.dumps(output)}"}}})


def step(kind: str, /, **properties: Any) -> Json:
    return {"steps": [{"name": "s", "type": kind, "properties": properties}]}


def take_over(kind: str = "take-over") -> Json:
    return {"name": kind, "type": kind, "properties": {"rules": [{"selector": {"resourceTypes": ["ConfigMap", "Namespace"]}}]}}


def topology(namespace: str, cluster: str = "local") -> Json:
    return {"name": "place", "type": "topology", "properties": {"clusters": [cluster], "namespace": namespace}}


def outcome(c: Cluster, parent: Json) -> str:
    """Returns `succeeded`, the first error that a parent reports, or nothing while it has neither."""
    status = c.send("GET", path(parent)).body.get("status", {})
    conditions = status.get("conditions", [])
    errors = [step["message"] for step in status.get("workflow", {}).get("steps", []) if step.get("phase") == "failed"]
    errors += [it["message"] for it in conditions if it["status"] == "False" and it["type"] != "Cordoned" and it["reason"] != "Reconciling"]
    is_ready = any(it["type"] == "Ready" and it["status"] == "True" for it in conditions)
    return str(errors[0]) if errors else "succeeded" if is_ready and status.get("phase", "Active") == "Active" else ""


def deploy(c: Cluster, app: Json, actor: str = "", expected: str = "succeeded") -> None:
    response = c.create(app, actor)
    assert response.ok, response
    eventually(lambda: expected if expected in (found := outcome(c, app)) else found, expected)


def is_confined(c: Cluster, key: str, kind: str = "Application") -> bool:
    return CONFINED in c.get(kind, key)["metadata"].get("labels", {})


def test_only_an_explicit_act_lifts_the_confinement(c: Cluster) -> None:
    tenant(c, "lift")
    c.apply(binding("lift-operator", "cluster-admin", user("operator")))
    eventually(lambda: c.can("operator", "get", "secrets"))
    key, app = "lift-1/a", application("lift-1/a", objects(new("ConfigMap", "default/lift")))
    deploy(c, app, "operator")
    assert not is_confined(c, key)
    status = c.send("PATCH", path(app) + "/status", {"status": {"status": "x"}}, "lift", "application/merge-patch+json")
    assert "not confined" in status.message, status
    response = c.patch("Application", key, {"spec": {"components": [objects(new("ConfigMap", "default/lifted"))]}}, "lift")
    assert "this edit confines" in response.warnings, response
    eventually(lambda: "system:stanchion:tenant:lift" in outcome(c, app))
    for actor in ("lift", "operator", ""):
        response = c.patch("Application", key, {"metadata": {"labels": {CONFINED: None}}, "spec": {"policies": [take_over()]}}, actor)
        assert response.ok and is_confined(c, key) and (UNCONFINE in response.warnings) == (actor != "lift"), response
    generation = c.get("Application", key)["metadata"]["generation"]
    for actor, reviewed, is_lifted in [("lift", generation, False), ("operator", generation - 1, False), ("operator", generation, True)]:
        assert not c.get("ConfigMap", "default/lifted")
        assert c.patch("Application", key, {"metadata": {"annotations": {UNCONFINE: str(reviewed)}}}, actor).ok == is_lifted
        assert is_confined(c, key) != is_lifted
    eventually(lambda: bool(c.get("ConfigMap", "default/lifted")))
    response = c.patch("Application", key, {"metadata": {"annotations": {"app.oam.dev/service-account-name": "a"}}}, "lift")
    assert is_confined(c, key) and "has no effect" in response.warnings
    # The inventory proves that the manager applied it.
    assert c.delete("Application", key, "lift").ok
    eventually(lambda: c.get("Application", key) or c.get("ConfigMap", "default/lifted"), {})


def test_a_members_source_confines_an_administrators_application(c: Cluster) -> None:
    tenant(c, "source", 2)
    target = new("ConfigMap", "default/source")
    deploying = step("deploy", policies=["place"])
    transform = f"output: components: [{json.dumps(objects(target))}]"
    policy = {"scope": "Application", "global": True, "schematic": {"cue": {"template": transform}}}
    for source, app in [
        (definition("source-1/own", target), application("source-1/definition", {"name": "c", "type": "own"})),
        (definition("source-1/pin", target), application("source-1/pinned", {"name": "c", "type": "pin@v1"})),
        (new("Workflow", "source-1/w", **step("apply-object", value=target)), application("source-1/workflow", workflow={"ref": "w"})),
        (
            new("Policy", "source-1/place", type="topology", properties=topology("default")["properties"]),
            application("source-1/policy", objects(new("ConfigMap", "source")), workflow=deploying),
        ),
        (new("PolicyDefinition", "source-2/all", spec=policy), application("source-2/global")),
    ]:
        assert c.create(source, "source").ok
        if source["kind"].endswith("Definition"):
            eventually(lambda source=source: bool(c.send("GET", path(source)).body["status"]))  # type: ignore[misc]
        deploy(c, app, expected="system:stanchion:tenant:source")
        assert not c.get("ConfigMap", "default/source"), source
    c.apply(binding("source-1/all", "cluster-admin", user("source")))
    url = path(new("ApplicationRevision", "source-1/definition-v1"))
    eventually(lambda: "controller only" in c.send("PUT", f"{url}?dryRun=All", c.send("GET", url).body, "source").message)


def test_an_application_belongs_to_the_tenant_and_is_always_cleaned_up(c: Cluster) -> None:
    tenant(c, "heir", 3)
    targets = [f"heir-{i}/c" for i in (1, 2, 3)]
    deploy(c, application("heir-1/a", objects(*(new("ConfigMap", key) for key in targets))), "heir")
    c.reconcile(new("Tenant", "heir", spec={"owners": [owner("next")]}))
    eventually(lambda: c.can("heir", "get", "secrets", "heir-1"), False)
    assert c.delete("ConfigMap", "heir-1/c").ok
    eventually(lambda: bool(c.get("ConfigMap", "heir-1/c")))
    assert c.delete("Namespace", "heir-2").ok
    assert c.patch("Namespace", "heir-3", {"metadata": {"labels": {TENANT: None}}}).ok
    c.reconcile(new("Tenant", "heir", spec={"owners": [user("next") | {"clusterRoles": ["view"]}]}))
    eventually(lambda: c.can("system:stanchion:tenant:heir", "delete", "configmaps", "heir-1"), False)
    assert c.delete("Application", "heir-1/a").ok
    eventually(lambda: c.get("Application", "heir-1/a"), {})
    assert not c.get("ConfigMap", "heir-1/c") and not c.get("ConfigMap", "heir-3/c")


def test_labels_do_not_prove_that_an_object_was_applied(c: Cluster) -> None:
    # This owner can label her namespaces, but cannot delete them.
    tenant(c, "proof", 2)
    namespace = new("Namespace", "proof-2")
    deploy(c, application("proof-1/a", objects(namespace), policies=[take_over("read-only")]), "proof")
    deploy(c, application("proof-1/b", objects(new("ConfigMap", "proof-1/c"))), "proof")
    labels = {"app.oam.dev/name": "a", "app.oam.dev/namespace": "proof-1"}
    assert c.patch("Namespace", "proof-2", {"metadata": {"labels": labels}}, "proof").ok
    block = {"policy": {"creation": "Merge", "protect": True}, "rawItems": [new("ConfigMap", "proof-1/c", data={"a": "b"})]}
    c.reconcile(replication("proof", "proof", block, scope="None"))
    for key in ("proof-1/a", "proof-1/b"):
        assert c.delete("Application", key, "proof").ok
        eventually(lambda key=key: c.get("Application", key), {})  # type: ignore[misc]
    assert c.get("Namespace", "proof-2")["status"]["phase"] == "Active"
    assert c.get("ConfigMap", "proof-1/c")["data"] == {"a": "b"}


def test_an_adopted_object_stays_unless_the_tenant_may_delete_it(c: Cluster) -> None:
    tenant(c, "guest")
    for name, verbs in [("patched", ["get", "patch"]), ("owned", ["get", "patch", "delete"])]:
        rules = [{"apiGroups": [""], "resources": ["configmaps"], "resourceNames": [name], "verbs": verbs}]
        c.apply(new("ConfigMap", f"default/{name}", data={"platform": "a"}), new("ClusterRole", f"guest-{name}", rules=rules))
        c.apply(binding(f"default/guest-{name}", f"guest-{name}", user("system:stanchion:tenant:guest")))
    targets = [new("ConfigMap", f"default/{name}", data={"guest": "b"}) for name in ("patched", "owned")]
    deploy(c, application("guest-1/a", objects(*targets), policies=[take_over()]), "guest")
    assert c.delete("Application", "guest-1/a", "guest").ok
    eventually(lambda: c.get("Application", "guest-1/a"), {})
    assert c.get("ConfigMap", "default/patched")["data"] == {"platform": "a", "guest": "b"}
    assert not c.get("ConfigMap", "default/owned")


def test_an_application_that_becomes_confined_deletes_only_the_data_that_its_tenant_may(c: Cluster) -> None:
    tenant(c, "tardy")
    c.apply(new("Namespace", "tardy-2"))
    passwords = [new("ConfigMap", key) for key in ("default/tardy", "tardy-2/own")]
    for password in passwords:
        password["metadata"]["annotations"] = {"prune.stanchion.dev/generated": "true"}
    deploy(c, application("tardy-2/a", objects(*passwords)))
    assert c.patch("Namespace", "tardy-2", {"metadata": {"labels": {TENANT: "tardy"}}}).ok
    eventually(lambda: c.patch("Application", "tardy-2/a", {"metadata": {"labels": {"edited": "yes"}}, "spec": {"policies": []}}, "tardy").ok)
    eventually(lambda: c.can("system:stanchion:tenant:tardy", "delete", "configmaps", "tardy-2"))
    assert c.delete("Application", "tardy-2/a", "tardy").ok
    eventually(lambda: c.get("Application", "tardy-2/a"), {})
    assert c.get("ConfigMap", "default/tardy") and not c.get("ConfigMap", "tardy-2/own")


def test_a_cordon_does_not_prolong_the_access_that_an_application_grants(c: Cluster) -> None:
    tenant(c, "fenced")
    deploy(c, application("fenced-1/a", objects(binding("fenced-1/guest", "view", user("guest")))), "fenced")
    assert c.patch("Tenant", "fenced", {"spec": {"cordoned": True}}).ok
    probe = f"{path(new('RoleBinding', 'fenced-1/guest'))}?dryRun=All"
    eventually(lambda: "is cordoned" in c.send("DELETE", probe, None, "fenced").message)
    assert c.delete("Application", "fenced-1/a").ok
    eventually(lambda: c.get("RoleBinding", "fenced-1/guest"), {})


def test_a_managed_cluster_has_to_allow_the_tenant_twice(c: Cluster) -> None:
    tenant(c, "far")
    with Cluster() as remote:
        remote.start_server().apply(new("Namespace", "far-1"))
        data = {"endpoint": f"https://127.0.0.1:{remote.port}", "token": remote.tokens["admin"]}
        label = {"cluster.core.oam.dev/cluster-credential-type": "ServiceAccountToken"}
        join = [stanchion(), "cluster", "join", remote.kubeconfig("admin"), f"--kubeconfig={c.kubeconfig('admin')}", "--cluster-namespace=far-1"]
        assert "belongs to tenant far" in subprocess.run(join, capture_output=True, text=True, timeout=90, check=False).stderr
        encoded = {key: base64.b64encode(value.encode()).decode() for key, value in data.items()}
        c.apply(new("Namespace", "vela-system"), new("Secret", "vela-system/eu", label, data=encoded))
        app = application("far-1/a", objects(new("ConfigMap", "c")), policies=[topology("far-1", "eu")])
        deploy(c, app, "far", "cluster eu is not allowed for tenant far")
        assert c.patch("Tenant", "far", {"metadata": {"annotations": {"app.stanchion.dev/allowed-clusters": "us, eu"}}}).ok
        eventually(lambda: "system:stanchion:tenant:far" in outcome(c, app))
        remote.apply(binding("far-1/tenant", "edit", user("system:stanchion:tenant:far")))
        eventually(lambda: outcome(c, app), "succeeded")
        assert remote.get("ConfigMap", "far-1/c")
        assert c.patch("Tenant", "far", {"metadata": {"annotations": {"app.stanchion.dev/allowed-clusters": None}}}).ok
        assert c.delete("Application", "far-1/a", "far").ok
        eventually(lambda: c.get("Application", "far-1/a") or remote.get("ConfigMap", "far-1/c"), {})
        assert c.delete("Secret", "vela-system/eu").ok


def test_the_shipped_role_covers_every_command(c: Cluster) -> None:
    tenant(c, "cli")
    configuration = json.loads(pathlib.Path(c.kubeconfig("admin")).read_text())
    configuration["users"][0]["user"]["as"] = "cli"
    (c.directory / "owner.json").write_text(json.dumps(configuration))

    def run(command: str) -> str:
        words = [stanchion(), "app", *command.split(), "--kubeconfig=owner.json", "--namespace=cli-1"]
        done = subprocess.run(words, cwd=c.directory, capture_output=True, text=True, timeout=90, check=False)
        assert done.returncode == 0 and "error" not in done.stdout, (command, done.stdout, done.stderr)
        return done.stdout

    service = new("Service", "web", spec={"ports": [{"port": 80}]})
    for version, extra in {"1": [new("ConfigMap", "old")], "2": []}.items():
        app = application("cli-1/a", objects(new("ConfigMap", "c", data={"v": version}), service, *extra))
        (c.directory / f"{version}.json").write_text(json.dumps(app))
    run("up -f 1.json --wait")
    assert "no differences" in run("diff a") and "no differences" in run("diff -f 1.json")
    changes = run("diff -f 2.json")
    assert "cli-1/c would be updated" in changes and "cli-1/old would be deleted" in changes, changes
    assert c.patch("Application", "cli-1/a", {"metadata": {"labels": {"controller.core.oam.dev/pause": "true"}}}, "cli").ok
    # A manager that has reconciled a later Application has seen the pause, and leaves the drift in place.
    assert c.create(application("cli-1/gate", workflow=step("suspend")), "cli").ok
    eventually(lambda: c.get("Application", "cli-1/gate")["status"]["status"], "workflowSuspending")
    assert c.patch("ConfigMap", "cli-1/c", {"data": {"v": "drift"}}, "cli").ok
    assert "drift" in run("diff a")
    assert c.patch("Application", "cli-1/a", {"metadata": {"labels": {"controller.core.oam.dev/pause": None}}}, "cli").ok
    run("up -f 2.json --wait")
    assert "Service/web" in run("status a --tree --detail") and "web.cli-1:80" in run("status a --endpoint")
    assert "a-v2" in run("history a") and "running" in run("list") + run("status a")
    run("rollback a --wait")
    assert c.get("ConfigMap", "cli-1/old")
    run("restart a")
    run("resume gate")
    assert c.create(new("ConfigMap", "cli-1/legacy"), "cli").ok
    run("adopt configmap/legacy --mode take-over --apply --wait")
    run("delete legacy --orphan --wait")
    run("delete a gate --force --wait")
    assert c.get("ConfigMap", "cli-1/legacy") and not c.get("ConfigMap", "cli-1/c")


def test_flags_limit_every_application_and_a_start_lists_the_unconfined(_: Cluster) -> None:
    with Cluster() as c:
        flags = ["--allow-cross-namespace-resource=false", "--allow-resource-types=blacklist:Secret.v1", "--ref-objects-available-scope=namespace"]
        c.start_server("--manager", *flags)
        tenant(c, "old")
        reference = {"resource": "configmap", "name": "kube-root-ca.crt", "namespace": "kube-system"}
        deploy(c, application("old-1/plain", objects(new("ConfigMap", "c"))))
        deploy(c, application("old-1/own", objects(new("ConfigMap", "d"))), "old")
        deploy(c, application("default/far", objects(new("ConfigMap", "old-1/e"))), expected="--allow-cross-namespace-resource")
        deploy(c, application("default/step", workflow=step("apply-object", value=new("Secret", "s"))), expected="--allow-resource-types")
        component = {"name": "c", "type": "ref-objects", "properties": {"objects": [reference]}}
        deploy(c, application("default/copy", component), expected="--ref-objects-available-scope")
        deploy(c, application("old-1/call", workflow=step("request", url=f"https://127.0.0.1:{c.port}")), "old", "a confined Application can connect")
        c.apply(new("Namespace", "vela-system", {TENANT: "old"}))
        c.stop("server")
        c.start_server("--manager")
        eventually(lambda: "a reserved namespace belongs to a tenant" in (c.directory / "server.log").read_text())
        eventually(lambda: 'applications="old-1/plain"' in (c.directory / "server.log").read_text())
