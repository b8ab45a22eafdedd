//! Sends the manifests to the sandbox in dependency order.

use crate::finding::{Diagnostic, Finding, Outcome, Severity};
use crate::input::{Input, is_crd, type_of};
use crate::sandbox::{Mode, Sandbox, StartError, Verdict};
use crate::upgrade::{self, Identity};
use crate::{assumptions, breaking, node_ports, parallel, platform, unserved};
use object::Value;
use std::collections::{HashMap, HashSet};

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
    let diagnostics = diagnose(&values(Some(input)), &values(previous), options, Target::Assumed)?;
    Ok(outcome(input, previous, options, diagnostics))
}

/// Like [`validate`], when the user has named the Kubernetes version. An API of another version is then an error.
pub fn validate_for_requested_version(
    input: &Input,
    previous: Option<&Input>,
    options: &Options,
) -> Result<Outcome, StartError> {
    let diagnostics = diagnose(&values(Some(input)), &values(previous), options, Target::Requested)?;
    Ok(outcome(input, previous, options, diagnostics))
}

/// How the Kubernetes version of a check was chosen.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target {
    /// It is the default, and the user's cluster may be newer.
    Assumed,
    Requested,
}

pub(crate) fn values(input: Option<&Input>) -> Vec<&Value> {
    input.iter().flat_map(|input| &input.manifests).map(|manifest| &manifest.value).collect()
}

/// Returns the diagnostics of each object. `old` are the previous versions.
pub(crate) fn diagnose(
    objects: &[&Value],
    old: &[&Value],
    options: &Options,
    target: Target,
) -> Result<Vec<Vec<Diagnostic>>, StartError> {
    let sandbox = Sandbox::start(&options.namespace)?;
    platform::install_crds(&sandbox, objects, old);
    let mut run =
        Run { sandbox: &sandbox, options, target, parameters: parameter_kinds(objects), previous: HashMap::new() };
    run.deploy_previous(old, objects);
    let renderings = platform::render(&sandbox, objects, &options.namespace);
    let installed = run.install(objects, &renderings);
    let has_policies = objects.iter().any(|object| run.stage(object) == Stage::Policy);

    let indexed: Vec<_> = objects.iter().zip(&renderings).enumerate().collect();
    Ok(parallel::map(&indexed, |&(index, (&object, rendering))| {
        // A second default PriorityClass is rejected even under the same name.
        let is_settled = |v: &&Verdict| !has_policies || v.error().is_some() || object.get("globalDefault").is_some();
        let verdict = installed.get(&index).filter(is_settled).cloned();
        let mut verdict = verdict.unwrap_or_else(|| run.submit(object, Mode::DryRun));
        if verdict.error().is_none() {
            verdict.diagnostics.extend_from_slice(&rendering.diagnostics);
            verdict.diagnostics.extend(rendering.objects.iter().flat_map(|object| run.validate_rendered(object)));
            verdict.diagnostics.extend(unsatisfiable_bounds(object));
        }
        if let Some(Ok(old)) = run.previous_of(object).filter(|_| is_crd(object)) {
            verdict.diagnostics.extend(breaking::changes(old, object));
        }
        verdict.diagnostics
    }))
}

fn unsatisfiable_bounds(object: &Value) -> impl Iterator<Item = Diagnostic> {
    let found = is_crd(object).then(|| schema::internal::unsatisfiable_bounds(object));
    found
        .into_iter()
        .flatten()
        .map(|(field, why)| Diagnostic::new(Severity::Warning, &field, format!("{field}: {why}")))
}

/// Locates the diagnostics of each manifest, and adds the findings about files.
pub(crate) fn outcome(
    input: &Input,
    previous: Option<&Input>,
    options: &Options,
    diagnostics: Vec<Vec<Diagnostic>>,
) -> Outcome {
    let objects = values(Some(input));
    let mut flagged: Vec<_> = input.manifests.iter().zip(diagnostics).enumerate().collect();
    flagged.retain(|(_, (manifest, diagnostics))| !diagnostics.is_empty() || manifest.has_duplicate_keys());
    let located =
        parallel::map(&flagged, |(index, (manifest, diagnostics))| manifest.locate(*index, diagnostics.clone()));
    let mut findings = input.findings.clone();
    findings
        .extend(previous.iter().flat_map(|input| &input.findings).filter(|f| f.severity != Severity::Note).cloned());
    findings.extend(previous.into_iter().flat_map(|previous| removed_crds(previous, &objects)));
    findings.extend(located.into_iter().flatten());
    let mut failing = vec![Severity::Unreadable, Severity::Error];
    failing.extend(options.strict.then_some(Severity::Warning));
    failing.extend((options.strict && !options.ignore_missing_schemas).then_some(Severity::Unchecked));
    let definitions = objects.iter().filter(|object| is_crd(object)).count();
    Outcome { files: input.files, definitions, objects: objects.len() - definitions, findings, failing }
}

/// When an object is stored, so that it affects the objects of later stages.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Crd,
    /// Namespaces and classes.
    Cluster,
    /// LimitRanges and policy parameters.
    Configuration,
    Policy,
    /// Affects no other object.
    Independent,
}

struct Run<'a> {
    sandbox: &'a Sandbox,
    options: &'a Options,
    target: Target,
    /// The groups and kinds that policies use as parameters.
    parameters: HashSet<(&'a str, &'a str)>,
    /// The stored previous versions, or why they were not stored.
    previous: HashMap<Identity<'a>, Result<&'a Value, String>>,
}

impl<'a> Run<'a> {
    fn stage(&self, object: &Value) -> Stage {
        match type_of(object) {
            _ if is_crd(object) => Stage::Crd,
            ("", _, "Namespace")
            | ("scheduling.k8s.io", _, "PriorityClass")
            | ("node.k8s.io", _, "RuntimeClass")
            | ("storage.k8s.io", _, "StorageClass")
            | ("networking.k8s.io", _, "IngressClass") => Stage::Cluster,
            ("", _, "LimitRange") => Stage::Configuration,
            ("admissionregistration.k8s.io", _, kind) if kind.contains("AdmissionPolicy") => Stage::Policy,
            (group, _, kind) if self.parameters.contains(&(group, kind)) => Stage::Configuration,
            _ => Stage::Independent,
        }
    }

    /// Stores the previous versions of `objects`, under the previous CRDs. Previous policies do not apply.
    fn deploy_previous(&mut self, old: &[&'a Value], objects: &[&'a Value]) {
        if old.is_empty() {
            return;
        }
        let mut ports = node_ports::Unused::new(old.iter().chain(objects).copied());
        for stage in [Stage::Crd, Stage::Cluster, Stage::Configuration, Stage::Independent] {
            let current: Vec<_> = objects.iter().copied().filter(|object| self.stage(object) == stage).collect();
            let retained: HashSet<_> = current.iter().filter_map(|new| upgrade::identity(self.sandbox, new)).collect();
            for &object in old {
                let identity = upgrade::identity(self.sandbox, object);
                let is_needed =
                    |identity: &Identity| retained.contains(identity) || stage == Stage::Crd && is_crd(object);
                if let Some(identity) = identity.filter(is_needed) {
                    let verdict = match ports.assign(object).zip(self.sandbox.resource(object)) {
                        Some((service, resource)) => self.sandbox.create(&resource, &service, Mode::Store),
                        None => self.store(object),
                    };
                    let stored = verdict.error().map_or(Ok(object), |error| Err(error.message.clone()));
                    self.previous.insert(identity, stored);
                }
            }
            // Previous objects can depend on a CRD or a class that only the current files contain.
            if matches!(stage, Stage::Crd | Stage::Cluster) {
                current.iter().filter(|new| self.previous_of(new).is_none()).for_each(|new| self.sandbox.assume(new));
            }
            if stage == Stage::Cluster {
                assumptions::provide(self.sandbox, old.iter().copied());
            }
        }
    }

    /// Stores the objects that affect others, and returns their verdicts by index.
    fn install(&self, objects: &[&'a Value], renderings: &'a [platform::Rendering]) -> HashMap<usize, Verdict> {
        let mut verdicts = HashMap::new();
        let stages: Vec<Stage> = objects.iter().map(|object| self.stage(object)).collect();
        for stage in [Stage::Crd, Stage::Cluster, Stage::Configuration, Stage::Policy] {
            let selected = objects.iter().zip(&stages).enumerate().filter(|(_, (_, own))| **own == stage);
            verdicts.extend(selected.map(|(index, (object, _))| (index, self.store(object))));
            if stage == Stage::Cluster {
                let rendered = renderings.iter().flat_map(|rendering| &rendering.objects);
                assumptions::provide(self.sandbox, objects.iter().copied().chain(rendered));
            }
        }
        verdicts
    }

    /// Creates an object, or updates it if it is built in or appears twice.
    fn store(&self, object: &'a Value) -> Verdict {
        let verdict = self.submit(object, Mode::Store);
        let Some(resource) = self.sandbox.resource(object).filter(|_| verdict.already_exists) else { return verdict };
        let update = self.sandbox.patch(&resource, object, Mode::Store);
        // Two classes of one name are usually meant for different clusters. Two CRDs must agree on their objects.
        if is_crd(object) { update } else { verdict }
    }

    fn submit(&self, object: &'a Value, mode: Mode) -> Verdict {
        let Some(resource) = self.sandbox.resource(object) else {
            let catalogue = self.sandbox.catalogue();
            return unserved::explain(&catalogue, object, self.options.ignore_missing_schemas, self.target).into();
        };
        let needs_webhook = resource.definition.as_ref().is_some_and(|crd| crd.converts);
        let obstacle = match self.previous_of(object) {
            None => return self.sandbox.create(&resource, object, mode),
            Some(Err(cause)) => format!("the previous version is invalid: {cause}"),
            Some(Ok(old))
                if needs_webhook && [old, object].iter().any(|o| type_of(o).1 != resource.storage.version) =>
            {
                "the conversion webhook is required".to_owned()
            }
            Some(Ok(old)) => return self.sandbox.patch(&resource, &upgrade::patch(old, object), mode),
        };
        let mut verdict = self.sandbox.create(&resource, object, mode);
        verdict.diagnostics.push(Diagnostic::new(
            Severity::Warning,
            "",
            format!("not checked as an update: {obstacle}"),
        ));
        verdict
    }

    /// Validates an object that an Application would apply.
    fn validate_rendered(&self, object: &'a Value) -> Vec<Diagnostic> {
        let subject = format!("rendered {} {}", type_of(object).2, object.name());
        let attribute = |d: Diagnostic| Diagnostic::new(d.severity, "spec", format!("{subject}: {}", d.message));
        self.submit(object, Mode::DryRun).diagnostics.into_iter().map(attribute).collect()
    }

    fn previous_of(&self, object: &'a Value) -> Option<&Result<&'a Value, String>> {
        if self.previous.is_empty() { None } else { self.previous.get(&upgrade::identity(self.sandbox, object)?) }
    }
}

fn parameter_kinds<'a>(objects: &[&'a Value]) -> HashSet<(&'a str, &'a str)> {
    let policies = objects.iter().filter(|object| type_of(object).0 == "admissionregistration.k8s.io");
    policies.filter_map(|policy| policy.at(&["spec", "paramKind"])).map(type_of).map(|(g, _, kind)| (g, kind)).collect()
}

fn removed_crds(previous: &Input, objects: &[&Value]) -> Vec<Finding> {
    let current: HashSet<&str> = objects.iter().filter(|object| is_crd(object)).map(|crd| crd.name()).collect();
    let removed = previous.manifests.iter().filter(|old| is_crd(&old.value) && !current.contains(old.value.name()));
    let message = "the CRD is no longer in the files; deleting it deletes its custom resources";
    removed.map(|old| old.finding(Diagnostic::new(Severity::Warning, "", message))).collect()
}
