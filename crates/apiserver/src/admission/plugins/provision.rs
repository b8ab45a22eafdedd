//! NamespaceAutoProvision: creates the namespace of a new object.

use super::Asked;
use crate::admission::{NAMESPACES, check_presence};
use crate::answer::{Failure, Outcome};
use http::Method;
use kinds::read::Read;
use object::{Value, map};

/// Creates the request's namespace unless it exists. A dry run creates nothing.
pub(super) async fn ensure_namespace(asked: Asked<'_>, object: &Value) -> Outcome<()> {
    if asked.dry_run {
        return check_presence(asked.server, asked.resource, asked.namespace).await;
    }
    if asked.server.known(&format!("{NAMESPACES}{}", asked.namespace)).await?.is_some() {
        return Ok(());
    }
    let namespace = Value::from(map! { "metadata" => map! { "name" => asked.namespace } });
    match asked.server.own_request(Method::POST, "/api/v1/namespaces", Some(&namespace)).await {
        Ok(_) | Err(Failure::Object(409, _)) => Ok(()),
        Err(Failure::Object(_, status)) => Err(asked.forbid(object, status.text("message"))),
        Err(failure) => Err(failure),
    }
}
