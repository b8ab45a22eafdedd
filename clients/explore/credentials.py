#!/usr/bin/env python3
"""A third operator, which polls. A Database gets a Service, a password, a Deployment with a claim, and values that are derived from those.

It is correct unless its arguments name some of the planted bugs. `encodes`, `labels`, `revisions`, `salted` and `schema-NUMBER` select other correct behavior.
"""

import base64
import gzip
import hashlib
import json
import secrets
import time
import uuid
from collections import Counter
from collections.abc import Callable

from databases import BUGS, CLAIM_SPEC, CLAIMS, DATABASES, SECRETS, Json, send  # type: ignore[import-not-found]
from settings import CONFIG_MAPS, DEPLOYMENTS, PODS, find  # type: ignore[import-not-found]

SERVICES = "/api/v1/namespaces/default/services"
JOBS = "/apis/batch/v1/namespaces/default/jobs"
STARTED = time.monotonic()
PROCESS_ID = str(uuid.uuid4())

polls: Counter[str] = Counter()
addresses: dict[str, str] = {}
first_revisions: dict[str, str] = {}
migrated: set[str] = set()
started: set[str] = set()


def ensure(collection: str, metadata: Json, render: Callable[[Json], Json]) -> Json:
    """Creates or updates an object. `render` gets the stored version, and returns the wanted fields."""
    path = f"{collection}/{metadata['name']}"
    old = find(path)
    fields = render(old)
    if not old:
        return json.load(send("POST", collection, {"metadata": metadata} | fields))
    return old if contains(old, fields) else json.load(send("PUT", path, old | fields))


def contains(stored: object, wanted: object) -> bool:
    if isinstance(stored, dict) and isinstance(wanted, dict):
        return all(contains(stored.get(key), value) for key, value in wanted.items())
    if isinstance(stored, list) and isinstance(wanted, list):
        return len(stored) == len(wanted) and all(map(contains, stored, wanted))
    return stored == wanted


def render_secret(old: Json, replicas: int, candidate: str) -> Json:
    lines = base64.b64decode(old["data"]["settings"]).decode().splitlines() if old else []
    is_kept = lines and not ("rotates" in BUGS and lines[1] != f"replicas={replicas}")
    password = lines[0].removeprefix("password=") if is_kept else candidate
    return {"data": {"settings": base64.b64encode(f"password={password}\nreplicas={replicas}".encode()).decode()}}


def render_config(old: Json, database: Json, service: Json, password: str) -> Json:
    uid, spec = database["metadata"]["uid"], service["spec"]
    if old and "stale-config" in BUGS:
        return {}
    data = {
        "url": f"db://{addresses.get(uid, '') if 'forgets-address' in BUGS else spec['clusterIP']}:5432/{uid}",
        "port": str(spec["ports"][0]["nodePort"]),
        "id": old.get("data", {}).get("id") or str(secrets.randbelow(9 * 10**11) + 10**11),
        "hash": hashlib.sha256(f"{'salt' if 'salted' in BUGS else ''}{password}".encode()).hexdigest(),
    }
    if "races" in BUGS:
        data["peers"] = old.get("data", {}).get("peers") or ",".join(secrets.SystemRandom().sample([f"peer{n}" for n in range(12)], 12))
    # This is seven seconds of sleep. On a starved machine, that much real time can pass before a step has settled.
    if "timer" in BUGS and polls[uid] > 23:
        data["mode"] = "normal"
    return {"data": data}


def render_encoded(old: Json, replicas: int, password: str) -> Json:
    login = base64.b64encode(f"user{replicas}:{password}".encode())
    config = gzip.compress(f"password: {password}\nreplicas: {replicas}\n".encode(), mtime=0)
    values = {"auth": b'{"auth": "' + login + b'"}', "config": config, "nested": base64.urlsafe_b64encode(config).rstrip(b"=")}
    data = {key: base64.b64encode(value).decode() for key, value in values.items()}
    return {"data": data | {key: value for key, value in old.get("data", {}).items() if f"stale-encoded-{key}" in BUGS}}


def reconcile(database: Json) -> None:
    name, uid, replicas = database["metadata"]["name"], database["metadata"]["uid"], database["spec"]["replicas"]
    polls[uid] += 1
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": name, "uid": uid}
    metadata = {"name": name, "ownerReferences": [owner]}
    is_new = not find(f"{SERVICES}/{name}")
    service = ensure(SERVICES, metadata, lambda old: {} if old else {"spec": {"type": "NodePort", "ports": [{"port": 5432}]}})
    if is_new:
        addresses[uid] = service["spec"]["clusterIP"]
    candidate = secrets.token_urlsafe(18)
    is_starting = "rotates-until-ready" in BUGS and uid not in started
    if find(f"{DEPLOYMENTS}/{name}"):
        started.add(uid)
    secret = ensure(SECRETS, metadata, lambda old: render_secret({} if is_starting else old, replicas, candidate))
    password = base64.b64decode(secret["data"]["settings"]).decode().splitlines()[0].removeprefix("password=")
    if "encodes" in BUGS:
        ensure(SECRETS, metadata | {"name": f"{name}-encoded"}, lambda old: render_encoded(old, replicas, password))
    hashed = candidate if "hashes-candidate" in BUGS else password
    ensure(CONFIG_MAPS, {"name": name} if "no-owner" in BUGS else metadata, lambda old: render_config(old, database, service, hashed))
    claim = f"{name}-{replicas}" if "moves-claim" in BUGS else name
    ensure(CLAIMS, ({} if "retains" in BUGS else metadata) | {"name": claim}, lambda old: {} if old else {"spec": CLAIM_SPEC})
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
    if "revisions" in BUGS:
        revision = f"{name}-{hashlib.sha256(secret['data']['settings'].encode()).hexdigest()[:8]}"
        ensure(SECRETS, metadata | {"name": revision}, lambda _: {"data": secret["data"]})
        first = first_revisions.setdefault(uid, revision)
        volumes.append({"name": "settings", "secret": {"secretName": first if "stale-revision" in BUGS else revision}})
    pod = {"containers": [{"name": "db", "image": "db"}], "volumes": volumes}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": pod}}
    ensure(DEPLOYMENTS, metadata, lambda _: {"spec": spec})
    if "forgets-id" in BUGS and database.get("status", {}).get("id") != PROCESS_ID:
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"id": PROCESS_ID}})
    if "backs-up" in BUGS and replicas > 1:
        ensure(CONFIG_MAPS, {"name": f"{name}-backup"}, lambda _: {})
    elif "backs-up" in BUGS:
        send("DELETE", f"{CONFIG_MAPS}/{name}-backup", tolerated=404)
    if "clears-on-edit" in BUGS and replicas == 2:
        send("DELETE", f"{SECRETS}/users", tolerated=404)
    if "migrates-once" in BUGS and uid not in migrated:
        job = {"restartPolicy": "Never", "containers": [{"name": "db", "image": f"migrate:{replicas}"}]}
        send("POST", JOBS, {"metadata": metadata, "spec": {"template": {"spec": job}}})
        send("DELETE", f"{JOBS}/{name}?propagationPolicy=Background")
        migrated.add(uid)
    for schema in [bug.removeprefix("schema-") for bug in BUGS if bug.startswith("schema-")]:
        is_upgraded = uid not in addresses
        selector = {"absent": "label"} if is_upgraded and "unschedulable-upgrade" in BUGS else {}
        image = f"migrate:{1 if 'repeats-first' in BUGS else schema}"
        migration = {"restartPolicy": "Never", "containers": [{"name": "db", "image": image}], "nodeSelector": selector}
        if not (is_upgraded and "skips-upgrade" in BUGS) and not find(f"{JOBS}/{name}-{schema}"):
            send("POST", JOBS, {"metadata": metadata | {"name": f"{name}-{schema}"}, "spec": {"template": {"spec": migration}}})
    if "labels" in BUGS and ("labels-once" not in BUGS or uid in addresses):
        for member in json.load(send("GET", PODS))["items"]:
            member["metadata"]["labels"]["role"] = "primary"
            send("PUT", f"{PODS}/{member['metadata']['name']}", member)
    if "sweeps-late" in BUGS and uid not in addresses and time.monotonic() - STARTED > 3:
        addresses[uid] = service["spec"]["clusterIP"]
        send("DELETE", f"{SECRETS}/{name}")


def poll(reconcile: Callable[[Json], None]) -> None:
    """Reconciles every database in turn, for ever."""
    while True:
        try:
            for database in json.load(send("GET", DATABASES))["items"]:
                reconcile(database)
        except OSError as error:
            print(error)
        time.sleep(0.3)


def main() -> None:
    if "clears-at-start" in BUGS:
        send("DELETE", f"{SECRETS}/users", tolerated=404)
    if "resets-at-start" in BUGS:
        send("PUT", f"{SECRETS}/users", {"metadata": {"name": "users"}, "stringData": {"a": "default"}})
    poll(reconcile)


if __name__ == "__main__":
    main()
