"""Generates requests that fill one list or map of a kind up to a size, from the server's OpenAPI definitions."""

import functools
import json
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

Json = dict[str, Any]
# A field name, or 0 for the first item of a list.
Step = str | int
HOLE = "<hole>"

POD = {"containers": [{"name": "a", "image": "a"}]}
TEMPLATE = {"metadata": {"labels": {"a": "a"}}, "spec": POD}
WORKLOAD = {"spec": {"selector": {"matchLabels": {"a": "a"}}, "template": TEMPLATE}}
JOB = {"template": {"spec": POD | {"restartPolicy": "Never"}}}
STORAGE = {"accessModes": ["ReadWriteOnce"]}
WEBHOOK = {"name": "a.example.com", "clientConfig": {"service": {"namespace": "a", "name": "a"}}, "sideEffects": "None"}
RULE = {"apiGroups": ["example.com"], "apiVersions": ["v1"], "resources": ["a"], "operations": ["CREATE"]}
WEBHOOKS = {"webhooks": [WEBHOOK | {"admissionReviewVersions": ["v1"], "rules": [RULE]}]}
ROLE = {"roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "a"}}

STRING = {"type": "string", "pattern": "^a", "enum": [f"a{n}" for n in range(200)]}
ITEM = {"type": "object", "required": ["name"], "properties": {"name": {"type": "string"}}}
EMBEDDED = {"type": "object", "x-kubernetes-embedded-resource": True, "x-kubernetes-preserve-unknown-fields": True}
CUSTOM_FIELDS = {
    "strings": {"type": "array", "items": STRING},
    "set": {"type": "array", "items": {"type": "string"}, "x-kubernetes-list-type": "set"},
    "keyed": {"type": "array", "items": ITEM, "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]},
    "map": {"type": "object", "additionalProperties": STRING},
    "alternatives": {"type": "array", "items": {"type": "string", "anyOf": [{"pattern": "^b"}, {"pattern": "^a"}]}},
    "embedded": {"type": "array", "items": EMBEDDED},
    "rules": {"type": "array", "items": {"type": "integer", "x-kubernetes-validations": [{"rule": "self > 0"}]}},
    "nested": {"type": "object", "additionalProperties": {"type": "array", "items": ITEM}},
}


def crd(plural: str, kind: str, fields: Json) -> Json:
    schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": fields}}}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    spec = {"group": "example.com", "scope": "Cluster", "names": {"plural": plural, "kind": kind}, "versions": [version]}
    return {"metadata": {"name": f"{plural}.example.com"}, "spec": spec}


WIDGETS = crd("widgets", "Widget", CUSTOM_FIELDS)

# Valid objects, so that a request reaches the rules of the filled field. Other kinds start from a name alone.
BASES: dict[str, Json] = {
    "Pod": {"spec": POD},
    "PodTemplate": {"template": TEMPLATE},
    "ReplicationController": {"spec": {"template": TEMPLATE}},
    **dict.fromkeys(["Deployment", "ReplicaSet", "StatefulSet", "DaemonSet"], WORKLOAD),
    "Job": {"spec": JOB},
    "CronJob": {"spec": {"schedule": "0 0 1 1 *", "jobTemplate": {"spec": JOB}}},
    "Service": {"spec": {"type": "LoadBalancer", "allocateLoadBalancerNodePorts": False, "ports": [{"port": 80}]}},
    "Ingress": {"spec": {"defaultBackend": {"service": {"name": "a", "port": {"number": 80}}}}},
    "EndpointSlice": {"addressType": "FQDN"},
    "PersistentVolumeClaim": {"spec": STORAGE | {"resources": {"requests": {"storage": "1"}}}},
    "PersistentVolume": {"spec": STORAGE | {"capacity": {"storage": "1"}, "hostPath": {"path": "/a"}}},
    "StorageClass": {"provisioner": "a"},
    "RuntimeClass": {"handler": "a"},
    "VolumeAttachment": {"spec": {"attacher": "a", "nodeName": "a", "source": {"persistentVolumeName": "a"}}},
    "HorizontalPodAutoscaler": {"spec": {"maxReplicas": 1, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "A", "name": "a"}}},
    **dict.fromkeys(["RoleBinding", "ClusterRoleBinding"], ROLE),
    **dict.fromkeys(["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"], WEBHOOKS),
    "ValidatingAdmissionPolicy": {"spec": {"matchConstraints": {"resourceRules": [RULE]}, "validations": [{"expression": "true"}]}},
    "ValidatingAdmissionPolicyBinding": {"spec": {"policyName": "a", "validationActions": ["Deny"]}},
    "FlowSchema": {"spec": {"priorityLevelConfiguration": {"name": "a"}}},
    "PriorityLevelConfiguration": {"spec": {"type": "Limited", "limited": {"limitResponse": {"type": "Reject"}}}},
    "ServiceCIDR": {"spec": {"cidrs": ["192.0.2.0/24"]}},
    "APIService": {
        "metadata": {"name": "v1.a.example.com"},
        "spec": {"group": "a.example.com", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1},
    },
    "CustomResourceDefinition": crd("gadgets", "Gadget", {}),
}


class Case(NamedTuple):
    """One request. `fill` returns the JSON of the filled field, given its size."""

    name: str
    collection: str
    base: Json
    steps: tuple[Step, ...]
    fill: Callable[[int], str]

    def body(self, size: int) -> bytes:
        text = json.dumps(with_hole(self.base, self.steps))
        return text.replace(json.dumps(HOLE), self.fill(size - len(text))).encode()


def with_hole(value: Any, steps: tuple[Step, ...]) -> Any:
    if not steps:
        return HOLE
    if steps[0] == 0:
        return [with_hole(value[0] if value else {"name": "a"}, steps[1:])]
    return (value or {}) | {steps[0]: with_hole((value or {}).get(steps[0]), steps[1:])}


@functools.lru_cache(maxsize=8)
def repeated(brackets: str, item: str, size: int) -> str:
    """Returns a list or map of at most `size` bytes. `#` in the item becomes its number."""
    width = len(item) + 1 + 5 * item.count("#")
    return brackets[0] + ",".join(item.replace("#", str(n + 1)) for n in range((size - 2) // width)) + brackets[1]


class Types:
    """The definitions of an OpenAPI v2 document."""

    def __init__(self, document: Json) -> None:
        self.document = document
        self.visited: set[tuple[str, str]] = set()

    def resolve(self, schema: Json, default: str = "") -> tuple[str, Json]:
        name = schema.get("$ref", "").rpartition("/")[2]
        return (name, self.document["definitions"][name]) if name else (default, schema)

    def plausible(self, schema: Json, depth: int = 0) -> str:
        """Returns the JSON of a value that has its required fields, and is often valid."""
        name, schema = self.resolve(schema)
        if "properties" in schema and depth < 3:
            fields = [field for field in schema["properties"] if field in (*schema.get("required", ()), "name", "key", "image")]
            return "{" + ",".join(f'"{field}":{self.plausible(schema["properties"][field], depth + 1)}' for field in fields) + "}"
        if schema.get("type") == "array":
            return f"[{self.plausible(schema['items'], depth + 1)}]"
        if name.endswith("Time"):
            return '"2001-01-01T00:00:00Z"'
        if schema.get("format") == "byte":
            return '"YQ=="'
        values = {"string": '"#"' if name.endswith("Quantity") else '"a#"', "integer": "#", "boolean": "true"}
        return values.get(schema.get("type", ""), "{}")

    def fills(self, schema: Json) -> dict[str, Callable[[int], str]]:
        """Returns the ways to fill a list or map: with the most errors, without duplicates, and with nothing else."""
        item = schema.get("items") or schema["additionalProperties"]
        distinct = self.plausible(item)
        invalid = {"{": "{}", "[": "[]", "#": "-1", '"': '"!"' if distinct == '"a#"' else distinct}.get(distinct[0], distinct)
        if "items" not in schema:
            items = {"invalid": f'"!#":{invalid}', "distinct": f'"a#":{distinct}'}
        else:
            items = {"invalid": invalid, "distinct": distinct, "duplicates": distinct.replace("#", "1")}
        return {name: functools.partial(repeated, "[]" if "items" in schema else "{}", text) for name, text in items.items()}

    def collections(self, schema: Json, owner: str, steps: tuple[Step, ...]) -> Iterator[tuple[tuple[Step, ...], Json]]:
        """Yields the lists and maps below a schema. A type that several kinds share has one validator, and is visited once."""
        owner, schema = self.resolve(schema, owner)
        for field, inner in schema.get("properties", {}).items():
            if (owner, field) in self.visited:
                continue
            self.visited.add((owner, field))
            if "items" in inner or isinstance(inner.get("additionalProperties"), dict):
                yield (*steps, field), inner
            if "items" in inner:
                yield from self.collections(inner["items"], f"{owner}.{field}", (*steps, field, 0))
            else:
                yield from self.collections(inner, f"{owner}.{field}", (*steps, field))


def cases(document: Json) -> Iterator[Case]:
    """Yields the cases of every kind that can be created. Pods come first, because they have the most rules for their spec."""
    types = Types(document)
    creates = {path: item["post"] for path, item in document["paths"].items() if "post" in item and "{name}" not in path}
    for path, create in sorted(creates.items(), key=lambda entry: (not entry[0].endswith("/pods"), entry[0])):
        gvk = create["x-kubernetes-group-version-kind"]
        kind, version = gvk["kind"], f"{gvk['group']}/{gvk['version']}".lstrip("/")
        base = {"apiVersion": version, "kind": kind, "metadata": {"name": "a"}} | BASES.get(kind, {})
        schema = next(parameter["schema"] for parameter in create["parameters"] if parameter.get("in") == "body")
        collection = path.replace("{namespace}", "default")
        if kind in ("Widget", "CustomResourceDefinition"):
            # These decode and validate metadata in their own way.
            types.visited = {entry for entry in types.visited if not entry[0].endswith(".ObjectMeta")}
        for steps, inner in types.collections(schema, kind, ()):
            name = kind + "".join("[0]" if step == 0 else f".{step}" for step in steps)
            for fill_name, fill in types.fills(inner).items():
                yield Case(f"{name} {fill_name}", collection, base, steps, fill)
        for name, (steps, fill) in SPECIAL.get(kind, {}).items():
            yield Case(f"{kind} {name}", collection, base, steps, fill)


def below_long_key(brackets: str, item: str, wrapper: str = "%s") -> Callable[[int], str]:
    """Returns a fill whose first half is a key that the path of every error repeats."""
    return lambda size: '{"' + "k" * (size // 2) + '":' + wrapper % repeated(brackets, item, size // 2 - 8 - len(wrapper)) + "}"


def each(brackets: str, item: str) -> Callable[[int], str]:
    return functools.partial(repeated, brackets, item)


SCHEMA: tuple[Step, ...] = ("spec", "versions", 0, "schema", "openAPIV3Schema", "properties")
CONTROLLER = '{"apiVersion":"v1","kind":"A","name":"a","uid":"#","controller":true}'
BAD_DEFAULT = json.dumps({"type": "array", "items": STRING, "default": ["!"] * 1000})
PORT = '{"containerPort":1,"hostPort":#}'

# Faults that the types do not suggest.
SPECIAL: dict[str, dict[str, tuple[tuple[Step, ...], Callable[[int], str]]]] = {
    "Pod": {
        "unknown fields": (("spec", "os"), each("{}", '"a#":0')),
        "duplicate fields": (("spec", "os"), each("{}", '"name":"linux"')),
        "several controllers": (("metadata", "ownerReferences"), each("[]", CONTROLLER)),
        "one port on many host ports": (("spec", "containers", 0, "ports"), each("[]", PORT)),
    },
    "Widget": {
        "unknown fields": (("spec",), each("{}", '"a#":0')),
        "errors below a long key": (("spec", "nested"), below_long_key("[]", "{}")),
        "unknown fields below a long key": (("spec", "nested"), below_long_key("[]", '{"name":"a","b":0}')),
        "duplicate fields below a long key": (("spec", "nested"), below_long_key("{}", '"name":"a"', "[%s]")),
    },
    "CustomResourceDefinition": {
        "errors below a long key": (SCHEMA, below_long_key("{}", '"a#":{}', '{"type":"object","properties":%s}')),
        "unknown fields below a long key": (SCHEMA, below_long_key("{}", '"a#":0')),
        "invalid defaults": (SCHEMA, each("{}", f'"a#":{BAD_DEFAULT}')),
    },
}
