"""The kinds and definitions that generated Applications use, besides the built-in types."""

from compat.differential.servers import Json

OAM = "core.oam.dev/v1beta1"
WIDGETS = "example.com/v1"
WIDGET_CRD = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "widgets.example.com"},
    "spec": {
        "group": "example.com",
        "scope": "Namespaced",
        "names": {"kind": "Widget", "plural": "widgets"},
        "versions": [
            {
                "name": "v1",
                "served": True,
                "storage": True,
                "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
            }
        ],
    },
}

# Each replica of a component needs its own object names.
NAME = """
_suffix: *"" | string
if context.replicaKey != _|_ {
    if context.replicaKey != "" {_suffix: "-" + context.replicaKey}
}
_name: context.name + _suffix
"""
WIDGET = """
output: {
    apiVersion: "example.com/v1"
    kind:       "Widget"
    metadata: name: _name
    if parameter.namespace != _|_ {metadata: namespace: parameter.namespace}
    spec: {
        size:      parameter.size
        namespace: context.namespace
        if context.cluster != _|_ {cluster: context.cluster}
        if parameter.color != _|_ {color: parameter.color}
        if parameter.limits != _|_ {limits: parameter.limits}
        if parameter.zones != _|_ {zones: parameter.zones}
    }
}
if parameter.cache {
    outputs: cache: {
        apiVersion: "v1"
        kind:       "ConfigMap"
        metadata: name: _name + "-cache"
        data: size:     "\\(parameter.size)"
    }
}
parameter: {
    size:       *1 | int
    cache:      *false | bool
    color?:     string
    namespace?: string
    limits?: [string]: int
    zones?: [...string]
}
"""
GADGET = """
output: {apiVersion: "example.com/v1", kind: "Widget", metadata: name: _name + "-gadget", spec: gears: parameter.size}
parameter: size: *1 | int
"""
TAG = """
patch: spec: tags: parameter
parameter: [string]: string
"""
MONITOR = """
outputs: monitor: {apiVersion: "example.com/v1", kind: "Widget", metadata: name: _name + "-monitor", spec: parameter}
parameter: {interval: *30 | int, path?: string}
"""
VOLUME = """
outputs: claim: {
    apiVersion: "v1"
    kind:       "PersistentVolumeClaim"
    metadata: name: _name + "-" + parameter.name
    spec: {accessModes: ["ReadWriteOnce"], resources: requests: storage: "1Gi"}
}
parameter: name: *"data" | string
"""
BEACON = """
outputs: beacon: {apiVersion: "v1", kind: "ConfigMap", metadata: name: _name + "-beacon", data: of: context.name}
parameter: {}
"""


def definition(kind: str, name: str, template: str, **spec: object) -> Json:
    metadata = {"name": name, "namespace": "vela-system"}
    return {
        "apiVersion": OAM,
        "kind": kind,
        "metadata": metadata,
        "spec": {"schematic": {"cue": {"template": template}}, **spec},
    }


DEFINITIONS = [
    definition("ComponentDefinition", "widget", NAME + WIDGET, workload={"type": "autodetects.core.oam.dev"}),
    definition("ComponentDefinition", "gadget", NAME + GADGET, workload={"type": "autodetects.core.oam.dev"}),
    definition("TraitDefinition", "tag", TAG),
    definition("TraitDefinition", "monitor", NAME + MONITOR),
    definition("TraitDefinition", "volume", NAME + VOLUME),
    definition("TraitDefinition", "beacon", NAME + BEACON, controlPlaneOnly=True),
]
# vela-core gets these from its chart, and Stanchion uses its built-in types.
CHART_TYPES = [
    *("k8s-objects", "webservice"),
    *("annotations", "env", "expose", "labels", "scaler", "sidecar", "storage"),
    *("apply-component", "apply-object", "deploy", "step-group", "suspend"),
]
