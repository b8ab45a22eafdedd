//! The requests that a tenant costs a manager without webhooks. `bench/fleet.py` measures the same tenant.

use std::sync::Arc;
use std::time::Duration;

use client::ListParams;
use client::resources::{CONFIG_MAPS, ROLE_BINDINGS};
use object::yaml;
use parking_lot::Mutex;
use runtime::internal::Semantics;

use crate::removals::settle;

/// The duration of the manager's requests. The user's take no time, so that a tenant's objects arrive together, as in a fleet.
const LATENCY: Duration = Duration::from_millis(5);

/// Returns a Tenant with a quota, three namespaces and a TenantResource.
fn manifests(name: &str) -> Vec<String> {
    let capsule = "apiVersion: capsule.clastix.io/v1beta2";
    let tenant = format!(
        "{{{capsule}, kind: Tenant, metadata: {{name: {name}}},
          spec: {{owners: [{{kind: User, name: {name}}}], rules: [{{quota: [{{name: q, hard: {{pods: '9'}}}}]}}]}}}}"
    );
    let namespaces = (0..3).map(|i| {
        format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}-{i}, labels: {{capsule.clastix.io/tenant: {name}}}}}}}")
    });
    let replication = format!(
        "{{{capsule}, kind: TenantResource, metadata: {{name: r, namespace: {name}-0}},
          spec: {{resyncPeriod: 1h, resources: [{{rawItems: [{{apiVersion: v1, kind: ConfigMap, metadata: {{name: own}}}}]}}]}}}}"
    );
    [tenant].into_iter().chain(namespaces).chain([replication]).collect()
}

#[tokio::test(start_paused = true)]
async fn a_tenant_costs_at_most_fifty_requests() {
    let server = test_kit::server(apiserver::Options::default()).await;
    let client = test_kit::superuser(&server, "admin");
    manager::kinds::install(&client).await.unwrap();
    let admission = manager::Admission::default().with_semantics(Semantics::V0_5);
    let options = manager::Options { admission, ..manager::Options::default() };
    let sent = Arc::new(Mutex::new(Vec::new()));
    let log = sent.clone();
    let own = test_kit::intercept(&test_kit::superuser(&server, &options.user), move |inner, request| {
        log.lock().push(format!("{} {}", request.method(), request.uri().path()));
        async move {
            tokio::time::sleep(LATENCY).await;
            inner.send(request).await
        }
    });
    let manager = tokio::spawn(manager::Manager::open(own, options).await.unwrap().run());
    // The first tenant also opens the watches that all share.
    for name in ["first", "second"] {
        sent.lock().clear();
        for manifest in manifests(name) {
            let object = yaml::parse(manifest.as_bytes()).unwrap();
            let [version, kind] = ["apiVersion", "kind"].map(|key| object.str_at(&[key]).unwrap());
            let resource = client.resource_of(version, kind).await.unwrap().unwrap();
            client.api(&resource).create(object.namespace(), &object).await.unwrap();
        }
        settle().await;
    }
    manager.abort();
    assert!(client.api(&CONFIG_MAPS).find("second-2", "own").await.unwrap().is_some());
    let bindings = client.api(&ROLE_BINDINGS).list("second-2", &ListParams::default()).await.unwrap().items;
    let deleters = bindings.iter().filter(|it| it.str_at(&["roleRef", "name"]) == Some("capsule-namespace-deleter"));
    assert_eq!((bindings.len(), deleters.count()), (3, 1));
    // The periodic checks of admission are not the tenant's.
    let mut sent = std::mem::take(&mut *sent.lock());
    sent.retain(|it| ["second", "quantityledgers", "globalresourcequotas"].iter().any(|part| it.contains(part)));
    assert!(sent.len() <= 50, "{} requests: {sent:#?}", sent.len());
}
