//! The command line reads a kubeconfig as kubectl does, and copes with proxies and unhealthy servers.

use bytes::Bytes;
use client::kubeconfig::Kubeconfig;
use client::{Connection, Transport};
use futures_util::{StreamExt, TryStreamExt};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper_util::rt::TokioIo;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

const PROGRAM: &str = env!("CARGO_BIN_EXE_stanchion");
const ADMIN: &str = "token: admintoken";
const GET: &str = "ownership namespace default";

struct Fixture {
    server: compat::server::Server,
    runtime: tokio::runtime::Runtime,
}

impl Fixture {
    fn new(flags: &[&str]) -> Self {
        let server = compat::server::Server::start(Path::new(PROGRAM), flags).unwrap();
        Fixture { server, runtime: tokio::runtime::Runtime::new().unwrap() }
    }

    fn write(&self, name: &str, text: &str) -> String {
        let path = self.server.folder().join(name);
        std::fs::write(&path, text).unwrap();
        path.display().to_string()
    }

    fn kubeconfig(&self, cluster: &str, user: &str) -> String {
        let contexts = "current-context: c\ncontexts: [{name: c, context: {cluster: c, user: u}}]";
        let entries =
            format!("clusters: [{{name: c, cluster: {{{cluster}}}}}]\nusers: [{{name: u, user: {{{user}}}}}]");
        self.write("kubeconfig", &format!("{contexts}\n{entries}"))
    }

    fn direct(&self) -> String {
        format!("server: '{}', certificate-authority: pki/ca.crt", self.server.url)
    }

    /// Starts an HTTP/1.1 reverse proxy whose certificate is a self-signed CA for another name, and returns its cluster
    /// entry. `fail` selects paths to reject with a status code.
    fn gateway(&self, fail: impl Fn(&str) -> Option<u16> + Send + Sync + 'static) -> String {
        let key = rcgen::KeyPair::generate().unwrap();
        let mut params = rcgen::CertificateParams::new(["api.example.com".to_owned()]).unwrap();
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&key).unwrap();
        let tls = rustls::ServerConfig::builder_with_provider(tls_trust::ring_provider().into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth();
        let tls = tls.with_single_cert(vec![certificate.der().clone()], key.serialize_der().try_into().unwrap());
        let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(tls.unwrap()));
        let backend = Connection::new(&Kubeconfig::read(&self.server.kubeconfig, None).unwrap()).unwrap();
        let shared = Arc::new((backend, fail));
        let service = hyper::service::service_fn(move |request: http::Request<Incoming>| {
            let shared = shared.clone();
            async move {
                let (mut head, body) = request.into_parts();
                head.headers.remove("host");
                let request = http::Request::from_parts(head, body.collect().await.unwrap().to_bytes());
                let response = match shared.1(request.uri().path()) {
                    Some(code) => {
                        let response = http::Response::builder().status(code).header("retry-after", "0");
                        response.body(client::whole("unavailable")).unwrap()
                    }
                    None => shared.0.send(request).await?,
                };
                Ok::<_, client::Error>(response.map(|body| StreamBody::new(body.map_ok(Frame::<Bytes>::data).boxed())))
            }
        });
        let listener = self.runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        self.runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let Ok(stream) = acceptor.accept(stream).await else { continue };
                let http = hyper::server::conn::http1::Builder::new();
                tokio::spawn(http.serve_connection(TokioIo::new(stream), service.clone()));
            }
        });
        let ca = self.write("gateway.crt", &certificate.pem());
        format!("server: 'https://{address}', certificate-authority: '{ca}', tls-server-name: api.example.com")
    }

    /// Starts a forward proxy that runs `handshake` and then connects the client to the server.
    fn proxy(&self, handshake: fn(&mut TcpStream)) -> std::net::SocketAddr {
        let (listener, backend) = (TcpListener::bind("127.0.0.1:0").unwrap(), self.server.target.address);
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            for mut client in listener.incoming().flatten() {
                handshake(&mut client);
                let server = TcpStream::connect(backend).unwrap();
                for (mut from, mut to) in [(client.try_clone().unwrap(), server.try_clone().unwrap()), (server, client)]
                {
                    std::thread::spawn(move || std::io::copy(&mut from, &mut to));
                }
            }
        });
        address
    }
}

fn run(kubeconfig: &str, words: &str) -> Result<String, String> {
    let output = Command::new(PROGRAM).args(words.split(' ')).env("KUBECONFIG", kubeconfig).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    if output.status.success() { Ok(text) } else { Err(text) }
}

#[test]
fn the_user_entry_selects_the_identity_that_kubectl_would_use() {
    let f = Fixture::new(&[]);
    f.write("alice", "alicetoken\n");
    let plugin = "exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: 'false'}";
    for (fields, error) in [
        ("as: nobody", Some("User \"nobody\" cannot get")),
        ("as: nobody, as-uid: '1', as-groups: ['system:masters'], as-user-extra: {a.io/b: [c]}", None),
        ("as-groups: [dev]", Some("requires a user")),
        ("as: \"a\\nb\"", Some("cannot impersonate")),
        ("tokenFile: alice", Some("User \"alice\" cannot get")),
        (plugin, None),
    ] {
        let result = run(&f.kubeconfig(&f.direct(), &format!("{ADMIN}, {fields}")), GET);
        assert_eq!(result.is_ok(), error.is_none(), "{fields}: {result:?}");
        assert!(error.is_none_or(|error| result.clone().unwrap_err().contains(error)), "{fields}: {result:?}");
    }
    let first = f.write("first", "users: [{name: u, user: {token: bobtoken}}]");
    let list = format!("{first}.absent:{first}::{}", f.kubeconfig(&f.direct(), ADMIN));
    assert!(run(&list, GET).unwrap_err().contains("User \"bob\""));
}

#[test]
fn throttling_and_an_unavailable_api_group_do_not_fail_a_command() {
    let (f, is_busy) = (Fixture::new(&[]), AtomicBool::new(true));
    let cluster = f.gateway(move |path| match is_busy.swap(false, Ordering::Relaxed) {
        true => Some(429),
        false => path.starts_with("/apis/apps/").then_some(503),
    });
    let kubeconfig = f.kubeconfig(&cluster, ADMIN);
    run(&kubeconfig, "ownership clusterrole view").unwrap();
    assert!(run(&kubeconfig, "ownership deployment a").unwrap_err().contains("discovery of /apis/apps/v1 failed"));
}

#[test]
fn the_manager_reconciles_over_http1() {
    let f = Fixture::new(&[]);
    let kubeconfig = f.kubeconfig(&f.gateway(|_| None), ADMIN);
    let mut command = Command::new(PROGRAM);
    let mut manager = command.args(["manager", "--kubeconfig", &kubeconfig]).stdout(Stdio::null()).spawn().unwrap();
    let component = "{name: c, type: k8s-objects, properties: {objects: [{apiVersion: v1, kind: ConfigMap}]}}";
    let head = "apiVersion: core.oam.dev/v1beta1\nkind: Application\nmetadata: {name: a}";
    let file = f.write("app.yaml", &format!("{head}\nspec: {{components: [{component}]}}"));
    let is_deployed = (0..300).any(|_| {
        std::thread::sleep(std::time::Duration::from_millis(100));
        run(&kubeconfig, &format!("app up -f {file}")).and(run(&kubeconfig, "ownership configmap c")).is_ok()
    });
    manager.kill().unwrap();
    manager.wait().unwrap();
    assert!(is_deployed);
}

fn http_connect(client: &mut TcpStream) {
    let head: Vec<_> = BufReader::new(&*client).lines().map(Result::unwrap).take_while(|l| !l.is_empty()).collect();
    assert!(
        ["CONNECT 127.0.0.1:", "CONNECT 127.1:"].iter().any(|start| head[0].starts_with(start))
            && head.iter().any(|line| line.ends_with("Basic dTpw"))
    );
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
}

fn socks5(client: &mut TcpStream) {
    client.read_exact(&mut [0; 3]).unwrap();
    client.write_all(&[5, 0]).unwrap();
    client.read_exact(&mut [0; 10]).unwrap();
    client.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).unwrap();
}

#[test]
fn a_silent_server_times_out_and_proxies_route_around_it() {
    let (f, silent) = (Fixture::new(&[]), TcpListener::bind("127.0.0.1:0").unwrap());
    let cluster = format!("server: 'https://{}', certificate-authority: pki/ca.crt", silent.local_addr().unwrap());
    assert!(run(&f.kubeconfig(&cluster, ADMIN), GET).unwrap_err().contains("timed out"));
    for proxy in [format!("http://u:p@{}", f.proxy(http_connect)), format!("socks5://{}", f.proxy(socks5))] {
        run(&f.kubeconfig(&format!("{cluster}, proxy-url: '{proxy}'"), ADMIN), GET).unwrap();
    }
    let error =
        run(&f.kubeconfig(&format!("{cluster}, proxy-url: 'ftp://u:s3cret@127.0.0.1'"), ADMIN), GET).unwrap_err();
    assert!(error.contains("proxy") && !error.contains("s3cret"), "{error}");
}

#[test]
fn the_environment_selects_a_proxy() {
    static IS_PROXIED: AtomicBool = AtomicBool::new(false);
    let f = Fixture::new(&[]);
    let proxy = f.proxy(|client| {
        IS_PROXIED.store(true, Ordering::SeqCst);
        http_connect(client);
    });
    // The resolver reads 127.1 as loopback, but proxy selection treats it as a host name.
    for (host, variable, no_proxy, is_proxied) in [
        ("127.1", "HTTPS_PROXY", "", true),
        ("127.1", "https_proxy", "other.example", true),
        ("127.1", "HTTPS_PROXY", "127.0.0.1", true),
        ("127.1", "HTTPS_PROXY", "other.example,127.1", false),
        ("127.1", "HTTPS_PROXY", "*", false),
        ("127.1", "HTTP_PROXY", "", false),
        ("127.0.0.1", "HTTPS_PROXY", "", false),
    ] {
        let cluster = format!("{}, tls-server-name: localhost", f.direct().replace("127.0.0.1", host));
        let mut command = Command::new(PROGRAM);
        command.args(GET.split(' ')).env_clear().env("KUBECONFIG", f.kubeconfig(&cluster, ADMIN));
        let output = command.env(variable, format!("http://u:p@{proxy}")).env("NO_PROXY", no_proxy).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(IS_PROXIED.swap(false, Ordering::SeqCst), is_proxied, "{host} {variable} {no_proxy}");
    }
}

#[test]
fn a_joined_cluster_retains_its_server_name_and_rejects_impersonation() {
    let (hub, member) = (Fixture::new(&["--manager"]), Fixture::new(&[]));
    let (admin, cluster) = (hub.kubeconfig(&hub.direct(), ADMIN), member.gateway(|_| None));
    let join = |user: &str| run(&admin, &format!("cluster join {}", member.kubeconfig(&cluster, user)));
    assert!(join("token: admintoken, as: bob").unwrap_err().contains("impersonation"));
    join(ADMIN).unwrap();
    let list = run(&admin, "cluster list").unwrap();
    assert!(list.lines().any(|line| line.starts_with("c ") && !line.contains("Unreachable")), "{list}");
}
