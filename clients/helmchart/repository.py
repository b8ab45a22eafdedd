"""Builds small charts, and serves them on loopback from a chart repository."""

import gzip
import hashlib
import http.server
import io
import json
import tarfile
import threading
from typing import Any

from cluster import Json

# Every chart has these templates. The value `objects` adds manifests.
TEMPLATES = {
    "settings": """{apiVersion: v1, kind: ConfigMap, metadata: {name: settings},
        data: {chart: {{ quote .Chart.Name }}, version: {{ quote .Chart.Version }}, color: {{ quote .Values.color }} }}""",
    "password": "{apiVersion: v1, kind: Secret, metadata: {name: password}, data: {password: {{ randAlphaNum 20 | b64enc | quote }} }}",
    "objects": "{{ range .Values.objects }}\n---\n{{ toYaml . }}\n{{ end }}",
}


def archive(name: str, version: str, *objects: Json, templates: dict[str, str] = TEMPLATES) -> bytes:
    """Returns a packaged chart that contains some objects in addition to the common templates."""
    files = {"Chart.yaml": json.dumps({"apiVersion": "v2", "name": name, "version": version}), "values.yaml": "color: white\n"}
    files |= {f"templates/{file}.yaml": f"# {file}\n{text}\n" for file, text in templates.items()}
    files |= {f"templates/fixed-{i}.yaml": f"# fixed\n{json.dumps(obj)}\n" for i, obj in enumerate(objects)}
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for file, text in files.items():
            entry = tarfile.TarInfo(f"{name}/{file}")
            entry.size = len(text)
            tar.addfile(entry, io.BytesIO(text.encode()))
    return gzip.compress(buffer.getvalue(), mtime=0)


class Repository(http.server.ThreadingHTTPServer):
    """A chart repository that records the requested paths."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.url = f"http://{self.address}"
        self.files: dict[str, bytes] = {}
        self.entries: dict[str, dict[str, Json]] = {}
        self.redirects: dict[str, str] = {}
        # The paths that respond with 503.
        self.unavailable: set[str] = set()
        self.requests: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def publish(self, name: str, version: str, *objects: Json, url: str = "", templates: dict[str, str] = TEMPLATES) -> Json:
        """Adds or replaces a chart, and returns the property `chart` for it. `url` replaces the archive's address in the index."""
        file, content = f"{name}-{version}.tgz", archive(name, version, *objects, templates=templates)
        entry = {"apiVersion": "v2", "name": name, "version": version, "digest": hashlib.sha256(content).hexdigest(), "urls": [url or file]}
        self.entries.setdefault(name, {})[version] = entry
        index = {"apiVersion": "v1", "entries": {chart: list(versions.values()) for chart, versions in self.entries.items()}}
        self.files |= {f"/{file}": content, "/index.yaml": json.dumps(index).encode()}
        return {"source": name, "repoURL": self.url, "version": version}

    def handle_error(self, *_: Any) -> None:
        """Ignores the connections of killed clients."""


class Handler(http.server.BaseHTTPRequestHandler):
    server: Repository

    def do_GET(self) -> None:
        self.server.requests.append(self.path)
        content, location = self.server.files.get(self.path, b""), self.server.redirects.get(self.path)
        self.send_response(503 if self.path in self.server.unavailable else 302 if location else 200 if content else 404)
        if location:
            self.send_header("Location", location)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def log_message(self, *_: Any) -> None:
        pass
