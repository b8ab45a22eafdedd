//! A growable sequence in the arena.

use bumpalo::Bump;
use std::cell::Cell;

/// A sequence that can grow while it is being iterated, as re-entrant evaluation requires.
pub struct Seq<'a, T> {
    slots: Cell<&'a [Cell<T>]>,
    len: Cell<usize>,
}

impl<T> Default for Seq<'_, T> {
    fn default() -> Self {
        Seq { slots: Cell::new(&[]), len: Cell::new(0) }
    }
}

impl<'a, T: Copy> Seq<'a, T> {
    pub fn len(&self) -> usize {
        self.len.get()
    }

    pub fn is_empty(&self) -> bool {
        self.len.get() == 0
    }

    pub fn get(&self, index: usize) -> Option<T> {
        if index < self.len.get() { Some(self.slots.get()[index].get()) } else { None }
    }

    pub fn last(&self) -> Option<T> {
        self.get(self.len().wrapping_sub(1))
    }

    pub fn push(&self, bump: &'a Bump, item: T) {
        let (slots, len) = (self.slots.get(), self.len.get());
        if let Some(slot) = slots.get(len) {
            slot.set(item);
        } else {
            let capacity = (len * 2).max(if size_of::<T>() <= 8 { 4 } else { 1 });
            let slot = |index: usize| Cell::new(slots.get(index).map_or(item, Cell::get));
            self.slots.set(bump.alloc_slice_fill_with(capacity, slot));
        }
        self.len.set(len + 1);
    }

    pub fn truncate(&self, len: usize) {
        self.len.set(self.len().min(len));
    }

    /// Iterates over the items, including those that are added meanwhile.
    pub fn iter(&self) -> impl Iterator<Item = T> + Clone {
        self.iter_from(0)
    }

    pub fn iter_from(&self, start: usize) -> impl Iterator<Item = T> + Clone {
        Iter { seq: self, next: start }
    }
}

#[derive(Clone)]
struct Iter<'s, 'a, T> {
    seq: &'s Seq<'a, T>,
    next: usize,
}

impl<T: Copy> Iterator for Iter<'_, '_, T> {
    type Item = T;

    fn next(&mut self) -> Option<T> {
        self.next += 1;
        self.seq.get(self.next - 1)
    }
}
