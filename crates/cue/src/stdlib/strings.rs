//! Package `strings`.

use super::{Package, Returned};
use crate::Kinds;
use crate::eval::{Call, Function, Outcome};
use std::collections::BTreeSet;

const fn predicate(name: &'static str, run: for<'a> fn(&Call<'a, '_>) -> Returned<'a>) -> Function {
    Function::validator(name, 2, Kinds::STRING, run)
}

pub(super) const PACKAGE: Package = Package {
    path: "strings",
    functions: &[
        predicate("strings.Contains", |c| c.ok(c.string(0)?.contains(c.string(1)?))),
        predicate("strings.ContainsAny", |c| c.ok(c.string(0)?.contains(any_of(c)?))),
        predicate("strings.HasPrefix", |c| c.ok(c.string(0)?.starts_with(c.string(1)?))),
        predicate("strings.HasSuffix", |c| c.ok(c.string(0)?.ends_with(c.string(1)?))),
        predicate("strings.MaxRunes", |c| c.ok(c.string(0)?.chars().count() as i64 <= c.int(1)?)),
        predicate("strings.MinRunes", |c| c.ok(c.string(0)?.chars().count() as i64 >= c.int(1)?)),
        Function::new("strings.ByteAt", 2, |c| {
            c.result(c.bytes(0)?.get(c.int::<usize>(1)?).map(|&byte| i64::from(byte)).ok_or(OUT_OF_RANGE))
        }),
        Function::new("strings.ByteSlice", 3, |c| {
            c.result(c.bytes(0)?.get(c.int::<usize>(1)?..c.int(2)?).map(<[u8]>::to_vec).ok_or(OUT_OF_RANGE))
        }),
        Function::new("strings.Compare", 2, |c| c.ok(c.string(0)?.cmp(c.string(1)?) as i64)),
        Function::new("strings.Count", 2, |c| c.ok(c.string(0)?.matches(c.string(1)?).count())),
        Function::new("strings.Fields", 1, |c| c.list(c.string(0)?.split_whitespace())),
        Function::new("strings.Index", 2, |c| c.ok(index(c.string(0)?.find(c.string(1)?)))),
        Function::new("strings.IndexAny", 2, |c| c.ok(index(c.string(0)?.find(any_of(c)?)))),
        Function::new("strings.LastIndex", 2, |c| c.ok(index(c.string(0)?.rfind(c.string(1)?)))),
        Function::new("strings.LastIndexAny", 2, |c| c.ok(index(c.string(0)?.rfind(any_of(c)?)))),
        Function::new("strings.Join", 2, |c| {
            let (parts, separator) = (c.strings(0)?, c.string(1)?);
            c.evaluator.reserve(2 * parts.iter().map(|part| part.len() + separator.len()).sum::<usize>())?;
            c.ok(parts.join(separator))
        }),
        Function::new("strings.Repeat", 2, |c| {
            let (text, count) = (c.string(0)?, c.int(1)?);
            c.evaluator.reserve((2 * text.len()).saturating_mul(count))?;
            c.ok(text.repeat(count))
        }),
        Function::new("strings.Replace", 4, |c| {
            let (text, old, new, limit) = (c.string(0)?, c.string(1)?, c.string(2)?, c.limit(3)?);
            c.evaluator.reserve(2 * (text.len() + text.matches(old).take(limit).count() * new.len()))?;
            c.ok(text.replacen(old, new, limit))
        }),
        Function::new("strings.Runes", 1, |c| c.list(c.string(0)?.chars().map(|rune| rune as i64))),
        Function::new("strings.SliceRunes", 3, |c| {
            let text = c.string(0)?;
            let offset = |index| text.char_indices().map(|(at, _)| at).chain([text.len()]).nth(index);
            c.result(
                offset(c.int(1)?)
                    .zip(offset(c.int(2)?))
                    .and_then(|(start, end)| text.get(start..end))
                    .ok_or(OUT_OF_RANGE),
            )
        }),
        Function::new("strings.Split", 2, |c| split(c, usize::MAX, 0)),
        Function::new("strings.SplitN", 3, |c| split(c, c.limit(2)?, 0)),
        Function::new("strings.SplitAfter", 2, |c| split(c, usize::MAX, c.string(1)?.len())),
        Function::new("strings.SplitAfterN", 3, |c| split(c, c.limit(2)?, c.string(1)?.len())),
        Function::new("strings.ToCamel", 1, |c| c.ok(map_initials(c.string(0)?, lower))),
        Function::new("strings.ToTitle", 1, |c| c.ok(map_initials(c.string(0)?, upper))),
        Function::new("strings.ToLower", 1, |c| c.ok(c.string(0)?.chars().map(lower).collect::<String>())),
        Function::new("strings.ToUpper", 1, |c| c.ok(c.string(0)?.chars().map(upper).collect::<String>())),
        Function::new("strings.Trim", 2, |c| c.ok(c.string(0)?.trim_matches(any_of(c)?))),
        Function::new("strings.TrimLeft", 2, |c| c.ok(c.string(0)?.trim_start_matches(any_of(c)?))),
        Function::new("strings.TrimRight", 2, |c| c.ok(c.string(0)?.trim_end_matches(any_of(c)?))),
        Function::new("strings.TrimPrefix", 2, |c| {
            c.ok(c.string(0)?.strip_prefix(c.string(1)?).unwrap_or(c.string(0)?))
        }),
        Function::new("strings.TrimSuffix", 2, |c| {
            c.ok(c.string(0)?.strip_suffix(c.string(1)?).unwrap_or(c.string(0)?))
        }),
        Function::new("strings.TrimSpace", 1, |c| c.ok(c.string(0)?.trim())),
    ],
    constants: &[],
};

const OUT_OF_RANGE: &str = "index out of range";

/// Returns a test for the characters of the second argument.
fn any_of<'a>(c: &Call<'a, '_>) -> Outcome<'a, impl Fn(char) -> bool> {
    let mut set = BTreeSet::new();
    set.extend(c.string(1)?.chars());
    Ok(move |character| set.contains(&character))
}

fn index(found: Option<usize>) -> i64 {
    found.map_or(-1, |at| at as i64)
}

/// Splits into at most `limit` parts, each of which keeps `kept` bytes of its separator.
fn split<'a>(c: &Call<'a, '_>, limit: usize, kept: usize) -> Returned<'a> {
    let (text, separator) = (c.string(0)?, c.string(1)?);
    let mut rest = Some(text).filter(|text| !text.is_empty() || !separator.is_empty());
    c.list((1..=limit).map_while(|count| {
        let text = rest.take()?;
        let found =
            if separator.is_empty() { text.char_indices().nth(1).map(|(at, _)| at) } else { text.find(separator) };
        let Some(at) = found.filter(|_| count < limit) else { return Some(text) };
        rest = Some(&text[at + separator.len()..]);
        Some(&text[..at + kept])
    }))
}

fn lower(character: char) -> char {
    character.to_lowercase().next().unwrap_or(character)
}

/// Go maps single characters only, so `ß` stays as it is.
fn upper(character: char) -> char {
    let mut upper = character.to_uppercase();
    upper.next().filter(|_| upper.len() == 0).unwrap_or(character)
}

fn map_initials(text: &str, map: fn(char) -> char) -> String {
    let previous = [' '].into_iter().chain(text.chars());
    text.chars().zip(previous).map(|(own, previous)| if previous.is_whitespace() { map(own) } else { own }).collect()
}
