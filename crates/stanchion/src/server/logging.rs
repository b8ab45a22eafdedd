//! The server's log, which is written to standard error.

use apiserver::debug::Verbosity;
use clap::ValueEnum;
use std::io::IsTerminal;
use std::sync::Arc;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::reload::Handle;

/// How log lines look.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable lines, coloured on a terminal
    Text,
    /// One JSON object per line
    Json,
}

/// Starts logging, and returns a handle that changes the verbosity. Fails if the filter is invalid.
pub fn start(level: &str, format: Format) -> Result<Verbosity, String> {
    let filter = EnvFilter::try_new(expand(level)).map_err(|e| format!("--log-level {level}: {e}"))?;
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    Ok(match format {
        Format::Text => {
            let builder = builder.with_ansi(std::io::stderr().is_terminal()).with_filter_reloading();
            let handle = builder.reload_handle();
            builder.init();
            verbosity(handle, level)
        }
        Format::Json => {
            let builder = builder.json().with_filter_reloading();
            let handle = builder.reload_handle();
            builder.init();
            verbosity(handle, level)
        }
    })
}

/// Extends `manager=LEVEL` to the crates that the manager runs. Explicit directives for them take precedence.
fn expand(filter: &str) -> String {
    let level = filter.split(',').rev().find_map(|directive| directive.strip_prefix("manager="));
    level.map_or_else(
        || filter.to_owned(),
        |level| format!("runtime={level},tenancy={level},application={level},{filter}"),
    )
}

fn verbosity<S: 'static>(handle: Handle<EnvFilter, S>, started: &str) -> Verbosity {
    let started = started.to_owned();
    Arc::new(move |text| {
        let filter = EnvFilter::try_new(expand(&filter(text.trim(), &started)?)).map_err(|e| e.to_string())?;
        handle.reload(filter).map_err(|e| e.to_string())
    })
}

/// Returns the filter for a verbosity, which is a klog level or a filter in the syntax of `--log-level`. Level 0 is the
/// filter with which the server was `started`.
pub fn filter(text: &str, started: &str) -> Result<String, String> {
    let is_filter = text.contains('=') || ["off", "error", "warn", "info", "debug", "trace"].contains(&text);
    match text.parse::<i32>() {
        Ok(..=0) => Ok(started.to_owned()),
        Ok(1..=2) => Ok("info".to_owned()),
        Ok(3..=5) => Ok("debug".to_owned()),
        Ok(6..) => Ok("trace".to_owned()),
        Err(_) if is_filter => Ok(text.to_owned()),
        Err(_) => Err(format!("strconv.ParseInt: parsing {text:?}: invalid syntax")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verbosities_are_klogs_numbers_or_filters() {
        for (text, wanted) in [
            ("0", Ok("warn")),
            ("2", Ok("info")),
            ("4", Ok("debug")),
            ("9", Ok("trace")),
            ("debug", Ok("debug")),
            ("info,apiserver=debug", Ok("info,apiserver=debug")),
            ("x", Err("strconv.ParseInt: parsing \"x\": invalid syntax")),
        ] {
            assert_eq!(filter(text, "warn").as_deref().map_err(String::as_str), wanted);
        }
    }
}
