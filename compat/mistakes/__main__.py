"""Plants seeded mistakes in bases, patches and Helm values, and compares `stanchion check` with kube-apiserver.

Needs etcd, kube-apiserver, kubectl, helm and openssl on PATH. The server runs on 127.0.0.1. Set STANCHION to test an
existing binary.
"""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from contextlib import ExitStack
from itertools import takewhile
from pathlib import Path

from compat.differential import servers

from .plant import REPOSITORY, Mistake, plant

RECORDED = Path(__file__).parent / "recorded.jsonl"
RENDER = {"kustomize": ["kubectl", "kustomize", "kustomize/production"], "chart": ["helm", "template", "chart", "chart"]}


def start(stack: ExitStack, work: Path) -> list[str]:
    """Start kube-apiserver with the repository's CRDs, and return the kubectl command for it."""
    server = servers.reference(stack, work, [])
    (work / "kubeconfig").touch()
    kubectl = [
        "kubectl",
        f"--kubeconfig={work}/kubeconfig",
        f"--cache-dir={work}/cache",
        f"--server=https://127.0.0.1:{server.port}",
        "--insecure-skip-tls-verify",
        "--token=admintoken",
    ]
    for verb in (["create"], ["wait", "--for=condition=Established"]):
        subprocess.run([*kubectl, *verb, "-f", str(REPOSITORY / "crds")], check=True, capture_output=True)
    return kubectl


def reference_verdict(kubectl: list[str], root: Path, directory: str) -> tuple[str, str]:
    """Render a directory and send it as a dry run. Return the verdict and its reason."""
    rendered = subprocess.run(RENDER[directory], cwd=root, capture_output=True, text=True, check=False)
    if rendered.returncode != 0:
        return "unrenderable", ""
    create = [*kubectl, "create", "--dry-run=server", "--validate=strict", "-f", "-"]
    response = subprocess.run(create, input=rendered.stdout, capture_output=True, text=True, check=False)
    return ("accepted", "") if response.returncode == 0 else ("rejected", response.stderr.strip()[:200])


def errors(binary: str, root: Path, directory: str) -> list[servers.Json]:
    command = [binary, "check", "--validate=strict", "--schemas=crds", "-o", "json", directory]
    report = json.loads(subprocess.run(command, cwd=root, stdout=subprocess.PIPE, check=False).stdout)
    return [finding for finding in report["findings"] if finding["severity"] == "error"]


def compare(binary: str, kubectl: list[str], root: Path, mistake: Mistake, counts: Counter[str]) -> servers.Json:
    """Add the outcome of one mistake to the counts, and return it as a recorded case."""
    mistake.apply(root)
    verdict, reason = reference_verdict(kubectl, root, mistake.directory)
    found = errors(binary, root, mistake.directory)
    shutil.copy(REPOSITORY / mistake.file, root / mistake.file)
    counts[verdict] += 1
    if bool(found) == (verdict == "accepted"):
        counts["differences"] += 1
        print(f"{mistake}: {verdict} {reason}\n    but check reports {found}", flush=True)
    if verdict == "rejected":
        places = [(finding["file"], finding.get("line")) for finding in found]
        counts["rejected and reported"] += bool(found)
        counts["reported at the edited line"] += (mistake.file, mistake.line) in places
    return {**mistake._asdict(), "verdict": verdict, "reason": reason}


def main() -> int:
    parser = argparse.ArgumentParser(prog="compat/check", description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=200, help="number of mistakes that render; the others are compared too")
    parser.add_argument("--record", action="store_true", help=f"save the server's verdicts in {RECORDED.name}")
    args = parser.parse_args()
    binary = str(Path(servers.built("STANCHION", "-p", "stanchion")).resolve())
    counts: Counter[str] = Counter()
    with ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        kubectl, root = start(stack, work), Path(shutil.copytree(REPOSITORY, work / "repository"))
        for directory in RENDER:
            unedited = reference_verdict(kubectl, root, directory), errors(binary, root, directory)
            if unedited != (("accepted", ""), []):
                sys.exit(f"{directory} is invalid without a mistake: {unedited}")
        needed = takewhile(lambda _: counts["accepted"] + counts["rejected"] < args.count, plant(args.seed))
        cases = [compare(binary, kubectl, root, mistake, counts) for mistake in needed]
    if args.record:
        RECORDED.write_text("".join(json.dumps(case) + "\n" for case in cases))
    differences = counts.pop("differences", 0)
    print(f"{len(cases)} mistakes:", ", ".join(f"{count} {name}" for name, count in sorted(counts.items())))
    print(f"{differences} differences")
    return int(differences > 0)


if __name__ == "__main__":
    sys.exit(main())
