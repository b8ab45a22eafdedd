//! YAML: no input panics, and every accepted document can be stored as JSON.

#![no_main]

use object::{json, yaml};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let _ = yaml::parse_strict(data);
    let documents = yaml::parse_all(data).unwrap_or_default().into_iter().map(|(value, _)| value);
    for value in documents.chain(yaml::parse(data)) {
        json::parse(&json::to_vec(&value)).unwrap();
    }
});
