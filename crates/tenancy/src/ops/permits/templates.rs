//! The templates that a requester can use.

use crate::api::permit::{self, Template};
use crate::api::resources::filled;
use crate::api::subject::Subject;
use crate::api::{GLOBAL_PERMIT_TEMPLATES, PERMIT_TEMPLATES, discovery};
use crate::ops::part::Part;
use crate::ops::{array, optional_text};
use crate::permit::parameters::used_parameters;
use crate::permit::template::PermitTemplate;
use crate::resources::block::parse;
use client::{Client, ListParams, Result};
use inspect::internal::ObjectKey;
use kinds::read::Read;
use object::{Value, map};

/// The templates that are available in a namespace.
#[derive(Clone, Debug)]
pub struct Templates {
    namespace: String,
    /// Its ResourcePermitTemplates.
    pub namespaced: Part<Vec<TemplateSummary>>,
    /// The GlobalResourcePermitTemplates that select it.
    pub global: Part<Vec<TemplateSummary>>,
}

/// The summary of a template for a requester.
#[derive(Clone, Debug)]
pub struct TemplateSummary {
    /// The template.
    pub key: ObjectKey,
    /// The duration of a request that specifies none.
    pub default_duration: Option<String>,
    /// The longest duration.
    pub max_duration: Option<String>,
    /// How long an expired permit is retained.
    pub keep_for: Option<String>,
    /// The approval rules.
    pub approvals: Approvals,
    /// The parameters that its schema declares or its objects use, by name.
    pub parameters: Vec<Parameter>,
    /// Why the template is invalid.
    pub problem: Option<String>,
}

/// A top-level parameter of a template.
#[derive(Clone, Debug, PartialEq)]
pub struct Parameter {
    /// The name.
    pub name: String,
    /// Its JSON schema, or null.
    pub schema: Value,
    /// Whether the schema requires it; `None` if the schema does not mention it.
    pub required: Option<bool>,
}

/// Who can approve a permit, and when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Approvals {
    /// Whether no reviewer is needed.
    pub is_automatic: bool,
    /// The kind and name of each approver. If there are none, anyone who can patch the status can approve.
    pub approvers: Vec<(String, String)>,
    /// CEL expressions, of which one must be true.
    pub conditions: Vec<String>,
}

/// Lists the templates that permits in a namespace can use.
///
/// # Errors
///
/// A request fails for another reason than a lack of permission.
pub async fn templates(client: &Client, namespace: &str) -> Result<Templates> {
    let summarize = |all: Vec<Value>| -> Vec<TemplateSummary> {
        let is_available = |object: &&Value| parse::<Template>(object).is_ok_and(|it| it.is_available(namespace));
        all.iter().filter(is_available).map(TemplateSummary::of).collect()
    };
    let namespaced = Part::of(discovery::list(client, &PERMIT_TEMPLATES, namespace, ListParams::default()).await)?;
    let global = Part::of(discovery::list(client, &GLOBAL_PERMIT_TEMPLATES, "", ListParams::default()).await)?;
    Ok(Templates {
        namespace: namespace.to_owned(),
        namespaced: namespaced.map(summarize),
        global: global.map(summarize),
    })
}

impl Templates {
    /// Returns the templates that the caller can read.
    pub fn visible(&self) -> impl Iterator<Item = &TemplateSummary> {
        [&self.namespaced, &self.global].into_iter().filter_map(Part::visible).flatten()
    }

    /// Returns the templates as JSON.
    pub fn to_value(&self) -> Value {
        map! {
            "namespace" => self.namespace.as_str(),
            "namespaced" => self.namespaced.to_items(TemplateSummary::to_value),
            "global" => self.global.to_items(TemplateSummary::to_value),
        }
        .into()
    }
}

impl TemplateSummary {
    /// Summarizes a template of either kind.
    pub fn of(object: &Value) -> Self {
        let (spec, template) = (parse::<Template>(object).unwrap_or_default().spec, PermitTemplate::read(object));
        let schema = spec.param_schema.unwrap_or_default();
        let (declared, required) = (schema.members("properties"), schema.strings("required"));
        let mut names = template.as_ref().map(used_parameters).unwrap_or_default();
        names.extend(declared.keys().chain(required.iter().copied()).map(str::to_owned));
        let parameters = names.into_iter().map(|name| {
            let is_required = required.contains(&name.as_str());
            Parameter {
                schema: declared.get(&name).cloned().unwrap_or_default(),
                required: (is_required || declared.contains_key(&name)).then_some(is_required),
                name,
            }
        });
        TemplateSummary {
            key: ObjectKey::of(object),
            default_duration: filled(&spec.default_duration),
            max_duration: filled(&spec.max_duration),
            keep_for: filled(&spec.keep_for),
            approvals: Approvals::of(&parse(&spec.approvals).unwrap_or_default()),
            parameters: parameters.collect(),
            problem: template.err(),
        }
    }

    fn to_value(&self) -> Value {
        map! {
            "template" => self.key.to_value(), "defaultDuration" => self.default_duration.clone(),
            "maxDuration" => self.max_duration.clone(), "keepFor" => self.keep_for.clone(),
            "approvals" => self.approvals.to_value(), "parameters" => array(&self.parameters, Parameter::to_value),
            "problem" => self.problem.clone(),
        }
        .into()
    }
}

impl Parameter {
    fn to_value(&self) -> Value {
        map! {
            "name" => self.name.as_str(), "type" => optional_text(&self.schema, "type"), "required" => self.required,
            "description" => self.schema.text("description"), "default" => self.schema.sub("default").clone(),
            "enum" => self.schema.sub("enum").clone(),
        }
        .into()
    }
}

impl Approvals {
    pub(super) fn of(approvals: &permit::Approvals) -> Self {
        Approvals {
            is_automatic: approvals.auto,
            approvers: approvals.approvers.iter().map(|it| (it.kind.clone(), it.name.clone())).collect(),
            conditions: approvals.conditions.clone(),
        }
    }

    pub(super) fn to_value(&self) -> Value {
        let approvers = array(&self.approvers, |(kind, name)| Subject::new(kind, name).to_value());
        map! { "auto" => self.is_automatic, "approvers" => approvers, "conditions" => self.conditions.clone() }.into()
    }
}
