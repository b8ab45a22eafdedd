"""Kills the manager at a seeded choice of the writes of an installation and of an upgrade.

A webhook counts the writes, and sends SIGKILL while the chosen one is in admission. STANCHION_SEED varies the choice, and
HELMCHART_KILLS sets the number of kills for each operation.
"""

import base64
import contextlib
import http.server
import json
import os
import random
import signal
import ssl
import subprocess
import threading
from typing import Any

from cluster import Cluster, Json, eventually, new, stanchion
from fixture import Environment, Release, hook

RECORD = "shop-helm-release"


class Trigger(http.server.ThreadingHTTPServer):
    """Runs a manager, and kills it at a given write."""

    def __init__(self, cluster: Cluster, flags: list[str]) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.cluster, self.flags = cluster, flags
        self.lock, self.fired = threading.Lock(), threading.Event()
        self.writes: list[str] = []
        self.fatal_write = 0
        self.is_lost = self.kills_helm = False
        self.register()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def register(self) -> None:
        file = self.cluster.directory / "webhook.pem"
        request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=webhook -addext subjectAltName=IP:127.0.0.1"
        request += f" -addext basicConstraints=CA:FALSE -keyout {file}.key -out {file}"
        subprocess.run(["openssl", *request.split()], capture_output=True, check=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(file, f"{file}.key")
        self.socket = tls.wrap_socket(self.socket, server_side=True)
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

    def arm(self, fatal_write: int = 0, is_lost: bool = False, kills_helm: bool = False) -> None:
        """Counts from zero. A lost write is rejected. Helm dies with a container, but can outlive a process."""
        with self.lock:
            self.writes, self.fatal_write, self.is_lost, self.kills_helm = [], fatal_write, is_lost, kills_helm
            self.fired.clear()

    def admit(self, request: Json) -> bool:
        with self.lock:
            self.writes.append(f"{request['operation']} {request['resource']['resource']}/{request.get('name')}")
            if len(self.writes) != self.fatal_write:
                return True
            self.kill()
            return not self.is_lost

    def kill(self) -> None:
        if self.kills_helm:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.cluster.processes["manager"].pid, signal.SIGKILL)
        self.cluster.stop("manager")
        self.fired.set()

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
    eventually(lambda: {name for name in release.names() if not name.startswith("sh.helm.")}, {RECORD, "settings", "password", color})
    history = release.history()
    assert history[-1] == "deployed" and set(history[:-1]) <= {"superseded", "failed"}, history
    status = release.helm("status")
    assert release.settings()["color"] == status["config"]["color"] == color
    assert base64.b64encode(release.password()).decode() in status["manifest"]
    assert release.cluster.delete("ConfigMap", f"{release.namespace}/{color}").ok
    eventually(lambda: bool(release.get("ConfigMap", color)))


def attempt(trigger: Trigger, release: Release, is_upgrade: bool, fatal_write: int, choices: random.Random) -> int:
    """Deploys with a kill at a write, or with none if that is 0. Returns the number of writes until the release was ready."""
    trigger.arm()
    if is_upgrade:
        release.deploy(values=values("red"))
        check(release, "red")
    trigger.arm(fatal_write, choices.random() < 0.5, choices.random() < 0.5)
    release.write(values=values("green"))
    eventually(lambda: trigger.fired.is_set() or release.outcome() == "succeeded")
    writes = trigger.writes[: fatal_write or None]
    meanwhile = choices.choice(["wait", "edit", "delete"]) if trigger.fired.is_set() else "wait"
    is_killed = trigger.fired.is_set()
    print(f"# {release.namespace}: killed={is_killed} at {writes[-1]}, lost={trigger.is_lost}, helm too={trigger.kills_helm}, then {meanwhile}", flush=True)
    trigger.arm()
    if meanwhile == "edit":
        release.write(values=values("blue"))
    elif meanwhile == "delete":
        assert release.cluster.delete("Application", release.key).ok
    if trigger.cluster.processes.get("manager") is None:
        trigger.start_manager()
    if meanwhile != "delete":
        check(release, "blue" if meanwhile == "edit" else "green")
        release.delete()
    eventually(release.application, {})
    assert release.names() == set(), release.names()
    return len(writes)


def test_a_killed_manager_leaves_no_stuck_release_and_no_untracked_object(e: Environment) -> None:
    choices = random.Random(38 + int(os.environ.get("STANCHION_SEED", "0")))
    kills = int(os.environ.get("HELMCHART_KILLS", "3"))
    hooks = [hook(event, "hook-succeeded") for event in ("pre-install", "post-upgrade")]
    chart = e.allowed.publish("crash", "1.0.0", *hooks)
    with Cluster() as cluster, Trigger(cluster.start_server(), e.flags()) as trigger:
        trigger.start_manager()
        eventually(lambda: bool(cluster.get("Application")))
        for name, is_upgrade in [("install", False), ("upgrade", True)]:
            try:
                total = attempt(trigger, Release(cluster, name, chart), is_upgrade, 0, choices)
                assert total > 5, trigger.writes
                for write in sorted(choices.sample(range(1, total + 1), min(kills, total))):
                    attempt(trigger, Release(cluster, f"{name}-{write}", chart), is_upgrade, write, choices)
            except AssertionError:
                print((cluster.directory / "manager.log").read_text()[-4000:])
                raise
