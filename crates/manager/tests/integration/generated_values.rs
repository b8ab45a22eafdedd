//! Values that a replication has generated, and that a condition or a template's context preserves.

use client::Client;
use test_kit::Proxy;

use crate::common::{Fixture, GTR, data};
use crate::late_restores::outwait;
use crate::removals::{replicate, settle};
use crate::restores::{restore, restore_with_managers};

#[tokio::test(start_paused = true)]
async fn a_password_that_is_restored_after_a_template_has_looked_for_it_is_kept() {
    let template = r#"{apiVersion: v1, kind: Secret, metadata: {name: pw, namespace: default, labels: {role: pw}}, data: {value:
        {{ getResourceByName "pw" .s | get "data" | default dict | get "value" | default (randAlphaNum 12) | quote }} }}"#;
    for lookup in ["name: pw", "selector: {matchLabels: {role: pw}}"] {
        let spec = format!(
            "scope: None\nresources: [{{generators: [{{template: '{template}'}}], context: {{resources: [
                {{index: s, apiVersion: v1, kind: Secret, namespace: default, {lookup}}},
                {{index: c, apiVersion: v1, kind: ConfigMap, namespace: default, name: later}}]}}}}]"
        );
        let mut proxy = None;
        let connect = |client: Client| client.wrap_transport(|inner| proxy.insert(Proxy::new(inner)).clone());
        let (old, new) = (Fixture::new().await, Fixture::with(manager::Admission::default(), connect).await);
        replicate(&old, "g", &spec).await;
        let (parent, saved) =
            (old.find(GTR, "", "g").await.unwrap(), old.find("Secret", "default", "pw").await.unwrap());
        restore(&new, &parent).await;
        proxy.unwrap().overtake(settle(), &["GET", "configmaps/later"], restore_with_managers(&new, &saved)).await;
        new.ready(GTR, "", "g", "True", "").await;
        assert_eq!(new.find("Secret", "default", "pw").await.unwrap().get("data"), saved.get("data"), "{lookup}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_value_that_a_template_reads_back_is_data_although_it_was_not_drawn_at_random() {
    let f = Fixture::new().await;
    let spec = |name: &str, value: &str| {
        let template =
            format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}, data: {{value: {value} }} }}");
        let context = format!("{{index: own, apiVersion: v1, kind: ConfigMap, name: {name}}}");
        format!("resources: [{{generators: [{{template: '{template}'}}], context: {{resources: [{context}]}}}}]")
    };
    let lookup = r#"{{ getResourceByName "reused" .own | get "data" | default dict | get "value" | default "new" }}"#;
    for (name, value, expected) in [("reused", lookup, Some("true")), ("declared", "first", None)] {
        for value in ["first", value] {
            replicate(&f, name, &spec(name, value)).await;
        }
        settle().await;
        let live = f.there("solar-a", name).await;
        assert_eq!((data(&live, "value"), live.annotation("prune.stanchion.dev/generated")), (Some("first"), expected));
    }
    let new = Fixture::new().await;
    restore(&new, &f.find(GTR, "", "reused").await.unwrap()).await;
    settle().await;
    restore_with_managers(&new, &f.there("solar-a", "reused").await).await;
    outwait().await;
    assert_eq!(data(&new.there("solar-a", "reused").await, "value"), Some("first"));
    assert_eq!(data(&new.there("solar-b", "reused").await, "value"), Some("new"));
}

#[tokio::test(start_paused = true)]
async fn no_object_gets_a_substitute_for_a_password_that_is_being_restored() {
    let value = r#"{{ getResourceByName "pw" .own | get "data" | default dict | get "value" | default (randAlphaNum 12) | quote }}"#;
    let spec = format!(
        "resources: [{{context: {{resources: [{{index: own, apiVersion: v1, kind: ConfigMap, name: pw}}]}}, generators: [
            {{template: '{{apiVersion: v1, kind: ConfigMap, metadata: {{name: pw}}, data: {{value: {value} }} }}'}},
            {{template: '{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: user, labels: {{pw: {value} }} }} }}'}}]}}]"
    );
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    replicate(&old, "g", &spec).await;
    restore(&new, &old.find(GTR, "", "g").await.unwrap()).await;
    settle().await;
    let saved = old.there("solar-a", "pw").await;
    restore_with_managers(&new, &saved).await;
    let user = new.until("ServiceAccount", "solar-a", "user", |it| it.is_some()).await;
    assert_eq!(user.label("pw"), data(&saved, "value"));
    assert_eq!(new.find("ServiceAccount", "solar-b", "user").await, None);
}

#[tokio::test(start_paused = true)]
async fn a_secret_under_a_condition_is_data_once_no_rendering_brings_it_back() {
    let f = Fixture::new().await;
    let cases: [(_, &[_], _); 3] =
        [("time", &["t{{ now | unixEpoch }}"], true), ("changed", &["one", "two"], true), ("same", &["one"], false)];
    for (name, values, _) in cases {
        for value in values {
            let template =
                format!("{{apiVersion: v1, kind: Secret, metadata: {{name: {name}}}, stringData: {{pw: {value} }} }}");
            let block =
                format!("{{policy: {{condition: 'object == null'}}, generators: [{{template: '{template}'}}]}}");
            replicate(&f, name, &format!("resyncPeriod: 24h\nresources: [{block}]")).await;
        }
    }
    settle().await;
    f.merge("Namespace", "", "solar-a", "metadata: {labels: {capsule.clastix.io/tenant: null}, ownerReferences: null}")
        .await;
    settle().await;
    for (name, _, stays) in cases {
        assert_eq!(f.find("Secret", "solar-a", name).await.is_some(), stays, "{name}");
    }
}
