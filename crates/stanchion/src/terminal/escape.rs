//! Keeps text from the cluster from controlling the terminal.

use object::Value;
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

/// Stands for the start of a colour sequence until the text is printed. It is random, so input cannot contain it.
static STYLE_MARKER: LazyLock<String> = LazyLock::new(|| format!("<{:016x}>", RandomState::new().hash_one(0)));

/// Returns `text` as one line, with control characters, line separators and bidirectional overrides escaped.
pub fn escape(text: &str) -> String {
    replace(text, |c| c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'))
}

/// Returns a copy of `value` for display, with [`escape`] applied to every string and key.
pub fn printable(value: &Value) -> Value {
    match value {
        Value::String(text) => escape(text).into(),
        Value::Array(items) => Value::Array(items.iter().map(printable).collect()),
        Value::Object(fields) => {
            Value::Object(fields.iter().map(|(key, value)| (escape(key), printable(value))).collect())
        }
        other => other.clone(),
    }
}

/// Marks `text` to be printed with an SGR attribute.
pub(super) fn styled(code: u8, text: &str) -> String {
    format!("{marker}{code}m{text}{marker}0m", marker = *STYLE_MARKER)
}

/// Escapes `text` for the terminal. The escapes are those of JSON, so JSON keeps its meaning.
pub(super) fn output(text: &str) -> String {
    replace(text, |c| c.is_control() && !matches!(c, '\n' | '\t')).replace(&*STYLE_MARKER, "\x1b[")
}

fn replace(text: &str, is_unsafe: impl Fn(char) -> bool) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            _ if !is_unsafe(c) => out.push(c),
            '\n' | '\r' | '\t' => out.extend(c.escape_default()),
            _ => out.push_str(&format!("\\u{:04x}", u32::from(c))),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{json, map};

    #[test]
    fn a_field_stays_on_one_line() {
        assert_eq!(escape("ü\nb\r\x1b[8m\u{9b}\u{202e}"), r"ü\nb\r\u001b[8m\u009b\u202e");
        assert_eq!(printable(&map! { "a\n" => vec!["b\n"] }.into()), map! { r"a\n" => vec![r"b\n"] }.into());
    }

    #[test]
    fn only_our_own_colours_reach_the_terminal() {
        assert_eq!(output(&(styled(31, "a") + "\x1b[31m\n")), "\x1b[31ma\x1b[0m\\u001b[31m\n");
    }

    #[test]
    fn json_output_keeps_its_meaning() {
        let value = Value::from("\x1b\x7f\u{9b}\n");
        assert_eq!(json::parse(output(&json::to_string(&value)).as_bytes()).unwrap(), value);
    }
}
