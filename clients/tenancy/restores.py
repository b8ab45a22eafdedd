"""A backup that is restored in any order has the same data and permissions, except that temporary access has ended."""

import os
import random
from typing import Any

from applications import application, deploy, is_confined, objects, outcome
from cluster import MERGE, TENANT, Cluster, Json, binding, eventually, new, path, replication, user
from trust import label, outside, volume, with_parents

ORDERS = 2
PASSWORD = "{apiVersion: v1, kind: Secret, metadata: {name: password}, stringData: {value: {{ randAlphaNum 20 | quote }} }}"
# A backup tool creates these first, because nothing else can exist without them.
FIRST = ["Namespace", "PersistentVolume"]
OTHERS = """Tenant ClusterRole RoleBinding ConfigMap Secret PersistentVolumeClaim GlobalTenantResource ResourcePermitTemplate ResourcePermit
    ApplicationRevision ResourceTracker""".split()
JOB = {
    "apiVersion": "batch/v1",
    "kind": "Job",
    "metadata": {"name": "migrate"},
    "spec": {"ttlSecondsAfterFinished": 0, "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "a", "image": "a"}]}}},
}
SHOP = application("solar-1/shop", objects(volume("shop-data"), JOB))
REQUESTS = [(actor, "get", "secrets", f"solar-{i}") for actor in ("solar", "guest", "system:stanchion:tenant:solar") for i in (1, 2)]


def start(c: Cluster, semantics: str) -> None:
    c.start_server("--in-memory", "--manager", f"--semantics={semantics}", "--workloads=simulated", "--simulated-pod-run=10ms")
    eventually(lambda: c.can("nobody", "create", "namespaces") and bool(c.get("ClusterRole", "stanchion-application-editor")))


def populate(c: Cluster) -> None:
    with_parents(c, "solar", 2)
    label(c, "solar-2", {TENANT: None})
    c.reconcile(replication("data", "solar", {"rawItems": [volume("data")]}, {"generators": [{"template": PASSWORD}], "policy": {"condition": "object == null"}}))
    deploy(c, SHOP, "solar")
    c.apply(binding("solar-1/granter", "cluster-admin", user("system:serviceaccount:solar-1:granter")), new("ServiceAccount", "solar-1/granter"))
    resources = [{"targets": [binding("solar-1/guest", "admin", user("guest"))]}]
    template = {"impersonation": {"name": "granter"}, "approvals": {"auto": True}, "defaultDuration": "1h", "resources": resources}
    c.reconcile(new("ResourcePermitTemplate", "solar-1/access", spec=template))
    permit = new("ResourcePermit", "solar-1/access", spec={"template": {"kind": "ResourcePermitTemplate", "name": "access"}})
    eventually(lambda: c.create(permit, "solar").message, "")
    eventually(lambda: c.can("guest", "get", "secrets", "solar-1") and not jobs(c))
    # Without --semantics 0.5, Ready does not wait for the Job, and only a version that has succeeded keeps it from running again.
    eventually(lambda: has_succeeded(c))


def has_succeeded(c: Cluster) -> bool:
    annotations = c.get("ApplicationRevision", "solar-1/shop-v1")["metadata"].get("annotations", {})
    return '"outcome":"succeeded"' in annotations.get("app.stanchion.dev/rollouts", "")


def jobs(c: Cluster) -> list[Json]:
    return list(c.send("GET", "/apis/batch/v1/namespaces/solar-1/jobs").body["items"])


def back_up(c: Cluster, kind: str) -> list[Json]:
    """Returns the objects of a kind that concern the tenant."""
    saved = []
    for obj in c.get(kind)["items"]:
        metadata = obj["metadata"]
        if kind == "PersistentVolume" or "solar" in metadata.get("namespace", metadata["name"]) or metadata["name"] in ("data", "parents"):
            saved.append(obj | new(kind, "") | {"metadata": metadata})
    return saved


def restore(c: Cluster, collection: str, saved: Json) -> None:
    """Creates an object as Velero does, unless it exists: without UID, owners and status, and with its field managers in a second request."""
    kept = ("name", "namespace", "labels", "annotations", "finalizers")
    obj = {field: value for field, value in saved.items() if field != "status"}
    obj["metadata"] = {field: value for field, value in saved["metadata"].items() if field in kept}
    obj["metadata"].get("annotations", {}).pop("pv.kubernetes.io/bind-completed", None)
    if obj["kind"] == "PersistentVolume":
        obj["spec"].get("claimRef", {}).pop("uid", None)
    if obj["kind"] == "Service" and obj["spec"].get("clusterIP") != "None":
        obj["spec"] = {field: value for field, value in obj["spec"].items() if not field.startswith("clusterIP")}
    response = c.send("POST", collection, obj)
    # A permit whose template is still missing is rejected, which ends its access as well.
    assert response.ok or response.code == 409 or obj["kind"] == "ResourcePermit", (obj["metadata"], response)
    if response.ok and "managedFields" in saved["metadata"]:
        patch = {"metadata": {"managedFields": saved["metadata"]["managedFields"]}}
        response = c.send("PATCH", f"{collection}/{obj['metadata']['name']}", patch, media=MERGE)
        # The manager may already have removed the access of a permit.
        assert response.ok or response.code == 404, (obj["metadata"], response)


def state(c: Cluster) -> dict[str, Any]:
    return {
        "password": c.get("Secret", "solar-1/password")["data"],
        "claims": sorted(it["metadata"]["name"] for it in c.get("PersistentVolumeClaim", "solar-1/")["items"]),
        "allowed": [request for request in REQUESTS if c.can(*request)],
        "confined": is_confined(c, "solar-1/shop"),
        "outcome": outcome(c, SHOP),
    }


def check_restores(semantics: str) -> None:
    with Cluster() as c:
        start(c, semantics)
        populate(c)
        expected = state(c)
        expected["allowed"] = [request for request in expected["allowed"] if request[0] != "guest"]
        first, others = ([obj for kind in kinds for obj in back_up(c, kind)] for kinds in (FIRST, [*OTHERS, "Application"]))
    for seed in range(base := int(os.environ.get("STANCHION_SEED", "0")), base + ORDERS):
        order = random.Random(seed).sample(others, len(others))
        with Cluster() as c:
            start(c, semantics)
            for obj in first + order:
                restore(c, path(obj, collection=True), obj)
            eventually(lambda: state(c), expected)
            events = c.send("GET", "/api/v1/namespaces/solar-1/events").body["items"]
            assert not jobs(c) and not [it for it in events if it["involvedObject"]["kind"] == "Job"], f"seed {seed}: the Job ran again"
            c.apply(binding("solar-2/leftover", "cluster-admin", user("solar")))
            eventually(lambda: c.can("solar", "get", "secrets", "solar-2"))
            deploy(c, application("solar-2/escape", outside("escape")), "solar", "knows no tenant")
            assert c.send("DELETE", path(SHOP), actor="solar").ok
            eventually(lambda: c.get("Application", "solar-1/shop") or c.get("PersistentVolumeClaim", "solar-1/shop-data"), {})


def test_a_restored_application_keeps_its_author(_: Cluster) -> None:
    with Cluster() as c:
        c.start_server("--in-memory", "--manager", "--authenticate-applications")
        eventually(lambda: bool(c.get("ClusterRole", "stanchion-application-editor")))
        c.apply(binding("default/eve", "stanchion-application-editor", user("eve")))
        eventually(lambda: c.send("GET", path(new("Application", "default/")), actor="eve").ok)
        for name, actor, expected in (("restored", "", "bob"), ("forged", "eve", "eve")):
            app = application(f"default/{name}", objects(volume(name)))
            app["metadata"]["annotations"] = {"app.oam.dev/username": "bob"}
            response = c.create(app, actor)
            assert response.ok and response.body["metadata"]["annotations"]["app.oam.dev/username"] == expected, response


def test_restores_when_the_author_decides(_: Cluster) -> None:
    check_restores("0.4")


def test_restores_when_the_namespace_decides(_: Cluster) -> None:
    check_restores("0.5")
