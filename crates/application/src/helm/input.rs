//! Encodes values for Helm's standard input, and compares them with the values that Helm stores.

use object::{Value, json};

/// The size of the buffer through which Helm 4 reads values, in bytes.
const READ_BUFFER: usize = 4096;

/// Returns values as one line of YAML that Helm reads unchanged.
pub(super) fn encode(values: &Value) -> Vec<u8> {
    let (mut flow, mut text) = (String::new(), String::new());
    write(&mut flow, values);
    for character in flow.chars() {
        match character {
            // YAML rejects these, or treats them as a line break or a byte order mark.
            '\u{7f}'..='\u{9f}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => {
                text += &format!("\\u{:04x}", u32::from(character));
            }
            _ => text.push(character),
        }
    }
    // See `loses_last_line`.
    text.push('\n');
    text.into_bytes()
}

/// Writes JSON in which a long key is marked with `?`. YAML limits other keys to 1,024 characters, including escapes.
fn write(out: &mut String, value: &Value) {
    const LONGEST_PLAIN_KEY: usize = 128;
    match value {
        Value::Object(fields) => {
            out.push('{');
            for (index, (key, field)) in fields.iter().enumerate() {
                out.push_str(if index > 0 { "," } else { "" });
                out.push_str(if key.len() > LONGEST_PLAIN_KEY { "? " } else { "" });
                json::write_string(out, key);
                out.push(':');
                write(out, field);
            }
            out.push('}');
        }
        Value::Array(items) => {
            out.push('[');
            for (index, item) in items.iter().enumerate() {
                out.push_str(if index > 0 { "," } else { "" });
                write(out, item);
            }
            out.push(']');
        }
        scalar => json::write(out, scalar),
    }
}

/// Returns whether Helm 4 silently ignores the last line of a values file. It does so if the line has no line break and
/// ends exactly where the read buffer ends.
pub fn loses_last_line(file: &[u8]) -> bool {
    let last = file.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
    !last.is_empty() && last.len().is_multiple_of(READ_BUFFER)
}

/// Returns whether Helm has `stored` the values that it was `given`. Helm holds every number as a float.
pub(super) fn is_same(given: &Value, stored: &Value) -> bool {
    match (given, stored) {
        (Value::Object(given), Value::Object(stored)) => given
            .join(stored)
            .all(|(_, given, stored)| is_same(given.unwrap_or(&Value::Null), stored.unwrap_or(&Value::Null))),
        (Value::Array(given), Value::Array(stored)) => {
            given.len() == stored.len() && given.iter().zip(stored).all(|(given, stored)| is_same(given, stored))
        }
        _ => given == stored || number(given).is_some_and(|given| Some(given) == number(stored)),
    }
}

fn number(value: &Value) -> Option<f64> {
    match value {
        Value::Int(integer) => Some(*integer as f64),
        Value::Float(float) => Some(*float),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::yaml;
    use object::map;

    #[test]
    fn encoded_values_survive_a_yaml_parser() {
        let values = Value::from(map! { "a\u{85}" => "\u{7f} \u{85} \u{9f}\u{2028}\u{feff}\u{ffff}é😀" });
        assert_eq!(object::yaml::parse(&encode(&values)), Ok(values));
    }

    #[test]
    fn encoded_values_have_no_unterminated_line() {
        let values = Value::from(map! { "a" => "x".repeat(READ_BUFFER - r#"{"a":""}"#.len()) });
        assert!(loses_last_line(&json::to_vec(&values)));
        assert!(!loses_last_line(&encode(&values)));
        assert!(!loses_last_line(b"a: 1") && !loses_last_line(b""));
    }

    #[test]
    fn only_the_representation_of_stored_values_may_differ() {
        for (given, stored, expected) in [
            ("{a: 1.0, b: [9007199254740993]}", "{a: 1, b: [9007199254740992]}", true),
            ("{a: null}", "{}", true),
            ("{a: 1}", "{}", false),
            ("{}", "{a: 1}", false),
            ("{a: {b: [1, 2]}}", "{a: {b: [1]}}", false),
            ("{a: '1'}", "{a: 1}", false),
        ] {
            assert_eq!(is_same(&yaml(given), &yaml(stored)), expected, "{given} {stored}");
        }
    }
}
