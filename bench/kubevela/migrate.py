"""Migrate Applications from vela-core to Stanchion and back, under KubeVela's CRDs.

With --record, write the state that vela-core leaves to the fixture of the migration tests instead.
"""

import json
import subprocess
import time
from pathlib import Path

from .harness import OAM, Cluster, Object, arguments, load, path, path_of, start, until

FIXTURE = Path(__file__).resolve().parents[2] / "crates/manager/tests/integration/applications/kubevela"
MANAGED = [("v1", "ConfigMap"), ("v1", "Secret"), ("v1", "ServiceAccount"), ("apps/v1", "Deployment")]
OWN = ["ComponentDefinition", "TraitDefinition", "WorkflowStepDefinition", "DefinitionRevision", "Application"]


def is_settled(cluster: Cluster) -> bool:
    """Marks all Deployments as ready, and returns whether every workflow has finished or is suspended."""
    for item in cluster.items("apps/v1", "Deployment"):
        status = dict.fromkeys(["replicas", "readyReplicas", "updatedReplicas"], item["spec"]["replicas"])
        status["observedGeneration"] = item["metadata"]["generation"]
        if status != item["status"]:
            cluster.send("PATCH", path_of(item) + "/status", {"status": status})
    return all(
        app.get("status", {}).get("observedGeneration") == app["metadata"]["generation"]
        and app["status"].get("status") in ("running", "workflowSuspending")
        for app in cluster.items(OAM, "Application")
    )


def settle(cluster: Cluster) -> None:
    """Waits until the controller has nothing left to do."""
    seen = -1
    while seen != cluster.requests():
        until("the Applications settle", lambda: is_settled(cluster))
        seen = cluster.requests()
        time.sleep(3)


def hand_over(cluster: Cluster) -> None:
    """Marks every Application as unobserved, so that `settle` waits for the next controller."""
    for app in cluster.items(OAM, "Application"):
        cluster.send("PATCH", path_of(app) + "/status", {"status": {"observedGeneration": 0}})


def state(cluster: Cluster, with_versions: bool) -> Object:
    """Returns the content of the managed objects, and the runs of the workflows."""
    found: Object = {}
    for kind in MANAGED:
        for item in cluster.items(*kind, "default"):
            if "app.oam.dev/component" in item["metadata"].get("labels", {}):
                identity = item["metadata"]["resourceVersion" if with_versions else "uid"]
                found[path_of(item)] = [identity, item.get("spec"), item.get("data")]
    for app in cluster.items(OAM, "Application"):
        found[path_of(app)] = [app["status"]["workflow"][key] for key in ("appRevision", "startTime")]
    return found


def compare(what: str, before: Object, after: Object) -> None:
    """Exits if two states differ."""
    changed = sorted(key for key in before | after if before.get(key) != after.get(key))
    if changed:
        raise SystemExit(f"{what} changed {changed}")
    print(f"{what}: {len(before)} objects and workflows unchanged")


def deploy(cluster: Cluster) -> None:
    """Lets vela-core deploy the input, and then lets the TTL of its Job expire."""
    with cluster.controller("kubevela"):
        for item in load(FIXTURE / "input.yaml"):
            item["metadata"]["namespace"] = "default"
            cluster.apply(item)
            if item["kind"] == "Application":
                settle(cluster)
    cluster.send("DELETE", path("batch/v1", "Job", "default", "once") + "?propagationPolicy=Background")


def record(cluster: Cluster) -> None:
    """Writes the fixture, owners first."""
    kinds = [(OAM, kind) for kind in [*OWN, "ApplicationRevision"]] + MANAGED
    items = [item for kind in kinds for item in cluster.items(*kind, "default")] + cluster.items(OAM, "ResourceTracker")
    (FIXTURE / "state.jsonl").write_text("".join(json.dumps(item, separators=(",", ":")) + "\n" for item in items))


def round_trip(cluster: Cluster) -> None:
    """Takes over with Stanchion, changes the Applications, and returns them to vela-core."""

    def run(*words: str) -> None:
        subprocess.run([cluster.args.stanchion, "app", *words, "--kubeconfig", cluster.kubeconfig("admin")], check=True)
        settle(cluster)

    def upgrade(image: str, version: str) -> None:
        for name, annotations in [("plain", {}), ("pinned", {"app.oam.dev/publishVersion": version})]:
            spec = {"components": [{"name": name, "type": "server", "properties": {"image": image}}]}
            patch = {"metadata": {"annotations": annotations}, "spec": spec}
            cluster.send("PATCH", path(OAM, "Application", "default", name), patch)
            expect(name, image)

    def expect(name: str, image: str) -> None:
        target = path("apps/v1", "Deployment", "default", name)
        until(f"{name} runs {image}", lambda: image in json.dumps(cluster.send("GET", target).get("spec")))
        settle(cluster)

    before = state(cluster, with_versions=True)
    hand_over(cluster)
    with cluster.controller("stanchion"):
        settle(cluster)
        compare("Stanchion's takeover", before, state(cluster, with_versions=True))
        run("resume", "approval")
        expect("after", "web:7")
        for name in ("plain", "pinned"):
            run("rollback", name, f"--to={name}-v1")
            expect(name, "web:1")
        upgrade("web:3", "three")
        run("restart", "approval")
    before = state(cluster, with_versions=False)
    hand_over(cluster)
    with cluster.controller("kubevela"):
        settle(cluster)
        compare("KubeVela's takeover", before, state(cluster, with_versions=False))
        run("resume", "approval")
        upgrade("web:4", "four")
        run("delete", "plain", "pinned", "follower", "approval", "--wait")
        until("the Deployments are deleted", lambda: not cluster.items("apps/v1", "Deployment"))


def main() -> None:
    """Runs the migration."""
    parser = arguments(__doc__)
    parser.add_argument("--record", action="store_true")
    args = parser.parse_args()
    with start(args) as cluster:
        deploy(cluster)
        (record if args.record else round_trip)(cluster)


if __name__ == "__main__":
    main()
