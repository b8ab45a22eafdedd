#!/usr/bin/env python3
"""Checks that Helm sends the writes in crates/simulator/helm/recorded.jsonl. The simulator's tests check its model against the same file.

It needs the binary in $STANCHION and Helm 4 in $HELM. With --record, it replaces the answers in that file.
"""

import json
import os
import pathlib
import subprocess
import sys

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tenancy"))

from cluster import Cluster, Json

DIRECTORY = pathlib.Path(__file__).resolve().parents[2] / "crates/simulator/helm"
POLICY = """{apiVersion: audit.k8s.io/v1, kind: Policy, omitStages: [RequestReceived],
 rules: [{level: Request, users: [admin], verbs: [create, update, patch, delete]}]}"""


def describe(event: Json) -> str:
    """Returns a write as `VERB RESOURCE/NAME`, with the status of a revision or the data of a patch."""
    target, body = event["objectRef"], event.get("requestObject", {})
    status = body.get("metadata", {}).get("labels", {}).get("status", "")
    data = json.dumps(body["data"], sort_keys=True, separators=(",", ":")) if event["verb"] == "patch" and "data" in body else ""
    return f"{event['verb']} {target['resource']}/{target['name']} {status or data}".strip()


def answer(cluster: Cluster, case: Json) -> Json:
    log = cluster.directory / "audit.log"
    earlier = len(log.read_text().splitlines())
    command = [os.environ.get("HELM", "helm"), f"--kubeconfig={cluster.kubeconfig('admin')}", *case["arguments"].split()]
    environment = os.environ | {"HOME": str(cluster.directory)}
    result = subprocess.run(command, input=json.dumps(case["values"]) + "\n", cwd=DIRECTORY, env=environment, text=True, capture_output=True, check=False)
    return case | {"succeeds": result.returncode == 0, "writes": [describe(json.loads(line)) for line in log.read_text().splitlines()[earlier:]]}


def main() -> None:
    file = DIRECTORY / "recorded.jsonl"
    cases = [json.loads(line) for line in file.read_text().splitlines()]
    with Cluster() as cluster:
        (cluster.directory / "policy.yaml").write_text(POLICY)
        cluster.start_server("--in-memory", "--workloads=simulated", "--audit-policy-file=policy.yaml", "--audit-log-path=audit.log")
        answers = [answer(cluster, case) for case in cases]
    if sys.argv[1:] == ["--record"]:
        file.write_text("".join(json.dumps(it, separators=(",", ":")) + "\n" for it in answers))
        return
    failures = [actual for actual, case in zip(answers, cases, strict=True) if actual != case]
    for actual in failures:
        print(f"helm {actual['arguments']} has another answer: {actual['succeeds']} {actual['writes']}")
    print(f"# {len(cases) - len(failures)} passed, {len(failures)} failed")
    sys.exit(bool(failures))


if __name__ == "__main__":
    main()
