//! The catalog entry of one built-in resource. A [`Strategy`] has its rules for writes.

mod strategy;

use crate::definitions::{Definition, definitions};
use crate::expressions::{Compiler, Unchecked};
use crate::read::object_mut;
use jiff::Timestamp;
use object::field::{FieldError, Path};
use object::internal::version;
use object::names::{self, NameCheck};
use object::{Map, Value, metadata};
use std::borrow::Cow;

pub(crate) use strategy::METADATA_OF_OTHERS;
pub use strategy::{CompiledChecks, Context, Generation, MetadataChecks, Parts, Propagation, Strategy, User};

/// A built-in resource of one group, in all its versions. Resources of two groups may share their storage
/// (`events`): see [`Storage`].
#[derive(Clone, Copy, Debug)]
pub struct Resource {
    /// The group; empty for the core group.
    pub group: &'static str,
    /// The served versions, the preferred one first.
    pub versions: &'static [Version],
    /// The kind, `Pod`.
    pub kind: &'static str,
    /// The name in URLs, `pods`.
    pub plural: &'static str,
    /// Short names, `po`.
    pub short_names: &'static [&'static str],
    /// Categories, `all`.
    pub categories: &'static [&'static str],
    /// Whether objects live in namespaces.
    pub namespaced: bool,
    /// The verbs in the order of the alphabet.
    pub verbs: &'static [&'static str],
    /// The subresources in the order of their names.
    pub subresources: &'static [Subresource],
    /// Where objects are kept; nothing for resources that keep none (reviews, bindings).
    pub storage: Option<Storage>,
    /// The columns of tables, without those of the object itself.
    pub columns: &'static [Column],
    /// The cells of one object's row, at least as many as there are columns.
    pub cells: fn(&Value, Timestamp) -> Vec<Value>,
    /// Returns the completion condition of an object's table row, if it has finished.
    pub ended: fn(&Value) -> Option<Ended>,
    /// The primary sort key of table rows, before the name.
    pub rank: fn(&Value) -> i64,
    /// Field selectors beside `metadata.name` and `metadata.namespace`.
    pub selectable: &'static [SelectableField],
    /// Rules for writing.
    pub strategy: Strategy,
}

/// A served version of a resource.
#[derive(Clone, Copy, Debug)]
pub struct Version {
    /// The version, `v1`.
    pub name: &'static str,
    /// The name of its definition.
    pub definition: &'static str,
    /// Fills in defaults, after decoding and before conversion.
    pub default: fn(&mut Value),
    /// Returns an error in Go's wording if an object cannot be converted.
    pub readable: fn(&Value) -> Result<(), String>,
    /// The warning for each request to this version; empty where it is not deprecated.
    pub deprecation: &'static str,
    /// Conversion to and from the version that is stored; nothing where this is the one.
    pub convert: Option<Conversion>,
}

/// Conversion of an object between a served version and the stored one. `apiVersion` and `kind` are converted too.
#[derive(Clone, Copy, Debug)]
pub struct Conversion {
    /// From the served version to the stored one.
    pub to_stored: fn(&mut Value),
    /// From the stored version to the served one.
    pub from_stored: fn(&mut Value),
}

/// The location and format in which objects are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Storage {
    /// The group of the stored form.
    pub group: &'static str,
    /// The version of the stored form.
    pub version: &'static str,
    /// The name below which they are kept, shared by resources that are one.
    pub resource: &'static str,
    /// After how many seconds an object expires; 0 for never.
    pub expires: u64,
}

/// A subresource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Subresource {
    /// The last part of the URL, `status`.
    pub name: &'static str,
    /// The group of its kind, where it differs from the resource's.
    pub group: &'static str,
    /// The version of its kind, where it differs from the resource's; empty otherwise.
    pub version: &'static str,
    /// Its kind.
    pub kind: &'static str,
    /// The verbs in the order of the alphabet.
    pub verbs: &'static [&'static str],
}

/// A column of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Column {
    /// The heading.
    pub name: &'static str,
    /// `string`, `integer`, `boolean`.
    pub ty: &'static str,
    /// `name` for the column that names the object, else empty.
    pub format: &'static str,
    /// 0 for columns that are always shown, 1 for those of wide output.
    pub priority: i32,
}

/// The content of the `Completed` condition of a table row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ended {
    /// Why, in one word.
    pub reason: &'static str,
    /// Why, in a sentence.
    pub message: &'static str,
}

/// A field that selectors can name.
#[derive(Clone, Copy, Debug)]
pub struct SelectableField {
    /// The name in selectors, `spec.nodeName`.
    pub name: &'static str,
    /// Its value as text; of the stored form.
    pub value: fn(&Value) -> String,
}

/// The kinds whose generation kube-apiserver raises even if an empty list replaces an absent one.
const LITERAL_GENERATION: [&str; 3] =
    ["MutatingWebhookConfiguration", "NetworkPolicy", "ValidatingWebhookConfiguration"];

/// The verbs of a resource that has them all.
pub const ALL_VERBS: &[&str] = &["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];
/// The verbs of `status` and its like.
pub const CHANGE_VERBS: &[&str] = &["get", "patch", "update"];

impl Version {
    /// A version that is stored as it is, without defaults.
    pub const fn stored(name: &'static str, definition: &'static str) -> Self {
        Version { name, definition, default: |_| {}, readable: |_| Ok(()), deprecation: "", convert: None }
    }

    /// This version with a function that fills in defaults.
    pub const fn with_default(self, default: fn(&mut Value)) -> Self {
        Version { default, ..self }
    }

    /// Returns this version with a check for objects that cannot be converted.
    pub const fn with_check(self, readable: fn(&Value) -> Result<(), String>) -> Self {
        Version { readable, ..self }
    }

    /// Returns this version with a deprecation warning.
    pub const fn deprecated(self, deprecation: &'static str) -> Self {
        Version { deprecation, ..self }
    }

    /// The definition.
    pub fn definition(&self) -> Option<&'static Definition> {
        definitions().get(self.definition)
    }
}

impl Column {
    /// A column that is always shown.
    pub const fn new(name: &'static str, ty: &'static str) -> Self {
        Column { name, ty, format: "", priority: 0 }
    }

    /// A column of wide output.
    pub const fn wide(name: &'static str, ty: &'static str) -> Self {
        Column { priority: 1, ..Column::new(name, ty) }
    }

    /// The column `Name`.
    pub const NAME: Column = Column { format: "name", ..Column::new("Name", "string") };
    /// The column `Created At` of kinds without columns of their own.
    pub const CREATED_AT: Column = Column::new("Created At", "date");
    /// The column `Age`.
    pub const AGE: Column = Column::new("Age", "string");
}

impl Subresource {
    /// A subresource of the resource's own group and version.
    pub const fn new(name: &'static str, kind: &'static str, verbs: &'static [&'static str]) -> Self {
        Subresource { name, group: "", version: "", kind, verbs }
    }

    /// `status`
    pub const fn status(kind: &'static str) -> Self {
        Self::new("status", kind, CHANGE_VERBS)
    }

    /// `scale`
    pub const SCALE: Subresource =
        Subresource { name: "scale", group: "autoscaling", version: "v1", kind: "Scale", verbs: CHANGE_VERBS };
}

impl Resource {
    /// A resource with every verb that is kept in its own group's `versions[0]`, with the columns `Name` and `Age`.
    pub const fn new(
        group: &'static str,
        kind: &'static str,
        plural: &'static str,
        versions: &'static [Version],
    ) -> Self {
        Resource {
            group,
            versions,
            kind,
            plural,
            short_names: &[],
            categories: &[],
            namespaced: true,
            verbs: ALL_VERBS,
            subresources: &[],
            storage: Some(Storage { group, version: versions[0].name, resource: plural, expires: 0 }),
            columns: &[Column::NAME, Column::AGE],
            cells: crate::table::name_and_age,
            ended: |_| None,
            rank: |_| 0,
            selectable: &[],
            strategy: Strategy::PLAIN,
        }
    }

    /// Returns a resource that only responds to posted objects.
    pub const fn review(
        group: &'static str,
        kind: &'static str,
        plural: &'static str,
        versions: &'static [Version],
    ) -> Self {
        Resource { verbs: &["create"], storage: None, ..Resource::new(group, kind, plural, versions) }
    }

    /// The singular: the kind in lower case.
    pub fn singular(&self) -> String {
        self.kind.to_lowercase()
    }

    /// The kind of lists.
    pub fn list_kind(&self) -> String {
        format!("{}List", self.kind)
    }

    /// The served version of a name.
    pub fn version(&self, name: &str) -> Option<&'static Version> {
        self.versions.iter().find(|v| v.name == name)
    }

    /// The subresource of a name.
    pub fn subresource(&self, name: &str) -> Option<&'static Subresource> {
        self.subresources.iter().find(|s| s.name == name)
    }

    /// The definition of the stored form.
    pub fn stored_definition(&self) -> Option<&'static Definition> {
        let storage = self.storage?;
        definitions().of_kind(storage.group, storage.version, self.kind)
    }

    /// Prepares a decoded object for a create: drops the fields that a client may not set, and sets the generation. The
    /// object already has its namespace, name, UID and creation time.
    pub fn prepare_create(&self, object: &mut Value, context: &Context<'_>) {
        let zero = Value::Object(self.stored_definition().map(Definition::zero).unwrap_or_default());
        for part in self.strategy.reset.iter().filter(|_| self.strategy.drops_on_create) {
            put(object, part, zero.at(part).cloned());
        }
        let meta = object.metadata_mut();
        if matches!(self.strategy.generation, Generation::Counts(_) | Generation::One) {
            meta.insert("generation", 1);
        }
        self.drop_disabled(object, &Value::Null);
        (self.strategy.prepare_create)(object, context);
    }

    /// Drops the fields of disabled features, in a Pod template too.
    fn drop_disabled(&self, object: &mut Value, old: &Value) {
        (self.strategy.drop_disabled)(object, old);
        if !self.strategy.template.is_empty()
            && let Some(template) = object_mut(object, self.strategy.template)
        {
            crate::pod::drop_disabled(template, old.at(self.strategy.template).unwrap_or(&Value::Null));
        }
        self.drop_gated_fields(object, old);
    }

    /// Drops the fields that the table of types marks with a disabled gate.
    pub(crate) fn drop_gated_fields(&self, object: &mut Value, old: &Value) {
        if let Some(definition) = self.stored_definition() {
            definition.drop_gated_fields(object, old);
        }
    }

    /// Returns `old`, spelled like `new` wherever the two are semantically equal, so that `==` compares meaning: an
    /// empty list or map equals an absent one, and `1Ki` equals `1024`.
    pub fn comparable<'o>(&self, old: &'o Value, new: &Value) -> Cow<'o, Value> {
        self.stored_definition()
            .map_or(Cow::Borrowed(old), |definition| crate::equality::comparable(definition, old, new))
    }

    /// Prepares a decoded object for an update: restores the fields that a client may not change, and updates the
    /// generation.
    pub fn prepare_update(&self, object: &mut Value, old: &Value, context: &Context<'_>) {
        restore(object, old, self.strategy.reset);
        // The generation of these kinds also counts changes to fields that are then dropped.
        let sent = matches!(self.kind, "EndpointSlice" | "ResourceSlice").then(|| object.clone());
        self.drop_disabled(object, old);
        let respelled = self.comparable(old, object);
        (self.strategy.prepare_update)(object, &respelled, context);
        let new = sent.as_ref().unwrap_or(object);
        let old = if LITERAL_GENERATION.contains(&self.kind) { Cow::Borrowed(old) } else { self.comparable(old, new) };
        let generation = old.at(&["metadata", "generation"]).and_then(Value::as_int);
        let changed = match self.strategy.generation {
            Generation::Counts(parts) | Generation::Later(parts) => {
                parts.iter().any(|part| new.at(part) != old.at(part))
            }
            Generation::None if self.kind == "HorizontalPodAutoscaler" => {
                new.get("spec") != old.get("spec") && version::gate_enabled("HPAGeneration")
            }
            Generation::None | Generation::One => false,
        };
        let meta = object.metadata_mut();
        match (generation, changed) {
            (generation, true) => {
                meta.insert("generation", generation.unwrap_or(0) + 1);
            }
            (Some(generation), false) => {
                meta.insert("generation", generation);
            }
            (None, false) => {
                meta.remove("generation");
            }
        }
    }

    /// Makes a decoded object ready for an update through `/status`.
    pub fn prepare_status(&self, object: &mut Value, old: &Value, context: &Context<'_>) {
        for part in self.strategy.reset_status {
            match part {
                &["metadata"] => restore(object, old, METADATA_OF_OTHERS),
                part => put(object, part, old.at(part).cloned()),
            }
        }
        let generation = old.at(&["metadata", "generation"]).cloned();
        put(object, &["metadata", "generation"], generation);
        if self.kind == "ResourceClaim" && !version::Behavior::RevisedClaimStatusWrites.is_active() {
            (self.strategy.prepare_status)(object, old, context);
            self.drop_gated_fields(object, old);
        } else {
            self.drop_gated_fields(object, old);
            (self.strategy.prepare_status)(object, old, context);
        }
    }

    /// Completes an object that an earlier release stored, or a server of an earlier Kubernetes version.
    pub fn upgrade(&self, object: &mut Value) {
        if !self.strategy.template.is_empty()
            && let Some(spec) = object_mut(object, self.strategy.template).and_then(|t| t.get_mut("spec"))
        {
            crate::pod::sync_service_account(spec);
        }
        if version::selected() != version::Version::OLDEST
            && let Some(Storage { group, version, .. }) = self.storage
            && let Some((_, stored)) = crate::find_kind(group, version, self.kind)
        {
            // An alpha object can have the fields of its stable successor.
            let api_version = if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") };
            object.set_at(&["apiVersion"], api_version.into());
            (stored.default)(object);
            self.finish(object);
        }
    }

    /// Converts a validated object to its stored form, as the last step of each write. See [`crate::finish`].
    pub fn finish(&self, object: &mut Value) {
        if let Some(definition) = self.stored_definition() {
            crate::finish(definition, object);
        }
    }

    /// Checks an object to be created, metadata first, without its expressions.
    pub fn validate(&self, object: &Value) -> Vec<FieldError> {
        self.validate_with(object, &mut Unchecked)
    }

    /// Validates a new object, starting with its metadata. `compiler` validates its expressions.
    pub fn validate_with(&self, object: &Value, compiler: &mut dyn Compiler) -> Vec<FieldError> {
        let own = match self.strategy.compiled {
            Some(checks) => checks(object, None, compiler),
            None => (self.strategy.validate)(object),
        };
        if !self.strategy.metadata.create {
            return if own.is_empty() { self.validate_new_metadata(object, names::path_segment) } else { own };
        }
        let mut errors = self.validate_new_metadata(object, self.strategy.name);
        errors.extend(self.validate_finalizers(object));
        errors.extend(own);
        errors.extend(crate::groups::admissionregistration::reserved_name(self.group, object));
        self.validate_gated(object, &Value::Null, &mut errors);
        errors
    }

    /// Checks an updated object against the old one, metadata first, without its expressions.
    pub fn validate_update(&self, object: &Value, old: &Value) -> Vec<FieldError> {
        self.validate_update_with(object, old, &mut Unchecked)
    }

    /// Validates an update against the old object, starting with its metadata. `compiler` validates its expressions.
    pub fn validate_update_with(&self, object: &Value, old: &Value, compiler: &mut dyn Compiler) -> Vec<FieldError> {
        let old = &*self.comparable(old, object);
        let checks = self.strategy.metadata;
        let mut errors = Vec::new();
        for _ in usize::from(crate::repeats::is_removed(self.kind))..checks.repeats() {
            errors.extend(self.validate_new_metadata(object, self.strategy.name));
            errors.extend(self.validate_finalizers(object));
        }
        if checks.update {
            errors.extend(self.validate_update_metadata(object, old));
            errors.extend(self.validate_finalizers(object));
        }
        if let Some(checks) = self.strategy.compiled {
            errors.extend(checks(object, Some(old), compiler));
            return errors;
        }
        errors.extend((self.strategy.validate_update)(object, old));
        self.validate_gated(object, old, &mut errors);
        if let Some(template) = old.at(self.strategy.template).filter(|_| !self.strategy.template.is_empty()) {
            crate::pod::tolerate_stored_images(&mut errors, template.get("spec").unwrap_or(&Value::Null));
        }
        crate::net::tolerate_stored(&mut errors, old);
        errors
    }

    /// Rejects values in a Pod or Pod template that need a disabled feature gate.
    fn validate_gated(&self, object: &Value, old: &Value, out: &mut Vec<FieldError>) {
        // A StatefulSet decides for itself whether its Pod spec is validated.
        if self.kind == "Pod" || !self.strategy.template.is_empty() && self.kind != "StatefulSet" {
            let path = [self.strategy.template, &["spec"]].concat();
            let [spec, old] = [object, old].map(|object| object.at(&path).unwrap_or(&Value::Null));
            crate::pod::restricted_values(spec, old, &Path::ROOT.child(&path.join(".")), out);
        }
    }

    /// Rejects finalizers that have no domain and are not standard ones. Some API groups accept any name.
    fn validate_finalizers(&self, object: &Value) -> Vec<FieldError> {
        const LENIENT: [&str; 5] = [
            "admissionregistration.k8s.io",
            "apiextensions.k8s.io",
            "apiregistration.k8s.io",
            "coordination.k8s.io",
            "node.k8s.io",
        ];
        let finalizers = object.meta_list("finalizers");
        let mut errors = Vec::new();
        if finalizers.is_empty() || LENIENT.contains(&self.group) {
            return errors;
        }
        let metadata = Path::ROOT.child("metadata");
        let path = metadata.child("finalizers");
        for (i, finalizer) in finalizers.into_iter().enumerate() {
            crate::finalize::check_domain(finalizer, &path.index(i), &mut errors);
        }
        errors
    }

    /// Checks an update through `/status`, metadata first.
    pub fn validate_status(&self, object: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = Vec::new();
        if self.strategy.metadata.status {
            errors.extend(self.validate_update_metadata(object, old));
            errors.extend(self.validate_finalizers(object));
        }
        errors.extend((self.strategy.validate_status)(object, &self.comparable(old, object)));
        crate::net::tolerate_stored(&mut errors, old);
        errors
    }

    fn validate_new_metadata(&self, object: &Value, name: NameCheck) -> Vec<FieldError> {
        let empty = Map::new();
        let meta = object.metadata().unwrap_or(&empty);
        metadata::validate(meta, self.namespaced, name, &Path::ROOT.child("metadata"))
    }

    fn validate_update_metadata(&self, object: &Value, old: &Value) -> Vec<FieldError> {
        let empty = Map::new();
        let (meta, old) = (object.metadata().unwrap_or(&empty), old.metadata().unwrap_or(&empty));
        metadata::validate_update(meta, old, &Path::ROOT.child("metadata"))
    }
}

/// Copies parts of another object, and removes those that it lacks.
pub(crate) fn restore(object: &mut Value, from: &Value, parts: Parts) {
    for part in parts {
        put(object, part, from.at(part).cloned());
    }
}

fn put(object: &mut Value, part: &[&str], value: Option<Value>) {
    match value {
        Some(value) => object.set_at(part, value),
        None => {
            object.remove_at(part);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn a_status_changes_no_metadata_but_owners() {
        let (resource, _) = crate::find("storage.k8s.io", "v1", "volumeattachments").unwrap();
        let value = |text: &str| json::parse(text.as_bytes()).unwrap();
        let old = value(r#"{"metadata":{"name":"a","labels":{"a":"1"},"managedFields":[]},"spec":{"attacher":"x"}}"#);
        let mut new = value(
            r#"{"metadata":{"name":"a","labels":{"a":"2"},"finalizers":["f/f"],"managedFields":[{"manager":"m"}]},
                "status":{"attached":true}}"#,
        );
        let expected = value(
            r#"{"metadata":{"name":"a","labels":{"a":"1"},"managedFields":[{"manager":"m"}]},"spec":{"attacher":"x"},
                "status":{"attached":true}}"#,
        );
        resource.prepare_status(&mut new, &old, &Context { now: Timestamp::UNIX_EPOCH, user: None });
        assert_eq!(new, expected);
    }
}
