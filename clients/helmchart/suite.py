#!/usr/bin/env python3
"""Tests `helmchart` components with the binary in $STANCHION and the Helm in $HELM.

suite.py embedded [FILTER...]   against `stanchion server --manager`; needs docker-registry on PATH
suite.py webhooks [FILTER...]   against `stanchion manager` on kube-apiserver; needs it, kube-controller-manager and etcd on PATH
suite.py crashes                kills `stanchion manager` during installations and upgrades
suite.py confidentiality        uses a Secret through charts, workflows, replications and permits, and searches for its value
"""

import os
import sys
import traceback

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tenancy"))

import boundaries
import confidentiality
import crashes
import incidents
import operations
import previews
import provenance
import releases
import successions
from cluster import Cluster, eventually, free_port
from fixture import Environment
from repository import Repository

COMMON = [releases, operations, incidents, previews, successions, boundaries, provenance]
MODULES = {"embedded": COMMON, "webhooks": COMMON, "crashes": [crashes], "confidentiality": [confidentiality]}


def main(mode: str = "", *patterns: str) -> int:
    if mode not in MODULES:
        sys.exit(__doc__)
    os.environ["PATH"] = os.pathsep.join([os.path.dirname(os.path.abspath(os.environ["HELM"])), os.environ["PATH"]])
    tests = {f"{module.__name__}.{name}": test for module in MODULES[mode] for name, test in vars(module).items() if name.startswith("test_")}
    passed = failed = 0
    with Cluster() as cluster, Repository() as allowed, Repository() as denied:
        environment = Environment(cluster, allowed, denied, f"127.0.0.1:{free_port()}")
        if mode == "embedded":
            cluster.start_server("--manager", *environment.flags())
            eventually(lambda: bool(cluster.get("Application")))
        elif mode == "webhooks":
            cluster.start_reference().start_manager(*environment.flags())
        for name in [name for name in tests if any(pattern in name for pattern in patterns or [""])]:
            try:
                tests[name](environment)
                passed += 1
                print(f"ok - {name}", flush=True)
            except (AssertionError, LookupError, OSError):
                failed += 1
                print(f"not ok - {name}\n{traceback.format_exc()}", flush=True)
        if failed and mode in ("embedded", "webhooks"):
            print((cluster.directory / ("manager.log" if mode == "webhooks" else "server.log")).read_text()[-4000:])
    print(f"# {passed} passed, {failed} failed")
    return int(failed > 0 or passed == 0)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
