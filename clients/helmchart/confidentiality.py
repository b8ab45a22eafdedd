"""Plants a marker in a Secret, uses it through every documented route, and searches everything that must not have it."""

import base64
import json
import subprocess
from collections.abc import Iterator
from typing import Any

from applications import application, deploy, objects, outcome, tenant, topology
from cluster import CAPSULE, MERGE, Cluster, Json, binding, eventually, new, path, replication, stanchion, user
from fixture import Environment, Release

# It is invalid as a label value and as a name, so that errors quote it.
MARKER = "Marker!5f0c1d9e7b3a"
SOURCE = {"apiVersion": "v1", "kind": "Secret", "namespace": "vault", "name": "database"}
READ = {"name": "read", "type": "read-object", "properties": SOURCE, "outputs": [{"name": "encoded", "valueFrom": "output.value.data.password"}]}
PAUSE = {"name": "pause", "type": "suspend"}
KEY = "kube-system/stanchion-sealing-key"
# Reads the Secret, logs it, reports it, and offers its decoded value as `text`.
TELL = """
import ("encoding/base64", "vela/builtin", "vela/kube", "vela/util")
read: kube.#Read & {$params: value: {apiVersion: "v1", kind: "Secret", metadata: {namespace: "vault", name: "database"}}}
text: "\\(base64.Decode(null, read.$returns.value.data.password))"
log: util.#Log & {$params: data: password: text}
tell: builtin.#Message & {$params: message: "the password is \\(text)"}
"""


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def has_marker(content: bytes) -> bool:
    """Also finds the marker in another case, and at any offset within base64."""
    encoded = [encode("x" * offset + MARKER)[4:-4].encode() for offset in range(3)]
    return MARKER.lower().encode() in content.lower() or any(form in content for form in encoded)


def value(c: Cluster, key: str, field: str = "password") -> str:
    return base64.b64decode(c.get("Secret", key)["data"][field]).decode()


def run(c: Cluster, *arguments: str) -> bytes:
    environment = {"KUBECONFIG": c.kubeconfig("admin"), "HOME": str(c.directory)}
    result = subprocess.run([stanchion(), *arguments], env=environment, cwd=c.directory, capture_output=True, timeout=120, check=False)
    assert result.returncode == 0, result.stderr
    return result.stdout + result.stderr


def workflow(key: str, *steps: Json, components: tuple[Json, ...] = (), **spec: Any) -> Json:
    return application(key, *components, workflow={"steps": steps}, **spec)


def export(name: str, source: str) -> Json:
    """Returns a step that writes an output into the Secret copies/NAME."""
    properties = {"secretName": name, "namespace": "copies", "data": {}}
    return {"name": f"export-{name}", "type": "export2secret", "properties": properties, "inputs": [{"from": source, "parameterKey": "data.password"}]}


def suspend(c: Cluster, app: Json) -> None:
    assert (response := c.create(app)).ok, response
    eventually(lambda: c.send("GET", path(app)).body["status"]["status"], "workflowSuspending")


def resume(c: Cluster, name: str, expected: str = "succeeded") -> None:
    run(c, "app", "resume", name, "--namespace=shop-1")
    eventually(lambda: expected if expected in (found := outcome(c, application(f"shop-1/{name}"))) else found, expected)


def start(c: Cluster, *flags: str) -> None:
    c.start_server("--manager", *flags)
    eventually(lambda: bool(c.get("Application")))


def prepare(c: Cluster) -> None:
    """Creates the tenant `shop`, whose owner can read its Applications and permits, but neither `vault` nor `copies`."""
    tenant(c, "shop")
    c.apply(new("Namespace", "vault"), new("Namespace", "copies"), new("Secret", "vault/database", stringData={"password": MARKER}))
    rules = [{"apiGroups": ["capsule.clastix.io"], "resources": ["resourcepermits"], "verbs": ["get", "list", "create"]}]
    c.apply(new("ClusterRole", "permits", rules=rules), binding("shop-1/permits", "permits", user("shop")))
    eventually(lambda: c.can("shop", "create", "resourcepermits.capsule.clastix.io", "shop-1"))
    c.apply(new("ComponentDefinition", "shop-1/tell", spec={"schematic": {"cue": {"template": TELL}}}) | {"kind": "WorkflowStepDefinition"})


def referring(name: str) -> Json:
    """Returns a published Application that copies the Secret once it is resumed, so from its revision."""
    component = {"name": "copy", "type": "ref-objects", "properties": {"objects": [{"resource": "secrets", "namespace": "vault", "name": "database"}]}}
    deliver = {"name": "deploy", "type": "deploy", "properties": {"policies": ["place"]}}
    app = workflow(f"shop-1/{name}", PAUSE, deliver, components=(component,), policies=[topology("copies")])
    app["metadata"]["annotations"] = {"app.oam.dev/publishVersion": "one"}
    return app


def use_in_workflows(c: Cluster, flags: list[str]) -> None:
    outputs = [{"name": "text", "valueFrom": "text"}, {"name": "upper", "valueFrom": 'import "strings"\nstrings.ToUpper(text)'}]
    tell = {"name": "tell", "type": "tell", "outputs": outputs}
    report = {"name": "report", "type": "print-message-in-status", "inputs": [{"from": "text", "parameterKey": "message"}]}
    invalid: Json = {"name": "label", "type": "apply-object", "properties": {"value": new("Secret", "copies/invalid")}}
    invalid["inputs"] = [{"from": "text", "parameterKey": "value.metadata.labels.password"}]
    taker = objects(new("Secret", "copies/taker")) | {"inputs": [{"from": "text", "parameterKey": "objects[0].metadata.labels.password"}]}
    apply = {"name": "take", "type": "apply-component", "properties": {"component": "c"}}
    suspend(c, referring("refer"))
    suspend(c, workflow("shop-1/outputs", READ, tell, PAUSE, export("encoded", "encoded"), export("text", "text"), export("upper", "upper"), report))
    suspend(c, workflow("shop-1/invalid", tell, PAUSE, invalid))
    suspend(c, workflow("shop-1/take", tell, PAUSE, apply, components=(taker,)))
    # What follows can come only from the stored revision and outputs.
    c.apply(new("Secret", "vault/database", stringData={"password": "rotated"}))
    c.stop("server")
    start(c, *flags)
    for name, expected in [("refer", "succeeded"), ("outputs", "succeeded"), ("invalid", 'Invalid value: "***"'), ("take", "***")]:
        resume(c, name, expected)
    assert [value(c, f"copies/{name}") for name in ("database", "encoded", "text", "upper")] == [MARKER, encode(MARKER), MARKER, MARKER.upper()]
    c.apply(new("Secret", "vault/database", stringData={"password": MARKER}))


def use_in_components(c: Cluster) -> None:
    """The specs in `vault` contain the marker themselves."""
    secrets = [{"name": "a", "mountPath": "/a", "data": {"password": encode(MARKER)}}, {"name": "b", "mountPath": "/b", "stringData": {"password": MARKER}}]
    worker = {"name": "w", "type": "worker", "properties": {"image": "a"}, "traits": [{"type": "storage", "properties": {"secret": secrets}}]}
    steps = [
        {"name": "export", "type": "export2secret", "properties": {"secretName": "exported", "data": {"password": MARKER}}},
        {"name": "config", "type": "create-config", "properties": {"name": "config", "config": {"password": MARKER}}},
    ]
    for app in [application("vault/trait", worker, objects(new("Secret", "plain", data={"password": encode(MARKER)}))), workflow("vault/steps", *steps)]:
        app["metadata"]["annotations"] = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(app)}
        assert (response := c.create(app)).ok, response
    for name in ("a", "b", "plain", "exported"):
        eventually(lambda name=name: value(c, f"vault/{name}"), MARKER)  # type: ignore[misc]
    eventually(lambda: bool(c.get("Secret", "vault/config")))
    read = {"name": "read", "type": "read-config", "properties": {"name": "config", "namespace": "vault"}}
    deploy(c, workflow("shop-1/config", read | {"outputs": [{"name": "p", "valueFrom": "output.config.password"}]}, export("config", "p")))
    giver = {"name": "giver", "type": "ref-objects", "properties": {"objects": [{"resource": "secrets", "namespace": "vault", "name": "plain"}]}}
    apply = {"name": "give", "type": "apply-component", "properties": {"component": "giver", "namespace": "copies"}}
    deploy(c, workflow("shop-1/give", apply | {"outputs": [{"name": "p", "valueFrom": "output.data.password"}]}, export("given", "p"), components=(giver,)))
    assert (value(c, "copies/config"), value(c, "copies/given")) == (MARKER, encode(MARKER))


def use_in_charts(c: Cluster, e: Environment) -> None:
    release = Release(c, "shop-1", e.allowed.publish("confidential", "1.0.0"))
    for name, rendered, expected in [
        ("valid", new("Secret", "chart", stringData={"password": MARKER}), "succeeded"),
        ("invalid", new("Secret", "chart", {"password": MARKER}), 'Invalid value: "***"'),
    ]:
        c.apply(new("Secret", f"vault/{name}", stringData={"values.yaml": json.dumps({"objects": [rendered]})}))
        release.write(release={"namespace": "vault"}, valuesFrom=[{"kind": "Secret", "name": name}])
        release.wait(expected)
    assert value(c, "vault/chart") == MARKER
    for name, secret in [("get", '(lookup `v1` `Secret` `vault` `database`)'), ("list", '(index (lookup `v1` `Secret` `copies` ``).items 0)')]:
        chart = e.allowed.publish(name, "1.0.0", new("ConfigMap", f"{{{{ fail (printf `{name} %s` (b64dec {secret}.data.password)) }}}}"))
        deploy(c, application(f"shop-1/{name}", {"name": name, "type": "helmchart", "properties": {"chart": chart}}), expected=f"{name} ***")


def use_in_tenancy(c: Cluster) -> None:
    context = {"resources": [SOURCE | {"index": "source"}]}
    secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: NAME, namespace: copies, annotations: {a: '{{ (index .source 0).data.password }}'}}\ndata:\n  password: {{ (index .source 0).data.password }}\n"
    failing = "{{ fail (b64dec (index .source 0).data.password) }}"
    for name, text, expected in [("generated", secret, "succeeded"), ("fail", failing, "***")]:
        block = {"context": context, "generators": [{"template": text.replace("NAME", name)}]}
        deploy(c, replication(name, "shop", block, scope="None"), expected=expected)
    for name, text, expected in [("permitted", secret, "succeeded"), ("fail", failing, "***")]:
        text = text.replace("NAME", name).replace(".source", ".context.resources.source")
        spec = {"context": context, "approvals": {"auto": True}, "defaultDuration": "1h", "resources": [{"template": text}]}
        deploy(c, new("", name, spec=spec) | {"apiVersion": CAPSULE, "kind": "GlobalResourcePermitTemplate"})
        deploy(c, new("ResourcePermit", f"shop-1/{name}", spec={"template": {"kind": "GlobalResourcePermitTemplate", "name": name}}), "shop", expected)
    c.tenant("other")
    block = {"namespacedItems": [SOURCE], "rawItems": [new("Secret", "raw", data={"password": encode(MARKER)})]}
    deploy(c, replication("inline", "other", block))
    keys = ["copies/generated", "copies/permitted", "other-1/database", "other-1/raw"]
    eventually(lambda: {value(c, key) for key in keys}, {MARKER})


def fail_to_write(c: Cluster) -> None:
    secret, app = path(new("Secret", "vault/database")), path(application("vault/steps"))
    for method, target, body, media in [
        ("PATCH", secret, {"data": {"user": "not base64!"}}, MERGE),
        ("PATCH", f"{secret}?fieldValidation=Strict", {"dta": {}}, MERGE),
        ("PATCH", secret, {"data": {"user": 1}}, "application/strategic-merge-patch+json"),
        ("PATCH", secret, [{"op": "add", "path": "/type", "value": 1}], "application/json-patch+json"),
        ("PATCH", f"{secret}?fieldManager=test", new("Secret", "database", data=[MARKER]), "application/apply-patch+yaml"),
        ("PATCH", app, {"metadata": {"labels": {"a": 1}}}, MERGE),
        ("PATCH", f"{app}?fieldValidation=Strict", {"sepc": {}}, MERGE),
    ]:
        response = c.send(method, target, body, media=media)
        assert 400 <= response.code, (target, body, response)


def readable(c: Cluster, actor: str) -> Iterator[Json]:
    """Yields every object that a user can list, in any namespace."""
    groups = [f"/apis/{group['preferredVersion']['groupVersion']}" for group in c.send("GET", "/apis").body["groups"]]
    scopes = ["", *(f"/namespaces/{it['metadata']['name']}" for it in c.get("Namespace")["items"])]
    for root in ["/api/v1", *groups]:
        for resource in (it for it in c.send("GET", root).body["resources"] if "list" in it["verbs"]):
            for scope in scopes if resource["namespaced"] else [""]:
                items = c.send("GET", f"{root}{scope}/{resource['name']}", actor=actor).body.get("items") or []
                yield from (item | {"kind": resource["kind"]} for item in items)


def leaks(c: Cluster, is_encrypted: bool) -> list[str]:
    """Returns the places that have the marker, and stops the server."""
    def name(obj: Json) -> str:
        return f"{obj['kind']} {obj['metadata'].get('namespace', '')}/{obj['metadata']['name']}"

    visible = list(readable(c, "shop"))
    assert {"Application", "ApplicationRevision", "ResourcePermit", "ConfigMap", "Event"} <= {it["kind"] for it in visible}
    found = [f"a member reads {name(it)}" for it in visible if has_marker(json.dumps(it).encode())]
    for command in ["app status refer --full", "app status outputs -o json", "app history refer -o json", "permit review permitted --diff --show-secrets"]:
        found += [command] * has_marker(run(c, *command.split(), "--namespace=shop-1", "--as=shop"))
    # A backup needs the Secrets, the trackers that heal them, and the specs into which a user has written them.
    run(c, "export", f"--kubeconfig={c.kubeconfig('admin')}", "-o", "backup.jsonl")
    exported = [json.loads(line) for line in (c.directory / "backup.jsonl").read_bytes().splitlines() if has_marker(line)]
    holders = {name(it.get("object", it)) for it in exported}
    assert "Secret vault/database" in holders and any(it.startswith("ResourceTracker ") for it in holders), holders
    needed = ("Secret ", "ResourceTracker ", "Application vault/", "ApplicationRevision vault/", "GlobalTenantResource /inline")
    found += [f"the export has {it}" for it in holders if not it.startswith(needed)]
    c.processes["server"].terminate()
    c.processes["server"].wait()
    run(c, "trace", "html", "trace", "-o", "trace.html")
    store = [it for it in (c.directory / "data").rglob("*") if it.is_file()]
    assert any(has_marker(it.read_bytes()) for it in store) != is_encrypted, "the store"
    for file in [*(c.directory / "trace").iterdir(), *(c.directory / it for it in ("trace.html", "audit.log", "server.log"))]:
        lines = file.read_bytes().splitlines()
        assert lines, file
        found += [f"{file.name}: {line[:1000].decode()}" for line in lines if has_marker(line)][:3]
    assert b"workflow step log" in (c.directory / "server.log").read_bytes()
    return found


def search(e: Environment, is_encrypted: bool) -> None:
    with Cluster() as c:
        (c.directory / "audit.json").write_text(json.dumps({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata"}]}))
        # Compression would hide the marker from the search.
        flags = [*e.flags(), "--tracker-compression=none", "--trace=trace", "--log-level=debug", "--audit-policy-file=audit.json", "--audit-log-path=audit.log"]
        if is_encrypted:
            rule = {"resources": ["secrets"], "providers": [{"aesgcm": {"keys": [{"name": "a", "secret": encode("a" * 32)}]}}]}
            (c.directory / "keys.json").write_text(json.dumps({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": [rule]}))
            flags.append("--encryption-provider-config=keys.json")
        start(c, *flags)
        prepare(c)
        use_in_workflows(c, flags)
        use_in_components(c)
        use_in_charts(c, e)
        use_in_tenancy(c)
        fail_to_write(c)
        found = leaks(c, is_encrypted)
        assert not found, "\n".join(found)


def test_no_route_reveals_a_secret(e: Environment) -> None:
    search(e, is_encrypted=False)


def test_encrypting_secrets_encrypts_their_copies(e: Environment) -> None:
    search(e, is_encrypted=True)


def test_a_lost_key_is_reported_and_applies_no_ciphertext(_: Environment) -> None:
    with Cluster() as c:
        start(c)
        prepare(c)
        assert not c.get("Secret", KEY)
        suspend(c, referring("refer"))
        suspend(c, workflow("shop-1/outputs", READ, PAUSE, export("encoded", "encoded")))
        c.apply(new("Secret", "vault/database", stringData={"password": "rotated"}))
        assert c.delete("Secret", KEY).ok
        resume(c, "refer")
        assert value(c, "copies/database") == "rotated"
        eventually(lambda: any(it["reason"] == "FailedUnseal" for it in c.get("Event", "shop-1/")["items"]))
        resume(c, "outputs", "restart the workflow")
        assert not c.get("Secret", "copies/encoded")
        run(c, "app", "restart", "outputs", "--namespace=shop-1")
        eventually(lambda: c.get("Application", "shop-1/outputs")["status"]["status"], "workflowSuspending")
        resume(c, "outputs")
        assert value(c, "copies/encoded") == encode("rotated")


def deploy_and_rotate(c: Cluster) -> tuple[Json, Json]:
    """Deploys a copy of the Secret, and requests a second version with another password. Returns the first version and its status."""
    app = referring("refer")
    del app["metadata"]["annotations"], app["spec"]["workflow"]
    deploy(c, app)
    first = c.get("Application", "shop-1/refer")["status"]
    c.apply(new("Secret", "vault/database", stringData={"password": "rotated"}))
    assert c.patch("Application", "shop-1/refer", {"spec": {"policies": [topology("copies") | {"name": "again"}]}}).ok
    return app, first


def test_a_rollback_restores_the_recorded_secret_and_its_preview_is_true(_: Environment) -> None:
    with Cluster() as c:
        start(c)
        prepare(c)
        app, _status = deploy_and_rotate(c)
        eventually(lambda: (value(c, "copies/database"), outcome(c, app)), ("rotated", "succeeded"))
        rollback = ["app", "rollback", "refer", "--namespace=shop-1"]
        assert b"password: '*** (after)'" in run(c, *rollback, "--dry-run")
        assert b"not compared: component copy" in run(c, *rollback, "--dry-run", "--as=shop")
        run(c, *rollback, "--wait")
        assert value(c, "copies/database") == MARKER


def test_a_rollback_and_its_preview_do_not_trust_a_late_status(_: Environment) -> None:
    with Cluster() as c:
        start(c)
        prepare(c)
        app, first = deploy_and_rotate(c)
        eventually(lambda: c.get("Application", "shop-1/refer")["status"]["latestRevision"]["name"], "refer-v2")
        eventually(lambda: (value(c, "copies/database"), outcome(c, app)), ("rotated", "succeeded"))
        # This is the state after a crash before the status is written, and either before or after the revision is closed.
        c.stop("server")
        c.start_server()
        assert c.send("PATCH", f"{path(app)}/status", {"status": first}, media=MERGE).ok
        revision = path(app).replace("/applications/refer", "/applicationrevisions/refer-v2")
        rollback = ["app", "rollback", "refer", "--namespace=shop-1"]
        for succeeded in (False, True):
            assert c.send("PATCH", f"{revision}/status", {"status": {"succeeded": succeeded}}, media=MERGE).ok
            assert b"password: '*** (after)'" in run(c, *rollback, "--dry-run"), succeeded
            assert b"not compared: component copy" in run(c, *rollback, "--dry-run", "--as=shop"), succeeded
        run(c, *rollback)
        assert c.get("Application", "shop-1/refer")["spec"]["policies"][0]["name"] == "place"
