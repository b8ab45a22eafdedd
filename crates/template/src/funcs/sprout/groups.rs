//! Sprout's functions for the capture groups of regular expressions.

use crate::funcs::{Table, int, text};
use crate::value::{Elem, Result, Val};
use crate::world::World;
use std::collections::BTreeMap;

pub(super) const TABLE: Table = &[
    ("regexFindGroups", "ss", |w, a| {
        find(w, a, 1, Shape::List)?.pop().map_or_else(|| w.heap.list_of(Elem::Str, Vec::new()), Ok)
    }),
    ("regexFindNamed", "ss", |w, a| {
        find(w, a, 1, Shape::Map)?.pop().map_or_else(|| w.heap.dict_of(Elem::Str, BTreeMap::new()), Ok)
    }),
    ("regexFindAllGroups", "sis", |w, a| find(w, a, int(a, 1), Shape::List).and_then(|all| w.heap.list(all))),
    ("regexFindAllNamed", "sis", |w, a| find(w, a, int(a, 1), Shape::Map).and_then(|all| w.heap.list(all))),
];

enum Shape {
    /// All groups by position.
    List,
    /// The named groups.
    Map,
}

/// Returns up to `limit` matches of the first argument in the last, or all if `limit` is negative.
fn find<'a>(w: &mut World<'a>, args: &[Val<'a>], limit: i64, shape: Shape) -> Result<Vec<Val<'a>>> {
    let (pattern, input) = (text(args, 0), text(args, args.len().saturating_sub(1)));
    w.heap.charge(1024 + pattern.len() * 16 + input.len())?;
    let regex = regexp::Groups::new(&pattern).map_err(|error| error.to_string())?;
    let candidates = pattern.split('<').filter_map(|rest| Some(rest.split_once('>')?.0));
    let names: Vec<(&str, usize)> = candidates.filter_map(|name| Some((name, regex.group(name)?))).collect();
    let mut matches = Vec::new();
    for ranges in regex.find_iter(&input).take(usize::try_from(limit).unwrap_or(usize::MAX)) {
        let groups =
            ranges.into_iter().map(|range| w.heap.string(range.and_then(|range| input.get(range)).unwrap_or_default()));
        let groups = groups.collect::<Result<Vec<_>>>()?;
        matches.push(match shape {
            Shape::List => w.heap.list_of(Elem::Str, groups)?,
            Shape::Map => w.heap.dict_of(
                Elem::Str,
                names.iter().filter_map(|&(name, i)| Some((name.into(), groups.get(i)?.clone()))).collect(),
            )?,
        });
    }
    Ok(matches)
}
