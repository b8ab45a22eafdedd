//! Rollbacks after the cluster, the history or the spec has changed.

use application::Options;
use application::api::{kinds, names};
use application::internal::operations::Awaited;
use application::ops::rollback::rollback;
use application::ops::workflow::{self, Control};
use client::resources::CONFIG_MAPS;
use keeper::internal::prune::Rules;
use object::Value;
use runtime::internal::Semantics;

use super::deletion::{CLAIMS, Hub, PROD, objects};
use super::fixture::{Fixture, component, condition, spec, with};

fn settings(value: u32) -> String {
    component("a", "a", &format!("{{value: '{value}'}}"))
}

fn published(version: &str) -> String {
    format!("{{{}: '{version}'}}", names::PUBLISH_VERSION)
}

async fn roll_back(f: &Fixture) -> String {
    let target = rollback(&f.client, "default", "app", None).await.unwrap().revision;
    f.ready("app").await;
    f.quiet().await;
    target
}

async fn value_in(hub: &Hub, cluster: &str) -> Option<String> {
    let found = hub.clusters[cluster].api(&CONFIG_MAPS).find("default", "a").await.unwrap()?;
    found.str_at(&["data", "value"]).map(str::to_owned)
}

#[tokio::test(start_paused = true)]
async fn a_rollback_goes_to_the_clusters_that_are_selected_today() {
    let hub = Hub::new(&["eu", "us", "asia"], Rules::default()).await;
    let version = |value| with(&[settings(value)], &format!("policies: [{PROD}]"));
    hub.label("asia", "test").await;
    hub.f.quiet().await;
    hub.deploy(&published("v1"), &version(1)).await;
    hub.label("us", "test").await;
    hub.f.quiet().await;
    hub.deploy(&published("v2"), &version(2)).await;
    hub.label("asia", "prod").await;
    hub.f.until("the new cluster has v2", async |_| value_in(&hub, "asia").await).await;
    hub.f.quiet().await;
    roll_back(&hub.f).await;
    let values = [value_in(&hub, "eu").await, value_in(&hub, "us").await, value_in(&hub, "asia").await];
    assert_eq!(values.each_ref().map(Option::as_deref), [Some("1"), None, Some("1")]);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_from_a_failed_version_leaves_a_cluster_that_is_no_longer_selected() {
    let hub = Hub::new(&["eu", "us"], Rules::default()).await;
    hub.deploy("{}", &with(&[settings(1)], &format!("policies: [{PROD}]"))).await;
    hub.label("us", "test").await;
    hub.f.quiet().await;
    let unready = "{name: web, type: webservice, properties: {image: web}}".to_owned();
    hub.f.apply("app", "{}", &with(&[settings(2), unready], &format!("policies: [{PROD}]"))).await;
    hub.f.phase("app", "runningWorkflow").await;
    assert_eq!(value_in(&hub, "us").await.as_deref(), Some("1"));
    roll_back(&hub.f).await;
    assert_eq!((value_in(&hub, "eu").await.as_deref(), value_in(&hub, "us").await), (Some("1"), None));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_keeps_the_size_of_a_claim() {
    for pin in [|_| "{}".to_owned(), published] {
        let f = Fixture::new().await;
        let classes = f.client.resource_of("storage.k8s.io/v1", "StorageClass").await.unwrap().unwrap();
        let class =
            Fixture::parse("{metadata: {name: growing}, provisioner: example.com/disk, allowVolumeExpansion: true}");
        f.client.api(&classes).create("", &class).await.unwrap();
        for (value, version) in [(1, "v1"), (2, "v2")] {
            let claim = format!(
                "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data}},
                  spec: {{storageClassName: growing, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: {value}Gi}}}}}}}}"
            );
            f.apply("app", &pin(version), &spec(&[settings(value), objects("db", &claim)])).await;
            f.ready("app").await;
            f.edit_part(
                &CLAIMS,
                "data",
                &format!("{{status: {{phase: Bound, capacity: {{storage: {value}Gi}}}}}}"),
                "status",
            )
            .await;
        }
        roll_back(&f).await;
        f.data_is("a", r#"{"value":"1"}"#).await;
        let claim = f.get(&CLAIMS, "data").await.unwrap();
        assert_eq!(claim.str_at(&["spec", "resources", "requests", "storage"]), Some("2Gi"));
        assert_eq!(condition(&f.ready("app").await, "StateKeep").0, "");
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_ends_the_pin_of_a_rollback_and_another_pin_is_reported() {
    let f = Fixture::new().await;
    for (value, annotations) in [(1, published("1.4.0+Build_7")), (2, "{}".to_owned())] {
        f.apply("app", &annotations, &spec(&[settings(value)])).await;
        f.ready("app").await;
    }
    roll_back(&f).await;
    f.data_is("a", r#"{"value":"1"}"#).await;
    f.apply("app", "{}", &spec(&[settings(3)])).await;
    assert_eq!(f.ready("app").await.annotation(names::PUBLISH_VERSION), None);
    assert_eq!(f.data("a").await, r#"{"value":"3"}"#);

    for (value, expected) in [(4, ""), (5, "True"), (4, "")] {
        f.apply("app", &published("v4"), &spec(&[settings(value)])).await;
        assert_eq!(condition(&f.ready("app").await, "EditPinned").0, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_pin_of_a_rollback_reports_that_it_hides_a_policy() {
    let f = Fixture::new().await;
    let set = |value: u32| format!("properties: {{components: [{}]}}", settings(value));
    let policy = format!(
        "{{apiVersion: core.oam.dev/v1alpha1, kind: Policy, metadata: {{name: o}}, type: override, {}}}",
        set(1)
    );
    f.client.api(&kinds::POLICIES).create("default", &Fixture::parse(&policy)).await.unwrap();
    let steps = "workflow: {steps: [{name: d, type: deploy, properties: {policies: [o]}}]}";
    f.apply("app", "{}", &with(&[settings(0)], steps)).await;
    f.ready("app").await;
    f.edit(&kinds::POLICIES, "o", &format!("{{{}}}", set(2))).await;
    f.data_is("a", r#"{"value":"2"}"#).await;
    f.quiet().await;
    roll_back(&f).await;
    f.edit(&kinds::POLICIES, "o", &format!("{{{}}}", set(3))).await;
    f.quiet().await;
    let application = f.ready("app").await;
    assert_eq!(condition(&application, "EditPinned").0, "True");
    let mut awaited = Awaited::new(application, Semantics::V0_4);
    awaited.include(&[f.get(&kinds::POLICIES, "o").await.unwrap()]);
    assert!(awaited.hidden_change(&f.client).await.unwrap().unwrap().contains("Policy o") && awaited.is_strict());

    f.edit(&kinds::APPLICATIONS, "app", &format!("{{metadata: {{annotations: {{{}: null}}}}}}", names::ROLLBACK_TO))
        .await;
    f.data_is("a", r#"{"value":"3"}"#).await;
    f.quiet().await;
    assert_eq!(condition(&f.ready("app").await, "EditPinned").0, "");
}

#[tokio::test(start_paused = true)]
async fn failed_runs_neither_evict_nor_discredit_the_last_good_version() {
    let f = Fixture::with(Options { revision_limit: 2, ..Options::default() }).await;
    let steps = "workflow: {steps: [{name: approve, type: suspend}, {name: a, type: apply-component, properties: {component: a}}]}";
    let end = async |control, phase| {
        f.phase("app", "workflowSuspending").await;
        workflow::control(&f.client, "default", "app", control).await.unwrap();
        f.phase("app", phase).await;
    };
    f.apply("app", "{}", &with(&[settings(1)], steps)).await;
    end(Control::Resume(None), "running").await;
    workflow::restart(&f.client, "default", "app").await.unwrap();
    end(Control::Terminate, "workflowTerminated").await;
    for value in 2..6 {
        f.apply("app", "{}", &with(&[settings(value)], steps)).await;
        end(Control::Terminate, "workflowTerminated").await;
    }
    f.apply("app", "{}", &spec(&[settings(6)])).await;
    f.ready("app").await;
    f.gone(&kinds::REVISIONS, "app-v4").await;
    let good = f.get(&kinds::REVISIONS, "app-v1").await.unwrap();
    assert_eq!(good.at(&["status", "succeeded"]), Some(&Value::Bool(true)));
    assert_eq!(rollback(&f.client, "default", "app", None).await.unwrap().revision, "app-v1");
}
