//! Upstream's feature gates in every supported version, and their positions in this process.

use super::{Span, Version, selected};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU8, Ordering};

/// Sorted by name.
static GATES: LazyLock<Vec<FeatureGate>> = LazyLock::new(|| {
    include_str!("gates.txt").lines().filter(|line| !line.starts_with('#')).filter_map(FeatureGate::parse).collect()
});

/// Returns the gates of all versions, sorted by name.
pub fn gates() -> &'static [FeatureGate] {
    &GATES
}

/// Returns the gate with this name, if any version has it.
pub fn gate(name: &str) -> Option<&'static FeatureGate> {
    GATES.binary_search_by(|gate| gate.name.cmp(name)).ok().and_then(|index| GATES.get(index))
}

/// Returns whether the feature behind a gate is enabled in this process. See [`FeatureGate::is_enabled`].
///
/// `name` is a constant of the program, so debug builds panic if no version has it.
pub fn gate_enabled(name: &'static str) -> bool {
    let gate = gate(name);
    debug_assert!(gate.is_some(), "no version has the feature gate {name}");
    gate.is_some_and(FeatureGate::is_enabled)
}

pub(super) fn reset() {
    GATES.iter().for_each(|gate| gate.position.store(UNSET, Ordering::Relaxed));
}

/// The maturity of a feature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Alpha.
    Alpha,
    /// Beta.
    Beta,
    /// Generally available.
    Stable,
    /// Deprecated.
    Deprecated,
}

/// The state of a gate in one version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GateSpec {
    /// The maturity of the feature.
    pub stage: Stage,
    /// The position unless `--feature-gates` sets another.
    pub default: bool,
    /// Whether the default is the only position.
    pub locked: bool,
    /// The names of the gates that this one needs, separated by `+`.
    dependencies: &'static str,
}

impl GateSpec {
    /// Returns the state of a gate that is disabled, can be switched and needs no other gate.
    pub const fn disabled(stage: Stage) -> Self {
        GateSpec { stage, default: false, locked: false, dependencies: "" }
    }

    /// Returns the gates that must be enabled if this one is.
    pub fn dependencies(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.dependencies.split_terminator('+')
    }
}

/// A feature gate.
#[derive(Debug)]
pub struct FeatureGate {
    name: &'static str,
    specs: [Option<GateSpec>; Version::COUNT],
    /// [`UNSET`], or the position that was set, as 0 or 1.
    position: AtomicU8,
}

const UNSET: u8 = 2;

impl FeatureGate {
    /// Returns the name in `--feature-gates`.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Returns the state in `version`, or `None` if that version does not have the gate.
    pub fn spec(&self, version: Version) -> Option<GateSpec> {
        self.specs.get(version.index()).copied().flatten()
    }

    /// Returns the versions that have the gate.
    pub fn span(&self) -> Span {
        let mut versions = Version::all().filter(|version| self.spec(*version).is_some());
        let since = versions.next().unwrap_or(Version::OLDEST);
        Span { since, until: versions.next_back().unwrap_or(since) }
    }

    /// Returns the default position in `version`. A feature is disabled before its gate exists, and keeps its last
    /// position after the gate is removed.
    pub fn default_in(&self, version: Version) -> bool {
        self.specs.iter().take(version.index() + 1).rev().flatten().next().is_some_and(|spec| spec.default)
    }

    /// Returns the position that was set, or else the default of the selected version.
    pub fn is_enabled(&self) -> bool {
        match self.position.load(Ordering::Relaxed) {
            UNSET => self.default_in(selected()),
            position => position == 1,
        }
    }

    /// Enables or disables the gate for this process.
    pub fn set(&self, enabled: bool) {
        self.position.store(u8::from(enabled), Ordering::Relaxed);
    }

    fn parse(line: &'static str) -> Option<Self> {
        let mut words = line.split(' ');
        let mut gate =
            FeatureGate { name: words.next()?, specs: [None; Version::COUNT], position: AtomicU8::new(UNSET) };
        for change in words {
            let (change, dependencies) = change.split_once('+').unwrap_or((change, ""));
            let mut parts = change.split(':');
            let version: Version = parts.next()?.parse().ok()?;
            let stage = match parts.next()? {
                "alpha" => Some(Stage::Alpha),
                "beta" => Some(Stage::Beta),
                "ga" => Some(Stage::Stable),
                "deprecated" => Some(Stage::Deprecated),
                "removed" => None,
                _ => return None,
            };
            let (default, locked) = (parts.next() == Some("on"), parts.next() == Some("locked"));
            let spec = stage.map(|stage| GateSpec { stage, default, locked, dependencies });
            gate.specs.get_mut(version.index()..)?.fill(spec);
        }
        Some(gate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_is_a_gate_and_the_names_are_sorted() {
        assert_eq!(gates().len(), include_str!("gates.txt").lines().filter(|line| !line.starts_with('#')).count());
        assert!(gates().is_sorted_by(|a, b| a.name < b.name));
    }

    #[test]
    fn a_feature_is_off_before_its_gate_and_stays_on_after_it() {
        let gate = FeatureGate::parse("A 1.34:beta:off 1.35:ga:on:locked+B+C 1.36:removed").unwrap();
        let defaults: Vec<bool> = Version::all().take(4).map(|version| gate.default_in(version)).collect();
        assert_eq!(defaults, [false, false, true, true]);
        assert_eq!(gate.span().to_string(), "1.34 to 1.35");
        assert_eq!(gate.spec(Version(34)), Some(GateSpec::disabled(Stage::Beta)));
        let stable = gate.spec(Version(35)).unwrap();
        assert_eq!((stable.stage, stable.locked), (Stage::Stable, true));
        assert!(stable.dependencies().eq(["B", "C"]));
        assert_eq!(gate.spec(Version(36)), None);
    }
}
