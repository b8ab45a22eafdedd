//! An HTTP server and a mail server on loopback. Only those that a test has allowed can be reached.

use std::net::SocketAddr;
use std::sync::Arc;

use application::egress::{Policy, Rule, set_policy};
use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

type Log = Arc<Mutex<Vec<String>>>;

pub struct Mock {
    pub address: SocketAddr,
    pub received: Log,
}

impl Mock {
    pub async fn start<F: Future<Output = ()> + Send + 'static>(serve: fn(BufReader<TcpStream>, Log) -> F) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mock = Mock { address: listener.local_addr().unwrap(), received: Log::default() };
        let log = mock.received.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(BufReader::new(stream), log.clone()));
            }
        });
        mock
    }

    pub fn allowed(self) -> Self {
        static RULES: Mutex<Vec<Rule>> = Mutex::new(Vec::new());
        let mut rules = RULES.lock();
        rules.push(self.address.to_string().parse().unwrap());
        set_policy(Policy::new(rules.clone()));
        self
    }
}

pub async fn http(mut stream: BufReader<TcpStream>, log: Log) {
    let mut request = String::new();
    while !request.ends_with("\r\n\r\n") && stream.read_line(&mut request).await.unwrap() > 0 {}
    let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    (&mut stream).take(length.unwrap_or(0)).read_to_string(&mut request).await.unwrap();
    log.lock().push(request.clone());
    let target = request.split(' ').nth(1).unwrap();
    let (status, body) = match target.split_once('?').unwrap_or((target, "")) {
        ("/slow", _) => std::future::pending().await,
        ("/large", _) => ("200 OK".to_owned(), "x".repeat(5 << 20)),
        ("/missing", _) => ("404 Not Found".to_owned(), "no".to_owned()),
        ("/redirect", to) => (format!("307 Temporary Redirect\r\nlocation: {to}"), String::new()),
        ("/api/v1/query", _) => {
            ("200 OK".to_owned(), r#"{"data":{"resultType":"vector","result":[{"value":[1,"0.97"]}]}}"#.to_owned())
        }
        _ => ("200 OK".to_owned(), r#"{"color":"red"}"#.to_owned()),
    };
    _ = stream.write_all(format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).as_bytes()).await;
}

pub async fn smtp(mut stream: BufReader<TcpStream>, log: Log) {
    let (mut reply, mut session, mut in_data) = ("220 ready\r\n", String::new(), false);
    while stream.write_all(reply.as_bytes()).await.is_ok() {
        let start = session.len();
        _ = stream.read_line(&mut session).await;
        (reply, in_data) = match &session[start..] {
            "" => return,
            ".\r\n" => {
                log.lock().push(session.clone());
                ("250 queued\r\n", false)
            }
            _ if in_data => ("", true),
            "DATA\r\n" => ("354 continue\r\n", true),
            line if line.starts_with("EHLO") => ("250-mock\r\n250 AUTH PLAIN\r\n", false),
            _ => ("250 ok\r\n", false),
        };
    }
}
