//! The logic that Pods and Pod templates share: defaults, validation and resources.

mod affinity;
mod annotations;
mod containers;
mod defaults;
mod disabled;
mod downward;
mod gated;
mod image;
pub(crate) mod level;
mod mounts;
mod qos;
pub(crate) mod resources;
pub(crate) mod restart;
mod security;
mod spec;
pub(crate) mod status;
pub(crate) mod totals;
mod volumes;
mod warnings;
mod windows;

pub(crate) use affinity::{merges_spread_keys, node_selector, tolerations};
pub(crate) use annotations::{APP_ARMOR, SECCOMP_POD, app_armor_profile, profiles, updates as annotation_updates};
pub(crate) use containers::images_of;
pub(crate) use defaults::{
    default_claim_spec, default_legacy_sources, default_pod, default_template, sync_service_account,
};
pub(crate) use disabled::drop_disabled;
pub(crate) use gated::{claim_statuses, restricted_values};
pub(crate) use qos::qos_class;
pub(crate) use security::container_user;
pub(crate) use spec::{validate_pod, validate_template, validate_template_metadata};
pub(crate) use volumes::{TOO_LONG, csi_driver_name, one_source, shown as shown_source, tolerate_stored_images};
pub(crate) use warnings::{
    changed_template_warnings, fraction, name_warning, old_label, old_sources, pod_status_warnings, pod_warnings,
    pod_warnings_before, selector_terms, template_warnings, template_warnings_at, warnings_of, workload_warnings,
};
