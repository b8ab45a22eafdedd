//! The differences between two values.

use super::items::{ItemKey, Items};
use super::{Shape, Shapes, fits, zip_maps};
use crate::path::{PathElement, equal_values};
use crate::schema::{Atom, ListKind, ListType, MapType, TypeId, TypeSchema};
use crate::set::{FieldFilter, FieldSet};
use object::internal::key::same;
use object::{Map, Value};

/// How one value differs from another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// The fields that only the new value has.
    pub added: FieldSet,
    /// The fields whose values differ.
    pub modified: FieldSet,
    /// The fields that only the old value has.
    pub removed: FieldSet,
}

impl Comparison {
    /// Whether nothing differs.
    pub fn is_same(&self) -> bool {
        self.added.is_empty() && self.modified.is_empty() && self.removed.is_empty()
    }

    /// The part that passes a filter.
    pub fn filter(self, filter: &FieldFilter) -> Comparison {
        Comparison {
            added: filter.filter(self.added),
            modified: filter.filter(self.modified),
            removed: filter.filter(self.removed),
        }
    }
}

/// Compares two values. Null, an empty list and an empty map are values of their own; the order of items in sets and
/// list maps does not count; atomic lists and maps differ as a whole. Items that repeat a key are compared together.
pub fn compare(schema: &TypeSchema, old: &Value, new: &Value) -> Comparison {
    let mut out = Comparison::default();
    Walk { schema }.compare(schema.root(), Some(old), Some(new), &mut out);
    out
}

/// In which of the three sets a path itself is.
#[derive(Clone, Copy, Default)]
struct Marks {
    added: bool,
    modified: bool,
    removed: bool,
}

struct Walk<'s> {
    schema: &'s TypeSchema,
}

type Side<'v> = Option<&'v Value>;

impl Walk<'_> {
    /// Compares the descendants of a path into `out`. The caller records the result for the path itself.
    fn compare(&self, ty: TypeId, lhs: Side<'_>, rhs: Side<'_>, out: &mut Comparison) -> Marks {
        let (lhs, rhs) = match (lhs, rhs) {
            (Some(lhs), Some(rhs)) => (lhs, rhs),
            (None, None) => return Marks::default(),
            (None, Some(new)) => {
                out.added = self.descendants(ty, new);
                return Marks { added: true, ..Marks::default() };
            }
            (Some(old), None) => {
                out.removed = self.descendants(ty, old);
                return Marks { removed: true, ..Marks::default() };
            }
        };
        let atom = self.schema.atom(ty);
        let (left, right) = (Shapes::of(atom, Some(lhs)).first(), Shapes::of(atom, Some(rhs)).first());
        // If the shape changed, the fields of the old one are removed and those of the new one are added.
        let was_leaf = left != right && self.shape(atom, left, lhs, rhs, out);
        let is_leaf = self.shape(atom, right, lhs, rhs, out);
        Marks { modified: (was_leaf || is_leaf) && !equal_values(lhs, rhs), ..Marks::default() }
    }

    /// Returns all paths below a value. Items that repeat a key count as one leaf.
    fn descendants(&self, ty: TypeId, value: &Value) -> FieldSet {
        let atom = self.schema.atom(ty);
        match (value, &atom.map, &atom.list) {
            (Value::Object(members), Some(map), _) if !map.atomic => {
                let mut out = FieldSet::with_capacity(members.len());
                for (key, value) in members.iter() {
                    if let Some(ty) = map.type_of(key) {
                        out.push(PathElement::field(key), true, self.descendants(ty, value));
                    }
                }
                out
            }
            (Value::Array(values), _, Some(list)) if list.kind != ListKind::Atomic => {
                let (items, mut out) = (Items::new(self.schema, list), FieldSet::with_capacity(values.len()));
                for group in items.sorted(values).chunk_by(|a, b| a.0 == b.0) {
                    let below = match group {
                        [(_, only)] => self.descendants(list.element, &values[*only]),
                        _ => FieldSet::new(),
                    };
                    out.push(items.element(&group[0].0), true, below);
                }
                out
            }
            _ => FieldSet::new(),
        }
    }

    /// Compares the children of two values as one shape. Returns whether the values are leaves in that shape.
    fn shape(&self, atom: &Atom, shape: Shape, lhs: &Value, rhs: &Value, out: &mut Comparison) -> bool {
        match (shape, atom) {
            (Shape::Scalar, Atom { scalar: Some(scalar), .. }) => fits(*scalar, lhs) || fits(*scalar, rhs),
            (Shape::Map, Atom { map: Some(map), .. }) => {
                let (l, r) = (lhs.as_object(), rhs.as_object());
                let is_leaf = map.atomic || l.is_none_or(Map::is_empty) && r.is_none_or(Map::is_empty);
                if !is_leaf {
                    self.members(map, l, r, out);
                }
                is_leaf
            }
            (Shape::List, Atom { list: Some(list), .. }) => {
                let (l, r) = (lhs.as_array().unwrap_or_default(), rhs.as_array().unwrap_or_default());
                let is_leaf = list.kind == ListKind::Atomic || l.is_empty() && r.is_empty();
                if !is_leaf {
                    self.items(list, l, r, out);
                }
                is_leaf
            }
            _ => false,
        }
    }

    fn members(&self, map: &MapType, lhs: Option<&Map>, rhs: Option<&Map>, out: &mut Comparison) {
        zip_maps(lhs, rhs, |key, l, r| {
            let is_unchanged = matches!((l, r), (Some(Value::String(l)), Some(Value::String(r))) if same(l, r));
            if !is_unchanged && let Some(ty) = map.type_of(key) {
                let mut below = Comparison::default();
                let marks = self.compare(ty, l, r, &mut below);
                keep(out, marks, below, || PathElement::field(key));
            }
        });
    }

    fn items(&self, list: &ListType, lhs: &[Value], rhs: &[Value], out: &mut Comparison) {
        if lhs.len() == rhs.len() && lhs.iter().zip(rhs).all(|(l, r)| equal_values(l, r)) {
            return;
        }
        let items = Items::new(self.schema, list);
        let (left, right) = (items.sorted(lhs), items.sorted(rhs));
        let (mut i, mut j) = (0, 0);
        while i < left.len() || j < right.len() {
            let key = match (left.get(i), right.get(j)) {
                (Some((l, _)), Some((r, _))) => l.min(r),
                (Some((k, _)), None) | (None, Some((k, _))) => k,
                (None, None) => return,
            };
            let l = run(&left[i..], key);
            let r = run(&right[j..], key);
            i += l.len();
            j += r.len();
            let mut below = Comparison::default();
            let mut marks = Marks::default();
            match (l, r) {
                ([], []) => return,
                ([] | [_], [] | [_]) => {
                    let (l, r) = (l.first().map(|(_, i)| &lhs[*i]), r.first().map(|(_, i)| &rhs[*i]));
                    marks = self.compare(list.element, l, r, &mut below);
                }
                ([_, _, ..], [_, _, ..]) => {
                    let same =
                        l.len() == r.len() && l.iter().zip(r).all(|((_, i), (_, j))| equal_values(&lhs[*i], &rhs[*j]));
                    marks.modified = !same;
                }
                ([_, _, ..], rest) => {
                    if let Some((_, j)) = rest.first() {
                        marks = self.compare(list.element, None, Some(&rhs[*j]), &mut below);
                    }
                    marks.removed = true;
                }
                (rest, [_, _, ..]) => {
                    if let Some((_, i)) = rest.first() {
                        marks = self.compare(list.element, Some(&lhs[*i]), None, &mut below);
                    }
                    marks.added = true;
                }
            }
            keep(out, marks, below, || items.element(key));
        }
    }
}

/// The items at the front that have this key.
fn run<'i, 'v>(items: &'i [(ItemKey<'v>, usize)], key: &ItemKey<'v>) -> &'i [(ItemKey<'v>, usize)] {
    let n = items.iter().take_while(|(k, _)| k == key).count();
    &items[..n]
}

fn keep(out: &mut Comparison, marks: Marks, below: Comparison, element: impl Fn() -> PathElement) {
    for (set, mark, children) in [
        (&mut out.added, marks.added, below.added),
        (&mut out.modified, marks.modified, below.modified),
        (&mut out.removed, marks.removed, below.removed),
    ] {
        if mark || !children.is_empty() {
            set.push(element(), mark, children);
        }
    }
}
