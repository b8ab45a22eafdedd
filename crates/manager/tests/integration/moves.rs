//! Namespaces that change their tenant after a backup, or during another operation.

use client::resources::NAMESPACES;
use client::{DeleteParams, Patch, Propagation};
use object::yaml;
use runtime::internal::Semantics;

use crate::common::{Fixture, GTR, HELD};
use crate::late_restores::outwait;
use crate::permits::{move_to, phase, request, template};
use crate::removals::{replicate, settle};
use crate::replications::{CLAIM, block};
use crate::restores::{as_restored, restore, restore_with_managers};
use crate::several_parents::{APPLICATION, SECRET, application, deploy, has_password};

const TENANT: &str = "capsule.clastix.io/v1beta2/Tenant";

/// Moves a namespace as an administrator, because admission skips the fixture's own client. The fixture can hold the request.
async fn relabel(f: &Fixture, namespace: &str, tenant: &str) {
    let patch = format!("metadata: {{labels: {{capsule.clastix.io/tenant: {tenant}}}, annotations: {{{HELD}: x}}}}");
    let api = f.client.acting_as("admin", &["system:masters"]).api(&NAMESPACES);
    api.patch("", namespace, &Patch::Merge(yaml::parse(patch.as_bytes()).unwrap()), &Default::default()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_restored_parent_keeps_waiting_for_its_secret_in_a_namespace_that_was_given_back() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    replicate(&old, "g", &block("protect: false", SECRET)).await;
    deploy(&old, "default", "app", &SECRET.replace("password", "token, namespace: solar-b")).await;
    for tenant in ["wind", "solar"] {
        relabel(&new, "solar-b", tenant).await;
    }
    settle().await;
    restore_with_managers(&new, &old.find(GTR, "", "g").await.unwrap()).await;
    restore(&new, &old.find(APPLICATION, "default", "app").await.unwrap()).await;
    outwait().await;
    assert!(has_password(&new, "solar-a").await);
    for name in ["password", "token"] {
        restore_with_managers(&new, &old.find("Secret", "solar-b", name).await.unwrap()).await;
    }
    outwait().await;
    new.ready(GTR, "", "g", "True", "").await;
    new.until(APPLICATION, "default", "app", |it| it.is_some_and(runtime::status::is_ready)).await;
}

#[tokio::test(start_paused = true)]
async fn a_restored_parent_creates_nothing_for_the_tenant_that_has_reused_a_name() {
    let secret = SECRET.replace("password", "password, namespace: shop");
    for ((kind, namespace), tenant) in
        [(GTR, ""), (APPLICATION, "default")].into_iter().flat_map(|parent| [(parent, "solar"), (parent, "wind")])
    {
        let (old, new) = (Fixture::new().await, Fixture::new().await);
        old.namespace("shop", "solar").await;
        match kind {
            GTR => replicate(&old, "g", &format!("scope: None\n{}", block("", &secret))).await,
            _ => deploy(&old, namespace, "g", &secret).await,
        }
        new.namespace("shop", tenant).await;
        restore(&new, &old.find(kind, namespace, "g").await.unwrap()).await;
        outwait().await;
        assert_eq!(has_password(&new, "shop").await, tenant == "solar", "{kind}");
        new.merge(kind, namespace, "g", "metadata: {annotations: {tenancy.stanchion.dev/target-tenants: ''}}").await;
        outwait().await;
        assert!(has_password(&new, "shop").await, "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_namespace_accepts_only_the_claims_of_its_own_former_tenants() {
    let f = Fixture::with_semantics(Semantics::V0_5).await;
    relabel(&f, "solar-b", "wind").await;
    f.apply(
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: all, namespace: solar-b},
          roleRef: {kind: ClusterRole, name: cluster-admin}, subjects: [{kind: User, name: wind-owner}]}",
    )
    .await;
    settle().await;
    let forgery = Patch::Merge(yaml::parse(b"metadata: {annotations: {tenancy.stanchion.dev/moved: gas@1}}").unwrap());
    let owner = f.client.acting_as("wind-owner", &["system:authenticated"]).api(&NAMESPACES);
    owner.patch("", "solar-b", &forgery, &Default::default()).await.unwrap();
    for (tenant, is_accepted) in [("gas", false), ("solar", true)] {
        let labels = format!("name: data, labels: {{capsule.clastix.io/tenant: {tenant}, velero.io/restore-name: r}}");
        let claim = as_restored(&yaml::parse(CLAIM.replace("name: data", &labels).as_bytes()).unwrap());
        let api = f.client.acting_as("velero", &["system:masters"]).api(&f.resource(&claim).await);
        assert_eq!(api.create("solar-b", &claim).await.is_ok(), is_accepted, "{tenant}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_tenant_is_not_orphaned_while_a_namespace_moves_into_it() {
    let f = Fixture::new().await;
    let tenants = f.client.api(&f.resource(&f.find(TENANT, "", "wind").await.unwrap()).await);
    let orphaning = DeleteParams { propagation: Some(Propagation::Orphan), ..DeleteParams::default() };
    f.hold();
    tokio::join!(relabel(&f, "solar-b", "wind"), async {
        f.until_held(1).await;
        let error = tenants.delete("", "wind", &orphaning).await.unwrap_err();
        assert!(error.to_string().contains("solar-b may be moving"), "{error}");
        f.release();
    });
    tenants.delete("", "wind", &orphaning).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_failed_permit_withdraws_its_targets_from_a_namespace_that_has_moved() {
    let f = Fixture::new().await;
    let [taken, applied] = ["a", "b"].map(|it| SECRET.replace("password", &format!("password, namespace: solar-{it}")));
    template(&f, &format!("{{defaultDuration: 1h, resources: [{{targets: [{taken}, {applied}]}}]}}")).await;
    request(&f, "p", "").await;
    phase(&f, "p", "Requested").await;
    f.apply(&taken).await;
    move_to(&f, "p", "{phase: Approved}").await;
    phase(&f, "p", "Failed").await;
    assert!(has_password(&f, "solar-b").await);
    f.namespace("solar-b", "wind").await;
    assert!(!has_password(&f, "solar-b").await);
}

#[tokio::test(start_paused = true)]
async fn a_restored_replication_waits_in_a_reused_namespace_that_is_given_back() {
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    old.namespace("shop", "solar").await;
    replicate(&old, "g", &block("protect: false", SECRET)).await;
    settle().await;
    new.namespace("shop", "gas").await;
    settle().await;
    restore_with_managers(&new, &old.find(GTR, "", "g").await.unwrap()).await;
    outwait().await;
    relabel(&new, "shop", "solar").await;
    assert!(has_password(&new, "solar-a").await && !has_password(&new, "shop").await);
}

#[tokio::test(start_paused = true)]
async fn a_restored_parent_does_not_adopt_the_secret_of_the_next_tenant() {
    let secret = |key| {
        format!("{{apiVersion: v1, kind: Secret, metadata: {{name: s, namespace: shop}}, stringData: {{key: {key}}}}}")
    };
    let (old, new) = (Fixture::new().await, Fixture::new().await);
    old.namespace("shop", "solar").await;
    let policy =
        "spec: {policies: [{name: t, type: take-over, properties: {rules: [{selector: {resourceTypes: [Secret]}}]}}], ";
    old.apply(&application("default", "g", &secret("old")).replacen("spec: {", policy, 1)).await;
    settle().await;
    replicate(&old, "g", &format!("scope: None\n{}", block("creation: Merge, force: true", &secret("old")))).await;
    new.namespace("shop", "wind").await;
    let own = new.apply(&secret("new")).await;
    for (kind, namespace) in [(APPLICATION, "default"), (GTR, "")] {
        restore(&new, &old.find(kind, namespace, "g").await.unwrap()).await;
        outwait().await;
        assert_eq!(new.find("Secret", "shop", "s").await.unwrap().get("data"), own.get("data"), "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_confined_application_waits_in_a_namespace_that_was_given_back() {
    let (old, new) = (Fixture::with_semantics(Semantics::V0_5).await, Fixture::with_semantics(Semantics::V0_5).await);
    for f in [&old, &new] {
        f.merge(TENANT, "", "solar", "spec: {owners: [{kind: User, name: alice, clusterRoles: [cluster-admin]}]}")
            .await;
    }
    deploy(&old, "solar-a", "app", &SECRET.replace("password", "password, namespace: solar-b")).await;
    for tenant in ["wind", "solar"] {
        relabel(&new, "solar-b", tenant).await;
    }
    restore(&new, &old.find(APPLICATION, "solar-a", "app").await.unwrap()).await;
    outwait().await;
    let status = object::json::to_string(&new.find(APPLICATION, "solar-a", "app").await.unwrap());
    assert!(!has_password(&new, "solar-b").await && status.contains("the backup is from before"), "{status}");
}

#[tokio::test(start_paused = true)]
async fn a_paused_parent_records_the_tenant_that_its_namespace_joins() {
    let f = Fixture::new().await;
    let secret = |name: &str| SECRET.replace("password", &format!("{name}, namespace: shop"));
    f.apply("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}").await;
    replicate(&f, "g", &format!("scope: None\n{}", block("", &secret("a")))).await;
    deploy(&f, "default", "g", &secret("b")).await;
    f.merge(GTR, "", "g", "spec: {cordoned: true}").await;
    f.merge(APPLICATION, "default", "g", "metadata: {labels: {controller.core.oam.dev/pause: 'true'}}").await;
    settle().await;
    relabel(&f, "shop", "solar").await;
    settle().await;
    for (kind, namespace) in [(GTR, ""), (APPLICATION, "default")] {
        let parent = f.find(kind, namespace, "g").await.unwrap();
        let recorded = parent.annotation("tenancy.stanchion.dev/target-tenants").unwrap_or_default();
        assert!(recorded.ends_with(" shop:solar:"), "{kind}: {recorded}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_replaced_namespace_remembers_its_former_tenant() {
    let f = Fixture::with_semantics(runtime::internal::Semantics::V0_5).await;
    let manifest = yaml::parse(b"{apiVersion: v1, kind: Namespace, metadata: {name: solar-b}}").unwrap();
    let api = f.client.acting_as("pipeline", &["system:masters"]).api(&f.resource(&manifest).await);
    for _ in 0..2 {
        api.update(&manifest).await.unwrap();
        crate::removals::settle().await;
        let namespace = api.get("", "solar-b").await.unwrap();
        assert_eq!(namespace.label("tenancy.stanchion.dev/former-tenant"), Some("true"));
        assert!(namespace.annotation("tenancy.stanchion.dev/moved").unwrap().starts_with("solar@"));
    }
}
