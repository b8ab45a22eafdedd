//! Objects that a backup tool restores after the cluster has moved on, or long after the objects that need them.

use runtime::internal::Semantics;

use crate::common::{Fixture, GTR, data, gtr};
use crate::permit_endings::global_template;
use crate::removals::{activate, replicate, settle};
use crate::replications::{CLAIM, binding, block};
use crate::restores::{TRACKER, as_restored, restore, restore_with_managers};
use crate::several_parents::{APPLICATION, SECRET, application, database, deploy, has_password};

const BINDING: &str = "rbac.authorization.k8s.io/v1/RoleBinding";
const REVISION: &str = "core.oam.dev/v1beta1/ApplicationRevision";
const NOTES: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes}, data: {text: seed}}";

/// Passes the time for which the manager waits for a restore.
pub async fn outwait() {
    for _ in 0..5 {
        settle().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_application_waits_for_the_tenant_of_its_namespace() {
    let f = Fixture::with_semantics(Semantics::V0_5).await;
    f.apply("{apiVersion: v1, kind: Namespace, metadata: {name: late-a, labels: {capsule.clastix.io/tenant: late}}}")
        .await;
    f.apply(&application("late-a", "app", NOTES)).await;
    outwait().await;
    let owners = "{owners: [{kind: User, name: carol}]}";
    f.apply(&format!(
        "{{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {{name: late}}, spec: {owners}}}"
    ))
    .await;
    f.there("late-a", "notes").await;
}

#[tokio::test(start_paused = true)]
async fn a_label_since_the_last_run_does_not_reset_an_object_that_is_applied_once() {
    for (gate, phase) in [("", "running"), ("{name: gate, type: suspend}", "workflowSuspending")] {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        let steps = format!("{{name: a, type: apply-component, properties: {{component: app}}}}, {gate}");
        let policy = "{name: once, type: apply-once, properties: {enable: true}}";
        let fields = format!("spec: {{policies: [{policy}], workflow: {{steps: [{steps}]}}, ");
        old.apply(&application("default", "app", NOTES).replacen("spec: {", &fields, 1)).await;
        settle().await;
        old.merge("ConfigMap", "default", "notes", "{data: {text: edited}}").await;
        old.merge(APPLICATION, "default", "app", "{metadata: {labels: {team: shop}}}").await;
        for (kind, name) in [("ConfigMap", "notes"), (REVISION, "app-v1"), (APPLICATION, "app")] {
            restore(&new, &old.find(kind, "default", name).await.unwrap()).await;
        }
        outwait().await;
        assert_eq!(new.find(APPLICATION, "default", "app").await.unwrap().str_at(&["status", "status"]), Some(phase));
        assert_eq!(data(&new.there("default", "notes").await, "text"), Some("edited"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_replication_waits_for_the_values_that_users_may_have_added() {
    for (policy, waits) in [("creation: Merge", true), ("protect: false", true), ("", false)] {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        replicate(&old, "g", &block(policy, SECRET)).await;
        restore(&new, &old.find(GTR, "", "g").await.unwrap()).await;
        assert_eq!(has_password(&new, "solar-b").await, !waits, "{policy}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_token_of_a_missing_permit_is_deleted() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    for f in [&old, &new] {
        f.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: ops, namespace: solar-a}}").await;
    }
    let token = "{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
        metadata: {name: token, annotations: {kubernetes.io/service-account.name: ops}}}";
    activate(&old, "", &format!("{token}, {SECRET}")).await;
    for name in ["token", "password"] {
        restore(&new, &old.find("Secret", "solar-a", name).await.unwrap()).await;
    }
    new.until("Secret", "solar-a", "token", |it| it.is_none()).await;
    assert!(has_password(&new, "solar-a").await);
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_a_secret_does_not_return_into_another_tenant() {
    let f = Fixture::new().await;
    let secret = SECRET.replace("password", "'{{tenant.name}}'");
    let orphans = format!("{{policy: {{deletion: Orphan}}, rawItems: [{NOTES}]}}");
    replicate(&f, "g", &format!("resources: [{{rawItems: [{secret}]}}, {orphans}]")).await;
    let saved = f.find("Secret", "solar-b", "solar").await.unwrap();
    f.namespace("solar-b", "wind").await;
    settle().await;
    restore_with_managers(&f, &saved).await;
    f.until("Secret", "solar-b", "solar", |it| it.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_child_that_its_live_parent_has_dropped_loses_its_access_but_not_its_data() {
    for has_parent in [true, false] {
        let f = Fixture::new().await;
        let child = application("'{{namespace}}'", "child", &format!("{}, {CLAIM}", binding("access", &["carol"])));
        replicate(&f, "g", &block("", &format!("{NOTES}, {child}"))).await;
        settle().await;
        let saved = f.find(APPLICATION, "solar-b", "child").await.unwrap();
        let claim = f.find("PersistentVolumeClaim", "solar-b", "data").await.unwrap();
        match has_parent {
            true => replicate(&f, "g", &block("", NOTES)).await,
            false => f.delete(GTR, "", "g").await,
        }
        settle().await;
        // No controller removes the finalizer that protects a claim in use.
        for namespace in ["solar-a", "solar-b", "wind-a"] {
            f.merge("PersistentVolumeClaim", namespace, "data", "{metadata: {finalizers: null}}").await;
        }
        f.until(GTR, "", "g", |it| it.is_some() == has_parent).await;
        f.until(APPLICATION, "solar-b", "child", |it| it.is_none()).await;
        settle().await;
        restore(&f, &claim).await;
        restore_with_managers(&f, &saved).await;
        outwait().await;
        assert_eq!(f.find(BINDING, "solar-b", "access").await.is_none(), has_parent);
        assert!(
            f.find("PersistentVolumeClaim", "solar-b", "data")
                .await
                .is_some_and(|it| !runtime::status::is_deleted(&it))
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_application_waits_for_any_secret() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    old.apply(&application("default", "app", SECRET)).await;
    settle().await;
    for (kind, namespace, name) in [
        (REVISION, "default", "app-v1"),
        ("core.oam.dev/v1beta1/ResourceTracker", "", "app-v1-default"),
        (APPLICATION, "default", "app"),
    ] {
        restore(&new, &old.find(kind, namespace, name).await.unwrap()).await;
    }
    assert!(!has_password(&new, "default").await);
    outwait().await;
    assert!(has_password(&new, "default").await);
}

#[tokio::test(start_paused = true)]
async fn a_restored_application_runs_with_the_definition_that_it_had() {
    for (was_restarted, expected) in [(false, "v1"), (true, "v2")] {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        let definition = |version: &str| {
            let template = format!("{{output: {{apiVersion: v1, kind: ConfigMap, data: {{from: {version}}}}}}}");
            let head = "apiVersion: core.oam.dev/v1beta1, kind: ComponentDefinition, metadata: {name: web, namespace: default}";
            format!("{{{head}, spec: {{schematic: {{template: {template}}}}}}}")
        };
        old.apply(&definition("v1")).await;
        old.apply(&application("default", "app", "").replace("k8s-objects, properties: {objects: []}", "web")).await;
        settle().await;
        old.apply(&definition("v2")).await;
        if was_restarted {
            ::application::ops::workflow::restart(&old.client, "default", "app").await.unwrap();
        }
        settle().await;
        new.apply(&definition("v2")).await;
        for (kind, name) in [(REVISION, "app-v1"), (APPLICATION, "app")] {
            restore(&new, &old.find(kind, "default", name).await.unwrap()).await;
            settle().await;
        }
        assert_eq!(data(&new.there("default", "app").await, "from"), Some(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn a_token_or_a_promotion_that_a_replication_has_revoked_does_not_return() {
    let token = "{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
        metadata: {name: ops, annotations: {kubernetes.io/service-account.name: default}}}";
    let promoted =
        "{apiVersion: v1, kind: ServiceAccount, metadata: {name: ops, labels: {projectcapsule.dev/promote: 'false'}}}";
    for (kind, object, has_parent) in
        [("Secret", token, true), ("Secret", token, false), ("ServiceAccount", promoted, true)]
    {
        let f = Fixture::new().await;
        f.apply("{apiVersion: capsule.clastix.io/v1beta2, kind: CapsuleConfiguration, metadata: {name: default}, spec: {allowServiceAccountPromotion: true}}").await;
        replicate(&f, "g", &block("", object)).await;
        settle().await;
        let saved = f.find(kind, "solar-b", "ops").await.unwrap();
        match has_parent {
            true => replicate(&f, "g", &block("", NOTES)).await,
            false => f.delete(GTR, "", "g").await,
        }
        settle().await;
        restore_with_managers(&f, &saved).await;
        outwait().await;
        assert_eq!(f.find(kind, "solar-b", "ops").await, None, "{kind} {has_parent}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_namespace_loses_the_labels_that_its_tenant_has_withdrawn() {
    const KEYS: [&str; 3] = ["projectcapsule.dev/cordoned", "pod-security.kubernetes.io/enforce", "tier"];
    for (semantics, tier) in [(Semantics::V0_4, Some("gold")), (Semantics::V0_5, None)] {
        let (old, new) = (Fixture::with_semantics(semantics).await, Fixture::with_semantics(semantics).await);
        old.namespace("solar-c", "solar").await;
        let options = format!("{{additionalMetadata: {{labels: {{{}: privileged, tier: gold}}}}}}", KEYS[1]);
        old.merge(
            "capsule.clastix.io/v1beta2/Tenant",
            "",
            "solar",
            &format!("spec: {{cordoned: true, namespaceOptions: {options}}}"),
        )
        .await;
        settle().await;
        let saved = old.find("Namespace", "", "solar-c").await.unwrap();
        assert_eq!(KEYS.map(|key| saved.label(key).is_some()), [true; 3]);
        restore(&new, &saved).await;
        settle().await;
        let restored = new.find("Namespace", "", "solar-c").await.unwrap();
        assert_eq!(KEYS.map(|key| restored.label(key)), [None, None, tier]);
    }
}

#[tokio::test(start_paused = true)]
async fn access_does_not_return_while_its_replication_is_stalled_or_selects_other_tenants() {
    let access = binding("password", &["carol"]);
    for (kind, object, change) in [
        (BINDING, access.as_str(), "cordoned: true"),
        (BINDING, &access, "dependsOn: [{name: later}]"),
        ("Secret", SECRET, "tenantSelector: {matchLabels: {tier: none}}"),
    ] {
        let f = Fixture::new().await;
        replicate(&f, "g", &block("", object)).await;
        let saved = f.find(kind, "solar-b", "password").await.unwrap();
        replicate(&f, "g", &block("", NOTES)).await;
        f.merge(GTR, "", "g", &format!("spec: {{{change}}}")).await;
        settle().await;
        restore_with_managers(&f, &saved).await;
        outwait().await;
        assert_eq!(f.find(kind, "solar-b", "password").await, None, "{change}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_before_an_approval_runs_again_only_if_it_had_not_completed() {
    for phase in ["Succeeded", "Running"] {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        for f in [&old, &new] {
            f.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: default}}").await;
        }
        let pod = "{apiVersion: v1, kind: Pod, metadata: {name: migrate}, spec: {restartPolicy: Never, containers: [{name: c, image: c}]}}";
        let steps = "spec: {workflow: {steps: [{name: a, type: apply-component, properties: {component: app}}, {name: b, type: suspend}]}, ";
        old.apply(&application("default", "app", pod).replacen("spec: {", steps, 1)).await;
        settle().await;
        let status = client::Patch::Merge(object::map! { "status" => object::map! { "phase" => phase } }.into());
        old.client
            .api(&client::resources::PODS)
            .patch("default", "migrate", &status, &client::PatchParams::status())
            .await
            .unwrap();
        settle().await;
        for (kind, name) in [(REVISION, "app-v1"), (APPLICATION, "app")] {
            restore(&new, &old.find(kind, "default", name).await.unwrap()).await;
        }
        outwait().await;
        assert_eq!(new.find("Pod", "default", "migrate").await.is_none(), phase == "Succeeded");

        // A version that has not reached the Pod yet waits for its records too.
        let gated = steps.replace("steps: [", "steps: [{name: first, type: suspend}, ");
        old.apply(&application("default", "app", pod).replacen("spec: {", &gated, 1)).await;
        settle().await;
        let early = Fixture::new().await;
        restore(&early, &old.find(APPLICATION, "default", "app").await.unwrap()).await;
        settle().await;
        let waiting = early.find(APPLICATION, "default", "app").await.unwrap();
        assert_eq!(waiting.str_at(&["status", "status"]), Some("starting"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_an_application_has_dropped_does_not_return_into_another_tenant() {
    for (tenant, stays) in [("wind", false), ("solar", true)] {
        let f = Fixture::with_semantics(Semantics::V0_5).await;
        deploy(&f, "solar-a", "app", &SECRET.replace("password", "password, namespace: solar-b")).await;
        let mut saved = f.find("Secret", "solar-b", "password").await.unwrap();
        // With this label, admission would reject it.
        saved.remove_at(&["metadata", "labels", "capsule.clastix.io/tenant"]);
        deploy(&f, "solar-a", "app", NOTES).await;
        settle().await;
        f.namespace("solar-b", tenant).await;
        restore_with_managers(&f, &saved).await;
        outwait().await;
        assert_eq!(has_password(&f, "solar-b").await, stays);
    }
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_precedes_its_tenant_is_not_taken_for_a_deselected_one() {
    const TENANT: &str = "{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {name: late}, spec: {}}";
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    old.apply(TENANT).await;
    let secret = SECRET.replace("password", "'{{tenant.name}}', namespace: default");
    replicate(&old, "g", &format!("scope: Tenant\n{}", block("", &secret))).await;
    settle().await;
    restore_with_managers(&new, &old.find("Secret", "default", "late").await.unwrap()).await;
    restore(&new, &old.find(GTR, "", "g").await.unwrap()).await;
    outwait().await;
    assert!(new.find("Secret", "default", "late").await.is_some());
}

#[tokio::test(start_paused = true)]
async fn the_copy_of_a_deleted_replication_returns_only_into_its_own_tenant() {
    for (tenant, stays) in [("wind", false), ("solar", true)] {
        let f = Fixture::new().await;
        replicate(&f, "g", &block("", SECRET)).await;
        let saved = f.find("Secret", "solar-b", "password").await.unwrap();
        f.delete(GTR, "", "g").await;
        settle().await;
        f.namespace("solar-b", tenant).await;
        restore_with_managers(&f, &saved).await;
        outwait().await;
        assert_eq!(has_password(&f, "solar-b").await, stays);
    }
}

#[tokio::test(start_paused = true)]
async fn a_binding_that_was_handed_over_is_recognized_as_restored() {
    let f = Fixture::with_semantics(Semantics::V0_5).await;
    // With its defaults, the second apply changes nothing.
    let access = binding("access", &["carol"]).replace("{kind:", "{apiGroup: rbac.authorization.k8s.io, kind:");
    for name in ["old", "new"] {
        replicate(&f, name, &block("", &access)).await;
    }
    f.delete(GTR, "", "old").await;
    settle().await;
    let saved = f.find(BINDING, "solar-b", "access").await.unwrap();
    f.delete(GTR, "", "new").await;
    settle().await;
    restore_with_managers(&f, &saved).await;
    outwait().await;
    assert_eq!(f.find(BINDING, "solar-b", "access").await, None);
}

#[tokio::test(start_paused = true)]
async fn a_restored_secret_with_the_key_of_a_user_stays_in_any_tenant() {
    for is_copy in [false, true] {
        let f = Fixture::with_semantics(Semantics::V0_5).await;
        let declare = async |object: &str| match is_copy {
            true => replicate(&f, "g", &block("protect: false", object)).await,
            false => deploy(&f, "solar-a", "app", &object.replace("password", "password, namespace: solar-b")).await,
        };
        declare(SECRET).await;
        f.merge("Secret", "solar-b", "password", "stringData: {added: key}").await;
        let mut saved = f.find("Secret", "solar-b", "password").await.unwrap();
        declare(NOTES).await;
        settle().await;
        f.namespace("solar-b", "wind").await;
        saved.remove_at(&["metadata", "labels", "capsule.clastix.io/tenant"]);
        restore_with_managers(&f, &saved).await;
        outwait().await;
        assert!(has_password(&f, "solar-b").await);
    }
}

#[tokio::test(start_paused = true)]
async fn admission_keeps_the_secret_of_any_parent_out_of_another_tenant() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: password, namespace: solar-a}, stringData: {a: b}}";
    for parent in ["replication", "permit", "application", "platform", "child", "none"] {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        match parent {
            "replication" => replicate(&old, "g", &block("", secret)).await,
            "permit" => _ = activate(&old, "", secret).await,
            "application" => deploy(&old, "solar-b", "app", secret).await,
            "child" => deploy(&old, "solar-a", "app", secret).await,
            "platform" => deploy(&old, "default", "app", secret).await,
            _ => _ = old.apply(secret).await,
        }
        let mut saved = as_restored(&old.find("Secret", "solar-a", "password").await.unwrap());
        let administrator = new.client.acting_as("velero", &["system:masters"]);
        let moved =
            "{apiVersion: v1, kind: Namespace, metadata: {name: solar-a, labels: {capsule.clastix.io/tenant: wind}}}";
        new.apply_as(&administrator, moved).await.unwrap();
        settle().await;
        let api = administrator.api(&client::resources::SECRETS);
        let dry_run = client::WriteParams { dry_run: true, ..Default::default() };
        saved.remove_at(&["metadata", "namespace"]);
        api.create_with("wind-a", &saved, &dry_run).await.expect("a copy is no restore");
        assert_eq!(api.create_with("solar-a", &saved, &dry_run).await.is_ok(), parent == "none", "{parent}");
        saved.set_at(&["metadata", "labels", "velero.io/restore-name"], "nightly".into());
        api.create_with("solar-a", &saved, &dry_run).await.expect_err("the namespace has moved");
        let rejection = api.create("wind-a", &saved).await.err();
        let names_tenant = rejection.map(|error| error.to_string().contains("was made for tenant"));
        assert_eq!(names_tenant, (parent != "none").then_some(true), "{parent}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_namespace_gets_no_access_until_its_cordoned_replication_confirms_it() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    let (stays, revoked) = (binding("stays", &["dave"]), binding("revoked", &["carol"]));
    old.namespace("solar-c", "solar").await;
    replicate(&new, "g", &block("", &stays)).await;
    replicate(&old, "g", &block("", &format!("{stays}, {revoked}"))).await;
    new.merge(GTR, "", "g", "spec: {cordoned: true}").await;
    outwait().await;
    restore(&new, &old.find("Namespace", "", "solar-c").await.unwrap()).await;
    for name in ["stays", "revoked"] {
        restore_with_managers(&new, &old.find(BINDING, "solar-c", name).await.unwrap()).await;
    }
    outwait().await;
    for name in ["stays", "revoked"] {
        assert_eq!(new.find(BINDING, "solar-c", name).await, None);
    }
    new.merge(GTR, "", "g", "spec: {cordoned: false}").await;
    new.until(BINDING, "solar-c", "stays", |it| it.is_some()).await;
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_returns_into_another_tenant_while_no_manager_runs_is_deleted_at_the_start() {
    for (tenant, stays) in [("wind", false), ("solar", true)] {
        let mut f = Fixture::new().await;
        deploy(&f, "default", "app", &SECRET.replace("password", "password, namespace: solar-b")).await;
        let saved = f.find("Secret", "solar-b", "password").await.unwrap();
        deploy(&f, "default", "app", NOTES).await;
        settle().await;
        f.namespace("solar-b", tenant).await;
        settle().await;
        f.stop_manager().await;
        restore_with_managers(&f, &saved).await;
        f.start_manager().await;
        settle().await;
        assert_eq!(has_password(&f, "solar-b").await, stays);
    }
}

#[tokio::test(start_paused = true)]
async fn the_binding_of_an_earlier_version_does_not_return_under_apply_once() {
    let f = Fixture::new().await;
    let policy = "spec: {policies: [{name: once, type: apply-once, properties: {enable: true}}], ";
    let mut versions = Vec::new();
    for user in ["carol", "dave"] {
        f.apply(&application("default", "app", &binding("access", &[user])).replacen("spec: {", policy, 1)).await;
        settle().await;
        versions.push(f.find(BINDING, "default", "access").await.unwrap());
    }
    versions[0].set_at(&["roleRef", "name"], "cluster-admin".into());
    f.delete(BINDING, "default", "access").await;
    restore_with_managers(&f, &versions[0]).await;
    settle().await;
    assert_eq!(f.find(BINDING, "default", "access").await.unwrap().get("subjects"), versions[1].get("subjects"));
}

#[tokio::test(start_paused = true)]
async fn a_seeded_binding_returns_with_its_edits() {
    for is_cordoned in [false, true] {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        old.namespace("solar-c", "solar").await;
        for f in [&new, &old] {
            replicate(f, "g", &block("condition: 'object == null', protect: false", &binding("team", &["carol"])))
                .await;
        }
        old.merge(BINDING, "solar-c", "team", "subjects: [{kind: User, name: erin}]").await;
        new.merge(GTR, "", "g", &format!("spec: {{cordoned: {is_cordoned}}}")).await;
        outwait().await;
        restore(&new, &old.find("Namespace", "", "solar-c").await.unwrap()).await;
        settle().await;
        let saved = old.find(BINDING, "solar-c", "team").await.unwrap();
        restore_with_managers(&new, &saved).await;
        outwait().await;
        assert_eq!(new.find(BINDING, "solar-c", "team").await.unwrap().get("subjects"), saved.get("subjects"));
    }
}

#[tokio::test(start_paused = true)]
async fn an_application_stays_out_of_another_tenant_with_its_revisions_and_objects() {
    let (old, new) = (Fixture::new().await, Fixture::with_semantics(Semantics::V0_5).await);
    deploy(&old, "solar-a", "app", &format!("{SECRET}, {NOTES}")).await;
    new.namespace("solar-a", "wind").await;
    settle().await;
    for (kind, name) in [("Secret", "password"), ("ConfigMap", "notes"), (REVISION, "app-v1"), (APPLICATION, "app")] {
        let mut saved = as_restored(&old.find(kind, "solar-a", name).await.unwrap());
        saved.set_at(&["metadata", "labels", "velero.io/restore-name"], "nightly".into());
        let api = new.client.acting_as("velero", &["system:masters"]).api(&new.resource(&saved).await);
        assert!(api.create("solar-a", &saved).await.unwrap_err().to_string().contains("made for tenant"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_revision_loses_only_a_reference_to_an_owner_that_is_gone() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    deploy(&old, "default", "app", NOTES).await;
    let mut saved = old.find(REVISION, "default", "app-v1").await.unwrap();
    saved.metadata_mut().retain(|key, _| key == "ownerReferences");
    saved.set_at(&["metadata", "name"], "app-v7".into());
    for (f, is_owned) in [(&old, true), (&new, false)] {
        let api = f.client.acting_as("velero", &["system:masters"]).api(&f.resource(&saved).await);
        let created = api.create("default", &saved).await.unwrap();
        assert_eq!(created.at(&["metadata", "ownerReferences"]).is_some(), is_owned);
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_parent_does_not_take_a_name_that_someone_else_had() {
    for (kind, namespace, manifest) in
        [(GTR, "", gtr("g", &block("", NOTES))), (APPLICATION, "solar-a", application("solar-a", "g", NOTES))]
    {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        let own = old.apply(&NOTES.replace("notes", "notes, namespace: solar-a").replace("seed", "mine")).await;
        old.apply(&manifest).await;
        settle().await;
        for saved in
            [old.find(REVISION, "solar-a", "g-v1").await, old.find(kind, namespace, "g").await].iter().flatten()
        {
            restore(&new, saved).await;
        }
        settle().await;
        restore(&new, &own).await;
        outwait().await;
        assert_eq!(data(&new.there("solar-a", "notes").await, "text"), Some("mine"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_parent_does_not_request_its_permit_again() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    let kind = "capsule.clastix.io/v1beta2/ResourcePermit";
    for f in [&old, &new] {
        global_template(f, &binding("access", &["carol"])).await;
    }
    let permit =
        "{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePermit, metadata: {name: p, namespace: solar-a},
        spec: {template: {kind: GlobalResourcePermitTemplate, name: t}}}";
    replicate(&old, "g", &format!("scope: None\n{}", block("protect: false", permit))).await;
    old.until(BINDING, "solar-a", "access", |it| it.is_some()).await;
    restore(&new, &old.find(GTR, "", "g").await.unwrap()).await;
    settle().await;
    restore_with_managers(&new, &old.find(kind, "solar-a", "p").await.unwrap()).await;
    outwait().await;
    assert_eq!(new.find(kind, "solar-a", "p").await.unwrap().str_at(&["status", "phase"]), Some("Expired"));
    assert_eq!(new.find(BINDING, "solar-a", "access").await, None);
}

#[tokio::test(start_paused = true)]
async fn no_tool_restores_the_binding_of_a_former_tenant_into_a_new_namespace() {
    let f = Fixture::with_semantics(Semantics::V0_5).await;
    let mut saved = object::yaml::parse(binding("team", &["carol"]).as_bytes()).unwrap();
    saved.set_at(&["metadata", "labels", "tenancy.stanchion.dev/former-tenant"], "true".into());
    let api = f.client.acting_as("tool", &["system:masters"]).api(&f.resource(&saved).await);
    assert!(api.create("default", &saved).await.unwrap_err().to_string().contains("made for tenant members"));
}

const STATEFUL_SET: &str = "apps/v1/StatefulSet";

/// Returns a StatefulSet in `solar-a` that deletes the claims of the Pods that it removes.
fn shrinking_database(replicas: i64) -> String {
    let fields =
        format!("spec: {{replicas: {replicas}, persistentVolumeClaimRetentionPolicy: {{whenScaled: Delete}}, ");
    database().replacen("spec: {", &fields, 1).replacen("name: db", "name: db, namespace: solar-a", 1)
}

async fn replicas(f: &Fixture) -> Option<i64> {
    settle().await;
    f.find(STATEFUL_SET, "solar-a", "db").await?.at(&["spec", "replicas"])?.as_int()
}

#[tokio::test(start_paused = true)]
async fn a_restored_application_scales_down_only_after_the_claims_are_back() {
    let claim = |ordinal: u8, is_kept: bool| {
        let annotations = format!("annotations: {{prune.stanchion.dev/keep: '{is_kept}'}}");
        CLAIM.replace("name: data", &format!("name: data-db-{ordinal}, namespace: solar-a, {annotations}"))
    };
    let old = Fixture::new().await;
    deploy(&old, "solar-a", "a", &shrinking_database(2)).await;
    old.apply(&claim(1, true)).await;
    old.apply(&application("solar-a", "a", &shrinking_database(1))).await;
    assert_eq!(replicas(&old).await, Some(2));
    for (is_kept, expected) in [(true, 2), (false, 1)] {
        let new = Fixture::new().await;
        new.apply(&claim(0, false)).await;
        for (kind, namespace, name) in [
            (STATEFUL_SET, "solar-a", "db"),
            (APPLICATION, "solar-a", "a"),
            (REVISION, "solar-a", "a-v2"),
            (TRACKER, "", "a-v2-solar-a"),
        ] {
            restore_with_managers(&new, &old.find(kind, namespace, name).await.unwrap()).await;
        }
        assert_eq!(replicas(&new).await, Some(2));
        new.apply(&claim(1, is_kept)).await;
        assert_eq!(replicas(&new).await, Some(expected), "kept: {is_kept}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_live_application_scales_down_in_a_restored_namespace_only_after_the_wait() {
    let f = Fixture::new().await;
    deploy(&f, "default", "a", &shrinking_database(2)).await;
    let mark = "metadata: {annotations: {tenancy.stanchion.dev/generated-as: solar-a saved-uid}}";
    f.merge("Namespace", "", "solar-a", mark).await;
    f.apply(&application("default", "a", &shrinking_database(1))).await;
    assert_eq!(replicas(&f).await, Some(2));
    outwait().await;
    assert_eq!(replicas(&f).await, Some(1));
}
