//! Decides which copies of ConfigMaps and Secrets can supply the variables and the values of a cluster.
//!
//! A build needs its values before it is known what its cluster gets. So the first pass takes the closest copies, and a second
//! one follows if any of them was wrong.

use super::Build;
use super::paths::canonical;
use super::sources::Written;
use crate::input::Manifest;
use crate::inventory::{Deployer, Extent, Site, Tool};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// The kind and the name of a ConfigMap or Secret, and its canonical file.
type Provider = (String, String, PathBuf);

/// The knowledge of one pass. Sites have the provisional names that they have during the builds.
pub(super) enum Supply {
    /// Any copy may supply a site. These are the ones that were used.
    Assumed(Mutex<HashSet<(String, Provider)>>),
    /// The copies that may supply each cluster. Other sites can take any.
    Known(HashMap<String, HashSet<Provider>>),
}

impl Default for Supply {
    fn default() -> Self {
        Supply::Assumed(Mutex::default())
    }
}

impl Supply {
    /// Returns whether a copy in a canonical file can supply `user`.
    pub fn admits(&self, user: &Manifest, copy: &Manifest, file: &Path) -> bool {
        let Supply::Known(clusters) = self else { return true };
        !has_values(copy) || clusters.get(user.site()).is_none_or(|admitted| admitted.contains(&provider(copy, file)))
    }

    /// Records that `user` takes its values from a copy.
    pub fn note_use(&self, user: &Manifest, copy: &Manifest, file: &Path) {
        if let Supply::Assumed(uses) = self
            && has_values(copy)
            && let Ok(mut uses) = uses.lock()
        {
            uses.insert((user.site().to_owned(), provider(copy, file)));
        }
    }

    /// Returns the supply for another pass, if this one has used a copy that the `holdings` of its result rule out.
    pub fn corrected(&self, holdings: &Holdings, previous: &[Arc<Deployer>]) -> Option<Supply> {
        let Supply::Assumed(uses) = self else { return None };
        let uses = uses.lock().ok().filter(|uses| !uses.is_empty())?;
        let clusters = holdings.providers(&formerly_deployed(previous));
        let is_wrong =
            |(site, provider): &(String, Provider)| clusters.get(site).is_some_and(|it| !it.contains(provider));
        uses.iter().any(is_wrong).then_some(Supply::Known(clusters))
    }
}

fn has_values(copy: &Manifest) -> bool {
    matches!(copy.kind(), "ConfigMap" | "Secret")
}

fn provider(copy: &Manifest, file: &Path) -> Provider {
    (copy.kind().to_owned(), copy.name().to_owned(), file.to_owned())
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

    /// Returns the copies that can supply each cluster, by its provisional names.
    fn providers(&self, formerly_deployed: &HashSet<[&str; 2]>) -> HashMap<String, HashSet<Provider>> {
        let mut clusters: HashMap<String, HashSet<Provider>> = HashMap::new();
        for (site, own) in self.0.iter().filter(|(site, _)| site.is_cluster) {
            let mut admitted = HashSet::new();
            for (other_site, other) in &self.0 {
                // Two roots may be parts of one cluster, unless both have a deployer of the same name.
                if other_site.is_cluster
                    && !site.may_overlap(other_site)
                    && !own.deployers.is_disjoint(&other.deployers)
                {
                    continue;
                }
                // A copy that the user may apply is no substitute for an object that the change takes from a cluster.
                let can_supply = |(kind, name, _): &&Provider| {
                    other_site.is_cluster || !formerly_deployed.contains(&[kind.as_str(), name.as_str()])
                };
                admitted.extend(other.providers.iter().filter(can_supply));
            }
            for name in &own.provisional_names {
                clusters.entry(name.clone()).or_default().extend(admitted.iter().copied().cloned());
            }
        }
        clusters
    }
}

/// Returns the kinds and the names of the objects that the previous deployers took only from clusters.
fn formerly_deployed(previous: &[Arc<Deployer>]) -> HashSet<[&str; 2]> {
    let names = |is_of_cluster: bool| {
        let settings = previous.iter().filter(|deployer| deployer.site.is_cluster).flat_map(|it| &it.settings);
        let chosen = settings.filter(|copy| copy.deployers.iter().any(|it| it.site.is_cluster) == is_of_cluster);
        HashSet::<_>::from_iter(chosen.map(|copy| [copy.kind(), copy.name()]))
    };
    &names(true) - &names(false)
}
