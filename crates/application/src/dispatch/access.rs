//! Decides whether an Application may write an existing object.

use object::Value;
use runtime::internal::Semantics;

use super::Error;
use super::write::Writer;
use crate::api::names;
use crate::merge::three_way::{self, Access, Rights, owner_of};
use crate::tracker::Entry;

impl Writer<'_> {
    /// Returns the access to the `live` object of an entry. `described` names it in errors.
    pub(crate) fn access(
        &self,
        entry: &Entry,
        live: Option<&Value>,
        rights: Rights,
        described: &str,
    ) -> Result<Access, Error> {
        if !rights.read_only && live.is_some_and(|live| self.is_of_namesake(entry, live)) {
            return Err(Error::Denied(format!(
                "existing object {described} is managed by the Application {} of another control plane; \
                 if that no longer exists, set the object's label {} to {}",
                self.owner,
                names::CLUSTER,
                if entry.cluster.is_empty() { "local" } else { &entry.cluster },
            )));
        }
        three_way::access(live, self.owner, rights, described).map_err(Error::Denied)
    }

    /// Returns whether an object belongs to an Application of the same name in a member of this hub, or in this cluster's hub.
    /// Only a rendered object has the label of its cluster, and a shared one retains that of its first owner.
    pub(super) fn is_of_namesake(&self, entry: &Entry, live: &Value) -> bool {
        let is_local = matches!(live.label(names::CLUSTER), None | Some("" | "local"));
        is_local != entry.cluster.is_empty()
            && live.label(names::RENDER_HASH).is_some()
            && live.annotation(names::SHARED_BY).is_none()
            && owner_of(live).as_deref() == Some(self.owner)
            && self.fleet.prune_rules.lock().semantics >= Semantics::V0_5
    }
}
