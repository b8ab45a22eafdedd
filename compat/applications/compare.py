"""Finds the differences between the results of the two controllers, and recognizes the intentional ones."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from compat.differential.servers import Json

from .cases import Result, Sequence

UNEXPLAINED = "unexplained"
PHASE = "phase"
REVISION = "app.oam.dev/appRevision"
RETAINING = ("onAppDelete", "never")
SELECTED_LABELS = {
    "componentNames": "app.oam.dev/component",
    "traitTypes": "trait.oam.dev/type",
}


class Difference(NamedTuple):
    edit: int
    # The key of an object, or PHASE.
    place: str
    # Empty if only one side has the object.
    field: tuple[str, ...]
    kubevela: Any
    stanchion: Any


def fields(
    a: Any, b: Any, prefix: tuple[str, ...] = ()
) -> Iterator[tuple[tuple[str, ...], Any, Any]]:
    """Yield the paths at which two sets of objects differ, with both values."""
    if prefix[1:] in (("labels",), ("annotations",)):
        a, b = a or {}, b or {}
    if isinstance(a, dict) and isinstance(b, dict):
        for key in sorted(a.keys() | b.keys()):
            yield from fields(a.get(key), b.get(key), (*prefix, key))
    elif a != b:
        yield prefix, a, b


def orphans(spec: Json, kind: str) -> bool:
    """Return whether a spec has a rule that orphans objects of a kind."""
    rules = [
        rule
        for policy in spec["policies"]
        for rule in policy["properties"].get("rules", [])
    ]
    return any(
        rule.get("propagation") == "orphan"
        and kind in rule["selector"].get("resourceTypes", [kind])
        for rule in rules
    )


class Comparison:
    """The results of one sequence. docs/evidence.md describes each class of difference."""

    def __init__(self, sequence: Sequence, results: list[Result]) -> None:
        self.sequence, self.stanchion = sequence, results
        self.kubevela = [edit.expected for edit in sequence.edits if edit.expected]

    def differences(self) -> Iterator[tuple[str, Difference]]:
        """Yield each difference with its class."""
        classes = {
            "added-label": self.is_added_label,
            "inherited-metadata": self.is_inherited_metadata,
            "object-role": self.is_object_role,
            "removed-key": self.is_removed_key,
            "held": self.is_held,
            "skipped-update": self.is_skipped_update,
            "repeated-place": self.is_repeated_place,
            "overridden-trait": self.is_overridden_trait,
            "late-rule": self.is_late_rule,
            "removed-rule": self.is_removed_rule,
            "earlier-orphan-rule": self.is_earlier_orphan_rule,
            "unplaced-trait": self.is_unplaced_trait,
            "own-cluster": self.is_own_cluster,
            "unmatched-override": self.is_unmatched_override,
        }
        for index, (a, b) in enumerate(zip(self.kubevela, self.stanchion)):
            found = [
                Difference(index, path[0], path[1:], *values)
                for path, *values in fields(a.objects, b.objects)
            ]
            if a.phase != b.phase:
                found.insert(
                    0,
                    Difference(
                        index,
                        PHASE,
                        (),
                        f"{a.phase}: {a.message}",
                        f"{b.phase}: {b.message}",
                    ),
                )
            for difference in found:
                yield (
                    next(
                        (name for name, test in classes.items() if test(difference)),
                        UNEXPLAINED,
                    ),
                    difference,
                )

    def specs(self, d: Difference) -> list[Json]:
        """Return the specs that were applied up to a difference."""
        return [
            edit.application["spec"]
            for edit in self.sequence.edits[: d.edit + 1]
            if edit.application
        ]

    def is_added_label(self, d: Difference) -> bool:
        labels = "workload.oam.dev/type", "app.oam.dev/replicaKey"
        return d.kubevela is None and d.field in [("labels", label) for label in labels]

    def is_inherited_metadata(self, d: Difference) -> bool:
        """KubeVela gives less metadata to the objects of steps and of PostDispatch traits, such as `expose`."""
        is_affected = d.place.endswith(("-note", f"/Service/{self.sequence.name}-site"))
        return (
            is_affected
            and d.kubevela is None
            and d.field[:1] in (("labels",), ("annotations",))
        )

    def is_object_role(self, d: Difference) -> bool:
        labels = (
            "app.oam.dev/resourceType",
            "trait.oam.dev/resource",
            "trait.oam.dev/type",
        )
        is_second = d.place.endswith(f"/Widget/{self.sequence.name}-conf")
        return is_second and d.field in [("labels", label) for label in labels]

    def is_removed_key(self, d: Difference) -> bool:
        """Stanchion removed a key. KubeVela has no record of those in a ConfigMap or in an object that it replaced."""
        was_replaced = d.place.endswith(("-web", "-db")) and "'op': 'replace'" in str(
            self.specs(d)[:-1]
        )
        if (
            not ("/ConfigMap/" in d.place or was_replaced)
            or len(d.field) != 2
            or d.stanchion is not None
        ):
            return False
        earlier = [
            result.objects.get(d.place, {}) for result in self.stanchion[: d.edit]
        ]
        return any(d.field[1] in item.get(d.field[0], {}) for item in earlier)

    def is_held(self, d: Difference) -> bool:
        """A claim was reported as held after its cluster lost a label. It stays, or is managed again."""
        if d.place == PHASE or not (
            d.kubevela is None and not d.field or d.field == ("createdBy",)
        ):
            return False
        cluster, namespace, kind, name = d.place.split("/")
        reports = (
            self.stanchion[d.edit : d.edit + 1]
            if not d.field
            else self.stanchion[: d.edit]
        )
        is_reported = any(
            f"{kind} {namespace}/{name} in {cluster} (UID" in result.message
            for result in reports
        )
        is_deselected = any(
            edit.deselect == cluster for edit in self.sequence.edits[: d.edit + 1]
        )
        return kind == "PersistentVolumeClaim" and is_reported and is_deselected

    def is_protected(
        self,
        place: str,
        item: Json,
        specs: list[Json],
        strategies: tuple[str, ...] = RETAINING,
    ) -> bool:
        """Return whether a rule in one of the specs keeps an object beyond its version."""
        _, _, kind, name = place.split("/")
        values = {"resourceTypes": kind, "resourceNames": name}
        values |= {
            key: item.get("labels", {}).get(label)
            for key, label in SELECTED_LABELS.items()
        }
        rules = [
            rule
            for spec in specs
            for policy in spec["policies"]
            for rule in policy["properties"].get("rules", [])
        ]
        selectors = [
            rule["selector"] for rule in rules if rule.get("strategy") in strategies
        ]
        return any(
            all(values[key] in names for key, names in selector.items())
            for selector in selectors
        )

    def is_skipped_update(self, d: Difference) -> bool:
        """KubeVela left a protected object at an older revision."""
        if not d.field:
            return False
        a, b = (
            side[d.edit].objects[d.place] for side in (self.kubevela, self.stanchion)
        )
        return 0 < version_of(a) < version_of(b) and self.is_protected(
            d.place, a, self.specs(d)[:-1]
        )

    def is_repeated_place(self, d: Difference) -> bool:
        """Two steps deployed to the object's place with different overrides. Traits set the keys `x` and `y`."""
        if d.field[:1] not in (("spec",), ("data",)) and d.field[1:] not in (
            ("x",),
            ("y",),
        ):
            return False
        cluster, namespace, _, _ = d.place.split("/")
        spec = self.specs(d)[version_of(self.stanchion[d.edit].objects[d.place]) - 1]
        places = {
            p["name"]
            for p in spec["policies"]
            if p["type"] == "topology" and covers(p["properties"], cluster, namespace)
        }
        steps = [
            sub
            for step in spec.get("workflow", {}).get("steps", [])
            for sub in step.get("subSteps", [step])
        ]
        used = [
            set(step["properties"]["policies"])
            for step in steps
            if step["type"] == "deploy"
        ]
        return len({frozenset(names - places) for names in used if names & places}) > 1

    def is_overridden_trait(self, d: Difference) -> bool:
        """KubeVela renders PostDispatch traits, such as `expose`, without the overrides."""
        is_overridden = any(
            "'type': 'expose'" in str(spec["policies"]) for spec in self.specs(d)
        )
        return (
            is_overridden
            and d.place.endswith(f"/Service/{self.sequence.name}-site")
            and d.stanchion is not None
        )

    def is_late_rule(self, d: Difference) -> bool:
        """Stanchion kept an object under a `never` rule that came with the version that removed it."""
        if d.field or d.place == PHASE or d.kubevela is not None:
            return False
        versions = [
            index
            for index, result in enumerate(self.kubevela[: d.edit])
            if d.place in result.objects
        ]
        if not versions:
            return False
        removal = self.specs(d._replace(edit=versions[-1] + 1))[-1]
        return self.is_protected(d.place, d.stanchion, [removal], ("never",))

    def is_removed_rule(self, d: Difference) -> bool:
        """Stanchion deleted an object that it had applied again after its rule was removed or weakened."""
        if d.field or d.place == PHASE or d.stanchion is not None:
            return False
        earlier = [
            result.objects[d.place]
            for result in self.stanchion[: d.edit]
            if d.place in result.objects
        ]
        if not earlier:
            return False
        version = version_of(earlier[-1])
        specs = self.specs(d)
        strategies = (
            ("never",) if self.sequence.edits[d.edit].action == "delete" else RETAINING
        )
        was_protected = self.is_protected(
            d.place, d.kubevela, specs[: max(0, version - 1)], strategies
        )
        return was_protected and not self.is_protected(
            d.place, d.kubevela, specs[version - 1 : version], strategies
        )

    def is_earlier_orphan_rule(self, d: Difference) -> bool:
        """Stanchion orphaned an object as the last version that applied it asked, although that rule is gone."""
        if (
            d.field
            or d.place == PHASE
            or d.kubevela is not None
            or not version_of(d.stanchion)
        ):
            return False
        specs, kind = self.specs(d), d.place.split("/")[2]
        return orphans(specs[version_of(d.stanchion) - 1], kind) and not orphans(
            specs[-1], kind
        )

    def is_unplaced_trait(self, d: Difference) -> bool:
        """KubeVela applied a PostDispatch trait to the hub for a component that is in no cluster."""
        if d.place != f"local/home/Service/{self.sequence.name}-site":
            return False
        is_missing = not d.field and d.stanchion is None
        if not is_missing and d.field != ("createdBy",):
            return False
        objects = self.kubevela[d.edit if is_missing else d.kubevela].objects
        return not any(
            place.endswith(f"/Deployment/{self.sequence.name}-site")
            for place in objects
        )

    def has_failed(self, d: Difference, reason: str) -> bool:
        """Return whether KubeVela's workflow failed for a reason. That also shifts when later objects are created."""
        results = self.kubevela[0 if d.field == ("createdBy",) else d.edit : d.edit + 1]
        return any(
            result.phase == "workflowFailed" and reason in result.message
            for result in results
        )

    def is_own_cluster(self, d: Difference) -> bool:
        """KubeVela looked for an object in the step's cluster instead of the one in its label."""
        return self.has_failed(
            d, f'"{self.sequence.name}-conf" not found'
        ) and "app.oam.dev/cluster" in str(self.specs(d))

    def is_unmatched_override(self, d: Difference) -> bool:
        """KubeVela added a component without a type for an override that matched nothing."""
        return self.has_failed(d, "load template from component definition []")


def version_of(item: Json) -> int:
    """Return the number of the revision that applied an object, or 0."""
    return int(item.get("labels", {}).get(REVISION, "0").rpartition("v")[2])


def covers(topology: Json, cluster: str, namespace: str) -> bool:
    """Return whether a topology can put an object in a place."""
    selector = topology.get("clusterLabelSelector")
    if selector is None:
        is_selected = cluster in topology.get("clusters", ["local"])
    else:
        is_selected = (
            not selector
            or cluster != "local"
            and selector.get("region", cluster) == cluster
        )
    return is_selected and topology.get("namespace", namespace) == namespace
