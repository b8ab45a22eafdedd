//! Decides which subcharts a local chart has when it is installed.

use super::helmignore::Rules;
use super::lock;
use super::stage::read;
use crate::input::files;
use crate::inventory::Tool;
use crate::repository::fields::{list, text};
use object::Value;
use std::path::{Path, PathBuf};

/// The party that fills the `charts` directory of a chart.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Builder {
    /// The user is assumed to build whatever is missing.
    User,
    Flux,
    Argo,
    /// A deployer packages a dependency as Git has it, and builds none of its own dependencies.
    Nobody,
}

impl Builder {
    /// Returns the builder of a chart that a tool deploys, directly or as a dependency of another one.
    pub fn of(tool: Option<Tool>, is_dependency: bool) -> Self {
        match tool {
            None => Builder::User,
            Some(_) if is_dependency => Builder::Nobody,
            Some(Tool::Flux) => Builder::Flux,
            Some(_) => Builder::Argo,
        }
    }
}

/// The declarations and the files that decide on the subcharts.
pub(super) struct Dependencies<'a> {
    pub builder: Builder,
    /// The entries of `Chart.yaml` or `requirements.yaml`.
    pub listed: &'a [Value],
    /// The committed lock, or null.
    pub lock: &'a Value,
    /// The entries of `charts/` that Git has.
    pub committed: &'a [PathBuf],
}

impl<'a> Dependencies<'a> {
    /// Returns those that the builder looks for. Flux takes them from the lock, whatever `Chart.yaml` has.
    pub fn requested(&self) -> &'a [Value] {
        match self.builder {
            Builder::Flux if !self.lock.is_null() => list(self.lock, &["dependencies"]),
            _ => self.listed,
        }
    }

    /// Returns whether a deployer builds a requested dependency. It ignores the versions of the committed ones.
    pub fn is_built(&self, dependency: &Value) -> bool {
        let requested = self.requested();
        match self.builder {
            Builder::User | Builder::Nobody => false,
            // Flux first compares only the numbers.
            Builder::Flux => {
                let charts = self.committed.iter().filter(|path| is_chart(path));
                charts.count() != requested.len() && !self.is_committed(dependency)
            }
            Builder::Argo => requested.iter().any(|other| !self.is_committed(other)),
        }
    }

    /// Returns whether a listed dependency is absent when the chart is installed, which causes no error.
    pub fn is_left_out(&self, dependency: &Value) -> bool {
        let is_namesake = |other: &&Value| other.get("name") == dependency.get("name");
        self.builder != Builder::User
            && !self.is_committed(dependency)
            && !self.requested().iter().filter(is_namesake).any(|requested| self.is_built(requested))
    }

    /// Returns whether an entry of `charts/` is installed. One that Git ignores only stands in for what is built.
    pub fn uses(&self, entry: &Path) -> bool {
        let mut provided = self.requested().iter().filter(|it| provides(entry, text(it, &["name"])));
        match self.builder {
            // `helm dependency build` deletes the other archives.
            Builder::Argo if entry.is_file() && self.listed.iter().any(|it| self.is_built(it)) => {
                provided.next().is_some()
            }
            _ if self.committed.iter().any(|path| path == entry) => true,
            Builder::User => provided.next().is_some(),
            _ => provided.any(|dependency| self.is_built(dependency)),
        }
    }

    /// Returns the names of the dependencies that Helm builds into `charts/`, and then does not load. Flux builds in memory.
    pub fn hidden_by(&self, rules: &Rules, present: &[PathBuf]) -> Vec<&'a str> {
        let is_hidden = |dependency: &&Value| {
            let name = text(dependency, &["name"]);
            matches!(self.builder, Builder::User | Builder::Argo)
                && !present.iter().any(|path| provides(path, name))
                && rules.leave_out_subchart(&format!("{name}-{}.tgz", text(dependency, &["version"])))
        };
        self.listed.iter().filter(is_hidden).map(|dependency| text(dependency, &["name"])).collect()
    }

    /// Returns whether Argo CD fails because of the lock. `metadata` is the content of `Chart.yaml`.
    pub fn has_stale_lock(&self, metadata: &Value) -> bool {
        self.builder == Builder::Argo
            && self.listed.iter().any(|dependency| self.is_built(dependency))
            && lock::is_out_of_sync(self.lock, metadata)
    }

    pub fn is_committed(&self, dependency: &Value) -> bool {
        self.committed.iter().any(|path| provides(path, text(dependency, &["name"])))
    }
}

fn is_chart(entry: &Path) -> bool {
    files::has_extension(entry, &["tgz"]) || entry.join("Chart.yaml").is_file()
}

/// Returns whether an entry of `charts/` is the chart of this name.
pub(super) fn provides(path: &Path, name: &str) -> bool {
    archive_version(path, name).is_some()
        || files::name(path) == name
        || text(&read(&path.join("Chart.yaml")), &["name"]) == name
}

pub(super) fn archive_version<'p>(path: &'p Path, name: &str) -> Option<&'p str> {
    let version = files::name(path).strip_prefix(name)?.strip_prefix('-')?.strip_suffix(".tgz")?;
    version.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit()).then_some(version)
}
