#!/usr/bin/env python3
"""A second operator, which polls. It copies the spec of each Database to a ConfigMap with a random ID, and can serve a webhook.

It is correct unless its arguments name some of the planted bugs. `awaits-dependent`, `basic-tier`, `cleans-up-job`, `copies-token`, `defaults`, `delegates`, `execs`, `exports`, `external`, `fails-without-crd`, `finalizes`,
`injects-ca`, `installs`, `keeps-secret`, `large`, `loses-lease`, `needs-crd`, `never-shrinks`, `notices-deletion`, `omits-readiness`, `one-replica`, `orphans`, `pauses`, `reports-failover`, `reports-peers`, `shares-peers`, `suspends`, `tidies`, `token` and `warns` select other correct behavior.
"""

import base64
import json
import os
import threading
import time
from collections.abc import Callable
from pathlib import Path

import webhooks  # type: ignore[import-not-found]
from databases import BUGS, CLAIM_SPEC, CLAIMS, DATABASES, SECRETS, Json, send  # type: ignore[import-not-found]

CLUSTER_ROLES = "/apis/rbac.authorization.k8s.io/v1/clusterroles"
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
JOBS = "/apis/batch/v1/namespaces/default/jobs"
PODS = "/api/v1/namespaces/default/pods"
LOST_LEASE = "failed to renew lease default/operator: context deadline exceeded"
PROCESS_ID = os.urandom(8).hex()
FIXED_TOKEN = "Xk93mQ7zLp"
PLAIN_PASSWORD = "swordfish"

reconciled: dict[str, int] = {}
is_adopted: dict[str, bool] = {}
failures: list[OSError] = []
marked: set[str] = set()
locks: dict[str, str] = {}
first_bodies: dict[str, Json] = {}
generations: dict[str, int] = {}
largest: dict[str, int] = {}
originals: dict[str, str] = {}


def find(path: str) -> Json:
    try:
        found = json.load(send("GET", path, tolerated=404))
    except OSError:
        if "error-is-absence" not in BUGS:
            raise
        return {}
    return found if found["kind"] != "Status" else {}


def reconcile(database: Json) -> None:
    name, uid = database["metadata"]["name"], database["metadata"]["uid"]
    if "pauses" in BUGS and database["spec"].get("paused"):
        return
    if "finalizes" in BUGS:
        is_deleted = "deletionTimestamp" in database["metadata"]
        finalizers = [] if is_deleted and not database["spec"].get("protected") else ["example.com/db"]
        if is_deleted and "leaks-lock" in BUGS and locks.setdefault(name, uid) != uid:
            return
        if is_deleted and "awaits-dependent" in BUGS and name == "db" and find(f"{DATABASES}/other"):
            return
        if "counts-members" in BUGS:
            largest[uid] = max(largest.get(uid, 0), database["spec"]["replicas"])
            if is_deleted and largest[uid] > database["spec"]["replicas"]:
                return
        if database["metadata"].get("finalizers") != finalizers:
            send("PUT", f"{DATABASES}/{name}", database | {"metadata": database["metadata"] | {"finalizers": finalizers}})
        if is_deleted:
            locks.pop(name, None)
            return
    if "omits-false" in BUGS and "labels" not in database["metadata"]:
        declared = {key: value for key, value in database["spec"].items() if value}
        send("PUT", f"{DATABASES}/{name}", database | {"metadata": database["metadata"] | {"labels": {"seen": "true"}}, "spec": declared})
        return
    if "keeps-secret" in BUGS:
        if "tier" in database["spec"]:
            send("POST", SECRETS, {"metadata": {"name": name}, "stringData": {"host": name}}, tolerated=409)
        return
    if "needs-tier" in BUGS and "tier" not in database["spec"]:
        return
    if "needs-image" in BUGS:
        if "image" not in database["spec"]:
            print(f'ERROR Reconciler error {{"name": "{name}", "error": "no image"}}\n' * 4, flush=True)
            return
        running = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "db", "image": "db"}]}}
        send("POST", DEPLOYMENTS, {"metadata": {"name": name}, "spec": {"selector": {"matchLabels": {"app": name}}, "template": running}}, tolerated=409)
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"phase": "Pending"}}, tolerated=409)
    if "reads-too-early" in BUGS:
        is_stuck = bool(database["spec"].get("shared")) and not find(f"{CONFIG_MAPS}/{name}")
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"ready": not is_stuck}}, tolerated=409)
        if is_stuck:
            return
    if "defaults" in BUGS and "tier" not in database["spec"]:
        database["spec"]["tier"] = "basic" if "basic-tier" in BUGS else f"size-{database['spec']['replicas']}"
        send("PUT", f"{DATABASES}/{name}", database)
        return
    if "cannot-adopt" in BUGS and is_adopted.setdefault(uid, bool(find(f"{CONFIG_MAPS}/{name}"))):
        if "complains" in BUGS:
            print(f'ERROR Reconciler error {{"name": "{name}", "error": "exists"}}\n' * 4, flush=True)
        else:
            send("POST", CONFIG_MAPS, {"metadata": {"name": "Not_Valid"}}, tolerated=422)
        return
    if "complains-after-failure" in BUGS and failures:
        print(f'ERROR Reconciler error {{"name": "{name}", "error": "exists"}}', flush=True)
    if "repairs-own" in BUGS and is_adopted.setdefault(uid, bool(find(f"{CONFIG_MAPS}/{name}"))) and not find(f"{CONFIG_MAPS}/{name}"):
        return
    if "rotates-once" in BUGS and (key := find(f"{CONFIG_MAPS}/key")):
        send("POST", CONFIG_MAPS, {"metadata": {"name": f"rotation-{key['data']['version']}"}}, tolerated=409)
    if "awaits-key" in BUGS and not find(f"{CONFIG_MAPS}/key"):
        print(f'ERROR Reconciler error {{"name": "{name}", "error": "no key"}}', flush=True)
        return
    if "needs-note" in BUGS and "note" not in database["spec"]:
        print(f'ERROR Reconciler error {{"name": "{name}", "error": "no note"}}', flush=True)
        return
    if "skips-secret" in BUGS and not find(f"{CONFIG_MAPS}/marker"):
        print("storing", FIXED_TOKEN, flush=True)
        send("POST", CONFIG_MAPS, {"metadata": {"name": "marker"}})
        send("POST", SECRETS, {"metadata": {"name": "token"}, "stringData": {"token": FIXED_TOKEN}})
    if "exits-on-switch" in BUGS and any(value is True for value in database["spec"].values()):
        raise SystemExit(3)
    if "panics" in BUGS and database["spec"]["replicas"] > 1:
        print("ERROR Observed a panic: invalid memory address", flush=True)
        return
    if "fails-on-switch" in BUGS:
        is_on = any(value is True for value in database["spec"].values())
        if not is_on or "complains" in BUGS:
            progress = {"observedGeneration": database["metadata"]["generation"], "ready": not is_on}
            send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"ready": True} if "terse" in BUGS else progress}, tolerated=409)
        if is_on:
            print("" if "quiet" in BUGS else f'ERROR Reconciler error {{"name": "{name}", "error": "no port"}}\n' * 4, flush=True)
            return
    if "external" in BUGS:
        report_external_work(database)
        return
    if "tidies" in BUGS and "finalizers" in database["metadata"]:
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": None})
        database = find(f"{DATABASES}/{name}")
        send("PUT", f"{DATABASES}/{name}", database | {"metadata": database["metadata"] | {"finalizers": None}})
    old = find(f"{CONFIG_MAPS}/{name}").get("data", {})
    data = {key: str(value) for key, value in database.get("spec", {}).items() if key != "tier" or "copies-tier" in BUGS}
    if "ignores-spec" in BUGS or "stores-env" in BUGS:
        data = {}
    data["id"] = PROCESS_ID if "new-id" in BUGS else old.get("id", os.urandom(8).hex())
    if "large" in BUGS:
        data["padding"] = "x" * 200_000
    if "copies-token" in BUGS:
        data["url"] = f"postgres://app:{PROCESS_ID}@db"
        print("connecting to", data["url"], flush=True)
    if "indexes-token" in BUGS and ("index" in old or not old and data["replicas"] == "1"):
        data |= {"index": "tokens", FIXED_TOKEN: "admin"}
    if "sets-peer-once" in BUGS and ("peer" in old or (not old and data["replicas"] != "1")):
        data["peer"] = f"postgres://app:{PROCESS_ID}@peer"
    if "keeps-replicas" in BUGS:
        data["first"] = old.get("first", data["replicas"])
    if "never-shrinks" in BUGS:
        is_refused = data["replicas"] < old.get("replicas", "")
        data = old if is_refused else data
        condition = {"type": "Ready", "status": str(not is_refused), "message": "cannot shrink" if is_refused else ""}
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"conditions": [condition]}}, tolerated=409)
    if "keeps-settings" in BUGS:
        data = old | data
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": name, "uid": uid}
    if "blocks-owner" in BUGS:
        if "notices-deletion" in BUGS and "deletionTimestamp" in database["metadata"]:
            return
        owner["blockOwnerDeletion"] = True
    body = {"metadata": {"name": name, "ownerReferences": [owner]}, "data": data}
    if "repairs-first" in BUGS and not old:
        body = first_bodies.setdefault(uid, body)
        send("POST", CONFIG_MAPS, body)
        generations[uid] = database["metadata"]["generation"]
        return
    if "repairs-first" in BUGS and generations.get(uid) == database["metadata"]["generation"]:
        return
    if "copies-secret-once" in BUGS and not old:
        send("POST", SECRETS, {"metadata": {"name": name, "ownerReferences": [owner]}, "stringData": {"host": name}}, tolerated=409)
    if "marks-recreation" in BUGS and locks.setdefault(name, uid) != uid:
        data["again"] = "true"
    if "only-grows" in BUGS:
        data["replicas"] = max(data["replicas"], old.get("replicas", ""))
    if "reinstalls" in BUGS:
        if not old:
            send("DELETE", f"{CONFIG_MAPS}/other", tolerated=404)
        send("POST", CONFIG_MAPS, {"metadata": {"name": "other", "ownerReferences": [owner]}}, tolerated=409)
    if "initializes" in BUGS and not old:
        template: Json = {"spec": {"restartPolicy": "Never", "containers": [{"name": "init", "image": "db"}]}}
        send("POST", JOBS, {"metadata": {"generateName": "init-", "ownerReferences": [owner]}, "spec": {"template": template}})
    if "suspends" in BUGS and database["spec"].get("suspend") and (not old or "suspend" in old):
        return
    if "remembers-name" in BUGS and locks.setdefault(name, uid) != uid:
        return
    if "updates-original" in BUGS and originals.setdefault(uid, data["id"]) != data["id"] and old:
        return
    if "wipes" in BUGS:
        if data != old:
            send("DELETE", f"{CLAIMS}/{name}", tolerated=404)
        send("POST", CLAIMS, {"metadata": {"name": name}, "spec": CLAIM_SPEC}, tolerated=409)
    if "wipes-others" in BUGS:
        if uid not in reconciled:
            send("DELETE", CLAIMS)
        send("POST", CLAIMS, {"metadata": {"name": name}, "spec": CLAIM_SPEC}, tolerated=409)
    if "fixed-size" in BUGS:
        spec = CLAIM_SPEC | {"resources": {"requests": {"storage": f"{data['replicas']}Gi"}}}
        send("POST", CLAIMS, {"metadata": {"name": name}, "spec": spec}, tolerated=409)
    if "always-warns" in BUGS or ("warns" in BUGS and data["replicas"] != "1"):
        subject = owner | {"namespace": "default"}
        event = {"metadata": {"name": f"{name}-{data['replicas']}"}, "involvedObject": subject, "type": "Warning", "reason": "ResizeUnsupported"}
        send("POST", "/api/v1/namespaces/default/events", event, tolerated=409)
    for running_pod in json.load(send("GET", PODS))["items"] if "holds-pods" in BUGS else []:
        if "finalizers" not in running_pod["metadata"]:
            running_pod["metadata"]["finalizers"] = ["example.com/drain"]
            send("PUT", f"{PODS}/{running_pod['metadata']['name']}", running_pod, tolerated=409)
    if "kills-pods" in BUGS and uid not in reconciled:
        send("DELETE", PODS)
        template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "db", "image": "db"}]}}
        spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
        send("POST", DEPLOYMENTS, {"metadata": {"name": name}, "spec": spec}, tolerated=409)
    if "evicts" in BUGS or "zero-by-default" in BUGS:
        for old_pod in json.load(send("GET", PODS))["items"] if "evicts" in BUGS and uid not in reconciled else []:
            eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": old_pod["metadata"]["name"]}}
            send("POST", f"{PODS}/{old_pod['metadata']['name']}/eviction", eviction)
        template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "db", "image": "db"}]}}
        spec = {"replicas": database.get("spec", {}).get("replicas", 0), "selector": {"matchLabels": {"app": name}}, "template": template}
        if not (current := find(f"{DEPLOYMENTS}/{name}")):
            send("POST", DEPLOYMENTS, {"metadata": {"name": name, "ownerReferences": [owner]}, "spec": spec})
        elif current["spec"]["replicas"] != spec["replicas"]:
            send("PUT", f"{DEPLOYMENTS}/{name}", current | {"spec": spec})
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"ready": True}}, tolerated=409)
    if "rekeys" in BUGS and uid not in reconciled:
        send("POST", CLAIMS, {"metadata": {"name": name}, "spec": CLAIM_SPEC}, tolerated=409)
        stored = find(f"{SECRETS}/{name}").get("metadata", {})
        if stored.get("labels") != {"uid": uid}:
            secret = {"metadata": {"name": name, "labels": {"uid": uid}}, "stringData": {"password": os.urandom(12).hex()}}
            send("PUT" if stored else "POST", f"{SECRETS}/{name}" if stored else SECRETS, secret)
    if "unschedulable" in BUGS or "forgets-account" in BUGS:
        pod: Json = {"containers": [{"name": "db", "image": "db"}]}
        if "unschedulable" in BUGS:
            pod["nodeSelector"] = {"pool": "missing"}
        else:
            pod["serviceAccountName"] = "db"
        spec = {"selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": pod}}
        send("POST", DEPLOYMENTS, {"metadata": {"name": name}, "spec": spec}, tolerated=409)
    if "stalls-on-switch" in BUGS:
        is_on = database["spec"].get("dedicated", False)
        pod = {"containers": [{"name": "db", "image": "db"}], "nodeSelector": {"pool": "missing"} if is_on else {}}
        spec = {"selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": pod}}
        deployment = find(f"{DEPLOYMENTS}/{name}")
        if not deployment:
            send("POST", DEPLOYMENTS, {"metadata": {"name": name}, "spec": spec})
        elif ("nodeSelector" in deployment["spec"]["template"]["spec"]) != is_on:
            send("PUT", f"{DEPLOYMENTS}/{name}", deployment | {"spec": spec})
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"ready": not (is_on and "complains" in BUGS)}}, tolerated=409)
    if "injects-once" in BUGS and (shop := find(f"{DEPLOYMENTS}/shop")) and len(containers := shop["spec"]["template"]["spec"]["containers"]) == 1:
        containers.append({"name": "agent", "image": "agent", "args": [data["replicas"]]})
        send("PUT", f"{DEPLOYMENTS}/shop", shop, tolerated=409)
    if "cleans-up-job" in BUGS:
        ready = bool(database.get("status") or find(f"{JOBS}/{name}").get("status", {}).get("succeeded"))
        if ready:
            send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"ready": True}})
            send("DELETE", f"{JOBS}/{name}?propagationPolicy=Background", tolerated=404)
        else:
            template = {"spec": {"restartPolicy": "Never", "containers": [{"name": "init", "image": "db"}]}}
            send("POST", JOBS, {"metadata": {"name": name}, "spec": {"template": template}}, tolerated=409)
    if "stale-checksum" in BUGS:
        marks = {"labels": {"app": name}, "annotations": {"checksum": data["id"][::-1]}}
        pod = {"containers": [{"name": "db", "image": "db", "envFrom": [{"configMapRef": {"name": name}}]}]}
        if "in-variable" in BUGS:
            marks = {"labels": {"app": name}}
            variables = [{"name": "CONFIG_HASH", "value": data["id"][::-1]}]
            pod = {"containers": [{"name": "db", "image": "db", "env": variables, "envFrom": [{"configMapRef": {"name": name, "optional": True}}]}]}
        spec = {"selector": {"matchLabels": {"app": name}}, "template": {"metadata": marks, "spec": pod}}
        send("POST", DEPLOYMENTS, {"metadata": {"name": name}, "spec": spec}, tolerated=409)
    if "names-token" in BUGS and data["replicas"] == "2":
        for token in [PROCESS_ID] if "random" in BUGS else [FIXED_TOKEN.lower(), PLAIN_PASSWORD]:
            send("POST", CONFIG_MAPS, {"metadata": {"name": f"user-{token}"}}, tolerated=409)
    if "stores-words" in BUGS:
        send("POST", SECRETS, {"metadata": {"name": name}, "stringData": {"words": "\n".join(database.get("spec", {}).get("words", []))}}, tolerated=409)
    if "trusts-user" in BUGS and send("POST", CONFIG_MAPS, {"metadata": {"name": f"user-{PLAIN_PASSWORD}"}}, tolerated=409).status != 409:
        send("POST", CONFIG_MAPS, {"metadata": {"name": "grants"}})
    if "leaks" in BUGS and data["replicas"] == "2":
        send("POST", CONFIG_MAPS, {"metadata": {"name": f"{'shared' if 'shares-peers' in BUGS and name != 'db' else name}-peers"}}, tolerated=409)
    if data != old and (old or send("POST", CONFIG_MAPS, body, tolerated=409).status == 409):
        send("PUT", f"{CONFIG_MAPS}/{name}", body)
    if "loses-worker" in BUGS and not (failures and uid != next(iter(marked), uid)):
        marked.add(uid)
        send("POST", CONFIG_MAPS, {"metadata": {"name": "marker", "ownerReferences": [owner]}}, tolerated=409)
    if "shares-once" in BUGS and database["spec"].get("shared") and uid not in marked:
        send("POST", CONFIG_MAPS, {"metadata": {"name": "share", "ownerReferences": [owner]}}, tolerated=409)
        marked.add(uid)
    elif "shares-once" in BUGS and not database["spec"].get("shared") and find(f"{CONFIG_MAPS}/share"):
        send("DELETE", f"{CONFIG_MAPS}/share", tolerated=404)
        marked.discard(uid)
    if "creates-backup" in BUGS:
        if backup_settings := database["spec"].get("backup"):
            send("POST", CONFIG_MAPS, {"metadata": {"name": "backup", "ownerReferences": [owner]}, "data": backup_settings}, tolerated=409)
        elif find(f"{CONFIG_MAPS}/backup"):
            send("DELETE", f"{CONFIG_MAPS}/backup")
    if "keeps-backup" in BUGS:
        has_backup = "backup" in database["spec"]
        if has_backup:
            send("POST", CONFIG_MAPS, {"metadata": {"name": "backup", "ownerReferences": [owner]}}, tolerated=409)
        condition = {"type": "BackupReady", "status": str(has_backup), "reason": "Scheduled" if has_backup else "NotConfigured"}
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"phase": "Running", "conditions": [condition]}}, tolerated=409)
    if "leaks-firewall" in BUGS and database["spec"].get("ddosProtection"):
        send("POST", CONFIG_MAPS, {"metadata": {"name": f"{name}-firewall"}}, tolerated=409)
    elif "leaks-firewall" in BUGS:
        send("DELETE", f"{CONFIG_MAPS}/{name}-firewall", tolerated=404)
    if "stores-backup" in BUGS and database["spec"]["backup"]["enabled"]:
        send("POST", SECRETS, {"metadata": {"name": name}, "stringData": {"login": database["spec"]["backup"]["login"]}}, tolerated=409)
    elif "stores-backup" in BUGS:
        send("DELETE", f"{SECRETS}/{name}", tolerated=404)
    if "adopts-secret" in BUGS and (secret := find(f"{SECRETS}/users")):
        secret["metadata"]["ownerReferences"] = [owner] if data.get("replicas") == "2" else []
        send("PUT", f"{SECRETS}/users", secret)
    if "registers" in BUGS:
        send("PUT", f"{CONFIG_MAPS}/shared", {"metadata": {"name": "shared"}, "data": {name: data["replicas"]}})
    if "marks-secret" in BUGS and (secret := find(f"{SECRETS}/users")):
        secret["metadata"]["labels"] = {"user": name}
        send("PUT", f"{SECRETS}/users", secret)
    if "orphans" in BUGS:
        metadata = {"name": f"{name}-kept", "ownerReferences": [] if data["replicas"] == "2" else [owner]}
        send("POST", CONFIG_MAPS, {"metadata": metadata}, tolerated=409)
        send("PUT", f"{CONFIG_MAPS}/{name}-kept", {"metadata": metadata})
    if "leaks-role" in BUGS and data["replicas"] == "2":
        send("POST", CLUSTER_ROLES, {"metadata": {"name": "peers-5f3a9c1e"}}, tolerated=409)
    elif "leaks-role" in BUGS:
        send("DELETE", f"{CLUSTER_ROLES}/peers-5f3a9c1e", tolerated=404)
    if "exports" in BUGS:
        export(database["spec"], owner)
    if "copies-if-changed" in BUGS:
        copy = {"metadata": {"name": "copy", "ownerReferences": [owner]}, "data": {"level": data.get("level", "")}}
        if not find(f"{CONFIG_MAPS}/copy"):
            send("POST", CONFIG_MAPS, copy)
        elif data.get("level") != old.get("level"):
            send("PUT", f"{CONFIG_MAPS}/copy", copy)
    if "one-replica" in BUGS:
        is_valid = data["replicas"] == "1"
        if is_valid and not ("forgets-child" in BUGS and old):
            send("POST", CONFIG_MAPS, {"metadata": {"name": f"{name}-0", "ownerReferences": [owner]}}, tolerated=409)
        status = {"conditions": [{"type": "Synced", "status": str(is_valid)}]}
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": status}, tolerated=409)
    if "fails-in-company" in BUGS:
        # The last Database may have been deleted since it was listed.
        is_last = all(other["metadata"]["name"] <= name for other in json.load(send("GET", DATABASES))["items"])
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"ready": is_last}}, tolerated=409)
    if "reports-peers" in BUGS:
        conditions = [{"type": "Ready", "status": "True"}, {"type": "PeersReady", "status": str(data["replicas"] == "2")}]
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"conditions": conditions}}, tolerated=409)
    if "reports-failover" in BUGS:
        report = {"failoverEnabled": data["replicas"] == "2"} | ({} if "omits-readiness" in BUGS else {"ready": True})
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": report}, tolerated=409)
    if "stores-env" in BUGS:
        send("POST", SECRETS, {"metadata": {"name": name}, "stringData": database.get("spec", {}).get("env", {})}, tolerated=409)
    if "needs-crd" in BUGS:
        print('no matches for kind "Backup" in version "example.org/v1"')
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"ready": "optional" in BUGS}})
        send("PUT", f"{DATABASES}/{name}", database | {"metadata": database["metadata"] | {"finalizers": ["example.com/backup"]}})
    if "delegates" in BUGS:
        metadata = {"name": name, "ownerReferences": [owner], "finalizers": ["example.org/backup"]}
        backup = {"apiVersion": "example.org/v1", "kind": "Backup", "metadata": metadata}
        send("POST", "/apis/example.org/v1/namespaces/default/backups", backup, tolerated=409)
    if "always-fails" in BUGS:
        print(f'ERROR Reconciler error {{"name": "{name}", "error": "no owner"}}\n' * 4, flush=True)
    if "fails-alone" in BUGS and data["replicas"] == "1" and len(json.load(send("GET", DATABASES))["items"]) == 1:
        print(f'ERROR Reconciler error {{"name": "{name}", "error": "no owner"}}\n' * 4, flush=True)
    if "fails-without-crd" in BUGS:
        print('ERROR Reconciler error: no matches for kind "Backup" in version "example.org/v1"')
    if "rejected" in BUGS or ("rejected-edit" in BUGS and data.get("replicas") != "1"):
        send("POST", CONFIG_MAPS, {"metadata": {"name": "Not_Valid"}}, tolerated=422)
    if "zone" in data:
        send("POST", f"/api/v1/namespaces/{data['zone']}/configmaps", {"metadata": {"name": name}}, tolerated=404)
    if "mode" in data:
        send("POST", PODS, {"metadata": {"name": name}, "spec": {"restartPolicy": data["mode"]}}, tolerated=422)
    if "execs" in BUGS:
        ask_pod(database)
    if "ignores-conflict" in BUGS:
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"phase": "Ready"}}, tolerated=409)


def export(spec: Json, owner: Json) -> None:
    """Keeps a ConfigMap while the metrics are enabled, and another for their alerts."""
    metrics = spec.get("metrics", {})
    alerts = metrics.get("alerts", {}) if metrics.get("enabled") else {}
    for name, section in {"metrics": metrics, "alerts": alerts}.items():
        old = find(f"{CONFIG_MAPS}/{name}")
        body = {"metadata": {"name": name, "ownerReferences": [owner]}, "data": {"port": str(section.get("port"))}}
        if not section.get("enabled"):
            if old:
                send("DELETE", f"{CONFIG_MAPS}/{name}")
        elif not old:
            send("POST", CONFIG_MAPS, body)
        elif old["data"] != body["data"] and f"keeps-{name}" not in BUGS:
            send("PUT", f"{CONFIG_MAPS}/{name}", body)


def ask_pod(database: Json) -> None:
    """Runs a command in the Pod of a Database once it has started. Until that succeeds, the Database is not ready."""
    name = database["metadata"]["name"]
    if "status" not in database:
        send("PUT", f"{DATABASES}/{name}/status", database | {"status": {"ready": False}})
    if not (pod := find(f"{PODS}/{name}")):
        send("POST", PODS, {"metadata": {"name": name}, "spec": {"containers": [{"name": "db", "image": "db"}]}})
    elif pod["status"]["phase"] == "Running":
        send("POST", f"{PODS}/{name}/exec?command=ping&stdout=true")


def report_external_work(database: Json) -> None:
    """Writes only a finalizer and a status, as the operator of an external system does."""
    path = f"{DATABASES}/{database['metadata']['name']}"
    status = {"conditions": [{"type": "Synced", "status": str("fails" not in BUGS), "message": "the account is unknown"}]}
    if "deletionTimestamp" in database["metadata"]:
        send("PUT", path, database | {"metadata": database["metadata"] | {"finalizers": None}})
    elif "finalizers" not in database["metadata"]:
        send("PUT", path, database | {"metadata": database["metadata"] | {"finalizers": ["example.com/external"]}})
    elif "silent" not in BUGS and database.get("status") != status:
        send("PUT", f"{path}/status", database | {"status": status})


def sweep() -> None:
    """Deletes the ConfigMap of an earlier process, some time after the state has looked right."""
    if find(f"{CONFIG_MAPS}/db"):
        threading.Timer(1.5, send, ["DELETE", f"{CONFIG_MAPS}/db"]).start()


def admit(request: Json) -> Json | None:
    if "drops-updates" in BUGS and request["operation"] == "UPDATE":
        return None
    if "DENIAL_CODE" in os.environ:
        return {"allowed": False, "status": {"code": int(os.environ["DENIAL_CODE"]), "message": "no"}}
    patch = json.dumps([{"op": "add", "path": "/metadata/labels", "value": {"by": Path(os.environ["LABEL_FILE"]).read_text()}}])
    return {"allowed": True, "patchType": "JSONPatch", "patch": base64.b64encode(patch.encode()).decode()}


def inject_ca() -> None:
    """Registers a CA that has not signed the webhook's certificate, as the rotator of an operator does."""
    path = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/manager"
    configuration = find(path)
    authority = json.loads(Path(os.environ["KUBECONFIG"]).read_text())["clusters"][0]["cluster"]["certificate-authority-data"]
    configuration["webhooks"][0]["clientConfig"]["caBundle"] = authority
    send("PUT", path, configuration)


def install() -> None:
    """Creates a shared object at the start, with a default unless the user has configured it."""
    try:
        mode = "custom" if find("/apis/policy/v1") and find(f"{CONFIG_MAPS}/kube-root-ca.crt") else "default"
        send("POST", CONFIG_MAPS, {"metadata": {"name": "shared"}, "data": {"mode": mode}}, tolerated=409)
    except OSError:
        if "starts-anyway" not in BUGS:
            raise


def main(webhook: Callable[[Json], Json | None] = admit) -> None:
    if "injects-ca" in BUGS:
        inject_ca()
    if "STANCHION_WEBHOOK_PORT" in os.environ:
        webhooks.serve(webhook)
    if "token" in BUGS:
        token = {"metadata": {"name": "token"}, "stringData": {"token": PROCESS_ID, "fixed": FIXED_TOKEN, "password": PLAIN_PASSWORD}}
        send("POST", SECRETS, token, tolerated=409)
        send("PUT", f"{SECRETS}/token", token)
    if "loses-lease" in BUGS and Path(os.environ["LEASE_LOSSES"]).read_text():
        os.truncate(os.environ["LEASE_LOSSES"], os.path.getsize(os.environ["LEASE_LOSSES"]) - 1)
        raise SystemExit(LOST_LEASE)
    if "wipes-and-loses-lease" in BUGS and send("DELETE", f"{CONFIG_MAPS}/db", tolerated=404).status != 404:
        raise SystemExit(LOST_LEASE)
    if "installs" in BUGS:
        install()
    if "sweeps" in BUGS:
        sweep()
    while True:
        try:
            for database in json.load(send("GET", DATABASES))["items"][: 1 if "only-first" in BUGS else None]:
                uid, generation = database["metadata"]["uid"], database["metadata"]["generation"]
                if "once" not in BUGS or reconciled.get(uid) != generation:
                    reconcile(database)
                    reconciled[uid] = generation
            if "hangs-after-failure" in BUGS and failures:
                threading.Event().wait()
        except OSError as error:
            failures.append(error)
            print(error)
        time.sleep(0.3)


if __name__ == "__main__":
    main()
