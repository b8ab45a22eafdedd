//! The functions of cel-go's list extension.

use std::mem::discriminant;

use super::arithmetic::is_ordered;
use crate::value::{Error, List, Result, Value};

/// The most memory that one result may take, in bytes. The cost of `flatten` does not depend on its result.
const MAX_BYTES: usize = 64 << 20;
const MAX_ELEMENTS: usize = MAX_BYTES / size_of::<Value<'_>>();

fn elements<'a>(list: &List<'a>, indices: impl Iterator<Item = usize>) -> Result<Value<'a>> {
    indices.map(|index| list.get(index)).collect::<Result<_>>().map(Value::list)
}

/// `list.slice(start, end)`
pub(super) fn slice<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let [Value::List(list), Value::Int(start), Value::Int(end)] = args else { return Err(Error::mismatch()) };
    let fail = |why: &str| Err(Error::new(format!("cannot slice({start}, {end}), {why}")));
    match (usize::try_from(*start), usize::try_from(*end)) {
        (Ok(start), Ok(end)) if start > end => fail("start index must be less than or equal to end index"),
        (Ok(_), Ok(end)) if end > list.len() => fail(&format!("list is length {}", list.len())),
        (Ok(start), Ok(end)) => elements(list, start..end),
        _ => fail("negative indexes not supported"),
    }
}

/// `list.flatten()` and `list.flatten(depth)`
pub(super) fn flatten<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let (list, depth) = match args {
        [Value::List(list)] => (list, 1),
        [Value::List(list), Value::Int(depth)] => (list, *depth),
        [other] => return Err(Error::new(format!("no such overload: {}.flatten()", &*other.type_name()))),
        [target, depth] => {
            let (target, depth) = (target.type_name(), depth.type_name());
            return Err(Error::new(format!("no such overload: {}.flatten({})", &*target, &*depth)));
        }
        _ => return Err(Error::mismatch()),
    };
    let depth = usize::try_from(depth).map_err(|_| Error::new("level must be non-negative"))?;
    let mut flat = Vec::new();
    let mut open = vec![(list.clone(), 0..list.len())];
    // Nested lists count too: an expression can share one empty list exponentially often.
    let mut visited = 0;
    while let Some((list, indices)) = open.last_mut() {
        let Some(index) = indices.next() else {
            open.pop();
            continue;
        };
        visited += 1;
        if visited > MAX_ELEMENTS {
            return Err(Error::memory_limit(MAX_BYTES));
        }
        match list.get(index)? {
            Value::List(nested) if open.len() <= depth => open.push((nested.clone(), 0..nested.len())),
            element => flat.push(element),
        }
    }
    Ok(Value::list(flat))
}

/// `list.sort()`, and the expansion of `list.sortBy(x, key)`, which passes the keys.
pub(super) fn sort<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let (list, keys) = match args {
        [Value::List(list)] => (list, list),
        [Value::List(list), Value::List(keys)] if list.len() == keys.len() => (list, keys),
        _ => return Err(Error::mismatch()),
    };
    let mut keys: Vec<(usize, Value<'a>)> =
        keys.iter().enumerate().map(|(i, key)| Ok((i, key?))).collect::<Result<_>>()?;
    if let Some((_, first)) = keys.first() {
        if !is_ordered(first) {
            return Err(Error::new("list elements must be comparable"));
        }
        if keys.iter().any(|(_, key)| discriminant(key) != discriminant(first)) {
            return Err(Error::new("list elements must have the same type"));
        }
    }
    // The order must be total, so NaN comes last.
    let is_nan = |key: &Value<'_>| matches!(key, Value::Double(number) if number.is_nan());
    keys.sort_by(|(_, a), (_, b)| a.compare(b).unwrap_or_else(|_| is_nan(a).cmp(&is_nan(b))));
    elements(list, keys.into_iter().map(|(index, _)| index))
}

/// `lists.range(count)`
pub(super) fn range<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let [Value::Int(count)] = args else { return Err(Error::mismatch()) };
    if u64::try_from(*count).is_ok_and(|count| count > MAX_ELEMENTS as u64) {
        return Err(Error::memory_limit(MAX_BYTES));
    }
    Ok(Value::list((0..*count).map(Value::Int).collect()))
}

/// `list.reverse()`
pub(super) fn reverse<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let [Value::List(list)] = args else { return Err(Error::mismatch()) };
    elements(list, (0..list.len()).rev())
}

/// `list.distinct()`
pub(super) fn distinct<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let [Value::List(list)] = args else { return Err(Error::mismatch()) };
    let mut unique: Vec<Value<'a>> = Vec::new();
    'elements: for element in list.iter() {
        let element = element?;
        for seen in &unique {
            if element.is_same(seen)? {
                continue 'elements;
            }
        }
        unique.push(element);
    }
    Ok(Value::list(unique))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::ErrorKind;

    #[test]
    fn results_are_bounded_whatever_the_cost_limit() {
        let mut shared = Value::list(Vec::new());
        for _ in 0..8 {
            shared = Value::list(vec![shared; 100]);
        }
        for result in [flatten(&[shared, Value::Int(100)]), range(&[Value::Int(i64::MAX)])] {
            assert_ne!(result.unwrap_err().kind(), ErrorKind::Evaluation);
        }
    }

    #[test]
    fn nan_sorts_last() {
        let numbers = (0..100).map(|i| Value::Double(if i % 3 == 0 { f64::NAN } else { -f64::from(i) }));
        let Ok(Value::List(sorted)) = sort(&[Value::list(numbers.collect())]) else { panic!("not a list") };
        assert_eq!(sorted.get(0).unwrap().to_string(), "-98");
        assert!(matches!(sorted.get(99), Ok(Value::Double(last)) if last.is_nan()));
    }
}
