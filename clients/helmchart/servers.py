"""Scripted web servers, registries and a proxy on loopback, with certificates from one private CA."""

import concurrent.futures
import contextlib
import hashlib
import http.server
import json
import pathlib
import select
import socket
import ssl
import subprocess
import urllib.parse
from collections.abc import Callable
from dataclasses import dataclass, field
from email.message import Message
from typing import Any

from local_server import LocalServer
from repository import archive

MANIFEST = "application/vnd.oci.image.manifest.v1+json"


@dataclass
class Request:
    method: str
    target: str
    headers: Message
    body: bytes
    connection: socket.socket | None = None

    @property
    def path(self) -> str:
        return self.target.partition("?")[0]

    @property
    def query(self) -> dict[str, str]:
        return dict(urllib.parse.parse_qsl(self.target.partition("?")[2]))


@dataclass
class Reply:
    code: int
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)


Handler = Callable[[Request], Reply]


def document(value: Any, **headers: str) -> Reply:
    return Reply(200, json.dumps(value).encode(), headers)


def digest(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


class Web:
    """Starts servers, which run until `close` is called."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory, self.ca = directory, directory / "ca.crt"
        # The loopback port for each name that only the proxy can resolve.
        self.names: dict[str, int] = {}
        self.servers: list[Server] = []
        new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
        names = "subjectAltName=IP:127.0.0.1,DNS:localhost,DNS:*.charts.invalid,DNS:denied.invalid"
        for command in [
            f"{new} -subj /CN=ca -keyout ca.key -out ca.crt",
            f"{new} -subj /CN=web -keyout web.key -out web.crt -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext {names}",
            f"{new} -subj /CN=other -keyout other.key -out other.crt -addext basicConstraints=CA:FALSE -addext {names}",
        ]:
            subprocess.run(command.split(), cwd=directory, check=True, capture_output=True)

    def serve(self, handle: Handler, certificate: str = "web") -> str:
        """Returns `HOST:PORT` of a new server. Without a certificate it uses plain HTTP."""

        class Adapter(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                reply = handle(Request(self.command, self.path, self.headers, body, self.connection))
                self.send_response(reply.code)
                for name, value in {"Content-Length": str(len(reply.body)), **reply.headers}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(b"" if self.command == "HEAD" else reply.body)

            do_HEAD = do_POST = do_CONNECT = do_GET

            def log_message(self, *_: Any) -> None:
                pass

        context = None
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(self.directory / f"{certificate}.crt", self.directory / f"{certificate}.key")
        server = Server(Adapter)
        self.servers.append(server)
        server.start(context)
        return f"127.0.0.1:{server.server_port}"

    def close(self) -> None:
        """Closes the servers in parallel, because each needs up to half a second."""
        with concurrent.futures.ThreadPoolExecutor(len(self.servers) + 1) as pool:
            list(pool.map(Server.server_close, self.servers))

    def behind_proxy(self, name: str, handle: Handler, certificate: str = "web") -> str:
        """Starts a server that only the proxy finds under a name, and returns that name."""
        self.names[name] = int(self.serve(handle, certificate).partition(":")[2])
        return name

    def proxy(self, authorization: str) -> str:
        """Returns `HOST:PORT` of an HTTP proxy that requires a password, and connects only to the servers behind it."""

        def handle(request: Request) -> Reply:
            is_tunnel = request.method == "CONNECT"
            url = urllib.parse.urlsplit("//" * is_tunnel + request.target)
            if request.headers["Proxy-Authorization"] != authorization:
                return Reply(407)
            near = request.connection
            if url.hostname not in self.names or not near:
                return Reply(403)
            with socket.create_connection(("127.0.0.1", self.names[str(url.hostname)])) as far, contextlib.suppress(OSError):
                if is_tunnel:
                    near.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
                else:
                    far.sendall(f"GET {url.path} HTTP/1.0\r\n\r\n".encode())
                while (ready := select.select([near, far], [], [], 60)[0]) and (data := ready[0].recv(65536)):
                    (far if ready[0] is near else near).sendall(data)
            # Like some real proxies, it ends a tunnel with an error page.
            return Reply(502)

        return self.serve(handle, "")


class Server(LocalServer):
    def handle_error(self, *_: Any) -> None:
        """Ignores clients that reject the certificate or hang up."""


def files(content: dict[str, bytes]) -> Handler:
    """Serves files with entity tags. Like an object store, it matches paths literally."""

    def handle(request: Request) -> Reply:
        if request.path not in content:
            return Reply(404)
        tag = f'"{digest(content[request.path])}"'
        return Reply(304) if request.headers["If-None-Match"] == tag else Reply(200, content[request.path], {"ETag": tag})

    return handle


def registry(*versions: str) -> Handler:
    """Serves the repository `charts/shop`. Like Distribution, it needs the Accept header for a manifest."""
    blobs: dict[str, bytes] = {}
    manifests: dict[str, bytes] = {}
    tags = [version.replace("+", "_") for version in versions]
    for version, tag in zip(versions, tags, strict=True):
        parts = {
            "application/vnd.cncf.helm.config.v1+json": json.dumps({"apiVersion": "v2", "name": "shop", "version": version}).encode(),
            "application/vnd.cncf.helm.chart.content.v1.tar+gzip": archive("shop", version),
        }
        config, layer = ({"mediaType": kind, "digest": digest(content), "size": len(content)} for kind, content in parts.items())
        manifest = json.dumps({"schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": [layer]}).encode()
        blobs |= {digest(content): content for content in parts.values()}
        manifests |= {tag: manifest, digest(manifest): manifest}

    def handle(request: Request) -> Reply:
        kind, _, name = urllib.parse.unquote(request.path).removeprefix("/v2/charts/shop/").partition("/")
        if kind == "manifests" and name in manifests and MANIFEST in ",".join(request.headers.get_all("Accept", [])):
            return Reply(200, manifests[name], {"Content-Type": MANIFEST, "Docker-Content-Digest": digest(manifests[name])})
        if kind == "blobs" and name in blobs:
            return Reply(200, blobs[name])
        if kind == "tags":
            return document({"name": "charts/shop", "tags": tags})
        return document({}) if request.path == "/v2/" else Reply(404)

    return handle
