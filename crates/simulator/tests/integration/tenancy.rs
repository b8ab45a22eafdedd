//! Simulated runs of tenants, replications, permits and quotas.

use crate::support::{Family, assert_regressions_pass};

#[test]
fn saved_regressions_pass() {
    assert_regressions_pass(Family::Tenancy);
}
