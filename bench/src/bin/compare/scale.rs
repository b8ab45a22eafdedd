//! Start-up, memory, and how the cost of a list grows with the number of Pods.

use crate::cluster::Cluster;
use crate::connection::{Connection, Protocol};
use crate::fixtures::{JSON, METADATA, PROTOBUF, TABLE, YAML, get, pod, write_protobuf};
use crate::{Figure, Result, load};
use std::time::Duration;

const PODS: &str = "/api/v1/pods?resourceVersion=0";
const PAGED: &str = "/api/v1/pods?limit=500";

/// Returns the figures for an empty server, for a tenth of `pods`, and for all of them.
pub async fn measure(cluster: &mut Cluster, pods: usize, period: Duration) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    let mut record = |name: String, figure: f64| {
        eprintln!("{name}: {figure:.0}");
        figures.push((name, figure));
    };
    record("First start (ms)".into(), cluster.start_time.as_secs_f64() * 1e3);
    tokio::time::sleep(period).await;
    record("Idle memory (MB)".into(), cluster.memory()?);

    for numbers in [0..pods / 10, pods / 10..pods] {
        let count = numbers.end;
        load::fill(cluster, numbers, |n| write_protobuf("POST", "default", &pod(n, n / 5))).await?;
        for (name, selector) in [
            (format!("List 5 of {count} Pods by node"), "fieldSelector=spec.nodeName%3Dn7"),
            (format!("List 5 of {count} Pods by label"), "labelSelector=app%3Da7"),
            (format!("List {count} Pods"), ""),
        ] {
            let request = get(&format!("{PODS}&{selector}"), PROTOBUF);
            let list = async |connection: &mut Connection, _| connection.drain(&request).await.map(drop);
            record(format!("{name} (µs)"), load::cost(cluster, (2, Protocol::Http1), period, list).await?);
        }
    }

    let mut connection = Connection::open(&cluster.target, Protocol::Http1).await?;
    for accept in [JSON, METADATA, TABLE] {
        connection.drain(&get(PODS, accept)).await?;
    }
    // kube-apiserver needs several gigabytes to return all Pods as YAML at once.
    connection.drain(&get(PAGED, YAML)).await?;
    record(format!("Memory with {pods} Pods, after the lists (MB)"), cluster.memory()?);

    let before_start = cluster.restart().await?;
    let mut connection = Connection::open(&cluster.target, Protocol::Http1).await?;
    // kube-apiserver rejects this request until its watch cache is filled, which does not count toward the first list.
    let probe = get("/api/v1/namespaces/kube-public/pods?resourceVersion=0", JSON);
    let mut attempts = 0..600;
    while let Err(error) = connection.drain(&probe).await {
        attempts.next().ok_or(error)?;
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    tokio::time::sleep(period).await;
    let before = cluster.cpu()?;
    connection.drain(&get(PODS, PROTOBUF)).await?;
    record(format!("First list of {pods} Pods after a restart (µs)"), cluster.cpu()? - before);
    record("Restart and first list together (µs)".into(), cluster.cpu()? - before_start);
    Ok(figures)
}
