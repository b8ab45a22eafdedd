//! CronJob schedules in the grammar of robfig/cron's `ParseStandard`.

use crate::{duration, quote};

/// A schedule without its time zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Schedule {
    /// Minute, hour, day of the month, month and day of the week.
    Fields([Field; 5]),
    /// `@every DURATION`, in whole seconds and at least one.
    Every(i64),
}

/// The values that one field of a schedule matches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Field {
    /// Bit `n` is set if the value `n` matches.
    pub bits: u64,
    /// Whether the field is `*` or `?`. If one of the two day fields is, the other one alone selects the days.
    pub any: bool,
}

struct Bounds {
    min: u64,
    max: u64,
    names: &'static [&'static str],
}

const MONTHS: [&str; 12] = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const BOUNDS: [Bounds; 5] = [
    Bounds { min: 0, max: 59, names: &[] },
    Bounds { min: 0, max: 23, names: &[] },
    Bounds { min: 1, max: 31, names: &[] },
    Bounds { min: 1, max: 12, names: &MONTHS },
    Bounds { min: 0, max: 6, names: &["sun", "mon", "tue", "wed", "thu", "fri", "sat"] },
];

/// Parses a schedule, and returns it with the time zone that its `TZ=` or `CRON_TZ=` prefix names.
pub fn parse(text: &str) -> Result<(Schedule, Option<&str>), String> {
    if text.is_empty() {
        return Err("empty spec string".to_owned());
    }
    let Some(zoned) = text.strip_prefix("TZ=").or_else(|| text.strip_prefix("CRON_TZ=")) else {
        return Ok((schedule(text)?, None));
    };
    let (zone, rest) = zoned.split_once(' ').unwrap_or((zoned, ""));
    Ok((schedule(rest.trim())?, Some(zone)))
}

fn schedule(text: &str) -> Result<Schedule, String> {
    if let Some(interval) = text.strip_prefix("@every ") {
        let nanos = duration::parse(interval).map_err(|cause| format!("failed to parse duration {text}: {cause}"))?;
        return Ok(Schedule::Every((nanos / 1_000_000_000).max(1)));
    }
    let expanded = match text {
        "@yearly" | "@annually" => "0 0 1 1 *",
        "@monthly" => "0 0 1 * *",
        "@weekly" => "0 0 * * 0",
        "@daily" | "@midnight" => "0 0 * * *",
        "@hourly" => "0 * * * *",
        _ if text.starts_with('@') => return Err(format!("unrecognized descriptor: {text}")),
        _ => text,
    };
    let parts: Vec<&str> = expanded.split_whitespace().collect();
    if parts.len() != BOUNDS.len() {
        return Err(format!("expected exactly 5 fields, found {}: [{}]", parts.len(), parts.join(" ")));
    }
    let mut fields = [Field::default(); 5];
    for ((field, part), bounds) in fields.iter_mut().zip(parts).zip(&BOUNDS) {
        for item in part.split(',').filter(|item| !item.is_empty()) {
            let range = range(item, bounds)?;
            field.bits |= range.bits;
            field.any |= range.any;
        }
    }
    Ok(Schedule::Fields(fields))
}

/// Parses `*`, `N` or `N-M`, each with an optional `/STEP`.
fn range(text: &str, bounds: &Bounds) -> Result<Field, String> {
    let (ends, step) = split(text, '/');
    let (low, high) = split(ends, '-');
    let is_wildcard = matches!(low, "*" | "?");
    let start = if is_wildcard { bounds.min } else { value(low, bounds)? };
    let end = match high {
        _ if is_wildcard => bounds.max,
        Some(high) if high.contains('-') => return Err(format!("too many hyphens: {text}")),
        Some(high) => value(high, bounds)?,
        None if step.is_some() => bounds.max,
        None => start,
    };
    let step = match step {
        Some(step) if step.contains('/') => return Err(format!("too many slashes: {text}")),
        Some(step) => integer(step)?,
        None => 1,
    };
    if start < bounds.min {
        return Err(format!("beginning of range ({start}) below minimum ({}): {text}", bounds.min));
    }
    if end > bounds.max {
        return Err(format!("end of range ({end}) above maximum ({}): {text}", bounds.max));
    }
    if start > end {
        return Err(format!("beginning of range ({start}) beyond end of range ({end}): {text}"));
    }
    if step == 0 {
        return Err(format!("step of range should be a positive number: {text}"));
    }
    let bits = (start..=end).filter(|value| (value - start) % step == 0).fold(0, |bits, value| bits | 1 << value);
    Ok(Field { bits, any: is_wildcard && step == 1 })
}

fn split(text: &str, separator: char) -> (&str, Option<&str>) {
    text.split_once(separator).map_or((text, None), |(head, tail)| (head, Some(tail)))
}

fn value(text: &str, bounds: &Bounds) -> Result<u64, String> {
    let named = bounds.names.iter().position(|name| name.eq_ignore_ascii_case(text));
    named.map_or_else(|| integer(text), |index| Ok(index as u64 + bounds.min))
}

fn integer(text: &str) -> Result<u64, String> {
    use std::num::IntErrorKind::{NegOverflow, PosOverflow};
    let number = text.parse::<i64>().map_err(|error| {
        let overflows = matches!(error.kind(), PosOverflow | NegOverflow);
        let cause = if overflows { "value out of range" } else { "invalid syntax" };
        format!("failed to parse int from {text}: strconv.Atoi: parsing {}: {cause}", quote(text))
    })?;
    u64::try_from(number).map_err(|_| format!("negative number ({number}) not allowed: {text}"))
}
