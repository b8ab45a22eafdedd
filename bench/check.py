#!/usr/bin/env python3
"""Times `stanchion check` and other validators on the same generated manifests, all with local schemas."""

import argparse
import json
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

# A third each of Deployments, Services and ConfigMaps.
MANIFESTS = [
    """apiVersion: apps/v1
kind: Deployment
metadata:
  name: NAME
  labels:
    app: NAME
spec:
  replicas: 2
  selector:
    matchLabels:
      app: NAME
  template:
    metadata:
      labels:
        app: NAME
    spec:
      containers:
      - name: web
        image: nginx:1.27
        ports:
        - containerPort: 80
        env:
        - name: MODE
          value: production
        resources:
          requests:
            cpu: 100m
            memory: 128Mi
        readinessProbe:
          httpGet:
            path: /
            port: 80
""",
    "apiVersion: v1\nkind: Service\nmetadata:\n  name: NAME\nspec:\n  selector:\n    app: NAME\n  ports:\n  - port: 80\n",
    "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: NAME\ndata:\n  mode: production\n  level: info\n",
]
SCHEMAS = {"deployment": "apps.v1.Deployment", "service": "core.v1.Service", "configmap": "core.v1.ConfigMap"}


def write_manifests(directory: Path, count: int) -> None:
    """Writes `count` objects, ten to a file."""
    directory.mkdir()
    documents = [MANIFESTS[index % len(MANIFESTS)].replace("NAME", f"app-{index}") for index in range(count)]
    for start in range(0, count, 10):
        (directory / f"{start}.yaml").write_text("---\n".join(documents[start : start + 10]))


def write_schemas(stanchion: str, directory: Path) -> None:
    """Writes kubeconform's standalone strict schemas from the server's OpenAPI document. Needs kubectl."""
    command = [stanchion, "server", "--in-memory", "--listen", "127.0.0.1:0", "--data-dir", str(directory)]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
        try:
            assert server.stdout and server.stdout.readline()
            get = ["kubectl", "--kubeconfig", str(directory / "admin.kubeconfig"), "get", "--raw", "/openapi/v2"]
            definitions = json.loads(subprocess.check_output(get))["definitions"]
        finally:
            server.kill()

    def inline(schema: dict) -> dict:
        name = schema.get("$ref", "").rpartition("/")[2]
        if name.endswith(("IntOrString", "Quantity")):
            return {"type": ["string", "number"]}
        if name:
            return inline(definitions[name])
        result = {key: schema[key] for key in ("type", "required", "enum") if key in schema}
        result.update({key: inline(schema[key]) for key in ("items", "additionalProperties") if key in schema})
        if "properties" in schema:
            result["properties"] = {key: inline(value) for key, value in schema["properties"].items()}
            result["additionalProperties"] = False
        return result

    for kind, name in SCHEMAS.items():
        (directory / f"{kind}.json").write_text(json.dumps(inline(definitions[f"io.k8s.api.{name}"])))


def seconds(command: list[str]) -> float:
    start = time.perf_counter()
    subprocess.run(command, check=True, capture_output=True)
    return time.perf_counter() - start


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--stanchion", default="target/packaged/stanchion")
    parser.add_argument("--kubeconform", help="path of kubeconform")
    parser.add_argument("--kubectl-validate", help="path of kubectl-validate")
    parser.add_argument("--counts", type=int, nargs="+", default=[1, 10_000, 100_000])
    parser.add_argument("--runs", type=int, default=3)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as work:
        tools = {"stanchion": [args.stanchion, "check", "--strict"]}
        if args.kubeconform:
            write_schemas(args.stanchion, Path(work))
            tools["kubeconform"] = [args.kubeconform, "-strict", "-schema-location", work + "/{{.ResourceKind}}.json"]
        if args.kubectl_validate:
            # Its schemas for this version are embedded; the empty kubeconfig keeps it off any cluster.
            tools["kubectl-validate"] = ["env", "KUBECONFIG=/dev/null", args.kubectl_validate, "--version", "1.33"]
        for count in args.counts:
            directory = Path(work, str(count))
            write_manifests(directory, count)
            runs = [[seconds([*command, str(directory)]) for command in tools.values()] for _ in range(args.runs)]
            medians = [statistics.median(times) for times in zip(*runs)]
            for name, median in zip(tools, medians):
                print(f"{count:>7} objects  {name:<17}{median:8.3f} s  {median / medians[0]:5.1f} x", flush=True)


if __name__ == "__main__":
    main()
