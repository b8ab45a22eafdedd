//! Finds what scripts, pipelines and Terraform files deploy. Their languages are not evaluated, so their words decide.

use super::Context;
use crate::input::files;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The keys with which Terraform, Ansible and Skaffold install a chart.
const INSTALLATIONS: [&str; 3] = ["helm_release", "chart_ref", "chartPath"];

/// A file that may deploy something.
pub(super) struct Script {
    /// Its canonical path.
    pub file: PathBuf,
    /// Its text, with each command on one line.
    text: String,
    /// The directories in which it may run.
    directories: Vec<PathBuf>,
}

impl Script {
    /// Reads a canonical file, unless it mentions no tool.
    pub fn read(context: &Context<'_>, file: &Path) -> Option<Script> {
        let text = std::fs::read_to_string(file).ok()?.replace("\\\n", " ");
        ["helm", "kubectl"].iter().chain(&INSTALLATIONS).any(|word| text.contains(word)).then(|| Script {
            file: file.to_owned(),
            directories: context.names.possible_roots(&file.display().to_string()),
            text,
        })
    }

    /// Returns whether it may install a local chart.
    pub fn installs(&self, chart: &Path) -> bool {
        let is_command = |line: &str| {
            words(line).skip_while(|word| *word != "helm").any(|word| ["install", "upgrade"].contains(&word))
        };
        let parent = chart.parent().map_or("", files::name);
        let is_chart = |word: &str| match word.trim_end_matches('/').rsplit_once('/') {
            Some((directory, name)) if name.starts_with('$') => directory.rsplit('/').next() == Some(parent),
            Some((_, name)) => name == files::name(chart) && self.paths(word).any(|path| path == chart),
            None => word == files::name(chart) || word == "." && self.file.parent() == Some(chart),
        };
        (INSTALLATIONS.iter().any(|key| self.text.contains(key)) || self.text.lines().any(is_command))
            && words(&self.text).any(is_chart)
    }

    /// Returns the files that it names and that may have values.
    pub fn files(&self) -> BTreeSet<PathBuf> {
        let named = words(&self.text)
            .filter(|word| files::has_extension(word.as_ref(), &["json", "tftpl", "tpl", "yaml", "yml"]));
        named.flat_map(|word| self.paths(word)).filter(|path| path.is_file()).collect()
    }

    /// Returns the paths in its commands that apply a kustomization.
    pub fn applied_directories(&self) -> impl Iterator<Item = PathBuf> {
        let has = |line: &str, wanted: &[&str]| words(line).any(|word| wanted.contains(&word));
        let commands =
            self.text.lines().filter(move |it| has(it, &["apply"]) && has(it, &["-k", "--kustomize", "kustomize"]));
        commands.flat_map(words).filter(|word| *word != ".").flat_map(|word| self.paths(word))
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
