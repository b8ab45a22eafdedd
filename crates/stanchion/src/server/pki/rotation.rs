//! `stanchion pki`: replaces the CA and the key of service account tokens in three steps.

use super::{AUTHORITY_LIFE, Certificate, Pki, PkiError, at, io_at, read, read_key, read_or_create_key, write};
use crate::server::Error;
use crate::server::identity::Marker;
use crate::terminal::say;
use manager::certificates::authority_params;
use std::path::PathBuf;
use time::OffsetDateTime;

/// The names of the keys that a rotation replaces.
const KEYS: [&str; 2] = ["sa", "ca"];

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
    pub fn is_rotating(&self) -> bool {
        self.has("next") || self.has("previous")
    }

    /// Returns the files of the keys that verify service account tokens during a rotation, but sign none.
    pub fn other_token_keys(&self) -> impl Iterator<Item = PathBuf> {
        ["sa.next.key", "sa.previous.key"].map(|name| self.file(name)).into_iter().filter(|file| file.exists())
    }

    fn has(&self, generation: &str) -> bool {
        KEYS.iter().any(|name| self.file(&format!("{name}.{generation}.key")).exists())
    }

    /// Performs a step, and returns instructions for the next one. An interrupted step can be repeated.
    fn rotate(&self, step: Step) -> Result<&'static str, Error> {
        let (signer, applied) = (self.ca()?.certificate, Marker::read(self)?.unwrap_or_default());
        let bundle = Certificate::all(&read(&self.file("ca.crt"))?);
        match step {
            Step::Prepare if self.has("previous") => Err(Premature::Unfinished.into()),
            Step::Prepare => {
                self.prepare(&bundle)?;
                Ok(
                    "Created new keys. Restart the server, and give pki/ca.crt to every node and client. Then run `stanchion pki rotate switch`.",
                )
            }
            Step::Switch if !self.has("next") => Err(Premature::Unprepared.into()),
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
            Step::Finish if self.has("next") => Err(Premature::Unswitched.into()),
            Step::Finish if !self.has("previous") => Err(Premature::Idle.into()),
            Step::Finish if applied.signing_ca != signer.key_id() => Err(Premature::Unapplied.into()),
            Step::Finish => {
                let old = read_key(&self.file("ca.previous.key"))?;
                let remaining: String = bundle.iter().filter(|it| !it.is_of(&old)).map(Certificate::pem).collect();
                write(&self.file("ca.crt"), &remaining, 0o644)?;
                for file in KEYS.map(|name| self.file(&format!("{name}.previous.key"))).iter().filter(|it| it.exists())
                {
                    std::fs::remove_file(file).map_err(io_at(file))?;
                }
                Ok("Deleted the old keys. Restart the server, give pki/ca.crt to every node, and take a new backup.")
            }
        }
    }

    fn prepare(&self, bundle: &[Certificate]) -> Result<(), PkiError> {
        read_or_create_key(&self.file("sa.next.key"))?;
        let (key, file, now) =
            (read_or_create_key(&self.file("ca.next.key"))?, self.file("ca.crt"), OffsetDateTime::now_utc());
        if bundle.iter().any(|certificate| certificate.is_of(&key)) {
            return Ok(());
        }
        // Some clients try only the first CA that has the issuer's name.
        let params = authority_params(&format!("stanchion-ca-{}", now.unix_timestamp()), now, AUTHORITY_LIFE);
        let next = params.self_signed(&key).map_err(at(&file))?.pem();
        write(&file, &bundle.iter().map(Certificate::pem).chain([next]).collect::<String>(), 0o644)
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
