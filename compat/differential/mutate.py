"""Single-field mutations of an object, guided by kube-apiserver's OpenAPI schema."""

import copy
import json
import re
from collections import Counter
from collections.abc import Iterator
from random import Random
from typing import Any, NamedTuple

from .manifests import SERVER_SET, at
from .servers import Json, Server

FieldPath = tuple[str | int, ...]
ABSENT = object()
STRINGS = [
    "",
    "other",
    "Not Valid!",
    "UPPER",
    "a.b",
    "example.com/x",
    "a" * 64,
    "a" * 254,
    "/abs",
    "../up",
    "*",
    "0",
    " x",
    "grün",
]
ADDRESSES = [
    "192.0.2.0/24",
    "192.0.2.7/24",
    "192.000.002.007",
    "2001:db8::7",
    "2001:DB8:0::7",
    "2001:db8::/64",
    "x",
    "",
]
WRONG_TYPES: list[Any] = [None, None, 7, "7", True, [], {"unknown": 1}]


class Field(NamedTuple):
    path: FieldPath
    name: str
    schema: Json
    value: Any


class Mutation(NamedTuple):
    path: FieldPath
    value: Any

    def __str__(self) -> str:
        change = "removed" if self.value is ABSENT else f"= {json.dumps(self.value)[:160]}"
        return f"{'.'.join(map(str, self.path))} {change}"

    def applied_to(self, original: Json) -> Json:
        result = copy.deepcopy(original)
        parent: Any = result
        for key in self.path[:-1]:
            parent = parent[key]
        if self.value is ABSENT:
            del parent[self.path[-1]]
        else:
            parent[self.path[-1]] = self.value
        return result

    def json_patch(self) -> list[Json]:
        pointer = "".join("/" + str(key).replace("~", "~0").replace("/", "~1") for key in self.path)
        if self.value is ABSENT:
            return [{"op": "remove", "path": pointer}]
        return [{"op": "replace" if isinstance(self.path[-1], int) else "add", "path": pointer, "value": self.value}]


def scalars(type_name: str, schema: Json, field: str) -> tuple[list[Any], list[Any]] | None:
    """Return plausible values and edge values of a scalar type."""
    if type_name.endswith(".Quantity"):
        return ["1", "2Gi"], ["0", "-1", "0.5", "1500m", "1e3", "0.0001", "1GB", 3]
    if type_name.endswith(".IntOrString") or schema.get("x-kubernetes-int-or-string"):
        return [1], [0, -1, 70000, "50%", "0%", "150%", "http", "80", ""]
    match schema:
        case {"format": "date-time"}:
            return ["2001-02-03T04:05:06.000000Z"], ["2001-02-03T04:05:06+02:00", "2001-02-03"]
        case {"enum": values}:
            return values, ["Other", ""]
        case {"format": "byte"}:
            return ["aGk="], ["", "not base64"]
        case {"type": "string"} if re.search(r"IP|CIDR|\bip|cidr|ddress|Ranges|except", field):
            return ["192.0.2.7"], ADDRESSES
        case {"type": "string"}:
            return ["abc"], STRINGS
        case {"type": "integer" | "number"}:
            return [1, 5], [0, 0, -1, -1, 101, 65536, 2147483647]
        case {"type": "boolean"}:
            return [True, False], [True]
    return None


class Api:
    """The resources and schemas of one group version."""

    def __init__(self, server: Server, group_version: str) -> None:
        self.root = ("/apis/" if "/" in group_version else "/api/") + group_version
        resources = server.get(self.root).body.get("resources", [])
        self.names = {r["name"] for r in resources}
        self.kinds = {r["kind"]: r for r in resources if "/" not in r["name"] and "create" in r["verbs"]}
        self.schemas = at(server.get(f"/openapi/v3{self.root}").body, "components.schemas") or {}
        self.tried: Counter[tuple[str, str]] = Counter()

    def mutations(self, rng: Random, original: Json, phase: str, count: int) -> Iterator[Mutation]:
        """Yield mutations of the status in the phase "status", otherwise of the rest. Prefer the fields tried least."""
        fields = [
            field
            for name, schema in self.schemas.items()
            if any(gvk["kind"] == original["kind"] for gvk in schema.get("x-kubernetes-group-version-kind", []))
            for field in self.fields(Field((), name, schema, original))
            if (field.path[0] == "status") == (phase == "status") and field.path != ("metadata",)
        ]
        for _ in range(count if fields else 0):
            field = min(rng.sample(fields, min(12, len(fields))), key=lambda f: self.tried[phase, f.name])
            self.tried[phase, field.name] += 1
            dice = rng.random()
            if field.value is not ABSENT and dice < 0.2:
                yield Mutation(field.path, ABSENT)
            elif isinstance(field.value, list) and dice < 0.4:
                yield Mutation(field.path, field.value + field.value[:1])
            elif dice > 0.95 and phase in ("create", "apply"):
                yield Mutation(field.path, rng.choice(WRONG_TYPES))
            else:
                yield Mutation(field.path, self.sample(rng, field.schema, ".".join(map(str, field.path[-2:]))))

    def resolve(self, schema: Json) -> tuple[str, Json]:
        name = schema.get("allOf", [schema])[0].get("$ref", "").split("/")[-1]
        return name, self.schemas.get(name, schema)

    def fields(self, parent: Field) -> Iterator[Field]:
        """Yield each field that is set below `parent`, or that could be added to an existing object."""
        type_name, schema = self.resolve(parent.schema)
        value = parent.value
        children: list[tuple[str | int, str, Json, Any]] = []
        if isinstance(value, list):
            children = [(i, "[]", schema.get("items", {}), item) for i, item in enumerate(value)]
        elif isinstance(value, dict) and "properties" in schema:
            skip = SERVER_SET if parent.path == ("metadata",) else set() if parent.path else {"apiVersion", "kind"}
            children = [
                (k, k, s, value.get(k, ABSENT)) for k, s in sorted(schema["properties"].items()) if k not in skip
            ]
        elif isinstance(value, dict) and isinstance(schema.get("additionalProperties"), dict):
            children = [(k, "*", schema["additionalProperties"], v) for k, v in sorted(value.items())]
        for key, label, child_schema, child in children:
            field = Field((*parent.path, key), f"{type_name or parent.name}.{label}", child_schema, child)
            yield field
            yield from self.fields(field)

    def sample(self, rng: Random, schema: Json, field: str, plausible: bool = False, depth: int = 0) -> Any:
        """Return a value of the schema's type, which may be invalid unless `plausible` is set."""

        def choose(good: list[Any], edges: list[Any]) -> Any:
            return rng.choice(good if plausible else good + edges)

        type_name, schema = self.resolve(schema)
        if values := scalars(type_name, schema, field):
            return choose(*values)
        if schema.get("type") == "array":
            return [self.sample(rng, schema.get("items", {}), field, plausible, depth + 1)] * choose([1], [1, 1, 0, 2])
        if depth > 4 or (not plausible and rng.random() < 0.2):
            return {}
        if isinstance(entry := schema.get("additionalProperties"), dict):
            key = choose(["cpu"], ["example.com/x", "bad key", "storage"])
            return {key: self.sample(rng, entry, field, plausible, depth + 1)}
        properties = schema.get("properties", {})
        return {
            key: self.sample(rng, child, key, plausible or rng.random() < 0.7, depth + 1)
            for key, child in sorted(properties.items())
            if key in schema.get("required", []) or rng.random() < 1.5 / len(properties)
        }
