//! The location of the `helm` program and the limits on its use. They belong to the process.

use std::path::PathBuf;
use std::time::Duration;

use parking_lot::RwLock;

use super::error::Result;
use super::slots::{Slot, Slots};
use super::substitute;

static SETTINGS: RwLock<Option<Settings>> = RwLock::new(None);
static SLOTS: Slots = Slots::new();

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

    /// Waits until a party may start an operation. It gets at most half of the slots, because a hook can keep one for minutes.
    pub(super) async fn slot(&self, party: &str) -> Slot {
        SLOTS.acquire(&[(party, self.concurrency.div_ceil(2)), ("all", self.concurrency)]).await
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
