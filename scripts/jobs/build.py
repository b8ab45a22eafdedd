"""Builds the executables that some jobs run, with the profile of a plain `cargo test`."""

import json
import os
import subprocess
import time
from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryFile

from .job import Job, JobError
from .report import SILENCE_SECONDS
from .workspace import Crate

UNIT_TESTS = "unit"
WRAPPER = Path(__file__).resolve().parents[1] / "lib/rustc"


def build(jobs: Sequence[Job], crates: Mapping[str, Crate], index: Path) -> None:
    """Writes the path of each test executable to `index`, by `PACKAGE_DIRECTORY:TARGET`. Cargo shows its progress."""
    tested = {crates[job.tests_of].spec for job in jobs if job.tests_of}
    executables = defaultdict(list)
    for message in cargo(["test", "--no-run", "--tests"], tested).splitlines():
        artifact = json.loads(message)
        if artifact.get("executable") and artifact["profile"]["test"]:
            target = artifact["target"]["name"] if artifact["target"]["kind"] == ["test"] else UNIT_TESTS
            executables[f"{Path(artifact['manifest_path']).parent.resolve()}:{target}"].append(artifact["executable"])
    index.write_text(json.dumps(executables))
    cargo(["build", "--bins"], {crates[job.binary_of].spec for job in jobs if job.binary_of})


def cargo(arguments: list[str], packages: set[str]) -> bytes:
    if not packages:
        return b""
    command = ["cargo", *arguments, "--locked", "--message-format=json-render-diagnostics", *(f"--package={name}" for name in sorted(packages))]
    started = time.monotonic()
    environment = {"RUSTC_WRAPPER": str(WRAPPER), **os.environ}
    with TemporaryFile() as messages, subprocess.Popen(command, stdout=messages, env=environment) as process:
        try:
            while process.returncode is None:
                try:
                    process.wait(3 * SILENCE_SECONDS)
                except subprocess.TimeoutExpired:
                    print(f"building for {time.monotonic() - started:.0f} s", flush=True)
        finally:
            process.terminate()
        if process.returncode != 0:
            raise JobError("the build failed")
        messages.seek(0)
        return messages.read()
