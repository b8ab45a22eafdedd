#!/usr/bin/env python3
"""Runs seeded sequences of operations through an Application, and through plain Helm on a second server.

After each operation it compares the outcome, the objects, which claims and Secrets were replaced, the generated values, and
the number of runs of each hook. It needs the binary in $STANCHION and Helm in $HELM.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import json
import os
import queue
import random
import subprocess
import sys
import time
import traceback
from dataclasses import dataclass, field
from typing import Any

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tenancy"))

from applications import application
from cluster import TIMEOUT, Cluster, Json, eventually, new, path, stanchion
from repository import Repository

# The deliberate differences. After each one, the comparison does what a user would do to make the servers agree again.
DIFFERENCES = {
    "held": "An upgrade or a rollback drops a claim. Helm deletes it; the guard holds it and the dropped Secrets until they are approved.",
    "spared": "A failed operation drops a claim or a Secret. Helm deletes it first; Stanchion deletes nothing of these kinds before a success.",
    "leaked": "A failed operation creates an object that the next one lacks. Helm forgets it; Stanchion prunes it.",
    "interrupted": "Helm is killed. Its user has to remove the pending revision; the manager marks it as failed by itself.",
    "reinstalled": "An installation fails before it writes an object. `helm upgrade --install` would skip its hooks; the manager installs again.",
    "never installed": "Such a release is deleted. Helm runs its delete hooks; Stanchion does not.",
    "restored": "A rollback names the version that an atomic upgrade has just restored. Helm runs its hooks again; Stanchion does not.",
    "hook claim": "An installation is repeated. Helm deletes and recreates a claim that is a hook; Stanchion retains it.",
}
SERVER = ["--in-memory", "--workloads=simulated", "--simulated-pod-start=20ms", "--simulated-pod-run=50ms"]
EVENTS = [f"{phase}-{verb}" for verb in ["install", "upgrade", "rollback", "delete"] for phase in ["pre", "post"]]
STORAGE = "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"
# Each optional object is enabled by the value with its name.
OPTIONAL = {
    "extra": "{apiVersion: v1, kind: ConfigMap, metadata: {name: extra}}",
    "data": "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, " + STORAGE + "}",
    "token": "{apiVersion: v1, kind: Secret, metadata: {name: token}, data: {token: {{ randAlphaNum 16 | b64enc }} }}",
}
TEMPLATES = {name: f"{{{{ if .Values.{name} }}}}\n{text}\n{{{{ end }}}}" for name, text in OPTIONAL.items()} | {
    "settings": "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {version: {{ .Chart.Version }}, step: '{{ .Values.step }}'}}",
    "password": """{{ $old := lookup "v1" "Secret" .Release.Namespace "password" }}
{apiVersion: v1, kind: Secret, metadata: {name: password}, data: {password: {{ dig "data" "password" (randAlphaNum 16 | b64enc) $old }} }}""",
    "key": "{apiVersion: v1, kind: Secret, metadata: {name: key, annotations: {helm.sh/hook: pre-install}}, data: {key: {{ randAlphaNum 16 | b64enc }} }}",
    "seed": "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: seed, annotations: {helm.sh/hook: pre-install, helm.sh/hook-weight: '-1'}}, " + STORAGE + "}",
    "web": """apiVersion: apps/v1
kind: Deployment
metadata: {name: web-{{ .Chart.Version | trunc 1 }} }
spec:
  selector: {matchLabels: {app: web-{{ .Chart.Version | trunc 1 }} }}
  strategy: {rollingUpdate: {maxUnavailable: 0}}
  template:
    metadata:
      labels: {app: web-{{ .Chart.Version | trunc 1 }} }
      annotations: {simulated.stanchion.dev/start-after: {{ ternary "1h" "20ms" (eq .Values.fault "timeout") }} }
    spec: {containers: [{name: web, image: "example:{{ .Values.step }}"}]}""",
    "hooks": """{{ range .Values.hooks }}
---
apiVersion: batch/v1
kind: Job
metadata: {name: {{ . }}, annotations: {helm.sh/hook: {{ . }} }}
spec:
  backoffLimit: 0
  template:
    metadata:
      annotations:
        simulated.stanchion.dev/exit-code: "{{ ternary 1 0 (eq . $.Values.fault) }}"
        simulated.stanchion.dev/run-for: {{ ternary "4s" "50ms" (and (eq . "pre-upgrade") (eq $.Values.fault "kill")) }}
    spec: {restartPolicy: Never, containers: [{name: hook, image: "example:1"}]}
{{ end }}""",
}
# The major version names the Deployment.
VERSIONS = ["1.0.0", "1.1.0", "2.0.0"]
KINDS = ["ConfigMap", "Secret", "PersistentVolumeClaim", "Deployment"]
DATA = ("Secret/", "PersistentVolumeClaim/")
HOOKS = ["Secret/key", "PersistentVolumeClaim/seed"]


@dataclass
class Deploy:
    """An installation or an upgrade. `fault` is the event of a hook that fails, `timeout`, `kill`, or empty."""

    version: str
    values: Json
    fault: str
    is_atomic: bool


@dataclass
class Success:
    """A state that both sides can roll back to."""

    app_revision: str
    helm_revision: int


@dataclass
class Side:
    """One namespace on one of the two servers."""

    cluster: Cluster
    namespace: str
    uids: dict[str, str] = field(default_factory=dict)
    # The contents that each Secret has had. Random values differ between the sides, but their order does not.
    contents: dict[str, list[Json]] = field(default_factory=lambda: collections.defaultdict(list))

    def start(self, *command: str) -> subprocess.Popen[str]:
        environment = {"KUBECONFIG": self.cluster.kubeconfig("admin"), "HOME": str(self.cluster.directory), "PATH": os.environ["PATH"]}
        pipe = subprocess.PIPE
        return subprocess.Popen([*command, f"--namespace={self.namespace}"], env=environment, stdin=subprocess.DEVNULL, stdout=pipe, stderr=pipe, text=True)

    def run(self, *command: str) -> str:
        process = self.start(*command)
        output, errors = process.communicate(timeout=TIMEOUT)
        assert process.returncode == 0, errors
        return output

    def file(self, content: Json) -> str:
        file = self.cluster.directory / f"{self.namespace}.json"
        file.write_text(json.dumps(content))
        return str(file)

    def items(self, kind: str) -> list[Json]:
        return list(self.cluster.send("GET", path(new(kind, f"{self.namespace}/"))).body["items"])

    def revisions(self) -> list[Json]:
        labels = [it["metadata"].get("labels", {}) for it in self.items("Secret")]
        return sorted((it for it in labels if it.get("owner") == "helm"), key=lambda it: int(it["version"]))

    def objects(self) -> dict[str, Json]:
        """Returns the chart's objects by `KIND/NAME`."""
        found = {f"{kind}/{it['metadata']['name']}": it for kind in KINDS for it in self.items(kind) if "deletionTimestamp" not in it["metadata"]}
        others = ("kube-root-ca.crt", "workflow-app-context", "shop-helm-release", "sh.helm.release.")
        return {key: it for key, it in found.items() if not key.partition("/")[2].startswith(others)}

    def hook_runs(self) -> dict[str, int]:
        subjects = [it["involvedObject"] for it in self.items("Event") if it["reason"] == "SuccessfulCreate"]
        return dict(collections.Counter(name for name, _ in {(it["name"], it["uid"]) for it in subjects if it["kind"] == "Job"}))

    def observe(self) -> dict[str, Any]:
        """Returns the state in terms that do not depend on the side."""
        state: dict[str, Any] = {f"runs of {name}": count for name, count in self.hook_runs().items()}
        for key, obj in self.objects().items():
            if key.startswith(DATA):
                fate = "new" if key not in self.uids else "retained" if self.uids[key] == obj["metadata"]["uid"] else "replaced"
                known = self.contents[key]
                state[key] = (fate, f"value {known.index(obj.get('data', {})) if obj.get('data', {}) in known else len(known)}")
            else:
                state[key] = obj["spec"]["template"] if "spec" in obj else obj.get("data")
        return state

    def remember(self) -> None:
        objects = {key: obj for key, obj in self.objects().items() if key.startswith(DATA)}
        self.uids = {key: obj["metadata"]["uid"] for key, obj in objects.items()}
        for key, obj in objects.items():
            self.contents[key] += [it for it in [obj.get("data", {})] if it not in self.contents[key]]

    def delete(self, key: str) -> None:
        kind, _, name = key.partition("/")
        self.cluster.delete(kind, f"{self.namespace}/{name}")
        eventually(lambda: self.cluster.get(kind, f"{self.namespace}/{name}"), {})


class Pair(contextlib.ExitStack):
    """A server with a separate manager, and a server for plain Helm."""

    def __init__(self, repository: Repository) -> None:
        super().__init__()
        self.repository = repository
        self.hub, self.plain = (self.enter_context(Cluster()).start_server(*SERVER) for _ in range(2))
        self.start_manager()

    def start_manager(self) -> None:
        self.hub.stop("manager")
        self.hub.start_manager(f"--workflow-egress-allow={self.repository.address}", f"--helm-binary={os.environ['HELM']}")


class Sequence:
    def __init__(self, pair: Pair, seed: int) -> None:
        self.pair, self.random, namespace = pair, random.Random(seed), f"seed-{seed}"
        self.ours, self.theirs = Side(pair.hub, namespace), Side(pair.plain, namespace)
        self.log: list[str] = []
        self.counts: collections.Counter[str] = collections.Counter()
        self.successes: list[Success] = []
        self.exists = self.has_failed = False
        # The claims and Secrets that only Helm has deleted.
        self.spared: set[str] = set()
        self.restored: Success | None = None
        for side in [self.ours, self.theirs]:
            side.cluster.apply(new("Namespace", namespace))

    def run(self, steps: int) -> None:
        for step in range(steps):
            # Without a failure since, the last success is the current state.
            targets = self.successes[-3 : None if self.has_failed else -1]
            choice = self.random.random()
            if choice < 0.3 and targets:
                self.roll_back(self.random.choice(targets))
            elif choice > 0.9 and self.exists:
                self.delete()
            else:
                self.deploy(self.choose(step))
        if self.exists:
            self.delete()

    def choose(self, step: int) -> Deploy:
        verb = "upgrade" if self.is_installed() else "install"
        faults = {"": 6, f"pre-{verb}": 1, f"post-{verb}": 1, "timeout": 1, "kill": int(bool(self.successes) and not self.has_failed)}
        fault = self.random.choices(list(faults), list(faults.values()))[0]
        # A hook would have to finish within the short timeout.
        hooks = [event for event in EVENTS if (self.random.random() < 0.5 or event in (fault, "pre-upgrade")) and fault != "timeout"]
        values = {name: self.random.random() < 0.6 for name in OPTIONAL} | {"step": step, "fault": fault, "hooks": hooks}
        is_atomic = self.random.random() < 0.4 and fault.endswith("-upgrade") and bool(self.successes)
        version = self.random.choice(VERSIONS)
        if fault == "pre-upgrade":
            # Helm itself cannot roll back from a revision that lacks a live object.
            live = self.theirs.objects()
            values |= {name: True for name in OPTIONAL if any(key.endswith(f"/{name}") for key in live)}
            version = next((it for it in [version, *VERSIONS] if f"Deployment/web-{it[0]}" in live), version)
        return Deploy(version, values, fault, is_atomic)

    def is_installed(self) -> bool:
        return "ConfigMap/settings" in self.theirs.objects()

    def deploy(self, deploy: Deploy) -> None:
        is_timeout, is_repeated = deploy.fault == "timeout", self.exists and not self.is_installed()
        self.note(("upgrade" if self.is_installed() else "install") + (f" with {deploy.fault}" if deploy.fault else "") + ", atomic" * deploy.is_atomic, deploy)
        options = {"wait": is_timeout, "atomic": deploy.is_atomic, "timeout": "3s" if is_timeout else "2m"}
        chart = {"repoURL": self.pair.repository.url, "source": "shop", "version": deploy.version}
        component = {"name": "shop", "type": "helmchart", "properties": {"chart": chart, "values": deploy.values, "options": options}}
        command = [os.environ["HELM"], *(["install", "--replace"] if is_repeated else ["upgrade", "--install"]), "shop"]
        command += [f"{self.pair.repository.url}/shop-{deploy.version}.tgz", f"--values={self.theirs.file(deploy.values)}", f"--timeout={options['timeout']}"]
        command += ["--wait"] * is_timeout + ["--atomic"] * deploy.is_atomic
        self.counts["reinstalled"] += is_repeated

        runs = self.ours.hook_runs().get("pre-upgrade", 0)
        self.ours.run(stanchion(), "app", "up", "--skip-check", f"--file={self.ours.file(application(f'{self.ours.namespace}/app', component))}")
        if deploy.fault == "kill":
            eventually(lambda: self.ours.hook_runs().get("pre-upgrade", 0) > runs)
            self.pair.start_manager()
            process = self.theirs.start(*command)
            eventually(lambda: self.theirs.hook_runs().get("pre-upgrade", 0) > runs)
            process.kill()
            process.communicate()
            self.theirs.delete(f"Secret/sh.helm.release.v1.shop.v{self.theirs.revisions()[-1]['version']}")
            self.counts["interrupted"] += 1
        elif deploy.fault in ("post-upgrade", "timeout"):
            dropped = {key for key in self.ours.uids if deploy.values.get(key.partition("/")[2]) is False}
            self.counts["spared"] += len(dropped - self.spared)
            self.spared |= dropped
        self.exists = True
        self.restored = self.successes[-1] if deploy.is_atomic else None
        self.conclude(self.theirs.start(*command), deploy.fault in ("", "kill"), is_repeated)

    def roll_back(self, target: Success) -> None:
        self.note("rollback", target)
        self.ours.run(stanchion(), "app", "rollback", "app", f"--to={target.app_revision}")
        is_restored, self.restored = target == self.restored, None
        self.counts["restored"] += is_restored
        self.conclude(self.theirs.start(os.environ["HELM"], "rollback", "shop", str(target.helm_revision), *["--no-hooks"] * is_restored), True)

    def delete(self) -> None:
        self.note("deletion", "")
        assert self.pair.hub.delete("Application", f"{self.ours.namespace}/app").ok
        self.counts["never installed"] += not self.is_installed()
        self.theirs.run(os.environ["HELM"], "uninstall", "shop", *["--no-hooks"] * (not self.is_installed()))
        eventually(self.application, {})
        self.successes, self.exists, self.has_failed, self.spared = [], False, False, set()
        self.remove_leaks(set(HOOKS))
        self.compare()
        assert not self.ours.revisions(), "revisions remain"
        for side in [self.ours, self.theirs]:
            for key in HOOKS:
                side.delete(key)
            side.remember()

    def conclude(self, helm: subprocess.Popen[str], succeeds: bool, is_repeated: bool = False) -> None:
        errors = helm.communicate(timeout=TIMEOUT * 2)[1]
        assert (helm.returncode == 0) == succeeds, f"Helm exited with {helm.returncode}: {errors}"
        self.log += [f"  Helm: {errors.strip()}"] * (not succeeds)
        eventually(lambda: bool(self.outcome()))
        assert self.outcome() == ("succeeded" if succeeds else "failed"), json.dumps(self.application()["status"])
        self.has_failed = not succeeds
        if succeeds:
            self.approve()
            manifest = self.theirs.run(os.environ["HELM"], "get", "manifest", "shop")
            self.remove_leaks({key for key in self.theirs.objects() if f"name: {key.partition('/')[2]}" in manifest} | set(HOOKS))
            revision = self.application()["status"]["latestRevision"]["name"]
            earlier = [it for it in self.successes if it.app_revision != revision]
            self.successes = [*earlier, Success(revision, int(self.theirs.revisions()[-1]["version"]))]
        if is_repeated:
            self.counts["hook claim"] += 1
            self.spared.add(HOOKS[1])
        self.compare()
        self.spared -= self.theirs.uids.keys() if self.has_failed else set(self.spared)

    def application(self) -> Json:
        return self.pair.hub.get("Application", f"{self.ours.namespace}/app")

    def outcome(self) -> str:
        app = self.application()
        status = app["status"] if app["status"]["observedGeneration"] == app["metadata"]["generation"] else {}
        is_ready = any(it["type"] == "Ready" and it["status"] == "True" for it in status.get("conditions", []))
        return {"running": "succeeded" * is_ready, "workflowFailed": "failed"}.get(status.get("status", ""), "")

    def approve(self) -> None:
        def is_held() -> bool:
            return any(it["type"] == "DeletionHeld" for it in self.application()["status"]["conditions"])

        if is_held():
            assert "PersistentVolumeClaim/data" in self.ours.objects(), "objects are held, but no claim is"
            self.ours.run(stanchion(), "app", "prune", "app", "--approve=all")
            eventually(is_held, False)
            self.counts["held"] += 1

    def remove_leaks(self, wanted: set[str]) -> None:
        for key in self.theirs.objects().keys() - wanted:
            self.theirs.delete(key)
            self.counts["leaked"] += 1

    def compare(self) -> None:
        """Waits for the sides to agree, because Events and deletions are asynchronous."""
        deadline = time.monotonic() + TIMEOUT / 6
        while (ours := self.ours.observe()) != (theirs := self.expected(ours)):
            different = [f"{key}: {ours.get(key, 'absent')}, but with Helm {theirs.get(key, 'absent')}" for key in sorted(ours | theirs) if ours.get(key, ()) != theirs.get(key, ())]
            assert time.monotonic() < deadline, "; ".join(different)
            time.sleep(0.2)
        self.ours.remember()
        self.theirs.remember()

    def expected(self, ours: dict[str, Any]) -> dict[str, Any]:
        """Returns the state on Helm's side, as if it had not deleted the spared objects."""
        state = self.theirs.observe()
        for key in self.spared:
            if key in state or self.has_failed:
                state[key] = ("retained", state.get(key, ours.get(key, ("", "")))[1])
        return state

    def note(self, operation: str, details: object) -> None:
        self.log.append(f"{operation} {details}")
        self.counts[operation] += 1


def work(repository: Repository, seeds: queue.SimpleQueue[int], steps: int) -> list[collections.Counter[str]]:
    """Runs sequences on a pair of servers of its own, because it kills the manager."""
    results = []
    with Pair(repository) as pair, contextlib.suppress(queue.Empty):
        while True:
            sequence = Sequence(pair, seed := seeds.get_nowait())
            try:
                sequence.run(steps)
                print(f"ok - seed {seed}", flush=True)
            except (AssertionError, LookupError, OSError, subprocess.TimeoutExpired):
                sequence.counts["failed"] += 1
                print("\n  ".join([f"not ok - seed {seed}", *sequence.log, traceback.format_exc(limit=-2)]), flush=True)
            results.append(sequence.counts)
    return results


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", nargs="+", metavar="SEED|FIRST-LAST")
    parser.add_argument("--steps", type=int, default=5, help="operations before the final deletion")
    parser.add_argument("--jobs", type=int, default=1, help="concurrent sequences")
    arguments = parser.parse_args()
    seeds: queue.SimpleQueue[int] = queue.SimpleQueue()
    for bounds in (text.split("-") for text in arguments.seeds):
        for seed in range(int(bounds[0]), int(bounds[-1]) + 1):
            seeds.put(seed)
    with Repository() as repository, concurrent.futures.ThreadPoolExecutor(arguments.jobs) as pool:
        for version in VERSIONS:
            repository.publish("shop", version, templates=TEMPLATES)
        results = [it for job in [pool.submit(work, repository, seeds, arguments.steps) for _ in range(arguments.jobs)] for it in job.result()]
    total = sum(results, collections.Counter[str]())
    failed = total.pop("failed", 0)
    for name, count in sorted(total.items(), key=lambda it: (it[0] in DIFFERENCES, it[0])):
        print(f"# {count:4} {DIFFERENCES.get(name, name)}")
    print(f"# {len(results) - failed} passed, {failed} failed")
    return int(failed > 0 or not results)


if __name__ == "__main__":
    sys.exit(main())
