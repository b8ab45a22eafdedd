"""A reservation holds quota only while its write can still be stored."""

import base64
import contextlib
import http.client
import http.server
import json
import ssl
import subprocess
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, Json, eventually, new, pod
from custom_quotas import SECRETS, SIZES, WEBHOOKS, create_in_parallel, quota, sized, used
from local_server import LocalServer
from quotas import limited, reservations

# A reservation that nothing releases expires after 40 seconds.
BEFORE_EXPIRY = 30


@contextlib.contextmanager
def policy_engine(c: Cluster, namespace: str, resource: str, allows: Callable[[Json], bool]) -> Iterator[None]:
    """Runs a validating webhook for a resource in a namespace. It also rejects the name `probe`."""

    class Engine(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            request = review.pop("request")
            allowed = request["name"] != "probe" and allows(request)
            body = json.dumps(review | {"response": {"uid": request["uid"], "allowed": allowed, "status": {"message": "against the policy"}}}).encode()
            self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    key, certificate = c.directory / "policy.key", c.directory / "policy.crt"
    flags = f"-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=policy -addext subjectAltName=IP:127.0.0.1 -keyout {key} -out {certificate}"
    subprocess.run(["openssl", "req", "-x509", *flags.split()], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    with LocalServer(Engine) as server:
        server.start(tls)
        webhook = {
            "name": "policy.example.com",
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "timeoutSeconds": 30,
            "clientConfig": {"url": f"https://127.0.0.1:{server.server_port}/", "caBundle": base64.b64encode(certificate.read_bytes()).decode()},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"], "resources": [resource]}],
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
        }
        c.apply(new(WEBHOOKS, f"z-{namespace}", webhooks=[webhook]))
        try:
            probe = pod(f"{namespace}/probe") if resource == "pods" else new(resource[:-1].title().replace("map", "Map"), f"{namespace}/probe")
            eventually(lambda: "against the policy" in c.create(probe, dry_run=True).message)
            yield
        finally:
            c.delete(WEBHOOKS, f"z-{namespace}")


def reserved(c: Cluster, key: str) -> str:
    return str(c.get("QuantityLedger", key)["status"]["reserved"])


def test_creates_that_another_webhook_rejects_free_their_quota(c: Cluster) -> None:
    limited(c, "vetoed", {"pods": "4"})
    with policy_engine(c, "vetoed-1", "pods", lambda _: False):
        assert not any(c.create(pod(f"vetoed-1/p{i}"), "vetoed").ok for i in range(4))
        eventually(lambda: reservations(c, "vetoed"), [], seconds=BEFORE_EXPIRY)
    assert all(c.create(pod(f"vetoed-2/p{i}"), "vetoed").ok for i in range(4))


def test_an_update_that_another_webhook_rejects_frees_its_quota(c: Cluster) -> None:
    c.tenant("denied")
    c.apply(sized("denied-1/a", "1"))
    c.reconcile(quota("denied-1/q", 6, SIZES))
    with policy_engine(c, "denied-1", "configmaps", lambda request: request["operation"] == "CREATE"):
        assert "against the policy" in c.patch("ConfigMap", "denied-1/a", {"data": {"size": "6"}}, "denied").message
        eventually(lambda: c.create(sized("denied-1/b", "5"), "denied").message, "", seconds=BEFORE_EXPIRY)


def test_a_write_that_waits_for_another_webhook_keeps_its_reservation(_: Cluster) -> None:
    repeated, proceed = threading.Event(), threading.Event()

    def allows(request: Json) -> bool:
        if request["dryRun"]:
            repeated.set()
        return bool(request["dryRun"]) or proceed.wait(25)

    with Cluster() as c, ThreadPoolExecutor(1) as pool:
        c.start_server("--in-memory").start_manager()
        limited(c, "patient", {"secrets": "1"})
        with policy_engine(c, "patient-1", "secrets", allows):
            slow = pool.submit(c.create, new("Secret", "patient-1/s"), "patient")
            assert repeated.wait(20)
            assert "exceeds GlobalResourceQuota" in c.create(new("Secret", "patient-2/s"), "patient").message
            proceed.set()
            assert slow.result().ok


def test_creates_that_a_resource_quota_rejects_later_free_their_quota(c: Cluster) -> None:
    limited(c, "narrow", {"secrets": "6"})
    c.apply(new("ResourceQuota", "narrow-1/own", spec={"hard": {"secrets": "1"}}))
    eventually(lambda: c.get("ResourceQuota", "narrow-1/own")["status"]["used"], {"secrets": "0"})
    eventually(lambda: c.create(new("Secret", "narrow-1/s"), dry_run=True).ok)
    with ThreadPoolExecutor(6) as pool:
        assert sum(pool.map(lambda i: c.create(new("Secret", f"narrow-1/s{i}"), "narrow").ok, range(6))) >= 1
    eventually(lambda: reservations(c, "narrow"), [], seconds=BEFORE_EXPIRY)


def test_a_later_version_settles_the_reservation_of_an_update(_: Cluster) -> None:
    with Cluster() as c:
        # The manager sees both versions at once, and so never measures the larger one.
        c.start_with_fault("fault: late-watch, resources: [configmaps], delay: 1s")
        c.tenant("undone")
        c.apply(sized("undone-1/a", "1"))
        c.reconcile(quota("undone-1/q", 6, SIZES))
        assert all(c.patch("ConfigMap", "undone-1/a", {"data": {"size": size}}, "undone").ok for size in "51" * 5)
        eventually(lambda: reserved(c, "undone-1/q"), "0", seconds=BEFORE_EXPIRY)


def test_two_hundred_parallel_creates_within_a_limit_are_all_stored(c: Cluster) -> None:
    limited(c, "roomy", {"secrets": "250"})
    c.reconcile(quota("roomy-1/q", 250, SECRETS))
    assert create_in_parallel(c, [new("Secret", f"roomy-1/s{i}") for i in range(200)], "roomy") == 200
    eventually(lambda: used(c, "roomy-1/q"), "200")


def test_waiting_reservations_are_written_together(_: Cluster) -> None:
    with Cluster() as c:
        c.start_with_fault("fault: delay, resources: [quantityledgers.capsule.clastix.io/status], delay: 500ms")
        c.tenant("queue")
        c.reconcile(quota("queue-1/q", 100, SECRETS))
        # One write for each would take longer than the API server waits for a webhook.
        with ThreadPoolExecutor(60) as pool:
            assert set(pool.map(lambda i: c.create(new("Secret", f"queue-1/s{i}"), "queue").code, range(60))) == {201}


def test_a_review_whose_caller_has_gone_reserves_nothing(_: Cluster) -> None:
    with Cluster() as c:
        c.start_with_fault("fault: delay, resources: [quantityledgers.capsule.clastix.io/status], delay: 2s")
        c.tenant("hasty")
        c.reconcile(quota("hasty-1/q", 1, SECRETS))
        secret = new("Secret", "hasty-1/s")
        secret["metadata"]["uid"] = "1"
        request = {"uid": "1", "operation": "CREATE", "resource": {"resource": "secrets"}, "kind": {"kind": "Secret"}, "object": secret}
        review = {"request": request | {"namespace": "hasty-1", "name": "s", "userInfo": {"username": "admin", "groups": ["system:masters"]}}}
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        address = c.get(WEBHOOKS, "stanchion-manager")["webhooks"][0]["clientConfig"]["url"].split("/")[2]
        with contextlib.closing(http.client.HTTPSConnection(address, context=tls)) as connection:
            connection.request("POST", "/validate", json.dumps(review))
            connection.sock.settimeout(1)
            with contextlib.suppress(TimeoutError):
                assert not connection.getresponse()
        eventually(lambda: c.create(new("Secret", "hasty-1/other"), "hasty").message, "", seconds=BEFORE_EXPIRY)
