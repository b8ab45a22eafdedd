"""Remembers across runs and checkouts which jobs have passed for which inputs, and how long they took."""

import contextlib
import hashlib
import os
import re
import subprocess
import time
from collections.abc import Mapping
from pathlib import Path

from .job import Files, Job, Result
from .selection import Passed
from .tree import Tree

RETENTION_SECONDS = 30 * 24 * 3600
# The variables that change the build, or the product that the tests start.
SETTINGS = ("STANCHION_", "PROPTEST_", "RUSTFLAGS", "CARGO_PROFILE_", "CARGO_ENCODED_RUSTFLAGS")
# A variable that source code reads in Rust, Python, JavaScript or the shell.
VARIABLE = re.compile(r"""(?:\bvar(?:_os)?\("|environ(?:\.get\(|\[)"|getenv\("|process\.env\.|\$\{(?=\w+:[-=]))([A-Z][A-Z0-9_]+)""")
# These differ between terminals or checkouts, and select no test.
NEUTRAL = {"STANCHION", "STANCHION_DEV_CACHE", "STANCHION_JOBS", "STANCHION_STRICT", "CARGO_TARGET_DIR", "KUBECONFIG", "NO_COLOR", "PATH", "TERM"}


class Passes:
    """A directory with an empty file for each pass, named by the digest of the job and its inputs."""

    def __init__(self, directory: Path, tree: Tree, common: Files, environment: str) -> None:
        """Every job depends on the files in `common`, and on the description of the machine in `environment`."""
        self.directory = directory
        self.tree = tree
        self.common = common
        self.environment = environment
        directory.mkdir(parents=True, exist_ok=True)

    def of(self, job: Job) -> Passed:
        if self.marker(job, job.inputs).exists():
            return Passed.ALL_INPUTS
        return Passed.SUBJECTS if self.marker(job, job.subjects, "subjects").exists() else Passed.NOTHING

    def record(self, job: Job, result: Result) -> None:
        """Records a complete pass. A failure revokes an earlier pass, so that the job stays due."""
        for marker in (self.marker(job, job.inputs), self.marker(job, job.subjects, "subjects")):
            if result.failed:
                marker.unlink(missing_ok=True)
            elif not result.skipped and self.tree.is_unchanged(job.inputs | self.common):
                marker.touch()

    def renew(self, job: Job) -> None:
        """Extends the retention of a job's pass with all current inputs, which also covers subjects that were chosen later."""
        self.marker(job, job.inputs).touch()
        self.marker(job, job.subjects, "subjects").touch()

    def forget_old(self) -> None:
        for marker in self.directory.iterdir():
            with contextlib.suppress(FileNotFoundError):
                if marker.stat().st_mtime < time.time() - RETENTION_SECONDS:
                    marker.unlink()

    def marker(self, job: Job, files: Files, scope: str = "inputs") -> Path:
        contents = [name + self.tree.digests[name] for name in sorted(files | self.common)]
        text = "\0".join([scope, self.environment, job.name, *job.command, *contents])
        return self.directory / hashlib.sha256(os.fsencode(text)).hexdigest()


class Times:
    """A table with each job's name, wall time and CPU time in seconds, from its last pass."""

    def __init__(self, file: Path) -> None:
        self.file = file
        self.seconds: dict[str, tuple[float, float]] = {}
        for line in file.read_text().splitlines() if file.exists() else []:
            # The heading is no measurement, and a damaged line only changes the order of the jobs.
            with contextlib.suppress(ValueError):
                name, wall, cpu = line.split("\t")
                self.seconds[name] = float(wall), float(cpu)

    def wall_seconds(self, job: Job) -> float | None:
        return self.seconds[job.name][0] if job.name in self.seconds else None

    def record(self, job: Job, result: Result) -> None:
        if result.failed or not result.wall_seconds:
            return
        self.seconds[job.name] = result.wall_seconds, result.cpu_seconds
        rows = sorted(self.seconds.items(), key=lambda row: -row[1][1])
        temporary = self.file.with_suffix(f".{os.getpid()}")
        temporary.write_text("job\twall\tcpu\n" + "".join(f"{name}\t{wall:.1f}\t{cpu:.1f}\n" for name, (wall, cpu) in rows))
        temporary.replace(self.file)


def describe_environment(tree: Tree, variables: Mapping[str, str]) -> str:
    """Returns what can change a result outside the checkout: the compiler, the settings of tests, and the corpus."""
    compiler = subprocess.check_output(["rustc", "--version", "--verbose"], cwd=tree.root, text=True)
    sources = tree.matching("*.rs", "*.py", "*.js", "*.sh", "*/run", "*/test")
    read = {name for file in sources for name in VARIABLE.findall(tree.text(file))}
    settings = [f"{name}={value}" for name, value in variables.items() if (name in read or name.startswith(SETTINGS)) and name not in NEUTRAL]
    corpus = tree.root / variables.get("STANCHION_SHARED", "../shared")
    files = [file for part in ("conformance", "crds", "openapi") for file in (corpus / part).rglob("*") if file.is_file()]
    digests = [f"{file.relative_to(corpus)} {hashlib.sha256(file.read_bytes()).hexdigest()}" for file in files]
    return "\n".join([compiler, *sorted(settings), *sorted(digests)])
