//! The stages, labels and versions of traits.

use application::api::kinds::{APPLICATIONS, DEFINITION_REVISIONS, TRAIT_DEFINITIONS};
use client::resources::CONFIG_MAPS;

use super::{create, definition};
use crate::applications::fixture::Fixture;

#[tokio::test(start_paused = true)]
async fn post_dispatch_outputs_follow_the_workload_but_not_the_definition() {
    let f = Fixture::new().await;
    create(
        &f,
        definition("ComponentDefinition", "main", r#"output: {apiVersion: "v1", kind: "ConfigMap", data: a: "1"}"#),
    )
    .await;
    let template =
        r#"outputs: copy: {apiVersion: "v1", kind: "ConfigMap", metadata: name: "copy", data: context.output.data}"#;
    let mut mirror = definition("TraitDefinition", "mirror", template);
    mirror.set_at(&["spec", "stage"], "PostDispatch".into());
    create(&f, mirror).await;
    f.apply("app", "{}", "{components: [{name: c, type: main, traits: [{type: mirror}]}]}").await;
    f.phase("app", "running").await;
    f.edit(&TRAIT_DEFINITIONS, "mirror", "{spec: {schematic: {cue: {template: 'outputs: {}'}}}}").await;
    f.quiet().await;
    f.edit(&CONFIG_MAPS, "c", "{data: {b: '2'}}").await;
    f.data_is("copy", r#"{"a":"1","b":"2"}"#).await;
    f.quiet().await;
}

#[tokio::test(start_paused = true)]
async fn post_dispatch_outputs_keep_the_properties_that_a_step_applied() {
    let f = Fixture::new().await;
    create(&f, definition("ComponentDefinition", "main", r#"output: {apiVersion: "v1", kind: "ConfigMap"}"#)).await;
    let template = r#"outputs: x: {apiVersion: "v1", kind: "ConfigMap", metadata: name: "route", data: parameter}"#;
    let mut route = definition("TraitDefinition", "route", template);
    route.set_at(&["spec", "stage"], "PostDispatch".into());
    create(&f, route).await;
    let step = r#"import "vela/oam"
        apply: oam.#ApplyComponent & {$params: value: {name: "c", type: "main", traits: [{type: "route", properties: host: "prod"}]}}"#;
    create(&f, definition("WorkflowStepDefinition", "promote", step)).await;
    let spec = "{components: [{name: c, type: main, traits: [{type: route, properties: {host: base}}]}],
        workflow: {steps: [{name: s, type: promote}]}}";
    f.apply("app", "{}", spec).await;
    f.phase("app", "running").await;
    f.quiet().await;
    f.data_is("route", r#"{"host":"prod"}"#).await;
}

#[tokio::test(start_paused = true)]
async fn versioned_types_are_labelled_and_selected_with_or_without_the_version() {
    let f = Fixture::new().await;
    let mut main = definition("ComponentDefinition", "main", r#"output: {apiVersion: "v1", kind: "ConfigMap"}"#);
    // KubeVela ignores a health policy in this place.
    main.set_at(&["spec", "extension", "healthPolicy"], "isHealth: false".into());
    create(&f, main).await;
    let template = r#"outputs: x: {apiVersion: "v1", kind: "ConfigMap", metadata: name: context.name + "-x"}"#;
    let mut extra = definition("TraitDefinition", "extra", template);
    extra.set_at(&["spec", "status", "healthPolicy"], "isHealth: context.outputs.x != _|_".into());
    create(&f, extra).await;
    for name in ["extra", "extra-v1"] {
        let policy = format!(
            "{{type: garbage-collect, properties: {{rules: [{{selector: {{traitTypes: [{name}]}}, strategy: never}}]}}}}"
        );
        f.apply(
            name,
            "{}",
            &format!(
                "{{components: [{{name: {name}, type: main@v1, traits: [{{type: extra@v1}}]}}], policies: [{policy}]}}"
            ),
        )
        .await;
        f.phase(name, "running").await;
        f.delete(&APPLICATIONS, name).await;
        f.gone(&APPLICATIONS, name).await;
        assert_eq!(
            f.get(&CONFIG_MAPS, &format!("{name}-x")).await.unwrap().label("trait.oam.dev/type"),
            Some("extra-v1")
        );
    }
}

#[tokio::test(start_paused = true)]
async fn versions_that_are_replaced_immediately_get_revisions() {
    let f = Fixture::new().await;
    create(&f, definition("TraitDefinition", "quick", "patch: {}")).await;
    f.until("the controller runs", async |f: &Fixture| f.get(&DEFINITION_REVISIONS, "quick-v1").await).await;
    for minor in 0..10 {
        f.edit(&TRAIT_DEFINITIONS, "quick", &format!("{{spec: {{version: 1.{minor}.0}}}}")).await;
    }
    for name in (0..10).map(|minor| format!("quick-v1.{minor}.0")) {
        f.until(&name, async |f: &Fixture| f.get(&DEFINITION_REVISIONS, &name).await).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_health_policy_sees_only_the_outputs_of_its_own_trait() {
    let f = Fixture::new().await;
    create(&f, definition("ComponentDefinition", "main", r#"output: {apiVersion: "v1", kind: "ConfigMap"}"#)).await;
    for name in ["disk", "disk-volume"] {
        let template = format!(r#"outputs: "{name}": {{apiVersion: "v1", kind: "ConfigMap"}}"#);
        let mut attached = definition("TraitDefinition", name, &template);
        attached.set_at(&["spec", "status", "healthPolicy"], "isHealth: len(context.outputs) == 1".into());
        create(&f, attached).await;
    }
    f.apply("app", "{}", "{components: [{name: c, type: main, traits: [{type: disk}, {type: disk-volume}]}]}").await;
    f.phase("app", "running").await;
}
