//! The limits of a namespace and of its tenant, read with the permissions of an owner.

use super::part::Part;
use super::quota::Quota;
use crate::api::{CUSTOM_QUOTAS, RULE_STATUSES, TENANTS, discovery};
use crate::index::TENANT_LABEL;
use crate::tenant::rule_status;
use client::resources::{NAMESPACES, RESOURCE_QUOTAS};
use client::{Client, ListParams, Result};
use kinds::read::Read;
use object::{Value, map};

/// The tenant, rules and quotas of one namespace.
#[derive(Clone, Debug)]
pub struct Usage {
    /// The namespace.
    pub namespace: String,
    /// The name of its tenant, if it has one.
    pub tenant: Part<Option<String>>,
    /// The names of all namespaces of that tenant.
    pub namespaces: Part<Vec<String>>,
    /// The rules that apply to the namespace, each with `enforce` and optionally `audience`.
    pub rules: Part<Vec<Value>>,
    /// Its ResourceQuotas.
    pub quotas: Part<Vec<Quota>>,
    /// Its CustomQuotas.
    pub custom_quotas: Part<Vec<Quota>>,
}

/// Reads the tenant, rules and quotas of a namespace, as far as the caller may.
///
/// # Errors
///
/// The namespace does not exist, or a request fails for another reason than a lack of permission.
pub async fn usage(client: &Client, namespace: &str) -> Result<Usage> {
    let tenant = Part::of(client.api(&NAMESPACES).get("", namespace).await)?
        .map(|namespace| namespace.label(TENANT_LABEL).filter(|name| !name.is_empty()).map(str::to_owned));
    let (namespaces, rules) = match &tenant {
        Part::Visible(Some(tenant)) => (namespaces(client, tenant).await?, rules(client, namespace).await?),
        Part::Visible(None) => (Part::Visible(Vec::new()), Part::Visible(Vec::new())),
        Part::Hidden(reason) => (Part::Hidden(reason.clone()), rules(client, namespace).await?),
    };
    let quotas = Part::of(discovery::list(client, &RESOURCE_QUOTAS, namespace, ListParams::default()).await)?;
    Ok(Usage {
        namespace: namespace.to_owned(),
        tenant,
        namespaces,
        rules,
        quotas: quotas.map(|all| all.iter().map(Quota::of_resource_quota).collect()),
        custom_quotas: custom_quotas(client, namespace).await?,
    })
}

/// Reads the namespaces from the Tenant, or else from a list, which capsule-proxy allows.
async fn namespaces(client: &Client, tenant: &str) -> Result<Part<Vec<String>>> {
    let reason = match client.api(&TENANTS).get("", tenant).await {
        Ok(tenant) => {
            let names = tenant.sub("status").strings("namespaces");
            return Ok(Part::Visible(names.into_iter().map(str::to_owned).collect()));
        }
        Err(error) if error.is_forbidden() || error.is_not_found() => error.to_string(),
        Err(error) => return Err(error),
    };
    let params = ListParams { label_selector: format!("{TENANT_LABEL}={tenant}"), ..ListParams::default() };
    Ok(match Part::of(discovery::list(client, &NAMESPACES, "", params).await)? {
        Part::Visible(all) => Part::Visible(all.iter().map(|namespace| namespace.name().to_owned()).collect()),
        Part::Hidden(_) => Part::Hidden(reason),
    })
}

async fn rules(client: &Client, namespace: &str) -> Result<Part<Vec<Value>>> {
    match client.api(&RULE_STATUSES).get(namespace, rule_status::NAME).await {
        Err(error) if error.is_not_found() => {
            Ok(Part::Hidden("the manager has not published the rules of this namespace".to_owned()))
        }
        found => Part::of(found.map(|rule_status| rule_status.list("spec").to_vec())),
    }
}

async fn custom_quotas(client: &Client, namespace: &str) -> Result<Part<Vec<Quota>>> {
    // Authorization precedes routing, so a list would be forbidden even if the kind does not exist.
    if client.resource_of(&CUSTOM_QUOTAS.api_version(), &CUSTOM_QUOTAS.kind).await?.is_none() {
        return Ok(Part::Visible(Vec::new()));
    }
    let listed = discovery::list(client, &CUSTOM_QUOTAS, namespace, ListParams::default()).await;
    Part::of(listed.map(|all| all.iter().map(Quota::of_custom_quota).collect()))
}

impl Usage {
    /// Returns the usage as JSON.
    pub fn to_value(&self) -> Value {
        map! {
            "namespace" => self.namespace.as_str(),
            "tenant" => self.tenant.to_value("name", |name| name.clone().into()),
            "namespaces" => self.namespaces.to_items(|name| name.as_str().into()),
            "rules" => self.rules.to_items(Value::clone),
            "quotas" => self.quotas.to_items(Quota::to_value),
            "customQuotas" => self.custom_quotas.to_items(Quota::to_value),
        }
        .into()
    }
}
