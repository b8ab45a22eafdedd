"""Generates objects, changes to them, and requests of nodes. A step without the key "node" is an administrator's."""

import base64
import subprocess
from collections.abc import Iterator
from random import Random
from typing import Any, NamedTuple
from urllib.parse import quote

from compat.differential.servers import Json

REQUESTS = 2000
NODES, NAMESPACES = ["a", "b", "c"], ["default", "kube-public"]
VERBS = ["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection", "*"]
GROUPS = {
    "": "secrets configmaps pods pods nodes nodes persistentvolumeclaims persistentvolumes serviceaccounts services endpoints events namespaces",
    "apps": "deployments secrets",
    "authentication.k8s.io": "tokenreviews",
    "authorization.k8s.io": "subjectaccessreviews localsubjectaccessreviews",
    "certificates.k8s.io": "certificatesigningrequests clustertrustbundles podcertificaterequests",
    "coordination.k8s.io": "leases leases",
    "events.k8s.io": "events",
    "node.k8s.io": "runtimeclasses",
    "resource.k8s.io": "resourceclaims resourceslices",
    "storage.k8s.io": "csinodes csidrivers volumeattachments",
}
RESOURCES = [(group, resource) for group, names in GROUPS.items() for resource in names.split()]
SUBRESOURCES = {"serviceaccounts": "token", "pods": "eviction"}
CONTAINER = {"name": "c", "image": "i"}
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
MIRROR = {"kubernetes.io/config.mirror": "x"}
# The required fields of the volume types that have a secretRef.
DRIVERS: dict[str, Json] = {
    "cephfs": {"monitors": ["m"]},
    "cinder": {"volumeID": "v"},
    "flexVolume": {"driver": "d"},
    "iscsi": {"targetPortal": "p", "iqn": "iqn.2001-04.com.example:s", "lun": 0},
    "rbd": {"monitors": ["m"], "image": "i"},
    "scaleIO": {"gateway": "g", "system": "s", "volumeName": "v"},
    "storageos": {"volumeName": "v"},
}


class Use(NamedTuple):
    """An object that a node might use."""

    node: str
    resource: str
    namespace: str
    name: str


def group_of(resource: str) -> str:
    return next(group for group, known in RESOURCES if known == resource)


def path(resource: str, namespace: str = "") -> str:
    root = f"/apis/{group}/v1" if (group := group_of(resource)) else "/api/v1"
    return f"{root}/namespaces/{namespace}/{resource}" if namespace else f"{root}/{resource}"


def create(resource: str, namespace: str, name: str, spec: Json, **metadata: object) -> Json:
    return {"send": f"POST {path(resource, namespace)}", "body": {"metadata": {"name": name, **metadata}, "spec": spec}}


def patch(target: str, **body: Json) -> Json:
    return {"send": f"PATCH {target}", "type": "merge", "body": body}


def volume(**source: Json) -> Json:
    return {"volumes": [{"name": "v", **source}]}


def pod_references(name: str) -> Iterator[tuple[str, Json]]:
    """Yield every way in which a Pod's spec can refer to an object."""
    named = {"name": name}
    for resource, kind in ("secrets", "secret"), ("configmaps", "configMap"):
        variable = {"name": "V", "valueFrom": {f"{kind}KeyRef": {**named, "key": "k"}}}
        for containers in "containers", "initContainers":
            yield resource, {containers: [{**CONTAINER, "name": "d", "env": [variable]}]}
            yield resource, {containers: [{**CONTAINER, "name": "d", "envFrom": [{f"{kind}Ref": named}]}]}
        yield resource, volume(projected={"sources": [{kind: named}]})
    for driver, fields in DRIVERS.items():
        yield "secrets", volume(**{driver: {**fields, "secretRef": named}})
    yield "secrets", {"imagePullSecrets": [named]}
    yield "secrets", {"nodeSelector": {"secret": name}}
    yield "secrets", volume(secret={"secretName": name})
    yield "secrets", volume(azureFile={"secretName": name, "shareName": "s"})
    yield "secrets", volume(csi={"driver": "d", "nodePublishSecretRef": named})
    yield "configmaps", volume(configMap=named)
    yield "csidrivers", volume(csi={"driver": name})
    yield "endpoints", volume(glusterfs={"endpoints": name, "path": "p"})
    yield "serviceaccounts", {"serviceAccountName": name}
    yield "persistentvolumeclaims", volume(persistentVolumeClaim={"claimName": name})
    yield "persistentvolumeclaims", volume(ephemeral={"volumeClaimTemplate": {"spec": CLAIM}})
    yield "resourceclaims", {"resourceClaims": [{"name": "r", "resourceClaimName": name}]}
    yield "resourceclaims", {"resourceClaims": [{"name": "r", "resourceClaimTemplateName": name}]}


def volume_references(secret: Json) -> Iterator[Json]:
    """Yield every way in which a PersistentVolume can refer to a Secret."""
    for driver, fields in DRIVERS.items():
        yield {driver: {**fields, "secretRef": secret}}
    for use in "nodePublish", "nodeStage", "nodeExpand", "controllerPublish", "controllerExpand":
        yield {"csi": {"driver": "d", "volumeHandle": "h", f"{use}SecretRef": secret}}
    yield {"azureFile": {"secretName": secret["name"], "secretNamespace": secret["namespace"], "shareName": "s"}}
    yield {"rbd": {**DRIVERS["rbd"], "secretRef": {"name": secret["name"]}}}


def resource_slice(name: str, node: str) -> Json:
    return create("resourceslices", "", name, {"nodeName": node, "driver": "d.test", "pool": {"name": "p", "resourceSliceCount": 1}})


class Cluster:
    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.uses: list[Use] = []

    def pod(self, name: str, node: str, namespace: str, spec: Json, **metadata: object) -> Json:
        self.uses.append(Use(node or "a", "pods", namespace, name))
        return create("pods", namespace, name, {"containers": [CONTAINER], "nodeName": node, **spec}, **metadata)

    def populate(self) -> Iterator[Json]:
        choice = self.random.choice
        for index, _ in enumerate(pod_references("")):
            # This is also the name of an ephemeral volume's claim.
            name, node, namespace = f"p{index}-v", choice(NODES), choice(NAMESPACES)
            resource, spec = list(pod_references(name))[index]
            self.uses.append(Use(node, resource, namespace, name))
            yield self.pod(f"p{index}", node, namespace, spec)
            if self.random.random() < 0.5:
                other = choice([*NODES, ""])
                self.uses.append(Use(other or "a", resource, namespace, name))
                yield self.pod(f"q{index}", other, namespace, spec, annotations=choice([{}, MIRROR]) if other else {})
        for index, _ in enumerate(volume_references({"name": "", "namespace": ""})):
            name, node, namespace = f"v{index}", choice(NODES), choice(NAMESPACES)
            source = list(volume_references({"name": name, "namespace": choice(NAMESPACES)}))[index]
            spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "claimRef": {"namespace": namespace, "name": name}}
            yield create("persistentvolumes", "", name, spec | source)
            yield self.pod(name, node, namespace, volume(persistentVolumeClaim={"claimName": name}))
            self.uses += [Use(node, "persistentvolumes", "", name), *(Use(node, "secrets", it, name) for it in NAMESPACES)]
        for node in NODES:
            yield create("nodes", "", node, {})
            yield create("volumeattachments", "", node, {"nodeName": node, "attacher": "d", "source": {"persistentVolumeName": "v0"}})
            yield resource_slice(node, node)
            self.uses += [Use(node, it, "", node) for it in ("nodes", "csinodes", "volumeattachments", "resourceslices")]
            self.uses.append(Use(node, "leases", "kube-node-lease", node))

    def change(self) -> Iterator[Json]:
        for use in list(self.uses):
            target, chance = f"{path(use.resource, use.namespace)}/{use.name}", self.random.random()
            if use.resource in ("pods", "volumeattachments", "resourceslices") and chance < 0.3:
                yield {"send": f"DELETE {target}?gracePeriodSeconds={self.random.choice([0, 0, 30])}"}
            elif use.resource == "persistentvolumes" and chance < 0.5:
                yield patch(target, spec={"claimRef": self.random.choice([None, {"name": "v0"}])})
            elif use.resource == "pods" and use.name.startswith("q"):
                yield {"send": f"POST {target}/binding", "body": {"metadata": {"name": use.name}, "target": {"name": "a"}}}
            elif use.resource == "pods" and chance < 0.4:
                container = {**CONTAINER, "name": "debug", "envFrom": [{"secretRef": {"name": "debug"}}]}
                yield patch(f"{target}/ephemeralcontainers", spec={"ephemeralContainers": [container]})
                self.uses.append(use._replace(resource="secrets", name="debug"))
        yield self.pod("device", "a", "default", {"resourceClaims": [{"name": "r", "resourceClaimTemplateName": "t"}]})
        for node in NODES:
            yield self.pod(f"on-{node}", node, "default", {})
        statuses = [{"name": "r", "resourceClaimName": "generated"}]
        yield patch(f"{path('pods', 'default')}/device/status", status={"resourceClaimStatuses": statuses})
        self.uses.append(Use("a", "resourceclaims", "default", "generated"))

    def requests(self, count: int) -> Iterator[Json]:
        """Yield the expected request for each object, and then random ones."""
        for node, resource, namespace, name in self.uses:
            verb, subresource = ("create", "token") if resource == "serviceaccounts" else ("get", "")
            yield {"node": node, "review": [verb, group_of(resource), resource, subresource, namespace, name]}
        for _ in range(count - len(self.uses)):
            yield self.read() if self.random.random() < 0.2 else self.review()

    def mostly(self, usual: str, others: list[str]) -> str:
        return usual if self.random.random() < 0.75 else self.random.choice(others)

    def selector(self, use: Use) -> str:
        terms = [f"spec.nodeName{operator}{use.node}" for operator in ("=", "==", "!=")]
        terms += ["spec.nodeName=", f"metadata.name={use.name}", f"metadata.name!={use.name}"]
        return ",".join(self.random.sample(terms, self.random.choice([1, 1, 2])))

    def read(self) -> Json:
        use = self.random.choice([use for use in self.uses if use.resource in ("pods", "secrets", "configmaps", "nodes")])
        query = f"?fieldSelector={quote(self.selector(use))}"
        suffix = self.random.choice(["", query, query, f"/{use.name}", f"/{use.name}{query}"])
        return {"node": self.mostly(use.node, NODES), "send": f"GET {path(use.resource, use.namespace)}{suffix}"}

    def review(self) -> Json:
        choice = self.random.choice
        group, resource = choice(RESOURCES)
        use = choice([use for use in self.uses if use.resource == resource] or self.uses)
        subresource = self.mostly("", ["status", SUBRESOURCES.get(resource, "proxy")])
        review: list[Any] = [choice(VERBS + VERBS[:4]), group, resource, subresource]
        review += [self.mostly(use.namespace, ["", *NAMESPACES]), self.mostly(use.name, ["", "", "other"])]
        if resource in ("pods", "resourceslices") and choice([True, False]):
            requirement = {"key": "spec.nodeName", "operator": self.mostly("In", ["NotIn"]), "values": choice([[use.node], NODES])}
            review.append(choice([{"rawSelector": self.selector(use)}, {"requirements": [requirement]}]))
        outsider = {"group": "others"} if self.random.random() < 0.02 else {}
        return {"node": self.mostly(use.node, [*NODES, *NODES, "unknown", ""]), "review": review, **outsider}


def signing_request(node: str) -> str:
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-"]
    command = ["openssl", "req", "-new", *key, "-subj", f"/O=system:nodes/CN=system:node:{node}"]
    pem = subprocess.run(command, check=True, capture_output=True).stdout
    return base64.b64encode(pem[pem.index(b"-----BEGIN CERTIFICATE REQUEST") :]).decode()


def writes() -> Iterator[Json]:
    """Yield writes of node a that NodeRestriction decides."""
    owner = {"apiVersion": "v1", "kind": "Node", "name": "a", "uid": "NODE_UID", "controller": True}
    for index, (_, spec) in enumerate(pod_references("x")):
        spec = {"containers": [CONTAINER], "nodeName": "a", **spec}
        yield create("pods", "default", f"m{index}", spec, annotations=MIRROR, ownerReferences=[owner])
    for node in "a", "b":
        for signer in "kubelet-serving", "kube-apiserver-client-kubelet", "kube-apiserver-client":
            spec = {"signerName": f"kubernetes.io/{signer}", "request": signing_request(node), "usages": ["digital signature"]}
            yield create("certificatesigningrequests", "", f"{node}-{signer}", spec)
        yield resource_slice(f"new-{node}", node)
        yield create("leases", "kube-node-lease", node, {})
        yield create("csinodes", "", node, {"drivers": []})
        yield create("pods", "default", f"plain-{node}", {"containers": [CONTAINER], "nodeName": node})
        yield patch(f"/api/v1/nodes/{node}", spec={"taints": [{"key": "k", "effect": "NoSchedule"}]})
        for label in "team", "kubernetes.io/os", "node-role.kubernetes.io/worker", "node-restriction.kubernetes.io/x":
            yield patch(f"/api/v1/nodes/{node}/status", metadata={"labels": {label: "x"}})
        pod = f"{path('pods', 'default')}/on-{node}"
        yield patch(f"{pod}/status")
        yield {"send": f"POST {pod}/eviction?dryRun=All", "body": {"metadata": {"name": f"on-{node}"}, "apiVersion": "policy/v1", "kind": "Eviction"}}
        yield {"send": f"DELETE {pod}", "body": {}}
    status = f"{path('pods', 'default')}/device/status"
    yield patch(status, status={"phase": "Running"})
    yield patch(status, metadata={"labels": {"team": "x"}})
    yield patch(status, status={"resourceClaimStatuses": [{"name": "r", "resourceClaimName": "other"}]})


def steps(seed: int) -> list[Json]:
    cluster = Cluster(seed)
    reads = [*cluster.populate(), *cluster.requests(REQUESTS // 2), *cluster.change(), *cluster.requests(REQUESTS // 2)]
    return reads + [{"node": "a", **step} for step in writes()]
