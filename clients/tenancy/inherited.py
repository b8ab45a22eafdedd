"""CRDs with the shape of Capsule 0.14's, derived from Stanchion's own, and the manager's behaviour under them."""

import os
import pathlib
import subprocess
from collections.abc import Iterator

from cluster import CAPSULE, Cluster, Json, eventually, new, replication

CRD = "CustomResourceDefinition"
GROUP = CAPSULE.partition("/")[0]
# What Capsule's schemas require in a status, by resource.
REQUIRED = {
    "tenantresources": ["size"],
    "globaltenantresources": ["size"],
    "tenants": ["conditions", "size", "state"],
    "globalresourcequotas": ["conditions", "total"],
    "customquotas": ["conditions", "targets"],
    "globalcustomquotas": ["conditions", "targets"],
    "rulestatuses": ["conditions"],
    "resourcepools": ["conditions"],
    "resourcepoolclaims": ["conditions"],
}
KEY = "apiVersion: v1\nkind: Secret\nmetadata: {name: key}\nstringData:\n  key: {{ (generateAgeKey).Identity }}"


def schema(crd: Json) -> Json:
    root: Json = crd["spec"]["versions"][-1]["schema"]["openAPIV3Schema"]["properties"]
    return root


def derive() -> Iterator[Json]:
    """Yields Stanchion's CRDs without permits and `policy`, and with Capsule's requirements."""
    with Cluster() as c:
        own = c.start_server("--manager").get(CRD)["items"]
    for crd in own:
        plural = crd["spec"]["names"]["plural"]
        if crd["spec"]["group"] != GROUP or "permit" in plural:
            continue
        spec, status = schema(crd)["spec"], schema(crd)["status"]
        status["required"] = REQUIRED.get(plural, [])
        if conditions := status.get("properties", {}).get("conditions"):
            conditions["items"]["required"] = ["lastTransitionTime", "message", "reason", "status", "type"]
        if plural == "resourcepoolclaims":
            spec["required"] = ["claim", "pool"]
        if plural.endswith("tenantresources"):
            item = status["properties"]["processedItems"]["items"]["properties"]
            del spec["properties"]["resources"]["items"]["properties"]["policy"], item["slot"], item["status"]["properties"]["policy"]
            spec["properties"]["settings"]["default"] = {}
            status["properties"]["serviceAccount"]["required"] = ["name", "namespace"]
        yield new(CRD, crd["metadata"]["name"], spec=crd["spec"])


def install(c: Cluster) -> None:
    """Installs the derived CRDs, or the real ones with kubectl if $CAPSULE_CRDS names their directory."""
    if directory := os.environ.get("CAPSULE_CRDS"):
        subprocess.run(["kubectl", "--kubeconfig", c.kubeconfig("admin"), "create", "-f", pathlib.Path(directory)], check=True, stdout=subprocess.DEVNULL)
        return
    for crd in derive():
        response = c.create(crd)
        assert response.ok, response


def resync(c: Cluster, name: str) -> None:
    """Requests a reconciliation of a GlobalTenantResource and waits for its end."""
    request = "reconcile.projectcapsule.dev/requestedAt"
    assert c.patch("GlobalTenantResource", name, {"metadata": {"annotations": {request: "now"}}}).ok
    eventually(lambda: request not in c.get("GlobalTenantResource", name)["metadata"].get("annotations", {}))


def check_key_survives(c: Cluster, name: str) -> None:
    c.tenant(name)
    block = {"policy": {"condition": "object == null", "deletion": "Orphan"}, "generators": [{"template": KEY}]}
    assert c.create(replication(name, name, block, {"rawItems": [new("ConfigMap", "plain")]})).ok
    eventually(lambda: c.condition("GlobalTenantResource", name), "reconciled")
    key = c.get("Secret", f"{name}-1/key")["data"]
    resync(c, name)
    assert c.delete("GlobalTenantResource", name).ok
    eventually(lambda: c.get("GlobalTenantResource", name), {})
    secret = c.get("Secret", f"{name}-1/key")
    assert (secret["data"], secret["metadata"].get("ownerReferences", [])) == (key, [])
    assert not c.get("ConfigMap", f"{name}-1/plain")


def test_missing_fields_are_reported_and_then_added(_: Cluster) -> None:
    name = f"globaltenantresources.{GROUP}"
    with Cluster() as c:
        install(c.start_server())
        before = c.get(CRD, name)["spec"]
        c.start_manager("--install-kinds=false")
        log = c.directory / "manager.log"
        eventually(lambda: f"the CRD {name} lacks spec.resources[].policy" in log.read_text())
        eventually(lambda: "lacks spec.resources[].policy" in c.create(replication("dry", "none"), dry_run=True).warnings)
        check_key_survives(c, "pruned")
        assert c.get(CRD, name)["spec"] == before

        c.stop("manager")
        c.start_manager()
        check_key_survives(c, "extended")
        after = c.get(CRD, name)
        item = schema(after)["status"]["properties"]["processedItems"]["items"]["properties"]
        del schema(after)["spec"]["properties"]["resources"]["items"]["properties"]["policy"], item["slot"], item["status"]["properties"]["policy"]
        assert after["spec"] == before
