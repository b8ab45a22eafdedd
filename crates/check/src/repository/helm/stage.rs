//! Links a local chart and its dependencies into a temporary directory.

use super::dependencies::{Builder, Dependencies, archive_version, provides};
use super::helmignore::Rules;
use super::{RemoteChart, lock};
use crate::coverage::Gap;
use crate::input::files;
use crate::inventory::Tool;
use crate::repository::fields::{given, list, scalar, text};
use crate::repository::flux::Ignore;
use crate::repository::{Build, Context, paths, work_tree};
use crate::{Finding, Severity};
use object::{Value, yaml};
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

/// Returns the content of a YAML file, or null.
pub(in crate::repository) fn read(file: &Path) -> Value {
    std::fs::read(file).ok().and_then(|text| yaml::parse(&text).ok()).unwrap_or_default()
}

pub(in crate::repository) fn has_dependencies(chart: &Path) -> bool {
    !list(&read(&chart.join("Chart.yaml")), &["dependencies"]).is_empty()
}

/// Returns the canonical paths of a chart's local dependencies, of the targets of its links, and of the files in its
/// subdirectories if a template can embed them.
pub(in crate::repository) fn indirect_inputs(chart: &Path) -> Vec<PathBuf> {
    let metadata = ["Chart.yaml", "requirements.yaml"].map(|name| read(&chart.join(name)));
    let dependencies = metadata.iter().flat_map(|file| list(file, &["dependencies"]));
    let local = dependencies.filter_map(|it| Some(chart.join(text(it, &["repository"]).strip_prefix("file://")?)));
    let mut paths = paths::expand(chart, "**");
    let templates = paths.iter().filter(|path| path.starts_with(chart.join("templates")) && path.is_file());
    let embeds = templates.flat_map(std::fs::read_to_string).any(|text| text.contains(".Files"));
    paths.retain(|path| path.is_symlink() || embeds && path.is_file() && path.parent() != Some(chart));
    local.chain(paths).flat_map(|path| path.canonicalize()).collect()
}

/// Replaces the build metadata of the version in a staged `Chart.yaml`. An invalid file is left for Helm to report.
pub(super) fn set_build_metadata(file: &Path, metadata: &str) -> io::Result<()> {
    let Some(text) = with_build_metadata(read(file), metadata) else { return Ok(()) };
    // The copy may be read-only.
    std::fs::remove_file(file)?;
    std::fs::write(file, text)
}

/// Returns the text of a `Chart.yaml` with other build metadata, if it has a version.
pub(super) fn with_build_metadata(mut chart: Value, metadata: &str) -> Option<String> {
    let version = scalar(&chart, &["version"]);
    let number = version.split('+').next().filter(|number| !number.is_empty())?;
    chart.set_at(&["version"], format!("{number}+{metadata}").into());
    Some(yaml::to_string_unfolded(&chart))
}

/// Stages one chart.
pub(super) struct Stager<'a> {
    pub context: &'a Context<'a>,
    pub ignore: Option<&'a Ignore>,
    /// Flux or Argo CD, if it deploys the outermost chart.
    pub builder: Option<Tool>,
    /// Whether kustomize inflates that chart.
    pub is_inflated: bool,
    /// Receives the reasons why the builder fails.
    pub faults: &'a mut Vec<String>,
    /// Receives the charts that are used.
    pub build: &'a mut Build,
    /// The dependencies that are not available. The copy of `Chart.yaml` omits them.
    pub missing: &'a mut Vec<String>,
}

impl Stager<'_> {
    /// Creates `staged`. `parents` are the charts that depend on this one.
    pub fn stage(&mut self, chart: &Path, staged: &Path, parents: &[&Path]) -> io::Result<()> {
        if parents.contains(&chart) {
            return Err(io::Error::other("the chart depends on itself"));
        }
        let builder = Builder::of(self.builder, !parents.is_empty());
        let (mut metadata, requirements) = (read(&chart.join("Chart.yaml")), read(&chart.join("requirements.yaml")));
        let listed = list(if requirements.is_null() { &metadata } else { &requirements }, &["dependencies"]);
        // A local dependency is packaged first, under its own rules. Helm would also apply the outer ones to its staged files.
        let is_left_to_helm = |rules: &Rules| parents.is_empty() && (listed.is_empty() || rules.are_invalid());
        let rules = &Some(Rules::of(chart)).filter(|rules| !is_left_to_helm(rules)).unwrap_or_default();
        let (subcharts, parents) = (staged.join("charts"), [parents, &[chart]].concat());
        std::fs::create_dir_all(&subcharts)?;
        for path in children(chart)? {
            let is_applied = files::name(&path) == ".helmignore" && !rules.is_empty();
            if !is_applied && !["charts", "Chart.yaml", "requirements.yaml", ".git"].contains(&files::name(&path)) {
                self.link(&path, staged, rules)?;
            }
        }
        let mut present = if chart.join("charts").is_dir() { children(&chart.join("charts"))? } else { Vec::new() };
        present.retain(|path| {
            let file = if path.is_dir() { path.join("Chart.yaml") } else { path.clone() };
            !self.ignore.is_some_and(|ignore| ignore.excludes(&file)) && !rules.leave_out_subchart(files::name(path))
        });
        // Outside a review, the user's own chart is rendered as it is.
        let follows_git = self.builder.is_some() || self.context.sources.reviews;
        let is_ignored = |path: &Path| self.context.work_trees.ignores(path);
        let is_committed = |path: &&PathBuf| !follows_git || !is_ignored(path) || is_ignored(chart);
        let committed = &Vec::from_iter(present.iter().filter(is_committed).cloned());
        let dependencies = Dependencies { builder, listed, lock: &lock::committed(self.context, chart), committed };
        present.retain(|path| !is_lfs_pointer(path) && dependencies.uses(path));
        for path in &present {
            self.link(path, &subcharts, rules)?;
        }
        let unavailable = self.build_dependencies(chart, &dependencies, &present, &subcharts, &parents)?;
        if dependencies.has_stale_lock(&metadata) {
            self.faults.insert(0, "Chart.lock is out of sync with Chart.yaml; run `helm dependency update`".to_owned());
        }
        for name in dependencies.hidden_by(rules, &present) {
            self.faults.push(format!(".helmignore leaves out the archive of {name} in charts/"));
        }
        let mut kept = Vec::from_iter(listed.iter().filter(|it| !dependencies.is_left_out(it)).cloned());
        self.report_absent(chart, &dependencies, parents.len() == 1);
        kept.retain(|dependency| !unavailable.iter().any(|name| name == text(dependency, &["name"])));
        self.missing.extend(unavailable);
        // Rewriting can change a version such as 1.10, so an unchanged file is copied.
        if kept.len() == listed.len() && requirements.is_null() {
            // If this file exists, it is empty or malformed, and Helm decides which.
            if chart.join("requirements.yaml").is_file() {
                self.link(&chart.join("requirements.yaml"), staged, rules)?;
            }
            return std::fs::copy(chart.join("Chart.yaml"), staged.join("Chart.yaml")).map(drop);
        }
        metadata.set_at(&["dependencies"], kept.into());
        std::fs::write(staged.join("Chart.yaml"), yaml::to_string_unfolded(&metadata))
    }

    /// Adds the requested dependencies that are missing or stale among the `present` entries of `charts/`. Returns the
    /// names of those that are not available.
    fn build_dependencies(
        &mut self,
        chart: &Path,
        dependencies: &Dependencies<'_>,
        present: &[PathBuf],
        subcharts: &Path,
        parents: &[&Path],
    ) -> io::Result<Vec<String>> {
        let Dependencies { builder, lock, committed, .. } = *dependencies;
        let mut unavailable = Vec::new();
        for dependency in dependencies.requested().iter().filter(|it| !dependencies.is_left_out(it)) {
            let name = text(dependency, &["name"]);
            let copies: Vec<_> = present.iter().filter(|path| provides(path, name)).collect();
            let is_local = text(dependency, &["repository"]).starts_with("file://");
            let is_built = dependencies.is_built(dependency);
            let version = locked_version(lock, dependency);
            if is_built {
                self.faults.extend(self.local_fault(chart, dependency, version));
            }
            let is_stale = |path: &&PathBuf| match builder != Builder::User && committed.contains(path) {
                true => is_built && (is_local && path.is_file() || is_outdated(path, dependency)),
                false => is_outdated(path, dependency) || is_local && self.context.work_trees.ignores(path),
            };
            if let Some(copy) = copies.first().filter(|_| copies.iter().all(is_stale)) {
                if self.add(chart, dependency, version, subcharts, parents)? {
                    let links = copies.iter().map(|path| subcharts.join(files::name(path)));
                    links.filter(|link| link.exists()).try_for_each(std::fs::remove_file)?;
                } else {
                    let message = "not checked: the version that Chart.yaml names; this archive was rendered instead";
                    self.build.gap(
                        Gap::ChartNotCached,
                        Finding::in_file(Severity::Note, &self.context.names.of(copy), 0, message),
                    );
                }
            }
            if copies.is_empty() && !self.add(chart, dependency, version, subcharts, parents)? {
                unavailable.push(name.to_owned());
            }
        }
        Ok(unavailable)
    }

    /// Reports the listed dependencies that the tool which installs a chart does not get.
    fn report_absent(&mut self, chart: &Path, dependencies: &Dependencies<'_>, is_outermost: bool) {
        let severity = if self.context.follows_all() { Severity::Warning } else { Severity::Note };
        for dependency in dependencies.listed {
            let cause = match dependencies.builder {
                Builder::User if self.is_inflated && is_outermost && !dependencies.is_committed(dependency) => {
                    "kustomize builds no dependency, and fails without it; commit it in charts/"
                }
                _ if !dependencies.is_left_out(dependency) => continue,
                Builder::Flux => "Flux does not look for it; run `helm dependency update`, and commit the result",
                _ => "the deployer does not build the dependencies of a dependency; commit it in charts/",
            };
            let message = format!("the dependency {} is not installed: {cause}", text(dependency, &["name"]));
            let file = self.context.names.of(&chart.join("Chart.yaml"));
            self.build.findings.push(Finding::in_file(severity, &file, 0, message));
        }
    }

    /// Links a file or a directory into `parent`, without the files that the source or the `rules` leave out.
    fn link(&self, path: &Path, parent: &Path, rules: &Rules) -> io::Result<()> {
        let link = parent.join(path.file_name().unwrap_or_default());
        match self.ignore {
            _ if rules.leave_out(path) => Ok(()),
            _ if self.is_nested_download(path) => Ok(()),
            _ if (self.ignore.is_some() || !rules.is_empty() || has_subcharts(path))
                && path.is_dir()
                && !path.is_symlink() =>
            {
                std::fs::create_dir(&link)?;
                children(path)?.iter().try_for_each(|child| self.link(child, &link, rules))
            }
            Some(ignore) if ignore.excludes(path) => Ok(()),
            _ => symlink(path, link),
        }
    }

    /// Returns whether a path is an archive in a subchart that only this work tree has, and that no deployer builds.
    fn is_nested_download(&self, path: &Path) -> bool {
        let is_subchart = |chart: &Path| {
            chart.parent().is_some_and(|it| it.with_file_name("Chart.yaml").is_file() && files::name(it) == "charts")
        };
        let trees = &self.context.work_trees;
        self.builder.is_some()
            && files::has_extension(path, &["tgz"])
            && path
                .ancestors()
                .nth(2)
                .is_some_and(|chart| is_subchart(chart) && trees.ignores(path) && !trees.ignores(chart))
    }

    /// Returns why a dependency cannot be built from its `file://` directory.
    fn local_fault(&self, chart: &Path, dependency: &Value, locked: Option<&str>) -> Option<String> {
        let repository = text(dependency, &["repository"]);
        let directory = paths::clean(&chart.join(repository.strip_prefix("file://")?));
        if !directory.join("Chart.yaml").is_file() {
            // The checkout may lack a submodule, and an absolute path may exist where the builder runs.
            let top = self.context.names.top(&chart.join("Chart.yaml").display().to_string())?;
            let is_in_submodule = work_tree::submodules(&top).iter().any(|it| directory.starts_with(it));
            return (directory.starts_with(&top) && !is_in_submodule).then(|| format!("{repository} has no chart"));
        }
        let metadata = read(&directory.join("Chart.yaml"));
        let version = given(&metadata, &["version"])?;
        let (range, file) = match locked {
            Some(locked) => (locked, "Chart.lock"),
            None => (given(dependency, &["version"])?, "Chart.yaml"),
        };
        let is_allowed = template::internal::highest_in_range(&[version], range).is_some();
        (!is_allowed).then(|| format!("{repository} has version {version}, but {file} requires {range}"))
    }

    /// Adds a dependency from its directory or from the cache, and returns whether it is available.
    fn add(
        &mut self,
        chart: &Path,
        dependency: &Value,
        locked: Option<&str>,
        subcharts: &Path,
        parents: &[&Path],
    ) -> io::Result<bool> {
        let (name, repository) = (text(dependency, &["name"]), text(dependency, &["repository"]));
        if let Some(path) = repository.strip_prefix("file://") {
            let local = paths::canonical(chart.join(path));
            let named = paths::clean(&chart.join(path).join("Chart.yaml"));
            if let Some(omission) = self.ignore.and_then(|ignore| ignore.omission(&named)) {
                return Err(io::Error::other(format!("the chart needs {repository}, but {omission}")));
            }
            let is_available = local.is_dir() && local.join("Chart.yaml").is_file() && !name.contains('/');
            // Two aliases can stand for one chart, or for two of its versions.
            let version = |chart: &Path| scalar(&read(&chart.join("Chart.yaml")), &["version"]);
            let own = version(&local);
            let is_taken = subcharts.join(name).exists() && version(&subcharts.join(name)) != own;
            let staged =
                subcharts.join(if is_taken { format!("{name}-{}", own.replace('/', "-")) } else { name.to_owned() });
            if is_available && !staged.exists() {
                self.stage(&local, &staged, parents)?;
                self.build.configured_charts.insert(local);
            }
            return Ok(is_available);
        }
        let mut remote = RemoteChart::new(repository, name, &scalar(dependency, &["version"]));
        if let Some(version) = locked {
            version.clone_into(&mut remote.version);
        }
        let Some(archive) = self.context.archive(&remote, self.build) else { return Ok(false) };
        let link = subcharts.join(files::name(&archive));
        if link.exists() { Ok(true) } else { symlink(archive, link).map(|()| true) }
    }
}

/// Returns the version of a dependency in a lock, if that is in the dependency's range.
fn locked_version<'l>(lock: &'l Value, dependency: &Value) -> Option<&'l str> {
    let entries = list(lock, &["dependencies"]).iter().filter(|entry| entry.get("name") == dependency.get("name"));
    let versions = Vec::from_iter(entries.filter_map(|entry| given(entry, &["version"])));
    template::internal::highest_in_range(&versions, &scalar(dependency, &["version"]))
}

/// Returns whether a path is a `charts` directory, or a chart with one.
fn has_subcharts(path: &Path) -> bool {
    files::name(path) == "charts" || path.join("charts").is_dir()
}

/// Returns whether a file only stands for content that Git LFS has not fetched.
fn is_lfs_pointer(path: &Path) -> bool {
    std::fs::read(path).is_ok_and(|content| content.starts_with(b"version https://git-lfs."))
}

/// Returns whether an archive is left from another version of a dependency.
fn is_outdated(path: &Path, dependency: &Value) -> bool {
    let (version, range) = (archive_version(path, text(dependency, &["name"])), scalar(dependency, &["version"]));
    !range.is_empty() && version.is_some_and(|it| template::internal::highest_in_range(&[it], &range).is_none())
}

fn children(directory: &Path) -> io::Result<Vec<PathBuf>> {
    std::fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect()
}
