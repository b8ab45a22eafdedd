//! Package `list`.

use super::predeclared::{conforms, count_matches};
use super::{Package, Returned};
use crate::eval::{Atom, Call, Function, Node, Operand, Outcome, Shape, Strictness, Term};
use crate::number::Number;
use crate::{Kinds, Selector};
use std::collections::HashMap;

pub(super) const PACKAGE: Package = Package {
    path: "list",
    functions: &[
        Function::new("list.Avg", 1, |c| {
            let average = fold(c, 0, Number::add)?.divide(&Number::int(c.items(0)?.len()));
            c.result(average.map(|average| Number::reduced(&average.value)).ok_or(EMPTY))
        }),
        Function::new("list.Concat", 1, |c| {
            let lists = c.items(0)?.into_iter().map(|list| c.composite(list, Kinds::LIST));
            c.list(lists.collect::<Outcome<'_, Vec<_>>>()?.into_iter().flat_map(Node::items))
        }),
        Function::validator("list.Contains", 2, Kinds::LIST, |c| {
            let wanted = c.evaluator.node_of(c.typed(1, Kinds::ANY)?);
            c.ok(c.items(0)?.into_iter().any(|item| c.evaluator.same(item, wanted, Strictness::Data)))
        }),
        Function::new("list.Drop", 2, |c| c.list(c.items(0)?.into_iter().skip(c.int(1)?))),
        Function::new("list.FlattenN", 2, |c| {
            let mut items = Vec::new();
            flatten(c, c.node(0), c.limit(1)?, &mut items)?;
            c.list(items)
        }),
        Function::validator("list.IsSorted", 2, Kinds::LIST, |c| {
            c.ok(c
                .items(0)?
                .windows(2)
                .try_fold(true, |sorted, pair| Outcome::Ok(sorted && !less(c, pair[1], pair[0])?))?)
        }),
        Function::validator("list.IsSortedStrings", 1, Kinds::LIST, |c| c.ok(c.strings(0)?.is_sorted())),
        Function::validator("list.MatchN", 3, Kinds::LIST, |c| {
            count_matches(c, c.items(0)?.into_iter().map(|item| conforms(c, c.evaluator.snapshot(item)?, c.node(2))))
        }),
        Function::new("list.Max", 1, |c| {
            c.result(numbers(c)?.into_iter().rev().max_by(|a, b| a.value.cmp(&b.value)).map(whole).ok_or(EMPTY))
        }),
        Function::new("list.Min", 1, |c| {
            c.result(numbers(c)?.into_iter().min_by(|a, b| a.value.cmp(&b.value)).map(whole).ok_or(EMPTY))
        }),
        Function::validator("list.MaxItems", 2, Kinds::LIST, |c| c.ok(c.items(0)?.len() as i64 <= c.int(1)?)),
        Function::validator("list.MinItems", 2, Kinds::LIST, |c| {
            let (list, min) = (c.composite(0, Kinds::LIST)?, c.int::<i64>(1)?);
            let count = list.item_count() as i64;
            match list.shape.get() {
                Shape::OpenList => {
                    c.eventually(count >= min, format_args!("found {count} items, expected at least {min}"))
                }
                _ => c.ok(count >= min),
            }
        }),
        Function::new("list.Product", 1, |c| c.ok(whole(fold(c, 1, Number::multiply)?))),
        Function::new("list.Range", 3, range),
        Function::new("list.Repeat", 2, |c| c.evaluator.repeat_items(c.items(0)?.into_iter(), c.int(1)?)),
        Function::new("list.Reverse", 1, |c| c.list(c.items(0)?.into_iter().rev())),
        Function::new("list.Slice", 3, |c| {
            let items = c.items(0)?;
            let slice =
                items.get(c.int::<usize>(1)?..c.int(2)?).ok_or_else(|| c.error("slice bounds are out of range"))?;
            c.list(slice.iter().copied())
        }),
        Function::new("list.Sort", 2, |c| c.list(sort(c, &c.items(0)?)?)),
        Function::new("list.SortStable", 2, |c| c.list(sort(c, &c.items(0)?)?)),
        Function::new("list.SortStrings", 1, |c| {
            let mut strings = c.strings(0)?;
            strings.sort_unstable();
            c.list(strings)
        }),
        Function::new("list.Sum", 1, |c| c.ok(whole(fold(c, 0, Number::add)?))),
        Function::new("list.Take", 2, |c| c.list(c.items(0)?.into_iter().take(c.int(1)?))),
        Function::validator("list.UniqueItems", 1, Kinds::LIST, unique_items),
    ],
    constants: &[
        ("Comparer", "T: _, x: T, y: T, less: bool"),
        ("Ascending", "T: number | string, x: T, y: T, less: x < y"),
        ("Descending", "T: number | string, x: T, y: T, less: x > y"),
    ],
};

const EMPTY: &str = "the list is empty";

/// Converts a float without a fraction to an integer, as CUE does with the results of these functions.
fn whole(number: Number) -> Number {
    if number.is_int { number } else { Number::inferred(number.value) }
}

fn numbers<'a>(c: &Call<'a, '_>) -> Outcome<'a, Vec<Number>> {
    c.items(0)?.into_iter().map(|item| c.number(item)).collect()
}

fn fold<'a>(c: &Call<'a, '_>, start: i64, combine: fn(&Number, &Number) -> Number) -> Outcome<'a, Number> {
    numbers(c)?.iter().try_fold(Number::int(start), |total, next| {
        c.evaluator.charge(total.size() as usize)?;
        Some(combine(&total, next)).filter(Number::is_in_range).ok_or_else(|| c.error("number is out of range"))
    })
}

fn flatten<'a>(c: &Call<'a, '_>, list: &'a Node<'a>, depth: usize, out: &mut Vec<&'a Node<'a>>) -> Outcome<'a, ()> {
    for item in c.items(list)? {
        if depth > 0 && c.evaluator.preferred(c.evaluator.valid(item)?).is_ok_and(Node::is_list) {
            c.evaluator.nested(|| flatten(c, item, depth - 1, out))?;
        } else {
            out.push(item);
        }
    }
    Ok(())
}

fn range<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let (start, limit, step) = (c.number(0)?, c.number(1)?, c.number(2)?);
    let direction = step.value.cmp(&0.into());
    if direction.is_eq() || start.value.cmp(&limit.value) == direction {
        return Err(c.error(format_args!("a step of {step} does not lead from {start} to {limit}")));
    }
    let cost = (4 + limit.size() + step.size()) as usize;
    let numbers =
        std::iter::successors(Some(start), |number| Some(number.add(&step))).inspect(|_| c.evaluator.count(cost));
    c.list(numbers.take_while(|number| limit.value.cmp(&number.value) == direction))
}

/// Applies the comparer in the second argument.
fn less<'a>(c: &Call<'a, '_>, x: &'a Node<'a>, y: &'a Node<'a>) -> Outcome<'a, bool> {
    let pair = Term::Struct(c.evaluator.slice(&[("x", Term::Node(x)), ("y", Term::Node(y))]));
    let comparer = c.composite(c.unify([c.arguments[1].into(), pair]), Kinds::STRUCT)?;
    c.bool(
        c.evaluator
            .child(comparer, Selector::Field("less"))
            .ok_or_else(|| c.error("the comparer has no field \"less\""))?,
    )
}

/// A stable merge sort. The standard library's sorts may panic if the comparer is inconsistent.
fn sort<'a>(c: &Call<'a, '_>, items: &[&'a Node<'a>]) -> Outcome<'a, Vec<&'a Node<'a>>> {
    if items.len() < 2 {
        return Ok(items.to_vec());
    }
    let (left, right) = items.split_at(items.len() / 2);
    let (mut left, mut right) = (sort(c, left)?.into_iter().peekable(), sort(c, right)?.into_iter().peekable());
    let mut sorted = Vec::with_capacity(items.len());
    while let (Some(a), Some(b)) = (left.peek(), right.peek()) {
        sorted.extend(if less(c, b, a)? { right.next() } else { left.next() });
    }
    sorted.extend(left.chain(right));
    Ok(sorted)
}

fn unique_items<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let mut buckets: HashMap<_, Vec<_>> = HashMap::new();
    let mut is_unique = true;
    for item in c.items(0)? {
        let bucket = buckets.entry(bucket_key(c, item)).or_default();
        c.evaluator.charge(1)?;
        if bucket.iter().any(|&other| c.evaluator.same(other, item, Strictness::Data)) {
            // Structs and incomplete values can still become different.
            if c.data(item).is_ok_and(|data| matches!(data, Term::Atom(_))) {
                return c.ok(false);
            }
            is_unique = false;
        }
        bucket.push(item);
    }
    c.eventually(is_unique, "the list has equal items")
}

/// Returns a key that equal values share.
fn bucket_key<'a>(c: &Call<'a, '_>, item: &'a Node<'a>) -> (Option<&'a [u8]>, Option<i64>) {
    let Ok(Operand::Atom(atom)) = c.typed(item, Kinds::ANY) else { return (None, None) };
    (Atom::bytes(atom), atom.number().and_then(|number| number.truncated().try_into().ok()))
}
