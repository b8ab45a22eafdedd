//! With `--semantics 0.5`, the metadata of a namespace is the only record that it is or was a tenant's.
//!
//! A member has an annotation, which outlasts the tenant label even if admission does not see the namespace leave. The label
//! of a former tenant then replaces it, and stays until an administrator empties it.

use crate::api::labels::{FORMER_TENANT, HAS_TENANT, RECORDED_UID};
use crate::index::{TENANT_LABEL, is_terminating};
use client::{Cache, Queue};
use object::{Value, map};
use runtime::internal::controller::{self, Controller, Error, Handle, ignore_gone};
use runtime::metrics::Metrics;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

const WORKERS: usize = 3;

/// Returns whether a namespace is or was a tenant's.
pub fn has_had_tenant(namespace: &Value) -> bool {
    let former = namespace.label(FORMER_TENANT).filter(|value| !value.is_empty());
    namespace.label(TENANT_LABEL).or(former).or(namespace.annotation(HAS_TENANT)).is_some()
}

/// Starts the controller that adds the marks which admission has not.
pub fn start(tasks: &mut JoinSet<()>, namespaces: &Arc<Cache>, metrics: &Metrics) {
    controller::start(tasks, Arc::new(Marks(namespaces.clone())), &Queue::default(), WORKERS, metrics);
}

struct Marks(Arc<Cache>);

impl Controller for Marks {
    const NAME: &'static str = "trust";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.0]
    }

    fn can_wait(&self, namespace: &Value) -> bool {
        correction(namespace).is_none()
    }

    async fn reconcile(&self, namespace: &Handle, (): &mut ()) -> Result<Option<Duration>, Error> {
        ignore_gone(namespace.patch(correction).await).map(|()| None)
    }
}

/// Returns the merge patch that makes the marks of a namespace agree with its tenant label, unless they do.
fn correction(namespace: &Value) -> Option<Value> {
    let is_member = namespace.label(TENANT_LABEL).is_some();
    let is_former = !is_member && has_had_tenant(namespace);
    // With the annotation of a recorded UID, release 0.4 would take the missing TrustRecord for an administrator's decision.
    let is_marked = is_member == namespace.annotation(HAS_TENANT).is_some()
        && is_former == namespace.label(FORMER_TENANT).is_some()
        && namespace.annotation(RECORDED_UID).is_none();
    if is_marked || is_terminating(namespace) {
        return None;
    }
    let annotations = map! { HAS_TENANT => is_member.then_some("true"), RECORDED_UID => Value::Null };
    let metadata =
        map! { "labels" => map! { FORMER_TENANT => is_former.then_some("true") }, "annotations" => annotations };
    Some(map! { "metadata" => metadata }.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_namespaces_keep_their_history() {
        let stored = object::yaml::parse(include_bytes!("marks.fixture.yaml")).unwrap();
        let describe = |namespace: &Value| {
            let patch = correction(namespace);
            let marks = patch.as_ref().unwrap_or(namespace);
            let state = match (marks.annotation(HAS_TENANT), marks.label(FORMER_TENANT)) {
                (Some(_), None) => "member",
                (None, Some(_)) => "former",
                (None, None) => "outside",
                (Some(_), Some(_)) => "both",
            };
            format!("{} {state}{}", namespace.name(), if patch.is_some() { " after a patch" } else { "" })
        };
        let expected = [
            "member member",
            "former former",
            "plain outside",
            "left-unobserved former after a patch",
            "member-in-0-4 member after a patch",
            "former-in-0-4 former after a patch",
            "returned member after a patch",
        ];
        assert_eq!(Vec::from_iter(stored.as_array().unwrap().iter().map(describe)), expected);
    }
}
