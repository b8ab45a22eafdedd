//! Go templates: parsing and rendering end within their limits and never panic.

#![no_main]

use template::{Data, Functions, Limits, Settings, Template};

libfuzzer_sys::fuzz_target!(|text: &str| {
    let Ok(template) = Template::parse("t", text, Functions::Sprig) else { return };
    let data = object::json::parse(br#"{"s":"text","n":3,"f":1.5,"l":[1,"a",null],"m":{"k":{"b":true}}}"#).unwrap();
    let limits = Limits { output: 1 << 16, steps: 5_000, values: 1 << 18 };
    if let Ok(output) = template.render(&Data::from(&data), &Settings { limits, ..Settings::default() }) {
        assert!(output.len() <= limits.output);
    }
});
