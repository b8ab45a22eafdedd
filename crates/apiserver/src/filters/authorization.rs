//! The authorization filter.

use crate::api::annotations;
use crate::api::metrics::Metrics;
use crate::api::request::{Query, RequestInfo};
use crate::api::response::{Failure, Outcome};
use crate::auth::UserInfo;
use crate::auth::authorize::{Authorizer, Decision};
use crate::auth::request::{attributes, forbidden};
use object::selector::Fields;
use std::borrow::Cow;

/// Returns the verb for which a request is authorized.
pub(super) fn verb(info: &RequestInfo) -> Cow<'_, str> {
    if info.is_resource { info.verb.name().into() } else { info.method.as_str().to_ascii_lowercase().into() }
}

/// Returns 403 unless the request is allowed, and records the decision in the audit annotations and the metrics.
pub(super) async fn authorize(
    authorizer: &dyn Authorizer,
    metrics: &Metrics,
    info: &RequestInfo,
    query: &Query,
    user: &UserInfo,
) -> Outcome<()> {
    let verb = verb(info);
    let attributes = attributes(info, user, &verb);
    // A selector does not restrict a request for a named object.
    let selector = query.get("fieldSelector").filter(|_| !info.names_object && !info.watch_path);
    let fields = selector.and_then(|text| Fields::parse(text).ok()).unwrap_or_default();
    let evaluation = authorizer.evaluate_selection(attributes, fields.terms()).await;
    match evaluation.decision {
        Decision::Allow(reason) => {
            metrics.identity.authorized(true);
            annotations::annotate("authorization.k8s.io/decision", || "allow".to_owned());
            annotations::annotate("authorization.k8s.io/reason", || reason.to_string());
            Ok(())
        }
        Decision::Deny(reason) => {
            metrics.identity.authorized(false);
            if let Some(error) = evaluation.error {
                annotations::annotate("authorization.k8s.io/reason", || "internal error".to_owned());
                return Err(Failure::Text(500, format!("Internal Server Error: {:?}: {error}\n", info.path)));
            }
            annotations::annotate("authorization.k8s.io/decision", || "forbid".to_owned());
            annotations::annotate("authorization.k8s.io/reason", || reason.clone());
            Err(forbidden(&attributes, &reason).into())
        }
    }
}
