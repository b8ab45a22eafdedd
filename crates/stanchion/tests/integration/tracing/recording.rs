//! The content of a trace, its masking, and the failures that it survives.

use super::{MAPS, PROGRAM, Traced, outline, request};
use compat::client::Client;
use compat::server::Server;
use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use trace::record::{Action, PatchType};
use trace::{Entry, Reader};

const SECRETS: &str = "/api/v1/namespaces/default/secrets";
const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

#[tokio::test]
async fn the_life_of_an_object_is_recorded() {
    let mut t = Traced::start("", &[]);
    let path = format!("{MAPS}/a");
    let created = t.must("POST", MAPS, "{metadata: {name: a, finalizers: [x.io/y]}, data: {k: v}}").await;
    t.send("POST", MAPS, "{metadata: {name: a}}").await;
    t.must("PATCH", &path, "{data: {k: v}}").await;
    t.must("PATCH", &format!("{path}?dryRun=All"), "{data: {k: dry}}").await;
    let updated = t.must("PATCH", &path, "{data: {k: w}}").await;
    t.send("PUT", &path, &object::json::to_string(&created)).await;
    t.must("DELETE", &path, "").await;
    t.must("PATCH", &path, "{metadata: {finalizers: null}}").await;
    t.must("GET", "/version", "").await;

    let requests = t.own_requests();
    let mut lines: Vec<String> = requests.iter().map(outline).collect();
    assert!(
        lines.remove(6).starts_with("delete 200 Updated a metadata.deletionGracePeriodSeconds:>0 metadata.deletionT")
    );
    let expected = [
        r#"create 201 Created a data.k:>"v" metadata.finalizers:>["x.io/y"]"#,
        "create 409 AlreadyExists",
        "patch 200 Unchanged a",
        "patch 200",
        r#"patch 200 Updated a data.k:"v">"w""#,
        "update 409 Conflict",
        r#"patch 200 Deleted a metadata.finalizers:["x.io/y"]>"#,
        "get 200",
    ];
    assert_eq!(lines, expected);
    let (update, effect) = (&requests[4], &requests[4].effects[0]);
    assert_eq!((update.user.as_str(), update.builtin, update.patch), ("admin", false, Some(PatchType::Merge)));
    assert_eq!((effect.uid.as_str(), effect.kind.as_str()), (created.meta_str("uid"), "ConfigMap"));
    let versions: [u64; 2] = [&created, &updated].map(|object| object.meta_str("resourceVersion").parse().unwrap());
    assert_eq!([effect.before, effect.after], versions);
    assert_eq!(
        (requests[1].body_name.as_str(), requests[3].dry_run, requests[8].path.as_str()),
        ("a", true, "/version")
    );
}

#[tokio::test]
async fn identities_and_implied_permissions_are_recorded() {
    let mut t = Traced::start("", &[]);
    t.client.send(&request("GET", MAPS, "").header("Impersonate-User", "alice")).await.unwrap();
    let uid = t.must("GET", "/api/v1/namespaces/default", "").await.meta_str("uid").to_owned();
    let owner = format!("{{apiVersion: v1, kind: Namespace, name: default, uid: '{uid}', blockOwnerDeletion: true}}");
    let owned = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: a, ownerReferences: [{owner}]}}}}");
    t.must("APPLY", &format!("{MAPS}/a"), &owned).await;
    t.must("PATCH", &format!("{MAPS}/a"), "{metadata: {ownerReferences: null}}").await;

    let requests = t.own_requests();
    assert_eq!(
        (requests[0].user.as_str(), requests[0].impersonator.as_str(), requests[0].code),
        ("alice", "admin", 403)
    );
    let needs = |index: usize| -> Vec<String> {
        let needed = requests[index].also_needs.iter();
        needed
            .map(|p| format!("{} {}/{} {} {}", p.verb, p.resource, p.subresource, p.name, p.owner_references))
            .collect()
    };
    assert_eq!(needs(2), ["create configmaps/ a false", "update namespaces/finalizers default true"]);
    assert_eq!(needs(3), ["delete configmaps/ a true"]);
    assert_eq!((requests[2].manager.as_str(), &requests[2].effects[0].owner), ("applier", &uid));
}

#[tokio::test]
async fn indirect_deletions_name_their_author() {
    let mut t = Traced::start("", &[]);
    let uid = t.must("POST", MAPS, "{metadata: {name: a, labels: {l: v}}}").await.meta_str("uid").to_owned();
    t.must("POST", MAPS, "{metadata: {name: b, labels: {l: v}}}").await;
    let owner = format!("{{apiVersion: v1, kind: ConfigMap, name: a, uid: '{uid}'}}");
    t.must("POST", SECRETS, &format!("{{metadata: {{name: owned, ownerReferences: [{owner}]}}}}")).await;
    t.must("DELETE", &format!("{MAPS}?labelSelector=l"), "").await;
    let collection = t.deleter("configmaps", "a").await;
    assert_eq!((collection.verb.as_str(), collection.effects.len()), ("deletecollection", 2));
    let collector = t.deleter("secrets", "owned").await;
    assert_eq!(
        (collector.agent.as_str(), collector.builtin),
        ("kube-controller-manager/garbage-collector-controller", true)
    );

    t.must("POST", CRDS, include_str!("../../../../../docs/readme/widgets.yaml")).await;
    let widget = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: w}}";
    t.must("POST", "/apis/example.com/v1/namespaces/default/widgets", widget).await;
    t.must("DELETE", &format!("{CRDS}/widgets.example.com"), "").await;
    assert_eq!(t.deleter("widgets", "w").await.user, "system:apiserver");
    t.deleter("customresourcedefinitions", "widgets.example.com").await;
}

#[tokio::test]
async fn confidential_values_are_in_no_file() {
    let scratch = tempfile::tempdir().unwrap();
    let encryption = scratch.path().join("encryption.yaml");
    let provider = "{aesgcm: {keys: [{name: k, secret: AAAAAAAAAAAAAAAAAAAAAA==}]}}";
    let kind = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration";
    std::fs::write(&encryption, format!("{kind}\nresources: [{{resources: [configmaps], providers: [{provider}]}}]"))
        .unwrap();
    let mut t = Traced::start("", &["--encryption-provider-config", encryption.to_str().unwrap()]);
    let accounts = "/api/v1/namespaces/default/serviceaccounts";
    let last_applied =
        r#"{kubectl.kubernetes.io/last-applied-configuration: '{"data":{"k":"hunter"},"kind":"Secret"}'}"#;
    let annotated = format!("{{metadata: {{name: s, annotations: {last_applied}}}}}");
    for (method, path, body, succeeds) in [
        ("POST", SECRETS.to_owned(), annotated.as_str(), true),
        ("PATCH", format!("{SECRETS}/s"), "{stringData: {k: hunter}}", true),
        ("PATCH", format!("{SECRETS}/s"), "{stringData: {k: hunter2}}", true),
        ("PATCH", format!("{SECRETS}/s"), "{metadata: {name: 7}}", false),
        ("APPLY", format!("{SECRETS}/s"), "{apiVersion: v1, kind: Secret, metadata: {name: s}, data: [hunter]}", false),
        ("POST", MAPS.to_owned(), "{metadata: {name: c}, data: {k: hunter}}", true),
        ("PATCH", format!("{MAPS}/c"), "{metadata: {name: 7}}", false),
        ("POST", accounts.to_owned(), annotated.as_str(), true),
        ("PATCH", format!("{accounts}/s"), "{metadata: {name: 7}}", false),
        ("POST", "/apis/authentication.k8s.io/v1/tokenreviews".to_owned(), "{spec: {token: hunter}}", true),
    ] {
        assert_eq!(t.send(method, &path, body).await.0 < 300, succeeds, "{method} {path} {body}");
    }
    let token = t.must("POST", &format!("{accounts}/s/token"), "{spec: {}}").await;
    t.must("DELETE", SECRETS, "").await;

    let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&t.directory()), 0o700);
    for file in std::fs::read_dir(t.directory()).unwrap().map(|file| file.unwrap().path()) {
        let text = std::fs::read_to_string(&file).unwrap();
        for value in ["hunter", "aHVudGVy", "admintoken", token.str_at(&["status", "token"]).unwrap()] {
            assert_eq!(text.lines().find(|line| line.contains(value)), None);
        }
        assert_eq!(mode(&file), 0o600);
    }
    let requests = t.own_requests();
    let [first, second] = [1, 2].map(|index| &requests[index].effects[0].changes[0]);
    assert!(second.path == "data.k" && second.old == first.new && second.old != second.new, "{first:?} {second:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_killed_server_loses_no_acknowledged_request() {
    let mut t = Traced::launch(tempfile::tempdir().unwrap(), Server::start_durable, &[]);
    let (sender, mut created) = tokio::sync::mpsc::unbounded_channel();
    for _ in 0..4 {
        let (mut client, sender) = (Client::new(t.server.target.clone()), sender.clone());
        tokio::spawn(async move {
            while let Ok(response) = client.send(&request("POST", MAPS, "{metadata: {generateName: a}}")).await {
                sender.send(object::json::parse(&response.body).unwrap().name().to_owned()).unwrap();
            }
        });
    }
    drop(sender);
    let mut acknowledged = BTreeSet::new();
    while let Some(name) = created.recv().await {
        acknowledged.insert(name);
        if acknowledged.len() == 50 {
            t.server.kill();
        }
    }
    t.server.restart().unwrap();
    let effects = t.own_requests().into_iter().flat_map(|request| request.effects);
    assert!(acknowledged.is_subset(&effects.map(|effect| effect.name).collect()));

    let _other = Server::start(Path::new(PROGRAM), &["--trace", t.directory().to_str().unwrap()]).unwrap();
    let entries = Reader::open(&t.directory()).unwrap().map(Result::unwrap);
    let stores: Vec<_> =
        entries.filter_map(|entry| if let Entry::Run(run) = entry { Some(run.store) } else { None }).collect();
    assert!(stores.len() == 3 && stores[0] == stores[1] && stores[1] != stores[2], "{stores:?}");
}

#[tokio::test]
async fn requests_are_served_while_the_trace_cannot_be_written() {
    let mut t = Traced::start("", &["--trace-max-size=1", "--controllers=-*"]);
    // The server's only own request would otherwise count as dropped too.
    t.recorded("the list at startup", |request| request.resource == "clusterrolebindings").await;
    let (directory, moved) = (t.directory(), t.scratch.path().join("moved"));
    std::fs::rename(&directory, &moved).unwrap();
    std::fs::write(&directory, "not a directory").unwrap();
    let fields: Vec<String> = (0..30).map(|key| format!("k{key}: {}", "x".repeat(500))).collect();
    let large = format!("{{metadata: {{generateName: a}}, data: {{{}}}}}", fields.join(", "));
    // The first segment fills up, and the next cannot be created.
    for _ in 0..12 {
        t.must("POST", MAPS, &large).await;
    }
    std::fs::remove_file(&directory).unwrap();
    std::fs::rename(&moved, &directory).unwrap();
    t.must("POST", MAPS, &large).await;
    let entries = Reader::open(&directory).unwrap().map(Result::unwrap);
    let dropped: u64 = entries.map(|entry| if let Entry::Dropped(count) = entry { count } else { 0 }).sum();
    assert!(dropped > 0 && dropped as usize + t.own_requests().len() == 13, "{dropped}");
}

#[test]
fn a_trace_of_format_1_is_read_whole() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/integration/tracing/format-1");
    let entries: Vec<Entry> = Reader::open(&directory).unwrap().map(Result::unwrap).collect();
    let text = std::fs::read_to_string(directory.read_dir().unwrap().next().unwrap().unwrap().path()).unwrap();
    assert_eq!(entries.len(), text.lines().count());
    let mut actions = Vec::new();
    for (entry, line) in entries.iter().zip(text.lines()) {
        let line: serde_json::Value = serde_json::from_str(line).unwrap();
        match entry {
            Entry::Run(run) => assert_eq!(serde_json::to_value(run).unwrap(), line["run"]),
            Entry::Request(request) => {
                assert_eq!(serde_json::to_value(request).unwrap(), line);
                actions.extend(request.effects.iter().map(|effect| effect.action));
            }
            Entry::Dropped(_) => panic!("the fixture is complete"),
        }
    }
    assert!([Action::Created, Action::Updated, Action::Unchanged, Action::Deleted].iter().all(|a| actions.contains(a)));
}
