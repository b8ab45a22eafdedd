//! Replays the scenarios recorded from kube-controller-manager, on a paused clock. Each file has its own server.
//!
//! `compat/known-failures/scenarios/FILE.txt` lists the scenarios that are known to differ; one that starts to pass must
//! leave its list. `STANCHION_COMPAT_ONLY=REGEX` replays only the matching scenarios.

use apiserver::Server;
use apiserver::admission::Chain;
use apiserver::admission::policies::Policies;
use apiserver::auth::{ServiceAccounts, Tokens, UserInfo};
use compat::client::{Request, Response};
use compat::expectations::KnownFailures;
use compat::scenario::{Endpoint, Group, replay_on, set_up_on};
use controllers::{Area, Authority, Context, REGISTRY, Running, Settings};
use http_body_util::BodyExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const ISSUER: &str = "https://kubernetes.default.svc";
/// How many scenarios run concurrently, besides those that wait for minutes.
const JOBS: usize = 8;
const LATENCY: Duration = Duration::from_millis(5);

macro_rules! files {
    ($($name:ident: $file:literal, $count:literal scenarios;)*) => {
        $(#[tokio::test(start_paused = true)] async fn $name() { check($file, $count).await; })*

        #[test]
        fn every_file_has_a_test() {
            let files = std::fs::read_dir(compat_path("scenarios")).unwrap();
            let mut files: Vec<_> = files.map(|file| file.unwrap().file_name()).collect();
            files.sort();
            assert_eq!(files, [$(concat!($file, ".json")),*]);
        }
    };
}

files! {
    accounts_and_roles: "accounts-and-roles", 27 scenarios;
    deployments: "deployments", 36 scenarios;
    gc: "gc", 51 scenarios;
    jobs: "jobs", 30 scenarios;
    namespaces: "namespaces", 16 scenarios;
    sets_and_services: "sets-and-services", 39 scenarios;
}

fn compat_path(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat").join(path)
}

async fn check(file: &str, count: usize) {
    let Group { setup, mut scenarios, .. } = Group::read(&compat_path(&format!("scenarios/{file}.json"))).unwrap();
    assert_eq!(scenarios.len(), count, "no scenario may disappear unnoticed");
    let only = std::env::var("STANCHION_COMPAT_ONLY").ok().map(|only| regex::Regex::new(&only).unwrap());
    scenarios.retain(|scenario| only.as_ref().is_none_or(|only| only.is_match(&scenario.id)));

    let (server, _running) = start().await;
    let endpoint = Endpoint::InProcess(Arc::new(move |request| Box::pin(exchange(server.clone(), request))));
    set_up_on(&endpoint, &setup).await.unwrap();
    let outcomes = replay_on(&endpoint, scenarios, JOBS).await;

    for outcome in outcomes.iter().filter(|outcome| !outcome.differences.is_empty()) {
        println!("--- {}: {}\n{}", outcome.id, outcome.about, outcome.differences.join("\n"));
    }
    let known = KnownFailures::read(&compat_path(&format!("known-failures/scenarios/{file}.txt")));
    let (verdict, missing) = (known.judge(&outcomes), known.missing(&outcomes));
    assert!(only.is_some() || missing.is_empty(), "known failures that name no scenario: {missing:?}");
    assert!(verdict.unexpected.is_empty(), "these scenarios differ: {:?}", verdict.unexpected);
    assert!(verdict.mended.is_empty(), "these scenarios pass now; remove them from the list: {:?}", verdict.mended);
}

/// Starts the server and the controllers of `stanchion server --workloads controllers`.
async fn start() -> (Arc<Server>, Vec<Running>) {
    let (store, key) = (test_kit::store(), ServiceAccounts::new_key().unwrap());
    let accounts = ServiceAccounts::new(store.clone(), Arc::new(clock::now), ISSUER, &key).unwrap();
    let options = apiserver::Options {
        authorizer: apiserver::rbac::Rbac::open(store.clone()).await.unwrap(),
        tokens: Arc::new(Tokens { accounts: Some(accounts), audiences: vec![ISSUER.to_owned()], ..Tokens::default() }),
        admission: Arc::new(Chain::new().with(Policies::default())),
        plugins: apiserver::admission::plugins::Plugins::new(&[], &[]).unwrap(),
        role_aggregation: true,
        ..apiserver::Options::default()
    };
    let server = Server::new(store, options).await.unwrap();

    let (mut parameters, key) = (rcgen::CertificateParams::default(), rcgen::KeyPair::generate().unwrap());
    parameters.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let root_ca = parameters.self_signed(&key).unwrap().pem();
    let authority = Some(Arc::new(Authority::from_pem(&root_ca, &key.serialize_pem()).unwrap()));
    let context = Context::new(server.clone(), Settings { root_ca, authority, ..Settings::default() });
    let is_real = |name: &str| REGISTRY.iter().any(|entry| entry.name == name && entry.area != Area::Simulated);
    (server, controllers::start(&context, is_real))
}

/// Serves a request of one of the users in [`compat::server::TOKENS`].
async fn exchange(server: Arc<Server>, Request { method, path, headers, body }: Request) -> Response {
    let builder = http::Request::builder().method(method.as_str()).uri(path);
    let builder = headers.into_iter().fold(builder, |builder, (name, value)| builder.header(name, value));
    let request = builder.body(bytes::Bytes::from(body.unwrap_or_default())).unwrap();
    let token = request.headers()["authorization"].to_str().unwrap();
    let name = token.trim_start_matches("Bearer ").trim_end_matches("token").to_owned();
    let groups = vec![if name == "admin" { "system:masters" } else { "dev" }.to_owned()];
    let user = UserInfo { uid: name.clone(), name, groups, ..UserInfo::default() }.authenticated();
    tokio::time::sleep(LATENCY).await;
    let (head, body) = server.handle(request, user).await.into_parts();
    Response { code: head.status.as_u16(), headers: head.headers, body: body.collect().await.unwrap().to_bytes() }
}
