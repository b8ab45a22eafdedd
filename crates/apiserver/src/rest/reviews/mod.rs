//! Token, access and self-subject reviews, which are evaluated on creation and never stored.

mod validation;

use super::Request;
use super::generic::encode::{self, Versioned};
use super::generic::{decode, write};
use super::hooks::{Handler, Hooks};
use crate::api::generated::{add_zero_creation_time, empty_metadata};
use crate::api::request::Verb;
use crate::api::request::options::{self, WriteOptions};
use crate::api::response::{Outcome, Response};
use crate::auth::UserInfo;
use crate::auth::authorize::{Attributes, Decision};
use crate::auth::rbac::Rule;
use crate::registry::Stored;
use crate::registry::strategy::Part;
use object::status::Qualified;
use object::{Map, Status, Value, map};

const AUTHORIZATION: &str = "authorization.k8s.io";

/// Evaluates a review.
pub(crate) async fn create(request: &mut Request<'_>) -> Outcome<Response> {
    let options = WriteOptions::read(request.query, options::Write::Create)?;
    let mut object = decode::read_body(request, options.validation)?;
    write::match_namespace(request, &mut object)?;
    write::drop_repeated_owners(request, &mut object, "");
    for key in ["uid", "selfLink", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds"] {
        object.remove_at(&["metadata", key]);
    }
    add_zero_creation_time(object.metadata_mut());
    let object = write::admitted(request, Part::Main, object, &options).await?;
    let manager = request.manager(&options.field_manager);
    let mut object = request.resource.strategy.ownership().created(object, &manager, request.now.as_second());
    add_zero_creation_time(object.metadata_mut());
    let review = match request.resource.kind.as_str() {
        "SelfSubjectReview" => self_subject(request),
        "TokenReview" => token(request, object).await?,
        "SelfSubjectRulesReview" => rules(request, &object).await?,
        kind => {
            let errors = object::internal::error_limit::limited(|| validation::invalid(kind, &object));
            if !errors.is_empty() {
                let nameless = Qualified { group: AUTHORIZATION, name: "" };
                return Err(Status::invalid(nameless, "", &errors).into());
            }
            access(request, object).await
        }
    };
    respond(request, &review).await
}

/// Returns an object that is not stored as a response.
async fn respond(request: &Request<'_>, object: &Value) -> Outcome<Response> {
    let stored = Stored::new(object, request.resource.strategy.fingerprint());
    encode::object(request, 201, &Versioned { stored, version: 0 }).await
}

/// A user as reviews show it.
fn user_info(user: &UserInfo) -> Value {
    let mut out = map! { "username" => user.name.as_str() };
    if !user.uid.is_empty() {
        out.insert("uid", user.uid.as_str());
    }
    if !user.groups.is_empty() {
        out.insert("groups", strings(&user.groups));
    }
    if !user.extra.is_empty() {
        let mut extra = Map::new();
        for (key, values) in &user.extra {
            extra.insert(key.as_str(), strings(values));
        }
        out.insert("extra", extra);
    }
    Value::Object(out)
}

fn strings(items: &[String]) -> Value {
    Value::Array(items.iter().map(|s| Value::from(s.as_str())).collect())
}

fn self_subject(request: &Request<'_>) -> Value {
    Value::Object(map! {
        "apiVersion" => request.resource.api_version(),
        "kind" => "SelfSubjectReview",
        "metadata" => map! { "creationTimestamp" => crate::api::generated::time(request.now) },
        "status" => map! { "userInfo" => user_info(request.user) },
    })
}

async fn token(request: &Request<'_>, mut object: Value) -> Outcome<Value> {
    let token = object.str_at(&["spec", "token"]).unwrap_or_default().to_owned();
    if token.is_empty() {
        return Err(Status::bad_request("token is required for TokenReview in authentication").into());
    }
    let wanted = texts(object.at(&["spec", "audiences"]));
    let tokens = &request.rest.tokens;
    let status = match tokens.authenticate(&token, &wanted).await {
        Ok(found) => map! {
            "authenticated" => true,
            "user" => user_info(&found.user.authenticated()),
            "audiences" => strings(&found.audiences),
        },
        Err(why) => map! { "user" => Map::new(), "error" => why },
    };
    object.set_at(&["status"], Value::Object(status));
    Ok(object)
}

async fn rules(request: &Request<'_>, object: &Value) -> Outcome<Value> {
    let namespace = object.str_at(&["spec", "namespace"]).unwrap_or_default();
    if namespace.is_empty() {
        return Err(Status::bad_request("no namespace on request").into());
    }
    let found = request.rest.authorizer.rules(request.user, namespace).await;
    let (mut resources, mut paths) = (Vec::new(), Vec::new());
    for rule in &found.rules {
        if !rule.resources.is_empty() {
            resources.push(Rule { paths: Vec::new(), ..rule.clone() }.to_value());
        }
        if !rule.paths.is_empty() {
            paths.push(Rule { verbs: rule.verbs.clone(), paths: rule.paths.clone(), ..Rule::default() }.to_value());
        }
    }
    let mut status = map! {
        "resourceRules" => Value::Array(resources),
        "nonResourceRules" => Value::Array(paths),
        "incomplete" => found.incomplete,
    };
    if !found.errors.is_empty() {
        status.insert("evaluationError", object::field::aggregate(&found.errors));
    }
    Ok(Value::Object(map! {
        "apiVersion" => request.resource.api_version(),
        "kind" => "SelfSubjectRulesReview",
        "metadata" => empty_metadata(),
        "spec" => Map::new(),
        "status" => status,
    }))
}

/// Calls the authorizer and sets its decision in the review's status.
async fn access(request: &Request<'_>, mut object: Value) -> Value {
    let requested = match request.resource.kind.as_str() {
        "SelfSubjectAccessReview" => request.user.clone(),
        _ => subject(&object),
    };
    let text = |path: [&str; 3]| object.str_at(&path).unwrap_or_default();
    let is_page = object.at(&["spec", "nonResourceAttributes"]).is_some_and(|p| !p.is_null());
    let of = |key| text(["spec", "resourceAttributes", key]);
    let page = |key| text(["spec", "nonResourceAttributes", key]);
    let attributes = if is_page {
        Attributes {
            user: &requested,
            verb: page("verb"),
            group: "",
            version: "",
            resource: "",
            subresource: "",
            name: "",
            namespace: "",
            path: page("path"),
        }
    } else {
        Attributes {
            user: &requested,
            verb: of("verb"),
            group: of("group"),
            // An empty version means any version. The authorizer would otherwise see a non-resource request.
            version: Some(of("version")).filter(|v| !v.is_empty()).unwrap_or("*"),
            resource: of("resource"),
            subresource: of("subresource"),
            name: of("name"),
            namespace: of("namespace"),
            path: "",
        }
    };
    let evaluation = request.rest.authorizer.evaluate_selection(attributes, &validation::field_terms(&object)).await;
    let (allowed, reason) = match evaluation.decision {
        Decision::Allow(reason) => (true, reason.to_string()),
        Decision::Deny(reason) => (false, reason),
    };
    let mut status = map! { "allowed" => allowed };
    if !reason.is_empty() {
        status.insert("reason", reason);
    }
    if evaluation.denied {
        status.insert("denied", true);
    }
    let ignored = Some(validation::ignored_selectors(&object)).filter(|ignored| !ignored.is_empty());
    let errors: Vec<String> = evaluation.error.into_iter().chain(ignored).collect();
    if !errors.is_empty() {
        status.insert("evaluationError", errors.join("; "));
    }
    object.set_at(&["status"], Value::Object(status));
    object
}

/// The user that a question is about.
fn subject(object: &Value) -> UserInfo {
    let spec = |key: &str| object.str_at(&["spec", key]).unwrap_or_default().to_owned();
    let extra = object.at(&["spec", "extra"]).and_then(Value::as_object);
    UserInfo {
        name: spec("user"),
        uid: spec("uid"),
        groups: texts(object.at(&["spec", "groups"])),
        extra: extra.into_iter().flat_map(Map::iter).map(|(k, v)| (k.to_owned(), texts(Some(v)))).collect(),
    }
}

/// Returns the strings of a list.
pub(super) fn texts(list: Option<&Value>) -> Vec<String> {
    let items = list.and_then(Value::as_array).unwrap_or_default();
    items.iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

pub(super) struct Reviews;

impl Hooks for Reviews {
    fn handler(&self, request: &Request<'_>) -> Option<Handler> {
        (request.info.verb == Verb::Create).then_some(|request| Box::pin(create(request)))
    }
}
