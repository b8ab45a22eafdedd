//! Limits on time, recursion and memory.

use super::fault::Message;
use super::{Class, Evaluator, Fault, Outcome};
use std::cell::Cell;

/// The limits of one evaluation. Once one is exceeded, all further work fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// Units of work. One step is about one expression, one field or 16 bytes of text.
    pub steps: u64,
    /// Levels of recursion in the evaluator. Values can be nested a tenth as deep.
    pub depth: usize,
    /// Bytes of values and output.
    pub memory: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Budget { steps: 20_000_000, depth: 5_000, memory: 256 << 20 }
    }
}

pub struct Meter<'a> {
    budget: Budget,
    steps: Cell<u64>,
    depth: Cell<usize>,
    /// Bytes held outside the bump arena.
    heap: Cell<usize>,
    exceeded: Cell<Option<&'a Fault<'a>>>,
}

impl Meter<'_> {
    pub fn new(budget: Budget) -> Self {
        Meter { budget, steps: Cell::new(0), depth: Cell::new(0), heap: Cell::new(0), exceeded: Cell::new(None) }
    }
}

impl<'a> Evaluator<'a> {
    /// Records work. The next call of [`Self::charge`] enforces the limit.
    #[inline]
    pub fn count(&self, steps: usize) {
        self.meter.steps.set(self.meter.steps.get().saturating_add(steps as u64));
    }

    /// Returns the work that has been recorded.
    pub fn steps(&self) -> u64 {
        self.meter.steps.get()
    }

    /// Records work, and fails if any limit has been exceeded.
    #[inline]
    pub fn charge(&self, steps: usize) -> Outcome<'a, ()> {
        self.count(steps);
        if let Some(fault) = self.meter.exceeded.get() {
            return Err(fault);
        }
        if self.meter.steps.get() > self.meter.budget.steps {
            return Err(self.exceed(self.meter.budget.steps, "steps"));
        }
        self.reserve(0)
    }

    /// Fails unless `bytes` more would fit. Call it before building a value that can be much larger than its inputs.
    #[inline]
    pub fn reserve(&self, bytes: usize) -> Outcome<'a, ()> {
        let used = self.bump.allocated_bytes() - self.bump.chunk_capacity() + self.meter.heap.get();
        if used.saturating_add(bytes) > self.meter.budget.memory {
            return Err(self.exceed(self.meter.budget.memory as u64, "bytes of memory"));
        }
        Ok(())
    }

    /// Records memory that is held outside the arena.
    pub fn charge_memory(&self, bytes: usize) -> Outcome<'a, ()> {
        self.reserve(bytes)?;
        self.meter.heap.set(self.meter.heap.get() + bytes);
        Ok(())
    }

    /// Fails if a value may not be nested `depth` levels deep.
    pub fn check_nesting(&self, depth: usize) -> Outcome<'a, ()> {
        let limit = self.meter.budget.depth / 10;
        if depth > limit { Err(self.exceed(limit as u64, "levels of nesting")) } else { Ok(()) }
    }

    /// Runs one level of a recursion.
    #[inline]
    pub fn nested<T>(&self, run: impl FnOnce() -> Outcome<'a, T>) -> Outcome<'a, T> {
        self.charge(1)?;
        let depth = self.meter.depth.get();
        if depth >= self.meter.budget.depth {
            return Err(self.exceed(depth as u64, "levels of recursion"));
        }
        self.meter.depth.set(depth + 1);
        let result = if depth.is_multiple_of(4) { crate::with_stack(run) } else { run() };
        self.meter.depth.set(depth);
        result
    }

    #[cold]
    fn exceed(&self, limit: u64, unit: &str) -> &'a Fault<'a> {
        let fault = self.meter.exceeded.get().unwrap_or_else(|| {
            let message = Message::Text(self.text(&format!("evaluation exceeded the limit of {limit} {unit}")));
            self.alloc(Fault { class: Class::Budget, node: None, message, sites: [None; 2] })
        });
        self.meter.exceeded.set(Some(fault));
        fault
    }
}
