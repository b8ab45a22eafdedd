"""The previews of releases, and what the guard holds for their data."""

import base64
import json
import os
import subprocess

from cluster import Json, eventually, new, pod, stanchion
from fixture import Environment, Release, helm, hook
from operations import INVALID, TAKE_OVER, as_hook
from releases import CLAIM, POD, is_intact

SPEC: Json = {
    "replicas": 2,
    "selector": {"matchLabels": {"app": "web"}},
    "template": POD,
    "volumeClaimTemplates": [CLAIM],
    "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete", "whenScaled": "Delete"},
}
DATABASE = new("StatefulSet", "db", apiVersion="apps/v1", spec=SPEC)
RETAINING = DATABASE | {"spec": SPEC | {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain"}}}
LOOKUP = new("ConfigMap", "lookup", data={"found": "{{ not (empty (lookup `v1` `Secret` .Release.Namespace `password`)) }}"})


def app(release: Release, *arguments: str, files: list[Json] | None = None, path: str = "", fails: bool = False) -> tuple[str, str]:
    """Runs `stanchion app`, and returns its output and its warnings."""
    environment = {"KUBECONFIG": release.cluster.kubeconfig("admin"), "PATH": path or os.environ["PATH"]}
    command = [stanchion(), "app", *arguments, f"--namespace={release.namespace}", *(["--file=-"] if files else [])]
    text = "\n---\n".join(map(json.dumps, files or []))
    result = subprocess.run(command, input=text, env=environment, capture_output=True, text=True, timeout=120, check=False)
    assert (result.returncode != 0) == fails, result.stderr
    return result.stdout, result.stderr


def diff(release: Release, *files: Json, path: str = "") -> Json:
    return dict(json.loads(app(release, "diff", "--output=json", files=[release.manifest(), *files], path=path)[0])[0])


def actions(forecast: Json) -> dict[str, str]:
    return {it["object"]["name"]: it["reason"] or it["action"] for it in forecast["changes"]}


def lines(forecast: Json, name: str) -> set[str]:
    """Returns the changed lines of an object, each after `add` or `remove`."""
    hunks = [hunk for it in forecast["changes"] if it["object"]["name"] == name for hunk in it["diff"]]
    return {f"{it['op']} {it['text'].strip()}" for hunk in hunks for it in hunk["lines"] if it["op"] in ("add", "remove")}


def with_components(release: Release, *components: Json, policies: list[Json] | None = None) -> list[Json]:
    """Returns the files for a version that has other components instead of the chart."""
    return [release.manifest() | {"spec": {"components": list(components), "policies": policies or []}}]


def held(release: Release) -> set[str]:
    return {line.split()[3] for line in app(release, "prune", "app")[0].splitlines() if line.startswith("local")}


def test_previews_name_what_an_upgrade_and_a_rollback_would_do(e: Environment) -> None:
    migration = new("Pod", "migrate", spec=POD["spec"]) | {"metadata": {"name": "migrate", "annotations": {"helm.sh/hook": "pre-upgrade"}}}
    release = Release(e.cluster, "preview", e.allowed.publish("preview", "1.0.0", LOOKUP) | {"version": "1.x"})
    release.properties["values"] = {"objects": [CLAIM, DATABASE, new("Secret", "key"), new("ConfigMap", "old"), migration]}
    assert actions(diff(release)) == dict.fromkeys(["data", "db", "key", "old", "lookup", "settings", "password", "shop-helm-release"], "create")
    assert release.names() == set()
    release.deploy()

    release.properties["values"] = {"objects": [DATABASE | {"spec": SPEC | {"replicas": 1}}, new("ConfigMap", "new"), migration]}
    forecast = diff(release)
    changed = dict.fromkeys(["db", "lookup", "password", "shop-helm-release"], "update") | {"new": "create", "old": "delete"}
    assert actions(forecast) == changed | {"data": "NotRemovedByEdit", "key": "NeededByData", "data-db-1": "delete"}, forecast
    assert forecast["outlook"] == ["release preview/shop would be upgraded with chart preview 1.0.0; the pre-upgrade hook Pod migrate would run"]
    assert not forecast["uncertain"] and release.history() == ["deployed"]
    forecast = diff(release, path="/nonexistent")
    assert forecast["uncertain"] and not forecast["changes"] and "helm program is not on PATH" in forecast["warnings"][0], forecast

    e.allowed.publish("preview", "1.1.0")
    release.deploy(values={"objects": [new("PersistentVolumeClaim", "later", spec=CLAIM["spec"])]})
    eventually(lambda: held(release), {"data", "db", "key"})
    requests = len(e.allowed.requests)
    forecast = json.loads(app(release, "rollback", "app", "--dry-run", "--output=json")[0])
    assert forecast["outlook"] == ["release preview/shop would be rolled back to revision 1 with chart preview 1.0.0"], forecast
    assert (actions(forecast)["later"], actions(forecast)["old"], len(e.allowed.requests)) == ("NotRemovedByEdit", "create", requests)
    app(release, "rollback", "app", "--wait")
    eventually(lambda: held(release), {"later"})


def test_a_preview_neither_sends_nor_shows_a_secret(e: Environment) -> None:
    auth = {"auth": {"secretRef": {"name": "login"}}}
    release = Release(e.cluster, "preview-login", e.allowed.publish("preview-login", "1.0.0") | auth)
    login = new("Secret", f"{release.namespace}/login", stringData={"username": "reader", "password": "word"})
    e.cluster.apply(login)
    assert "pass the Secret with --file" in diff(release)["warnings"][0]
    assert actions(diff(release, login))["settings"] == "create"
    release.deploy()
    e.cluster.apply(new("Secret", f"{release.namespace}/values", stringData={"values.yaml": "color: vermilion"}))
    release.properties["valuesFrom"] = [{"kind": "Secret", "name": "values"}]
    forecast = diff(release)
    assert actions(forecast)["settings"] == "update" and "vermilion" not in json.dumps(forecast)
    release.properties["chart"] = release.properties["chart"] | {"repoURL": f"{e.denied.url}/preview-login"}
    assert diff(release)["uncertain"] and not any("preview-login" in it for it in e.denied.requests)


def test_a_dry_run_renders_the_chart_without_a_cluster(e: Environment) -> None:
    release = Release(e.cluster, "offline", e.allowed.publish("offline", "1.0.0", hook("pre-install")))
    release.properties["valuesFrom"] = [{"kind": "Secret", "name": "values"}]
    files = [release.manifest(), new("Secret", "values", stringData={"values.yaml": "color: red"})]
    objects = {it["metadata"]["name"]: it for it in json.loads(app(release, "dry-run", "--output=json", files=files)[0])["items"]}
    assert objects.keys() == {"settings", "password", "shop-helm-release"}
    assert (objects["settings"]["data"]["color"], objects["password"]["data"]["password"]) == ("red", "***")
    assert 'Secret "values": not found' in app(release, "dry-run", files=files[:1])[1]
    assert "only the workflow renders" in app(release, "dry-run", "--skip-charts", files=files)[1]


def test_the_guard_delays_delete_hooks_until_the_claim_is_approved(e: Environment) -> None:
    release = Release(e.cluster, "delayed", e.allowed.publish("delayed", "1.0.0", CLAIM, hook("pre-delete")))
    release.deploy()
    assert e.cluster.patch("Application", release.key, {"metadata": {"annotations": {"prune.stanchion.dev/confirm": "true"}}}).ok
    assert e.cluster.patch("Application", release.key, {"spec": {"components": []}}).ok
    eventually(release.names, {"data", "password", "sh.helm.release.v1.shop.v1"})
    eventually(lambda: held(release), release.names())
    app(release, "prune", "app", f"--approve={release.get('PersistentVolumeClaim', 'data')['metadata']['uid']}")
    eventually(lambda: release.names() - {"data"}, {"pre-delete"})
    eventually(lambda: held(release), set())


def test_the_guard_holds_the_password_of_a_database_that_the_values_disable(e: Environment) -> None:
    release = Release(e.cluster, "disabled", e.allowed.publish("disabled", "1.0.0"))
    release.deploy(values={"objects": [RETAINING, new("Secret", "key")]})
    key = release.get("Secret", "key")["metadata"]["uid"]
    release.properties["values"] = {"objects": []}
    assert {"db": "delete", "key": "NotRemovedByEdit"}.items() <= actions(diff(release)).items()
    release.deploy()
    eventually(lambda: held(release), {"key"})
    release.deploy(values={"objects": [RETAINING, new("Secret", "key")]})
    eventually(lambda: held(release), set())
    assert release.get("Secret", "key")["metadata"]["uid"] == key


def test_previews_cover_a_take_over_and_changed_values(e: Environment) -> None:
    release = Release(e.cluster, "successor", e.allowed.publish("successor", "1.0.0"))
    e.allowed.publish("predecessor", "1.0.0", CLAIM, new("Secret", "key"), new("ConfigMap", "old"))
    helm(e.cluster, "install", "shop", f"{e.allowed.url}/predecessor-1.0.0.tgz", "--namespace=successor")
    e.cluster.apply(new("ConfigMap", "successor/values", data={"values.yaml": "color: red"}))
    release.properties["valuesFrom"] = [{"kind": "ConfigMap", "name": "values"}]
    forecast = diff(release)
    assert "needs a take-over policy" in forecast["warnings"][0] and not forecast["changes"], forecast
    release.spec["policies"] = [TAKE_OVER]
    forecast = diff(release)
    assert {"data": "NotRemovedByEdit", "key": "NeededByData", "old": "delete"}.items() <= actions(forecast).items() and not forecast["warnings"], forecast
    release.deploy()
    assert not diff(release)["changes"]
    assert actions(diff(release, new("ConfigMap", "values", data={"values.yaml": "color: green"})))["settings"] == "update"


def test_previews_mask_the_earlier_values_of_a_secret(e: Environment) -> None:
    encoded = new("ConfigMap", "encoded", data={"color": "{{ b64enc .Values.color }}", "size": "{{ .Values.size }}"})
    release = Release(e.cluster, "rotated", e.allowed.publish("rotated", "1.0.0", encoded))
    first, second = (new("Secret", "rotated/values", stringData={"values.yaml": f"color: {it}"}) for it in ("vermilion", "turquoise"))
    e.cluster.apply(first)
    release.deploy(valuesFrom=[{"kind": "Secret", "name": "values"}], values={"size": "smallest"})
    release.properties["values"] = {"size": "largest"}
    forecast = diff(release, second)
    assert lines(forecast, "encoded") == {"remove color: '*** (before)'", "add color: '*** (after)'", "remove size: smallest", "add size: largest"}, forecast
    outputs = [json.dumps(forecast)]
    e.cluster.apply(new("Secret", "rotated/later", stringData=second["stringData"]))
    release.deploy(valuesFrom=[{"kind": "Secret", "name": "later"}])
    assert e.cluster.delete("Secret", "rotated/values").ok
    del release.properties["valuesFrom"]
    outputs += ["".join(app(release, "diff", files=files)) for files in ([release.manifest()], with_components(release))]
    outputs.append("".join(app(release, "rollback", "app", "--dry-run")))
    # Healing cannot correct an immutable object, so its drift stays visible.
    assert e.cluster.patch("ConfigMap", "rotated/settings", {"data": {"color": "black"}, "immutable": True}).ok
    outputs += ["".join(app(release, "diff", "app")), "".join(app(release, "status", "app", "--full", "--output=json"))]
    for output in outputs:
        assert "settings" in output, output
        assert not any(it in output or base64.b64encode(it.encode()).decode() in output for it in ("vermilion", "turquoise")), output


def test_the_password_of_a_removed_database_stays_with_its_claims(e: Environment) -> None:
    release = Release(e.cluster, "removed", e.allowed.publish("removed", "1.0.0", RETAINING, hook("pre-delete")))
    release.deploy()
    password, files = release.password(), with_components(release)
    assert "removed/password would be held: claims remain" in app(release, "diff", files=files)[0]
    app(release, "up", "--wait", files=files)
    eventually(lambda: held(release), {"password", "sh.helm.release.v1.shop.v1"})
    eventually(lambda: release.names() & {"settings", "pre-delete"}, set())
    app(release, "rollback", "app", "--wait")
    eventually(lambda: held(release), set())
    assert release.password() == password and e.cluster.send("GET", "/apis/apps/v1/namespaces/removed/statefulsets/db").ok
    app(release, "up", "--wait", files=files)
    eventually(lambda: len(held(release)), 2)
    app(release, "prune", "app", "--approve=all")
    eventually(lambda: {name for name in release.names() if not name.startswith("data-db-")}, {"pre-delete"})


def test_a_release_without_a_password_is_uninstalled_despite_its_claims(e: Environment) -> None:
    farewell = as_hook(pod("farewell", restartPolicy="Never"), "pre-delete")
    release = Release(e.cluster, "open", e.allowed.publish("open", "1.0.0", RETAINING, farewell, templates={}))
    release.deploy()
    output = app(release, "diff", files=with_components(release))[0]
    assert "release open/shop would be uninstalled; the pre-delete hook Pod farewell would run" in output and "would be held" not in output, output


def test_rolling_back_an_adoption_holds_the_data(e: Environment) -> None:
    release = Release(e.cluster, "undone", e.allowed.publish("undone", "1.0.0", CLAIM))
    helm(e.cluster, "install", "shop", f"{e.allowed.url}/undone-1.0.0.tgz", "--namespace=undone")
    claim = new("PersistentVolumeClaim", "undone/plain", spec=CLAIM["spec"])
    e.cluster.apply(claim)
    components = [*release.manifest()["spec"]["components"], {"name": "plain", "type": "k8s-objects", "properties": {"objects": [claim]}}]
    policy = TAKE_OVER | {"properties": {"rules": [{"selector": {"componentNames": ["plain"]}}]}}
    for files in (with_components(release), with_components(release, *components, policies=[policy]), with_components(release, *components)):
        app(release, "up", "--wait", files=files)
    password = release.password()
    forecast = json.loads(app(release, "rollback", "app", "--to=1", "--dry-run", "--output=json")[0])
    assert {"data": "NotRemovedByEdit", "plain": "NotRemovedByEdit", "password": "NeededByData"}.items() <= actions(forecast).items(), forecast
    assert "the rollback removes component shop" in app(release, "rollback", "app", "--to=1", "--wait")[1]
    eventually(lambda: held(release), {"data", "plain", "password", "sh.helm.release.v1.shop.v1", "sh.helm.release.v1.shop.v2"})
    app(release, "rollback", "app", "--to=3", "--wait")
    eventually(lambda: held(release), set())
    assert release.password() == password and all(is_intact(release.get("PersistentVolumeClaim", it)) for it in ("data", "plain"))


def test_previews_cover_an_upgrade_that_fails_halfway(e: Environment) -> None:
    release = Release(e.cluster, "halfway", e.allowed.publish("halfway", "1.0.0"))
    release.deploy(values={"objects": [DATABASE, new("ConfigMap", "keys", data={"old": "a"})]})
    release.properties["values"] = {"objects": [DATABASE | {"spec": SPEC | {"replicas": 3}}]}
    assert not diff(release)["warnings"]
    renamed = DATABASE | {"spec": SPEC | {"volumeClaimTemplates": [CLAIM | {"metadata": {"name": "disk"}}]}}
    release.properties["values"] = {"objects": [renamed, new("ConfigMap", "keys", data={"old": "a", "new": "b"})]}
    assert "Helm would fail to update StatefulSet halfway/db" in diff(release)["warnings"][0]
    release.deploy("restart its workflow")
    forecast = json.loads(app(release, "rollback", "app", "--dry-run", "--output=json")[0])
    assert lines(forecast, "keys") == {"remove new: b"} and not forecast["warnings"], forecast


def test_the_commands_warn_of_skipped_install_hooks(e: Environment) -> None:
    release = Release(e.cluster, "skipped", e.allowed.publish("skipped", "1.0.0", as_hook(INVALID, "post-install")))
    release.deploy("restart its workflow")
    release.properties["values"] = {"color": "red"}
    warning = "does not run its post-install hooks: ConfigMap invalid"
    assert warning in diff(release)["warnings"][0]
    release.deploy()
    # Events are written in the background.
    eventually(lambda: warning in json.dumps(e.cluster.send("GET", "/api/v1/namespaces/skipped/events").body))
    assert warning in app(release, "up", "--wait", files=[release.manifest()])[1]
