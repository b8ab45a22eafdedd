//! Renders `testdata/cases.yaml` and compares the results with `testdata/expected.json`.

use object::{Map, Value, json, map, yaml};

use super::schematic::Schematic;
use super::{Context, Environment, render_in};
use crate::api::spec::{Component, list};
use crate::definition::catalog::Known;

#[test]
fn cue_definitions_follow_the_rules_for_patches_status_and_schemas() {
    let suite = yaml::parse(include_bytes!("testdata/cases.yaml")).unwrap();
    let results = json::parse(include_bytes!("testdata/expected.json")).unwrap();
    let mut differences = Vec::new();
    for (name, case) in suite.get("cases").and_then(Value::as_object).unwrap().iter() {
        let actual = outcome(name, case, case.get("component").or(suite.get("component")).unwrap())
            .map(|it| json::to_string(&it));
        let expected = json::to_string(results.get(name).unwrap());
        if actual.as_deref().unwrap_or("\"rejected\"") != expected {
            differences
                .push(format!("{name}:\n  expected {expected}\n  actual   {}", actual.unwrap_or_else(|error| error)));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

fn outcome(name: &str, case: &Value, template: &Value) -> Result<Value, String> {
    let define = |template: &Value| {
        let schematic = map! { "cue" => map! { "template" => template.clone() } };
        Value::from(map! { "spec" => map! { "schematic" => schematic, "status" => case.get("status").cloned() } })
    };
    let main = define(template);
    if name == "schema" {
        return Schematic::of(&main)?.parameter_schema();
    }
    let traits: Map = list(case, &["traits"])
        .iter()
        .enumerate()
        .map(|(index, template)| (format!("t{index}"), define(template)))
        .collect();
    let attached: Vec<Map> = traits.keys().map(|name| map! { "type" => name }).collect();
    let component = Component::read(&map! { "name" => "c", "type" => "main", "properties" => case.get("properties").cloned(), "traits" => attached }.into());
    let definitions = map! { "componentDefinitions" => map! { "main" => main.clone() }, "traitDefinitions" => traits };
    let context =
        Context { app: "app".into(), namespace: "default".into(), revision: "app-v1".into(), ..Context::default() };
    // The hashes were recorded for a component as the API server returns it.
    let (definitions, environment) =
        (Known::read(&map! { "spec" => definitions }.into()), Environment::default().deployed(true));
    let objects = render_in(&component, &definitions, &context, None, &environment).map_err(super::Error::from)?;
    if name == "status" {
        let live = map! { "output" => objects[0].clone(), "outputs" => map! { "extra" => objects[1].clone() } };
        let verdict = Schematic::of(&main)?.health(&component.properties, live.into()).unwrap();
        return Ok(
            map! { "healthy" => verdict.healthy, "message" => verdict.message, "details" => verdict.details }.into()
        );
    }
    Ok(objects
        .iter()
        .map(|object| (object.name(), object.get("spec").or(object.get("data")).cloned()))
        .collect::<Map>()
        .into())
}
