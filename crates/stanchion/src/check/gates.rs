//! `stanchion check --feature-gates`.

use crate::server::Gates;
use crate::terminal::note;
use object::internal::version::{self, Version};

/// The name of a feature gate, and whether to enable it.
pub type Switch = (String, bool);

/// Parses `NAME=BOOL`.
pub fn parse(text: &str) -> Result<Switch, &'static str> {
    let switch = text.split_once('=').and_then(|(name, on)| Some((name.to_owned(), on.parse().ok()?)));
    switch.ok_or("must be NAME=true or NAME=false")
}

/// Returns the flag that passes a switch on to a worker.
pub fn flag((name, on): &Switch) -> String {
    format!("--feature-gates={name}={on}")
}

/// Selects the oldest of `versions` for this process, with the switches applied. They must be valid in every version.
pub fn select(versions: &[Version], switches: &[Switch], warns: bool) -> Result<(), String> {
    let oldest = versions.first().copied().unwrap_or_default();
    version::select(oldest);
    if switches.is_empty() {
        return Ok(());
    }
    let switches: Vec<_> = switches.iter().map(|(name, on)| (name.as_str(), *on)).collect();
    let of = |version| Gates::with(version, &switches).map_err(|error| format!("--feature-gates: {error}"));
    versions.iter().try_for_each(|version| of(*version).map(drop))?;
    let gates = of(oldest)?;
    for (name, _) in gates.unsupported().filter(|_| warns) {
        note!("stanchion: ignoring the unsupported feature gate {name}");
    }
    gates.install();
    Ok(())
}
