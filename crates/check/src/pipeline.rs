//! Sends objects to the sandbox in dependency order.

use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::{is_crd, type_of};
use crate::inventory::{Identity, Method, Request, Update, identity};
use crate::platform::{self, Rendering};
use crate::repository::fields::list;
use crate::sandbox::{Mode, Sandbox, StartError, Verdict};
use crate::schemas::JsonSchemas;
use crate::settings::Network;
use crate::validate::Options;
use crate::{
    applications, apply, assumptions, breaking, decoding, node_ports, parallel, stand_in, three_way, unknown, unserved,
    upgrade,
};
use apiserver::catalogue::Resource;
use apiserver::internal::{TOO_LARGE, fits_in_storage};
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
    pub objects: Vec<(&'a Value, Request)>,
    /// Objects that the cluster is assumed to have.
    pub context: Vec<&'a Value>,
    /// The previous versions of `objects`.
    pub old: Vec<&'a Value>,
    /// The path templates of JSON schemas.
    pub templates: &'a [String],
    pub options: &'a Options,
    pub network: &'a Network,
    pub target: Target,
    /// Whether an update is merged as its deployer does, and has to be repeatable.
    pub is_review: bool,
    /// Whether an object without a schema is checked for the faults that need none.
    pub is_thorough: bool,
}

/// Returns the diagnostics of each object, followed by those of each object of the context.
pub(crate) fn diagnose(job: &Job) -> Result<Vec<Vec<Diagnostic>>, StartError> {
    let sandbox = Sandbox::start(&job.options.namespace, job.network)?;
    let objects: Vec<&Value> = job.objects.iter().map(|(object, _)| *object).collect();
    let renderings = platform::render(&sandbox, &objects, &job.context, &job.options.namespace);
    Ok(diagnose_rendered(&sandbox, job, &renderings))
}

/// Like [`diagnose`], with a rendering for each object.
pub(crate) fn diagnose_rendered(sandbox: &Sandbox, job: &Job, renderings: &[Rendering]) -> Vec<Vec<Diagnostic>> {
    let context = needed_context(job, renderings);
    let needed = context.iter().map(|(_, object)| (*object, Request::default()));
    let all: Vec<(&Value, Request)> = job.objects.iter().copied().chain(needed).collect();
    let values: Vec<&Value> = all.iter().map(|(object, _)| *object).collect();
    platform::install_crds(sandbox, &values, &job.old);
    let replaced = render_previous(sandbox, job);
    let (schemas, parameters) = (JsonSchemas::new(job.templates), parameter_kinds(values.iter().copied()));
    let mut run = Run {
        sandbox,
        options: job.options,
        target: job.target,
        is_review: job.is_review,
        is_thorough: job.is_thorough,
        schemas,
        parameters,
        policies: values.iter().copied().filter(|object| type_of(object).2.ends_with("AdmissionPolicy")).collect(),
        has_default_class: values.iter().copied().any(upgrade::is_default_class),
        previous: HashMap::new(),
        ports: node_ports::Unused::default(),
    };
    let rendered = renderings.iter().flat_map(|rendering| &rendering.objects);
    let rendered = rendered.filter(|object| !replaced.is_empty() && run.stage(object) == Stage::Independent);
    let successors = Vec::from_iter(rendered.map(|object| (object, Request::default())).chain(all.iter().copied()));
    run.deploy_previous(&Vec::from_iter(job.old.iter().copied().chain(&replaced)), &successors);
    let installed = run.install(&all, renderings);
    run.note_unserved(&job.old);
    let has_policies = values.iter().any(|object| run.stage(object) == Stage::Policy);

    let indexed: Vec<_> = job.objects.iter().zip(renderings).enumerate().collect();
    let mut diagnostics = parallel::map(&indexed, |&(index, (&(object, request), rendering))| {
        // A second default PriorityClass is rejected even under the same name.
        let is_settled = |v: &&Verdict| !has_policies || v.error().is_some() || object.get("globalDefault").is_some();
        let verdict = installed.get(&index).filter(is_settled).cloned();
        run.complete(object, request, verdict.unwrap_or_else(|| run.submit(object, request, Mode::DryRun)), rendering)
    });
    // This changes the stored objects, so it follows all dry runs.
    for (found, &(object, request)) in diagnostics.iter_mut().zip(&job.objects).filter(|_| job.is_review) {
        if found.iter().all(|diagnostic| diagnostic.severity != Severity::Error) {
            found.extend(run.repeat_update(object, request));
        }
    }
    let mut of_context = vec![Vec::new(); job.context.len()];
    for ((position, _), index) in context.iter().zip(job.objects.len()..) {
        of_context[*position].extend(installed.get(&index).and_then(not_installed));
    }
    diagnostics.append(&mut of_context);
    diagnostics
}

/// Returns the objects that the previous versions of Applications have applied.
fn render_previous(sandbox: &Sandbox, job: &Job) -> Vec<Value> {
    if !job.old.iter().any(|object| platform::is_application(object)) {
        return Vec::new();
    }
    let renderings = platform::render(sandbox, &job.old, &job.context, &job.options.namespace);
    renderings.into_iter().flat_map(|rendering| rendering.objects).filter(|object| !is_crd(object)).collect()
}

/// Returns the context with its positions, without the CRDs of unused groups and what the files define themselves.
fn needed_context<'a>(job: &Job<'a>, renderings: &[Rendering]) -> Vec<(usize, &'a Value)> {
    if job.context.is_empty() {
        return Vec::new();
    }
    let identity = |object: &'a Value| identity(object, &job.options.namespace);
    let objects = || job.objects.iter().map(|(object, _)| *object);
    let affects_others = affects_others(objects().chain(job.context.iter().copied()));
    let mut defined: HashSet<_> = objects().filter(|object| affects_others(object)).map(identity).collect();
    let given: Vec<&Value> = objects().chain(job.context.iter().copied()).collect();
    let rendered = renderings.iter().flat_map(|rendering| &rendering.objects);
    let mut groups: HashSet<&str> = given.iter().copied().chain(rendered).map(|object| type_of(object).0).collect();
    groups.extend(parameter_kinds(given.iter().copied()).into_iter().map(|(group, _)| group));
    let is_used =
        |object: &Value| !is_crd(object) || object.str_at(&["spec", "group"]).is_some_and(|g| groups.contains(g));
    let context = job.context.iter().copied().enumerate();
    context.filter(|(_, it)| is_used(it) && affects_others(it) && defined.insert(identity(it))).collect()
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

/// Returns a test of whether an object can change the verdicts on the other objects among `all`.
pub(crate) fn affects_others<'a>(all: impl Iterator<Item = &'a Value>) -> impl Fn(&Value) -> bool {
    let parameters = parameter_kinds(all);
    move |object| Stage::of(object, &parameters) != Stage::Independent || platform::is_definition(object)
}

/// A stored previous version, or why it was not stored.
type Previous<'a> = Result<&'a Value, String>;

fn stored_version<'a>(previous: Option<&Previous<'a>>) -> Option<&'a Value> {
    previous?.as_ref().ok().copied()
}

struct Run<'a> {
    sandbox: &'a Sandbox,
    options: &'a Options,
    target: Target,
    is_review: bool,
    is_thorough: bool,
    schemas: JsonSchemas<'a>,
    /// The groups and kinds that policies use as parameters.
    parameters: HashSet<(&'a str, &'a str)>,
    policies: Vec<&'a Value>,
    has_default_class: bool,
    previous: HashMap<Identity<'a>, Previous<'a>>,
    ports: node_ports::Unused,
}

impl<'a> Run<'a> {
    fn stage(&self, object: &Value) -> Stage {
        Stage::of(object, &self.parameters)
    }

    /// Stores the previous versions of `objects`, under the previous CRDs. Previous policies and LimitRanges do not
    /// apply, because an object can be older than they are.
    fn deploy_previous(&mut self, old: &[&'a Value], objects: &[(&'a Value, Request)]) {
        if old.is_empty() {
            return;
        }
        let sandbox = self.sandbox;
        self.ports = node_ports::Unused::new(old.iter().copied().chain(objects.iter().map(|(object, _)| *object)));
        for stage in [Stage::Crd, Stage::Cluster, Stage::Independent, Stage::Configuration] {
            let current: Vec<_> = objects.iter().copied().filter(|(object, _)| self.stage(object) == stage).collect();
            let successors: HashMap<_, _> =
                current.iter().filter_map(|it| Some((upgrade::identity(sandbox, it.0)?, *it))).collect();
            for &object in old {
                let Some(identity) = upgrade::identity(sandbox, object).filter(|it| !self.previous.contains_key(it))
                else {
                    continue;
                };
                let removed_crd = (stage == Stage::Crd && is_crd(object)).then_some((object, Request::default()));
                let Some((new, request)) = successors.get(&identity).copied().or(removed_crd) else { continue };
                // The method decides which fields an update removes.
                let request = Request { update: Update::Patch, ..request };
                let verdict = self.store(object, None, request);
                let stored = || sandbox.get(&*sandbox.resource(object)?, object);
                node_ports::is_service(object).then(stored).flatten().inspect(|service| self.ports.remove(service));
                let clears_volume = self.is_review && new.at(&["spec", "volumeName"]).is_some();
                upgrade::bind_claim(sandbox, object, new, clears_volume || request.method == Method::Replace);
                let is_stored = || sandbox.resource(object).is_none_or(|it| sandbox.get(&it, object).is_some());
                let previous = match verdict.error() {
                    Some(error) => Err(error.message.clone()),
                    None if self.is_review && unknown::contains_placeholder(object) && !is_stored() => {
                        Err("no valid stand-in was found for one of its unknown values".to_owned())
                    }
                    None => Ok(object),
                };
                self.previous.insert(identity, previous);
            }
            // Previous objects can depend on a CRD or a class that only the current files contain.
            if matches!(stage, Stage::Crd | Stage::Cluster) {
                current
                    .iter()
                    .filter(|(new, _)| self.previous_of(new).is_none())
                    .for_each(|(new, _)| sandbox.assume(new));
            }
            if stage == Stage::Cluster {
                assumptions::provide(sandbox, old.iter().copied());
            }
        }
    }

    /// Records the previous versions that only a JSON schema can compare with their updates. Only a review does that.
    fn note_unserved(&mut self, old: &[&'a Value]) {
        for &object in
            old.iter().filter(|object| self.is_review && !self.schemas.is_empty() && !object.name().is_empty())
        {
            if upgrade::identity(self.sandbox, object).is_none() {
                self.previous.insert(identity(object, &self.options.namespace), Ok(object));
            }
        }
    }

    /// Stores the objects that affect others, and returns their verdicts by index.
    fn install(&self, objects: &[(&'a Value, Request)], renderings: &'a [Rendering]) -> HashMap<usize, Verdict> {
        let mut verdicts = HashMap::new();
        let stages: Vec<Stage> = objects.iter().map(|(object, _)| self.stage(object)).collect();
        for stage in [Stage::Crd, Stage::Cluster, Stage::Configuration, Stage::Policy] {
            for (index, (&(object, request), _)) in
                objects.iter().zip(&stages).enumerate().filter(|(_, (_, own))| **own == stage)
            {
                verdicts.insert(index, self.store(object, self.previous_of(object), request));
            }
            if stage == Stage::Cluster {
                let rendered = renderings.iter().flat_map(|rendering| &rendering.objects);
                assumptions::provide(self.sandbox, objects.iter().map(|(object, _)| *object).chain(rendered));
            }
        }
        verdicts
    }

    /// Creates an object, or updates it if it is built in or appears twice.
    fn store(&self, object: &Value, previous: Option<&Previous>, request: Request) -> Verdict {
        let verdict = stand_in::validate(object, stored_version(previous), Mode::Store, |object, mode| {
            // The stand-ins decide which node ports a Service needs.
            self.validate(self.ports.assign(object).as_ref().unwrap_or(object), previous, request, mode)
        });
        let is_taken = verdict.already_exists && request.update != Update::Skip;
        let Some(resource) = self.sandbox.resource(object).filter(|_| is_taken) else { return verdict };
        let update = self.sandbox.patch(&resource, object, Mode::Store);
        // Two classes of one name are usually meant for different clusters. Two CRDs must agree on their objects.
        if is_crd(object) && previous.is_none() { update } else { verdict }
    }

    fn submit(&self, object: &'a Value, request: Request, mode: Mode) -> Verdict {
        self.validate_unknown(object, self.previous_of(object), request, mode)
    }

    /// Like [`Run::validate`], for an object that may have unknown values.
    fn validate_unknown(&self, object: &Value, previous: Option<&Previous>, request: Request, mode: Mode) -> Verdict {
        stand_in::validate(object, stored_version(previous), mode, |object, mode| {
            self.validate(object, previous, request, mode)
        })
    }

    /// Validates an object on the server, or else against a JSON schema.
    fn validate(&self, object: &Value, previous: Option<&Previous>, request: Request, mode: Mode) -> Verdict {
        let Some(resource) = self.sandbox.resource(object) else {
            return self.validate_unserved(object, stored_version(previous), request);
        };
        let mut verdict = self.write(&resource, object, previous, request, mode);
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

    fn validate_unserved(&self, object: &Value, old: Option<&Value>, request: Request) -> Verdict {
        let catalogue = self.sandbox.catalogue();
        if !self.schemas.is_empty()
            && unserved::lacks_crd(&catalogue, object)
            && let Some(diagnostics) = self.schemas.validate(object)
        {
            let mut verdict = Verdict { diagnostics, ..Verdict::default() };
            if verdict.error().is_none() && self.is_thorough {
                verdict.diagnostics.extend(self.faults_of_request(object, old, request));
            }
            return verdict;
        }
        let explanation = unserved::explain(&catalogue, object, self.options.ignore_missing_schemas, self.target);
        let hint = (explanation.severity == Severity::Unchecked).then(|| self.schemas.misspelt_kind(object)).flatten();
        let lacks_crd = explanation.severity == Severity::Unchecked || explanation.cause == Cause::MissingKind;
        let faults =
            (lacks_crd && self.is_thorough).then(|| unserved::faults(object, request.method)).into_iter().flatten();
        Verdict { diagnostics: [explanation].into_iter().chain(hint).chain(faults).collect(), ..Verdict::default() }
    }

    /// Returns what the deployer's request adds to the diagnostics of an object that fits its JSON schema.
    fn faults_of_request(&self, object: &Value, old: Option<&Value>, request: Request) -> Vec<Diagnostic> {
        let mut found = old.map(|old| self.schemas.validate_update(object, old)).unwrap_or_default();
        if let Some(rejection) = found.first().filter(|_| matches!(request.update, Update::Force | Update::Accepted)) {
            found = vec![recreation(recreation_by(request), rejection)];
        }
        if request.method == Method::ServerSide {
            found.extend(self.schemas.validate_nulls(object));
        }
        if request.method == Method::ClientSide {
            let validate = |sent: &Value| Verdict {
                diagnostics: self.schemas.validate(sent).unwrap_or_default(),
                ..Verdict::default()
            };
            let annotated = apply::client_side(object, validate).diagnostics.into_iter();
            found.extend(annotated.filter(|it| it.severity == Severity::Error && it.field == "metadata.annotations"));
        }
        let policy = self.policies.iter().find(|policy| self.is_review && may_match(policy, object));
        found.extend(policy.map(|policy| {
            let message = format!("not checked against {} {}, which needs the CRD", type_of(policy).2, policy.name());
            Diagnostic::new(Severity::Warning, "", message).caused_by(Cause::UncheckedUpdate)
        }));
        found
    }

    /// Sends an update if there is a usable previous version, and otherwise a create.
    fn write(
        &self,
        resource: &Resource,
        object: &Value,
        previous: Option<&Previous>,
        request: Request,
        mode: Mode,
    ) -> Verdict {
        let needs_webhook = resource.definition.as_ref().is_some_and(|crd| crd.converts);
        let obstacle = match previous {
            None => return self.send(resource, object, None, request.method, mode),
            Some(Err(cause)) => format!("the previous version is invalid: {cause}"),
            Some(Ok(old))
                if needs_webhook && [old, object].iter().any(|o| type_of(o).1 != resource.storage.version) =>
            {
                "the conversion webhook is required".to_owned()
            }
            Some(Ok(old)) => return self.update(resource, object, old, request, mode),
        };
        // An apply would be an update if the previous version is stored.
        let method = if matches!(previous, Some(Ok(_))) { Method::Create } else { request.method };
        let mut verdict = self.send(resource, object, None, method, mode);
        let message = format!("not checked as an update: {obstacle}");
        let severity = if request.update == Update::Accepted { Severity::Note } else { Severity::Warning };
        verdict.diagnostics.push(Diagnostic::new(severity, "", message).caused_by(Cause::UncheckedUpdate));
        verdict
    }

    /// Sends an update. If that is rejected, a deployer with `force` deletes the object and creates it again.
    fn update(&self, resource: &Resource, object: &Value, old: &Value, request: Request, mode: Mode) -> Verdict {
        let method = match request {
            // A forced replacement deletes the object first, so it cannot conflict with the cluster's fields.
            Request { method: Method::Replace, update: Update::Force } => Method::Create,
            _ => request.method,
        };
        let mut verdict = self.send(resource, object, Some(old), method, mode);
        verdict.diagnostics.iter_mut().for_each(|diagnostic| upgrade::name_changes(diagnostic, old, object));
        let recreates = request.update == Update::Accepted || request.update == Update::Force && verdict.is_invalid;
        let Some(rejection) = verdict.error().cloned() else {
            if let Some(field) = upgrade::unproven_binding(old, object, self.has_default_class) {
                let message = format!("{field}: the update is rejected unless the bound claim already has this value");
                verdict.diagnostics.push(match request.update {
                    Update::Force | Update::Accepted => {
                        Diagnostic::new(Severity::Note, "", message).caused_by(Cause::Recreated)
                    }
                    Update::Patch | Update::Skip => {
                        Diagnostic::new(Severity::Warning, "", message).caused_by(Cause::Update)
                    }
                });
            }
            return verdict;
        };
        let created = self.sandbox.create(resource, object, Mode::DryRun).diagnostics;
        if !recreates {
            let is_of_update = |it: &&mut Diagnostic| {
                let is_own_fault = created.iter().any(|own| own.severity == Severity::Error && own.field == it.field);
                verdict.is_invalid && it.severity == Severity::Error && it.cause == Cause::Other && !is_own_fault
            };
            for error in verdict.diagnostics.iter_mut().filter(is_of_update) {
                error.cause = Cause::RejectedUpdate;
                if request.method == Method::Replace {
                    error.message +=
                        "; a replacement, as with Replace=true, also removes the fields that the cluster has set";
                }
            }
            return verdict;
        }
        verdict.diagnostics.retain(|it| it.severity != Severity::Error || it.message.starts_with(apply::TYPE_FAULT));
        verdict.diagnostics.extend(created.into_iter().filter(|it| it.severity == Severity::Error));
        // Flux deletes an object after any invalid update.
        let is_forced_apply = request == Request { method: Method::ServerSide, update: Update::Force };
        let outcome = match verdict.error() {
            None => recreation_by(request),
            Some(_) if is_forced_apply => "is deleted",
            Some(_) => return verdict,
        };
        verdict.diagnostics.push(recreation(outcome, &rejection));
        verdict
    }

    /// Stores an accepted update, and returns the faults of sending the object again. The server can drop a field in the
    /// first update only, as it does with those of a Service's previous type.
    fn repeat_update(&self, object: &'a Value, request: Request) -> Vec<Diagnostic> {
        let is_edited = matches!(self.previous_of(object), Some(Ok(old)) if *old != object);
        if !is_edited || self.stage(object) != Stage::Independent {
            return Vec::new();
        }
        let stored = || self.sandbox.get(&*self.sandbox.resource(object)?, object);
        let before = stored();
        self.submit(object, request, Mode::Store);
        // An update with unknown values, or one that recreates the object, is not stored.
        if stored() == before {
            return Vec::new();
        }
        let mut faults = self.validate_unknown(object, Some(&Ok(object)), request, Mode::DryRun).diagnostics;
        faults.retain(|it| it.severity == Severity::Error || it.cause == Cause::Recreated);
        faults.iter_mut().for_each(|it| it.message += "; the first update succeeds, but the next one fails");
        faults
    }

    fn send(&self, resource: &Resource, object: &Value, old: Option<&Value>, method: Method, mode: Mode) -> Verdict {
        let create_or_patch = |object: &Value| match old {
            Some(old) => {
                let merges = self.is_review && method != Method::Replace;
                let merged = merges.then(|| three_way::update(self.sandbox, resource, old, object, mode)).flatten();
                merged.unwrap_or_else(|| self.sandbox.patch(resource, &upgrade::patch(old, object), mode))
            }
            None => self.sandbox.create(resource, object, mode),
        };
        match method {
            Method::ClientSide if !object.name().is_empty() => apply::client_side(object, create_or_patch),
            Method::ServerSide if !object.name().is_empty() => {
                apply::server_side(self.sandbox, resource, object, old.is_some(), mode)
            }
            Method::Replace if old.is_some() => {
                let patched = create_or_patch(object);
                if patched.error().is_some() {
                    return patched;
                }
                Some(self.sandbox.replace_spec(resource, object)).filter(|it| it.is_invalid).unwrap_or(patched)
            }
            _ => create_or_patch(object),
        }
    }

    /// Adds the diagnostics that do not come from the server to a verdict.
    fn complete(
        &self,
        object: &'a Value,
        request: Request,
        mut verdict: Verdict,
        rendering: &'a Rendering,
    ) -> Vec<Diagnostic> {
        // A dry run does not reach the storage.
        if self.is_review && verdict.error().is_none() && !fits_in_storage(object) {
            verdict.diagnostics.push(Diagnostic::new(Severity::Error, "", TOO_LARGE));
        }
        if verdict.error().is_none() {
            verdict.diagnostics.extend_from_slice(&rendering.diagnostics);
            verdict.diagnostics.extend(rendering.objects.iter().flat_map(|it| self.validate_rendered(object, it)));
            verdict.diagnostics.extend(unsatisfiable_bounds(object));
        }
        if let Some(Ok(old)) = self.previous_of(object).filter(|_| is_crd(object)) {
            let limit = if request.update == Update::Accepted { Severity::Note } else { Severity::Error };
            let changes = breaking::changes(old, object).into_iter();
            verdict.diagnostics.extend(changes.map(|it| Diagnostic { severity: it.severity.at_most(limit), ..it }));
        }
        let is_explained =
            verdict.diagnostics.iter().any(|it| it.severity == Severity::Error && !stand_in::is_follow_up(it));
        for follow_up in verdict.diagnostics.iter_mut().filter(|it| is_explained && stand_in::is_follow_up(it)) {
            *follow_up = Diagnostic::new(
                Severity::Note,
                "",
                "the CEL rules were not checked, because the object has other errors",
            );
        }
        verdict.diagnostics
    }

    /// Validates an object that an Application would apply.
    fn validate_rendered(&self, application: &Value, object: &'a Value) -> Vec<Diagnostic> {
        let attribute = |Diagnostic { severity, field, message, cause }| {
            let mut message = decoding::with_field(&field, &message);
            let severity = match cause {
                Cause::RejectedUpdate => {
                    message += "; the rollout fails unless a resource-update policy recreates the object";
                    Severity::Warning
                }
                _ => severity,
            };
            let message = format!("rendered {} {}: {message}", type_of(object).2, object.name());
            Diagnostic::new(severity, &applications::origin(application, object, &field), message).caused_by(cause)
        };
        self.submit(object, Request::default(), Mode::DryRun).diagnostics.into_iter().map(attribute).collect()
    }

    fn previous_of(&self, object: &'a Value) -> Option<&Previous<'a>> {
        if self.previous.is_empty() {
            return None;
        }
        let served = upgrade::identity(self.sandbox, object);
        self.previous.get(&served.unwrap_or_else(|| identity(object, &self.options.namespace)))
    }
}

/// Returns what a request does to an object whose update is rejected. The deployer of an accepted one may lack `force`.
fn recreation_by(request: Request) -> &'static str {
    if request.update == Update::Accepted {
        "has to be deleted and created again"
    } else {
        "is deleted and created again"
    }
}

fn recreation(outcome: &str, rejection: &Diagnostic) -> Diagnostic {
    let message = format!("the object {outcome}, because its update is rejected: {}", rejection.message);
    Diagnostic::new(Severity::Note, &rejection.field, message).caused_by(Cause::Recreated)
}

/// Returns whether an admission policy may select an object, whose plural is unknown.
fn may_match(policy: &Value, object: &Value) -> bool {
    let (group, _, kind) = type_of(object);
    let stem = kind.trim_end_matches('y').to_lowercase();
    list(policy, &["spec", "matchConstraints", "resourceRules"]).iter().any(|rule| {
        let [mut groups, mut resources] =
            ["apiGroups", "resources"].map(|key| list(rule, &[key]).iter().filter_map(Value::as_str));
        groups.any(|it| it == "*" || it == group) && resources.any(|it| it.starts_with('*') || it.starts_with(&stem))
    })
}

fn parameter_kinds<'a>(objects: impl Iterator<Item = &'a Value>) -> HashSet<(&'a str, &'a str)> {
    let policies = objects.filter(|object| type_of(object).0 == "admissionregistration.k8s.io");
    policies.filter_map(|policy| policy.at(&["spec", "paramKind"])).map(type_of).map(|(g, _, kind)| (g, kind)).collect()
}
