//! `/debug/flags/v`: how much is logged, changed while the server runs.

use crate::api::request::RequestInfo;
use crate::api::response::{Response, bytes_of_type};
use bytes::Bytes;
use http::Method;
use std::sync::Arc;

/// Sets the log level, or returns why it cannot.
pub type Verbosity = Arc<dyn Fn(&str) -> Result<(), String> + Send + Sync>;

/// Returns the response if the path is `/debug/flags/v`. The messages are upstream's.
pub(crate) fn respond(verbosity: Option<&Verbosity>, info: &RequestInfo, body: &Bytes) -> Option<Response> {
    let set = verbosity.filter(|_| info.path == "/debug/flags/v")?;
    let text = String::from_utf8_lossy(body);
    let (code, message) = if info.method != Method::PUT {
        (406, "unsupported http method".to_owned())
    } else {
        match set(&text) {
            Ok(()) => (200, format!("successfully set klog.logging.verbosity to {text}")),
            Err(why) => (400, format!("failed set klog.logging.verbosity {text}: {why}")),
        }
    };
    Some(bytes_of_type(code, "text/plain", format!("{message}\n")))
}
