//! Label and field selectors: no input panics.

#![no_main]

use object::selector::{Fields, Labels};

libfuzzer_sys::fuzz_target!(|text: &str| {
    let labels = object::map! { "a" => "1", "b" => "" };
    let from_object = object::json::parse(text.as_bytes()).ok().and_then(|value| Labels::from_object(&value).ok());
    for selector in Labels::parse(text).into_iter().chain(from_object) {
        assert_eq!(selector.matches(None), selector.matches(Some(&object::Map::new())));
        selector.matches(Some(&labels));
    }
    if let Ok(selector) = Fields::parse(text) {
        selector.matches(|_| "a".into());
    }
});
