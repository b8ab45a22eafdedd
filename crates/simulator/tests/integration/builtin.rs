//! Simulated runs of the built-in controllers.

use crate::support::{Family, assert_regressions_pass};

#[test]
fn saved_regressions_pass() {
    assert_regressions_pass(Family::Builtin);
}
