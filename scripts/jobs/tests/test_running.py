"""How jobs are started, and how their results are read."""

import contextlib
import io
import unittest
from unittest import mock

from jobs import libtest, scheduler
from jobs.job import Job, Result
from jobs.report import Report, listing


def job(name, script="", **fields):
    return Job(name, ("sh", "-c", script), frozenset(), **fields)


def run(*jobs, continues=True):
    results = {}

    def finished(job, result):
        results[job.name] = result
        return continues

    scheduler.run(jobs, scheduler.Capacity(4), finished, lambda running: None)
    return results


def conclude(is_strict, *results):
    with contextlib.redirect_stdout(io.StringIO()) as output:
        report = Report(len(results), is_strict)
        for number, result in enumerate(results):
            report.finished(job(str(number)), result)
        return report.conclude(["a note"]), output.getvalue().splitlines()[-1]


class Running(unittest.TestCase):
    def test_only_a_count_without_failures_and_exit_code_zero_pass(self):
        results = run(
            job("passes", "echo '# 3 passed, 0 failed'"),
            job("fails", "echo '# 3 passed, 2 failed'"),
            job("crashes", "echo '# 3 passed, 0 failed'; kill -9 $$"),
            job("is silent"),
            job("clean lint", is_lint=True),
            job("failed lint", "exit 1", is_lint=True),
            Job("is missing", ("./no-such-program",), frozenset()),
        )
        counts = {name: (result.passed, result.failed) for name, result in results.items()}
        expected = {"passes": (3, 0), "fails": (3, 2), "crashes": (3, 1), "is silent": (0, 1), "clean lint": (0, 0), "failed lint": (0, 1)}
        self.assertEqual(counts, {**expected, "is missing": (0, 1)})

    def test_a_job_that_hangs_is_stopped_and_fails(self):
        with mock.patch.object(scheduler, "TIMEOUT_SECONDS", 0.1):
            result = run(job("hangs", "trap 'exit 0' TERM; echo '# 1 passed, 0 failed'; sleep 600 & wait"))["hangs"]
        self.assertEqual(result.failed, 1)
        self.assertIn("stopped after", result.log)

    def test_a_job_that_nears_the_time_limit_is_named(self):
        with contextlib.redirect_stdout(io.StringIO()) as output:
            report = Report(2, is_strict=True)
            report.finished(job("long"), Result(1, 0, wall_seconds=scheduler.TIMEOUT_SECONDS * 0.6))
            report.finished(job("short"), Result(1, 0, wall_seconds=scheduler.TIMEOUT_SECONDS * 0.4))
            self.assertTrue(report.conclude([]))
        self.assertEqual([line.split()[1] for line in output.getvalue().splitlines() if line.startswith("slow")], ["long"])

    def test_the_caller_can_stop_the_other_jobs(self):
        self.assertEqual(list(run(job("slow", "sleep 600"), job("fails", "exit 1"), continues=False)), ["fails"])

    def test_locks_order_the_jobs(self):
        plain, alone = job("plain"), job("alone", is_exclusive=True)
        clippy, doctests = job("clippy", locks_cargo=True), job("doctests", locks_cargo=True)
        self.assertEqual(scheduler.next_job([alone, doctests, plain], [clippy]), plain)
        self.assertIsNone(scheduler.next_job([alone, doctests], [clippy]))
        self.assertEqual(scheduler.next_job([alone], []), alone)
        self.assertIsNone(scheduler.next_job([plain], [alone]))

    def test_the_last_line_is_the_total(self):
        skip = Result(1, 0, ("a: needs etcd",))
        self.assertEqual(conclude(False, Result(2, 0), skip), (True, "3 passed, 0 failed, 1 skipped"))
        self.assertEqual(conclude(True, Result(2, 0), skip), (False, "3 passed, 1 failed, 0 skipped"))
        self.assertEqual(conclude(False, Result(2, 1), Result(1, 0)), (False, "3 passed, 1 failed, 0 skipped"))

    def test_a_listing_names_a_whole_group_once(self):
        jobs = [job(name) for name in ("a/x/1", "a/x/2", "a/y", "b/1", "c", "a/z", "cc")]
        self.assertEqual(listing("Some:", jobs[:5], jobs), "Some:\n    a/x/* a/y b/* c")

    def test_the_modules_and_the_rest_have_each_test_once(self):
        names = ["check::a", "check_schemas::a", "other::check::a", "check"]
        self.assertEqual(libtest.select(names, "check", []), ["check::a"])
        self.assertEqual(libtest.select(names, None, ["check"]), names[1:])

    def test_an_ignored_test_runs_or_is_reported(self):
        output = "\n".join(f"test {line}" for line in ["a ... ignored, needs etcd", "b ... ignored, needs go", "c ... ignored", "measure_d ... ignored"])
        self.assertEqual(libtest.sort_ignored(output, "etcd".__eq__), (["a"], ["b: needs go", "c: ignored without a reason"]))
