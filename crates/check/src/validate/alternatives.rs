//! Further validations of some entries, for the cases in which a cluster may differ from its first server.

use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::type_of;
use crate::inventory::pairing::Pairing;
use crate::inventory::servers::{Server, defined_type};
use crate::inventory::{Deployer, Entry, Method, Request, Tool, Update};
use crate::three_way;
use object::Value;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

/// How a server of the check differs from the plain one.
#[derive(Default)]
pub(super) struct Variation<'a> {
    /// The objects that replace those at some positions of the context.
    pub context: HashMap<usize, &'a Value>,
    /// The objects that replace some members.
    pub members: HashMap<usize, Value>,
    /// The stored versions of members that have no previous one.
    pub stored: Vec<&'a Value>,
    /// The objects that the cluster still has, although the change removes them.
    pub remaining: Vec<&'a Value>,
    /// The method that replaces that of each request.
    pub method: Option<Method>,
}

/// A further server, with the condition under which its verdicts apply.
pub(super) struct Alternative<'a> {
    pub server: Server<'a>,
    pub variation: Variation<'a>,
    condition: String,
    /// Whether the condition is known to hold.
    is_certain: bool,
    /// Whether only its rejections of otherwise accepted objects count.
    adds_only_rejections: bool,
}

impl<'a> Alternative<'a> {
    /// Returns the alternative for a narrower selection of clusters.
    pub fn narrower(server: Server<'a>) -> Self {
        let condition = format!("this applies to {}", server.cluster);
        Alternative {
            server,
            variation: Variation::default(),
            condition,
            is_certain: true,
            adds_only_rejections: false,
        }
    }

    /// Adds the diagnostics of one member that it lacks so far.
    pub fn merge(&self, known: &mut Vec<Diagnostic>, mut diagnostics: Vec<Diagnostic>) {
        diagnostics.retain(|diagnostic| !known.contains(diagnostic));
        if self.adds_only_rejections {
            let is_rejected = known.iter().any(|diagnostic| diagnostic.severity == Severity::Error);
            let is_new = |it: &Diagnostic| self.is_certain || !it.cause.is_unknown_field();
            diagnostics.retain(|it| !is_rejected && it.severity == Severity::Error && is_new(it));
        }
        for mut diagnostic in diagnostics {
            diagnostic.message += &format!("; {}", self.condition);
            if !self.is_certain && diagnostic.severity != Severity::Note {
                // A replacement can be rejected even if the object is unchanged.
                let is_replaced = self.variation.method == Some(Method::Replace);
                diagnostic.cause = if is_replaced { Cause::RejectedUpdate } else { Cause::Update };
                diagnostic.severity = Severity::Warning;
            }
            known.push(diagnostic);
        }
    }
}

/// The entries of a review, with their requests and previous versions.
pub(super) struct Reviewed<'a> {
    pub entries: &'a [Entry<'a>],
    pub requests: &'a [Request],
    pub previous: Vec<Option<&'a Entry<'a>>>,
    pub old_deployers: &'a [Arc<Deployer>],
    pub pairing: &'a Pairing<'a>,
    /// The previous entries that affect other objects, and that the change removes.
    pub removed_rules: Vec<&'a Entry<'a>>,
}

impl<'a> Reviewed<'a> {
    /// Returns the alternatives for the members of a server that the change adds or edits.
    pub fn alternatives(&self, server: &Server<'a>) -> Vec<Alternative<'a>> {
        let mut alternatives = Vec::from_iter(self.with_previous_crds(server));
        alternatives.extend(self.with_previous_rules(server));
        alternatives.extend(self.with_server_side_helm(server));
        alternatives.push(self.with_replacing_helm(server));
        alternatives.push(self.with_foreign_fields(server));
        alternatives.push(self.with_later_upgrade(server));
        alternatives.retain(|alternative| !alternative.server.members.is_empty());
        alternatives
    }

    /// Returns a server with the previous version of each edited CRD that no deployer updates.
    fn with_previous_crds(&self, server: &Server<'a>) -> Option<Alternative<'a>> {
        let is_updated = |crd: &Value| {
            let mut copies = server.members.iter().filter(|it| defined_type(self.value(**it)) == defined_type(crd));
            copies.any(|copy| self.requests[*copy].update != Update::Skip)
        };
        let mut context = HashMap::new();
        for &position in server.context.iter().filter(|it| self.requests[**it].update == Update::Skip) {
            let new = self.value(position);
            let old = self.old_value(position).filter(|old| defined_type(old).is_some());
            let outdated = old.filter(|old| old.get("spec") != new.get("spec") && !is_updated(new));
            context.extend(outdated.map(|old| (position, old)));
        }
        let kinds: HashSet<_> = context.values().filter_map(|crd| defined_type(crd)).collect();
        let is_of_kind = |position: usize| {
            let (group, _, kind) = type_of(self.value(position));
            kinds.contains(&(group, kind))
        };
        (!kinds.is_empty()).then(|| Alternative {
            server: self.changed_part(server, is_of_kind),
            variation: Variation { context, ..Variation::default() },
            condition: "this applies to the previous CRD, which its deployer does not update".to_owned(),
            is_certain: false,
            adds_only_rejections: false,
        })
    }

    /// Returns a server for each deployer that sends objects before its own edit or removal of a rule takes effect.
    fn with_previous_rules(&self, server: &Server<'a>) -> Vec<Alternative<'a>> {
        // Flux applies CRDs and namespaces first. It then tries all other objects in a dry run before it applies any.
        let is_rule = |object: &Value| defined_type(object).is_none() && type_of(object).2 != "Namespace";
        let mut variations: BTreeMap<&str, Variation> = BTreeMap::new();
        for &position in &server.context {
            let (deployer, new) = (self.entries[position].deployer, self.value(position));
            if let Some(old) =
                self.old_value(position).filter(|old| deployer.tool == Tool::Flux && is_rule(new) && *old != new)
            {
                variations.entry(&deployer.name).or_default().context.insert(position, old);
            }
        }
        for old in self.removed_rules.iter().filter(|old| old.is_pruned_last() && is_rule(&old.manifest.value)) {
            if server.members.iter().any(|it| self.entries[*it].deployer.site == *self.pairing.site(old.deployer)) {
                variations.entry(&old.deployer.name).or_default().remaining.push(&old.manifest.value);
            }
        }
        let alternative = |(name, variation): (&str, Variation<'a>)| Alternative {
            server: self.changed_part(server, |position| {
                self.entries[position].deployer.name == name && !variation.context.contains_key(&position)
            }),
            variation,
            condition: "the previous rule still applies to this request, so edit or delete it in an earlier change"
                .to_owned(),
            is_certain: false,
            adds_only_rejections: true,
        };
        variations.into_iter().map(alternative).collect()
    }

    /// Returns the servers for the releases that set no method, and that Flux or Helm may send with server-side apply.
    fn with_server_side_helm(&self, server: &Server<'a>) -> Vec<Alternative<'a>> {
        let is_open = |position: usize| self.is_patched(position) && self.entries[position].deployer.has_open_method();
        let is_of_flux = |position: usize| type_of(&self.entries[position].deployer.object).2 == "HelmRelease";
        let is_of_user = |position: usize| {
            self.entries[position].deployer.tool == Tool::User && self.entries[position].is_applied_by_helm()
        };
        let is_proven = |it: usize| self.pairing.installs_with_apply(self.entries[it].deployer, self.old_deployers);
        let alternative = |is_selected: &dyn Fn(usize) -> bool, is_certain: bool, condition: &str| Alternative {
            server: self.changed_part(server, |position| is_selected(position) && is_open(position)),
            variation: Variation { method: Some(Method::ServerSide), ..Variation::default() },
            condition: condition.to_owned(),
            is_certain,
            // Another method words the same faults differently.
            adds_only_rejections: true,
        };
        vec![
            alternative(
                &|it| is_of_flux(it) && is_proven(it),
                true,
                "this cluster's Flux installs releases with server-side apply",
            ),
            alternative(
                &|it| is_of_flux(it) && !is_proven(it),
                false,
                "this applies if Flux 2.8 or later has installed the release",
            ),
            alternative(&is_of_user, false, "this applies if Helm 4 has installed the release, with server-side apply"),
        ]
    }

    /// Returns the server for the releases whose `upgrade.force` has an effect only without server-side apply.
    fn with_replacing_helm(&self, server: &Server<'a>) -> Alternative<'a> {
        let is_member = |position: &usize| {
            self.entries[*position].deployer.may_replace_in_upgrades()
                && self.is_patched(*position)
                && self.previous[*position].is_some()
        };
        Alternative {
            server: part(server, is_member),
            variation: Variation { method: Some(Method::Replace), ..Variation::default() },
            condition: "this applies to upgrade.force if a Flux before 2.8 has installed the release".to_owned(),
            is_certain: false,
            adds_only_rejections: true,
        }
    }

    /// Returns the server for the objects that move to another tool, which does not remove the fields of the previous one.
    fn with_foreign_fields(&self, server: &Server<'a>) -> Alternative<'a> {
        let merge = |position: &usize| {
            let (old, new) = (self.previous[*position]?, self.entries[*position]);
            let tools = [old.deployer.tool, new.deployer.tool];
            let is_merged = tools[0] != tools[1]
                && !tools.contains(&Tool::User)
                && self.requests[*position].method != Method::Replace
                && old.manifest.value != new.manifest.value;
            is_merged.then(|| Some((*position, three_way::overlay(&old.manifest.value, &new.manifest.value)?)))?
        };
        let members: HashMap<usize, Value> = server.members.iter().filter_map(merge).collect();
        Alternative {
            server: part(server, |position| members.contains_key(position)),
            variation: Variation { members, ..Variation::default() },
            condition: "unless it is deleted first, the fields of its previous deployer remain".to_owned(),
            is_certain: false,
            adds_only_rejections: true,
        }
    }

    /// Returns the server for the next upgrade of the new objects that differ between the revisions of their release.
    fn with_later_upgrade(&self, server: &Server<'a>) -> Alternative<'a> {
        let other = |position: usize| self.entries[position].manifest.other_revision.as_deref();
        let server = part(server, |&it| self.previous[it].is_none() && other(it).is_some() && self.is_patched(it));
        let stored = server.members.iter().filter_map(|position| other(*position)).collect();
        Alternative {
            server,
            variation: Variation { stored, ..Variation::default() },
            condition: "this applies to each later upgrade of its release, which renders another value".to_owned(),
            is_certain: false,
            adds_only_rejections: true,
        }
    }

    /// Returns whether the request for an entry is a create or a patch that is sent in an upgrade too.
    fn is_patched(&self, position: usize) -> bool {
        let (Entry { manifest, deployer, .. }, request) = (self.entries[position], self.requests[position]);
        request.method == Method::Create && request.update != Update::Skip && !deployer.runs_as_hook(&manifest.value)
    }

    /// Returns a server with only the selected members that are new or edited.
    fn changed_part(&self, server: &Server<'a>, is_selected: impl Fn(usize) -> bool) -> Server<'a> {
        part(server, |it| self.old_value(*it) != Some(self.value(*it)) && is_selected(*it))
    }

    fn old_value(&self, position: usize) -> Option<&'a Value> {
        self.previous[position].map(|old| &old.manifest.value)
    }

    fn value(&self, position: usize) -> &'a Value {
        &self.entries[position].manifest.value
    }
}

/// Returns a server with the same context and only some of the members.
fn part<'a>(server: &Server<'a>, is_member: impl Fn(&usize) -> bool) -> Server<'a> {
    let members = server.members.iter().copied().filter(is_member).collect();
    Server { members, context: server.context.clone(), cluster: server.cluster, ..Server::default() }
}
