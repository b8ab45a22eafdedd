//! One tenant with its namespaces, pools, claims and replications, as far as the caller can read them.

use super::array;
use super::directory::{CONCURRENCY, Directory, list};
use super::part::Part;
use super::quota::Amount;
use super::usage::usage;
use crate::api::labels::CORDONED;
use crate::api::pool::{ClaimSpec, PoolStatus};
use crate::api::replication::Stored;
use crate::api::resources::Condition;
use crate::api::tenant::Status;
use crate::api::{GLOBAL_TENANT_RESOURCES, POOL_CLAIMS, POOLS, TENANT_RESOURCES, TENANTS};
use crate::index::is_terminating;
use client::resources::NAMESPACES;
use client::{Client, Result};
use futures_util::{StreamExt, TryStreamExt, stream};
use inspect::internal::ObjectKey;
use object::{Value, map};
use runtime::internal::typed::{self, Raw};
use runtime::status::{self, is_deleted};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The number of namespaces that one result describes.
const PAGE: usize = 25;

/// Returns a tenant, and one page of its namespaces from `offset`. `hint` is as for [`super::directory::directory`].
///
/// # Errors
///
/// The caller can see neither the Tenant nor one of its namespaces, or a request fails.
pub async fn overview(client: &Client, name: &str, hint: &str, offset: usize) -> Result<Value> {
    let (tenant, names): (_, BTreeSet<String>) = match client.api(&TENANTS).get("", name).await {
        Ok(tenant) => (Part::Visible(describe_tenant(&tenant)), Status::of(&tenant).namespaces.into_iter().collect()),
        Err(error) if error.is_forbidden() => {
            let names = Directory::read(client, hint).await?.tenants.remove(name);
            (Part::Hidden(error.to_string()), names.ok_or(error)?)
        }
        Err(error) => return Err(error),
    };
    let page: Vec<String> = names.iter().skip(offset).take(PAGE).cloned().collect();
    let reads = stream::iter(page).map(|name: String| read_namespace(client, name));
    let namespaces: Vec<Option<Value>> = reads.buffered(CONCURRENCY).try_collect().await?;
    let (pools, global) = (list(client, &POOLS, "").await?, list(client, &GLOBAL_TENANT_RESOURCES, "").await?);
    let pools = pools.map(|all| Vec::from_iter(all.iter().filter_map(|it| describe_pool(it, &names))));
    let selects =
        |it: &Value| typed::read(it).is_ok_and(|it: Stored| it.status.selected_tenants.iter().any(|it| it == name));
    let global = global.map(|all| Vec::from_iter(all.into_iter().filter(selects)));
    Ok(map! {
        "tenant" => tenant.to_value("details", Value::clone),
        "namespaceCount" => i64::try_from(names.len()).ok(),
        "pageSize" => i64::try_from(PAGE).ok(),
        "namespaces" => Vec::from_iter(namespaces.into_iter().flatten()),
        "pools" => pools.to_items(Value::clone),
        "replications" => global.to_items(describe_replication),
    }
    .into())
}

/// Describes a namespace, unless it has just been deleted.
async fn read_namespace(client: &Client, name: String) -> Result<Option<Value>> {
    let usage = match usage(client, &name).await {
        Err(error) if error.is_not_found() => return Ok(None),
        usage => usage?,
    };
    let state = match Part::of(client.api(&NAMESPACES).find("", &name).await)? {
        Part::Visible(None) => return Ok(None),
        Part::Visible(Some(it)) if is_terminating(&it) => "Terminating",
        Part::Visible(Some(it)) if it.label(CORDONED) == Some("true") => "Cordoned",
        Part::Visible(Some(_)) => "Active",
        Part::Hidden(_) => "Not visible",
    };
    let (claims, replications) =
        (list(client, &POOL_CLAIMS, &name).await?, list(client, &TENANT_RESOURCES, &name).await?);
    let described = map! {
        "object" => ObjectKey::new("v1", "Namespace", "", &name).to_value(),
        "state" => state,
        "usage" => usage.to_value(),
        "rules" => usage.rules.to_items(|rule| template::yaml::to_string(rule).into()),
        "claims" => claims.to_items(describe_claim),
        "replications" => replications.to_items(describe_replication),
    };
    Ok(Some(described.into()))
}

fn describe_tenant(tenant: &Value) -> Value {
    #[derive(Default, Deserialize)]
    struct Declared {
        spec: BTreeMap<String, Raw>,
    }
    let mut spec = typed::read::<Declared>(tenant).unwrap_or_default().spec;
    // The owners and the rules appear as they take effect. The data for templates is free-form.
    spec.retain(|field, value| !matches!(field.as_str(), "owners" | "rules" | "data") && value.0 != Value::Bool(false));
    let settings = if spec.is_empty() { String::new() } else { template::yaml::to_string(&typed::write(&spec)) };
    map! {
        "object" => ObjectKey::of(tenant).to_value(),
        "owners" => array(&Status::of(tenant).owners, |it| format!("{} {}", it.kind, it.name).into()),
        "settings" => settings,
        "progress" => progress(tenant),
    }
    .into()
}

/// Describes a pool if it serves one of the namespaces.
fn describe_pool(pool: &Value, namespaces: &BTreeSet<String>) -> Option<Value> {
    let status = PoolStatus::of(pool).ok().filter(|it| it.namespaces.iter().any(|name| namespaces.contains(name)))?;
    let resources = status.allocation.hard.iter().map(|(name, hard)| {
        let amount = Amount { used: status.allocation.used.get(name).copied(), hard: *hard };
        map! { "name" => name.as_str(), "amount" => amount.to_value() }
    });
    let resources: Vec<_> = resources.collect();
    Some(
        map! { "object" => ObjectKey::of(pool).to_value(), "resources" => resources, "progress" => progress(pool) }
            .into(),
    )
}

fn describe_claim(claim: &Value) -> Value {
    let spec = ClaimSpec::stored(claim);
    let amounts: Vec<String> = spec.amounts().iter().map(|(name, amount)| format!("{name}={amount}")).collect();
    map! {
        "object" => ObjectKey::of(claim).to_value(), "pool" => spec.pool, "amounts" => amounts,
        "progress" => progress(claim),
    }
    .into()
}

fn describe_replication(replication: &Value) -> Value {
    let size = typed::read::<Stored>(replication).unwrap_or_default().status.size;
    map! {
        "object" => ObjectKey::of(replication).to_value(), "size" => i64::try_from(size).ok(),
        "progress" => progress(replication),
    }
    .into()
}

/// Returns the cause of a replication's first failed object, as the end of a message.
fn first_failure(replication: &Value) -> Option<String> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct WithStatus<T> {
        status: T,
    }
    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    struct Inventory {
        processed_items: Vec<WithStatus<Condition>>,
    }
    let items = typed::read::<WithStatus<Inventory>>(replication).ok()?.status.processed_items;
    items.iter().find(|it| it.status.status == "False").map(|it| format!(": {}", it.status.message))
}

/// Returns whether an object is ready, waiting or not ready, and why, from the conditions that Capsule's kinds share.
pub(super) fn progress(object: &Value) -> Value {
    let condition = |kind: &str| typed::read::<Condition>(status::condition(object, kind)?).ok();
    let mut obstacles = ["Exhausted", "DeletionHeld", "Cordoned"].into_iter().filter_map(condition);
    let obstacle = obstacles.find(|it| it.status == "True");
    let (state, message) = match (condition("Ready"), obstacle) {
        (Some(ready), _) if ready.status == "False" => {
            ("notReady", ready.message + &first_failure(object).unwrap_or_default())
        }
        (_, Some(obstacle)) if obstacle.kind == "Cordoned" => ("waiting", "it is cordoned".to_owned()),
        (_, Some(obstacle)) => ("waiting", format!("{}: {}", obstacle.reason, obstacle.message)),
        _ if is_deleted(object) => ("waiting", "it is being deleted".to_owned()),
        (Some(ready), _) if ready.status == "True" && status::is_observed(object) => {
            ("ready", condition("Bound").map(|it| it.message).unwrap_or_default())
        }
        _ => ("waiting", "the manager has not processed the latest spec yet".to_owned()),
    };
    map! { "state" => state, "message" => message }.into()
}
