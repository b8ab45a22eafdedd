"""Temporary API servers on the loopback interface, and a client for them."""

import http.client
import json
import os
import re
import socket
import ssl
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any, NamedTuple

Json = dict[str, Any]
ROOT = Path(__file__).resolve().parents[2]
PROTOBUF = "application/vnd.kubernetes.protobuf"
MEDIA_TYPES = {
    "json": "application/json-patch+json",
    "merge": "application/merge-patch+json",
    "apply": "application/apply-patch+yaml",
    "protobuf": PROTOBUF,
}
TOKENS = 'admintoken,admin,admin,"system:masters"\nalicetoken,alice,alice,"dev"\nbobtoken,bob,bob,"dev"\n'
NO_RESPONSE = 599
START_SECONDS = 240
DEFAULT_VERSION = "1.33"


class Response(NamedTuple):
    code: int
    data: bytes
    warnings: list[str]

    @property
    def body(self) -> Json:
        return dict(json.loads(self.data)) if self.data.startswith(b"{") else {"message": repr(self.data)}


class Server:
    """An administrator's connection to a server that this tool started."""

    def __init__(self, port: int) -> None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        self.port = port
        self.connection = http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=60)

    def send(self, step: Json) -> Response:
        """Send a step in the format of the recorded cases."""
        method, path = step["send"].split(" ", 1)
        headers = {
            "Accept": step.get("accept", "application/json"),
            "Authorization": "Bearer admintoken",
            "Content-Type": MEDIA_TYPES.get(step.get("type", ""), "application/json"),
            "User-Agent": "kcompat/1.0",
            **step.get("headers", {}),
        }
        body = step.get("body")
        data = body if body is None or isinstance(body, bytes) else compact(body)
        try:
            self.connection.request(method, path, data, headers)
            response = self.connection.getresponse()
            return Response(response.status, response.read(), response.headers.get_all("Warning") or [])
        except (http.client.HTTPException, OSError) as error:
            self.connection.close()
            return Response(NO_RESPONSE, str(error).encode(), [])

    def get(self, path: str) -> Response:
        return self.send({"send": f"GET {path}"})


def compact(body: object) -> bytes:
    """Return JSON without spaces, as Go clients send it. kube-apiserver compares embedded JSON byte by byte."""
    return json.dumps(body, separators=(",", ":")).encode()


def built(variable: str, *target: str) -> str:
    """Return the binary that an environment variable names, or else build the Cargo target."""
    if path := os.environ.get(variable):
        return path
    command = ["cargo", "build", "--message-format=json-render-diagnostics", *target]
    messages = map(json.loads, subprocess.check_output(command, cwd=ROOT).splitlines())
    return str([m["executable"] for m in messages if m.get("executable")][-1])


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return int(listener.getsockname()[1])


def spawn(stack: ExitStack, log: Path, command: list[str]) -> subprocess.Popen[bytes]:
    with log.open("wb") as output:
        process = stack.enter_context(subprocess.Popen(command, stdout=output, stderr=output))
    stack.callback(process.kill)
    return process


def serve(stack: ExitStack, directory: Path, port: int, command: list[str]) -> Server:
    """Start an API server and wait until it is ready."""
    tokens, log = directory / f"{port}.csv", directory / f"{port}.log"
    tokens.write_text(TOKENS)
    process = spawn(stack, log, [*command, f"--token-auth-file={tokens}", "--disable-admission-plugins=ServiceAccount"])
    server, deadline = Server(port), time.monotonic() + START_SECONDS
    while any(server.get(path).code != 200 for path in ("/readyz", "/api/v1/namespaces/default")):
        if process.poll() is not None or time.monotonic() > deadline:
            raise OSError(f"failed to start {command[0]}:\n{log.read_text()[-2000:]}")
        time.sleep(0.2)
    return server


def reference_version() -> str:
    """Return the minor version of the kube-apiserver on PATH, such as "1.34"."""
    output = subprocess.check_output(["kube-apiserver", "--version"], text=True)
    if not (found := re.search(r"v(1\.\d+)", output)):
        raise ValueError(f"failed to find a version in {output!r}")
    return found[1]


def reference(stack: ExitStack, directory: Path, flags: list[str]) -> Server:
    """Start etcd and kube-apiserver, configured as for the recorded cases."""
    etcd, port, key = f"http://127.0.0.1:{free_port()}", free_port(), directory / "sa.key"
    subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
    store = [
        "etcd",
        f"--data-dir={directory}/etcd",
        f"--listen-client-urls={etcd}",
        f"--advertise-client-urls={etcd}",
        f"--listen-peer-urls=http://127.0.0.1:{free_port()}",
    ]
    spawn(stack, directory / "etcd.log", store)
    command = [
        "kube-apiserver",
        f"--etcd-servers={etcd}",
        f"--cert-dir={directory}/pki",
        f"--secure-port={port}",
        "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1",
        "--endpoint-reconciler-type=none",
        "--authorization-mode=RBAC",
        "--service-cluster-ip-range=10.0.0.0/24",
        "--allow-privileged",
        "--service-account-issuer=https://kubernetes.default.svc",
        f"--service-account-key-file={key}",
        f"--service-account-signing-key-file={key}",
    ]
    return serve(stack, directory, port, command + flags)


def stanchion(stack: ExitStack, directory: Path, binary: str, flags: list[str]) -> Server:
    """Start Stanchion without controllers."""
    port = free_port()
    own = ["--in-memory", f"--data-dir={directory}/stanchion", f"--listen=127.0.0.1:{port}", "--controllers=-*"]
    return serve(stack, directory, port, [binary, "server", *own, *flags])
