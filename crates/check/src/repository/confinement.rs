//! Decides which files an unknown part may read, apart from those that it is known to depend on.
//!
//! It may read any file of the repository, unless its kind and its content prove otherwise.

use super::fields::{nodes, spec_of};
use super::plan::{documents, is_remote};
use super::references::References;
use super::source_paths::{normalize, remotes};
use super::{Context, paths, reach};
use crate::input::{Manifest, is_crd};
use crate::inventory::{Deployer, Opaque, Scope, Tool};
use object::Value;
use std::cell::LazyCell;
use std::path::{Path, PathBuf};

/// The kinds of Flux's sources that can have the files of a Git repository.
const SOURCE_KINDS: [&str; 2] = ["ExternalArtifact", "GitRepository"];
/// The fields of a deployer that locate its own source.
const OWN_SOURCE: [&[&str]; 5] =
    [&["chart"], &["chartRef"], &["source", "repoURL"], &["sourceHydrator"], &["sourceRef"]];

/// Returns the scope of a deployer's unknown parts. `inputs` are the canonical paths that those depend on.
pub(super) fn of_deployer(context: &Context<'_>, deployer: &Deployer, inputs: &[PathBuf]) -> Scope {
    let file = deployer.settings.first().map(Manifest::file).or(inputs.first().and_then(|path| path.to_str()));
    let repository = LazyCell::new(|| Repository::of(context, file.unwrap_or_default()));
    let leads_to_repository = LazyCell::new(|| {
        let values = deployer.settings.iter().filter(|it| ["ConfigMap", "Secret"].contains(&it.kind()));
        repository.is_named_in(&without_own_source(&deployer.object))
            || values.flat_map(|it| super::data(&it.value)).any(|(_, text)| repository.is_in(&text.unwrap_or_default()))
            || inputs.iter().any(|input| repository.is_named_below(input))
    });
    // Argo CD's objects have the URLs of their sources, and only a patch can replace a URL that is not a template.
    let may_have_own_source = || {
        deployer.tool.of_cluster() != Some(Tool::Argo)
            || deployer.unknown_patch.is_some()
            || deployer.object.at(&["spec", "templatePatch"]).is_some()
            || repository.is_named_in(spec_of(&deployer.object))
    };
    let of_kind = |kind: &Opaque| match kind {
        Opaque::OtherTool => Scope::Everything,
        // Something that is not in the files selects the paths.
        Opaque::Field | Opaque::Values => Scope::Manifests,
        Opaque::Source | Opaque::Generator | Opaque::Template if may_have_own_source() => Scope::Manifests,
        // The paths were followed, or are in another repository. The unknown objects can still be deployers.
        Opaque::Source
        | Opaque::Generator
        | Opaque::Template
        | Opaque::Ignored
        | Opaque::Release
        | Opaque::Build
        | Opaque::Defaults
        | Opaque::Documents
        | Opaque::Precedence
        | Opaque::Namespaces
        | Opaque::Omission
        | Opaque::Repository
        | Opaque::Transformer
        | Opaque::Upgrade
        | Opaque::Apis
        | Opaque::LookupOfData
        | Opaque::Variables
        | Opaque::Lookup => match *leads_to_repository {
            true => Scope::Manifests,
            false => Scope::Inputs,
        },
        // The objects are known.
        Opaque::Clusters => Scope::Inputs,
    };
    deployer.opaque.iter().map(of_kind).max().unwrap_or(Scope::Inputs)
}

/// Returns the scope of the controller of a custom resource. The paths that it names prove nothing, because the files
/// there can name others in a format of their own.
pub(super) fn of_controller(context: &Context<'_>, references: &References, resource: &Manifest) -> Scope {
    let is_named = reach::names_paths(context, references, resource)
        || Repository::of(context, resource.file()).is_in_strings(&resource.value);
    if is_named { Scope::Everything } else { Scope::Inputs }
}

/// Returns the settings that a deployer passes on to its objects.
fn without_own_source(deployer: &Value) -> Value {
    let mut spec = spec_of(deployer).clone();
    for path in OWN_SOURCE {
        spec.remove_at(path);
    }
    for source in spec.get_mut("sources").and_then(Value::as_array_mut).into_iter().flatten() {
        source.remove_at(&["repoURL"]);
    }
    spec
}

/// Recognizes the references to the checked repository.
struct Repository {
    /// The last part of the URL of each remote, which forks and mirrors keep.
    names: Vec<String>,
}

impl Repository {
    /// `file` is any file of the checkout.
    fn of(context: &Context<'_>, file: &str) -> Self {
        let name = |url: &String| url.rsplit('/').next().map(str::to_owned);
        Repository { names: remotes(file, &context.names).iter().filter_map(name).collect() }
    }

    /// Returns whether a file, or one in a directory, may refer to it.
    fn is_named_below(&self, path: &Path) -> bool {
        if path.is_dir() {
            return paths::children(path).iter().any(|child| !child.is_symlink() && self.is_named_below(child));
        }
        match &documents(path)[..] {
            [] => path.is_file() && self.is_in(&std::fs::read_to_string(path).unwrap_or_default()),
            all => all.iter().any(|document| self.is_named_in(document)),
        }
    }

    /// Returns whether a value may refer to it, in a field or in a text.
    fn is_named_in(&self, value: &Value) -> bool {
        let is_reference = |(key, field): (&str, &Value)| match key {
            "repoURL" => field.as_str().is_some_and(|url| self.may_be_at(url)),
            _ => {
                field.get("name").is_some() && field.str_at(&["kind"]).is_some_and(|kind| SOURCE_KINDS.contains(&kind))
            }
        };
        nodes(value, |_, part| is_crd(part)).any(is_reference) || self.is_in_strings(value)
    }

    /// Like [`Self::is_named_in`], without the fields whose meaning is known.
    fn is_in_strings(&self, value: &Value) -> bool {
        let parts = nodes(value, |_, part| is_crd(part));
        parts.filter_map(|(_, node)| node.as_str()).any(|text| self.is_in(text))
    }

    /// Returns whether a text has its URL, or may refer to a source of Flux that has it.
    fn is_in(&self, text: &str) -> bool {
        let is_own_url = |word: &str| {
            let is_url = is_remote(word);
            let url = normalize(word.split(['?', '#']).next().unwrap_or(word));
            let mut steps = url.split('/').skip(1).map(|step| step.trim_end_matches(".git"));
            match self.names.is_empty() {
                true => is_url && word.contains(".git"),
                false => is_url && steps.any(|step| self.names.iter().any(|name| name == step)),
            }
        };
        let mut fields = text.lines().filter_map(|line| line.split_once("repoURL:"));
        has_source_reference(text)
            || fields.any(|(_, url)| self.may_be_at(url))
            || text.split(|c: char| c.is_whitespace() || "\"',[]{}()".contains(c)).any(is_own_url)
    }

    /// Returns whether the URL of some repository is not known to be that of another.
    fn may_be_at(&self, url: &str) -> bool {
        self.names.is_empty() || url.contains(['$', '{', '<']) || crate::unknown::has_placeholder(url)
    }
}

/// Returns whether a text refers to one of [`SOURCE_KINDS`], in an embedded manifest or as the scheme of a URL.
fn has_source_reference(text: &str) -> bool {
    let has_field = ["sourceRef:", "sourceRef\"", "chartRef:", "chartRef\""].iter().any(|key| text.contains(key));
    let is_scheme = |kind: &str| text.contains("://") && text.to_lowercase().contains(&(kind.to_lowercase() + "://"));
    SOURCE_KINDS.iter().any(|kind| has_field && text.contains(kind) || is_scheme(kind))
}

/// Returns whether a field of a deployer that names a file or a directory has an unknown value.
pub(super) fn has_unknown_path(deployer: &Value) -> bool {
    const PATHS: [&str; 8] =
        ["chart", "components", "exclude", "include", "path", "valueFiles", "valuesFile", "valuesFiles"];
    let is_content = |key: &str, _: &Value| ["postBuild", "postRenderers", "values", "valuesObject"].contains(&key);
    let mut fields = nodes(spec_of(deployer), is_content).filter(|(key, _)| PATHS.contains(key));
    fields.any(|(_, path)| path.as_str().is_some_and(crate::unknown::has_placeholder))
}
