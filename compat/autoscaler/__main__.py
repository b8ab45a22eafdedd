"""Records the statuses that the kube-controller-manager on PATH gives to seeded autoscalers.

Usage: python3 -m compat.autoscaler FIRST_SEED COUNT

It replaces recorded.jsonl, which the unit tests of the crate `controllers` replay.
"""

import json
import re
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import ExitStack
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from compat.differential import servers
from compat.differential.servers import Json, Server

from . import generate

APIS = {"metrics.k8s.io": ("v1beta1", "PodMetricsList"), "custom.metrics.k8s.io": ("v1beta2", "MetricValueList")}
APIS |= {"external.metrics.k8s.io": ("v1beta1", "ExternalMetricValueList")}
FLAGS = ["--controllers=horizontal-pod-autoscaler-controller", "--secure-port=0", "--leader-elect=false", "--kube-api-qps=-1"]
FLAGS += ["--horizontal-pod-autoscaler-sync-period=5s", "--horizontal-pod-autoscaler-downscale-stabilization=1ns"]
# The recording ends when no status has changed for this many seconds.
QUIET = 40


def shifted(case: Json) -> Json:
    """Return a case whose times are relative to the present."""
    offset = datetime.now(UTC) - generate.START
    text = re.sub(r"\d{4}-[\d-]+T[\d:]+Z", lambda time: (datetime.fromisoformat(time[0]) + offset).strftime(generate.FORMAT), json.dumps(case))
    return dict(json.loads(text))


def serve_metrics(stack: ExitStack, directory: Path, cases: dict[str, Json]) -> int:
    """Serve the three metrics APIs on a loopback port, and return that port."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            steps = self.path.partition("?")[0].split("/")
            body: Json = {}
            if len(steps) == 4 and steps[1] == "apis":
                body = {"apiVersion": "v1", "kind": "APIResourceList", "groupVersion": "/".join(steps[2:]), "resources": []}
            elif len(steps) > 6:
                case = cases[steps[5]]
                resources = (index for index, metric in enumerate(case["spec"]["metrics"]) if metric["type"].endswith("Resource"))
                index = next(resources) if steps[2] == "metrics.k8s.io" else int(steps[-1][1:])
                body = {"apiVersion": "/".join(steps[2:4]), "kind": APIS[steps[2]][1], **case["responses"][index]}
            data = servers.compact(body)
            self.send_response(200 if body else 404)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

        def log_message(self, *_: object) -> None:
            pass

    command = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=metrics -keyout metrics.key -out metrics.crt"
    subprocess.run(command.split(), cwd=directory, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "metrics.crt", directory / "metrics.key")
    listener = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    listener.socket = context.wrap_socket(listener.socket, server_side=True)
    threading.Thread(target=listener.serve_forever, daemon=True).start()
    stack.callback(listener.shutdown)
    return listener.server_port


def must(server: Server, request: str, body: Json) -> None:
    response = server.send({"send": request, "body": body, "type": "merge" if request.startswith("PATCH") else ""})
    if response.code >= 300:
        raise OSError(f"failed to send {request}: {response.body}")


def register(server: Server, port: int) -> None:
    service = {"metadata": {"name": "metrics"}, "spec": {"type": "ExternalName", "externalName": "localhost"}}
    must(server, "POST /api/v1/namespaces/default/services", service)
    for group, (version, _) in APIS.items():
        spec: Json = {"group": group, "version": version, "groupPriorityMinimum": 100, "versionPriority": 100, "insecureSkipTLSVerify": True}
        spec["service"] = {"namespace": "default", "name": "metrics", "port": port}
        must(server, "POST /apis/apiregistration.k8s.io/v1/apiservices", {"metadata": {"name": f"{version}.{group}"}, "spec": spec})


def create(server: Server, namespace: str, case: Json) -> None:
    core, apps = f"/api/v1/namespaces/{namespace}", f"/apis/apps/v1/namespaces/{namespace}/deployments"
    must(server, "POST /api/v1/namespaces", {"metadata": {"name": namespace}})
    for pod in case["pods"]:
        must(server, f"POST {core}/pods", pod)
        must(server, f"PATCH {core}/pods/{pod['metadata']['name']}/status", {"status": pod["status"]})
    template = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "app", "image": "app"}]}}
    spec = case["scale"]["spec"] | {"selector": {"matchLabels": {"app": "web"}}, "template": template}
    must(server, f"POST {apps}", {"metadata": {"name": "web"}, "spec": spec})
    must(server, f"PATCH {apps}/web/status", {"status": {"replicas": case["scale"]["status"]["replicas"]}})
    must(server, f"POST /apis/autoscaling/v2/namespaces/{namespace}/horizontalpodautoscalers", {"metadata": {"name": "web"}, "spec": case["spec"]})


def watch(port: int, statuses: dict[str, list[Json]]) -> None:
    """Append each new status, without its times."""
    connection = Server(port).connection
    connection.timeout = None
    connection.request("GET", "/apis/autoscaling/v2/horizontalpodautoscalers?watch=1", headers={"Authorization": "Bearer admintoken"})
    for event in map(json.loads, connection.getresponse()):
        status, seen = event["object"]["status"], statuses[event["object"]["metadata"]["namespace"]]
        status.pop("lastScaleTime", None)
        for condition in status.get("conditions", []):
            del condition["lastTransitionTime"]
        if event["type"] == "MODIFIED" and [status] != seen[-1:]:
            seen.append(status)


def record(cases: list[Json]) -> list[list[Json]]:
    running = {f"case-{case['seed']}": shifted(case) for case in cases}
    statuses: dict[str, list[Json]] = {namespace: [] for namespace in running}
    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        directory = Path(name)
        server = servers.reference(stack, directory, [])
        register(server, serve_metrics(stack, directory, running))
        for namespace, case in running.items():
            create(server, namespace, case)
        threading.Thread(target=watch, args=(server.port, statuses), daemon=True).start()
        kubeconfig = {
            "current-context": "it",
            "clusters": [{"name": "it", "cluster": {"server": f"https://127.0.0.1:{server.port}", "insecure-skip-tls-verify": True}}],
            "users": [{"name": "it", "user": {"token": "admintoken"}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
        }
        (directory / "kubeconfig").write_text(json.dumps(kubeconfig))
        process = servers.spawn(stack, directory / "manager.log", ["kube-controller-manager", f"--kubeconfig={directory}/kubeconfig", *FLAGS])
        count = -1
        while not all(statuses.values()) or count != sum(map(len, statuses.values())):
            if process.poll() is not None:
                raise OSError(f"failed to run kube-controller-manager:\n{(directory / 'manager.log').read_text()[-2000:]}")
            count = sum(map(len, statuses.values()))
            time.sleep(QUIET)
    return list(statuses.values())


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    first, count = map(int, sys.argv[1:])
    cases = [generate.case(seed) for seed in range(first, first + count)]
    lines = [servers.compact(case | {"statuses": statuses}) + b"\n" for case, statuses in zip(cases, record(cases), strict=True)]
    Path(__file__).with_name("recorded.jsonl").write_bytes(b"".join(lines))


if __name__ == "__main__":
    main()
