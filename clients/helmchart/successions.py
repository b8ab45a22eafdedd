"""One version after another: objects that change their release, and values that change without the spec."""

import json
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, Json, eventually, new, pod
from fixture import Environment, Release, hook
from operations import INVALID, as_hook
from previews import app
from released import everything, restore
from releases import CLAIM, is_intact
from repository import archive


def uids(release: Release) -> list[str]:
    return [release.get(kind, name)["metadata"]["uid"] for kind, name in (("PersistentVolumeClaim", "data"), ("ConfigMap", "fixed"))]


def test_a_release_takes_over_the_objects_of_its_component(e: Environment) -> None:
    fixed = new("ConfigMap", "fixed", data={"release": "{{ .Release.Name }}"})
    e.allowed.files["/fixed.tgz"] = archive("fixed", "1.0.0", CLAIM, fixed, hook("pre-delete"), templates={})
    release = Release(e.cluster, "handover", {"source": f"{e.allowed.url}/fixed.tgz"})
    plain = {"name": "shop", "type": "k8s-objects", "properties": {"objects": [CLAIM, new("ConfigMap", "fixed")]}}
    assert e.cluster.create(release.manifest() | {"spec": {"components": [plain]}}).ok
    release.wait()
    before = uids(release)
    for name in ("first", "second"):
        release.deploy(release={"name": name})
        eventually(lambda: len({it for it in release.names() if it.startswith("sh.helm.release")}), 1)
        assert (uids(release), release.get("ConfigMap", "fixed")["data"]) == (before, {"release": name})
        claim = release.get("PersistentVolumeClaim", "data")
        assert is_intact(claim) and claim["metadata"]["annotations"]["meta.helm.sh/release-name"] == name
        assert "pre-delete" not in release.names()


def test_a_renamed_release_replaces_no_password_and_triggers_no_delete_hook(e: Environment) -> None:
    release = Release(e.cluster, "renamed-hooked", e.allowed.publish("hooked", "1.0.0", hook("pre-delete")))
    release.deploy()
    password = release.password()
    release.deploy("would replace key password", release={"name": "store"}, options={"atomic": True})
    assert release.password() == password and release.settings() and "pre-delete" not in release.names()
    release.deploy(release={"name": "shop"})
    assert release.password() == password


def with_values(release: Release, text: str, annotations: Json) -> list[Json]:
    release.properties["valuesFrom"] = [{"kind": "ConfigMap", "name": "values"}]
    manifest = release.manifest()
    manifest["metadata"]["annotations"] = annotations
    return [manifest, new("ConfigMap", f"{release.namespace}/values", data={"values.yaml": text})]


def test_bad_values_are_rolled_back_and_fixed_ones_end_the_hold(e: Environment) -> None:
    release = Release(e.cluster, "auto", e.allowed.publish("auto", "1.0.0"))
    automatic = {"app.stanchion.dev/auto-rollback": "5m"}
    for good in ("green", "blue"):
        app(release, "up", "--wait", files=with_values(release, f"color: {good}", automatic))
        assert release.settings()["color"] == good
        app(release, "up", files=with_values(release, json.dumps({"color": "red", "objects": [INVALID]}), automatic))
        eventually(lambda: any(it["reason"] == "RolledBack" for it in release.application()["status"]["conditions"]))
        assert release.settings()["color"] == good


def test_new_values_end_a_hold_whose_target_has_none(e: Environment) -> None:
    release = Release(e.cluster, "held", e.allowed.publish("held", "1.0.0"))
    app(release, "up", "--wait", files=[release.manifest()])
    app(release, "up", "--wait", files=with_values(release, "color: red", {}))
    app(release, "rollback", "app", "--hold", "--wait")
    assert release.settings()["color"] == "white"
    app(release, "up", "--wait", files=with_values(release, "color: green", {}))
    assert release.settings()["color"] == "green"


def test_a_restart_keeps_the_values_of_a_hold(e: Environment) -> None:
    release = Release(e.cluster, "restarted", e.allowed.publish("restarted", "1.0.0"))
    app(release, "up", "--wait", files=with_values(release, "color: green", {}))
    release.properties["values"] = {"unused": 1}
    app(release, "up", "--wait", files=with_values(release, "color: red", {}))
    app(release, "rollback", "app", "--hold", "--wait")
    first = release.application()["status"]["workflow"]["id"]
    app(release, "restart", "app")
    eventually(lambda: release.application()["status"].get("workflow", {}).get("id", first) != first)
    eventually(lambda: release.application()["status"].get("workflow", {}).get("status"), "succeeded")
    assert release.settings()["color"] == "green"


def test_waiting_covers_values_that_changed_before_the_command(e: Environment) -> None:
    release = Release(e.cluster, "earlier", e.allowed.publish("earlier", "1.0.0"))
    app(release, "up", "--wait", files=with_values(release, "color: green", {}))
    manifest, values = with_values(release, "color: blue", {})
    e.cluster.apply(values)
    app(release, "up", "--wait", files=[manifest])
    assert release.settings()["color"] == "blue"
    e.cluster.apply(with_values(release, "color: [", {})[1])
    assert "invalid YAML" in app(release, "up", "--wait", files=[manifest], fails=True)[1]
    app(release, "up", "--wait", files=[manifest, values])


def test_values_after_a_rollback_are_a_version_of_their_own(e: Environment) -> None:
    release = Release(e.cluster, "returned", e.allowed.publish("returned", "1.0.0"))
    automatic = {"app.stanchion.dev/auto-rollback": "5m"}
    for color in ("green", "red"):
        app(release, "up", "--wait", files=with_values(release, f"color: {color}", automatic))
    app(release, "rollback", "app", "--wait")
    app(release, "up", "--wait", files=with_values(release, "color: red", automatic))
    assert (release.settings()["color"], release.application()["status"]["latestRevision"]["name"]) == ("red", "app-v3")
    # Another client leaves the pin alone. Without automatic rollbacks, so does the manager.
    for color, deadline, revision in (("blue", "6m", "app-v4"), ("yellow", None, "app-v1")):
        app(release, "rollback", "app", "--to=app-v1", "--wait")
        assert release.settings()["color"] == "green", (color, app(release, "history", "app", "--full")[0])
        assert e.cluster.patch("Application", release.key, {"metadata": {"annotations": dict.fromkeys(automatic, deadline)}}).ok
        assert e.cluster.patch("ConfigMap", "returned/values", {"data": {"values.yaml": f"color: {color}"}}).ok
        assert e.cluster.patch("Application", release.key, {"metadata": {"annotations": {"synced": color}}}).ok
        eventually(lambda: release.settings()["color"], color)
        eventually(lambda: release.application()["status"]["latestRevision"]["name"], revision)
        release.wait()


def test_waiting_fails_for_values_that_a_rollback_has_replaced(e: Environment) -> None:
    release = Release(e.cluster, "replaced", e.allowed.publish("replaced", "1.0.0"))
    app(release, "up", "--wait", files=with_values(release, "color: green", {}))
    del release.properties["valuesFrom"]
    app(release, "up", "--wait", files=[release.manifest()])
    assert e.cluster.patch("ConfigMap", "replaced/values", {"data": {"values.yaml": "color: red"}}).ok
    app(release, "rollback", "app", "--wait")
    files = with_values(release, "color: red", {})
    assert "a rollback has restored" in app(release, "up", "--wait", files=files, fails=True)[1]
    assert release.settings()["color"] == "green"
    app(release, "restart", "app")
    eventually(lambda: release.settings()["color"], "red")
    app(release, "up", "--wait", files=files)


def test_values_that_an_override_selects_are_awaited_and_end_a_hold(e: Environment) -> None:
    patch = {"name": "shop", "properties": {"valuesFrom": [{"kind": "ConfigMap", "name": "values"}]}}
    policies = [{"name": "o", "type": "override", "properties": {"components": [patch]}}, {"name": "t", "type": "topology", "properties": {"clusters": ["local"]}}]
    release = Release(e.cluster, "selected", e.allowed.publish("selected", "1.0.0"), policies=policies)
    manifest = release.manifest()
    manifest["metadata"]["annotations"] = {"app.stanchion.dev/auto-rollback": "5m"}
    for color, objects in (("green", []), ("blue", []), ("red", [INVALID]), ("yellow", [])):
        values = new("ConfigMap", "selected/values", data={"values.yaml": json.dumps({"color": color, "objects": objects})})
        app(release, "up", "--wait", files=[manifest, values], fails=bool(objects))
        if objects:
            eventually(lambda: any(it["reason"] == "RolledBack" for it in release.application()["status"]["conditions"]))
        assert release.settings()["color"] == ("blue" if objects else color)


def test_waiting_fails_for_superseded_values(e: Environment) -> None:
    release = Release(e.cluster, "superseded", e.allowed.publish("superseded", "1.0.0"))
    release.properties["healthStatus"] = [{"resource": {"kind": "ConfigMap", "name": "settings"}, "condition": {"type": "Never"}}]
    with ThreadPoolExecutor() as pool:
        first = pool.submit(app, release, "up", "--wait", files=with_values(release, "color: red", {}), fails=True)
        eventually(lambda: bool(release.get("ConfigMap", "settings")))
        app(release, "up", files=with_values(release, "color: green", {}))
        assert "superseded by a change of ConfigMap superseded/values" in first.result()[1]


def test_values_that_a_publish_version_hides_are_always_reported(e: Environment) -> None:
    release = Release(e.cluster, "hidden", e.allowed.publish("hidden", "1.0.0"))
    steps = [("a", "green", "green"), ("a", "red", "green"), ("a", "red", "green"), ("b", "red", "red"), ("a", "blue", "green"), ("a", "green", "green")]
    for version, color, deployed in steps:
        warnings = app(release, "up", "--wait", f"--publish-version={version}", files=with_values(release, f"color: {color}", {}))[1]
        assert (release.settings()["color"], "is not deployed" in warnings) == (deployed, color != deployed), warnings


def test_a_renamed_component_takes_over_its_objects(e: Environment) -> None:
    e.allowed.files["/moved.tgz"] = archive("moved", "1.0.0", CLAIM, new("ConfigMap", "fixed"), templates={})
    release = Release(e.cluster, "moved", {"source": f"{e.allowed.url}/moved.tgz"})
    release.deploy(release={"name": "first"})
    before = uids(release)
    release.component = "store"
    release.deploy(release={"name": "second"})
    eventually(lambda: len({it for it in release.names() if it.startswith("sh.helm.release")}), 1)
    assert uids(release) == before and is_intact(release.get("PersistentVolumeClaim", "data"))


def test_a_failed_hook_does_not_fail_the_next_version(e: Environment) -> None:
    job = new("Job", "migrate", spec={"template": {"spec": pod("migrate", restartPolicy="Never")["spec"]}}) | {"apiVersion": "batch/v1"}
    release = Release(e.cluster, "migrated", e.allowed.publish("migrated", "1.0.0"))
    release.deploy()
    release.deploy("migrate", values={"objects": [as_hook(job, "pre-upgrade")]}, options={"timeout": "2s"})
    release.properties.update(values={"color": "green"}, options={})
    app(release, "up", "--wait", files=[release.manifest()])
    assert e.cluster.send("GET", "/apis/batch/v1/namespaces/migrated/jobs/migrate").ok
    assert "waiting" not in json.dumps(release.application()["status"]["services"]).lower()


def test_a_restored_version_keeps_its_chart(e: Environment) -> None:
    chart = e.allowed.publish("floating", "1.0.0") | {"version": "1.x"}
    with Cluster() as old, Cluster() as restored:
        clusters = [cluster.start_server("--in-memory", "--manager", *e.flags()) for cluster in (old, restored)]
        eventually(lambda: all(cluster.get("ClusterRole", "stanchion-application-editor") for cluster in clusters))
        before, after = Release(old, "floating", chart), Release(restored, "floating", chart)
        before.deploy()
        e.allowed.publish("floating", "1.1.0")
        for collection, obj in everything(old):
            if "floating" in obj["metadata"].get("namespace", obj["metadata"]["name"]):
                restore(restored, collection, obj)
        after.wait()
        assert (after.settings()["version"], after.password()) == ("1.0.0", before.password())
