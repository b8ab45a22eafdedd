//! The usage and the limits that a quota object reports.

use super::array;
use crate::api::amounts::number;
use crate::api::custom_quota::{Declaration, Total};
use crate::api::labels::GLOBAL_QUOTA;
use crate::api::quota::ResourceQuota;
use crate::quota::projection::total_annotation;
use client::resources::RESOURCE_QUOTAS;
use inspect::internal::ObjectKey;
use kinds::quantity::Quantity;
use object::{Value, map};

/// A ResourceQuota or CustomQuota.
#[derive(Clone, Debug)]
pub struct Quota {
    object: ObjectKey,
    /// The name by which a rejection refers to the quota.
    pub name: String,
    /// Whether other namespaces draw on it.
    pub is_shared: bool,
    /// The limited resources.
    pub resources: Vec<ResourceUsage>,
}

/// One limited resource.
#[derive(Clone, Debug)]
pub struct ResourceUsage {
    /// The name of the resource.
    pub name: String,
    /// The usage in the namespace. The limit of a shared quota is that usage plus the amount that is still available.
    pub namespace: Amount,
    /// The total of a quota that only one tenant's namespaces share.
    pub tenant: Option<Amount>,
}

/// A usage and its limit.
#[derive(Clone, Copy, Debug)]
pub struct Amount {
    /// The usage; `None` until a controller has counted it.
    pub used: Option<Quantity>,
    /// The limit.
    pub hard: Quantity,
}

impl Quota {
    pub(super) fn of_resource_quota(quota: &Value) -> Self {
        let ResourceQuota { spec, status } = ResourceQuota::stored(quota);
        let resources = spec.limits().into_iter().map(|(name, hard)| {
            let total = |part| Quantity::parse(quota.annotation(&total_annotation(part, &name))?).ok();
            let tenant = total("hard").map(|hard| Amount { used: total("used"), hard });
            ResourceUsage { namespace: Amount { used: status.used.get(&name).copied(), hard }, tenant, name }
        });
        let (resources, global) = (resources.collect::<Vec<_>>(), quota.label(GLOBAL_QUOTA));
        Quota {
            // The items of a list of a built-in kind have no kind.
            object: ObjectKey::new("v1", &RESOURCE_QUOTAS.kind, quota.namespace(), quota.name()),
            name: global.unwrap_or(quota.name()).to_owned(),
            is_shared: global.is_some() || resources.iter().any(|resource| resource.tenant.is_some()),
            resources,
        }
    }

    /// A CustomQuota has one limit, which is named after the quota.
    pub(super) fn of_custom_quota(quota: &Value) -> Self {
        let (name, used) = (quota.name().to_owned(), Total::of(quota).used);
        let limit = Declaration::of(quota).unwrap_or_default().limit;
        let resource =
            limit.map(|hard| ResourceUsage { name: name.clone(), namespace: Amount { used, hard }, tenant: None });
        Quota { object: ObjectKey::of(quota), name, is_shared: false, resources: resource.into_iter().collect() }
    }

    pub(super) fn to_value(&self) -> Value {
        let resources = array(&self.resources, |resource| {
            let (namespace, tenant) = (resource.namespace.to_value(), resource.tenant.map(Amount::to_value));
            map! { "name" => resource.name.as_str(), "namespace" => namespace, "tenant" => tenant }.into()
        });
        map! {
            "object" => self.object.to_value(), "name" => self.name.as_str(), "shared" => self.is_shared,
            "resources" => resources,
        }
        .into()
    }
}

impl Amount {
    pub(super) fn to_value(self) -> Value {
        let number = |amount: Quantity| match amount.is_integer() {
            true => Value::Int(amount.value()),
            false => Value::Float(number(amount)),
        };
        map! {
            "used" => self.used.map(|used| used.to_string()), "usedNumber" => self.used.map(number),
            "hard" => self.hard.to_string(), "hardNumber" => number(self.hard),
        }
        .into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kinds::read::Read;

    fn read(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn amounts_are_reported_as_text_and_as_numbers() {
        let quota = read(
            "{metadata: {name: q, annotations: {quota.capsule.clastix.io/hard-count_pods: '9'}},
              spec: {hard: {count/pods: '2', cpu: 1500m}}, status: {used: {cpu: 250m}}}",
        );
        let expected = read(
            "[{name: count/pods, namespace: {used: null, usedNumber: null, hard: '2', hardNumber: 2},
               tenant: {used: null, usedNumber: null, hard: '9', hardNumber: 9}},
              {name: cpu, namespace: {used: 250m, usedNumber: 0.25, hard: 1500m, hardNumber: 1.5}, tenant: null}]",
        );
        assert_eq!(Quota::of_resource_quota(&quota).to_value().sub("resources"), &expected);

        let custom = read("{metadata: {name: disk}, spec: {limit: 1Ki}, status: {usage: {used: 3}}}");
        let expected =
            read("[{name: disk, namespace: {used: '3', usedNumber: 3, hard: 1Ki, hardNumber: 1024}, tenant: null}]");
        assert_eq!(Quota::of_custom_quota(&custom).to_value().sub("resources"), &expected);
    }
}
