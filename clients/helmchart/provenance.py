"""The values and the stored revisions of an administrator's release, both of which members can write."""

import base64
import gzip
import json
from collections.abc import Callable

from applications import UNCONFINE, application, deploy, is_confined, tenant, topology
from cluster import Cluster, Json, eventually, new, replication
from fixture import Environment, Release, hook
from operations import run
from trust import RECORDS, listed

SOURCES = [{"kind": "ConfigMap", "name": "values"}]


def restart(release: Release) -> None:
    annotations = {"app.oam.dev/publishVersion": f"after-{release.application()['status']['latestRevision']['revision']}"}
    assert release.cluster.patch("Application", release.key, {"metadata": {"annotations": annotations}}).ok
    eventually(lambda: release.application()["status"]["workflow"]["appRevision"], annotations["app.oam.dev/publishVersion"])


def forge(release: Release, member: str, change: Callable[[Json], None]) -> None:
    """Stores a changed copy of the first revision as the second, as a member's `helm upgrade` would."""
    secret = release.get("Secret", "sh.helm.release.v1.shop.v1")
    content = json.loads(gzip.decompress(base64.b64decode(base64.b64decode(secret["data"]["release"]))))
    content["version"] = 2
    change(content)
    labels = {"owner": "helm", "name": "shop", "status": "deployed", "version": "2"}
    data = {"release": base64.b64encode(gzip.compress(json.dumps(content).encode())).decode()}
    forged = new("Secret", f"{release.namespace}/sh.helm.release.v1.shop.v2", labels, type=secret["type"], stringData=data)
    assert release.cluster.create(forged, member).ok


def add_object(key: str) -> Callable[[Json], None]:
    return lambda content: content.update(manifest=f"{content['manifest']}\n---\n{json.dumps(new('ConfigMap', key))}\n")


def test_trusted_values_are_those_that_an_administrator_wrote(e: Environment) -> None:
    c = e.cluster
    tenant(c, "values")
    target = new("ConfigMap", "target", data={"for": "values"})
    target["metadata"]["namespace"] = "{{ .Values.target }}"
    c.apply(new("ConfigMap", "values-1/values", data={"values.yaml": "target: values-1"}))
    release = Release(c, "values-1", e.allowed.publish("values", "1.0.0", target))
    release.deploy(valuesFrom=SOURCES)
    assert c.patch("ConfigMap", "values-1/values", {"data": {"values.yaml": "target: default"}}).ok
    assert c.patch("ConfigMap", "values-1/values", {"data": {"unrelated": "a: b"}}, "values").ok
    restart(release)
    eventually(lambda: bool(c.get("ConfigMap", "default/target")))
    release.wait()
    assert listed(c, "values-1") == {"Application/app": "Written: written by admin", "ConfigMap/values": "Written: written by admin"}
    # Without a version, kube-apiserver can first apply a patch to a cached copy that predates the member's edit.
    version = c.get("ConfigMap", "values-1/values")["metadata"]["resourceVersion"]
    # Restoring the trusted value needs no review, but any other edit may retain what the member wrote.
    for actor, value, warns in [("values", "kube-public", True), ("", "default", False), ("values", "other", True), ("", "kube-public", True)]:
        patch = {"metadata": {"resourceVersion": version}, "data": {"values.yaml": f"target: {value}"}}
        response = c.patch("ConfigMap", "values-1/values", patch, actor)
        assert response.ok and ("is not trusted" in response.warnings) == warns, (actor, value, response)
        version = response.body["metadata"]["resourceVersion"]
    restart(release)
    release.wait("system:stanchion:tenant:values")
    assert is_confined(c, release.key) and not c.get("ConfigMap", "kube-public/target")
    assert "key values.yaml of ConfigMap values-1/values" in listed(c, "values-1")["Application/app"]


def test_trusted_values_are_required_from_outside_a_tenant_too(e: Environment) -> None:
    c = e.cluster
    tenant(c, "into")
    assert c.create(new("ConfigMap", "into-1/values", data={"values.yaml": "color: red"}), "into").ok
    release = Release(c, "platform", e.allowed.publish("into", "1.0.0"))
    release.deploy("a member may have written", release={"namespace": "into-1"}, valuesFrom=SOURCES)
    assert not c.get("ConfigMap", "into-1/settings") and not is_confined(c, release.key)
    version = c.get("ConfigMap", "into-1/values")["metadata"]["resourceVersion"]
    assert c.patch("ConfigMap", "into-1/values", {"metadata": {"annotations": {UNCONFINE: version}}}).ok
    restart(release)
    release.wait()


def test_trusted_values_are_copied_only_from_trusted_sources(e: Environment) -> None:
    c = e.cluster
    tenant(c, "copied", 2)
    for name, actor in [("replicated", "copied"), ("referred", "copied"), ("platform", "")]:
        assert c.create(new("ConfigMap", f"copied-1/{name}", data={"values.yaml": "color: red"}), actor).ok
    items = [{"apiVersion": "v1", "kind": "ConfigMap", "namespace": "copied-1", "name": name} for name in ("replicated", "platform")]
    c.reconcile(replication("copied", "copied", {"namespacedItems": items}, resyncPeriod="10s"))
    component = {"name": "c", "type": "ref-objects", "properties": {"objects": [{"resource": "configmap", "name": "referred"}]}}
    deploy(c, application("copied-1/copier", component, policies=[topology("copied-2")]))
    for color in ("red", "blue"):
        c.reconcile(new("TenantResource", "copied-2/raw", spec={"resources": [{"rawItems": [new("ConfigMap", "raw", data={"values.yaml": f"color: {color}"})]}]}))
    release = Release(c, "copied-2", e.allowed.publish("copied", "1.0.0"))

    def untrusted() -> list[str]:
        found: list[str] = []
        for name in ("replicated", "referred", "platform", "raw"):
            release.properties["valuesFrom"] = [{"kind": "ConfigMap", "name": name}]
            found += [name] * ("is not trusted" in c.create(release.manifest(), dry_run=True).warnings)
        return found

    assert untrusted() == ["replicated", "referred"]
    version = c.get("ConfigMap", "copied-1/replicated")["metadata"]["resourceVersion"]
    assert c.patch("ConfigMap", "copied-1/replicated", {"metadata": {"annotations": {UNCONFINE: version}}}).ok
    eventually(untrusted, ["referred"])
    release.write(valuesFrom=[{"kind": "ConfigMap", "name": "referred"}])
    eventually(lambda: is_confined(c, release.key))


def test_trusted_values_cannot_be_withdrawn_by_a_member(e: Environment) -> None:
    c = e.cluster
    tenant(c, "optional")
    c.apply(new("ConfigMap", "optional-1/values", data={"values.yaml": "color: pink"}))
    release = Release(c, "optional-1", e.allowed.publish("optional", "1.0.0"))
    release.deploy(valuesFrom=[{"kind": "ConfigMap", "name": name, "optional": True} for name in ("values", "absent")])
    assert c.delete("ConfigMap", "optional-1/values", "optional").ok
    restart(release)
    release.wait("has been removed")
    assert release.history() == ["deployed"]
    c.apply(new("ConfigMap", "optional-1/values", data={"values.yaml": ""}))
    restart(release)
    release.wait()
    assert release.history() == ["superseded", "deployed"]


def test_trusted_revisions_supply_the_delete_hooks(e: Environment) -> None:
    tenant(e.cluster, "hooks")
    release = Release(e.cluster, "hooks-1", e.allowed.publish("hooks", "1.0.0", hook("pre-delete")))
    release.deploy()
    forge(release, "hooks", lambda content: content["hooks"][0].update(manifest=json.dumps(new("ConfigMap", "default/hooks"))))
    release.delete()
    assert release.get("ConfigMap", "pre-delete") and not e.cluster.get("ConfigMap", "default/hooks")


def test_trusted_revisions_supply_the_manifests(e: Environment) -> None:
    tenant(e.cluster, "kept")
    release = Release(e.cluster, "kept-1", e.allowed.publish("kept", "1.0.0"))
    release.deploy()
    # The copy has the description and the values by which an unchanged release is recognized.
    forge(release, "kept", add_object("default/kept"))
    restart(release)
    release.wait()
    assert len(release.history()) == 3 and not e.cluster.get("ConfigMap", "default/kept")
    restart(release)
    release.wait()
    assert len(release.history()) == 3


def test_trusted_revisions_that_are_lost_cause_no_unrequested_upgrade(e: Environment) -> None:
    tenant(e.cluster, "lost")
    release = Release(e.cluster, "lost-1", e.allowed.publish("lost", "1.0.0"))
    release.deploy()
    for tracker in e.cluster.get("ResourceTracker")["items"]:
        if tracker["metadata"]["name"].endswith("-lost-1"):
            digests = json.loads(tracker["metadata"].get("annotations", {}).get("tracker.stanchion.dev/helm-revisions", "{}"))
            lost = {"tracker.stanchion.dev/helm-revisions": json.dumps(dict.fromkeys(digests, ())), "tracker.stanchion.dev/helm-versions": None}
            assert e.cluster.patch("ResourceTracker", tracker["metadata"]["name"], {"metadata": {"annotations": lost}}).ok
    restart(release)
    release.wait("no ResourceTracker shows")
    assert release.history() == ["deployed"]
    run(release, "restart")
    release.wait()
    assert release.history() == ["superseded", "deployed"]


def test_trusted_revisions_are_the_target_of_a_rollback(e: Environment) -> None:
    tenant(e.cluster, "back")
    release = Release(e.cluster, "back-1", e.allowed.publish("back", "1.0.0"))
    release.deploy()
    forge(release, "back", add_object("default/back"))
    invalid = new("ConfigMap", "invalid", data={"not a key": "x"})
    release.deploy("not a key", chart=e.allowed.publish("back", "2.0.0", invalid), options={"atomic": True})
    assert not e.cluster.get("ConfigMap", "default/back")
    release.delete()


def test_trusted_values_and_revisions_survive_the_upgrade(e: Environment) -> None:
    with Cluster() as c:
        c.start_server("--manager", *e.flags())
        tenant(c, "old")
        for name in ("values", "unused"):
            c.apply(new("ConfigMap", f"old-1/{name}", data={"values.yaml": "color: red"}))
        release = Release(c, "old-1", e.allowed.publish("old", "1.0.0", hook("pre-delete")))
        release.deploy(valuesFrom=SOURCES)
        c.stop("server")
        # Release 0.3.0 has left neither records nor digests.
        c.start_server()
        assert c.send("DELETE", RECORDS).ok
        for tracker in c.get("ResourceTracker")["items"]:
            assert c.patch("ResourceTracker", tracker["metadata"]["name"], {"metadata": {"annotations": {"tracker.stanchion.dev/helm-revisions": None}}}).ok
        c.stop("server")
        c.start_server("--manager", *e.flags())
        restart(release)
        release.wait()
        assert release.history() == ["deployed"]
        assert {name: reason.partition(":")[0] for name, reason in listed(c, "old-1").items()} == {"Application/app": "Upgrade", "ConfigMap/values": "Upgrade"}
        assert "unused" not in json.dumps(c.send("GET", RECORDS).body)
        release.delete()
        assert release.get("ConfigMap", "pre-delete")
