//! StorageVersionMigrations.

use crate::check::{self, Errors};
use crate::read::Read;
use crate::resource::{Column, Generation, MetadataChecks, Resource, Strategy, Subresource, Version};
use crate::{conditions, gostruct};
use jiff::Timestamp;
use object::field::{FieldError, Path};
use object::{Value, names};

pub(crate) const STORAGE_VERSION_MIGRATIONS: Resource = Resource {
    namespaced: false,
    subresources: &[Subresource::status("StorageVersionMigration")],
    columns: &[Column::new("Name", "string"), Column::new("Resource", "string"), Column::new("Status", "string")],
    cells,
    strategy: Strategy {
        generation: Generation::None,
        metadata: MetadataChecks::REPEATED,
        unconditional_update: false,
        reset_status: &[&["spec"], &["metadata"]],
        validate,
        validate_update,
        validate_status,
        ..Strategy::WITH_STATUS
    },
    ..Resource::new(
        "storagemigration.k8s.io",
        "StorageVersionMigration",
        "storageversionmigrations",
        &[Version::stored("v1", "io.k8s.api.storagemigration.v1.StorageVersionMigration")],
    )
};

fn cells(object: &Value, _: Timestamp) -> Vec<Value> {
    let target = object.sub("spec").sub("resource");
    let resource = format!("{}.{}", target.text("resource"), target.text("group"));
    let state = true_conditions(object).filter(|kind| matches!(*kind, "Running" | "Failed" | "Succeeded")).last();
    vec![object.name().into(), resource.trim_end_matches('.').into(), state.unwrap_or("Unknown").into()]
}

fn true_conditions(object: &Value) -> impl Iterator<Item = &str> {
    object.sub("status").list("conditions").iter().filter(|c| c.text("status") == "True").map(|c| c.text("type"))
}

fn validate(object: &Value) -> Errors {
    let mut out = Errors::new();
    let (target, path) = (object.sub("spec").sub("resource"), Path::ROOT.child("spec.resource"));
    if target.text("resource").is_empty() {
        out.push(FieldError::required(&path.child("resource"), "resource is required to be set"));
    }
    for (key, rule) in [("resource", names::dns1035_label as names::NameCheck), ("group", names::dns1123_subdomain)] {
        let complaints = rule(target.text(key));
        if !target.text(key).is_empty() && !complaints.is_empty() {
            out.push(FieldError::invalid(&path.child(key), target.text(key), complaints.join(",")));
        }
    }
    out
}

fn validate_update(new: &Value, old: &Value) -> Errors {
    let mut out = validate(new);
    if new.sub("spec") != old.sub("spec") {
        let shown = gostruct::dump("storagemigration.v1.StorageVersionMigrationSpec", new.sub("spec"));
        out.push(FieldError::invalid(&Path::ROOT.child("spec"), shown, check::IMMUTABLE));
    }
    out
}

fn validate_status(new: &Value, old: &Value) -> Errors {
    let mut out = Errors::new();
    let (status, path) = (new.sub("status"), Path::ROOT.child("status"));
    let version = status.text("resourceVersion");
    if version.starts_with('0') || !version.bytes().all(|b| b.is_ascii_digit()) {
        let why = format!("resource version is not well formed: {version}");
        out.push(FieldError::invalid(&path.child("resourceVersion"), version, why));
    }
    conditions::validate(status.list("conditions"), &path.child("conditions"), &mut out);
    if !old.sub("status").text("resourceVersion").is_empty() {
        check::immutable(status, old.sub("status"), "resourceVersion", &path, &mut out);
    }
    let [[succeeded, failed], [had_succeeded, had_failed]] =
        [new, old].map(|object| ["Succeeded", "Failed"].map(|kind| true_conditions(object).any(|c| c == kind)));
    for (is_wrong, why) in [
        (succeeded && failed, "Both success and failed conditions cannot be true at the same time"),
        (had_succeeded && !succeeded, "Success condition cannot be set to false once it is true"),
        (had_failed && !failed, "Failed condition cannot be set to false once it is true"),
    ] {
        out.extend(is_wrong.then(|| FieldError::invalid(&path.child("conditions"), status.sub("conditions"), why)));
    }
    out
}
