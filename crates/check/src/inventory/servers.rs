//! Assigns the entries to servers.
//!
//! Each cluster has its own server. The roots without a cluster share one. A server stores only one object of a name, so
//! deployers that disagree about a Namespace, a CRD or a previous version get further servers. So do roots that share a
//! node port.

use super::{Entry, Identity, Site, identity};
use crate::input::{is_crd, type_of};
use crate::node_ports::allocations;
use crate::platform;
use object::Value;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// The work of one server. The numbers are positions of entries.
#[derive(Default)]
pub(crate) struct Server<'a> {
    /// The entries to validate, in input order.
    pub members: Vec<usize>,
    /// One copy of each object that affects them.
    pub context: Vec<usize>,
    /// The groups and kinds whose CRDs the cluster is not known to have.
    pub borrowed: HashSet<(&'a str, &'a str)>,
    /// The cluster that it stands for.
    pub cluster: &'a str,
}

/// The facts from which servers are planned.
pub(crate) struct Planner<'a> {
    pub entries: &'a [Entry<'a>],
    /// The previous version of each entry.
    pub previous: &'a [Option<&'a Value>],
    /// The entries that can change the verdicts on others.
    pub shared: Vec<usize>,
    /// The objects of the schema locations.
    pub supplied: HashSet<Identity<'a>>,
    /// Whether a review leaves out a site, whose objects then do not take the place of the supplied ones.
    pub is_unrelated: &'a (dyn Fn(&Site) -> bool + Sync),
    pub namespace: &'a str,
}

/// The entries of each deployer, by the names of its site and of itself.
type Members<'a> = BTreeMap<(&'a str, &'a str), Vec<usize>>;

/// The objects that a set of deployers needs a server to store.
#[derive(Default)]
struct Needs<'a> {
    members: Vec<usize>,
    /// Their copies of the objects of which different ones exist.
    copies: HashMap<Identity<'a>, usize>,
    previous: HashMap<Identity<'a>, Option<&'a Value>>,
    /// Outside a cluster, the node ports and the addresses that their Services request in either revision.
    allocations: HashSet<String>,
}

impl<'a> Planner<'a> {
    pub fn plan(&self) -> Vec<Server<'a>> {
        let mut clusters: BTreeMap<Option<&Site>, Members> = BTreeMap::new();
        let overriding = self.shared.iter().filter(|position| self.is_overridden(**position));
        let apart: HashSet<&Site> = overriding.map(|position| &self.entries[*position].deployer.site).collect();
        for (position, Entry { deployer, .. }) in self.entries.iter().enumerate() {
            let has_server = deployer.site.is_cluster || apart.contains(&deployer.site);
            let deployers = clusters.entry(has_server.then_some(&deployer.site)).or_default();
            deployers.entry((&deployer.site.name, &deployer.name)).or_default().push(position);
        }
        // Even without objects, the schema locations are validated.
        if clusters.is_empty() {
            return vec![Server::default()];
        }
        clusters
            .into_iter()
            .flat_map(|(cluster, deployers)| self.plan_cluster(cluster, deployers.into_values()))
            .collect()
    }

    /// Returns the servers on which the objects for a wider selection of clusters meet the namespaces and the policies of a
    /// narrower one. The verdict on a CRD is the same everywhere.
    pub fn plan_narrower(&self) -> Vec<Server<'a>> {
        let sites: BTreeSet<&Site> = self.shared.iter().map(|it| &self.entries[*it].deployer.site).collect();
        let plan = |site: &'a Site| {
            let mut deployers = Members::new();
            for (position, Entry { deployer, manifest, .. }) in self.entries.iter().enumerate() {
                if self.rank(position, Some(site)) == Some(Rank::Inherited) && !is_crd(&manifest.value) {
                    deployers.entry((&deployer.site.name, &deployer.name)).or_default().push(position);
                }
            }
            self.plan_cluster(Some(site), deployers.into_values())
        };
        sites.into_iter().filter(|site| site.is_selection()).flat_map(plan).collect()
    }

    fn plan_cluster(&self, cluster: Option<&'a Site>, deployers: impl Iterator<Item = Vec<usize>>) -> Vec<Server<'a>> {
        let available = self.available(cluster);
        let differs = |pair: &[usize]| !has_same_effect(self.value(pair[0]), self.value(pair[1]));
        let disputed: Vec<_> = available.iter().filter(|(_, copies)| copies.windows(2).any(differs)).collect();
        let has_previous = self.previous.iter().any(Option::is_some);
        let mut groups: Vec<Needs> = Vec::new();
        let parts = deployers.flat_map(|members| if has_previous { self.split(members) } else { vec![members] });
        for members in parts {
            let mut needs = Needs::default();
            needs.copies.extend(disputed.iter().map(|(identity, copies)| (**identity, self.closest(&members, copies))));
            if has_previous {
                needs.previous.extend(members.iter().map(|member| (self.identity(*member), self.previous[*member])));
            }
            if has_previous && cluster.is_none() {
                let versions = members.iter().flat_map(|it| self.previous[*it].into_iter().chain([self.value(*it)]));
                needs.allocations.extend(versions.flat_map(allocations).map(|(_, allocated)| allocated));
            }
            match groups.iter_mut().find(|group| self.agree(group, &needs)) {
                Some(group) => {
                    group.members.extend(members);
                    group.previous.extend(needs.previous);
                    group.allocations.extend(needs.allocations);
                }
                None => groups.push(Needs { members, ..needs }),
            }
        }
        let server = |Needs { mut members, copies, .. }: Needs| {
            members.sort_unstable();
            let chosen = available.iter().map(|(identity, all)| copies.get(identity).copied().unwrap_or(all[0]));
            let mut context: Vec<usize> = chosen.collect();
            context.sort_unstable();
            let foreign = context.iter().filter(|it| self.rank(**it, cluster) == Some(Rank::Borrowed));
            let borrowed = foreign.filter_map(|position| defined_type(self.value(*position))).collect();
            Server { members, context, borrowed, cluster: cluster.map_or("", |site| &site.name) }
        };
        groups.into_iter().map(server).collect()
    }

    /// Splits the entries of a deployer so that each part has one previous version of an object. The plain files of one
    /// directory can be alternatives.
    fn split(&self, members: Vec<usize>) -> Vec<Vec<usize>> {
        let mut versions: HashMap<Identity, Vec<Option<&Value>>> = HashMap::new();
        let mut parts: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for member in members {
            let known = versions.entry(self.identity(member)).or_default();
            let part = known.iter().position(|version| *version == self.previous[member]).unwrap_or(known.len());
            known.extend((part == known.len()).then_some(self.previous[member]));
            parts.entry(part).or_default().push(member);
        }
        parts.into_values().collect()
    }

    /// Returns the copies of each object that applies in a cluster. Only those of the best rank count.
    fn available(&self, cluster: Option<&Site>) -> HashMap<Identity<'a>, Vec<usize>> {
        let mut ranked: Vec<_> = self.shared.iter().filter_map(|it| Some((self.rank(*it, cluster)?, *it))).collect();
        ranked.sort_unstable();
        let mut available: HashMap<Identity, Vec<usize>> = HashMap::new();
        for (rank, position) in ranked {
            let copies = available.entry(self.identity(position)).or_default();
            if copies.first().is_none_or(|first| self.rank(*first, cluster) == Some(rank)) {
                copies.push(position);
            }
        }
        available
    }

    fn rank(&self, position: usize, cluster: Option<&Site>) -> Option<Rank> {
        let (deployer, object) = (self.entries[position].deployer, self.value(position));
        if cluster != Some(&deployer.site) && self.is_overridden(position) {
            None
        } else if cluster.is_none_or(|cluster| deployer.site == *cluster) {
            Some(Rank::Own)
        } else if deployer.doubt.is_none() && cluster.is_some_and(|it| deployer.site.covers(it)) {
            Some(Rank::Inherited)
        } else if !deployer.site.is_cluster && deployer.doubt.is_none() {
            Some(Rank::Named)
        } else {
            let is_schema = is_crd(object) || platform::is_definition(object);
            (is_schema && !self.supplied.contains(&self.identity(position))).then_some(Rank::Borrowed)
        }
    }

    /// Returns whether an entry applies only to its own site, because the others have a supplied object of that name.
    fn is_overridden(&self, position: usize) -> bool {
        (self.is_unrelated)(&self.entries[position].deployer.site) && self.supplied.contains(&self.identity(position))
    }

    /// Returns a deployer's own copy, or else the one with the most similar path.
    fn closest(&self, members: &[usize], copies: &[usize]) -> usize {
        let location = |position: usize| match self.entries[position] {
            Entry { deployer, manifest, .. } if deployer.site.is_cluster => manifest.file(),
            Entry { deployer, .. } => deployer.site.name.as_str(),
        };
        let own = location(members[0]);
        let closeness = |copy: &usize| {
            let shared = location(*copy).split('/').zip(own.split('/')).take_while(|(a, b)| a == b).count();
            (members.binary_search(copy).is_ok(), shared, self.entries[*copy].deployer.doubt.is_none())
        };
        copies.iter().copied().max_by_key(closeness).unwrap_or(copies[0])
    }

    fn agree(&self, group: &Needs<'a>, needs: &Needs<'a>) -> bool {
        let has_copy = |(identity, copy): (&Identity<'a>, &usize)| {
            group
                .copies
                .get(identity)
                .is_none_or(|own| own == copy || has_same_effect(self.value(*own), self.value(*copy)))
        };
        let has_previous = |(identity, previous)| group.previous.get(identity).is_none_or(|own| own == previous);
        needs.copies.iter().all(has_copy)
            && needs.previous.iter().all(has_previous)
            && needs.allocations.is_disjoint(&group.allocations)
    }

    fn value(&self, position: usize) -> &'a Value {
        &self.entries[position].manifest.value
    }

    fn identity(&self, position: usize) -> Identity<'a> {
        identity(self.value(position), self.namespace)
    }
}

/// Why an object applies in a cluster, in order of precedence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Own,
    /// It is deployed to a wider selection of clusters.
    Inherited,
    /// The user has named it as a root of its own.
    Named,
    /// It is the only source of a schema.
    Borrowed,
}

/// Returns the group and the kind that a CRD defines.
pub(crate) fn defined_type(crd: &Value) -> Option<(&str, &str)> {
    crd.str_at(&["spec", "group"]).zip(crd.str_at(&["spec", "names", "kind"])).filter(|_| is_crd(crd))
}

/// Like [`defined_type`], for a CRD whose scope is `Cluster` or `Namespaced`, as given.
pub(crate) fn defined_in_scope<'a>(crd: &'a Value, scope: &str) -> Option<(&'a str, &'a str)> {
    defined_type(crd).filter(|_| crd.str_at(&["spec", "scope"]) == Some(scope))
}

fn has_same_effect(a: &Value, b: &Value) -> bool {
    let is_equal_at = |path: &[&str]| a.at(path) == b.at(path);
    match type_of(a) {
        ("", _, "Namespace") => is_equal_at(&["metadata", "labels"]),
        _ if is_crd(a) => is_equal_at(&["spec"]),
        _ => a == b,
    }
}
