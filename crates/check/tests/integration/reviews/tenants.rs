//! The objects that Tenants and tenant resources declare.

use super::*;

fn replication(item: &str) -> String {
    let spec = format!("{{resyncPeriod: 60s, resources: [{{rawItems: [{item}]}}]}}");
    format!(
        "{{apiVersion: capsule.clastix.io/v1beta2, kind: GlobalTenantResource, metadata: {{name: a}}, spec: {spec}}}"
    )
}

#[test]
fn the_objects_that_a_tenant_declares_are_validated() {
    let tenant = "apiVersion: capsule.clastix.io/v1beta2
kind: Tenant
metadata: {name: a}
spec:
  owners: [{kind: User, name: a}]
  containerRegistries: {allowedRegex: 'a.*'}
  resourceQuotas: {items: [{hard: {pods: '10'}}]}
  limitRanges: {items: [{limits: [{type: Container, max: {cpu: '2'}, min: {cpu: '1'}}]}]}
  networkPolicies: {items: [{podSelector: {}, egress: [{to: [{ipBlock: {cidr: 10.0.0.0/8}}]}]}]}";
    let resource = replication(&embedded_claim().replace("data}", "'{{ tenant.name }}'}"));
    for (written, old, new, message) in [
        (tenant, "0/8", "0", "its NetworkPolicy capsule-a-0 is rejected"),
        (tenant, "cpu: '1'", "cpu: '4'", "its LimitRange capsule-a-0 is rejected"),
        (tenant, "pods", "pod", "its ResourceQuota capsule-a-0 is rejected"),
        (tenant, "a.*", "a(", "the manager rejects it"),
        (&resource, "1Gi", "1GB", "its PersistentVolumeClaim tenant is rejected"),
        (&resource, "spec: {access", "spec: {class: a, access", "its PersistentVolumeClaim tenant is rejected"),
    ] {
        let files = [("b.yaml", CONFIG_MAP)];
        expect(&review(&files, &[("a.yaml", written)]), r#""severity":"warning""#, false);
        let report = review(&files, &[("a.yaml", &written.replace(old, new))]);
        let mut found = severities(&report, message);
        found.dedup();
        assert_eq!(found, ["warning"], "{report}");
        expect(&report, "items[0].spec.limits", false);
    }
}

#[test]
fn deleting_a_tenant_resource_deletes_the_data_behind_its_items() {
    for (kind, is_unknown) in [
        ("objectbucket.io/v1alpha1, kind: ObjectBucketClaim", true),
        ("helm.toolkit.fluxcd.io/v2, kind: HelmRelease", true),
        ("core.oam.dev/v1beta1, kind: Application", true),
        ("v1, kind: ConfigMap", false),
    ] {
        let resource = replication(&format!("{{apiVersion: {kind}, metadata: {{name: db}}}}"));
        let report = review(&[("a.yaml", &resource), ("b.yaml", CONFIG_MAP)], &[("a.yaml", "")]);
        expect(&report, "not compared", is_unknown);
    }
}

#[test]
fn a_tenant_resource_prunes_its_data_where_a_label_no_longer_matches() {
    let resource = format!(
        "apiVersion: capsule.clastix.io/v1beta2
kind: TenantResource
metadata: {{name: volumes, namespace: shop}}
spec:
  resyncPeriod: 60s
  resources:
  - namespaceSelector: {{matchLabels: {{storage: shared}}}}
    rawItems: [{}]",
        embedded_claim()
    );
    let namespace =
        |labels| format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: a, labels: {{{labels}}}}}}}");
    for (old, new, is_unknown) in [
        ("storage: shared", "", true),
        ("storage: shared", "storage: shared, team: a", false),
        ("team: a", "storage: shared", false),
    ] {
        let files = [("resource.yaml", &*resource), ("namespace.yaml", &namespace(old))];
        expect(&review(&files, &[("namespace.yaml", &namespace(new))]), "not compared", is_unknown);
    }
}

#[test]
fn the_limits_of_a_tenant_do_not_apply_to_items_that_may_be_for_another() {
    let tenant = "apiVersion: capsule.clastix.io/v1beta2
kind: Tenant
metadata: {name: a}
spec:
  owners: [{kind: User, name: a}]
  limitRanges: {items: [{limits: [{type: PersistentVolumeClaim, max: {storage: 1Mi}}]}]}";
    let resource = replication(&embedded_claim());
    expect(&review(&[("a.yaml", tenant)], &[("b.yaml", &resource)]), "is rejected", false);
}
