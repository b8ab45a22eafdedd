//! Admission flags and the admission configuration file.

use super::Error;
use super::flag_values::{FlagError, load, parse_yaml};
use apiserver::admission::plugins::{Configuration, ConfigurationError, Plugin, Plugins, decode_kind};
use kinds::read::Read;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::HashSet;
use std::path::{Path, PathBuf};

const FLAG: &str = "admission-control-config-file";

/// The admission flags.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// Admission plugins to enable in addition to the default ones
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', env = "STANCHION_ENABLE_ADMISSION_PLUGINS")]
    enable_admission_plugins: Vec<String>,

    /// Default admission plugins to disable
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', env = "STANCHION_DISABLE_ADMISSION_PLUGINS")]
    disable_admission_plugins: Vec<String>,

    /// AdmissionConfiguration file for PodSecurity, PodNodeSelector, PodTolerationRestriction and EventRateLimit
    #[arg(long, value_name = "FILE", env = "STANCHION_ADMISSION_CONTROL_CONFIG_FILE")]
    admission_control_config_file: Option<PathBuf>,

    /// Default time for which a pod tolerates a node that is not ready
    #[arg(long, value_name = "SECONDS", default_value_t = 300, env = "STANCHION_DEFAULT_NOT_READY_TOLERATION_SECONDS")]
    default_not_ready_toleration_seconds: i64,

    /// Default time for which a pod tolerates an unreachable node
    #[arg(
        long,
        value_name = "SECONDS",
        default_value_t = 300,
        env = "STANCHION_DEFAULT_UNREACHABLE_TOLERATION_SECONDS"
    )]
    default_unreachable_toleration_seconds: i64,
}

impl Args {
    /// Enables a plugin, unless --disable-admission-plugins lists it.
    pub fn enable(&mut self, plugin: Plugin) {
        self.enable_admission_plugins.push(plugin.name().to_owned());
    }

    /// Returns the enabled plugins and their configuration.
    pub fn read(&self) -> Result<(Plugins, Configuration), Error> {
        let plugins = Plugins::new(&self.enable_admission_plugins, &self.disable_admission_plugins)?;
        let mut configuration = match &self.admission_control_config_file {
            Some(path) => load(FLAG, path, |text| configure(text, path, plugins))?,
            None => Configuration::default(),
        };
        if plugins.has(Plugin::EventRateLimit) && !configuration.has_event_limits() {
            return Err(FlagError::Value(FLAG, "the EventRateLimit plugin requires at least one limit".into()).into());
        }
        configuration.not_ready_toleration_seconds = self.default_not_ready_toleration_seconds;
        configuration.unreachable_toleration_seconds = self.default_unreachable_toleration_seconds;
        Ok((plugins, configuration))
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    plugins: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    name: String,
    /// Relative to the directory of the admission configuration file.
    #[serde(default)]
    path: String,
    configuration: Option<IgnoredAny>,
}

fn configure(text: &[u8], path: &Path, plugins: Plugins) -> Result<Configuration, Error> {
    let (document, mut configuration) = (parse_yaml(text)?, Configuration::default());
    // The format that predates AdmissionConfiguration.
    if document.has("podNodeSelectorPluginConfig") && !document.has("kind") {
        configuration.set("PodNodeSelector", &document)?;
        return Ok(configuration);
    }
    let group = match document.text("apiVersion") {
        "apiserver.k8s.io/v1alpha1" => "apiserver.k8s.io",
        _ => "apiserver.config.k8s.io",
    };
    let file: File = decode_kind(&document, group, "AdmissionConfiguration")?;
    let mut unconfigured: HashSet<&str> = plugins.names().collect();
    for (entry, raw) in file.plugins.iter().zip(document.list("plugins")) {
        let plugin = entry.name.as_str();
        if !unconfigured.remove(plugin) {
            tracing::warn!(plugin, "ignoring configuration: the admission plugin is not enabled or is listed twice");
            continue;
        }
        let settings = match entry.configuration {
            Some(_) => raw.sub("configuration").clone(),
            None if entry.path.is_empty() => continue,
            None => load(FLAG, &path.parent().unwrap_or(path).join(&entry.path), parse_yaml)?,
        };
        match configuration.set(plugin, &settings) {
            Err(ConfigurationError::Unsupported) => {
                tracing::warn!(plugin, "ignoring unsupported admission configuration")
            }
            outcome => outcome.map_err(|error| format!("plugin {plugin}: {error}"))?,
        }
    }
    Ok(configuration)
}
