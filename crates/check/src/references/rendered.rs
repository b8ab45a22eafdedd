//! The objects that KubeVela Applications render, as users and targets of references.

use super::name;
use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::Manifest;
use crate::inventory::pairing::Revision;
use crate::inventory::{Entry, Site};
use crate::repository::fields::{list, text};
use crate::review::{self, Renderings};
use crate::settings::Settings;
use crate::{parallel, platform};
use object::Value;
use std::collections::{BTreeMap, HashSet};

/// The rendered objects of one revision.
pub(super) struct Rendered<'a> {
    revision: Revision<'a>,
    /// Each object, with the position of its Application.
    objects: Vec<(usize, Manifest)>,
}

impl<'a> Rendered<'a> {
    /// Renders the Applications that apply all their objects in their own cluster and namespace. Only a review does that.
    pub fn of(revision: Revision<'a>, settings: &Settings) -> Self {
        let is_wanted = |entry: &Entry| {
            let object = &entry.manifest.value;
            settings.reviews && platform::is_application(object) && review::placement(object).is_empty()
        };
        let applications = Vec::from_iter(revision.entries.iter().enumerate().filter(|(_, entry)| is_wanted(entry)));
        let namespace = &settings.options.namespace;
        let renderings = Renderings::on_demand(revision, namespace);
        let objects = parallel::map(&applications, |(position, application)| {
            let as_manifest = |mut value: Value| {
                // The other objects of its deployer have no namespace either.
                if application.manifest.value.namespace().is_empty() && value.namespace() == namespace {
                    value.remove_at(&["metadata", "namespace"]);
                }
                (*position, Manifest { value, ..application.manifest.clone() })
            };
            Vec::from_iter(renderings.after(application).unwrap_or_default().objects.into_iter().map(as_manifest))
        });
        Rendered { revision, objects: objects.into_iter().flatten().collect() }
    }

    /// Returns the entries of the revision, followed by those of the rendered objects.
    pub fn entries(&self) -> Vec<Entry<'_>> {
        self.revision.entries.iter().copied().chain(self.own_entries().map(|(_, entry)| entry)).collect()
    }

    fn own_entries(&self) -> impl Iterator<Item = (&Entry<'a>, Entry<'_>)> {
        self.objects.iter().map(|(position, manifest)| {
            let application = &self.revision.entries[*position];
            (application, Entry { manifest, ..*application })
        })
    }

    /// Returns the objects that the `current` revision no longer renders, with their current sites. Those of an Application
    /// that is orphaned or accepted are left out.
    pub fn deleted<'r>(
        &'r self,
        current: &Rendered,
        change: &super::Change<'r>,
        settings: &Settings,
    ) -> Vec<(&'r Site, Entry<'r>)> {
        let applications = current.objects.iter().map(|(position, _)| change.pairing.previous.get(*position));
        let rendered_again: HashSet<_> = applications.flatten().flatten().collect();
        let remaining: HashSet<_> =
            current.own_entries().map(|(_, it)| (&it.deployer.site, name(it.manifest))).collect();
        let removed: HashSet<_> = change.deleted.iter().map(|(_, entry)| entry.index).collect();
        let mut deleted = Vec::new();
        for ((position, _), (application, entry)) in self.objects.iter().zip(self.own_entries()) {
            let site = change.pairing.site(entry.deployer);
            if (rendered_again.contains(position) || removed.contains(&application.index))
                && !review::is_accepted(settings, application.manifest, site)
                && !remaining.contains(&(site, name(entry.manifest)))
            {
                deleted.push((site, entry));
            }
        }
        deleted
    }

    /// Reports the Applications that render an object of another one. KubeVela rejects that without a policy for it.
    pub fn conflicts(&self) -> Vec<(usize, Diagnostic)> {
        let may_share = |application: &Entry| {
            let mut policies = list(&application.manifest.value, &["spec", "policies"]).iter();
            policies.any(|policy| ["read-only", "shared-resource"].contains(&text(policy, &["type"])))
        };
        let mut owners: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for ((position, _), (application, entry)) in self.objects.iter().zip(self.own_entries()) {
            if entry.deployer.site.is_cluster && !may_share(application) {
                owners.entry((&entry.deployer.site, entry.manifest.qualified_name())).or_default().push(*position);
            }
        }
        let name = |position: &usize| self.revision.entries[*position].manifest.qualified_name();
        let mut found = Vec::new();
        for ((_, object), positions) in owners.iter().filter(|(_, positions)| positions.len() > 1) {
            for position in positions {
                let Some(other) = positions.iter().map(name).find(|other| *other != name(position)) else { continue };
                let message = format!("{other} renders {object} too, so only the first of them can apply it");
                found.push((*position, Diagnostic::new(Severity::Warning, "", message).caused_by(Cause::Reference)));
            }
        }
        found
    }

    /// Moves the diagnostic of a rendered object to its Application. `position` is among [`Self::entries`].
    pub fn attribute(&self, position: usize, diagnostic: Diagnostic) -> (usize, Diagnostic) {
        let rendered = position.checked_sub(self.revision.entries.len()).and_then(|it| self.objects.get(it));
        let Some((application, object)) = rendered else { return (position, diagnostic) };
        let message = format!("{} {}: {}", object.kind(), object.name(), diagnostic.message);
        (*application, Diagnostic { field: String::new(), message, ..diagnostic })
    }
}
