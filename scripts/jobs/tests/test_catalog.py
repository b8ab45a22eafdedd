"""The jobs of this repository, and the commands that run them."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from jobs.catalog import MODULE_SUBJECTS, Catalog
from jobs.selection import unclaimed
from jobs.tree import Tree
from jobs.workspace import Workspace, outward_paths


class Repository(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.tree = Tree(Path.cwd())
        cls.catalog = Catalog(cls.tree, Workspace.load(cls.tree))
        cls.jobs = {job.name: job for job in cls.catalog.jobs}

    def test_names_are_unique(self):
        self.assertEqual(len(self.jobs), len(self.catalog.jobs))

    def test_each_listed_module_has_a_job(self):
        listed = {f"crates/{crate}/{module}" for crate, modules in MODULE_SUBJECTS.items() for module in modules}
        self.assertEqual(listed - self.jobs.keys(), set())

    def test_a_change_makes_the_jobs_due_that_test_it(self):
        for file, names in {
            "crates/application/src/lib.rs": "lint/clippy crates/application/unit crates/manager/applications crates/simulator/applications",
            "crates/tenancy/src/lib.rs": "crates/tenancy/unit crates/manager/permits crates/stanchion/tenant crates/released-api/unit",
            "crates/check/src/lib.rs": "crates/check/integration crates/stanchion/repositories",
            "crates/object/src/lib.rs": "crates/cel/unit crates/stanchion/golden kubectl-1.33/apply",
            "crates/manager/tests/integration/common/mod.rs": "crates/manager/permits",
            "crates/keeper/src/lib.rs": "crates/runtime/integration simulator/seeds",
            "crates/store/tests/integration/suite/mod.rs": "crates/store-etcd/behaviour",
            "compat/golden/cel-eval.json": "crates/cel/integration crates/stanchion/golden",
            "docs/extending.md": "docs/index crates/controllers/rules",
            "docs/testing-flags.md": "docs/testing-flags.md crates/stanchion/unit",
            "docs/readme/shop.yaml": "docs/README.md",
            "clients/kube-rs/Cargo.lock": "kube-rs docs/testing-rust.md",
            "clients/tenancy/trust.py": "tenancy/embedded helm-releases/embedded-4",
            "clients/tenancy/cluster.py": "limits confidentiality",
            "clients/lib.sh": "chart kubectl-1.33/get",
            "scripts/server": "lint/shell",
        }.items():
            with self.subTest(file):
                self.assertEqual([name for name in names.split() if file not in self.jobs[name].subjects], [])

    def test_a_job_that_runs_the_binary_depends_on_all_its_code_but_on_no_page(self):
        for name in ("kubectl-1.33/get", "crates/stanchion/golden"):
            self.assertIn("crates/application/src/lib.rs", self.jobs[name].inputs)
            self.assertEqual(self.jobs[name].inputs & self.tree.find("docs"), set())

    def test_the_build_settings_affect_every_job(self):
        common = unclaimed(self.tree.files, self.catalog.jobs, self.catalog.untested)
        self.assertLessEqual({"Cargo.toml", "Cargo.lock", ".cargo/config.toml", "rust-toolchain.toml", "scripts/setup"}, common)
        self.assertEqual(common & self.tree.find("crates"), set())

    def test_paths_in_rust_source_are_resolved(self):
        for source, expected in {
            'include_str!("../../../docs/a.md");': {"docs/a.md"},
            'include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/a.md"));': {"docs/a.md"},
            'Path::new(env!("CARGO_MANIFEST_DIR"))\n.join("../../compat");': {"compat"},
            'format!("{}/../../compat/golden/{theme}.json", env!("CARGO_MANIFEST_DIR"));': {"compat/golden"},
            '#[path = "../../b/tests/suite/mod.rs"]\nmod suite;': {"crates/b/tests/suite"},
            'get("../../docs");': set(),
        }.items():
            self.assertEqual(outward_paths(source, "crates/a/src/lib.rs", "crates/a"), expected, source)

    def test_each_command_lists_its_jobs(self):
        def listed(*command):
            with tempfile.TemporaryDirectory() as cache:
                output = subprocess.check_output([*command, "--list"], env={**os.environ, "STANCHION_DEV_CACHE": cache}, text=True)
            return set(output.splitlines()) & self.jobs.keys()

        self.assertEqual(listed("scripts/check"), self.jobs.keys())
        tests = {name for name in self.jobs if not name.startswith("lint/")}
        self.assertEqual(listed("scripts/test", "--long"), tests)
        self.assertEqual(listed("scripts/test"), {name for name in tests if not name.startswith("explore/long-")})
        self.assertEqual(listed("scripts/test", "explore/long-1"), {"explore/long-1"})
        self.assertEqual(listed("clients/run", "helm-3"), {"helm-3"})
