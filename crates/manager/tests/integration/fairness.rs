//! One tenant's declarations never delay others, however large, slow or invalid they are. The server holds back that
//! tenant's writes until all others are served, so the tests depend on order and not on time.

use crate::common::{Fixture, GTR, HELD, TR, gtr, tr};
use object::Value;

/// How much one tenant declares at once: more than there are workers.
const MANY: usize = 40;

/// Creates a namespaced template whose permits need no approval.
async fn template(f: &Fixture, namespace: &str, annotation: &str) {
    f.apply(&format!("{{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePermitTemplate, metadata: {{name: t, namespace: {namespace}}}, spec: {{approvals: {{auto: true}}, resources: [{{targets: [{{apiVersion: v1, kind: ConfigMap, metadata: {{name: 'p-{{{{ .request.name }}}}', annotations: {{{annotation}: x}}}}}}]}}]}}}}")).await;
    f.ready("capsule.clastix.io/v1beta2/ResourcePermitTemplate", namespace, "t", "True", "").await;
}

const PERMIT: &str = "capsule.clastix.io/v1beta2/ResourcePermit";

async fn ask(f: &Fixture, namespace: &str, name: &str) {
    let permit = format!(
        "{{apiVersion: capsule.clastix.io/v1beta2, kind: ResourcePermit, metadata: {{name: {name}, namespace: {namespace}}}, spec: {{template: {{kind: ResourcePermitTemplate, name: t}}}}}}"
    );
    // The template may be a moment old where admission looks.
    test_kit::once_allowed(async || f.try_apply(&permit).await).await.unwrap();
}

fn is_active(permit: Option<&Value>) -> bool {
    permit.is_some_and(|p| p.str_at(&["status", "phase"]) == Some("Active"))
}

#[tokio::test(start_paused = true)]
async fn a_tenant_whose_writes_hang_keeps_no_other_waiting() {
    let f = Fixture::new().await;
    template(&f, "solar-a", HELD).await;
    template(&f, "wind-a", "other").await;
    f.hold();
    let maps = |names: std::ops::Range<usize>, annotation: &str| {
        let all = names.map(|i| {
            format!(
                "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: NAME-{i}, annotations: {{{annotation}: x}}}}}}"
            )
        });
        format!("resources:\n- rawItems: [{}]", all.collect::<Vec<_>>().join(", "))
    };
    for i in 0..MANY {
        let name = format!("slow-{i}");
        f.apply(&tr(&name, &maps(0..20, HELD).replace("NAME", &name))).await;
        ask(&f, "solar-a", &name).await;
    }
    // Not more than two of its parents, of each kind, are worked on; none comes to an end.
    f.until_held(4).await;
    f.apply(&tr("quick", &maps(0..3, "other").replace("NAME", "quick")).replace("solar-a", "wind-a")).await;
    f.ready(TR, "wind-a", "quick", "True", "").await;
    ask(&f, "wind-a", "quick").await;
    f.until(PERMIT, "wind-a", "quick", is_active).await;
    for (kind, is_done) in [(TR, "lastApply"), (PERMIT, "from")] {
        for i in 0..MANY {
            let object = f.find(kind, "solar-a", &format!("slow-{i}")).await.unwrap();
            assert!(!object::json::to_string(&object).contains(is_done), "{kind} {i} was served first");
        }
    }
    let held = f.held();
    assert!(held.len() <= 4, "{held:?}");
    f.release();
    for i in 0..MANY {
        let name = format!("slow-{i}");
        f.ready(TR, "solar-a", &name, "True", "").await;
        f.until(PERMIT, "solar-a", &name, is_active).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_tenant_with_nothing_but_errors_keeps_no_other_waiting() {
    let f = Fixture::new().await;
    // Each fails immediately and is requeued every second, and so is its dependency.
    for i in 0..100 {
        let spec = format!(
            "resyncPeriod: 1s\ndependsOn: [{{name: bad-{}}}]\nresources:\n- generators: [{{template: '{{{{ fail \"no\" }}}}'}}]",
            (i + 1) % 100
        );
        f.apply(&tr(&format!("bad-{i}"), &spec)).await;
    }
    for i in 0..20 {
        let name = format!("good-{i}");
        f.apply(
            &tr(
                &name,
                &format!("resources:\n- rawItems: [{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}}}]"),
            )
            .replace("solar-a", "wind-a"),
        )
        .await;
        f.ready(TR, "wind-a", &name, "True", "").await;
    }
    for i in 0..100 {
        f.ready(TR, "solar-a", &format!("bad-{i}"), "False", "not").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_dependency_without_a_scope_blocks_only_the_namespace_where_it_fails() {
    let f = Fixture::new().await;
    let map = |name, namespace| {
        format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: {namespace}}}}}")
    };
    let [taken, free] = [map("base", "solar-a"), map("base", "wind-a")];
    f.apply(&taken).await;
    f.apply(&gtr("base", &format!("scope: None\nresources: [{{rawItems: [{taken}, {free}]}}]"))).await;
    f.ready(GTR, "", "base", "False", "").await;
    f.apply(&gtr("top", &format!("dependsOn: [{{name: base}}]\nresources: [{{rawItems: [{}]}}]", map("top", "any"))))
        .await;
    f.there("wind-a", "top").await;
    f.ready(GTR, "", "top", "False", "dependency base not ready").await;
    assert_eq!(f.find("ConfigMap", "solar-a", "top").await, None);
    let items = [map("unscoped", "solar-a"), map("unscoped", "wind-a")].join(", ");
    f.apply(&gtr(
        "unscoped",
        &format!("scope: None\ndependsOn: [{{name: base}}]\nresources: [{{rawItems: [{items}]}}]"),
    ))
    .await;
    f.there("wind-a", "unscoped").await;
    f.ready(GTR, "", "unscoped", "False", "dependency base not ready").await;
    assert_eq!(f.find("ConfigMap", "solar-a", "unscoped").await, None);
    f.apply(&gtr(
        "last",
        &format!("dependsOn: [{{name: unscoped}}]\nresources: [{{rawItems: [{}]}}]", map("last", "any")),
    ))
    .await;
    f.there("wind-a", "last").await;
    f.ready(GTR, "", "last", "False", "dependency unscoped not ready").await;
    assert_eq!(f.find("ConfigMap", "solar-a", "last").await, None);
}
