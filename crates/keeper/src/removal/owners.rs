//! Finds the claims that Kubernetes would delete together with a custom resource, such as an operator's database.

use std::collections::{HashMap, HashSet};

use client::resources::PERSISTENT_VOLUME_CLAIMS;
use client::{Client, Error};
use object::Value;
use object::names::path_segment;
use runtime::internal::for_each_served;
use runtime::status::is_deleted;

use super::contents::metadata;
use super::{Content, Contents, Facts};
use crate::identity::ObjectKey;
use crate::prune::{Rules, is_marked, is_parent};

/// Returns the `facts` about an object, which is data if it is a custom resource that owns a claim. If the claims or their
/// owners may not be read, it counts as data, except in a preview.
///
/// # Errors
///
/// A request fails in another way.
pub async fn with_owned_claims(
    client: &Client,
    key: &ObjectKey,
    live: &Value,
    (facts, rules): (Facts, &Rules),
    is_preview: bool,
) -> Result<Facts, Error> {
    let is_custom = key.group.contains('.') && !key.group.ends_with(".k8s.io");
    if !rules.reads_neighbours() || !is_custom || key.namespace.is_empty() || is_parent(key) || is_deleted(live) {
        return Ok(facts);
    }
    let data = Facts { content: Content::Data, is_marked: rules.keeps_data || is_marked(live), ..facts };
    match Box::pin(owned_claims(client, live)).await {
        Ok(claims) if claims.is_empty() => Ok(facts),
        Ok(claims) if claims.iter().any(is_marked) => Ok(Facts { contents: Contents::Staying, ..data }),
        Ok(_) => Ok(data),
        Err(error) if error.is_forbidden() => Ok(if is_preview { facts } else { data }),
        Err(error) => Err(error),
    }
}

async fn owned_claims(client: &Client, owner: &Value) -> Result<Vec<Value>, Error> {
    let mut claims = Vec::new();
    let note = |claim: Value| claims.extend((!is_deleted(&claim) && owners(&claim).next().is_some()).then_some(claim));
    for_each_served(&client.api(&PERSISTENT_VOLUME_CLAIMS), owner.namespace(), metadata(), note).await?;
    let mut known = HashMap::new();
    let mut owned = Vec::new();
    for claim in claims {
        if is_dependent(client, &claim, owner.meta_str("uid"), &mut known).await? {
            owned.push(claim);
        }
    }
    Ok(owned)
}

/// Returns whether the owners of a claim lead to a UID. `known` has the owner references of the objects that were read.
async fn is_dependent(
    client: &Client,
    claim: &Value,
    uid: &str,
    known: &mut HashMap<String, Vec<Value>>,
) -> Result<bool, Error> {
    let mut open = Vec::from_iter(owners(claim).cloned());
    let mut visited = HashSet::new();
    while let Some(reference) = open.pop() {
        let field = |name| reference.str_at(&[name]).unwrap_or_default();
        if field("uid") == uid {
            return Ok(true);
        }
        if !visited.insert(field("uid").to_owned()) {
            continue;
        }
        if !known.contains_key(field("uid")) {
            let owner = match client.resource_of(field("apiVersion"), field("kind")).await? {
                Some(resource) if resource.namespaced && path_segment(field("name")).is_empty() => {
                    client.api(&resource).find(claim.namespace(), field("name")).await?
                }
                _ => None,
            };
            known.insert(field("uid").to_owned(), owner.iter().flat_map(owners).cloned().collect());
        }
        open.extend(known.get(field("uid")).into_iter().flatten().cloned());
    }
    Ok(false)
}

/// Returns the owner references of an object. The claim of a Pod is an ephemeral volume, and has no lasting data.
fn owners(object: &Value) -> impl Iterator<Item = &Value> {
    let references = object.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
    references.iter().filter(|reference| reference.str_at(&["kind"]) != Some("Pod"))
}
