//! Sends objects to the sandbox in dependency order.

use crate::finding::{Diagnostic, Severity};
use crate::input::{is_crd, type_of};
use crate::platform::{self, Rendering};
use crate::sandbox::{Mode, Sandbox, StartError, Verdict};
use crate::schemas::JsonSchemas;
use crate::settings::Network;
use crate::upgrade::{self, Identity};
use crate::validate::Options;
use crate::{applications, assumptions, breaking, decoding, node_ports, parallel, unknown, unserved};
use apiserver::catalogue::Resource;
use object::Value;
use std::collections::{HashMap, HashSet};

/// How the Kubernetes version of a check was chosen.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target {
    /// It is the default, and the user's cluster may be newer.
    Assumed,
    Requested,
}

/// The objects of a check, without their files.
pub(crate) struct Job<'a> {
    pub objects: Vec<&'a Value>,
    /// Objects that the cluster is assumed to have.
    pub context: Vec<&'a Value>,
    /// The previous versions of `objects`.
    pub old: Vec<&'a Value>,
    /// The path templates of JSON schemas.
    pub templates: &'a [String],
    pub options: &'a Options,
    pub network: &'a Network,
    pub target: Target,
}

/// Returns the diagnostics of each object, followed by those of each object of the context.
pub(crate) fn diagnose(job: &Job) -> Result<Vec<Vec<Diagnostic>>, StartError> {
    let sandbox = Sandbox::start(&job.options.namespace, job.network)?;
    let renderings = platform::render(&sandbox, &job.objects, &job.context, &job.options.namespace);
    Ok(diagnose_rendered(&sandbox, job, &renderings))
}

/// Like [`diagnose`], with a rendering for each object.
pub(crate) fn diagnose_rendered(sandbox: &Sandbox, job: &Job, renderings: &[Rendering]) -> Vec<Vec<Diagnostic>> {
    let context = needed_context(job, renderings);
    let all: Vec<&Value> = job.objects.iter().copied().chain(context.iter().map(|(_, object)| *object)).collect();
    platform::install_crds(sandbox, &all, &job.old);
    let (schemas, parameters) = (JsonSchemas::new(job.templates), parameter_kinds(&all));
    let mut run =
        Run { sandbox, options: job.options, target: job.target, schemas, parameters, previous: HashMap::new() };
    run.deploy_previous(&job.old, &all);
    let installed = run.install(&all, renderings);
    let has_policies = all.iter().any(|object| run.stage(object) == Stage::Policy);

    let indexed: Vec<_> = job.objects.iter().zip(renderings).enumerate().collect();
    let mut diagnostics = parallel::map(&indexed, |&(index, (&object, rendering))| {
        // A second default PriorityClass is rejected even under the same name.
        let is_settled = |v: &&Verdict| !has_policies || v.error().is_some() || object.get("globalDefault").is_some();
        let verdict = installed.get(&index).filter(is_settled).cloned();
        run.complete(object, verdict.unwrap_or_else(|| run.submit(object, Mode::DryRun)), rendering)
    });
    let mut of_context = vec![Vec::new(); job.context.len()];
    for ((position, _), index) in context.iter().zip(job.objects.len()..) {
        of_context[*position].extend(installed.get(&index).and_then(not_installed));
    }
    diagnostics.append(&mut of_context);
    diagnostics
}

/// Returns the context with its positions, without the CRDs of unused groups and what the files define themselves.
fn needed_context<'a>(job: &Job<'a>, renderings: &[Rendering]) -> Vec<(usize, &'a Value)> {
    if job.context.is_empty() {
        return Vec::new();
    }
    let identity = |object: &'a Value| {
        let (group, _, kind) = type_of(object);
        let namespace = Some(object.namespace()).filter(|it| *it != job.options.namespace && !is_crd(object));
        [group, kind, namespace.unwrap_or_default(), object.name()]
    };
    let mut defined: HashSet<_> = job.objects.iter().copied().map(identity).collect();
    let given = [&job.objects[..], &job.context].concat();
    let rendered = renderings.iter().flat_map(|rendering| &rendering.objects);
    let mut groups: HashSet<&str> = given.iter().copied().chain(rendered).map(|object| type_of(object).0).collect();
    groups.extend(parameter_kinds(&given).into_iter().map(|(group, _)| group));
    let is_used =
        |object: &Value| !is_crd(object) || object.str_at(&["spec", "group"]).is_some_and(|g| groups.contains(g));
    job.context.iter().copied().enumerate().filter(|(_, it)| is_used(it) && defined.insert(identity(it))).collect()
}

/// Returns a warning if an object of the context was not stored, and so has no effect.
fn not_installed(verdict: &Verdict) -> Option<Diagnostic> {
    let cause = verdict.diagnostics.iter().find(|diagnostic| diagnostic.severity != Severity::Warning)?;
    Some(Diagnostic::new(Severity::Warning, &cause.field, format!("not used for the check: {}", cause.message)))
}

fn unsatisfiable_bounds(object: &Value) -> impl Iterator<Item = Diagnostic> {
    let found = is_crd(object).then(|| schema::internal::unsatisfiable_bounds(object));
    found
        .into_iter()
        .flatten()
        .map(|(field, why)| Diagnostic::new(Severity::Warning, &field, format!("{field}: {why}")))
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

impl Stage {
    /// `parameters` are the groups and kinds that policies use as parameters.
    fn of(object: &Value, parameters: &HashSet<(&str, &str)>) -> Stage {
        match type_of(object) {
            _ if is_crd(object) => Stage::Crd,
            ("", _, "Namespace")
            | ("scheduling.k8s.io", _, "PriorityClass")
            | ("node.k8s.io", _, "RuntimeClass")
            | ("storage.k8s.io", _, "StorageClass")
            | ("networking.k8s.io", _, "IngressClass") => Stage::Cluster,
            ("", _, "LimitRange") => Stage::Configuration,
            ("admissionregistration.k8s.io", _, kind) if kind.contains("AdmissionPolicy") => Stage::Policy,
            (group, _, kind) if parameters.contains(&(group, kind)) => Stage::Configuration,
            _ => Stage::Independent,
        }
    }
}

/// Returns a test of whether an object can change the verdicts on the other objects of a job.
pub(crate) fn affects_others<'a>(job: &Job<'a>) -> impl Fn(&Value) -> bool + use<'a> {
    let parameters = parameter_kinds(&[&job.objects[..], &job.context].concat());
    move |object| Stage::of(object, &parameters) != Stage::Independent || platform::is_definition(object)
}

/// A stored previous version, or why it was not stored.
type Previous<'a> = Result<&'a Value, String>;

struct Run<'a> {
    sandbox: &'a Sandbox,
    options: &'a Options,
    target: Target,
    schemas: JsonSchemas<'a>,
    /// The groups and kinds that policies use as parameters.
    parameters: HashSet<(&'a str, &'a str)>,
    previous: HashMap<Identity<'a>, Previous<'a>>,
}

impl<'a> Run<'a> {
    fn stage(&self, object: &Value) -> Stage {
        Stage::of(object, &self.parameters)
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
    fn install(&self, objects: &[&'a Value], renderings: &'a [Rendering]) -> HashMap<usize, Verdict> {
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
        let previous = self.previous_of(object);
        unknown::validate(object, |object| self.validate(object, previous, mode))
    }

    /// Validates an object on the server, or else against a JSON schema.
    fn validate(&self, object: &Value, previous: Option<&Previous>, mode: Mode) -> Verdict {
        let Some(resource) = self.sandbox.resource(object) else { return self.validate_unserved(object) };
        let mut verdict = self.write(&resource, object, previous, mode);
        // The server words the decoding error of a patch in other ways.
        if verdict.error().is_some_and(|error| previous.is_some() || decoding::is_decoding_error(&error.message)) {
            let located = decoding::locate(object, |part| {
                let errors = self.sandbox.create(&resource, part, Mode::DryRun).diagnostics.into_iter();
                errors.map(|error| error.message).find(|message| decoding::is_decoding_error(message))
            });
            if !located.is_empty() {
                verdict.diagnostics = located;
            }
        }
        verdict
    }

    fn validate_unserved(&self, object: &Value) -> Verdict {
        let catalogue = self.sandbox.catalogue();
        if !self.schemas.is_empty()
            && unserved::lacks_crd(&catalogue, object)
            && let Some(diagnostics) = self.schemas.validate(object)
        {
            return Verdict { diagnostics, already_exists: false };
        }
        unserved::explain(&catalogue, object, self.options.ignore_missing_schemas, self.target).into()
    }

    /// Sends an update if there is a usable previous version, and otherwise a create.
    fn write(&self, resource: &Resource, object: &Value, previous: Option<&Previous>, mode: Mode) -> Verdict {
        let needs_webhook = resource.definition.as_ref().is_some_and(|crd| crd.converts);
        let obstacle = match previous {
            None => return self.sandbox.create(resource, object, mode),
            Some(Err(cause)) => format!("the previous version is invalid: {cause}"),
            Some(Ok(old))
                if needs_webhook && [old, object].iter().any(|o| type_of(o).1 != resource.storage.version) =>
            {
                "the conversion webhook is required".to_owned()
            }
            Some(Ok(old)) => return self.sandbox.patch(resource, &upgrade::patch(old, object), mode),
        };
        let mut verdict = self.sandbox.create(resource, object, mode);
        verdict.diagnostics.push(Diagnostic::new(
            Severity::Warning,
            "",
            format!("not checked as an update: {obstacle}"),
        ));
        verdict
    }

    /// Adds the diagnostics that do not come from the server to a verdict.
    fn complete(&self, object: &'a Value, mut verdict: Verdict, rendering: &'a Rendering) -> Vec<Diagnostic> {
        if verdict.error().is_none() {
            verdict.diagnostics.extend_from_slice(&rendering.diagnostics);
            verdict.diagnostics.extend(rendering.objects.iter().flat_map(|it| self.validate_rendered(object, it)));
            verdict.diagnostics.extend(unsatisfiable_bounds(object));
        }
        if let Some(Ok(old)) = self.previous_of(object).filter(|_| is_crd(object)) {
            verdict.diagnostics.extend(breaking::changes(old, object));
        }
        verdict.diagnostics
    }

    /// Validates an object that an Application would apply.
    fn validate_rendered(&self, application: &Value, object: &'a Value) -> Vec<Diagnostic> {
        let attribute = |Diagnostic { severity, field, message }| {
            let message = decoding::with_field(&field, &message);
            let message = format!("rendered {} {}: {message}", type_of(object).2, object.name());
            Diagnostic::new(severity, &applications::origin(application, object, &field), message)
        };
        self.submit(object, Mode::DryRun).diagnostics.into_iter().map(attribute).collect()
    }

    fn previous_of(&self, object: &'a Value) -> Option<&Previous<'a>> {
        if self.previous.is_empty() { None } else { self.previous.get(&upgrade::identity(self.sandbox, object)?) }
    }
}

fn parameter_kinds<'a>(objects: &[&'a Value]) -> HashSet<(&'a str, &'a str)> {
    let policies = objects.iter().filter(|object| type_of(object).0 == "admissionregistration.k8s.io");
    policies.filter_map(|policy| policy.at(&["spec", "paramKind"])).map(type_of).map(|(g, _, kind)| (g, kind)).collect()
}
