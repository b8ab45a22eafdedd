//! Merge schemas of built-in kinds, from their published types.

use super::SharedSchema;
use crate::api::api_version;
use crate::registry::strategy::Part;
use compact_str::CompactString;
use fields::managed::{self, ConvertError, FieldManager, VersionConverter};
use fields::path::{FieldPath, PathElement};
use fields::schema::{Atom, Field, ListKind, ListType, MapType, Scalar, SchemaBuilder, TypeId, TypeSchema};
use fields::set::{FieldFilter, FieldSet, Pattern};
use kinds::definitions::{self, Definition, Type};
use object::Value;
use object::internal::version::{Behavior, gate_enabled};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

static SCHEMAS: LazyLock<Mutex<HashMap<&'static str, SharedSchema>>> = LazyLock::new(Mutex::default);

/// Returns the cached merge schema of a type.
pub(super) fn schema(definition: &'static str) -> SharedSchema {
    let mut schemas = SCHEMAS.lock();
    schemas.entry(definition).or_insert_with(|| Arc::new(convert(definition))).clone()
}

/// Returns the field manager for a part of a kind in one version.
pub(super) fn manager(
    resource: &'static kinds::Resource,
    version: &'static kinds::Version,
    part: Part,
) -> FieldManager {
    let name = |v: &kinds::Version| api_version(resource.group, v.name);
    let kind = managed::Kind {
        group: resource.group.to_owned(),
        version: version.name.to_owned(),
        kind: resource.kind.to_owned(),
    };
    let converter = Converter::of(resource);
    let schemas: Vec<_> = converter.versions.iter().map(|v| (name(v), schema(v.definition))).collect();
    let filter = ownable_fields(resource, part);
    let filters: Vec<(String, FieldFilter)> = converter.versions.iter().map(|v| (name(v), filter.clone())).collect();
    let mut empty = Value::Object(version.definition().map(Definition::zero).unwrap_or_default());
    empty.set_at(&["apiVersion"], Value::from(name(version)));
    empty.set_at(&["kind"], Value::from(resource.kind));
    FieldManager::new(kind, schemas, Arc::new(converter)).with_filters(filters).with_empty_object(empty)
}

/// Returns the fields that a write of `part` can own.
fn ownable_fields(resource: &kinds::Resource, part: Part) -> FieldFilter {
    match part {
        Part::Main if resource.plural == "servicecidrs" && gate_enabled("ServiceCIDRStatusFieldWiping") => {
            excluding(&[&["status"]])
        }
        Part::Main => excluding(resource.strategy.reset),
        Part::Finalize => excluding(&[&["status"]]),
        Part::Other("ephemeralcontainers") => including(&[&["spec", "ephemeralContainers"]]),
        Part::Other("resize") => including(&[
            &["spec", "containers", "*", "resources"],
            &["spec", "containers", "*", "resizePolicy"],
            &["spec", "initContainers", "*", "resources"],
            &["spec", "initContainers", "*", "resizePolicy"],
        ]),
        Part::Other("approval") => excluding(kinds::approval::RESET_BY_APPROVAL),
        _ => excluding(not_owned_by_status(resource)),
    }
}

/// Returns the parts that a status write cannot own. For most kinds, these are the parts that it cannot change.
fn not_owned_by_status(resource: &kinds::Resource) -> kinds::Parts {
    const SPEC: kinds::Parts = &[&["spec"]];
    match resource.plural {
        "certificatesigningrequests" => kinds::approval::RESET_BY_STATUS,
        "customresourcedefinitions" if Behavior::StatusMetadataOwnership.is_active() => SPEC,
        "podcertificaterequests" => SPEC,
        "resourceclaims" if !Behavior::RevisedClaimStatusWrites.is_active() => SPEC,
        "servicecidrs" if Behavior::ServiceCidrStatusOwnership.is_active() => &[&["spec"], &["metadata"]],
        _ => resource.strategy.reset_status,
    }
}

fn excluding(parts: kinds::Parts) -> FieldFilter {
    let paths: Vec<FieldPath> = parts.iter().map(|p| FieldPath::fields(p)).collect();
    FieldFilter::Exclude(FieldSet::of(&paths))
}

/// Only the fields at these paths; `*` is any item of a list.
fn including(paths: &[&[&str]]) -> FieldFilter {
    let step = |name: &&str| match *name {
        "*" => Pattern::Any,
        name => Pattern::Is(PathElement::field(name)),
    };
    FieldFilter::Include(paths.iter().map(|path| path.iter().map(step).collect()).collect())
}

/// Conversion between the versions of a built-in kind, by way of the stored one.
struct Converter {
    group: &'static str,
    versions: Vec<&'static kinds::Version>,
}

impl Converter {
    /// Returns the converter for all versions of a resource, including optional ones, which stored managers may use.
    fn of(resource: &'static kinds::Resource) -> Self {
        let is_other_version = |other: &&kinds::Resource| {
            (other.group, other.plural) == (resource.group, resource.plural)
                && other.versions.iter().all(|version| resource.version(version.name).is_none())
        };
        let optional = kinds::optional().iter().chain(kinds::internal::prerelease::resources());
        let others = kinds::in_group(resource.group).iter().chain(optional).filter(is_other_version);
        let versions = resource.versions.iter().chain(others.flat_map(|other| other.versions));
        Converter { group: resource.group, versions: versions.collect() }
    }
}

impl VersionConverter for Converter {
    fn convert(&self, object: &Value, wanted: &str) -> Result<Value, ConvertError> {
        let version = |name: &str| {
            let found = self.versions.iter().find(|v| api_version(self.group, v.name) == name);
            found.ok_or(ConvertError::MissingVersion)
        };
        let from = version(object.str_at(&["apiVersion"]).unwrap_or_default())?;
        let to = version(wanted)?;
        let mut out = object.clone();
        if let Some(conversion) = &from.convert {
            (conversion.to_stored)(&mut out);
        }
        if let Some(conversion) = &to.convert {
            (conversion.from_stored)(&mut out);
        }
        out.set_at(&["apiVersion"], Value::from(wanted));
        Ok(out)
    }
}

fn convert(root: &'static str) -> TypeSchema {
    let mut c = Conversion { builder: SchemaBuilder::new(), named: HashMap::new() };
    let root = c.reference(root, None);
    c.builder.build(root)
}

struct Conversion {
    builder: SchemaBuilder,
    /// The converted types, by name and by the map type with which a field overrides them.
    named: HashMap<(&'static str, Option<bool>), TypeId>,
}

impl Conversion {
    fn reference(&mut self, name: &'static str, atomic: Option<bool>) -> TypeId {
        if let Some(ty) = self.named.get(&(name, atomic)) {
            return *ty;
        }
        if name == "io.k8s.apimachinery.pkg.runtime.RawExtension" {
            return self.builder.untyped();
        }
        let ty = self.builder.reserve();
        self.named.insert((name, atomic), ty);
        let atom = match definitions::definitions().get(name) {
            Some(definition) => self.definition(definition, atomic),
            None => Atom { scalar: Some(Scalar::Untyped), ..Atom::default() },
        };
        self.builder.define(ty, atom);
        ty
    }

    fn definition(&mut self, definition: &'static Definition, atomic: Option<bool>) -> Atom {
        if !matches!(definition.schema.ty, Type::Object) {
            return self.atom(&definition.schema);
        }
        let fields: Vec<Field> = definition
            .fields
            .iter()
            .map(|f| Field { name: f.name.into(), ty: self.ty(&f.schema), default: f.schema.default() })
            .collect();
        let element = fields.is_empty().then(|| self.builder.deduced());
        let mut map = MapType::of_fields(fields);
        map.element = element;
        map.atomic = atomic.unwrap_or(definition.schema.map_type == "atomic");
        map_atom(map)
    }

    fn ty(&mut self, schema: &'static definitions::Schema) -> TypeId {
        if let Type::Ref(to) = &schema.ty {
            let atomic = match schema.map_type {
                "atomic" => Some(true),
                "granular" => Some(false),
                _ => None,
            };
            return self.reference(to.name(), atomic);
        }
        let atom = self.atom(schema);
        self.builder.add(atom)
    }

    fn atom(&mut self, schema: &'static definitions::Schema) -> Atom {
        let scalar = |scalar| Atom { scalar: Some(scalar), ..Atom::default() };
        match &schema.ty {
            Type::String | Type::Bytes => scalar(Scalar::String),
            Type::Int32 | Type::Int64 | Type::Double => scalar(Scalar::Numeric),
            Type::Bool => scalar(Scalar::Boolean),
            Type::DateTime => scalar(Scalar::Untyped),
            // OpenAPI v3 gives these no single type, so a list or a map fails only when the result is decoded.
            Type::Any | Type::IntOrString | Type::Quantity => {
                let element = self.builder.deduced();
                Atom {
                    scalar: Some(Scalar::Untyped),
                    list: Some(ListType { element: self.builder.untyped(), kind: ListKind::Atomic }),
                    map: Some(MapType::of_elements(element)),
                }
            }
            Type::Object | Type::Map(_) => {
                let element = match &schema.ty {
                    Type::Map(item) => self.ty(item),
                    _ => self.builder.deduced(),
                };
                let mut map = MapType::of_elements(element);
                map.atomic = schema.map_type == "atomic";
                map_atom(map)
            }
            Type::List(item) => {
                let element = self.ty(item);
                Atom { list: Some(ListType { element, kind: list_kind(schema) }), ..Atom::default() }
            }
            // An alias has no fields of its own.
            Type::Ref(to) => map_atom(MapType::of_elements(self.reference(to.name(), None))),
        }
    }
}

fn map_atom(map: MapType) -> Atom {
    Atom { map: Some(map), ..Atom::default() }
}

/// Returns the published list type, or else the one that the patch strategy implies.
fn list_kind(schema: &definitions::Schema) -> ListKind {
    match schema.list_type {
        Some(definitions::ListType::Atomic) => ListKind::Atomic,
        Some(definitions::ListType::Set) => ListKind::Set,
        Some(definitions::ListType::Map) => ListKind::Map(schema.list_map_keys().map(CompactString::from).collect()),
        None if schema.patch_strategy.starts_with("merge") => match schema.patch_merge_key {
            "" => ListKind::Set,
            key => ListKind::Map(vec![key.into()]),
        },
        None => ListKind::Atomic,
    }
}
