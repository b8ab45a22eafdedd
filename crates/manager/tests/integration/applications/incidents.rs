//! Rollbacks that must last, keep data, and go in the right direction.

use application::api::kinds;
use application::internal::operations::RollbackRequest;
use client::resources::{CONFIG_MAPS, DEPLOYMENTS, STATEFUL_SETS};
use keeper::internal::prune::Rules;
use object::Value;
use runtime::internal::Semantics;

use super::deletion::{CLAIMS, Hub, db, objects};
use super::fixture::{Fixture, component, condition, spec, with};
use super::rollouts::{AUTOMATIC, CLAIM, first_version, operations, pass, report, settings, web};

const HOLD: &str = "app.stanchion.dev/hold";

pub async fn hub(semantics: Semantics) -> Hub {
    Hub::new(&[], Rules { semantics, ..Rules::default() }).await
}

async fn roll_back(hub: &Hub, holds: bool) -> Result<String, String> {
    let result = operations(hub).rollback("default", "app", RollbackRequest { holds, ..Default::default() }).await;
    pass(10).await;
    result.map(|result| result.str_at(&["to"]).unwrap().to_owned()).map_err(|error| error.to_string())
}

/// Returns a component with an Application that has these components.
pub fn child(components: &[String]) -> String {
    let kind = "apiVersion: core.oam.dev/v1beta1, kind: Application";
    objects("child", &format!("{{{kind}, metadata: {{name: child}}, spec: {}}}", spec(components)))
}

/// Returns a component with a StatefulSet. With `Delete`, it deletes the claims of the Pods that it removes.
pub fn database(replicas: i64, when_scaled: &str) -> String {
    let set = format!(
        "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db}}, spec: {{replicas: {replicas},
          persistentVolumeClaimRetentionPolicy: {{whenScaled: {when_scaled}}}, selector: {{matchLabels: {{app: db}}}},
          template: {{metadata: {{labels: {{app: db}}}}, spec: {{containers: [{{name: db, image: db}}]}}}},
          volumeClaimTemplates: [{CLAIM}]}}}}"
    );
    objects("db", &set)
}

/// Applies a spec, and reports its StatefulSet as ready.
pub async fn deploy_database(hub: &Hub, annotations: &str, components: &[String]) {
    hub.f.apply("app", annotations, &spec(components)).await;
    pass(5).await;
    let set = hub.f.get(&STATEFUL_SETS, "db").await.unwrap();
    let generation = set.at(&["metadata", "generation"]).and_then(Value::as_int).unwrap();
    let count = replicas(hub).await;
    let status = format!(
        "{{status: {{observedGeneration: {generation}, replicas: {count}, readyReplicas: {count}, availableReplicas: {count},
          currentReplicas: {count}, updatedReplicas: {count}}}}}"
    );
    hub.f.edit_part(&STATEFUL_SETS, "db", &status, "status").await;
    pass(5).await;
}

pub async fn replicas(hub: &Hub) -> i64 {
    hub.f.get(&STATEFUL_SETS, "db").await.unwrap().at(&["spec", "replicas"]).and_then(Value::as_int).unwrap()
}

#[tokio::test(start_paused = true)]
async fn only_values_that_others_write_end_a_hold() {
    for is_of_child in [false, true] {
        let hub = hub(Semantics::V0_4).await;
        let external = Fixture::parse("{metadata: {name: external}, data: {v: 'n: 1'}}");
        hub.f.client.api(&CONFIG_MAPS).create("default", &external).await.unwrap();
        // This stands in for a release, so that the test needs no Helm.
        hub.define("false", "").await;
        let sources = "[{kind: ConfigMap, name: own, key: v}, {kind: ConfigMap, name: external, key: v}]";
        let reader = format!("{{name: reader, type: db, properties: {{valuesFrom: {sources}}}}}");
        for value in [1, 2] {
            let own = component("own", "own", &format!("{{v: 'n: {value}'}}"));
            hub.deploy("{}", &spec(&[if is_of_child { child(&[own]) } else { own }, reader.clone()])).await;
            pass(5).await;
        }
        roll_back(&hub, true).await.unwrap();
        pass(700).await;
        assert_eq!(hub.f.data("own").await, r#"{"v":"n: 1"}"#);
        assert!(hub.app().await.annotation(HOLD).is_some());
        hub.f.edit(&CONFIG_MAPS, "external", "{data: {v: 'n: 2'}}").await;
        hub.f
            .edit(&kinds::APPLICATIONS, "app", "{metadata: {annotations: {app.stanchion.dev/values-applied: now}}}")
            .await;
        hub.f.data_is("own", r#"{"v":"n: 2"}"#).await;
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_policy_that_others_write_ends_a_hold() {
    let policy = |name: &str, selector: &str| {
        format!(
            "{{apiVersion: core.oam.dev/v1alpha1, kind: Policy, metadata: {{name: {name}}}, type: override,
              properties: {{selector: [{selector}]}}}}"
        )
    };
    let hub = hub(Semantics::V0_4).await;
    hub.put(&kinds::POLICIES, "external", Fixture::parse(&policy("external", "a, own"))).await;
    hub.deploy("{}", &spec(&[settings(0), objects("own", &policy("own", "a, own"))])).await;
    let workflow = "workflow: {steps: [{name: all, type: deploy, properties: {policies: [own, external]}}]}";
    hub.deploy("{}", &with(&[settings(2), objects("own", &policy("own", "own, a"))], workflow)).await;
    pass(10).await;
    let request = RollbackRequest { to: Some("app-v1"), holds: true, ..Default::default() };
    operations(&hub).rollback("default", "app", request).await.unwrap();
    pass(700).await;
    assert_eq!(hub.f.data("a").await, r#"{"value":"0"}"#);
    hub.put(&kinds::POLICIES, "external", Fixture::parse(&policy("external", "own, a"))).await;
    hub.f.data_is("a", r#"{"value":"2"}"#).await;
}

#[tokio::test(start_paused = true)]
async fn a_rollback_keeps_the_replicas_whose_claims_would_be_deleted() {
    for (semantics, is_automatic, [first, second], expected) in [
        (Semantics::V0_4, true, ["Delete", "Delete"], 3),
        (Semantics::V0_4, false, ["Delete", "Delete"], 1),
        (Semantics::V0_5, false, ["Delete", "Retain"], 3),
        (Semantics::V0_5, false, ["Retain", "Delete"], 1),
    ] {
        let hub = hub(semantics).await;
        let annotations = if is_automatic { AUTOMATIC } else { "{}" };
        deploy_database(&hub, annotations, &[settings(1), database(1, first)]).await;
        deploy_database(&hub, annotations, &[settings(2), database(3, second), web()]).await;
        if !is_automatic {
            roll_back(&hub, false).await.unwrap();
        }
        pass(700).await;
        assert_eq!(hub.f.data("a").await, r#"{"value":"1"}"#);
        assert_eq!(replicas(&hub).await, expected, "{semantics:?} {is_automatic} {first}");
        deploy_database(&hub, annotations, &[settings(3), database(2, "Delete")]).await;
        // An edit from one replica to two does not ask for the deletion of the third claim.
        assert_eq!(
            replicas(&hub).await,
            if is_automatic || semantics == Semantics::V0_5 { expected.max(2) } else { 2 }
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_to_the_held_revision_keeps_what_the_automatic_one_has_kept() {
    for holds in [false, true] {
        let hub = hub(Semantics::V0_4).await;
        deploy_database(&hub, AUTOMATIC, &[settings(1), database(1, "Delete")]).await;
        deploy_database(&hub, AUTOMATIC, &[settings(2), database(3, "Delete"), web()]).await;
        pass(100).await;
        assert!(hub.app().await.annotation(HOLD).is_some());
        let request = RollbackRequest { to: Some("1"), holds, ..Default::default() };
        operations(&hub).rollback("default", "app", request).await.unwrap();
        pass(700).await;
        assert_eq!((replicas(&hub).await, hub.app().await.annotation(HOLD).is_some()), (3, holds));
    }
}

#[tokio::test(start_paused = true)]
async fn a_version_that_can_be_rolled_back_scales_no_claim_away() {
    for semantics in [Semantics::V0_4, Semantics::V0_5] {
        let hub = hub(semantics).await;
        deploy_database(&hub, AUTOMATIC, &[database(3, "Delete")]).await;
        deploy_database(&hub, AUTOMATIC, &[database(1, "Delete")]).await;
        assert_eq!(replicas(&hub).await, 3);
        assert!(condition(&hub.app().await, "DataKept").1.contains("scale it yourself"));
        hub.f.edit(&STATEFUL_SETS, "db", "{spec: {replicas: 1}}").await;
        pass(10).await;
        assert_eq!((replicas(&hub).await, condition(&hub.app().await, "DataKept").1), (1, String::new()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_does_not_recreate_a_claim() {
    let rule = "{selector: {resourceTypes: [PersistentVolumeClaim]}, strategy: {recreateFields: [spec.accessModes]}}";
    let policies = format!("policies: [{{name: r, type: resource-update, properties: {{rules: [{rule}]}}}}]");
    for (semantics, annotations) in [(Semantics::V0_4, AUTOMATIC), (Semantics::V0_5, "{}")] {
        let hub = hub(semantics).await;
        hub.deploy(annotations, &with(&[settings(1), objects("db", CLAIM)], &policies)).await;
        let changed = objects("db", &CLAIM.replace("ReadWriteOnce", "ReadWriteMany"));
        hub.f.apply("app", annotations, &with(&[settings(2), changed, web()], &policies)).await;
        if annotations == AUTOMATIC {
            hub.has_event("DataKept").await;
            hub.f.delete(&CLAIMS, "data").await;
        }
        let recreated = async |_: &Fixture| {
            let claim = hub.claims().await.remove("/default/data")?;
            (claim.at(&["spec", "accessModes"]) == Some(&Fixture::parse("[ReadWriteMany]"))).then_some(claim)
        };
        let before = hub.f.until("the edit recreates the claim", recreated).await;
        if annotations != AUTOMATIC {
            roll_back(&hub, false).await.unwrap();
        }
        pass(700).await;
        hub.f.phase("app", "running").await;
        assert_eq!(hub.f.data("a").await, r#"{"value":"1"}"#);
        assert_eq!(hub.claims().await["/default/data"].meta_str("uid"), before.meta_str("uid"));
    }
}

#[tokio::test(start_paused = true)]
async fn the_automatic_rollback_of_a_parent_keeps_the_data_of_its_child() {
    let hub = hub(Semantics::V0_4).await;
    hub.deploy(AUTOMATIC, &spec(&[child(&[settings(1)])])).await;
    pass(5).await;
    hub.f.apply("app", AUTOMATIC, &spec(&[child(&[settings(2), objects("db", CLAIM)]), web()])).await;
    pass(700).await;
    assert_eq!(hub.f.data("a").await, r#"{"value":"1"}"#);
    assert_eq!(Vec::from_iter(hub.claims().await.into_keys()), ["/default/data"]);
}

#[tokio::test(start_paused = true)]
async fn the_child_of_a_version_that_can_be_rolled_back_deletes_no_data() {
    let hub = hub(Semantics::V0_4).await;
    hub.deploy(AUTOMATIC, &spec(&[child(&[settings(1), objects("db", CLAIM)])])).await;
    pass(5).await;
    let uid = hub.claims().await["/default/data"].meta_str("uid").to_owned();
    hub.f.apply("app", AUTOMATIC, &spec(&[child(&[settings(2)]), web()])).await;
    pass(30).await;
    assert_eq!(hub.claims().await["/default/data"].meta_str("uid"), uid);
    pass(700).await;
    assert_eq!(hub.f.data("a").await, r#"{"value":"1"}"#);
    assert_eq!(hub.claims().await["/default/data"].meta_str("uid"), uid);
}

#[tokio::test(start_paused = true)]
async fn data_outlasts_the_rollback_period_until_the_version_is_healthy() {
    let hub = hub(Semantics::V0_5).await;
    hub.deploy(AUTOMATIC, &spec(&[settings(1), objects("db", CLAIM)])).await;
    hub.f.apply("app", AUTOMATIC, &spec(&[settings(2), web()])).await;
    report(&hub.f, true).await;
    pass(30).await;
    let pause = Some(std::time::Duration::from_secs(700));
    application::internal::operations::pause(&hub.f.client, "default", "app", pause).await.unwrap();
    hub.f.quiet().await;
    report(&hub.f, false).await;
    pass(800).await;
    assert_eq!(hub.f.get(&CLAIMS, "data").await.unwrap().meta_str("deletionTimestamp"), "");
    report(&hub.f, true).await;
    pass(590).await;
    assert_eq!(hub.f.get(&CLAIMS, "data").await.unwrap().meta_str("deletionTimestamp"), "");
    pass(10).await;
    hub.expect("").await;
}

#[tokio::test(start_paused = true)]
async fn with_the_new_semantics_rollbacks_only_go_back() {
    for (semantics, holds, second) in
        [(Semantics::V0_4, false, "app-v3"), (Semantics::V0_5, false, "app-v1"), (Semantics::V0_5, true, "app-v1")]
    {
        let hub = first_version(semantics, "{}").await;
        for value in [2, 3] {
            pass(5).await;
            hub.deploy("{}", &spec(&[settings(value)])).await;
        }
        pass(5).await;
        assert_eq!(roll_back(&hub, holds).await.unwrap(), "app-v2");
        assert_eq!(roll_back(&hub, holds).await.unwrap(), second);
        let is_refused = roll_back(&hub, holds).await.is_err_and(|error| error.contains("was not rolled back"));
        assert_eq!(is_refused, semantics == Semantics::V0_5);
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_that_the_server_would_reject_changes_nothing() {
    let hub = first_version(Semantics::V0_4, "{}").await;
    let frozen = component("old", "old", "{key: value}").replace(" data:", " immutable: true, data:");
    hub.deploy("{}", &spec(&[settings(2), frozen])).await;
    let error = roll_back(&hub, false).await.unwrap_err();
    assert!(error.contains("ConfigMap default/old cannot be applied"), "{error}");
    assert_eq!(hub.f.data("a").await, r#"{"value":"2"}"#);
}

#[tokio::test(start_paused = true)]
async fn a_hold_outlasts_a_replacement_with_the_same_spec() {
    let hub = first_version(Semantics::V0_4, "{}").await;
    hub.deploy("{}", &spec(&[settings(2)])).await;
    roll_back(&hub, true).await.unwrap();
    let replace = async || {
        let mut application = hub.app().await;
        application.remove_at(&["metadata", "annotations"]);
        hub.f.client.api(&kinds::APPLICATIONS).update(&application).await.unwrap();
        pass(10).await;
        hub.f.data("a").await
    };
    assert_eq!(replace().await, r#"{"value":"1"}"#);
    hub.f.edit(&kinds::APPLICATIONS, "app", &format!("{{metadata: {{annotations: {{{HOLD}: null}}}}}}")).await;
    hub.f.data_is("a", r#"{"value":"2"}"#).await;
    hub.f.quiet().await;
    assert_eq!(replace().await, r#"{"value":"2"}"#);
}

#[tokio::test(start_paused = true)]
async fn only_an_edit_of_the_replicas_deletes_claims_unless_they_are_kept() {
    const KEEP: &str = "{prune.stanchion.dev/keep: 'true'}";
    for (semantics, annotations, declared, expected) in [
        (Semantics::V0_5, "{}", 3, 1),
        (Semantics::V0_5, "{}", 1, 3),
        (Semantics::V0_5, "{prune.stanchion.dev/confirm: 'true'}", 3, 3),
        (Semantics::V0_4, KEEP, 3, 3),
        (Semantics::V0_4, "{}", 1, 1),
    ] {
        let hub = hub(semantics).await;
        deploy_database(&hub, annotations, &[settings(1), database(declared, "Delete")]).await;
        hub.f.edit(&STATEFUL_SETS, "db", "{spec: {replicas: 3}}").await;
        let edited = database(1, "Delete").replace("image: db", "image: 'db:2'");
        deploy_database(&hub, annotations, &[settings(2), edited]).await;
        assert_eq!(replicas(&hub).await, expected, "{semantics:?} {annotations} {declared}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_definition_does_not_recreate_a_claim() {
    let rule =
        "{selector: {resourceTypes: [PersistentVolumeClaim]}, strategy: {recreateFields: [metadata.labels.class]}}";
    let policies = format!("policies: [{{name: r, type: resource-update, properties: {{rules: [{rule}]}}}}]");
    let (hub, mut uids) = (hub(Semantics::V0_5).await, Vec::new());
    // The third version also edits the component, but not that field.
    for (class, version, value) in [("a", 1, 0), ("b", 2, 0), ("b", 3, 1)] {
        hub.define("true", &format!("name: \"data\", labels: class: \"{class}\"")).await;
        hub.deploy("{}", &with(&[settings(version), db("db", &format!("value: {value}"))], &policies)).await;
        uids.push(hub.claims().await["/default/data"].meta_str("uid").to_owned());
    }
    uids.dedup();
    assert_eq!(uids.len(), 1);
    hub.has_event("DataKept").await;
}

#[tokio::test(start_paused = true)]
async fn a_workflow_that_omits_a_component_does_not_delete_its_data() {
    let (hub, components) = (hub(Semantics::V0_5).await, [settings(1), objects("db", CLAIM)]);
    hub.deploy("{}", &spec(&components)).await;
    let workflow = "workflow: {steps: [{name: only, type: apply-component, properties: {component: a}}]}";
    hub.deploy("{}", &with(&components, workflow)).await;
    hub.expect("/default/data; held /default/data NotRemovedByEdit").await;
}

#[tokio::test(start_paused = true)]
async fn a_rollback_prunes_early_only_if_a_quota_rejects_its_pods() {
    let waiting = web()
        .replace("{name: web}, spec", "{name: web, annotations: {app.stanchion.dev/wait-for-health: 'true'}}, spec");
    for (target, message, stays) in
        [(&web(), "exceeded quota", false), (&waiting, "exceeded quota", false), (&waiting, "no account", true)]
    {
        let hub = hub(Semantics::V0_5).await;
        hub.f.apply("app", "{}", &spec(std::slice::from_ref(target))).await;
        report(&hub.f, true).await;
        hub.f.ready("app").await;
        let added = [web().replace("web", "worker"), objects("db", CLAIM), settings(2)];
        hub.f.apply("app", "{}", &spec(&[&added[..], &[target.replace("image: web", "image: bad")]].concat())).await;
        pass(10).await;
        roll_back(&hub, false).await.unwrap();
        let generation = runtime::status::generation(&hub.f.get(&DEPLOYMENTS, "web").await.unwrap());
        let failure = format!("{{type: ReplicaFailure, status: 'True', reason: FailedCreate, message: {message}}}");
        let status =
            format!("status: {{observedGeneration: {generation}, updatedReplicas: 0, conditions: [{failure}]}}");
        hub.f.edit_part(&DEPLOYMENTS, "web", &status, "status").await;
        pass(10).await;
        let trackers = async || hub.f.client.api(&kinds::TRACKERS).list("", &Default::default()).await.unwrap().items;
        let settled = trackers().await;
        pass(70).await;
        assert_eq!(trackers().await, settled);
        assert_eq!(hub.f.get(&DEPLOYMENTS, "worker").await.is_some(), stays, "{message}");
        assert!(hub.f.get(&CLAIMS, "data").await.is_some() && hub.f.get(&CONFIG_MAPS, "a").await.is_some());
    }
}
