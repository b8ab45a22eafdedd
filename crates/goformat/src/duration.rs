//! Durations in the grammar of Go's `time.ParseDuration`.

use crate::quote;

const SECOND: u64 = 1_000_000_000;
const DAY: u64 = 86_400 * SECOND;
/// The magnitude of the most negative duration.
const LIMIT: u64 = 1 << 63;

/// Parses a duration such as `1h30m`, `-1.5s` or `0` into nanoseconds. The error is Go's message.
pub fn parse(text: &str) -> Result<i64, String> {
    parse_units(text, go_unit)
}

/// Parses like [`parse`], and also accepts days (`d`) and weeks (`w`).
pub fn parse_with_days(text: &str) -> Result<i64, String> {
    parse_units(text, |unit| match unit {
        "d" => Some(DAY),
        "w" => Some(7 * DAY),
        _ => go_unit(unit),
    })
}

fn go_unit(name: &str) -> Option<u64> {
    Some(match name {
        "ns" => 1,
        // The micro sign and the Greek letter mu.
        "us" | "\u{b5}s" | "\u{3bc}s" => 1_000,
        "ms" => 1_000_000,
        "s" => SECOND,
        "m" => 60 * SECOND,
        "h" => 3_600 * SECOND,
        _ => return None,
    })
}

fn parse_units(text: &str, unit_of: fn(&str) -> Option<u64>) -> Result<i64, String> {
    let invalid = || format!("time: invalid duration {}", quote(text));
    let mut rest = text.strip_prefix(['-', '+']).unwrap_or(text);
    match rest {
        "0" => return Ok(0),
        "" => return Err(invalid()),
        _ => {}
    }
    let mut total = 0i128;
    while !rest.is_empty() {
        let (whole, tail) = split_digits(rest);
        let (fraction, tail) = tail.strip_prefix('.').map_or(("", tail), split_digits);
        if whole.is_empty() && fraction.is_empty() {
            return Err(invalid());
        }
        let whole = whole.bytes().try_fold(0, append_digit).ok_or_else(invalid)?;
        let (name, tail) = tail.split_at(tail.find(|c: char| c == '.' || c.is_ascii_digit()).unwrap_or(tail.len()));
        let unit = unit_of(name).ok_or_else(|| match name {
            "" => format!("time: missing unit in duration {}", quote(text)),
            _ => format!("time: unknown unit {} in duration {}", quote(name), quote(text)),
        })?;
        total += i128::from(whole) * i128::from(unit) + i128::from(fraction_of(unit, fraction));
        if total > i128::from(LIMIT) {
            return Err(invalid());
        }
        rest = tail;
    }
    i64::try_from(if text.starts_with('-') { -total } else { total }).map_err(|_| invalid())
}

fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take_while(u8::is_ascii_digit).count())
}

fn append_digit(number: u64, digit: u8) -> Option<u64> {
    number.checked_mul(10)?.checked_add(u64::from(digit - b'0')).filter(|number| *number <= LIMIT)
}

/// Returns `0.DIGITS` units in nanoseconds, with Go's floating-point rounding.
fn fraction_of(unit: u64, digits: &str) -> u64 {
    let (mut numerator, mut denominator) = (0, 1f64);
    for digit in digits.bytes() {
        let Some(longer) = append_digit(numerator, digit) else { break };
        (numerator, denominator) = (longer, denominator * 10.0);
    }
    (numerator as f64 * (unit as f64 / denominator)) as u64
}
