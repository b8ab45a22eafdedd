//! The engine. It applies declared objects, releases those that are no longer declared, and corrects drift.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use compact_str::CompactString;
use futures_util::future::BoxFuture;
use jiff::Timestamp;
use object::Value;
use parking_lot::Mutex;
use tokio::sync::Notify;

use client::{Clock, Error};

use crate::cluster::Cluster;
use crate::identity::{Identity, ObjectKey};
use crate::index::Index;
use crate::item::Item;
use crate::outage::Outages;
use crate::parent::Parent;
use crate::policy::Policy;
use crate::prune::{Guard, Rules};
use crate::tracking;

/// Decides from the live object, if there is one, whether a target may be applied. Errors are not shown, because they
/// could contain the object's data.
pub type Condition = Arc<dyn Fn(Option<&Value>) -> Result<bool, String> + Send + Sync>;

/// One rendered target.
#[derive(Clone)]
pub struct Desired {
    /// The object, with `apiVersion`, `kind` and a name; with a namespace if the kind is namespaced.
    pub object: Value,
    /// The tenant for which it was rendered; empty where there is none.
    pub tenant: CompactString,
    /// The place in the parent from which it was rendered.
    pub origin: CompactString,
    /// The policy of its block.
    pub policy: Policy,
    /// The condition of its block.
    pub condition: Option<Condition>,
    /// If the live object went into the rendering, the version that was seen; empty if there was none.
    pub rendered_from: Option<CompactString>,
}

impl Desired {
    /// Returns whether a generator has rendered it.
    #[doc(hidden)]
    pub fn is_from_generator(&self) -> bool {
        self.origin.contains("generator")
    }
}

/// How much of the parent's targets a run is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// All of them. Items of the inventory that are not desired are released.
    Whole,
    /// Some of them: nothing is released. For a new namespace, or objects that drifted.
    Part,
    /// All of them, without changing anything.
    DryRun,
}

/// The input of a run.
pub struct Run<'a> {
    /// Who declares it.
    pub parent: &'a Parent,
    /// The inventory as it was recorded last.
    pub inventory: Vec<Item>,
    /// The declared objects. A run starts only if all could be rendered, so that a rendering failure never looks like a
    /// removal.
    pub desired: Vec<Desired>,
    /// How much of it this is.
    pub extent: Extent,
    /// Whether to read every object, even those that a watch reports as unchanged.
    pub verify: bool,
}

/// The outcome of a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Outcome {
    /// The inventory as it is to be recorded now.
    pub items: Vec<Item>,
    /// Whether it differs from the one that the run was given.
    pub is_changed: bool,
    /// How many requests changed, or would have changed, something.
    pub writes: usize,
    /// How many targets could not be applied.
    pub apply_failures: usize,
    /// How many targets could not be released.
    pub release_failures: usize,
    /// Objects that somebody changes back again and again; they are left alone for a while.
    pub fought_over: Vec<Identity>,
    /// When the run has more to do than wait for the next resync: after this time.
    pub retry_after: Option<Duration>,
}

/// Records an inventory in the parent's status. It must be durable when the call returns.
pub trait Journal: Send + Sync {
    /// Records `items`, and sets the parent's finalizer. It is called before the write for a target that is new or has
    /// become an orphan, and before another parent releases an object that it hands over.
    fn record<'a>(&'a self, items: &'a [Item]) -> BoxFuture<'a, Result<(), Error>>;
}

/// Options of a keeper.
#[derive(Clone)]
pub struct Options {
    /// The label selector of everything that is managed, for the watches.
    pub selector: String,
    /// How many objects of one run are worked on at a time.
    pub width: usize,
    /// The time.
    pub clock: Clock,
}

impl Default for Options {
    fn default() -> Self {
        Options { selector: tracking::SELECTOR.to_owned(), width: 16, clock: Arc::new(clock::now) }
    }
}

/// Objects of one parent that are not as they were left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drift {
    /// The parent's key.
    pub parent: Arc<str>,
    /// The objects.
    pub objects: BTreeSet<ObjectKey>,
}

/// The engine. A clone is the same keeper.
#[derive(Clone)]
pub struct Keeper {
    pub(crate) shared: Arc<Shared>,
}

pub(crate) struct Shared {
    pub index: Mutex<Index>,
    /// Signals that the managed kinds or the delayed work may have changed.
    pub watching: Notify,
    /// Something drifted.
    pub drifted: Notify,
    pub options: Options,
    pub outages: Mutex<Outages>,
    pub prune_rules: Mutex<Rules>,
    /// The number of held objects of each parent that has any.
    pub held: Mutex<HashMap<String, usize>>,
}

impl Shared {
    pub fn now(&self) -> Timestamp {
        (self.options.clock)()
    }
}

impl Keeper {
    /// A keeper that knows of nothing yet.
    pub fn new(options: Options) -> Self {
        let shared = Shared {
            index: Mutex::default(),
            watching: Notify::new(),
            drifted: Notify::new(),
            options,
            outages: Mutex::default(),
            prune_rules: Mutex::default(),
            held: Mutex::default(),
        };
        Keeper { shared: Arc::new(shared) }
    }

    /// Registers the inventory of a parent. On start, do this for all parents before the first run, so that no run
    /// takes an object from a parent that is still unknown.
    pub fn load(&self, parent: &Parent, inventory: &[Item]) {
        let items = inventory.iter().map(|item| (item, false, item.state.may_protect()));
        self.claim(parent, items, true);
    }

    /// Sets whether a parent is restricted. It then fails to apply objects that an unrestricted parent protects.
    pub fn set_restricted(&self, parent: &str, is_restricted: bool) {
        let restricted = &mut self.shared.index.lock().restricted;
        match is_restricted {
            true => restricted.insert(parent.into()),
            false => restricted.remove(parent),
        };
    }

    /// Returns whether a parent is restricted.
    pub fn is_restricted(&self, parent: &str) -> bool {
        self.shared.index.lock().restricted.contains(parent)
    }

    /// Returns whether a run was cut short by transient errors, such as timeouts, that began less than a minute ago.
    #[doc(hidden)]
    pub fn was_interrupted(&self, parent: &Parent, outcome: &Outcome) -> bool {
        outcome.apply_failures > 0 && outcome.retry_after.is_some() && self.shared.outages.lock().is_brief(&parent.key)
    }

    /// Sets the rules of the deletion guard.
    #[doc(hidden)]
    pub fn set_prune_rules(&self, rules: Rules) {
        *self.shared.prune_rules.lock() = rules;
    }

    /// Returns the deletion guard of a parent object.
    #[doc(hidden)]
    pub fn guard(&self, parent: &Value) -> Guard {
        Guard::of(&self.shared.prune_rules.lock(), parent)
    }

    /// Returns the number of held objects, by the key of their parent.
    #[doc(hidden)]
    pub fn held(&self) -> HashMap<String, usize> {
        self.shared.held.lock().clone()
    }

    /// Forgets a deleted parent and its claims.
    pub fn forget(&self, parent: &str) {
        self.set_restricted(parent, false);
        self.shared.held.lock().remove(parent);
        self.shared.outages.lock().forget(parent);
        self.shared.index.lock().claim(&Arc::from(parent), Vec::new());
        self.shared.watching.notify_one();
    }

    /// Returns the keys of the parents that protect an object from now on, even if no status shows that yet.
    pub fn protectors(&self, object: &ObjectKey) -> Vec<Arc<str>> {
        self.shared.index.lock().protectors(object)
    }

    /// The keys of the parents that declare an object.
    pub fn claimants(&self, object: &ObjectKey) -> Vec<Arc<str>> {
        self.shared.index.lock().claimants(object)
    }

    /// Returns whether the parent with a field manager is releasing an object, or holds it.
    #[doc(hidden)]
    pub fn is_leaving(&self, object: &ObjectKey, manager: &str) -> bool {
        self.shared.index.lock().is_leaving(object, manager)
    }

    /// How many objects are under management.
    pub fn objects(&self) -> usize {
        self.shared.index.lock().len()
    }

    /// How many kinds are watched by open watches.
    pub fn watched(&self) -> usize {
        self.shared.index.lock().live_kinds()
    }

    /// Waits until the objects of some parent have drifted. Each drift is reported once, to one caller.
    pub async fn drifted(&self) -> Drift {
        loop {
            let next = self.shared.index.lock().next_drift();
            if let Some((parent, objects)) = next {
                return Drift { parent, objects };
            }
            self.shared.drifted.notified().await;
        }
    }

    /// Records new items, applies the declared objects, and then releases those that are no longer wanted. The caller
    /// records the outcome's items afterwards.
    ///
    /// Runs of one parent do not overlap, but runs of different parents may. The failure of a target is recorded in its
    /// item and does not stop the others. The only error is a failure to record the inventory, in which case no
    /// unrecorded object was written.
    pub async fn reconcile(
        &self,
        cluster: &dyn Cluster,
        run: Run<'_>,
        journal: &dyn Journal,
    ) -> Result<Outcome, Error> {
        Ok(self.execute(cluster, run, journal, None).await?.0)
    }
}
