//! Admission requests, and builders for the webhooks that select them.

use client::Client;
use client::resources::SUBJECT_ACCESS_REVIEWS;
use jiff::Timestamp;
use object::{Map, Value, map};

/// The message that rejects a request before the caches have synced.
pub const STARTING: &str = "the manager is starting; try again";

/// Holds a request for up to 30 seconds until the caches meet a condition. Returns whether they do.
pub async fn wait_until(condition: impl Fn() -> bool) -> bool {
    use tokio::time::{Duration, Instant, sleep};
    let started = Instant::now();
    while !condition() && started.elapsed() < Duration::from_secs(30) {
        sleep((started.elapsed() / 8).max(Duration::from_millis(1))).await;
    }
    condition()
}

/// A write, before it happens.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// `CREATE`, `UPDATE` or `DELETE`.
    pub operation: &'a str,
    /// The group of the resource.
    pub group: &'a str,
    /// The plural of the resource.
    pub resource: &'a str,
    /// The kind of the resource.
    pub kind: &'a str,
    /// The subresource; often empty.
    pub subresource: &'a str,
    /// The namespace, or an empty string for a cluster-scoped object.
    pub namespace: &'a str,
    /// The name; empty until one is generated.
    pub name: &'a str,
    /// Who writes.
    pub user: &'a str,
    /// The groups of who writes.
    pub groups: &'a [String],
    /// The object as it is; none for a create.
    pub old: Option<&'a Value>,
    /// The time.
    pub now: Timestamp,
}

impl Request<'_> {
    /// Returns whether the sender has the permission with these `resourceAttributes`.
    ///
    /// # Errors
    ///
    /// The SubjectAccessReview fails.
    #[doc(hidden)]
    pub async fn is_allowed(&self, client: &Client, attributes: Map) -> Result<bool, client::Error> {
        let resource = &SUBJECT_ACCESS_REVIEWS;
        let spec = map! { "user" => self.user, "groups" => self.groups.to_vec(), "resourceAttributes" => attributes };
        let review = map! { "apiVersion" => resource.api_version(), "kind" => &*resource.kind, "spec" => spec };
        let review = client.api(resource).create("", &review.into()).await?;
        Ok(review.at(&["status", "allowed"]) == Some(&Value::Bool(true)))
    }

    /// Returns the requesting user, as permits record it.
    pub fn actor(&self) -> Value {
        let kind = if self.user.starts_with("system:serviceaccount:") { "ServiceAccount" } else { "User" };
        let groups: Vec<&str> = self.groups.iter().map(String::as_str).collect();
        map! { "name" => self.user, "type" => kind, "groups" => groups }.into()
    }
}

/// Returns a webhook that fails closed. The manager qualifies its name and adds the client configuration.
pub fn webhook(name: &str, rule: Value, conditions: Vec<Value>) -> Value {
    let mut webhook = map! {
        "name" => name, "rules" => vec![rule],
        "failurePolicy" => "Fail", "sideEffects" => "None", "matchPolicy" => "Equivalent",
        "admissionReviewVersions" => vec!["v1"], "timeoutSeconds" => 10,
    };
    if !conditions.is_empty() {
        webhook.insert("matchConditions", conditions);
    }
    webhook.into()
}

/// Returns a rule that matches all versions of some resources of a group.
pub fn rule(group: &str, resources: Vec<String>, operations: &[&str]) -> Value {
    map! {
        "apiGroups" => vec![group], "apiVersions" => vec!["*"], "resources" => resources,
        "operations" => operations.to_vec(), "scope" => "*",
    }
    .into()
}

/// Returns a match condition.
pub fn condition(name: &str, expression: String) -> Value {
    map! { "name" => name, "expression" => expression }.into()
}

/// Returns the match condition that exempts the manager, which authenticates as `user`.
pub fn not_the_manager(user: &str) -> Value {
    condition("not-the-manager", format!("request.userInfo.username != {}", object::go::quote(user)))
}
