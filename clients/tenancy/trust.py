"""What gets the manager's permissions in a tenant, and what clean-up may do with them."""

import http.client
import json
import ssl
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, contextmanager

from applications import CONFINED, EDITOR, UNCONFINE, application, definition, deploy, is_confined, objects, outcome, owner, step, tenant, topology
from cluster import MERGE, TENANT, Cluster, Json, binding, eventually, new, path, stanchion, user

CORDONED = "projectcapsule.dev/cordoned"
RECORDS = "/apis/tenancy.stanchion.dev/v1/trustrecords"


def listed(c: Cluster, namespace: str) -> dict[str, str]:
    """Returns the reason for each input in a namespace, preceded by its basis if it is trusted."""
    command = [stanchion(), "tenant", "trust", "--output=json", f"--namespace={namespace}", f"--kubeconfig={c.kubeconfig('admin')}"]
    items = json.loads(subprocess.run(command, capture_output=True, timeout=90, check=True).stdout)["items"]
    return {f"{it['kind']}/{it['name']}": f"{it['basis']}: {it['reason']}" if it["trusted"] else it["reason"] for it in items}


def with_parents(c: Cluster, name: str, namespaces: int = 1) -> None:
    """Creates a tenant whose owner may write Applications, TenantResources and permits."""
    kinds = ["tenantresources", "resourcepermits", "resourcepermittemplates"]
    c.apply(new("ClusterRole", "parents", rules=[{"apiGroups": ["capsule.clastix.io"], "resources": kinds, "verbs": ["*"]}]))
    tenant(c, name, namespaces, "parents")
    for i in range(namespaces):
        eventually(lambda i=i: c.can(name, "create", "tenantresources.capsule.clastix.io", f"{name}-{i + 1}"))  # type: ignore[misc]


@contextmanager
def uninstalled(c: Cluster, namespace: str, *flags: str) -> Iterator[None]:
    """Removes the manager and its webhooks, and installs it again afterwards."""
    c.stop("manager")
    try:
        for kind in ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"):
            assert c.delete(kind, "stanchion-manager").ok
        eventually(lambda: c.create(new("ConfigMap", f"{namespace}/probe"), dry_run=True).ok)
        yield
    finally:
        c.start_manager(*flags)


@contextmanager
def separate(c: Cluster) -> Iterator[Cluster]:
    """Provides a cluster with a separate manager."""
    if "manager" in c.processes:
        yield c
    else:
        with Cluster() as own:
            own.start_server("--in-memory").start_manager()
            eventually(lambda: own.can("nobody", "create", "namespaces"))
            yield own


def outside(name: str) -> Json:
    """Returns a component that only the manager's permissions can deploy."""
    return objects(new("ConfigMap", f"default/{name}"))


def volume(key: str) -> Json:
    return new("PersistentVolumeClaim", key, spec={"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})


def is_live(c: Cluster, kind: str, key: str) -> bool:
    return "deletionTimestamp" not in c.get(kind, key).get("metadata", {"deletionTimestamp": ""})


def label(c: Cluster, namespace: str, labels: Json) -> None:
    response = c.patch("Namespace", namespace, {"metadata": {"labels": labels}})
    assert response.ok, response


def test_an_administrators_pipeline_stays_trusted(c: Cluster) -> None:
    tenant(c, "flow")
    c.apply(binding("flow-operator", "cluster-admin", user("operator")))
    eventually(lambda: c.can("operator", "get", "secrets"))
    assert c.create(definition("flow-1/own", new("ConfigMap", "default/flow-own")), "operator").ok
    eventually(lambda: bool(c.get("ComponentDefinition", "flow-1/own")["status"]["latestRevision"]))
    pinned = {"name": "pinned", "type": "own@v1"}
    deploy(c, application("flow-1/a", outside("flow-0"), pinned), "operator")
    # A controller in kube-system counts as a part of the cluster.
    robot = "system:serviceaccount:kube-system:flow"
    c.apply(binding("flow-robot", "cluster-admin", user(robot)))
    eventually(lambda: c.can(robot, "get", "secrets"))
    for i, actor in enumerate(["operator", robot, "operator"], 1):
        metadata = {"annotations": {"app.oam.dev/publishVersion": f"v{i}"}, "labels": {"round": str(i)}}
        response = c.patch("Application", "flow-1/a", {"metadata": metadata, "spec": {"components": [outside(f"flow-{i}"), pinned]}}, actor)
        assert response.ok and not response.warnings, response
        eventually(lambda i=i: bool(c.get("ConfigMap", f"default/flow-{i}")) and not c.get("ConfigMap", f"default/flow-{i - 1}"))  # type: ignore[misc]
    assert c.create(application("flow-1/b"), "flow").ok
    # A new manager may still be recording the existing objects, and lists nothing before it has finished.
    eventually(lambda: c.send("GET", f"{RECORDS}/upgrade-core.oam.dev").ok)
    assert listed(c, "flow-1") == {
        "Application/a": "Written: written by operator",
        "Application/b": "a member wrote it, or it was labelled as confined",
        "ComponentDefinition/own": "Written: written by operator",
    }
    assert c.send("GET", RECORDS, actor="flow").code == 403
    assert c.delete("Application", "flow-1/a", "flow").ok
    eventually(lambda: c.get("Application", "flow-1/a") or c.get("ConfigMap", "default/flow-own"), {})


def test_members_cannot_write_the_managers_own_records(c: Cluster) -> None:
    with_parents(c, "books")
    c.apply(binding("books-1/all", "cluster-admin", user("books")))
    c.reconcile(new("TenantResource", "books-1/r", spec={"resources": [{"rawItems": [new("ConfigMap", "c")]}]}))
    eventually(lambda: c.can("books", "patch", "tenantresources/status.capsule.clastix.io", "books-1"))
    status = c.send("PATCH", path(new("TenantResource", "books-1/r")) + "/status", {"status": {"processedItems": []}}, "books", MERGE)
    assert "only the controller writes" in status.message, status
    capsule = ["tenants", "globaltenantresources", "globalresourcepermittemplates", "capsuleconfigurations"]
    own = ["trustrecords.tenancy.stanchion.dev", "inventorypages.tenancy.stanchion.dev", "resourcetrackers.core.oam.dev"]
    for resource in own + [f"{plural}.capsule.clastix.io" for plural in capsule]:
        assert not any(c.can("books", verb, resource) for verb in ("create", "update", "patch", "delete")), resource


def test_a_copied_object_goes_only_where_the_application_places_it(c: Cluster) -> None:
    tenant(c, "refer")
    c.apply(new("Namespace", "referred"))
    assert c.create(new("ConfigMap", "refer-1/source", data={"by": "member"}), "refer").ok
    component = {"name": "c", "type": "ref-objects", "properties": {"objects": [{"resource": "configmap", "name": "source"}]}}
    deploy(c, application("refer-1/a", component, policies=[topology("referred")]))
    assert c.get("ConfigMap", "referred/source")["data"] == {"by": "member"} and not is_confined(c, "refer-1/a")
    deploy(c, application("refer-1/b", component, policies=[topology("default")]), "refer", "system:stanchion:tenant:refer")


def test_a_namespace_that_has_left_lends_no_permissions(c: Cluster) -> None:
    tenant(c, "parted")
    assert c.create(binding("parted-1/colleague", EDITOR, user("colleague")), "parted").ok
    deploy(c, application("parted-1/own", objects(new("ConfigMap", "own"))), "parted")
    deploy(c, application("parted-1/platform", outside("parted-platform")))
    label(c, "parted-1", {TENANT: None})
    assert "tenancy.stanchion.dev/former-tenant" in c.get("Namespace", "parted-1")["metadata"]["labels"]
    # Until the webhooks select the namespace by its new label, a member's write is rejected.
    eventually(lambda: CONFINED in c.create(application("parted-1/probe"), "colleague", dry_run=True).body["metadata"]["labels"])
    late = application("parted-1/late", outside("parted"))
    deploy(c, late, "colleague", "knows no tenant")
    assert c.get("ConfigMap", "parted-1/own") and not c.get("ConfigMap", "default/parted")
    # An administrator's writes are still recorded.
    assert c.patch("Application", "parted-1/platform", {"spec": {"components": [outside("parted-next")]}}).ok
    eventually(lambda: bool(c.get("ConfigMap", "default/parted-next")))
    assert c.send("DELETE", f"{RECORDS}/namespace-parted-1").ok
    eventually(lambda: "tenancy.stanchion.dev/former-tenant" in c.get("Namespace", "parted-1")["metadata"]["labels"], False)
    deploy(c, application("parted-1/released", outside("parted-released")), "colleague")


def test_an_administrators_write_right_after_a_move_is_trusted(c: Cluster) -> None:
    tenant(c, "swift")
    for i in range(8):
        namespace = f"swift-moved-{i}"
        c.apply(new("Namespace", namespace))
        for name, owner_tenant in [("joined", "swift"), ("left", None)]:
            label(c, namespace, {TENANT: owner_tenant})
            response = c.create(application(f"{namespace}/{name}", outside(f"{namespace}-{name}")))
            assert response.ok, response
        eventually(lambda it=namespace: all(c.get("ConfigMap", f"default/{it}-{name}") for name in ("joined", "left")))  # type: ignore[misc]


def test_a_namespace_brings_its_applications_into_a_tenant(c: Cluster) -> None:
    tenant(c, "join")
    c.apply(new("Namespace", "joining"))
    deploy(c, application("joining/a", outside("join")))
    label(c, "joining", {TENANT: "join"})
    eventually(lambda: listed(c, "joining")["Application/a"].partition(":")[0], "Joined")
    assert c.delete("ConfigMap", "default/join").ok
    eventually(lambda: bool(c.get("ConfigMap", "default/join")))
    assert not is_confined(c, "joining/a")


def test_writes_between_two_installations_are_not_trusted(shared: Cluster) -> None:
    with separate(shared) as c:
        with_parents(c, "gap")
        c.apply(binding("gap-1/revisions", "cluster-admin", user("gap")))
        c.apply(definition("gap-1/edited", new("ConfigMap", "default/gap-definition")), definition("gap-1/pin", new("ConfigMap", "default/gap-pin")))
        eventually(lambda: bool(c.get("ComponentDefinition", "gap-1/pin")["status"]["latestRevision"]))
        for name in ("untouched", "edited", "copied", "annotated", "revised"):
            app = application(f"gap-1/{name}", outside(f"gap-{name}"))
            app["metadata"]["annotations"] = {"app.oam.dev/publishVersion": "1"} if name == "revised" else {}
            deploy(c, app)
        deploy(c, application("gap-1/unlabelled", objects(new("ConfigMap", "own"))), "gap")
        c.reconcile(new("TenantResource", "gap-1/untouched", spec={"resources": [{"rawItems": [new("ConfigMap", "kept")]}]}))
        escape = {"components": [outside("gap-escape")]}
        with uninstalled(c, "gap-1"):
            copy = c.get("Application", "gap-1/copied")
            copy["metadata"] = {"name": "copy", "namespace": "gap-1", "labels": copy["metadata"].get("labels"), "annotations": copy["metadata"].get("annotations")}
            revision = new("ApplicationRevision", "gap-1/revised-v1")
            forged = {"spec": {"componentDefinition": {"spec": definition("x", new("ConfigMap", "default/gap-escape"))["spec"]}}}
            for response in [
                c.create(application("gap-1/new", outside("gap-escape")), "gap"),
                c.create(copy, "gap"),
                c.patch("Application", "gap-1/edited", {"spec": escape}, "gap"),
                c.patch("Application", "gap-1/annotated", {"metadata": {"annotations": {"app.oam.dev/username": "admin"}}}, "gap"),
                c.patch("Application", "gap-1/unlabelled", {"metadata": {"labels": {CONFINED: None}}, "spec": escape}, "gap"),
                c.send("PATCH", path(revision), {"spec": {"application": {"spec": escape}}}, "gap", MERGE),
                c.patch("ComponentDefinition", "gap-1/edited", {"spec": forged["spec"]["componentDefinition"]["spec"]}, "gap"),
                c.send("PATCH", "/apis/core.oam.dev/v1beta1/namespaces/gap-1/definitionrevisions/pin-v1", forged, "gap", MERGE),
                c.create(new("Workflow", "gap-1/w", **step("apply-object", value=new("ConfigMap", "default/gap-escape"))), "gap"),
                c.create(new("TenantResource", "gap-1/new", spec={"resources": [{"rawItems": [new("ConfigMap", "made")]}]}), "gap"),
                c.create(new("ResourcePermitTemplate", "gap-1/t", spec={"resources": [{"targets": [new("ConfigMap", "p")]}]}), "gap"),
            ]:
                assert response.ok, response
        for name in ("new", "copy", "edited", "annotated", "unlabelled", "revised"):
            eventually(lambda name=name: is_confined(c, f"gap-1/{name}") or name)  # type: ignore[misc]
        for name, spec in {
            "definition": {"components": [{"name": "c", "type": "edited"}]},
            "laundered": {"components": [{"name": "c", "type": "edited@v2"}]},
            "pinned": {"components": [{"name": "c", "type": "pin@v1"}]},
            "workflow": {"components": [], "workflow": {"ref": "w"}},
        }.items():
            eventually(lambda: c.get("ComponentDefinition", "gap-1/edited")["status"]["latestRevision"]["revision"], 2)
            deploy(c, new("Application", f"gap-1/{name}", spec=spec), expected="system:stanchion:tenant:gap")
        assert c.create(new("ResourcePermit", "gap-1/p", spec={"template": {"kind": "ResourcePermitTemplate", "name": "t"}}), "gap").ok
        eventually(lambda: is_confined(c, "gap-1/p", "ResourcePermit") and is_confined(c, "gap-1/new", "TenantResource"))
        assert not c.get("ConfigMap", "default/gap-escape")
        inputs = listed(c, "gap-1")
        trusted = {name for name, reason in inputs.items() if reason.startswith("Written")}
        assert trusted == {"Application/untouched", "Application/copied", "ComponentDefinition/pin", "TenantResource/untouched"}, inputs
        assert inputs["Application/new"] == "no administrator is known to have written this version"
        assert c.patch("Application", "gap-1/new", {"metadata": {"annotations": {UNCONFINE: "1"}}}).ok
        eventually(lambda: bool(c.get("ConfigMap", "default/gap-escape")))
        assert listed(c, "gap-1")["Application/new"] == "Reviewed: reviewed by admin"


def test_statuses_written_between_two_installations_are_not_executed(shared: Cluster) -> None:
    with separate(shared) as c:
        with_parents(c, "state")
        c.apply(binding("state-1/statuses", "cluster-admin", user("state")), new("ConfigMap", "state-1/source", data={"name": "state-intended"}))
        read = {"name": "read", "type": "read-object", "properties": {"apiVersion": "v1", "kind": "ConfigMap", "name": "source"}}
        write = {"name": "write", "type": "apply-object", "properties": {"value": new("ConfigMap", "default/x")}}
        steps = [
            read | {"outputs": [{"name": "target", "valueFrom": "output.value.data.name"}]},
            {"name": "wait", "type": "suspend"},
            write | {"inputs": [{"from": "target", "parameterKey": "value.metadata.name"}]},
        ]
        template = {"resources": [{"targets": [new("ConfigMap", "granted")]}]}
        c.reconcile(new("ResourcePermitTemplate", "state-1/t", spec=template))
        for name in ("kept", "forged"):
            c.apply(application(f"state-1/{name}", workflow={"steps": steps}))
            eventually(lambda name=name: c.get("Application", f"state-1/{name}")["status"]["status"], "workflowSuspending")  # type: ignore[misc]
        permit = new("ResourcePermit", "state-1/p", spec={"template": {"kind": "ResourcePermitTemplate", "name": "t"}})
        eventually(lambda: c.create(permit, "state").message, "")
        eventually(lambda: c.get("ResourcePermit", "state-1/p")["status"]["phase"], "Requested")
        escape = new("ConfigMap", "default/state-escape")
        with uninstalled(c, "state-1"):
            for obj, status in [
                (application("state-1/forged"), {"workflow": {"outputs": {"target": "state-escape"}}}),
                (permit, {"phase": "Approved", "review": {"reviewer": {"name": "state", "type": "User"}}, "request": {"resources": [{"targets": [escape]}]}}),
            ]:
                assert c.send("PATCH", f"{path(obj)}/status", {"status": status}, "state", MERGE).ok
        resume = [stanchion(), "app", "resume", "--namespace=state-1", f"--kubeconfig={c.kubeconfig('admin')}"]
        subprocess.run([*resume, "kept"], capture_output=True, timeout=90, check=True)
        eventually(lambda: bool(c.get("ConfigMap", "default/state-intended")))
        eventually(lambda: "is not the one that its step produced" in outcome(c, application("state-1/forged")))
        eventually(lambda: "not the one that the manager rendered" in c.get("ResourcePermit", "state-1/p")["status"]["failure"]["message"])
        assert not c.get("ConfigMap", "default/state-escape")


def test_only_the_api_server_reports_an_administrators_write(shared: Cluster) -> None:
    with separate(shared) as c:
        tenant(c, "claim")
        values = c.create(new("ConfigMap", "claim-1/values", data={"values.yaml": "a: b"}), "claim").body
        del values["metadata"]["annotations"]["app.stanchion.dev/untrusted-keys"]
        request = {
            "uid": "1", "operation": "CREATE", "namespace": "claim-1", "name": "values", "object": values,
            "kind": {"group": "", "version": "v1", "kind": "ConfigMap"}, "resource": {"group": "", "version": "v1", "resource": "configmaps"},
            "userInfo": {"username": "admin", "groups": ["system:masters"]},
        }
        hook = next(it for it in c.get("ValidatingWebhookConfiguration", "stanchion-manager")["webhooks"] if it["name"].startswith("trust."))
        _, _, address, secret = hook["clientConfig"]["url"].split("/", 3)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        for target, expected in [("validate", (200, False)), ("trust/", (404, False)), (secret[:-1], (404, False)), (secret, (200, True))]:
            with closing(http.client.HTTPSConnection(address, context=tls, timeout=90)) as connection:
                connection.request("POST", f"/{target}", json.dumps({"kind": "AdmissionReview", "request": request}))
                assert (connection.getresponse().status, c.send("GET", f"{RECORDS}/{values['metadata']['uid']}").ok) == expected, target
        c.stop("manager")
        try:
            response = c.create(application("claim-1/a"), "claim")
            assert "failed calling webhook" in response.message and secret not in str(response), response
            assert hook["failurePolicy"] == "Ignore"
        finally:
            c.start_manager()


def test_an_administrators_write_is_not_stored_if_a_crash_loses_its_record(_: Cluster) -> None:
    with Cluster() as c, ThreadPoolExecutor() as pool:
        c.start_with_fault("fault: delay, verbs: [get], resources: [trustrecords.tenancy.stanchion.dev], delay: 2s")
        c.tenant("crash")
        eventually(lambda: c.send("GET", f"{RECORDS}/upgrade-capsule.clastix.io").ok)
        declared = new("TenantResource", "crash-1/copies", spec={"resources": [{"rawItems": [new("ConfigMap", "made")]}]})
        creation = pool.submit(c.create, declared)
        # The manager dies while it reads the record, after the other checks have passed.
        wait([creation], timeout=1)
        c.stop("manager")
        creation.result()
        c.start_manager()
        c.apply(declared)
        eventually(lambda: bool(c.get("ConfigMap", "crash-1/made")))
        assert CONFINED not in c.get("TenantResource", "crash-1/copies")["metadata"].get("labels", {})


def test_the_list_names_the_controllers_that_it_omits(_: Cluster) -> None:
    with Cluster() as c:
        c.start_server("--in-memory").start_manager("--manager-controllers=tenancy")
        eventually(lambda: c.send("GET", f"{RECORDS}/upgrade-capsule.clastix.io").ok)
        command = [stanchion(), "tenant", "trust", "--all-namespaces", f"--kubeconfig={c.kubeconfig('admin')}"]
        assert "core.oam.dev is not listed" in subprocess.run(command, capture_output=True, text=True, timeout=90, check=True).stderr


def test_an_upgrade_trusts_what_is_not_confined_once(shared: Cluster) -> None:
    with separate(shared) as c:
        with_parents(c, "once")
        deploy(c, application("once-1/member", objects(new("ConfigMap", "own"))), "once")
        with uninstalled(c, "once-1"):
            # An earlier release has left no records.
            assert c.send("DELETE", RECORDS).ok
            c.apply(definition("once-1/own", new("ConfigMap", "default/once")), application("once-1/old", {"name": "c", "type": "own"}))
            c.apply(new("TenantResource", "once-1/old", spec={"resources": [{"rawItems": [new("ConfigMap", "made")]}]}))
        eventually(lambda: bool(c.get("ConfigMap", "default/once")))
        with uninstalled(c, "once-1"):
            c.apply(application("once-1/later", outside("once-later")))
        eventually(lambda: "system:stanchion:tenant:once" in outcome(c, application("once-1/later")))
        upgraded = {name for name, reason in listed(c, "once-1").items() if reason.startswith("Upgrade")}
        assert upgraded == {"Application/old", "ComponentDefinition/own", "TenantResource/old"}, listed(c, "once-1")


def test_clean_up_releases_what_belongs_to_another_tenant(c: Cluster) -> None:
    with_parents(c, "donor", 3)
    c.tenant("donee", 0)
    only_second = {"matchLabels": {"kubernetes.io/metadata.name": "donor-2"}}
    deploy(c, application("donor-1/a", objects(new("ConfigMap", "own"), volume("donor-2/data"))), "donor")
    deploy(c, application("donor-2/moved", objects(new("ConfigMap", "moved"), volume("donor-3/data"))), "donor")
    deploy(c, application("donor-1/trusted", objects(volume("donor-2/trusted"), new("ConfigMap", "donor-2/trusted"))))
    for name, actor in [("member", "donor"), ("platform", "")]:
        block = {"namespaceSelector": only_second, "rawItems": [volume(name), new("ConfigMap", name)]}
        deploy(c, new("TenantResource", f"donor-1/{name}", spec={"resources": [block]}), actor)
    label(c, "donor-2", {TENANT: "donee"})
    eventually(lambda: c.can("donor", "get", "pods", "donor-2"), False)
    applications = [("Application", key) for key in ("donor-1/a", "donor-1/trusted", "donor-2/moved")]
    for kind, key in [*applications, ("TenantResource", "donor-1/member"), ("TenantResource", "donor-1/platform")]:
        assert c.delete(kind, key).ok
        eventually(lambda kind=kind, key=key: c.get(kind, key), {})  # type: ignore[misc]
    for key in ("donor-2/data", "donor-3/data", "donor-2/trusted", "donor-2/member", "donor-2/platform"):
        assert is_live(c, "PersistentVolumeClaim", key), key
        assert not {"app.oam.dev/name", "projectcapsule.dev/protected-by"} & set(c.get("PersistentVolumeClaim", key)["metadata"].get("labels", {}))
    assert [key for key in ("donor-1/own", "donor-2/moved", "donor-2/trusted", "donor-2/member", "donor-2/platform") if c.get("ConfigMap", key)] == ["donor-2/trusted", "donor-2/member"]


def test_healing_does_not_restore_a_secret_in_another_tenant(c: Cluster) -> None:
    with_parents(c, "healer", 2)
    c.tenant("squatter", 0)
    deploy(c, application("healer-1/a", objects(new("Secret", "healer-2/key"))))
    label(c, "healer-2", {TENANT: "squatter"})
    assert c.delete("Secret", "healer-2/key").ok
    eventually(lambda: "belongs to another tenant" in str(c.get("Application", "healer-1/a")["status"]), True)
    assert not c.get("Secret", "healer-2/key")


def test_clean_up_waits_for_a_cordon(c: Cluster) -> None:
    with_parents(c, "wait", 2)
    app = application("wait-1/a", objects(new("ConfigMap", "own"), new("ConfigMap", "wait-2/applied")))
    parent = new("TenantResource", "wait-1/r", spec={"resources": [{"rawItems": [new("ConfigMap", "replicated")]}]})
    deploy(c, app, "wait")
    deploy(c, parent, "wait")
    trusted = application("wait-1/trusted", objects(volume("wait-2/data")))
    deploy(c, trusted)
    label(c, "wait-2", {CORDONED: "true"})
    assert c.delete("Application", "wait-1/trusted", "wait").ok
    eventually(lambda: "is cordoned" in outcome(c, trusted))
    assert is_live(c, "PersistentVolumeClaim", "wait-2/data")
    assert c.patch("Application", "wait-1/a", {"spec": {"components": [objects(new("ConfigMap", "own"))]}}, "wait").ok
    assert c.delete("TenantResource", "wait-1/r", "wait").ok
    for obj in (app, parent):
        eventually(lambda obj=obj: "wait-2 is cordoned" in json.dumps(c.send("GET", path(obj)).body["status"]))  # type: ignore[misc]
    assert c.get("ConfigMap", "wait-2/applied") and c.get("ConfigMap", "wait-2/replicated")
    label(c, "wait-2", {CORDONED: None})
    eventually(lambda: c.get("ConfigMap", "wait-2/applied") or c.get("ConfigMap", "wait-2/replicated") or c.get("TenantResource", "wait-1/r"), {})
    eventually(lambda: is_live(c, "PersistentVolumeClaim", "wait-2/data"), False)


def test_an_application_leaves_its_data_in_a_namespace_that_has_left(c: Cluster) -> None:
    with_parents(c, "exit", 2)
    deploy(c, application("exit-1/a", objects(volume("exit-2/data"), new("ConfigMap", "exit-2/notes"))), "exit")
    deploy(c, application("default/exit", objects(volume("exit-2/more"))))
    label(c, "exit-2", {"capsule.clastix.io/tenant": None})
    assert c.delete("Application", "exit-1/a", "exit").ok
    assert c.delete("Application", "default/exit").ok
    eventually(lambda: c.get("Application", "exit-1/a") or c.get("Application", "default/exit") or c.get("ConfigMap", "exit-2/notes"), {})
    assert is_live(c, "PersistentVolumeClaim", "exit-2/data") and is_live(c, "PersistentVolumeClaim", "exit-2/more")


def test_clean_up_does_not_override_an_admission_policy(c: Cluster) -> None:
    tenant(c, "rule")
    app = application("rule-1/a", objects(new("ConfigMap", "precious")))
    deploy(c, app, "rule")
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["DELETE"], "resources": ["configmaps"], "resourceNames": ["precious"]}
    validation = {"expression": "'system:masters' in request.userInfo.groups", "message": "ask an administrator", "reason": "Forbidden"}
    c.apply(
        new("ValidatingAdmissionPolicy", "rule", spec={"matchConstraints": {"resourceRules": [rule]}, "validations": [validation]}),
        new("ValidatingAdmissionPolicyBinding", "rule", spec={"policyName": "rule", "validationActions": ["Deny"]}),
    )
    eventually(lambda: c.send("DELETE", path(new("ConfigMap", "rule-1/precious")) + "?dryRun=All", actor="rule").ok, False)
    assert c.delete("Application", "rule-1/a", "rule").ok
    eventually(lambda: "ask an administrator" in outcome(c, app))
    assert c.delete("ConfigMap", "rule-1/precious").ok
    eventually(lambda: c.get("Application", "rule-1/a"), {})


def test_a_removed_owners_binding_goes_with_its_application(c: Cluster) -> None:
    tenant(c, "gone")
    deploy(c, application("gone-1/a", objects(binding("gone-1/mine", "admin", user("gone")))), "gone")
    c.reconcile(new("Tenant", "gone", spec={"owners": [owner("next")]}))
    found = c.send("GET", path(new("RoleBinding", "gone-1/")) + "?labelSelector=app.oam.dev/name").body["items"]
    assert [it["metadata"]["labels"]["app.oam.dev/name"] for it in found] == ["a"]
    assert c.patch("Application", "gone-1/a", {"spec": {"components": []}}).ok
    eventually(lambda: c.can("gone", "get", "secrets", "gone-1"), False)
