//! The tenants and namespaces that the caller can see.

use super::part::Part;
use crate::admission::inquiry;
use crate::api::tenant::Status;
use crate::api::{TENANTS, discovery};
use crate::index::TENANT_LABEL;
use client::resources::NAMESPACES;
use client::{Client, ListParams, Resource, Result, WriteParams};
use futures_util::{StreamExt, TryStreamExt, stream};
use object::{Value, map};
use std::collections::{BTreeMap, BTreeSet};

/// The most concurrent requests of one operation.
pub(super) const CONCURRENCY: usize = 8;

/// The names of the namespaces of each visible tenant.
#[derive(Default)]
pub(super) struct Directory {
    pub tenants: BTreeMap<String, BTreeSet<String>>,
    /// Whether the caller can list Tenants or namespaces.
    is_listed: bool,
    /// The tenants that the caller owns.
    owned: BTreeSet<String>,
    /// The state of each Tenant that the caller can list.
    states: BTreeMap<String, Value>,
}

/// Returns the visible tenants with their namespaces. `hint` is a namespace that the caller may be able to read.
///
/// # Errors
///
/// A request fails for another reason than a lack of permission.
pub async fn directory(client: &Client, hint: &str) -> Result<Value> {
    let Directory { tenants, is_listed, owned, mut states } = Directory::read(client, hint).await?;
    let rows = tenants.into_iter().map(|(name, namespaces)| {
        let (is_owned, state, namespaces) = (owned.contains(&name), states.remove(&name), Vec::from_iter(namespaces));
        map! { "name" => name, "owned" => is_owned, "progress" => state, "namespaces" => namespaces }
    });
    Ok(map! { "listed" => is_listed, "tenants" => rows.collect::<Vec<_>>() }.into())
}

impl Directory {
    pub async fn read(client: &Client, hint: &str) -> Result<Self> {
        let mut directory = Directory::default();
        let mut names = BTreeSet::from([hint.to_owned()]);
        for (tenant, namespaces) in owned(client).await? {
            directory.tenants.entry(tenant.clone()).or_default();
            directory.owned.insert(tenant);
            names.extend(namespaces);
        }
        if let Part::Visible(all) = list(client, &TENANTS, "").await? {
            let entry =
                |tenant: &Value| (tenant.name().to_owned(), Status::of(tenant).namespaces.into_iter().collect());
            directory.states = all.iter().map(|it| (it.name().to_owned(), super::overview::progress(it))).collect();
            return Ok(Directory { tenants: all.iter().map(entry).collect(), is_listed: true, ..directory });
        }
        let params = ListParams { label_selector: TENANT_LABEL.to_owned(), ..ListParams::default() };
        let listed = Part::of(discovery::list(client, &NAMESPACES, "", params).await)?;
        directory.is_listed = listed.visible().is_some();
        let namespaces = match listed {
            Part::Visible(all) => all,
            Part::Hidden(_) => readable(client, names).await?,
        };
        for namespace in &namespaces {
            if let Some(tenant) = namespace.label(TENANT_LABEL).filter(|name| !name.is_empty()) {
                directory.tenants.entry(tenant.to_owned()).or_default().insert(namespace.name().to_owned());
            }
        }
        Ok(directory)
    }
}

/// Lists a resource. One that the cluster does not serve has no objects.
pub(super) async fn list(client: &Client, resource: &Resource, namespace: &str) -> Result<Part<Vec<Value>>> {
    match discovery::list(client, resource, namespace, ListParams::default()).await {
        Err(error) if error.is_unserved() => Ok(Part::Visible(Vec::new())),
        listed => Part::of(listed),
    }
}

/// Returns those of the named namespaces that exist and that the caller can read.
async fn readable(client: &Client, mut names: BTreeSet<String>) -> Result<Vec<Value>> {
    names.remove("");
    let read = |name: String| async move { Part::of(client.api(&NAMESPACES).find("", &name).await) };
    let all: Vec<Part<Option<Value>>> = stream::iter(names).map(read).buffered(CONCURRENCY).try_collect().await?;
    Ok(all.iter().filter_map(|it| it.visible()?.clone()).collect())
}

/// Returns the caller's tenants with their namespaces. Admission names them when it rejects a dry run.
async fn owned(client: &Client) -> Result<Vec<(String, Vec<String>)>> {
    let params = WriteParams { dry_run: true, ..WriteParams::default() };
    let details = match client.api(&NAMESPACES).create_with("", &inquiry::namespace(), &params).await {
        Ok(_) => None,
        Err(client::Error::Status(status)) => status.details,
        Err(error) => return Err(error),
    };
    let causes = details.unwrap_or_default().causes.into_iter().filter(|cause| cause.reason == inquiry::CAUSE);
    Ok(causes.map(|cause| (cause.field, cause.message.split(',').map(str::to_owned).collect())).collect())
}
