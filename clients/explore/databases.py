#!/usr/bin/env python3
"""A small operator with a cache. A Database gets a Secret, and a claim for each replica, which a finalizer deletes.

It is correct unless its arguments name some of the planted bugs.
"""

import base64
import http.client
import json
import os
import queue
import ssl
import sys
import threading
import time
from typing import Any

Json = dict[str, Any]

BUGS = sys.argv[1:]
DATABASES = "/apis/example.com/v1/namespaces/default/databases"
SECRETS = "/api/v1/namespaces/default/secrets"
CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"
CLAIM_SPEC = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}

with open(os.environ["KUBECONFIG"]) as file:
    CONFIG = json.load(file)
CLUSTER = CONFIG["clusters"][0]["cluster"]
TLS = ssl.create_default_context(cadata=base64.b64decode(CLUSTER["certificate-authority-data"]).decode())

cache: dict[str, Json] = {}
work: queue.Queue[str] = queue.Queue()
last_exchanges: dict[int, tuple[http.client.HTTPSConnection, http.client.HTTPResponse]] = {}


def connect() -> http.client.HTTPSConnection:
    """Reuses the thread's connection, because a handshake for each poll is expensive."""
    if last := last_exchanges.pop(threading.get_ident(), None):
        last[1].read()
        return last[0]
    return http.client.HTTPSConnection(CLUSTER["server"].removeprefix("https://"), context=TLS)


def send(method: str, path: str, body: Json | None = None, tolerated: int = 0) -> http.client.HTTPResponse:
    connection = connect()
    headers = {"Authorization": f"Bearer {CONFIG['users'][0]['user']['token']}", "Content-Type": "application/json"}
    connection.request(method, path, json.dumps(body) if body else None, headers)
    response = connection.getresponse()
    if "watch=true" not in path:
        last_exchanges[threading.get_ident()] = (connection, response)
    if response.status >= 300 and response.status != tolerated:
        raise OSError(f"{method} {path}: {response.status}")
    return response


def reconcile(name: str) -> None:
    path = f"{DATABASES}/{name}"
    database = cache.get(name, {}) if "trusts-cache" in BUGS else json.load(send("GET", path, tolerated=404))
    if database.get("kind") != "Database":
        return
    metadata = database["metadata"]
    others = [finalizer for finalizer in metadata.get("finalizers", []) if finalizer != "example.com/claims"]
    is_finalized = others == metadata.get("finalizers")
    if "deletionTimestamp" in metadata and not (is_finalized and "falls-through" in BUGS):
        if "deregisters" in BUGS or "deregisters-backup" in BUGS and database["spec"].get("backup"):
            send("GET", f"{SECRETS}/{database['status']['secret']}")
        if "retains-secret" in BUGS:
            secret = json.load(send("GET", f"{SECRETS}/{database['status']['secret']}", tolerated=404))
            if secret["kind"] == "Secret":
                send("PUT", f"{SECRETS}/{secret['metadata']['name']}", secret | {"metadata": secret["metadata"] | {"ownerReferences": []}})
        scale(name, 0)
        send("PUT", path, database | {"metadata": metadata | {"finalizers": others}})
        return
    if "finalizers" not in metadata and "no-finalizer" not in BUGS:
        send("PUT", path, database | {"metadata": metadata | {"finalizers": ["example.com/claims"]}})
        return
    status = {"secret": database.get("status", {}).get("secret") or create_secret(metadata), **database["spec"]}
    if "counts" in BUGS:
        time.sleep(0.1)
        status["attempts"] = time.monotonic_ns()
    scale(name, database["spec"]["replicas"])
    if status != database.get("status"):
        send("PUT", f"{path}/status", database | {"status": status})


def create_secret(owner: Json) -> str:
    name = f"{owner['name']}-{owner['uid'][:8]}"
    metadata: Json = {"generateName": f"{owner['name']}-"} if "generated-name" in BUGS else {"name": name}
    metadata["ownerReferences"] = [{"apiVersion": "example.com/v1", "kind": "Database", "name": owner["name"], "uid": owner["uid"]}]
    response = send("POST", SECRETS, {"metadata": metadata, "stringData": {"password": os.urandom(8).hex()}}, tolerated=409)
    return json.load(response)["metadata"].get("name", name)


def scale(name: str, replicas: int) -> None:
    existing = {claim["metadata"]["name"] for claim in json.load(send("GET", f"{CLAIMS}?labelSelector=database={name}"))["items"]}
    wanted = {f"{name}-{index}" for index in range(replicas)}
    for claim in sorted(wanted - existing):
        send("POST", CLAIMS, {"metadata": {"name": claim, "labels": {"database": name}}, "spec": CLAIM_SPEC})
    for claim in sorted(existing - wanted):
        send("DELETE", f"{CLAIMS}/{claim}", tolerated=404)
        # The name may be needed again at once.
        while send("GET", f"{CLAIMS}/{claim}", tolerated=404).status != 404:
            time.sleep(0.05)


def observe(change: str, database: Json) -> None:
    name = database["metadata"]["name"]
    cache[name] = {} if change == "DELETED" else database
    if change == "DELETED" and "no-finalizer" in BUGS:
        scale(name, 0)
    work.put(name)


def follow() -> None:
    while True:
        try:
            relist()
        except OSError as error:
            if "gives-up-watch" in BUGS:
                raise
            print(error)
            time.sleep(0.1)
            continue
        if "watches-once" in BUGS:
            return


def relist() -> None:
    listed = json.load(send("GET", f"{DATABASES}?resourceVersion=0"))
    cache.clear()
    for database in listed["items"]:
        observe("ADDED", database)
    watch(listed["metadata"]["resourceVersion"])
    while "never-relists" in BUGS:
        time.sleep(0.3)
        watch(listed["metadata"]["resourceVersion"])


def watch(version: str) -> None:
    for event in map(json.loads, send("GET", f"{DATABASES}?watch=true&resourceVersion={version}")):
        if event["type"] != "ERROR":
            observe(event["type"], event["object"])


def main() -> None:
    threading.Thread(target=follow, daemon=True).start()
    while name := work.get():
        try:
            reconcile(name)
        except OSError as error:
            if "exits" in BUGS:
                raise
            print(error)
            threading.Timer(0.1, work.put, [name]).start()


if __name__ == "__main__":
    main()
