//! `vela/email`: sends an email.

use jiff::Timestamp;
use object::Value;

use super::{Result, field, string};
use crate::api::spec::texts;
use crate::egress::smtp::{self, Mail};

/// Sends the message that the arguments of `#SendEmail` describe.
pub async fn send(arguments: &Value, now: Timestamp) -> Result<()> {
    let from = field(arguments, "from");
    let port = field(from, "port").as_int().and_then(|port| u16::try_from(port).ok());
    let mail = Mail {
        host: string(from, &["host"]),
        port: port.ok_or("from.port must be a port number")?,
        from: string(from, &["address"]),
        alias: string(from, &["alias"]),
        password: string(from, &["password"]),
        to: &texts(arguments, "to"),
        subject: string(arguments, &["content", "subject"]),
        body: string(arguments, &["content", "body"]),
        date: now,
    };
    Ok(smtp::send(&mail).await?)
}
