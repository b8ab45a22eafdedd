"""Reads the objects of all clusters, without the fields that servers and controllers choose freely."""

import re
from collections import defaultdict

from compat.differential.servers import Json

from .definitions import WIDGETS
from .fleet import Fleet

KINDS = [
    ("v1", "ConfigMap"),
    ("v1", "PersistentVolumeClaim"),
    ("v1", "Service"),
    ("apps/v1", "Deployment"),
    (WIDGETS, "Widget"),
]
# Each controller's own records, and the annotations of Kubernetes' controllers.
BOOKKEEPING = re.compile(
    r"app\.oam\.dev/(app-revision-hash|cluster|last-applied-configuration|last-applied-time)$"
    r"|oam\.dev/(kubevela-version|render-hash)$|app\.stanchion\.dev/|(deployment|pv|volume(\.beta)?)\.kubernetes\.io/"
)
ALLOCATED = ["clusterIP", "clusterIPs", "volumeName"]


def snapshot(fleet: Fleet) -> dict[str, dict[str, Json]]:
    """Return the objects of each sequence by their place."""
    found: dict[str, dict[str, Json]] = defaultdict(dict)
    for name, cluster in fleet.items():
        for api_version, kind in KINDS:
            for item in cluster.items(api_version, kind):
                metadata = item["metadata"]
                if prefix := re.match(r"s\d+n\d+(?=-)", metadata["name"]):
                    found[prefix[0]][f"{name}/{metadata['namespace']}/{kind}/{metadata['name']}"] = item
    return found


def content(item: Json) -> Json:
    """Return the part of an object that is compared."""
    result = {key: value for key, value in item.items() if key not in ("apiVersion", "kind", "metadata", "status")}
    if "spec" in result:
        result["spec"] = {key: value for key, value in result["spec"].items() if key not in ALLOCATED}
    for part in "labels", "annotations":
        if kept := {key: value for key, value in item["metadata"].get(part, {}).items() if not BOOKKEEPING.match(key)}:
            result[part] = kept
    if owners := item["metadata"].get("ownerReferences"):
        result["owners"] = [owner["kind"] for owner in owners]
    return result
