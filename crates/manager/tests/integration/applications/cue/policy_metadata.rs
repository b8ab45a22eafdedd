//! The labels that a policy stores on its Application.

use application::api::kinds::APPLICATIONS;

use super::{create, definition};
use crate::applications::fixture::Fixture;

#[tokio::test(start_paused = true)]
async fn a_policy_neither_forges_tenancy_labels_nor_edits_a_protected_application() {
    let f = Fixture::new().await;
    let template = r#"output: labels: {team: "red", "projectcapsule.dev/managed-by": "controller"}"#;
    let mut policy = definition("PolicyDefinition", "label", template);
    policy.set_at(&["spec", "scope"], "Application".into());
    create(&f, policy).await;
    for (name, labels, team) in
        [("plain", "{}", Some("red")), ("protected", "{projectcapsule.dev/protected-by: replications}", None)]
    {
        f.apply(name, "{}", "{components: []}").await;
        f.phase(name, "running").await;
        let patch = format!("{{metadata: {{labels: {labels}}}, spec: {{policies: [{{name: p, type: label}}]}}}}");
        f.edit(&APPLICATIONS, name, &patch).await;
        f.phase(name, "running").await;
        f.quiet().await;
        let stored = f.get(&APPLICATIONS, name).await.unwrap();
        assert_eq!((stored.label("team"), stored.label("projectcapsule.dev/managed-by")), (team, None));
    }
}
