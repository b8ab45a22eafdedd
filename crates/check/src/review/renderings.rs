//! The objects that KubeVela Applications render before and after a change.

use crate::input::{qualified_name, type_of};
use crate::inventory::Entry;
use crate::inventory::pairing::{Pairing, Revision};
use crate::parallel;
use crate::platform::{self, Preview};
use object::{Map, Value, json};
use std::collections::HashMap;

/// The objects of each Application that may render others in the other revision. Each is rendered once.
#[derive(Default)]
pub(crate) struct Renderings<'a> {
    /// The definitions of the previous and of the current revision.
    definitions: [Vec<&'a Entry<'a>>; 2],
    namespace: &'a str,
    /// The key is the address of an entry. The value is `None` if some objects are unknown.
    objects: HashMap<usize, Option<Preview>>,
}

fn address(entry: &Entry) -> usize {
    std::ptr::from_ref(entry).addr()
}

impl<'a> Renderings<'a> {
    pub fn new(old: Revision<'a>, new: Revision<'a>, pairing: &Pairing<'a>, namespace: &'a str) -> Self {
        let of_kind = |revision: Revision<'a>, is_wanted: fn(&Value) -> bool| -> Vec<&'a Entry<'a>> {
            revision.entries.iter().filter(|entry| is_wanted(&entry.manifest.value)).collect()
        };
        let has_twin = |side: usize, entry: &'a Entry<'a>, all: &[Vec<&'a Entry<'a>>; 2]| {
            all[1 - side].iter().any(|other| {
                let (before, after) = if side == 0 { (entry, *other) } else { (*other, entry) };
                before.manifest.value == after.manifest.value && *pairing.site(before.deployer) == after.deployer.site
            })
        };
        let definitions = [old, new].map(|revision| of_kind(revision, platform::is_definition));
        let applications = [old, new].map(|revision| of_kind(revision, platform::is_application));
        let mut edited = Vec::new();
        for (side, all) in definitions.iter().enumerate() {
            let changed = all.iter().filter(|entry| !has_twin(side, entry, &definitions));
            edited.extend(changed.map(|entry| format!("\"{}", entry.manifest.name())));
        }
        // Only a rendering shows whether an Application has the target of an autoscaler. A Deployment has no claims of its own.
        let may_scale_data =
            |it: &Value| it.str_at(&["spec", "scaleTargetRef", "kind"]).is_some_and(|it| it != "Deployment");
        let autoscalers = [old, new].map(|revision| of_kind(revision, may_scale_data));
        let is_rescaled = (0..2).any(|side| autoscalers[side].iter().any(|entry| !has_twin(side, entry, &autoscalers)));
        let mut affected = Vec::new();
        for (side, all) in applications.iter().enumerate() {
            let is_affected = |entry: &&&'a Entry<'a>| {
                let text = json::to_string(&entry.manifest.value);
                is_rescaled || !has_twin(side, entry, &applications) || edited.iter().any(|name| text.contains(name))
            };
            affected.extend(all.iter().filter(is_affected).map(|entry| (side, *entry)));
        }
        let mut renderings = Renderings { definitions, namespace, objects: HashMap::new() };
        let objects = parallel::map(&affected, |(side, entry)| (address(entry), renderings.render(*side, entry)));
        renderings.objects.extend(objects);
        renderings
    }

    /// Returns those of a single revision. [`Self::after`] renders an Application each time.
    pub fn on_demand(revision: Revision<'a>, namespace: &'a str) -> Self {
        let definitions = revision.entries.iter().filter(|entry| platform::is_definition(&entry.manifest.value));
        Renderings { definitions: [Vec::new(), definitions.collect()], namespace, objects: HashMap::new() }
    }

    /// Returns the Secrets among the rendered objects.
    pub fn secrets(&self) -> impl Iterator<Item = &Value> {
        self.objects
            .values()
            .flatten()
            .flat_map(|preview| &preview.objects)
            .filter(|object| type_of(object).2 == "Secret")
    }

    /// Returns the object of an entry, followed by those that it renders if it is affected.
    pub(super) fn with_objects<'r>(&'r self, entry: &Entry<'r>) -> impl Iterator<Item = &'r Value> + use<'r> {
        let rendered = self.objects.get(&address(entry)).and_then(Option::as_ref).map(|preview| &preview.objects[..]);
        std::iter::once(&entry.manifest.value).chain(rendered.unwrap_or_default())
    }

    /// Returns whether an entry is an Application that is edited, or that may use an edited definition or autoscaler.
    pub fn is_affected(&self, entry: &Entry) -> bool {
        self.objects.contains_key(&address(entry))
    }

    /// Returns whether an entry is an affected Application that could not be rendered.
    pub(super) fn is_unknown(&self, entry: &Entry) -> bool {
        self.objects.get(&address(entry)).is_some_and(Option::is_none)
    }

    /// Returns the objects of an Application of the previous revision, unless some are unknown.
    pub(super) fn before(&self, entry: &Entry) -> Option<Preview> {
        self.objects.get(&address(entry)).map_or_else(|| self.render(0, entry), Clone::clone)
    }

    /// Like [`Self::before`], for the current revision.
    pub fn after(&self, entry: &Entry) -> Option<Preview> {
        self.objects.get(&address(entry)).map_or_else(|| self.render(1, entry), Clone::clone)
    }

    /// Returns the previous and the current objects of an Application, each under `rendered` and its name.
    pub(super) fn both(&self, old: &Entry, new: &Entry) -> Option<[Value; 2]> {
        Some([self.before(old)?, self.after(new)?].map(|Preview { objects, .. }| {
            let named: Map = objects.into_iter().map(|object| (qualified_name(&object), object)).collect();
            Map::from_iter([("rendered", named)]).into()
        }))
    }

    /// Renders an Application. A definition of its own site takes precedence over those of the same name elsewhere.
    fn render(&self, side: usize, application: &Entry) -> Option<Preview> {
        let (own, others): (Vec<&Entry>, Vec<&Entry>) =
            self.definitions[side].iter().copied().partition(|it| it.deployer.site == application.deployer.site);
        let is_hidden = |other: &Entry| own.iter().any(|it| it.manifest.name() == other.manifest.name());
        let visible = own.iter().chain(others.iter().filter(|other| !is_hidden(other)));
        let definitions: Vec<&Value> = visible.map(|entry| &entry.manifest.value).collect();
        platform::preview(&application.manifest.value, &definitions, self.namespace)
    }
}
