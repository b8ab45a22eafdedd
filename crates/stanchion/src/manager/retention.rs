//! The flag of volume retention.

use clap::Args as ClapArgs;
use std::time::Duration;

/// The flag about the volumes of deleted claims.
#[derive(Debug, ClapArgs)]
#[group(id = "retention")]
pub struct Args {
    /// Keep the volume of a deleted claim of a tenant or an Application for this long, such as 12h or 7d; 0 disables it [default: 0]
    #[arg(long, value_name = "DURATION", value_parser = duration, env = "STANCHION_RETAIN_VOLUMES")]
    retain_volumes: Option<Duration>,
}

impl Args {
    /// Returns the retention period, if retention is enabled.
    pub fn duration(&self) -> Option<Duration> {
        self.retain_volumes.filter(|duration| !duration.is_zero())
    }
}

fn duration(text: &str) -> Result<Duration, String> {
    let duration = object::duration::extended(text)?;
    if duration.subsec_nanos() == 0 { Ok(duration) } else { Err("must be a whole number of seconds".to_owned()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_a_unit_and_whole_seconds() {
        assert_eq!(duration("7d"), Ok(Duration::from_secs(604_800)));
        assert_eq!(duration("0"), Ok(Duration::ZERO));
        for text in ["", "7", "-1h", "500ms", "soon", "9999999d"] {
            assert!(duration(text).is_err(), "{text}");
        }
    }
}
