//! Validates the manifests of an input, and locates the results in its files.

use crate::finding::{Diagnostic, Finding, Outcome, Severity};
use crate::input::{Input, Manifest, is_crd};
use crate::pipeline::{self, Job, Target};
use crate::sandbox::StartError;
use crate::schemas::Sources;
use crate::settings::{FieldValidation, Settings};
use crate::{delivery, parallel, scopes};
use object::Value;
use object::internal::version::{self, Version};
use std::collections::HashSet;

/// Settings of a check.
#[derive(Clone, Debug)]
pub struct Options {
    /// The namespace of objects that specify none.
    pub namespace: String,
    /// Whether warnings and unchecked objects fail the check.
    pub strict: bool,
    /// Whether objects without a CRD are allowed.
    pub ignore_missing_schemas: bool,
}

impl Default for Options {
    fn default() -> Self {
        Options { namespace: "default".to_owned(), strict: false, ignore_missing_schemas: false }
    }
}

/// Validates each manifest as a create, or as an update if `previous` has the same object.
pub fn validate(input: &Input, previous: Option<&Input>, options: &Options) -> Result<Outcome, StartError> {
    run(input, previous, &Settings { options: options.clone(), ..Settings::default() })
}

/// Like [`validate`], with all settings. It validates for the Kubernetes version of this process.
pub fn run(input: &Input, previous: Option<&Input>, settings: &Settings) -> Result<Outcome, StartError> {
    let check = Check::new(input, previous, settings);
    Ok(check.outcome(check.diagnose(version::selected(), pipeline::diagnose)?))
}

/// The files and the settings of a check.
pub(crate) struct Check<'a> {
    input: &'a Input,
    previous: Option<&'a Input>,
    settings: &'a Settings,
    sources: Sources,
}

impl<'a> Check<'a> {
    /// Reads the schema locations.
    pub fn new(input: &'a Input, previous: Option<&'a Input>, settings: &'a Settings) -> Self {
        Check { input, previous, settings, sources: Sources::read(&settings.schemas) }
    }

    /// Returns the diagnostics of each manifest on one version, followed by those of the schema locations' objects.
    pub fn diagnose<E>(
        &self,
        version: Version,
        run: impl Fn(&Job) -> Result<Vec<Vec<Diagnostic>>, E>,
    ) -> Result<Vec<Vec<Diagnostic>>, E> {
        let exists = |manifest: &&Manifest| manifest.exists_in(version);
        let manifests: Vec<_> = self.input.manifests.iter().filter(exists).collect();
        let old = self.previous.iter().flat_map(|previous| &previous.manifests).filter(exists);
        let job = Job {
            objects: manifests.iter().map(|manifest| &manifest.value).collect(),
            context: self.sources.manifests.iter().map(|manifest| &manifest.value).collect(),
            old: old.map(|manifest| &manifest.value).collect(),
            templates: &self.sources.templates,
            options: &self.settings.options,
            network: &self.settings.network,
            target: if self.settings.versions.is_empty() { Target::Assumed } else { Target::Requested },
        };
        let mut found = scopes::diagnose(&job, &manifests, run)?.into_iter();
        let all = self.input.manifests.iter().chain(&self.sources.manifests);
        Ok(all.map(|manifest| exists(&manifest).then(|| found.next()).flatten().unwrap_or_default()).collect())
    }

    /// Locates the diagnostics of the job, and adds the findings about files.
    pub fn outcome(&self, mut diagnostics: Vec<Vec<Diagnostic>>) -> Outcome {
        let Check { input, previous, settings: Settings { options, validation, require_coverage, .. }, sources } = self;
        let objects: Vec<&Value> = input.manifests.iter().map(|manifest| &manifest.value).collect();
        let mut findings = [&input.findings[..], &sources.findings].concat();
        for (manifest, diagnostics) in sources.manifests.iter().zip(diagnostics.split_off(objects.len())) {
            findings.extend(diagnostics.into_iter().map(|diagnostic| manifest.finding(diagnostic)));
        }
        if let Some(previous) = previous {
            findings.extend(previous.findings.iter().filter(|finding| finding.severity != Severity::Note).cloned());
            findings.extend(removed_crds(previous, &objects));
        }
        delivery::adjust(&input.manifests, &sources.manifests, self.settings, &mut diagnostics);
        let mut flagged: Vec<_> = input.manifests.iter().zip(diagnostics).enumerate().collect();
        flagged.retain(|(_, (manifest, diagnostics))| !diagnostics.is_empty() || manifest.has_duplicate_keys());
        let located =
            parallel::map(&flagged, |(index, (manifest, diagnostics))| manifest.locate(*index, diagnostics.clone()));
        findings.extend(located.into_iter().flatten().filter_map(|finding| validate_fields(finding, *validation)));
        let mut failing = vec![Severity::Unreadable, Severity::Error];
        failing.extend(options.strict.then_some(Severity::Warning));
        // `--strict` alone needs no schemas for what the charts of releases render.
        let mut unchecked = findings.iter().filter(|it| it.severity == Severity::Unchecked).peekable();
        let is_of_release =
            |finding: &Finding| finding.manifest.is_some_and(|index| input.manifests[index].delivery.is_of_release);
        let is_excused = unchecked.peek().is_some() && unchecked.all(is_of_release);
        let needs_schemas = *require_coverage || options.strict && !is_excused;
        failing.extend((needs_schemas && !options.ignore_missing_schemas).then_some(Severity::Unchecked));
        let definitions = objects.iter().filter(|object| is_crd(object)).count();
        Outcome { files: input.files, definitions, objects: objects.len() - definitions, findings, failing }
    }
}

/// Applies `--validate` to a finding. A strict request would hide the object's other errors, so none is sent.
fn validate_fields(finding: Finding, validation: FieldValidation) -> Option<Finding> {
    match validation {
        FieldValidation::Strict if finding.is_dropped_field() => Some(Finding { severity: Severity::Error, ..finding }),
        FieldValidation::Ignore if finding.is_dropped_field() => None,
        _ => Some(finding),
    }
}

fn removed_crds(previous: &Input, objects: &[&Value]) -> Vec<Finding> {
    let current: HashSet<&str> = objects.iter().filter(|object| is_crd(object)).map(|crd| crd.name()).collect();
    let removed = previous.manifests.iter().filter(|old| is_crd(&old.value) && !current.contains(old.value.name()));
    let message = "the CRD is no longer in the files; deleting it deletes its custom resources";
    removed.map(|old| old.finding(Diagnostic::new(Severity::Warning, "", message))).collect()
}
