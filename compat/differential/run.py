"""Takes each object through its life cycle on both servers. Every mutation is a dry run."""

import json
import time
from collections.abc import Iterator
from random import Random
from urllib.parse import quote

from . import protobuf
from .compare import classify, normalize
from .manifests import at
from .mutate import Api, Mutation
from .report import Finding, Report
from .servers import NO_RESPONSE, PROTOBUF, Json, Server

CRD = "CustomResourceDefinition"
# These kinds are never stored: they would make a server call out, or change its other responses.
DRY_RUN_ONLY = {
    CRD,
    "APIService",
    "FlowSchema",
    "MutatingAdmissionPolicyBinding",
    "MutatingWebhookConfiguration",
    "Namespace",
    "ServiceCIDR",
    "ValidatingAdmissionPolicyBinding",
    "ValidatingWebhookConfiguration",
}
# Namespaces in which these kinds restrict no other test object.
NAMESPACES = {"LimitRange": "kube-public", "ResourceQuota": "kube-node-lease"}
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
Pair = tuple[Server, Server]


def install_crds(servers: Pair, manifests: list[Json]) -> None:
    """Install the CRDs that other manifests need, unless they have a conversion webhook."""
    kinds = {manifest["kind"] for manifest in manifests}
    crds = [
        m
        for m in manifests
        if m["kind"] == CRD and at(m, "spec.names.kind") in kinds and not at(m, "spec.conversion.webhook")
    ]
    for crd in crds:
        for server in servers:
            server.send({"send": "POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions", "body": crd})
    # kube-apiserver publishes the schemas late, and delays creates of a new kind.
    time.sleep(6 if crds else 0)


class Run:
    """One pass over the objects with one seed."""

    def __init__(self, servers: Pair, report: Report, seed: int, mutations: int) -> None:
        self.servers, self.report, self.seed, self.mutations = servers, report, seed, mutations
        self.apis: dict[str, Api] = {}

    def exercise(self, manifest: Json) -> None:
        version = manifest["apiVersion"]
        if version not in self.apis:
            self.apis[version] = Api(self.servers[0], version)
        if manifest["kind"] in self.apis[version].kinds:
            Subject(self, self.apis[version], manifest).exercise()
        else:
            self.report.skipped["objects of kinds that are not served"] += 1


class Subject:
    """The requests for one object."""

    def __init__(self, run: Run, api: Api, manifest: Json) -> None:
        self.run, self.api, self.manifest, self.kind = run, api, manifest, manifest["kind"]
        self.resource, name = api.kinds[self.kind], manifest["metadata"].get("name", "")
        scope = f"/namespaces/{NAMESPACES.get(self.kind, 'default')}" if self.resource["namespaced"] else ""
        self.collection = f"{api.root}{scope}/{self.resource['name']}"
        self.url, self.label = f"{self.collection}/{quote(name)}", f"{self.kind} {name}"
        self.history: list[Json] = []

    def exercise(self) -> None:
        create = f"POST {self.collection}?dryRun=All"
        if not self.compare("create", {"send": create, "body": self.manifest}):
            return
        for i, mutation in enumerate(self.mutations(self.manifest, "create", 1)):
            step = {"send": create, "body": mutation.applied_to(self.manifest)}
            if self.compare("create", step, mutation) and i % 2:
                self.as_protobuf("create", step, mutation, [])
        if self.kind in DRY_RUN_ONLY or "update" not in self.resource["verbs"]:
            return
        self.life_cycle()
        for server in self.run.servers:
            server.send({"send": f"DELETE {self.url}?gracePeriodSeconds=0&propagationPolicy=Background"})
            server.send({"send": f"PATCH {self.url}", "type": "merge", "body": {"metadata": {"finalizers": None}}})

    def life_cycle(self) -> None:
        if not (stored := self.write("create", {"send": f"POST {self.collection}", "body": self.manifest})):
            return
        self.patches("update", self.url, stored)
        apply = f"PATCH {self.url}?fieldManager=second"
        for i, mutation in enumerate(self.mutations(self.manifest, "apply", 4)):
            send = f"{apply}&dryRun=All" + "&force=true" * (i % 2)
            self.compare("apply", {"send": send, "type": "apply", "body": mutation.applied_to(self.manifest)}, mutation)
        if f"{self.resource['name']}/status" in self.api.names:
            body = {"status": self.manifest.get("status") or {}}
            if not (
                stored := self.write("status", {"send": f"PATCH {self.url}/status", "type": "merge", "body": body})
            ):
                return
            self.patches("status", f"{self.url}/status", stored)
        self.compare("table", {"send": f"GET {self.url}?includeObject=None", "accept": TABLE})
        for current in stored:
            current["metadata"].setdefault("annotations", {})["example.com/touched"] = "yes"
        self.compare_each("update", [{"send": f"PUT {self.url}", "body": current} for current in stored], None)
        self.write("apply", {"send": f"{apply}&force=true", "type": "apply", "body": self.manifest})

    def mutations(self, original: Json, phase: str, divisor: int) -> Iterator[Mutation]:
        rng = Random(f"{self.run.seed} {self.label} {phase}")
        return self.api.mutations(rng, original, phase, self.run.mutations // divisor)

    def patches(self, phase: str, url: str, stored: list[Json]) -> None:
        # One server's object is no valid update on the other if they allocated different addresses.
        specs = {json.dumps(o.get("spec"), sort_keys=True).replace(o["metadata"]["uid"], "") for o in stored}
        for i, mutation in enumerate(self.mutations(stored[0], phase, 2)):
            step = {"send": f"PATCH {url}?dryRun=All", "type": "json", "body": mutation.json_patch()}
            if self.compare(phase, step, mutation) and i % 2 and len(specs) == 1:
                self.as_protobuf(phase, step, mutation, stored)

    def as_protobuf(self, phase: str, step: Json, mutation: Mutation, stored: list[Json]) -> None:
        """Have kube-apiserver encode the result of a step, and send that to both servers with POST or PUT."""
        response = self.run.servers[0].send({**step, "accept": PROTOBUF})
        if response.code >= 300 or not response.data.startswith(protobuf.MAGIC):
            return
        identities = [(o["metadata"]["uid"].encode(), o["metadata"]["resourceVersion"]) for o in stored] or [
            (b"", "")
        ] * 2
        bodies = (
            protobuf.as_request(response.data.replace(identities[0][0], uid), version) for uid, version in identities
        )
        send = step["send"].replace("PATCH", "PUT", 1)
        self.compare_each(
            f"protobuf {phase}", [{"send": send, "type": "protobuf", "body": b} for b in bodies], mutation
        )

    def write(self, phase: str, step: Json) -> list[Json]:
        stored = self.compare(phase, step)
        self.history.append({**step, "quiet": True})
        return stored

    def compare(self, phase: str, step: Json, mutation: Mutation | None = None) -> list[Json]:
        return self.compare_each(phase, [step, step], mutation)

    def compare_each(self, phase: str, steps: list[Json], mutation: Mutation | None) -> list[Json]:
        """Send a step to each server and report any difference. Return both objects if both servers accept."""
        servers, report, request = self.run.servers, self.run.report, steps[0]["send"]
        responses = [server.send(step) for server, step in zip(servers, steps, strict=True)]
        want, got = (normalize(response, request) for response in responses)
        if want["code"] == NO_RESPONSE and servers[0].get("/version").code != 200:
            raise OSError("kube-apiserver stopped responding")
        difference = classify(want, got)
        repeats = 4 if difference and "dryRun=All" in request else 0
        if want["code"] == NO_RESPONSE or any(
            normalize(servers[0].send(steps[0]), request) != want for _ in range(repeats)
        ):
            report.skipped["requests on which kube-apiserver varies or panics"] += 1
        else:
            report.compared[phase] += 1
            if difference:
                about = f"{self.label}: {phase} {mutation or ''}"
                report.findings.append(Finding(self.kind, about, difference, [*self.history, steps[0]]))
        return [response.body for response in responses] if max(want["code"], got["code"]) < 300 else []
