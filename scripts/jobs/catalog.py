"""Every job, with its subjects.

The inputs of a job are derived, and err towards too many: a job that runs the binary depends on all of its code. Only the
subjects are chosen here. A file that is the subject of no job and is not in UNTESTED makes every job due.
"""

import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace

from .build import UNIT_TESTS
from .job import Files, Job
from .tree import Tree, union
from .workspace import Crate, Workspace, closure

# Files that no test reads. Some have a linter.
UNTESTED = (
    *("*.md", "LICENSE", "justfile", ".dockerignore", ".gitignore", ".pre-commit-hooks.yaml", "clippy.toml", "deny.toml", "ruff.toml", "rustfmt.toml"),
    *("bench/*", "fuzz/*", "crates/*/examples/*", "docs/*.svg", "docs/*.png", "docs/book.toml"),
    *(".github/*", "packaging/cross", "packaging/optimize", "packaging/profiled-rustc", "packaging/requirements.txt", "packaging/try", "packaging/try-image"),
    *("scripts/check-features", "scripts/code-layout", "scripts/lint*", "scripts/record-api", "scripts/server", "scripts/unlinted"),
)
# A fenced or an indented example in a doc comment, or documentation from elsewhere.
DOCTEST = re.compile(r"//[/!] *(```|~~~)|//[/!]\n *//[/!]     |doc = ")

# Subjects, as crates. Each includes its dependencies, but a family of controllers is a subject only where it is named.
FAMILIES = frozenset({"application", "tenancy"})
SERVER = ("apiserver", "controllers", "store-etcd", "encryption")
APPLICATIONS = ("application",)
TENANCY = ("tenancy",)

# These crates' integration tests have a job for each top-level module. The subjects of a module are its files, the crate's own
# source and the crates below. A module that is not listed has all dependencies as subjects.
MODULE_SUBJECTS: dict[str, dict[str, tuple[str, ...]]] = {
    "stanchion": {
        **dict.fromkeys(["application_reports", "applications", "clusters"], APPLICATIONS),
        **dict.fromkeys(["permit", "tenant"], TENANCY),
        **dict.fromkeys(["check_schemas", "repositories"], ("check",)),
        **dict.fromkeys(["check", "semantics"], ("check", *APPLICATIONS, *TENANCY)),
        "manager": ("manager", "keeper"),
        **dict.fromkeys(
            """attacks audit builtin_versions connections crash envtest etcd golden hostile kills kubeconfig lifecycle operations ownership
            packaging pod_limit reference slow_watchers soak trace_command tracing transfer unreadable version_rules webhooks""".split(),
            SERVER,
        ),
    },
    "manager": {
        **dict.fromkeys(["applications", "clusters"], APPLICATIONS),
        **dict.fromkeys(
            """fairness handovers inventory_model namespaces permit_model permits pools replicas replications
            unapplied_orphans""".split(),
            TENANCY,
        ),
    },
    "controllers": {},
    "simulator": {"applications": APPLICATIONS, "tenancy": TENANCY, "builtin": SERVER, "command": ()},
}

# These jobs limit the time of requests that need many seconds of CPU in a debug build, so they do not share the cores.
EXCLUSIVE_TESTS = frozenset({"crates/stanchion/hostile"})

# What clients/install needs to provide kubectl and Helm.
CLIENTS = "linux-x86_64 npm jq"
CONTROL_PLANE = "etcd kube-apiserver kube-controller-manager"
# Each kubectl script runs with the oldest and the newest version. A version between them runs where the audit log shows a request
# that neither of those sends, compared by verb, resource, query parameters and the fields of the body.
MIDDLE_KUBECTLS = {"kinds": ("1.32", "1.31"), "nodes": ("1.32",), "rollout": ("1.32",)}
SHELL_FIXTURE = "clients/lib.sh"
# As one job, the suite of `stanchion explore` would reach the time limit.
EXPLORE_PARTS = 4


class Catalog:
    def __init__(self, tree: Tree, workspace: Workspace) -> None:
        self.tree = tree
        self.workspace = workspace
        self.binary = workspace.code("stanchion")
        self.untested = tree.matching(*UNTESTED)
        self.rust_jobs = [job for crate in workspace.crates.values() for job in self.crate_tests(crate)] + list(self.seeds())
        self.client_jobs = [*self.controller_suites(), *self.clients(), *self.docs()]
        self.jobs = [*self.linters(), self.own_tests(), *self.rust_jobs, *self.client_jobs]

    def linters(self) -> Iterator[Job]:
        tree, workspace = self.tree, self.workspace
        rust = tree.matching("*.rs")
        manifests = tree.matching("*Cargo.toml")
        compiled = union(workspace.with_references(name, workspace.source(name)) for name in workspace.crates)
        # A script without an extension is recognized by its first line.
        scripts = frozenset(name for name in tree.files if "." not in os.path.basename(name))
        parts = {
            "clippy": compiled | rust | tree.require("clippy.toml", "crates"),
            "rustfmt": rust | manifests | tree.require("rustfmt.toml"),
            "dependencies": manifests | tree.require("deny.toml", "scripts/check-features"),
            "shell": scripts | tree.matching("*.sh"),
            "python": scripts | tree.matching("*.py", "scripts/lint-requirements.txt"),
            "workflows": tree.require(".github/workflows"),
            "console": tree.require("clients/console") | tree.matching("crates/console/assets/*", "crates/console/*.json", "bench/*.mjs"),
        }
        for part, files in parts.items():
            subjects = files | tree.require("scripts/lint")
            yield Job(f"lint/{part}", ("scripts/lint", part), subjects, is_lint=True, claims_files=False, locks_cargo=part == "clippy")

    def own_tests(self) -> Job:
        subjects = self.tree.require("scripts/jobs", "scripts/check", "scripts/test", "clients/run", ".ci/run")
        return Job("scripts/jobs", ("python3", "-m", "jobs.tests"), subjects, self.tree.files)

    def crate_tests(self, crate: Crate) -> Iterator[Job]:
        workspace = self.workspace
        name = f"crates/{crate.name}"
        if crate.has_unit_tests:
            subjects = workspace.with_references(crate.name, workspace.source(crate.name)) | workspace.test_code(crate.name)
            yield self.rust_tests(f"{name}/unit", crate, [UNIT_TESTS], subjects)
        if crate.has_doctests and any(DOCTEST.search(self.tree.text(file)) for file in self.tree.find(f"{crate.directory}/src")):
            command = ("scripts/lib/doctests", crate.name)
            subjects = workspace.source(crate.name) | self.tree.require(command[0])
            yield Job(f"{name}/doc", command, subjects, workspace.test_code(crate.name), locks_cargo=True)
        for target in crate.executables:
            yield from self.integration_tests(crate, target)

    def integration_tests(self, crate: Crate, target: str) -> Iterator[Job]:
        workspace = self.workspace
        linked = workspace.test_code(crate.name)
        tests = self.tree.require(f"{crate.directory}/tests")
        chosen = MODULE_SUBJECTS.get(crate.name)
        modules = {} if chosen is None else workspace.modules(crate.executables[target])
        # The files outside the modules, such as main.rs, can affect every module.
        shared = tests - union(modules.values())
        split = [module for module, files in modules.items() if any(re.search(r"#\[(tokio::)?test\b", self.tree.text(file)) for file in files)]
        for module in split:
            crates = (chosen or {}).get(module)
            code = linked if crates is None else workspace.source(crate.name) | workspace.code(*crates, without=FAMILIES)
            files = workspace.with_references(crate.name, workspace.with_imports(modules, module))
            yield self.rust_tests(f"crates/{crate.name}/{module}", crate, [target, "--only", module], files | code, linked | shared)
        rest = workspace.with_references(crate.name, tests - union(modules[module] for module in split))
        yield self.rust_tests(f"crates/{crate.name}/{target}", crate, [target, "--without", *split], rest | linked)

    def rust_tests(self, name: str, crate: Crate, arguments: Sequence[str], subjects: Files, others: Files = frozenset()) -> Job:
        command = ("python3", "-m", "jobs.libtest", crate.directory, *arguments)
        inputs = others | self.tree.require("scripts/jobs/libtest.py")
        return Job(name, command, subjects, inputs, tests_of=crate.name, is_exclusive=name in EXCLUSIVE_TESTS)

    def seeds(self) -> Iterator[Job]:
        script = self.tree.require("scripts/lib/simulate", "scripts/plant-faults", "crates/simulator/planted-faults.json")
        subjects = script | self.workspace.source("simulator") | self.workspace.code("keeper", "controllers")
        yield Job("simulator/seeds", ("scripts/lib/simulate", "64"), subjects, self.workspace.code("simulator"), binary_of="simulator")

    def controller_suites(self) -> Iterator[Job]:
        tenancy = "clients/tenancy"
        yield self.client("tenancy/webhooks", "clients/tenancy/run webhooks", tenancy, needs=f"{CLIENTS} {CONTROL_PLANE}")
        yield self.client("tenancy/embedded", "clients/tenancy/run", f"{tenancy} compat/releases", needs=CLIENTS)
        yield self.client("tenancy/inherited", "clients/tenancy/run inherited", tenancy, needs=CLIENTS)
        yield self.client("chart", "packaging/helm/test", f"packaging/helm {SHELL_FIXTURE}", needs=f"{CLIENTS} {CONTROL_PLANE} helm curl openssl")
        yield self.client("console", "clients/console/run", "clients/console crates/console crates/inspect", needs=f"{CLIENTS} node chromium helm")
        for name, major, command, needs in [
            ("helm-releases/embedded-4", 4, "suite.py embedded", "docker-registry"),
            ("helm-releases/embedded-3", 3, "suite.py embedded releases. operations. previews_name provenance.", ""),
            ("helm-releases/webhooks", 4, "suite.py webhooks provenance. installed healing hooks_run guard permissions hanging", f"{CONTROL_PLANE} openssl"),
            ("helm-releases/crashes", 4, "suite.py crashes", "openssl"),
            ("helm-releases/downloads", 4, "downloads.py", "openssl"),
            ("helm-releases/comparison", 4, "compare.py 1", ""),
            ("confidentiality", 4, "suite.py confidentiality", ""),
        ]:
            command = f"clients/install/with helm {major} clients/helmchart/{command}"
            yield self.client(name, command, "clients/helmchart", needs=f"{CLIENTS} {needs}")
        model = "clients/install/with helm 4 clients/helmchart/model.py"
        yield self.client("helm-releases/model", model, "clients/helmchart crates/simulator/helm", SERVER, CLIENTS)
        yield self.client("kubevela/recorded", "compat/kubevela replay", "compat/kubevela compat/applications compat/differential", APPLICATIONS)
        for part in range(1, EXPLORE_PARTS + 1):
            suite = f"clients/explore/suite.py --part {part} {EXPLORE_PARTS}"
            yield self.client(f"explore/{part}", f"{suite} --only short", "clients/explore", ("explore",))
            yield replace(self.client(f"explore/long-{part}", f"{suite} --only long", "clients/explore", ("explore",)), is_long=True)

    def clients(self) -> Iterator[Job]:
        venv = f"{CLIENTS} python3-venv"
        yield self.client("go/client", "clients/go/run", "clients/go", SERVER, "go")
        packaging = f"packaging/test packaging/build packaging/assemble packaging/Containerfile {SHELL_FIXTURE}"
        yield self.client("packages", "packaging/test", packaging, needs=f"{CLIENTS} dpkg-shlibdeps readelf")
        yield self.client("kube-rs", "clients/kube-rs/run", "clients/kube-rs", SERVER)
        yield self.client("node/client", "clients/node/run", "clients/node", SERVER, "node npm")
        yield self.client("python/client", "clients/python/run", "clients/python", SERVER, venv)
        yield self.client("kopf", "clients/kopf/kopf.sh", f"clients/kopf {SHELL_FIXTURE}", SERVER, venv)
        for kind in ("kopf", "queue"):
            yield self.client(f"planted/{kind}", f"clients/planted/planted.sh {kind}", f"clients/planted clients/kopf {SHELL_FIXTURE}", ("trace",), venv)
        yield self.client("limits", "clients/limits/maximal.py --bytes 150000 --sample 10", "clients/limits", SERVER, "linux-x86_64")
        yield self.client("node-authorizer", "compat/node-authorizer replay", "compat/node-authorizer compat/nodes compat/differential", SERVER)
        for major in (3, 4):
            yield self.client(f"helm-{major}", f"clients/install/with helm {major} clients/helm/helm.sh", f"clients/helm {SHELL_FIXTURE}", SERVER, CLIENTS)
        for script in sorted(self.tree.matching("clients/kubectl/*.sh")):
            files = f"{script} clients/kubectl/widgets.yaml {SHELL_FIXTURE}"
            name = os.path.basename(script).removesuffix(".sh")
            for minor in ("1.33", *MIDDLE_KUBECTLS.get(name, ()), "1.30"):
                yield self.client(f"kubectl-{minor}/{name}", f"clients/install/with kubectl {minor} {script}", files, SERVER, f"{CLIENTS} curl openssl")
        kubelet = f"clients/kubelet {SHELL_FIXTURE}"
        yield self.client("real-nodes/programs", "clients/kubelet/programs.sh", kubelet, SERVER, f"{CLIENTS} ps")
        yield self.client("real-nodes/add-ons", "clients/kubelet/add-ons.sh", kubelet, SERVER, CLIENTS)
        # An emulated machine needs a core to itself.
        yield self.client("real-nodes/node", "clients/kubelet/node.sh", kubelet, needs="emulated-node jq curl", is_exclusive=True)

    def docs(self) -> Iterator[Job]:
        # A link can lead to any file, and any crate can change the reference pages.
        yield Job("docs/index", ("docs/run", "--index"), self.tree.files, needs=tuple(CLIENTS.split()), binary_of="stanchion", claims_files=False)
        tools = " ".join(sorted(self.tree.find("docs") - self.tree.matching("*.md", "*.svg", "*.png", "docs/book.toml")))
        for page in ["README.md", *sorted(self.tree.matching("docs/*.md"))]:
            commands = "\n".join(re.findall(r"(?m)^(?:\$|>|<!-- run:) (.*)", self.tree.text(page)))
            if not re.search(r"(?m)^(\$|<!-- run:) ", self.tree.text(page)):
                continue
            programs = " ".join(sorted(set(re.findall(r"\b(?:curl|etcd|helm|mvn|node|openssl|venv)\b", commands)))).replace("venv", "python3-venv")
            borrowed = " ".join(re.findall(r"\$BOOK\"?/\.\./([\w./-]+)", commands))
            name = os.path.basename(page)
            yield self.client(f"docs/{name}", f"docs/run {name}", f"{page} {tools} {borrowed}", needs=f"{CLIENTS} {programs}")

    def client(self, name: str, command: str, files: str, crates: Sequence[str] = (), needs: str = "", is_exclusive: bool = False) -> Job:
        """Returns a job that tests the binary from outside. The command, the files and the needs are lists of words."""
        subjects = self.with_python_imports(self.tree.require(*files.split(), "clients/install")) | self.workspace.code(*crates, without=FAMILIES)
        return Job(name, tuple(command.split()), subjects, self.binary, tuple(needs.split()), binary_of="stanchion", is_exclusive=is_exclusive)

    def with_python_imports(self, files: Files) -> Files:
        """Adds the modules that the files import from clients/tenancy, which several suites have on their path."""

        def imports(file: str) -> Files:
            names = re.findall(r"(?m)^ *(?:from|import) (\w+)", self.tree.text(file)) if file.endswith(".py") else []
            return union(self.tree.find(f"clients/tenancy/{name}.py") for name in names)

        return frozenset(closure(files, imports))
