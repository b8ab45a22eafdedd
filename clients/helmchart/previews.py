"""The previews of releases, and what the guard holds for their data."""

import json
import os
import subprocess

from cluster import Json, eventually, new, stanchion
from fixture import Environment, Release, helm, hook
from operations import TAKE_OVER
from releases import CLAIM, POD

SPEC = {
    "replicas": 2,
    "selector": {"matchLabels": {"app": "web"}},
    "template": POD,
    "volumeClaimTemplates": [CLAIM],
    "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete", "whenScaled": "Delete"},
}
DATABASE = new("StatefulSet", "db", apiVersion="apps/v1", spec=SPEC)
LOOKUP = new("ConfigMap", "lookup", data={"found": "{{ not (empty (lookup `v1` `Secret` .Release.Namespace `password`)) }}"})


def app(release: Release, *arguments: str, files: list[Json] | None = None, path: str = "") -> tuple[str, str]:
    """Runs `stanchion app`, and returns its output and its warnings."""
    environment = {"KUBECONFIG": release.cluster.kubeconfig("admin"), "PATH": path or os.environ["PATH"]}
    command = [stanchion(), "app", *arguments, f"--namespace={release.namespace}", *(["--file=-"] if files else [])]
    text = "\n---\n".join(map(json.dumps, files or []))
    result = subprocess.run(command, input=text, env=environment, capture_output=True, text=True, timeout=120, check=False)
    assert result.returncode == 0, result.stderr
    return result.stdout, result.stderr


def diff(release: Release, *files: Json, path: str = "") -> Json:
    return dict(json.loads(app(release, "diff", "--output=json", files=[release.manifest(), *files], path=path)[0])[0])


def actions(forecast: Json) -> dict[str, str]:
    return {it["object"]["name"]: it["reason"] or it["action"] for it in forecast["changes"]}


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
    database = DATABASE | {"spec": SPEC | {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain"}}}
    release = Release(e.cluster, "disabled", e.allowed.publish("disabled", "1.0.0"))
    release.deploy(values={"objects": [database, new("Secret", "key")]})
    key = release.get("Secret", "key")["metadata"]["uid"]
    release.properties["values"] = {"objects": []}
    assert {"db": "delete", "key": "NotRemovedByEdit"}.items() <= actions(diff(release)).items()
    release.deploy()
    eventually(lambda: held(release), {"key"})
    release.deploy(values={"objects": [database, new("Secret", "key")]})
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
