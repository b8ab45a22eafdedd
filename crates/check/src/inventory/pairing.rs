//! Pairs the entries of two revisions of a repository.

use super::{Deployer, Entry, Extent, Site, Tool, has_usual_argo_namespace, identity};
use crate::input::files::KUSTOMIZATIONS;
use crate::input::is_namespaced;
use crate::input::origin::Origin;
use crate::repository::data;
use crate::repository::fields::given;
use crate::unknown::has_placeholder;
use object::json;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The label that marks a Secret of Argo CD.
pub(crate) const SECRET_TYPE: &str = "argocd.argoproj.io/secret-type";

/// The entries and the deployers of one revision.
#[derive(Clone, Copy, Default)]
pub(crate) struct Revision<'a> {
    pub entries: &'a [Entry<'a>],
    pub deployers: &'a [Arc<Deployer>],
}

impl<'a> Revision<'a> {
    fn sites(&self) -> HashSet<&'a Site> {
        let deployers = self.entries.iter().map(|entry| entry.deployer).chain(self.deployers.iter().map(Arc::as_ref));
        deployers.map(|deployer| &deployer.site).collect()
    }
}

/// The previous version of each entry.
#[derive(Default)]
pub(crate) struct Pairing<'a> {
    /// For each current entry, the position of its previous one.
    pub previous: Vec<Option<usize>>,
    /// The positions of the previous entries that have a current one.
    paired: HashSet<usize>,
    /// The current name of each previous site that has another one now.
    renamed: HashMap<&'a Site, &'a Site>,
    /// The current cluster of each root that has one in both revisions, by its file.
    clusters: HashMap<&'a Path, &'a Site>,
    /// The current site of each previous Application, by its site and name, whose destination has another spelling.
    respelled: HashMap<(&'a Site, &'a str), &'a Site>,
    /// The files of the current roots that are roots only because the change no longer includes them.
    dropped: HashSet<&'a Path>,
    /// The sites and the names of the deployers that have something to do.
    synced: HashSet<(&'a Site, &'a str)>,
}

impl<'a> Pairing<'a> {
    /// Pairs the objects of one identity in one site. Outside of clusters, an object may also have moved.
    pub fn new(old: Revision<'a>, new: Revision<'a>, namespace: &str) -> Self {
        let mut pairing = Pairing { previous: vec![None; new.entries.len()], ..Pairing::default() };
        if old.entries.is_empty() {
            return pairing;
        }
        // An object without a name is recognized by its content.
        let key = |Entry { manifest, .. }: &Entry<'a>| {
            let content = manifest.name().is_empty().then(|| json::to_string(&manifest.value));
            let is_implied = namespace == "default" && has_usual_argo_namespace(&manifest.value);
            let [group, kind, namespace, _] = identity(&manifest.value, if is_implied { "argocd" } else { namespace });
            ([group, kind, namespace, manifest.name()], content)
        };
        let mut by_identity: HashMap<_, Vec<usize>> = HashMap::new();
        for (position, entry) in old.entries.iter().enumerate() {
            by_identity.entry(key(entry)).or_default().push(position);
        }
        pairing.dropped = dropped_roots(old, new);
        let of_entry = |entry: &Entry<'a>| {
            let all = by_identity.get(&key(entry)).filter(|_| !pairing.is_dropped(entry.deployer));
            let positions = all.into_iter().flatten().copied();
            positions.filter(|position| may_succeed(&old.entries[*position], entry, new)).collect()
        };
        let namesakes: Vec<Vec<usize>> = new.entries.iter().map(of_entry).collect();
        let [before, after] = [old, new].map(clusters_of_roots);
        pairing.clusters = after.into_iter().filter(|(file, _)| before.contains_key(file)).collect();
        let remaining = before.iter().filter_map(|(file, site)| Some((*site, *pairing.clusters.get(file)?)));
        pairing.renamed = renamed_sites(old, new, &namesakes, remaining);
        pairing.follow_destinations(old, new);

        for (position, entry) in new.entries.iter().enumerate() {
            let candidates = namesakes[position].iter().copied();
            let in_site = candidates.filter(|it| *pairing.site(old.entries[*it].deployer) == entry.deployer.site);
            let likeness = |candidate: &usize| {
                let before = &old.entries[*candidate];
                let shared_path = shared_suffix(before.manifest.file(), entry.manifest.file());
                (
                    before.deployer.name == entry.deployer.name,
                    before.deployer.lasting_name() == entry.deployer.lasting_name(),
                    // Two files that are applied by hand can be alternatives, and one can become a copy of the other.
                    if entry.is_applied_by_hand() { shared_path } else { 0 },
                    before.manifest.value == entry.manifest.value,
                    // Two parents can apply one deployer with different settings.
                    before.deployer.lineage().map(|it| &it.name).eq(entry.deployer.lineage().map(|it| &it.name)),
                    shared_path,
                )
            };
            pairing.previous[position] = in_site.max_by_key(likeness);
        }
        let paired: HashSet<usize> = pairing.previous.iter().flatten().copied().collect();
        // Two roots that both keep a namespaced object of one name are meant for different clusters.
        let mut rivals: HashSet<(&Site, &Site)> = HashSet::new();
        for ((entry, candidates), previous) in new.entries.iter().zip(&namesakes).zip(&pairing.previous) {
            let Some(previous) = previous.filter(|_| candidates.len() > 1 && !entry.deployer.site.is_cluster) else {
                continue;
            };
            if is_namespaced(&entry.manifest.value) == Some(true) {
                let others = candidates.iter().filter(|other| **other != previous && paired.contains(other));
                rivals.extend(others.map(|other| (&old.entries[*other].deployer.site, &entry.deployer.site)));
            }
        }
        let roots: HashSet<_> = new.deployers.iter().filter_map(|deployer| deployer.root_file.as_ref()).collect();
        for ((entry, candidates), previous) in new.entries.iter().zip(&namesakes).zip(&mut pairing.previous) {
            let may_have_moved = |position: &&usize| {
                let Entry { manifest, deployer, .. } = old.entries[**position];
                // A kustomization or a chart that still exists prunes the object, wherever its file is now, unless the
                // same root still deploys it.
                let is_pruned = !matches!(manifest.origin, Origin::File)
                    && !deployer.is_unreached()
                    && deployer.top().root_file.as_ref().is_some_and(|file| roots.contains(file))
                    && deployer.top().root_file != entry.deployer.top().root_file;
                let is_other_cluster =
                    deployer.site.is_cluster || rivals.contains(&(&deployer.site, &entry.deployer.site));
                !paired.contains(position) && !is_pruned && !is_other_cluster
            };
            if previous.is_none()
                && let [only] = candidates.iter().filter(may_have_moved).collect::<Vec<_>>()[..]
            {
                *previous = Some(*only);
            }
        }
        pairing.paired = pairing.previous.iter().flatten().copied().collect();
        pairing.find_syncs(old, new);
        pairing
    }

    /// Returns whether a current deployer gains, changes or loses an object, or upgrades its release.
    pub fn is_synced(&self, new: &Deployer) -> bool {
        self.synced.contains(&(&new.site, new.name.as_str()))
    }

    /// Returns whether the change installs a release with a Flux that is known to use server-side apply. An existing release
    /// keeps the method of its installation, which may have been by an earlier Flux.
    pub fn installs_with_apply(&self, release: &Deployer, previous: &'a [Arc<Deployer>]) -> bool {
        let is_same = |old: &'a Arc<Deployer>| old.name == release.name && *self.site(old) == release.site;
        release.applies_by_default == Some(true) && !previous.iter().any(is_same)
    }

    /// Returns whether the previous entry at a position has a current version.
    pub fn is_paired(&self, position: usize) -> bool {
        self.paired.contains(&position)
    }

    /// Returns the previous entries that have no current version, with their positions.
    pub fn removed(&self, old: Revision<'a>) -> impl Iterator<Item = (usize, &'a Entry<'a>)> {
        old.entries.iter().enumerate().filter(|(position, _)| !self.is_paired(*position))
    }

    fn find_syncs(&mut self, old: Revision<'a>, new: Revision<'a>) {
        let mut retained = HashSet::new();
        for (entry, previous) in new.entries.iter().zip(&self.previous) {
            let own = previous.filter(|it| old.entries[*it].deployer.lasting_name() == entry.deployer.lasting_name());
            retained.extend(own);
            let is_changed = own.map(|position| &old.entries[position]).is_none_or(|before| {
                before.manifest.value != entry.manifest.value || before.deployer.is_rolled_out_as(entry.deployer)
            });
            if is_changed || entry.helm_output().is_some() {
                self.synced.insert((&entry.deployer.site, &entry.deployer.name));
            }
        }
        for (_, lost) in old.entries.iter().enumerate().filter(|(position, _)| !retained.contains(position)) {
            self.synced.insert((self.site(lost.deployer), &lost.deployer.name));
        }
    }

    /// Returns whether a current deployer belongs to files that the change stops deploying. It succeeds nothing.
    pub fn is_dropped(&self, new: &Deployer) -> bool {
        new.top().root_file.as_deref().is_some_and(|file| self.dropped.contains(file))
    }

    /// Returns the current site of a previous deployer.
    pub fn site(&self, old: &'a Deployer) -> &'a Site {
        let mut in_site = old.lineage().take_while(|deployer| deployer.site == old.site);
        let respelled = in_site.find_map(|deployer| self.respelled.get(&(&deployer.site, deployer.name.as_str())));
        // The name of a cluster depends on the other roots, but a root that remains has not moved.
        let root = Some(old.top()).filter(|root| root.site.is_cluster && root.site == old.site);
        let of_root = root.and_then(|root| self.clusters.get(root.root_file.as_deref()?));
        respelled.or(of_root).or(self.renamed.get(&old.site)).copied().unwrap_or(&old.site)
    }

    /// Finds the deployers whose destination may be the same cluster under another spelling. The server of a name, a
    /// selector or a kubeconfig is unknown. Both are taken for one cluster, because that hides no deletion.
    fn follow_destinations(&mut self, old: Revision<'a>, new: Revision<'a>) {
        let can_move = |deployer: &&Deployer| is_remote(deployer) || matches!(deployer.tool, Tool::Flux | Tool::Helm);
        let mut current: HashMap<_, Vec<&'a Deployer>> = HashMap::new();
        for after in new.deployers.iter().map(Arc::as_ref).filter(can_move) {
            current.entry((after.parent.as_deref().map(|parent| &parent.site), &after.name)).or_default().push(after);
        }
        let server = |deployer: &'a Deployer| {
            given(&deployer.object, &["spec", "destination", "server"]).map(|url| url.trim_end_matches('/'))
        };
        let taken: HashSet<_> = old.deployers.iter().map(|before| (&before.site, &before.name)).collect();
        for before in old.deployers.iter().map(Arc::as_ref).filter(can_move) {
            let key = (before.parent.as_deref().map(|parent| self.site(parent)), &before.name);
            // The generators of one ApplicationSet can yield one name for several selections of clusters.
            let mut namesakes = current.get(&key).cloned().unwrap_or_default();
            namesakes.retain(|after| after.site == before.site || !taken.contains(&(&after.site, &after.name)));
            if namesakes.len() > 1 {
                namesakes.retain(|after| after.site.is_selection() && after.object == before.object);
            }
            let [after] = namesakes[..] else { continue };
            let may_be_same = match (server(before), server(after)) {
                _ if before.site.is_selection() && after.site.is_selection() => true,
                (Some(old_url), Some(new_url)) => old_url == new_url,
                (Some(url), None) => may_be_at(after, url, new),
                (None, Some(url)) => may_be_at(before, url, old),
                (None, None) => false,
            };
            if may_be_same || before.object.at(&["spec", "kubeConfig"]) != after.object.at(&["spec", "kubeConfig"]) {
                self.respelled.insert((&before.site, before.name.as_str()), &after.site);
            }
        }
    }
}

/// Returns whether an entry can be the current version of a namesake. A file that has left its deployer or its
/// kustomization is no successor of the object that it used to define. One that the user applied by hand still is, unless
/// a kustomization beside it now omits it.
fn may_succeed(before: &Entry, after: &Entry, new: Revision) -> bool {
    let is_plain_root = |entry: &Entry| entry.is_applied_by_hand() && !entry.deployer.site.is_cluster;
    let is_omitted = |file: &PathBuf| {
        let mut beside = KUSTOMIZATIONS.iter().map(|name| file.with_file_name(name));
        beside.any(|kustomization| new.deployers.iter().any(|deployer| deployer.files.contains(&kustomization)))
    };
    match [before, after].map(|entry| entry.deployer.is_unreached()) {
        [false, true] => {
            is_plain_root(before) && is_plain_root(after) && !after.deployer.root_file.as_ref().is_some_and(is_omitted)
        }
        [was_unreached, is_unreached] => was_unreached == is_unreached,
    }
}

/// Returns the files of the new roots that the previous revision applied as a part of something else. A bootstrap
/// applies its own root, so that is still deployed. Something outside the repository may apply a leftover, so a leftover is
/// dropped if another one stops including it, or if a new kustomization beside or above it omits it.
fn dropped_roots<'a>(old: Revision<'a>, new: Revision<'a>) -> HashSet<&'a Path> {
    let known: HashSet<&Path> = old.deployers.iter().filter_map(|deployer| deployer.root_file.as_deref()).collect();
    let [before, after] = [old, new].map(kustomizations);
    let added = Vec::from_iter(after.difference(&before).filter_map(|file| file.parent()));
    let dropped = |root: &'a Arc<Deployer>| {
        let file = root.root_file.as_deref()?;
        if known.contains(file) {
            return (root.is_unreached() && added.iter().any(|directory| file.starts_with(directory))).then_some(file);
        }
        let included = |other: &Arc<Deployer>| {
            // Without its kustomization, a directory is still applied as a whole.
            let remains = || root.is_unreached() && other.root_file.as_deref().is_some_and(|it| after.contains(it));
            other.is_unreached() == root.is_unreached()
                && other.has_read(file)
                && (other.name != root.name || remains())
        };
        let applies = |other: &Arc<Deployer>| other.parent.is_some() && other.has_read(file);
        (old.deployers.iter().any(included) && !new.deployers.iter().any(applies)).then_some(file)
    };
    new.deployers.iter().filter_map(dropped).collect()
}

/// Returns the kustomization files that the builds of a revision have read.
fn kustomizations(revision: Revision<'_>) -> HashSet<&Path> {
    let read = revision.deployers.iter().flat_map(|deployer| &deployer.files).map(PathBuf::as_path);
    read.filter(|file| KUSTOMIZATIONS.iter().any(|name| file.ends_with(name))).collect()
}

/// Returns whether the cluster that an Application names can have a URL. A plain Secret of Argo CD can show another one.
fn may_be_at(application: &Deployer, url: &str, revision: Revision) -> bool {
    let name = given(&application.object, &["spec", "destination", "name"]);
    let secrets = revision.entries.iter().map(|entry| &entry.manifest.value);
    let mut clusters = secrets.filter(|it| it.str_at(&["metadata", "labels", SECRET_TYPE]) == Some("cluster"));
    !clusters.any(|secret| {
        let field = |key: &str| data(secret).find(|(own, _)| *own == key)?.1.filter(|text| !has_placeholder(text));
        name.is_some()
            && field("name").as_deref() == name
            && field("server").is_some_and(|it| it.trim_end_matches('/') != url)
    })
}

/// Returns whether a deployer is an Application whose destination is another cluster than its own.
fn is_remote(deployer: &Deployer) -> bool {
    deployer.tool == Tool::Argo && deployer.parent.as_ref().is_some_and(|parent| parent.site != deployer.site)
}

/// Returns the cluster of each root by its file. A chart with the releases of several clusters is left out.
fn clusters_of_roots<'a>(revision: Revision<'a>) -> HashMap<&'a Path, &'a Site> {
    let mut sites: HashMap<&Path, Option<&Site>> = HashMap::new();
    for root in revision.deployers.iter().filter(|deployer| deployer.site.is_cluster) {
        let Some(file) = root.root_file.as_deref() else { continue };
        let only = sites.entry(file).or_insert(Some(&root.site));
        *only = only.filter(|site| **site == root.site);
    }
    sites.into_iter().filter_map(|(file, site)| Some((file, site?))).collect()
}

/// Matches the sites that only one revision has: by their roots, by the end of their names, and then by their common
/// objects. Sites are named after directories, which can move, and which differ anyway between two copies of a repository.
/// `remaining` has the previous and the current cluster of each root that both revisions have.
fn renamed_sites<'a>(
    old: Revision<'a>,
    new: Revision<'a>,
    namesakes: &[Vec<usize>],
    remaining: impl Iterator<Item = (&'a Site, &'a Site)>,
) -> HashMap<&'a Site, &'a Site> {
    let (old_sites, new_sites) = (old.sites(), new.sites());
    // The name of an Application's destination is no path, so another name is another cluster.
    let fixed: HashSet<&Site> =
        old.deployers.iter().chain(new.deployers).filter(|it| is_remote(it)).map(|it| &it.site).collect();
    let failed = new.deployers.iter().filter(|it| it.tool == Tool::User && it.extent == Extent::Failed);
    // The cluster of a root does not become that of a kubeconfig.
    let roots = old.entries.iter().chain(new.entries).map(|entry| entry.deployer.top());
    let rooted: HashSet<&Site> = roots.chain(failed.clone().map(Arc::as_ref)).map(|root| &root.site).collect();
    let mut overlaps: HashMap<(&Site, &Site), usize> = HashMap::new();
    // The likeness of their most similar roots. Only a review knows the file of a root.
    let mut likeness: HashMap<(&Site, &Site), usize> = HashMap::new();
    for pair in remaining.filter(|(before, after)| !new_sites.contains(before) && !old_sites.contains(after)) {
        overlaps.insert(pair, 0);
        likeness.insert(pair, usize::MAX);
    }
    // A root that fails to build has no objects to show its predecessor, so only its name can.
    let by_name = failed.flat_map(|after| {
        let is_namesake = |it: &&Arc<Deployer>| it.tool == Tool::User && shared_suffix(&it.name, &after.name) > 0;
        old.deployers.iter().filter(is_namesake).map(|before| (&**before, &**after))
    });
    let by_object = new.entries.iter().zip(namesakes).flat_map(|(entry, candidates)| {
        candidates.iter().map(|position| (old.entries[*position].deployer, entry.deployer))
    });
    for (previous, current) in by_object.chain(by_name) {
        let (before, after) = (&previous.site, &current.site);
        let may_be_renamed = before.is_cluster == after.is_cluster && !fixed.contains(before) && !fixed.contains(after);
        if may_be_renamed
            && rooted.contains(before) == rooted.contains(after)
            && !new_sites.contains(before)
            && !old_sites.contains(after)
        {
            *overlaps.entry((before, after)).or_default() += 1;
            if before.is_cluster {
                let best = likeness.entry((before, after)).or_default();
                *best = shared_suffix(&previous.top().name, &current.top().name).max(*best);
            }
        }
    }
    let mut ranked: Vec<_> = overlaps.into_iter().collect();
    ranked.sort_by_key(|&((before, after), count)| {
        (
            Reverse(likeness.get(&(before, after))),
            Reverse(shared_suffix(&before.name, &after.name)),
            Reverse(count),
            before,
            after,
        )
    });
    let mut renamed = HashMap::new();
    let mut taken = HashSet::new();
    for ((before, after), _) in ranked {
        if !renamed.contains_key(before) && taken.insert(after) {
            renamed.insert(before, after);
        }
    }
    renamed
}

pub(crate) fn shared_suffix(a: &str, b: &str) -> usize {
    a.rsplit('/').zip(b.rsplit('/')).take_while(|(a, b)| a == b).count()
}
