"""Bootstrap tokens, and requests through a mock kubelet from kubectl, the Python client and plain HTTP."""

import base64
import datetime
import hmac
import http.client
import json
import os
import socket
import ssl
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import websocket
from kubernetes import client, config, stream
from mock_kubelet import FILE, Kubelet

PATIENCE = 120
TOKEN = "the-clients-token"
DEFAULT, SECRETS = "/api/v1/namespaces/default", "/api/v1/namespaces/kube-system/secrets"
POD = f"{DEFAULT}/pods/p"
SPDY = {"Connection": "Upgrade", "Upgrade": "SPDY/3.1", "X-Stream-Protocol-Version": "v4.channel.k8s.io"}
ENABLED = "--enable-kubelet-access"


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Case(unittest.TestCase):
    """Each subclass has a server, a mock kubelet, and the Pod p. A container named after a status code gets that response."""

    flags: tuple[str, ...] = ()

    @classmethod
    def setUpClass(cls) -> None:
        directory = tempfile.TemporaryDirectory()
        cls.addClassCleanup(directory.cleanup)
        cls.data = Path(directory.name)
        (cls.data / "tokens").write_text(f"{TOKEN},admin,admin,system:masters\n")
        command = [os.path.abspath(os.environ["STANCHION"]), "server", "--in-memory", "--data-dir=.", "--listen=127.0.0.1:0", "--token-auth-file=tokens"]
        cls.server = server = subprocess.Popen([*command, "--disable-admission-plugins=ServiceAccount", "--log-level=error", *cls.flags], cwd=cls.data, stdout=subprocess.PIPE, text=True)
        cls.addClassCleanup(lambda: (server.terminate(), server.communicate(timeout=PATIENCE)))
        cls.address = server.stdout.readline().split("https://")[1].split()[0]
        cls.trust = ssl.create_default_context(cafile=cls.data / "pki/ca.crt")
        cls.tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=cls.data / "pki/ca.crt")
        cls.tls.load_cert_chain(cls.data / "pki/server.crt", cls.data / "pki/server.key")
        cls.tls.verify_mode = ssl.CERT_OPTIONAL
        cls.kubelet = cls.mock(cls.tls)
        cls.add_pod("p", cls.kubelet.server_port)

    @classmethod
    def mock(cls, tls: ssl.SSLContext | None) -> Kubelet:
        kubelet = Kubelet(tls)
        cls.addClassCleanup(kubelet.server_close)
        return kubelet

    @classmethod
    def add_pod(cls, name: str, port: int, address: str = "127.0.0.1") -> None:
        """Create a Pod on a Node of the same name."""
        addresses = [{"type": "Hostname", "address": "localhost"}, {"type": "InternalIP", "address": "127.0.0.1"}]
        cls.create("/api/v1/nodes", name, status={"addresses": addresses, "daemonEndpoints": {"kubeletEndpoint": {"Port": port}}})
        containers = [{"name": name, "image": "i"} for name in ("c", "broken", "200", "302", "400", "401", "403")]
        pod = cls.create(f"{DEFAULT}/pods", name, spec={"nodeName": name, "containers": containers})
        pod["status"] |= {"phase": "Running", "podIP": address}
        assert cls.send("PUT", f"{DEFAULT}/pods/{name}/status", pod)[0] == 200

    @classmethod
    def connect(cls, method: str, path: str, body: object = None, **headers: str) -> closing[http.client.HTTPSConnection]:
        connection = http.client.HTTPSConnection(cls.address, context=cls.trust, timeout=PATIENCE)
        connection.request(method, path, body and json.dumps(body), {"Authorization": f"Bearer {TOKEN}", **headers})
        return closing(connection)

    @classmethod
    def send(cls, method: str, path: str, body: object = None, **headers: str) -> tuple[int, str]:
        """Return the status code, and the body or the target of a redirect."""
        with cls.connect(method, path, body, **headers) as connection:
            response = connection.getresponse()
            text = response.read().decode()
            return response.status, response.headers["Location"] if response.status // 100 == 3 else text

    @classmethod
    def create(cls, path: str, name: str, **fields: object) -> dict[str, Any]:
        code, text = cls.send("POST", path, {"metadata": {"name": name}, **fields})
        assert code == 201, text
        return json.loads(text)

    def command(self, *words: str) -> list[str]:
        return [os.environ["KUBECTL"], f"--kubeconfig={self.data}/admin.kubeconfig", f"--cache-dir={self.data}/cache", *words]

    def fails(self, path: str, code: int, message: str, **headers: str) -> None:
        found, text = self.send("GET", path, **headers)
        self.assertEqual(found, code, text)
        self.assertIn(message, text)

    def token(self, name: str, kind: str = "bootstrap.kubernetes.io/token", **data: str) -> str:
        data = {"token_id": name, "token_secret": "0123456789abcdef", "usage_bootstrap_authentication": "true", **data}
        self.create(SECRETS, f"bootstrap-token-{name}", type=kind, stringData={key.replace("_", "-"): value for key, value in data.items()})
        return f"{name}.0123456789abcdef"

    def user(self, token: str) -> object:
        review = {"kind": "SelfSubjectReview"}
        code, text = self.send("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", review, Authorization=f"Bearer {token}")
        return json.loads(text)["status"]["userInfo"] if code == 201 else code


class Disabled(Case):
    def test_no_kubelet_is_contacted(self) -> None:
        self.fails(f"{POD}/log?container=c", 500, ENABLED)
        self.fails(f"{POD}/exec?container=c", 500, ENABLED, **SPDY)
        self.fails("/api/v1/nodes/p/proxy/", 503, ENABLED)
        self.assertEqual(self.kubelet.received, [])

    def test_a_service_resolves_only_to_its_pods(self) -> None:
        # Endpoints cannot have loopback addresses, so this reads the target from the error of a server that never connects.
        self.add_pod("q", self.kubelet.server_port, "192.0.2.1")
        for name in "p", "q", "absent":
            self.create(f"{DEFAULT}/services", name, spec={"ports": [{"name": "web", "port": 80}]})
            address = {"ip": "192.0.2.1", "targetRef": {"kind": "Pod", "name": name}}
            self.create(f"{DEFAULT}/endpoints", name, subsets=[{"addresses": [address], "ports": [{"name": "web", "port": 8080}]}])
            for port in "80", "web":
                self.fails(f"{DEFAULT}/services/{name}:{port}/proxy/", 503, "192.0.2.1:8080" if name == "q" else "no endpoints available")

    def test_bootstrap_tokens_are_rejected(self) -> None:
        self.assertEqual(self.user(self.token("abcdef")), 401)


class Streams(Case):
    flags = (ENABLED, "--kubelet-certificate-authority=pki/ca.crt")

    def kubectl(self, *words: str, stdin: str = "") -> tuple[int, str]:
        done = subprocess.run(self.command(*words), input=stdin, stdout=subprocess.PIPE, text=True, timeout=PATIENCE, check=False)
        return done.returncode, done.stdout

    def test_kubectl(self) -> None:
        self.assertEqual(self.kubectl("logs", "p", "-c=c", "--tail=3", "--previous"), (0, "hello\n"))
        self.assertEqual(self.kubelet.received[-1].line, "GET /containerLogs/default/p/c?previous=true&tailLines=3")
        self.assertEqual(self.kubectl("exec", "-i", "p", "-c=c", "--", "a&b=c", "", "é+", stdin="!"), (0, "a&b=c é+!"))
        self.assertIn("&command=&", self.kubelet.received[-1].line)
        self.assertEqual(self.kubectl("exec", "p", "-c=c", "--", "fail"), (3, "fail"))
        self.assertEqual(self.kubectl("attach", "-q", "p", "-c=c"), (0, "attached"))
        self.assertEqual(self.kubectl("cp", "-c=c", "p:/file", f"{self.data}/copy")[0], 0)
        self.assertTrue((self.data / "copy").read_bytes() == FILE)

    def test_exec_fails_when_the_node_disconnects(self) -> None:
        self.assertEqual(self.kubectl("exec", "p", "-c=c", "--", "crash")[0], 1)

    def test_a_spdy_client_gets_the_status_or_the_loss_of_the_node(self) -> None:
        environment = os.environ | {"KUBECTL_REMOTE_COMMAND_WEBSOCKETS": "false"}
        for word, code, message in ("succeed", 0, "^$"), ("fail", 3, "exit code 3"), ("crash", 1, "lost the connection to the node"):
            command = self.command("exec", "-i", "p", "-c=c", "--", word)
            done = subprocess.run(command, input="!", env=environment, capture_output=True, text=True, timeout=PATIENCE, check=False)
            self.assertEqual((done.returncode, done.stdout), (code, f"{word}!"))
            self.assertRegex(done.stderr, message)
            # A translated request would lack the User-Agent.
            self.assertIn("kubectl", self.kubelet.received[-1].headers)

    def test_python_client(self) -> None:
        api = client.CoreV1Api(config.new_client_from_config(f"{self.data}/admin.kubeconfig"))
        options = {"container": "c", "command": ["a", "b"], "stdout": True, "tty": False, "_preload_content": False}
        process = stream.stream(api.connect_get_namespaced_pod_exec, "p", "default", **options)
        process.run_forever(PATIENCE)
        self.assertEqual((process.read_stdout(0), process.returncode), ("a b", 0))
        self.assertEqual(self.kubelet.received[-1].line, "GET /exec/default/p/c?command=a&command=b&output=1")
        with closing(stream.portforward(api.connect_get_namespaced_pod_portforward, "p", "default", ports="80,81")) as forward:
            forward.socket(81).settimeout(PATIENCE)
            forward.socket(81).sendall(b"ping")
            self.assertEqual(forward.socket(81).recv(4), b"PING")

    def test_spdy_is_relayed_without_credentials(self) -> None:
        claimed = {name: TOKEN for name in ("Cookie", "Proxy-Authorization", "X-Remote-User", "X-Api-Key", "Impersonate-User")}
        claimed |= {"Impersonate-Group": "system:masters", "Sec-WebSocket-Protocol": f"base64url.bearer.authorization.k8s.io.{TOKEN}"}
        for subresource in "exec", "attach", "portforward":
            with self.connect("POST", f"{POD}/{subresource}?container=c&access_token={TOKEN}", **SPDY, **claimed) as connection:
                self.assertEqual(connection.getresponse().status, 101)
                connection.sock.sendall(b"ping")
                self.assertEqual(connection.sock.recv(4), b"PING")
            self.assertIn("v4.channel.k8s.io", self.kubelet.received[-1].headers)
        self.assertEqual(self.send("GET", f"{POD}/log?container=c", **claimed), (200, "hello\n"))
        self.assertNotIn(TOKEN, str(self.kubelet.received))

    def test_the_servers_certificate_is_authorized_only_for_nodes(self) -> None:
        user = "system:kube-apiserver-kubelet-client"
        self.send("GET", f"{POD}/log?container=c")
        self.assertIn(f"'subject': ((('commonName', '{user}'),),)", self.kubelet.received[-1].certificate)
        for resource, is_allowed in ("nodes", True), ("pods", False):
            spec = {"user": user, "resourceAttributes": {"verb": "create", "resource": resource, "subresource": "proxy"}}
            self.assertEqual(self.create("/apis/authorization.k8s.io/v1/subjectaccessreviews", "", spec=spec)["status"]["allowed"], is_allowed)

    def test_a_browser_reads_logs_over_a_websocket(self) -> None:
        for protocol, message in ("binary.k8s.io", b"hello\n"), ("base64.binary.k8s.io", "aGVsbG8K"):
            protocols = [f"base64url.bearer.authorization.k8s.io.{encode(TOKEN.encode())}", "other", protocol]
            url = f"wss://{self.address}{POD}/log?container=c"
            with closing(websocket.create_connection(url, PATIENCE, subprotocols=protocols, sslopt={"context": self.trust})) as connection:
                self.assertEqual(connection.recv(), message)

    def test_a_followed_log_streams_until_the_client_leaves(self) -> None:
        with self.connect("GET", f"{POD}/log?container=c&follow=true") as connection:
            self.assertEqual(connection.getresponse().read(6), b"first\n")
        self.assertTrue(self.kubelet.disconnected.wait(PATIENCE))

    def test_a_truncated_log_is_an_error(self) -> None:
        with self.assertRaises((http.client.HTTPException, ConnectionError)):
            self.send("GET", f"{POD}/log?container=broken")

    def test_errors_of_the_kubelet_are_reported(self) -> None:
        self.fails(f"{POD}/log?container=400", 400, "the reason")
        self.fails(f"{POD}/log?container=401", 500, "clientCAFile")
        self.fails(f"{POD}/log?container=302", 502, "redirect")
        self.fails(f"{POD}/exec?container=403", 403, "the reason", **SPDY)
        for code in 200, 302:
            self.fails(f"{POD}/exec?container={code}", 500, "invalid upgrade response", **SPDY)

    def test_rejected_requests_reach_no_kubelet(self) -> None:
        count = len(self.kubelet.received)
        self.fails(f"{POD}/exec?container=c", 400, "Upgrade request required")
        self.fails(f"{POD}/exec?container=c", 403, "pods/exec", **SPDY, **{"Impersonate-User": "guest"})
        self.fails(f"{POD}/log?container=../q/c", 400, "is not valid")
        self.fails(f"{POD}/portforward?ports=http", 400, "invalid port", **SPDY)
        self.fails("/api/v1/watch/namespaces/default/pods/p/exec?container=c", 404, "NotFound", **SPDY)
        self.fails("/api/v1/nodes/p/proxy/", 400, "address not allowed")
        self.fails(f"{DEFAULT}/pods/https:p:{self.kubelet.server_port}/proxy/", 400, "address not allowed")
        self.assertEqual(len(self.kubelet.received), count)


class Stopping(Case):
    flags = (ENABLED,)

    def test_exec_fails_when_the_server_stops(self) -> None:
        with subprocess.Popen(self.command("exec", "p", "-c=c", "--", "hang"), stdout=subprocess.PIPE) as kubectl:
            output = kubectl.stdout.read(4)
            self.server.terminate()
            self.assertEqual((output, kubectl.wait(PATIENCE)), (b"hang", 1))


class Killed(Case):
    flags = (ENABLED,)

    def test_a_spdy_client_fails_when_the_server_is_killed(self) -> None:
        environment = os.environ | {"KUBECTL_REMOTE_COMMAND_WEBSOCKETS": "false"}
        with subprocess.Popen(self.command("exec", "p", "-c=c", "--", "hang"), stdout=subprocess.PIPE, env=environment) as kubectl:
            output = kubectl.stdout.read(4)
            self.server.kill()
            self.assertEqual((output, kubectl.wait(PATIENCE)), (b"hang", 1))


class Untrusted(Case):
    flags = (ENABLED, "--kubelet-certificate-authority=pki/admin.crt", "--kubelet-client-certificate=pki/admin.crt", "--kubelet-client-key=pki/admin.key")

    def test_only_a_log_can_skip_verification(self) -> None:
        self.fails(f"{POD}/log?container=c", 500, "unknown authority")
        self.fails(f"{POD}/exec?container=c&insecureSkipTLSVerifyBackend=true", 500, "unknown authority", **SPDY)
        self.assertEqual(self.send("GET", f"{POD}/log?container=c&insecureSkipTLSVerifyBackend=true"), (200, "hello\n"))
        self.assertIn("kubernetes-admin", self.kubelet.received[-1].certificate)


class Frozen(Case):
    flags = (ENABLED, "--kubelet-timeout=100ms")

    def test_a_connection_times_out(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            self.add_pod("q", silent.getsockname()[1])
            self.fails(f"{DEFAULT}/pods/q/log?container=c", 500, "timeout")


class Proxy(Case):
    flags = (ENABLED, "--allow-loopback-proxy")

    def test_every_method_reaches_a_pod(self) -> None:
        pod = self.mock(None)
        for method in "GET", "HEAD", "OPTIONS", "POST", "PUT", "PATCH", "DELETE":
            found = self.send(method, f"{POD}:{pod.server_port}/proxy/a%20b/?c=%26", [1], Accept="text/html")
            self.assertEqual(found, (200, "" if method == "HEAD" else "hello\n"))
            self.assertEqual((pod.received[-1].line, pod.received[-1].body), (f"{method} /a%20b/?c=%26", b"[1]"))
        self.assertNotIn(TOKEN, str(pod.received))

    def test_only_the_kubelet_sees_the_client_certificate(self) -> None:
        other = self.mock(self.tls)
        self.assertEqual(self.send("GET", "/api/v1/nodes/p/proxy/metrics", Cookie=TOKEN), (200, "hello\n"))
        self.assertIn("kubelet-client", self.kubelet.received[-1].certificate)
        self.assertNotIn(TOKEN, str(self.kubelet.received))
        for resource in "/api/v1/nodes", f"{DEFAULT}/pods":
            self.assertEqual(self.send("GET", f"{resource}/https:p:{other.server_port}/proxy/"), (200, "hello\n"))
            self.assertEqual(other.received[-1].certificate, "")

    def test_redirects_stay_within_the_proxy(self) -> None:
        proxy = "/api/v1/nodes/p/proxy"
        self.assertEqual(self.send("GET", f"{proxy}?a"), (301, f"{proxy}/?a"))
        self.assertEqual(self.send("GET", f"{proxy}/302?to=/login"), (302, f"{proxy}/login"))
        self.assertEqual(self.send("GET", f"{proxy}/302?to={proxy}/login"), (302, f"{proxy}/login"))
        self.fails(f"{proxy}/302?to=https://{self.address}/api", 502, "redirect")

    def test_links_are_unchanged_by_default(self) -> None:
        self.assertEqual(self.send("GET", "/api/v1/nodes/p/proxy/a.html"), (200, '<a href="/next">'))


class RewrittenLinks(Case):
    flags = (*Proxy.flags, "--semantics=0.5")

    def test_a_link_leads_through_the_proxy(self) -> None:
        self.assertEqual(self.send("GET", "/api/v1/nodes/p/proxy/a.html"), (200, '<a href="/api/v1/nodes/p/proxy/next">'))

    def test_a_truncated_page_is_an_error(self) -> None:
        with self.assertRaises((http.client.HTTPException, OSError)):
            self.send("GET", "/api/v1/nodes/p/proxy/broken.html")


class PodCertificates(Case):
    flags = ("--kubernetes-version=1.37", "--authorization-mode=Node", "--enable-admission-plugins=NodeRestriction")

    def test_a_node_requests_only_what_its_pods_mount(self) -> None:
        source = {"podCertificate": {"signerName": "a.test/s", "keyType": "ED25519", "credentialBundlePath": "p"}}
        pod = {"nodeName": "n", "serviceAccountName": "a", "containers": [{"name": "c", "image": "i"}]}
        pod["volumes"] = [{"name": "v", "projected": {"sources": [source]}}]
        objects = {
            "node": self.create("/api/v1/nodes", "n"),
            "serviceAccount": self.create(f"{DEFAULT}/serviceaccounts", "a"),
            "pod": self.create(f"{DEFAULT}/pods", "q", spec=pod),
        }
        spec = {kind + field: it["metadata"][field.lower()] for kind, it in objects.items() for field in ("Name", "UID")}
        spec["signerName"] = "a.test/s"
        node = {"Impersonate-User": "system:node:n", "Impersonate-Group": "system:nodes"}
        path = "/apis/certificates.k8s.io/v1/namespaces/default/podcertificaterequests"
        # The correct request passes admission, and then fails validation because it has no key.
        for change, code in ({}, 422), *(({field: "p"}, 403) for field in spec):
            self.assertEqual(self.send("POST", path, {"metadata": {"name": "r"}, "spec": spec | change}, **node)[0], code, change)


class BootstrapTokens(Case):
    flags = ("--enable-bootstrap-token-auth",)

    def test_a_token_works_until_it_is_deleted(self) -> None:
        token = self.token("abcdef", auth_extra_groups="system:bootstrappers:a-b", expiration="2999-01-01T00:00:00+02:00")
        groups = ["system:bootstrappers", "system:bootstrappers:a-b", "system:authenticated"]
        self.assertEqual(self.user(token), {"username": "system:bootstrap:abcdef", "groups": groups})
        self.send("DELETE", f"{SECRETS}/bootstrap-token-abcdef")
        self.assertEqual(self.user(token), 401)

    def test_invalid_tokens_are_rejected(self) -> None:
        faults = [("kind", "Opaque"), ("token_id", "others"), ("token_secret", "0" * 16), ("usage_bootstrap_authentication", "false")]
        faults += [("expiration", "2020-01-01T00:00:00Z"), ("expiration", "tomorrow"), ("auth_extra_groups", "system:masters")]
        for index, (key, value) in enumerate(faults):
            self.assertEqual(self.user(self.token(f"fault{index}", **{key: value})), 401, key)


class BootstrapControllers(Case):
    flags = ("--controllers=bootstrap-signer-controller,token-cleaner-controller",)

    def becomes(self, read: Callable[[], object], wanted: object) -> None:
        deadline = time.monotonic() + PATIENCE
        while (found := read()) != wanted and time.monotonic() < deadline:
            time.sleep(0.05)
        self.assertEqual(found, wanted)

    def test_only_current_tokens_remain_and_sign(self) -> None:
        maps, soon = "/api/v1/namespaces/kube-public/configmaps", datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=2)
        self.create(maps, "cluster-info", data={"kubeconfig": "text", "jws-kubeconfig-former": "x"})
        self.token("opaque", "Opaque", usage_bootstrap_signing="true", expiration="2020-01-01T00:00:00Z")
        self.token("nosign")
        self.token("signer", usage_bootstrap_signing="true", expiration="2999-01-01T00:00:00Z")
        self.token("ending", usage_bootstrap_signing="true", expiration=soon.isoformat())
        names = [f"bootstrap-token-{name}" for name in ("nosign", "opaque", "signer")]
        self.becomes(lambda: [it["metadata"]["name"] for it in json.loads(self.send("GET", SECRETS)[1])["items"]], names)
        header = encode(b'{"alg":"HS256","kid":"signer"}')
        signature = encode(hmac.digest(b"0123456789abcdef", f"{header}.{encode(b'text')}".encode(), "sha256"))
        data = {"kubeconfig": "text", "jws-kubeconfig-signer": f"{header}..{signature}"}
        self.becomes(lambda: json.loads(self.send("GET", f"{maps}/cluster-info")[1])["data"], data)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
