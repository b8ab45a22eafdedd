//! The kube-apiserver flags that have no counterpart in `stanchion server`.

use crate::server::flag_values::parse_bool;

/// Flags that tune upstream's internals or log output. No value changes an API response.
const TUNING: &str = "alsologtostderr default-watch-cache-size delete-collection-workers enable-aggregator-routing \
    etcd-count-metric-poll-period etcd-db-metric-poll-interval etcd-healthcheck-timeout etcd-readycheck-timeout \
    lease-reuse-duration-seconds livez-grace-period log-flush-frequency logtostderr stderrthreshold storage-backend \
    storage-initialization-timeout storage-media-type vmodule watch-cache watch-cache-sizes";

/// Flags that are not implemented, with the values that describe this server's fixed behavior.
const FIXED: &[(&str, &[&str])] = &[
    ("aggregator-reject-forwarding-redirect", &["true"]),
    ("audit-log-format", &["json"]),
    ("disable-http2-serving", &["false"]),
    ("emulated-version", &[]),
    ("enable-garbage-collector", &["true"]),
    ("enable-logs-handler", &["false"]),
    ("enable-priority-and-fairness", &["false"]),
    ("endpoint-reconciler-type", &["lease", "master-count"]),
    ("goaway-chance", &["0"]),
    ("insecure-port", &["0"]),
    ("kubernetes-service-node-port", &["0"]),
    ("min-request-timeout", &["1800"]),
    ("profiling", &["false"]),
    ("request-timeout", &["1m", "1m0s", "60s"]),
    ("tls-min-version", &["VersionTLS12"]),
];

/// Common flags that are ignored with a warning, regardless of their value. Flags that are listed nowhere are treated
/// alike.
pub const UNSUPPORTED: &str = "etcd-servers-overrides http2-max-streams-per-connection tls-cipher-suites";

/// Returns whether the server behaves as a flag requests although it ignores the flag.
pub fn is_harmless(name: &str, value: &str) -> bool {
    let same =
        |fixed: &&str| *fixed == value || parse_bool(fixed).is_some_and(|fixed| parse_bool(value) == Some(fixed));
    TUNING.split(' ').any(|flag| flag == name)
        || FIXED.iter().any(|(flag, values)| *flag == name && values.iter().any(same))
}

/// Returns the flags that are accepted without a warning for at least one value.
pub fn names() -> impl Iterator<Item = &'static str> {
    TUNING.split(' ').chain(FIXED.iter().map(|(name, _)| *name))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_documentation_lists_every_flag() {
        let page = include_str!("../../../../docs/testing-flags.md");
        let missing: Vec<_> = super::names().filter(|name| !page.contains(&format!("`--{name}`"))).collect();
        assert!(missing.is_empty(), "{missing:?}");
    }
}
