//! Seals the Secrets in a snapshot that was rendered from other Secrets. The requester can read it before any approval.

use client::Error;
use confidential::{Redactor, Scope, has_sealed_values};
use object::Value;
use runtime::internal::sealing;

use super::Step;
use crate::resources::block;

impl Step<'_> {
    /// Returns the blocks of a snapshot with sealed Secrets.
    pub(super) async fn seal(&self, blocks: &[Value], sources: &Redactor) -> Result<Vec<Value>, Error> {
        let (key, mut blocks) = (sealing::key(&self.shared.client).await?, blocks.to_vec());
        targets(&mut blocks).for_each(|target| key.seal_secret(self.scope(), target, sources));
        Ok(blocks)
    }

    /// Returns the blocks of the recorded snapshot as they were rendered, or the reason why that is impossible.
    pub(super) async fn unsealed_blocks(&self) -> Result<Result<Vec<Value>, String>, Error> {
        let mut blocks = block::list(self.permit, &["status", "request", "resources"]).to_vec();
        if !targets(&mut blocks).any(|target| has_sealed_values(target)) {
            return Ok(Ok(blocks));
        }
        let key = match sealing::key(&self.shared.client).await {
            Err(Error::Content(why)) => return Ok(Err(why)),
            key => key?,
        };
        for target in targets(&mut blocks) {
            match key.unseal_secret(self.scope(), target) {
                Ok(plain) => *target = plain,
                Err(error) => {
                    return Ok(Err(format!("failed to read Secret {}: {error}; request a new permit", target.name())));
                }
            }
        }
        Ok(Ok(blocks))
    }

    fn scope(&self) -> Scope<'_> {
        Scope::Permit { uid: self.permit.meta_str("uid") }
    }
}

fn targets(blocks: &mut [Value]) -> impl Iterator<Item = &mut Value> {
    blocks.iter_mut().filter_map(|block| block.get_mut("targets")?.as_array_mut()).flatten()
}
