"""Reads the objects to test from manifest files."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

from .servers import Json

SERVER_SET = {
    "managedFields",
    "uid",
    "resourceVersion",
    "creationTimestamp",
    "deletionTimestamp",
    "selfLink",
    "generateName",
    "namespace",
}


class Loader(yaml.SafeLoader):
    """Leaves timestamps and `=` as strings, as kubectl does."""


for tag in ("timestamp", "value"):
    Loader.add_constructor(f"tag:yaml.org,2002:{tag}", lambda _, node: node.value)


def at(value: Any, path: str) -> Any:
    """Return the value at a dotted path, or None."""
    for key in path.split("."):
        value = value.get(key) if isinstance(value, dict) else None
    return value


def read(paths: list[Path]) -> Iterator[Json]:
    """Yield each object in files and directories, without the metadata that a server sets."""
    for path in paths:
        if path.is_dir():
            yield from read(sorted(f for f in path.rglob("*") if f.suffix in (".yaml", ".yml", ".json")))
            continue
        try:
            # The detour through JSON expands aliases into independent copies.
            documents = json.loads(json.dumps(list(yaml.load_all(path.read_bytes(), Loader))))
        except yaml.YAMLError as error:
            raise ValueError(f"failed to parse {path}: {error}") from error
        for document in documents:
            for item in at(document, "items") or [document]:
                if at(item, "apiVersion") and at(item, "kind"):
                    metadata = item.get("metadata") or {}
                    if "generateName" in metadata:
                        metadata.setdefault("name", "generated")
                    yield {**item, "metadata": {k: v for k, v in metadata.items() if k not in SERVER_SET}}
