//! The fields of objects that can contain the values of Secrets.

use object::Value;

/// The fields that a record masks in any object. A ResourceTracker can store its manifests in `compression`.
pub(crate) const MASKED_FIELDS: [&str; 2] = ["stringData", "compression"];
/// The end of the annotations in which tools store a manifest.
const LAST_APPLIED: &str = "/last-applied-configuration";

/// How much of a value a lasting record, such as a trace, may show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// Everything except the Secrets that it embeds.
    Visible,
    /// One of the [`HOLDERS`](crate::HOLDERS): everything except embedded Secrets and the inputs of templates.
    Holder,
    /// The workflow of a holder, whose outputs are masked too.
    Workflow,
    /// A Secret: everything except its data and its annotations, in which tools store copies of it.
    Secret,
    /// An object that is encrypted at rest: only its type, and its metadata except for the annotations.
    Encrypted,
    /// The metadata of a Secret or an encrypted object.
    Metadata,
    /// Only the keys of maps.
    Masked,
}

impl Exposure {
    /// Returns the exposure of a field.
    pub fn of_field(self, key: &str) -> Exposure {
        use Exposure::{Encrypted, Holder, Masked, Metadata, Secret, Visible, Workflow};
        match (self, key) {
            (Secret | Encrypted, "metadata") => Metadata,
            (Encrypted, "apiVersion" | "kind") => Visible,
            (Masked | Encrypted, _) | (Secret, "data") | (Metadata, "annotations") => Masked,
            _ if MASKED_FIELDS.contains(&key) => Masked,
            (Workflow, "outputs") | (Holder, "params") => Masked,
            (Holder | Workflow, _) if is_free_form(key) || key.ends_with(LAST_APPLIED) => Masked,
            (Holder, "workflow") => Workflow,
            (Holder | Workflow, _) => Holder,
            _ => Visible,
        }
    }

    /// Narrows the exposure if the value is a Secret.
    pub fn of_value(self, value: Option<&Value>) -> Exposure {
        let is_open = matches!(self, Exposure::Visible | Exposure::Holder);
        if is_open && value.is_some_and(is_secret) { Exposure::Secret } else { self }
    }
}

/// Returns whether a field of an Application, or of a kind that it refers to, has values that a definition can put into
/// a Secret. Only rendering shows which of them it does.
pub fn is_free_form(key: &str) -> bool {
    matches!(key, "properties" | "workflowContext")
}

/// Returns whether the field `key` is known to have the values of a Secret. `kind` is that of the map that has the
/// field, and `parent` is the name of that map.
pub fn is_secret_field(kind: &str, parent: &str, key: &str) -> bool {
    match key {
        "stringData" => true,
        // The `storage` trait declares Secrets under `secret`.
        "data" => kind == "Secret" || matches!(parent, "secret" | "compression"),
        _ => parent == "annotations" && key.ends_with(LAST_APPLIED),
    }
}

pub(crate) fn is_secret(value: &Value) -> bool {
    value.get("kind").and_then(Value::as_str) == Some("Secret")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_holder_shows_its_structure_but_no_inputs_or_outputs() {
        for (path, is_masked) in [
            ("spec components properties", true),
            ("spec application spec workflow steps subSteps properties", true),
            ("status workflow outputs", true),
            ("spec params", true),
            ("metadata annotations kubectl.kubernetes.io/last-applied-configuration", true),
            ("spec components name", false),
            ("spec workflow steps outputs", false),
            ("status workflow steps phase", false),
            ("metadata annotations app.oam.dev/publishVersion", false),
        ] {
            let at = |root| path.split(' ').fold(root, Exposure::of_field);
            assert_eq!(
                at(Exposure::of_resource("core.oam.dev", "applications")) == Exposure::Masked,
                is_masked,
                "{path}"
            );
            assert_eq!(at(Exposure::of_resource("example.com", "applications")), Exposure::Visible, "{path}");
        }
    }
}
