//! Replaces the operating system's randomness in every program that links this crate.
//!
//! UIDs, generated names, jitter, the order of a `HashMap` and the branch that `select!` polls first all come from the C
//! library's `getrandom`. Defining that function here makes them depend on a seed, and needs no code in the product.
//! Each thread has its own sequence. By default it follows from `STANCHION_SEED` and the name of the test.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{Rng, SeedableRng};
use std::cell::RefCell;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

thread_local! {
    static SOURCE: RefCell<Option<Xoshiro256PlusPlus>> = const { RefCell::new(None) };
}

/// Restarts this thread's sequence. A thread draws its hash keys only once, so it must call this first.
pub fn seed(seed: u64) {
    SOURCE.set(Some(Xoshiro256PlusPlus::seed_from_u64(seed)));
}

fn default_source() -> Xoshiro256PlusPlus {
    let name = BuildHasherDefault::<DefaultHasher>::new().hash_one(std::thread::current().name());
    Xoshiro256PlusPlus::seed_from_u64(name ^ test_seed::vary(0))
}

/// # Safety
///
/// `buffer` must be valid for writes of `length` bytes, as getrandom(2) requires.
#[allow(unsafe_code, reason = "the standard library has no other way to seed its hash maps")]
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, _flags: u32) -> isize {
    let mut bytes = vec![0; length];
    SOURCE.with_borrow_mut(|source| source.get_or_insert_with(default_source).fill_bytes(&mut bytes));
    // SAFETY: the caller guarantees the length, and `bytes` is a separate allocation.
    unsafe { std::ptr::copy_nonoverlapping(bytes.as_ptr(), buffer, length) };
    length.cast_signed()
}
