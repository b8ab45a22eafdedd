"""Generates seeded Applications and edits that are valid for both controllers."""

import copy
import random
from collections.abc import Callable
from typing import TypeVar

from compat.differential.servers import Json

from .cases import Edit, Sequence
from .definitions import OAM, WIDGETS
from .fleet import CLUSTERS, NAMESPACES

T = TypeVar("T")
# The type of each component. `web` is a prefix of `web-admin`, because the names in overrides are not anchored.
TYPES = {"web": "widget", "web-admin": "widget", "db": "widget", "conf": "k8s-objects", "site": "webservice"}
TRAITS = {
    "widget": ["tag", "monitor", "volume", "beacon"],
    "k8s-objects": ["labels", "annotations"],
    "webservice": ["scaler", "env", "storage", "sidecar", "labels", "expose"],
}
WORKFLOWS = ["none", "none", "none", "staged", "approved", "together", "grouped", "components"]


def named(kind: str, name: str, properties: Json | None = None) -> Json:
    """Return a component, policy or step."""
    return {"name": name, "type": kind} | ({} if properties is None else {"properties": properties})


class Author:
    """Holds the parts of one Application, and edits them at random."""

    def __init__(self, name: str) -> None:
        self.name, self.random = name, random.Random(name)
        bases = self.random.choices(list(TYPES), [5, 2, 4, 3, 1], k=self.random.randint(1, 3))
        self.components = {base: self.component(base) for base in bases}
        self.topologies = [self.topology() for _ in range(self.pick(0, 1, 1, 1, 2, 2))]
        self.overrides = [self.override() for _ in range(self.pick(0, 1, 1, 2))]
        self.keys = self.replica_keys() if self.chance(0.3) else None
        self.resource_policies = {policy["type"]: policy for policy in self.some(self.resource_policy, 0, 1, 1, 2)}
        self.workflow, self.extra_steps = self.pick(*WORKFLOWS), self.some(self.extra_step, 0, 0, 1)
        self.metadata = self.sometimes(0.25, labels={"team": "a"}, annotations={"owner": "a"})
        self.version = int(self.chance(0.12))

    def pick(self, *options: T) -> T:
        return copy.deepcopy(self.random.choice(options))

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def sometimes(self, probability: float, **fields: object) -> Json:
        return {key: value for key, value in fields.items() if self.chance(probability)}

    def some(self, make: Callable[[], T], *counts: int) -> list[T]:
        return [make() for _ in range(self.pick(*counts))]

    def subset(self, options: list[T], *counts: int) -> list[T]:
        return self.random.sample(options, min(len(options), self.pick(*counts)))

    def full(self, base: str) -> str:
        return f"{self.name}-{base}"

    def component(self, base: str) -> Json:
        traits = [self.trait(kind) for kind in self.subset(TRAITS[TYPES[base]], 0, 1, 1, 2)]
        return named(TYPES[base], self.full(base), self.properties(base)) | {"traits": traits}

    def properties(self, base: str) -> Json:
        size = self.random.randint(0, 9)
        if TYPES[base] == "webservice":
            return {"image": f"site:{size}"} | self.sometimes(
                0.3, cmd=["serve", "&"], cpu="100m", addRevisionLabel=True
            )
        if TYPES[base] == "k8s-objects":
            config = self.manifest(base, "ConfigMap", data={"size": str(size)})
            return {
                "objects": [config, *self.some(lambda: self.manifest(base, "Widget", spec={"size": size}), 0, 0, 1)]
            }
        limits, zones = (
            self.pick({"cpu": size}, {"memory": 2}, {"cpu": 1, "memory": size}),
            self.subset(["a", "b"], 0, 1, 2),
        )
        optional = self.sometimes(
            0.3, color=self.pick("red", "blue", ""), limits=limits, zones=zones, cache=self.chance(0.7)
        )
        return self.sometimes(0.8, size=size) | optional | self.sometimes(0.15, namespace=self.pick(*NAMESPACES))

    def manifest(self, base: str, kind: str, **content: object) -> Json:
        labels = self.pick({"app.oam.dev/cluster": self.pick(*CLUSTERS)}, {"team": "own"})
        metadata = {"name": self.full(base)} | self.sometimes(0.3, namespace=self.pick(*NAMESPACES), labels=labels)
        return {"apiVersion": WIDGETS if kind == "Widget" else "v1", "kind": kind, "metadata": metadata, **content}

    def trait(self, kind: str) -> Json:
        key, value = self.pick("x", "y"), self.pick("1", "2", "3")
        properties: dict[str, Json] = {
            "monitor": self.sometimes(0.6, interval=int(value), path=f"/{key}"),
            "volume": self.sometimes(0.5, name=key),
            "beacon": {},
            "scaler": {"replicas": int(value) - 1},
            "env": {"env": {key.upper(): value}},
            "storage": {"pvc": [{"name": self.full(f"site-{key}"), "mountPath": "/data"}]},
            "sidecar": {"name": key, "image": f"sidecar:{value}"},
            "expose": {"port": [8000 + int(value)]},
        }
        return {"type": kind, "properties": properties.get(kind, {key: value})}

    def topology(self) -> Json:
        selector = self.pick({self.name: "true"}, {self.name: "true"}, {"region": "west"}, {"tier": "edge"}, {})
        nowhere = {"clusterLabelSelector": {"region": "north"}, "allowEmpty": True}
        options: list[Json] = [
            {"clusters": self.subset(CLUSTERS, 1, 1, 2)},
            {"clusterLabelSelector": selector},
            nowhere,
            {},
        ]
        return self.random.choices(options, [12, 7, 1, 1])[0] | self.sometimes(0.5, namespace=self.pick(*NAMESPACES))

    def override(self) -> Json:
        selector = [self.full(base) for base in self.subset([*TYPES, "extra"], 0, 3, 4, 4, 5)]
        return {"components": self.some(self.patch, 1, 1, 2)} | self.sometimes(0.2, selector=selector)

    def patch(self) -> Json:
        """Return an entry of an override. `application` leaves it out while its component is missing."""
        base = self.pick(*self.components)
        if self.chance(0.1):
            return named("widget", self.full("extra"), self.properties("web"))
        if base == "db" and self.chance(0.2):
            return named("gadget", self.full(base), {"size": 7})
        target = {"name": self.full(base)}
        if TYPES[base] == "widget":
            patterns = [f"^{self.full(base)}$", self.full(base[0] + "*"), f"^{self.name}-({base}|db)$"]
            target = self.pick(target, target, {"type": "widget"}, {"name": self.pick(*patterns)})
        traits = [
            self.pick(
                self.trait(kind),
                self.trait(kind),
                {"type": kind, "disable": kind in ("volume", "tag") and self.chance(0.5)},
            )
            for kind in self.subset(TRAITS[TYPES[base]], 0, 0, 1, 2)
        ]
        traits = [trait for trait in traits if "properties" in trait or TYPES[base] == "widget"]
        return target | self.sometimes(0.8, properties=self.properties(base)) | {"traits": traits, "base": base}

    def replica_keys(self) -> list[str]:
        return self.subset(["a", "b", "c"], 0, 1, 2, 2, 2, 3)

    def selector(self) -> Json:
        names = [self.full(base) for base in self.subset(list(self.components), 1, 2)]
        kinds = self.subset(["Widget", "ConfigMap", "PersistentVolumeClaim"], 1, 2)
        traits = self.subset(["volume", "monitor", "storage"], 1, 2)
        options: list[Json] = [
            {"componentNames": names},
            {"resourceNames": names},
            {"resourceTypes": kinds},
            {"traitTypes": traits},
        ]
        return self.pick(*options, options[0] | options[2])

    def resource_policy(self) -> Json:
        rule = {"selector": self.selector()}
        collect = self.pick(
            {"strategy": "onAppDelete"}, {"strategy": "never"}, {"strategy": "onAppUpdate", "propagation": "orphan"}
        )
        once = {"path": ["spec.size"]} | self.sometimes(0.4, affect=self.pick("always", "onStateKeep"))
        update = self.pick({"op": "replace"}, {"recreateFields": ["spec.size"]})
        widgets = {"selector": {"resourceNames": [self.full("web"), self.full("db")], "resourceTypes": ["Widget"]}}
        options: list[tuple[str, Json]] = [
            ("garbage-collect", {"rules": [rule | collect]}),
            ("garbage-collect", {"rules": [rule | collect, {"selector": self.selector(), "strategy": "onAppDelete"}]}),
            ("garbage-collect", self.pick({"keepLegacyResource": True}, {"order": "dependency"})),
            ("apply-once", {"enable": True} | self.sometimes(0.8, rules=[widgets | {"strategy": once}])),
            ("shared-resource", {"rules": [rule]}),
            ("resource-update", {"rules": [widgets | {"strategy": update}]}),
        ]
        kind, properties = self.pick(*options)
        return named(kind, kind, properties)

    def extra_step(self) -> Json:
        note = self.manifest("note", "ConfigMap", data={"text": self.pick("a", "b")})
        note["metadata"] = {"name": self.full("note"), "namespace": self.pick(*NAMESPACES)}
        properties = {"value": note} | self.sometimes(0.6, cluster=self.pick(*CLUSTERS))
        return named("apply-object", "note", properties) | self.sometimes(0.3, **{"if": self.pick("false", "always")})

    def edit(self) -> str:
        """Change one part, and return its name."""
        base = self.pick(*self.components)
        part = self.pick(
            *"properties traits add remove topology topology override replication policy workflow metadata".split()
        )
        if part == "properties":
            self.components[base]["properties"] = self.properties(base)
        elif part == "traits":
            self.components[base]["traits"] = self.component(base)["traits"]
        elif part == "add":
            added = self.pick("web", "web-admin", "db", "conf")
            self.components[added] = self.component(added)
        elif part == "remove" and len(self.components) > 1:
            del self.components[base]
        elif part == "topology":
            self.topologies = self.subset(self.topologies, 0, 1, 1) + self.some(self.topology, 0, 1, 1)
        elif part == "override":
            self.overrides = self.subset(self.overrides, 0, 1) + self.some(self.override, 0, 1, 1)
        elif part == "replication":
            self.keys = self.replica_keys() if self.chance(0.8) else None
        elif part == "policy":
            self.resource_policies = {policy["type"]: policy for policy in self.some(self.resource_policy, 0, 1, 2)}
        elif part == "workflow":
            self.workflow, self.extra_steps = self.pick(*WORKFLOWS), self.some(self.extra_step, 0, 1)
        elif part == "metadata":
            self.metadata = self.sometimes(0.6, labels={"team": "b"}, annotations={"owner": "b"})
        return part

    def placement_policies(self) -> list[Json]:
        policies = [named("topology", f"topology-{i}", topology) for i, topology in enumerate(self.topologies)]
        for i, override in enumerate(copy.deepcopy(self.overrides)):
            patches = [patch for patch in override["components"] if patch.pop("base", "") in ("", *self.components)]
            policies.append(named("override", f"override-{i}", override | {"components": patches}))
        widgets = [self.full(base) for base in self.components if TYPES[base] == "widget"]
        # KubeVela replicates only in explicit steps. It fails with a publish version, or if no component is selected.
        can_replicate = self.workflow not in ("none", "components") and not self.version and not self.has_selector()
        if self.keys is not None and widgets and can_replicate:
            policies.append(named("replication", "replication", {"keys": self.keys, "selector": widgets[:2]}))
        return policies

    def has_selector(self) -> bool:
        return any("selector" in override for override in self.overrides)

    def steps(self, policies: list[Json]) -> list[Json]:
        names = {
            kind: [p["name"] for p in policies if p["type"] == kind] for kind in ("topology", "override", "replication")
        }
        # Each stage has its own topology and one override more than the previous stage.
        stages = [
            named("deploy", f"deploy-{i}", {"policies": places + names["override"][: i + 1] + names["replication"]})
            for i, places in enumerate([[name] for name in names["topology"]] or [[]])
        ]
        place = self.topologies[0] if self.topologies else {}
        target = {"cluster": place.get("clusters", ["local"])[0]} | {k: v for k, v in place.items() if k == "namespace"}
        return {
            "staged": stages,
            "approved": [stages[0], named("suspend", "approve"), *stages[1:]],
            "together": [named("deploy", "deploy", {"policies": [policy["name"] for policy in reversed(policies)]})],
            "grouped": [named("step-group", "group") | {"subSteps": stages}],
            "components": [
                named("apply-component", base, {"component": self.full(base)} | target) for base in self.components
            ],
        }[self.workflow] + self.extra_steps

    def application(self) -> Json:
        policies, components = self.placement_policies(), copy.deepcopy(self.components)
        if {"db", "conf"} <= components.keys() and not self.has_selector() and self.workflow != "components":
            components["db"]["dependsOn"] = [self.full("conf")]
        spec: Json = {
            "components": list(components.values()),
            "policies": [*policies, *self.resource_policies.values()],
        }
        if self.workflow != "none":
            spec["workflow"] = {"steps": self.steps(policies)}
        metadata = {"name": self.name, "namespace": NAMESPACES[0], **copy.deepcopy(self.metadata)}
        if self.version:
            metadata.setdefault("annotations", {})["app.oam.dev/publishVersion"] = f"release-{self.version}"
        return copy.deepcopy({"apiVersion": OAM, "kind": "Application", "metadata": metadata, "spec": spec})


def sequence(seed: int, index: int) -> Sequence:
    """Return the creation of an Application, two edits with new specs, approvals, and its deletion."""
    author = Author(f"s{seed}n{index}")
    existing: dict[str, list[Json]] = {}
    adoption = []
    if author.chance(0.1):
        metadata = {"name": author.full("web"), "namespace": NAMESPACES[0]}
        widget = {"apiVersion": WIDGETS, "kind": "Widget", "metadata": metadata, "spec": {"size": 99, "legacy": True}}
        existing = {cluster: [widget] for cluster in author.subset(CLUSTERS, 2, 3)}
        adoption = [named("take-over", "take-over", {"rules": [{"selector": {"resourceTypes": ["Widget"]}}]})]
    edits: list[Edit] = []
    specs: list[Json] = []
    parts = ["create"]
    while len(specs) < 3:
        application = author.application()
        application["spec"]["policies"] += adoption
        if application["spec"] not in specs:
            is_selected = any(author.name in t.get("clusterLabelSelector", {}) for t in author.topologies)
            deselect = "west" if specs and is_selected and author.chance(0.4) else ""
            edits.append(Edit(", ".join(dict.fromkeys(parts)), "apply", application, deselect))
            if author.workflow == "approved" and author.chance(0.7):
                edits.append(Edit("approve", "resume"))
            specs.append(application["spec"])
            author.version += bool(author.version)
            parts = []
        parts += author.some(author.edit, 1, 2, 3)
    return Sequence(author.name, [*edits, Edit("delete", "delete")], existing)
