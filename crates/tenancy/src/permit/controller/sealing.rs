//! Seals the Secrets in a snapshot that was rendered from other Secrets. The requester can read it before any approval.

use super::{Step, Trouble};
use crate::api::permit::RenderedBlock;
use confidential::{Redactor, Scope, has_sealed_values};
use object::Value;

impl Step<'_> {
    /// Seals the Secrets in the blocks of a snapshot.
    pub(super) async fn seal(&self, blocks: &mut [Value], sources: &Redactor) -> Result<(), Trouble> {
        let key = self.key(|why| Trouble::wait("SealingFailed", why)).await?;
        for target in blocks.iter_mut().filter_map(|block| block.get_mut("targets")?.as_array_mut()).flatten() {
            key.seal_secret(self.scope(), target, sources);
        }
        Ok(())
    }

    /// Returns the blocks of the recorded snapshot as they were rendered.
    pub(super) async fn unsealed_blocks(&self) -> Result<Vec<RenderedBlock>, Trouble> {
        let mut blocks = self.permit.status.request.resources.clone();
        if !blocks.iter().flat_map(|block| &block.targets).any(|target| has_sealed_values(target)) {
            return Ok(blocks);
        }
        let key = self.key(Trouble::unapplied).await?;
        for target in blocks.iter_mut().flat_map(|block| &mut block.targets) {
            target.0 = key.unseal_secret(self.scope(), target).map_err(|error| {
                Trouble::unapplied(format!("failed to read Secret {}: {error}; request a new permit", target.name()))
            })?;
        }
        Ok(blocks)
    }

    fn scope(&self) -> Scope<'_> {
        Scope::Permit { uid: &self.permit.metadata.uid }
    }
}
