//! Under the rules of 0.5, an Application is never Ready or healthy before each of its Deployments has had a ready Pod.

use super::declarations::{Cluster, is_ready};
use super::{Facts, Invariant};
use crate::id::{condition, text};
use crate::scenario::Semantics;
use crate::state::Commit;
use crate::user::is_listed_as_healthy;
use std::collections::BTreeSet;

#[derive(Default)]
pub struct Health {
    /// The images that a ready Pod has had. Each version has its own.
    started: BTreeSet<String>,
}

impl Invariant for Health {
    fn commit(&mut self, &Facts { state, ledger, report }: &Facts, Commit { id, after, .. }: &Commit) {
        let Some(object) = after.as_deref().filter(|_| ledger.semantics == Semantics::V0_5) else { return };
        if id.kind == "Pod" && object["status"]["containerStatuses"][0]["ready"] == true {
            self.started.insert(text(object, "/spec/containers/0/image").to_owned());
        }
        if id.kind != "Application" || !is_ready(state, id) {
            return;
        }
        let own = ledger.declarations.iter().filter(|it| it.item.parent == *id && it.cluster == Cluster::Local);
        let fields = own.flat_map(|it| &it.item.content).filter(|(pointer, _)| pointer.ends_with("/image"));
        for image in fields.filter_map(|(_, image)| image.as_str()) {
            report.count("checked health");
            let has_condition = condition(object, "Ready") == "True";
            if !self.started.contains(image) && (has_condition || is_listed_as_healthy(object)) {
                report.violate("false success: health", format!("{id} reports success, but {image} has never run"));
            }
        }
    }
}
