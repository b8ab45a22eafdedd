//! Protobuf: no input panics, and every accepted object can be stored as JSON.

#![no_main]

use kinds::protobuf;
use object::json;

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    if let Ok(value) = protobuf::read(data) {
        json::parse(&json::to_vec(&value)).unwrap();
        protobuf::write(&value);
    }
});
