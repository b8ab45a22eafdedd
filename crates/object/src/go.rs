//! Go's ways to print a value. Messages of the API server carry them, so they are reproduced to the byte.

use crate::Value;
use std::fmt::Write;

pub use goformat::{is_print, quote, quote_char};

/// Formats a float like `strconv.FormatFloat(f, 'g', -1, 64)` and `%v`: the shortest digits, with an exponent below
/// 1e-4 and from 1e+06 on.
pub fn float(f: f64) -> String {
    let (digits, exp, negative) = match shortest(f) {
        Ok(parts) => parts,
        Err(special) => return special.to_owned(),
    };
    // strconv takes a precision of 6 for this decision when it looks for the shortest digits.
    if !(-4..6).contains(&exp) { scientific(&digits, exp, negative, 2) } else { positional(&digits, exp, negative) }
}

/// A float as `encoding/json` writes it: shortest digits, exponents only below 1e-6 and from 1e21 on.
pub fn json_float(f: f64) -> String {
    let (digits, exp, negative) = match shortest(f) {
        Ok(parts) => parts,
        Err(special) => return special.to_owned(),
    };
    if f != 0.0 && (f.abs() < 1e-6 || f.abs() >= 1e21) {
        scientific(&digits, exp, negative, 1)
    } else {
        positional(&digits, exp, negative)
    }
}

/// The shortest decimal digits that read back as `f`, the exponent of the first digit, and the sign.
fn shortest(f: f64) -> Result<(String, i32, bool), &'static str> {
    if f.is_nan() {
        return Err("NaN");
    }
    if f.is_infinite() {
        return Err(if f > 0.0 { "+Inf" } else { "-Inf" });
    }
    let text = format!("{:e}", f.abs());
    let (mantissa, exp) = text.split_once('e').unwrap_or((&text, "0"));
    let digits: String = mantissa.chars().filter(|c| *c != '.').collect();
    Ok((digits, exp.parse().unwrap_or(0), f.is_sign_negative()))
}

fn scientific(digits: &str, exp: i32, negative: bool, exp_width: usize) -> String {
    let mut out = String::new();
    if negative {
        out.push('-');
    }
    out.push_str(&digits[..1]);
    if digits.len() > 1 {
        out.push('.');
        out.push_str(&digits[1..]);
    }
    let _ = write!(out, "e{}{:0width$}", if exp < 0 { '-' } else { '+' }, exp.abs(), width = exp_width);
    out
}

fn positional(digits: &str, exp: i32, negative: bool) -> String {
    let mut out = String::new();
    if negative {
        out.push('-');
    }
    if exp < 0 {
        out.push_str("0.");
        out.extend(std::iter::repeat_n('0', (-exp - 1) as usize));
        out.push_str(digits);
    } else {
        let whole = exp as usize + 1;
        if digits.len() <= whole {
            out.push_str(digits);
            out.extend(std::iter::repeat_n('0', whole - digits.len()));
        } else {
            out.push_str(&digits[..whole]);
            out.push('.');
            out.push_str(&digits[whole..]);
        }
    }
    out
}

/// Formats a value as `%v` prints the output of Go's JSON decoder: `map[a:1 b:[x y]]`, and `<nil>` for null.
pub fn plain(value: &Value) -> String {
    let mut out = String::new();
    push_plain(&mut out, value);
    out
}

fn push_plain(out: &mut String, value: &Value) {
    match value {
        Value::Null => out.push_str("<nil>"),
        Value::Bool(b) => out.push_str(if *b { "true" } else { "false" }),
        Value::Int(i) => {
            let _ = write!(out, "{i}");
        }
        Value::Float(f) => out.push_str(&float(*f)),
        Value::String(s) => out.push_str(s),
        Value::Array(items) => {
            out.push('[');
            for (i, item) in items.iter().enumerate() {
                if i > 0 {
                    out.push(' ');
                }
                push_plain(out, item);
            }
            out.push(']');
        }
        Value::Object(members) => {
            out.push_str("map[");
            for (i, (k, v)) in members.iter().enumerate() {
                if i > 0 {
                    out.push(' ');
                }
                out.push_str(k);
                out.push(':');
                push_plain(out, v);
            }
            out.push(']');
        }
    }
}

/// A value in Go's syntax, as `fmt`'s `%#v` prints it: `map[string]interface {}{"a":1}`.
pub fn syntax(value: &Value) -> String {
    let mut out = String::new();
    push_syntax(&mut out, value);
    out
}

fn push_syntax(out: &mut String, value: &Value) {
    match value {
        Value::Null => out.push_str("interface {}(nil)"),
        Value::Bool(b) => out.push_str(if *b { "true" } else { "false" }),
        Value::Int(i) => {
            let _ = write!(out, "{i}");
        }
        Value::Float(f) => out.push_str(&float(*f)),
        Value::String(s) => out.push_str(&quote(s)),
        Value::Array(items) => {
            out.push_str("[]interface {}{");
            for (i, item) in items.iter().enumerate() {
                if i > 0 {
                    out.push_str(", ");
                }
                push_syntax(out, item);
            }
            out.push('}');
        }
        Value::Object(members) => {
            out.push_str("map[string]interface {}{");
            for (i, (k, v)) in members.iter().enumerate() {
                if i > 0 {
                    out.push_str(", ");
                }
                out.push_str(&quote(k));
                out.push(':');
                push_syntax(out, v);
            }
            out.push('}');
        }
    }
}

/// The type by which Go holds a value that was decoded without a type, as `%T` prints it.
pub fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "<nil>",
        Value::Bool(_) => "bool",
        Value::Int(_) => "int64",
        Value::Float(_) => "float64",
        Value::String(_) => "string",
        Value::Array(_) => "[]interface {}",
        Value::Object(_) => "map[string]interface {}",
    }
}

/// Returns the name of a value's kind in the errors of Go's JSON decoder.
pub fn json_kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Int(_) | Value::Float(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

/// Go prints a pointer as an arbitrary, meaningless address. This one stands for all.
pub const ADDRESS: &str = "0xc000000000";

/// Bytes in Go's syntax: `[]byte{0x1, 0xff}`.
pub fn bytes(bytes: &[u8]) -> String {
    let mut out = String::from("[]byte{");
    for (i, b) in bytes.iter().enumerate() {
        let _ = write!(out, "{}{b:#x}", if i > 0 { ", " } else { "" });
    }
    out.push('}');
    out
}

/// A list of strings in Go's syntax: `[]string{"a", "b"}`.
pub fn string_list<S: AsRef<str>>(items: &[S]) -> String {
    let quoted: Vec<String> = items.iter().map(|s| quote(s.as_ref())).collect();
    format!("[]string{{{}}}", quoted.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_print_as_in_go() {
        assert_eq!(bytes(&[1, 255]), "[]byte{0x1, 0xff}");
        assert_eq!(bytes(&[]), "[]byte{}");
    }

    #[test]
    fn floats_print_as_in_go() {
        for (f, v, json) in [
            (1.0, "1", "1"),
            (0.1, "0.1", "0.1"),
            (123456.0, "123456", "123456"),
            (1e6, "1e+06", "1000000"),
            (123456789.0, "1.23456789e+08", "123456789"),
            (1e20, "1e+20", "100000000000000000000"),
            (1e21, "1e+21", "1e+21"),
            (1e-4, "0.0001", "0.0001"),
            (1e-5, "1e-05", "0.00001"),
            (1e-7, "1e-07", "1e-7"),
            (-2.5, "-2.5", "-2.5"),
        ] {
            assert_eq!(float(f), v);
            assert_eq!(json_float(f), json);
        }
    }

    #[test]
    fn strings_are_quoted_as_in_go() {
        assert_eq!(quote("a\"b\n\u{1}\u{e9}\u{a0}"), r#""a\"b\n\x01é\u00a0""#);
        assert_eq!(quote_char('\''), r"'\''");
    }

    #[test]
    fn values_print_in_both_forms() {
        let v = Value::Object(crate::map! { "a" => 1, "l" => vec!["x", "y"], "n" => Value::Null });
        assert_eq!(plain(&v), "map[a:1 l:[x y] n:<nil>]");
        assert_eq!(
            syntax(&v),
            r#"map[string]interface {}{"a":1, "l":[]interface {}{"x", "y"}, "n":interface {}(nil)}"#
        );
    }
}
