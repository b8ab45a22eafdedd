"""A reference API server with KubeVela's CRDs, on which either vela-core or `stanchion manager` runs."""

import argparse
import contextlib
import http.client
import json
import re
import ssl
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import yaml

from compat.differential import servers

Object = dict[str, Any]
OAM = "core.oam.dev/v1beta1"
# The limits of KubeVela's chart.
LIMITS = ["--kube-api-qps=400", "--kube-api-burst=600", "--concurrent-reconciles=4"]
CHART_FLAGS = [
    "--optimize-disable-component-revision",
    "--feature-gates=ZstdResourceTracker=true,ZstdApplicationRevision=true,MultiStageComponentApply=true",
]


def arguments(description: str | None) -> argparse.ArgumentParser:
    """Returns a parser of the flags that locate the programs."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--stanchion", default="target/packaged/stanchion")
    parser.add_argument("--vela-core", default="vela-core", help="KubeVela's controller binary")
    parser.add_argument("--chart", type=Path, required=True, help="directory of the vela-core chart")
    return parser


def load(file: Path) -> list[Object]:
    """Reads manifests. The only Helm expression in the chart's definitions is their namespace."""
    text = re.sub(r"namespace: \{\{.*\}\}", "namespace: vela-system", file.read_text())
    return [document for document in yaml.load_all(text, yaml.CSafeLoader) if document]


def until(what: str, check: Callable[[], object], seconds: int = 300) -> None:
    """Polls until a check passes."""
    deadline = time.monotonic() + seconds
    while not check():
        if time.monotonic() > deadline:
            raise TimeoutError(what)
        time.sleep(0.5)


def path(api_version: str, kind: str, namespace: str = "", name: str = "") -> str:
    """Returns the API path of a collection or an object."""
    plural = re.sub("y$", "ie", re.sub("s$", "se", kind.lower())) + "s"
    prefix = "/api" if api_version == "v1" else "/apis"
    return "/".join(filter(None, [prefix, api_version, namespace and f"namespaces/{namespace}", plural, name]))


def path_of(item: Object) -> str:
    """Returns the API path of an object."""
    return path(item["apiVersion"], item["kind"], item["metadata"].get("namespace", ""), item["metadata"]["name"])


class Cluster:
    """A running API server. Controllers connect as the user alice, whose requests are audited."""

    def __init__(self, args: argparse.Namespace, directory: Path, port: int) -> None:
        self.args, self.directory = args, directory
        self.address = f"127.0.0.1:{port}"
        tls = ssl.create_default_context(cafile=directory / "pki/apiserver.crt")
        self.connection = http.client.HTTPSConnection(self.address, context=tls)

    def kubeconfig(self, user: str) -> str:
        """Writes a kubeconfig for a user and returns its path."""
        cluster = {"server": f"https://{self.address}", "certificate-authority": f"{self.directory}/pki/apiserver.crt"}
        config: Object = {"apiVersion": "v1", "kind": "Config", "current-context": "c"}
        parts = {"cluster": cluster, "user": {"token": f"{user}token"}, "context": {"cluster": "c", "user": "c"}}
        config |= {f"{part}s": [{"name": "c", part: value}] for part, value in parts.items()}
        (self.directory / user).write_text(json.dumps(config))
        return str(self.directory / user)

    def send(self, method: str, target: str, body: object = None, patch: str = "merge-patch+json") -> Object:
        """Sends a request as the administrator. A missing object is returned as an empty one."""
        content = patch if method == "PATCH" else "json"
        headers = {"Authorization": "Bearer admintoken", "Content-Type": f"application/{content}"}
        self.connection.request(method, target, None if body is None else json.dumps(body), headers)
        response = self.connection.getresponse()
        text = response.read()
        if response.status == 404 and method == "GET":
            return {}
        if response.status >= 300:
            raise RuntimeError(f"{method} {target}: {text.decode()}")
        return dict(json.loads(text))

    def apply(self, item: Object) -> Object:
        """Applies an object."""
        return self.send("PATCH", path_of(item) + "?fieldManager=harness&force=true", item, "apply-patch+yaml")

    def items(self, api_version: str, kind: str, namespace: str = "") -> list[Object]:
        """Lists objects."""
        found = self.send("GET", path(api_version, kind, namespace))["items"]
        return [{"apiVersion": api_version, "kind": kind, **item} for item in found]

    def requests(self) -> int:
        """Returns the number of requests that controllers have sent."""
        return (self.directory / "audit.log").read_bytes().count(b"\n")

    @contextlib.contextmanager
    def controller(self, name: str) -> Iterator[int]:
        """Runs `kubevela` or `stanchion` without webhooks and leader election. Yields the process ID."""
        command = [self.args.stanchion, "manager", "--install-kinds=false", "--leader-elect=false"]
        command.append("--manager-controllers=applications")
        if name == "kubevela":
            command = [self.args.vela_core, "--metrics-addr=127.0.0.1:0", "--health-addr=127.0.0.1:0"]
            command += CHART_FLAGS
        environment = {"KUBECONFIG": self.kubeconfig("alice"), "HOME": str(self.directory)}
        log = self.directory / f"{name}.log"
        with log.open("a") as out, subprocess.Popen(command + LIMITS, env=environment, stdout=out, stderr=out) as child:
            try:
                yield child.pid
            except TimeoutError:
                print(log.read_text()[-3000:])
                raise
            finally:
                child.kill()


@contextlib.contextmanager
def start(args: argparse.Namespace) -> Iterator[Cluster]:
    """Starts an empty cluster with the chart's CRDs."""
    with tempfile.TemporaryDirectory() as directory:
        rule = {"level": "Metadata", "users": ["alice"], "omitStages": ["ResponseStarted", "ResponseComplete"]}
        policy = Path(directory, "audit.json")
        policy.write_text(json.dumps({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [rule]}))
        audit = [f"--audit-policy-file={policy}", f"--audit-log-path={directory}/audit.log"]
        with contextlib.ExitStack() as stack:
            cluster = Cluster(args, Path(directory), servers.reference(stack, Path(directory), audit).port)
            for file in sorted(args.chart.glob("crds/*.yaml")):
                cluster.apply(load(file)[0])
            cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "vela-system"}})
            binding = {"metadata": {"name": "controller"}, "subjects": [{"kind": "User", "name": "alice"}]}
            binding["roleRef"] = {"kind": "ClusterRole", "name": "cluster-admin"}
            cluster.send("POST", path("rbac.authorization.k8s.io/v1", "ClusterRoleBinding"), binding)
            until("the CRDs are served", lambda: cluster.send("GET", path(OAM, "WorkloadDefinition")))
            yield cluster
