//! Finds the `dependsOn` entries and the source references that name nothing.

use super::{Installation, OWN_SOURCE, SOURCES, is_flux};
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::Manifest;
use crate::inventory::{Deployer, Tool};
use crate::proof::Judgement;
use crate::repository::fields::{is_true, list};
use crate::repository::references::{Reference, reference};
use crate::unknown;
use object::internal::spelling::distance;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// Flux objects by kind and name.
type Index<'a> = HashMap<[&'a str; 2], Vec<&'a Manifest>>;

/// The objects that a reference can name.
struct Targets<'a> {
    known: &'a Index<'a>,
    installation: &'a Installation,
    /// Whether the files use the namespace in which Flux's bootstrap creates its objects by default.
    has_default_bootstrap: bool,
}

/// Checks the references of the Flux objects in their final form. A file that no build has yielded may define a target.
pub(in crate::repository) fn check_references(
    applied: &[Manifest],
    written: &[&Manifest],
    deployers: &[Arc<Deployer>],
    installation: &Installation,
    reviews: bool,
) -> Vec<Finding> {
    let users: Vec<&Manifest> = applied.iter().filter(|manifest| is_flux(manifest)).collect();
    let built: HashSet<&str> = users.iter().map(|manifest| manifest.file()).collect();
    let unbuilt = written.iter().copied().filter(|manifest| is_flux(manifest) && !built.contains(manifest.file()));
    let mut known = Index::new();
    for manifest in users.iter().copied().chain(unbuilt).chain(&installation.outside) {
        known.entry([manifest.kind(), manifest.name()]).or_default().push(manifest);
    }
    // Another repository or a generator can define further objects.
    let is_open = |deployer: &&Arc<Deployer>| deployer.tool != Tool::Helm && deployer.is_incomplete();
    let open: HashSet<_> = deployers.iter().filter(is_open).map(|deployer| &deployer.site).collect();
    let is_whole = installation.is_whole() && !written.iter().any(|manifest| manifest.kind() == "ResourceSet");

    let has_default_bootstrap = known.values().flatten().any(|manifest| manifest.value.namespace() == OWN_SOURCE);
    let targets = Targets { known: &known, installation, has_default_bootstrap };

    let mut findings = Vec::new();
    for user in users.iter().filter(|user| !is_true(&user.value, &["spec", "suspend"])) {
        let Some(deployer) = user.deployers.iter().min_by_key(|deployer| deployer.doubt) else { continue };
        let is_described = deployer.tool == Tool::Flux || super::uses_own_source(user);
        let is_complete = is_whole && is_described && !open.contains(&deployer.site);
        let absent =
            references(user).into_iter().filter_map(|(field, it)| absence(user, &field, it, &targets, is_complete));
        for diagnostic in cycle(user, &known).into_iter().chain(absent) {
            // A review excuses the ones that the previous revision has too.
            let is_raised = reviews && diagnostic.severity == Severity::Note && !deployer.is_unreached();
            let judgement =
                Judgement::of(if is_raised { Severity::Warning } else { diagnostic.severity }, deployer.doubt);
            let message = judgement.explain(&diagnostic.message);
            findings.push(user.finding(Diagnostic::new(judgement.severity, &diagnostic.field, message)));
        }
    }
    findings
}

/// Reports a reference to an object that is not defined, or that nothing deploys. `is_complete` is whether the
/// repository describes the whole cluster.
fn absence(
    user: &Manifest,
    field: &str,
    [kind, namespace, name]: Reference,
    &Targets { known, installation, has_default_bootstrap }: &Targets,
    is_complete: bool,
) -> Option<Diagnostic> {
    let is_variable = |text: &str| unknown::has_placeholder(text) || text.contains("${");
    // A bootstrap's objects may be in any namespace, unless the files define them or use the default one.
    let is_located = has_default_bootstrap || known.contains_key(&[kind, name]);
    let may_be_default = namespace == OWN_SOURCE || namespace.is_empty() || is_variable(namespace);
    let is_bootstrapped = name == OWN_SOURCE && (may_be_default || !is_located);
    if name.is_empty() || is_bootstrapped || kind == "ExternalArtifact" || is_variable(name) {
        return None;
    }
    let is_in_namespace = |it: &Manifest| {
        let own = it.value.namespace();
        own == namespace || [own, namespace].iter().any(|text| text.is_empty() || is_variable(text))
    };
    let target = qualified(namespace, name);
    let is_unreached = |it: &Manifest| it.deployers.iter().all(|deployer| deployer.is_unreached());
    let definitions: Vec<_> = known.get(&[kind, name]).into_iter().flatten().filter(|it| is_in_namespace(it)).collect();
    if !definitions.is_empty() {
        let message = format!("{field}: no root is known to deploy {kind} {target}; Flux waits until it exists");
        let is_idle = is_complete && !is_unreached(user) && definitions.iter().all(|it| is_unreached(it));
        return is_idle.then(|| Diagnostic::new(Severity::Warning, field, message));
    }
    let of_kind = || known.iter().filter(|([other, _], _)| *other == kind).filter_map(|(_, copies)| copies.first());
    let others = of_kind().filter(|it| it.value != user.value).map(|it| (distance(it.name(), name), it));
    let similar = others
        .filter(|(edits, _)| *edits <= (name.len() / 4).clamp(1, 2))
        .min_by_key(|(edits, it)| (*edits, !is_in_namespace(it), it.name()));
    // The source of a cluster's first Kustomization is often created by hand.
    let may_be_manual = field == "spec.sourceRef" || kind == "GitRepository";
    let may_be_generated =
        of_kind().any(|it| unknown::has_placeholder(it.name()) && is_in_namespace(it) && !is_unreached(it));
    let severity = match similar {
        _ if is_complete && !may_be_manual && !may_be_generated => {
            if installation.may_be_scripted(kind, name) {
                Severity::Warning
            } else {
                Severity::Error
            }
        }
        Some(_) => Severity::Warning,
        None => Severity::Note,
    };
    let advice = match similar {
        Some((_, it)) => format!("did you mean {}?", qualified(it.value.namespace(), it.name())),
        None if name == OWN_SOURCE => format!("did you mean {}?", qualified(OWN_SOURCE, name)),
        None => "Flux waits until it exists".to_owned(),
    };
    Some(Diagnostic::new(severity, field, format!("{field}: {kind} {target} is not in this repository; {advice}")))
}

/// Reports an object that depends on itself within one of its sites.
fn cycle(start: &Manifest, known: &Index) -> Option<Diagnostic> {
    let depends_on_itself = |deployer: &Arc<Deployer>| {
        let is_in_site = |it: &Manifest| it.deployers.iter().any(|other| other.site == deployer.site);
        let mut pending = vec![start];
        let mut reached = HashSet::new();
        while let Some(user) = pending.pop() {
            for (_, wanted @ [kind, namespace, name]) in references(user) {
                if kind == start.kind() && reached.insert(wanted) {
                    let mut copies = known.get(&[kind, name]).into_iter().flatten().copied();
                    pending.extend(copies.find(|it| it.value.namespace() == namespace && is_in_site(it)));
                }
            }
        }
        reached.contains(&[start.kind(), start.value.namespace(), start.name()])
    };
    let message = "spec.dependsOn: the dependencies form a cycle, so Flux waits forever";
    start.deployers.iter().any(depends_on_itself).then(|| Diagnostic::new(Severity::Error, "spec.dependsOn", message))
}

fn qualified(namespace: &str, name: &str) -> String {
    format!("{namespace}/{name}").trim_start_matches('/').to_owned()
}

/// Returns the references of an object, with their fields.
fn references(user: &Manifest) -> Vec<(String, Reference<'_>)> {
    let namespace = user.value.namespace();
    let dependencies = list(&user.value, &["spec", "dependsOn"]).iter().enumerate().map(|(index, entry)| {
        let [_, namespace, name] = reference(entry, namespace);
        (format!("spec.dependsOn[{index}]"), [user.kind(), namespace, name])
    });
    let sources = SOURCES.iter().filter_map(|path| Some((path.join("."), reference(user.value.at(path)?, namespace))));
    dependencies.chain(sources).collect()
}
