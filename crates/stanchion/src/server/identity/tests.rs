use super::*;
use object::json;

#[test]
fn a_server_starts_only_with_the_keys_of_its_data() {
    let marker = |id: &str| Some(Marker { id: id.to_owned(), ..Marker::default() });
    let record = |id: &str, ca: &str, key: &str| {
        Some(Record { id: id.into(), signing_ca: ca.into(), token_key: key.into(), ..Record::default() })
    };
    let keys = Keys {
        cas: vec!["new".into(), "old".into()],
        token_keys: vec!["new".into(), "old".into()],
        retired: ["retired".into()].into(),
        ..Keys::default()
    };
    for (marker, record, expected) in [
        (None, None, Ok(())),
        (None, record("a", "new", "new"), Ok(())),
        (marker("a"), record("a", "old", "old"), Ok(())),
        (marker("a"), record("", "old", ""), Ok(())),
        (marker("a"), None, Err(Mismatch::NoData)),
        (marker("a"), record("b", "new", "new"), Err(Mismatch::OtherCluster)),
        (None, record("a", "other", "new"), Err(Mismatch::OtherCa)),
        (None, record("a", "retired", "other"), Err(Mismatch::BeforeRotation)),
        (None, record("", "other", ""), Err(Mismatch::OtherCa)),
        (None, record("a", "new", "other"), Err(Mismatch::OtherTokenKey)),
    ] {
        let binding = Binding { marker, ..Binding::default() };
        assert_eq!(decide(&binding, None, record.as_ref(), &keys), expected, "{binding:?} {record:?}");
    }
}

#[test]
fn other_copies_of_the_same_cluster_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let pki = Pki { folder: dir.path().to_owned() };
    let local = |generation| Home { cluster: "a".into(), generation, etcd: None, is_reserved: false };
    let etcd = |generation, flags: &str| Home { etcd: Some(flags.into()), ..local(generation) };
    let unrelated = Home { cluster: "b".into(), ..local(0) };
    for (home, found, is_accepted) in [
        (etcd(1, "one"), etcd(0, "one"), false),
        (etcd(1, "one"), etcd(1, "another member"), true),
        (etcd(1, "one"), etcd(2, "restored from an export"), true),
        (etcd(1, "one"), Home { is_reserved: true, ..etcd(2, "drill") }, false),
        (local(1), Home { is_reserved: true, ..local(2) }, true),
        (etcd(0, "one"), local(0), false),
        (etcd(1, "one"), unrelated.clone(), true),
        (local(1), etcd(0, "one"), false),
        (local(1), local(0), true),
    ] {
        home.record(&pki).unwrap();
        unrelated.record(&pki).unwrap();
        let binding = Binding::read(&pki, false).unwrap();
        let decision = decide(&binding, Some(&found), Some(&Record::default()), &Keys::default());
        assert_eq!(decision.is_ok(), is_accepted, "{home:?} {found:?}");
    }
}

#[test]
fn the_formats_of_release_0_5_stay_readable() {
    let fixture = json::parse(include_bytes!("../identity.fixture.json")).unwrap();
    let marker: Marker = serde_json::from_str(&json::to_string(fixture.sub("marker"))).unwrap();
    let record = Record::decode(Stored::new(fixture.sub("record"), 1).raw().clone()).unwrap();
    let keys = Keys {
        cas: marker.trusted_cas.clone(),
        token_keys: vec![fixture.sub("record").text("tokenKey").to_owned()],
        ..Keys::default()
    };
    let homes: Vec<Home> = serde_json::from_str(&json::to_string(fixture.sub("homes"))).unwrap();
    assert_eq!(homes[1].encode(), Stored::new(fixture.sub("generation"), 1).raw());
    assert!(homes[1].to_string().contains("/restored"));
    let binding = Binding { marker: Some(marker.clone()), homes, is_exclusive: true, is_strict: true };
    assert_eq!(decide(&binding, binding.homes.last(), Some(&record), &keys), Ok(()));
    assert_eq!(marker.signing_ca, record.signing_ca);
    assert_eq!(marker.keys.len(), 2);
    assert_eq!(record.encode(), Stored::new(fixture.sub("record"), 1).raw());
}

fn storage(flags: &[&str]) -> crate::storage::Args {
    use clap::{Args, FromArgMatches};
    let command = crate::storage::Args::augment_args(clap::Command::new("test").no_binary_name(true));
    crate::storage::Args::from_arg_matches(&command.get_matches_from(flags)).unwrap()
}

#[test]
fn each_change_has_its_own_code() {
    let pki = Pki { folder: "unused".into() };
    let binding = Binding { is_exclusive: true, ..Binding::default() };
    let keys = Keys::default();
    let code = |is_temporary, flags: &[&str]| {
        let storage = storage(flags);
        let identity = Identity {
            pki: &pki,
            is_temporary,
            storage: &storage,
            is_required: true,
            is_strict: false,
            accepted: None,
        };
        let error = identity.confirm(&binding, None, None, &keys).unwrap_err().to_string();
        error.rsplit('=').next().unwrap().to_owned()
    };
    let codes = std::collections::HashSet::from([
        code(true, &[]),
        code(false, &[]),
        code(false, &["--storage=etcd://a"]),
        code(false, &["--storage=etcd://a", "--etcd-prefix=/new"]),
    ]);
    assert_eq!(codes.len(), 4);
}

#[tokio::test]
async fn a_start_without_a_record_still_notes_its_storage() {
    let dir = tempfile::tempdir().unwrap();
    let pki = Pki { folder: dir.path().join("pki") };
    pki.ensure(&[]).unwrap();
    let store = store::Embedded::in_memory(store::Options::default());
    for flags in [vec!["--encryption-provider-config=file"], vec![]] {
        let storage = storage(&flags);
        let identity = Identity {
            pki: &pki,
            is_temporary: false,
            storage: &storage,
            is_required: false,
            is_strict: false,
            accepted: None,
        };
        identity.record_storage(&store).await.unwrap();
        assert_eq!(dir.path().join("pki/encrypted-at-rest").exists(), storage.has_encryption());
    }
}

#[tokio::test]
async fn a_key_that_is_replaced_by_hand_is_retired() {
    let dir = tempfile::tempdir().unwrap();
    let [pki, saved, other] = ["pki", "saved", "other"].map(|name| Pki { folder: dir.path().join(name) });
    pki.ensure(&[]).unwrap();
    other.ensure(&[]).unwrap();
    std::fs::create_dir(&saved.folder).unwrap();
    std::fs::copy(pki.file("sa.key"), saved.file("sa.key")).unwrap();
    let store = store::Embedded::in_memory(store::Options::default());
    let storage = storage(&[]);
    let identity = Identity {
        pki: &pki,
        is_temporary: false,
        storage: &storage,
        is_required: true,
        is_strict: false,
        accepted: None,
    };
    identity.commit(&store, &Tokens::default()).await.unwrap();
    assert!(!pki.supersedes(&saved).unwrap());

    std::fs::copy(other.file("sa.key"), pki.file("sa.key")).unwrap();
    identity.commit(&store, &Tokens::default()).await.unwrap();
    assert!(pki.supersedes(&saved).unwrap());

    // A server that has received only the new key learns the list from the data.
    std::fs::remove_file(pki.file("retired-keys.1")).unwrap();
    identity.commit(&store, &Tokens::default()).await.unwrap();
    assert!(pki.supersedes(&saved).unwrap());

    std::fs::copy(saved.file("sa.key"), pki.file("sa.key")).unwrap();
    assert!(identity.commit(&store, &Tokens::default()).await.is_err());
    // A server that has missed the change lacks the list.
    std::fs::remove_file(pki.file("retired-keys.1")).unwrap();
    let error = identity.commit(&store, &Tokens::default()).await.unwrap_err().to_string();
    assert!(error.contains("were retired"), "{error}");
    Identity { accepted: error.rsplit('=').next(), ..identity }.commit(&store, &Tokens::default()).await.unwrap();
    identity.commit(&store, &Tokens::default()).await.unwrap();
}

#[tokio::test]
async fn saved_data_without_a_record_rejects_foreign_keys() {
    let dir = tempfile::tempdir().unwrap();
    let [own, foreign] = ["own", "foreign"].map(|name| Pki { folder: dir.path().join(name) });
    own.ensure(&[]).unwrap();
    foreign.ensure(&[]).unwrap();
    let bundle = pki::read(&own.file("ca.crt")).unwrap();
    let published = map! {
        "apiVersion" => "v1", "kind" => "ConfigMap", "metadata" => map! { "name" => "kube-root-ca.crt" },
        "data" => map! { "ca.crt" => bundle },
    };
    let stored = Stored::new(&published.into(), 1).raw().clone();
    let evidence = || Evidence { root_ca: Some(stored.clone()), ..Evidence::default() };
    assert!(check_saved(&own, evidence(), None).unwrap());
    assert!(check_saved(&foreign, evidence(), None).unwrap_err().to_string().contains("lacks the CA"));
}

fn under(prefix: &str) -> Home {
    let etcd = Some(format!("--storage etcd://a --etcd-prefix {prefix}"));
    Home { cluster: "a".into(), generation: 0, etcd, is_reserved: false }
}

#[test]
fn a_copy_without_a_generation_is_known_by_its_prefix() {
    let binding = Binding { homes: vec![under("/new")], is_exclusive: true, ..Binding::default() };
    let decide = |prefix| decide(&binding, Some(&under(prefix)), Some(&Record::default()), &Keys::default());
    assert_eq!(["new/", "/old"].map(decide), [Ok(()), Err(Mismatch::OtherPrefix(under("/new")))]);
}

#[test]
fn the_anchor_accepts_only_the_same_cluster() {
    let namespace =
        |uid: &str| map! { "kind" => "Namespace", "metadata" => map! { "name" => "kube-system", "uid" => uid } };
    let values = ["a", "b"].map(|uid| Stored::new(&namespace(uid).into(), 1).raw().clone());
    assert_eq!(values.map(under("/").into_anchor().accepts), [true, false]);
}

#[test]
fn an_emptied_store_is_no_backup() {
    let dir = tempfile::tempdir().unwrap();
    let pki = Pki { folder: dir.path().join("pki") };
    pki.ensure(&[]).unwrap();
    under("/").record(&pki).unwrap();
    assert!(check_saved(&pki, Evidence::default(), None).unwrap_err().to_string().contains("the store is empty"));
}
