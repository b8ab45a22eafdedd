//! Topologies and overrides in one cluster.

use client::ListParams;
use client::resources::{CONFIG_MAPS, EVENTS};
use manager::application::kinds::APPLICATIONS;

use crate::applications::fixture::{Fixture, component, with};
use crate::applications::script::Step::{Create, Gone, Has, Phase, Ready, Says, Up};
use crate::applications::script::play;

const FIXED: &str = "{name: c, type: k8s-objects, properties: {objects: [{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: default}}]}}";

#[tokio::test(start_paused = true)]
async fn a_staging_step_leaves_production_alone() {
    let f = Fixture::new().await;
    let staging = f.place("staging").await;
    let policies = "policies: [{name: s, type: topology, properties: {namespace: staging}}, {name: p, type: topology, properties: {}}]";
    let steps =
        "[{type: deploy, properties: {policies: [s]}}, {type: suspend}, {type: deploy, properties: {policies: [p]}}]";
    f.apply("app", "{}", &with(&[FIXED.into()], &format!("{policies}, workflow: {{steps: {steps}}}"))).await;
    let app = f.phase("app", "workflowSuspending").await;
    assert!(staging.get(&CONFIG_MAPS, "a").await.is_some());
    assert_eq!(f.get(&CONFIG_MAPS, "a").await, None);
    let preview = application::ops::dry_run::render(&app, &[]).await.unwrap();
    assert_eq!(preview.objects.iter().map(|object| object.namespace()).collect::<Vec<_>>(), ["staging", "default"]);
}

#[tokio::test(start_paused = true)]
async fn the_namespace_of_a_step_replaces_that_of_an_object() {
    let f = Fixture::new().await;
    let (home, target) = (f.place("home").await, f.place("target").await);
    for (name, namespace) in [("a", "home"), ("b", "target")] {
        let step = format!("{{type: apply-component, properties: {{component: c, namespace: {namespace}}}}}");
        home.apply(name, "{}", &with(&[FIXED.into()], &format!("workflow: {{steps: [{step}]}}"))).await;
        home.ready(name).await;
    }
    assert!(home.get(&CONFIG_MAPS, "a").await.is_some() && target.get(&CONFIG_MAPS, "a").await.is_some());
    assert_eq!(f.get(&CONFIG_MAPS, "a").await, None);
}

fn overriding(components: &[&str], properties: &str) -> String {
    let components: Vec<String> = components.iter().map(|it| (*it).to_owned()).collect();
    with(&components, &format!("policies: [{{type: override, properties: {properties}}}]"))
}

#[tokio::test(start_paused = true)]
async fn overrides_follow_the_rules_of_kubevela() {
    let web =
        "{name: web, type: webservice, properties: {image: a}, traits: [{type: scaler, properties: {replicas: 4}}]}";
    let note = r#"{spec: {schematic: {cue: {template: 'output: {apiVersion: "v1", kind: "ConfigMap", data: k: parameter.k}'}},
        status: {healthPolicy: 'isHealth: context.output.data.k == parameter.k'}}}"#;
    let replicas = |count| Has("deployment/web", format!("{{spec: {{replicas: {count}}}}}"));
    let rows = vec![
        (
            "a trait without properties keeps them",
            vec![Up(overriding(&[web], "{components: [{name: web, traits: [{type: scaler}]}]}")), replicas(4)],
        ),
        (
            "another type replaces the traits",
            vec![
                Up(overriding(&[web], "{components: [{name: web, type: worker, properties: {image: b}}]}")),
                replicas(1),
            ],
        ),
        (
            "an empty selector selects nothing",
            vec![Up(overriding(&[&component("a", "a", "{}")], "{selector: []}")), Ready, Gone("map/a")],
        ),
        (
            "an environment without a selector selects everything",
            vec![
                Up(with(
                    &[component("a", "a", "{k: v}")],
                    "policies: [{type: env-binding, properties: {envs: [{name: e}]}}]",
                )),
                Has("map/a", "{data: {k: v}}".into()),
            ],
        ),
        (
            "an invalid expression is rejected",
            vec![Up(overriding(&[web], "{components: [{name: '(web'}]}")), Says("missing closing )")],
        ),
        (
            "health is assessed with the overridden properties",
            vec![
                Create("component/note", note.into()),
                Up(overriding(&["{name: a, type: note, properties: {k: a}}"], "{components: [{properties: {k: b}}]}")),
                Phase("running"),
                Has("map/a", "{data: {k: b}}".into()),
            ],
        ),
    ];
    play(&Fixture::new().await, "override", rows).await;
}

#[tokio::test(start_paused = true)]
async fn a_name_that_matches_other_components_is_reported() {
    let f = Fixture::new().await;
    let (web, admin) = (component("web", "a", "{}"), component("web-admin", "b", "{}"));
    f.apply("app", "{}", &overriding(&[&web, &admin], "{components: [{name: web}]}")).await;
    let is_warning = |text: &str| text.contains(r#"name "web" also matches web-admin"#);
    f.until("a warning Event", async |f: &Fixture| {
        let events = f.client.api(&EVENTS).list("default", &ListParams::default()).await.unwrap().items;
        events.iter().filter_map(|event| event.str_at(&["message"])).any(is_warning).then_some(())
    })
    .await;
    let preview = application::ops::dry_run::render(&f.get(&APPLICATIONS, "app").await.unwrap(), &[]).await.unwrap();
    assert!(preview.omissions.iter().any(|omission| is_warning(&omission.message)));
}
