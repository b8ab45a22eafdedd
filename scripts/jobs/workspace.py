"""Derives from Cargo's metadata and the Rust source which files each crate and each test depends on."""

import json
import os
import re
import subprocess
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

from .job import Files, JobError
from .tree import Tree, union

# A statement that can name a file, from the start of its line to its end.
FILE_STATEMENT = re.compile(r"(?m)^.*(?:CARGO_MANIFEST_DIR|\binclude(?:_str|_bytes)?!|#\[path\b)[^;]*")
# A string that leads out of a directory, up to its end or its first placeholder.
OUTWARD_PATH = re.compile(r'"(?:\{\})?/?(\.\.[^"{]*)(["{])')
TEST_MODULE = re.compile(r"#\[cfg\(test\)\]\s*mod \w+ \{")


@dataclass(frozen=True)
class Crate:
    name: str
    # Selects the package in a Cargo command. A dependency can have the same name.
    spec: str
    directory: str
    dependencies: tuple[str, ...]
    test_dependencies: tuple[str, ...]
    has_unit_tests: bool
    has_doctests: bool
    # The root file of each integration test executable, by its name.
    executables: dict[str, str]


class Workspace:
    def __init__(self, tree: Tree, metadata: dict[str, Any]) -> None:
        self.tree = tree
        self.target_directory = Path(metadata["target_directory"])
        members = {package["name"] for package in metadata["packages"]}
        self.crates = {package["name"]: parse_crate(package, members, metadata["workspace_root"]) for package in metadata["packages"]}
        self.source = cache(self.find_source)
        self.references = cache(self.find_references)

    @classmethod
    def load(cls, tree: Tree) -> Workspace:
        command = ["cargo", "metadata", "--no-deps", "--format-version=1"]
        result = subprocess.run(command, cwd=tree.root, stdout=subprocess.PIPE, check=False)
        if result.returncode != 0:
            raise JobError("failed to read the workspace's manifests")
        return cls(tree, json.loads(result.stdout))

    def code(self, *names: str, without: frozenset[str] = frozenset()) -> Files:
        """Returns the files that are compiled into some crates or their dependencies. It does not follow those in `without`."""
        return union(self.source(name) for name in closure(names, lambda name: set(self.crates[name].dependencies) - without))

    def test_code(self, name: str) -> Files:
        """Returns the files that are compiled into the libraries that a crate's tests link."""
        return self.code(name, *self.crates[name].test_dependencies)

    def with_references(self, name: str, files: Files) -> Files:
        """Adds to some files of a crate those that they include or open by a relative path."""
        return files | union(self.references(name, file, True) for file in files)

    def modules(self, main: str) -> dict[str, Files]:
        """Returns the files of each top-level module of an executable."""
        directory = os.path.dirname(main)
        names = re.findall(r"(?m)^(?:pub )?mod (\w+);", self.tree.text(main))
        return {name: self.tree.find(f"{directory}/{name}.rs") | self.tree.find(f"{directory}/{name}") for name in names}

    def with_imports(self, modules: dict[str, Files], name: str) -> Files:
        """Returns the files of a module, and of the sibling modules that it may import."""

        def imports(importer: str) -> set[str]:
            text = "".join(self.tree.text(file) for file in modules[importer] if file.endswith(".rs"))
            paths = re.findall(r"\buse (?:crate|super)::[^;]*|\b(?:crate|super)::[\w:]+", text)
            return modules.keys() & re.findall(r"\w+", " ".join(paths))

        return union(modules[module] for module in closure([name], imports))

    def find_source(self, name: str) -> Files:
        directory = self.crates[name].directory
        files = self.tree.find(directory) - self.tree.find(f"{directory}/tests") - self.tree.find(f"{directory}/examples")
        if not directory.startswith("crates/"):
            # The directory also has scripts, which no crate reads.
            files = self.tree.require(f"{directory}/Cargo.toml", f"{directory}/src")
        return files | union(self.references(name, file, False) for file in files)

    def find_references(self, name: str, file: str, with_tests: bool) -> Files:
        if not file.endswith(".rs") or (file.endswith("/tests.rs") and not with_tests):
            return frozenset()
        text = self.tree.text(file)
        if not with_tests:
            text = TEST_MODULE.split(text)[0]
        paths = outward_paths(text, file, self.crates[name].directory)
        return union(self.tree.files if path == "." else self.tree.find(path) for path in paths)


def outward_paths(text: str, file: str, crate_directory: str) -> set[str]:
    """Returns the paths with `..` that Rust source includes or opens, relative to the repository's root."""
    paths: set[str] = set()
    if not OUTWARD_PATH.search(text):
        return paths
    for statement in FILE_STATEMENT.findall(text):
        base = crate_directory if "CARGO_MANIFEST_DIR" in statement else os.path.dirname(file)
        for path, end in OUTWARD_PATH.findall(statement):
            # A placeholder can stand for any file of the directory, and a module can have submodules beside it.
            is_partial = end == "{" or path.endswith("/mod.rs")
            paths.add(os.path.normpath(os.path.join(base, os.path.dirname(path) if is_partial else path)))
    return paths


def closure(start: Iterable[str], successors: Callable[[str], Iterable[str]]) -> set[str]:
    found = set(start)
    pending = list(found)
    while pending:
        new = set(successors(pending.pop())) - found
        found |= new
        pending += new
    return found


def parse_crate(package: dict[str, Any], members: set[str], root: str) -> Crate:
    dependencies = [dependency for dependency in package["dependencies"] if dependency["name"] in members and "path" in dependency]
    targets = package["targets"]
    return Crate(
        name=package["name"],
        spec=f"{package['name']}@{package['version']}",
        directory=os.path.relpath(os.path.dirname(package["manifest_path"]), root),
        dependencies=tuple(dependency["name"] for dependency in dependencies if dependency["kind"] != "dev"),
        test_dependencies=tuple(dependency["name"] for dependency in dependencies if dependency["kind"] == "dev"),
        has_unit_tests=any(target["test"] and target["kind"] != ["test"] for target in targets),
        has_doctests=any(target["doctest"] for target in targets),
        executables={target["name"]: os.path.relpath(target["src_path"], root) for target in targets if target["kind"] == ["test"]},
    )
