//! NamespaceAutoProvision: creates the namespace of a new object.

use super::RequestAttributes;
use crate::admission::{NAMESPACES, check_presence};
use crate::api::response::{Failure, Outcome};
use http::Method;
use kinds::read::Read;
use object::{Value, map};

/// Creates the request's namespace unless it exists. A dry run creates nothing.
pub(super) async fn ensure_namespace(attributes: RequestAttributes<'_>, object: &Value) -> Outcome<()> {
    if attributes.dry_run {
        return check_presence(attributes.context, attributes.resource, attributes.namespace).await;
    }
    if attributes.context.registry.get_cached(&format!("{NAMESPACES}{}", attributes.namespace)).await?.is_some() {
        return Ok(());
    }
    let namespace = Value::from(map! { "metadata" => map! { "name" => attributes.namespace } });
    match attributes.context.loopback.request(Method::POST, "/api/v1/namespaces", Some(&namespace)).await {
        Ok(_) | Err(Failure::Object(409, _)) => Ok(()),
        Err(Failure::Object(_, status)) => Err(attributes.forbid(object, status.text("message"))),
        Err(failure) => Err(failure),
    }
}
