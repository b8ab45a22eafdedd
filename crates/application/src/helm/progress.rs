//! What an operation has done so far, and the decisions that follow from it. Performs no I/O.

use std::collections::{HashMap, HashSet};

use http::StatusCode;
use keeper::internal::prune::Rules;
use keeper::internal::removal::Clearance;
use keeper::internal::removal::links::{Volume, used_secrets, used_volumes};
use object::Value;

use super::handover::Handover;
use super::inventory::Role;
use super::leftovers::Leftovers;
use super::record::Record;
use super::rollback::{Name, Rollback};
use crate::policy::is_kept_by_helm;
use crate::tracker::ResourceKey;

/// The state of one Helm process. It lasts across reconciliations.
#[derive(Default)]
pub(super) struct Progress {
    pub expected: Expected,
    /// Whether Helm undoes the operation if it fails.
    pub is_atomic: bool,
    /// The objects of the release that Helm may delete: those that garbage collection has given up, and those that this
    /// operation has created, for `atomic` and `cleanupOnFail`.
    pub deletable: HashSet<ResourceKey>,
    /// The objects whose deletion takes the claims of the written workloads along, by the names of the Secrets that these use.
    /// `None` stands for claims that outlast their StatefulSet.
    pub needs: HashMap<String, Vec<Option<ResourceKey>>>,
    /// The kinds and names of the hooks of the new revision.
    pub hooks: HashSet<Name>,
    /// The paths of the objects whose deletion was not forwarded. They are reported as gone, or Helm would wait for that.
    pub spared: HashSet<String>,
    /// The data of the held Secrets that Helm has changed. They are in no revision from which `atomic` could restore it.
    pub held_data: HashMap<ResourceKey, Value>,
    pub rollback: Rollback,
    pub handover: Handover,
    /// Whether the release has found an object to take over from the previous version.
    pub has_inherited: bool,
    pub leftovers: Leftovers,
    /// Whether the operation has received its slot.
    pub has_started: bool,
    /// Whether Helm has stored the revision that it rendered. It reads the history again only to execute an earlier one.
    pub has_rendered: bool,
    /// Whether Helm has seen a revision that is not trusted. It will try to delete the objects that this one lists.
    pub has_read_untrusted: bool,
    /// Whether a write of a revision, a hook or an object of the manifest was sent.
    pub has_written: bool,
    /// The Job or Pod that Helm waits for.
    pub hook: Option<Name>,
    /// The paths whose last request met an outage.
    pub outages: HashSet<String>,
    /// The data of the Secrets that templates have looked up, which an error can quote.
    pub looked_up: Vec<Value>,
    pub outcome: Option<Outcome>,
}

/// The content that the new revision must have.
#[derive(Default)]
pub(super) enum Expected {
    /// Any; an uninstallation creates no revision.
    #[default]
    Any,
    Values(Value),
    /// That of the revision with this fingerprint.
    Revision(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Succeeded,
    Failed(String),
}

impl Expected {
    /// Returns why a revision must not be stored. Helm stores it before it runs a hook or applies a template.
    pub fn objection(&self, record: &Record) -> Option<&'static str> {
        match self {
            Expected::Values(values) if record.status() != "pending-rollback" && !record.has_values(values) => {
                Some("Helm did not read the values as they were given, so the release was not changed")
            }
            Expected::Revision(fingerprint) if record.fingerprint() != *fingerprint => {
                Some("the revision to restore has been edited, so the release was not changed")
            }
            _ => None,
        }
    }
}

impl Progress {
    /// Notes whether a request has met an outage.
    pub fn note_request(&mut self, path: &str, is_outage: bool) {
        match is_outage {
            true => self.outages.insert(path.to_owned()),
            false => self.outages.remove(path),
        };
    }

    /// Notes the Secrets that the claims of a written object need. The claims of a workload that Helm keeps stay.
    pub fn note_needs(&mut self, key: &ResourceKey, object: &Value, rules: &Rules) {
        let key_of =
            |volume: &Volume| ResourceKey { cluster: key.cluster.clone(), object: volume.key(&key.object.namespace) };
        let volumes = Vec::from_iter(used_volumes(&key.object, object).iter().map(key_of));
        if rules.reads_neighbours() && is_kept_by_helm(object) {
            self.deletable.retain(|created| !volumes.contains(created));
        }
        for secret in used_secrets(object) {
            self.needs
                .entry(secret.to_owned())
                .or_default()
                .extend(volumes.iter().map(|it| rules.is_data(&it.object, object).then(|| it.clone())));
        }
    }

    /// Returns whether a read can be forwarded without the gatekeeper.
    pub fn is_plain_read(&self, uri: &http::Uri) -> bool {
        let path = uri.path();
        let name = path.rsplit('/').next().unwrap_or_default();
        (is_watch(uri) || !is_of_secrets(path))
            && !self.spared.contains(path)
            && !self.rollback.hides_name(name)
            && !self.handover.has_name(name)
            && !self.leftovers.has_name(name)
    }

    /// Describes what a running operation waits for.
    pub fn activity(&self) -> String {
        match &self.hook {
            _ if !self.has_started => "waits for other Helm operations to finish".to_owned(),
            Some((kind, name)) => format!("waits for its hook {kind} {name}"),
            None => "is running".to_owned(),
        }
    }
}

/// Returns whether a response shows an outage. Helm continues without the discovery of an unavailable API group, so that
/// explains no failure.
pub(super) fn is_outage(path: &str, status: StatusCode) -> bool {
    let segments: Vec<&str> = path.split('/').collect();
    let is_of_objects = matches!(segments[..], ["", "api", _, _, ..] | ["", "apis", _, _, _, ..]);
    is_of_objects && (status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS)
}

pub(super) fn is_watch(uri: &http::Uri) -> bool {
    uri.query().is_some_and(|query| query.split('&').any(|it| it == "watch=true"))
}

pub(super) fn is_of_secrets(path: &str) -> bool {
    let segments: Vec<&str> = path.split('/').collect();
    matches!(segments[..], ["", "api", "v1", "secrets"] | ["", "api", "v1", "namespaces", _, "secrets", ..])
}

/// What is known about an object that Helm asks to delete.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deletion {
    pub role: Role,
    /// Whether it is in [`Progress::deletable`], and takes no other data with it.
    pub is_deletable: bool,
    /// False if only a revision that is not trusted may have led Helm to it, or if the previous version still needs it.
    pub is_in_reach: bool,
    /// Whether the new revision has a hook of its kind and name.
    pub becomes_hook: bool,
    pub is_data: bool,
    /// The permission to delete it, if no policy, limit or held object can make garbage collection retain it.
    pub clearance: Option<Clearance>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// The request is sent.
    Forward,
    /// It has left the manifest. It is no longer healed, and is deleted.
    Prune(Clearance),
    /// It stays, and Helm receives a success.
    Spare,
}

impl Deletion {
    pub fn decide(self) -> Fate {
        match self.role {
            _ if self.is_deletable => Fate::Forward,
            _ if !self.is_in_reach => Fate::Spare,
            Role::Record => Fate::Forward,
            _ if self.is_data => Fate::Spare,
            Role::Hook => Fate::Forward,
            _ if self.becomes_hook => Fate::Forward,
            Role::Member => self.clearance.map_or(Fate::Spare, Fate::Prune),
            Role::Prerequisite => Fate::Spare,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kept_workload_retains_its_new_claim_and_its_password() {
        for policy in ["keep", "none"] {
            let pod = format!(
                "{{apiVersion: v1, kind: Pod, metadata: {{name: db, annotations: {{helm.sh/resource-policy: {policy}}}}},
                  spec: {{volumes: [{{secret: {{secretName: password}}}}, {{persistentVolumeClaim: {{claimName: data}}}}]}}}}"
            );
            let pod = object::yaml::parse(pod.as_bytes()).unwrap();
            let key = crate::tracker::Entry::of(&pod).unwrap().key();
            let claim = ResourceKey { object: Volume::Claim("data".into()).key(""), ..key.clone() };
            let mut progress = Progress { deletable: [claim].into(), ..Progress::default() };
            progress.note_needs(&key, &pod, &Rules { keeps_data: true, ..Rules::default() });
            assert_eq!((progress.deletable.is_empty(), progress.needs["password"].len()), (policy == "keep", 1));
        }
    }
    use crate::helm::record::tests::record;
    use crate::helm::yaml;

    #[test]
    fn helm_deletes_no_data_that_existed_before() {
        for (role, facts, expected) in [
            (Role::Member, "collectable", Fate::Prune(Clearance::TO_REPLACE)),
            (Role::Member, "", Fate::Spare),
            (Role::Member, "collectable data", Fate::Spare),
            (Role::Member, "collectable untrusted", Fate::Spare),
            (Role::Member, "deletable data", Fate::Forward),
            (Role::Member, "hook", Fate::Forward),
            (Role::Member, "hook data", Fate::Spare),
            (Role::Hook, "hook", Fate::Forward),
            (Role::Hook, "hook data", Fate::Spare),
            (Role::Hook, "hook data deletable", Fate::Forward),
            (Role::Hook, "untrusted", Fate::Spare),
            (Role::Record, "", Fate::Forward),
            (Role::Prerequisite, "collectable", Fate::Spare),
        ] {
            let deletion = Deletion {
                role,
                is_deletable: facts.contains("deletable"),
                is_in_reach: !facts.contains("untrusted"),
                becomes_hook: facts.contains("hook"),
                is_data: facts.contains("data"),
                clearance: facts.contains("collectable").then_some(Clearance::TO_REPLACE),
            };
            assert_eq!(deletion.decide(), expected, "{role:?} {facts}");
        }
    }

    #[test]
    fn only_the_expected_revision_is_stored() {
        let revision = |status, rest| record(&format!("{{info: {{status: {status}}}, {rest}}}"));
        let values = Expected::Values(yaml("a: 1"));
        let restored = Expected::Revision(revision("superseded", "manifest: m, config: {a: 1}").fingerprint());
        for (expected, status, rest, is_accepted) in [
            (&values, "pending-upgrade", "config: {a: 1}", true),
            (&values, "pending-upgrade", "config: {}", false),
            (&values, "pending-rollback", "config: {}", true),
            (&restored, "pending-rollback", "version: 3, manifest: m, config: {a: 1}", true),
            (&restored, "pending-rollback", "manifest: other, config: {a: 1}", false),
            (&restored, "pending-rollback", "manifest: m, config: {a: 2}", false),
        ] {
            assert_eq!(expected.objection(&revision(status, rest)).is_none(), is_accepted, "{status} {rest}");
        }
    }

    #[test]
    fn an_overloaded_server_is_an_outage_but_a_broken_api_group_is_not() {
        for (path, code, expected) in [
            ("/api/v1/namespaces/a/configmaps/settings", 503, true),
            ("/apis/apps/v1/namespaces/a/deployments/web", 429, true),
            ("/apis/apps/v1/namespaces/a/deployments/web", 404, false),
            ("/apis/metrics.k8s.io/v1beta1", 503, false),
            ("/openapi/v3/apis/metrics.k8s.io/v1beta1", 503, false),
        ] {
            assert_eq!(is_outage(path, StatusCode::from_u16(code).unwrap()), expected, "{path} {code}");
        }
    }

    #[test]
    fn reads_of_secrets_and_spared_objects_need_the_gatekeeper() {
        let progress = Progress { spared: ["/api/v1/namespaces/a/pods/old".to_owned()].into(), ..Progress::default() };
        for (target, expected) in [
            ("/apis/apps/v1/namespaces/a/deployments/web", true),
            ("/api/v1/namespaces/a/secrets?watch=true", true),
            ("/api/v1/namespaces/a/secrets?labelSelector=owner%3Dhelm", false),
            ("/api/v1/secrets", false),
            ("/api/v1/namespaces/a/pods/old", false),
        ] {
            assert_eq!(progress.is_plain_read(&target.parse().unwrap()), expected, "{target}");
        }
    }
}
