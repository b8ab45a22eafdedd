//! TenantResource and GlobalTenantResource, against the real server.

use crate::common::{Fixture, GTR, HELD, TR, data, gtr, tr};
use crate::removals::{replicate, settle};
use object::Value;

pub const CLAIM: &str = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
const MAP: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: 'cm', namespace: elsewhere}, data: {tenant: '{{tenant.name}}', ns: '{{ namespace }}', none: '{{nothing}}'}}";

#[tokio::test(start_paused = true)]
async fn tenants_say_which_namespaces_they_have_and_owners_get_their_roles() {
    let f = Fixture::new().await;
    let tenant = "capsule.clastix.io/v1beta2/Tenant";
    let solar =
        f.until(tenant, "", "solar", |t| t.is_some_and(|t| t.at(&["status", "size"]) == Some(&Value::Int(2)))).await;
    assert_eq!(solar.at(&["status", "namespaces"]), Some(&Value::from(vec!["solar-a", "solar-b"])));
    assert_eq!(solar.str_at(&["status", "state"]), Some("Active"));
    f.ready(tenant, "", "solar", "True", "").await;
    let bindings = f
        .resource(&object::yaml::parse(b"{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding}").unwrap())
        .await;
    let list = async || f.client.api(&bindings).list("solar-b", &client::ListParams::default()).await.unwrap().items;
    let all = test_kit::read_until(list, |all| all.len() == 2).await;
    let mut roles: Vec<_> = all.iter().map(|b| b.str_at(&["roleRef", "name"]).unwrap()).collect();
    roles.sort_unstable();
    assert_eq!(roles, ["admin", "capsule-namespace-deleter"]);
    // Deleted objects are recreated.
    let name = all[0].name();
    f.client.api(&bindings).delete("solar-b", name, &client::DeleteParams::default()).await.unwrap();
    f.until("rbac.authorization.k8s.io/v1/RoleBinding", "solar-b", name, |b| {
        b.is_some_and(|b| b.meta_str("uid") != all[0].meta_str("uid"))
    })
    .await;
    f.merge(tenant, "", "solar", "spec: {owners: [], cordoned: true}").await;
    f.until("rbac.authorization.k8s.io/v1/RoleBinding", "solar-b", name, |b| b.is_none()).await;
    f.until(tenant, "", "solar", |t| t.is_some_and(|t| t.str_at(&["status", "state"]) == Some("Cordoned"))).await;
}

#[tokio::test(start_paused = true)]
async fn raw_items_and_generators_reach_every_namespace_of_the_tenant_and_only_those() {
    let f = Fixture::new().await;
    f.apply(&tr("r", &format!("resources:\n- rawItems: [{MAP}]\n  additionalMetadata: {{labels: {{team: '{{{{tenant.name}}}}'}}}}\n- generators:\n  - template: |\n      apiVersion: v1\n      kind: ConfigMap\n      metadata: {{name: gen}}\n      data:\n        ns: {{{{ .namespace.metadata.name | quote }}}}\n        tenant: {{{{ .tenant.metadata.name | upper }}}}\n"))).await;
    for namespace in ["solar-a", "solar-b"] {
        let cm = f.there(namespace, "cm").await;
        assert_eq!(
            (data(&cm, "tenant"), data(&cm, "ns"), data(&cm, "none")),
            (Some("solar"), Some(namespace), Some(""))
        );
        assert_eq!(
            (cm.label("team"), cm.label("projectcapsule.dev/managed-by")),
            (Some("solar"), Some("replications"))
        );
        let generated = f.there(namespace, "gen").await;
        assert_eq!((data(&generated, "ns"), data(&generated, "tenant")), (Some(namespace), Some("SOLAR")));
    }
    let parent = f.ready(TR, "solar-a", "r", "True", "reconciled").await;
    assert_eq!(parent.at(&["status", "size"]), Some(&Value::Int(4)));
    assert_eq!(parent.meta_list("finalizers"), ["controller.projectcapsule.dev/finalize"]);
    assert!(f.find("ConfigMap", "wind-a", "cm").await.is_none());
    // A namespace that comes gets its objects, one that goes from the tenant loses them.
    f.namespace("solar-c", "solar").await;
    f.there("solar-c", "cm").await;
    f.namespace("solar-b", "wind").await;
    f.gone("solar-b", "cm").await;
    // Changes and deletions by others are corrected.
    f.delete("ConfigMap", "solar-a", "cm").await;
    f.there("solar-a", "cm").await;
    f.merge("ConfigMap", "solar-a", "cm", "data: {ns: hacked}").await;
    f.until("ConfigMap", "solar-a", "cm", |o| o.is_some_and(|o| data(o, "ns") == Some("solar-a"))).await;
    // Objects that are no longer declared are deleted, and all objects are deleted with their parent.
    f.merge(TR, "solar-a", "r", &format!("spec: {{resources: [{{rawItems: [{MAP}]}}]}}")).await;
    f.gone("solar-a", "gen").await;
    f.delete(TR, "solar-a", "r").await;
    f.gone("solar-a", "cm").await;
    f.until(TR, "solar-a", "r", |o| o.is_none()).await;
}

#[tokio::test(start_paused = true)]
async fn a_parent_that_is_left_alone_is_not_written() {
    let f = Fixture::new().await;
    f.apply(&tr("r", &format!("resyncPeriod: 1s\nresources:\n- rawItems: [{MAP}]"))).await;
    f.ready(TR, "solar-a", "r", "True", "").await;
    let version = |o: Option<Value>| o.unwrap().meta_str("resourceVersion").to_owned();
    let before = (version(f.find(TR, "solar-a", "r").await), version(f.find("ConfigMap", "solar-b", "cm").await));
    tokio::time::sleep(std::time::Duration::from_millis(2500)).await;
    assert_eq!(
        before,
        (version(f.find(TR, "solar-a", "r").await), version(f.find("ConfigMap", "solar-b", "cm").await))
    );
}

#[tokio::test(start_paused = true)]
async fn global_resources_select_tenants_and_know_three_scopes() {
    let f = Fixture::new().await;
    let role = "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: 'all-{{tenant.name}}'}, rules: []}";
    f.apply(&gtr("ns", &format!("tenantSelector: {{matchLabels: {{energy: renewable}}}}\nresources:\n- rawItems: [{MAP}, {role}]\n  namespaceSelector: {{matchExpressions: [{{key: name, operator: NotIn, values: [solar-b]}}]}}"))).await;
    let parent = f.ready(GTR, "", "ns", "True", "reconciled").await;
    assert_eq!(parent.at(&["status", "selectedTenants"]), Some(&Value::from(vec!["solar", "wind"])));
    // A cluster-scoped object that several namespaces render alike is one target of its tenant.
    assert_eq!(parent.at(&["status", "size"]), Some(&Value::Int(4)));
    f.there("wind-a", "cm").await;
    assert!(f.find("ConfigMap", "solar-b", "cm").await.is_none());
    assert!(f.find("rbac.authorization.k8s.io/v1/ClusterRole", "", "all-wind").await.is_some());

    f.apply(&gtr("tenant", "scope: Tenant\nresources:\n- rawItems: [{apiVersion: v1, kind: ConfigMap, metadata: {name: 'of-{{tenant.name}}', namespace: default}}]")).await;
    f.ready(GTR, "", "tenant", "True", "").await;
    f.there("default", "of-solar").await;
    f.there("default", "of-wind").await;
    f.apply(&gtr("none", "scope: None\nresources:\n- generators: [{template: \"apiVersion: v1\\nkind: ConfigMap\\nmetadata: {name: once, namespace: default}\\ndata: {t: '{{ .tenant }}'}\"}]")).await;
    f.ready(GTR, "", "none", "True", "").await;
    let once = f.there("default", "once").await;
    assert_eq!(data(&once, "t"), Some(""));
    assert_eq!(once.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).map(<[Value]>::len), Some(1));
    f.apply(&gtr(
        "placeless",
        "scope: None\nresources:\n- rawItems: [{apiVersion: v1, kind: ConfigMap, metadata: {name: x}}]",
    ))
    .await;
    f.ready(GTR, "", "placeless", "False", "requires metadata.namespace").await;
    // A tenant that is no longer selected loses its objects.
    f.merge("capsule.clastix.io/v1beta2/Tenant", "", "wind", "metadata: {labels: {energy: null}}").await;
    f.gone("wind-a", "cm").await;
    f.until(GTR, "", "ns", |o| {
        o.is_some_and(|o| o.at(&["status", "selectedTenants"]) == Some(&Value::from(vec!["solar"])))
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn what_fails_to_render_or_is_not_allowed_changes_nothing() {
    let f = Fixture::new().await;
    f.apply(&tr("r", &format!("resources:\n- rawItems: [{MAP}]"))).await;
    f.ready(TR, "solar-a", "r", "True", "").await;
    for (block, message) in [
        (
            "generators: [{template: '{{ fail \"broken\" }}'}]",
            "error running generator: template: generators[0]:1:3: executing",
        ),
        (
            "generators: [{template: '{{ .tenant.nope.deeper }}', missingKey: error}]",
            "map has no entry for key \"nope\"",
        ),
        ("generators: [{template: '{{ end }}'}]", "spec.resources[0].generators[0].template: "),
        (
            "rawItems: [{apiVersion: v1, kind: Namespace, metadata: {name: evil}}]",
            "cluster-scoped kind v1/Namespace is not allowed",
        ),
        ("rawItems: [{apiVersion: v1, metadata: {name: evil}}]", "0/raw-0"),
        (
            "context: {resources: [{apiVersion: v1, kind: ConfigMap, namespace: wind-a, index: x}]}\n  generators: [{template: ''}]",
            "reading ConfigMap from namespace \"wind-a\" is not allowed",
        ),
        (
            "namespacedItems: [{apiVersion: v1, kind: ConfigMap, name: gone, namespace: solar-a, optional: false}]",
            "ConfigMap \"gone\" not found",
        ),
    ] {
        f.apply(&tr("r", &format!("resources:\n- {block}"))).await;
        f.ready(TR, "solar-a", "r", "False", message).await;
        assert!(f.find("ConfigMap", "solar-a", "cm").await.is_some(), "{message}");
    }
    let error = f.try_apply(&tr("r", "resources:\n- policy: {condition: 'object.x'}")).await.unwrap_err();
    assert!(error.to_string().contains("spec.resources[0].policy.condition: Invalid value"), "{error}");
    // One target that fails stops no other.
    f.apply(&tr("r", "resources:\n- rawItems: [{apiVersion: nope/v1, kind: Nope, metadata: {name: x}}, {apiVersion: v1, kind: ConfigMap, metadata: {name: good}}]")).await;
    f.ready(TR, "solar-a", "r", "False", "applying of 2 resources failed").await;
    f.there("solar-b", "good").await;
    f.gone("solar-a", "cm").await;
}

#[tokio::test(start_paused = true)]
async fn objects_are_copied_from_where_they_are() {
    let f = Fixture::new().await;
    f.apply("{apiVersion: v1, kind: Secret, metadata: {name: pull, namespace: solar-a, labels: {copy: me, keep: me}}, data: {k: dg==}}").await;
    f.apply(&tr("r", "resources:\n- namespacedItems: [{apiVersion: v1, kind: Secret, namespace: solar-a, selector: {matchLabels: {copy: me}}}]\n- context: {resources: [{apiVersion: v1, kind: Secret, namespace: solar-a, name: pull, index: pulls}]}\n  generators: [{template: \"apiVersion: v1\\nkind: ConfigMap\\nmetadata: {name: seen}\\ndata: {k: '{{ (index .pulls 0).data.k | b64dec }}'}\"}]")).await;
    let copy = f.until("Secret", "solar-b", "pull", |o| o.is_some()).await;
    assert_eq!((data(&copy, "k"), copy.label("keep"), copy.label("copy")), (Some("dg=="), Some("me"), None));
    assert_eq!(data(&f.there("solar-b", "seen").await, "k"), Some("v"));
    f.ready(TR, "solar-a", "r", "True", "").await;
    assert!(f.find("Secret", "solar-a", "pull").await.unwrap().label("copy").is_some());
}

#[tokio::test(start_paused = true)]
async fn service_accounts_do_the_work_and_need_the_rights() {
    let f = Fixture::new().await;
    f.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: runner, namespace: solar-a}}").await;
    f.apply(&tr("r", &format!("resyncPeriod: 1s\nserviceAccount: {{name: runner}}\nresources:\n- rawItems: [{MAP}]")))
        .await;
    let parent = f.ready(TR, "solar-a", "r", "False", "applying of 2 resources failed").await;
    assert_eq!(parent.str_at(&["status", "serviceAccount", "namespace"]), Some("solar-a"));
    f.apply("{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: runner}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}, subjects: [{kind: ServiceAccount, name: runner, namespace: solar-a}]}").await;
    f.ready(TR, "solar-a", "r", "True", "").await;
    f.there("solar-b", "cm").await;
    // The configuration provides a ServiceAccount for those that name none.
    f.apply("{apiVersion: capsule.clastix.io/v1beta2, kind: CapsuleConfiguration, metadata: {name: default}, spec: {impersonation: {tenantDefaultServiceAccount: default}}}").await;
    f.apply(&tr("powerless", "resources:\n- rawItems: [{apiVersion: v1, kind: ConfigMap, metadata: {name: other}}]"))
        .await;
    f.ready(TR, "solar-a", "powerless", "False", "applying of 2 resources failed").await;
}

#[tokio::test(start_paused = true)]
async fn dependencies_and_cordons_hold_things_back() {
    let f = Fixture::new().await;
    f.apply(&tr("second", &format!("dependsOn: [{{name: first}}]\nresources:\n- rawItems: [{MAP}]"))).await;
    f.ready(TR, "solar-a", "second", "False", "dependency first not found").await;
    f.apply(&tr("first", "resources:\n- rawItems: [{apiVersion: v1, kind: ConfigMap, metadata: {name: first}}]")).await;
    f.ready(TR, "solar-a", "second", "True", "").await;
    f.there("solar-b", "cm").await;
    f.merge(TR, "solar-a", "first", "spec: {cordoned: true, resources: []}").await;
    let is_cordoned =
        |o: &Value| manager::status::condition(o, "Cordoned").is_some_and(|c| c.str_at(&["status"]) == Some("True"));
    f.until(TR, "solar-a", "first", |o| o.is_some_and(is_cordoned)).await;
    assert!(f.find("ConfigMap", "solar-b", "first").await.is_some());
    // A cordon does not hold back the end.
    f.delete(TR, "solar-a", "first").await;
    f.gone("solar-b", "first").await;
}

/// Returns a RoleBinding for some users.
pub fn binding(name: &str, users: &[&str]) -> String {
    let subjects = Vec::from_iter(users.iter().map(|user| format!("{{kind: User, name: {user}}}"))).join(", ");
    let kind = "apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding";
    format!(
        "{{{kind}, metadata: {{name: {name}}}, roleRef: {{kind: ClusterRole, name: view}}, subjects: [{subjects}]}}"
    )
}

fn config_map(name: &str, value: &str) -> String {
    format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}, data: {{value: {value}}}}}")
}

#[tokio::test(start_paused = true)]
async fn a_failed_dependency_does_not_delay_a_revocation() {
    const BINDING: &str = "rbac.authorization.k8s.io/v1/RoleBinding";
    let in_one_namespace = block("protect: false", &config_map("base", "second"));
    let everywhere = "resources: [{generators: [{template: '{{ fail \"no\" }}'}]}]";
    for failing in [in_one_namespace.as_str(), everywhere] {
        let f = Fixture::new().await;
        let access = |items: &[String]| format!("dependsOn: [{{name: base}}]\n{}", block("", &items.join(", ")));
        replicate(&f, "base", &block("protect: false", &config_map("base", "first"))).await;
        let before = [binding("fired", &["carol"]), binding("team", &["carol", "dave"]), config_map("old", "a")];
        replicate(&f, "access", &access(&before)).await;
        f.merge("ConfigMap", "solar-b", "base", "{immutable: true}").await;
        f.apply(&gtr("base", failing)).await;
        f.ready(GTR, "", "access", "False", "dependency base not ready").await;

        f.apply(&gtr("access", &access(&[binding("team", &["dave"]), config_map("new", "a")]))).await;
        f.ready(GTR, "", "access", "False", "dependency base not ready").await;
        assert_eq!(f.find(BINDING, "solar-b", "fired").await, None);
        let team = f.find(BINDING, "solar-b", "team").await.unwrap();
        assert_eq!(team.get("subjects").and_then(Value::as_array).map(<[Value]>::len), Some(1));
        assert_eq!(f.find("ConfigMap", "solar-b", "new").await, None);
        assert!(f.find("ConfigMap", "solar-b", "old").await.is_some(), "its replacement waits");

        f.apply(&gtr("access", &access(&[binding("team", &["dave"])]))).await;
        f.gone("solar-b", "old").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_namespace_that_joins_waits_for_a_dependency_that_is_ready_elsewhere() {
    let f = Fixture::new().await;
    replicate(&f, "first", &block("", &config_map("first", "a"))).await;
    replicate(&f, "second", &format!("dependsOn: [{{name: first}}]\n{}", block("", &config_map("second", "a")))).await;
    f.namespace("fresh", "solar").await;
    f.there("fresh", "second").await;

    f.apply("{apiVersion: v1, kind: Namespace, metadata: {name: late}}").await;
    f.apply("{apiVersion: v1, kind: ConfigMap, metadata: {name: first, namespace: late}}").await;
    f.namespace("late", "solar").await;
    f.ready(GTR, "", "second", "False", "namespace late: dependency first not ready").await;
    settle().await;
    assert_eq!(f.find("ConfigMap", "late", "second").await, None);
}

#[tokio::test(start_paused = true)]
async fn conditions_let_objects_be_made_once() {
    let f = Fixture::new().await;
    let spec = |value: &str, protect: bool| {
        tr(
            "r",
            &format!(
                "resources:\n- policy: {{condition: 'object == null', protect: {protect}}}\n  rawItems: [{{apiVersion: v1, kind: ConfigMap, metadata: {{name: cm}}, data: {{v: {value}}}}}]"
            ),
        )
    };
    f.apply(&spec("one", true)).await;
    f.ready(TR, "solar-a", "r", "True", "").await;
    assert_eq!(data(&f.there("solar-b", "cm").await, "v"), Some("one"));
    f.apply(&spec("two", false)).await;
    let skipped = |o: &Value| {
        let items = o.at(&["status", "processedItems"]).and_then(Value::as_array).unwrap_or_default();
        !items.is_empty()
            && items.iter().all(|i| {
                i.str_at(&["status", "message"]) == Some("ConditionNotMet: apply skipped")
                    && i.at(&["status", "policy", "protect"]) == Some(&Value::Bool(false))
            })
    };
    f.until(TR, "solar-a", "r", |o| o.is_some_and(skipped)).await;
    let cm = f.there("solar-b", "cm").await;
    assert_eq!((data(&cm, "v"), cm.label("projectcapsule.dev/protected-by")), (Some("one"), None));
}

#[tokio::test(start_paused = true)]
async fn what_is_protected_is_changed_by_nobody_else() {
    let f = Fixture::new().await;
    f.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: runner, namespace: solar-a}}").await;
    f.apply("{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: runner}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}, subjects: [{kind: ServiceAccount, name: runner, namespace: solar-a}]}").await;
    f.apply(&tr("r", &format!("serviceAccount: {{name: runner}}\nresources:\n- rawItems: [{MAP}]"))).await;
    f.ready(TR, "solar-a", "r", "True", "").await;
    let person = f.person("carol").await;
    let maps = person.api(&client::resources::CONFIG_MAPS);
    let edit = |patch: &str| client::Patch::Merge(object::yaml::parse(patch.as_bytes()).unwrap());
    let params = client::PatchParams::default();
    for patch in ["data: {ns: evil}", "metadata: {labels: {projectcapsule.dev/protected-by: null}}"] {
        let error = maps.patch("solar-b", "cm", &edit(patch), &params).await.unwrap_err();
        assert!(error.to_string().contains("protected by TenantResource solar-a/r"), "{error}");
    }
    assert!(maps.delete("solar-b", "cm", &client::DeleteParams::default()).await.unwrap_err().is_forbidden());
    // The account that manages it may, and so may everybody once it is not protected.
    let runner = f.client.acting_as("system:serviceaccount:solar-a:runner", &["system:authenticated"]);
    runner
        .api(&client::resources::CONFIG_MAPS)
        .patch("solar-b", "cm", &edit("metadata: {labels: {a: b}}"), &params)
        .await
        .unwrap();
    let accounts = person.api(&client::resources::SERVICE_ACCOUNTS);
    let error = accounts.delete("solar-a", "runner", &client::DeleteParams::default()).await.unwrap_err();
    assert!(error.to_string().contains("the service account is used by TenantResource solar-a/r"), "{error}");
    // Labels alone protect nothing, and cannot be forged.
    let forged = "{apiVersion: v1, kind: ConfigMap, metadata: {name: mine, namespace: solar-b, labels: {projectcapsule.dev/protected-by: replications}}}";
    let error = f.apply_as(&person, forged).await.unwrap_err();
    assert!(error.to_string().contains("is set by the controller only"), "{error}");
    f.apply(&tr(
        "r",
        &format!("serviceAccount: {{name: runner}}\nresources:\n- policy: {{protect: false}}\n  rawItems: [{MAP}]"),
    ))
    .await;
    f.ready(TR, "solar-a", "r", "True", "").await;
    test_kit::once_allowed(async || maps.patch("solar-b", "cm", &edit("metadata: {labels: {c: d}}"), &params).await)
        .await
        .unwrap();
    // A role binding of a tenant is its controller's.
    let bindings = person.api(
        &f.resource(&object::yaml::parse(b"{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding}").unwrap())
            .await,
    );
    let all = bindings.list("solar-b", &client::ListParams::default()).await.unwrap().items;
    let error = bindings.delete("solar-b", all[0].name(), &client::DeleteParams::default()).await.unwrap_err();
    assert!(error.to_string().contains("managed by a Tenant"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_prune_above_the_limit_is_held_until_the_user_decides() {
    let f = Fixture::new().await;
    f.apply(&tr("r", &format!("resources:\n- rawItems: [{MAP}]\n"))).await;
    let [a, b] =
        [f.there("solar-a", "cm").await, f.there("solar-b", "cm").await].map(|it| it.meta_str("uid").to_owned());
    f.ready(TR, "solar-a", "r", "True", "reconciled").await;
    let held = |parent: Option<&Value>| {
        let message = parent.and_then(|it| runtime::status::condition(it, "DeletionHeld")?.str_at(&["message"]));
        [&a, &b].map(|uid| message.is_some_and(|message| message.contains(uid)))
    };
    let annotation = |key, value| format!("metadata: {{annotations: {{prune.stanchion.dev/{key}: '{value}'}}}}");
    f.merge(TR, "solar-a", "r", &format!("{{{}, spec: {{resources: []}}}}", annotation("max-count", "1"))).await;
    f.until(TR, "solar-a", "r", |parent| held(parent) == [true, true]).await;
    f.merge(TR, "solar-a", "r", &annotation("approve", &a)).await;
    f.gone("solar-a", "cm").await;
    // The decision is removed only after its result is stored, so that a crash cannot lose it.
    let is_executed = |parent: &Value| parent.annotation("prune.stanchion.dev/approve").is_none();
    let parent = f.until(TR, "solar-a", "r", |parent| parent.is_some_and(is_executed)).await;
    assert_eq!(held(Some(&parent)), [false, true]);
    f.merge(TR, "solar-a", "r", &annotation("release", &b)).await;
    f.until(TR, "solar-a", "r", |parent| held(parent) == [false, false]).await;
    assert_eq!(f.there("solar-b", "cm").await.meta_str("uid"), b);
}

#[tokio::test(start_paused = true)]
async fn a_claim_waits_for_a_replication_that_declares_it_but_has_not_run() {
    let (raw, generated) = (format!("rawItems: [{CLAIM}]"), format!("generators: [{{template: '{CLAIM}'}}]"));
    for (block, obstacle) in [(&raw, "cordoned: true"), (&generated, "dependsOn: [{name: missing}]")] {
        let f = Fixture::new().await;
        f.apply(&tr("old", &format!("resources: [{{{raw}}}]"))).await;
        f.ready(TR, "solar-a", "old", "True", "").await;
        let before = f.find("PersistentVolumeClaim", "solar-b", "data").await.unwrap();
        f.apply(&tr("new", &format!("{obstacle}\nresources: [{{{block}}}]"))).await;
        f.delete(TR, "solar-a", "old").await;
        let is_waiting = |old: &Value| {
            object::json::to_string(old).contains("waiting for TenantResource solar-a/new, which declares the object")
        };
        f.until(TR, "solar-a", "old", |old| old.is_some_and(is_waiting)).await;
        f.merge(TR, "solar-a", "new", "spec: {cordoned: false, dependsOn: []}").await;
        f.until(TR, "solar-a", "old", |old| old.is_none()).await;
        let after = f.find("PersistentVolumeClaim", "solar-b", "data").await.unwrap();
        assert_eq!((after.meta_str("uid"), after.meta_str("deletionTimestamp")), (before.meta_str("uid"), ""));
        // The new parent now owns the claim.
        f.delete(TR, "solar-a", "new").await;
        let is_deleted = |claim: &Value| !claim.meta_str("deletionTimestamp").is_empty();
        f.until("PersistentVolumeClaim", "solar-b", "data", |claim| claim.is_none_or(is_deleted)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_stays_in_a_namespace_that_leaves_for_no_tenant() {
    let f = Fixture::new().await;
    f.apply(&tr("r", &format!("resources: [{{rawItems: [{CLAIM}, {MAP}]}}]"))).await;
    f.ready(TR, "solar-a", "r", "True", "").await;
    f.merge("Namespace", "", "solar-b", "metadata: {labels: {capsule.clastix.io/tenant: null}, ownerReferences: null}")
        .await;
    f.until(TR, "solar-a", "r", |r| r.is_some_and(|r| r.at(&["status", "size"]) == Some(&Value::Int(2)))).await;
    f.gone("solar-b", "cm").await;
    let claim = f.find("PersistentVolumeClaim", "solar-b", "data").await.unwrap();
    assert_eq!((claim.meta_str("deletionTimestamp"), claim.label("projectcapsule.dev/managed-by")), ("", None));
}

#[tokio::test(start_paused = true)]
async fn a_moved_namespace_keeps_its_claim_and_loses_other_copies() {
    let unrenderable = format!("dependsOn: [{{name: missing}}]\n{}", block("", &format!("{CLAIM}, {MAP}")));
    let cordoned = format!("cordoned: true\n{}", block("", &format!("{CLAIM}, {MAP}")));
    for account in ["", "serviceAccount: {name: runner}\n"] {
        for edit in [None, Some((&unrenderable, "dependency missing not found")), Some((&cordoned, "is cordoned"))] {
            let f = Fixture::new().await;
            f.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: runner, namespace: solar-a}}").await;
            f.apply("{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: runner}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}, subjects: [{kind: ServiceAccount, name: runner, namespace: solar-a}]}").await;
            declare(&f, "r", &format!("{account}{}", block("", &format!("{CLAIM}, {MAP}")))).await;
            let (uid, _) = claim_state(&f).await.unwrap();
            if let Some((edit, sign)) = edit {
                f.apply(&tr("r", &format!("{account}{edit}"))).await;
                f.until(TR, "solar-a", "r", |r| r.is_some_and(|r| object::json::to_string(r).contains(sign))).await;
                f.delete("rbac.authorization.k8s.io/v1/ClusterRoleBinding", "", "runner").await;
            }
            f.merge("Namespace", "", "solar-b", "metadata: {labels: {capsule.clastix.io/tenant: wind}}").await;
            f.until(TR, "solar-a", "r", |r| r.is_some_and(|r| r.at(&["status", "size"]) == Some(&Value::Int(2)))).await;
            f.gone("solar-b", "cm").await;
            f.there("solar-a", "cm").await;
            assert_eq!(claim_state(&f).await, Some((uid, false)), "{account} {edit:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_global_claim_outlives_an_orphaning_deletion_of_its_tenant() {
    let f = Fixture::new().await;
    f.apply(&gtr("g", &block("", &format!("{CLAIM}, {MAP}")))).await;
    f.ready(GTR, "", "g", "True", "").await;
    let (uid, _) = claim_state(&f).await.unwrap();
    let tenant = f.find("capsule.clastix.io/v1beta2/Tenant", "", "solar").await.unwrap();
    let params = client::DeleteParams { propagation: Some(client::Propagation::Orphan), ..Default::default() };
    f.client.api(&f.resource(&tenant).await).delete("", "solar", &params).await.unwrap();
    f.until(GTR, "", "g", |g| g.is_some_and(|g| g.at(&["status", "size"]) == Some(&Value::Int(2)))).await;
    f.gone("solar-b", "cm").await;
    assert_eq!(claim_state(&f).await, Some((uid, false)));
}

#[tokio::test(start_paused = true)]
async fn a_replication_that_has_lost_its_tenant_orphans_its_claim_when_it_is_deleted() {
    for is_tenant_deleted in [false, true] {
        let f = Fixture::new().await;
        declare(&f, "r", &block("", &format!("{CLAIM}, {MAP}"))).await;
        let api = f.client.api(&tenancy::api::TENANTS);
        if is_tenant_deleted {
            let params = client::DeleteParams { propagation: Some(client::Propagation::Orphan), ..Default::default() };
            api.delete("", "solar", &params).await.unwrap();
        } else {
            let release = "metadata: {labels: {capsule.clastix.io/tenant: null}, ownerReferences: null}";
            f.merge("Namespace", "", "solar-a", release).await;
        }
        f.ready(TR, "solar-a", "r", "False", "").await;
        f.delete(TR, "solar-a", "r").await;
        f.until(TR, "solar-a", "r", |r| r.is_none()).await;
        f.gone("solar-a", "cm").await;
        let claim = f.find("PersistentVolumeClaim", "solar-a", "data").await.unwrap();
        assert_eq!((claim.meta_str("deletionTimestamp"), claim.label("projectcapsule.dev/managed-by")), ("", None));
    }
}

#[tokio::test(start_paused = true)]
async fn a_replication_can_be_deleted_although_its_account_never_had_access() {
    for policy in ["deletion: Remove", "deletion: Orphan"] {
        let f = Fixture::new().await;
        f.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: runner, namespace: solar-a}}").await;
        f.apply(&tr("r", &format!("serviceAccount: {{name: runner}}\n{}", block(policy, CLAIM)))).await;
        f.ready(TR, "solar-a", "r", "False", "applying of 2 resources failed").await;
        f.delete(TR, "solar-a", "r").await;
        f.until(TR, "solar-a", "r", |r| r.is_none()).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_replication_can_be_deleted_although_its_account_has_lost_its_roles_with_the_tenant() {
    for is_tenant_deleted in [false, true] {
        let f = Fixture::new().await;
        f.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: runner, namespace: solar-a}}").await;
        f.apply("{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: runner}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}, subjects: [{kind: ServiceAccount, name: runner, namespace: solar-a}]}").await;
        declare(&f, "r", &format!("serviceAccount: {{name: runner}}\n{}", block("", &format!("{CLAIM}, {MAP}")))).await;
        if is_tenant_deleted {
            let params = client::DeleteParams { propagation: Some(client::Propagation::Orphan), ..Default::default() };
            f.client.api(&tenancy::api::TENANTS).delete("", "solar", &params).await.unwrap();
        } else {
            let release = "metadata: {labels: {capsule.clastix.io/tenant: null}, ownerReferences: null}";
            f.merge("Namespace", "", "solar-a", release).await;
        }
        f.delete("rbac.authorization.k8s.io/v1/ClusterRoleBinding", "", "runner").await;
        f.ready(TR, "solar-a", "r", "False", "").await;
        f.delete(TR, "solar-a", "r").await;
        f.until(TR, "solar-a", "r", |r| r.is_none()).await;
        for namespace in ["solar-a", "solar-b"] {
            f.gone(namespace, "cm").await;
            let claim = f.find("PersistentVolumeClaim", namespace, "data").await.unwrap();
            assert_eq!((claim.meta_str("deletionTimestamp"), claim.label("projectcapsule.dev/managed-by")), ("", None));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_global_claim_stays_in_a_namespace_that_leaves_the_selection() {
    for tenant in ["wind", "null"] {
        let f = Fixture::new().await;
        let selector = "tenantSelector: {matchLabels: {kubernetes.io/metadata.name: solar}}";
        f.apply(&gtr("g", &format!("{selector}\n{}", block("", &format!("{CLAIM}, {MAP}"))))).await;
        f.ready(GTR, "", "g", "True", "").await;
        let (uid, _) = claim_state(&f).await.unwrap();
        let labels = format!("{{capsule.clastix.io/tenant: {tenant}}}");
        f.merge("Namespace", "", "solar-b", &format!("metadata: {{labels: {labels}, ownerReferences: null}}")).await;
        f.until(GTR, "", "g", |g| g.is_some_and(|g| g.at(&["status", "size"]) == Some(&Value::Int(2)))).await;
        f.gone("solar-b", "cm").await;
        assert_eq!(claim_state(&f).await, Some((uid, false)), "{tenant}");
        f.merge("Namespace", "", "solar-b", "metadata: {labels: {capsule.clastix.io/tenant: solar}}").await;
        let has_hint = |g: &Value| object::json::to_string(g).contains("`creation: Merge` manages it again");
        f.until(GTR, "", "g", |g| g.is_some_and(has_hint)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_global_replication_that_cannot_work_withdraws_from_a_moved_namespace() {
    for (obstacle, sign) in [("cordoned: true", "is cordoned"), ("dependsOn: [{name: missing}]", "missing not found")] {
        let f = Fixture::new().await;
        f.apply(&gtr("g", &block("", &format!("{CLAIM}, {MAP}")))).await;
        f.ready(GTR, "", "g", "True", "").await;
        let (uid, _) = claim_state(&f).await.unwrap();
        f.merge(GTR, "", "g", &format!("spec: {{{obstacle}}}")).await;
        f.until(GTR, "", "g", |g| g.is_some_and(|g| object::json::to_string(g).contains(sign))).await;
        f.merge("Namespace", "", "solar-b", "metadata: {labels: {capsule.clastix.io/tenant: wind}}").await;
        f.gone("solar-b", "cm").await;
        f.there("solar-a", "cm").await;
        f.delete(GTR, "", "g").await;
        test_kit::until("the claim is released", async || claim_state(&f).await != Some((uid.clone(), true))).await;
        assert_eq!(claim_state(&f).await, Some((uid, false)), "{obstacle}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_is_named_after_the_former_tenant_is_orphaned_and_another_is_handed_over() {
    let f = Fixture::new().await;
    let named = CLAIM.replace("name: data", "name: '{{tenant.name}}'");
    f.apply(&gtr("g", &block("", &format!("{CLAIM}, {named}")))).await;
    f.ready(GTR, "", "g", "True", "").await;
    let before = claim_state(&f).await;
    f.merge("Namespace", "", "solar-b", "metadata: {labels: {capsule.clastix.io/tenant: wind}}").await;
    let is_orphan = |claim: &Value| claim.label("projectcapsule.dev/managed-by").is_none();
    let old = f.until("PersistentVolumeClaim", "solar-b", "solar", |claim| claim.is_some_and(is_orphan)).await;
    assert_eq!(old.meta_str("deletionTimestamp"), "");
    f.until(GTR, "", "g", |g| g.is_some_and(|g| g.at(&["status", "size"]) == Some(&Value::Int(6)))).await;
    f.ready(GTR, "", "g", "True", "").await;
    assert_eq!(claim_state(&f).await, before);
}

#[tokio::test(start_paused = true)]
async fn copies_are_withdrawn_from_a_replications_own_namespace_when_that_moves() {
    let f = Fixture::new().await;
    f.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: runner, namespace: solar-a}}").await;
    f.apply("{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: runner}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}, subjects: [{kind: ServiceAccount, name: runner, namespace: solar-a}]}").await;
    declare(&f, "r", &format!("serviceAccount: {{name: runner}}\n{}", block("", MAP))).await;
    f.delete("rbac.authorization.k8s.io/v1/ClusterRoleBinding", "", "runner").await;
    f.merge("Namespace", "", "solar-a", "metadata: {labels: {capsule.clastix.io/tenant: wind}}").await;
    f.gone("solar-b", "cm").await;
    f.gone("solar-a", "cm").await;
}

#[tokio::test(start_paused = true)]
async fn an_unapplied_orphan_declaration_of_a_shared_claim_cannot_be_withdrawn() {
    let slow = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: slow-1, annotations: {{{HELD}: x}}}}}}");
    let unrelated = CLAIM.replace("name: data", "name: other");
    for (is_deletion, claim) in [(false, CLAIM), (true, CLAIM), (false, &unrelated), (true, &unrelated)] {
        let f = Fixture::new().await;
        let api = f.client.api(&f.resource(&declare(&f, "a", &block("", CLAIM)).await).await);
        let (uid, _) = claim_state(&f).await.unwrap();
        // The controller is busy with the first version of b while the others arrive.
        f.hold();
        f.apply(&tr("b", &block("", &slow))).await;
        f.until_held(1).await;
        f.apply(&tr("b", &block("deletion: Orphan", claim))).await;
        f.apply(&tr("a", "resources: []")).await;
        let withdraw = async || match is_deletion {
            true => api.delete("solar-a", "b", &client::DeleteParams::default()).await.map(drop),
            false => f.try_apply(&tr("b", "resources: []")).await.map(drop),
        };
        if claim == unrelated {
            withdraw().await.unwrap();
            continue;
        }
        assert!(withdraw().await.unwrap_err().to_string().contains("is not recorded yet"), "{is_deletion}");
        f.release();
        test_kit::until("the withdrawal is accepted", async || withdraw().await.is_ok()).await;
        test_kit::until("the claim is released", async || claim_state(&f).await != Some((uid.clone(), true))).await;
        assert_eq!(claim_state(&f).await, Some((uid, false)), "{is_deletion}");
    }
}

/// Returns `resources` with one block.
pub fn block(policy: &str, items: &str) -> String {
    format!("resources: [{{policy: {{{policy}}}, rawItems: [{items}]}}]")
}

/// Returns `resources` with the claim, the policy `Remove`, and an object whose write the fixture can hold.
fn slow_block() -> String {
    let metadata = format!("{{name: slow-1, annotations: {{{HELD}: x}}}}");
    block("", &format!("{CLAIM}, {{apiVersion: v1, kind: ConfigMap, metadata: {metadata}}}"))
}

/// Declares a spec, and waits until it is applied.
pub async fn declare(f: &Fixture, name: &str, spec: &str) -> Value {
    f.apply(&tr(name, spec)).await;
    f.ready(TR, "solar-a", name, "True", "").await
}

/// Returns the UID of the claim in `solar-b`, unless that is being deleted, and whether a replication manages it.
pub async fn claim_state(f: &Fixture) -> Option<(String, bool)> {
    let claim = f.find("PersistentVolumeClaim", "solar-b", "data").await?;
    let state = (claim.meta_str("uid").to_owned(), claim.label("projectcapsule.dev/managed-by").is_some());
    claim.meta_str("deletionTimestamp").is_empty().then_some(state)
}

#[tokio::test(start_paused = true)]
async fn one_edit_can_orphan_a_claim_and_remove_it() {
    let narrowed = format!(
        "resources: [{{policy: {{deletion: Orphan}}, namespaceSelector: {{matchLabels: {{name: solar-a}}}}, rawItems: [{CLAIM}]}}]"
    );
    let cordoned = format!("cordoned: true\n{}", block("deletion: Orphan", ""));
    let legacy = "pruningOnDelete: false\nresources: [{}]".to_owned();
    for edit in [block("deletion: Orphan", ""), block("deletion: Orphan", MAP), narrowed, legacy, cordoned] {
        let f = Fixture::new().await;
        declare(&f, "r", &block("", &format!("{CLAIM}, {MAP}"))).await;
        let (uid, _) = claim_state(&f).await.unwrap();
        f.apply(&tr("r", &edit)).await;
        if edit.starts_with("cordoned") {
            f.delete(TR, "solar-a", "r").await;
        }
        test_kit::until("the claim is released", async || claim_state(&f).await != Some((uid.clone(), true))).await;
        assert_eq!(claim_state(&f).await, Some((uid, false)), "{edit}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_block_cannot_be_removed_before_its_orphan_policy_is_recorded() {
    for is_paged in [false, true] {
        let f = Fixture::new().await;
        declare(&f, "r", &block("", CLAIM)).await;
        let (uid, _) = claim_state(&f).await.unwrap();
        let remove = async |spec: &str| f.try_apply(&tr("r", spec)).await.map_err(|error| error.to_string());
        assert!(remove("pruningOnDelete: false\nresources: []").await.unwrap_err().contains("is not recorded yet"));
        // The controller is busy with this version while the next two arrive.
        f.hold();
        f.apply(&tr("r", &slow_block())).await;
        f.until_held(1).await;
        let parent = f.apply(&tr("r", &block("deletion: Orphan", CLAIM))).await;
        if is_paged {
            let (owner, items) = (parent.meta_str("uid"), parent.at(&["status", "processedItems"]).unwrap());
            let metadata = format!("{{name: {owner}-1, labels: {{tenancy.stanchion.dev/parent: {owner}}}}}");
            let (reference, items) =
                ("{kind: TenantResource, namespace: solar-a, name: r}", object::json::to_string(items));
            let page = format!(
                "{{apiVersion: tenancy.stanchion.dev/v1, kind: InventoryPage, metadata: {metadata}, spec: {{parent: {reference}, processedItems: {items}}}}}"
            );
            let manager = f.client.acting_as(&manager::Options::default().user, &["system:masters"]);
            f.apply_as(&manager, &page).await.unwrap();
            let patch = client::Patch::Merge(object::yaml::parse(b"status: {processedItems: []}").unwrap());
            let api = manager.api(&f.resource(&parent).await);
            api.patch("solar-a", "r", &patch, &client::PatchParams::status()).await.unwrap();
        }
        assert!(remove("resources: []").await.unwrap_err().contains("is not recorded yet"), "{is_paged}");
        f.release();
        test_kit::until("the removal is accepted", async || remove("resources: []").await.is_ok()).await;
        f.ready(TR, "solar-a", "r", "True", "").await;
        assert_eq!(claim_state(&f).await, Some((uid, false)), "{is_paged}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reverted_remove_policy_is_not_recorded_late() {
    let f = Fixture::new().await;
    declare(&f, "r", &block("deletion: Orphan", CLAIM)).await;
    let (uid, _) = claim_state(&f).await.unwrap();
    f.hold();
    f.apply(&tr("r", &slow_block())).await;
    f.until_held(1).await;
    f.apply(&tr("r", &block("deletion: Orphan", CLAIM))).await;
    f.apply(&tr("r", "resources: []")).await;
    f.release();
    f.ready(TR, "solar-a", "r", "True", "").await;
    assert_eq!(claim_state(&f).await, Some((uid, false)));
}

#[tokio::test(start_paused = true)]
async fn a_shared_claim_is_deleted_only_if_no_replication_orphans_it() {
    for policy in ["Orphan", "Remove"] {
        for (order, waits) in [(["a", "b"], false), (["b", "a"], false), (["a", "b"], true), (["b", "a"], true)] {
            let f = Fixture::new().await;
            declare(&f, "a", &block("", CLAIM)).await;
            declare(&f, "b", &block(&format!("creation: Merge, deletion: {policy}"), CLAIM)).await;
            let (uid, _) = claim_state(&f).await.unwrap();
            f.delete(TR, "solar-a", order[0]).await;
            if waits {
                f.until(TR, "solar-a", order[0], |it| it.is_none()).await;
            }
            f.delete(TR, "solar-a", order[1]).await;
            // No controller removes the finalizer of a deleted claim here, so its replication stays.
            let is_gone = async |name| f.find(TR, "solar-a", name).await.is_none();
            let has_ended = async || claim_state(&f).await.is_none() || is_gone("a").await && is_gone("b").await;
            test_kit::until("the claim is released", has_ended).await;
            let expected = (policy == "Orphan").then_some((uid, false));
            assert_eq!(claim_state(&f).await, expected, "{policy} {order:?} {waits}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_adopted_orphan_that_bears_data_is_never_deleted() {
    for heir in ["r", "other"] {
        let f = Fixture::new().await;
        declare(&f, "r", &block("deletion: Orphan", CLAIM)).await;
        let (uid, _) = claim_state(&f).await.unwrap();
        declare(&f, "r", "resources: []").await;
        declare(&f, heir, &block("creation: Merge", CLAIM)).await;
        assert_eq!(claim_state(&f).await, Some((uid.clone(), true)), "{heir}");
        declare(&f, heir, "resources: []").await;
        assert_eq!(claim_state(&f).await, Some((uid, false)), "{heir}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_tenant_resource_does_not_take_an_orphaned_limit() {
    let (f, quota) = (Fixture::new().await, "{apiVersion: v1, kind: ResourceQuota, metadata: {name: limit}}");
    f.apply(&gtr("g", &block("deletion: Orphan", quota))).await;
    f.ready(GTR, "", "g", "True", "").await;
    f.delete(GTR, "", "g").await;
    f.until(GTR, "", "g", |g| g.is_none()).await;
    f.apply(&tr("r", &block("force: true", quota))).await;
    f.ready(TR, "solar-a", "r", "False", "applying of 2 resources failed").await;
}

#[tokio::test(start_paused = true)]
async fn a_missing_dependency_does_not_delay_a_revocation() {
    let f = Fixture::new().await;
    crate::removals::replicate(&f, "g", &block("", &binding("access", &["carol"]))).await;
    f.apply(&gtr("g", "dependsOn: [{name: absent}]\nresources: []")).await;
    f.until("rbac.authorization.k8s.io/v1/RoleBinding", "solar-b", "access", |it| it.is_none()).await;
    f.ready(GTR, "", "g", "False", "dependency absent not found").await;
}

#[tokio::test(start_paused = true)]
async fn a_target_without_its_namespace_causes_no_further_status_writes() {
    let f = Fixture::new().await;
    let target = "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes, namespace: later}}";
    crate::removals::replicate(&f, "g", &format!("scope: None\nresyncPeriod: 10s\n{}", block("", target))).await;
    let before = f.find(GTR, "", "g").await;
    crate::removals::settle().await;
    assert_eq!(f.find(GTR, "", "g").await, before);
    f.namespace("later", "solar").await;
    f.there("later", "notes").await;
}
