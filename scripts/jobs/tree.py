"""The files of the checkout, as they were when the run started."""

import hashlib
import os
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterable
from fnmatch import translate
from pathlib import Path

from .job import Files, JobError

GENERATED = {".git", ".venv", "__pycache__", "node_modules", "target"}


class Tree:
    def __init__(self, root: Path) -> None:
        self.root = root
        self.stamps = {name: stamp for name in sorted(list_files(root)) if (stamp := self.stamp(name))}
        self.digests = {name: self.digest(name) for name in self.stamps}
        self.files: Files = frozenset(self.digests)
        below = defaultdict(list)
        for name in self.files:
            for slash in re.finditer("/|$", name):
                below[name[: slash.start()]].append(name)
        self.below = {path: frozenset(names) for path, names in below.items()}

    def find(self, path: str) -> Files:
        """Returns a file, or the files below a directory."""
        return self.below.get(path, frozenset())

    def require(self, *paths: str) -> Files:
        """Like `find`, but rejects a path without files, so that a renamed input is not forgotten."""
        found = {path: self.find(path) for path in paths}
        if missing := [path for path, files in found.items() if not files]:
            raise JobError(f"a job needs {', '.join(missing)}, which does not exist; restore it, or update scripts/jobs/catalog.py")
        return union(found.values())

    def matching(self, *patterns: str) -> Files:
        """Returns the files that match a glob pattern, in which `*` also matches a slash."""
        return frozenset(filter(re.compile("|".join(map(translate, patterns))).match, self.files))

    def text(self, name: str) -> str:
        return (self.root / name).read_text(encoding="utf-8", errors="replace")

    def is_unchanged(self, files: Files) -> bool:
        """Returns whether nobody has written these files since the run started."""
        return all(self.stamp(name) == self.stamps[name] for name in files)

    def stamp(self, name: str) -> tuple[int, int] | None:
        try:
            status = os.lstat(self.root / name)
        except (FileNotFoundError, NotADirectoryError):
            return None
        return status.st_ctime_ns, status.st_size

    def digest(self, name: str) -> str:
        path = self.root / name
        content = path.read_bytes() if path.is_file() else os.fsencode(os.path.realpath(path))
        return hashlib.sha256(content).hexdigest() + ("x" if os.access(path, os.X_OK) else "-")


def union(sets: Iterable[Files]) -> Files:
    return frozenset[str]().union(*sets)


def list_files(root: Path) -> list[str]:
    """Lists the files that Git does not ignore or, in an unpacked archive, all that are not generated."""
    if (root / ".git").exists():
        command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        return [os.fsdecode(name) for name in subprocess.check_output(command, cwd=root).split(b"\0") if name]
    found = []
    for directory, directories, names in os.walk(root):
        directories[:] = set(directories) - GENERATED
        found += [str(Path(directory, name).relative_to(root)) for name in names]
    return found
