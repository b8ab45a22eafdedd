"""Runs jobs in parallel, and keeps the cores busy while jobs wait for timers."""

import contextlib
import os
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from .job import Job, Result

TIMEOUT_SECONDS = 1800
# The time that a job gets to stop its servers.
GRACE_SECONDS = 5
POLL_SECONDS = 0.05
SAMPLE_SECONDS = 1.0
# Another job starts if the cores were idle for this share of a sample.
IDLE_SHARE = 0.15
MAX_JOBS_PER_CORE = 4


class Process:
    """A running job, in its own process group."""

    def __init__(self, job: Job) -> None:
        self.job = job
        self.started = time.monotonic()
        self.log = tempfile.TemporaryFile()  # noqa: SIM115 - It stays open while the job runs.
        # env reports a missing program in the log, as it does any other failure of the job.
        self.child = subprocess.Popen(["env", *job.command], stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log, start_new_session=True)

    @property
    def seconds(self) -> float:
        return time.monotonic() - self.started

    def poll(self) -> Result | None:
        """Returns the result once the job has ended. Its CPU time includes the processes that it has waited for."""
        is_late = self.seconds > TIMEOUT_SECONDS
        if is_late:
            self.send(signal.SIGKILL if self.seconds > TIMEOUT_SECONDS + GRACE_SECONDS else signal.SIGTERM)
        pid, status, usage = os.wait4(self.child.pid, os.WNOHANG)
        if pid == 0:
            return None
        self.child.returncode = os.waitstatus_to_exitcode(status)
        with self.log:
            self.log.seek(0)
            log = self.log.read().decode(errors="replace") + (f"\nnot ok - stopped after {TIMEOUT_SECONDS} s\n" if is_late else "")
        return Result.of(self.job, self.child.returncode or int(is_late), log, self.seconds, usage.ru_utime + usage.ru_stime)

    def send(self, number: signal.Signals) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.child.pid, number)


class Capacity:
    """Allows one job for each core, and more while the cores are idle. A fixed limit replaces that rule."""

    def __init__(self, limit: int | None) -> None:
        self.cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
        self.sample = cpu_ticks()
        self.sampled = time.monotonic()
        self.limit = limit or (None if self.sample else self.cores + 1)

    def admits(self, running: int) -> bool:
        if self.limit:
            return running < self.limit
        if running < self.cores:
            return True
        if time.monotonic() - self.sampled < SAMPLE_SECONDS:
            return False
        before, self.sample, self.sampled = self.sample, cpu_ticks(), time.monotonic()
        if not before or not self.sample:
            return False
        idle = self.sample[0] - before[0]
        total = self.sample[1] - before[1]
        return idle > IDLE_SHARE * total and running < MAX_JOBS_PER_CORE * self.cores


def run(jobs: Sequence[Job], capacity: Capacity, finished: Callable[[Job, Result], bool], waiting: Callable[[Sequence[Process]], None]) -> None:
    """Starts the jobs in their order, as far as their locks allow. Stops all if it is interrupted, or `finished` returns false."""
    pending = list(jobs)
    running: list[Process] = []
    try:
        while pending or running:
            while (job := next_job(pending, [process.job for process in running])) and capacity.admits(len(running)):
                pending.remove(job)
                running.append(Process(job))
            time.sleep(POLL_SECONDS)
            for process in list(running):
                if result := process.poll():
                    running.remove(process)
                    if not finished(process.job, result):
                        return
            waiting(running)
    finally:
        stop(running)


def next_job(pending: Sequence[Job], running: Sequence[Job]) -> Job | None:
    """Returns the first job that can run beside the running ones. Exclusive jobs come last."""
    if any(job.is_exclusive for job in running):
        return None
    is_cargo_locked = any(job.locks_cargo for job in running)
    shared = (job for job in pending if not job.is_exclusive and not (job.locks_cargo and is_cargo_locked))
    return next(shared, pending[0] if pending and not running else None)


def stop(processes: Sequence[Process]) -> None:
    for process in processes:
        process.send(signal.SIGTERM)
    deadline = time.monotonic() + GRACE_SECONDS
    for process in processes:
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.child.wait(max(0, deadline - time.monotonic()))
        process.send(signal.SIGKILL)
        process.log.close()


def cpu_ticks() -> tuple[int, int] | None:
    """Returns the machine's idle and total CPU time, if the kernel reports them."""
    try:
        ticks = [int(field) for field in Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:9]]
    except OSError:
        return None
    return (ticks[3] + ticks[4], sum(ticks)) if any(ticks) else None
