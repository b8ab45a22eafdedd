//! Parts of a CRD as JSON of upstream's internal structs. Those have no JSON tags, so fields keep their Go names and
//! order, and empty ones are included.

use super::go_form::{Form, MAX_TEXT, SCHEMA};
use super::{Hoisted, flag, text};
use crate::Rule;
use object::{Value, json};
use std::cell::Cell;

const NULL: &str = "null";

pub(super) fn schema(value: &Value) -> String {
    Writer::default().schema(value)
}

pub(super) fn items(value: &Value) -> String {
    Writer::default().items(value)
}

pub(super) fn rule(rule: &Rule) -> String {
    fields([
        ("Rule", string(&rule.rule)),
        ("Message", string(&rule.message)),
        ("MessageExpression", string(&rule.message_expression)),
        ("Reason", or_null(rule.reason.as_deref().map(string))),
        ("FieldPath", string(&rule.field_path)),
        ("OptionalOldSelf", or_null(rule.optional_old_self.map(|set| set.to_string()))),
    ])
}

/// Returns all versions, without the parts that they share.
pub(super) fn versions(hoisted: &Hoisted<'_>) -> String {
    let writer = Writer::default();
    array(hoisted.spec.get("versions"), |version| {
        let own = |key: &str, is_shared: bool| version.get(key).filter(|_| !is_shared);
        let validation = |value: &Value| {
            fields([("OpenAPIV3Schema", or_null(value.get("openAPIV3Schema").map(|schema| writer.schema(schema))))])
        };
        let selectable = |field: &Value| fields([("JSONPath", string(text(field, "jsonPath")))]);
        fields([
            ("Name", string(text(version, "name"))),
            ("Served", flag(version, "served").to_string()),
            ("Storage", flag(version, "storage").to_string()),
            ("Deprecated", flag(version, "deprecated").to_string()),
            ("DeprecationWarning", plain(version.get("deprecationWarning"))),
            ("Schema", or_null(own("schema", hoisted.schema).map(validation))),
            ("Subresources", or_null(own("subresources", hoisted.subresources).map(subresources))),
            ("AdditionalPrinterColumns", array(own("additionalPrinterColumns", hoisted.columns), column)),
            ("SelectableFields", array(own("selectableFields", hoisted.selectable), selectable)),
        ])
    })
}

fn subresources(value: &Value) -> String {
    let scale = |scale: &Value| {
        fields([
            ("SpecReplicasPath", string(text(scale, "specReplicasPath"))),
            ("StatusReplicasPath", string(text(scale, "statusReplicasPath"))),
            ("LabelSelectorPath", plain(scale.get("labelSelectorPath"))),
        ])
    };
    fields([("Status", plain(value.get("status"))), ("Scale", or_null(value.get("scale").map(scale)))])
}

fn column(column: &Value) -> String {
    let field = |key| string(text(column, key));
    fields([
        ("Name", field("name")),
        ("Type", field("type")),
        ("Format", field("format")),
        ("Description", field("description")),
        ("Priority", column.get("priority").and_then(Value::as_int).unwrap_or(0).to_string()),
        ("JSONPath", field("jsonPath")),
    ])
}

/// Writes schemas until they are too large to be useful.
#[derive(Default)]
struct Writer {
    schemas: Cell<usize>,
}

impl Writer {
    /// An empty schema takes about this many bytes.
    const SCHEMA_BYTES: usize = 800;

    fn schema(&self, value: &Value) -> String {
        if self.schemas.replace(self.schemas.get() + 1) > MAX_TEXT / Self::SCHEMA_BYTES {
            return "…".to_owned();
        }
        let keywords = SCHEMA.iter().map(|&(key, name, form)| (name, self.keyword(value, key, form)));
        let rules = array(value.get("x-kubernetes-validations"), |one| rule(&Rule::from_value(one)));
        fields(keywords.chain([("XValidations", rules)]))
    }

    fn keyword(&self, schema: &Value, key: &str, form: Form) -> String {
        let Some(value) = schema.get(key) else {
            return match form {
                Form::Text => string(""),
                Form::Flag => false.to_string(),
                _ => NULL.to_owned(),
            };
        };
        match (key, form) {
            ("not", _) => self.schema(value),
            ("items", _) => self.items(value),
            ("additionalProperties" | "additionalItems", _) => {
                fields([("Allows", value.as_bool().unwrap_or(true).to_string()), ("Schema", self.if_schema(value))])
            }
            ("externalDocs", _) => {
                fields([("Description", string(text(value, "description"))), ("URL", string(text(value, "url")))])
            }
            ("dependencies", _) => map(value, |dependency| {
                fields([("Schema", self.if_schema(dependency)), ("Property", array(Some(dependency), json::to_string))])
            }),
            (_, Form::Schemas) => array(Some(value), |schema| self.schema(schema)),
            (_, Form::SchemaMap(_)) => map(value, |schema| self.schema(schema)),
            _ => json::to_string(value),
        }
    }

    fn items(&self, value: &Value) -> String {
        fields([("Schema", self.if_schema(value)), ("JSONSchemas", array(Some(value), |schema| self.schema(schema)))])
    }

    fn if_schema(&self, value: &Value) -> String {
        or_null(value.as_object().map(|_| self.schema(value)))
    }
}

fn fields<'k>(fields: impl IntoIterator<Item = (&'k str, String)>) -> String {
    let fields: Vec<String> = fields.into_iter().map(|(name, value)| format!("{}:{value}", string(name))).collect();
    format!("{{{}}}", fields.join(","))
}

fn map(value: &Value, write: impl Fn(&Value) -> String) -> String {
    or_null(value.as_object().map(|map| fields(map.iter().map(|(key, value)| (key, write(value))))))
}

fn array(value: Option<&Value>, write: impl Fn(&Value) -> String) -> String {
    let items = value.and_then(Value::as_array);
    or_null(items.map(|items| format!("[{}]", items.iter().map(write).collect::<Vec<_>>().join(","))))
}

fn string(text: &str) -> String {
    json::to_string(&text.into())
}

fn plain(value: Option<&Value>) -> String {
    or_null(value.map(json::to_string))
}

fn or_null(json: Option<String>) -> String {
    json.unwrap_or_else(|| NULL.to_owned())
}
