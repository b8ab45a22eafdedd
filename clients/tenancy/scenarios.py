"""Requests whose outcomes were recorded from Capsule 0.14.0 on kube-apiserver 1.33.4."""

import functools
import json
import pathlib
import time
from collections.abc import Callable, Iterator
from typing import Any

from cluster import (
    TENANT,
    TIMEOUT,
    Cluster,
    Json,
    eventually,
    new,
    pod,
    replication,
    user,
)

RECORDED = pathlib.Path(__file__).with_name("scenarios.json")
Observations = Iterator[tuple[str, Callable[[], Any]]]


def at(value: Any, fields: str) -> Any:
    """Returns the value at a dotted path, or None."""
    for field in fields.split("."):
        value = value[int(field)] if isinstance(value, list) else (value or {}).get(field)
    return value


def attempts(c: Cluster, actor: str, objects: list[Json], shown: str = "kind") -> Observations:
    """Observes dry-run creations: one field of the admitted object, or the rejection."""

    def attempt(obj: Json) -> Any:
        response = c.create(obj, actor, dry_run=True)
        return {"admitted": at(response.body, shown)} if response.ok else "rejected"

    for obj in objects:
        yield f"{actor} creates {obj['kind']} {obj['metadata']['name']}".strip(), functools.partial(attempt, obj)


def field(c: Cluster, kind: str, key: str, fields: str, when: str = "") -> tuple[str, Callable[[], Any]]:
    return f"{kind} {key} {fields} {when}".strip(), lambda: at(c.get(kind, key), fields)


def rule(action: str, **enforce: Any) -> Json:
    return {"enforce": {"action": action, **enforce}}


def namespaces(c: Cluster) -> Observations:
    added = [{"labels": {"path": "{{ tenant.name }}.{{ namespace }}"}}]
    options = {"forbiddenLabels": {"deniedRegex": "^pod-security"}, "additionalMetadataList": added}
    c.tenant("sun", forceTenantPrefix=True, nodeSelector={"b": "2", "a": "1"}, namespaceOptions=options)
    c.tenant("sun-dev", 0, owners=[user("sun")], namespaceOptions={"requiredMetadata": {"labels": {"cost": "^[0-9]+$"}}})
    cases: Json = {"sun-a": {}, "other": {}, "labelled": {TENANT: "sun"}, "sun-b": {"pod-security": "x"}, "sun-c": {TENANT: "none"}}
    cases |= {"sun-dev-a": {}, "sun-dev-b": {"cost": "12"}, "sun-dev-c": {"cost": "x"}}
    yield from attempts(c, "sun", [new("Namespace", name, labels) for name, labels in cases.items()], "metadata.labels")
    yield field(c, "Namespace", "sun-1", "metadata.annotations")
    yield field(c, "Tenant", "sun", "metadata.labels")
    yield field(c, "Tenant", "sun", "metadata.finalizers")
    for when, cordoned in (("cordoned", True), ("released", False)):
        c.reconcile(new("Tenant", "sun", spec={"owners": [user("sun")], "cordoned": cordoned}))
        yield field(c, "Namespace", "sun-1", "metadata.labels", when)
        yield field(c, "Tenant", "sun", "status.state", when)
        yield from attempts(c, "sun", [new("ConfigMap", f"sun-1/{when}"), new("Namespace", f"sun-{when}")])


def owners(c: Cluster) -> Observations:
    c.apply(new("TenantOwner", "ops", {"team": "ops"}, spec={"kind": "Group", "name": "ops", "clusterRoles": ["view"]}))
    c.apply(new("TenantOwner", "crew", {"projectcapsule.dev/tenant": "crew"}, spec=user("crew") | {"clusterRoles": ["edit"]}))
    permissions = {"promotions": [{"clusterRoles": ["view"]}], "bindings": [{"clusterRoleName": "view", "subjects": [user("reader")]}]}
    c.tenant("crew", permissions={"matchOwners": [{"matchLabels": {"team": "ops"}}]}, rules=[{"permissions": permissions}])
    accounts = [new("ServiceAccount", f"crew-1/{prefix}bot", {f"{prefix}projectcapsule.dev/promote": "true"}) for prefix in ("", "owner.")]
    yield from attempts(c, "crew", accounts)
    c.reconcile(new("CapsuleConfiguration", "default", spec={"allowServiceAccountPromotion": True}))
    assert all(c.create(account, "crew").ok for account in accounts)
    yield field(c, "Tenant", "crew", "status.owners")
    yield field(c, "Tenant", "crew", "status.promotions")
    yield field(c, "TenantOwner", "ops", "status.tenants")
    yield field(c, "CapsuleConfiguration", "default", "status.users")
    yield "bindings", lambda: {b["metadata"]["name"]: [b["roleRef"]["name"], b["subjects"]] for b in c.get("RoleBinding", "crew-1/")["items"]}
    yield from attempts(c, "system:serviceaccount:crew-1:owner.bot", [new("Namespace", "crew-2")], "metadata.labels")


def workloads(c: Cluster) -> Observations:
    registries = [{"exp": "^images.example/"}, {"exp": "^{{ .tenant.metadata.name }}.example/", "policy": ["Always"]}]
    limits = {"memory": {"policy": "Ratio", "value": "1.5"}, "cpu": {"policy": "Remove"}}
    resources = {"requests": {"memory": {"policy": "Default", "value": "64Mi"}}, "limits": limits}
    rules = [
        rule("allow", workloads={"registries": registries}),
        rule("deny", workloads={"registries": [{"exp": ":old$"}], "schedulers": [{"exact": ["default-scheduler"], "negate": True}]}),
        rule("deny", workloads={"targets": ["pod/containers"], "resources": resources}),
        rule("deny", workloads={"qosClasses": ["Burstable"]}) | {"audience": [user("admin")]},
    ]
    c.tenant("apps", rules=rules)
    cases: Json = {"plain": {}, "foreign": {"image": "other.example/a"}, "old": {"image": "images.example/a:old"}}
    cases |= {"own": {"image": "apps.example/a:latest"}, "cached": {"image": "apps.example/a:1"}}
    cases |= {f"limit-{n}": {"resources": {"requests": {"memory": "2Gi"}, "limits": {"memory": f"{n}Gi", "cpu": "1"}}} for n in (3, 4)}
    pods = [pod(f"apps-1/{name}", container) for name, container in cases.items()]
    yield field(c, "RuleStatus", "apps-1/capsule-managed-rules", "status.rules.0.enforce.workloads.registries.1.exp")
    yield from attempts(c, "apps", [*pods, pod("apps-1/scheduled", schedulerName="other")], "spec.containers.0.resources")
    yield from attempts(c, "", pods[:1])
    c.tenant("legacy", containerRegistries={"allowed": ["images.example", "apps.example"]}, imagePullPolicies=["IfNotPresent"])
    yield from attempts(c, "legacy", [pod(f"legacy-1/{name}", container) for name, container in cases.items()])


def networking(c: Cluster) -> Observations:
    services = {"loadBalancers": {"cidrs": ["192.0.2.0/25"]}, "nodePorts": {"ports": [{"from": 30001, "to": 30002}]}}
    rules = [
        rule("allow", services=services | {"externalNames": {"hostnames": [{"exact": ["db.example"]}]}}),
        rule("deny", ingress={"types": ["Ingress"], "hostnames": [{"exp": "^admin"}]}),
    ]
    options = {"allowedHostnames": {"allowedRegex": "web.example$"}, "hostnameCollisionScope": "Tenant", "allowedClasses": {"default": "edge"}}
    c.tenant("web", rules=rules, ingressOptions=options, serviceOptions={"externalIPs": {"allowed": ["192.0.2.1"]}})
    balancer = {"type": "LoadBalancer", "allocateLoadBalancerNodePorts": False}
    cases: Json = {"plain": {}, "balancer": balancer}
    cases |= {f"range-{n}": balancer | {"loadBalancerSourceRanges": [f"192.0.2.0/{n}"]} for n in (24, 26)}
    cases |= {f"port-{n}": {"type": "NodePort", "ports": [{"port": 80, "nodePort": n}]} for n in (30002, 30003)}
    cases |= {name: {"type": "ExternalName", "externalName": f"{name}.example"} for name in ("db", "mail")}
    cases |= {f"address-{n}": {"externalIPs": [f"192.0.2.{n}"]} for n in (1, 2)}
    yield from attempts(c, "web", [new("Service", f"web-1/{name}", spec={"ports": [{"port": 80}], **spec}) for name, spec in cases.items()])

    def ingress(name: str, host: str, **spec: str) -> Json:
        paths = [{"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "a", "port": {"number": 80}}}}]
        return new("Ingress", f"web-1/{name}", spec={"rules": [{"host": host, "http": {"paths": paths}}], **spec})

    c.apply(ingress("first", "a.web.example"))
    hosts = {"taken": "a.web.example", "free": "b.web.example", "wild": "*.web.example", "admin": "admin.web.example", "far": "example", "no": ""}
    ingresses = [ingress(name, host) for name, host in hosts.items()]
    yield from attempts(c, "web", [*ingresses, ingress("classed", "c.web.example", ingressClassName="core")], "spec.ingressClassName")


def classes(c: Cluster) -> Observations:
    names = ["gold", "silver", "bronze"]
    for i, name in enumerate(names):
        c.apply(new("StorageClass", name, {"tier": name}, provisioner="example.com/disk"), new("PriorityClass", name, {"tier": name}, value=i))
    restriction = {"default": "bronze", "matchLabels": {"tier": "silver"}}
    c.tenant("tiers", storageClasses=restriction, priorityClasses=restriction)
    yield field(c, "Tenant", "tiers", "status.classes")
    yield from attempts(c, "tiers", [pod(f"tiers-1/p{name}", priorityClassName=name) for name in ["", *names]], "spec.priority")
    modes, size = {"accessModes": ["ReadWriteOnce"]}, {"storage": "1Gi"}
    for name in ("tiers-1", "default"):
        c.apply(new("PersistentVolume", name, spec={**modes, "capacity": size, "hostPath": {"path": "/data"}, "claimRef": {"namespace": name, "name": "a"}}))
        yield field(c, "PersistentVolume", name, "metadata.labels")
    cases: Json = {name: {"storageClassName": name} for name in names} | {name: {"volumeName": name} for name in ("tiers-1", "default", "gone")}
    cases |= {"plain": {}, "selecting": {"selector": {"matchLabels": {TENANT: "other"}}}}
    claims = [new("PersistentVolumeClaim", f"tiers-1/{name}", spec={**modes, "resources": {"requests": size}, **spec}) for name, spec in cases.items()]
    yield from attempts(c, "tiers", claims, "spec")


def metadata(c: Cluster) -> Observations:
    c.tenant("tags")
    c.apply(new("ConfigMap", "tags-1/old", {"env": "dev"}))
    labels = {"env": {"required": True, "values": [{"exact": ["dev"]}]}}
    rules = [
        rule("allow", metadata=[{"kinds": ["ConfigMap"], "labels": labels, "annotations": {"a": {"default": "1"}, "b": {"managed": "2"}}}]),
        rule("deny", metadata=[{"kinds": ["*"], "labels": {"example.com/*": {"values": [{"exp": ".*"}]}}}]),
    ]
    c.reconcile(new("Tenant", "tags", spec={"owners": [user("tags")], "rules": rules}))
    yield field(c, "ConfigMap", "tags-1/old", "metadata.annotations.b", "managed")
    cases: Json = {"none": {}, "dev": {"env": "dev"}, "prod": {"env": "prod"}, "reserved": {"env": "dev", "example.com/a": "b"}}
    yield from attempts(c, "tags", [new("ConfigMap", f"tags-1/{name}", labels) for name, labels in cases.items()], "metadata.annotations")
    c.reconcile(new("Tenant", "tags", spec={"owners": [user("tags")]}))
    yield field(c, "ConfigMap", "tags-1/old", "metadata.annotations.b", "released")


def validation(c: Cluster) -> Observations:
    cases = {
        "empty": {},
        "account": {"owners": [{"kind": "ServiceAccount", "name": "short"}]},
        "pattern": {"storageClasses": {"allowedRegex": "("}},
        "matcher": {"rules": [rule("deny", workloads={"registries": [{}]})]},
        "range": {"rules": [rule("deny", services={"nodePorts": {"ports": [{"from": 2, "to": 1}]}})]},
        "kind": {"rules": [rule("deny", metadata=[{"kinds": ["Unknown"], "labels": {"a": {}}}])]},
        "ratio": {"rules": [rule("deny", workloads={"resources": {"limits": {"cpu": {"policy": "Ratio", "value": "0.5"}}}})]},
        "duplicate": {"rules": [{"quota": [{"name": "a", "hard": {"pods": 1}}]}] * 2},
        "template": {"namespaceOptions": {"additionalMetadataList": [{"labels": {"a": "{{ unknown }}"}}]}},
    }
    yield from attempts(c, "", [new("Tenant", name, spec=spec) for name, spec in cases.items()])


def replications(c: Cluster) -> Observations:
    c.tenant("copy", 2)
    c.apply(new("ConfigMap", "copy-1/near", data={"a": "1"}), new("ConfigMap", "default/far", {"copy": "yes"}, data={"b": "2"}))
    source = {"apiVersion": "v1", "kind": "ConfigMap"}
    template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: facts}\ndata:\n  owners: {{ toYAML .tenant.status.owners | quote }}\n"
    template += "  rbac: '{{ range .tenant.rbac }}{{ .Kind }} {{ .Name }} {{ .Roles }}{{ end }}'"
    block = {"namespacedItems": [source | {"name": "near"}], "generators": [{"template": template}], "rawItems": [new("ConfigMap", "facts", data={"c": "3"})]}
    c.reconcile(new("TenantResource", "copy-1/copy", spec={"resources": [block]}))
    c.reconcile(replication("copy", "copy", {"namespacedItems": [{**source, "selector": {"matchLabels": {"copy": "yes"}}}]}))
    for name in ("near", "far", "facts"):
        yield field(c, "ConfigMap", f"copy-2/{name}", "data")
    yield field(c, "TenantResource", "copy-1/copy", "status.serviceAccount")


def observations(c: Cluster) -> Observations:
    for scenario in (namespaces, owners, workloads, networking, classes, metadata, validation, replications):
        for name, observe in scenario(c):
            yield f"{scenario.__name__}: {name}", observe


def record(c: Cluster) -> None:
    lines = []
    for name, observe in observations(c):
        # A recording has no expected value to wait for.
        time.sleep(0.3 if " creates " in name else 15)
        lines.append(f"{json.dumps(name)}: {json.dumps(observe(), sort_keys=True)}")
    RECORDED.write_text("{\n" + ",\n".join(lines) + "\n}\n")


def test_outcomes_match_capsule(c: Cluster) -> None:
    recorded, wrong = json.loads(RECORDED.read_text()), []
    for name, observe in observations(c):
        try:
            eventually(observe, recorded.pop(name), seconds=TIMEOUT / 4)
        except AssertionError as error:
            wrong.append(f"{name}: {error}")
    assert not wrong and not recorded, "\n".join([*wrong, *recorded])
