//! A rollback without a target leaves the version that the Application declares. The generator never edits definitions,
//! so two versions differ in their spec or in their publish version.

use super::Invariant;
use crate::id::text;
use crate::outcome::Report;
use crate::state::{Commit, State};
use serde_json::Value;

const RECORD: &str = "/metadata/annotations/app.stanchion.dev~1rollbacks";
const PUBLISH_VERSION: &str = "/metadata/annotations/app.oam.dev~1publishVersion";

pub struct Rollbacks;

impl Invariant for Rollbacks {
    fn commit(&mut self, _: &State, Commit { id, before, after }: &Commit, report: &Report) {
        let (Some(before), Some(after)) = (before, after) else { return };
        let is_recorded = |after: &Value| !["", text(before, RECORD)].contains(&text(after, RECORD));
        // A version that cannot be rendered any more may be restored from its own revision.
        if id.kind != "Application" || !is_recorded(after) || text(before, "/status/status") == "rendering" {
            return;
        }
        report.count("checked rollback");
        if before["spec"] == after["spec"] && text(before, PUBLISH_VERSION) == text(after, PUBLISH_VERSION) {
            report.violate("rollback without effect", format!("{id} was rolled back to the version that it declared"));
        }
    }
}
