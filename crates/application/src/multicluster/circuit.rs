//! The circuit breaker of a managed cluster.

use std::time::Duration;

/// The delay before the first probe of an unreachable cluster. Each further delay is twice as long.
const FIRST: Duration = Duration::from_millis(100);
/// The longest wait.
const LONGEST: Duration = Duration::from_secs(15);

/// A circuit breaker. While it is closed, every request is sent. While it is open, only probes are, so work in several
/// clusters does not wait for an unreachable one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Circuit {
    /// The first error since it opened. Later ones are ignored, so that the reported message is stable.
    why: Option<String>,
    probes: u32,
}

impl Circuit {
    /// Returns the reason why the circuit is open, if it is.
    pub fn why(&self) -> Option<&str> {
        self.why.as_deref()
    }

    /// Records a request without a response. Returns whether that opened the circuit.
    pub fn failed(&mut self, why: &str) -> bool {
        if self.why.is_some() {
            self.probes = self.probes.saturating_add(1);
            return false;
        }
        *self = Circuit { why: Some(why.to_owned()), probes: 0 };
        true
    }

    /// Records a response of any status. Returns whether that closed the circuit.
    pub fn answered(&mut self) -> bool {
        std::mem::take(self).why.is_some()
    }

    /// Returns the delay before the next probe. `spread`, from 0 to 1, shortens it by up to half, so that the clusters
    /// behind one broken link are not probed at the same time.
    pub fn wait(&self, spread: f64) -> Duration {
        let whole = FIRST.saturating_mul(1 << self.probes.min(16)).min(LONGEST);
        whole - whole.mul_f64(spread.clamp(0.0, 1.0) / 2.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_failure_opens_and_any_answer_closes() {
        let mut circuit = Circuit::default();
        assert!(!circuit.answered());
        assert!(circuit.failed("refused"));
        assert!(!circuit.failed("timed out"));
        assert_eq!(circuit.why(), Some("refused"));
        assert!(circuit.answered());
        assert_eq!(circuit, Circuit::default());
    }

    #[test]
    fn probes_come_ever_later() {
        let mut circuit = Circuit::default();
        let mut waits = Vec::new();
        for _ in 0..10 {
            circuit.failed("refused");
            waits.push(circuit.wait(0.0).as_millis());
        }
        assert_eq!(waits, [100, 200, 400, 800, 1600, 3200, 6400, 12800, 15000, 15000]);
        assert_eq!(circuit.wait(1.0).as_millis(), 7500);
    }
}
