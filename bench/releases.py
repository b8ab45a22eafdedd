#!/usr/bin/env python3
"""Times `stanchion check` on a Flux repository of Helm releases, with an empty and with a filled build cache.

Each release has its own Kustomization and its own values for the chart of `helm create`. Needs helm and kubectl.
"""

import argparse
import json
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

SOURCE = {"kind": "GitRepository", "name": "flux-system"}


def write(path: Path, version: str, kind: str, spec: dict) -> None:
    metadata = {"name": path.stem, "namespace": "flux-system"}
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}, indent=1))


def write_repository(root: Path, count: int) -> None:
    for name in (f"app-{index}" for index in range(count)):
        spec = {"path": f"apps/{name}", "sourceRef": SOURCE}
        write(root / f"cluster/{name}.yaml", "kustomize.toolkit.fluxcd.io/v1", "Kustomization", spec)
        values = {"image": {"repository": name}, "ingress": {"enabled": True}, "autoscaling": {"enabled": True}}
        release = {"chart": {"spec": {"chart": "web", "sourceRef": SOURCE}}, "values": values}
        write(root / f"apps/{name}/{name}.yaml", "helm.toolkit.fluxcd.io/v2", "HelmRelease", release)
    subprocess.run(["helm", "create", root / "web"], check=True, capture_output=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--stanchion", default="target/packaged/stanchion")
    parser.add_argument("--releases", type=int, default=60)
    parser.add_argument("--runs", type=int, default=3)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        root = Path(work, "repository")
        write_repository(root, args.releases)

        def seconds(run: int) -> float:
            start = time.perf_counter()
            report = subprocess.check_output([args.stanchion, "check", "-ojson", f"--cache-dir={work}/{run}", root])
            assert json.loads(report)["coverage"]["rendered"] == args.releases
            return time.perf_counter() - start

        runs = [(seconds(run), seconds(run)) for run in range(args.runs)]
        first, second = (statistics.median(times) for times in zip(*runs))
        print(f"{args.releases} releases: first run {first:.2f} s, second run {second:.2f} s ({second / first:.1%})")


if __name__ == "__main__":
    main()
