//! Renders a generator, and marks the Secrets and ConfigMaps whose values would be lost with them.

use crate::resources::block::{Block, Generator};
use crate::resources::inventory::RANDOM;
use crate::resources::render::{self, Moment, Rendered};
use keeper::Identity;
use keeper::internal::prune::{GENERATED, holds_values};
use keeper::tracking::CREATED_BY;
use object::{Map, Value};
use runtime::runner::compute;
use std::time::Duration;
use template::Data;

/// The fields of a Secret or ConfigMap that have its values.
const VALUES: [&str; 3] = ["data", "stringData", "binaryData"];
/// A value that is valid in each of them.
const OTHER: &str = "YW5vdGhlciB2YWx1ZQ==";
/// A delay that changes the time in any format.
const LATER: Duration = Duration::from_secs(400 * 86_400 + 3_661);

/// The inputs of a generator for one namespace or tenant, apart from its context.
pub(super) struct Rendering<'a> {
    /// The indexes of the block and of the generator.
    pub place: (usize, usize),
    pub block: &'a Block,
    pub generator: &'a Generator,
    pub variables: &'a [(&'a str, &'a Value)],
    pub moment: &'a Moment,
    /// The namespace of all targets, unless each names its own.
    pub namespace: Option<&'a str>,
    /// Whether a CRD without the field may have pruned the policy that would have preserved a generated key.
    pub lacks_policy: bool,
}

impl Rendering<'_> {
    /// Returns the marked targets.
    pub fn targets(&self, context: &Map) -> Result<Vec<Rendered>, String> {
        let mut targets = self.render(context, Duration::ZERO)?;
        // Otherwise, every rendering replaces the values anyway.
        let can_preserve = self.block.condition.is_some() || !self.block.context.is_empty();
        if self.lacks_policy || can_preserve && targets.iter().any(|target| has_values(&target.object)) {
            // A password can be derived from the time, whereas a timestamp in a ConfigMap alone is not data.
            let has_secret =
                targets.iter().filter_map(|it| Identity::of(&it.object)).any(|id| id.kind.kind == "Secret");
            let delay = if has_secret && self.block.condition.is_some() { LATER } else { Duration::ZERO };
            for (target, again) in targets.iter_mut().zip(self.render(context, delay)?) {
                if self.lacks_policy && *target != again {
                    target.origin += RANDOM;
                }
                if has_values(&target.object) && values(&target.object) != values(&again.object) {
                    mark(target);
                }
            }
            self.mark_reused(&mut targets, context);
        }
        Ok(targets)
    }

    /// Marks the targets that get their values from their own live objects, wherever those values first came from. In someone
    /// else's object, only a value with a random default counts, because the others are derived from the owner's keys.
    fn mark_reused(&self, targets: &mut [Rendered], context: &Map) {
        let is_candidate = |live: &Value| live.annotation(GENERATED).is_none() && has_values(live);
        let loaded = context.values().filter_map(Value::as_array).flatten();
        let own = Vec::from_iter(loaded.filter(|live| self.find(targets, live).is_some() && is_candidate(live)));
        let (created, adopted): (Vec<_>, Vec<_>) = own.into_iter().partition(|live| live.label(CREATED_BY).is_some());
        let altered =
            self.render_with(context, &created, |values| values.iter_mut().for_each(|(_, it)| *it = OTHER.into()));
        let [first, second] = [(); 2].map(|()| self.render_with(context, &adopted, |values| *values = Map::new()));
        let differs = |one, other, live| self.find(one, live).map(values) != self.find(other, live).map(values);
        let mut reused = Vec::from_iter(created.into_iter().filter(|live| differs(targets, &altered, live)));
        reused.extend(adopted.into_iter().filter(|live| differs(&first, &second, live)));
        for live in reused {
            targets.iter_mut().filter(|target| self.describes(&target.object, live)).for_each(mark);
        }
    }

    /// Renders after a `change` of the values in some `objects` of the context. A template that then fails has no targets, which
    /// also shows that it reads those values.
    fn render_with(&self, context: &Map, objects: &[&Value], change: impl Fn(&mut Map)) -> Vec<Rendered> {
        if objects.is_empty() {
            return Vec::new();
        }
        let mut context = context.clone();
        let loaded = context.iter_mut().filter_map(|(_, loaded)| loaded.as_array_mut()).flatten();
        for live in loaded.filter(|live| objects.contains(&&**live)) {
            VALUES.iter().for_each(|field| change(live.object_entry(field)));
        }
        self.render(&context, Duration::ZERO).unwrap_or_default()
    }

    /// Renders with a new seed. Otherwise all tenants would receive the same generated keys.
    fn render(&self, context: &Map, delay: Duration) -> Result<Vec<Rendered>, String> {
        let mut moment = Moment { now: self.moment.now + delay, ..*self.moment };
        getrandom::fill(&mut moment.seed).map_err(|error| format!("failed to get random data: {error}"))?;
        let data = Data::Members(context.iter().chain(self.variables.iter().copied()).collect());
        compute(|| render::generator(self.place, self.generator, &data, &moment))
    }

    fn find<'t>(&self, targets: &'t [Rendered], live: &Value) -> Option<&'t Value> {
        targets.iter().map(|target| &target.object).find(|target| self.describes(target, live))
    }

    fn describes(&self, target: &Value, live: &Value) -> bool {
        target.name() == live.name()
            && self.namespace.unwrap_or(target.namespace()) == live.namespace()
            && ["apiVersion", "kind"].iter().all(|field| target.get(field) == live.get(field))
    }
}

fn has_values(object: &Value) -> bool {
    Identity::of(object).is_some_and(|id| holds_values(&id.object()))
}

fn values(object: &Value) -> [Option<&Value>; 3] {
    VALUES.map(|field| object.get(field))
}

fn mark(target: &mut Rendered) {
    target.object.set_at(&["metadata", "annotations", GENERATED], "true".into());
}
