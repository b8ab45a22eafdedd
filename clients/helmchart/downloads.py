#!/usr/bin/env python3
"""Runs one table of repositories and registries through `helm pull` and through the manager.

downloads.py [FILTER...]   needs the binary in $STANCHION, Helm in $HELM, and openssl

$APPLICATIONS sets how many Applications share a chart in the test of the cache.
"""

import base64
import concurrent.futures
import functools
import gzip
import io
import json
import os
import pathlib
import subprocess
import sys
import tarfile
import tempfile
import traceback
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from email.message import Message

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tenancy"))

from cluster import Cluster, Json, eventually, new
from fixture import Release
from repository import archive
from servers import MANIFEST, Handler, Reply, Request, Web, digest, document, files, registry

V = "1.0.0"
CHART = archive("shop", V)
LOGIN = {"username": "reader", "password": "word"}
BASIC = "Basic " + base64.b64encode(b"reader:word").decode()


@dataclass
class Row:
    chart: Json
    # The keys of the Secret in `chart.auth`.
    secret: dict[str, str] = field(default_factory=dict)
    # The version that is downloaded, unless `error` has a part of the manager's message.
    version: str = "1.0.0"
    error: str = ""
    # Why Helm's result is deliberately another one.
    difference: str = ""


def index(url: str, *versions: str, **fields: str) -> bytes:
    entries = [{"apiVersion": "v2", "name": "shop", "version": it, "urls": [url.format(it)], **fields} for it in versions or ["1.0.0"]]
    return json.dumps({"apiVersion": "v1", "entries": {"shop": entries}}).encode()


def site(link: str = "shop.tgz", index_path: str = "/index.yaml", archive_path: str = "/shop.tgz", **fields: str) -> Handler:
    return files({index_path: index(link, **fields), archive_path: CHART})


def repository(url: str, version: str = "") -> Json:
    return {"repoURL": url, "source": "shop", "version": version}


def oci(host: str, version: str = "1.0.0", suffix: str = "") -> Json:
    return {"source": f"oci://{host}/charts/shop{suffix}", "version": version}


def private(handle: Handler, header: str = BASIC, challenge: str = 'Basic realm="charts"') -> Handler:
    return lambda request: handle(request) if request.headers["Authorization"] == header else Reply(401, b"", {"WWW-Authenticate": challenge})


def public(handle: Handler) -> Handler:
    """Like a signed URL of an object store, this rejects credentials."""
    return lambda request: Reply(400) if "Authorization" in request.headers else handle(request)


def redirect(origin: str, code: int = 307) -> Handler:
    return lambda request: Reply(code, b"", {"Location": origin + request.target})


def split(part: str, matching: Handler, other: Handler) -> Handler:
    return lambda request: (matching if part in request.path else other)(request)


def with_tokens(web: Web, parameters: str, issue: Handler) -> str:
    return web.serve(private(registry("1.0.0"), "Bearer good", f'Bearer realm="https://{web.serve(issue)}/token",{parameters}'))


def token(condition: Callable[[Request], bool] = lambda _: True, key: str = "token") -> Handler:
    return lambda request: document({key: "good"}) if condition(request) else Reply(401)


def docker_login(host: str, **login: str) -> dict[str, str]:
    return {".dockerconfigjson": json.dumps({"auths": {host: login}})}


def versions(web: Web, wanted: str, expected: str) -> Row:
    listed = ["2.0.0-rc.1", "1.10.0", "1.9.0"]
    content = {"/index.yaml": index("{}.tgz", *listed)} | {f"/{it}.tgz": archive("shop", it) for it in listed}
    return Row(repository(f"https://{web.serve(files(content))}", wanted), version=expected)


def signed(web: Web) -> Row:
    inner = site(index_path="/charts/index.yaml", archive_path="/charts/shop.tgz")
    return Row(repository(f"https://{web.serve(lambda it: inner(it) if it.query == {'sig': 'abc'} else Reply(403))}/charts?sig=abc"))


def other_spelling(web: Web) -> Row:
    content = {"/shop.tgz": CHART}
    host = web.serve(private(files(content))).replace("127.0.0.1", "localhost")
    content["/index.yaml"] = index(f"https://{host.upper()}/shop.tgz")
    return Row(repository(f"https://{host}"), LOGIN)


def private_archive_elsewhere(web: Web, **secret: str) -> Row:
    link = f"https://{web.serve(private(site()))}/shop.tgz"
    return Row(repository(f"https://{web.serve(private(site(link)))}"), LOGIN | secret)


def compressed(web: Web) -> Row:
    def handle(request: Request) -> Reply:
        reply = site()(request)
        if request.path == "/shop.tgz":
            # Object stores often label an archive like this.
            return Reply(200, CHART, {"Content-Encoding": "gzip"})
        return Reply(200, gzip.compress(reply.body), {"Content-Encoding": "gzip"}) if "gzip" in request.headers.get("Accept-Encoding", "") else reply

    return Row(repository(f"https://{web.serve(handle)}"))


def paged(web: Web) -> Row:
    def tags(request: Request) -> Reply:
        if "last" not in request.query:
            return document({"tags": ["1.0.0"]}, Link='</v2/charts/shop/tags/list?last=b3BhcXVl>; rel="next"')
        return document({"tags": ["1.1.0"]}) if request.query["last"] == "b3BhcXVl" else Reply(400)

    return Row(oci(web.serve(split("/tags/", tags, registry("1.0.0", "1.1.0"))), ""), version="1.1.0")


def by_digest(web: Web) -> Row:
    handle, headers = registry("1.0.0", "1.1.0"), Message()
    headers["Accept"] = MANIFEST
    manifest = handle(Request("GET", "/v2/charts/shop/manifests/1.0.0", headers, b"")).body
    return Row(oci(web.serve(handle), "", f"@{digest(manifest)}"))


def identity_token(web: Web) -> Row:
    issue = token(lambda it: b"refresh_token=refresh" in it.body and b"grant_type=refresh_token" in it.body, "access_token")
    host = with_tokens(web, 'service="r",scope="repository:charts/shop:pull"', issue)
    return Row(oci(host), docker_login(host, auth=base64.b64encode(b"00000000-0000-0000-0000-000000000000:").decode(), identitytoken="refresh"))


def docker_password(web: Web) -> Row:
    host = with_tokens(web, 'service="r",scope="repository:charts/shop:pull"', private(token()))
    return Row(oci(host), docker_login(host, auth=BASIC.removeprefix("Basic ")))


def blobs_elsewhere(web: Web) -> Row:
    store = web.serve(public(registry(V))).replace("127.0.0.1", "localhost")
    host = web.serve(private(split("/blobs/", redirect(f"https://{store}"), registry(V))))
    return Row(oci(host), docker_login(host, auth=BASIC.removeprefix("Basic ")))


def busy_once(handle: Handler, code: int) -> Handler:
    replies = [Reply(code, b"", {"Retry-After": "1"})]
    return lambda request: replies.pop() if replies else handle(request)


def proxy_hint() -> str:
    """Returns the end of the error for a host that the proxy refuses."""
    address = os.environ["HTTPS_PROXY"].rpartition("@")[2]
    return f"the request used the proxy {address}; to connect directly, add unknown.charts.invalid to NO_PROXY"


TABLE: dict[str, Callable[[Web], Row]] = {
    "archive": lambda web: Row({"source": f"https://{web.serve(site())}/shop.tgz"}),
    "archive is a web page": lambda web: Row(
        {"source": f"https://{web.serve(lambda _: Reply(200, b'<html>'))}/shop.tgz"}, error="not a valid chart archive"
    ),
    "index: newest stable version": lambda web: versions(web, "", "1.10.0"),
    "index: range": lambda web: versions(web, "~1.9", "1.9.0"),
    "index: prerelease": lambda web: versions(web, ">=2.0.0-0", "2.0.0-rc.1"),
    "index: missing version": lambda web: replace(versions(web, "3.0.0", ""), error="not found"),
    "index: link to the parent": lambda web: Row(repository(f"https://{web.serve(site('../pool/a.tgz', '/a/index.yaml', '/pool/a.tgz'))}/a/")),
    "index: link with a dot": lambda web: Row(repository(f"https://{web.serve(site('./shop.tgz'))}")),
    "index: link with a space": lambda web: Row(repository(f"https://{web.serve(site('a b.tgz', archive_path='/a%20b.tgz'))}")),
    "index: link to a registry": lambda web: Row(repository(f"https://{web.serve(site(f'oci://{web.serve(registry(V))}/charts/shop:{V}'))}")),
    "index: signed URL": signed,
    "index: compression": compressed,
    "index: wrong digest": lambda web: Row(
        repository(f"https://{web.serve(site(digest='0' * 64))}"), error="digest", difference="helm pull does not compare the digest"
    ),
    "password": lambda web: Row(repository(f"https://{web.serve(private(site()))}"), LOGIN),
    "password is missing": lambda web: Row(repository(f"https://{web.serve(private(site()))}"), error="401"),
    "password in the URL": lambda web: Row(repository(f"https://reader:word@{web.serve(private(site()))}")),
    "password: another spelling of the origin": other_spelling,
    "password: redirect to HTTPS": lambda web: Row(repository(f"http://{web.serve(redirect(f'https://{web.serve(private(site()))}', 301), '')}"), LOGIN),
    "password: redirect to another host": lambda web: Row(
        repository(f"https://{web.serve(private(redirect('https://' + web.serve(public(site())).replace('127.0.0.1', 'localhost'))))}"), LOGIN
    ),
    "password: redirect to another port": lambda web: Row(
        repository(f"https://{web.serve(redirect(f'https://{web.serve(private(site()))}'))}"),
        LOGIN,
        error="gets no credentials",
        difference="Go sends credentials to every port of a host",
    ),
    "password: archive on another host": lambda web: replace(
        private_archive_elsewhere(web), error="401", difference="helm pull --repo sends credentials wherever the index points; helm install does not"
    ),
    "password: passCredentials": lambda web: private_archive_elsewhere(web, passCredentials="true"),
    "certificate is unknown": lambda web: Row(repository(f"https://{web.serve(site(), 'other')}"), error="certificate"),
    "certificate from the Secret": lambda web: Row(
        repository(f"https://{web.serve(site(), 'other')}"), {"caFile": (web.directory / "other.crt").read_text()}
    ),
    "registry: version": lambda web: Row(oci(web.serve(registry(V, "1.1.0")))),
    "registry: range": lambda web: Row(oci(web.serve(registry(V, "1.1.0", "2.0.0")), "1.x"), version="1.1.0"),
    "registry: other tags": lambda web: Row(oci(web.serve(registry(V, "20240101")), "")),
    "registry: build metadata": lambda web: Row(oci(web.serve(registry("1.0.0+a")), "1.0.0+a"), version="1.0.0+a"),
    "registry: digest": by_digest,
    "registry: missing tag": lambda web: Row(oci(web.serve(registry("2.0.0"))), error="not found"),
    "registry: damaged layer": lambda web: Row(oci(web.serve(split(digest(CHART)[7:], lambda _: Reply(200, CHART[::-1]), registry(V)))), error="digest"),
    "registry: pages of tags": paged,
    "registry: redirect of every request": lambda web: Row(oci(web.serve(redirect(f"https://{web.serve(registry(V))}")))),
    "registry: blobs in an object store": blobs_elsewhere,
    "registry: anonymous token": lambda web: Row(oci(with_tokens(web, 'service="r",scope="repository:charts/shop:pull"', token()))),
    "registry: challenge without a scope": lambda web: Row(
        oci(with_tokens(web, "service=r", token(lambda it: it.query.get("scope") == "repository:charts/shop:pull")))
    ),
    "registry: Docker login": docker_password,
    "registry: identity token": identity_token,
    "registry: rate limit": lambda web: Row(oci(web.serve(busy_once(registry(V), 429)))),
    "outage": lambda web: Row(repository(f"https://{web.serve(busy_once(site(), 503))}"), difference="helm pull does not try again"),
    "proxy: HTTPS": lambda web: Row(repository(f"https://{web.behind_proxy('a.charts.invalid', site())}")),
    "proxy: HTTP": lambda web: Row(repository(f"http://{web.behind_proxy('b.charts.invalid', site(), '')}")),
    "proxy: registry": lambda web: Row(oci(web.behind_proxy("c.charts.invalid", registry(V)))),
    "proxy: refusal": lambda _: Row(repository("https://unknown.charts.invalid"), error=f"the proxy responded: 403 Forbidden; {proxy_hint()}"),
    "proxy: refusal over HTTP": lambda _: Row(repository("http://unknown.charts.invalid"), error=proxy_hint()),
    "proxy: refusal of a registry": lambda _: Row(oci("unknown.charts.invalid"), error=proxy_hint()),
    "proxy: egress rules": lambda web: Row(
        repository(f"https://{web.behind_proxy('denied.invalid', site())}"), error="not allowed", difference="Helm has no egress rules"
    ),
}


def helm_pull(row: Row, environment: dict[str, str]) -> tuple[str, str]:
    """Returns the version that Helm downloads or an empty string, and its output."""
    with tempfile.TemporaryDirectory() as name:
        home, secret = pathlib.Path(name), row.secret
        flags = [f"--{flag}={row.chart[key]}" for key, flag in [("repoURL", "repo"), ("version", "version")] if row.chart.get(key)]
        flags += [f"--{key}={secret[key]}" for key in LOGIN if key in secret] + ["--pass-credentials"] * ("passCredentials" in secret)
        for key, flag in [(".dockerconfigjson", "registry-config"), ("caFile", "ca-file")]:
            if key in secret:
                (home / flag).write_text(secret[key])
                flags.append(f"--{flag}={home / flag}")
        command = [os.environ["HELM"], "pull", row.chart["source"], *flags]
        result = subprocess.run(command, cwd=home, env=environment | {"HOME": name}, capture_output=True, text=True, timeout=120, check=False)
        return (version_of(next(home.glob("*.tgz")).read_bytes()) if result.returncode == 0 else ""), result.stderr


def version_of(content: bytes) -> str:
    try:
        with tarfile.open(fileobj=io.BytesIO(content)) as tar:
            metadata = tar.extractfile("shop/Chart.yaml")
            return str(json.load(metadata)["version"]) if metadata else ""
    except tarfile.TarError:
        return ""


def compare(cluster: Cluster, web: Web, environment: dict[str, str], name: str) -> None:
    """Gives each client servers of its own, because some of them have a state."""
    row, namespace = TABLE[name](web), f"row-{list(TABLE).index(name)}"
    chart = {key: value for key, value in row.chart.items() if value}
    release = Release(cluster, namespace, chart | ({"auth": {"secretRef": {"name": "login"}}} if row.secret else {}))
    if row.secret:
        kind = "kubernetes.io/dockerconfigjson" if ".dockerconfigjson" in row.secret else "Opaque"
        cluster.apply(new("Secret", f"{namespace}/login", type=kind, stringData=row.secret))
    release.deploy(row.error or "succeeded")
    ours = "" if row.error else release.settings()["version"]
    assert ours == ("" if row.error else row.version), f"the manager installed {ours}"
    release.delete()
    theirs, output = helm_pull(TABLE[name](web), environment)
    assert (theirs != ours) == bool(row.difference), f"the manager got {ours!r} and Helm {theirs!r}: {output}"


def share(cluster: Cluster, web: Web, kind: str) -> None:
    """Checks that Applications with one pinned chart transfer each of its documents once."""
    inner, transfers = registry(V) if kind == "registry" else site(), []

    def handle(request: Request) -> Reply:
        reply = inner(request)
        transfers.extend([request.path] * (request.method == "GET" and reply.code == 200))
        return reply

    host, count = web.serve(handle), int(os.environ.get("APPLICATIONS", "4"))
    releases = [Release(cluster, f"{kind}-{i}", oci(host) if kind == "registry" else repository(f"https://{host}", V)) for i in range(count)]
    for release in releases:
        release.write()
    for release in releases:
        release.wait()
    assert len(transfers) == len(set(transfers)) == 2, transfers


def main(*patterns: str) -> int:
    with Cluster() as cluster:
        web = Web(cluster.directory)
        cluster.callback(web.close)
        proxy = f"http://reader:word@{web.proxy(BASIC)}"
        environment = {"SSL_CERT_DIR": str(cluster.directory / "trusted"), "HTTPS_PROXY": proxy, "HTTP_PROXY": proxy, "NO_PROXY": "localhost"}
        (cluster.directory / "trusted").mkdir()
        (cluster.directory / "trusted/ca.crt").symlink_to(web.ca)
        for variable in [it for it in os.environ if it.upper().endswith("_PROXY") or it.startswith("SSL_CERT")]:
            del os.environ[variable]
        os.environ.update(environment)
        cluster.start_server("--in-memory", "--manager", f"--helm-binary={os.environ['HELM']}", "--workflow-egress-allow=127.0.0.1,localhost,*.charts.invalid")
        eventually(lambda: bool(cluster.get("Application")))
        tests: dict[str, Callable[[], None]] = {name: functools.partial(compare, cluster, web, environment, name) for name in TABLE}
        tests |= {f"cache: {kind}": functools.partial(share, cluster, web, kind) for kind in ["repository", "registry"]}
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            results = {name: pool.submit(test) for name, test in tests.items() if any(pattern in name for pattern in patterns or [""])}
            for name, result in results.items():
                error = result.exception()
                print(f"not ok - {name}\n{''.join(traceback.format_exception(error, limit=-2))}" if error else f"ok - {name}", flush=True)
    failed = sum(bool(result.exception()) for result in results.values())
    print(f"# {len(results) - failed} passed, {failed} failed")
    return int(failed > 0 or not results)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
