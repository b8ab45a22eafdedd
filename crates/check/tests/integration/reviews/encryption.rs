//! Objects that SOPS has encrypted.

use super::*;

const RULE: &str = "sops: {mac: checksum, encrypted_regex: '^(data|stringData)$'}";

/// Returns the ciphertext of a value with some length and type.
fn encrypted(length: usize, kind: &str) -> String {
    let data = "A".repeat((length * 4).div_ceil(3));
    format!("'ENC[AES256_GCM,data:{data},iv:a,tag:b,type:{kind}]'")
}

fn secret(section: &str, entries: &str) -> String {
    format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: db}}\n{section}: {{{entries}}}\n{RULE}\n")
}

/// Returns the errors and warnings of an edit.
#[track_caller]
fn problems(old: &str, new: &str, part: &str) -> Vec<String> {
    let report = review(&with_variables(old), &[("apps/a.yaml", new)]);
    let mut all = severities(&report, "");
    all.retain(|severity| severity != "note");
    assert!(all.is_empty() || report.contains(part), "{report}");
    all
}

#[test]
#[ignore = "needs kubectl"]
fn an_encrypted_entry_has_to_be_a_string() {
    for (kind, expected) in [("str", &[][..]), ("int", &["error"]), ("float", &["error"]), ("bool", &["error"])] {
        let entry = format!("port: {}", encrypted(4, kind));
        for new in [secret("stringData", &entry), secret("data", &entry).replace("Secret", "ConfigMap")] {
            assert_eq!(problems(CONFIG_MAP, &new, "port"), expected, "{new}");
        }
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_edit_without_sops_breaks_the_decryption() {
    let value = encrypted(8, "str");
    let old = secret("stringData", &format!("a: {value}"));
    let with = |entries: &str| secret("stringData", entries);
    let added = with(&format!("a: {value}, b: admin"));
    for (new, warning) in [
        (added.clone(), "stringData.b is in plain text"),
        (added.replace("encrypted_regex: '^(data|stringData)$'", "unencrypted_regex: kind|meta|api"), "in plain text"),
        (added.replace("(data|stringData)", "a"), ""),
        (with(&format!("a: {value}, b: ''")), ""),
        (with(&format!("b: {value}")), "stringData.b has the ciphertext of stringData.a"),
        (with(&format!("a: {value}, b: {value}")), "stringData.b has the ciphertext of stringData.a"),
        (with(&format!("b: {}", encrypted(9, "str"))), ""),
        (old.replace(RULE, ""), "gets SOPS's ciphertext"),
    ] {
        assert_eq!(problems(&old, &new, warning), Vec::from_iter((!warning.is_empty()).then_some("warning")), "{new}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn an_encrypted_patch_may_have_a_plain_base() {
    let base = secret("stringData", "user: admin").replace(RULE, "");
    let patch = secret("stringData", &format!("password: {}", encrypted(8, "str")));
    let kustomization = "resources: [vars.yaml, a.yaml]\npatches: [{path: p.yaml}]";
    let edits = [("apps/kustomization.yaml", kustomization), ("apps/p.yaml", &patch)];
    let report = review(&with_variables(&base), &edits);
    expect(&report, "password", true);
    expect(&report, "plain text", false);
}

#[test]
#[ignore = "needs kubectl"]
fn the_length_of_encrypted_data_shows_that_it_is_not_base64() {
    for (length, expected) in [(12, &[][..]), (14, &["warning"]), (81, &[])] {
        let new = secret("data", &format!("a: {}", encrypted(length, "str")));
        assert_eq!(problems(CONFIG_MAP, &new, "base64"), expected, "{new}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn only_a_known_certificate_or_key_can_be_malformed() {
    let unknown = encrypted(100, "str");
    let certificate = r#""-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n""#;
    for (section, certificate, key, expected) in [
        ("data", &*unknown, encrypted(104, "str"), &[][..]),
        ("stringData", &unknown, "'${V}'".to_owned(), &[]),
        ("stringData", certificate, "'${V}'".to_owned(), &[]),
        ("stringData", "text", "'${V}'".to_owned(), &["warning"]),
    ] {
        let new = secret(section, &format!("tls.crt: {certificate}, tls.key: {key}")) + "type: kubernetes.io/tls";
        assert_eq!(problems(CONFIG_MAP, &new.replace("encrypted_regex", "other"), "PEM"), expected, "{new}");
    }
}

#[test]
#[ignore = "needs kubectl"]
fn a_ciphertext_cannot_be_copied_to_another_field_of_a_new_object() {
    let old = secret("stringData", &format!("a: {}", encrypted(8, "str")));
    let copy = old.replace("name: ", "name: other-");
    for (copy, is_broken) in [(copy.replace("{a: ", "{b: "), true), (copy, false)] {
        let report = review(&[("flux.yaml", FLUX), ("apps/a.yaml", &old)], &[("apps/b.yaml", &copy)]);
        expect(&report, "has the ciphertext of stringData.a", is_broken);
    }
}
