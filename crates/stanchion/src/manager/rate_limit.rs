//! Flags that limit the request rate to each cluster.

use crate::cluster::Connections;
use application::multicluster::{Access, Connector, Route};
use clap::Args as ClapArgs;
use client::{RateLimited, Transport};
use std::sync::Arc;

/// KubeVela's defaults, which apply if only one of the flags is set.
const QPS: f64 = 50.0;
const BURST: u32 = 100;

/// The rate limit flags.
#[derive(Clone, Copy, Debug, ClapArgs)]
#[group(id = "rate-limit")]
pub struct Args {
    /// Requests per second that the manager may send to each cluster, except in process; 0 disables the limit
    /// [default: 0, or 50 with --kube-api-burst]
    #[arg(long, value_name = "NUMBER", value_parser = rate, env = "STANCHION_KUBE_API_QPS")]
    kube_api_qps: Option<f64>,

    /// Requests that may be sent at once before --kube-api-qps applies [default: 100]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..), env = "STANCHION_KUBE_API_BURST")]
    kube_api_burst: Option<u32>,
}

impl Args {
    /// Wraps a transport in its own token bucket, if a limit is set.
    pub fn limit(&self, transport: Arc<dyn Transport>) -> Arc<dyn Transport> {
        match self.kube_api_qps.or(self.kube_api_burst.map(|_| QPS)) {
            Some(qps) if qps > 0.0 => Arc::new(RateLimited::new(transport, qps, self.kube_api_burst.unwrap_or(BURST))),
            _ => transport,
        }
    }
}

impl Connector for Args {
    fn connect(&self, access: &Access) -> Result<Arc<dyn Transport>, String> {
        self.connect_via(access, &Route::default())
    }

    fn connect_via(&self, access: &Access, route: &Route) -> Result<Arc<dyn Transport>, String> {
        Connections.connect_via(access, route).map(|transport| self.limit(transport))
    }
}

fn rate(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|rate: &f64| rate.is_finite() && *rate >= 0.0).ok_or("must be a non-negative number")
}
