//! The reasons why objects are unknown, and the files that a review must account for.

use crate::coverage::Gap;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Why some objects of a deployer are unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Opaque {
    Ignored,
    Release,
    Build,
    /// A chart was rendered with its defaults, but is probably installed with other values.
    Defaults,
    Omission,
    OtherTool,
    Source,
    /// The source is a Git repository with a path that this one lacks.
    Repository,
    Generator,
    /// The build has other components, patches or transformers than the deployer's own.
    Transformer,
    /// The deployer or its source sets a field that is not modelled.
    Field,
    /// The objects are known, but these values can change them.
    Values,
    /// The values have several YAML documents, of which the deployer's Helm may read only the first.
    Documents,
    /// A `targetPath` and later values set one field, and the version of Flux decides which of them wins.
    Precedence,
    /// The version of kustomize decides to which namespace the data of a chart goes.
    Namespaces,
    /// The Application lacks a patch or a parameter of its ApplicationSet, which can select other objects or files.
    Template,
    /// The objects of an installation are known, but those of an upgrade are not.
    Upgrade,
    /// The objects are those for the assumed version, without the custom APIs that the chart tests. Otherwise some may be absent.
    Apis,
    /// The chart reads objects that its release lacks, and may omit data or generate a password again in any upgrade.
    LookupOfData,
    /// The objects are known, but another version of the chart can treat an unknown value differently.
    Variables,
    /// The objects are those for an empty cluster, but the chart reads the real one.
    Lookup,
    /// The objects are known, but the clusters that get them are not.
    Clusters,
}

impl Opaque {
    /// Returns whether the unknown part can change or remove the objects that were built.
    pub fn alters_known_objects(self) -> bool {
        self >= Opaque::Transformer
    }

    /// Returns whether a chart was rendered, and only its other renderings are unknown.
    pub fn follows_rendering(self) -> bool {
        (Opaque::Upgrade..=Opaque::Lookup).contains(&self)
    }

    pub fn description(self) -> &'static str {
        match self {
            Opaque::Ignored => "a build that reads a file which Git ignores",
            Opaque::Release => {
                "a Helm release that could not be rendered (`stanchion charts pull --base` fetches missing charts)"
            }
            Opaque::Build => "files that could not be built",
            Opaque::Defaults => {
                "a chart whose deployed values are unknown (list each of its releases under `charts` in the configuration file)"
            }
            Opaque::Omission => "a build that lacks a remote base or the files of Flux's bootstrap",
            Opaque::OtherTool => "the input of a plugin or another tool",
            Opaque::Source | Opaque::Repository => "a source that could not be followed",
            Opaque::Generator => "a generator that cannot be evaluated offline",
            Opaque::Transformer => "a build whose patches and transformers are unknown",
            Opaque::Namespaces => "a chart in helmCharts whose namespace differs before and since kustomize 5.8",
            Opaque::Template => "an Application whose template cannot be evaluated offline",
            Opaque::Field => "a deployer with a field whose effect is unknown",
            Opaque::Lookup => "a chart that reads the cluster with `lookup`",
            Opaque::LookupOfData => "a chart whose data or generated passwords may depend on `lookup`",
            Opaque::Values => "objects with values that are secret, encrypted or not in the repository",
            Opaque::Documents => "a Helm release whose values have several YAML documents",
            Opaque::Precedence => {
                "a Helm release whose later values repeat a targetPath, which Flux resolves by its version"
            }
            Opaque::Upgrade => "a Helm release that could not be rendered as an upgrade",
            Opaque::Apis => "a chart whose objects depend on the cluster's version, or on APIs that it may have",
            Opaque::Variables => "a chart that was rendered with placeholders for unknown values",
            Opaque::Clusters => "the clusters that a generator selects",
        }
    }
}

impl From<Gap> for Opaque {
    fn from(gap: Gap) -> Self {
        match gap {
            Gap::ChartNotCached | Gap::ChartSource | Gap::KubernetesVersion => Opaque::Release,
            Gap::UnknownValues | Gap::PartialValues | Gap::UnusedValues => Opaque::Values,
            Gap::OtherRepository => Opaque::Repository,
            Gap::OutsidePaths | Gap::Nesting => Opaque::Source,
            Gap::RemoteBase | Gap::Bootstrap => Opaque::Omission,
            Gap::Generator => Opaque::Clusters,
            Gap::OtherTool => Opaque::OtherTool,
            Gap::NotBuilt => Opaque::Build,
        }
    }
}

/// The files that an unknown part may read. Anything narrower than the default needs a proof.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scope {
    /// Only the files that it is known to depend on.
    Inputs,
    /// Any file that kustomize or Helm can use.
    Manifests,
    #[default]
    Everything,
}

impl Scope {
    /// Returns whether it includes a file that is not among the inputs.
    pub fn covers(self, is_manifest: bool) -> bool {
        self == Scope::Everything || self == Scope::Manifests && is_manifest
    }
}

/// The files of one revision, by a path that is the same in every copy of the repository.
pub(crate) type Snapshot = BTreeMap<PathBuf, FileState>;

/// A file or a symbolic link.
#[derive(Debug)]
pub(crate) struct FileState {
    /// The name in findings.
    pub name: String,
    /// It is `None` if the file cannot be read or Git ignores it. Such a file counts as changed.
    pub digest: Option<String>,
    pub is_link: bool,
    /// Whether it is a link whose target is absolute, or is above the top of the work tree.
    pub escapes: bool,
    /// Whether it is within the user's paths.
    pub is_checked: bool,
    /// Whether a build that is deployed has read it.
    pub is_read: bool,
    /// The content of such a file, and of any other that may have the values of a chart.
    pub text: Option<String>,
    /// If it is excluded and not read, the digests of its deployers.
    pub deployers: Vec<String>,
}
