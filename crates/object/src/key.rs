//! Comparisons of field names. They are short, so calling `memcmp` would cost more than the comparison.

use std::cmp::Ordering;

/// Returns `a == b`.
#[inline]
pub fn same(a: impl AsRef<[u8]>, b: impl AsRef<[u8]>) -> bool {
    fn ends_match<const N: usize>(a: &[u8], b: &[u8]) -> bool {
        a.first_chunk::<N>() == b.first_chunk() && a.last_chunk::<N>() == b.last_chunk()
    }
    let (a, b) = (a.as_ref(), b.as_ref());
    a.len() == b.len()
        && match a.len() {
            4..=8 => ends_match::<4>(a, b),
            9..=16 => ends_match::<8>(a, b),
            _ => a == b,
        }
}

/// Returns `a.cmp(b)`.
#[inline]
pub fn order(a: &str, b: &str) -> Ordering {
    match (a.as_bytes().first_chunk(), b.as_bytes().first_chunk()) {
        (Some(x), Some(y)) if x != y => u32::from_be_bytes(*x).cmp(&u32::from_be_bytes(*y)),
        (Some(_), Some(_)) if same(a, b) => Ordering::Equal,
        (Some(_), Some(_)) => a.cmp(b),
        _ => a.bytes().cmp(b.bytes()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_equal_those_of_strings() {
        let variants =
            |length| (0..=length).map(move |at| (0..length).map(|i| if i == at { 'b' } else { 'a' }).collect());
        let keys: Vec<String> = (0..20).flat_map(variants).chain(["é".into(), "aaaé".into()]).collect();
        for a in &keys {
            for b in &keys {
                assert_eq!((same(a, b), order(a, b)), (a == b, a.cmp(b)), "{a} {b}");
            }
        }
    }
}
