//! The facts about an object that only the controller of its parent can gather.

use std::sync::Arc;

use client::Error;
use object::Value;

use crate::cluster::Answer;
use crate::identity::Identity;
use crate::item::Item;
use crate::promise::Declarer;
use crate::removal::{Facts, Heir};

/// The tenants and the declarations of all parents. The keeper itself knows only the parents that have been reconciled.
pub trait Surroundings: Send + Sync {
    /// Completes the `facts` about the object of an item. `is_overdue` is set once the usual time for a hand-over has passed.
    fn survey<'a>(&'a self, item: &'a Item, live: &'a Value, facts: Facts, is_overdue: bool) -> Answer<'a, Survey>;

    /// Records a warning Event for the parent.
    fn warn(&self, reason: &str, message: &str);
}

/// The parents of one family, as the controller of the other family sees them. The manager connects the two.
pub trait Contenders: Send + Sync {
    /// Begins the search for one prune.
    fn search(self: Arc<Self>) -> Box<dyn Search>;

    /// Returns whether one `parent` has recorded an object, only declares it, does neither, or has no records yet.
    fn claim_of<'a>(&'a self, parent: &'a Value, id: &'a Identity, live: &'a Value) -> Answer<'a, Heir>;
}

/// A search among [`Contenders`], which reads them once.
pub trait Search: Send + Sync {
    /// Adds to the `facts` about data whether one of the parents declares it.
    fn survey<'a>(&'a self, id: &'a Identity, facts: Facts) -> Answer<'a, Survey>;
}

/// The result of a survey.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Survey {
    /// The completed facts.
    pub facts: Facts,
    /// The reason why the removal has to wait, or why the object stays for a contender.
    pub message: Option<String>,
    /// The parents that declare the object, if it is data and their policy is known.
    pub declarers: Vec<Declarer>,
}

impl Survey {
    /// Returns a survey that has found no other parent.
    pub fn of(facts: Facts) -> Self {
        Survey { facts, message: None, declarers: Vec::new() }
    }

    /// Returns a survey that has found a parent which declares the object and cannot inherit it.
    pub fn of_contender(facts: Facts, parent: &str) -> Self {
        let message = Some(format!("{parent} declares it or may do so, and can adopt it once it is unmanaged"));
        Survey { message, ..Survey::of(Facts { has_contender: true, ..facts }) }
    }
}

/// The relation of a namespace to the tenant of a parent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Location {
    /// Whether it belongs to another tenant.
    pub is_foreign: bool,
    /// Whether it has left or outlived a tenant, and is not in that of the parent.
    pub has_left: bool,
    /// Whether it or its Tenant is cordoned.
    pub is_cordoned: bool,
}

/// The namespaces as the parents in one of them see them.
pub trait Territory: Send + Sync {
    /// Reads the location of a namespace from the API server.
    fn locate<'a>(&'a self, namespace: &'a str) -> Answer<'a, Location>;
}

impl dyn Territory {
    /// Reads the location of the namespace that an object is in, or that it is.
    ///
    /// # Errors
    ///
    /// A request fails.
    pub async fn locate_object(&self, id: &Identity) -> Result<Location, Error> {
        match namespace_of(id) {
            "" => Ok(Location::default()),
            namespace => self.locate(namespace).await,
        }
    }
}

/// Returns the namespace that an object is in, or that it is.
pub fn namespace_of(id: &Identity) -> &str {
    if id.kind.group.is_empty() && id.kind.kind == "Namespace" { &id.name } else { &id.namespace }
}
