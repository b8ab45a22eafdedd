//! Validation of a version before anything is applied.

use std::collections::BTreeSet;

use super::Version;
use super::error::Fault;
use super::preview::AnyCluster;
use crate::api::error::Error;
use crate::api::spec::bare;
use crate::api::suggestion::did_you_mean;
use crate::cue_template::meter;
use crate::definition::validation::missing_parameters;
use crate::policy::{Policies, placement, schema};
use crate::render::Definitions;
use crate::workflow::Step;

impl Version {
    /// Checks the policies and the workflow, and renders everything that does not depend on the cluster.
    ///
    /// # Errors
    ///
    /// The first fault. Retrying does not help until the spec or a definition changes.
    pub fn validate(&self) -> Result<(), Error> {
        if self.application.at(&["spec", "components"]).and_then(object::Value::as_array).is_none() {
            return Err(Fault::NoComponents.into());
        }
        schema::validate(&self.application)?;
        Policies::parse(&self.application)?;
        let added = placement::overriding(&self.application);
        let components = self.components.iter().chain(&added);
        check_dependencies("component", components.map(|it| (it.name.as_str(), &it.depends_on[..])).collect())?;
        check_dependencies("step", self.plan.all().map(|it| (it.name.as_str(), &it.depends_on[..])).collect())?;
        self.plan.all().try_for_each(check_durations)?;
        self.preview(&self.context(&format!("{}-v1", self.application.name())), &AnyCluster).map(drop)
    }

    /// Checks that each required parameter of a component is set by its properties, an input or an override.
    pub fn check_required_parameters(&self) -> Result<(), Error> {
        let overrides = placement::overriding(&self.application);
        for component in &self.components {
            meter::check()?;
            let Some(definition) = self.definitions.component(&component.kind) else { continue };
            let mut missing =
                missing_parameters(definition, &component.properties, &self.context("").to_value(component))?;
            missing.retain(|path| {
                let path: Vec<&str> = path.split('.').collect();
                let inputs = self.plan.all().flat_map(|step| &step.inputs).chain(&component.inputs);
                let mut keys = inputs.map(|(_, key)| key.trim_start_matches("properties.").split(['.', '[']));
                !keys.any(|key| key.zip(&path).all(|(given, wanted)| given == *wanted))
                    && overrides.iter().all(|it| it.properties.at(&path).is_none())
            });
            if !missing.is_empty() {
                return Err(Fault::MissingParameters { component: component.name.clone(), paths: missing }.into());
            }
        }
        Ok(())
    }
}

/// Rejects a `dependsOn` that would wait forever: on an unknown name, or in a cycle.
fn check_dependencies(kind: &'static str, mut pending: Vec<(&str, &[String])>) -> Result<(), Fault> {
    let names = |nodes: &[(&str, &[String])]| nodes.iter().map(|node| node.0.to_owned()).collect::<BTreeSet<_>>();
    let known = names(&pending);
    for (name, needs) in &pending {
        if let Some(unknown) = needs.iter().find(|need| !known.contains(*need)) {
            let suggestion = did_you_mean(unknown, known.iter().map(String::as_str).filter(|other| other != name));
            return Err(Fault::UnknownDependency {
                kind,
                name: (*name).to_owned(),
                dependency: unknown.clone(),
                suggestion,
            });
        }
    }
    while !pending.is_empty() {
        let (waiting, count) = (names(&pending), pending.len());
        pending.retain(|(_, needs)| needs.iter().any(|need| waiting.contains(need)));
        if pending.len() == count {
            return Err(Fault::Cycle { kind, names: Vec::from_iter(waiting) });
        }
    }
    Ok(())
}

fn check_durations(step: &Step) -> Result<(), Fault> {
    let duration = step.properties.get("duration").filter(|it| !it.is_null() && bare(&step.kind) == "suspend");
    let duration = duration.map(|it| it.as_str().map_or_else(|| object::json::to_string(it), str::to_owned));
    for (field, text) in [("timeout", step.timeout.as_str()), ("duration", duration.as_deref().unwrap_or_default())] {
        if !text.is_empty() && object::duration::go(text).is_err() {
            return Err(Fault::Duration { step: step.name.clone(), field, text: text.to_owned() });
        }
    }
    Ok(())
}
