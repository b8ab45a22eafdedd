use super::*;
use base64::{Engine, engine::general_purpose::STANDARD};
use std::sync::Arc;
use store::{Embedded, Expect, Options, Store, Write};

const PLAIN: Bytes = Bytes::from_static(b"a confidential value");
const IDENTITY: &str = "{identity: {}}";
/// Keys are `GROUP/RESOURCE`.
const LAYOUT: Layout = Layout {
    resource_of: |key| key.split_once('/').map(|(group, resource)| GroupResource { group, resource }).unwrap(),
    is_valid: |value| value.is_ascii(),
};

fn provider(name: &str, key: u8, length: usize) -> String {
    format!("{{{name}: {{keys: [{{name: key{key}, secret: {}}}]}}}}", STANDARD.encode(vec![key; length]))
}

fn parse(rules: &[(&str, &str)]) -> Result<Config, ConfigError> {
    let rules = rules
        .iter()
        .map(|(resources, providers)| format!("- {{resources: [{resources}], providers: [{providers}]}}\n"));
    let head = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n";
    Config::parse(format!("{head}{}", rules.collect::<String>()).as_bytes())
}

fn for_all(providers: &[&str]) -> Encryption {
    Encryption::new(parse(&[("'*.*'", &providers.join(","))]).unwrap(), LAYOUT)
}

#[test]
fn every_cipher_round_trips_and_rejects_a_wrong_secret() {
    let aes = ["aesgcm", "aescbc"].into_iter().flat_map(|name| [16, 24, 32].map(|length| (name, length)));
    for (name, length) in aes.chain([("secretbox", 32)]) {
        let encryption = for_all(&[&provider(name, 1, length)]);
        let stored = encryption.encode("/secrets", PLAIN).unwrap();
        assert!(stored.starts_with(format!("k8s:enc:{name}:v1:key1:").as_bytes()));
        assert_ne!(stored, encryption.encode("/secrets", PLAIN).unwrap());
        assert_eq!(encryption.decode("/secrets", stored.clone()), Ok(Decoded { value: PLAIN, stale: false }));
        assert_eq!(encryption.decode("/other", stored.clone()).is_err(), name == "aesgcm");
        assert!((0..stored.len()).all(|cut| encryption.decode("/secrets", stored.slice(..cut)).is_err()));
        let wrong = for_all(&[&provider(name, 2, length).replace("key2", "key1"), IDENTITY]);
        assert!(wrong.decode("/secrets", stored).unwrap_err().reason.contains("does not decrypt"));
    }
}

#[test]
fn the_first_matching_rule_applies() {
    let config = parse(&[("events", IDENTITY), ("'*.', '*.apps', pets.example.com", &provider("aesgcm", 1, 32))]);
    let encryption = Encryption::new(config.unwrap(), LAYOUT);
    let is_encrypted = |key| encryption.encode(key, PLAIN).unwrap() != PLAIN;
    assert!(["/secrets", "apps/deployments", "example.com/pets"].into_iter().all(is_encrypted));
    assert!(!["/events", "batch/jobs", "example.com/toys"].into_iter().any(is_encrypted));
}

#[test]
fn invalid_configurations_name_the_problem() {
    for (resources, providers, expected) in [
        ("", IDENTITY, "resources[0].resources: must be a list"),
        ("Secrets", IDENTITY, "lowercase"),
        ("'*'", IDENTITY, "use '*.'"),
        ("secrets, '*.'", IDENTITY, "overlaps"),
        ("'*.*', secrets", IDENTITY, "masked"),
        ("secrets", "{identity: }", "exactly one"),
        ("secrets", "{aes: {}}", "unknown field"),
        ("secrets", "{kms: {name: a}}", "not supported"),
        ("secrets", "{aesgcm: {keys: [{name: a, secret: '?'}]}}", "base64"),
        ("secrets", &provider("secretbox", 1, 16), "secretbox.keys[0].secret: has 16 bytes"),
    ] {
        let error = parse(&[(resources, providers)]).err().unwrap().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn copies_of_secrets_are_encrypted_like_secrets_unless_a_rule_names_them() {
    const TRACKER: &str = "core.oam.dev/resourcetrackers";
    let (first, second) = (provider("aesgcm", 1, 32), provider("aesgcm", 2, 32));
    let with = |rule: Option<(&str, &str)>| {
        Encryption::new(parse(&[&[("secrets", first.as_str())], rule.as_slice()].concat()).unwrap(), LAYOUT)
    };
    let implied = with(None).encode(TRACKER, PLAIN).unwrap();
    for (rule, start) in [
        (None, "k8s:enc:aesgcm:v1:key1:"),
        (Some(("'*.*'", IDENTITY)), "k8s:enc:aesgcm:v1:key1:"),
        (Some(("'*.*'", second.as_str())), "k8s:enc:aesgcm:v1:key2:"),
        (Some(("resourcetrackers.core.oam.dev", second.as_str())), "k8s:enc:aesgcm:v1:key2:"),
        (Some(("'*.core.oam.dev'", IDENTITY)), "a confidential"),
    ] {
        assert!(with(rule).encode(TRACKER, PLAIN).unwrap().starts_with(start.as_bytes()), "{rule:?}");
        let decoded = with(rule).decode(TRACKER, implied.clone()).unwrap();
        assert_eq!((decoded.value, decoded.stale), (PLAIN, !start.contains("key1")), "{rule:?}");
    }
    // Earlier releases stored them unencrypted under the same configuration.
    assert!(with(None).decode(TRACKER, PLAIN).unwrap().stale);
    assert!(with(None).decode("/secrets", PLAIN).is_err());
    assert!(!with(None).encrypts("core.oam.dev/traitdefinitions"));
}

#[test]
fn only_the_implied_encryption_of_copies_can_be_postponed() {
    const TRACKER: &str = "core.oam.dev/resourcetrackers";
    let key = provider("aesgcm", 1, 32);
    for (pattern, is_implied) in [("secrets", true), ("'*.*'", false)] {
        let encryption = Encryption::new(parse(&[(pattern, key.as_str())]).unwrap(), LAYOUT);
        assert_eq!(encryption.starts_encrypting_copies(), is_implied);
        let encrypted = encryption.encode(TRACKER, PLAIN).unwrap();
        encryption.postpone_copies(true);
        assert_eq!(encryption.encode(TRACKER, PLAIN).unwrap() == PLAIN, is_implied);
        assert_eq!(encryption.decode(TRACKER, PLAIN).is_ok_and(|decoded| !decoded.stale), is_implied);
        assert_ne!(encryption.encode("/secrets", PLAIN).unwrap(), PLAIN);
        assert_eq!(encryption.decode(TRACKER, encrypted).unwrap().value, PLAIN);
        assert!(!encryption.starts_encrypting_copies());
    }
}

#[test]
fn dropping_the_key_in_use_is_detected() {
    let (old, new) = (provider("aesgcm", 1, 32), provider("aesgcm", 2, 32));
    let [before, both, after] =
        [&old, &format!("{new},{old}"), &new].map(|providers| parse(&[("secrets", providers)]).unwrap());
    assert_eq!((both.unreadable(&before), after.unreadable(&both)), (None, None));
    assert_eq!(after.unreadable(&before), Some("secrets"));
    assert_eq!(Config::default().unreadable(&before), Some("secrets"));
}

#[tokio::test]
async fn rotation_leaves_neither_plaintext_nor_the_old_key_on_disk() {
    let dir = tempfile::tempdir().unwrap();
    let open = |providers: &[&str]| Embedded::open_with(dir.path(), Options::default(), Arc::new(for_all(providers)));
    let on_disk = |text: &str| {
        let mut files = dir.path().read_dir().unwrap().map(|file| std::fs::read(file.unwrap().path()).unwrap());
        files.any(|bytes| String::from_utf8_lossy(&bytes).contains(text))
    };
    let (old, new) = (provider("aescbc", 1, 32), provider("secretbox", 2, 32));
    open(&[IDENTITY]).unwrap().write(Write::put("/a", Expect::Any, PLAIN)).await.unwrap();
    assert!(on_disk("confidential") && open(&[&old]).is_err());
    drop(open(&[&old, IDENTITY]).unwrap());
    assert!(!on_disk("confidential") && on_disk("key1"));
    assert!(open(&[&new, IDENTITY]).unwrap_err().to_string().contains("aescbc key \"key1\""));
    open(&[&new, &old]).unwrap().write(Write::put("/b", Expect::Any, PLAIN)).await.unwrap();
    assert!(!on_disk("confidential") && !on_disk("key1"));
    for key in ["/a", "/b"] {
        assert_eq!(open(&[&new]).unwrap().get(key, None).await.unwrap().unwrap().value, PLAIN);
    }
}

/// Each line has a provider, a key length, an etcd key, and the value that kube-apiserver 1.33.4 stored there.
#[test]
fn values_that_kube_apiserver_encrypted_are_decrypted() {
    for line in include_str!("recorded.txt").lines() {
        let [name, length, key, stored] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let encryption = for_all(&[&provider(name, 1, length.parse().unwrap())]);
        let decoded = encryption.decode(key, STANDARD.decode(stored).unwrap().into()).unwrap();
        assert_eq!(object::json::parse(&decoded.value).unwrap().name(), "w");
    }
}
