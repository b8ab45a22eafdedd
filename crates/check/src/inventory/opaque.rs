//! Inputs whose effect on the deployed objects is unknown.
//!
//! Every step that leaves objects unknown records their inputs. A review cannot compare those objects, but it can
//! detect whether a change affects them.

/// An input that was not evaluated. It is equal in two revisions if its content is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OpaqueInput {
    pub kind: Opaque,
    pub digest: String,
}

/// Why the effect of an input is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Opaque {
    Release,
    Build,
    Omission,
    Source,
    Generator,
    OtherTool,
    /// The objects are known, but these values can change them.
    Values,
    /// The objects of an installation are known, but those of an upgrade are not.
    Upgrade,
    /// The objects were built from the checkout, which stands for the source.
    Revision,
}

impl Opaque {
    pub fn description(self) -> &'static str {
        match self {
            Opaque::Release => {
                "a Helm release that could not be rendered (`stanchion charts pull --base` fetches missing charts)"
            }
            Opaque::Build => "files that could not be built",
            Opaque::Omission => "a remote base or a plugin that was left out of the build",
            Opaque::Source => "a source that could not be followed",
            Opaque::Generator => "a generator that cannot be evaluated offline",
            Opaque::OtherTool => "the input of another tool",
            Opaque::Values => "values that are secret, encrypted or not in the repository",
            Opaque::Upgrade => "a Helm release that could not be rendered as an upgrade",
            Opaque::Revision => "the URL, the revision or the files of its source",
        }
    }
}
