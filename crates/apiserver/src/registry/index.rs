//! Indexes that make a selective list cost in proportion to its result.
//!
//! The first list that selects by a label or field builds its index. Later lists first apply the writes since the last
//! one, from the store's history, so writes pay nothing and a result is never stale. Unused indexes expire.

use super::catalogue::Resource;
use super::selection::{Attribute, Attributes, Term};
use super::{Selection, Stored, needs_converter, read_failure};
use crate::api::response::Outcome;
use bytes::Bytes;
use compact_str::CompactString;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;
use std::sync::Arc;
use store::{Entry, Key, ListOptions, Position, Range, Replica};
use tokio::task::coop::consume_budget;

/// A collection of at most this many objects is scanned.
const SMALL: u64 = 8;
/// The most attributes that are indexed per resource. Clients choose label keys, so this bounds the memory.
const MAX_COLUMNS: usize = 32;
/// A term such as `!=` is evaluated once per distinct value if an attribute has at most this many.
const FEW_VALUES: usize = 32;

/// The indexes of all resources, by [`Resource::serial`].
#[derive(Default)]
pub(crate) struct Indexes(Mutex<HashMap<u64, Arc<tokio::sync::Mutex<Index>>>>);

/// A superset of the first objects that match.
pub(crate) struct Candidates {
    /// The objects, in key order.
    pub entries: Vec<Entry>,
    /// The keys that the caller must test against the selector. All other entries match.
    pub unverified: BTreeSet<Key>,
    /// The position at which they were read.
    pub position: Position,
}

impl Indexes {
    /// Finds the objects of `range` that match. Returns `None` if the caller has to scan the range instead.
    pub async fn select(
        &self,
        replica: &Replica,
        resource: &Resource,
        selection: &Selection,
        range: &Range,
        options: &ListOptions,
    ) -> Option<Candidates> {
        if !selection.terms.iter().any(Term::implies_presence) || replica.count(range) <= SMALL {
            return None;
        }
        let shared = self.0.lock().entry(resource.serial).or_default().clone();
        let mut index = shared.lock().await;
        let current = index.refresh(replica, resource, selection).await?;
        let position = Position { revision: options.at.unwrap_or(current.revision), ..current };
        let span = Span { range, after: options.after.as_deref() };
        let mut unverified: BTreeSet<Key> = span.of(&index.unconverted).cloned().collect();
        if position != current {
            let oldest = Position { revision: position.revision.min(current.revision), ..current };
            let (_, events) = replica.events_since(range, oldest)?;
            let keys = events.iter().map(|event| &event.key);
            unverified.extend(keys.filter(|key| span.after.is_none_or(|after| &***key > after)).cloned());
        }
        let limit = if options.limit == 0 { usize::MAX } else { options.limit };
        let mut keys = index.matching(selection, &span, &unverified, limit)?;
        drop(index);
        let last = keys.get(limit - 1).cloned();
        keys.extend(unverified.iter().take_while(|key| last.as_ref().is_none_or(|last| *key < last)).cloned());
        keys.sort();
        Some(Candidates { entries: replica.get_all(&keys, position)?, unverified, position })
    }

    /// Counts the readable objects of a built-in resource that match. With one term, the cost of a repeated call does
    /// not depend on their number.
    pub async fn count(&self, replica: &Replica, resource: &Resource, selection: &Selection) -> Outcome<u64> {
        if let Some(count) = self.count_indexed(replica, resource, selection).await {
            return Ok(count);
        }
        let all = Range::prefix(resource.storage.prefix.as_str());
        let mut count = 0;
        for entry in replica.list(&all, &ListOptions::default()).map_err(read_failure)?.entries {
            count += u64::from(selection.matches_entry(resource, &entry).unwrap_or(false));
            consume_budget().await;
        }
        Ok(count)
    }

    /// Returns `None` if the caller has to scan the objects instead.
    async fn count_indexed(&self, replica: &Replica, resource: &Resource, selection: &Selection) -> Option<u64> {
        let [term] = selection.terms.as_slice() else { return None };
        if !term.implies_presence() {
            return None;
        }
        let shared = self.0.lock().entry(resource.serial).or_default().clone();
        let mut index = shared.lock().await;
        index.refresh(replica, resource, selection).await?;
        let column = index.columns.iter().find(|column| column.attribute == term.attribute)?;
        Some(column.sets(term)?.iter().map(|keys| keys.len() as u64).sum())
    }

    /// Drops the indexes that no list has used since the previous call.
    pub fn expire(&self) {
        self.0.lock().retain(|_, index| {
            let Ok(mut index) = index.try_lock() else { return true };
            index.columns.retain_mut(|column| std::mem::take(&mut column.used));
            !index.columns.is_empty()
        });
    }
}

#[derive(Default)]
struct Index {
    position: Option<Position>,
    columns: Vec<Column>,
    /// Objects whose attributes only a conversion webhook can provide, and unreadable ones. They are in no column.
    unconverted: BTreeSet<Key>,
}

impl Index {
    /// Applies recent writes and builds the columns that `selection` needs. Returns the position of the index.
    ///
    /// A cancelled request can stop this at any `await`. The position and new columns are therefore stored last.
    async fn refresh(&mut self, replica: &Replica, resource: &Resource, selection: &Selection) -> Option<Position> {
        let all = Range::prefix(resource.storage.prefix.as_str());
        let (position, events) =
            self.position.and_then(|since| replica.events_since(&all, since)).unwrap_or_else(|| {
                *self = Index::default();
                (replica.position(), Vec::new())
            });
        let latest: HashMap<_, _> = events.iter().map(|event| (&event.key, &event.value)).collect();
        for (key, value) in latest {
            self.update(resource, key, value.clone());
            consume_budget().await;
        }
        self.position = Some(position);

        let mut added = Index::default();
        for Term { attribute, .. } in &selection.terms {
            match self.columns.iter_mut().chain(&mut added.columns).find(|column| column.attribute == *attribute) {
                Some(column) => column.used = true,
                None => added.columns.push(Column::new(attribute.clone())),
            }
            if self.columns.len() + added.columns.len() > MAX_COLUMNS {
                return None;
            }
        }
        if !added.columns.is_empty() {
            for entry in replica.list_at(&all, position)? {
                added.update(resource, &entry.key, Some(entry.value));
                consume_budget().await;
            }
            self.columns.append(&mut added.columns);
            self.unconverted = added.unconverted;
        }
        Some(position)
    }

    fn update(&mut self, resource: &Resource, key: &Key, value: Option<Bytes>) {
        let exists = value.is_some();
        let stored = value.and_then(Stored::read).filter(|stored| !needs_converter(resource, stored));
        match exists && stored.is_none() {
            true => self.unconverted.insert(key.clone()),
            false => self.unconverted.remove(key),
        };
        let attributes = stored.as_ref().map(|stored| Attributes::new(resource, key, stored));
        for column in &mut self.columns {
            column.set(key, attributes.as_ref().and_then(|attributes| attributes.get(&column.attribute)));
        }
    }

    /// Returns the first `limit` keys that match and are not in `skip`, sorted. The most selective term supplies them.
    fn matching(&self, selection: &Selection, span: &Span<'_>, skip: &BTreeSet<Key>, limit: usize) -> Option<Vec<Key>> {
        let column = |term: &Term| self.columns.iter().find(|column| column.attribute == term.attribute);
        let terms: Vec<_> = selection.terms.iter().map(|term| Some((term, column(term)?))).collect::<Option<_>>()?;
        let (sets, column) = (terms.iter().filter(|(term, _)| term.implies_presence()))
            .map(|(term, column)| (column.sets(term), *column))
            .min_by_key(|(sets, column)| match sets {
                Some(sets) => sets.iter().map(|set| set.len()).sum(),
                None => column.values.len(),
            })?;
        let is_exact = sets.is_some() && terms.len() == 1;
        let matches = |key: &&Key| {
            let holds = |(term, column): &(&Term, &Column)| {
                term.requirement.matches(column.values.get(*key).map(CompactString::as_str))
            };
            !skip.contains(*key) && (is_exact || terms.iter().all(holds))
        };
        let mut keys: Vec<&Key> = match sets {
            Some(sets) => sets.into_iter().flat_map(|set| span.of(set).filter(matches).take(limit)).collect(),
            None => {
                let keys = column.values.range::<str, _>(span.bounds()).map(|(key, _)| key);
                keys.take_while(|key| span.range.contains(key)).filter(matches).take(limit).collect()
            }
        };
        keys.sort();
        keys.dedup();
        Some(keys.into_iter().take(limit).cloned().collect())
    }
}

/// One attribute of all objects that have it.
struct Column {
    attribute: Attribute,
    values: BTreeMap<Key, CompactString>,
    keys: HashMap<CompactString, BTreeSet<Key>>,
    used: bool,
}

impl Column {
    fn new(attribute: Attribute) -> Self {
        Column { attribute, values: BTreeMap::new(), keys: HashMap::new(), used: true }
    }

    fn set(&mut self, key: &Key, value: Option<CompactString>) {
        let previous = match &value {
            Some(value) => self.values.insert(key.clone(), value.clone()),
            None => self.values.remove(key),
        };
        if previous == value {
            return;
        }
        if let Some(previous) = previous
            && let Some(keys) = self.keys.get_mut(&previous)
            && keys.remove(key)
            && keys.is_empty()
        {
            self.keys.remove(&previous);
        }
        if let Some(value) = value {
            self.keys.entry(value).or_default().insert(key.clone());
        }
    }

    /// Returns the keys of each value that matches, unless too many values would have to be tested.
    fn sets(&self, term: &Term) -> Option<Vec<&BTreeSet<Key>>> {
        if let Some(values) = term.values() {
            return Some(values.iter().filter_map(|value| self.keys.get(value.as_str())).collect());
        }
        let matching = self.keys.iter().filter(|(value, _)| term.requirement.matches(Some(value)));
        (self.keys.len() <= FEW_VALUES).then(|| matching.map(|(_, keys)| keys).collect())
    }
}

/// The keys of a range that follow the previous page.
struct Span<'a> {
    range: &'a Range,
    after: Option<&'a str>,
}

impl Span<'_> {
    fn bounds(&self) -> (Bound<&str>, Bound<&str>) {
        let start = self.range.start();
        (self.after.filter(|after| *after >= start).map_or(Bound::Included(start), Bound::Excluded), Bound::Unbounded)
    }

    fn of<'k>(&self, keys: &'k BTreeSet<Key>) -> impl Iterator<Item = &'k Key> {
        keys.range::<str, _>(self.bounds()).take_while(|key| self.range.contains(key))
    }
}
