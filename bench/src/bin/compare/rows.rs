//! The requests that are compared.

use crate::cluster::Cluster;
use crate::connection::{Connection, Protocol};
use crate::fixtures::*;
use crate::{Figure, Result, load};
use compat::client::Request;
use http_body_util::BodyExt;
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

const PODS: &str = "/api/v1/namespaces/read/pods";
const MAPS: &str = "/api/v1/namespaces/read/configmaps";
const ROUTES: &str = "/apis/example.com/v1/namespaces/read/routes";

/// The connections for lists, and for all other requests.
const FEW: (usize, Protocol) = (4, Protocol::Http1);
const MANY: (usize, Protocol) = (16, Protocol::Http1);

/// The figures of one server, by row.
#[derive(Default)]
pub struct Measured {
    /// The CPU time of each request in microseconds.
    pub costs: Vec<Figure>,
    pub floors: Vec<(String, Floor)>,
}

/// The cost of sending as many ready-made bytes as a read returns.
pub struct Floor {
    /// CPU time in microseconds.
    pub cost: f64,
    /// The cost of the read divided by this cost.
    pub excess: f64,
}

struct Run<'a> {
    cluster: &'a Cluster,
    floor: Option<&'a Cluster>,
    only: &'a [String],
    period: Duration,
    measured: Measured,
}

/// Measures the rows. If there is a `floor` server, each read is repeated against it at once.
pub async fn measure(
    cluster: &Cluster,
    floor: Option<&Cluster>,
    only: &[String],
    period: Duration,
) -> Result<Measured> {
    let token = install(cluster).await?;
    let mut run = Run { cluster, floor, only, period, measured: Measured::default() };
    run.reads().await?;
    run.service_account(&token).await?;
    run.watchers().await?;
    run.writes().await?;
    Ok(run.measured)
}

impl Run<'_> {
    async fn reads(&mut self) -> Result<()> {
        // Informers send resourceVersion=0, which is kube-apiserver's fastest path.
        let cached = |path: &str, selector: &str| format!("{path}?resourceVersion=0&{selector}");
        for (name, clients, path, accept) in [
            ("Get ConfigMap", MANY, format!("{MAPS}/m1"), JSON),
            ("Get Pod, protobuf", MANY, format!("{PODS}/p1"), PROTOBUF),
            ("List 500 ConfigMaps", FEW, MAPS.into(), JSON),
            ("List 500 Pods", FEW, PODS.into(), JSON),
            ("List 500 Pods, protobuf", FEW, cached(PODS, ""), PROTOBUF),
            ("List 500 Pods, protobuf metadata", FEW, cached(PODS, ""), METADATA),
            ("List 500 Pods, table", FEW, PODS.into(), TABLE),
            ("List 500 Pods, YAML", FEW, PODS.into(), YAML),
            ("List 5 of 500 Pods by label", FEW, cached(PODS, "labelSelector=app%3Da7"), JSON),
            ("List 5 of 500 Pods by node", FEW, cached(PODS, "fieldSelector=spec.nodeName%3Dn7"), JSON),
            ("List 0 of 500 Pods by node", FEW, cached(PODS, "fieldSelector=spec.nodeName%3Dnone"), JSON),
            ("List 500 custom resources", FEW, ROUTES.into(), JSON),
            ("List 500 custom resources, other version", FEW, ROUTES.replace("v1", "v1beta1"), JSON),
            ("List 5 of 500 custom resources by field", FEW, cached(ROUTES, "fieldSelector=spec.gateway%3Dg7"), JSON),
        ] {
            self.read(name, clients, get(&path, accept)).await?;
        }
        let first_page = get(&format!("{PODS}?limit=100"), PROTOBUF);
        let paged = async |connection: &mut Connection, _| load::all_pages(connection, &first_page).await;
        let name = "List 500 Pods in 5 pages, protobuf";
        if let Some(cost) = self.row(name, FEW, paged).await? {
            self.floor(name, FEW, first_page, cost, 5.0).await?;
        }
        for (name, list) in [
            ("Patch 5 Pods, then list 500, protobuf", get(&cached(PODS, ""), PROTOBUF)),
            ("Patch 5 Pods, then list by node", get(&cached(PODS, "fieldSelector=spec.nodeName%3Dn7"), JSON)),
        ] {
            self.row(name, FEW, async |connection, round| {
                for n in 5 * round..5 * round + 5 {
                    connection.drain(&patch_status("read", n % 500, &format!("{n} {name}"))).await?;
                }
                connection.drain(&list).await.map(drop)
            })
            .await?;
        }
        Ok(())
    }

    async fn service_account(&mut self, token: &str) -> Result<()> {
        let authorized = |mut request: Request| {
            request.headers.retain(|(name, _)| name != "Authorization");
            request.header("Authorization", &format!("Bearer {token}"))
        };
        let (few, many) = ((FEW.0, Protocol::Http2), (MANY.0, Protocol::Http2));
        let (one, all) = (format!("{PODS}/p1"), format!("{PODS}?resourceVersion=0"));
        self.read("ServiceAccount, HTTP/2: get Pod", many, authorized(get(&one, PROTOBUF))).await?;
        self.read("ServiceAccount, HTTP/2: list 500 Pods", few, authorized(get(&all, PROTOBUF))).await?;
        let patch = |n: usize| authorized(patch_status("read", n % 500, &format!("account {n}")));
        self.request("ServiceAccount, HTTP/2: patch Pod status", many, &patch).await
    }

    async fn watchers(&mut self) -> Result<()> {
        const NAME: &str = "Patch Pod status, 1,000 watchers by node";
        const NODES: usize = 1000;
        if !self.wants(NAME) {
            return Ok(());
        }
        load::fill(self.cluster, 0..NODES, |n| create("watch", &pod(n, NODES + n))).await?;
        let (received, mut watchers) = (Arc::new(AtomicUsize::new(0)), tokio::task::JoinSet::new());
        for node in NODES..2 * NODES {
            let mut connection = Connection::open(&self.cluster.target, Protocol::Http2).await?;
            let path = format!("/api/v1/pods?watch=true&resourceVersion=0&fieldSelector=spec.nodeName%3Dn{node}");
            let (mut body, received) = (connection.send(&get(&path, PROTOBUF)).await?, received.clone());
            watchers.spawn(async move {
                let (_connection, mut unread) = (connection, Vec::new());
                while let Some(Ok(frame)) = body.frame().await {
                    unread.extend_from_slice(&frame.into_data().unwrap_or_default());
                    while let Some(size) = unread.first_chunk().map(|size| 4 + u32::from_be_bytes(*size) as usize)
                        && size <= unread.len()
                    {
                        unread.drain(..size);
                        received.fetch_add(1, Ordering::Relaxed);
                    }
                }
            });
        }
        let expected = Cell::new(NODES);
        let patch = |n: usize| {
            expected.set(expected.get() + 1);
            patch_status("watch", n % NODES, &n.to_string())
        };
        self.request(NAME, MANY, &patch).await?;
        let deadline = Instant::now() + Duration::from_secs(10);
        while received.load(Ordering::Relaxed) != expected.get() {
            if Instant::now() > deadline {
                return Err(format!("the watchers received {received:?} of {} events", expected.get()).into());
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    }

    async fn writes(&mut self) -> Result<()> {
        const OBJECTS: usize = 64;
        let existing = |n: usize| deployment(&format!("d{}", n % OBJECTS), n);
        let new = |n: usize| deployment(&format!("d{n}"), n);
        load::fill(self.cluster, 0..OBJECTS, |n| create("read", &existing(n))).await?;
        let rows: [(&str, &dyn Fn(usize) -> Request); 9] = [
            ("Patch Pod status", &|n| patch_status("read", n % 500, &n.to_string())),
            ("Update Deployment, protobuf", &|n| write_protobuf("PUT", "read", &existing(OBJECTS + n))),
            ("Apply Deployment", &|n| apply("write", &existing(n))),
            ("Apply custom resource with CEL rules", &|n| apply("write", &route(n % OBJECTS, n))),
            ("Create custom resource with CEL rules", &|n| create("write", &route(OBJECTS + n, 0))),
            ("Create Pod, protobuf", &|n| write_protobuf("POST", "write", &pod(n, 0))),
            ("Create Deployment, mutating webhook", &|n| create("webhook", &new(n))),
            ("Create Deployment, ValidatingAdmissionPolicy", &|n| create("policy", &new(n))),
            ("Create ConfigMap", &|n| create("write", &config_map(n))),
        ];
        for (name, request) in rows {
            self.request(name, MANY, request).await?;
        }
        Ok(())
    }

    async fn read(&mut self, name: &str, clients: (usize, Protocol), request: Request) -> Result<()> {
        match self.row(name, clients, async |connection, _| connection.drain(&request).await.map(drop)).await? {
            Some(cost) => self.floor(name, clients, request, cost, 1.0).await,
            None => Ok(()),
        }
    }

    /// Measures the floor of a read that took `read_cost` for `pages` responses like the one to `request`.
    async fn floor(
        &mut self,
        name: &str,
        clients: (usize, Protocol),
        request: Request,
        read_cost: f64,
        pages: f64,
    ) -> Result<()> {
        let Some(floor) = self.floor else { return Ok(()) };
        let mut connection = Connection::open(&self.cluster.target, clients.1).await?;
        let size = connection.send(&request).await?.collect().await?.to_bytes().len();
        let request = Request { path: format!("/{size}"), ..request };
        let fetch = async |connection: &mut Connection, _| connection.drain(&request).await.map(drop);
        let cost = pages * load::cost(floor, clients, self.period, fetch).await?;
        eprintln!("{name}, floor of {size} bytes: {cost:.0} µs");
        self.measured.floors.push((name.to_owned(), Floor { cost, excess: read_cost / cost }));
        Ok(())
    }

    async fn request(
        &mut self,
        name: &str,
        clients: (usize, Protocol),
        request: &dyn Fn(usize) -> Request,
    ) -> Result<()> {
        let send = async |connection: &mut Connection, number| connection.drain(&request(number)).await.map(drop);
        self.row(name, clients, send).await.map(drop)
    }

    /// Measures a row and returns its cost, if it is selected.
    async fn row(
        &mut self,
        name: &str,
        clients: (usize, Protocol),
        operation: impl AsyncFn(&mut Connection, usize) -> Result<()>,
    ) -> Result<Option<f64>> {
        if !self.wants(name) {
            return Ok(None);
        }
        let cost = load::cost(self.cluster, clients, self.period, operation).await?;
        eprintln!("{name}: {cost:.0} µs");
        self.measured.costs.push((name.to_owned(), cost));
        Ok(Some(cost))
    }

    fn wants(&self, name: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|part| name.contains(part))
    }
}
