//! Lists the objects that are trusted with the manager's permissions in namespaces that are or were a tenant's.

use crate::api::TRUST_RECORDS;
use crate::api::labels::HAS_TENANT;
use crate::index::TENANT_LABEL;
use crate::trust::content::{UNTRUSTED_KEYS, contents, holds_values, is_revision};
use crate::trust::family::{self, Family};
use crate::trust::marks::has_had_tenant;
use crate::trust::record::{self, Basis, Entry, UPGRADE_PREFIX};
use client::resources::NAMESPACES;
use client::{Client, Error, Resource};
use object::{Value, map};
use runtime::internal::confinement::{BY_NAMESPACE, CONFINED_BECAUSE, UNRECORDED, is_confined};
use std::collections::{BTreeSet, HashMap};

/// One input of the manager.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrustedInput {
    /// Its namespace.
    pub namespace: String,
    /// The tenant of the namespace, unless it has left.
    pub tenant: Option<String>,
    /// Its kind.
    pub kind: String,
    /// Its name.
    pub name: String,
    /// The key of a ConfigMap or Secret that is read as Helm values.
    pub key: Option<String>,
    /// The value of the annotation that confirms this version: its generation or resource version.
    pub version: String,
    /// Why it is trusted, as a machine-readable word. It is absent if it is not trusted.
    pub basis: Option<&'static str>,
    /// Why it is trusted or not, in human-readable form.
    pub reason: String,
}

impl TrustedInput {
    /// Returns the machine-readable form.
    pub fn to_value(&self) -> Value {
        map! {
            "namespace" => self.namespace.as_str(), "tenant" => self.tenant.as_deref(), "kind" => self.kind.as_str(),
            "name" => self.name.as_str(), "key" => self.key.as_deref(), "version" => self.version.as_str(),
            "trusted" => self.basis.is_some(), "basis" => self.basis, "reason" => self.reason.as_str(),
        }
        .into()
    }
}

/// The result of [`trusted_inputs`].
#[derive(Clone, Debug)]
pub struct TrustedInputs {
    /// The inputs, in order.
    pub inputs: Vec<TrustedInput>,
    /// The API groups that are omitted, because no manager has recorded trust in them.
    pub omitted: Vec<&'static str>,
}

/// Lists the inputs in one namespace, or in all if it is empty. Revisions and permits are omitted.
///
/// # Errors
///
/// A request fails, or the manager has not recorded any trust yet.
pub async fn trusted_inputs(client: &Client, applications: Family, namespace: &str) -> Result<TrustedInputs, Error> {
    if !namespace.is_empty() {
        client.api(&NAMESPACES).get("", namespace).await?;
    }
    let mut guarded = family::list(client, &NAMESPACES, "", |_| true).await?;
    // Only a manager with `--semantics 0.5` leaves this annotation, and it ignores all records.
    let namespace_decides = guarded.iter().any(|it| it.annotation(HAS_TENANT).is_some());
    let records = family::list(client, &TRUST_RECORDS, "", |_| !namespace_decides).await?;
    let records: HashMap<&str, &Value> = records.iter().map(|record| (record.name(), record)).collect();
    let is_recorded = |family: &Family| {
        namespace_decides || records.contains_key(format!("{UPGRADE_PREFIX}{}", family.group).as_str())
    };
    let (families, omitted): (Vec<_>, Vec<_>) = [applications, Family::tenancy()].into_iter().partition(is_recorded);
    if families.is_empty() {
        return Err(Error::Content(
            "no manager has recorded trust in this cluster yet; it needs release 0.4.0 or later, and with --semantics 0.5 nothing in a tenant is trusted".to_owned(),
        ));
    }
    let is_guarded = |it: &Value| {
        let record = records.get(record::name_of_namespace(it.name()).as_str());
        has_had_tenant(it) || record.is_some_and(|record| record::is_about(record, it))
    };
    guarded.retain(|it| ["", it.name()].contains(&namespace) && is_guarded(it));
    let tenants: HashMap<&str, Option<&str>> = guarded.iter().map(|it| (it.name(), it.label(TENANT_LABEL))).collect();
    let describe = |resource: &Resource, object: &Value, key: Option<&str>| {
        let entries = Entry::all(records.get(object.meta_str("uid")).copied());
        let content = contents(resource, object).into_iter().find(|it| it.key == key.unwrap_or_default());
        let entry = content.and_then(|content| record::find(&entries, &content));
        TrustedInput {
            namespace: object.namespace().to_owned(),
            tenant: tenants.get(object.namespace()).copied().flatten().map(str::to_owned),
            kind: resource.kind.to_string(),
            name: object.name().to_owned(),
            key: key.map(str::to_owned),
            version: match key {
                Some(_) => object.meta_str("resourceVersion").to_owned(),
                None => runtime::status::generation(object).to_string(),
            },
            basis: entry.map(|entry| entry.basis.name()),
            reason: if namespace_decides { BY_NAMESPACE.to_owned() } else { reason(resource, object, entry) },
        }
    };
    let mut all = Vec::new();
    for family in &families {
        for resource in &family.recorded().filter(|it| !is_revision(it) && !holds_values(it)).collect::<Vec<_>>() {
            let objects = family::list(client, resource, namespace, |it| tenants.contains_key(it.namespace())).await?;
            all.extend(objects.iter().map(|object| describe(resource, object, None)));
        }
        let sources = family.values(client).await?.into_iter().filter(|it| tenants.contains_key(it.namespace.as_str()));
        let sources: BTreeSet<_> = sources.map(|it| (it.namespace, it.resource, it.name, it.key)).collect();
        for (namespace, resource, name, key) in sources {
            let object = client.api(&resource).find(&namespace, &name).await?;
            let object = object.filter(|object| object.at(&["data", &key]).is_some());
            all.extend(object.map(|object| describe(&resource, &object, Some(&key))));
        }
    }
    all.sort_by(|a, b| (&a.namespace, &a.kind, &a.name).cmp(&(&b.namespace, &b.kind, &b.name)));
    Ok(TrustedInputs { inputs: all, omitted: omitted.iter().map(|family| family.group).collect() })
}

fn reason(resource: &Resource, object: &Value, entry: Option<&Entry>) -> String {
    match entry {
        Some(Entry { basis: Basis::Written, user, .. }) => format!("written by {user}"),
        Some(Entry { basis: Basis::Reviewed, user, .. }) => format!("reviewed by {user}"),
        Some(Entry { basis: Basis::Upgrade, .. }) => "it existed at the upgrade; its author is unknown".to_owned(),
        Some(Entry { basis: Basis::Joined, .. }) => "it existed when the namespace joined the tenant".to_owned(),
        None if is_confined(object) && !holds_values(resource) => object
            .annotation(CONFINED_BECAUSE)
            .unwrap_or("a member wrote it, or it was labelled as confined")
            .to_owned(),
        None if object.annotation(UNTRUSTED_KEYS).is_some() => {
            "it is a copy of values that are not trusted; review their source".to_owned()
        }
        None if holds_values(resource) => {
            "a member may have written this value, or one that it was edited from".to_owned()
        }
        None => UNRECORDED.to_owned(),
    }
}
