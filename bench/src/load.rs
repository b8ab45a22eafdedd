//! Requests that the measurements share.

use compat::client::Request;

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// The create of a ConfigMap with a value of `size` bytes.
pub fn create(number: usize, size: usize) -> Request {
    request("POST", CONFIG_MAPS.to_owned(), Some(config_map(number, size)))
}

fn config_map(name: usize, size: usize) -> String {
    let filler = "x".repeat(size.saturating_sub(20));
    format!(
        r#"{{"apiVersion":"v1","kind":"ConfigMap","metadata":{{"name":"load-{name}"}},"data":{{"value":"{name:020}{filler}"}}}}"#
    )
}

/// A request of the administrator.
pub fn request(method: &str, path: String, body: Option<String>) -> Request {
    let headers = [("Authorization", "Bearer admintoken"), ("Content-Type", "application/json")];
    Request {
        method: method.to_owned(),
        path,
        headers: headers.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec(),
        body: body.map(String::into_bytes),
    }
}
