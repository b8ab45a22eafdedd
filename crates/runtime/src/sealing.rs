//! The Secret that holds the key with which the controllers seal copies of Secret values.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::resources::SECRETS;
use client::{Client, Error, ListParams};
use confidential::SealingKey;
use object::{Value, map};
use std::sync::OnceLock;

const NAME: &str = "stanchion-sealing-key";
const DEFAULT_NAMESPACE: &str = "kube-system";

static NAMESPACE: OnceLock<String> = OnceLock::new();

/// Sets the namespace of the key for this process. Only the first call has an effect.
pub fn set_namespace(namespace: &str) {
    NAMESPACE.get_or_init(|| namespace.to_owned());
}

/// Reads the key, and creates it on first use. `client` must have the manager's own permissions.
///
/// # Errors
///
/// [`Error::Content`] if the Secret is damaged or the manager may not use it, and otherwise the error of a request.
pub async fn key(client: &Client) -> Result<SealingKey, Error> {
    let namespace = NAMESPACE.get().map_or(DEFAULT_NAMESPACE, String::as_str);
    let failed =
        |why: &str| Error::Content(format!("failed to load the sealing key from Secret {namespace}/{NAME}: {why}"));
    let secret = match find_or_create(client, namespace).await {
        Err(error) if error.is_forbidden() || error.is_not_found() => return Err(failed(&error.to_string())),
        secret => secret?,
    };
    read(&secret).ok_or_else(|| failed("data.key must have 32 bytes"))
}

/// Returns the keys that a user can list, for previews. A user does not know the manager's namespace, and most can list none.
///
/// # Errors
///
/// The request fails for another reason than a lack of permission.
pub async fn visible_keys(client: &Client) -> Result<Vec<SealingKey>, Error> {
    let params = ListParams { field_selector: format!("metadata.name={NAME}"), ..ListParams::default() };
    match client.api(&SECRETS).list("", &params).await {
        Err(error) if error.is_forbidden() => Ok(Vec::new()),
        list => Ok(list?.items.iter().filter_map(read).collect()),
    }
}

fn read(secret: &Value) -> Option<SealingKey> {
    Some(SealingKey::new(&STANDARD.decode(secret.str_at(&["data", "key"])?).ok()?.try_into().ok()?))
}

async fn find_or_create(client: &Client, namespace: &str) -> Result<Value, Error> {
    let api = client.api(&SECRETS);
    if let Some(secret) = api.find(namespace, NAME).await? {
        return Ok(secret);
    }
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes)
        .map_err(|error| Error::Content(format!("failed to generate a sealing key: {error}")))?;
    let data = map! { "key" => STANDARD.encode(bytes) };
    let secret = map! { "metadata" => map! { "name" => NAME }, "immutable" => true, "data" => data };
    match api.create(namespace, &secret.into()).await {
        Err(error) if error.is_already_exists() => api.get(namespace, NAME).await,
        created => created,
    }
}
