//! Generates load and measures its cost.

use crate::Result;
use crate::cluster::Cluster;
use crate::connection::{Connection, Protocol};
use compat::client::Request;
use futures_util::future::try_join_all;
use std::cell::Cell;
use std::ops::Range;
use std::time::{Duration, Instant};

/// Repeats `operation` on parallel connections after a warm-up. Its second argument is a number that never repeats.
/// Returns the servers' CPU time per operation, in microseconds.
pub async fn cost(
    cluster: &Cluster,
    (connections, protocol): (usize, Protocol),
    period: Duration,
    operation: impl AsyncFn(&mut Connection, usize) -> Result<()>,
) -> Result<f64> {
    let mut connections = try_join_all((0..connections).map(|_| Connection::open(&cluster.target, protocol))).await?;
    let (count, mut cost) = (Cell::new(0), 0.0);
    for period in [period / 6, period] {
        let (first, before, end) = (count.get(), cluster.cpu()?, Instant::now() + period);
        try_join_all(connections.iter_mut().map(async |connection| -> Result<()> {
            while Instant::now() < end {
                operation(connection, count.replace(count.get() + 1)).await?;
            }
            Ok(())
        }))
        .await?;
        cost = (cluster.cpu()? - before) / (count.get() - first) as f64;
    }
    Ok(cost)
}

/// Sends one request for each number.
pub async fn fill(cluster: &Cluster, numbers: Range<usize>, request: impl Fn(usize) -> Request) -> Result<()> {
    const CONNECTIONS: usize = 32;
    try_join_all((0..CONNECTIONS).map(async |offset| -> Result<()> {
        let mut connection = Connection::open(&cluster.target, Protocol::Http1).await?;
        for number in numbers.clone().skip(offset).step_by(CONNECTIONS) {
            connection.drain(&request(number)).await?;
        }
        Ok(())
    }))
    .await
    .map(drop)
}

/// Requests every page of a list in JSON or protobuf.
pub async fn all_pages(connection: &mut Connection, first: &Request) -> Result<()> {
    // A continue token is a JSON object in base64.
    const TOKEN: &[u8] = b"eyJ";
    let mut head = connection.drain(first).await?;
    memchr::memmem::find(&head, TOKEN).ok_or("the list has only one page")?;
    while let Some(start) = memchr::memmem::find(&head, TOKEN) {
        let token = head[start..].iter().take_while(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(byte));
        let path = format!("{}&continue={}", first.path, token.map(|&byte| char::from(byte)).collect::<String>());
        head = connection.drain(&Request { path, ..first.clone() }).await?;
    }
    Ok(())
}
