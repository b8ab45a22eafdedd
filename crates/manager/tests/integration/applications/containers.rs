//! The objects that a deletion would cascade to, and the effect of a restore or a GitOps tool on that.

use application::api::kinds;
use client::Patch;
use client::resources::{CONFIG_MAPS, NAMESPACES};
use keeper::internal::prune::Rules;
use object::Value;
use runtime::internal::Semantics;

use super::deletion::{CLAIMS, Hub, objects};
use super::fixture::{Fixture, component, condition, spec, with};

const NAMESPACE: &str = "{apiVersion: v1, kind: Namespace, metadata: {name: shared}}";
const CLAIM: &str = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: shared},
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
const APPLY_SET: &str = "applyset.kubernetes.io/part-of";

/// Returns a hub whose Application has a Namespace with a claim of `owner`, which is another Application or a user.
async fn with_foreign_claim(semantics: Semantics, owner: &str) -> Hub {
    let hub = Hub::new(&[], Rules { semantics, ..Rules::default() }).await;
    hub.deploy("{}", &spec(&[objects("space", NAMESPACE), component("a", "a", "{}")])).await;
    if owner == "user" {
        hub.f.client.api(&CLAIMS).create("shared", &Fixture::parse(CLAIM)).await.unwrap();
    } else {
        hub.f.apply(owner, "{}", &spec(&[objects("db", CLAIM)])).await;
    }
    hub.expect("/shared/data").await;
    hub
}

async fn is_active(hub: &Hub) -> bool {
    hub.f.get(&NAMESPACES, "shared").await.is_some_and(|it| it.meta_str("deletionTimestamp").is_empty())
}

#[tokio::test(start_paused = true)]
async fn an_edit_holds_a_namespace_with_the_claims_of_others() {
    for owner in ["user", "other"] {
        let hub = with_foreign_claim(Semantics::V0_4, owner).await;
        hub.deploy("{}", &spec(&[component("a", "a", "{}")])).await;
        hub.expect("/shared/data; held //shared InUse").await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_holds_a_namespace_with_any_kind_of_data() {
    for (listed, object) in [
        (
            "",
            "kind: ConfigMap, metadata: {name: data, namespace: shared, annotations: {prune.stanchion.dev/generated: 'true'}}",
        ),
        ("LimitRange", "kind: LimitRange, metadata: {name: data, namespace: shared}"),
    ] {
        let data_kinds = listed.split_terminator(',').map(str::to_owned).collect();
        let hub = Hub::new(&[], Rules { data_kinds, ..Rules::default() }).await;
        hub.deploy("{}", &spec(&[objects("space", NAMESPACE), component("a", "a", "{}")])).await;
        hub.f.apply("other", "{}", &spec(&[objects("db", &format!("{{apiVersion: v1, {object}}}"))])).await;
        hub.f.ready("other").await;
        hub.deploy("{}", &spec(&[component("a", "a", "{}")])).await;
        assert!(is_active(&hub).await, "{object}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_deletion_leaves_a_namespace_with_the_claims_of_others() {
    for (semantics, owner, stays) in
        [(Semantics::V0_4, "other", true), (Semantics::V0_4, "user", false), (Semantics::V0_5, "user", true)]
    {
        let hub = with_foreign_claim(semantics, owner).await;
        hub.f.delete(&kinds::APPLICATIONS, "app").await;
        hub.f.gone(&CONFIG_MAPS, "a").await;
        hub.f.quiet().await;
        assert_eq!(is_active(&hub).await, stays, "{semantics} {owner}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_deletion_leaves_a_namespace_with_a_marked_claim() {
    let hub = with_foreign_claim(Semantics::V0_4, "user").await;
    let mark = Patch::Merge(Fixture::parse("{metadata: {annotations: {prune.stanchion.dev/keep: 'true'}}}"));
    hub.f.client.api(&CLAIMS).patch("shared", "data", &mark, &Default::default()).await.unwrap();
    hub.f.delete(&kinds::APPLICATIONS, "app").await;
    hub.f.gone(&kinds::APPLICATIONS, "app").await;
    assert!(is_active(&hub).await);
}

/// Returns a spec that shares the claim `data`. `policies` and `components` continue its lists.
fn sharing(policies: &str, components: &[String]) -> String {
    let selector = "selector: {resourceTypes: [PersistentVolumeClaim]}";
    let share = format!("{{name: share, type: shared-resource, properties: {{rules: [{{{selector}}}]}}}}");
    let all = [&[objects("db", &CLAIM.replace("shared", "default"))], components].concat();
    with(&all, &format!("policies: [{share}{}]", policies.replace("SELECTOR", selector)))
}

#[tokio::test(start_paused = true)]
async fn a_shared_claim_stays_if_any_of_its_applications_keeps_it() {
    let never = ", {name: keep, type: garbage-collect, properties: {rules: [{SELECTOR, strategy: never}]}}";
    for order in [["app", "other"], ["other", "app"]] {
        let hub = Hub::new(&[], Rules::default()).await;
        hub.deploy("{}", &sharing(never, &[])).await;
        hub.f.apply("other", "{}", &sharing("", &[])).await;
        hub.f.ready("other").await;
        for name in order {
            hub.f.delete(&kinds::APPLICATIONS, name).await;
            hub.f.gone(&kinds::APPLICATIONS, name).await;
        }
        assert_eq!(Vec::from_iter(hub.claims().await.into_keys()), ["/default/data"], "{order:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_shared_claim_waits_for_an_application_that_cannot_be_rendered() {
    let hub = Hub::new(&[], Rules::default()).await;
    hub.deploy("{}", &sharing("", &[component("a", "a", "{}")])).await;
    let uid = hub.claims().await["/default/data"].meta_str("uid").to_owned();
    hub.f.apply("other", "{}", &sharing("", &["{name: broken, type: missing}".to_owned()])).await;
    hub.f.quiet().await;
    hub.f.delete(&kinds::APPLICATIONS, "app").await;
    hub.f.gone(&CONFIG_MAPS, "a").await;
    hub.f.quiet().await;
    assert!(condition(&hub.app().await, "Ready").1.starts_with("Waiting for Application default/other to take over"));

    hub.f.apply("other", "{}", &sharing("", &[])).await;
    hub.f.gone(&kinds::APPLICATIONS, "app").await;
    assert_eq!(hub.claims().await["/default/data"].meta_str("uid"), uid);
}

#[tokio::test(start_paused = true)]
async fn an_application_with_restored_revisions_deletes_its_objects() {
    let mut hub = Hub::new(&[], Rules::default()).await;
    hub.deploy("{}", &spec(&[component("a", "a", "{}")])).await;
    hub.f.edit(&kinds::REVISIONS, "app-v1", "{metadata: {ownerReferences: null}}").await;
    hub.restart();
    let has_owner = |revision: &Value| revision.at(&["metadata", "ownerReferences"]).is_some();
    hub.f
        .until("the revision is adopted", async |f: &Fixture| {
            f.get(&kinds::REVISIONS, "app-v1").await.filter(has_owner)
        })
        .await;
    hub.f.delete(&kinds::APPLICATIONS, "app").await;
    hub.f.gone(&CONFIG_MAPS, "a").await;
}

#[tokio::test(start_paused = true)]
async fn objects_do_not_inherit_the_labels_of_the_permit_that_created_their_application() {
    const CREATED_BY: &str = "projectcapsule.dev/created-by";
    let hub = Hub::new(&[], Rules::default()).await;
    hub.deploy("{}", &spec(&[component("a", "a", "{}")])).await;
    let labels = format!("{{metadata: {{labels: {{{CREATED_BY}: resource-permit, team: a}}}}}}");
    hub.f.edit(&kinds::APPLICATIONS, "app", &labels).await;
    hub.deploy("{}", &spec(&[component("new", "new", "{}")])).await;
    let new = hub.f.get(&CONFIG_MAPS, "new").await.unwrap();
    assert_eq!((new.label("team"), new.label(CREATED_BY)), (Some("a"), None));
}

#[tokio::test(start_paused = true)]
async fn objects_lose_the_label_by_which_a_gitops_tool_prunes_the_application() {
    let hub = Hub::new(&[], Rules::default()).await;
    // The manifest stands for one that an earlier release has recorded with the Application's label.
    let inherited =
        format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: old, labels: {{{APPLY_SET}: shop}}}}}}");
    hub.deploy("{}", &spec(&[objects("old", &inherited)])).await;
    let before = hub.f.get(&CONFIG_MAPS, "old").await.unwrap();
    hub.f.edit(&kinds::APPLICATIONS, "app", &format!("{{metadata: {{labels: {{{APPLY_SET}: shop, team: a}}}}}}")).await;
    let is_free = |object: &Value| object.label(APPLY_SET).is_none();
    let after =
        hub.f.until("the label is gone", async |f: &Fixture| f.get(&CONFIG_MAPS, "old").await.filter(is_free)).await;
    assert_eq!(after.meta_str("uid"), before.meta_str("uid"));

    hub.deploy("{}", &spec(&[component("new", "new", "{}")])).await;
    let new = hub.f.get(&CONFIG_MAPS, "new").await.unwrap();
    assert_eq!((new.label("team"), new.label(APPLY_SET)), (Some("a"), None));
}
