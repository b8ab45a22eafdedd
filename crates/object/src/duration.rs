//! Durations as Go, and with it most kinds and flags, writes them.

use std::time::Duration;

/// Parses Go's notation, such as `1h30m` or `0.5s`. Negative durations are rejected.
///
/// # Errors
///
/// It is no duration.
pub fn go(text: &str) -> Result<Duration, String> {
    non_negative(text, goformat::duration::parse(text))
}

/// Go's notation with days and weeks: `1d`, `2w`.
///
/// # Errors
///
/// It is no duration.
pub fn extended(text: &str) -> Result<Duration, String> {
    non_negative(text, goformat::duration::parse_with_days(text))
}

/// Go's notation, of more than nothing.
///
/// # Errors
///
/// It is no duration, or one of zero.
pub fn positive(text: &str) -> Result<Duration, String> {
    go(text).and_then(
        |time| if time.is_zero() { Err("the duration must be greater than zero".to_owned()) } else { Ok(time) },
    )
}

/// A duration in Go's notation.
pub fn to_text(duration: Duration) -> String {
    let total = duration.as_secs();
    let (hours, minutes, seconds) = (total / 3600, total / 60 % 60, total % 60);
    match (hours, minutes) {
        (0, 0) => format!("{seconds}s"),
        (0, _) => format!("{minutes}m{seconds}s"),
        _ => format!("{hours}h{minutes}m{seconds}s"),
    }
}

fn non_negative(text: &str, nanos: Result<i64, String>) -> Result<Duration, String> {
    let nanos = nanos.ok().and_then(|nanos| u64::try_from(nanos).ok());
    nanos.map(Duration::from_nanos).ok_or_else(|| format!("invalid duration {}", crate::go::quote(text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read() {
        for (text, seconds) in [("60s", 60.0), ("1h30m", 5400.0), ("1.5s", 1.5), ("250ms", 0.25), ("0", 0.0)] {
            assert_eq!(go(text), Ok(Duration::from_secs_f64(seconds)), "{text}");
        }
        for bad in ["", "1", "x", "1d", "-1s", "1h x", "s"] {
            assert!(go(bad).is_err(), "{bad}");
        }
        assert_eq!((positive("1s"), positive("0s").is_err()), (Ok(Duration::from_secs(1)), true));
        assert_eq!(extended("1d12h"), Ok(Duration::from_secs(129_600)));
        assert_eq!(extended("2w"), Ok(Duration::from_secs(1_209_600)));
    }
}
