//! Moves an object to a replication whose condition forbids an apply.
//!
//! An heir normally takes an object over by applying it. With a condition such as `object == null` it never would, so it takes
//! the old replication's entry in `managedFields` instead, which leaves the content as it is.

use object::Value;

use crate::keeper::Desired;
use crate::plan::Target;
use crate::run::Work;
use crate::tracking::{self, Operations};
use crate::{managed, names};

impl Work<'_> {
    /// Returns the patch with which a skipped target takes over an object that its creator is releasing.
    pub(crate) fn inheritance(&self, target: Target<'_>, desired: &Desired, live: &Value) -> Option<Operations> {
        let (Target { item, manager, parent }, shared) = (target, &self.keeper.shared);
        if self.dry_run || !names::is_replication_manager(manager) || managed::applied(live, manager).is_some() {
            return None;
        }
        let key = item.identity.object();
        let is_data = shared.prune_rules.lock().destroys_data(&key, live);
        // Any other object may grant access. It survives only if the target would create it again, for the same tenant.
        if !is_data && desired.condition.as_ref()?(None) != Ok(true) {
            return None;
        }
        let is_eligible = |creator: &&str| {
            let is_for = |tenant| names::is_manager_for(creator, &key.namespace, tenant);
            is_data || names::is_replication_manager(creator) && (is_for(&item.tenant) || is_for(""))
        };
        let index = shared.index.lock();
        if index.privileged_protector(&key, live, &parent.key).is_some() {
            return None;
        }
        let position = index.leaving_creators(&key).filter(is_eligible).find_map(|it| managed::position(live, it))?;
        Some(tracking::inherit(live, position, manager))
    }
}
