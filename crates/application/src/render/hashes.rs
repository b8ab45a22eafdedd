//! Hashes that end up in names and pod labels. They follow KubeVela's algorithms, so that a migration does not change them.

use object::{Value, go, json};

use crate::api::names;
use crate::api::spec::Component;

/// The form of a component that is hashed. In KubeVela it depends on the step that applies the component.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum HashInput {
    /// The component has passed through CUE, which does not escape HTML, and its step has taken over its dependencies.
    #[default]
    Applied,
    /// A `deploy` step uses the component as the API server returned it.
    Deployed,
    /// Release 0.2.0 escaped HTML and omitted the dependencies for every step.
    Released,
}

/// Returns `context.revision`: the hash of a component, as Go's `hashstructure` computes it for KubeVela's struct.
pub(crate) fn component_revision(component: &Component, input: HashInput) -> String {
    let nil = fnv64(&[0; 8]);
    let properties = |value: &Value| match value {
        Value::Null => nil,
        value => {
            let raw = json::to_string(value);
            let raw = if input == HashInput::Applied { unescape_html(&raw) } else { raw };
            let raw = list(raw.bytes().map(|byte| fnv64(&[byte])));
            record("RawExtension", &[("Raw", raw), ("Object", nil)])
        }
    };
    let traits = component.traits.iter().map(|attached| {
        record("ApplicationTrait", &[("Type", text(&attached.kind)), ("Properties", properties(&attached.properties))])
    });
    let if_deployed = |hash| if input == HashInput::Deployed { hash } else { 0 };
    let items = |name, [first, second]: [&str; 2], pairs: &[(String, String)]| {
        if_deployed(list(pairs.iter().map(|pair| record(name, &[(first, text(&pair.1)), (second, text(&pair.0))]))))
    };
    let fields = [
        ("Name", text(&component.name)),
        ("Type", text(&component.kind)),
        ("ExternalRevision", text("")),
        ("Properties", properties(&component.properties)),
        ("DependsOn", if_deployed(list(component.depends_on.iter().map(|name| text(name))))),
        ("Inputs", items("InputItem", ["ParameterKey", "From"], &component.inputs)),
        ("Outputs", items("OutputItem", ["ValueFrom", "Name"], &component.outputs)),
        ("Traits", list(traits)),
        ("Scopes", nil),
        ("ReplicaKey", text(&component.replica_key)),
    ];
    format!("{:x}", record("ApplicationComponent", &fields))
}

/// Returns the name of an output that has none: component, trait type, and a hash of Go's dump of the object.
pub(super) fn output_name(object: &Value, app: &str, component: &str, kind: &str, output: &str) -> String {
    let mut object = object.clone();
    let labels = object.object_entry("metadata").object_entry("labels");
    for (key, value) in [
        (names::APP_NAME, app),
        (names::COMPONENT, component),
        (names::TRAIT_TYPE, kind),
        (names::TRAIT_RESOURCE, output),
    ] {
        labels.insert(key, value);
    }
    let dumped = format!("(unstructured.Unstructured){{Object:{}}}", dump(&object));
    let hash = dumped.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    let suffix: String =
        hash.to_string().bytes().map(|digit| char::from(b"456789bcdf"[usize::from(digit - b'0')])).collect();
    format!("{component}-{}-{suffix}", kind.to_lowercase())
}

fn unescape_html(json: &str) -> String {
    let unescape = |part: &str| part.replace(r"\u003c", "<").replace(r"\u003e", ">").replace(r"\u0026", "&");
    json.split(r"\\").map(unescape).collect::<Vec<_>>().join(r"\\")
}

fn dump(value: &Value) -> String {
    match value {
        Value::Null => "(interface {})<nil>".to_owned(),
        Value::Bool(value) => format!("(bool){value}"),
        Value::Int(value) => format!("(int64){value}"),
        Value::Float(value) => format!("(float64){}", go::float(*value)),
        Value::String(value) => format!("(string){value}"),
        Value::Array(items) => format!("([]interface {{}})[{}]", items.iter().map(dump).collect::<Vec<_>>().join(" ")),
        Value::Object(fields) => {
            let fields: Vec<String> = fields.iter().map(|(name, field)| format!("{name}:{}", dump(field))).collect();
            format!("(map[string]interface {{}})map[{}]", fields.join(" "))
        }
    }
}

fn fnv64(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| hash.wrapping_mul(0x0100_0000_01b3) ^ u64::from(*byte))
}

fn text(text: &str) -> u64 {
    fnv64(text.as_bytes())
}

fn pair(first: u64, second: u64) -> u64 {
    fnv64([first.to_le_bytes(), second.to_le_bytes()].as_flattened())
}

fn list(items: impl Iterator<Item = u64>) -> u64 {
    items.fold(0, pair)
}

fn record(name: &str, fields: &[(&str, u64)]) -> u64 {
    fields.iter().fold(text(name), |hash, (name, value)| fnv64(&(hash ^ pair(text(name), *value)).to_le_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revisions_equal_those_that_vela_core_computed() {
        let common = r#""type":"note","properties":{"k":"a && <b> \\u0026 é","m":{"x":1}}"#;
        let giving = r#""name":"a","traits":[{"type":"mark","properties":{"z":"<"}}],"outputs":[{"name":"o","valueFrom":"output.data.rev"}]"#;
        for (own, expected) in [
            (giving, ["738a81826b7ce63f", "f8a109c9b3d0e14a"]),
            (r#""name":"b","dependsOn":["a"]"#, ["84e40f80e0dcbd46", "758af2488cba43cb"]),
        ] {
            let component = Component::read(&json::parse(format!("{{{own},{common}}}").as_bytes()).unwrap());
            let hashes = [HashInput::Applied, HashInput::Deployed].map(|input| component_revision(&component, input));
            assert_eq!(hashes, expected, "{own}");
        }
    }
}
