//! The short help of `stanchion server`, which has over a hundred flags.

use clap::Arg;

/// The last line of `server -h`.
pub const MORE_FLAGS: &str = "These are the common flags. Run `stanchion server --help` for all of them.";

/// The flags that `server -h` shows.
const COMMON_FLAGS: [&str; 16] = [
    "config",
    "data-dir",
    "in-memory",
    "storage",
    "listen",
    "tls-san",
    "kubernetes-version",
    "token-auth-file",
    "encryption-provider-config",
    "controllers",
    "workloads",
    "manager",
    "semantics",
    "trace",
    "log-level",
    "log-format",
];

/// Hides a flag from `-h` unless it is common.
pub fn hide_uncommon(flag: Arg) -> Arg {
    let is_common = flag.get_long().is_some_and(|name| COMMON_FLAGS.contains(&name));
    flag.hide_short_help(!is_common)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_short_help_has_the_common_flags_and_the_long_help_all() {
        let mut command = crate::Cli::command();
        let server = command.find_subcommand_mut("server").unwrap();
        let (short, long) = (server.render_help().to_string(), server.render_long_help().to_string());
        assert!(COMMON_FLAGS.iter().all(|flag| short.contains(&format!("--{flag}"))), "{short}");
        assert!(short.lines().count() < 50 && short.contains(MORE_FLAGS), "{short}");
        assert!(long.contains("--oidc-issuer-url") && !long.contains(MORE_FLAGS));
    }
}
