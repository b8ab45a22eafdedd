//! Mail submission (RFC 6409). Port 465 uses TLS from the start; other ports use STARTTLS if the server offers it.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};

use super::{Error, MAX_BYTES, Stream, Tls, connect, encrypt};

const TIMEOUT: Duration = Duration::from_secs(30);
const MAX_REPLY_BYTES: u64 = 16 << 10;

/// An HTML message and the account that sends it.
pub struct Mail<'a> {
    pub host: &'a str,
    pub port: u16,
    pub from: &'a str,
    pub alias: &'a str,
    pub password: &'a str,
    pub to: &'a [String],
    pub subject: &'a str,
    pub body: &'a str,
    pub date: jiff::Timestamp,
}

/// Sends a message. The password is sent only over TLS or to a loopback address.
pub async fn send(mail: &Mail<'_>) -> Result<(), Error> {
    let is_address =
        |text: &str| text.contains('@') && text.chars().all(|c| c.is_ascii_graphic() && !"<>,".contains(c));
    if let Some(address) = mail.to.iter().map(String::as_str).chain([mail.from]).find(|text| !is_address(text)) {
        return Err(Error::Invalid("email address", format!("{address:?}")));
    }
    let content = content(mail);
    if content.len() > MAX_BYTES {
        return Err(Error::TooLarge("email", MAX_BYTES));
    }
    tokio::time::timeout(TIMEOUT, submit(mail, &content)).await.map_err(|_| Error::Timeout(TIMEOUT))?
}

async fn submit(mail: &Mail<'_>, content: &str) -> Result<(), Error> {
    let socket = connect(mail.host, mail.port).await?;
    let is_loopback = socket.peer_addr()?.ip().is_loopback();
    let mut stream: Box<dyn Stream> = Box::new(socket);
    let mut is_encrypted = mail.port == 465;
    if is_encrypted {
        stream = encrypt(stream, mail.host, &Tls::default()).await?;
    }
    let mut server = Server(BufReader::new(stream));
    server.reply().await?;
    let mut extensions = server.command("EHLO localhost").await?;
    if !is_encrypted && extensions.contains("STARTTLS") {
        server.command("STARTTLS").await?;
        server = Server(BufReader::new(encrypt(server.0.into_inner(), mail.host, &Tls::default()).await?));
        (extensions, is_encrypted) = (server.command("EHLO localhost").await?, true);
    }
    if extensions.contains("AUTH") && !mail.password.is_empty() {
        if !is_encrypted && !is_loopback {
            return Err(Error::Invalid("mail server", "it requests a password but does not offer TLS".to_owned()));
        }
        let lines = if extensions.contains("PLAIN") {
            vec![format!("AUTH PLAIN {}", STANDARD.encode(format!("\0{}\0{}", mail.from, mail.password)))]
        } else {
            vec!["AUTH LOGIN".to_owned(), STANDARD.encode(mail.from), STANDARD.encode(mail.password)]
        };
        for line in lines {
            server.command(&line).await?;
        }
    }
    server.command(&format!("MAIL FROM:<{}>", mail.from)).await?;
    for recipient in mail.to {
        server.command(&format!("RCPT TO:<{recipient}>")).await?;
    }
    server.command("DATA").await?;
    server.command(content).await?;
    // The server has accepted the message, so an error here must not cause a retry.
    _ = server.write("QUIT").await;
    Ok(())
}

/// Returns the message with its final dot. All free text is encoded, so that it cannot add headers or commands.
fn content(mail: &Mail<'_>) -> String {
    let mut lines = vec![
        format!("Date: {}", mail.date.strftime("%a, %d %b %Y %H:%M:%S +0000")),
        format!("From: {} <{}>", header_text(mail.alias), mail.from),
        format!("To: {}", mail.to.join(",\r\n ")),
        format!("Subject: {}", header_text(mail.subject)),
        "MIME-Version: 1.0\r\nContent-Type: text/html; charset=UTF-8\r\nContent-Transfer-Encoding: base64\r\n"
            .to_owned(),
    ];
    lines.extend(mail.body.as_bytes().chunks(57).map(|chunk| STANDARD.encode(chunk)));
    lines.join("\r\n") + "\r\n."
}

/// Encodes text as in RFC 2047, unless it is plain words.
fn header_text(text: &str) -> String {
    if text.len() < 70 && text.chars().all(|c| c.is_ascii_alphanumeric() || " -".contains(c)) {
        return text.to_owned();
    }
    let characters: Vec<char> = text.chars().collect();
    let words = characters.chunks(11).map(|chunk| format!("=?UTF-8?B?{}?=", STANDARD.encode(String::from_iter(chunk))));
    words.collect::<Vec<_>>().join("\r\n ")
}

struct Server(BufReader<Box<dyn Stream>>);

impl Server {
    async fn write(&mut self, line: &str) -> std::io::Result<()> {
        self.0.write_all(format!("{line}\r\n").as_bytes()).await?;
        self.0.flush().await
    }

    async fn command(&mut self, line: &str) -> Result<String, Error> {
        self.write(line).await?;
        self.reply().await
    }

    /// Reads a positive reply and returns all of its lines in upper case.
    async fn reply(&mut self) -> Result<String, Error> {
        let mut reader = (&mut self.0).take(MAX_REPLY_BYTES);
        let mut text = String::new();
        loop {
            let start = text.len();
            if reader.read_line(&mut text).await? == 0 {
                return Err(Error::Io(std::io::ErrorKind::UnexpectedEof.into()));
            }
            if text.as_bytes().get(start + 3) != Some(&b'-') {
                break;
            }
        }
        if text.starts_with(['2', '3']) {
            Ok(text.to_ascii_uppercase())
        } else {
            Err(Error::Rejected(text.trim().to_owned()))
        }
    }
}
