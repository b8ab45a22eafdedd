//! A count of repetitions that other events do not explain.

/// The number of repetitions that one cause explains: a reconciliation, and the one that its own write triggers.
const REPETITIONS_PER_CAUSE: u64 = 2;

/// The multiple of the threshold that applies to repetitions that a test could have made.
pub(super) const DOUBTFUL: u64 = 5;
/// The multiple of the threshold that applies to repetitions that only their number distinguishes from a test.
pub(super) const INDISTINGUISHABLE: u64 = 50;

/// A longer interval, in microseconds, indicates a timer. The shortest common one is a second.
pub(super) const MAX_INTERVAL: i64 = 800_000;
/// The time without a write, in microseconds, after which a client has come to rest.
pub(super) const REST: i64 = 2_000_000;

/// A leaky bucket: a repetition adds one, and each possible cause since the previous repetition removes some.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Series {
    length: u64,
    causes: u64,
    /// The greatest number of unexplained repetitions so far.
    pub peak: u64,
}

impl Series {
    /// Adds a repetition. `causes` is the running total of the events that can explain one.
    pub fn repeat(&mut self, causes: u64) {
        let explained = causes.saturating_sub(self.causes).saturating_mul(REPETITIONS_PER_CAUSE);
        self.causes = causes;
        self.length = self.length.saturating_sub(explained) + 1;
        self.peak = self.peak.max(self.length);
    }

    /// Starts counting from zero, and retains the peak.
    pub fn interrupt(&mut self) {
        self.length = 0;
    }
}

/// Returns the first item that satisfies `is_match`, after appending a new one if there is none.
pub(super) fn find_or_push<T>(items: &mut Vec<T>, is_match: impl Fn(&T) -> bool, new: impl FnOnce() -> T) -> &mut T {
    let index = items.iter().position(is_match).unwrap_or_else(|| {
        // Most lists have one item, and there is a list per object.
        items.reserve_exact(1);
        items.push(new());
        items.len() - 1
    });
    &mut items[index]
}
