//! Validates the objects that a change takes from leftovers, and that the cluster may therefore have already.

use super::{Check, Judged, Runner};
use crate::finding::{Cause, Severity};
use crate::inventory::pairing::{Pairing, Revision};
use crate::proof::Judgement;
use crate::review::Edits;

const REASON: &str = "this happens only if the cluster has the previous version, which no root is known to deploy";

impl Check<'_> {
    /// Adds a warning for each added object whose update from a leftover is rejected.
    pub(super) fn review_adoptions<E: Send>(
        &self,
        [old, new]: [Revision; 2],
        pairing: &Pairing,
        judged: &mut [Judged],
        runner: &Runner<E>,
    ) -> Result<(), E> {
        if pairing.adopted.is_empty() {
            return Ok(());
        }
        let mut pairs = pairing.previous.clone();
        pairing.adopted.iter().for_each(|(position, leftover)| pairs[*position] = Some(*leftover));
        let responses = self.send(new.entries, old.entries, &pairs, pairing, &Edits::default(), runner)?;
        let judgement = Judgement { severity: Severity::Warning, reason: Some(REASON), needs_change: false };
        for (position, _) in &pairing.adopted {
            let all = responses.entries[*position].0.iter();
            let rejections = all.filter(|it| matches!(it.cause, Cause::RejectedUpdate | Cause::Recreated));
            judged[*position].extend(rejections.map(|diagnostic| (diagnostic.clone(), judgement)));
        }
        Ok(())
    }
}
