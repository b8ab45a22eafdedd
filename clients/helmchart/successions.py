"""One version after another: objects that change their release, and values that change without the spec."""

import json

from cluster import Json, eventually, new, pod
from fixture import Environment, Release, hook
from operations import INVALID, as_hook
from previews import app
from releases import CLAIM, is_intact
from repository import archive


def uids(release: Release) -> list[str]:
    return [release.get(kind, name)["metadata"]["uid"] for kind, name in (("PersistentVolumeClaim", "data"), ("ConfigMap", "fixed"))]


def test_a_release_takes_over_the_objects_of_its_component(e: Environment) -> None:
    fixed = new("ConfigMap", "fixed", data={"release": "{{ .Release.Name }}"})
    e.allowed.files["/fixed.tgz"] = archive("fixed", "1.0.0", CLAIM, fixed, templates={})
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


def test_a_renamed_release_replaces_no_password_and_triggers_no_delete_hook(e: Environment) -> None:
    for name, objects, error in (("secret", [], "would replace key password"), ("hooked", [hook("pre-delete")], "cannot be imported")):
        release = Release(e.cluster, f"renamed-{name}", e.allowed.publish(name, "1.0.0", *objects))
        release.deploy()
        password = release.password()
        release.deploy(error, release={"name": "store"}, options={"atomic": True})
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
