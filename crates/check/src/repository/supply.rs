//! Decides which copies of ConfigMaps and Secrets can supply the variables and the values of a cluster.
//!
//! A build needs its values before it is known what its cluster gets. So the first pass takes the closest copies, and a second
//! one follows if any of them was wrong.

use super::Build;
use super::paths::canonical;
use super::sources::Written;
use crate::input::Manifest;
use crate::inventory::pairing::shared_suffix;
use crate::inventory::{Deployer, Extent, Site, Substitutes, Tool};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

/// The kind and the name of a ConfigMap or Secret, and its canonical file.
type Provider = ([String; 2], PathBuf);

/// The knowledge of one pass. Sites have the provisional names that they have during the builds.
#[derive(Default)]
pub(super) struct Supply {
    /// The copies that may supply each cluster. Other sites can take any, as all can in the first pass.
    admitted: HashMap<String, HashSet<Provider>>,
    /// The copies that each site has used.
    used: Mutex<HashMap<String, HashSet<Provider>>>,
}

impl Supply {
    /// Returns whether a copy in a canonical file can supply `user`.
    pub fn admits(&self, user: &Manifest, copy: &Manifest, file: &Path) -> bool {
        !has_values(copy) || self.admitted.get(user.site()).is_none_or(|all| all.contains(&provider(copy, file)))
    }

    /// Records that `user` takes its values from a copy.
    pub fn note_use(&self, user: &Manifest, copy: &Manifest, file: &Path) {
        if has_values(copy)
            && let Ok(mut used) = self.used.lock()
        {
            used.entry(user.site().to_owned()).or_default().insert(provider(copy, file));
        }
    }

    /// Returns the supply for another pass, if this one has used a copy that the `holdings` of its result rule out.
    /// In a review, `previous` are the substitutes of the previous revision.
    pub fn corrected(&self, holdings: &Holdings, previous: Option<&Substitutes>) -> Option<Supply> {
        let used = self.used.lock().ok().filter(|used| !used.is_empty())?;
        let mut admitted: HashMap<String, HashSet<Provider>> = HashMap::new();
        for (site, holding) in holdings.clusters() {
            let providers = holdings.providers(site, holding, previous);
            for name in &holding.provisional_names {
                admitted.entry(name.clone()).or_default().extend(providers.iter().copied().cloned());
            }
        }
        let is_wrong = used.iter().any(|(site, used)| admitted.get(site).is_some_and(|all| !used.is_subset(all)));
        is_wrong.then(|| Supply { admitted, used: Mutex::default() })
    }

    /// Returns the objects that this pass has used for a cluster which does not get them.
    pub fn substitutes(&self, holdings: &Holdings) -> Substitutes {
        let Some(used) = self.used.lock().ok().filter(|used| !used.is_empty()) else { return Substitutes::new() };
        let mut found = Substitutes::new();
        for (site, holding) in holdings.clusters() {
            let own: HashSet<_> = holdings.own(site).map(|(object, _)| object).collect();
            let objects = holding.provisional_names.iter().filter_map(|name| used.get(name)).flatten();
            for (object, _) in objects.filter(|(object, _)| !own.contains(object)) {
                found.entry(object.clone()).or_default().push(site.name.clone());
            }
        }
        found
    }
}

fn has_values(copy: &Manifest) -> bool {
    matches!(copy.kind(), "ConfigMap" | "Secret")
}

fn provider(copy: &Manifest, file: &Path) -> Provider {
    ([copy.kind(), copy.name()].map(str::to_owned), file.to_owned())
}

/// The objects of each final site.
#[derive(Default)]
pub(super) struct Holdings(HashMap<Site, Holding>);

#[derive(Default)]
struct Holding {
    provisional_names: BTreeSet<String>,
    deployers: HashSet<String>,
    providers: HashSet<Provider>,
}

impl Holdings {
    /// Adds a deployer with its build. `provisional` is the site that it had during that build.
    pub fn add(&mut self, provisional: &Site, deployer: &Deployer, build: &Build, files: &[Written]) {
        if deployer.tool != Tool::User {
            self.0.entry(deployer.home().clone()).or_default().deployers.insert(deployer.name.clone());
        }
        let holding = self.0.entry(deployer.site.clone()).or_default();
        holding.provisional_names.insert(provisional.name.clone());
        // An earlier revision may have applied the objects of a build that fails.
        let unbuilt = files.iter().filter(|file| build.covered.contains(&file.path));
        let unbuilt = (deployer.extent == Extent::Failed).then_some(unbuilt).into_iter().flatten();
        let copies = build.manifests.iter().chain(unbuilt.flat_map(Written::manifests));
        holding.providers.extend(copies.filter(|copy| has_values(copy)).map(|it| provider(it, &canonical(it.file()))));
    }

    fn clusters(&self) -> impl Iterator<Item = (&Site, &Holding)> {
        self.0.iter().filter(|(site, _)| site.is_cluster)
    }

    /// Returns the copies that a cluster gets.
    fn own(&self, site: &Site) -> impl Iterator<Item = &Provider> {
        self.clusters().filter(move |(other, _)| other.may_overlap(site)).flat_map(|(_, holding)| &holding.providers)
    }

    /// Returns those copies, and the possible substitutes for the other objects. The user may apply a substitute, but nothing
    /// proves that. So a change cannot begin to rely on one.
    fn providers<'a>(&'a self, site: &'a Site, holding: &Holding, previous: Option<&Substitutes>) -> Vec<&'a Provider> {
        let mut providers = Vec::from_iter(self.own(site));
        let own: HashSet<_> = providers.iter().map(|&(object, _)| object).collect();
        let was_substituted = |object: &[String; 2]| {
            // The names of a cluster in two copies of a repository start differently.
            let is_same = |name: &String| shared_suffix(name, &site.name) > 0;
            previous.is_none_or(|all| all.get(object).is_some_and(|clusters| clusters.iter().any(is_same)))
        };
        // Two roots may be parts of one cluster, unless both have a deployer of the same name.
        let others =
            self.0.iter().filter(|(site, it)| !site.is_cluster || it.deployers.is_disjoint(&holding.deployers));
        let copies = others.flat_map(|(_, other)| &other.providers);
        providers.extend(copies.filter(|(object, _)| !own.contains(object) && was_substituted(object)));
        providers
    }
}
