//! ResourcePermit and the two kinds of templates, as they are stored.

use super::resources::{AccountReference, Condition, Context, Metadata, Policy, condition};
use runtime::internal::typed::Raw;
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Permit {
    pub metadata: Metadata,
    pub spec: Spec,
    pub status: Status,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Spec {
    pub template: TemplateReference,
    pub params: Option<Raw>,
    pub requester: Actor,
    pub reason: String,
    pub duration: Option<String>,
    pub start_time: Option<String>,
}

/// Only the status has a resource version.
#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TemplateReference {
    pub kind: String,
    pub name: String,
    pub resource_version: String,
}

/// A user, or the controller.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Actor {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
    #[serde(rename = "type", skip_serializing_if = "String::is_empty")]
    pub kind: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Status {
    pub phase: Phase,
    pub request: Request,
    pub review: Review,
    pub failure: Option<Failure>,
    pub active: Period,
    pub keep_until: String,
    pub transitions: Vec<Transition>,
    pub conditions: Vec<Condition>,
    /// The keeper parses the entries.
    pub processed_items: Vec<Raw>,
    pub size: i64,
}

/// The stage of a permit's life cycle.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Phase {
    /// It has not been reconciled yet.
    #[default]
    #[serde(rename = "")]
    New,
    /// It is being prepared.
    Created,
    /// It waits for review.
    Requested,
    /// The system holds it back; it may be reviewed.
    Pending,
    /// A reviewer has denied it.
    Denied,
    /// It may become active.
    Approved,
    /// Its objects exist.
    Active,
    /// A stage failed.
    Failed,
    /// The stage that failed is tried again.
    Retrying,
    /// It is over.
    Expired,
}

/// The snapshot that reviewers see, and that an activation applies.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Request {
    pub template: TemplateReference,
    pub impersonation: AccountReference,
    pub approvals: Approvals,
    pub duration: String,
    pub keep_for: String,
    pub start_time: String,
    pub resources: Vec<RenderedBlock>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct RenderedBlock {
    pub policy: Policy,
    pub targets: Vec<Raw>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Approvals {
    pub auto: bool,
    pub approvers: Vec<Approver>,
    pub conditions: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Approver {
    pub kind: String,
    pub name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Review {
    pub reviewer: Option<Raw>,
    pub verdict: String,
    pub message: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Failure {
    pub stage: Stage,
    pub retry_phase: Phase,
    pub reason: String,
    pub message: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    #[default]
    Preflight,
    Activation,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Period {
    pub from: String,
    pub until: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Transition {
    #[serde(rename = "type")]
    pub phase: Phase,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub timestamp: String,
    /// When its Event was recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event_time: Option<String>,
    pub actor: Actor,
    pub reason: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
}

impl Permit {
    /// Returns the namespace of the template, which is empty for a global one.
    pub fn template_namespace(&self) -> &str {
        if self.spec.template.kind == super::GLOBAL_PERMIT_TEMPLATES.kind { "" } else { &self.metadata.namespace }
    }
}

impl Status {
    /// Returns the condition `Ready`.
    pub fn ready(&self) -> Option<&Condition> {
        condition(&self.conditions, "Ready")
    }

    /// Returns the stage that the controller is in, or has failed in.
    pub fn stage(&self) -> Stage {
        match self.phase {
            Phase::New | Phase::Created => Stage::Preflight,
            Phase::Failed | Phase::Retrying => self.failure.as_ref().map(|failure| failure.stage).unwrap_or_default(),
            _ => Stage::Activation,
        }
    }

    /// Returns whether the spec may change, because the snapshot is going to be rendered again before any review.
    pub fn is_editable(&self) -> bool {
        self.stage() == Stage::Preflight
    }

    /// Returns the transition with which the permit expired.
    pub fn expiry(&self) -> Option<&Transition> {
        self.transitions.iter().rfind(|transition| transition.phase == Phase::Expired)
    }
}

/// A template of either kind. A global one has no namespace.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Template {
    pub metadata: Metadata,
    pub spec: TemplateSpec,
    pub status: TemplateStatus,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TemplateSpec {
    pub impersonation: AccountReference,
    pub resources: Vec<TemplateBlock>,
    pub param_schema: Option<Raw>,
    pub context: Context,
    pub default_duration: String,
    pub max_duration: String,
    pub keep_for: String,
    /// It is copied into permits as it is, and has the form of [`Approvals`].
    pub approvals: Raw,
    pub namespace_selectors: Option<Vec<Raw>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct TemplateBlock {
    /// It is copied into permits as it is, and has the form of [`Policy`].
    pub policy: Raw,
    pub targets: Vec<Raw>,
    pub template: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TemplateStatus {
    pub observed_generation: i64,
    pub conditions: Vec<Condition>,
    pub namespaces: Vec<String>,
}

impl Template {
    /// Returns whether the status, which lists the namespaces that the selectors match, allows a namespace.
    pub fn is_available(&self, namespace: &str) -> bool {
        let is_current = self.status.observed_generation == self.metadata.generation;
        self.spec.namespace_selectors.is_none() || is_current && self.status.namespaces.iter().any(|it| it == namespace)
    }
}
