//! The location of the `helm` program and the limits on its use. They belong to the process.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::error::Result;
use super::substitute;

/// The right to run one Helm process.
pub(super) type Slot = [OwnedSemaphorePermit; 2];

static SETTINGS: RwLock<Option<Settings>> = RwLock::new(None);
static SLOTS: OnceLock<Arc<Semaphore>> = OnceLock::new();
static PARTY_SLOTS: Mutex<BTreeMap<String, Weak<Semaphore>>> = Mutex::new(BTreeMap::new());

/// How Helm is run.
#[derive(Clone, Debug)]
pub struct Settings {
    /// A path, or a name to look up in `PATH`.
    pub program: PathBuf,
    /// The time after which a process is killed.
    pub timeout: Duration,
    /// The memory of one process, in bytes.
    pub memory: u64,
    /// The number of concurrent operations.
    pub concurrency: usize,
}

impl Default for Settings {
    fn default() -> Self {
        Settings { program: "helm".into(), timeout: Duration::from_secs(15 * 60), memory: 512 << 20, concurrency: 4 }
    }
}

/// Sets how this process runs Helm.
pub fn configure(settings: Settings) {
    *SETTINGS.write() = Some(settings);
}

/// Returns the settings of a manager. Commands that only render have none.
pub(super) fn configured() -> Option<Settings> {
    SETTINGS.read().clone()
}

impl Settings {
    /// Returns the absolute path of the program.
    pub(super) fn locate(&self) -> Result<PathBuf> {
        if substitute::configured().is_some() {
            return Ok(self.program.clone());
        }
        let found = which::which(&self.program).ok().and_then(|path| std::path::absolute(path).ok());
        found.ok_or_else(|| {
            format!(
                "helmchart components need the helm program, and the manager cannot find {:?}; install Helm 3 or 4, or set --helm-binary",
                self.program
            )
            .into()
        })
    }

    /// Waits until a tenant, or a namespace outside tenants, may start an operation. One such `party` gets at most half of the slots,
    /// because a hook can keep its slot for minutes. The semaphores are never closed, so there always is a slot.
    pub(super) async fn slot(&self, party: &str) -> Option<Slot> {
        let all = SLOTS.get_or_init(|| Arc::new(Semaphore::new(self.concurrency))).clone();
        let own = {
            let mut known = PARTY_SLOTS.lock();
            known.retain(|_, slots| slots.strong_count() > 0);
            let own = known.get(party).and_then(Weak::upgrade);
            let own = own.unwrap_or_else(|| Arc::new(Semaphore::new(self.concurrency.div_ceil(2))));
            known.insert(party.to_owned(), Arc::downgrade(&own));
            own
        };
        Some([own.acquire_owned().await.ok()?, all.acquire_owned().await.ok()?])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_program_is_reported_with_the_remedy() {
        for program in ["no-such-helm", "/no/such/helm", "/"] {
            let error = Settings { program: program.into(), ..Settings::default() }.locate().unwrap_err().to_string();
            assert!(error.contains("need the helm program") && error.contains("--helm-binary"), "{error}");
        }
    }
}
