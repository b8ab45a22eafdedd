//! Finds the charts that scripts, pipelines and Terraform files install. Their languages are not evaluated, so their words decide.

use super::Context;
use crate::input::files;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The keys with which Terraform, Ansible and Skaffold install a chart.
const INSTALLATIONS: [&str; 3] = ["helm_release", "chart_ref", "chartPath"];

const MAX_SIZE: u64 = 1 << 20;

/// A file that may install a chart.
pub(super) struct Script {
    /// Its canonical path.
    pub file: PathBuf,
    /// Its text without comments, with each command on one line.
    text: String,
    /// The directories in which it may run.
    directories: Vec<PathBuf>,
}

impl Script {
    /// Reads a canonical file, unless it mentions no tool.
    pub fn read(context: &Context<'_>, file: &Path) -> Option<Script> {
        // A file without an extension can be a pipe, a program or the repository's README.
        let is_small = file.metadata().is_ok_and(|it| it.is_file() && it.len() <= MAX_SIZE);
        if !is_small || files::name(file).starts_with("README") {
            return None;
        }
        let text = std::fs::read_to_string(file).ok()?;
        let code = Vec::from_iter(text.lines().filter(|line| !line.trim_start().starts_with('#')));
        let text = code.join("\n").replace("\\\n", " ");
        ["helm", "HELM"].iter().chain(&INSTALLATIONS).any(|word| text.contains(word)).then(|| Script {
            file: file.to_owned(),
            directories: context.names.possible_roots(&file.display().to_string()),
            text,
        })
    }

    /// Returns whether it may install a local chart.
    pub fn installs(&self, chart: &Path) -> bool {
        let applies = self.has_word(&["apply"]);
        let is_command = |line: &&str| {
            let mut arguments = words(line).skip_while(|word| !word.to_lowercase().ends_with("helm"));
            arguments.any(|word| ["install", "upgrade"].contains(&word) || applies && word == "template")
        };
        let commands = Vec::from_iter(self.text.lines().filter(is_command));
        // A bare name can be that of anything, unless it is an argument of the command.
        let is_argument =
            |word: &str| word == files::name(chart) || word == "." && self.directories.iter().any(|it| it == chart);
        let has_key = INSTALLATIONS.iter().any(|key| self.text.contains(key));
        let settings = self.text.lines().filter(|line| has_key && line.contains("chart"));
        (has_key || !commands.is_empty())
            && (commands.into_iter().chain(settings).flat_map(words).any(is_argument) || self.names_directory(chart))
    }

    fn has_word(&self, wanted: &[&str]) -> bool {
        words(&self.text).any(|word| wanted.contains(&word))
    }

    /// Returns whether it has the path of a canonical directory, or that of its parent followed by a variable.
    fn names_directory(&self, directory: &Path) -> bool {
        words(&self.text).any(|word| match word.trim_end_matches('/').rsplit_once('/') {
            Some((parent, name)) if name.starts_with('$') => {
                self.paths(parent).any(|it| Some(&*it) == directory.parent())
            }
            Some((_, name)) => name == files::name(directory) && self.paths(word).any(|path| path == directory),
            None => false,
        })
    }

    /// Returns the files that it names and that may have values.
    pub fn files(&self) -> BTreeSet<PathBuf> {
        let named = words(&self.text)
            .filter(|word| files::has_extension(word.as_ref(), &["json", "tftpl", "tpl", "yaml", "yml"]));
        named.flat_map(|word| self.paths(word)).filter(|path| path.is_file()).collect()
    }

    /// Returns the canonical paths that a word can mean. A variable at its start usually names a directory above the file.
    fn paths(&self, word: &str) -> impl Iterator<Item = PathBuf> {
        let relative = match word.split_once('/') {
            Some((first, rest)) if first.is_empty() || first.starts_with('$') => rest,
            _ => word,
        };
        self.directories.iter().flat_map(move |directory| directory.join(relative).canonicalize())
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_whitespace() || "\"'=,;})".contains(c)).filter(|word| !word.is_empty())
}
