//! Traits that are rendered from the live workload.

use application::api::kinds::TRAIT_DEFINITIONS;
use client::resources::CONFIG_MAPS;

use super::{create, definition};
use crate::fixture::Fixture;

#[tokio::test]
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
