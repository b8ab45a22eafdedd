//! Seeded random choices.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{Rng, SeedableRng};

pub struct Dice {
    source: Xoshiro256PlusPlus,
    serial: u32,
}

impl Dice {
    pub fn new(seed: u64) -> Self {
        Dice { source: Xoshiro256PlusPlus::seed_from_u64(seed), serial: 0 }
    }

    pub fn below(&mut self, limit: u32) -> u32 {
        self.source.next_u32() % limit
    }

    pub fn percent(&mut self, chance: u32) -> bool {
        self.below(100) < chance
    }

    /// Returns a number from 1 to `limit`. Small ones are more likely.
    pub fn small(&mut self, limit: u32) -> u32 {
        1 + self.below(limit).min(self.below(limit))
    }

    pub fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.source.next_u32() as usize % choices.len()]
    }

    /// Returns each item with a chance in percent.
    pub fn subset<T: Clone>(&mut self, items: &[T], chance: u32) -> Vec<T> {
        items.iter().filter(|_| self.percent(chance)).cloned().collect()
    }

    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.source.next_u32() as usize % (last + 1));
        }
    }

    /// Returns dice whose choices are independent of the later ones of these.
    pub fn fork(&mut self) -> Self {
        Dice::new(self.source.next_u64())
    }

    /// Returns a number that no earlier call has returned.
    pub fn serial(&mut self) -> u32 {
        self.serial += 1;
        self.serial
    }
}
