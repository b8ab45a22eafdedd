//! Measures the tenant admission of a Pod in process.
//!
//! `cargo run --release -p manager --example pod_admission -- [TENANTS]`

use client::Client;
use client::resources::NAMESPACES;
use manager::admission::{Context, Request};
use object::yaml;
use std::sync::Arc;
use std::time::Instant;

const SPEC: &str = "{owners: [{kind: User, name: owner}], nodeSelector: {pool: shared}, priorityClasses: {allowed: [normal]}, rules: [
    {enforce: {action: allow, workloads: {registries: [{exp: '^images.example/'}]}, metadata: [{kinds: [Pod], labels: {app: {required: true}}}]}},
    {enforce: {workloads: {targets: [pod/containers], qosClasses: [BestEffort], resources: {limits: {memory: {policy: Ratio, value: 2}}}}}}]}";
const POD: &str = "{apiVersion: v1, kind: Pod, metadata: {name: web, labels: {app: web}}, status: {qosClass: Burstable},
    spec: {priorityClassName: normal, containers: [{name: web, image: images.example/web, resources: {requests: {memory: 1Gi}}}]}}";
const SAMPLES: usize = 20_000;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let tenants = std::env::args().nth(1).map_or(Ok(1000), |count| count.parse::<usize>())?.max(1);
    let store = Arc::new(store::Embedded::in_memory(store::Options::default()));
    let server = apiserver::Server::new(store, apiserver::Options::default()).await?;
    let client = Client::new(Arc::new(controllers::InProcess::controller_manager(server)));
    tenancy::api::install(&client).await?;
    for i in 0..tenants {
        let tenant =
            format!("{{apiVersion: capsule.clastix.io/v1beta2, kind: Tenant, metadata: {{name: t{i}}}, spec: {SPEC}}}");
        let namespace = format!(
            "{{apiVersion: v1, kind: Namespace, metadata: {{name: t{i}, labels: {{capsule.clastix.io/tenant: t{i}}}}}}}"
        );
        client.api(&tenancy::api::TENANTS).create("", &yaml::parse(tenant.as_bytes())?).await?;
        client.api(&NAMESPACES).create("", &yaml::parse(namespace.as_bytes())?).await?;
    }
    let options = manager::Options::default();
    let admission = options.admission.clone();
    let _manager = manager::Manager::open(client, options).await?;

    let (template, mut times) = (yaml::parse(POD.as_bytes())?, Vec::new());
    for i in 0..SAMPLES {
        let (mut pod, namespace, now) = (template.clone(), &format!("t{}", i % tenants), jiff::Timestamp::now());
        let request = Request {
            operation: "CREATE",
            group: "",
            resource: "pods",
            kind: "Pod",
            subresource: "",
            namespace,
            name: "web",
            user: "owner",
            groups: &[],
            old: None,
            now,
        };
        let start = Instant::now();
        admission.mutate_request(&request, &mut pod).await?;
        admission
            .validate_request(&request, Some(&pod), &mut Context { dry_run: false, warnings: &mut Vec::new() })
            .await?;
        times.push(start.elapsed());
        assert!(object::json::to_string(&pod).contains("2Gi"), "the rules were not applied");
    }
    times.sort();
    println!("{tenants} tenants: median {:?}, 99th percentile {:?}", times[SAMPLES / 2], times[SAMPLES * 99 / 100]);
    Ok(())
}
