//! `--simulated-pod-limit`.

use crate::cli::PROGRAM;
use client::kubeconfig::Kubeconfig;
use client::resources::PODS;
use client::{Client, Connection, ListParams};
use compat::server::Server;
use object::{Value, map};
use std::path::Path;
use std::sync::Arc;

/// Returns a Pod that no scheduler binds, so that only the test writes its status.
fn pod(name: &str) -> Value {
    let container = map! { "name" => "main", "image" => "main" };
    let spec = map! { "schedulerName" => "none", "containers" => vec![container] };
    map! { "metadata" => map! { "name" => name }, "spec" => spec }.into()
}

/// Fills a cluster again and again, after lists have indexed a number of labels.
async fn finish_pods_at_the_limit(indexed_labels: usize) {
    const LIMIT: usize = 10;
    let limit = format!("--simulated-pod-limit={LIMIT}");
    let flags = ["--workloads=simulated", "--disable-admission-plugins=ServiceAccount", &limit];
    let server = Server::start(Path::new(PROGRAM), &flags).unwrap();
    let client = Client::new(Arc::new(Connection::new(&Kubeconfig::read(&server.kubeconfig, None).unwrap()).unwrap()));
    let pods = client.api(&PODS);
    for number in 0..LIMIT {
        pods.create("default", &pod(&format!("first-{number}"))).await.unwrap();
    }
    for number in 0..indexed_labels {
        let selection = ListParams { label_selector: format!("label-{number}=a"), ..ListParams::default() };
        pods.list("default", &selection).await.unwrap();
    }
    for (number, phase) in ["Running", "Succeeded", "Failed"].into_iter().enumerate() {
        let mut changed = pods.get("default", &format!("first-{number}")).await.unwrap();
        changed.set_at(&["status", "phase"], phase.into());
        pods.update_status(&changed).await.unwrap();
        let created = pods.create("default", &pod(&format!("next-{number}"))).await;
        assert_eq!(created.is_ok(), phase != "Running", "{phase}: {created:?}");
        let error = pods.create("default", &pod("one-more")).await.unwrap_err();
        assert!(error.to_string().contains("has reached its limit of 10 Pods"), "{phase}: {error}");
    }
}

#[tokio::test]
async fn finished_pods_do_not_count() {
    finish_pods_at_the_limit(0).await;
}

#[tokio::test]
async fn finished_pods_do_not_count_when_no_index_is_left() {
    finish_pods_at_the_limit(40).await;
}
