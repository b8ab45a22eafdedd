//! The list of keys that a cluster has stopped trusting. Unlike the absence of a file, it survives a copy over another
//! `pki`, and unlike the dates of certificates, it orders two copies regardless of the clock.

use super::formats::key_id;
use super::{Certificate, Pki, PkiError, read, read_key, write};
use std::collections::BTreeSet;

/// The file, with the ID of one key on each line.
const RETIRED: &str = "retired-keys";

impl Pki {
    /// Returns the IDs of the retired keys. A key that the user has reinstalled is not retired.
    pub fn retired(&self) -> Result<BTreeSet<String>, PkiError> {
        Ok(&self.listed()? - &self.trusted())
    }

    /// Returns the IDs of the retired keys that have returned to the files since the last start.
    pub fn reinstalled(&self) -> Result<BTreeSet<String>, PkiError> {
        Ok(&self.listed()? & &self.trusted())
    }

    /// Adds keys to the list, unless they are still trusted.
    pub fn retire(&self, ids: impl IntoIterator<Item = String>) -> Result<(), PkiError> {
        let (listed, trusted) = (self.listed()?, self.trusted());
        let retired: BTreeSet<String> = listed.iter().cloned().chain(ids).filter(|id| !trusted.contains(id)).collect();
        if retired == listed {
            return Ok(());
        }
        write(&self.file(RETIRED), &retired.into_iter().map(|id| id + "\n").collect::<String>(), 0o644)
    }

    /// Returns whether `other` trusts a key that is retired here.
    pub fn supersedes(&self, other: &Pki) -> Result<bool, PkiError> {
        Ok(!self.retired()?.is_disjoint(&other.trusted()))
    }

    /// Returns the PEM blocks of a bundle that belong to retired CAs, exactly as they are written.
    pub fn retired_in(&self, bundle: &str) -> Result<Vec<String>, PkiError> {
        let retired = self.retired()?;
        let is_retired = |block: &&str| Certificate::all(block).iter().any(|ca| retired.contains(&ca.key_id()));
        let blocks = bundle.split_inclusive("-----END CERTIFICATE-----").map(str::trim);
        Ok(blocks.filter(is_retired).map(str::to_owned).collect())
    }

    fn listed(&self) -> Result<BTreeSet<String>, PkiError> {
        let file = self.file(RETIRED);
        let text = if file.exists() { read(&file)? } else { String::new() };
        Ok(text.split_whitespace().map(str::to_owned).collect())
    }

    /// Returns the [trusted](Self::trusted) keys, and those that verify tokens during a rotation.
    pub fn accepted(&self) -> Result<BTreeSet<String>, PkiError> {
        let mut ids = self.trusted();
        for file in self.other_token_keys()? {
            ids.insert(key_id(read_key(&file)?.public_key_raw()));
        }
        Ok(ids)
    }

    /// Returns the IDs of the CAs in the bundles, and of the key that signs tokens.
    pub fn trusted(&self) -> BTreeSet<String> {
        let bundles = ["ca.crt", "front-proxy-ca.crt"].map(|name| read(&self.file(name)).unwrap_or_default());
        let token_key = read_key(&self.file("sa.key")).ok().map(|key| key_id(key.public_key_raw()));
        bundles.iter().flat_map(|bundle| Certificate::all(bundle)).map(|ca| ca.key_id()).chain(token_key).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_of_release_0_5_stays_readable() {
        let dir = tempfile::tempdir().unwrap();
        let stored = "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=\nypeBEsobvcr6wjGzmiPcTaeG7/gUfE5yuYB3ha/uSLs=\n";
        std::fs::write(dir.path().join("retired-keys"), stored).unwrap();
        let retired = Pki { folder: dir.path().to_owned() }.retired().unwrap();
        assert_eq!(retired, BTreeSet::from([key_id(b""), key_id(b"a")]));
    }
}
