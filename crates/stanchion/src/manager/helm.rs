//! Flags for `helmchart` components.

use application::internal::helm::Settings;
use clap::Args as ClapArgs;
use std::path::PathBuf;
use std::time::Duration;

/// Helm needs this much for a small chart.
const MIN_MEMORY: u64 = 128 << 20;

/// The flags about Helm.
#[derive(Debug, ClapArgs)]
#[group(id = "helm")]
pub struct Args {
    /// Helm 3 or 4 program that installs helmchart components; without it they are rejected
    #[arg(long, value_name = "PATH", default_value = "helm", env = "STANCHION_HELM_BINARY")]
    helm_binary: PathBuf,

    /// Time after which a Helm process is killed
    #[arg(long, value_name = "TIME", default_value = "15m", value_parser = object::duration::positive, env = "STANCHION_HELM_TIMEOUT")]
    helm_timeout: Duration,

    /// Memory above which a Helm process is killed
    #[arg(long, value_name = "QUANTITY", default_value = "512Mi", value_parser = memory, env = "STANCHION_HELM_MEMORY_LIMIT")]
    helm_memory_limit: u64,

    /// Number of Helm operations that run at a time; one tenant or namespace gets at most half of them
    #[arg(long, value_name = "NUMBER", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..), env = "STANCHION_HELM_CONCURRENCY")]
    helm_concurrency: u16,
}

impl Args {
    /// Returns the settings that the flags specify.
    pub fn settings(&self) -> Settings {
        Settings {
            program: self.helm_binary.clone(),
            timeout: self.helm_timeout,
            memory: self.helm_memory_limit,
            concurrency: self.helm_concurrency.into(),
        }
    }
}

fn memory(text: &str) -> Result<u64, String> {
    let bytes = u64::try_from(kinds::quantity::Quantity::parse(text)?.value()).ok();
    bytes.filter(|bytes| *bytes >= MIN_MEMORY).ok_or_else(|| "must be at least 128Mi".to_owned())
}
