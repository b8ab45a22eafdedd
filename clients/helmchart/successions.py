"""One version after another: objects that change their release, and values that change without the spec."""

import json

from cluster import Json, eventually, new
from fixture import Environment, Release, hook
from operations import INVALID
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
