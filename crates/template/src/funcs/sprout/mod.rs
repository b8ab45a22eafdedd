//! The functions and argument orders that Sprout 1.0 adds to Sprig's.

mod cases;
mod groups;
mod yaml;

use super::convert::{items_of, to_int};
use super::{Entry, Index, Param, Signature, Table, arg, dicts, int, lists, text};
use crate::value::{IntType, MAX_NESTING, Result, Special, TOO_DEEP, Val};
use crate::world::World;

/// Sprig's functions with their additional names.
const ALIASES: &[(&str, &[&str])] = &[
    ("abbrev", &["ellipsis"]),
    ("adler32sum", &["adler32Sum"]),
    ("ago", &["dateAgo"]),
    ("b32dec", &["base32Decode"]),
    ("b32enc", &["base32Encode"]),
    ("b64dec", &["base64Decode"]),
    ("b64enc", &["base64Encode"]),
    ("base", &["pathBase", "osBase"]),
    ("clean", &["pathClean", "osClean"]),
    ("dir", &["pathDir", "osDir"]),
    ("ext", &["pathExt", "osExt"]),
    ("float64", &["toFloat64"]),
    ("fromJson", &["fromJSON"]),
    ("int", &["toInt"]),
    ("int64", &["toInt64"]),
    ("isAbs", &["pathIsAbs", "osIsAbs"]),
    ("lower", &["toLower", "tolower", "lowercase"]),
    ("md5Sum", &["md5sum"]),
    ("mustFromYaml", &["fromYAML"]),
    ("sha1sum", &["sha1Sum"]),
    ("sha256sum", &["sha256Sum"]),
    ("sha512sum", &["sha512Sum"]),
    ("swapcase", &["swapCase"]),
    ("toDecimal", &["toOctal"]),
    ("toJson", &["toJSON"]),
    ("toKebabCase", &["kebab"]),
    ("toPrettyJson", &["toPrettyJSON"]),
    ("toRawJson", &["toRawJSON"]),
    ("toSnakeCase", &["snake"]),
    ("toStrings", &["strSlice"]),
    ("toTitleCase", &["titlecase"]),
    ("toUint64", &["toUint"]),
    ("upper", &["toUpper", "toupper", "uppercase"]),
    ("append", &["push", "mustAppend", "mustPush"]),
    ("prepend", &["mustPrepend"]),
    ("slice", &["mustSlice"]),
    ("without", &["mustWithout"]),
];

const TABLE: Table = &[
    ("get", "aa", |w, a| either_order(w, a, dicts::TABLE, "get")),
    ("set", "aaa", |w, a| either_order(w, a, dicts::TABLE, "set")),
    ("unset", "aa", |w, a| either_order(w, a, dicts::TABLE, "unset")),
    ("hasKey", "aa", |w, a| either_order(w, a, dicts::TABLE, "hasKey")),
    ("pick", "aa*", |w, a| either_order(w, a, dicts::TABLE, "pick")),
    ("omit", "aa*", |w, a| either_order(w, a, dicts::TABLE, "omit")),
    ("append", "aa", |w, a| either_order(w, a, lists::TABLE, "append")),
    ("prepend", "aa", |w, a| either_order(w, a, lists::TABLE, "prepend")),
    ("slice", "aa*", |w, a| either_order(w, a, lists::TABLE, "slice")),
    ("without", "aa*", |w, a| either_order(w, a, lists::TABLE, "without")),
    ("dig", "a*", dig),
    ("values", "m*", |w, a| {
        let maps = a.iter().filter_map(|map| if let Val::Map(map) = map { Some(*map) } else { None });
        let values = maps.flat_map(|map| w.heap.members(map)).map(|(_, value)| value).collect();
        w.heap.list(values)
    }),
    ("flatten", "a", |w, a| flatten(w, &arg(a, 0), -1)),
    ("flattenDepth", "ia", |w, a| flatten(w, &arg(a, 1), int(a, 0))),
    ("toBool", "a", |w, a| {
        Ok(Val::Bool(match arg(a, 0) {
            Val::Str(s) => matches!(&*s.text(), "1" | "t" | "T" | "true" | "TRUE" | "True"),
            Val::List(_) | Val::Map(_) => false,
            other => w.heap.truth(&other),
        }))
    }),
    ("toUint64", "a", |_, a| Ok(Val::Int(to_int(&arg(a, 0)).max(0), IntType::Uint64))),
    ("toLocalDate", "sss", |_, a| {
        let zone = jiff::tz::TimeZone::get(&text(a, 1)).map_err(|error| error.to_string())?;
        Ok(Val::special(Special::Time(gotime::parse(&text(a, 0), &text(a, 2), &zone)?)))
    }),
    ("hasField", "sa", |_, a| {
        let Val::Special(special) = arg(a, 1) else { return Ok(Val::Bool(false)) };
        Ok(Val::Bool(
            matches!(&*special, Special::Struct(_, fields) if fields.iter().any(|(name, _)| *name == text(a, 0))),
        ))
    }),
    ("md5Sum", "s", |w, a| {
        let Val::Str(input) = arg(a, 0) else { return Ok(Val::Nil) };
        w.heap.charge(input.bytes().len())?;
        w.heap.string(format!("{:x}", md5::compute(input.bytes())))
    }),
    ("toYAML", "a", |w, a| yaml::render(w, &arg(a, 0), 4)),
    ("toIndentYAML", "ia", |w, a| yaml::render(w, &arg(a, 1), int(a, 0))),
];

/// Adds Sprout's functions to an index of Sprig's.
pub(super) fn extend(mut index: Index) -> Index {
    index.extend(super::index(&[TABLE, cases::TABLE, groups::TABLE]));
    for (original, names) in ALIASES {
        let Some((signature, run)) = index.get(original).map(|entry| (entry.signature.clone(), entry.run)) else {
            continue;
        };
        index.extend(names.iter().map(|name| (*name, Entry { name, signature: signature.clone(), run })));
    }
    index
}

/// Calls one of Sprig's functions, which take the collection first, with the collection first or last.
fn either_order<'a>(w: &mut World<'a>, args: &[Val<'a>], table: Table, name: &str) -> Result<Val<'a>> {
    let (_, signature, run) = table.iter().find(|entry| entry.0 == name).ok_or("unknown function")?;
    let (signature, mut args) = (Signature::of(signature), args.to_vec());
    let is_last = match (signature.fixed.first(), args.as_slice()) {
        (Some(Param::Map), [Val::Str(_), .., Val::Map(_) | Val::Nil]) => true,
        (Some(Param::Any), [first, .., Val::List(_)]) => !matches!(first, Val::List(_) | Val::Nil),
        _ => false,
    };
    if is_last {
        args.rotate_right(1);
    }
    for (value, param) in args.iter().zip(signature.fixed.iter().chain(signature.rest.iter().cycle())) {
        if !param.takes(&w.heap, value) && !(value.is_nil() && param.can_be_nil()) {
            return Err(format!("wrong type for value; expected {}; got {}", param.name(), w.heap.type_name(value)));
        }
    }
    run(w, &args)
}

/// Sprig's `dig`. If the keys are not found as they are, dots in them separate further keys, as in Sprout.
fn dig<'a>(w: &mut World<'a>, args: &[Val<'a>]) -> Result<Val<'a>> {
    let mut args = args.to_vec();
    if let [keys @ .., default, root] = args.as_mut_slice() {
        let path = (0..keys.len()).map(|i| text(keys, i)).collect::<Vec<_>>().join(".");
        let found = path
            .split('.')
            .try_fold(root.clone(), |at, key| if let Val::Map(map) = at { w.heap.get(map, key) } else { None });
        if let Some(found) = found.filter(|found| !found.is_nil()) {
            *default = found;
        }
    }
    either_order(w, &args, dicts::TABLE, "dig")
}

/// Flattens `levels` levels of nested lists, or all if `levels` is negative.
fn flatten<'a>(w: &mut World<'a>, list: &Val<'a>, levels: i64) -> Result<Val<'a>> {
    let mut items = items_of(&w.heap, list, "flatten")?;
    for level in 0..usize::try_from(levels).unwrap_or(usize::MAX) {
        if !items.iter().any(|item| matches!(item, Val::List(_))) {
            break;
        }
        if level > MAX_NESTING {
            return Err(TOO_DEEP.to_owned());
        }
        for item in std::mem::take(&mut items) {
            let inner = if let Val::List(inner) = item { w.heap.items(inner) } else { vec![item] };
            w.heap.charge(size_of_val(inner.as_slice()))?;
            items.extend(inner);
        }
    }
    w.heap.list(items)
}
