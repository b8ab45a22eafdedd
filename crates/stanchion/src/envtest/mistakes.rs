//! Explains mistakes in the flags and environment variables of kube-apiserver.

use clap::error::{ContextKind, ContextValue};
use clap::{Arg, Command};
use object::internal::spelling::nearest;

const PREFIX: &str = "STANCHION_";
/// The variables that belong to no flag.
const OTHER_VARIABLES: [&str; 2] = [super::parent::DETACH, crate::test_servers::VARIABLE];

/// Returns the text of a parse error. It names the variable if that, and not one of `words`, has the invalid value.
pub fn explain(error: &clap::Error, server: &Command, words: &[String]) -> String {
    let rendered = error.to_string();
    let is_relevant = |line: &&str| !line.is_empty() && !line.starts_with("Usage:") && !line.starts_with("For more");
    let lines: Vec<&str> = rendered.trim_start_matches("error: ").lines().map(str::trim).filter(is_relevant).collect();
    let variable = || {
        let Some(ContextValue::String(shown)) = error.get(ContextKind::InvalidArg) else { return None };
        let flag =
            shown.split([' ', '=']).next().filter(|flag| !words.iter().any(|w| w.split('=').next() == Some(flag)))?;
        let name = server.get_arguments().find(|known| known.get_long() == flag.strip_prefix("--"))?.get_env()?;
        std::env::var_os(name).map(|_| format!("{}: ", name.display()))
    };
    variable().unwrap_or_default() + &lines.join(" ")
}

/// Returns a warning for each variable whose name is close to a known one.
pub fn misspelled_variables(server: &Command, names: impl Iterator<Item = String>) -> Vec<String> {
    let of_flags = server.get_arguments().filter_map(|flag| flag.get_env()?.to_str());
    let known: Vec<&str> = of_flags.chain(OTHER_VARIABLES).filter_map(|name| name.strip_prefix(PREFIX)).collect();
    let warning = |name: String| {
        let written = name.strip_prefix(PREFIX).filter(|written| !known.contains(written))?;
        Some(format!("ignoring {name}; did you mean {PREFIX}{}?", nearest(written, known.iter().copied())?))
    };
    names.filter_map(warning).collect()
}

/// Returns a warning if an unknown flag is close to a known one.
pub fn misspelled_flag(server: &Command, name: &str) -> Option<String> {
    let known = || server.get_arguments().filter_map(Arg::get_long);
    // kube-apiserver has many flags that resemble each other, so only a slip of the finger counts.
    let meant =
        nearest(name, known()).filter(|meant| (1..=2).contains(&object::internal::spelling::distance(name, meant)))?;
    Some(format!("ignoring --{name}; did you mean --{meant}?"))
}
