"""The life of a release: installation, upgrades, healing, hooks, adoption and deletion."""

import json
import os
import pathlib

from cluster import Cluster, Json, eventually, new
from fixture import Environment, Release, annotated, helm, hook

CLAIM = new("PersistentVolumeClaim", "data", spec={"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})
POD = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "images.example/web:1"}]}}
WEB = new("Deployment", "web", spec={"selector": {"matchLabels": {"app": "web"}}, "template": POD})


def test_a_release_is_installed_upgraded_and_uninstalled(e: Environment) -> None:
    release = Release(e.cluster, "life", e.allowed.publish("life", "1.0.0", new("ConfigMap", "old")))
    e.cluster.apply(new("ConfigMap", "life/values", data={"values.yaml": "color: green"}))
    release.deploy(valuesFrom=[{"kind": "ConfigMap", "name": "values"}])
    assert release.settings() == {"chart": "life", "version": "1.0.0", "color": "green"}
    assert release.get("ConfigMap", "old")["metadata"]["labels"]["app.oam.dev/name"] == "app"
    release.deploy(chart=e.allowed.publish("life", "1.1.0"), values={"color": "red"})
    assert release.settings() == {"chart": "life", "version": "1.1.0", "color": "red"}
    eventually(lambda: release.get("ConfigMap", "old"), {})
    assert [(it["chart"], it["status"]) for it in release.helm("history")] == [("life-1.0.0", "superseded"), ("life-1.1.0", "deployed")]
    release.delete()
    assert release.names() == {"values"}


def test_a_withdrawn_chart_blocks_only_an_edit_of_its_release(e: Environment) -> None:
    release = Release(e.cluster, "withdrawn", e.allowed.publish("withdrawn", "1.0.0"))
    release.deploy()
    del e.allowed.entries["withdrawn"]["1.0.0"]
    e.allowed.publish("withdrawn", "2.0.0")
    dependent = {"name": "notes", "type": "k8s-objects", "dependsOn": ["shop"], "properties": {"objects": [new("ConfigMap", "notes")]}}
    assert e.cluster.patch("Application", release.key, {"spec": {"components": [*release.manifest()["spec"]["components"], dependent]}}).ok
    release.wait()
    assert release.get("ConfigMap", "notes") and release.history() == ["deployed"]
    eventually(lambda: any("the release stays as it is" in it["message"] for it in e.cluster.send("GET", "/api/v1/namespaces/withdrawn/events").body["items"]))
    release.deploy("not found", values={"color": "red"})


def test_values_of_any_size_and_content_reach_the_chart(e: Environment) -> None:
    release = Release(e.cluster, "sizes", e.allowed.publish("sizes", "1.0.0"))
    for size in (4095, 4096, 8192):
        values: Json = {"color": f"red-{size}", "padding": ""}
        values["padding"] = "x" * (size - len(json.dumps(values, separators=(",", ":"))))
        release.deploy(values=values)
        assert release.settings()["color"] == f"red-{size}"
    text = "".join(map(chr, [*range(0xA1), 0x2028, 0x2029, 0xFEFF, 0xFFFD, 0xFFFE, 0xFFFF, 0x1F600]))
    values = {"text": text, "<<": {"a": 1}, "yes": "no", "k" * 1100: [{"<" * 200: "a"}], "unset": None, "empty": [{}, [], ""], "numbers": [0, -1, 0.5, 1e-7, 1e21, 2**53]}
    # A merge patch of the first Application would drop the null.
    release = Release(e.cluster, "content", e.allowed.publish("sizes", "1.0.0"))
    release.deploy(values=values)
    assert (stored := release.helm("get", "values")) == values, stored
    release.deploy(values={"color": "blue", "rounded": 2**53 + 1})


def test_a_helm_that_loses_values_changes_nothing(e: Environment) -> None:
    with Cluster() as cluster:
        program, switch = cluster.directory / "lossy-helm", cluster.directory / "lose"
        program.write_text(f'#!/bin/sh\n[ ! -e "{switch}" ] || exec </dev/null\nexec "{os.path.abspath(os.environ["HELM"])}" "$@"\n')
        program.chmod(0o700)
        cluster.start_server("--manager", f"--helm-binary={program}", *e.flags())
        eventually(lambda: bool(cluster.get("Application")))
        release = Release(cluster, "lossy", e.allowed.publish("lossy", "1.0.0"))
        release.deploy(values={"color": "red"})
        switch.touch()
        release.deploy("did not read the values", values={"color": "blue"})
        assert (release.settings()["color"], release.history()) == ("red", ["deployed"])


def test_healing_retains_random_values(e: Environment) -> None:
    release = Release(e.cluster, "heal", e.allowed.publish("heal", "1.0.0"))
    release.deploy()
    password = release.password()
    del e.allowed.files["/heal-1.0.0.tgz"]
    assert e.cluster.delete("Secret", "heal/password").ok
    assert e.cluster.patch("ConfigMap", "heal/settings", {"data": {"color": "black"}}).ok
    eventually(lambda: (release.password(), release.settings()["color"]), (password, "white"))
    assert release.history() == ["deployed"]


def test_a_new_version_of_the_application_alone_does_not_upgrade(e: Environment) -> None:
    release = Release(e.cluster, "same", e.allowed.publish("same", "1.0.0"))
    release.deploy()
    password = release.password()
    release.spec["policies"] = [{"name": "here", "type": "topology", "properties": {"clusters": ["local"]}}]
    release.deploy()
    assert (release.password(), release.history()) == (password, ["deployed"])


def test_hooks_run_in_the_namespace_of_the_release(e: Environment) -> None:
    events = ["pre-install", "post-install", "pre-upgrade", "post-upgrade", "pre-delete", "post-delete"]
    release = Release(e.cluster, "hooks", e.allowed.publish("hooks", "1.0.0", *map(hook, [*events, "test"])))
    release.deploy()
    assert release.names() & {*events, "test"} == set(events[:2])
    release.deploy(values={"color": "red"})
    assert release.names() & {*events, "test"} == set(events[:4])
    release.delete()
    assert release.names() == set(events)
    # The manager has marked each one, however Helm created it.
    assert all(release.get("ConfigMap", event)["metadata"]["annotations"]["app.oam.dev/owner"] == "helm-provider" for event in events)


def test_the_resource_policy_keep_survives_an_upgrade_and_deletion(e: Environment) -> None:
    first, second = (annotated(name, {"helm.sh/resource-policy": "keep"}) for name in ("first", "second"))
    release = Release(e.cluster, "keep", e.allowed.publish("keep", "1.0.0"))
    release.deploy(values={"objects": [first, second, new("ConfigMap", "third")]})
    release.deploy(values={"objects": [second]})
    eventually(lambda: release.get("ConfigMap", "third"), {})
    release.delete()
    assert release.names() == {"first", "second"}


def test_the_guard_holds_a_claim_that_a_chart_drops(e: Environment) -> None:
    release = Release(e.cluster, "claim", e.allowed.publish("claim", "1.0.0", CLAIM))
    release.deploy()
    uid = release.get("PersistentVolumeClaim", "data")["metadata"]["uid"]
    release.deploy(chart=e.allowed.publish("claim", "2.0.0"))
    assert release.settings()["version"] == "2.0.0"
    eventually(lambda: any(it["type"] == "DeletionHeld" and uid in it["message"] for it in release.application()["status"]["conditions"]))
    assert is_intact(release.get("PersistentVolumeClaim", "data"))
    assert e.cluster.patch("Application", release.key, {"metadata": {"annotations": {"prune.stanchion.dev/approve": uid}}}).ok
    eventually(lambda: is_intact(release.get("PersistentVolumeClaim", "data")), False)


def is_intact(obj: Json) -> bool:
    return bool(obj) and "deletionTimestamp" not in obj["metadata"]


def test_the_guard_holds_a_claim_when_the_component_is_renamed_too(e: Environment) -> None:
    release = Release(e.cluster, "rename", e.allowed.publish("rename", "1.0.0"))
    release.deploy(release={"name": "shop"}, values={"objects": [CLAIM]})
    release.component = "store"
    release.deploy(values={"color": "red"})
    eventually(lambda: any(it["type"] == "DeletionHeld" for it in release.application()["status"]["conditions"]))
    assert is_intact(release.get("PersistentVolumeClaim", "data"))


def test_another_chart_with_the_same_version_is_deployed(e: Environment) -> None:
    release = Release(e.cluster, "swap", e.allowed.publish("left", "1.0.0"))
    release.deploy()
    release.deploy(chart=e.allowed.publish("right", "1.0.0"))
    assert (release.settings()["chart"], release.history()) == ("right", ["superseded", "deployed"])


def test_a_failed_upgrade_loses_nothing(e: Environment) -> None:
    release = Release(e.cluster, "fail", e.allowed.publish("fail", "1.0.0"))
    release.deploy(values={"objects": [new("ConfigMap", "old")]})
    release.deploy("Invalid value", values={"objects": [new("ConfigMap", "bad", data={"a b": ""})]})
    assert release.get("ConfigMap", "old")
    release.deploy(values={"color": "red"})
    eventually(lambda: release.get("ConfigMap", "old"), {})
    assert (release.settings()["color"], release.history()[-1]) == ("red", "deployed")


def test_an_atomic_upgrade_that_fails_is_undone(e: Environment) -> None:
    release = Release(e.cluster, "atomic", e.allowed.publish("atomic", "1.0.0"))
    release.deploy(values={"objects": [new("ConfigMap", "old")]}, options={"atomic": True})
    release.deploy("has been rolled back", values={"color": "red", "objects": [new("ConfigMap", "bad", data={"a b": ""})]})
    eventually(lambda: (release.settings()["color"], "old" in release.names()), ("white", True))
    release.delete()
    assert release.names() == set()


def test_an_atomic_installation_that_fails_spares_an_existing_claim(e: Environment) -> None:
    release = Release(e.cluster, "spare", e.allowed.publish("spare", "1.0.0", CLAIM, new("ConfigMap", "bad", data={"a b": ""})))
    claim = new("PersistentVolumeClaim", "spare/data", {"app.kubernetes.io/managed-by": "Helm"}, spec=CLAIM["spec"])
    claim["metadata"]["annotations"] = {"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": "spare"}
    e.cluster.apply(claim)
    release.deploy("has been uninstalled", options={"atomic": True})
    assert is_intact(release.get("PersistentVolumeClaim", "data"))
    release.deploy("has been uninstalled", values={"color": "red"}, options={"atomic": True})
    release.delete()
    assert is_intact(release.get("PersistentVolumeClaim", "data"))


def test_a_release_from_helm_is_adopted(e: Environment) -> None:
    release = Release(e.cluster, "plain", e.allowed.publish("plain", "1.0.0", WEB))
    helm(e.cluster, "install", "shop", f"{e.allowed.url}/plain-1.0.0.tgz", "--namespace=plain")
    adopt(release)


def test_a_release_from_kubevela_is_adopted(e: Environment) -> None:
    """kubevela.json has the objects that vela-core created for this chart and this Application."""
    release = Release(e.cluster, "vela", e.allowed.publish("vela", "1.0.0", WEB))
    for obj in json.loads(pathlib.Path(__file__).with_name("kubevela.json").read_text()):
        assert e.cluster.create(obj).ok
    password = release.password()
    adopt(release)
    assert release.password() == password


def adopt(release: Release) -> None:
    """Checks that the Application takes over an installed release without replacing Pods, and then manages it."""
    before = release.get("Deployment", "web")
    release.deploy()
    after = release.get("Deployment", "web")
    assert (after["metadata"]["uid"], after["spec"]) == (before["metadata"]["uid"], before["spec"])
    assert release.cluster.delete("ConfigMap", f"{release.namespace}/settings").ok
    eventually(lambda: release.settings()["color"], "white")
