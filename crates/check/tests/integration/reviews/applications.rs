//! The data behind the objects that a KubeVela Application renders.

use super::*;

const HELM_RELEASE: &str = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: db},
  spec: {interval: 5m, values: {persistence: true}}}";
const CHILD: &str = "{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: db}, spec: {components: [
  {name: db, type: worker, properties: {image: first}, traits: [{type: storage, properties: {pvc: [{name: old, mountPath: /d}]}}]}]}}";
const WEB: &str = "{name: web, type: worker, properties: {image: web}}";

fn application(component: &str, fields: &str) -> String {
    let spec = format!("{{components: [{WEB}, {component}], {fields}}}");
    format!("{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: shop}}, spec: {spec}}}")
}

fn component_of(object: &str) -> String {
    format!("{{name: db, type: k8s-objects, properties: {{objects: [{object}]}}}}")
}

fn claim() -> String {
    component_of(&embedded_claim())
}

fn review_edit(old: &str, new: &str) -> String {
    review(&[("a.yaml", old), ("b.yaml", CONFIG_MAP)], &[("a.yaml", new)])
}

#[test]
fn the_objects_of_a_rendered_deployer_are_unknown() {
    for (object, old, new, is_unknown) in [
        (HELM_RELEASE, "HelmRelease, metadata: {name: db}", "HelmRelease, metadata: {name: other}", true),
        (HELM_RELEASE, "persistence: true", "persistence: false", true),
        (HELM_RELEASE, "5m", "9m", false),
        (CHILD, "name: old", "name: new", true),
        (CHILD, "first", "second", false),
    ] {
        let written = application(&component_of(object), "");
        expect(&review_edit(&written, &written.replace(old, new)), "not compared", is_unknown);
        for removed in [&application("", "").replace("}, ]", "}]"), ""] {
            expect(&review_edit(&written, removed), r#""severity":"warning""#, true);
        }
    }
}

#[test]
fn a_policy_can_recreate_a_claim() {
    for (field, is_lost) in [("spec.resources.requests.storage", true), ("spec.accessModes", false)] {
        let rule = format!(
            "{{selector: {{resourceTypes: [PersistentVolumeClaim]}}, strategy: {{recreateFields: [{field}]}}}}"
        );
        let old = application(
            &claim(),
            &format!("policies: [{{name: u, type: resource-update, properties: {{rules: [{rule}]}}}}]"),
        );
        expect(&review_edit(&old, &old.replace("1Gi", "2Gi")), "data loss", is_lost);
    }
}

#[test]
fn a_step_with_a_new_condition_or_cluster_may_stop_applying_its_data() {
    let old =
        application(&claim(), "workflow: {steps: [{name: a, type: apply-component, properties: {component: db}}]}");
    for (fields, is_unknown) in [("}, if: 'false'", true), (", cluster: paris}", true), ("}, timeout: 1m", false)] {
        let new = old.replace("component: db}", &format!("component: db{fields}"));
        expect(&review_edit(&old, &new), "not compared", is_unknown);
    }
}

#[test]
#[ignore = "needs helm"]
fn the_data_of_a_chart_depends_on_the_placement_of_its_component() {
    let chart = "{name: db, type: helmchart, properties: {chart: {source: shop, repoURL: 'https://charts.example', version: 1.0.0}}}";
    let placed = "policies: [{name: t, type: topology, properties: {clusters: [local]}},
        {name: o, type: override, properties: {selector: [web, db]}}]";
    let step = |name| format!("{{name: {name}, type: apply-component, properties: {{component: {name}}}}}");
    let stepped = format!("workflow: {{steps: [{}, {}]}}", step("web"), step("db"));
    for (template, has_data) in [(CLAIM, true), (CONFIG_MAP, false)] {
        let cache = cache_with(HTTP_CHART, template);
        for (fields, old, new, is_moved) in [
            (placed, "[local]", "[local], namespace: other", true),
            (placed, "[web, db]", "[web]", true),
            (placed, "image: web", "image: other", false),
            (&stepped, &format!(", {}", step("db")), "", true),
        ] {
            let written = application(chart, fields);
            let roots = [&written, &written.replace(old, new)].map(|text| repository(&[("a.yaml", text)]));
            let cached = |root: &TempDir| Sources { cache: Some(cache.path().into()), ..sources(root.path()) };
            let report = compare_sources(roots.each_ref().map(cached));
            expect(&report, "the objects that a controller creates", has_data && is_moved);
        }
    }
}

fn embedded(object: &str) -> String {
    let value = object::yaml::parse(object.as_bytes()).unwrap();
    application(&component_of(&object::json::to_string(&value)), "")
}

#[test]
fn an_update_loses_the_same_data_in_an_application_as_outside() {
    let crd = WIDGETS.replace("type: object", "type: object, properties: {note: {type: string}}");
    let owned = "name: data, ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: b}]";
    for (object, old, new, loss) in [
        (&*crd, "note:", "text:", Some("stored values are pruned")),
        (&crd, "note:", "text: {type: string}, note:", None),
        (CLAIM, "name: data", owned, Some("the garbage collector deletes it")),
    ] {
        let report = review_edit(&embedded(object), &embedded(&object.replace(old, new)));
        assert_eq!(severities(&report, loss.unwrap_or("data loss")).len(), usize::from(loss.is_some()), "{report}");
    }
}

#[test]
fn an_autoscaler_reaches_into_and_out_of_an_application() {
    let set = STATEFUL_SET.replace("${V}", "3");
    for (range, is_lost) in [("maxReplicas: 2", true), ("minReplicas: 3, maxReplicas: 5", false)] {
        let scaler = format!(
            "{{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {{name: db}},
            spec: {{{range}, scaleTargetRef: {{apiVersion: apps/v1, kind: StatefulSet, name: db}}}}}}"
        );
        for (set, scaler) in [(&embedded(&set), &scaler), (&set, &embedded(&scaler))] {
            expect(&review(&[("a.yaml", set)], &[("b.yaml", scaler)]), "data loss", is_lost);
        }
    }
}

#[test]
fn a_deleted_namespace_takes_the_claim_that_an_application_renders_into_it() {
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: store}}";
    for (place, is_lost) in [("store", true), ("other", false)] {
        let shop = embedded(&CLAIM.replace("name: data", &format!("name: data, namespace: {place}")));
        let report = review(&[("a.yaml", &shop), ("b.yaml", namespace)], &[("b.yaml", CONFIG_MAP)]);
        expect(&report, "together with PersistentVolumeClaim/", is_lost);
    }
}

#[test]
#[ignore = "needs kubectl"]
fn two_applications_cannot_render_one_object() {
    let shared = "policies: [{name: a, type: shared-resource, properties: {rules: [{selector: {}}]}}]";
    for (fields, count) in [("", 2), (shared, 0)] {
        let shop = application("", fields).replace("}, ]", "}]");
        let copy = shop.replace("name: shop", "name: copy");
        let report = review(&[("flux.yaml", FLUX), ("apps/a.yaml", &shop)], &[("apps/b.yaml", &copy)]);
        assert_eq!(severities(&report, "renders Deployment/shop/web too"), vec!["warning"; count], "{report}");
    }
}
