//! Large fleets: the requests of a creation and a restart, and trackers that outgrow one object.

use application::tracker::compression::Compression;
use client::ListParams;
use client::resources::{CONFIG_MAPS, DEPLOYMENTS};
use manager::application::{Options, kinds};
use object::Value;

use crate::applications::fixture::{Fixture, condition};

/// A Deployment and `count` ConfigMaps with `size` bytes each.
const TEMPLATE: &str = r#"
import "list"
import "strings"
parameter: {count: int, size: *1 | int}
output: {apiVersion: "apps/v1", kind: "Deployment", spec: {selector: matchLabels: a: "b", template: {
    metadata: labels: a: "b", spec: containers: [{name: "c", image: "i"}]}}}
outputs: {for i in list.Range(0, parameter.count, 1) {
    "c\(i)": {apiVersion: "v1", kind: "ConfigMap", metadata: name: "\(context.name)-\(i)", data: k: strings.Repeat("x", parameter.size)}
}}"#;
const DATA: &str = r#"{"k":"x"}"#;

async fn fixture(options: Options, health: &str) -> Fixture {
    let f = Fixture::with(options).await;
    let mut definition =
        Fixture::parse("{apiVersion: core.oam.dev/v1beta1, kind: ComponentDefinition, metadata: {name: set}}");
    definition.set_at(&["spec", "schematic", "cue", "template"], TEMPLATE.into());
    definition.set_at(&["spec", "status", "healthPolicy"], health.into());
    f.client.api(&kinds::COMPONENT_DEFINITIONS).create("default", &definition).await.unwrap();
    f
}

async fn deploy(f: &Fixture, name: &str, properties: &str) {
    f.apply(name, "{}", &format!("{{components: [{{name: {name}, type: set, properties: {properties}}}]}}")).await;
}

async fn stop(f: &mut Fixture) {
    f.running.abort();
    _ = (&mut f.running).await;
    f.quiet().await;
}

async fn parts(f: &Fixture) -> Vec<Value> {
    let params =
        ListParams { label_selector: "!app.oam.dev/name".into(), metadata_only: true, ..ListParams::default() };
    f.client.api(&kinds::TRACKERS).list("", &params).await.unwrap().items
}

#[tokio::test(start_paused = true)]
async fn a_creation_and_a_repair_read_nothing_that_they_already_have() {
    let f = fixture(Options::default(), "isHealth: context.output.spec.replicas == 1").await;
    deploy(&f, "first", "{count: 1}").await;
    f.ready("first").await;
    f.quiet().await;
    deploy(&f, "app", "{count: 7}").await;
    f.ready("app").await;
    let sent = f.sent();
    assert!(sent.len() <= 16, "{sent:#?}");

    f.quiet().await;
    f.delete(&CONFIG_MAPS, "app-3").await;
    f.data_is("app-3", DATA).await;
    f.until("the repair is reported", async |f: &Fixture| {
        (condition(&f.get(&kinds::APPLICATIONS, "app").await?, "DriftCorrected").0 == "True").then_some(())
    })
    .await;
    let mut sent = f.sent();
    sent.retain(|request| request.starts_with("GET") && request.contains("/configmaps/"));
    assert!(sent.iter().all(|request| request.ends_with("/app-3")), "{sent:#?}");
}

#[tokio::test(start_paused = true)]
async fn a_conflict_in_the_first_deployment_starts_no_workload_and_is_not_recorded() {
    let f = fixture(Options::default(), "").await;
    let foreign = Fixture::parse("{metadata: {name: app-1}, data: {k: theirs}}");
    f.client.api(&CONFIG_MAPS).create("default", &foreign).await.unwrap();
    deploy(&f, "app", "{count: 4}").await;
    let app = f.phase("app", "runningWorkflow").await;
    assert!(object::json::to_string(&app).contains("app-1 exists but not managed"), "{app:?}");
    assert_eq!(f.get(&DEPLOYMENTS, "app").await, None);
    let trackers = application::ops::resources::trackers(&f.client, &app).await.unwrap();
    let recorded: Vec<&str> = application::ops::resources::entries(&trackers).map(|it| &*it.identity.name).collect();
    assert_eq!(recorded, ["app-0", "app-2", "app-3"]);

    f.delete(&kinds::APPLICATIONS, "app").await;
    f.gone(&kinds::APPLICATIONS, "app").await;
    assert_eq!((f.data("app-0").await, f.data("app-1").await), (String::new(), r#"{"k":"theirs"}"#.to_owned()));
}

#[tokio::test(start_paused = true)]
async fn a_restart_finds_all_drift_in_lists() {
    let mut f = fixture(Options::default(), "isHealth: context.output.status.replicas == _|_").await;
    let names: Vec<String> = (0..12).map(|index| format!("a{index}")).collect();
    for name in &names {
        deploy(&f, name, "{count: 2}").await;
    }
    for name in &names {
        f.ready(name).await;
    }
    stop(&mut f).await;
    f.delete(&CONFIG_MAPS, "a1-0").await;
    f.edit(&CONFIG_MAPS, "a2-0", "{data: {k: edited}}").await;
    f.edit_part(&DEPLOYMENTS, "a3", "{status: {replicas: 1}}", "status").await;
    f.running = Fixture::start(&f.client);
    f.data_is("a1-0", DATA).await;
    f.data_is("a2-0", DATA).await;
    f.phase("a3", "unhealthy").await;
    let mut sent = f.sent();
    let is_about =
        |request: &str, name: &str| request.split('?').next().is_some_and(|it| it.contains(&format!("/{name}")));
    sent.retain(|request| names[4..].iter().any(|name| is_about(request, name)));
    assert_eq!(sent, Vec::<String>::new());

    // An object that was verified from a list is watched like any other.
    f.quiet().await;
    f.edit(&CONFIG_MAPS, "a9-1", "{data: {k: edited}}").await;
    f.data_is("a9-1", DATA).await;
}

#[tokio::test(start_paused = true)]
async fn a_large_tracker_continues_in_parts_up_to_the_limit() {
    let options = Options { compression: Compression::None, ..Options::default() };
    let mut f = fixture(options.clone(), "").await;
    deploy(&f, "app", "{count: 4, size: 450000}").await;
    f.ready("app").await;
    assert_eq!((f.trackers().await, parts(&f).await.len()), (vec!["app-v1-default".to_owned()], 3));
    let sent = f.sent();
    let is_record = |request: &str| request.starts_with("POST") && request.contains("/resourcetrackers");
    let after_the_record = sent.iter().rev().take_while(|it| !is_record(it));
    assert!(
        after_the_record.filter(|it| it.starts_with("POST") && it.contains("/configmaps")).count() >= 4,
        "{sent:#?}"
    );

    stop(&mut f).await;
    f.delete(&CONFIG_MAPS, "app-3").await;
    f.running = Fixture::run(&f.client, options);
    let exists = async |f: &Fixture| f.get(&CONFIG_MAPS, "app-3").await;
    f.until("the last object is restored", exists).await;

    deploy(&f, "app", "{count: 15, size: 900000}").await;
    let app = f.phase("app", "runningWorkflow").await;
    assert!(object::json::to_string(&app).contains("exceed the limit of 16 MiB"), "{:?}", app.get("status"));
    assert_ne!(condition(&app, "Ready").0, "True");
    assert_eq!(f.get(&CONFIG_MAPS, "app-4").await, None);
    f.delete(&CONFIG_MAPS, "app-3").await;
    f.until("the previous version is still healed", exists).await;

    deploy(&f, "app", "{count: 1}").await;
    f.gone(&CONFIG_MAPS, "app-3").await;
    f.until("the parts are collected", async |f: &Fixture| parts(f).await.is_empty().then_some(())).await;
}
