//! Label and field selectors, applied to stored objects.

use super::Stored;
use super::catalogue::Resource;
use crate::api::request::options::ListOptions;
use crate::api::response::Outcome;
use compact_str::CompactString;
use object::selector::{Condition, Requirement};
use object::{Status, Value};
use std::cell::OnceCell;

/// The selectors of a request.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// Labels come first, because they are cheaper to read than fields.
    pub(super) terms: Vec<Term>,
}

/// One requirement of a selector.
#[derive(Clone, Debug)]
pub(super) struct Term {
    pub attribute: Attribute,
    pub requirement: Requirement,
}

/// A property that selectors can test.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Attribute {
    Name,
    Namespace,
    Label(CompactString),
    Field(CompactString),
}

impl Selection {
    /// Fails with 400 if the resource does not support one of the fields.
    pub fn new(resource: &Resource, options: &ListOptions) -> Outcome<Self> {
        let label =
            |r: &Requirement| Term { attribute: Attribute::Label(r.key.as_str().into()), requirement: r.clone() };
        let mut terms: Vec<Term> = options.labels.requirements().iter().map(label).collect();
        for term in options.fields.terms() {
            let attribute = match term.field.as_str() {
                "metadata.name" => Attribute::Name,
                "metadata.namespace" => Attribute::Namespace,
                field => Attribute::Field(field.into()),
            };
            if attribute != Attribute::Name && !(attribute == Attribute::Namespace && resource.namespaced) {
                resource.strategy.knows_field(&term.field).map_err(Status::bad_request)?;
            }
            let values = vec![term.value.clone()];
            let condition = if term.equal { Condition::In(values) } else { Condition::NotIn(values) };
            terms.push(Term { attribute, requirement: Requirement { key: term.field.clone(), condition } });
        }
        Ok(Selection { terms })
    }

    /// Returns a selection by one field, which the resource must support.
    pub(crate) fn of_field(field: &str, condition: Condition) -> Self {
        let requirement = Requirement { key: field.to_owned(), condition };
        Selection { terms: vec![Term { attribute: Attribute::Field(field.into()), requirement }] }
    }

    /// Returns whether every object matches.
    pub fn is_all(&self) -> bool {
        self.terms.is_empty()
    }

    /// Returns the only name that can match, if the selector fixes one.
    pub fn name(&self) -> Option<&str> {
        let names = self.terms.iter().filter(|term| term.attribute == Attribute::Name);
        names.filter_map(Term::values).flatten().map(String::as_str).next()
    }

    /// Returns whether an object matches.
    pub fn matches(&self, resource: &Resource, key: &str, stored: &Stored) -> bool {
        let attributes = Attributes::new(resource, key, stored);
        self.matches_with(|attribute| attributes.get(attribute))
    }

    /// Returns whether an entry matches. An unreadable one is an error, unless its key alone excludes it.
    pub(crate) fn matches_entry(&self, resource: &Resource, entry: &store::Entry) -> Outcome<bool> {
        match super::stored(entry) {
            Ok(stored) => Ok(self.matches(resource, &entry.key, &stored)),
            Err(failure) if self.may_match_key(resource, &entry.key) => Err(failure),
            Err(_) => Ok(false),
        }
    }

    /// Returns whether the terms about the name and the namespace match.
    pub(crate) fn may_match_key(&self, resource: &Resource, key: &str) -> bool {
        let (namespace, name) = place(resource, key);
        self.terms.iter().all(|term| match term.attribute {
            Attribute::Namespace => term.requirement.matches(Some(namespace)),
            Attribute::Name => term.requirement.matches(Some(name)),
            _ => true,
        })
    }

    /// Returns whether the object whose attributes `get` returns matches.
    pub(crate) fn matches_with(&self, get: impl Fn(&Attribute) -> Option<CompactString>) -> bool {
        self.terms.iter().all(|term| term.requirement.matches(get(&term.attribute).as_deref()))
    }
}

impl Term {
    /// Returns the values that match, if the term enumerates them.
    pub fn values(&self) -> Option<&[String]> {
        match &self.requirement.condition {
            Condition::In(values) => Some(values),
            _ => None,
        }
    }

    /// Returns whether every matching object has the attribute. Only a label can be absent.
    pub fn implies_presence(&self) -> bool {
        !matches!(self.attribute, Attribute::Label(_)) || !self.requirement.matches(None)
    }
}

/// Reads the attributes of one stored object. It parses the object at most once, and only for fields.
pub(super) struct Attributes<'a> {
    resource: &'a Resource,
    key: &'a str,
    stored: &'a Stored,
    object: OnceCell<Value>,
}

impl<'a> Attributes<'a> {
    pub fn new(resource: &'a Resource, key: &'a str, stored: &'a Stored) -> Self {
        Attributes { resource, key, stored, object: OnceCell::new() }
    }

    pub fn get(&self, attribute: &Attribute) -> Option<CompactString> {
        match attribute {
            Attribute::Namespace => Some(place(self.resource, self.key).0.into()),
            Attribute::Name => Some(place(self.resource, self.key).1.into()),
            Attribute::Label(key) => self.stored.label(key),
            Attribute::Field(field) => {
                let (strategy, mut excerpt) = (&self.resource.strategy, Value::Null);
                let object = match strategy
                    .field_path(field)
                    .filter(|_| crate::registry::is_current(self.resource, self.stored))
                {
                    Some(path) => {
                        excerpt.set_at(&path, self.stored.at(&path).unwrap_or_default());
                        &excerpt
                    }
                    None => self.object.get_or_init(|| crate::registry::decode(self.resource, self.stored, 0)),
                };
                Some(strategy.field(object, field).into())
            }
        }
    }
}

/// Returns the namespace and name of the object at a key.
pub fn place<'k>(resource: &Resource, key: &'k str) -> (&'k str, &'k str) {
    let rest = key.strip_prefix(resource.storage.prefix.as_str()).unwrap_or(key);
    if resource.namespaced { rest.split_once('/').unwrap_or(("", rest)) } else { ("", rest) }
}
