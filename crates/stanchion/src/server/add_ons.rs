//! The flags that stand in for a cluster's add-ons: the routes to their Services, and the autoscaler.

use super::controllers::Controllers;
use super::flag_values::FlagError;
use super::pki::{self, Pki, PkiError};
use ::controllers::internal::{AutoscalerSettings, KubeletMode};
use apiserver::internal::{Destination, Route, Routing};
use runtime::internal::Semantics;
use std::time::Duration;

const AUTOSCALER: &str = "horizontal-pod-autoscaler-controller";

#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// Send the webhook and APIService calls of a Service to [HOST:]PORT, and issue a certificate for it in pki/routes; `endpoints` sends them to its Pods even if those are simulated
    #[arg(
        long,
        value_name = "NAMESPACE/NAME[:PORT]=TARGET,...",
        value_delimiter = ',',
        env = "STANCHION_SERVICE_ROUTE"
    )]
    service_route: Vec<Route>,

    /// Time between two decisions of the built-in autoscaler [default: 15s]
    #[arg(long, value_name = "TIME", value_parser = object::duration::positive, env = "STANCHION_HORIZONTAL_POD_AUTOSCALER_SYNC_PERIOD")]
    horizontal_pod_autoscaler_sync_period: Option<Duration>,

    /// Time for which a higher recommendation keeps the built-in autoscaler from scaling down [default: 5m]
    #[arg(long, value_name = "TIME", value_parser = object::duration::go, env = "STANCHION_HORIZONTAL_POD_AUTOSCALER_DOWNSCALE_STABILIZATION")]
    horizontal_pod_autoscaler_downscale_stabilization: Option<Duration>,
}

impl Args {
    /// Returns the routes that need a serving certificate.
    pub fn local_routes(&self) -> Vec<Route> {
        self.service_route.iter().filter(|route| route.destination != Destination::Endpoints).cloned().collect()
    }

    /// Returns how the server reaches Services.
    pub fn routing(&self, controllers: &Controllers, pki: &Pki) -> Result<Routing, PkiError> {
        let simulates = controllers.has("simulated-kubelet");
        let is_lenient = controllers.kubelet_mode == KubeletMode::Lenient;
        Ok(Routing {
            routes: self.service_route.clone(),
            ca: pki::read(&pki.file("ca.crt"))?,
            simulates,
            skips_simulated: simulates && is_lenient && controllers.semantics >= Semantics::V0_5,
        })
    }

    /// Returns the settings of the autoscaler. A flag without that controller is an error.
    pub fn autoscaler(&self, controllers: &Controllers) -> Result<AutoscalerSettings, FlagError> {
        let read = |flag: &'static str, value: Option<Duration>, default: Duration| match value {
            Some(_) if !controllers.has(AUTOSCALER) => {
                let why = format!("requires {AUTOSCALER}, which runs with --workloads simulated --semantics 0.5");
                Err(FlagError::Value(flag, why))
            }
            value => Ok(value.unwrap_or(default)),
        };
        let defaults = AutoscalerSettings::default();
        Ok(AutoscalerSettings {
            sync_period: read(
                "horizontal-pod-autoscaler-sync-period",
                self.horizontal_pod_autoscaler_sync_period,
                defaults.sync_period,
            )?,
            downscale_stabilization: read(
                "horizontal-pod-autoscaler-downscale-stabilization",
                self.horizontal_pod_autoscaler_downscale_stabilization,
                defaults.downscale_stabilization,
            )?,
        })
    }
}
