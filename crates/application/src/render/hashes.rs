//! Hashes that end up in names and pod labels. They follow KubeVela's algorithms, so that a migration does not change them.

use object::{Value, go, json};

use crate::api::names;
use crate::api::spec::Component;

/// Returns `context.revision`: the hash of a component, as Go's `hashstructure` computes it for KubeVela's struct.
pub(super) fn component_revision(component: &Component) -> String {
    let nil = fnv64(&[0; 8]);
    let properties = |value: &Value| match value {
        Value::Null => nil,
        value => {
            let raw = list(json::to_vec(value).into_iter().map(|byte| fnv64(&[byte])));
            record("RawExtension", &[("Raw", raw), ("Object", nil)])
        }
    };
    let traits = component.traits.iter().map(|attached| {
        record("ApplicationTrait", &[("Type", text(&attached.kind)), ("Properties", properties(&attached.properties))])
    });
    let fields = [
        ("Name", text(&component.name)),
        ("Type", text(&component.kind)),
        ("ExternalRevision", text("")),
        ("Properties", properties(&component.properties)),
        ("DependsOn", 0),
        ("Inputs", 0),
        ("Outputs", 0),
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
