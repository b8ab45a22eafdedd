//! Namespaces: the initial ones, and the immediate effect of a delete.

use super::Request;
use super::generic::delete::{self, Deletion};
use super::hooks::Hooks;
use crate::admission::NAMESPACES;
use crate::admission::plugins::Plugin;
use crate::api::generated::{time, uid};
use crate::api::request::delete::DeleteOptions;
use crate::api::response::Failure;
use crate::registry::strategy::Part;
use crate::registry::{Registry, Stored};
use jiff::Timestamp;
use object::{Value, map};
use store::{Expect, Write};

/// The namespaces that every cluster has.
const INITIAL: [&str; 4] = ["default", "kube-system", "kube-public", "kube-node-lease"];
/// The finalizer in the spec, which holds a Namespace until its content is deleted.
const FINALIZER: &str = "kubernetes";

/// Creates the initial Namespaces.
pub(super) async fn bootstrap(registry: &Registry) -> Result<(), Failure> {
    let catalogue = registry.catalogue();
    let fingerprint = catalogue.resource("", "v1", "namespaces").map_or(1, |r| r.strategy.fingerprint());
    let mut writes = Vec::new();
    for name in INITIAL {
        let object = Value::Object(map! {
            "apiVersion" => "v1",
            "kind" => "Namespace",
            "metadata" => map! {
                "name" => name, "uid" => uid()?, "creationTimestamp" => time((registry.clock)()),
                "labels" => map! { "kubernetes.io/metadata.name" => name },
            },
            "spec" => map! { "finalizers" => vec![FINALIZER] },
            "status" => map! { "phase" => "Active" },
        });
        let stored = Stored::new(&object, fingerprint);
        writes.push(Write::put(format!("{NAMESPACES}{name}"), Expect::Absent, stored.raw().clone()));
    }
    registry.write_bootstrap(writes).await
}

/// Returns the Namespace marked for deletion, or `None` if it can be removed immediately.
fn terminating(namespace: &Value, now: Timestamp) -> Option<Value> {
    let is_terminating = !namespace.meta_str("deletionTimestamp").is_empty();
    if !is_terminating {
        let mut out = namespace.clone();
        out.metadata_mut().insert("deletionTimestamp", time(now));
        out.set_at(&["status", "phase"], Value::from("Terminating"));
        return Some(out);
    }
    let held = namespace.at(&["spec", "finalizers"]).and_then(Value::as_array).is_some_and(|f| !f.is_empty());
    if held || !namespace.meta_list("finalizers").is_empty() { Some(namespace.clone()) } else { None }
}

/// The namespaces that cannot be deleted.
const PROTECTED: [&str; 3] = ["default", "kube-system", "kube-public"];

pub(super) struct Namespaces;

impl Hooks for Namespaces {
    fn part(&self, subresource: &str) -> Option<Part> {
        (subresource == "finalize").then_some(Part::Finalize)
    }

    fn is_own_namespace(&self) -> bool {
        true
    }

    fn delete_protection(&self, request: &Request<'_>) -> Option<&'static str> {
        let is_enforced = request.rest.admission.plugins.has(Plugin::NamespaceLifecycle);
        (is_enforced && PROTECTED.contains(&request.info.name.as_str())).then_some("this namespace may not be deleted")
    }

    fn mark_deleted(&self, request: &Request<'_>, live: &Value, options: &DeleteOptions) -> Option<Deletion> {
        let Some(mut marked) = terminating(live, request.now) else { return Some(Deletion::Now(live.clone())) };
        let finalizers = delete::finalizers(request, live, options);
        if !finalizers.is_empty() {
            marked.metadata_mut().insert("finalizers", finalizers);
        }
        Some(Deletion::Later(marked))
    }
}
