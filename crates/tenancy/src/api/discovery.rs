//! Lookups of resources whose version or kind is not known in advance.

use client::{Client, Error, ListParams, Resource};
use kinds::read::Read;
use object::Value;
use runtime::internal::for_each_listed;

/// Returns the resource of a group that has `name` as its plural or its kind, in the most preferred version.
pub async fn find(client: &Client, group: &str, name: &str) -> Result<Option<Resource>, Error> {
    let (root, versions) = match group {
        "" => ("/api".to_owned(), vec!["v1".to_owned()]),
        _ if !object::names::dns1123_subdomain(group).is_empty() => return Ok(None),
        _ => match client.get_path(&format!("/apis/{group}")).await {
            Ok(found) => (
                format!("/apis/{group}"),
                found.list("versions").iter().map(|v| v.text("version").to_owned()).collect(),
            ),
            Err(error) if error.code() == 404 => return Ok(None),
            Err(error) => return Err(error),
        },
    };
    for version in versions {
        let list = client.get_path(&format!("{root}/{version}")).await?;
        let mut resources = list.list("resources").iter().filter(|resource| !resource.text("name").contains('/'));
        if let Some(found) = resources.find(|resource| resource.text("name") == name || resource.text("kind") == name) {
            return Ok(Some(read(group, &version, found)));
        }
    }
    Ok(None)
}

/// Returns the resources that support some verbs, in their group's preferred version. A group whose server is unavailable
/// is omitted.
pub async fn supporting(client: &Client, verbs: &[&str]) -> Result<Vec<Resource>, Error> {
    let groups = client.get_path("/apis").await?;
    let named =
        groups.list("groups").iter().map(|group| (group.text("name"), group.sub("preferredVersion").text("version")));
    let versions: Vec<_> = named.chain([("", "v1")]).collect();
    let mut resources = Vec::new();
    for (group, version) in versions {
        let path = if group.is_empty() { "/api/v1".to_owned() } else { format!("/apis/{group}/{version}") };
        let list = match client.get_path(&path).await {
            Err(error) if matches!(error.code(), 404 | 503) => continue,
            list => list?,
        };
        let is_supported = |entry: &&Value| verbs.iter().all(|verb| entry.strings("verbs").contains(verb));
        resources.extend(list.list("resources").iter().filter(is_supported).map(|entry| read(group, version, entry)));
    }
    Ok(resources)
}

/// Returns whether a resource supports `list` and `watch`.
pub async fn is_watchable(client: &Client, resource: &Resource) -> Result<bool, Error> {
    let root = if resource.group.is_empty() { "api" } else { "apis" };
    let list = client.get_path(&format!("/{root}/{}", resource.api_version())).await?;
    let entry = list.list("resources").iter().find(|entry| entry.text("name") == resource.plural);
    Ok(entry.is_some_and(|entry| ["list", "watch"].iter().all(|verb| entry.strings("verbs").contains(verb))))
}

fn read(group: &str, version: &str, entry: &Value) -> Resource {
    Resource {
        group: group.to_owned().into(),
        version: version.to_owned().into(),
        plural: entry.text("name").to_owned().into(),
        kind: entry.text("kind").to_owned().into(),
        namespaced: entry.flag("namespaced"),
    }
}

/// Returns the resource for an entry of a metadata rule's `apiGroups`: `v1`, `GROUP` or `GROUP/VERSION`.
pub async fn find_kind(client: &Client, api_group: &str, kind: &str) -> Result<Option<Resource>, Error> {
    match api_group == "v1" || api_group.contains('/') {
        true => client.resource_of(api_group, kind).await,
        false => Ok(find(client, api_group, kind).await?.filter(|resource| resource.kind == kind)),
    }
}

/// Waits until the client is permitted to list a resource. A cache that is opened earlier makes the manager unready.
pub async fn wait_for_permission(client: &Client, resource: &Resource) {
    let (api, mut has_warned) = (client.api(resource), false);
    let params = ListParams { limit: 1, metadata_only: true, ..ListParams::default() };
    while let Some(error) = api.list("", &params).await.err().filter(Error::is_forbidden) {
        if !std::mem::replace(&mut has_warned, true) {
            tracing::warn!(%error, "{} are not enforced until the manager has permissions for them", resource.plural);
        }
        tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    }
}

/// Lists objects with a consistent read, page by page.
pub async fn list(
    client: &Client,
    resource: &Resource,
    namespace: &str,
    params: ListParams,
) -> Result<Vec<Value>, Error> {
    let (params, mut items) = (ListParams { limit: 500, ..params }, Vec::new());
    for_each_listed(&client.api(resource), namespace, params, |item| items.push(item)).await?;
    Ok(items)
}
