//! Proves that the manager has rendered the snapshot in a permit's status. Reviewers can change it while admission is inactive.
//!
//! With `--semantics 0.5`, the proof is a signature in an annotation. Otherwise it is a TrustRecord.

use super::{Step, Trouble};
use crate::api::PERMITS;
use crate::api::labels::SIGNATURE;
use crate::trust::content::contents;
use client::Error;
use confidential::{Scope, SealingKey};
use object::{Map, Value, map};
use runtime::internal::sealing;

impl Step<'_> {
    /// Stores the status `fields` with the snapshot, and its proof. That covers the stored form, which has the CRD's defaults.
    pub(super) async fn vouch(&self, fields: &Map) -> Result<(), Trouble> {
        let trust = &self.shared.trust;
        // The namespace may join a tenant later, so every snapshot is signed.
        let key = match trust.namespace_decides() {
            true => Some(self.key(|why| Trouble::wait("SealingFailed", why)).await?),
            false if trust.guards(self.object.namespace()).await? => None,
            false => return Ok(()),
        };
        self.set_status(fields.clone()).await?;
        let permit = self.handle.latest();
        let Some(key) = key else { return Ok(trust.vouch(&PERMITS, &permit).await?) };
        let patch: Value =
            map! { "metadata" => map! { "annotations" => map! { SIGNATURE => sign(&key, &permit) } } }.into();
        Ok(self.handle.patch(|_| Some(patch.clone())).await?)
    }

    /// Returns whether the snapshot has a proof of either kind, or needs none.
    pub(super) async fn is_authentic(&self) -> Result<bool, Trouble> {
        let trust = &self.shared.trust;
        if let Some(signature) = self.object.annotation(SIGNATURE)
            && trust.guards(self.object.namespace()).await?
            && sign(&self.key(Trouble::unapplied).await?, self.object).as_str() == Some(signature)
        {
            return Ok(true);
        }
        Ok(trust.verify(&PERMITS, self.object, "").await?)
    }

    /// Returns the manager's sealing key. `unusable` describes a Secret that is damaged or that the manager may not read.
    pub(super) async fn key(&self, unusable: impl FnOnce(String) -> Trouble) -> Result<SealingKey, Trouble> {
        match sealing::key(&self.shared.client).await {
            Err(Error::Content(why)) => Err(unusable(why)),
            key => Ok(key?),
        }
    }
}

/// Returns the signature of a permit's snapshot, or null if it has none. Sealing is repeatable, and needs the key.
fn sign(key: &SealingKey, permit: &Value) -> Value {
    let scope = Scope::Permit { uid: permit.meta_str("uid") };
    contents(&PERMITS, permit).pop().map(|content| key.seal(scope, &content.digest.into())).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_signature_covers_the_permit_and_its_snapshot() {
        let (stored, key) = (include_str!("proof.fixture.yaml"), SealingKey::new(&[7; 32]));
        let permit = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let signature = Value::from(permit(stored).annotation(SIGNATURE).unwrap());
        assert_eq!(sign(&key, &permit(stored)), signature);
        assert_ne!(sign(&SealingKey::new(&[8; 32]), &permit(stored)), signature);
        for (old, new) in [("uid: 0b6e", "uid: 7c1f"), ("name: view", "name: admin"), ("name: granter", "name: root")] {
            assert_ne!(sign(&key, &permit(&stored.replace(old, new))), signature, "{new}");
        }
    }
}
