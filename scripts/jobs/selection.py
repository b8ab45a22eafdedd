"""Decides which jobs a check runs."""

from collections.abc import Iterable
from enum import Enum, auto

from .job import Files, Job


class Passed(Enum):
    """The current files with which a job has passed before."""

    ALL_INPUTS = auto()
    SUBJECTS = auto()
    NOTHING = auto()


class Decision(Enum):
    RUN = auto()
    UNCHANGED = auto()
    DEFERRED = auto()


def decide(passed: Passed, is_thorough: bool) -> Decision:
    if passed is Passed.ALL_INPUTS:
        return Decision.UNCHANGED
    if passed is Passed.SUBJECTS and not is_thorough:
        return Decision.DEFERRED
    return Decision.RUN


def unclaimed(files: Files, jobs: Iterable[Job], untested: Files) -> Files:
    """Returns the files whose effect is unknown. They count as subjects of every job."""
    return files.difference(untested, *(job.subjects for job in jobs if job.claims_files))
