"""Failed operations, adoptions and restores, none of which may cost a release its data."""

from cluster import MERGE, Json, eventually, new
from fixture import Environment, Release
from operations import as_hook, run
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


def test_a_restore_without_trackers_does_not_resolve_the_chart_again(e: Environment) -> None:
    release = Release(e.cluster, "saved", e.allowed.publish("saved", "1.0.0") | {"version": "1.x"})
    release.deploy()
    revisions = "/apis/core.oam.dev/v1beta1/namespaces/saved/applicationrevisions"
    backup = [*release.items("Secret"), *e.cluster.send("GET", revisions).body["items"], release.application()]
    release.delete()
    eventually(lambda: e.cluster.send("GET", revisions).body["items"], [])
    e.allowed.publish("saved", "1.1.0")
    for saved in backup:
        saved["metadata"] = {key: saved["metadata"].get(key, {}) for key in ("namespace", "name", "labels", "annotations")}
        # This ends the wait for the trackers.
        saved["metadata"]["annotations"].pop("app.stanchion.dev/records", None)
        assert e.cluster.create({"apiVersion": "v1", "kind": "Secret"} | saved).ok
    release.wait()
    assert (release.history(), release.settings()["version"]) == (["deployed"], "1.0.0")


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
