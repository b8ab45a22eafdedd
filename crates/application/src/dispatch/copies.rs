//! Reuses the live objects that a reconciliation already has, as long as the watches report nothing newer.

use object::Value;
use runtime::status::is_deleted;

use super::Error;
use super::write::Writer;
use crate::api::metadata::Object;
use crate::api::names;
use crate::merge::three_way::{self, Access, Change};
use crate::multicluster::journal::LiveCopy;
use crate::policy::Stage;
use crate::tracker::Entry;

impl Writer<'_> {
    /// Returns the live object of an entry, as the Application may see it.
    pub(crate) async fn read(&self, entry: &Entry) -> Result<Option<Value>, Error> {
        let cluster = self.site(&entry.cluster).map_err(Error::Cluster)?.cluster;
        if let Some(copy) = self.current_copy(entry).filter(|copy| !copy.is_listed || self.actor.is_none()) {
            return Ok(Some(Value::clone(&copy.object)));
        }
        let live = cluster.get(&entry.identity).await?;
        self.fleet.journal.note_copy(self.owner, entry, live.clone());
        Ok(live)
    }

    /// Returns whether the watches show that the object of an entry exists.
    pub(crate) fn is_intact(&self, entry: &Entry) -> bool {
        self.fleet.site(&entry.cluster).is_ok_and(|site| site.keeper.is_intact(&entry.identity))
    }

    /// Returns a copy of the live object if it shows that nothing has to be written. A write is never based on a copy.
    pub(super) fn verified_copy(&self, entry: &Entry, desired: &Value, stage: Stage) -> Option<Value> {
        let copy = self.current_copy(entry)?;
        let live = copy.object.as_ref();
        let access = self.access(entry, Some(live), self.policies.rights(desired), "").ok()?;
        if is_deleted(live) || access != Access::Write(None) || live.annotation(names::SHARED_BY).is_some() {
            return None;
        }
        let wanted = self.policies.once(desired, Some(live), stage).ok()??;
        let change = three_way::change(Some(live), &wanted, desired, &self.policies.strategy(desired));
        (*wanted == *live || change == Ok(Change::None)).then(|| live.clone())
    }

    fn current_copy(&self, entry: &Entry) -> Option<LiveCopy> {
        let copy = self.fleet.journal.copy(self.owner, entry)?;
        let keeper = self.fleet.site(&entry.cluster).ok()?.keeper;
        let is_current = keeper.is_current(&entry.identity, copy.object.resource_version());
        (is_current && self.fleet.trouble(&entry.cluster).is_none()).then_some(copy)
    }
}
