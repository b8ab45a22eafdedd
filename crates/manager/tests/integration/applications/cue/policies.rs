//! Policies that add labels and annotations to an Application.

use application::api::kinds::{APPLICATIONS, POLICY_DEFINITIONS};

use super::{create, definition};
use crate::applications::fixture::Fixture;

async fn with_policy(template: &str) -> object::Value {
    let f = Fixture::new().await;
    let mut policy = definition("PolicyDefinition", "mark", template);
    policy.set_at(&["spec", "scope"], "Application".into());
    create(&f, policy).await;
    f.until("the policy has a revision", async |f: &Fixture| {
        f.get(&POLICY_DEFINITIONS, "mark").await?.get("status").cloned()
    })
    .await;
    f.apply("app", "{count: x}", "{components: [], policies: [{type: mark@v1}]}").await;
    f.phase("app", "running").await;
    f.quiet().await;
    f.get(&APPLICATIONS, "app").await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn metadata_is_stored_unless_it_instructs_the_controller() {
    let app = with_policy(r#"output: {labels: by: context.policyRevisionName, annotations: {team: "blue", "app.oam.dev/username": "admin"}}"#).await;
    assert_eq!((app.label("by"), app.annotation("team")), (Some("mark-v1"), Some("blue")));
    assert_eq!(app.annotation("app.oam.dev/username"), None);
}

#[tokio::test(start_paused = true)]
async fn metadata_that_never_converges_is_not_stored() {
    let app = with_policy(r#"output: annotations: count: context.appAnnotations.count + "x""#).await;
    assert_eq!(app.annotation("count"), Some("x"));
}
