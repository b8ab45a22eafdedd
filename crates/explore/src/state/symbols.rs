//! Replaces the values that the cluster allocates with their meanings, so that their copies are equal in every run.
//!
//! The address of a Service is random, but `<address of Service default/db>` is not. An empty or outdated copy then
//! differs from the references like any other field.

use super::object::{has_generated_name, is_derived};
use super::volatile::UUID_PATTERN;
use super::{Id, items, text};
use crate::checks::Strictness;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use regex::{Captures, Regex};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// The start of the symbol for a value that its object no longer has.
pub(super) const FORMER: &str = "<former ";

/// Match the texts that can be an allocated value. The name of a Pod is sought last, because it can contain the others.
static CANDIDATES: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let value = format!(r"{UUID_PATTERN}|\b\d{{1,3}}(\.\d{{1,3}}){{3}}\b|\b3\d{{4}}\b");
    [&value, r"(?-u)\b[a-z0-9][a-z0-9-]*-[a-z0-9]{5}\b"].into_iter().flat_map(Regex::new).collect()
});
/// The fields that keep their values, because other rules identify an object by them.
const IDENTITIES: [&str; 3] = ["clusterIP", "clusterIPs", "volumeName"];

/// The allocated values of one cluster, with those that were released again.
#[derive(Debug, Default)]
pub(crate) struct Symbols {
    allocations: BTreeMap<String, Allocation>,
    /// The user's own values, which mean the same in every run.
    literals: BTreeSet<String>,
}

#[derive(Debug)]
struct Allocation {
    meaning: String,
    /// The UID of the object that has the value, until it releases it.
    holder: Option<String>,
}

/// Returns the parts of a text that could be mistaken for an allocated value.
pub(super) fn candidates(text: &str) -> impl Iterator<Item = &str> {
    CANDIDATES.iter().flat_map(move |pattern| pattern.find_iter(text)).map(|found| found.as_str())
}

impl Symbols {
    pub fn new(literals: BTreeSet<String>) -> Symbols {
        Symbols { allocations: BTreeMap::new(), literals }
    }

    /// Records a new version of an object, or its last one if it no longer `exists`.
    pub fn note(&mut self, object: &Value, exists: bool) {
        let uid = text(&object["metadata"]["uid"]);
        for allocation in self.allocations.values_mut() {
            allocation.holder.take_if(|holder| holder == uid);
        }
        for (value, meaning) in allocations(object).into_iter().filter(|_| exists) {
            if !self.literals.contains(&value) {
                self.allocations.insert(value, Allocation { meaning, holder: Some(uid.to_owned()) });
            }
        }
    }

    /// Returns an object with symbols in the place of allocated values, if it has any.
    pub fn resolve(&self, object: &Value) -> Option<Value> {
        let is_secret = Id::of(object).builtin_kind() == "Secret";
        let mut resolved = object.clone();
        for (key, value) in resolved.as_object_mut()? {
            match (key.as_str(), value) {
                ("metadata", Value::Object(metadata)) => {
                    let marks = metadata.iter_mut().filter(|(key, _)| matches!(key.as_str(), "labels" | "annotations"));
                    marks.for_each(|(_, value)| self.substitute(value));
                }
                ("data", Value::Object(data)) if is_secret => {
                    for value in data.values_mut() {
                        let plaintext = STANDARD.decode(text(value)).ok().and_then(|it| String::from_utf8(it).ok());
                        if let Some(plaintext) = plaintext {
                            *value = STANDARD.encode(self.replace(plaintext)).into();
                        }
                    }
                }
                (_, value) => self.substitute(value),
            }
        }
        (resolved != *object).then_some(resolved)
    }

    fn substitute(&self, value: &mut Value) {
        match value {
            Value::Object(map) => {
                let fields = map.iter_mut().filter(|(key, _)| !IDENTITIES.contains(&key.as_str()));
                fields.for_each(|(_, field)| self.substitute(field));
            }
            Value::Array(list) => list.iter_mut().for_each(|item| self.substitute(item)),
            Value::String(text) => *text = self.replace(std::mem::take(text)),
            Value::Number(number) => {
                if let Some(symbol) = self.symbol(&number.to_string()) {
                    *value = symbol.into();
                }
            }
            Value::Null | Value::Bool(_) => {}
        }
    }

    fn replace(&self, text: String) -> String {
        let symbol = |found: &Captures<'_>| self.symbol(&found[0]).unwrap_or_else(|| found[0].to_owned());
        CANDIDATES.iter().fold(text, |text, pattern| pattern.replace_all(&text, symbol).into_owned())
    }

    /// Returns whether the cluster has allocated a value, or the user has written it.
    pub fn knows(&self, value: &str) -> bool {
        self.allocations.contains_key(value) || self.literals.contains(value)
    }

    fn symbol(&self, value: &str) -> Option<String> {
        let Allocation { meaning, holder } = self.allocations.get(value)?;
        Some(if holder.is_some() { format!("<{meaning}>") } else { format!("{FORMER}{meaning}>") })
    }
}

/// Returns the values that the cluster has allocated to an object, each with its meaning.
fn allocations(object: &Value) -> Vec<(String, String)> {
    let Value::Object(_) = object["metadata"] else { return Vec::new() };
    let (metadata, spec, status) = (&object["metadata"], &object["spec"], &object["status"]);
    let id = Id::of(object);
    let holder = Id { name: stable_name(&id, metadata), ..id.clone() };
    let mut values = Vec::new();
    let mut add = |value: &Value, noun: &str| {
        let value = value.as_u64().map_or_else(|| text(value).to_owned(), |number| number.to_string());
        values.push((value, format!("{noun} of {holder}")));
    };
    add(&metadata["uid"], "UID");
    match id.builtin_kind() {
        "Pod" => {
            if status["podIP"] != status["hostIP"] {
                add(&status["podIP"], "address");
            }
            // The names of compared objects are paired by other means.
            if holder != id && is_derived(&id, metadata, Strictness::Strict) {
                add(&metadata["name"], "name");
            }
        }
        "Service" => {
            add(&spec["clusterIP"], "address");
            items(&status["loadBalancer"]["ingress"]).iter().for_each(|it| add(&it["ip"], "external address"));
            // A client owns the ports that it has chosen itself.
            if !metadata["managedFields"].to_string().contains("\"f:nodePort\"") {
                for port in items(&spec["ports"]) {
                    add(&port["nodePort"], &format!("node port for {}", port["port"]));
                }
            }
        }
        _ => {}
    }
    values
}

/// Returns the name of an object, with `*` for a generated suffix and for the hash of its Pod template.
fn stable_name(id: &Id, metadata: &Value) -> String {
    let name = match has_generated_name(id, metadata) {
        true => format!("{}*", text(&metadata["generateName"])),
        false => id.name.clone(),
    };
    match text(&metadata["labels"]["pod-template-hash"]) {
        "" => name,
        hash => name.replace(&format!("-{hash}"), ""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn service(uid: &str, address: &str) -> Value {
        let spec = json!({"clusterIP": address, "ports": [{"port": 80, "nodePort": 31234}]});
        json!({"kind": "Service", "metadata": {"name": "db", "uid": uid}, "spec": spec})
    }

    fn resolve(symbols: &Symbols, value: Value) -> Value {
        let object = json!({"kind": "ConfigMap", "metadata": {}, "data": {"a": value}});
        symbols.resolve(&object).unwrap_or(object)["data"]["a"].clone()
    }

    #[test]
    fn a_copy_shows_whether_its_value_is_still_allocated() {
        let mut symbols = Symbols::default();
        symbols.note(&service("1", "10.0.0.2"), true);
        symbols.note(&service("1", "10.0.0.2"), false);
        symbols.note(&service("2", "10.0.0.25"), true);
        for (value, expected) in [
            (json!("tcp://10.0.0.25:80"), json!("tcp://<address of Service db>:80")),
            (json!("10.0.0.2"), json!("<former address of Service db>")),
            (json!("10.0.0.250 110.0.0.25 312345"), json!("10.0.0.250 110.0.0.25 312345")),
            (json!(31234), json!("<node port for 80 of Service db>")),
        ] {
            assert_eq!(resolve(&symbols, value), expected);
        }
    }

    #[test]
    fn a_value_that_a_client_has_chosen_stays() {
        let mut symbols = Symbols::new(candidates("clusterIP: 10.0.0.25").map(str::to_owned).collect());
        let mut service = service("1", "10.0.0.25");
        service["metadata"]["managedFields"] = json!([{"fieldsV1": {"f:nodePort": {}}}]);
        symbols.note(&service, true);
        assert_eq!(resolve(&symbols, json!("10.0.0.25:31234")), "10.0.0.25:31234");
    }

    #[test]
    fn the_pods_of_a_deployment_are_interchangeable() {
        let uid = "00000001-0000-4000-8000-000000000000";
        let metadata = json!({
            "name": "web-5d4f-x7k2p",
            "generateName": "web-5d4f-",
            "uid": uid,
            "labels": {"pod-template-hash": "5d4f"},
            "ownerReferences": [{"apiVersion": "apps/v1"}],
        });
        let mut symbols = Symbols::default();
        symbols.note(&json!({"kind": "Pod", "metadata": metadata, "status": {"podIP": "10.244.0.2"}}), true);
        let resolved = resolve(&symbols, json!(format!("web-5d4f-x7k2p.web 10.244.0.2 {uid}")));
        assert_eq!(resolved, "<name of Pod web-*>.web <address of Pod web-*> <UID of Pod web-*>");
    }

    #[test]
    fn the_values_of_a_secret_are_decoded_first() {
        let mut symbols = Symbols::default();
        symbols.note(&service("1", "10.0.0.25"), true);
        let secret = |url: &str| json!({"kind": "Secret", "metadata": {}, "data": {"url": STANDARD.encode(url)}});
        assert_eq!(symbols.resolve(&secret("a@10.0.0.25")), Some(secret("a@<address of Service db>")));
        assert_eq!(symbols.resolve(&secret("a@db")), None);
    }
}
