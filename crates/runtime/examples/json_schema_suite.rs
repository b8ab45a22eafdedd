//! Runs files of the official JSON Schema Test Suite, and prints the cases that do not pass:
//! `cargo run -p runtime --example json_schema_suite -- SUITE/tests/draft2020-12/*.json`.

use object::{Value, json};
use runtime::json_schema::{check_schema, validate};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (mut passed, mut unsupported, mut different) = (0, 0, 0);
    let name = |value: &Value| value.str_at(&["description"]).unwrap_or_default().to_owned();
    for file in std::env::args().skip(1) {
        for group in json::parse(&std::fs::read(&file)?)?.as_array().ok_or("expected a list of groups")? {
            let schema = group.get("schema").ok_or("a group has no schema")?;
            let cases = group.get("tests").and_then(Value::as_array).ok_or("a group has no tests")?;
            if let Err(error) = check_schema(schema) {
                println!("unsupported: {file}: {}: {error}", name(group));
                unsupported += cases.len();
                continue;
            }
            for case in cases {
                let is_valid = validate(Some(schema), case.get("data").ok_or("a case has no data")?).is_ok();
                if case.get("valid") == Some(&Value::Bool(is_valid)) {
                    passed += 1;
                } else {
                    println!("different: {file}: {}: {}", name(group), name(case));
                    different += 1;
                }
            }
        }
    }
    println!("{passed} passed, {unsupported} unsupported, {different} different");
    Ok(())
}
