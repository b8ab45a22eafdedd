#!/usr/bin/env python3
"""An operator that copies the replicas, the image and the node selector of each Database to a Deployment.

It is correct unless its arguments name some of the planted bugs.
"""

from credentials import poll  # type: ignore[import-not-found]
from databases import BUGS, DATABASES, Json, send  # type: ignore[import-not-found]
from settings import DEPLOYMENTS, find  # type: ignore[import-not-found]

attempted: set[str] = set()


def update(name: str, changes: Json) -> None:
    deployment = find(f"{DEPLOYMENTS}/{name}")
    pod = deployment["spec"]["template"]["spec"]
    pod["containers"][0]["image"] = changes.get("image", pod["containers"][0]["image"])
    pod["nodeSelector"] = changes.get("nodeSelector", pod.get("nodeSelector"))
    deployment["spec"]["replicas"] = changes["replicas"]
    send("PUT", f"{DEPLOYMENTS}/{name}", deployment)


def reconcile(database: Json) -> None:
    name, wanted = database["metadata"]["name"], {"image": "db", "nodeSelector": {}} | database["spec"]
    deployment = find(f"{DEPLOYMENTS}/{name}")
    if wanted.get("stopped"):
        wanted["replicas"] = deployment["spec"]["replicas"] if deployment and "keeps-running" in BUGS else 0
    if not deployment:
        pod = {"containers": [{"name": "db", "image": wanted["image"], "imagePullPolicy": "Always"}], "nodeSelector": wanted["nodeSelector"]}
        template = {"metadata": {"labels": {"app": name}}, "spec": pod}
        spec = {"replicas": wanted["replicas"], "selector": {"matchLabels": {"app": name}}, "template": template}
        send("POST", DEPLOYMENTS, {"metadata": {"name": name}, "spec": spec})
        return
    is_ready = deployment.get("status", {}).get("readyReplicas", 0) >= deployment["spec"]["replicas"]
    status: Json = {"image": wanted["image"], "phase": "Ready" if is_ready else "Progressing"}
    if not deployment["spec"]["replicas"] and wanted.get("stopped"):
        status["conditions"] = [{"type": "Ready", "status": "False", "reason": "Stopped"}]
    changes = dict(wanted)
    if "keeps-selector" in BUGS:
        del changes["nodeSelector"]
    if "keeps-image" in BUGS:
        del changes["image"]
        status["image"] = "db"
    if "records-first" in BUGS:
        if database.get("status", {}).get("image") == wanted["image"]:
            del changes["image"]
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": status})
    if "tries-image-once" in BUGS:
        key = f"{database['metadata']['uid']} {database['metadata']['generation']}"
        if key in attempted:
            del changes["image"]
        attempted.add(key)
    update(name, changes)
    send("PUT", f"{DATABASES}/{name}/status", database | {"status": status}, tolerated=409)


if __name__ == "__main__":
    poll(reconcile)
