"""Compares the Node authorizer and NodeRestriction with those of kube-apiserver."""

import argparse
import json
import sys
import tempfile
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

from compat.differential import servers
from compat.differential.servers import Json, Server

from . import generate

HERE = Path(__file__).parent
STEPS = HERE / "steps.jsonl"
FLAGS = ["--authorization-mode=Node", "--enable-admission-plugins=NodeRestriction"]
ATTRIBUTES = ("verb", "group", "resource", "subresource", "namespace", "name", "fieldSelector")


def answer(server: Server, step: Json) -> str:
    """Send a step, and return the part of the response that both servers must agree on."""
    if "node" not in step:
        return str(server.send(step).code)
    user, group = f"system:node:{step['node']}", step.get("group", "system:nodes")
    if "review" in step:
        attributes = dict(zip(ATTRIBUTES, step["review"], strict=False))
        review = {"spec": {"user": user, "groups": [group], "resourceAttributes": attributes}}
        status = server.send({"send": "POST /apis/authorization.k8s.io/v1/subjectaccessreviews", "body": review}).body["status"]
        return "allowed" if status["allowed"] else f"denied {status.get('reason', '')}".strip()
    if "NODE_UID" in (text := json.dumps(step)):
        step = json.loads(text.replace("NODE_UID", server.get("/api/v1/nodes/a").body["metadata"]["uid"]))
    response = server.send({**step, "headers": {"Impersonate-User": user, "Impersonate-Group": group}})
    return f"denied {response.body['message']}" if response.code == 403 else f"allowed {response.code}"


def of_reference(steps: list[Json]) -> list[str]:
    with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
        server, answers = servers.reference(stack, Path(directory), FLAGS), []
        for previous, step in zip([{}, *steps], steps, strict=False):
            if "node" in step and "node" not in previous:
                time.sleep(5)  # kube-apiserver updates its index in the background.
            answers.append(answer(server, step))
        return answers


def agrees(version: str, steps: list[Json], expected: list[str]) -> bool:
    binary = servers.built("STANCHION", "-p", "stanchion")
    flags = [f"--kubernetes-version={version}", "--authorization-mode=RBAC", *FLAGS]
    total, same = Counter[str](), Counter[str]()
    with tempfile.TemporaryDirectory() as directory, ExitStack() as stack:
        server = servers.stanchion(stack, Path(directory), binary, flags)
        for step, wanted in zip(steps, expected, strict=True):
            kind = "setup" if "node" not in step else "admission" if "body" in step else wanted.split()[0]
            total[kind] += 1
            if (found := answer(server, step)) == wanted:
                same[kind] += 1
            else:
                print(f"{json.dumps(step)}\n  kube-apiserver: {wanted}\n  Stanchion:      {found}")
    print(f"{version} agrees on:", ", ".join(f"{same[kind]} of {count} {kind}" for kind, count in sorted(total.items())))
    return same == total


def main() -> bool:
    parser = argparse.ArgumentParser(prog="compat/node-authorizer", description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("diff", help="compare with the kube-apiserver on PATH").add_argument("seed", type=int)
    commands.add_parser("generate", help="replace the recorded steps").add_argument("seed", type=int)
    commands.add_parser("record", help="store the answers of the kube-apiserver on PATH")
    commands.add_parser("replay", help="compare with the stored answers")
    args = parser.parse_args()
    steps = generate.steps(args.seed) if "seed" in args else list(map(json.loads, STEPS.read_text().splitlines()))
    if args.command == "diff":
        return agrees(servers.reference_version(), steps, of_reference(steps))
    if args.command == "replay":
        results = [agrees(file.stem, steps, file.read_text().splitlines()) for file in sorted(HERE.glob("*.answers"))]
        print(f"# {results.count(True)} passed, {results.count(False)} failed")
        return bool(results) and all(results)
    if args.command == "generate":
        STEPS.write_bytes(b"".join(servers.compact(step) + b"\n" for step in steps))
    else:
        (HERE / f"{servers.reference_version()}.answers").write_text("\n".join(of_reference(steps)) + "\n")
    return True


sys.exit(not main())
