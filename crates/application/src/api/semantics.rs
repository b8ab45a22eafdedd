//! Selects between the meanings that releases 0.2 and 0.3 give to the same Application.

use std::str::FromStr;
use std::sync::OnceLock;

use object::{Map, Value};
use runtime::internal::Semantics as Release;

/// Annotation of an Application: its [`Semantics`].
pub(crate) const ANNOTATION: &str = "app.stanchion.dev/semantics";
/// The field of the status in which a manager records that its default is 0.2, for the commands that render.
pub(crate) const STATUS_FIELD: &str = "defaultSemantics";

static DEFAULT: OnceLock<ProcessDefault> = OnceLock::new();

/// The semantics of Applications without the annotation.
#[derive(Clone, Copy)]
struct ProcessDefault {
    semantics: Semantics,
    /// Whether the user has selected them with a flag.
    is_explicit: bool,
}

/// The release whose meaning an Application has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Semantics {
    /// Steps wait for plain objects, overrides match whole names, and an object's own metadata takes precedence.
    V0_2,
    /// The meaning of KubeVela.
    #[default]
    V0_3,
}

/// The error for a text that names no [`Semantics`].
#[derive(Debug, thiserror::Error)]
#[error("must be \"0.2\" or \"0.3\", not {0:?}")]
pub struct UnknownSemantics(String);

/// The error for flags that select different semantics.
#[derive(Debug, thiserror::Error)]
#[error(
    "--semantics=0.5 includes --application-semantics=0.3, but --application-semantics is 0.2; remove one of the settings, and to keep the meaning of an Application, set its annotation app.stanchion.dev/semantics to \"0.2\""
)]
pub struct ConflictingSemantics;

impl FromStr for Semantics {
    type Err = UnknownSemantics;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "0.2" | "0.2.0" => Ok(Semantics::V0_2),
            "0.3" | "0.3.0" => Ok(Semantics::V0_3),
            _ => Err(UnknownSemantics(text.to_owned())),
        }
    }
}

impl Semantics {
    /// Returns the value of the annotation and the flag.
    pub fn name(self) -> &'static str {
        match self {
            Semantics::V0_2 => "0.2",
            Semantics::V0_3 => "0.3",
        }
    }

    /// Returns the semantics that `--semantics` and `--application-semantics` select together, if they select any.
    ///
    /// # Errors
    ///
    /// The flags contradict each other.
    pub fn of_flags(release: Release, given: Option<Semantics>) -> Result<Option<Semantics>, ConflictingSemantics> {
        match (release, given) {
            (Release::V0_4, given) => Ok(given),
            (Release::V0_5, None | Some(Semantics::V0_3)) => Ok(Some(Semantics::V0_3)),
            (Release::V0_5, Some(Semantics::V0_2)) => Err(ConflictingSemantics),
        }
    }

    /// Makes these the semantics of Applications without the annotation. Only the first call in a process has an effect.
    pub fn make_default(self) {
        DEFAULT.get_or_init(|| ProcessDefault { semantics: self, is_explicit: true });
    }

    /// Ignores the default that an earlier manager has recorded in Applications, even if no flag has selected one.
    pub fn ignore_recorded_default() {
        DEFAULT.get_or_init(|| ProcessDefault { semantics: Semantics::default(), is_explicit: false });
    }

    /// Returns the default of this process, if it has one.
    pub fn configured() -> Option<Semantics> {
        DEFAULT.get().map(|default| default.semantics)
    }

    /// Returns whether the user has selected the semantics of an Application, with the annotation or a flag.
    pub(crate) fn are_explicit(application: &Value) -> bool {
        application.annotation(ANNOTATION).is_some() || DEFAULT.get().is_some_and(|default| default.is_explicit)
    }

    /// Returns the semantics that the annotation selects, or else this process, or else the manager of a live Application.
    pub(crate) fn select(application: &Value) -> Result<Semantics, UnknownSemantics> {
        let recorded = || application.str_at(&["status", STATUS_FIELD])?.parse().ok();
        match application.annotation(ANNOTATION) {
            Some(text) => text.parse(),
            None => Ok(Semantics::configured().or_else(recorded).unwrap_or_default()),
        }
    }

    /// Returns the semantics of a resolved Application, which has the annotation unless they are those of 0.3.
    pub(crate) fn of(application: &Value) -> Semantics {
        application.annotation(ANNOTATION).and_then(|text| text.parse().ok()).unwrap_or_default()
    }

    /// Like [`Semantics::of`], given the annotations.
    pub(crate) fn among(annotations: &Map) -> Semantics {
        annotations.get(ANNOTATION).and_then(|text| text.as_str()?.parse().ok()).unwrap_or_default()
    }
}

/// Returns an Application from a file with the default that the manager has recorded in the `live` one.
pub(crate) fn with_default_of(application: &Value, live: Option<&Value>) -> Value {
    let mut application = application.clone();
    if let Some(recorded) = live.and_then(|live| live.at(&["status", STATUS_FIELD])) {
        application.set_at(&["status", STATUS_FIELD], recorded.clone());
    }
    application
}
