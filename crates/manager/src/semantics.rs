//! Finds the objects whose permissions change when the namespace decides, as it does with `--semantics 0.5`.

use application::api::kinds::APPLICATIONS;
use application::api::names::SERVICE_ACCOUNT;
use application::internal::confinement::{ValuesReference, declared_values};
use client::resources::NAMESPACES;
use client::{Client, Error, ListParams, Resource};
use object::Value;
use runtime::internal::confinement::is_confined;
use runtime::internal::for_each_served;
use std::collections::HashMap;
use tenancy::api::{CONFIGURATIONS, GLOBAL_TENANT_RESOURCES, PERMIT_TEMPLATES, TENANT_RESOURCES};
use tenancy::index::TENANT_LABEL;
use tenancy::internal::has_had_tenant;
use tenancy::resources::identity::Defaults;

/// The number of objects in one list request.
const PAGE: u32 = 200;

/// The namespaces that are or were a tenant's, each with its current tenant.
type Guarded = HashMap<String, Option<String>>;

/// Returns each affected object of a namespace, or of all if it is empty, with a message for each change.
///
/// # Errors
///
/// A request fails.
#[doc(hidden)]
pub async fn permission_changes(client: &Client, namespace: &str) -> Result<Vec<(Value, Vec<String>)>, Error> {
    let entry = |it: Value| (it.name().to_owned(), it.label(TENANT_LABEL).map(str::to_owned));
    let guarded: Guarded = list(client, &NAMESPACES, "").await?.into_iter().filter(has_had_tenant).map(entry).collect();
    let configurations = list(client, &CONFIGURATIONS, "").await?;
    let has_default = Defaults::read(configurations.iter().find(|it| it.name() == "default")).local.is_some();
    let mut changes = Vec::new();
    for application in list(client, &APPLICATIONS, namespace).await? {
        let messages = of_application(&application, &guarded);
        changes.push((application, messages));
    }
    for (resource, field) in [(&TENANT_RESOURCES, "serviceAccount"), (&PERMIT_TEMPLATES, "impersonation")] {
        for object in list(client, resource, namespace).await? {
            let has_account = has_default || object.str_at(&["spec", field, "name"]).is_some_and(|it| !it.is_empty());
            let tenant = guarded.get(object.namespace()).filter(|_| !has_account && !is_confined(&object));
            let messages = Vec::from_iter(tenant.map(|tenant| loss(tenant.as_deref())));
            changes.push((object, messages));
        }
    }
    if namespace.is_empty() {
        for replication in list(client, &GLOBAL_TENANT_RESOURCES, "").await? {
            let messages = of_sources(&replication);
            changes.push((replication, messages));
        }
    }
    changes.retain(|(_, messages)| !messages.is_empty());
    Ok(changes)
}

fn of_application(application: &Value, guarded: &Guarded) -> Vec<String> {
    let account = application.annotation(SERVICE_ACCOUNT).filter(|name| !name.is_empty());
    match (guarded.get(application.namespace()), account) {
        (Some(Some(_)), Some(account)) if is_confined(application) => {
            vec![format!("it would act as the ServiceAccount {account} instead of its tenant")]
        }
        (Some(_), _) if is_confined(application) => Vec::new(),
        (Some(Some(_)), Some(account)) => {
            vec![format!(
                "it would be confined: it would act as the ServiceAccount {account}, and only in this cluster"
            )]
        }
        (Some(tenant), _) => vec![loss(tenant.as_deref())],
        (None, _) => {
            let sources = declared_values(application).into_iter().filter(|it| guarded.contains_key(&it.namespace));
            let describe = |ValuesReference { resource, namespace, name, .. }| {
                format!(
                    "it would fail, because it reads Helm values from a tenant's {} {namespace}/{name}",
                    resource.kind
                )
            };
            sources.map(describe).collect()
        }
    }
}

/// Describes the items of a GlobalTenantResource that copy from any namespace.
fn of_sources(replication: &Value) -> Vec<String> {
    let mut messages = Vec::new();
    for (position, block) in items(replication.at(&["spec", "resources"])).iter().enumerate() {
        if items(block.get("namespacedItems")).iter().any(|it| it.str_at(&["namespace"]).is_none_or(str::is_empty)) {
            messages.push(format!(
                "resources[{position}] names no source namespace, and would no longer copy from one tenant to another"
            ));
        }
    }
    messages
}

fn loss(tenant: Option<&str>) -> String {
    match tenant {
        Some(tenant) => format!("it would lose the manager's permissions, and act as the tenant {tenant}"),
        None => "it would lose all permissions, because its namespace has left its tenant".to_owned(),
    }
}

fn items(list: Option<&Value>) -> &[Value] {
    list.and_then(Value::as_array).unwrap_or_default()
}

async fn list(client: &Client, resource: &Resource, namespace: &str) -> Result<Vec<Value>, Error> {
    let (mut all, params) = (Vec::new(), ListParams { limit: PAGE, ..ListParams::default() });
    for_each_served(&client.api(resource), namespace, params, |object| all.push(object)).await?;
    Ok(all)
}
