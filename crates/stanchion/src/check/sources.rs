//! The flags of `stanchion check` that select and build its input.

use ::check::input::Pattern;
use ::check::internal::{self, Configuration, ConfigurationError, Sources};
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::time::Duration;

const DEFAULT_BUILD_TIMEOUT: u32 = 120;

/// What to read, and how to build it.
#[derive(Debug, clap::Args)]
pub struct SourceArgs {
    /// YAML or JSON files, or directories to search recursively; - for standard input [default: the configuration file's paths]
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,

    /// File or directory to check, as for kubectl; can be repeated
    #[arg(short, long, value_name = "FILE")]
    filename: Vec<PathBuf>,

    /// Configuration file [default: .stanchion-check.yaml in the working directory, or in the only directory to check]
    #[arg(long = "config", value_name = "FILE")]
    configuration: Option<PathBuf>,

    /// Skip files and directories that match this glob pattern; can be repeated
    #[arg(long, value_name = "PATTERN", value_parser = pattern::parse)]
    exclude: Vec<Pattern>,

    /// Skip objects of these kinds, each given as Kind or apiVersion/Kind, separated by commas
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = clap::builder::NonEmptyStringValueParser::new())]
    skip_kinds: Vec<String>,

    /// Value of a variable such as ${NAME} that no Flux Kustomization sets; can be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = variable)]
    variable: Vec<(String, String)>,

    /// Helm values file for the charts that the configuration file does not list; can be repeated
    #[arg(long, value_name = "FILE", value_parser = existing_file)]
    values: Vec<PathBuf>,

    /// Do not run kustomize, kubectl or helm; validate each file as it is written
    #[arg(long)]
    no_build: bool,

    /// Let kustomize fetch remote bases
    #[arg(long)]
    remote_bases: bool,

    /// Time limit for building one kustomization or chart [default: 120]
    #[arg(long, value_name = "SECONDS")]
    build_timeout: Option<NonZeroU32>,

    /// Directory for remote charts and the output of builds [default: $XDG_CACHE_HOME/stanchion or ~/.cache/stanchion]
    #[arg(long, value_name = "DIR", env = "STANCHION_CACHE_DIR")]
    cache_dir: Option<PathBuf>,

    /// Neither reuse nor store the output of kustomize and helm
    #[arg(long)]
    no_build_cache: bool,
}

fn default_cache() -> Option<PathBuf> {
    let directory = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    Some(directory("XDG_CACHE_HOME").or_else(|| Some(directory("HOME")?.join(".cache")))?.join("stanchion"))
}

fn variable(text: &str) -> Result<(String, String), &'static str> {
    let pair = text.split_once('=').filter(|(name, _)| internal::is_variable_name(name));
    pair.map(|(name, value)| (name.to_owned(), value.to_owned()))
        .ok_or("must be NAME=VALUE, with a name of letters, digits and underscores")
}

/// Removes a leading `./` and a trailing slash, as release 0.4.0 does, and warns if a shell would select less with them.
fn exclusion(written: Pattern) -> Pattern {
    let text = written.as_str();
    let plain = text.trim_start_matches("./").trim_end_matches('/');
    if text.starts_with("./") || text.ends_with("*/") {
        crate::terminal::note!(
            "warning: the exclusion {text} is read as {plain}, which matches files and directories at every depth; \
            to skip less, name the paths to check"
        );
    }
    pattern::parse(plain).unwrap_or(written)
}

fn existing_file(text: &str) -> std::io::Result<PathBuf> {
    std::fs::metadata(text).map(|_| text.into())
}

impl SourceArgs {
    /// Returns the paths on the command line.
    fn paths(&self) -> Vec<PathBuf> {
        [&self.filename[..], &self.files].concat()
    }

    /// Reads the configuration file, if there is one.
    pub fn configuration(&self) -> Result<Configuration, ConfigurationError> {
        self.configuration_file().map_or_else(|| Ok(Configuration::default()), |file| Configuration::read(&file))
    }

    /// Returns the path of the configuration file.
    pub fn configuration_file(&self) -> Option<PathBuf> {
        let in_directory = || match &self.paths()[..] {
            [only] => Configuration::find(only),
            _ => None,
        };
        self.configuration.clone().or_else(|| Configuration::find(Path::new(""))).or_else(in_directory)
    }

    /// Combines the flags with the file. A flag replaces a single value, and extends a list.
    pub fn merge(self, file: Configuration, settings: &internal::Settings) -> Sources {
        let seconds = self.build_timeout.or(file.build_timeout).map_or(DEFAULT_BUILD_TIMEOUT, NonZeroU32::get);
        let paths = self.paths();
        Sources {
            paths: if paths.is_empty() { file.paths } else { paths },
            exclude: file.exclude.into_iter().chain(self.exclude).map(exclusion).collect(),
            reserved: Vec::new(),
            schemas: settings.schemas.clone(),
            skip_kinds: [file.skip_kinds, self.skip_kinds].concat(),
            variables: file.variables.into_iter().chain(self.variable).collect(),
            charts: file.charts,
            values: [file.values, self.values].concat(),
            namespace: settings.options.namespace.clone(),
            versions: settings.versions.clone(),
            build: !(self.no_build || file.no_build),
            remote_bases: self.remote_bases || file.remote_bases,
            cache: self.cache_dir.or_else(default_cache).and_then(|path| std::path::absolute(path).ok()),
            caches_builds: !self.no_build_cache,
            require_coverage: settings.require_coverage,
            reviews: settings.reviews,
            semantics: settings.semantics,
            work_tree: None,
            unused: Vec::new(),
            included: Vec::new(),
            timeout: Duration::from_secs(seconds.into()),
        }
    }
}
