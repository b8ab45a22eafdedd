"""The logic of an operator that runs a Deployment for each Site. The Site's namespace names the bug to plant."""

import contextlib
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

from kubernetes import client, config  # type: ignore

Object = dict[str, Any]

GROUP = "example.com"
FINALIZER = "example.com/cleanup"

config.load_kube_config()
apps, core, custom = client.AppsV1Api(), client.CoreV1Api(), client.CustomObjectsApi()


def address(site: Object) -> tuple[str, ...]:
    return GROUP, "v1", site["metadata"]["namespace"], "sites", site["metadata"]["name"]


def has_bug(site: Object, name: str) -> bool:
    return site["metadata"]["namespace"] == name


def reconcile(site: Object) -> Object:
    """Deploys a Site, and returns the status that the caller must write."""
    finalizers = site["metadata"].get("finalizers", [])
    if FINALIZER not in finalizers:
        custom.patch_namespaced_custom_object(*address(site), {"metadata": {"finalizers": [*finalizers, FINALIZER]}})
    deploy(site)
    status = {"image": site["spec"]["image"]}
    if has_bug(site, "status-in-main"):
        custom.patch_namespaced_custom_object(*address(site), {"status": status})
        return {}
    if has_bug(site, "misspelt-status"):
        return {"deployedImage": status["image"]}
    return {**status, **timestamp(site)}


def timestamp(site: Object) -> Object:
    is_looping = has_bug(site, "hot-loop") and site["spec"]["image"] == "web:1"
    return {"checked": datetime.now(UTC).isoformat()} if is_looping else {}


def finalize(site: Object) -> None:
    metadata = site["metadata"]
    if FINALIZER not in metadata.get("finalizers", []) or has_bug(site, "forgotten-finalizer"):
        return
    with tolerating(None if has_bug(site, "failing-cleanup") else 404):
        core.delete_namespaced_secret(metadata["name"] + "-tls", metadata["namespace"])
    patch = {"metadata": {"finalizers": [name for name in metadata["finalizers"] if name != FINALIZER]}}
    if has_bug(site, "finalizer-in-status"):
        custom.patch_namespaced_custom_object_status(*address(site), patch)
    else:
        custom.patch_namespaced_custom_object(*address(site), patch)


def deploy(site: Object) -> None:
    namespace, body = site["metadata"]["namespace"], deployment(site)
    with tolerating(None if has_bug(site, "repeated-create") else 409):
        apps.create_namespaced_deployment(namespace, body)
        return
    if has_bug(site, "stale-version"):
        body["metadata"]["resourceVersion"] = "1"
    apps.patch_namespaced_deployment(site["metadata"]["name"], namespace, body)


def deployment(site: Object) -> Object:
    name, image = site["metadata"]["name"], site["spec"]["image"]
    labels, container = {"app": name}, {"name": "web", "image": image}
    if has_bug(site, "invalid-label"):
        labels["image"] = image
    if has_bug(site, "changed-selector"):
        labels["version"] = image.split(":")[1]
    if has_bug(site, "missing-secret"):
        container["envFrom"] = [{"secretRef": {"name": "db"}}]
    owner = {"apiVersion": f"{GROUP}/v1", "kind": "Site", "name": name, "uid": site["metadata"]["uid"]}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    return {
        "metadata": {"name": name, "ownerReferences": [owner]},
        "spec": {"selector": {"matchLabels": labels}, "template": template},
    }


@contextlib.contextmanager
def tolerating(code: int | None) -> Iterator[None]:
    try:
        yield
    except client.ApiException as error:
        if error.status != code:
            raise
