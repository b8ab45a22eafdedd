//! Flags of the Application controller, named like KubeVela's.

use super::{helm, prune, rate_limit, restrictions, retention};
use application::admission::Checks;
use application::egress;
use application::internal::{ConflictingSemantics, Semantics as ApplicationSemantics};
use application::tracker::compression::Compression;
use clap::Args as ClapArgs;
use manager::application::Options;
use manager::application::clusters::names::NAMESPACE;
use runtime::internal::Semantics;
use std::sync::Arc;
use std::time::Duration;

/// The flags that `stanchion manager` and `stanchion server` share. Most of them are about Applications.
#[derive(Debug, ClapArgs)]
#[group(id = "applications")]
pub struct Args {
    /// Version whose rules the manager follows, 0.4 or 0.5; 0.5 includes --application-semantics 0.3 [default: 0.4]
    #[arg(long, value_name = "VERSION", env = "STANCHION_SEMANTICS")]
    semantics: Option<Semantics>,

    /// Namespace of the Secrets that hold the credentials of managed clusters
    #[arg(long, value_name = "NAME", default_value = NAMESPACE, env = "STANCHION_CLUSTER_NAMESPACE")]
    cluster_namespace: String,

    /// Interval between periodic resyncs of each Application
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = object::duration::positive, env = "STANCHION_APPLICATION_RE_SYNC_PERIOD")]
    application_re_sync_period: Duration,

    /// Number of Applications reconciled concurrently
    #[arg(long, value_name = "NUMBER", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..), env = "STANCHION_CONCURRENT_RECONCILES")]
    concurrent_reconciles: u16,

    /// Number of old revisions retained per Application
    #[arg(long, value_name = "NUMBER", default_value_t = 10, env = "STANCHION_APPLICATION_REVISION_LIMIT")]
    application_revision_limit: u32,

    /// Number of old revisions retained per definition, in addition to those that Applications use
    #[arg(long, value_name = "NUMBER", default_value_t = 20, env = "STANCHION_DEFINITION_REVISION_LIMIT")]
    definition_revision_limit: u32,

    /// Compression of new ResourceTrackers
    #[arg(long, value_name = "TYPE", value_enum, default_value = "zstd", env = "STANCHION_TRACKER_COMPRESSION")]
    tracker_compression: TrackerCompression,

    /// Destinations that definitions may download charts from, and send HTTP requests and email to: HOST[:PORT], *.DOMAIN, IP, CIDR or none [default: all but loopback and link-local addresses]
    #[arg(long, value_name = "LIST", value_delimiter = ',', env = "STANCHION_WORKFLOW_EGRESS_ALLOW")]
    workflow_egress_allow: Vec<egress::Rule>,

    /// Deploy each Application that is not confined to a tenant with its author's permissions
    #[arg(long, env = "STANCHION_AUTHENTICATE_APPLICATIONS")]
    authenticate_applications: bool,

    /// Reject a CUE definition that outputs a kind which the cluster does not serve
    #[arg(long, env = "STANCHION_VALIDATE_RESOURCES_EXIST")]
    validate_resources_exist: bool,

    /// Reject an Application if no property, input or override sets a required parameter of a CUE component
    #[arg(long, env = "STANCHION_VALIDATE_REQUIRED_PARAMETERS")]
    validate_required_parameters: bool,

    /// Meaning of Applications without the annotation app.stanchion.dev/semantics: 0.3, or 0.2 to wait for plain objects, match whole names in overrides and keep the metadata of objects [default: 0.3]
    #[arg(long, value_name = "VERSION", env = "STANCHION_APPLICATION_SEMANTICS")]
    application_semantics: Option<ApplicationSemantics>,

    #[command(flatten)]
    restrictions: restrictions::Args,

    #[command(flatten)]
    helm: helm::Args,

    #[command(flatten)]
    prune: prune::Args,

    #[command(flatten)]
    retention: retention::Args,

    #[command(flatten)]
    pub(super) rate_limit: rate_limit::Args,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum TrackerCompression {
    Zstd,
    Gzip,
    None,
}

impl Args {
    /// Selects the semantics of Applications, which admission and the controller share. Fails if the flags conflict.
    pub fn select_semantics(&self) -> Result<(), ConflictingSemantics> {
        crate::semantics::select(self.semantics, self.application_semantics)?;
        ApplicationSemantics::ignore_recorded_default();
        Ok(())
    }

    /// Logs a hint if `--semantics` is not set.
    pub fn log_semantics_hint(&self) {
        if self.semantics.is_none() {
            tracing::warn!(
                "--semantics is not set, so the rules of 0.4 apply; run `stanchion semantics diff` to see what would change, then set --semantics=0.5, or --semantics=0.4 to keep them"
            );
        }
    }

    /// Returns the admission chain that the flags configure.
    pub fn admission(&self) -> manager::Admission {
        let checks = Checks {
            resources_exist: self.validate_resources_exist,
            required_parameters: self.validate_required_parameters,
        };
        manager::Admission::default()
            .authenticating(self.authenticate_applications)
            .with_semantics(self.semantics.unwrap_or_default())
            .with_checks(checks)
            .with_restrictions(self.restrictions.get())
            .with_prune_rules(self.prune.rules())
            .with_retained_volumes(self.retention.duration())
    }

    /// How the controller runs.
    pub fn options(&self) -> Options {
        // These belong to the process, not to one controller.
        egress::set_policy(egress::Policy::new(self.workflow_egress_allow.clone()));
        application::internal::helm::configure(self.helm.settings());
        let count = |number: u32| usize::try_from(number).unwrap_or(usize::MAX);
        Options {
            connector: Some(Arc::new(self.rate_limit)),
            cluster_namespace: self.cluster_namespace.clone(),
            resync: self.application_re_sync_period,
            workers: self.concurrent_reconciles.into(),
            revision_limit: count(self.application_revision_limit),
            definition_revision_limit: count(self.definition_revision_limit),
            compression: match self.tracker_compression {
                TrackerCompression::Zstd => Compression::Zstd,
                TrackerCompression::Gzip => Compression::Gzip,
                TrackerCompression::None => Compression::None,
            },
            ..Options::default()
        }
    }
}
