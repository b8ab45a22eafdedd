//! Finds the parts of an Application to which releases 0.2 and 0.3 give different meanings.

use std::collections::BTreeSet;

use object::Value;

use super::Version;
use super::preview::AnyCluster;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::semantics::{ANNOTATION, Semantics};
use crate::api::spec::{Component, bare};
use crate::health::{self, observe};
use crate::policy::placement::{self, overridden_under};
use crate::render::{Context, Definitions, propagates};
use crate::workflow::{self, Mode, Step};

/// The most differences of one kind that are reported.
const MAX_REPORTED: usize = 5;

impl Version {
    /// Returns a warning for each difference, unless the annotation or a flag has selected a meaning.
    pub fn meaning_warnings(&self) -> Vec<String> {
        if Semantics::are_explicit(&self.application) {
            return Vec::new();
        }
        let advise =
            |difference| format!("{difference}; to choose, set the annotation {ANNOTATION} to \"0.2\" or \"0.3\"");
        self.meaning_differences().into_iter().map(advise).collect()
    }

    /// Describes how this version, which has the meaning of 0.3, differs from its meaning in 0.2.
    pub fn meaning_differences(&self) -> Vec<String> {
        // Under 0.2, the objects keep their own metadata, so one rendering shows what would be replaced.
        let mut context = self.context(&format!("{}-v1", self.application.name()));
        context.annotations.insert(ANNOTATION, "0.2");
        let followed = self.followed_plain_components();
        let objects = match followed.is_empty() && inherited(&context).next().is_none() {
            true => Vec::new(),
            // Validation reports the errors.
            false => self.preview(&context, &AnyCluster).map(|preview| preview.objects).unwrap_or_default(),
        };
        let all =
            [unawaited(&followed, &objects), self.override_differences(), self.replaced_metadata(&context, &objects)];
        all.into_iter().flat_map(|differences| differences.into_iter().take(MAX_REPORTED)).collect()
    }

    fn override_differences(&self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        let environments = self.plan.all().filter(|step| bare(&step.kind) == "deploy2env").filter_map(|step| {
            let properties = workflow::environment(&self.application, &step.properties).ok()?;
            placement::of_step(&self.application, &properties).ok()
        });
        for policies in self.deploy_policies().chain(environments) {
            let under = |semantics| overridden_under(semantics, self.components.clone(), &policies);
            let (Ok(before), Ok(now)) = (under(Semantics::V0_2), under(Semantics::V0_3)) else { continue };
            let mut names: Vec<&str> =
                policies.iter().filter(|it| it.kind != "topology").map(|it| it.name.as_str()).collect();
            names.dedup();
            let cause = format!("{} {}", if names.len() == 1 { "policy" } else { "policies" }, names.join(", "));
            for Component { name, kind, .. } in before.iter().filter(|component| !now.contains(component)) {
                let is_retyped = self.components.iter().any(|it| it.name == *name && it.kind != *kind);
                found.insert(match now.iter().any(|it| it.name == *name) {
                    false => format!("{cause}: component {name} is not deployed, but Stanchion 0.2 deployed it"),
                    true if is_retyped => format!(
                        "{cause}: component {name} loses its traits and dependencies with its type, but Stanchion 0.2 kept them"
                    ),
                    true => format!(
                        "{cause}: component {name} is overridden by a part of its name, but Stanchion 0.2 matched only whole names"
                    ),
                });
            }
        }
        found
    }

    fn replaced_metadata(&self, context: &Context, objects: &[Value]) -> BTreeSet<String> {
        let has_other = |object: &Value, (part, key, value): (&str, &str, &Value)| {
            object.at(&["metadata", part, key]).is_some_and(|own| own != value)
        };
        if !objects.iter().any(|object| inherited(context).any(|entry| has_other(object, entry))) {
            return BTreeSet::new();
        }
        // The object of a step or a policy keeps its metadata under both meanings.
        let now = self.preview(&self.context(&context.revision), &AnyCluster).map(|it| it.objects).unwrap_or_default();
        let describe = |entry @ (part, key, _): (&str, &str, &Value)| {
            let (object, _) =
                objects.iter().zip(&now).find(|(old, new)| has_other(old, entry) && !has_other(new, entry))?;
            let what = part.trim_end_matches('s');
            Some(format!(
                "the Application's {what} {key} replaces that of {}, but Stanchion 0.2 kept the object's value",
                named(object)
            ))
        };
        inherited(context).filter_map(describe).collect()
    }

    /// Returns the plain components, and the steps that apply one object, after which something else is ordered.
    fn followed_plain_components(&self) -> Vec<Followed> {
        let mut found = Vec::new();
        for step in self.plan.all() {
            let applied = self.applied_by(step);
            for component in applied.iter().filter(|it| observe::is_plain(self.definitions.component(&it.kind))) {
                let dependent =
                    applied.iter().find(|it| it.depends_on.contains(&component.name) || it.takes_from(component));
                let follower = dependent.map(|it| format!("component {}", it.name));
                let follower = follower.or_else(|| Some(format!("step {}", self.follower_of(step)?.name)));
                let reads_status =
                    step.outputs.iter().chain(&component.outputs).any(|(_, from)| from.contains("status"));
                found.extend(
                    follower
                        .filter(|_| !reads_status)
                        .map(|follower| Followed { component: component.clone(), follower }),
                );
            }
        }
        found
    }

    fn applied_by(&self, step: &Step) -> Vec<Component> {
        match bare(&step.kind) {
            "apply-component" => {
                let name = step.properties.str_at(&["component"]).unwrap_or(&step.name);
                self.components.iter().filter(|component| component.name == name).cloned().collect()
            }
            "deploy" => placement::of_step(&self.application, &step.properties)
                .and_then(|policies| self.overridden(&policies))
                .unwrap_or_default(),
            "apply-object" => {
                vec![Component { name: step.name.clone(), kind: step.kind.clone(), ..Component::default() }]
            }
            _ => Vec::new(),
        }
    }

    /// Returns a step that starts only after `step`, or after its group.
    fn follower_of(&self, step: &Step) -> Option<&Step> {
        let plan = &self.plan;
        let group = plan.steps.iter().find(|group| group.sub_steps.iter().any(|it| it.name == step.name));
        let (siblings, mode) = group.map_or((&plan.steps, plan.mode), |group| (&group.sub_steps, plan.sub_mode));
        let takes_output =
            |other: &Step| other.inputs.iter().any(|(from, _)| step.outputs.iter().any(|(name, _)| name == from));
        let follower = match mode {
            Mode::StepByStep => siblings.iter().skip_while(|it| it.name != step.name).nth(1),
            Mode::Dag => plan.all().find(|it| it.depends_on.contains(&step.name) || takes_output(it)),
        };
        follower.or_else(|| self.follower_of(group?))
    }
}

/// A plain component, and a description of a component or a step that is ordered after it.
struct Followed {
    component: Component,
    follower: String,
}

fn unawaited(followed: &[Followed], objects: &[Value]) -> BTreeSet<String> {
    let describe = |Followed { component, follower }: &Followed| {
        let is_own =
            |it: &&Value| it.label(names::COMPONENT) == Some(&component.name) && it.label(names::TRAIT_TYPE).is_none();
        let differs = |(index, object): &(usize, &Value)| {
            let is_awaited = |semantics| observe::is_awaited(&component.kind, *index, object, semantics);
            health::takes_time(object) && is_awaited(Semantics::V0_2) && !is_awaited(Semantics::V0_3)
        };
        let (_, object) = objects.iter().filter(is_own).enumerate().find(differs)?;
        Some(format!(
            "{follower} does not wait for {}, which has no annotation {}, but Stanchion 0.2 waited until it was healthy",
            named(object),
            names::WAIT_FOR_HEALTH
        ))
    };
    followed.iter().filter_map(describe).collect()
}

/// Returns the part of the metadata, the key and the value of everything that replaces the value of an object.
fn inherited(context: &Context) -> impl Iterator<Item = (&'static str, &str, &Value)> {
    [("labels", &context.labels), ("annotations", &context.annotations)]
        .into_iter()
        .flat_map(|(part, entries)| entries.iter().map(move |(key, value)| (part, key, value)))
        .filter(|(_, key, value)| *key != names::WAIT_FOR_HEALTH && propagates(key, value, context))
}

fn named(object: &Value) -> String {
    format!("{} {}", object.kind(), object.name())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::definition::catalog::Catalogue;

    const JOB: &str = "{apiVersion: batch/v1, kind: Job, metadata: {name: migrate}}";
    const WEB: &str = "{name: web, type: worker, properties: {image: a}}";

    async fn warnings(metadata: &str, spec: &str) -> Result<String, String> {
        let text = format!("{{metadata: {{name: a, namespace: default, {metadata}}}, spec: {spec}}}");
        let (catalogue, application) = (Catalogue::offline(&[]), object::yaml::parse(text.as_bytes()).unwrap());
        let mut version = Version::resolve(&catalogue, &application, None).await.map_err(|stopped| stopped.why)?;
        version.load_definitions(&catalogue, true).await?;
        version.validate()?;
        Ok(version.meaning_warnings().join("\n"))
    }

    fn plain(object: &str) -> String {
        format!("{{name: first, type: k8s-objects, properties: {{objects: [{object}]}}}}")
    }

    #[tokio::test]
    async fn each_difference_is_reported_and_nothing_else() {
        let (job, dependent) = (plain(JOB), WEB.replace("type:", "dependsOn: [first], type:"));
        let awaited =
            plain(&JOB.replace("migrate", "migrate, annotations: {app.stanchion.dev/wait-for-health: 'true'}"));
        let map = "{apiVersion: v1, kind: ConfigMap, metadata: {name: c, labels: {team: b}}}";
        let steps = |steps: &str| format!("{{components: [{job}], workflow: {{steps: [{steps}]}}}}");
        let (apply, pause) =
            ("{name: s, type: apply-component, properties: {component: first}}", "{name: next, type: suspend}");
        let admin = WEB.replace("web", "web-admin").replace("type:", "traits: [{type: scaler}], type:");
        let policy = |properties: &str| {
            format!(
                "{{components: [{WEB}, {admin}], policies: [{{name: o, type: override, properties: {properties}}}]}}"
            )
        };
        let renamed = |name: &str| policy(&format!("{{components: [{{name: '{name}', properties: {{image: b}}}}]}}"));
        let step_object = format!(
            "{{components: [], workflow: {{steps: [{{name: s, type: apply-object, properties: {{value: {map}}}}}]}}}}"
        );
        let binding =
            policy("{envs: [{name: e, patch: {components: [{name: web, type: worker, properties: {image: b}}]}}]}")
                .replace("type: override", "type: env-binding");
        for (metadata, spec, expected) in [
            ("", format!("{{components: [{job}, {dependent}]}}"), "step web does not wait for Job migrate"),
            (
                "",
                format!(
                    "{{components: [{job}, {dependent}], policies: [{{name: t, type: topology, properties: {{clusters: [local]}}}}]}}"
                ),
                "component web does not wait",
            ),
            ("", steps(&format!("{apply}, {pause}")), "step next does not wait"),
            (
                "",
                steps(&format!("{{name: g, type: step-group, subSteps: [{apply}]}}, {pause}")),
                "step next does not wait",
            ),
            (
                "",
                steps(&format!("{{name: s, type: apply-object, properties: {{value: {JOB}}}}}, {pause}")),
                "step next does not wait",
            ),
            ("", steps(&format!("{pause}, {apply}")), ""),
            ("", format!("{{components: [{job}, {WEB}]}}"), ""),
            ("", format!("{{components: [{awaited}, {dependent}]}}"), ""),
            ("", format!("{{components: [{}, {dependent}]}}", plain(map)), ""),
            (
                "annotations: {app.stanchion.dev/wait-for-health: 'false'}",
                format!("{{components: [{job}, {dependent}]}}"),
                "",
            ),
            ("", renamed("web"), "policy o: component web-admin is overridden by a part of its name"),
            ("", binding, "component web-admin is overridden"),
            ("", renamed("^web$"), ""),
            ("", renamed("web*"), ""),
            ("", policy("{components: [{name: web-admin, type: task, properties: {image: b}}]}"), "loses its traits"),
            ("", policy("{selector: []}"), "component web is not deployed"),
            (
                "labels: {team: a}",
                format!("{{components: [{}]}}", plain(map)),
                "label team replaces that of ConfigMap c",
            ),
            ("labels: {team: b, other: a}", format!("{{components: [{}]}}", plain(map)), ""),
            ("labels: {team: a}", step_object, ""),
        ] {
            let found = warnings(metadata, &spec).await.unwrap();
            assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{metadata} {spec}: {found}");
            for selected in ["0.2", "0.3"].into_iter().filter(|_| !metadata.contains("annotations")) {
                assert_eq!(
                    warnings(&format!("annotations: {{{ANNOTATION}: '{selected}'}}, {metadata}"), &spec).await.unwrap(),
                    ""
                );
            }
        }
    }

    #[tokio::test]
    async fn unknown_semantics_are_rejected() {
        let error = warnings(&format!("annotations: {{{ANNOTATION}: '0.1'}}"), "{components: []}").await.unwrap_err();
        assert_eq!(error, format!(r#"annotation {ANNOTATION}: must be "0.2" or "0.3", not "0.1""#));
    }
}
