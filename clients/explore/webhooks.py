"""Serves the admission or conversion webhook of an operator in this directory."""

import http.server
import json
import os
import ssl
import threading
from collections.abc import Callable

from databases import Json  # type: ignore[import-not-found]


def serve(answer: Callable[[Json], Json | None]) -> None:
    """Answers the request of each review in the background. Without an answer, the status is 500."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            request = review.pop("request")
            if (response := answer(request)) is None:
                self.send_error(500)
                return
            body = json.dumps(review | {"response": response | {"uid": request["uid"]}}).encode()
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    directory = os.environ["STANCHION_WEBHOOK_CERT_DIR"]
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(f"{directory}/tls.crt", f"{directory}/tls.key")
    server = http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["STANCHION_WEBHOOK_PORT"])), Handler)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
