//! The flags of `stanchion check` that concern schemas.

use ::check::internal::FieldValidation;
use std::path::PathBuf;

/// Where schemas come from, and how strictly they apply.
#[derive(Debug, clap::Args)]
pub struct SchemaArgs {
    /// Directory with CRDs, admission policies or JSON schemas, file of CRDs, or kubeconform path template; can be repeated
    #[arg(long, value_name = "LOCATION")]
    pub schemas: Vec<PathBuf>,

    /// Report unknown fields as errors (strict), as warnings (warn), or not at all (ignore) [default: warn, or strict for server-side apply]
    #[arg(long, value_name = "MODE")]
    pub validate: Option<FieldValidation>,
}
