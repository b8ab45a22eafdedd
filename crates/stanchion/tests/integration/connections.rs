//! The client's connections, against a scripted HTTP/2 server.

use bytes::Bytes;
use client::election::{Election, Timing};
use client::kubeconfig::Kubeconfig;
use client::{Client, Connection, Response, Transport};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const GOAWAY: u8 = 7;
/// The HPACK encoding of `:status: 200`.
const OK: [u8; 1] = [0x88];
const MAX_STREAMS: u8 = 3;

/// The server's reaction to a request.
#[derive(Clone, Copy, Debug)]
enum Reply {
    Complete,
    /// Responds, and never ends the body.
    Watch,
    Reset {
        code: u8,
    },
    /// Sends GOAWAY and closes the connection.
    GoAway {
        is_processed: bool,
    },
    Close,
}

/// Follows a script, and then completes every request.
struct Server {
    url: String,
    authority: String,
    /// The number of the connection on which each request arrived.
    requests: Arc<Mutex<Vec<usize>>>,
}

fn frame(kind: u8, flags: u8, stream: [u8; 4], payload: &[u8]) -> Vec<u8> {
    [&[0, 0, u8::try_from(payload.len()).unwrap(), kind, flags], &stream[..], payload].concat()
}

/// Returns an acceptor of HTTP/2 connections to 127.0.0.1, and its certificate.
pub fn acceptor() -> (tokio_rustls::TlsAcceptor, String) {
    let issued = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let key = issued.signing_key.serialize_der().try_into().unwrap();
    let tls = rustls::ServerConfig::builder_with_provider(tls_trust::ring_provider().into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let mut tls = tls.with_single_cert(vec![issued.cert.der().clone()], key).unwrap();
    tls.alpn_protocols = vec![b"h2".to_vec()];
    (Arc::new(tls).into(), issued.cert.pem())
}

impl Server {
    async fn start(script: &[Reply]) -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (acceptor, authority) = acceptor();
        let server =
            Server { url: format!("https://{}", listener.local_addr().unwrap()), authority, requests: Arc::default() };
        let (script, requests) = (Arc::new(Mutex::new(VecDeque::from(script.to_vec()))), server.requests.clone());
        tokio::spawn(async move {
            for number in 0..usize::MAX {
                let Ok(stream) = acceptor.accept(listener.accept().await.unwrap().0).await else { continue };
                let (script, requests) = (script.clone(), requests.clone());
                tokio::spawn(serve(stream, move || {
                    requests.lock().unwrap().push(number);
                    script.lock().unwrap().pop_front().unwrap_or(Reply::Complete)
                }));
            }
        });
        server
    }

    fn connect(&self) -> Connection {
        let config =
            Kubeconfig { server: self.url.clone(), authority: self.authority.clone().into(), ..Kubeconfig::default() };
        Connection::new(&config).unwrap()
    }

    fn requests(&self) -> Vec<usize> {
        self.requests.lock().unwrap().clone()
    }
}

async fn serve(
    mut io: tokio_rustls::server::TlsStream<tokio::net::TcpStream>,
    next: impl Fn() -> Reply,
) -> std::io::Result<()> {
    io.read_exact(&mut [0; 24]).await?;
    io.write_all(&frame(SETTINGS, 0, [0; 4], &[0, 3, 0, 0, 0, MAX_STREAMS])).await?;
    loop {
        let mut head = [0; 9];
        io.read_exact(&mut head).await?;
        let [_, high, low, kind, flags, stream @ ..] = head;
        let mut payload = vec![0; u16::from_be_bytes([high, low]).into()];
        io.read_exact(&mut payload).await?;
        let reply = (kind == HEADERS).then(&next);
        let output = match (kind, reply) {
            (SETTINGS, _) if flags == 0 => frame(SETTINGS, 1, [0; 4], &[]),
            (PING, _) => frame(PING, 1, [0; 4], &payload),
            (_, Some(Reply::Complete)) => frame(HEADERS, 5, stream, &OK),
            (_, Some(Reply::Watch)) => frame(HEADERS, 4, stream, &OK),
            (_, Some(Reply::Reset { code })) => frame(RST_STREAM, 0, stream, &[0, 0, 0, code]),
            (_, Some(Reply::GoAway { is_processed })) => {
                frame(GOAWAY, 0, [0; 4], &[if is_processed { stream } else { [0; 4] }, [0; 4]].concat())
            }
            _ => Vec::new(),
        };
        io.write_all(&output).await?;
        if matches!(reply, Some(Reply::GoAway { .. } | Reply::Close)) {
            io.shutdown().await?;
            // Closing with unread data would reset the connection, and could discard the last frame.
            return io.read_to_end(&mut payload).await.map(drop);
        }
    }
}

async fn send(connection: &Connection, method: &str, path: &str) -> Result<Response, client::Error> {
    let body = Bytes::from(if method == "GET" { "" } else { "{}" });
    connection.send(http::Request::builder().method(method).uri(path).body(body).unwrap()).await
}

#[tokio::test]
async fn a_write_is_resent_only_if_the_server_did_not_process_it() {
    let (refused, internal_error) = (Reply::Reset { code: 7 }, Reply::Reset { code: 2 });
    for (reply, is_unprocessed) in [
        (refused, true),
        (Reply::GoAway { is_processed: false }, true),
        (Reply::GoAway { is_processed: true }, false),
        (internal_error, false),
        (Reply::Close, false),
    ] {
        for method in ["GET", "POST", "PUT", "PATCH", "DELETE"] {
            let server = Server::start(&[reply]).await;
            let is_sent = send(&server.connect(), method, "/api").await.is_ok();
            let is_resent = is_unprocessed || method == "GET";
            assert_eq!(
                (is_sent, server.requests().len()),
                (is_resent, 1 + usize::from(is_resent)),
                "{method} {reply:?}"
            );
        }
    }
    let server = Server::start(&[refused; 100]).await;
    assert!(send(&server.connect(), "POST", "/api").await.is_err());
}

#[tokio::test]
async fn watches_that_fill_connections_delay_no_request() {
    let server = Server::start(&[Reply::Watch; 30]).await;
    let connection = server.connect();
    let watches = futures_util::future::try_join_all((0..30).map(|_| send(&connection, "GET", "/api?watch=true")));
    let watches = watches.await.unwrap();
    send(&connection, "POST", "/api").await.unwrap();
    assert_eq!(server.requests().last(), Some(&(30 / usize::from(MAX_STREAMS))));
    drop(watches);
    send(&connection, "POST", "/api").await.unwrap();
    assert_eq!(server.requests().last(), Some(&0));
}

#[tokio::test]
async fn the_election_has_its_own_connection() {
    let server = Server::start(&[]).await;
    let client = Client::new(Arc::new(server.connect()));
    let _ = client.get_path("/api").await;
    let election = Election::new(client.api(&client::resources::LEASES), "n", "l", "me", Timing::default());
    let has_tried = async {
        while server.requests().len() < 2 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    election.run(has_tried, std::future::pending::<()>).await;
    assert_eq!(server.requests()[..2], [0, 1]);
}

#[tokio::test]
async fn a_rotated_ca_is_loaded_and_an_empty_file_is_not() {
    let (server, directory) = (Server::start(&[]).await, tempfile::tempdir().unwrap());
    let (path, ca) = (directory.path().join("kubeconfig"), directory.path().join("ca.crt"));
    let cluster =
        format!("clusters: [{{name: c, cluster: {{server: '{}', certificate-authority: ca.crt}}}}]", server.url);
    std::fs::write(&path, format!("current-context: c\ncontexts: [{{name: c, context: {{cluster: c}}}}]\n{cluster}"))
        .unwrap();
    std::fs::write(&ca, acceptor().1).unwrap();
    let (config, files) = Kubeconfig::load(Some(&path), None).unwrap();
    let connection = Connection::reloading(&config, files).unwrap();
    assert!(send(&connection, "GET", "/api").await.is_err());
    for content in [&server.authority, "", "-----BEGIN CERT"] {
        std::fs::write(&ca, content).unwrap();
        // The files are read at most once a second.
        tokio::time::sleep(Duration::from_millis(1100)).await;
        send(&connection, "GET", "/api").await.unwrap();
    }
}
