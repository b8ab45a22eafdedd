//! Replaces the operating system's randomness in this process.
//!
//! UIDs, generated names, jitter, the order of a `HashMap` and the branch that `select!` polls first all come from the C
//! library's `getrandom`. Defining that function here makes them depend on the seed, and needs no code in the product.

use parking_lot::Mutex;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{Rng, SeedableRng};

static SOURCE: Mutex<Option<Xoshiro256PlusPlus>> = Mutex::new(None);

/// Restarts the sequence. A thread draws its hash keys only once, so the simulation must then start on a new thread.
pub fn seed(seed: u64) {
    *SOURCE.lock() = Some(Xoshiro256PlusPlus::seed_from_u64(seed));
}

/// # Safety
///
/// `buffer` must be valid for writes of `length` bytes, as getrandom(2) requires.
#[allow(unsafe_code, reason = "the standard library has no other way to seed its hash maps")]
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, _flags: u32) -> isize {
    let mut bytes = vec![0; length];
    let unseeded = || Xoshiro256PlusPlus::seed_from_u64(std::process::id().into());
    SOURCE.lock().get_or_insert_with(unseeded).fill_bytes(&mut bytes);
    // SAFETY: the caller guarantees the length, and `bytes` is a separate allocation.
    unsafe { std::ptr::copy_nonoverlapping(bytes.as_ptr(), buffer, length) };
    length.cast_signed()
}
