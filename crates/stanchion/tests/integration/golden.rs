//! Replays the cases recorded from kube-apiserver. Each theme is one test with its own server. The themes about storage
//! also run over etcd.
//!
//! `compat/known-failures/THEME.txt` lists the cases that are known to fail; a case that starts to pass must leave its
//! list. `STANCHION_COMPAT=update` removes such cases and never adds one. `STANCHION_COMPAT_ONLY=REGEX` replays only the
//! matching cases and prints all their differences. `STANCHION_COMPAT_SERVER_FLAGS` adds flags to the server.

use compat::case::{Case, read};
use compat::etcd::Etcd;
use compat::expectations::KnownFailures;
use compat::run::{Outcome, replay};
use compat::server::Server;
use std::path::{Path, PathBuf};

/// How many differing cases a failing test prints.
const SHOWN: usize = 20;

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat")
}

fn outcomes(theme: &str, only: Option<&str>, etcd: Option<&Etcd>) -> Vec<Outcome> {
    let path = folder().join(format!("golden/{theme}.json"));
    let (file, needed) = (read(&path).unwrap(), compat::case::flags(&path).unwrap());
    let size = (file.name.as_str(), file.cases.len(), file.cases.iter().map(Case::comparisons).sum());
    assert_eq!(Some(&size), SIZES.iter().find(|size| size.0 == theme), "theme, cases and compared responses");
    let pattern = only.map(|only| regex::Regex::new(only).unwrap());
    let wanted = |case: &Case| pattern.as_ref().is_none_or(|p| p.is_match(&case.id));
    let cases: Vec<Case> = file.cases.into_iter().filter(wanted).collect();
    let flags = std::env::var("STANCHION_COMPAT_SERVER_FLAGS").unwrap_or_default();
    // The recording is of the API server alone, without ServiceAccounts for Pods.
    let own = ["--controllers=-*", "--disable-admission-plugins=ServiceAccount"];
    let flags: Vec<&str> =
        own.into_iter().chain(needed.iter().map(String::as_str)).chain(flags.split_whitespace()).collect();
    let program = Path::new(env!("CARGO_BIN_EXE_stanchion"));
    let server = match etcd {
        None => Server::start(program, &flags),
        Some(etcd) => {
            let storage = format!("--storage=etcd://{}", etcd.endpoint);
            Server::start_durable(program, &[&[storage.as_str()], &flags[..]].concat())
        }
    };
    let server = server.unwrap();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    // The cases were recorded one at a time. Run concurrently, a few would see each other's objects.
    let outcomes = runtime.block_on(replay(&server.target, cases.clone(), 1));
    assert_eq!(outcomes.len(), cases.len(), "every case has an outcome");
    outcomes
}

fn check(theme: &str, etcd: Option<&Etcd>) {
    let only = std::env::var("STANCHION_COMPAT_ONLY").ok();

    let list = folder().join(format!("known-failures/{theme}.txt"));
    let known = KnownFailures::read(&list);
    let outcomes = outcomes(theme, only.as_deref(), etcd);
    let missing = known.missing(&outcomes);
    assert!(only.is_some() || missing.is_empty(), "known failures that name no case: {missing:?}");
    if std::env::var("STANCHION_COMPAT").is_ok_and(|v| v == "update") && etcd.is_none() {
        known.shrink(&list, &outcomes).unwrap();
    }
    let verdict = KnownFailures::read(&list).judge(&outcomes);
    println!("{theme}: {} of {} as recorded, {} known to differ", verdict.passed, outcomes.len(), verdict.known);
    let shown = |o: &&Outcome| only.is_some() && !o.differences.is_empty() || verdict.unexpected.contains(&o.id);
    for outcome in outcomes.iter().filter(shown).take(if only.is_some() { usize::MAX } else { SHOWN }) {
        println!("--- {}: {}\n{}", outcome.id, outcome.about, outcome.differences.join("\n"));
    }
    assert!(
        verdict.unexpected.is_empty(),
        "{} cases differ: {}",
        verdict.unexpected.len(),
        verdict.unexpected.join(" ")
    );
    assert!(verdict.mended.is_empty(), "these cases pass now, take them off the list: {}", verdict.mended.join(" "));
}

macro_rules! themes {
    ($($name:ident: $theme:literal, $cases:literal cases, $responses:literal responses;)*) => {
        /// The size of each theme, so that no case or expectation disappears unnoticed.
        const SIZES: &[(&str, usize, usize)] = &[$(($theme, $cases, $responses)),*];

        $(#[test] fn $name() { check($theme, None); })*

        #[test]
        fn every_theme_has_a_test() {
            let mut files: Vec<String> = std::fs::read_dir(folder().join("golden")).unwrap()
                .map(|f| f.unwrap().path().file_stem().unwrap().to_string_lossy().into_owned()).collect();
            files.sort();
            assert_eq!(files, [$($theme),*]);
        }
    };
}

themes! {
    admission_policies: "admission-policies", 142 cases, 657 responses;
    admission_webhooks: "admission-webhooks", 257 cases, 1073 responses;
    builtin: "builtin", 97 cases, 679 responses;
    builtin_rules: "builtin-rules", 41 cases, 51 responses;
    cel_compile: "cel-compile", 1343 cases, 1343 responses;
    cel_cost: "cel-cost", 1791 cases, 1791 responses;
    cel_eval: "cel-eval", 183 cases, 316 responses;
    conversion_webhooks: "conversion-webhooks", 83 cases, 497 responses;
    cr_validate: "cr-validate", 130 cases, 1254 responses;
    crd_schema: "crd-schema", 514 cases, 527 responses;
    edge_cases: "edge-cases", 29 cases, 183 responses;
    gates_default: "gates-default", 19 cases, 38 responses;
    gates_disabled: "gates-disabled", 12 cases, 16 responses;
    gates_enabled: "gates-enabled", 7 cases, 22 responses;
    generic_api: "generic-api", 214 cases, 1132 responses;
    managed_fields: "managed-fields", 74 cases, 301 responses;
    prune_default: "prune-default", 85 cases, 305 responses;
    ratchet: "ratchet", 81 cases, 432 responses;
    ssa: "ssa", 198 cases, 831 responses;
    storage_versions: "storage-versions", 46 cases, 228 responses;
    version_1_34: "version-1.34", 15 cases, 67 responses;
    version_1_34_gates: "version-1.34-gates", 5 cases, 23 responses;
    watch: "watch", 26 cases, 27 responses;
    writes: "writes", 19 cases, 135 responses;
}

macro_rules! over_etcd {
    ($($name:ident: $theme:literal,)*) => {
        $(#[test] #[ignore = "needs etcd"] fn $name() {
            check($theme, Some(&Etcd::start().expect("etcd must be on PATH")));
        })*
    };
}

over_etcd! {
    builtin_over_etcd: "builtin",
    generic_api_over_etcd: "generic-api",
    ssa_over_etcd: "ssa",
    storage_versions_over_etcd: "storage-versions",
    watch_over_etcd: "watch",
}
