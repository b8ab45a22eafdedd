"""The description of a job, and its result."""

import re
from dataclasses import dataclass

Files = frozenset[str]


class JobError(Exception):
    """A reason why no job can run. The message is for the user."""


@dataclass(frozen=True)
class Job:
    """A command that runs in the repository's root.

    It ends its output with `# N passed, N failed`, and reports a test that it cannot run as `# skipped NAME: REASON`.
    """

    name: str
    command: tuple[str, ...]
    # The files that the job is meant to test. A change to one makes the job due in scripts/check.
    subjects: Files
    # The other files that can affect the result, such as the rest of the binary. A change makes the job due in scripts/check --all.
    others: Files = frozenset()
    # The prerequisites, as scripts/lib/needs.sh names them.
    needs: tuple[str, ...] = ()
    # The package whose test executables the job runs, and the package whose binary it runs.
    tests_of: str | None = None
    binary_of: str | None = None
    # A linter reports no counts, and its exit code decides.
    is_lint: bool = False
    # False for a job that inspects a whole class of files, and so does not show which tests depend on them.
    claims_files: bool = True
    # Cargo locks the build directory, so only one such job runs at a time.
    locks_cargo: bool = False
    is_exclusive: bool = False
    # CI has no time for it, so scripts/test runs it only on request.
    is_long: bool = False

    @property
    def inputs(self) -> Files:
        return self.subjects | self.others


@dataclass(frozen=True)
class Result:
    passed: int
    failed: int
    skipped: tuple[str, ...] = ()
    log: str = ""
    wall_seconds: float = 0
    cpu_seconds: float = 0

    @classmethod
    def of(cls, job: Job, exit_code: int, log: str, wall_seconds: float, cpu_seconds: float) -> Result:
        """Reads a job's output. A job that crashes or reports no count has one failure."""
        counts = re.findall(r"(?m)^# (\d+) passed, (\d+) failed$", log)
        passed, failed = map(int, counts[-1]) if counts else (0, int(not job.is_lint))
        skipped = tuple(re.findall(r"(?m)^# skipped (.*)$", log))
        return cls(passed, max(failed, int(exit_code != 0)), skipped, log, wall_seconds, cpu_seconds)
