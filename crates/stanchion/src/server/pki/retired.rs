//! The list of keys that a cluster has stopped trusting. Unlike the absence of a file, it survives a copy over another
//! `pki`, and unlike the dates of certificates, it orders two copies regardless of the clock.

use super::formats::key_id;
use super::{Certificate, Pki, PkiError, io_at, read, read_key, write};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The name of the list, which has the ID of one key on each line. Its length is appended as an extension.
const RETIRED: &str = "retired-keys";

impl Pki {
    /// Returns the IDs of the retired keys. A key that the user has reinstalled is not retired.
    pub fn retired(&self) -> Result<BTreeSet<String>, PkiError> {
        Ok(&self.listed()? - &self.trusted())
    }

    /// Adds keys to the list, unless they are still trusted.
    pub fn retire(&self, ids: impl IntoIterator<Item = String>) -> Result<(), PkiError> {
        let trusted = self.trusted();
        self.write_list(self.listed()?.into_iter().chain(ids).filter(|id| !trusted.contains(id)).collect())
    }

    /// Adds the list of a `pki` that this one replaces. A start fails if it names a key that is trusted here.
    pub fn inherit_list(&self, ids: &BTreeSet<String>) -> Result<(), PkiError> {
        self.write_list(&self.listed()? | ids)
    }

    fn write_list(&self, retired: BTreeSet<String>) -> Result<(), PkiError> {
        if retired == self.listed()? {
            return Ok(());
        }
        // A copy of an older `pki` overwrites only the lists that it has itself.
        let current = self.file(&format!("{RETIRED}.{}", retired.len()));
        write(&current, &retired.into_iter().map(|id| id + "\n").collect::<String>(), 0o644)?;
        let mut others = self.lists()?.into_iter().filter(|file| *file != current);
        others.try_for_each(|file| std::fs::remove_file(&file).map_err(io_at(&file)))
    }

    /// Returns whether `other` trusts a key that is retired here.
    pub fn supersedes(&self, other: &Pki) -> Result<bool, PkiError> {
        Ok(!self.retired()?.is_disjoint(&other.trusted()))
    }

    /// Returns the IDs in the list, including those of keys that have returned since the last start.
    pub fn listed(&self) -> Result<BTreeSet<String>, PkiError> {
        let texts = self.lists()?.iter().map(|file| read(file)).collect::<Result<Vec<_>, _>>()?;
        Ok(texts.iter().flat_map(|text| text.split_whitespace()).map(str::to_owned).collect())
    }

    fn lists(&self) -> Result<Vec<PathBuf>, PkiError> {
        if !self.folder.exists() {
            return Ok(Vec::new());
        }
        let files = self.folder.read_dir().map_err(io_at(&self.folder))?.flatten().map(|entry| entry.path());
        Ok(files.filter(|file| file.file_stem().is_some_and(|stem| stem == RETIRED)).collect())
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

    #[test]
    fn an_older_list_does_not_replace_a_newer_one() {
        let dir = tempfile::tempdir().unwrap();
        let pki = Pki { folder: dir.path().to_owned() };
        pki.retire(["a".to_owned()]).unwrap();
        let older = read(&pki.file("retired-keys.1")).unwrap();
        pki.retire(["b".to_owned()]).unwrap();
        std::fs::write(pki.file("retired-keys.1"), older).unwrap();
        assert_eq!(Vec::from_iter(pki.retired().unwrap()), ["a", "b"]);
    }
}
