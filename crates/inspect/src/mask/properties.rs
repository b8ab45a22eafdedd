//! The properties of Applications. A definition can put any of them into a Secret, and only rendering shows which.

use super::parameters::mask_unless;
use kinds::read::Read;
use object::Value;

/// The kinds of `core.oam.dev` that have properties.
const KINDS: [&str; 5] = ["Application", "ApplicationRevision", "Policy", "Workflow", "WorkflowRun"];

/// Masks every string and number among the properties of an object, and of the objects that it embeds.
pub(crate) fn mask(object: &mut Value) {
    walk(object, false);
}

fn walk(value: &mut Value, is_inside: bool) {
    let is_inside =
        is_inside || value.text("apiVersion").starts_with("core.oam.dev/") && KINDS.contains(&value.text("kind"));
    match value {
        Value::Object(fields) => {
            for (key, member) in fields.iter_mut() {
                if is_inside && confidential::is_free_form(key) {
                    mask_unless(member, &mut |_| false);
                } else {
                    walk(member, is_inside);
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| walk(item, is_inside)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use crate::ownership::TypedObject;

    #[test]
    fn the_ownership_view_has_no_values_of_properties() {
        let spec = "{components: [{name: db, properties: {a: %, on: true}, traits: [{properties: {b: [%]}}]}]}";
        for (object, is_masked) in [
            (format!("{{@Application, spec: {spec}}}"), true),
            (format!("{{@ApplicationRevision, spec: {{application: {{spec: {spec}}}}}}}"), true),
            ("{@ApplicationRevision, status: {workflowContext: {vars: %}}}".to_owned(), true),
            ("{@Policy, type: override, properties: {components: [{properties: {a: %}}]}}".to_owned(), true),
            ("{@Workflow, steps: [{name: s, subSteps: [{properties: {a: %}}]}]}".to_owned(), true),
            (format!("{{@ResourceTracker, raw: {{@Application, spec: {spec}}}}}"), true),
            ("{apiVersion: example.com/v1, kind: Policy, properties: {a: %}}".to_owned(), false),
        ] {
            let object = object.replace('@', "apiVersion: core.oam.dev/v1beta1, kind: ");
            let with = |value| object::yaml::parse(object.replace('%', value).as_bytes()).unwrap();
            for value in ["hunter2", "4711"] {
                let expected = with(if is_masked { "'***'" } else { value });
                assert_eq!(TypedObject::offline(with(value)).masked().object, expected);
            }
        }
    }
}
