//! `stanchion pki`: replaces the CA and the key of service account tokens in three steps.

use super::formats::key_id;
use super::{AUTHORITY_LIFE, Certificate, Pki, PkiError, at, io_at, read, read_key, read_or_create_key, write};
use crate::server::Error;
use crate::server::identity::Marker;
use crate::terminal::say;
use manager::certificates::authority_params;
use rcgen::KeyPair;
use std::path::PathBuf;
use time::OffsetDateTime;

/// The names of the keys that a rotation replaces. The CA is last, because its files show that a step is complete.
const KEYS: [&str; 3] = ["sa", "front-proxy-ca", "ca"];
/// The keys that exist beside the current one during a rotation.
const GENERATIONS: [&str; 2] = ["next", "previous"];

/// The arguments of `stanchion pki`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Perform one step of replacing the CA and the key of service account tokens; restart the server after each
    Rotate {
        /// The step
        #[arg(value_enum)]
        step: Step,

        /// Data directory of the server [default: stanchion in the user's data directory]
        #[arg(long, value_name = "DIR", env = "STANCHION_DATA_DIR")]
        data_dir: Option<PathBuf>,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Step {
    /// Create new keys, and trust them in addition to the current ones
    Prepare,
    /// Sign with the new keys, and keep trusting the old ones
    Switch,
    /// Stop trusting the old keys, and delete them
    Finish,
}

/// Why a step is not possible now.
#[derive(Debug, thiserror::Error)]
enum Premature {
    #[error("the previous rotation is incomplete: run `stanchion pki rotate finish`")]
    Unfinished,
    #[error("there are no new keys: run `stanchion pki rotate prepare`")]
    Unprepared,
    #[error("the old keys still sign: run `stanchion pki rotate switch`")]
    Unswitched,
    #[error("no rotation is in progress")]
    Idle,
    #[error("the server has not applied the previous step: restart it")]
    Unapplied,
}

/// Runs `stanchion pki`.
pub fn run(Args { command: Command::Rotate { step, data_dir } }: Args) -> Result<(), Error> {
    let data_dir = data_dir.map_or_else(crate::storage::default_folder, Ok)?;
    let pki = Pki { folder: data_dir.join("pki") };
    let outcome = pki.rotate(step);
    crate::storage::inherit_owner(&pki.folder)?;
    say!("{}", outcome?);
    Ok(())
}

impl Pki {
    /// Returns whether a rotation is in progress.
    pub fn is_rotating(&self) -> Result<bool, PkiError> {
        Ok(self.has("next")? || self.has("previous")?)
    }

    /// Returns the files of the keys that verify service account tokens during a rotation, but sign none.
    pub fn other_token_keys(&self) -> Result<Vec<PathBuf>, PkiError> {
        GENERATIONS.iter().filter_map(|generation| self.other_key("sa", generation).transpose()).collect()
    }

    /// Returns whether the rotation in progress has replaced `ca` as the signer.
    pub fn has_switched_from(&self, ca: &Certificate) -> bool {
        read_key(&self.file("ca.previous.key")).is_ok_and(|key| ca.is_of(&key))
    }

    /// Returns the file of a next or previous key. A copy over an older `pki` leaves files whose keys have since become
    /// current or retired, and those do not count.
    fn other_key(&self, name: &str, generation: &str) -> Result<Option<PathBuf>, PkiError> {
        let file = self.file(&format!("{name}.{generation}.key"));
        if !file.exists() {
            return Ok(None);
        }
        let id = key_id(read_key(&file)?.public_key_raw());
        let current = read_key(&self.file(&format!("{name}.key")));
        let is_current = current.is_ok_and(|key| key_id(key.public_key_raw()) == id);
        Ok((!is_current && !self.retired()?.contains(&id)).then_some(file))
    }

    fn has(&self, generation: &str) -> Result<bool, PkiError> {
        KEYS.iter().try_fold(false, |found, name| Ok(found || self.other_key(name, generation)?.is_some()))
    }

    /// Deletes the files of next and previous keys that do not count.
    fn remove_leftovers(&self) -> Result<(), PkiError> {
        for name in KEYS {
            for generation in GENERATIONS {
                let file = self.file(&format!("{name}.{generation}.key"));
                if file.exists() && self.other_key(name, generation)?.is_none() {
                    std::fs::remove_file(&file).map_err(io_at(&file))?;
                }
            }
        }
        Ok(())
    }

    /// Performs a step, and returns instructions for the next one. An interrupted step can be repeated.
    fn rotate(&self, step: Step) -> Result<&'static str, Error> {
        let (signer, applied) = (self.ca()?.certificate, Marker::read(self)?.unwrap_or_default());
        let bundle = Certificate::all(&read(&self.file("ca.crt"))?);
        self.remove_leftovers()?;
        match step {
            Step::Prepare if self.has("previous")? => Err(Premature::Unfinished.into()),
            Step::Prepare => {
                self.prepare()?;
                Ok(
                    "Created new keys. Restart the server, and give pki/ca.crt to every node and client. Then run `stanchion pki rotate switch`.",
                )
            }
            Step::Switch if !self.has("next")? => Err(Premature::Unprepared.into()),
            Step::Switch => {
                let key = read_key(&self.file("ca.next.key"))?;
                let next = bundle.iter().find(|it| it.is_of(&key)).ok_or(Premature::Unprepared)?;
                if !applied.trusted_cas.contains(&next.key_id()) {
                    return Err(Premature::Unapplied.into());
                }
                KEYS.iter().try_for_each(|name| self.promote(name))?;
                Ok(
                    "Selected the new keys. Restart the server, and renew the certificates and tokens of nodes and clients. Then run `stanchion pki rotate finish`.",
                )
            }
            Step::Finish if self.has("next")? => Err(Premature::Unswitched.into()),
            Step::Finish if !self.has("previous")? => Err(Premature::Idle.into()),
            Step::Finish if applied.signing_ca != signer.key_id() => Err(Premature::Unapplied.into()),
            Step::Finish => {
                self.finish()?;
                Ok("Deleted the old keys. Restart the server, give pki/ca.crt to every node, and take a new backup.")
            }
        }
    }

    fn prepare(&self) -> Result<(), PkiError> {
        read_or_create_key(&self.file("sa.next.key"))?;
        if self.file("front-proxy-ca.key").exists() && self.file("front-proxy-ca.crt").exists() {
            self.prepare_ca("front-proxy-ca", "front-proxy-ca")?;
        }
        self.prepare_ca("ca", "stanchion-ca")
    }

    fn prepare_ca(&self, name: &str, common_name: &str) -> Result<(), PkiError> {
        let key = read_or_create_key(&self.file(&format!("{name}.next.key")))?;
        let file = self.file(&format!("{name}.crt"));
        let bundle = Certificate::all(&read(&file)?);
        if bundle.iter().any(|certificate| certificate.is_of(&key)) {
            return Ok(());
        }
        let now = OffsetDateTime::now_utc();
        // Some clients try only the first CA that has the issuer's name.
        let params = authority_params(&format!("{common_name}-{}", now.unix_timestamp()), now, AUTHORITY_LIFE);
        let next = params.self_signed(&key).map_err(at(&file))?.pem();
        write(&file, &bundle.iter().map(Certificate::pem).chain([next]).collect::<String>(), 0o644)
    }

    /// Removes the previous keys and their issuers from the bundles, retires them, and deletes them.
    fn finish(&self) -> Result<(), PkiError> {
        let mut ids = Vec::new();
        for name in KEYS {
            let Some(previous) = self.other_key(name, "previous")? else { continue };
            let old = read_key(&previous)?;
            let file = self.file(&format!("{name}.crt"));
            if file.exists() {
                let bundle = Certificate::all(&read(&file)?);
                let current = read_key(&self.file(&format!("{name}.key")))?;
                let anchors = trust_anchors(&bundle, &old);
                let remaining = bundle.iter().filter(|ca| ca.is_of(&current) || !anchors.contains(ca));
                write(&file, &remaining.map(Certificate::pem).collect::<String>(), 0o644)?;
                ids.extend(anchors.into_iter().map(Certificate::key_id));
            }
            ids.push(key_id(old.public_key_raw()));
        }
        self.retire(ids)?;
        self.remove_leftovers()
    }

    /// Makes the next key of a name the current one, unless that has happened.
    fn promote(&self, name: &str) -> Result<(), PkiError> {
        let [next, current, previous] = [".next", "", ".previous"].map(|part| self.file(&format!("{name}{part}.key")));
        if !next.exists() {
            return Ok(());
        }
        write(&previous, &read(&current)?, 0o600)?;
        std::fs::rename(&next, &current).and_then(|()| store::durable::sync_dir(&self.folder)).map_err(io_at(&current))
    }
}

/// Returns the CAs in a bundle that can validate a certificate that `key` has signed, if a client sends its chain.
fn trust_anchors<'b>(bundle: &'b [Certificate], key: &KeyPair) -> Vec<&'b Certificate> {
    let mut pending: Vec<&Certificate> = bundle.iter().filter(|ca| ca.is_of(key)).collect();
    let mut anchors = Vec::new();
    while let Some(certificate) = pending.pop() {
        if anchors.contains(&certificate) {
            continue;
        }
        anchors.push(certificate);
        let issuers: Vec<&Certificate> = bundle.iter().filter(|ca| ca.is_named_by(certificate)).collect();
        if issuers.is_empty() {
            // The chain continues outside the bundle, so it can end at any CA.
            return bundle.iter().collect();
        }
        pending.extend(issuers);
    }
    anchors
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use std::path::Path;

    /// Returns a copy of a new `pki`, and one after each step of a rotation.
    pub fn stages(dir: &Path) -> Vec<Pki> {
        let pki = Pki { folder: dir.join("pki") };
        pki.ensure(&[]).unwrap();
        pki.front_proxy_ca().unwrap();
        let mut stages = vec![copy(&pki, &dir.join("new"))];
        for step in [Step::Prepare, Step::Switch, Step::Finish] {
            let bundle = Certificate::all(&read(&pki.file("ca.crt")).unwrap());
            let signing_ca = pki.ca().unwrap().certificate.key_id();
            let trusted_cas = bundle.iter().map(Certificate::key_id).collect();
            Marker { signing_ca, trusted_cas, ..Marker::default() }.write(&pki).unwrap();
            pki.rotate(step).unwrap();
            stages.push(copy(&pki, &dir.join(format!("{step:?}"))));
        }
        stages
    }

    fn retired_in(pki: &Pki, bundle: &str) -> String {
        let retired = pki.retired().unwrap();
        Certificate::all(bundle).iter().filter(|ca| retired.contains(&ca.key_id())).map(Certificate::pem).collect()
    }

    fn copy(from: &Pki, to: &Path) -> Pki {
        std::fs::create_dir_all(to).unwrap();
        for entry in from.folder.read_dir().unwrap().map(Result::unwrap) {
            std::fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
        Pki { folder: to.to_owned() }
    }

    #[test]
    fn a_copy_over_an_older_pki_trusts_the_same_keys() {
        let dir = tempfile::tempdir().unwrap();
        let second = dir.path().join("second");
        for (stage, expected) in stages(dir.path()).iter().zip([0, 1, 1, 0]) {
            let copied = copy(stage, &second);
            assert_eq!(copied.other_token_keys().unwrap().len(), expected);
            assert_eq!(copied.is_rotating().unwrap(), expected > 0);
        }
        let copied = Pki { folder: second };
        copied.rotate(Step::Prepare).unwrap();
        assert_eq!(copied.other_token_keys().unwrap(), [copied.file("sa.next.key")]);
    }

    #[test]
    fn a_rotation_retires_the_issuers_of_an_intermediate_ca() {
        let params = |name: &str| authority_params(name, OffsetDateTime::now_utc(), AUTHORITY_LIFE);
        let [root_key, middle_key, own_key, other_key] = [(); 4].map(|()| KeyPair::generate().unwrap());
        let other = params("other").self_signed(&other_key).unwrap().pem();
        let root = params("root").self_signed(&root_key).unwrap().pem();
        let middle =
            params("middle").signed_by(&middle_key, &rcgen::Issuer::new(params("root"), root_key)).unwrap().pem();
        let own = params("own").signed_by(&own_key, &rcgen::Issuer::new(params("middle"), middle_key)).unwrap().pem();
        for (chain, kept) in [(format!("{own}{middle}{root}"), &other[..]), (format!("{own}{root}"), "")] {
            let dir = tempfile::tempdir().unwrap();
            std::fs::create_dir(dir.path().join("pki")).unwrap();
            std::fs::write(dir.path().join("pki/ca.crt"), format!("{chain}{other}")).unwrap();
            std::fs::write(dir.path().join("pki/ca.key"), own_key.serialize_pem()).unwrap();
            let pki = stages(dir.path()).pop().unwrap();
            assert_eq!(read(&pki.file("ca.crt")).unwrap(), format!("{kept}{}", pki.ca().unwrap().certificate.pem()));
            assert_eq!(retired_in(&pki, &root), root);
        }
    }

    #[test]
    fn a_rotation_retires_both_cas() {
        let dir = tempfile::tempdir().unwrap();
        let stages = stages(dir.path());
        for name in ["ca.crt", "front-proxy-ca.crt"] {
            let [old, both, new] = [0, 1, 3].map(|index| read(&stages[index].file(name)).unwrap());
            assert_eq!(both, format!("{old}{new}"));
            assert!(retired_in(&stages[2], &both).is_empty());
            assert_eq!(retired_in(&stages[3], &both), old);
        }
    }
}
