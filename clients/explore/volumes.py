#!/usr/bin/env python3
"""A fourth operator, which polls. A Database gets a StatefulSet, whose claims it deletes before it scales down or is deleted.

It is correct unless its arguments have `deletes-used-claim` or `suspends-without-data`. `scales-late` selects other correct behavior.
"""

import json
import time

from credentials import ensure, poll  # type: ignore[import-not-found]
from databases import BUGS, CLAIM_SPEC, CLAIMS, DATABASES, Json, send  # type: ignore[import-not-found]

STATEFUL_SETS = "/apis/apps/v1/namespaces/default/statefulsets"


def delete_claims(name: str, first: int) -> None:
    for claim in json.load(send("GET", f"{CLAIMS}?labelSelector=app={name}"))["items"]:
        metadata = claim["metadata"]
        if int(metadata["name"].rsplit("-", 1)[1]) >= first and "deletionTimestamp" not in metadata:
            send("DELETE", f"{CLAIMS}/{metadata['name']}", tolerated=404)
            time.sleep(2 if "scales-late" in BUGS and first > 0 else 0)


def reconcile(database: Json) -> None:
    metadata, replicas = database["metadata"], database.get("spec", {}).get("replicas", 1)
    name = metadata["name"]
    if "deletionTimestamp" in metadata:
        delete_claims(name, 0)
        send("PUT", f"{DATABASES}/{name}", database | {"metadata": metadata | {"finalizers": []}})
        return
    if "finalizers" not in metadata:
        send("PUT", f"{DATABASES}/{name}", database | {"metadata": metadata | {"finalizers": ["example.com/claims"]}})
        return
    is_suspended = database.get("spec", {}).get("suspend")
    delete_claims(name, 0 if is_suspended and "suspends-without-data" in BUGS else replicas)
    pod = {"containers": [{"name": "db", "image": "db", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}]}
    spec = {"replicas": 0 if is_suspended else replicas, "selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": pod}}
    spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": CLAIM_SPEC}]
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": name, "uid": metadata["uid"]}
    workload = ensure(STATEFUL_SETS, {"name": name, "ownerReferences": [owner]}, lambda _: {"spec": spec})
    if "deletes-used-claim" in BUGS and workload["status"].get("readyReplicas") == 2:
        delete_claims(name, 1)


if __name__ == "__main__":
    poll(reconcile)
