"""A stand-in for cluster-gateway, through which vela-core reaches member clusters on the loopback interface."""

import re
import threading
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from compat.differential.servers import Server

ROUTE = re.compile(r"/apis/cluster\.core\.oam\.dev/v1alpha1/clustergateways/([^/]+)/proxy(/.*)")


class Gateway(ThreadingHTTPServer):
    """Forwards requests to the given servers, as their administrator. Watches are not supported."""

    request_queue_size = 128

    def __init__(self, ports: dict[str, int]) -> None:
        super().__init__(("127.0.0.1", 0), Proxy)
        self.ports = ports

    def start(self, stack: ExitStack) -> str:
        """Serve until the stack is closed, and return the URL."""
        threading.Thread(target=self.serve_forever, daemon=True).start()
        stack.callback(self.server_close)
        stack.callback(self.shutdown)
        return f"http://127.0.0.1:{self.server_port}"


class Proxy(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Gateway

    def setup(self) -> None:
        super().setup()
        self.members = {name: Server(port).connection for name, port in self.server.ports.items()}

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        route = ROUTE.fullmatch(self.path)
        if not route or route[1] not in self.members:
            return self.send_error(404)
        headers = {
            name: self.headers[name] for name in ("Accept", "Content-Type", "User-Agent") if name in self.headers
        }
        member = self.members[route[1]]
        member.request(self.command, route[2], body, {**headers, "Authorization": "Bearer admintoken"})
        response = member.getresponse()
        data = response.read()
        self.send_response(response.status)
        self.send_header("Content-Type", response.headers.get("Content-Type", "application/json"))
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = forward

    def log_message(self, format: str, *args: object) -> None:
        """Keep requests out of the report."""
