//! The randomness of a test follows from its name and `STANCHION_SEED`.

use client::resources::NAMESPACES;

fn first_uid(test: &str) -> String {
    let read = async || {
        let client = test_kit::superuser(&test_kit::server(apiserver::Options::default()).await, "admin");
        client.api(&NAMESPACES).get("", "default").await.unwrap().meta_str("uid").to_owned()
    };
    let run = move || tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(read());
    std::thread::Builder::new().name(test.to_owned()).spawn(run).unwrap().join().unwrap()
}

#[test]
fn a_test_gets_the_same_uids_in_every_run() {
    assert_ne!(first_uid("one"), first_uid("two"));
    assert_eq!(first_uid("one"), first_uid("one"));
}
