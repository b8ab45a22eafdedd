//! A 30-second version of `cargo run -p bench --bin soak`, which runs for ten minutes: clients with mixed verbs,
//! watches, managers of shared objects, failing webhooks, and short-lived CRDs and namespaces.

use bench::soak::{Options, soak};
use std::time::Duration;

#[test]
fn the_server_stands_a_short_soak() {
    let options = Options {
        program: env!("CARGO_BIN_EXE_stanchion").into(),
        flags: Vec::new(),
        period: Duration::from_secs(25),
        clients: 20,
        rate: 100,
        watches: 120,
        managers: 8,
        comings: 2,
        seed: test_seed::vary(1),
        verbose: false,
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let verdict = runtime.expect("a runtime").block_on(soak(&options)).expect("the soak starts");
    assert_eq!(verdict.faults, 0, "{verdict}");
}
