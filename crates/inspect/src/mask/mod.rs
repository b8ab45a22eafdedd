//! Hides the values of Secrets, wherever an object holds them. Keys stay visible.

mod parameters;
pub(crate) mod properties;

use confidential::{contains_secret, is_secret_field};
use kinds::read::Read;
use object::Value;

const MASK: &str = "***";
/// Replaces a manifest or template in a string. A reader must be able to tell that more than a value is hidden.
const MASKED_TEXT: &str = "*** text that contains a Secret";

/// Masks Secrets, embedded Secrets, last-applied annotations, and the parameters of a permit that may end up in a Secret.
pub fn mask(object: &mut Value) {
    mask_changes(object, None, "");
}

/// Masks two versions of an object. A value that differs between them is marked, so that a diff still shows the change.
pub fn mask_pair(old: &mut Value, new: &mut Value) {
    let unmasked = old.clone();
    mask_changes(old, Some(new), "before");
    mask_changes(new, Some(&unmasked), "after");
}

/// Masks an object, and appends `mark` to each masked value that is different at the same position in `other`.
pub fn mask_changes(object: &mut Value, other: Option<&Value>, mark: &str) {
    let mut masker = Masker { mark, hidden: Vec::new() };
    masker.walk(object, other, "");
}

struct Masker<'a> {
    mark: &'a str,
    /// The values that were replaced.
    hidden: Vec<Value>,
}

impl Masker<'_> {
    /// Visits the value of the field `field`, or an item of its list.
    fn walk(&mut self, value: &mut Value, other: Option<&Value>, field: &str) {
        let kind = value.text("kind").to_owned();
        let first_hidden = self.hidden.len();
        match value {
            Value::Object(fields) => {
                for (key, member) in fields.iter_mut() {
                    let other = other.and_then(|other| other.get(key));
                    let is_secret = is_secret_field(&kind, field, key);
                    if is_secret { self.hide_values(member, other) } else { self.walk(member, other, key) }
                }
            }
            Value::Array(items) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.walk(item, other.and_then(|other| other.as_array()?.get(index)), field);
                }
            }
            Value::String(text) if contains_secret(text) => self.hide(value, other, MASKED_TEXT),
            _ => {}
        }
        if kind == "ResourcePermit" {
            parameters::mask(value, self.hidden.get(first_hidden..).unwrap_or_default());
        }
    }

    /// Hides each value of a map, or else the whole value.
    fn hide_values(&mut self, value: &mut Value, other: Option<&Value>) {
        match value {
            Value::Null => {}
            Value::Object(fields) => {
                fields.iter_mut().for_each(|(key, it)| self.hide(it, other.and_then(|other| other.get(key)), MASK));
            }
            _ => self.hide(value, other, MASK),
        }
    }

    fn hide(&mut self, value: &mut Value, other: Option<&Value>, mask: &str) {
        let differs = other.is_some_and(|other| other != value);
        let masked = if differs { format!("{mask} ({})", self.mark) } else { mask.to_owned() };
        self.hidden.push(std::mem::replace(value, masked.into()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json::to_string;

    fn read(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    fn masked(text: &str) -> Value {
        let mut object = read(text);
        mask(&mut object);
        object
    }

    #[test]
    fn secret_values_are_masked_wherever_they_are() {
        for object in [
            "{kind: Secret, data: {password: hunter2}}",
            "{kind: Secret, stringData: {password: hunter2}}",
            "{metadata: {annotations: {kubectl.kubernetes.io/last-applied-configuration: hunter2}}}",
            "{metadata: {annotations: {app.oam.dev/last-applied-configuration: hunter2}}}",
            r#"{metadata: {annotations: {copy: '{"data":{"password":"hunter2"},"kind":"Secret"}'}}}"#,
            "{kind: ResourceTracker, spec: {managedResources: [{kind: Secret, raw: {kind: Secret, data: {a: hunter2}}}]}}",
            "{kind: ResourceTracker, spec: {compression: {type: zstd, data: hunter2}}}",
            "{kind: Application, spec: {components: [{properties: {objects: [{kind: Secret, data: {a: hunter2}}]}}]}}",
            "{kind: Application, spec: {components: [{traits: [{properties: {secret: [{data: {a: hunter2}}]}}]}]}}",
            "{kind: TenantResource, spec: {resources: [{rawItems: [{kind: Secret, data: {a: hunter2}}]}]}}",
            r#"{kind: TenantResource, spec: {resources: [{generators: [{template: "kind: Secret\r\ndata:\n  a: hunter2"}]}]}}"#,
            r#"{kind: ComponentDefinition, template: 'output: {kind: "Secret", stringData: a: "hunter2"}'}"#,
        ] {
            let shown = to_string(&masked(object));
            assert!(!shown.contains("hunter2") && shown.contains(MASK), "{shown}");
        }
    }

    #[test]
    fn other_values_stay_visible() {
        for object in [
            "{kind: ConfigMap, data: {a: 'compression: gzip', b: Secret}}",
            r#"{kind: ConfigMap, data: {a: "kind: SecretStore\ndata: x", b: "kind: Secret\nmetadata: {name: a}"}}"#,
            "{kind: Pod, spec: {volumes: [{secret: {secretName: a}}]}}",
            "{kind: Secret, type: Opaque, data: null}",
        ] {
            assert_eq!(masked(object), read(object));
        }
    }

    #[test]
    fn a_changed_value_differs_after_masking() {
        let (mut old, mut new) =
            (read("{kind: Secret, data: {a: '1', b: '2'}}"), read("{kind: Secret, data: {a: '1', b: '3', c: '4'}}"));
        mask_pair(&mut old, &mut new);
        assert_eq!(old.sub("data"), &read("{a: '***', b: '*** (before)'}"));
        assert_eq!(new.sub("data"), &read("{a: '***', b: '*** (after)', c: '***'}"));
    }

    #[test]
    fn a_parameter_is_masked_if_it_may_be_in_a_secret() {
        let params = "{name: web, db: {password: hunter2}, pin: 1234, hashed: abc, debug: true}";
        let all = "{name: '***', db: {password: '***'}, pin: '***', hashed: '***', debug: true}";
        let some = &all.replace("name: '***'", "name: web");
        let secret = "{kind: Secret, metadata: {name: web-1234}, data: {a: dTpodW50ZXIy}, stringData: {b: '1234'}}";
        for (phase, target, expected) in [
            ("Requested", secret, some.as_str()),
            ("Requested", "{kind: ConfigMap}", params),
            // The rendering is incomplete, so a Secret may be missing.
            ("Created", "{kind: ConfigMap}", all),
        ] {
            let status = format!("{{phase: {phase}, request: {{resources: [{{targets: [{target}]}}]}}}}");
            let permit = masked(&format!("{{kind: ResourcePermit, spec: {{params: {params}}}, status: {status}}}"));
            assert_eq!(permit.sub("spec").sub("params"), &read(expected), "{phase} {target}");
        }
    }
}
