//! The `token` subresource of ServiceAccounts.

use super::Request;
use super::generic::encode;
use super::generic::subresource::{self, SubresourceKind};
use super::generic::write::{self, admitted};
use super::hooks::{Handler, Hooks};
use crate::api::request::Verb;
use crate::api::request::options::{self, FieldValidation, WriteOptions};
use crate::api::response::{Failure, Outcome, Response};
use crate::auth::{Bound, Claims};
use crate::registry::strategy::Part;
use crate::registry::{self, Stored};
use object::field::{FieldError, Path};
use object::internal::version::gate_enabled;
use object::status::Qualified;
use object::{Status, Value, go, json, map};

/// The default lifetime of a token in seconds.
const SECONDS: i64 = 3600;
/// The shortest life of a token, in seconds.
const LEAST: i64 = 600;
/// The longest life of a token, in seconds.
const MOST: i64 = 1 << 32;
const KIND: SubresourceKind =
    SubresourceKind { group: "authentication.k8s.io", name: "TokenRequest", versions: &["v1"] };

/// Issues a token.
pub(crate) async fn create(request: &mut Request<'_>) -> Outcome<Response> {
    let options = WriteOptions::read(request.query, options::Write::Create)?;
    let mut object = read(request, options.validation)?;
    write::match_namespace(request, &mut object)?;
    let mut object = admitted(request, Part::Other("token"), object, &options).await?;
    let name = request.info.name.clone();
    match_name(&object, &name)?;
    let account = find(request, "serviceaccounts", &name).await?;
    match_uid(&mut object, &account)?;
    let tokens = &request.rest.tokens;
    let Some(signer) = &tokens.accounts else {
        return Err(Status::internal("service account token signing is not configured").into());
    };
    if object.at(&["spec", "audiences"]).and_then(Value::as_array).is_none_or(<[Value]>::is_empty) {
        let own = tokens.audiences.iter().map(|a| Value::from(a.as_str())).collect();
        object.set_at(&["spec", "audiences"], Value::Array(own));
    }
    let (given_name, given_namespace) = (object.name().to_owned(), object.namespace().to_owned());
    let meta = object.metadata_mut();
    if given_name.is_empty() {
        meta.insert("name", name.as_str());
    }
    if given_namespace.is_empty() {
        meta.insert("namespace", request.info.namespace.as_str());
    }
    meta.insert("creationTimestamp", crate::api::generated::time(request.now));
    let seconds = object.at(&["spec", "expirationSeconds"]).and_then(Value::as_int).unwrap_or(SECONDS);
    let errors = invalid(seconds);
    if !errors.is_empty() {
        return Err(Status::invalid(KIND.qualified(), "", &errors).into());
    }
    let mut claims = Claims {
        namespace: request.info.namespace.clone(),
        account: Bound { name: name.clone(), uid: account.meta_str("uid").to_owned() },
        audiences: strings(object.at(&["spec", "audiences"])),
        seconds,
        pod: None,
        secret: None,
        node: None,
        id: crate::api::generated::uid()?,
    };
    bind(request, &object, &name, &mut claims).await?;
    if let Some(limit) = signer.max_seconds().filter(|limit| seconds > *limit) {
        request.warnings.add(format!("requested expiration of {seconds} seconds shortened to {limit} seconds"));
        object.set_at(&["spec", "expirationSeconds"], limit.into());
        claims.seconds = limit;
    }
    let token = signer.sign(&claims).map_err(Status::internal)?;
    let end = request.now.as_second().saturating_add(claims.seconds);
    let end = jiff::Timestamp::from_second(end).unwrap_or(request.now);
    object.set_at(
        &["status"],
        Value::Object(map! { "expirationTimestamp" => crate::api::generated::time(end), "token" => token }),
    );
    // The response has its own kind and version, not the resource's.
    Ok(encode::finish(request.form, 201, json::to_vec(&object)))
}

fn strings(list: Option<&Value>) -> Vec<String> {
    let items = list.and_then(Value::as_array).unwrap_or_default();
    items.iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// Returns 422 if the body names another ServiceAccount than the path.
fn match_name(object: &Value, name: &str) -> Outcome<()> {
    let given = object.name();
    if given.is_empty() || given == name {
        return Ok(());
    }
    let meta = Path::ROOT.child("metadata");
    let why = "must match the service account name if specified";
    let error = FieldError::invalid(&meta.child("name"), given, why);
    Err(Status::invalid(KIND.qualified(), name, &[error]).into())
}

fn invalid(seconds: i64) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let spec = Path::ROOT.child("spec");
    let path = spec.child("expirationSeconds");
    if seconds < LEAST {
        errors.push(FieldError::invalid(&path, seconds, "may not specify a duration less than 10 minutes"));
    }
    if seconds > MOST {
        errors.push(FieldError::invalid(&path, seconds, "may not specify a duration larger than 2^32 seconds"));
    }
    errors
}

/// Reads the body.
fn read(request: &mut Request<'_>, validation: FieldValidation) -> Outcome<Value> {
    let mut object = subresource::read(request, KIND, validation)?;
    if object.at(&["spec", "expirationSeconds"]).is_none_or(Value::is_null) {
        object.set_at(&["spec", "expirationSeconds"], Value::from(SECONDS));
    }
    if object.at(&["spec", "boundObjectRef"]).is_none() {
        object.set_at(&["spec", "boundObjectRef"], Value::Null);
    }
    let status = map! { "expirationTimestamp" => Value::Null, "token" => "" };
    object.set_at(&["status"], Value::Object(status));
    Ok(object)
}

/// Binds the token to the object that the request names.
async fn bind(request: &Request<'_>, object: &Value, account: &str, claims: &mut Claims) -> Outcome<()> {
    let Some(reference) = object.at(&["spec", "boundObjectRef"]).filter(|r| !r.is_null()) else { return Ok(()) };
    let text = |key: &str| reference.str_at(&[key]).unwrap_or_default();
    let (kind, name, wanted) = (text("kind"), text("name"), text("uid"));
    let (group, version) = text("apiVersion").rsplit_once('/').unwrap_or(("", text("apiVersion")));
    let plural = match (group, kind) {
        ("", "Pod") => "pods",
        ("", "Secret") => "secrets",
        ("", "Node") => "nodes",
        _ => {
            let shown = format!("{group}/{version}, Kind={kind}");
            return Err(Status::bad_request(format!("cannot bind token to object of type {shown}")).into());
        }
    };
    let found = find(request, plural, name).await?;
    let bound = Bound { name: name.to_owned(), uid: found.meta_str("uid").to_owned() };
    if plural == "pods" {
        let owner = found.str_at(&["spec", "serviceAccountName"]).unwrap_or_default();
        if owner != account {
            let account = go::quote(account);
            let why = format!(
                "cannot bind token for serviceaccount {account} to pod running with different serviceaccount name."
            );
            return Err(Status::bad_request(why).into());
        }
        let node = found.str_at(&["spec", "nodeName"]).unwrap_or_default();
        if !node.is_empty() {
            // The token names the node even if that was deleted.
            let uid = match find(request, "nodes", node).await {
                Ok(node) => node.meta_str("uid").to_owned(),
                Err(_) => String::new(),
            };
            claims.node = Some(Bound { name: node.to_owned(), uid });
        }
    }
    if !wanted.is_empty() && wanted != bound.uid {
        let why = format!(
            "the UID in the bound object reference ({wanted}) does not match the UID in record. The object might have been deleted and then recreated"
        );
        return Err(Status::conflict(Qualified { group, name: kind }, name, &why).into());
    }
    match plural {
        "pods" => claims.pod = Some(bound),
        "secrets" => claims.secret = Some(bound),
        _ => claims.node = Some(bound),
    }
    Ok(())
}

/// Reads a node, or an object in the request's namespace. Returns 404 if it is missing.
async fn find(request: &Request<'_>, plural: &str, name: &str) -> Outcome<Value> {
    let resource = request.catalogue.resource("", "v1", plural);
    let resource =
        resource.ok_or_else(|| Failure::from(Status::internal(format!("the {plural} resource is not registered"))))?;
    let key = registry::key(resource, &request.info.namespace, name);
    let entry = request.registry.store.get(&key, None).await.map_err(registry::read_failure)?;
    let stored = entry.and_then(|e| Stored::read(e.value)).map(|s| s.value(0));
    stored.ok_or_else(|| Status::not_found(resource.qualified(), name).into())
}

/// Rejects a TokenRequest that has the UID of another ServiceAccount, and otherwise sets the account's.
fn match_uid(request: &mut Value, account: &Value) -> Outcome<()> {
    if !gate_enabled("TokenRequestServiceAccountUIDValidation") {
        return Ok(());
    }
    let (given, uid) = (request.meta_str("uid"), account.meta_str("uid"));
    if !given.is_empty() && given != uid {
        let why =
            format!("the UID in the token request ({given}) does not match the UID of the service account ({uid})");
        return Err(Status::conflict(KIND.qualified(), account.name(), &why).into());
    }
    request.metadata_mut().insert("uid", uid);
    Ok(())
}

pub(super) struct ServiceAccounts;

impl Hooks for ServiceAccounts {
    fn handler(&self, request: &Request<'_>) -> Option<Handler> {
        let is_token_request = request.info.verb == Verb::Create && request.info.subresource == "token";
        is_token_request.then_some(|request| Box::pin(create(request)))
    }
}
