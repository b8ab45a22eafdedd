//! Finds encrypted values that the cluster cannot decrypt.

use super::Review;
use crate::input::type_of;
use crate::inventory::{Entry, Tool};
use crate::repository::fields::entries;
use crate::sops::{CIPHERTEXT, is_encrypted};
use base64::prelude::{BASE64_STANDARD, Engine};
use object::Value;

/// Returns whether a deployer applies the values that SOPS has encrypted as they are.
pub(super) fn is_ciphertext(Entry { manifest, deployer, .. }: &Entry) -> bool {
    let object = &manifest.value;
    let texts =
        || entries(object, &["data"]).chain(entries(object, &["stringData"])).filter_map(|(_, value)| value.as_str());
    let may_decrypt = match deployer.tool {
        // A value remains here only if its document has lost the metadata of SOPS.
        Tool::Flux => deployer.object.at(&["spec", "decryption"]).is_some() && !texts().any(is_encrypted),
        // A plugin of Helm can decrypt values files, and a plugin of Argo CD is a gap.
        Tool::Argo => manifest.is_of_release,
        Tool::User | Tool::ArgoSet | Tool::Helm => true,
    };
    // An operator decrypts a kind such as SopsSecret.
    if may_decrypt || manifest.kind().starts_with("Sops") {
        return false;
    }
    // A generator copies an encrypted file or its values.
    let decode = |text: &str| BASE64_STANDARD.decode(text.replace('\n', "")).unwrap_or_else(|_| text.into());
    manifest.unknowns.encryption.is_some()
        || texts().any(|text| String::from_utf8_lossy(&decode(text)).contains(CIPHERTEXT))
}

/// Reports the entries of an object that a change leaves unusable for SOPS, or for the server after their decryption.
pub(super) fn damaged_entries(review: &Review, before: Option<&Entry>, entry: &Entry) -> Vec<String> {
    let Some(new) = &entry.manifest.unknowns.encryption else { return Vec::new() };
    let old = before.and_then(|before| before.manifest.unknowns.encryption.as_deref()).cloned().unwrap_or_default();
    let mut warnings = Vec::new();
    // An encrypted patch is decrypted before it meets the plain values of its base.
    if entry.manifest.place.source().text.contains(&new.mac) {
        let added = new.plain.iter().filter(|field| !old.plain.contains(field));
        warnings.extend(added.map(|field| {
            format!("{field} is in plain text, so SOPS cannot decrypt the object; edit the file with sops")
        }));
    }
    for (field, value) in new.encrypted.iter().filter(|pair| !old.encrypted.contains(pair)) {
        // The field is an input of the cipher.
        let previous = review.old.entries.iter().filter_map(|old| old.manifest.unknowns.encryption.as_deref());
        let mut others = previous.chain([&**new]).flat_map(|it| &it.encrypted).filter(|(other, _)| other != field);
        if let Some((other, _)) = others.find(|(_, text)| text == value) {
            warnings.push(format!(
                "{field} has the ciphertext of {other}, which SOPS decrypts only for one of them; edit the file with sops"
            ));
        } else if new.unencoded.contains(field) {
            warnings.push(format!(
                "the length of the encrypted {field} is not that of one line of base64; encode it, or use stringData"
            ));
        }
    }
    warnings
}

/// Reports a new SealedSecret with a value that was sealed for another name or namespace.
pub(super) fn moved_ciphertext(review: &Review, added: &Entry) -> Option<String> {
    let new =
        Some(&added.manifest.value).filter(|object| matches!(type_of(object), ("bitnami.com", _, "SealedSecret")))?;
    let has_scope = |scope: &str| new.annotation(&format!("sealedsecrets.bitnami.com/{scope}")) == Some("true");
    let is_other_scope = |old: &Value| {
        let namespaces = [old.namespace(), new.namespace()];
        let has_moved = !namespaces.contains(&"") && namespaces[0] != namespaces[1];
        !has_scope("cluster-wide") && (has_moved || old.name() != new.name() && !has_scope("namespace-wide"))
    };
    let values = |object| entries(object, &["spec", "encryptedData"]).map(|(_, value)| value);
    let deployed = review.old.entries.iter().filter(|old| !old.deployer.is_unused()).map(|old| old.manifest);
    let mut others = deployed.filter(|old| old.kind() == "SealedSecret" && is_other_scope(&old.value));
    let source = others.find(|old| values(&old.value).any(|value| values(new).any(|own| own == value)))?;
    Some(format!(
        "its values were sealed for {}, so they cannot be decrypted; seal them again",
        source.qualified_name()
    ))
}
