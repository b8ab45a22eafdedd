"""Tenant isolation and the protection of managed objects, as matrices of actor, verb, subresource and target."""

import contextlib
import http.client
import itertools
import ssl
import subprocess
from collections.abc import Iterator
from typing import Any

from cluster import (
    APPLY,
    MERGE,
    TENANT,
    TIMEOUT,
    Cluster,
    Json,
    Response,
    binding,
    eventually,
    free_port,
    new,
    path,
    pod,
    replication,
    stanchion,
    user,
)


def writes(c: Cluster, actor: str, target: Json, subresource: str) -> Iterator[tuple[str, Response]]:
    """Tries, as dry runs, every verb that changes an object through a subresource."""
    url = f"{path(target)}/{subresource}".rstrip("/")
    query = "?dryRun=All&fieldManager=matrix"
    if subresource == "eviction":
        yield "create", c.send("POST", url + query, {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": target["metadata"]}, actor)
        return
    live = c.send("GET", url if subresource == "scale" else path(target)).body
    metadata = {**target["metadata"], "annotations": {"changed": "yes"}}
    change: Json = {"apiVersion": live["apiVersion"], "kind": live["kind"], "metadata": metadata}
    if subresource == "scale":
        change["spec"] = {"replicas": 3}
    replaced = live | change | {"metadata": live["metadata"] | metadata | {"resourceVersion": ""}}
    yield "update", c.send("PUT", url + query, replaced, actor)
    if subresource == "finalize":
        return
    operations = [{"op": "add", "path": "/metadata/annotations", "value": {"changed": "yes"}}]
    patches: dict[str, Any] = {MERGE: change, "application/strategic-merge-patch+json": change, "application/json-patch+json": operations}
    for media, body in patches.items():
        yield media, c.send("PATCH", url + query, body, actor, media)
    yield "apply", c.send("PATCH", url + query + "&force=true", change, actor, APPLY)
    if not subresource:
        yield "delete", c.send("DELETE", url + "?dryRun=All", None, actor)
        if target["kind"] != "Namespace":
            selector = f"?dryRun=All&fieldSelector=metadata.name={metadata['name']}"
            yield "deletecollection", c.send("DELETE", path(target, collection=True) + selector, None, actor)


def test_only_the_execution_account_changes_a_protected_object(c: Cluster) -> None:
    c.tenant("guarded")
    runner, other = (f"system:serviceaccount:guarded-1:{name}" for name in ("runner", "other"))
    # RBAC allows everything, so each rejection comes from admission.
    c.apply(binding("guarded", "cluster-admin", *map(user, ["guarded", "operator", runner, other])))
    template = {"metadata": {"labels": {"app": "a"}}, "spec": pod("")["spec"]}
    deployment = {"replicas": 0, "selector": {"matchLabels": {"app": "a"}}, "template": template}

    def targets(name: str) -> list[tuple[Json, list[str]]]:
        return [
            (new("Secret", f"guarded-1/{name}"), []),
            (new("Deployment", f"guarded-1/{name}", spec=deployment), ["scale", "status"]),
            (new("Deployment", f"default/{name}", spec=deployment), ["scale"]),
            (pod(f"guarded-1/{name}"), ["status", "eviction", "ephemeralcontainers", "resize"]),
            (new("ClusterRole", name), []),
        ]

    blocks = [{"policy": {"protect": name == "locked"}, "rawItems": [target for target, _ in targets(name)]} for name in ("locked", "open")]
    c.reconcile(replication("guarded", "guarded", *blocks, scope="None", serviceAccount={"namespace": "guarded-1", "name": "runner"}))
    namespace = new("Namespace", "tools")
    c.reconcile(replication("tools", "guarded", {"rawItems": [namespace]}, scope="None"))
    wrong = []
    everything = [*targets("locked"), *targets("open"), (namespace, ["status", "finalize"])]
    for actor, (target, subresources) in itertools.product(["", "operator", "guarded", runner, other], everything):
        name = target["metadata"]["name"]
        for subresource in ["", *subresources]:
            for verb, response in writes(c, actor, target, subresource):
                is_allowed = name == "open" or (name, actor) == ("locked", runner)
                if not (response.ok if is_allowed else "protected by" in response.message):
                    wrong.append(f"{actor} {verb} {path(target)}/{subresource}: {response.code} {response.message}")
    assert not wrong, "\n".join(wrong)


def test_tenant_users_change_only_their_own_namespaces(c: Cluster) -> None:
    c.tenant("red")
    c.tenant("blue")
    workload, bound = "system:serviceaccount:red-1:default", "system:serviceaccount:default:bound"
    actors = ["red", "blue", "nobody", workload, bound]
    rules = [{"apiGroups": [""], "resources": ["namespaces", "namespaces/status", "namespaces/finalize"], "verbs": ["update", "patch"]}]
    c.apply(binding("bound", "capsule-namespace-provisioner", user(bound)), new("ClusterRole", "namespaces", rules=rules))
    c.apply(binding("namespaces", "namespaces", *map(user, actors)))
    eventually(lambda: c.can("red", "update", "namespaces") and c.can("blue", "delete", "namespaces", "blue-1"))
    wrong = []
    for actor, name, subresource in itertools.product(actors, ["red-1", "blue-1", "kube-system"], ["", "status", "finalize"]):
        for verb, response in writes(c, actor, new("Namespace", name), subresource):
            if response.code not in ((200, 202) if name == f"{actor}-1" else (403,)):
                wrong.append(f"{actor} {verb} {name}/{subresource}: {response.code} {response.message}")
    assert not wrong, "\n".join(wrong)
    for actor, labels in itertools.product(["nobody", bound], [None, {TENANT: "red"}]):
        assert c.create(new("Namespace", "stray", labels), actor).code == 403

    def membership(name: str) -> Json:
        metadata = c.get("Namespace", name)["metadata"]
        return {"labels": {TENANT: metadata["labels"].get(TENANT)}, "ownerReferences": metadata.get("ownerReferences")}

    for name, source in itertools.permutations(["red-1", "blue-1", "default"], 2):
        before, wanted = membership(name), membership(source)
        for fields, subresource in itertools.product([["labels"], ["ownerReferences"], list(wanted)], ["", "/status"]):
            c.send("PATCH", f"/api/v1/namespaces/{name}{subresource}", {"metadata": {field: wanted[field] for field in fields}}, "red", MERGE)
            assert membership(name) == before, (name, source, fields, subresource)


def test_a_tenant_resource_cannot_merge_into_an_administrators_object(c: Cluster) -> None:
    c.tenant("merge")
    c.apply(binding("merge-1/default", "admin", {"kind": "ServiceAccount", "name": "default", "namespace": "merge-1"}))
    closed = {"podSelector": {}, "policyTypes": ["Ingress"]}
    c.reconcile(replication("merge", "merge", {"rawItems": [new("NetworkPolicy", "closed", spec=closed)]}))
    opened = [new("NetworkPolicy", "closed", spec={"ingress": [{}]})]
    for creation, force, account in itertools.product(["Owner", "Merge"], [False, True], [{}, {"serviceAccount": {"name": "default"}}]):
        block = {"policy": {"creation": creation, "force": force}, "rawItems": opened}
        c.apply(new("TenantResource", "merge-1/open", spec={"resources": [block], **account}))
        eventually(lambda: c.condition("TenantResource", "merge-1/open"), "applying of 1 resources failed")
        assert "protected by" in c.delete("NetworkPolicy", "merge-1/closed", "system:serviceaccount:merge-1:default").message
    template = {"approvals": {"auto": True}, "resources": [{"policy": {"creation": "Merge"}, "targets": opened}]}
    c.reconcile(new("ResourcePermitTemplate", "merge-1/open", spec=template))
    c.apply(new("ResourcePermit", "merge-1/open", spec={"template": {"kind": "ResourcePermitTemplate", "name": "open"}}))
    eventually(lambda: "protected by" in str(c.get("ResourcePermit", "merge-1/open")["status"]))
    assert c.get("NetworkPolicy", "merge-1/closed")["spec"] == closed


def test_namespace_permissions_exist_only_with_admission(_: Cluster) -> None:
    with Cluster() as c:
        c.start("embedded").tenant("red")
        c.stop("server")
        c.start_server()
        eventually(lambda: c.can("red", "patch", "namespaces"), False)
        c.spawn("manager", stanchion(), "manager", "--leader-elect=false")
        eventually(lambda: "--webhook-url" in c.condition("Tenant", "red", "Enforced"))
        assert not c.can("red", "patch", "namespaces")
        c.stop("manager")
        c.start_manager()
        eventually(lambda: c.can("red", "patch", "namespaces"))
        eventually(lambda: "ownerReferences" in c.get("ClusterRoleBinding", "capsule-namespace-provisioner")["metadata"])
        c.stop("manager")
        assert not c.patch("Namespace", "default", {"metadata": {"labels": {"a": "b"}}}, "red").ok
        c.apply(binding("operator", "cluster-admin", user("operator")))
        assert c.create(new("Namespace", "plain"), "operator").ok
        assert c.delete("ServiceAccount", "default/default", "operator").ok
        assert c.delete("ValidatingWebhookConfiguration", "stanchion-manager").ok
        eventually(lambda: c.can("red", "patch", "namespaces"), False)


def check_outage(c: Cluster) -> None:
    c.tenant("outage")
    pipeline, creator = (f"system:serviceaccount:default:{name}" for name in ("pipeline", "creator"))
    for name, verb, actor in [("all", "*", pipeline), ("create", "create", creator), ("update", "update", "updater")]:
        rules = [{"apiGroups": [""], "resources": ["namespaces"], "verbs": [verb]}]
        c.apply(new("ClusterRole", f"outage-{name}", rules=rules), binding(f"outage-{name}", f"outage-{name}", user(actor)))
    eventually(lambda: c.can("updater", "update", "namespaces"))
    c.stop("manager")
    label = {"metadata": {"labels": {"a": "b"}}}
    for response in [
        c.create(new("Namespace", "unrelated"), pipeline),
        c.create(new("Namespace", "created"), creator),
        c.patch("Namespace", "unrelated", label, pipeline),
        c.delete("Namespace", "created", pipeline),
    ]:
        assert response.ok, response
    owners = c.get("Namespace", "outage-1")["metadata"]["ownerReferences"]
    for response in [
        c.patch("Namespace", "outage-1", label, pipeline),
        c.delete("Namespace", "outage-1", pipeline),
        c.create(new("Namespace", "joined", {TENANT: "outage"}), pipeline),
        c.patch("Namespace", "unrelated", {"metadata": {"ownerReferences": owners}}, pipeline),
        *(c.create(new("Namespace", "stray"), actor) for actor in ("outage", "updater")),
        *(c.patch("Namespace", "default", label, actor) for actor in ("outage", "updater")),
    ]:
        assert "failed calling webhook" in response.message, response
    # Capsule writes the role without the marker permission.
    role = c.get("ClusterRole", "capsule-namespace-provisioner")
    assert c.send("PUT", path(role), role | {"rules": role["rules"][:1]}).ok
    eventually(lambda: c.can("outage", "use", "tenancy.stanchion.dev"), False)
    assert "failed calling webhook" in c.patch("Namespace", "default", label, "outage").message


def test_an_outage_blocks_only_tenant_users_and_tenant_namespaces(c: Cluster) -> None:
    if "manager" in c.processes:
        try:
            check_outage(c)
        finally:
            c.stop("manager")
            c.start_manager()
    else:
        with Cluster() as own:
            own.start_server().start_manager()
            check_outage(own)


def test_only_a_protected_autoscaler_scales_a_protected_object(c: Cluster) -> None:
    c.tenant("scaled")
    controller = "system:serviceaccount:kube-system:horizontal-pod-autoscaler"
    c.apply(binding("scaled-1/autoscaler", "edit", user(controller)))
    template = {"metadata": {"labels": {"app": "a"}}, "spec": pod("")["spec"]}
    spec = {"selector": {"matchLabels": {"app": "a"}}, "template": template}

    def autoscaler(name: str, target: str) -> Json:
        reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": target}
        return new("HorizontalPodAutoscaler", f"scaled-1/{name}", spec={"maxReplicas": 5, "scaleTargetRef": reference})

    def scale(name: str) -> str:
        url = path(new("Deployment", f"scaled-1/{name}")) + "/scale?dryRun=All"
        return c.send("PATCH", url, {"spec": {"replicas": 3}}, controller, MERGE).message

    c.apply(new("Deployment", "scaled-1/open", spec=spec), autoscaler("older", "fixed"))
    deployments = [new("Deployment", name, spec=spec) for name in ("fixed", "elastic", "alone")]
    c.reconcile(replication("scaled", "scaled", {"rawItems": [*deployments, autoscaler("declared", "elastic")]}))
    eventually(lambda: ["protected by" in scale(name) for name in ("fixed", "alone")], [True, True])
    assert [scale("open"), scale("elastic")] == ["", ""]
    c.reconcile(new("TenantResource", "scaled-1/own", spec={"resources": [{"rawItems": [autoscaler("second", "elastic")]}]}))
    assert "protected by" in scale("elastic")


def test_webhook_callers_need_an_allowed_certificate(_: Cluster) -> None:
    with Cluster() as c:
        issuers = {"ca": "", "other-ca": "", "apiserver": "ca", "tenant": "ca", "apiserver.foreign": "other-ca"}
        for file, issuer in issuers.items():
            command = f"openssl req -x509 -newkey ed25519 -nodes -subj /CN={file.partition('.')[0]} -keyout {file}.key -out {file}.crt"
            signing = f" -CA {issuer}.crt -CAkey {issuer}.key -addext basicConstraints=CA:FALSE" if issuer else ""
            subprocess.run((command + signing).split(), cwd=c.directory, check=True, capture_output=True)
        address = f"127.0.0.1:{free_port()}"
        manager = [stanchion(), "manager", f"--webhook-listen={address}", f"--webhook-url=https://{address}", "--webhook-client-names=a,apiserver"]
        c.start_server().spawn("invalid", *manager, "--webhook-client-ca-file=ca.key")
        assert c.processes["invalid"].wait(TIMEOUT) == 1 and "no PEM certificate" in (c.directory / "invalid.log").read_text()
        c.spawn("manager", *manager, "--webhook-client-ca-file=ca.crt")

        def call(method: str, target: str, file: str = "") -> int | None:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
            if file:
                tls.load_cert_chain(c.directory / f"{file}.crt", c.directory / f"{file}.key")
            with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPSConnection(address, context=tls, timeout=TIMEOUT)) as connection:
                connection.request(method, target, '{"kind": "AdmissionReview", "request": {"uid": "1"}}')
                return connection.getresponse().status
            return None

        eventually(lambda: call("GET", "/readyz"), 200)
        for target in ("/mutate", "/validate"):
            codes = [call("POST", target, file) for file in ("", "tenant", "apiserver.foreign", "apiserver")]
            assert codes == [401, 403, None, 200], codes
