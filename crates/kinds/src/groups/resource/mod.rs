//! The resources of the group `resource.k8s.io`, for Dynamic Resource Allocation.

mod beta;
mod capacity;
mod claim;
mod common;
mod slice;
mod status;

pub(crate) use beta::prerelease;

use crate::check::{self, Errors};
use crate::read::{Read, list_mut, object_mut};
use crate::resource::{Column, Generation, MetadataChecks, Resource, SelectableField, Strategy, Subresource, Version};
use crate::{conditions, table};
use object::field::Path;
use object::{Value, names};

const GROUP: &str = "resource.k8s.io";
const COUNTS_SPEC: Generation = Generation::Counts(&[&["spec"]]);
const STRATEGY: Strategy = Strategy { returns_deleted: true, ..Strategy::PLAIN };
const WITH_STATUS: Strategy = Strategy { reset: &[&["status"]], reset_status: &[&["spec"], &["metadata"]], ..STRATEGY };

pub(crate) const DEVICE_CLASSES: Resource = Resource {
    namespaced: false,
    strategy: Strategy {
        generation: COUNTS_SPEC,
        metadata: MetadataChecks::REPEATED,
        compiled: Some(claim::validate_class),
        ..STRATEGY
    },
    ..Resource::new(
        GROUP,
        "DeviceClass",
        "deviceclasses",
        &[Version::stored("v1", "io.k8s.api.resource.v1.DeviceClass")],
    )
};

pub(crate) const DEVICE_TAINT_RULES: Resource = Resource {
    namespaced: false,
    subresources: &[Subresource::status("DeviceTaintRule")],
    columns: &[
        Column::NAME,
        Column::new("Key", "string"),
        Column::new("Value", "string"),
        Column::new("Effect", "string"),
        Column::new("TimeAdded", "string"),
        Column::AGE,
    ],
    cells: |object, now| {
        let taint = object.sub("spec").sub("taint");
        let [key, value, effect] = ["key", "value", "effect"].map(|key| taint.text(key).into());
        let added = table::since(taint.get("timeAdded"), now).into();
        vec![object.name().into(), key, value, effect, added, table::age(object, now)]
    },
    strategy: Strategy {
        generation: COUNTS_SPEC,
        prepare_create: |object, context| {
            object_mut(object, &["spec", "taint"]).into_iter().for_each(|taint| common::stamp(taint, context));
        },
        prepare_update: |object, old, context| {
            let Some(taint) = object_mut(object, &["spec", "taint"]) else { return };
            let before = old.sub("spec").sub("taint");
            // A new effect restarts the time that tolerations count from.
            if taint.sub("effect") != before.sub("effect") && taint.sub("timeAdded") == before.sub("timeAdded") {
                taint.remove_at(&["timeAdded"]);
            }
            common::stamp(taint, context);
        },
        validate: validate_taint_rule,
        validate_update: |new, _| validate_taint_rule(new),
        validate_status: |new, _| {
            let (mut out, path) = (Errors::new(), Path::ROOT.child("status.conditions"));
            let list = new.sub("status").list("conditions");
            conditions::validate(list, &path, &mut out);
            check::at_most(list.len(), 8, &path, &mut out);
            out
        },
        ..WITH_STATUS
    },
    ..Resource::new(
        GROUP,
        "DeviceTaintRule",
        "devicetaintrules",
        &[Version::stored("v1", "io.k8s.api.resource.v1.DeviceTaintRule")],
    )
};

pub(crate) const RESOURCE_CLAIMS: Resource = Resource {
    subresources: &[Subresource::status("ResourceClaim")],
    columns: &[Column::NAME, Column::new("State", "string"), Column::AGE],
    cells: |object, now| vec![object.name().into(), status::state(object).into(), table::age(object, now)],
    strategy: Strategy {
        metadata: MetadataChecks::REPEATED,
        compiled: Some(claim::validate_claim),
        prepare_status: |object, old, _| status::drop_deallocated(object, old),
        validate_status: status::validate,
        ..WITH_STATUS
    },
    ..Resource::new(
        GROUP,
        "ResourceClaim",
        "resourceclaims",
        &[Version::stored("v1", "io.k8s.api.resource.v1.ResourceClaim").with_default(|object| {
            object_mut(object, &["spec"]).into_iter().for_each(claim::default_spec);
            if let Some(devices) = object_mut(object, &["status", "allocation", "devices"]) {
                list_mut(devices, "results").iter_mut().for_each(claim::default_tolerations);
            }
        })],
    )
};

pub(crate) const RESOURCE_CLAIM_TEMPLATES: Resource = Resource {
    strategy: Strategy { metadata: MetadataChecks::REPEATED, compiled: Some(claim::validate_template), ..STRATEGY },
    ..Resource::new(
        GROUP,
        "ResourceClaimTemplate",
        "resourceclaimtemplates",
        &[Version::stored("v1", "io.k8s.api.resource.v1.ResourceClaimTemplate")
            .with_default(|object| object_mut(object, &["spec", "spec"]).into_iter().for_each(claim::default_spec))],
    )
};

pub(crate) const RESOURCE_SLICES: Resource = Resource {
    namespaced: false,
    columns: &[
        Column::NAME,
        Column::new("Node", "string"),
        Column::new("Driver", "string"),
        Column::new("Pool", "string"),
        Column::AGE,
    ],
    cells: |object, now| {
        let spec = object.sub("spec");
        let texts = [object.name(), spec.text("nodeName"), spec.text("driver"), spec.sub("pool").text("name")];
        texts.into_iter().map(Value::from).chain([table::age(object, now)]).collect()
    },
    selectable: &[
        SelectableField { name: "spec.nodeName", value: |object| object.sub("spec").text("nodeName").to_owned() },
        SelectableField { name: "spec.driver", value: |object| object.sub("spec").text("driver").to_owned() },
        SelectableField {
            name: "spec.pool.name",
            value: |object| object.sub("spec").sub("pool").text("name").to_owned(),
        },
    ],
    strategy: Strategy {
        generation: COUNTS_SPEC,
        prepare_create: slice::stamp_taints,
        prepare_update: |object, _, context| slice::stamp_taints(object, context),
        validate: |object| slice::validate(object, None),
        validate_update: |new, old| slice::validate(new, Some(old)),
        warnings: slice::warnings,
        ..STRATEGY
    },
    ..Resource::new(
        GROUP,
        "ResourceSlice",
        "resourceslices",
        &[Version::stored("v1", "io.k8s.api.resource.v1.ResourceSlice")],
    )
};

fn validate_taint_rule(object: &Value) -> Errors {
    let mut out = Errors::new();
    let (selector, path) = (object.sub("spec").sub("deviceSelector"), Path::ROOT.child("spec.deviceSelector"));
    if selector.has("driver") {
        crate::pod::csi_driver_name(selector.text("driver"), &path.child("driver"), &mut out);
    }
    if selector.has("pool") {
        common::pool_name(selector.text("pool"), &path.child("pool"), &mut out);
    }
    if selector.has("device") {
        check::name(names::dns1123_label, selector.text("device"), &path.child("device"), &mut out);
    }
    common::taint(object.sub("spec").sub("taint"), &Path::ROOT.child("spec.taint"), &mut out);
    out
}
