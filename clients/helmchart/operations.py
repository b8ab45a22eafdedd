"""A release as one unit: rollbacks, retries, operations that hang, and taking over the releases of others."""

import base64
import gzip
import json
import subprocess

from applications import topology
from cluster import MERGE, Cluster, Json, eventually, new, path, pod, stanchion
from fixture import Environment, Release, helm, hook
from releases import CLAIM, WEB, is_intact
from repository import archive

INVALID = new("ConfigMap", "invalid", data={"not a key": ""})
TAKE_OVER = {"name": "adopt", "type": "take-over", "properties": {"rules": [{"selector": {"componentNames": ["shop"]}}]}}


def as_hook(obj: Json, event: str) -> Json:
    return obj | {"metadata": obj["metadata"] | {"annotations": {"helm.sh/hook": event}}}


def run(release: Release, verb: str, *flags: str) -> str:
    """Runs a command of `stanchion app` for the Application, and returns its output."""
    command = [stanchion(), "app", verb, "app", *flags, f"--namespace={release.namespace}", f"--kubeconfig={release.cluster.kubeconfig('admin')}"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def phase(release: Release) -> str:
    return str(release.application()["status"]["status"])


def step(release: Release) -> Json:
    return dict(release.application()["status"]["workflow"]["steps"][0])


def activity(release: Release) -> str:
    return str(release.application()["status"]["services"][0]["message"])


def test_a_rollback_restores_the_revision_without_the_repository(e: Environment) -> None:
    hooks = hook("pre-upgrade"), hook("pre-rollback"), as_hook(new("ConfigMap", "restore-late/late"), "post-rollback")
    release = Release(e.cluster, "restore", e.allowed.publish("restore", "1.0.0", CLAIM, *hooks) | {"version": "1.x"})
    e.cluster.apply(new("ConfigMap", "restore/values", data={"values.yaml": "color: red"}))
    manifest = release.manifest()
    manifest["metadata"]["labels"] = {"owner": "payments"}
    manifest["spec"]["components"][0]["properties"]["valuesFrom"] = [{"kind": "ConfigMap", "name": "values"}]
    e.cluster.apply(manifest)
    release.wait()
    password, claim = release.password(), release.get("PersistentVolumeClaim", "data")["metadata"]["uid"]
    e.allowed.publish("restore", "1.1.0", *hooks)
    # The first version would deploy a change of its source by itself, so that changes only after the upgrade.
    e.cluster.apply(new("ConfigMap", "restore/later", data={"values.yaml": "color: green"}))
    release.deploy(valuesFrom=[{"kind": "ConfigMap", "name": "later"}])
    e.cluster.apply(new("ConfigMap", "restore/values", data={"values.yaml": "color: green"}))
    assert release.settings() == {"chart": "restore", "version": "1.1.0", "color": "green"}
    del e.allowed.files["/restore-1.0.0.tgz"]
    assert e.cluster.delete("ConfigMap", "restore/pre-upgrade").ok
    # The last hook fails until its namespace exists. A restart repeats the rollback.
    run(release, "rollback")
    release.wait("restore-late")
    eventually(lambda: "app.stanchion.dev/rollback-to" in release.application()["metadata"]["annotations"], False)
    e.cluster.apply(new("Namespace", "restore-late"))
    run(release, "restart")
    release.wait()
    assert (release.settings(), release.password()) == ({"chart": "restore", "version": "1.0.0", "color": "red"}, password), release.helm("history")
    assert release.names() & {"pre-upgrade", "pre-rollback"} == {"pre-rollback"}
    assert release.helm("history")[-1]["description"] == "Rollback to 1"
    assert release.get("PersistentVolumeClaim", "data")["metadata"]["uid"] == claim
    eventually(lambda: any(it["type"] == "DeletionHeld" for it in release.application()["status"]["conditions"]), False)


def test_a_rollback_restores_the_values_with_which_its_target_last_succeeded(e: Environment) -> None:
    # No controller runs the Deployment, so a release that has it never becomes healthy.
    release = Release(e.cluster, "proven", e.allowed.publish("proven", "1.0.0"))
    e.cluster.apply(new("ConfigMap", "proven/values", data={"values.yaml": "color: red"}))
    release.deploy(valuesFrom=[{"kind": "ConfigMap", "name": "values"}])
    eventually(lambda: outcomes(release), ["succeeded"])
    e.cluster.apply(new("ConfigMap", "proven/values", data={"values.yaml": json.dumps({"color": "green", "objects": [WEB]})}))
    run(release, "restart")
    eventually(lambda: release.settings()["color"], "green")
    release.deploy(values={"color": "blue", "objects": []})
    run(release, "rollback", "--to=1", "--wait")
    assert (release.helm("history")[-1]["description"], release.settings()["color"]) == ("Rollback to 1", "red")


def test_a_new_cluster_gets_the_values_that_a_rollback_has_restored(e: Environment) -> None:
    selected = {"name": "far", "type": "topology", "properties": {"clusterLabelSelector": {"joins": "late"}, "allowEmpty": True}}
    release = Release(e.cluster, "joining", e.allowed.publish("joining", "1.0.0"), policies=[topology("joining"), selected])
    sources = [{"kind": "ConfigMap", "name": name} for name in ("first", "second")]
    e.cluster.apply(*(new("ConfigMap", f"joining/{name}", data={"values.yaml": "color: red"}) for name in ("first", "second")))
    release.deploy(valuesFrom=sources[:1])
    eventually(lambda: outcomes(release), ["succeeded"])
    release.deploy(valuesFrom=sources[1:], values={"color": "blue"})
    e.cluster.apply(new("ConfigMap", "joining/first", data={"values.yaml": "color: green"}))
    run(release, "rollback", "--to=1", "--wait")
    eventually(lambda: "app.stanchion.dev/rollback-to" in release.application()["metadata"]["annotations"], False)
    with Cluster() as remote:
        remote.start_server()
        remote.apply(new("Namespace", "joining"))
        for command in (["join", str(remote.directory / "data/admin.kubeconfig"), "--name=late"], ["labels", "add", "late", "joins=late"]):
            subprocess.run([stanchion(), "cluster", *command, f"--kubeconfig={e.cluster.kubeconfig('admin')}"], capture_output=True, timeout=90, check=True)
        eventually(lambda: remote.get("ConfigMap", "joining/settings")["data"]["color"], "red")
        release.wait()
        assert release.settings()["color"] == "red"
        release.delete()
        assert e.cluster.delete("Secret", "vela-system/late").ok


def outcomes(release: Release) -> list[str]:
    return [rollout["outcome"] for rollout in json.loads(run(release, "history", "--full", "--output=json"))["rollouts"]]


def sized(size: str) -> Json:
    return CLAIM | {"spec": CLAIM["spec"] | {"storageClassName": "growing", "resources": {"requests": {"storage": size}}}}


def test_a_return_to_a_version_keeps_a_grown_claim_and_autoscaled_replicas(e: Environment) -> None:
    e.cluster.apply(new("StorageClass", "growing", provisioner="example.com/disk", allowVolumeExpansion=True))
    release = Release(e.cluster, "grown", e.allowed.publish("grown", "1.0.0"))
    first = {"color": "red", "objects": [sized("1Gi"), WEB | {"spec": WEB["spec"] | {"replicas": 1}}]}
    release.deploy(values=first)

    def bind(size: str) -> None:
        status = {"status": {"phase": "Bound", "capacity": {"storage": size}}}
        assert e.cluster.send("PATCH", path(new("PersistentVolumeClaim", "grown/data")) + "/status", status, media=MERGE).ok

    def state() -> tuple[str, str, int]:
        size = release.get("PersistentVolumeClaim", "data")["spec"]["resources"]["requests"]["storage"]
        return release.settings()["color"], size, release.get("Deployment", "web")["spec"]["replicas"]

    bind("1Gi")
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    e.cluster.apply(new("HorizontalPodAutoscaler", "grown/web", spec={"maxReplicas": 9, "scaleTargetRef": target}))
    for size, is_edit in [("2Gi", False), ("3Gi", True)]:
        release.deploy(values={"color": "green", "objects": [sized(size), WEB | {"spec": WEB["spec"] | {"replicas": 2}}]})
        assert state() == ("green", size, 2)
        bind(size)
        assert e.cluster.patch("Deployment", "grown/web", {"spec": {"replicas": 5}}).ok
        preview = json.loads(run(release, "rollback", "--to=1", "--dry-run", "--output=json"))
        assert not {"data", "web"} & {it["object"]["name"] for it in preview["changes"]} and not preview["warnings"], preview
        if is_edit:
            release.write(values=first)
        else:
            run(release, "rollback", "--to=1")
        release.wait()
        assert state() == ("red", size, 5), is_edit


def test_a_failed_installation_is_upgraded_on_request_and_keeps_its_hooks(e: Environment) -> None:
    key = as_hook(new("Secret", "key", stringData={"key": "{{ randAlphaNum 16 }}"}), "pre-install")
    claim = as_hook(CLAIM, "pre-install,pre-upgrade")
    release = Release(e.cluster, "once", e.allowed.publish("once", "1.0.0", key, claim, as_hook(INVALID, "post-install")))
    release.deploy("restart its workflow")
    assert (phase(release), release.history()) == ("workflowFailed", ["failed"])
    before = release.get("Secret", "key")["data"], release.get("PersistentVolumeClaim", "data")["metadata"]["uid"]
    run(release, "restart")
    release.wait()
    live = release.get("PersistentVolumeClaim", "data")
    assert (release.get("Secret", "key")["data"], live["metadata"]["uid"]) == before and is_intact(live)
    assert release.history() == ["superseded", "deployed"]


def test_a_field_of_a_failed_upgrade_is_removed(e: Environment) -> None:
    plain, debug = (new("ConfigMap", "flags", data=data) for data in ({"a": "1"}, {"a": "1", "debug": "on"}))
    release = Release(e.cluster, "leftover", e.allowed.publish("leftover", "1.0.0", plain))
    release.deploy()
    release.deploy("not a key", chart=e.allowed.publish("leftover", "2.0.0", debug, as_hook(INVALID, "post-upgrade")))
    assert e.cluster.patch("ConfigMap", "leftover/flags", {"data": {"foreign": "x"}}).body["data"]["debug"] == "on"
    release.deploy(chart=e.allowed.publish("leftover", "3.0.0", plain))
    flags = release.get("ConfigMap", "flags")
    assert flags["data"] == {"a": "1", "foreign": "x"}, flags


def test_a_rollback_finds_a_revision_whose_record_is_lost(e: Environment) -> None:
    release = Release(e.cluster, "unrecorded", e.allowed.publish("unrecorded", "1.0.0"))
    release.deploy()
    release.deploy(chart=e.allowed.publish("unrecorded", "2.0.0"))
    assert e.cluster.patch("ResourceTracker", "app-unrecorded", {"metadata": {"annotations": {"tracker.stanchion.dev/helm-versions": None}}}).ok
    run(release, "rollback", "--wait")
    assert release.helm("history")[-1]["description"] == "Rollback to 1"


def test_a_hanging_upgrade_shows_and_can_be_rolled_back(e: Environment) -> None:
    # No kubelet runs the Pod.
    release = Release(e.cluster, "hang", e.allowed.publish("hang", "1.0.0", as_hook(pod("migrate", restartPolicy="Never"), "pre-upgrade")))
    eventually(lambda: bool(release.get("ServiceAccount", "default")))
    release.deploy()
    release.write(values={"color": "red"})
    eventually(lambda: (phase(release), activity(release)), ("runningWorkflow", "Unknown: helm upgrade shop waits for its hook Pod migrate"))
    run(release, "rollback", "--wait")
    assert (release.settings()["color"], release.history()[1:]) == ("white", ["failed", "deployed"])
    # Helm accepts further operations on a release that is orphaned during one.
    release.write(values={"color": "blue"})
    eventually(lambda: release.history()[-1], "pending-upgrade")
    run(release, "delete", "--orphan", "--wait")
    assert release.history()[-2:] == ["deployed", "failed"]


def test_an_outage_of_the_repository_counts_as_no_failure(e: Environment) -> None:
    release = Release(e.cluster, "outage", e.allowed.publish("outage", "1.0.0"))
    e.allowed.unavailable.add("/outage-1.0.0.tgz")
    release.write()
    eventually(lambda: (step(release)["phase"], "503" in step(release)["message"]), ("running", True))
    e.allowed.unavailable.clear()
    release.wait()
    assert "failures" not in step(release)


def test_an_object_moves_to_another_release_and_a_pod_runs_once(e: Environment) -> None:
    seed, moved = pod("seed", restartPolicy="Never"), new("ConfigMap", "moved")
    release = Release(e.cluster, "move", e.allowed.publish("move", "1.0.0", seed, moved))
    eventually(lambda: bool(release.get("ServiceAccount", "default")))
    release.deploy()
    assert e.cluster.delete("Pod", "move/seed").ok
    # Healing the ConfigMap shows that the Pod was considered too.
    assert e.cluster.delete("ConfigMap", "move/settings").ok
    eventually(lambda: bool(release.get("ConfigMap", "settings")))
    release.deploy(options={"maxHistory": 5})
    assert not release.get("Pod", "seed") and release.history() == ["deployed"]
    release.properties["chart"] = e.allowed.publish("move", "2.0.0")
    e.allowed.files["/part.tgz"] = archive("part", "1.0.0", moved, templates={})
    second = {"name": "part", "type": "helmchart", "dependsOn": ["shop"], "properties": {"chart": {"source": f"{e.allowed.url}/part.tgz"}}}
    assert e.cluster.patch("Application", release.key, {"spec": {"components": [*release.manifest()["spec"]["components"], second]}}).ok
    release.wait()
    assert release.get("ConfigMap", "moved")["metadata"]["annotations"]["meta.helm.sh/release-name"] == "part"


def test_failing_pods_show_and_an_edited_revision_stays(e: Environment) -> None:
    release = Release(e.cluster, "failing", e.allowed.publish("failing", "1.0.0", WEB))
    release.deploy()
    assert phase(release) == "running"
    stored = json.loads(gzip.decompress(base64.b64decode(base64.b64decode(release.get("Secret", "sh.helm.release.v1.shop.v1")["data"]["release"]))))
    stored["manifest"] += "# edited\n"
    edited = base64.b64encode(base64.b64encode(gzip.compress(json.dumps(stored).encode()))).decode()
    assert e.cluster.patch("Secret", "failing/sh.helm.release.v1.shop.v1", {"data": {"release": edited}}).ok
    web, owner = pod("failing/web"), release.get("Deployment", "web")["metadata"]
    web["metadata"] |= {"labels": {"app": "web"}, "ownerReferences": [{"apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "uid": owner["uid"]}]}
    eventually(lambda: e.cluster.create(web).message, "")
    command = [stanchion(), "app", "up", "--file=-", "--skip-check", "--wait", "--timeout=3", f"--kubeconfig={e.cluster.kubeconfig('admin')}"]
    waited = subprocess.run(command, input=json.dumps(release.manifest()), capture_output=True, text=True, timeout=180, check=False)
    assert waited.returncode == 1 and "Pod failing/web: Pending" in waited.stderr, waited
    container = {"name": "main", "image": "web", "imageID": "", "ready": False, "restartCount": 0, "state": {"waiting": {"reason": "ImagePullBackOff"}}}
    assert e.cluster.send("PATCH", f"{path(web)}/status", {"status": {"containerStatuses": [container]}}, media=MERGE).ok
    eventually(lambda: activity(release), "Deployment failing/web: container main is in ImagePullBackOff")
    assert phase(release) == "unhealthy"
    assert release.get("Secret", "sh.helm.release.v1.shop.v1")["data"]["release"] == edited


def test_adoption_needs_consent_and_can_be_undone(e: Environment) -> None:
    e.allowed.publish("theirs", "1.0.0", WEB)
    release = Release(e.cluster, "consent", e.allowed.publish("ours", "1.0.0"))
    helm(e.cluster, "install", "shop", f"{e.allowed.url}/theirs-1.0.0.tgz", "--namespace=consent")
    release.deploy("take-over policy")
    release.spec["policies"] = [TAKE_OVER]
    release.deploy("not a key", values={"objects": [INVALID]})
    release.delete()
    assert release.names() >= {"web", "password", "settings"} and release.history() == ["deployed", "failed"]
    release.deploy(values={})
    run(release, "delete", "--orphan", "--wait")
    del release.spec["policies"]
    release.deploy()
    release.delete()
    assert release.names() == set()


def test_deletion_ends_a_running_hook_and_its_dependents(e: Environment) -> None:
    job = new("Job", "prepare", spec={"template": {"spec": pod("prepare", restartPolicy="Never")["spec"]}}) | {"apiVersion": "batch/v1"}
    release = Release(e.cluster, "cascade", e.allowed.publish("cascade", "1.0.0", as_hook(job, "pre-install")))
    release.write()
    eventually(lambda: activity(release), "Unknown: helm install shop waits for its hook Job prepare")
    uid = e.cluster.send("GET", "/apis/batch/v1/namespaces/cascade/jobs/prepare").body["metadata"]["uid"]
    dependent = new("ConfigMap", "cascade/dependent")
    dependent["metadata"]["ownerReferences"] = [{"apiVersion": "batch/v1", "kind": "Job", "name": "prepare", "uid": uid}]
    e.cluster.apply(dependent)
    release.delete()
    eventually(release.names, set())


def test_a_failed_atomic_upgrade_restores_a_held_secret(e: Environment) -> None:
    first, second = (new("Secret", "key", stringData={"key": key}) for key in ("first", "second"))
    release = Release(e.cluster, "held", e.allowed.publish("held", "1.0.0"))
    release.deploy(values={"objects": [CLAIM, first]})
    data = release.get("Secret", "key")["data"]
    release.deploy(values={})
    eventually(lambda: any(it["type"] == "DeletionHeld" and "held/key" in it["message"] for it in release.application()["status"]["conditions"]))
    release.deploy("has been rolled back", values={"objects": [second, as_hook(INVALID, "post-upgrade")]}, options={"atomic": True})
    assert release.get("Secret", "key")["data"] == data


def test_an_interrupted_installation_does_not_skip_its_hooks_unnoticed(e: Environment) -> None:
    chart = e.allowed.publish("owed", "1.0.0", as_hook(pod("schema", restartPolicy="Never"), "post-install"))
    with Cluster() as c:
        c.start_server("--manager", *e.flags())
        eventually(lambda: bool(c.get("Application")))
        release = Release(c, "owed", chart | {"repoURL": e.allowed.url.replace("://", "://reader:secret@")})
        eventually(lambda: bool(release.get("ServiceAccount", "default")))
        release.write()
        eventually(lambda: bool(release.get("Pod", "schema")))
        c.stop("server")
        c.start_server("--manager", *e.flags())
        release.wait("post-install hooks had succeeded: Pod schema")
        assert (phase(release), release.history()) == ("workflowFailed", ["failed"])
        run(release, "restart")
        eventually(lambda: phase(release), "running")
        assert release.get("ConfigMap", "shop-helm-release")["data"]["repoURL"] == e.allowed.url
