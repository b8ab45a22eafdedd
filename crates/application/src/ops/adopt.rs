//! Building an Application around existing objects.

use client::Client;
use object::{Map, Value, map};

use super::Error;
use crate::api::kinds::APPLICATIONS;
use crate::api::spec::{list, text};
use crate::merge::normalize::is_core;
use crate::merge::three_way::owner_of;
use crate::render::ref_objects::{portable, resource_of};

/// What the Application may do with the objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// It only reports their health.
    ReadOnly,
    /// It owns, heals and deletes them.
    TakeOver,
}

/// Returns an Application for objects that are given as `TYPE[.GROUP]/[NAMESPACE/]NAME`. Nothing is written.
///
/// The Application is named after the first object unless `name` is given. It never contains the data of a Secret.
///
/// # Errors
///
/// If an object is not found, or is to be taken over although it has an owner.
pub async fn manifest(
    client: &Client,
    namespace: &str,
    name: Option<&str>,
    references: &[String],
    mode: Mode,
) -> Result<Value, Error> {
    let mut objects = Vec::new();
    for reference in references {
        let object = declared(&read(client, namespace, reference).await?, mode);
        let object = object.map_err(|why| Error::Rejected(format!("cannot take over {reference}: {why}")))?;
        if !objects.contains(&object) {
            objects.push(object);
        }
    }
    let name = name.or(objects.first().map(Value::name)).unwrap_or_default().to_owned();
    let policy = |kind: &str, properties: Map| map! { "name" => kind, "type" => kind, "properties" => properties };
    let rules = |key: &str, value: &str| vec![map! { "selector" => map! { key => vec![value] } }];
    let kind = if mode == Mode::ReadOnly { "read-only" } else { "take-over" };
    let mut policies = vec![policy(kind, map! { "rules" => rules("componentNames", &name) })];
    if mode == Mode::TakeOver && objects.iter().any(|object| is_core(object, "Secret")) {
        // A deleted Secret must not be recreated without its data.
        policies.push(policy("apply-once", map! { "enable" => true, "rules" => rules("resourceTypes", "Secret") }));
    }
    let component =
        map! { "name" => name.as_str(), "type" => "k8s-objects", "properties" => map! { "objects" => objects } };
    Ok(map! {
        "apiVersion" => APPLICATIONS.api_version(),
        "kind" => "Application",
        "metadata" => map! { "name" => name, "namespace" => namespace },
        "spec" => map! { "components" => vec![component], "policies" => policies },
    }
    .into())
}

async fn read(client: &Client, namespace: &str, reference: &str) -> Result<Value, Error> {
    let malformed = || Error::Rejected(format!("invalid object {reference:?}; use TYPE/NAME or TYPE/NAMESPACE/NAME"));
    let parts: Vec<&str> = reference.split('/').collect();
    let (kind, namespace, name) = match parts[..] {
        _ if parts.contains(&"") => return Err(malformed()),
        [kind, name] => (kind, namespace, name),
        [kind, namespace, name] => (kind, namespace, name),
        _ => return Err(malformed()),
    };
    let (resource, group) = kind.split_once('.').unwrap_or((kind, ""));
    let selector = map! { "resource" => resource.to_lowercase(), "group" => group }.into();
    let resource = resource_of(client, &selector).await.map_err(|error| Error::Rejected(error.into()))?;
    Ok(client.api(&resource).get(if resource.namespaced { namespace } else { "" }, name).await?)
}

fn declared(live: &Value, mode: Mode) -> Result<Value, String> {
    let mut object = portable(live);
    if mode == Mode::TakeOver {
        let mut owners = list(live, &["metadata", "ownerReferences"]).iter();
        if let Some(owner) = owners.find(|owner| owner.get("controller") == Some(&Value::Bool(true))) {
            return Err(format!("it is controlled by {} {}", text(owner, "kind"), text(owner, "name")));
        }
        if let Some(owner) = owner_of(live) {
            return Err(format!("it is managed by application {owner}"));
        }
    }
    if mode == Mode::ReadOnly || is_core(live, "Secret") {
        let metadata = map! { "name" => live.name() };
        object =
            map! { "apiVersion" => text(live, "apiVersion"), "kind" => text(live, "kind"), "metadata" => metadata }
                .into();
    }
    if !live.namespace().is_empty() {
        object.set_at(&["metadata", "namespace"], live.namespace().into());
    }
    Ok(object)
}
