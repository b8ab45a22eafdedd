//! The built-in groups, one file each.

use crate::resource::Resource;

pub(crate) mod admissionregistration;
mod apiextensions;
mod apiregistration;
pub(crate) mod apps;
pub(crate) mod authentication;
mod authorization;
mod autoscaling;
mod batch;
pub(crate) mod certificates;
pub(crate) mod certificates_bundles;
mod coordination;
pub(crate) mod core;
mod discovery;
mod events;
pub(crate) mod flowcontrol;
mod networking;
mod node;
mod policy;
mod rbac;
pub(crate) mod resource;
pub(crate) mod scheduling;
pub(crate) mod scheduling_groups;
mod storage;
mod storagemigration;

/// The groups in the order in which discovery lists them.
pub(crate) const GROUPS: [&[Resource]; 20] = [
    core::RESOURCES,
    apiregistration::RESOURCES,
    apps::RESOURCES,
    events::RESOURCES,
    authentication::RESOURCES,
    authorization::RESOURCES,
    autoscaling::RESOURCES,
    batch::RESOURCES,
    certificates::RESOURCES,
    networking::RESOURCES,
    policy::RESOURCES,
    rbac::RESOURCES,
    storage::RESOURCES,
    admissionregistration::RESOURCES,
    apiextensions::RESOURCES,
    scheduling::RESOURCES,
    coordination::RESOURCES,
    node::RESOURCES,
    discovery::RESOURCES,
    flowcontrol::RESOURCES,
];

/// The resources that not every Kubernetes version has. A version serves those whose types it defines.
pub(crate) const ADDED: &[Resource] = &[
    admissionregistration::MUTATING_POLICIES,
    admissionregistration::MUTATING_BINDINGS,
    certificates_bundles::CLUSTER_TRUST_BUNDLES,
    certificates_bundles::POD_CERTIFICATE_REQUESTS,
    resource::DEVICE_CLASSES,
    resource::DEVICE_TAINT_RULES,
    resource::RESOURCE_CLAIMS,
    resource::RESOURCE_CLAIM_TEMPLATES,
    resource::RESOURCE_SLICES,
    storage::attributes::VOLUME_ATTRIBUTES_CLASSES,
    storagemigration::STORAGE_VERSION_MIGRATIONS,
];
