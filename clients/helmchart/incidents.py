"""Failed operations, adoptions and restores, none of which may cost a release its data."""

from cluster import MERGE, Cluster, Json, eventually, new, pod
from fixture import Environment, Release, annotated
from operations import INVALID, as_hook, run
from previews import DATABASE, SPEC
from releases import CLAIM

FAILING_HOOK = new("ConfigMap", "no-such-namespace/late")


def database(replicas: int) -> Json:
    """Returns a StatefulSet that deletes its claims. Helm waits only until its generation is observed."""
    return DATABASE | {"spec": SPEC | {"replicas": replicas, "updateStrategy": {"type": "OnDelete"}}}


def test_a_rollback_replaces_a_revert_that_cannot_be_deployed(e: Environment) -> None:
    first = e.allowed.publish("reverted", "1.0.0", as_hook(FAILING_HOOK, "pre-upgrade"))
    release = Release(e.cluster, "reverted", first)
    release.deploy()
    release.deploy(chart=e.allowed.publish("reverted", "2.0.0"))
    release.deploy("no-such-namespace", chart=first)
    run(release, "rollback", "--to=1", "--wait")
    assert release.settings()["version"] == "1.0.0"


def test_an_atomic_upgrade_scales_claims_away_only_after_its_success(e: Environment) -> None:
    release = Release(e.cluster, "shrinking", e.allowed.publish("shrinking", "1.0.0", database(2)))
    release.deploy()
    live = "/apis/apps/v1/namespaces/shrinking/statefulsets/db"
    assert e.cluster.send("PATCH", f"{live}/status", {"status": {"observedGeneration": 1}}, media=MERGE).ok
    failing = e.allowed.publish("shrinking", "2.0.0", database(1), as_hook(FAILING_HOOK, "post-upgrade"))
    release.deploy("no-such-namespace", chart=failing, options={"atomic": True})
    assert e.cluster.send("GET", live).body["metadata"]["generation"] == 1
    release.deploy(chart=e.allowed.publish("shrinking", "3.0.0", database(1)))
    eventually(lambda: e.cluster.send("GET", live).body["spec"]["replicas"], 1)


def test_a_failed_atomic_installation_leaves_the_claims_that_it_found(e: Environment) -> None:
    # Helm creates a Job after a StatefulSet, and this one is invalid.
    chart = e.allowed.publish("found", "1.0.0", database(1), new("Job", "empty", apiVersion="batch/v1"))
    for namespace, has_claim in [("found", True), ("fresh", False)]:
        release = Release(e.cluster, namespace, chart)
        if has_claim:
            e.cluster.apply(new("PersistentVolumeClaim", f"{namespace}/data-db-0", spec=CLAIM["spec"]))
        release.deploy("uninstalled", options={"atomic": True})
        assert e.cluster.send("GET", f"/apis/apps/v1/namespaces/{namespace}/statefulsets/db").ok == has_claim


def test_an_adopted_claim_leaves_its_apply_set(e: Environment) -> None:
    release = Release(e.cluster, "applied", e.allowed.publish("applied", "1.0.0", CLAIM))
    claim = new("PersistentVolumeClaim", "applied/data", spec=CLAIM["spec"])
    claim["metadata"]["labels"] = {"app.kubernetes.io/managed-by": "Helm", "applyset.kubernetes.io/part-of": "set"}
    claim["metadata"]["annotations"] = {"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": "applied"}
    e.cluster.apply(claim)
    release.deploy()
    assert "applyset.kubernetes.io/part-of" not in release.get("PersistentVolumeClaim", "data")["metadata"]["labels"]


def restore_application(e: Environment, release: Release, secrets: list[Json]) -> None:
    """Deletes an Application, and restores it with its revisions and some Secrets."""
    application = release.application()
    revisions = f"/apis/core.oam.dev/v1beta1/namespaces/{application['metadata']['namespace']}/applicationrevisions"
    backup = [*secrets, *e.cluster.send("GET", revisions).body["items"], application]
    release.delete()
    eventually(lambda: e.cluster.send("GET", revisions).body["items"], [])
    for saved in backup:
        saved["metadata"] = {key: saved["metadata"].get(key, {}) for key in ("namespace", "name", "labels", "annotations")}
        # This ends the wait for the trackers.
        saved["metadata"]["annotations"].pop("app.stanchion.dev/records", None)
        assert e.cluster.create({"apiVersion": "v1", "kind": "Secret"} | saved).ok


def test_a_restore_without_the_release_generates_no_password_beside_claims(e: Environment) -> None:
    release = Release(e.cluster, "lost", e.allowed.publish("lost", "1.0.0"))
    release.deploy()
    claim = new("PersistentVolumeClaim", "data", spec={"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})
    claim["metadata"]["namespace"] = "lost"
    assert e.cluster.create(claim).ok
    restore_application(e, release, [])
    release.wait("was restored without its Secrets")
    assert release.items("Secret") == []
    run(release, "restart")
    eventually(release.history, ["deployed"])


def test_a_restore_without_trackers_does_not_resolve_the_chart_again(e: Environment) -> None:
    release = Release(e.cluster, "saved", e.allowed.publish("saved", "1.0.0") | {"version": "1.x"})
    release.deploy()
    e.allowed.publish("saved", "1.1.0")
    restore_application(e, release, release.items("Secret"))
    release.wait()
    assert (release.history(), release.settings()["version"]) == (["deployed"], "1.0.0")


def test_a_restore_does_not_repeat_a_failed_upgrade(e: Environment) -> None:
    release = Release(e.cluster, "unfinished", e.allowed.publish("unfinished", "1.0.0"))
    release.deploy()
    release.deploy("not a key", chart=e.allowed.publish("unfinished", "2.0.0", as_hook(INVALID, "post-upgrade")))
    restore_application(e, release, release.items("Secret"))
    release.wait("an operation that did not succeed")
    assert release.history() == ["deployed", "failed"]
    run(release, "restart")
    eventually(release.history, ["deployed", "failed", "failed"])


def test_no_chart_replaces_a_password_that_was_restored_with_a_volume(e: Environment) -> None:
    generated = as_hook(new("Secret", "hooked", data={"password": "bmV3"}), "pre-install")
    for name, hooks in [("password", []), ("hooked", [generated])]:
        namespace = f"retained-{name}"
        release = Release(e.cluster, namespace, e.allowed.publish(namespace, "1.0.0", *hooks))
        secret = new("Secret", f"{namespace}/{name}", data={"password": "b2xk"})
        origin = {"helm.sh/hook": "pre-install"} if hooks else {"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": namespace}
        secret["metadata"]["labels"] = {"app.kubernetes.io/managed-by": "Helm"}
        secret["metadata"]["annotations"] = origin | {"retention.stanchion.dev/restored": "true"}
        e.cluster.apply(secret)
        release.deploy("which was restored with a volume")
        assert release.get("Secret", name)["data"] == secret["data"]


def with_pod(**fields: object) -> Json:
    """Returns a StatefulSet that retains its claims, with some fields in the spec of its Pods."""
    template = SPEC["template"] | {"spec": SPEC["template"]["spec"] | fields}
    return DATABASE | {"spec": SPEC | {"template": template, "persistentVolumeClaimRetentionPolicy": {}}}


def test_a_rollback_removes_a_service_account_and_one_of_two_protocols(e: Environment) -> None:
    def service(*protocols: str) -> Json:
        return new("Service", "dns", spec={"ports": [{"name": it.lower(), "port": 53, "protocol": it} for it in protocols]})

    def state() -> tuple[list[str], str | None]:
        pod = e.cluster.send("GET", "/apis/apps/v1/namespaces/ports/statefulsets/db").body["spec"]["template"]["spec"]
        return [port["protocol"] for port in release.get("Service", "dns")["spec"]["ports"]], pod.get("serviceAccountName")

    release = Release(e.cluster, "ports", e.allowed.publish("ports", "1.0.0", service("TCP"), with_pod()))
    release.deploy()
    release.deploy(chart=e.allowed.publish("ports", "2.0.0", service("TCP", "UDP"), with_pod(serviceAccountName="db")))
    assert state() == (["TCP", "UDP"], "db")
    run(release, "rollback", "--wait")
    assert state() == (["TCP"], None)


def test_a_failed_atomic_installation_leaves_the_password_of_its_claims(e: Environment) -> None:
    workload = with_pod(volumes=[{"name": "password", "secret": {"secretName": "password"}}])
    chart = e.allowed.publish("spared-password", "1.0.0", workload, new("Secret", "unused"), new("Job", "empty", apiVersion="batch/v1"))
    release = Release(e.cluster, "spared-password", chart)
    release.deploy("uninstalled", options={"atomic": True})
    assert [secret["metadata"]["name"] for secret in release.items("Secret")] == ["password"]


def test_a_failed_atomic_installation_leaves_the_password_of_a_kept_claim(e: Environment) -> None:
    check_password_stays(e, "marked-claim", {"prune.stanchion.dev/keep": "true"})
    check_password_stays(e, "helm-kept-claim", {"helm.sh/resource-policy": "keep"})


def check_password_stays(e: Environment, name: str, annotations: dict[str, str]) -> None:
    claim = new("PersistentVolumeClaim", "data", spec={"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})
    claim["metadata"]["annotations"] = annotations
    volumes = [{"name": "password", "secret": {"secretName": "password"}}, {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    pods = {"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [{"name": "db", "image": "db"}], "volumes": volumes}}
    workload = new("Deployment", "db", apiVersion="apps/v1", spec={"replicas": 0, "selector": {"matchLabels": {"app": "db"}}, "template": pods})
    chart = e.allowed.publish(name, "1.0.0", claim, workload, new("Secret", "password"), new("Job", "empty", apiVersion="batch/v1"))
    release = Release(e.cluster, name, chart)
    release.deploy("uninstalled", options={"atomic": True})
    assert [secret["metadata"]["name"] for secret in release.items("Secret")] == ["password"]


def test_a_secret_keeps_its_mark_in_a_forced_upgrade_and_stays_when_it_becomes_a_hook(e: Environment) -> None:
    key = new("Secret", "key", data={"key": "b2xk"})
    release = Release(e.cluster, "forced", e.allowed.publish("forced", "1.0.0", key))
    release.deploy()
    mark = {"metadata": {"annotations": {"prune.stanchion.dev/keep": "true"}}}
    uid = e.cluster.send("PATCH", "/api/v1/namespaces/forced/secrets/key", mark, media=MERGE).body["metadata"]["uid"]
    for version, secret in [("2.0.0", key), ("3.0.0", as_hook(key, "pre-upgrade"))]:
        release.deploy(chart=e.allowed.publish("forced", version, secret), options={"force": True})
        metadata = release.get("Secret", "key")["metadata"]
        assert (metadata["uid"], metadata["annotations"]["prune.stanchion.dev/keep"]) == (uid, "true")


def test_a_rollback_keeps_the_key_of_a_dropped_database_and_takes_a_kept_object_back(e: Environment) -> None:
    kept = annotated("kept", {"helm.sh/resource-policy": "keep"})
    release = Release(e.cluster, "keys", e.allowed.publish("keys", "1.0.0", kept, new("Secret", "keys", data={"web": "YQ=="})))
    release.deploy()
    variable = {"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "keys", "key": "db"}}}
    workload = with_pod(containers=[{"name": "db", "image": "db", "env": [variable]}])
    release.deploy(chart=e.allowed.publish("keys", "2.0.0", workload, new("Secret", "keys", data=dict.fromkeys(["web", "db", "debug"], "YQ=="))))
    eventually(lambda: "app.oam.dev/name" in release.get("ConfigMap", "kept")["metadata"]["labels"], False)
    run(release, "rollback", "--wait")
    assert sorted(release.get("Secret", "keys")["data"]) == ["db", "web"]


def test_with_the_new_semantics_no_installation_replaces_the_password_of_an_earlier_claim(e: Environment) -> None:
    workload = with_pod(volumes=[{"name": "key", "secret": {"secretName": "key"}}])
    with Cluster() as cluster:
        cluster.start_server("--manager", "--semantics=0.5", *e.flags())
        eventually(lambda: bool(cluster.get("Application")))
        for namespace, expected, value in [("earlier", "was kept for its data", "b2xk"), ("unused", "to become healthy", "bmV3")]:
            hook = as_hook(new("Secret", "key", data={"key": "bmV3"}), "pre-install")
            release = Release(cluster, namespace, e.allowed.publish(namespace, "1.0.0", workload, hook))
            cluster.apply(as_hook(new("Secret", f"{namespace}/key", data={"key": "b2xk"}), "pre-install"))
            if namespace == "earlier":
                cluster.apply(new("PersistentVolumeClaim", "earlier/data-db-0", spec=CLAIM["spec"]))
            release.deploy(expected)
            if namespace == "earlier":
                release.deploy(expected, values={"attempt": 2})
            assert release.get("Secret", "key")["data"] == {"key": value}


def test_a_removed_release_stays_for_the_period_of_automatic_rollbacks(e: Environment) -> None:
    release = Release(e.cluster, "period", e.allowed.publish("period", "1.0.0"))
    release.deploy()
    terms = {"app.stanchion.dev/auto-rollback": "1m", "app.stanchion.dev/auto-rollback-period": "1h"}
    assert e.cluster.patch("Application", release.key, {"metadata": {"annotations": terms}, "spec": {"components": []}}).ok
    release.wait()
    assert release.history() == ["deployed"]


def test_a_rollback_stops_a_delete_hook_and_saves_the_claim(e: Environment) -> None:
    job = new("Job", "wipe", apiVersion="batch/v1", spec={"template": {"spec": pod("wipe", restartPolicy="Never")["spec"]}})
    release = Release(e.cluster, "regretted", e.allowed.publish("regretted", "1.0.0", CLAIM, as_hook(job, "pre-delete")))
    release.deploy()
    claim, password = release.get("PersistentVolumeClaim", "data")["metadata"]["uid"], release.password()
    assert e.cluster.patch("Application", release.key, {"spec": {"components": []}}).ok
    path = "/apis/batch/v1/namespaces/regretted/jobs/wipe"
    eventually(lambda: e.cluster.send("GET", path).ok)
    assert "delete hooks of release shop" in str(release.application()["status"]["conditions"])
    run(release, "rollback", "--wait")
    assert not e.cluster.send("GET", path).ok
    assert (release.get("PersistentVolumeClaim", "data")["metadata"]["uid"], release.password()) == (claim, password)


def test_a_job_of_a_chart_runs_again_unless_it_has_succeeded(e: Environment) -> None:
    spec = {"ttlSecondsAfterFinished": 0, "template": {"spec": pod("migrate", restartPolicy="Never")["spec"]}}
    release = Release(e.cluster, "due", e.allowed.publish("due", "1.0.0", new("Job", "migrate", apiVersion="batch/v1", spec=spec)))
    manifest = release.manifest()
    manifest["metadata"]["annotations"] = {"app.stanchion.dev/auto-rollback": "1h"}
    assert e.cluster.create(manifest).ok
    path = "/apis/batch/v1/namespaces/due/jobs/migrate"
    eventually(lambda: e.cluster.send("GET", path).ok)
    first = e.cluster.send("GET", path).body["metadata"]
    assert first["finalizers"] and e.cluster.send("DELETE", f"{path}?propagationPolicy=Background").ok
    eventually(lambda: e.cluster.send("GET", path).body["metadata"].get("uid", first["uid"]) != first["uid"])


def test_a_failed_run_of_a_chart_is_repeated_by_an_unrelated_edit(e: Environment) -> None:
    release = Release(e.cluster, "owed", e.allowed.publish("owed", "1.0.0", new("Pod", "migrate", spec=pod("migrate", restartPolicy="Never")["spec"])))
    e.cluster.apply(new("ServiceAccount", "owed/default"))
    release.deploy()
    path = "/api/v1/namespaces/owed/pods/migrate"
    assert e.cluster.send("PATCH", f"{path}/status", {"status": {"phase": "Failed"}}, media=MERGE).ok
    eventually(lambda: "ObjectFailed" in str(release.application()["status"]))
    assert e.cluster.send("DELETE", path).ok
    manifest = release.manifest()
    manifest["spec"]["components"] += ({"name": "notes", "type": "k8s-objects", "properties": {"objects": [new("ConfigMap", "notes")]}},)
    assert e.cluster.patch("Application", release.key, manifest).ok
    eventually(lambda: e.cluster.send("GET", path).ok)
    assert release.history() == ["deployed"]


def test_a_deleted_namespace_of_a_tenant_is_left_to_its_owner(e: Environment) -> None:
    c = e.cluster
    c.tenant("lodger")
    release = Release(c, "landlord", e.allowed.publish("landlord", "1.0.0"))
    release.deploy(release={"namespace": "lodger-1"})
    assert c.delete("Namespace", "lodger-1", "lodger").ok
    eventually(lambda: any('"lodger-1" not found' in it.get("message", "") for it in release.application()["status"]["conditions"]))
    release.write(chart=e.allowed.publish("landlord", "2.0.0"))
    eventually(lambda: "it was a tenant's" in release.application()["status"]["workflow"]["steps"][0].get("message", ""))
    c.namespace("lodger-1", "lodger")
    release.wait()
