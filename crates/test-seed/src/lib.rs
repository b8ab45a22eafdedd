//! Lets `scripts/test --fresh-seeds` vary every seeded test. Internal to the workspace's tests.

/// Returns `seed` plus the number in `STANCHION_SEED`, or `seed` itself without that variable.
///
/// # Panics
///
/// The variable is not an unsigned integer.
pub fn vary(seed: u64) -> u64 {
    let Ok(offset) = std::env::var("STANCHION_SEED") else { return seed };
    seed.wrapping_add(offset.parse().expect("STANCHION_SEED must be an unsigned integer"))
}
