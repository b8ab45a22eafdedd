#!/usr/bin/env python3
"""image.py NAME DIRECTORY CONFIG: writes a directory to standard output as an OCI image. CONFIG is its configuration in JSON."""

import hashlib
import io
import json
import sys
import tarfile


def add(archive: tarfile.TarFile, path: str, data: bytes) -> None:
    entry = tarfile.TarInfo(path)
    entry.size = len(data)
    archive.addfile(entry, io.BytesIO(data))


def add_blob(archive: tarfile.TarFile, kind: str, content: object) -> dict[str, object]:
    """Adds bytes or a JSON document, and returns the descriptor."""
    data = content if isinstance(content, bytes) else json.dumps(content).encode()
    digest = hashlib.sha256(data).hexdigest()
    add(archive, f"blobs/sha256/{digest}", data)
    return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(data)}


def main() -> None:
    name, directory, settings = sys.argv[1:]
    files = io.BytesIO()
    with tarfile.open(fileobj=files, mode="w") as archive:
        archive.add(directory, ".")
    with tarfile.open(fileobj=sys.stdout.buffer, mode="w|") as archive:
        layer = add_blob(archive, "layer.v1.tar", files.getvalue())
        image = {
            "architecture": "amd64",
            "os": "linux",
            "config": {"Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin"], **json.loads(settings)},
            "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]},
        }
        config = add_blob(archive, "config.v1+json", image)
        manifest = add_blob(archive, "manifest.v1+json", {"schemaVersion": 2, "config": config, "layers": [layer]})
        manifest["annotations"] = {"io.containerd.image.name": name}
        add(archive, "index.json", json.dumps({"schemaVersion": 2, "manifests": [manifest]}).encode())
        add(archive, "oci-layout", b'{"imageLayoutVersion": "1.0.0"}')


if __name__ == "__main__":
    main()
