"""The cluster and the repositories of a test run, and an Application with one release."""

import base64
import json
import os
import subprocess
from dataclasses import dataclass
from typing import Any

from applications import application, outcome
from cluster import Cluster, Json, eventually, new, path
from repository import Repository

# The kinds that the tests' charts contain.
KINDS = ["ConfigMap", "Secret", "PersistentVolumeClaim", "Deployment"]


@dataclass
class Environment:
    cluster: Cluster
    # The manager may connect to `allowed` and to `registry`, but not to `denied`.
    allowed: Repository
    denied: Repository
    registry: str

    def flags(self) -> list[str]:
        """Returns the flags of a manager."""
        return [f"--workflow-egress-allow={self.allowed.address},{self.registry}"]


def helm(cluster: Cluster, *arguments: str) -> str:
    """Runs Helm as an administrator, and returns its output."""
    environment = {"KUBECONFIG": cluster.kubeconfig("admin"), "HOME": str(cluster.directory)}
    result = subprocess.run([os.environ["HELM"], *arguments], env=environment, capture_output=True, text=True, timeout=120, check=False)
    assert result.returncode == 0, result.stderr
    return result.stdout


def annotated(name: str, annotations: Json) -> Json:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "annotations": annotations}}


def hook(event: str, policy: str = "before-hook-creation") -> Json:
    """Returns a hook that is named after its event. By default it outlives the Application, which shows that it ran."""
    return annotated(event, {"helm.sh/hook": event, "helm.sh/hook-delete-policy": policy})


class Release:
    """The Application `app` with the release `shop`, in a namespace of their own."""

    def __init__(self, cluster: Cluster, namespace: str, chart: Json, actor: str = "", **spec: Any) -> None:
        self.cluster, self.namespace, self.actor, self.spec = cluster, namespace, actor, spec
        self.key, self.component = f"{namespace}/app", "shop"
        # The cluster that the release is expected in.
        self.target = cluster
        self.properties: Json = {"chart": chart}
        if not cluster.get("Namespace", namespace):
            cluster.apply(new("Namespace", namespace))

    def manifest(self) -> Json:
        return application(self.key, {"name": self.component, "type": "helmchart", "properties": self.properties}, **self.spec)

    def write(self, **properties: Any) -> None:
        """Replaces some properties, and creates or updates the Application."""
        self.properties |= properties
        if self.application():
            response = self.cluster.patch("Application", self.key, {"spec": self.manifest()["spec"]}, self.actor)
        else:
            response = self.cluster.create(self.manifest(), self.actor)
        assert response.ok, response

    def deploy(self, expected: str = "succeeded", **properties: Any) -> None:
        """Writes the Application, and waits for success or for an error that contains `expected`."""
        self.write(**properties)
        self.wait(expected)

    def wait(self, expected: str = "succeeded") -> None:
        eventually(lambda: expected if expected in (found := self.outcome()) else found, expected)

    def outcome(self) -> str:
        app = self.application()
        is_current = app["status"]["observedGeneration"] == app["metadata"]["generation"]
        return outcome(self.cluster, app) if is_current else "outdated"

    def application(self) -> Json:
        return self.cluster.get("Application", self.key)

    def delete(self) -> None:
        assert self.cluster.delete("Application", self.key, self.actor).ok
        eventually(self.application, {})

    def get(self, kind: str, name: str) -> Json:
        return self.target.get(kind, f"{self.namespace}/{name}")

    def settings(self) -> Json:
        return dict(self.get("ConfigMap", "settings")["data"])

    def password(self) -> bytes:
        return base64.b64decode(self.get("Secret", "password")["data"]["password"])

    def history(self) -> list[str]:
        """Returns the status of each revision, from Helm's Secrets."""
        labels = [it["metadata"].get("labels", {}) for it in self.items("Secret")]
        return [it["status"] for it in sorted((it for it in labels if it.get("owner") == "helm"), key=lambda it: int(it["version"]))]

    def helm(self, *arguments: str) -> Any:
        """Runs a Helm command on the release, and returns its parsed output."""
        return json.loads(helm(self.target, *arguments, "shop", f"--namespace={self.namespace}", "--output=json"))

    def items(self, kind: str) -> list[Json]:
        return list(self.target.send("GET", path(new(kind, f"{self.namespace}/"))).body["items"])

    def names(self) -> set[str]:
        """Returns the names of the objects in the namespace, without the cluster's CA and the workflow's context."""
        return {it["metadata"]["name"] for kind in KINDS for it in self.items(kind)} - {"kube-root-ca.crt", "workflow-app-context"}
