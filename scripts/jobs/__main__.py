"""The commands behind scripts/check, scripts/test, clients/run and .ci/run."""

import argparse
import os
import random
import signal
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from . import scheduler
from .build import build
from .catalog import Catalog
from .job import Files, Job, JobError, Result
from .libtest import INDEX_VARIABLE
from .memory import Passes, Times, describe_environment
from .needs import has
from .report import Report, listing
from .selection import Decision, decide, unclaimed
from .tree import Tree
from .workspace import Workspace


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    commands = parser.add_subparsers(dest="command", required=True)
    check = commands.add_parser("check", prog="scripts/check", description="Lint and test what has changed since the jobs last passed.")
    check.add_argument("--all", action="store_true", help="also run the deferred jobs, which use the changed code but have other subjects")
    check.add_argument("--fail-fast", action="store_true", help="stop at the first job that fails")
    test = commands.add_parser("test", prog="scripts/test", description="Run every test whose prerequisites are available, and list the others.")
    test.add_argument("--fresh-seeds", action="store_true", help="run the crates' tests and the simulator with a random seed, or STANCHION_SEED")
    test.add_argument("--lint", action="store_true", help="also run the linters")
    test.add_argument("--long", action="store_true", help="also run the jobs that are too long for CI")
    clients = commands.add_parser("clients", prog="clients/run", description="Test $STANCHION, or a new build, with real clients and the docs.")
    for command in (check, test, clients):
        command.add_argument("--list", action="store_true", help="print the jobs instead of running them")
        command.add_argument("names", metavar="NAME", nargs="*", help="only the jobs whose name contains a NAME, such as crates/keeper or docs")
    parser.set_defaults(fail_fast=False, fresh_seeds=False, lint=False, long=True)
    return parser.parse_args()


def main() -> bool:
    arguments = parse_arguments()
    started = time.monotonic()
    if arguments.fresh_seeds:
        seed = os.environ.setdefault("STANCHION_SEED", str(random.randrange(1 << 30)))
        os.environ["PROPTEST_RNG_SEED"] = seed
        print(f"STANCHION_SEED={seed}")
    tree = Tree(Path.cwd())
    workspace = Workspace.load(tree)
    catalog = Catalog(tree, workspace)
    jobs = requested(catalog, arguments)

    cache = Path(os.environ["STANCHION_DEV_CACHE"])
    common = unclaimed(tree.files, catalog.jobs, catalog.untested)
    foreign_binary = os.environ.get("STANCHION") if arguments.command == "clients" else None
    environment = describe_environment(tree, os.environ) + (f"\nforeign binary {foreign_binary}" if foreign_binary else "")
    passes = Passes(cache / "passed", tree, common, environment)
    passes.forget_old()
    notes: list[str] = []
    if arguments.command == "check":
        jobs, notes = due(jobs, passes, common, arguments.all)
    elif not arguments.long and not arguments.names and (long := [job for job in jobs if job.is_long]):
        notes.append(listing(f"Not run: {len(long)} jobs are too long for CI; scripts/test --long runs them.", long, jobs))
        jobs = [job for job in jobs if not job.is_long]
    if arguments.list:
        print(*(job.name for job in jobs), *notes, sep="\n")
        return True

    os.environ["STANCHION"] = foreign_binary or str(workspace.target_directory / "debug/stanchion")
    os.environ["SIMULATE"] = str(workspace.target_directory / "debug/simulate")
    times = Times(cache / "times.tsv")
    report = Report(len(jobs), os.environ.get("STANCHION_STRICT") == "1")
    capacity = scheduler.Capacity(job_limit())
    # More threads than cores, because the tests often wait.
    os.environ.setdefault("RUST_TEST_THREADS", str(2 * capacity.cores))
    # By default, kubectl and Helm spend over a third of a short run on collecting a small heap.
    os.environ.setdefault("GOGC", "400")

    def finished(job: Job, result: Result) -> bool:
        report.finished(job, result)
        passes.record(job, result)
        times.record(job, result)
        return not (result.failed and arguments.fail_fast)

    jobs = without_missing_prerequisites(jobs, report)
    # Starting with the longest jobs ends a run soonest, and starting with the shortest finds a failure soonest.
    jobs.sort(key=lambda job: times.wall_seconds(job) or scheduler.TIMEOUT_SECONDS, reverse=not arguments.fail_fast)
    with TemporaryDirectory() as directory:
        index = Path(directory, "executables.json")
        os.environ[INDEX_VARIABLE] = str(index)
        build([] if foreign_binary else jobs, workspace.crates, index)
        built = time.monotonic()
        scheduler.run(jobs, capacity, finished, report.waiting)
    cpu_seconds = sum(result.cpu_seconds for result in report.results.values())
    notes.append(f"{built - started:.0f} s to build, and {time.monotonic() - built:.0f} s for {len(report.results)} jobs with {cpu_seconds:.0f} s of CPU: see {times.file}")
    return report.conclude(notes)


def requested(catalog: Catalog, arguments: argparse.Namespace) -> list[Job]:
    if arguments.command == "clients":
        jobs = catalog.client_jobs
    elif arguments.fresh_seeds:
        jobs = catalog.rust_jobs
    else:
        jobs = [job for job in catalog.jobs if arguments.command == "check" or arguments.lint or not job.is_lint]
    if unknown := [name for name in arguments.names if not any(name in job.name for job in jobs)]:
        raise JobError(f"no job matches {', '.join(unknown)}; --list prints their names")
    return [job for job in jobs if not arguments.names or any(name in job.name for name in arguments.names)]


def due(jobs: Sequence[Job], passes: Passes, common: Files, is_thorough: bool) -> tuple[list[Job], list[str]]:
    """Returns the jobs that a check runs, and the notes that explain the others."""
    groups: dict[Decision, list[Job]] = {decision: [] for decision in Decision}
    for job in jobs:
        groups[decide(passes.of(job), is_thorough)].append(job)
    reasons = {
        Decision.UNCHANGED: "have passed with the same inputs",
        Decision.DEFERRED: "use the changed code, but their subjects are unchanged; scripts/check --all runs them",
    }
    notes = [listing(f"Not run: {len(groups[key])} jobs {reason}.", groups[key], jobs) for key, reason in reasons.items() if groups[key]]
    if not notes:
        print("Every job is due. None has passed with this compiler, these settings and these files, which can affect any job:")
        print("   ", *sorted(common), flush=True)
    else:
        print(f"{len(groups[Decision.RUN])} of {len(jobs)} jobs are due.", flush=True)
    for job in groups[Decision.UNCHANGED]:
        passes.renew(job)
    return groups[Decision.RUN], notes


def without_missing_prerequisites(jobs: Sequence[Job], report: Report) -> list[Job]:
    """Returns the jobs that can run, and reports the others as skipped."""
    runnable = []
    for job in jobs:
        if missing := [need for need in job.needs if not has(need)]:
            report.finished(job, Result(0, 0, (f"{job.name}: needs {', '.join(missing)}",)))
        else:
            runnable.append(job)
    return runnable


def job_limit() -> int | None:
    text = os.environ.get("STANCHION_JOBS")
    if text and not (text.isdecimal() and int(text) > 0):
        raise JobError(f"STANCHION_JOBS must be a positive number, not {text}")
    return int(text) if text else None


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(0 if main() else 1)
    except JobError as error:
        print(f"error: {error}", file=sys.stderr)
        sys.exit(2)
    except KeyboardInterrupt:
        sys.exit(130)
