"""Compare Stanchion with a live kube-apiserver, or record cases from one.

Needs etcd, kube-apiserver and openssl on PATH, and PyYAML. Stanchion runs as the version of that kube-apiserver.
All servers are temporary and listen on 127.0.0.1.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from . import servers
from .manifests import read
from .report import Report
from .run import Run, install_crds
from .servers import ROOT, built

VERSION_FLAG = "--kubernetes-version="


def diff(args: argparse.Namespace, directory: Path, stack: ExitStack) -> int:
    version = servers.reference_version()
    samples = ["every-kind.yaml"] + ["later-versions.yaml"] * (version != servers.DEFAULT_VERSION)
    manifests = list(read(args.paths or [ROOT / "compat" / name for name in samples]))
    binary = built("STANCHION", "-p", "stanchion")
    flags = [f"--feature-gates={args.feature_gates}"] if args.feature_gates else []
    flags += [f"--runtime-config={args.runtime_config}"] if args.runtime_config else []
    own = [*flags, VERSION_FLAG + version]
    pair = servers.reference(stack, directory, flags), servers.stanchion(stack, directory, binary, own)
    install_crds(pair, manifests)
    report = Report()
    for seed in args.seed or [1]:
        run = Run(pair, report, seed, args.mutations)
        for manifest in manifests:
            if re.search(args.kinds, manifest["kind"]):
                run.exercise(manifest)
    if args.save:
        report.save(args.save)
    report.show(args.show)
    return 0 if report.passes(args.threshold) else 1


def record(args: argparse.Namespace, directory: Path, stack: ExitStack) -> int:
    flags = json.loads(args.file.read_bytes()).get("flags", [])
    wanted = next((f.removeprefix(VERSION_FLAG) for f in flags if f.startswith(VERSION_FLAG)), servers.DEFAULT_VERSION)
    if (found := servers.reference_version()) != wanted:
        raise ValueError(f"{args.file} is recorded from kube-apiserver {wanted}, but the one on PATH is {found}")
    flags = [flag for flag in flags if not flag.startswith(VERSION_FLAG)]
    recorder = built("STANCHION_RECORDER", "-p", "compat", "--example", "record")
    server = servers.reference(stack, directory, flags)
    return subprocess.call([recorder, str(server.port), directory / "pki/apiserver.crt", args.file, args.ids])


def main() -> int:
    parser = argparse.ArgumentParser(prog="compat/parity", description=__doc__)
    commands = parser.add_subparsers(required=True)
    sub = commands.add_parser("diff", help="send manifests and seeded mutations of them to both servers")
    sub.set_defaults(command=diff)
    sub.add_argument("paths", nargs="*", type=Path, help="manifest files or directories (default: one of each kind)")
    sub.add_argument("--seed", type=int, action="append", help="seed of the mutations; repeatable (default: 1)")
    sub.add_argument("--mutations", type=int, default=56, help="mutated creates per object (default: 56)")
    sub.add_argument("--kinds", default="", help="test only the kinds that match this regular expression")
    sub.add_argument("--feature-gates", help="feature gates for both servers")
    sub.add_argument("--runtime-config", help="API versions to enable on both servers")
    sub.add_argument("--threshold", type=float, default=98, help="required agreement in percent (default: 98)")
    sub.add_argument("--show", type=int, default=1, help="examples to print per group of differences (default: 1)")
    sub.add_argument("--save", type=Path, help="write the differing JSON requests to this file, as cases to record")
    sub = commands.add_parser("record", help="write kube-apiserver's responses into cases, in place")
    sub.set_defaults(command=record)
    sub.add_argument("file", type=Path, help="a case file, such as compat/golden/builtin.json")
    sub.add_argument("ids", help="record the cases whose ID matches this regular expression")
    args = parser.parse_args()
    try:
        with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
            return int(args.command(args, Path(directory), stack))
    except (OSError, ValueError, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
