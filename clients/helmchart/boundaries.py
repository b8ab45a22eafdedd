"""Where a release may go and where its chart may come from: clusters, tenants, egress rules, credentials and limits."""

import base64
import json
import os
import socket
import subprocess

from applications import tenant, topology
from cluster import Cluster, binding, eventually, new, path, stanchion, user
from fixture import Environment, Release, helm, hook
from repository import archive

# The password is `secret`.
HTPASSWD = "reader:$2b$04$wBpcd/xSSDRrgltbwSvUWeyWQqgDyPu8hLublu3SYPhMoQIKEsqMm\n"


def test_a_release_for_a_managed_cluster_leaves_the_hub_alone(e: Environment) -> None:
    chart = e.allowed.publish("far", "1.0.0", hook("pre-install"), hook("pre-delete"))
    release = Release(e.cluster, "far", chart, policies=[topology("far", "eu")])
    with Cluster() as remote:
        remote.start_server()
        join = [stanchion(), "cluster", "join", str(remote.directory / "data/admin.kubeconfig"), "--name=eu"]
        subprocess.run([*join, f"--kubeconfig={e.cluster.kubeconfig('admin')}"], capture_output=True, timeout=90, check=True)
        release.deploy()
        assert release.names() == set()
        release.target = remote
        assert release.names() >= {"settings", "pre-install"} and release.history() == ["deployed"]
        release.delete()
        assert release.names() == {"pre-install", "pre-delete"}
        assert e.cluster.delete("Secret", "vela-system/eu").ok
    release.target = e.cluster
    assert release.names() == set()


def test_a_chart_has_only_the_permissions_of_its_tenant(e: Environment) -> None:
    c = e.cluster
    tenant(c, "solar")
    c.apply(new("Secret", "default/private", stringData={"key": "value"}))
    release = Release(c, "solar-1", e.allowed.publish("solar", "1.0.0"), "solar")
    release.deploy()
    outside = hook("pre-upgrade")
    outside["metadata"]["namespace"] = "default"
    grant = binding("solar-admin", "cluster-admin", user("solar"))
    lookup = new("ConfigMap", "solar-1/copy", data={"key": "{{ (lookup `v1` `Secret` `default` `private`).data.key }}"})
    for i, obj in enumerate([new("ConfigMap", "default/solar"), outside, grant, lookup]):
        release.deploy("system:stanchion:tenant:solar", chart=e.allowed.publish("solar", f"2.0.{i}", obj))
        assert c.send("GET", path(obj)).code == 404, obj
    release.deploy("system:stanchion:tenant:solar", chart=e.allowed.publish("solar", "3.0.0"), release={"namespace": "default"})
    assert not c.get("ConfigMap", "default/settings")
    release.delete()
    assert release.names() == set()


def test_a_release_adopts_nothing_that_its_tenant_may_not_delete(e: Environment) -> None:
    c = e.cluster
    tenant(c, "guest")
    catalog = new("ConfigMap", "default/catalog", data={"platform": "a"})
    catalog["metadata"]["labels"] = {"app.kubernetes.io/managed-by": "Helm"}
    catalog["metadata"]["annotations"] = {"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": "guest-1"}
    rules = [{"apiGroups": [""], "resources": ["configmaps"], "resourceNames": ["catalog"], "verbs": ["get", "patch", "update"]}]
    c.apply(catalog, new("ClusterRole", "catalog", rules=rules), binding("default/catalog", "catalog", user("system:stanchion:tenant:guest")))
    release = Release(c, "guest-1", e.allowed.publish("guest", "1.0.0", new("ConfigMap", "default/catalog", data={"guest": "b"})), "guest")
    release.deploy("may not delete it")
    release.delete()
    assert c.get("ConfigMap", "default/catalog")["data"] == {"platform": "a"}


def test_a_tenant_reads_no_values_from_another_namespace(e: Environment) -> None:
    tenant(e.cluster, "wind")
    e.cluster.apply(new("Secret", "default/wind", stringData={"values.yaml": "color: confidential"}))
    release = Release(e.cluster, "wind-1", e.allowed.publish("wind", "1.0.0"), "wind")
    source = {"kind": "Secret", "name": "wind", "namespace": "default"}
    release.deploy("cross-namespace valuesFrom", valuesFrom=[source])
    release.deploy("system:stanchion:tenant:wind", release={"namespace": "default"})
    assert release.names() == set() and "confidential" not in json.dumps(release.application())


def test_charts_come_only_from_allowed_destinations(e: Environment) -> None:
    archive_url = f"{e.denied.url}/denied-1.0.0.tgz"
    e.allowed.redirects |= {"/moved/index.yaml": f"{e.denied.url}/index.yaml", "/moved.tgz": archive_url}
    charts = [
        e.denied.publish("denied", "1.0.0"),
        {"source": archive_url},
        {"source": f"oci://{e.denied.address}/denied", "version": "1.0.0"},
        {"source": "denied", "repoURL": f"{e.allowed.url}/moved", "version": "1.0.0"},
        {"source": f"{e.allowed.url}/moved.tgz"},
        e.allowed.publish("denied", "1.0.0", url=archive_url),
    ]
    for i, chart in enumerate(charts):
        release = Release(e.cluster, f"egress-{i}", chart)
        release.deploy("--workflow-egress-allow")
        release.delete()
        assert (e.denied.requests, release.names()) == ([], set()), chart
    assert {"/moved/index.yaml", "/moved.tgz"} <= set(e.allowed.requests)


def test_a_source_is_never_a_file_of_the_manager(e: Environment) -> None:
    file = e.cluster.directory / "local-1.0.0.tgz"
    file.write_bytes(archive("local", "1.0.0"))
    for i, source in enumerate([str(file), f"file://{file}"]):
        release = Release(e.cluster, f"file-{i}", {"source": source})
        response = e.cluster.create(release.manifest())
        assert not response.ok and "chart.repoURL is required" in response.message, response


def test_a_registry_needs_the_right_password(e: Environment) -> None:
    c = e.cluster
    start_registry(c, e.registry)
    (c.directory / "private-1.0.0.tgz").write_bytes(archive("private", "1.0.0"))
    login = c.directory / "login.json"
    login.write_text(json.dumps({"auths": {e.registry: {"auth": base64.b64encode(b"reader:secret").decode()}}}))
    helm(c, "push", str(c.directory / "private-1.0.0.tgz"), f"oci://{e.registry}/charts", "--plain-http", f"--registry-config={login}")
    chart = {"source": f"oci://{e.registry}/charts/private", "version": "1.0.0", "auth": {"secretRef": {"name": "login"}}}
    # The wrong password comes second, when the chart may be cached.
    for password, expected in [("secret", "succeeded"), ("mistyped", "401")]:
        release = Release(c, f"oci-{len(password)}", chart)
        c.apply(new("Secret", f"{release.namespace}/login", stringData={"username": "reader", "password": password, "insecurePlainHTTP": "true"}))
        release.deploy(expected)
        assert ("settings" in release.names()) == (expected == "succeeded")
    reported = json.dumps(release.application()["status"])
    assert "mistyped" not in reported and base64.b64encode(b"reader:mistyped").decode() not in reported


def start_registry(c: Cluster, address: str) -> None:
    configuration = {"version": "0.1", "storage": {"inmemory": {}}, "http": {"addr": address}}
    configuration["auth"] = {"htpasswd": {"realm": "test", "path": "htpasswd"}}
    (c.directory / "registry.yaml").write_text(json.dumps(configuration))
    (c.directory / "htpasswd").write_text(HTPASSWD)
    c.spawn("registry", "docker-registry", "serve", "registry.yaml")
    eventually(lambda: socket.create_connection(("127.0.0.1", int(address.partition(":")[2]))).close(), None)


def test_a_chart_cannot_exceed_the_memory_limit(e: Environment) -> None:
    greedy = new("ConfigMap", "greedy", data={"size": "{{ repeat 900000000 `x` | len }}"})
    release = Release(e.cluster, "memory", e.allowed.publish("memory", "1.0.0", greedy))
    release.deploy("--helm-memory-limit")
    release.delete()


def test_the_component_is_rejected_without_helm(e: Environment) -> None:
    with Cluster() as c:
        c.spawn("server", "env", f"PATH={os.devnull}", stanchion(), "server", f"--listen=127.0.0.1:{c.port}", "--data-dir=data", "--token-auth-file=tokens", "--manager")
        eventually(lambda: c.send("GET", "/readyz").ok and bool(c.get("Application")))
        response = c.create(Release(c, "none", e.allowed.publish("none", "1.0.0")).manifest())
        assert not response.ok and "--helm-binary" in response.message, response
