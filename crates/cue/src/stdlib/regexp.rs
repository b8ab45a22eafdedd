//! Package `regexp`.

use super::{Package, Returned};
use crate::Kinds;
use crate::eval::{Call, Function, Outcome};
use regexp::Groups;
use std::ops::Range;
use std::rc::Rc;

pub(super) const PACKAGE: Package = Package {
    path: "regexp",
    functions: &[
        Function::new("regexp.Find", 2, |c| first(c, whole)),
        Function::new("regexp.FindSubmatch", 2, |c| first(c, submatches)),
        Function::new("regexp.FindNamedSubmatch", 2, |c| first(c, named_submatches)),
        Function::new("regexp.FindAll", 3, |c| all(c, whole)),
        Function::new("regexp.FindAllSubmatch", 3, |c| all(c, submatches)),
        Function::new("regexp.FindAllNamedSubmatch", 3, |c| all(c, named_submatches)),
        Function::validator("regexp.Match", 2, Kinds::STRING, |c| c.ok(!Search::new(c, 1)?.matches.is_empty())),
        Function::new("regexp.QuoteMeta", 1, |c| {
            let escape =
                |character| r"\.+*?()|[]{}^$".contains(character).then_some('\\').into_iter().chain([character]);
            c.ok(c.string(0)?.chars().flat_map(escape).collect::<String>())
        }),
        Function::new("regexp.ReplaceAll", 3, |c| replace(c, next_piece)),
        Function::new("regexp.ReplaceAllLiteral", 3, |c| replace(c, |_, _, template| (template, ""))),
        Function::validator("regexp.Valid", 1, Kinds::STRING, |c| {
            c.evaluator.regexp(c.place, c.string(0)?, 0).and(c.ok(true))
        }),
    ],
    constants: &[],
};

/// The ranges of the whole match and of each group.
type Match = [Option<Range<usize>>];
type Convert<'a> = fn(&Call<'a, '_>, &Search<'a>, &Match) -> Returned<'a>;

/// The matches of the first argument in the second.
struct Search<'a> {
    regexp: Rc<Groups>,
    text: &'a str,
    matches: Vec<Box<Match>>,
}

impl<'a> Search<'a> {
    fn new(c: &Call<'a, '_>, limit: usize) -> Outcome<'a, Self> {
        let text = c.string(1)?;
        let regexp = c.evaluator.regexp(c.place, c.string(0)?, text.len())?;
        let mut matches = Vec::new();
        for found in regexp.find_iter(text).take(limit) {
            // In the worst case, each search reads the rest of the text.
            c.evaluator.charge(10 + text.len() / 128)?;
            c.evaluator.charge_memory(2 * size_of_val(&found[..]))?;
            matches.push(found.into());
        }
        Ok(Search { regexp, text, matches })
    }

    fn group(&self, found: &Match, index: usize) -> &'a str {
        found.get(index).and_then(|range| self.text.get(range.clone()?)).unwrap_or_default()
    }
}

fn first<'a>(c: &Call<'a, '_>, convert: Convert<'a>) -> Returned<'a> {
    let search = Search::new(c, 1)?;
    convert(c, &search, search.matches.first().ok_or_else(|| c.error("no match"))?)
}

fn all<'a>(c: &Call<'a, '_>, convert: Convert<'a>) -> Returned<'a> {
    let search = Search::new(c, c.limit(2)?)?;
    if search.matches.is_empty() {
        return Err(c.error("no match"));
    }
    c.list(search.matches.iter().map(|found| convert(c, &search, found)))
}

fn whole<'a>(c: &Call<'a, '_>, search: &Search<'a>, found: &Match) -> Returned<'a> {
    c.ok(search.group(found, 0))
}

fn submatches<'a>(c: &Call<'a, '_>, search: &Search<'a>, found: &Match) -> Returned<'a> {
    c.list((0..found.len()).map(|index| search.group(found, index)))
}

fn named_submatches<'a>(c: &Call<'a, '_>, search: &Search<'a>, found: &Match) -> Returned<'a> {
    let candidates = c.string(0)?.split('<').filter_map(|rest| Some(rest.split_once('>')?.0));
    let groups = candidates.filter_map(|name| Some((name, search.group(found, search.regexp.group(name)?))));
    c.structure(groups.collect::<std::collections::BTreeMap<_, _>>())
}

/// Returns the next piece of a replacement, and the rest of its template.
type Expand<'a> = fn(&Search<'a>, &Match, &'a str) -> (&'a str, &'a str);

fn replace<'a>(c: &Call<'a, '_>, expand: Expand<'a>) -> Returned<'a> {
    let (search, template) = (Search::new(c, usize::MAX)?, c.string(2)?);
    let (mut out, mut copied) = (String::new(), 0);
    for found in &search.matches {
        let Some(Some(range)) = found.first() else { continue };
        out.push_str(search.text.get(copied..range.start).unwrap_or_default());
        copied = range.end;
        c.evaluator.charge(template.len() / 2)?;
        let mut rest = template;
        while !rest.is_empty() {
            let piece;
            (piece, rest) = expand(&search, found, rest);
            c.evaluator.reserve(2 * (out.len() + piece.len()))?;
            out.push_str(piece);
        }
    }
    c.ok(out + search.text.get(copied..).unwrap_or_default())
}

/// Expands `$1`, `$name`, `${name}` and `$$`.
fn next_piece<'a>(search: &Search<'a>, found: &Match, template: &'a str) -> (&'a str, &'a str) {
    let Some(after) = template.strip_prefix('$') else {
        return template.split_at(template.find('$').unwrap_or(template.len()));
    };
    let (inner, closing) = after.strip_prefix('{').map_or((after, ""), |inner| (inner, "}"));
    let (name, rest) = inner.split_at(inner.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(inner.len()));
    match rest.strip_prefix(closing).filter(|_| !name.is_empty()) {
        Some(rest) => {
            let index = name.parse().ok().or_else(|| search.regexp.group(name));
            (index.map_or("", |index| search.group(found, index)), rest)
        }
        None => ("$", after.strip_prefix('$').unwrap_or(after)),
    }
}
