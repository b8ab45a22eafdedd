//! Decides which parts of a change were not compared.
//!
//! A change counts as compared only with a proof. No build lists the inputs that matter to its unknown objects. Instead,
//! every edit of a deployer with unknown objects counts, and so does every changed file that it may read.

use super::edits::{Edit, EditKind, Edits, changed_fields, shares_objects};
use super::fate::{Fate, Successors};
use super::{Review, harmless, key, loss, readers, volumes};
use crate::finding::{Finding, Severity};
use crate::input::{Manifest, files, type_of};
use crate::inventory::pairing::Revision;
use crate::inventory::{Deployer, Entry, Extent, Interim, Opaque, Operation, Removal, Site, Tool, Update, identity};
use crate::proof::Doubt;
use crate::references;
use crate::repository::fields::{is_true, list, spec_of, text};
use crate::repository::understood;
use crate::unknown::has_placeholder;
use object::Value;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const DOCUMENTS: [&str; 10] = ["adoc", "drawio", "gif", "jpeg", "jpg", "md", "pdf", "png", "rst", "svg"];
/// The starts of the names of the files and directories that describe the repository itself.
const METADATA: [&str; 14] = [
    ".editorconfig",
    ".gitattributes",
    ".github",
    ".gitignore",
    ".gitkeep",
    ".gitlab",
    ".pre-commit",
    ".renovate",
    ".stanchion-check",
    "CODEOWNERS",
    "LICENSE",
    "OWNERS",
    "README",
    "renovate.json",
];

/// A deployer, an object or a file whose effects are unknown.
pub(super) struct Uncompared<'a> {
    pub name: String,
    pub site: &'a Site,
    /// Its message is the reason.
    pub finding: Finding,
}

/// The severity and the message of a finding.
pub(super) type Reason = (Severity, String);

/// Returns everything that was not compared. A name can occur twice, and then its first and most severe reason counts.
pub(super) fn find<'a>(review: &Review<'a>, successors: &Successors<'a>, edits: &Edits<'a>) -> Vec<Uncompared<'a>> {
    let mut found = of_namesakes(review);
    // Something outside the repository may apply a leftover, so the edits of its files count.
    let is_edited = |old: &&Arc<Deployer>| old.is_unused() && edits.files.iter().any(|(file, _)| old.has_read(file));
    let edited = review.old.deployers.iter().filter(is_edited).filter_map(|old| successors.of(old));
    // A build that fails for a deleted file no longer names it.
    let broken = HashSet::<_>::from_iter(edited.filter(|new| new.extent == Extent::Failed).map(key));
    let is_relevant = |it: &&Arc<Deployer>| {
        !it.is_unused() || broken.contains(&key(it)) || edits.files.iter().any(|(file, _)| reads(it, file))
    };
    for old in review.old.deployers.iter().filter(is_relevant) {
        let current = successors.of(old).filter(|new| new.name == old.name).unwrap_or(old);
        found.extend(
            of_previous(review, successors, edits, old).map(|reason| about(current, review.pairing.site(old), reason)),
        );
    }
    for new in review.new.deployers.iter().filter(is_relevant) {
        let reason = of_current(successors, edits, new).or_else(|| of_approximation(review, new));
        found.extend(reason.map(|reason| about(new, &new.site, reason)));
    }
    found.extend(of_values(successors, edits));
    found.extend(of_settings(review, successors, edits));
    let controllers = review.new.entries.iter();
    let controllers =
        controllers.filter(|it| it.manifest.scope.is_some() || loss::has_unknown_controller(&it.manifest.value));
    let pairs = review.new.entries.iter().enumerate().filter_map(|(at, new)| Some((review.previous(at)?, new)));
    let labels = |entry: &Entry<'a>| entry.manifest.value.at(&["metadata", "labels"]);
    let relabelled = Vec::from_iter(pairs.filter(|(old, new)| labels(old) != labels(new)));
    for entry in controllers {
        let (object, site) = (&entry.manifest.value, &entry.deployer.site);
        let deploys = entry.manifest.scope.is_some();
        let is_deselected = |(old, new): &(&Entry, &Entry)| {
            shares_objects(site, &new.deployer.site)
                && loss::is_deselected(object, deploys, &old.manifest.value, &new.manifest.value)
        };
        let is_input = |file: &Path| is_among(&entry.manifest.inputs, file);
        let has_edited_input =
            || edits.has_input_of_controller(object, site) || edits.files.iter().any(|(file, _)| is_input(file));
        if deploys && has_edited_input() || relabelled.iter().any(is_deselected) {
            found.push(of_controller(entry, site));
        }
    }
    found.extend(readers::find(review, successors, edits));
    found.sort_by_key(|uncompared| uncompared.finding.severity == Severity::Note);
    found
}

/// Returns whether a change can affect the unknown objects of a deployer. `others` are its versions in the other revision.
pub(super) fn is_affected(deployer: &Deployer, is_previous: bool, others: &[&Deployer], edits: &Edits) -> bool {
    let kinds = &deployer.opaque;
    if kinds.contains(&Opaque::Clusters) && edits.has_cluster() {
        return true;
    }
    if kinds.iter().all(|kind| *kind == Opaque::Clusters) {
        return false;
    }
    // The rendering shows the effect of a value, except on the objects that a placeholder or a lookup hides.
    let is_rendered = matches!(kinds.first(), Some(Opaque::Variables | Opaque::Lookup));
    let has_same_essence = |other: &Deployer| {
        let [old, new] = if is_previous { [deployer, other] } else { [other, deployer] };
        harmless::keeps_essence(spec_of(&old.object), spec_of(&new.object))
    };
    let is_input = |field: &str, other: &Deployer| match field.split(['.', '[']).collect::<Vec<_>>()[..] {
        // The Applications of an ApplicationSet are deployers of their own.
        ["spec", "template", "spec", "source" | "sources", ..] => false,
        ["spec", "values", ..] | ["spec", "source", "helm", ..] => !is_rendered || !has_same_essence(other),
        ["spec", ..] => true,
        _ => false,
    };
    let is_same = |other: &&Deployer| {
        (&other.opaque, other.extent, &other.inputs) == (kinds, deployer.extent, &deployer.inputs)
            && !changed_fields(&other.object, &deployer.object).iter().any(|field| is_input(field, other))
    };
    !others.iter().any(is_same)
        || edits.files.iter().any(|(path, _)| reads(deployer, path))
        || !edits.used_by(&deployer.object, deployer.home()).is_empty()
}

/// Returns the result for an edited object from which a controller creates unknown ones.
pub(super) fn of_controller<'a>(entry: &Entry, site: &'a Site) -> Uncompared<'a> {
    about_object(entry, site, affecting("the objects that a controller creates from it", true))
}

/// Returns the result for data that is no longer among the known objects of its deployer.
pub(super) fn of_lost_data<'a>(entry: &Entry, site: &'a Site) -> Uncompared<'a> {
    let reason = "it may hold data, and is no longer deployed unless a source that could not be built now has it";
    about_object(entry, site, (Severity::Warning, reason.to_owned()))
}

/// Returns the result for a custom resource with an edit that is not known to be harmless.
pub(super) fn of_field<'a>(entry: &Entry, site: &'a Site, field: &str) -> Uncompared<'a> {
    let field = entry.manifest.unknowns.restore(field);
    let reason =
        format!("the change to {field} may affect the objects that a controller creates from it, which may hold data");
    about_object(entry, site, (Severity::Warning, reason))
}

/// Returns why a previous deployer may delete objects that are not listed. The first rule that applies decides.
fn of_previous<'a>(
    review: &Review<'a>,
    successors: &Successors<'a>,
    edits: &Edits<'a>,
    old: &'a Deployer,
) -> Option<Reason> {
    let new = successors.of(old);
    if old.tool != Tool::User && matches!(successors.fate(old, &Value::Null, new.is_some()), Fate::Deleted(_)) {
        let cause = old.opaque.first().filter(|kind| **kind != Opaque::Clusters)?.description();
        let reason = format!("the change deletes its objects, which may hold data; some depend on {cause}");
        return Some((Severity::Warning, reason));
    }
    let may_delete = successors.may_delete(&old.name);
    if new.is_none() && may_delete && has_unknown_effect(review, successors, edits, old) {
        return Some(affecting("the inputs of a deployer that is no longer applied but keeps running", true));
    }
    let new = new.or((old.tool == Tool::User).then_some(old))?;
    // A leftover has no cluster, so no site shows that it moves.
    if old.is_unreached() && old.destination != new.destination {
        return Some(affecting("the cluster of its objects", true));
    }
    let may_be_enabled = !old.prunes() || old.is_assumed_to_prune() && !new.is_assumed_to_prune();
    if new.tool.of_cluster() == Some(Tool::Argo) && new.prunes() && may_be_enabled {
        let reason = "the change enables pruning, and the objects that earlier revisions have left may hold data";
        return Some((Severity::Warning, reason.to_owned()));
    }
    let forces = |deployer: &Deployer| deployer.tool == Tool::Flux && is_true(&deployer.object, &["spec", "force"]);
    let is_at_stake = |it: &Entry| key(it.deployer) == key(old) && loss::is_at_stake(&it.manifest.value);
    if !forces(old) && forces(new) && review.old.entries.iter().any(is_at_stake) {
        let reason = "the change enables force, which recreates any data whose earlier update the cluster has rejected";
        return Some((Severity::Warning, reason.to_owned()));
    }
    let stops = |removal| old.deletes(&Value::Null, removal) && !new.deletes(&Value::Null, removal);
    if new.parent.as_deref().is_some_and(Deployer::syncs_by_hand)
        && [Removal::Prune, Removal::Cascade].into_iter().any(stops)
    {
        let reason = "it keeps deleting objects until someone syncs its parent; do that before the next change";
        return Some((Severity::Warning, reason.to_owned()));
    }
    // The first release of a chart may upgrade one that a script has installed with other values.
    let takes_over = |it: &'a Arc<Deployer>| {
        it.tool != Tool::User
            && !it.is_unreached()
            && !successors.has_predecessor(it)
            && !it.files.is_disjoint(&old.inputs)
    };
    if successors.is_affected(old)
        || old.opaque.contains(&Opaque::Defaults) && review.new.deployers.iter().any(takes_over)
    {
        // Even without pruning, the update of an unknown object can delete data, as that of an ApplicationSet does.
        return Some(affecting(old.opaque.first()?.description(), may_delete || old.is_incomplete()));
    }
    let [before, after] = [old, new].map(|set| list(&set.object, &["spec", "generators"]));
    if old.opaque.contains(&Opaque::Clusters) && !before.iter().all(|generator| after.contains(generator)) {
        return Some(affecting(Opaque::Clusters.description(), may_delete));
    }
    let destination = |key| [old, new].map(|application| text(&application.object, &["spec", "destination", key]));
    let is_redirected = |[before, after]: [&str; 2]| {
        before != after
            && (before.contains("{{") || after.contains("{{") || has_placeholder(before) != has_placeholder(after))
    };
    let [names, servers, namespaces] = ["name", "server", "namespace"].map(destination);
    let clusters = [0, 1].map(|index| if names[index].is_empty() { servers[index] } else { names[index] });
    if is_redirected(clusters) || is_redirected(namespaces) && namespaces.iter().all(|it| it.contains("{{")) {
        return Some(affecting("a destination that depends on the cluster", may_delete));
    }
    let is_in_chart = |file: &Path| new.has_read(file) && !is_documentation(file);
    if old.keeps_chart_for(new) && edits.files.iter().any(|(file, _)| is_in_chart(file)) {
        let reason = "Flux ignores the edit of its chart until the version changes; raise it, or set reconcileStrategy: Revision";
        return Some((Severity::Warning, reason.to_owned()));
    }
    if old.is_repointed_by(new) {
        return Some(affecting("the URL, the revision or the files of its source", may_delete));
    }
    let is_input = |file: &Path| (old.has_read(file) || new.has_read(file)) && !is_documentation(file);
    if new.lags_behind_settings() && !old.has_settings_of(new) && edits.files.iter().any(|(file, _)| is_input(file)) {
        let subject =
            "both its settings and its files, but its source follows another revision, which may lack the new files";
        return Some(affecting(subject, may_delete));
    }
    // The pairing takes both for one cluster, so that it hides no deletion.
    let is_respelled = names[0].is_empty() != names[1].is_empty() && old.site != new.site;
    is_respelled
        .then(|| affecting("its destination, whose name and server are assumed to denote one cluster", may_delete))
}

/// Returns whether a removed deployer may do more with the new files than prune the objects that its build lacks.
fn has_unknown_effect<'a>(
    review: &Review<'a>,
    successors: &Successors<'a>,
    edits: &Edits<'a>,
    old: &'a Deployer,
) -> bool {
    let interim = successors.interim_of_removed(old);
    if old.tool == Tool::User || matches!(interim, Interim::Failed) {
        return false;
    }
    // That build has the previous versions of the objects that the deployer refers to.
    let inputs = references::inputs("", spec_of(&old.object), old.object.namespace());
    let changes_input = |edit: &&Edit<'a>| {
        let Entry { manifest, deployer, .. } = edit.entry;
        let is_optional = inputs.iter().any(|input| input.is_optional && input.target[2] == edit.name[2]);
        match edit.kind {
            EditKind::Update | EditKind::Hidden | EditKind::Derived => true,
            // Without a required input, the deployer applies nothing.
            EditKind::Addition => is_optional,
            EditKind::Removal => is_optional && successors.fate(deployer, &manifest.value, false) != Fate::Orphaned,
        }
    };
    matches!(interim, Interim::Unknown)
        || edits.files.iter().any(|(file, _)| reads(old, file))
        || edits.used_by(&old.object, old.home()).iter().any(changes_input)
        || old.opaque.contains(&Opaque::Clusters) && edits.has_cluster()
        || interim.manifests().iter().any(|built| is_risky_update(review, successors, old, built))
}

/// Returns whether only a removed deployer applies this version of one of its objects, and data depends on the difference.
fn is_risky_update(review: &Review, successors: &Successors, old: &Deployer, built: &Manifest) -> bool {
    let namespace = &review.settings.options.namespace;
    let is_copy =
        |other: &Value| other.name() == built.name() && identity(other, namespace) == identity(&built.value, namespace);
    let previous = Vec::from_iter(applied(review.old).filter(|(by, object)| key(by) == key(old) && is_copy(object)));
    let current = applied(review.new).filter(|(by, _)| !by.is_unreached() && !review.pairing.is_dropped(by));
    let Some((_, before)) = previous.first() else { return false };
    if previous.iter().copied().chain(current).any(|(_, object)| *object == built.value) {
        return false;
    }
    let deploys = successors.may_delete(&built.qualified_name());
    let is_forced = old.request(built).update == Update::Force;
    let is_risky = |field: &String| loss::may_depend_on(&built.value, field, deploys, is_forced);
    changed_fields(before, &built.value).iter().any(is_risky)
        || loss::of_spec(before, &built.value).is_some()
        || volumes::are_moved(before, &built.value)
        || loss::is_data(before) && old.recreation(before, &built.value, Operation::Upgrade).is_some()
}

/// Returns the objects of a revision with their deployers, including the generated Applications.
fn applied(revision: Revision<'_>) -> impl Iterator<Item = (&Deployer, &Value)> {
    let children = revision.deployers.iter().filter_map(|child| Some((child.parent.as_deref()?, &*child.object)));
    revision.entries.iter().map(|entry| (entry.deployer, &entry.manifest.value)).chain(children)
}

/// Returns why the objects of a current deployer are not all listed.
fn of_current<'a>(successors: &Successors<'a>, edits: &Edits, new: &'a Deployer) -> Option<Reason> {
    let has_predecessor = successors.has_predecessor(new);
    if has_predecessor && new.is_incomplete() && new.tool != Tool::Helm && edits.has_unused_values(&new.site) {
        return Some(affecting("values that no known release reads, but that one of its unknown objects may", true));
    }
    if !successors.is_affected(new) {
        // A release is rendered with placeholders for unknown values and for those of Secrets.
        let used = if new.tool == Tool::Helm { edits.used_by(&new.object, new.home()) } else { Vec::new() };
        let is_hidden =
            used.iter().any(|it| matches!(it.kind, EditKind::Hidden | EditKind::Derived) || it.name[0] == "Secret");
        return (is_hidden && has_predecessor).then(|| affecting(Opaque::Values.description(), true));
    }
    let kind = *new.opaque.first()?;
    // The failure is only a note if the previous revision has it too, but it hides every fault of the edit.
    if has_predecessor && kind == Opaque::Build && new.extent == Extent::Failed {
        return Some((Severity::Warning, affecting(kind.description(), successors.may_delete(&new.name)).1));
    }
    // Any other unknown part can only add objects.
    let is_altered = new.opaque.iter().any(|kind| kind.alters_known_objects() || *kind == Opaque::Ignored);
    let may_remove = has_predecessor && (new.extent == Extent::Failed || is_altered);
    let may_delete = may_remove && (successors.may_delete(&new.name) || new.is_incomplete());
    (may_remove || !kind.alters_known_objects()).then(|| affecting(kind.description(), may_delete))
}

/// Returns why a deployer may send other objects than the changed ones that were validated, if coverage is required.
fn of_approximation(review: &Review, new: &Deployer) -> Option<Reason> {
    if !review.settings.require_coverage || !review.pairing.is_synced(new) {
        return None;
    }
    let own = new
        .opaque
        .iter()
        .find(|kind| matches!(kind, Opaque::Transformer | Opaque::Field | Opaque::Values | Opaque::Template));
    let inherited = new.doubt.filter(|doubt| {
        matches!(
            doubt,
            Doubt::IncompleteBuild
                | Doubt::UnknownField
                | Doubt::Plugin
                | Doubt::GuessedValues
                | Doubt::UnknownParameters
        )
    });
    own.map(|kind| affecting(kind.description(), false))
        .or_else(|| Some((Severity::Note, inherited?.reason().to_owned())))
}

/// Returns the deployers that have several different declarations, if the change adds, edits or removes one. Any of them can
/// be the one in effect.
fn of_namesakes<'a>(review: &Review<'a>) -> Vec<Uncompared<'a>> {
    // Two roots with a deployer of one name are taken for two clusters. Only a deployed revision can confirm that.
    let [before, after] = [review.old, review.new].map(clusters_by_name);
    let is_split = |deployer: &Deployer| {
        let name = shared_name(deployer);
        before.get(&name).is_some_and(|sites| sites.len() == 1) && after.get(&name).is_some_and(|sites| sites.len() > 1)
    };
    // Something outside the repository may apply a leftover, which a first deployed declaration then overwrites.
    let is_first = |deployer: &Deployer| !before.contains_key(&shared_name(deployer));
    let leftovers =
        review.new.deployers.iter().map(Arc::as_ref).filter(|it| it.is_unreached() && it.tool.of_cluster().is_some());
    let leftovers = Vec::from_iter(leftovers.filter(|it| is_first(it) && after.contains_key(&shared_name(it))));
    let mut records = BTreeMap::<_, [Vec<&Deployer>; 2]>::new();
    for (index, revision) in [review.old, review.new].into_iter().enumerate() {
        for deployer in revision.deployers.iter().map(|deployer| &**deployer) {
            // Generated Applications can have the same name only because their cluster's name is unknown.
            let Some(parent) = deployer.parent.as_deref().filter(|_| {
                !deployer.is_unreached()
                    && !has_placeholder(deployer.object.name())
                    && deployer.doubt != Some(Doubt::UnknownParameters)
            }) else {
                continue;
            };
            // A release is stored in its destination, and any other record beside the deployer.
            let holder = if deployer.tool == Tool::Helm { deployer } else { parent };
            let site = if index == 0 { review.pairing.site(holder) } else { &holder.site };
            let site = (!is_split(deployer)).then_some(site);
            let rivals = leftovers.iter().copied().filter(|leftover| shared_name(leftover) == shared_name(deployer));
            let declarations = &mut records.entry((site, deployer.record_name())).or_default()[index];
            declarations.push(deployer);
            declarations.extend(rivals);
        }
    }
    let is_among = |one: &Deployer, all: &[&Deployer]| {
        all.iter().any(|it| it.name == one.name && it.object.get("spec") == one.object.get("spec"))
    };
    let found = records.iter().filter_map(|((site, name), [old, new])| {
        let changed = new.iter().find(|it| !is_among(it, old)).or(old.iter().find(|it| !is_among(it, new)))?;
        let is_contested = [old, new].iter().any(|all| all.iter().any(|it| !is_among(it, &all[..1])));
        let site = site.unwrap_or(changed.home());
        is_contested.then(|| about(changed, site, affecting(&format!("one of several declarations of {name}"), true)))
    });
    found.collect()
}

/// The name of a deployer, and the directory within which Flux's roots share a cluster. Those of Argo CD do so anywhere.
type SharedName<'a> = (&'a str, Option<&'a Path>);

fn shared_name(deployer: &Deployer) -> SharedName<'_> {
    let root = deployer.top().root_file.as_deref().filter(|_| deployer.tool == Tool::Flux);
    (&deployer.name, root.and_then(Path::parent))
}

/// Returns the clusters of the roots that lead to each Flux Kustomization, Application and ApplicationSet.
fn clusters_by_name(revision: Revision<'_>) -> HashMap<SharedName<'_>, HashSet<&Site>> {
    let mut clusters: HashMap<_, HashSet<_>> = HashMap::new();
    for deployer in revision.deployers.iter().filter(|it| it.tool.of_cluster().is_some() && !it.is_unreached()) {
        clusters.entry(shared_name(deployer)).or_default().insert(&deployer.top().site);
    }
    clusters
}

/// Returns the deployers, the sources and the objects with an edited setting whose effect only the cluster can show.
fn of_settings<'a>(review: &Review<'a>, successors: &Successors<'a>, edits: &Edits<'a>) -> Vec<Uncompared<'a>> {
    let of_edit = |old: &Value, new: &Value| {
        let field = understood::uncomparable_edit(type_of(new).2, old, new)?;
        Some(format!("the effect of the change to {field} depends on the state of the cluster"))
    };
    let mut found = Vec::new();
    for old in review.old.deployers {
        let Some(new) = successors.of(old) else { continue };
        found
            .extend(of_edit(&old.object, &new.object).map(|reason| about(new, &new.site, (Severity::Warning, reason))));
    }
    for new in review.new.deployers {
        found.extend(of_transition(review, successors, edits, new).map(|reason| about(new, &new.site, reason)));
    }
    for (position, entry) in review.new.entries.iter().enumerate() {
        let Some(before) = review.previous(position) else { continue };
        let is_skipped = |entry: &Entry| entry.deployer.request(entry.manifest).update == Update::Skip;
        let reason = if is_skipped(before) && !is_skipped(entry) && !before.manifest.is_chart_crd {
            Some("its deployer starts to update it, and the cluster may have any earlier version".to_owned())
        } else if type_of(&entry.manifest.value).0 == "source.toolkit.fluxcd.io" {
            of_edit(&before.manifest.value, &entry.manifest.value)
        } else {
            None
        };
        found.extend(reason.map(|reason| about_object(entry, &entry.deployer.site, (Severity::Warning, reason))));
    }
    found
}

/// Returns why a current deployer may apply the new files with its previous settings, to an unknown effect.
fn of_transition(review: &Review, successors: &Successors, edits: &Edits, new: &Deployer) -> Option<Reason> {
    if matches!(new.interim, Interim::Unknown) {
        let description = "a deployer that can see the new files before its new settings, which could not be built";
        return Some(affecting(description, successors.may_delete(&new.name)));
    }
    let is_skipped = |edit: &&Edit| {
        let Entry { manifest, deployer, .. } = edit.entry;
        let skips = |field: &String| deployer.may_skip(&manifest.value, &Vec::from_iter(field.splitn(2, '.')));
        edit.kind == EditKind::Update && edit.fields.iter().any(skips)
    };
    if edits.used_by(&new.object, new.home()).iter().any(is_skipped) {
        return Some(affecting("one of its inputs, which the deployer of that input may not update", true));
    }
    if !new.may_have_earlier(&["spec"]) {
        return None;
    }
    // An edit of its destination gives it another site, so only its name identifies it.
    let is_same = |old: &&Arc<Deployer>| {
        old.name == new.name && old.parent.as_deref().is_some_and(|it| review.pairing.site(it) == new.home())
    };
    let specs = Vec::from_iter(review.old.deployers.iter().filter(is_same).map(|old| old.object.get("spec")));
    (!specs.is_empty() && !specs.contains(&new.object.get("spec")))
        .then(|| affecting("a deployer that its parent may not update", true))
}

/// Returns the objects in which an unknown value changes, if data depends on that value.
fn of_values<'a>(successors: &Successors<'a>, edits: &Edits<'a>) -> Vec<Uncompared<'a>> {
    let mut found = Vec::new();
    for edit in edits.hidden() {
        let Entry { manifest, deployer, .. } = edit.entry;
        let deploys = successors.may_delete(&manifest.qualified_name());
        let is_forced = deployer.request(manifest).update == Update::Force;
        if edit.fields.iter().any(|field| loss::may_depend_on(&manifest.value, field, deploys, is_forced)) {
            found.push(about_object(&edit.entry, &deployer.site, affecting(Opaque::Values.description(), true)));
        }
    }
    found.sort_by(|a, b| (a.site, &a.name).cmp(&(b.site, &b.name)));
    found
}

/// Returns whether a file is among the inputs of a deployer with unknown objects, or in a directory among them.
pub(super) fn reads(deployer: &Deployer, file: &Path) -> bool {
    is_among(&deployer.inputs, file)
}

pub(super) fn is_among(inputs: &BTreeSet<PathBuf>, file: &Path) -> bool {
    inputs.contains(file) || !is_documentation(file) && file.ancestors().any(|it| inputs.contains(it))
}

/// Returns whether a file, relative to the top of its repository, only describes that repository.
pub(super) fn is_documentation(file: &Path) -> bool {
    // Helm renders every file among a chart's templates.
    let is_template = file.iter().any(|step| step == "templates") && !file.starts_with(".github");
    let is_metadata = |path: &Path| METADATA.iter().any(|start| files::name(path).starts_with(start));
    !is_template && (is_prose(file) || file.ancestors().any(is_metadata))
}

/// Returns whether a file is only for people, so that no command in it runs. That does not hold for a pipeline.
pub(super) fn is_prose(file: &Path) -> bool {
    files::has_extension(file, &DOCUMENTS) || files::name(file).starts_with("README")
}

/// Returns the reason for a change to an input. It is a warning if that can delete objects.
pub(super) fn affecting(description: &str, may_delete: bool) -> Reason {
    let reason = format!("the change affects {description}");
    if may_delete {
        (Severity::Warning, reason + ", and can delete objects that may hold data")
    } else {
        (Severity::Note, reason)
    }
}

fn about<'a>(deployer: &Deployer, site: &'a Site, (severity, mut reason): Reason) -> Uncompared<'a> {
    reason.push_str(unreached_suffix(deployer));
    let finding = match &deployer.place {
        Some(place) => place.finding(severity, reason),
        None => Finding::in_file(severity, &deployer.name, 0, reason),
    };
    Uncompared { name: deployer.name.clone(), site, finding }
}

fn about_object<'a>(
    Entry { manifest, deployer, .. }: &Entry,
    site: &'a Site,
    (severity, reason): Reason,
) -> Uncompared<'a> {
    let finding = manifest.place.finding(severity, reason + unreached_suffix(deployer));
    Uncompared { name: manifest.qualified_name(), site, finding }
}

/// Returns the end of a message about a leftover.
pub(super) fn unreached_suffix(deployer: &Deployer) -> &'static str {
    if deployer.is_unreached() { "; no root is known to deploy it" } else { "" }
}
