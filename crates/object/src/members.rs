//! The members of an object.

use crate::Value;
use crate::key::{order, same};
use compact_str::CompactString;
use ecow::EcoVec;
use std::cmp::Ordering;

/// The members of an object, sorted bytewise by key, each key once.
///
/// The members are in one allocation, which clones share until one of them changes.
#[derive(Clone, Debug, Default)]
pub struct Map(EcoVec<(CompactString, Value)>);

impl PartialEq for Map {
    fn eq(&self, other: &Self) -> bool {
        self.is_clone_of(other)
            || self.len() == other.len() && self.0.iter().zip(&other.0).all(|(a, b)| same(&a.0, &b.0) && a.1 == b.1)
    }
}

/// Up to this many keys, a linear search is faster than a binary one, because most keys differ in length.
const FEW: usize = 12;

impl Map {
    /// Returns an empty map.
    pub const fn new() -> Self {
        Map(EcoVec::new())
    }

    /// Returns an empty map with room for a number of members.
    #[doc(hidden)]
    pub fn with_capacity(capacity: usize) -> Self {
        Map(EcoVec::with_capacity(capacity))
    }

    /// Sets a key. This is faster than [`Map::insert`] if the key follows all others.
    #[doc(hidden)]
    #[inline]
    pub fn push(&mut self, key: CompactString, value: Value) {
        if self.0.last().is_none_or(|(last, _)| order(last, &key).is_lt()) {
            self.0.push((key, value));
        } else {
            self.put(key, value);
        }
    }

    /// Returns the members without the intermediate vector that [`IntoIterator`] needs.
    #[doc(hidden)]
    pub fn into_members(self) -> impl Iterator<Item = (CompactString, Value)> {
        self.0.into_iter()
    }

    /// Moves the members from `first` on out of a vector.
    pub(crate) fn drain(members: &mut Vec<(CompactString, Value)>, first: usize) -> Self {
        Map::sorted(members.drain(first..).collect())
    }

    /// Sorts members, and keeps the last of those with the same key.
    fn sorted(mut members: EcoVec<(CompactString, Value)>) -> Self {
        let is_strict = |members: &[(CompactString, Value)]| members.is_sorted_by(|a, b| order(&a.0, &b.0).is_lt());
        if is_strict(&members) {
            return Map(members);
        }
        members.make_mut().sort_by(|a, b| order(&a.0, &b.0));
        if is_strict(&members) {
            return Map(members);
        }
        let mut distinct = Map::new();
        members.into_iter().for_each(|(key, value)| distinct.push(key, value));
        distinct
    }

    /// Returns the number of members.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns whether there are no members.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the value of `key`.
    pub fn get(&self, key: &str) -> Option<&Value> {
        self.position(key).map(|i| &self.0[i].1)
    }

    /// Returns the value of `key` mutably.
    pub fn get_mut(&mut self, key: &str) -> Option<&mut Value> {
        self.position(key).map(|i| &mut self.members_mut()[i].1)
    }

    /// Returns whether `key` is present.
    pub fn contains_key(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// Sets `key`, and returns its previous value.
    pub fn insert(&mut self, key: impl Into<CompactString>, value: impl Into<Value>) -> Option<Value> {
        self.put(key.into(), value.into())
    }

    fn put(&mut self, key: CompactString, value: Value) -> Option<Value> {
        match self.find(&key) {
            Ok(i) => Some(std::mem::replace(&mut self.members_mut()[i].1, value)),
            Err(i) => {
                self.0.insert(i, (key, value));
                None
            }
        }
    }

    /// Removes `key`, and returns its value.
    pub fn remove(&mut self, key: &str) -> Option<Value> {
        self.position(key).map(|i| self.0.remove(i).1)
    }

    /// Returns the value of `key`, which `make` creates if it is missing.
    pub fn get_or_insert(&mut self, key: &str, make: impl FnOnce() -> Value) -> &mut Value {
        let i = match self.find(key) {
            Ok(i) => i,
            Err(i) => {
                self.0.insert(i, (key.into(), make()));
                i
            }
        };
        &mut self.members_mut()[i].1
    }

    /// Returns the object at `key`. An empty object replaces a missing value or one of another type.
    pub fn object_entry(&mut self, key: &str) -> &mut Map {
        self.get_or_insert(key, || Value::Object(Map::new())).make_object()
    }

    /// Returns the members in order of their keys.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&str, &Value)> + ExactSizeIterator {
        self.0.iter().map(|(k, v)| (k.as_str(), v))
    }

    /// Returns the members in order of their keys, with mutable values.
    pub fn iter_mut(&mut self) -> impl DoubleEndedIterator<Item = (&str, &mut Value)> + ExactSizeIterator {
        self.members_mut().iter_mut().map(|(k, v)| (k.as_str(), v))
    }

    /// Returns the keys in order.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &str> + ExactSizeIterator {
        self.0.iter().map(|(k, _)| k.as_str())
    }

    /// Returns the values in order of their keys.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &Value> + ExactSizeIterator {
        self.0.iter().map(|(_, v)| v)
    }

    /// Returns the values mutably, in order of their keys.
    pub fn values_mut(&mut self) -> impl DoubleEndedIterator<Item = &mut Value> + ExactSizeIterator {
        self.members_mut().iter_mut().map(|(_, v)| v)
    }

    /// Keeps the members for which `keep` is true.
    pub fn retain(&mut self, mut keep: impl FnMut(&str, &mut Value) -> bool) {
        self.0.retain(|(k, v)| keep(k, v));
    }

    /// Returns each key of either map in order, with its value in each.
    #[doc(hidden)]
    pub fn join<'m>(&'m self, other: &'m Map) -> impl Iterator<Item = (&'m str, Option<&'m Value>, Option<&'m Value>)> {
        let (mut left, mut right) = (self.0.as_slice(), other.0.as_slice());
        std::iter::from_fn(move || {
            let side = match (left, right) {
                ([(a, _), ..], [(b, _), ..]) => order(a, b),
                ([], _) => Ordering::Greater,
                (_, []) => Ordering::Less,
            };
            let a = if side.is_le() { left.split_off_first() } else { None };
            let b = if side.is_ge() { right.split_off_first() } else { None };
            Some((a.or(b)?.0.as_str(), a.map(|(_, value)| value), b.map(|(_, value)| value)))
        })
    }

    fn members_mut(&mut self) -> &mut [(CompactString, Value)] {
        self.0.make_mut()
    }

    /// Returns whether two maps share their memory, which proves that they are equal.
    #[doc(hidden)]
    pub fn is_clone_of(&self, other: &Map) -> bool {
        std::ptr::eq(self.0.as_slice(), other.0.as_slice())
    }

    fn share_with(&mut self, other: &Map) -> bool {
        // Changing a map that is shared already would copy it.
        if !self.0.is_unique() {
            return self.is_clone_of(other);
        }
        let mut is_equal = self.len() == other.len();
        for (index, (key, value)) in self.iter_mut().enumerate() {
            let aligned = other.0.get(index).filter(|(name, _)| same(name, key)).map(|(_, value)| value);
            is_equal &= aligned.or_else(|| other.get(key)).is_some_and(|theirs| value.share_with(theirs));
        }
        if is_equal {
            self.clone_from(other);
        }
        is_equal
    }

    #[inline]
    fn position(&self, key: &str) -> Option<usize> {
        if self.0.len() <= FEW { self.0.iter().position(|(k, _)| same(k, key)) } else { self.find(key).ok() }
    }

    /// Returns the index of a key, or the index at which it belongs.
    fn find(&self, key: &str) -> Result<usize, usize> {
        self.0.binary_search_by(|(k, _)| order(k, key))
    }
}

impl Value {
    /// Makes each object within this value share its memory with an equal one at the same path of another value. Returns
    /// whether the whole values were found to be equal.
    #[doc(hidden)]
    pub fn share_with(&mut self, other: &Value) -> bool {
        match (self, other) {
            (Value::Object(ours), Value::Object(theirs)) => ours.share_with(theirs),
            (Value::Array(ours), Value::Array(theirs)) => {
                let same_length = ours.len() == theirs.len();
                ours.iter_mut().zip(theirs).fold(same_length, |is_equal, (a, b)| a.share_with(b) & is_equal)
            }
            (Value::Float(ours), Value::Float(theirs)) => ours.to_bits() == theirs.to_bits(),
            (ours, theirs) => ours == theirs,
        }
    }
}

/// If a key is repeated, the last value is kept.
impl From<Vec<(CompactString, Value)>> for Map {
    fn from(members: Vec<(CompactString, Value)>) -> Self {
        Map::sorted(members.into())
    }
}

impl IntoIterator for Map {
    type Item = (CompactString, Value);
    type IntoIter = std::vec::IntoIter<(CompactString, Value)>;

    fn into_iter(self) -> Self::IntoIter {
        Vec::from_iter(self.0).into_iter()
    }
}

/// If a key is repeated, the last value is kept.
impl<K: Into<CompactString>, V: Into<Value>> FromIterator<(K, V)> for Map {
    fn from_iter<T: IntoIterator<Item = (K, V)>>(iter: T) -> Self {
        Map::sorted(iter.into_iter().map(|(k, v)| (k.into(), v.into())).collect())
    }
}

/// Makes a [`Map`] from `key => value` pairs; values are anything that converts to [`Value`].
///
/// ```
/// let m = object::map! { "a" => 1, "b" => "x" };
/// assert_eq!(m.get("a").and_then(object::Value::as_int), Some(1));
/// ```
#[macro_export]
macro_rules! map {
    ($($key:expr => $value:expr),* $(,)?) => {
        <$crate::Map as ::std::iter::FromIterator<(&str, $crate::Value)>>::from_iter([$(($key, $crate::Value::from($value))),*])
    };
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json;

    #[test]
    fn the_last_of_repeated_keys_counts() {
        let m: Map = [("b", 1i64), ("a", 2), ("b", 3)].into_iter().collect();
        assert_eq!(m.iter().collect::<Vec<_>>(), [("a", &Value::Int(2)), ("b", &Value::Int(3))]);
    }

    #[test]
    fn a_join_has_each_key_once() {
        let (left, right) = (map! { "a" => 1, "b" => 2, "d" => 3 }, map! { "b" => 4, "c" => 5, "e" => 6 });
        let int = |value: Option<&Value>| value.and_then(Value::as_int).unwrap_or(0);
        let joined: Vec<_> = left.join(&right).map(|(key, a, b)| (key, int(a), int(b))).collect();
        assert_eq!(joined, [("a", 1, 0), ("b", 2, 4), ("c", 0, 5), ("d", 3, 0), ("e", 0, 6)]);
    }

    #[test]
    fn a_change_does_not_reach_a_clone() {
        const TEXT: &str = r#"{"a":{"b":[{"c":1}]},"d":{"e":2}}"#;
        let original = json::parse(TEXT.as_bytes()).unwrap();
        let changes: [fn(&mut Map); 6] = [
            |map| _ = map.insert("a", 1),
            |map| _ = map.insert("z", 1),
            |map| _ = map.remove("d"),
            |map| _ = map.object_entry("d").remove("e"),
            |map| map.retain(|key, _| key == "d"),
            |map| map.values_mut().for_each(|value| value.set_at(&["x"], Value::Null)),
        ];
        for change in changes {
            let mut copy = original.clone();
            change(copy.as_object_mut().unwrap());
            assert_ne!(copy, original);
            assert_eq!(json::to_string(&original), TEXT);
        }
    }

    #[test]
    fn equal_parts_are_shared_and_the_value_is_kept() {
        const TEXT: &str = r#"{"a":{"x":1},"b":[{"y":1},{"y":2},{"y":3}],"c":{"z":-0.5}}"#;
        let other = json::parse(br#"{"0":1,"a":{"x":1},"b":[{"y":1},{"y":9}],"c":{"z":-0.5,"w":1}}"#).unwrap();
        let mut value = json::parse(TEXT.as_bytes()).unwrap();
        assert!(!value.share_with(&other));
        assert_eq!(json::to_string(&value), TEXT);
        let is_shared = |part: fn(&Value) -> Option<&Value>| {
            let [a, b] = [&value, &other].map(|it| part(it).and_then(Value::as_object).unwrap());
            a.is_clone_of(b)
        };
        assert!(is_shared(|it| it.get("a")) && is_shared(|it| it.get("b")?.as_array()?.first()));
        assert!(!is_shared(|it| it.get("c")));
    }

    #[test]
    fn sharing_keeps_the_sign_of_zero() {
        let mut value = Value::from(map! { "a" => -0.0 });
        assert!(!value.share_with(&map! { "a" => 0.0 }.into()));
    }
}
