"""A kubelet's HTTP API on the loopback interface. It runs nothing, and records the requests that it receives."""

import base64
import hashlib
import io
import json
import os
import ssl
import struct
import sys
import tarfile
import threading
import zlib
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler
from typing import NamedTuple
from urllib.parse import parse_qs, urlsplit

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tenancy"))

from local_server import LocalServer

FILE = bytes(range(256)) * 8192
STDOUT, STATUS = 1, 3
SYN_REPLY, RST_STREAM, FIN = 0x80030002, 0x80030003, 1 << 24
FDICT = 0x20
STREAMS = {"input": "stdin", "output": "stdout", "error": "stderr", "tty": "resize"}


class Received(NamedTuple):
    line: str
    headers: str
    body: bytes
    certificate: str


class Kubelet(LocalServer):
    """Without TLS, it stands in for a Pod."""

    def __init__(self, tls: ssl.SSLContext | None) -> None:
        super().__init__(Handler)
        self.received: list[Received] = []
        self.disconnected = threading.Event()
        self.start(tls)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Kubelet

    def serve(self) -> None:
        self.close_connection = True
        peer = self.connection.getpeercert() if isinstance(self.connection, ssl.SSLSocket) else None
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.received.append(Received(f"{self.command} {self.path}", str(self.headers), body, str(peer or "")))
        url = urlsplit(self.path)
        query, last = parse_qs(url.query), url.path.split("/")[-1]
        if last.isdigit():
            self.reply(int(last), b"the reason\n", Location=query.get("to", ["/"])[0])
        elif self.headers["Upgrade"] == "SPDY/3.1":
            upgrade = {"Connection": "Upgrade", "Upgrade": "SPDY/3.1"}
            if "output" in query:
                self.head(101, upgrade | {"X-Stream-Protocol-Version": "v4.channel.k8s.io"})
                self.spdy(query)
            else:
                self.head(101, upgrade)
                self.wfile.write(self.rfile.read(4).upper())
        elif self.headers["Upgrade"]:
            self.websocket(query)
        elif last.endswith(".html"):
            page = b'<a href="/next">'
            self.reply(200, page, **{"Content-Type": "text/html", "Content-Length": str(len(page) + (last == "broken.html"))})
        elif "follow" in query or last == "broken":
            self.head(200, {"Transfer-Encoding": "chunked"})
            self.wfile.write(b"6\r\nfirst\n\r\n")
            if last != "broken":
                self.rfile.read(1)
                self.server.disconnected.set()
        else:
            self.reply(200, b"hello\n")

    do_GET = do_HEAD = do_OPTIONS = do_POST = do_PUT = do_PATCH = do_DELETE = serve

    def log_message(self, format: str, *args: object) -> None:
        pass

    def head(self, code: int, headers: dict[str, str]) -> None:
        self.send_response(code)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()

    def reply(self, code: int, body: bytes, **headers: str) -> None:
        self.head(code, {"Content-Length": str(len(body)), **headers})
        if self.command != "HEAD":
            self.wfile.write(body)

    def spdy(self, query: dict[str, list[str]]) -> None:
        """Print the command and its input. The commands tar, fail, crash and hang are special."""
        streams = self.accept_streams(["error", *(kind for name, kind in STREAMS.items() if name in query)])
        command, is_reading = query.get("command", ["attached"]), "stdin" in streams
        self.write_frame(streams["stdout"], archive(command[-1]) if command[0] == "tar" else " ".join(command).encode())
        while is_reading:
            stream, is_last, payload = self.read_frame()
            if stream == streams["stdin"]:
                self.write_frame(streams["stdout"], payload)
                is_reading = not is_last
        if command == ["crash"]:
            return
        if command != ["hang"]:
            failure = {"status": "Failure", "reason": "NonZeroExitCode", "details": {"causes": [{"reason": "ExitCode", "message": "3"}]}}
            self.write_frame(streams["error"], json.dumps(failure if command == ["fail"] else {"status": "Success"}).encode())
            for stream in streams.values():
                self.write_frame(RST_STREAM, struct.pack("!II", stream, 5))
        self.rfile.read()

    def accept_streams(self, kinds: list[str]) -> dict[str, int]:
        """Return the ID of each stream. client-go's headers need SPDY's dictionary, so its order, `kinds`, is assumed."""
        streams, headers, replies, has_dictionary = {}, zlib.decompressobj(), zlib.compressobj(), False
        for index, kind in enumerate(kinds):
            payload = self.read_frame()[2]
            has_dictionary |= index == 0 and bool(payload[11] & FDICT)
            streams[kind if has_dictionary else headers.decompress(payload[10:])[22:].decode()] = int.from_bytes(payload[:4], "big")
            self.write_frame(SYN_REPLY, payload[:4] + replies.compress(bytes(4)) + replies.flush(zlib.Z_SYNC_FLUSH))
        return streams

    def read_frame(self) -> tuple[int, bool, bytes]:
        first, second = struct.unpack("!II", self.rfile.read(8))
        return first, bool(second & FIN), self.rfile.read(second % FIN)

    def write_frame(self, first: int, payload: bytes) -> None:
        self.wfile.write(struct.pack("!II", first, len(payload)) + payload)

    def websocket(self, query: dict[str, list[str]]) -> None:
        key = self.headers["Sec-WebSocket-Key"] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
        accept, protocol = base64.b64encode(hashlib.sha1(key.encode()).digest()).decode(), self.headers["Sec-WebSocket-Protocol"]
        self.head(101, {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Accept": accept, "Sec-WebSocket-Protocol": protocol})
        messages = self.messages()
        if "port" in query:
            for channel, port in enumerate(port for port in query["port"][0].split(",") for _ in ("data", "error")):
                self.send(channel, struct.pack("<H", int(port)))
            for message in messages:
                self.send(message[0], message[1:].upper())
            return
        self.send(STDOUT, " ".join(query["command"]).encode())
        self.send(STATUS, b'{"status": "Success"}')
        self.wfile.write(b"\x88\x02\x03\xe8")
        list(messages)

    def send(self, channel: int, data: bytes) -> None:
        self.wfile.write(bytes([0x82, 1 + len(data), channel]) + data)

    def messages(self) -> Iterator[bytes]:
        """Yield the client's messages, which must be shorter than 126 bytes, until it closes the WebSocket."""
        while (head := self.rfile.read(6)) and head[0] != 0x88:
            payload = bytes(byte ^ head[2 + index % 4] for index, byte in enumerate(self.rfile.read(head[1] & 127)))
            if head[0] in (0x81, 0x82):
                yield payload


def archive(path: str) -> bytes:
    buffer, entry = io.BytesIO(), tarfile.TarInfo(path.lstrip("/"))
    entry.size = len(FILE)
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        tar.addfile(entry, io.BytesIO(FILE))
    return buffer.getvalue()
