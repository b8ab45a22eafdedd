"""Prints the progress and the totals of a run."""

import re
import textwrap
import time
from collections.abc import Sequence

from .job import Job, Result
from .scheduler import TIMEOUT_SECONDS, Process

SILENCE_SECONDS = 20
PASSED_LINE = re.compile(r"ok - |test .* \.\.\. ok$")
FAILURE_LINE = re.compile(r" *not ok|.*panicked at|error")


class Report:
    def __init__(self, total: int, is_strict: bool) -> None:
        self.total = total
        self.is_strict = is_strict
        self.results: dict[str, Result] = {}
        self.printed = time.monotonic()

    def finished(self, job: Job, result: Result) -> None:
        self.results[job.name] = result
        state = "FAILED" if result.failed else "skipped" if result.skipped and not result.passed else "ok"
        tests = "" if job.is_lint else f"{result.passed} tests"
        times = f"{result.wall_seconds:4.0f} s {result.cpu_seconds:4.0f} s of CPU"
        self.show(f"[{len(self.results):3}/{self.total}] {state:7} {job.name:44} {tests:>10} {times}")
        if result.failed:
            self.show("\n".join(f"    {line}" for line in result.log.splitlines() if not PASSED_LINE.match(line)))

    def waiting(self, running: Sequence[Process]) -> None:
        if running and time.monotonic() - self.printed > SILENCE_SECONDS:
            names = ", ".join(f"{process.job.name} ({process.seconds:.0f} s)" for process in running)
            self.show(f"[{len(self.results):3}/{self.total}] running {names}")

    def conclude(self, notes: Sequence[str]) -> bool:
        """Prints the skipped tests, the failures, the notes and then the total. Returns whether the run passed."""
        results = self.results.values()
        skips = [skip for result in results for skip in result.skipped]
        for skip in skips:
            self.show(f"skipped {skip}")
        # A long log is often cut to its end, so the failures are repeated here.
        for name, result in self.results.items():
            if result.failed:
                self.show(f"failed  {name}\n{excerpt(result.log)}")
            elif result.wall_seconds > TIMEOUT_SECONDS / 2:
                self.show(f"slow    {name} took {result.wall_seconds:.0f} of {TIMEOUT_SECONDS} s; split it, or a slower machine will stop it")
        for note in notes:
            self.show(note)
        failed = sum(result.failed for result in results)
        skipped = len(skips)
        if skipped and self.is_strict:
            self.show("STANCHION_STRICT=1 counts each skip as a failure")
            failed += skipped
            skipped = 0
        self.show(f"{sum(result.passed for result in results)} passed, {failed} failed, {skipped} skipped")
        return failed == 0

    def show(self, text: str) -> None:
        print(text, flush=True)
        self.printed = time.monotonic()


def excerpt(log: str) -> str:
    """Returns the lines from the first failure on, or else the last ones."""
    lines = [line[:200] for line in log.splitlines() if not PASSED_LINE.match(line)]
    start = next((number for number, line in enumerate(lines) if FAILURE_LINE.match(line)), max(0, len(lines) - 20))
    return "\n".join(f"    {line}" for line in lines[start : start + 20])


def listing(heading: str, jobs: Sequence[Job], everything: Sequence[Job]) -> str:
    """Names some jobs below a heading. `GROUP/*` stands for all jobs of a group."""
    names = {job.name for job in jobs}
    others = [job.name for job in everything if job.name not in names]

    def shorten(name: str) -> str:
        groups = (name[: slash.end()] for slash in re.finditer("/", name))
        return next((f"{group}*" for group in groups if not any(other.startswith(group) for other in others)), name)

    text = " ".join(sorted({shorten(name) for name in names}))
    return f"{heading}\n" + textwrap.fill(text, 140, initial_indent="    ", subsequent_indent="    ", break_on_hyphens=False)
