//! JSON: all readers agree, and written JSON reads back.

#![no_main]

use object::json;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let parsed = json::parse(data).ok();
    assert_eq!(json::parse_strict(data).ok().map(|(value, _)| value), parsed);
    if let Some(value) = parsed {
        // A whole float is written as an integer, so compare after one round trip.
        let normalized = json::parse(&json::to_vec(&value)).unwrap();
        assert_eq!(json::parse(&json::to_vec(&normalized)).unwrap(), normalized);
    }
});
