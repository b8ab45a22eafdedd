"""An HTTP server on a free loopback port, whose threads end when it is closed."""

import contextlib
import http.server
import socket
import ssl
import threading
import weakref
from typing import Any


class LocalServer(http.server.ThreadingHTTPServer):
    """OpenSSL frees its state when the process exits, and a thread that still uses a TLS connection then crashes the process."""

    daemon_threads = False

    def __init__(self, handler: type[http.server.BaseHTTPRequestHandler]) -> None:
        self.connections: weakref.WeakSet[socket.socket] = weakref.WeakSet()
        self.acceptor = threading.Thread(target=self.serve_forever, daemon=True)
        super().__init__(("127.0.0.1", 0), handler)

    def start(self, tls: ssl.SSLContext | None = None) -> None:
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.acceptor.start()

    def process_request(self, request: Any, client_address: Any) -> None:
        self.connections.add(request)
        super().process_request(request, client_address)

    def server_close(self) -> None:
        """Stops accepting, ends the open connections, and waits for their handlers."""
        if self.acceptor.is_alive():
            self.shutdown()
        for connection in list(self.connections):
            with contextlib.suppress(OSError):
                # SSLSocket's own method would discard the TLS state that a handler is using.
                socket.socket.shutdown(connection, socket.SHUT_RDWR)
        super().server_close()
