//! The field managers of each line of an object.

use crate::key::ObjectKey;
use crate::mask::{mask, properties};
use crate::schema;
use client::{Client, Error, Result};
use fields::explain::Owners;
use fields::managed::{Managers, decode_managers};
use fields::schema::TypeSchema;
use object::{Map, Status, Value, map};

/// Reads an object and returns its lines with their managers. Secrets are masked.
///
/// # Errors
///
/// A request fails, or the server does not serve the kind (404).
pub async fn ownership(client: &Client, key: &ObjectKey) -> Result<Ownership> {
    TypedObject::load(client, key).await?.masked().ownership()
}

/// An object with the schema by which its fields are merged.
#[derive(Debug)]
pub struct TypedObject {
    /// The object, with its `managedFields`.
    pub object: Value,
    /// The schema.
    pub schema: TypeSchema,
}

impl TypedObject {
    /// Reads an object and its schema from a cluster.
    ///
    /// # Errors
    ///
    /// A request fails, or the server does not serve the kind (404).
    pub async fn load(client: &Client, key: &ObjectKey) -> Result<Self> {
        let resource = client.resource_of(&key.api_version, &key.kind).await?.ok_or_else(|| {
            let message = format!("the server does not serve kind {} in {}", key.kind, key.api_version);
            Status::new(404, "NotFound", message)
        })?;
        if key.name.is_empty() {
            return Err(Status::bad_request("the name of the object is empty").into());
        }
        let object = client.api(&resource).get(&key.namespace, &key.name).await?;
        Ok(TypedObject { object, schema: schema::of_cluster(client, &resource).await? })
    }

    /// Pairs an object with its built-in schema.
    pub fn offline(object: Value) -> Self {
        TypedObject { schema: schema::offline(&object), object }
    }

    /// Masks the Secrets in the object, and the properties from which Secrets may be rendered.
    #[must_use]
    pub fn masked(mut self) -> Self {
        mask(&mut self.object);
        properties::mask(&mut self.object);
        self
    }

    /// Returns the object's lines with their managers.
    ///
    /// # Errors
    ///
    /// `metadata.managedFields` is malformed.
    pub fn ownership(&self) -> Result<Ownership> {
        let object = &self.object;
        let managers =
            decode_managers(object).map_err(|error| Error::Content(format!("metadata.managedFields: {error}")))?;
        Ok(Ownership {
            object: ObjectKey::of(object),
            uid: object.meta_str("uid").to_owned(),
            resource_version: object.meta_str("resourceVersion").to_owned(),
            owners: Owners::of(&self.schema, object, &managers),
            managers,
        })
    }
}

/// An object as YAML lines, each with its managers.
#[derive(Debug)]
pub struct Ownership {
    object: ObjectKey,
    uid: String,
    resource_version: String,
    managers: Managers,
    /// The lines.
    pub owners: Owners,
}

impl Ownership {
    /// Returns `{object, uid, resourceVersion, managers, lines}`. A line refers to its managers by their `id`.
    pub fn to_value(&self) -> Value {
        let managers = self.managers.iter().map(|(id, owned)| {
            let time = owned.time.and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
            map! {
                "id" => id.to_string(), "name" => id.manager.as_str(), "operation" => id.operation.as_str(),
                "subresource" => id.subresource.as_str(), "time" => time.map(|time| time.to_string()),
            }
        });
        let lines = self.owners.lines.iter().map(|line| {
            map! { "text" => line.text.as_str(), "fields" => texts(&line.paths), "managers" => texts(&line.managers) }
        });
        map! {
            "object" => self.object.to_value(), "uid" => self.uid.as_str(),
            "resourceVersion" => self.resource_version.as_str(),
            "managers" => managers.collect::<Vec<Map>>(), "lines" => lines.collect::<Vec<Map>>(),
        }
        .into()
    }
}

fn texts(items: &[impl ToString]) -> Vec<String> {
    items.iter().map(ToString::to_string).collect()
}
