//! Reading the manifests that `up`, `diff` and `dry-run` take.

use std::path::Path;

use application::api::names;
use application::ops::is_application;
use object::{Value, yaml};

use crate::cluster::Failure;
use crate::terminal::read_file;

/// Reads the objects of a file, and gives its Applications the publish version.
pub fn read(file: &Path, publish_version: Option<&str>) -> Result<Vec<Value>, Failure> {
    let invalid = |why: &dyn std::fmt::Display| Failure::from(format!("{}: {why}", file.display()));
    let mut objects = Vec::new();
    for (document, _) in yaml::parse_all(&read_file(file)?).map_err(|error| invalid(&error))? {
        match document.get("items").and_then(Value::as_array) {
            Some(items) if document.str_at(&["kind"]) == Some("List") => objects.extend_from_slice(items),
            _ if document.is_null() => {}
            _ => objects.push(document),
        }
    }
    if objects.is_empty() {
        return Err(invalid(&"the file contains no objects"));
    }
    for (object, number) in objects.iter_mut().zip(1..) {
        for path in [&["apiVersion"][..], &["kind"], &["metadata", "name"]] {
            if object.str_at(path).is_none_or(str::is_empty) {
                return Err(invalid(&format!("object {number}: {} is missing or not a string", path.join("."))));
            }
        }
        // YAML reads names such as `n` and `123` as other types, which would select the default namespace.
        let namespace = object.get("metadata").and_then(|metadata| metadata.get("namespace"));
        if namespace.is_some_and(|namespace| !namespace.is_null() && namespace.as_str().is_none()) {
            return Err(invalid(&format!("object {number}: metadata.namespace is not a string; put it in quotes")));
        }
        if is_application(object) {
            remove_nulls(object);
            if let Some(version) = publish_version {
                object.set_at(&["metadata", "annotations", names::PUBLISH_VERSION], version.into());
            }
        }
    }
    Ok(objects)
}

/// Removes null fields, such as an empty `traits:`. Inside `properties`, null can be meaningful.
fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.iter_mut().filter(|(key, _)| *key != "properties").for_each(|(_, field)| remove_nulls(field));
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}
