//! Flags of the deletion guard.

use clap::Args as ClapArgs;
use keeper::internal::prune::Rules;

/// The flags about pruning.
#[derive(Debug, ClapArgs)]
#[group(id = "prune")]
pub struct Args {
    /// Hold a data-bearing object that an Application stops rendering unless an edit removed it; false prunes as KubeVela does
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set, env = "STANCHION_DELETION_GUARD")]
    deletion_guard: bool,

    /// Data-bearing kinds in addition to PersistentVolumeClaim, PersistentVolume, Namespace, CustomResourceDefinition and Tenant, as Kind or Kind.GROUP
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = kind, env = "STANCHION_DATA_BEARING_KINDS")]
    data_bearing_kinds: Vec<String>,

    /// Hold every prune of a data-bearing object until it is approved
    #[arg(long, env = "STANCHION_PRUNE_CONFIRM")]
    prune_confirm: bool,

    /// Hold a prune that would delete more objects than this [default: no limit]
    #[arg(long, value_name = "NUMBER", env = "STANCHION_PRUNE_MAX_COUNT")]
    prune_max_count: Option<u32>,

    /// Hold a prune that would delete more than this share of the objects of an Application or replication [default: no limit]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u32).range(..=100), env = "STANCHION_PRUNE_MAX_PERCENT")]
    prune_max_percent: Option<u32>,
}

impl Args {
    /// Returns the rules that the flags configure.
    pub fn rules(&self) -> Rules {
        Rules {
            is_enabled: self.deletion_guard,
            data_kinds: self.data_bearing_kinds.clone(),
            confirm: self.prune_confirm,
            max_count: self.prune_max_count,
            max_percent: self.prune_max_percent,
            ..Rules::default()
        }
    }
}

/// Rejects resource names and API versions, which would match nothing.
fn kind(text: &str) -> Result<String, String> {
    let (kind, group) = text.split_once('.').unwrap_or((text, ""));
    let is_valid = kind.starts_with(|first: char| first.is_ascii_uppercase())
        && kind.chars().all(|it| it.is_ascii_alphanumeric())
        && group.chars().all(|it| matches!(it, 'a'..='z' | '0'..='9' | '.' | '-'));
    if is_valid {
        Ok(text.to_owned())
    } else {
        Err("must be a kind, such as Secret or Cluster.postgresql.cnpg.io".to_owned())
    }
}
