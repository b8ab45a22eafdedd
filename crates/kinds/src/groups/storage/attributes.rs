//! VolumeAttributesClasses.

use super::class;
use crate::check::Errors;
use crate::read::Read;
use crate::resource::{Column, MetadataChecks, Resource, Strategy, Version};
use crate::{repeats, table};
use object::Value;
use object::field::{FieldError, Path};

const KIND: &str = "VolumeAttributesClass";

pub(crate) const VOLUME_ATTRIBUTES_CLASSES: Resource = Resource {
    short_names: &["vac"],
    namespaced: false,
    columns: &[Column::NAME, Column::new("DriverName", "string"), Column::AGE],
    cells: |object, now| vec![object.name().into(), object.text("driverName").into(), table::age(object, now)],
    strategy: Strategy { metadata: MetadataChecks::repeating(2), validate, validate_update, ..super::STRATEGY },
    ..Resource::new(
        super::GROUP,
        KIND,
        "volumeattributesclasses",
        &[Version::stored("v1", "io.k8s.api.storage.v1.VolumeAttributesClass")],
    )
};

fn validate(object: &Value) -> Errors {
    let mut out = class::driver_and_parameters(object, "driverName");
    if object.members("parameters").is_empty() {
        out.push(FieldError::required(&Path::ROOT.child("parameters"), "must contain at least one key/value pair"));
    }
    out
}

fn validate_update(new: &Value, old: &Value) -> Errors {
    let mut out = repeats::on_update(KIND, validate(new));
    for key in ["driverName", "parameters"].into_iter().filter(|key| new.sub(key) != old.sub(key)) {
        out.push(FieldError::forbidden(&Path::ROOT.child(key), format!("updates to {key} are forbidden.")));
    }
    out
}
