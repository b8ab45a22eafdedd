"""Which jobs are due after a change."""

import os
import tempfile
import unittest
from dataclasses import replace
from pathlib import Path

from jobs.job import Job, JobError, Result
from jobs.memory import Passes, describe_environment
from jobs.selection import Decision, decide, unclaimed
from jobs.tree import Tree

PASS = Result(1, 0)
FAILURE = Result(0, 1)


class Selection(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.cache = Path(directory.name, "cache")
        self.root = Path(directory.name, "checkout")
        for name in ("subject/a", "other/a", "unrelated/a"):
            self.write(name, "first")
        self.record(PASS)

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def load(self, environment=""):
        tree = Tree(self.root)
        job = Job("job", ("true",), tree.find("subject"), tree.find("other"))
        neighbour = Job("neighbour", ("true",), tree.find("other") | tree.find("unrelated"))
        linter = Job("linter", ("true",), tree.files, claims_files=False)
        common = unclaimed(tree.files, [job, neighbour, linter], tree.matching("*.md"))
        return job, Passes(self.cache, tree, common, environment)

    def record(self, result):
        job, passes = self.load()
        passes.record(job, result)

    def decision(self, is_thorough=False, environment=""):
        job, passes = self.load(environment)
        return decide(passes.of(job), is_thorough)

    def test_a_change_of_other_jobs_files_or_of_untested_ones_runs_nothing(self):
        self.write("unrelated/a", "second")
        self.write("notes.md", "new")
        self.assertEqual(self.decision(is_thorough=True), Decision.UNCHANGED)

    def test_every_kind_of_change_to_a_subject_makes_the_job_due(self):
        file = self.root / "subject/a"
        changes = {
            "edit": lambda: file.write_text("other"),
            "mode": lambda: file.chmod(0o755),
            "rename": lambda: file.rename(file.with_name("b")),
            "addition": lambda: self.write("subject/c", ""),
            "deletion": lambda: file.with_name("b").unlink(),
        }
        for name, change in changes.items():
            change()
            self.assertEqual(self.decision(), Decision.RUN, name)
            self.record(PASS)

    def test_an_undone_change_needs_no_run(self):
        self.write("subject/a", "second")
        self.record(FAILURE)
        self.write("subject/a", "first")
        self.assertEqual(self.decision(), Decision.UNCHANGED)

    def test_a_change_of_another_input_is_deferred_until_a_thorough_check(self):
        self.write("other/a", "second")
        self.assertEqual(self.decision(), Decision.DEFERRED)
        self.assertEqual(self.decision(is_thorough=True), Decision.RUN)

    def test_a_failed_job_is_not_deferred(self):
        self.write("other/a", "second")
        self.record(FAILURE)
        self.write("other/a", "third")
        self.assertEqual(self.decision(), Decision.RUN)

    def test_a_failure_revokes_a_pass_with_the_same_inputs(self):
        self.record(FAILURE)
        self.assertEqual(self.decision(), Decision.RUN)

    def test_a_file_that_only_a_linter_knows_makes_every_job_due(self):
        self.write("unknown", "")
        self.assertEqual(self.decision(), Decision.RUN)

    def test_another_environment_or_command_has_not_passed(self):
        self.assertEqual(self.decision(environment="other"), Decision.RUN)
        job, passes = self.load()
        self.assertEqual(decide(passes.of(replace(job, command=("false",))), False), Decision.RUN)

    def test_a_run_with_a_skipped_test_is_no_pass(self):
        self.write("subject/a", "second")
        self.record(Result(1, 0, ("a: needs etcd",)))
        self.assertEqual(self.decision(), Decision.RUN)

    def test_a_run_during_which_an_input_changed_is_no_pass(self):
        self.write("subject/a", "broken")
        job, passes = self.load()
        self.write("subject/a", "repaired")
        passes.record(job, PASS)
        self.write("subject/a", "broken")
        self.assertEqual(self.decision(), Decision.RUN)

    def test_old_passes_are_forgotten(self):
        self.load()[1].forget_old()
        self.assertEqual(self.decision(), Decision.UNCHANGED)
        for marker in self.cache.iterdir():
            os.utime(marker, (0, 0))
        self.load()[1].forget_old()
        self.assertEqual(self.decision(), Decision.RUN)

    def test_a_missing_input_is_an_error(self):
        with self.assertRaisesRegex(JobError, "subj, which does not exist"):
            Tree(self.root).require("other", "subj")

    def test_a_filter_of_tests_is_part_of_the_environment(self):
        self.write("a.rs", 'std::env::var("IN_RUST"); std::env::var_os("PATH");')
        self.write("a.py", 'os.environ.get("IN_PYTHON")')
        self.write("a.sh", ': "${IN_SHELL:=1}"')
        tree = Tree(self.root)
        plain = describe_environment(tree, {})
        self.assertEqual(describe_environment(tree, {"STANCHION_JOBS": "1", "PATH": "/bin", "UNREAD": "1"}), plain)
        for name in ("STANCHION_COMPAT_ONLY", "IN_RUST", "IN_PYTHON", "IN_SHELL"):
            self.assertNotEqual(describe_environment(tree, {name: "one"}), plain, name)
