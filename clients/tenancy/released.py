"""The data of each release, restored from a backup in seeded orders, has the same permissions and values as in place, except that temporary access has ended."""

import os
import pathlib
import random
import re
import subprocess
import tarfile
from typing import Any

from cluster import Cluster, Json, eventually, stanchion
from restores import restore

RELEASES = sorted((pathlib.Path(__file__).resolve().parents[2] / "compat/releases").iterdir())
ORDERS = 2
FLAGS = ("--workloads=simulated", "--workflow-egress-allow=none")
# Nothing else can be created without these.
FIRST = ("CustomResourceDefinition", "Namespace", "PersistentVolume")
# The server creates the first of these kinds again, and the guide leaves out the others.
UNSAVED = """Event Lease Node CSINode Pod ReplicaSet ControllerRevision Endpoints EndpointSlice IPAddress ServiceCIDR APIService ComponentStatus
    FlowSchema PriorityLevelConfiguration ResourcePermit""".split()
# Each cluster writes its own ConfigMaps of these names.
OF_CLUSTER = ("kube-root-ca.crt", "extension-apiserver-authentication", "kube-apiserver-legacy-service-account-token-tracking")
PARENTS = ("Tenant", "TenantResource", "GlobalTenantResource", "Application")
Saved = tuple[str, Json]


def everything(c: Cluster) -> list[Saved]:
    """Returns each object with the path of its collection."""
    found = []
    for root in ["/api/v1", *(f"/apis/{group['preferredVersion']['groupVersion']}" for group in c.send("GET", "/apis").body["groups"])]:
        for resource in c.send("GET", root).body["resources"]:
            if {"list", "create"} <= set(resource["verbs"]) and resource["kind"] not in UNSAVED:
                listed = c.send("GET", f"{root}/{resource['name']}").body
                for obj in listed["items"]:
                    scope = f"/namespaces/{obj['metadata']['namespace']}" if resource["namespaced"] else ""
                    found.append((f"{root}{scope}/{resource['name']}", obj | {"apiVersion": listed["apiVersion"], "kind": resource["kind"]}))
    return found


def key(obj: Json) -> str:
    return f"{obj['kind']}/{obj['metadata'].get('namespace', '')}/{obj['metadata']['name']}"


def is_reconciled(obj: Json) -> bool:
    status = obj.get("status", {})
    if obj["kind"] == "Application":
        # A step has a message while it waits for a chart's repository or for a member cluster.
        is_waiting = any(step.get("message") for step in status.get("workflow", {}).get("steps", []))
        return is_waiting or status.get("status", "starting") not in ("starting", "rendering", "runningWorkflow")
    reasons = {it.get("reason") for it in status.get("conditions", [])}
    return "Cordoned" in reasons or (bool(reasons) and "Reconciling" not in reasons)


def is_temporary_access(obj: Json) -> bool:
    return obj["kind"].endswith("RoleBinding") and obj["metadata"].get("labels", {}).get("projectcapsule.dev/created-by") == "resource-permit"


def state(saved: list[Saved]) -> dict[str, Any]:
    """Returns what each subject may do, all values and claims, the workflows that await an approval, and the parents that have not been reconciled."""
    objects = {key(obj): obj for _, obj in saved}
    result: dict[str, Any] = {name: "pending" for name, obj in objects.items() if obj["kind"] in PARENTS and not is_reconciled(obj)}
    for name, obj in objects.items():
        if obj["kind"].endswith("RoleBinding"):
            namespace, role = obj["metadata"].get("namespace", ""), obj["roleRef"]
            rules = objects.get(f"{role['kind']}/{namespace * (role['kind'] == 'Role')}/{role['name']}", {}).get("rules")
            for subject in obj.get("subjects", []):
                result[f"{subject['kind']} {subject.get('namespace', '')}/{subject['name']} as {role['name']} in {namespace}"] = sorted(map(str, rules or []))
        elif obj["kind"] == "Application" and obj.get("status", {}).get("status") == "workflowSuspending":
            result[name] = "suspended"
        elif obj["kind"] == "ConfigMap" and obj["metadata"]["name"].startswith("workflow-"):
            # A restored workflow runs again, and seals its outputs with a new nonce.
            owners = [owner["name"] for owner in obj["metadata"].get("ownerReferences", [])]
            result[name] = (owners, re.sub(r'sealed:v1:[^"]+', "sealed", obj["data"]["vars"]))
        elif obj["kind"] in ("Secret", "ConfigMap", "PersistentVolumeClaim") and obj["metadata"]["name"] not in OF_CLUSTER:
            result[name] = obj.get("data")
    return result


def differences(c: Cluster, expected: dict[str, Any]) -> dict[str, Any]:
    actual = state(everything(c))
    return {name: (expected.get(name, "absent"), actual.get(name, "absent")) for name in expected | actual if expected.get(name, "absent") != actual.get(name, "absent")}


def check(release: pathlib.Path) -> None:
    flags = [f"--encryption-provider-config={keys}" for keys in release.glob("encryption.yaml")]
    versions = [f"--kubernetes-version={file.read_text().strip()}" for file in release.glob("kubernetes-version")]
    with Cluster() as c, tarfile.open(release / "fixture.tar.gz") as fixture:
        export = fixture.extractfile("export.jsonl")
        assert export
        (c.directory / "export.jsonl").write_bytes(export.read())
        subprocess.run([stanchion(), "import", *flags, "--data-dir=data", "export.jsonl"], cwd=c.directory, check=True, capture_output=True)
        backup = everything(c.start_server(*flags, *versions))
        c.stop("server")
        c.start_server("--manager", *FLAGS, *flags, *versions)
        eventually(lambda: [name for name, value in state(everything(c)).items() if value == "pending"], [])
        expected = state([saved for saved in everything(c) if not is_temporary_access(saved[1])])
    for seed in range(base := int(os.environ.get("STANCHION_SEED", "0")), base + ORDERS):
        order = random.Random(seed).sample(backup, len(backup))
        with Cluster() as c:
            c.start_server(*versions)
            for collection, obj in sorted(order, key=lambda saved: saved[1]["kind"] not in FIRST):
                restore(c, collection, obj)
            c.stop("server")
            c.start_server("--manager", *FLAGS, *versions)
            eventually(lambda: differences(c, expected), {})


def test_a_backup_of_each_release_is_restored(_: Cluster) -> None:
    assert RELEASES
    for release in RELEASES:
        check(release)
