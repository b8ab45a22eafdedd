"""With `--semantics 0.5`, the namespace of an object decides whose permissions it has."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from applications import UNCONFINE, application, deploy, is_confined, objects, outcome, tenant
from cluster import MERGE, TENANT, Cluster, Json, binding, eventually, new, path, stanchion, user
from trust import RECORDS, label, listed, outside, uninstalled, with_parents

NEW = "--semantics=0.5"
FORMER = "tenancy.stanchion.dev/former-tenant"
ACCOUNT = "app.oam.dev/service-account-name"


@contextmanager
def started(*flags: str) -> Iterator[Cluster]:
    with Cluster() as c:
        c.start_server("--in-memory").start_manager(*flags)
        eventually(lambda: c.can("nobody", "create", "namespaces"))
        yield c


def differences(c: Cluster) -> dict[str, list[str]]:
    command = [stanchion(), "semantics", "diff", "--output=json", f"--kubeconfig={c.kubeconfig('admin')}"]
    items = json.loads(subprocess.run(command, capture_output=True, timeout=90, check=False).stdout)["items"]
    return {f"{it['kind']}/{it['name']}": it["differences"] for it in items}


def requested_permit(c: Cluster, key: str, owner: str) -> Json:
    """Returns a permit that awaits its review, for a template in the same namespace."""
    namespace, name = key.split("/")
    c.reconcile(new("ResourcePermitTemplate", key, spec={"resources": [{"targets": [new("ConfigMap", f"granted-{name}")]}]}))
    permit = new("ResourcePermit", f"{namespace}/{name}", spec={"template": {"kind": "ResourcePermitTemplate", "name": name}})
    eventually(lambda: c.create(permit, owner).message, "")
    eventually(lambda: c.get("ResourcePermit", key)["status"]["phase"], "Requested")
    return permit


def approve(c: Cluster, permit: Json, **status: Json) -> None:
    review = {"phase": "Approved", "review": {"reviewer": {"name": "admin", "type": "User"}}}
    response = c.send("PATCH", f"{path(permit)}/status", {"status": review | status}, media=MERGE)
    assert response.ok, response


def test_an_administrators_objects_act_as_the_tenant_or_as_an_account(_: Cluster) -> None:
    with started(NEW) as c:
        with_parents(c, "solar")
        deploy(c, application("solar-1/a", outside("escape")), expected="system:stanchion:tenant:solar")
        assert "cannot be lifted" in c.patch("Application", "solar-1/a", {"metadata": {"annotations": {UNCONFINE: "1"}}}).message
        c.apply(binding("default/deployer", "edit", user("system:serviceaccount:solar-1:deployer")))
        app = application("solar-1/b", outside("granted"))
        app["metadata"]["annotations"] = {ACCOUNT: "deployer"}
        deploy(c, app, "solar")
        c.reconcile(new("TenantResource", "solar-1/r", spec={"resources": [{"rawItems": [new("ConfigMap", "copy")]}]}))
        approve(c, requested_permit(c, "solar-1/p", "solar"))
        eventually(lambda: bool(c.get("ConfigMap", "solar-1/granted-p")))
        assert is_confined(c, "solar-1/r", "TenantResource") and is_confined(c, "solar-1/p", "ResourcePermit")
        deploy(c, application("default/platform", objects(new("ConfigMap", "kube-public/platform"))))

        assert not c.get("ConfigMap", "default/escape") and c.get("ConfigMap", "default/granted")
        assert c.send("GET", RECORDS).body["items"] == []
        assert not [it["name"] for it in c.get("ValidatingWebhookConfiguration", "stanchion-manager")["webhooks"] if "trust." in it["name"]]
        assert set(listed(c, "solar-1").values()) == {"its namespace is or was a tenant's"}


def test_nothing_written_without_admission_gains_permissions(_: Cluster) -> None:
    with started(NEW) as c:
        with_parents(c, "solar", 2)
        permit = requested_permit(c, "solar-1/p", "solar")
        apps = [application(f"solar-{i}/a", outside("escape")) for i in (1, 2)]
        with uninstalled(c, "solar-1", NEW):
            approve(c, permit, request={"resources": [{"targets": [new("ConfigMap", "solar-1/forged")]}]})
            assert c.patch("Namespace", "solar-2", {"metadata": {"labels": {TENANT: None}, "ownerReferences": None}}).ok
            c.apply(*apps)
        eventually(lambda: "system:stanchion:tenant:solar" in outcome(c, apps[0]) and "knows no tenant" in outcome(c, apps[1]))
        eventually(lambda: "not the one that the manager rendered" in c.get("ResourcePermit", "solar-1/p")["status"]["failure"]["message"])
        assert not c.get("ConfigMap", "default/escape") and not c.get("ConfigMap", "solar-1/forged")

        eventually(lambda: c.get("Namespace", "solar-2")["metadata"]["labels"][FORMER], "true")
        c.apply(binding("solar-2/leftover", "cluster-admin", user("system:leftover")))
        release: Json = {"metadata": {"labels": {FORMER: ""}}}
        eventually(lambda: "only administrators" in c.patch("Namespace", "solar-2", release, "system:leftover").message)
        label(c, "solar-2", {FORMER: None})
        assert c.get("Namespace", "solar-2")["metadata"]["labels"][FORMER] == "true"
        assert c.create(application("solar-2/c"), "system:leftover").body["metadata"]["labels"]
        label(c, "solar-2", {FORMER: ""})
        eventually(lambda: FORMER in c.get("Namespace", "solar-2")["metadata"]["labels"], False)
        eventually(lambda: "labels" not in c.create(application("solar-2/b"), dry_run=True).body["metadata"])
        review = {"metadata": {"annotations": {"app.stanchion.dev/unconfine": "1"}}}
        assert "labels" not in c.patch("Application", "solar-2/c", review).body["metadata"]


def test_the_comparison_lists_what_the_switch_confines(_: Cluster) -> None:
    with started() as c:
        with_parents(c, "solar")
        app = application("solar-1/trusted", outside("kept"))
        deploy(c, app)
        deploy(c, application("solar-1/own", objects(new("ConfigMap", "own"))), "solar")
        c.reconcile(new("TenantResource", "solar-1/r", spec={"resources": [{"rawItems": [new("ConfigMap", "copy")]}]}))
        permit = requested_permit(c, "solar-1/p", "solar")
        loss = ["it would lose the manager's permissions, and act as the tenant solar"]
        assert differences(c) == {"Application/trusted": loss, "TenantResource/r": loss, "ResourcePermitTemplate/p": loss}

        c.stop("manager")
        c.start_manager(NEW)
        eventually(lambda: is_confined(c, "solar-1/trusted") and is_confined(c, "solar-1/r", "TenantResource"))
        approve(c, permit)
        eventually(lambda: bool(c.get("ConfigMap", "solar-1/granted-p")))
        assert c.get("ConfigMap", "default/kept")


def test_a_user_with_every_permission_moves_namespaces(c: Cluster) -> None:
    tenant(c, "rooted")
    everything = new("ClusterRole", "everything", rules=[{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}])
    c.apply(everything, binding("everything", "everything", user("system:root")), new("Namespace", "rooted-old"))
    join = {"metadata": {"labels": {TENANT: "rooted"}}}
    eventually(lambda: c.patch("Namespace", "rooted-old", join, "system:root").message, "")
    assert c.get("Namespace", "rooted-old")["metadata"]["ownerReferences"][0]["name"] == "rooted"
    assert c.delete("ClusterRoleBinding", "everything").ok
