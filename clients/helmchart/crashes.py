"""Kills the manager at a seeded choice of the writes of an installation and of an upgrade.

A webhook counts the writes, and sends SIGKILL while the chosen one is in admission. STANCHION_SEED varies the choice, and
HELMCHART_KILLS sets the number of chosen writes for each operation; a large number covers them all.
"""

import base64
import http.server
import json
import os
import random
import signal
import ssl
import subprocess
import threading
from typing import Any, NamedTuple

from cluster import Cluster, Json, eventually, new, stanchion
from fixture import Environment, Release, hook
from local_server import LocalServer

WORKLOAD = "shop-helm-release"


class Kill(NamedTuple):
    # The number of the write, from 1.
    write: int
    # Whether that write is rejected instead of stored.
    is_lost: bool
    # Helm dies with a container, but can outlive a process.
    includes_helm: bool
    # What the user does before the manager is back: wait, edit or delete.
    meanwhile: str


class Trigger(LocalServer):
    """Runs a manager, and kills it at a given write."""

    def __init__(self, cluster: Cluster, flags: list[str]) -> None:
        super().__init__(Handler)
        self.cluster, self.flags = cluster, flags
        self.lock, self.fired = threading.Lock(), threading.Event()
        self.writes: list[str] = []
        self.kill: Kill | None = None
        self.register()

    def register(self) -> None:
        file = self.cluster.directory / "webhook.pem"
        request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=webhook -addext subjectAltName=IP:127.0.0.1"
        request += f" -addext basicConstraints=CA:FALSE -keyout {file}.key -out {file}"
        subprocess.run(["openssl", *request.split()], capture_output=True, check=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(file, f"{file}.key")
        self.start(tls)
        resources = ["configmaps", "secrets", "resourcetrackers", "applications/status"]
        webhook = {
            "name": "kill.example.com",
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "clientConfig": {"url": f"https://127.0.0.1:{self.server_port}", "caBundle": base64.b64encode(file.read_bytes()).decode()},
            "rules": [{"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": resources}],
            "matchConditions": [{"name": "manager", "expression": "request.userInfo.username.endsWith(':capsule') && !request.dryRun"}],
        }
        self.cluster.apply(new("ValidatingWebhookConfiguration", "kill", webhooks=[webhook]))

    def start_manager(self) -> None:
        """Starts a manager in a process group of its own."""
        self.cluster.spawn("manager", "setsid", stanchion(), "manager", "--leader-elect=false", "--manager-controllers=applications", *self.flags)

    def arm(self, kill: Kill | None) -> list[str]:
        """Starts a new count, and returns the writes of the previous one."""
        with self.lock:
            writes, self.writes, self.kill = self.writes, [], kill
            self.fired.clear()
            return writes

    def admit(self, request: Json) -> bool:
        with self.lock:
            self.writes.append(f"{request['operation']} {request['resource']['resource']}/{request.get('name')}")
            if not self.kill or len(self.writes) != self.kill.write:
                return True
            if self.kill.includes_helm:
                os.killpg(self.cluster.processes["manager"].pid, signal.SIGKILL)
            self.cluster.stop("manager")
            self.fired.set()
            print(f"# killed at {self.writes[-1]}: {self.kill}", flush=True)
            return not self.kill.is_lost

    def handle_error(self, *_: Any) -> None:
        """Ignores the reviews of requests whose client was killed."""


class Handler(http.server.BaseHTTPRequestHandler):
    server: Trigger
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        body = json.dumps(review | {"response": {"uid": request["uid"], "allowed": self.server.admit(request)}}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


def values(color: str) -> Json:
    """Returns values that render an object which no other color has."""
    return {"color": color, "objects": [new("ConfigMap", color)]}


def check(release: Release, color: str) -> None:
    """Waits until exactly one color is deployed, and checks that Helm agrees and that the objects are healed."""
    release.wait()
    eventually(lambda: {name for name in release.names() if not name.startswith("sh.helm.")}, {WORKLOAD, "settings", "password", color})
    history = release.history()
    assert history[-1] == "deployed" and set(history[:-1]) <= {"superseded", "failed"}, history
    status = release.helm("status")
    assert release.settings()["color"] == status["config"]["color"] == color
    assert base64.b64encode(release.password()).decode() in status["manifest"]
    assert release.cluster.delete("ConfigMap", f"{release.namespace}/{color}").ok
    eventually(lambda: bool(release.get("ConfigMap", color)))


def attempt(trigger: Trigger, release: Release, is_upgrade: bool, kill: Kill | None) -> list[str]:
    """Deploys and deletes a release. Returns the writes up to the kill, or until the release was ready."""
    if is_upgrade:
        release.deploy(values=values("red"))
    trigger.arm(kill)
    release.write(values=values("green"))
    eventually(lambda: trigger.fired.is_set() or release.outcome() == "succeeded")
    writes = trigger.arm(None)
    meanwhile = kill.meanwhile if kill else "wait"
    if meanwhile == "edit":
        release.write(values=values("blue"))
    elif meanwhile == "delete":
        assert release.cluster.delete("Application", release.key).ok
    if "manager" not in trigger.cluster.processes:
        trigger.start_manager()
    if meanwhile != "delete":
        check(release, "blue" if meanwhile == "edit" else "green")
        release.delete()
    eventually(release.application, {})
    assert release.names() == set(), release.names()
    return writes


def choose(writes: list[str], choices: random.Random) -> list[Kill]:
    """Returns seeded kills. The first one always leaves a pending revision without any of its objects."""
    revision = next(i for i, write in enumerate(writes, 1) if write.startswith("CREATE secrets/sh.helm."))
    count = min(int(os.environ.get("HELMCHART_KILLS", "3")), len(writes))
    others = [
        Kill(write, choices.random() < 0.5, choices.random() < 0.5, choices.choice(["wait", "edit", "delete"]))
        for write in sorted(choices.sample(range(1, len(writes) + 1), count))
    ]
    return [Kill(revision, False, False, "delete"), *others]


def test_a_killed_manager_leaves_no_stuck_release_and_no_untracked_object(e: Environment) -> None:
    choices = random.Random(38 + int(os.environ.get("STANCHION_SEED", "0")))
    chart = e.allowed.publish("crash", "1.0.0", *(hook(event, "hook-succeeded") for event in ("pre-install", "post-upgrade")))
    with Cluster() as cluster, Trigger(cluster.start_server(), e.flags()) as trigger:
        trigger.start_manager()
        eventually(lambda: bool(cluster.get("Application")))
        try:
            for name, is_upgrade in [("install", False), ("upgrade", True)]:
                writes = attempt(trigger, Release(cluster, name, chart), is_upgrade, None)
                for i, kill in enumerate(choose(writes, choices)):
                    attempt(trigger, Release(cluster, f"{name}-{i}", chart), is_upgrade, kill)
        except AssertionError:
            print((cluster.directory / "manager.log").read_text()[-4000:])
            raise
