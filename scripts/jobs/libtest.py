"""Runs a part of a crate's tests as a job, with each `#[ignore = "needs X"]` test for which X is available.

It starts the executables that `build` has listed, and not Cargo, so that Clippy can use the build directory meanwhile.
"""

import argparse
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from .needs import has

INDEX_VARIABLE = "TEST_EXECUTABLES"
IGNORED = re.compile(r"(?m)^test (\S+)(?: - should panic)? \.\.\. ignored,? ?(.*)$")
TOTAL = re.compile(r"(?m)^test result: \w+\. (\d+) passed; (\d+) failed")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path, help="the crate's directory")
    parser.add_argument("target", help="the name of an integration test executable, or `unit`")
    parser.add_argument("--only", metavar="MODULE", help="run the tests of this top-level module")
    parser.add_argument("--without", metavar="MODULE", nargs="*", default=[], help="omit the tests of these top-level modules")
    arguments = parser.parse_args()
    directory = arguments.directory.resolve()
    executables = json.loads(Path(os.environ[INDEX_VARIABLE]).read_text())[f"{directory}:{arguments.target}"]

    runs = []
    for executable in executables:
        listed = subprocess.check_output([executable, "--list", "--format=terse"], cwd=directory, text=True)
        names = select(re.findall(r"(?m)^(\S+): test$", listed), arguments.only, arguments.without)
        if not names:
            continue
        runs.append(execute([executable, "--exact", *names], directory))
        runnable, skipped = sort_ignored(runs[-1].stdout, has)
        for line in skipped:
            print(f"# skipped {directory.name}/{line}")
        if runnable:
            runs.append(execute([executable, "--ignored", "--exact", *runnable], directory))
    # A test can start its own executable, whose total comes earlier.
    totals = [TOTAL.findall(run.stdout)[-1:] or [("0", "1")] for run in runs]
    print(f"# {sum(int(total[0][0]) for total in totals)} passed, {sum(int(total[0][1]) for total in totals)} failed")
    return int(any(run.returncode != 0 for run in runs))


def select(names: Sequence[str], only: str | None, without: Sequence[str]) -> list[str]:
    modules = {name: name.partition("::")[0] if "::" in name else "" for name in names}
    return [name for name, module in modules.items() if only in (None, module) and module not in without]


def sort_ignored(output: str, is_available: Callable[[str], bool]) -> tuple[list[str], list[str]]:
    """Returns the ignored tests that can run, and the others with their reasons. Measurements are neither."""
    runnable, skipped = [], []
    for name, reason in IGNORED.findall(output):
        if "measure_" in name:
            continue
        if reason.startswith("needs ") and is_available(reason.removeprefix("needs ")):
            runnable.append(name)
        else:
            skipped.append(f"{name}: {reason or 'ignored without a reason'}")
    return runnable, skipped


def execute(command: list[str], directory: Path) -> subprocess.CompletedProcess[str]:
    """Runs tests in the environment of `cargo test`. The output is copied as it comes, so that a timeout shows which test hangs."""
    environment = {"PROPTEST_RNG_SEED": "1", **os.environ, "CARGO_MANIFEST_DIR": str(directory)}
    lines = []
    with subprocess.Popen([*command, "--color=never"], cwd=directory, env=environment, stdout=subprocess.PIPE, text=True, errors="replace") as process:
        for line in process.stdout or []:
            print(line, end="", flush=True)
            lines.append(line)
    return subprocess.CompletedProcess(command, process.returncode, "".join(lines))


if __name__ == "__main__":
    sys.exit(main())
