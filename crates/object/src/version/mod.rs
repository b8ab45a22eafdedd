//! The Kubernetes version that this process emulates, and the behavior that depends on it.
//!
//! Rules never compare version numbers. They test a [`Behavior`], or a feature gate with [`gate_enabled`].

mod behaviors;
mod gates;

use std::fmt;
use std::str::FromStr;
use std::sync::atomic::{AtomicU8, Ordering};

pub use behaviors::Behavior;
pub use gates::{FeatureGate, GateSpec, Stage, gate, gate_enabled, gates};

/// A supported minor release of Kubernetes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version(u8);

static SELECTED: AtomicU8 = AtomicU8::new(Version::DEFAULT.0);

/// Returns the version of this process.
pub fn selected() -> Version {
    Version(SELECTED.load(Ordering::Relaxed))
}

/// Selects the version of this process, and resets every feature gate to that version's default.
///
/// Call it before the first use of the built-in kinds, whose tables are filtered once.
pub fn select(version: Version) {
    SELECTED.store(version.0, Ordering::Relaxed);
    gates::reset();
}

impl Version {
    /// The first supported version.
    pub const OLDEST: Version = Version(33);
    /// The last supported version.
    pub const NEWEST: Version = Version(37);
    /// The version of a process that selects none.
    pub const DEFAULT: Version = Version(33);

    const COUNT: usize = (Version::NEWEST.0 - Version::OLDEST.0) as usize + 1;

    /// Returns the supported versions, oldest first.
    pub fn all() -> impl DoubleEndedIterator<Item = Version> + Clone {
        (Version::OLDEST.0..=Version::NEWEST.0).map(Version)
    }

    /// Returns version 1.`minor`, if it is supported.
    pub const fn from_minor(minor: u8) -> Option<Version> {
        if minor >= Version::OLDEST.0 && minor <= Version::NEWEST.0 { Some(Version(minor)) } else { None }
    }

    /// Returns the minor number: 33 for 1.33.
    pub const fn minor(self) -> u8 {
        self.0
    }

    /// Returns the patch release whose source or server was the model, such as `v1.33.13`.
    pub fn release(self) -> &'static str {
        const RELEASES: [&str; Version::COUNT] = ["v1.33.13", "v1.34.3", "v1.35.6", "v1.36.3", "v1.37.0"];
        RELEASES[self.index()]
    }

    fn index(self) -> usize {
        usize::from(self.0 - Version::OLDEST.0)
    }
}

impl Default for Version {
    fn default() -> Self {
        Version::DEFAULT
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "1.{}", self.0)
    }
}

/// A string that names no supported version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsupportedVersion(String);

impl fmt::Display for UnsupportedVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let supported: Vec<String> = Version::all().map(|version| version.to_string()).collect();
        write!(f, "unsupported Kubernetes version {:?}; the supported versions are {}", self.0, supported.join(", "))
    }
}

impl std::error::Error for UnsupportedVersion {}

impl FromStr for Version {
    type Err = UnsupportedVersion;

    /// Parses `1.36`. A leading `v` and a patch level, as in `v1.36.2` or `1.36.x`, are accepted and have no effect.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        let parse = || {
            let rest = text.strip_prefix('v').unwrap_or(text).strip_prefix("1.")?;
            let (minor, patch) = rest.split_once('.').unwrap_or((rest, "0"));
            let well_formed = is_number(minor) && (is_number(patch) || patch == "x");
            Version::from_minor(minor.parse().ok().filter(|_| well_formed)?)
        };
        parse().ok_or_else(|| UnsupportedVersion(text.to_owned()))
    }
}

/// The consecutive versions that have an API, a field or a gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// The first version.
    pub since: Version,
    /// The last version.
    pub until: Version,
}

impl Span {
    /// Every supported version.
    pub const ALL: Span = Span { since: Version::OLDEST, until: Version::NEWEST };

    /// Returns whether `version` is one of them.
    pub fn contains(self, version: Version) -> bool {
        (self.since..=self.until).contains(&version)
    }

    /// Splits the optional words `since=1.N` and `until=1.N` off the start of a line of a table.
    pub fn split_off(mut line: &str) -> (Span, &str) {
        let mut span = Span::ALL;
        for (key, end) in [("since=", &mut span.since), ("until=", &mut span.until)] {
            if let Some((version, rest)) = line.strip_prefix(key).and_then(|rest| rest.split_once(' '))
                && let Ok(version) = version.parse()
            {
                (*end, line) = (version, rest);
            }
        }
        (span, line)
    }
}

impl fmt::Display for Span {
    /// Writes `1.35`, `1.34 and later` or `1.33 to 1.35`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Span { since, until } = *self;
        if since == until {
            write!(f, "{since}")
        } else if until == Version::NEWEST {
            write!(f, "{since} and later")
        } else {
            write!(f, "{since} to {until}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_parse_with_or_without_a_patch_level() {
        for text in ["1.36", "v1.36", "1.36.2", "v1.36.0", "1.36.x"] {
            assert_eq!(text.parse(), Ok(Version(36)), "{text}");
        }
        for text in ["", "36", "1.32", "1.99", "1.292", "2.33", "1.+36", "1.36.", "1.36.2.1", "1.36,1.37", "latest"] {
            let error = text.parse::<Version>().unwrap_err().to_string();
            assert!(error.contains("the supported versions are 1.33, 1.34, "), "{error}");
        }
    }

    #[test]
    fn spans_are_printed_for_people() {
        let span = |since, until| Span { since: Version(since), until }.to_string();
        assert_eq!(span(35, Version(35)), "1.35");
        assert_eq!(span(33, Version(35)), "1.33 to 1.35");
        assert_eq!(span(34, Version::NEWEST), "1.34 and later");
    }
}
