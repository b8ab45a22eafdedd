//! Lists.

mod body;
mod items;

pub(crate) use body::respond_with;

use crate::api::request::Shape;
use crate::api::request::options::{At, ListOptions};
use crate::api::response::{Failure, Outcome, Response};
use crate::registry::catalogue::Resource;
use crate::registry::{self, Candidates, Continuation, Registry, Selection, Stored};
use crate::rest::Request;
use crate::rest::generic::encode::ListMeta;
use object::Status;
use store::{Entry, Range, ReadError, Revision};

/// How many objects a paged list with a selector reads and converts at a time.
const SCAN_CHUNK: usize = 500;

/// Some of the objects of a collection.
pub(crate) struct ListResult {
    /// The objects that match.
    pub entries: Vec<Entry>,
    /// The list's metadata.
    pub meta: ListMeta,
}

/// Returns the objects of a collection.
pub(crate) async fn list(request: &mut Request<'_>) -> Outcome<Response> {
    let options = ListOptions::read(request.query, false)?;
    if request.form.shape == Shape::Metadata {
        let (package, kind) = match request.resource.is_custom() {
            true => ("unstructured", "UnstructuredList"),
            false => ("core", request.resource.list_kind.as_str()),
        };
        let why =
            format!("you requested PartialObjectMetadata, but the requested object is a list (*{package}.{kind})");
        return Err(crate::api::request::not_acceptable(&why));
    }
    let listed = collect(request, &options).await?;
    respond_with(request, listed).await
}

/// The objects of the collection that the path names, as far as they match.
pub(crate) async fn collect(request: &Request<'_>, options: &ListOptions) -> Outcome<ListResult> {
    let resource = &*request.resource;
    let selection = Selection::new(resource, options)?;
    if let Some(objects) = request.hooks.computed_objects(resource) {
        return Ok(select_computed(resource, objects, &selection));
    }
    let prefix = registry::prefix(resource, &request.info.namespace);
    let (at, after) = start(request.registry, options, &prefix).await?;
    let mut limit = options.limit;
    let mut newest = true;
    if options.continues.is_empty() {
        let wanted = options.at()?;
        if wanted == At::Any {
            // As from upstream's watch cache, a list at any version is not paginated.
            limit = 0;
        }
        newest = wanted == At::Latest;
    }
    let from = Start { at, after, newest };
    let (entries, revision, more) = pages(request, &selection, &prefix, from, limit, &options.continues).await?;
    let mut meta = ListMeta { version: revision, ..ListMeta::default() };
    if let (Some(remaining), Some(last)) = (more, entries.last()) {
        let after = last.key.strip_prefix(prefix.as_str()).unwrap_or_default().to_owned();
        meta.continues = Continuation { revision: Some(revision), after }.write();
        meta.remaining = selection.is_all().then_some(remaining);
    }
    Ok(ListResult { entries, meta })
}

/// Where a list starts.
struct Start {
    at: Option<Revision>,
    after: Option<store::Key>,
    /// Whether the list must include the latest writes of other servers.
    newest: bool,
}

/// Where a list starts: at which revision, after which key.
async fn start(
    registry: &Registry,
    options: &ListOptions,
    prefix: &str,
) -> Outcome<(Option<Revision>, Option<store::Key>)> {
    if !options.continues.is_empty() {
        if !matches!(options.version.as_str(), "" | "0") {
            return Err(Status::bad_request("specifying resource version is not allowed when using continue").into());
        }
        let token = Continuation::read(&options.continues)
            .map_err(|e| Failure::from(Status::bad_request(format!("invalid continue token: {e}"))))?;
        return Ok((token.revision, Some(format!("{prefix}{}", token.after).into())));
    }
    Ok(match options.at()? {
        At::Latest | At::Any => (None, None),
        At::NotOlderThan(version) => {
            registry.wait_for(version).await?;
            (None, None)
        }
        At::Exact(version) => {
            registry.wait_for(version).await?;
            (Some(version), None)
        }
    })
}

/// Reads until `limit` objects match (0: all). Returns them, the revision, and the number of remaining keys, if any.
/// With a selector, that number is a lower bound. `continues` is the client's token.
async fn pages(
    request: &Request<'_>,
    selection: &Selection,
    prefix: &str,
    start: Start,
    limit: usize,
    continues: &str,
) -> Outcome<(Vec<Entry>, Revision, Option<u64>)> {
    let (resource, store) = (&*request.resource, &request.registry.store);
    let single = selection.name().filter(|_| !resource.namespaced || !request.info.namespace.is_empty());
    let range = match single {
        Some(name) => Range::key(format!("{prefix}{name}")),
        None => Range::prefix(prefix),
    };
    let Start { mut at, mut after, newest } = start;
    if newest {
        // Waits until the replica has the writes of other servers.
        store.get(prefix, at).await.map_err(|e| read_failure(e, continues))?;
    }
    let page = store::ListOptions { after: after.clone(), limit, at };
    if let Some(candidates) = request.registry.indexes.select(store.replica(), resource, selection, &range, &page).await
    {
        let position = candidates.position;
        let found = verified(request, selection, candidates, limit).await?;
        let last = found.last().filter(|_| found.len() == limit);
        let more = last.is_some_and(|last| store.replica().has_key_after(&range, &last.key, position) != Some(false));
        return Ok((found, position.revision, more.then_some(1)));
    }
    let mut found = Vec::new();
    loop {
        let wanted = if limit == 0 { 0 } else { limit - found.len() };
        // With a selector more has to be read than is wanted.
        let chunk = if limit == 0 || selection.is_all() { wanted } else { wanted.max(SCAN_CHUNK) };
        let chunk = store::ListOptions { after: after.clone(), limit: chunk, at };
        let mut page = store.replica().list(&range, &chunk).map_err(|e| read_failure(e, continues))?;
        // Selectors apply to the requested version.
        page.entries = request.registry.converted(&request.resource, page.entries).await?;
        let revision = page.revision;
        at = Some(revision);
        if selection.is_all() {
            return Ok((page.entries, revision, (page.remaining > 0).then_some(page.remaining)));
        }
        let (count, remaining) = (page.entries.len(), page.remaining);
        for (i, entry) in page.entries.into_iter().enumerate() {
            after = Some(entry.key.clone());
            if !selection.matches_entry(resource, &entry)? {
                continue;
            }
            found.push(entry);
            if limit != 0 && found.len() == limit {
                let more = (count - i - 1) as u64 + remaining;
                return Ok((found, revision, (more > 0).then_some(more)));
            }
        }
        if remaining == 0 {
            return Ok((found, revision, None));
        }
    }
}

/// Returns the first `limit` candidates that match (0: all), in the requested version.
async fn verified(
    request: &Request<'_>,
    selection: &Selection,
    candidates: Candidates,
    limit: usize,
) -> Outcome<Vec<Entry>> {
    let Candidates { entries, unverified, .. } = candidates;
    if unverified.is_empty() {
        return Ok(entries);
    }
    let limit = if limit == 0 { usize::MAX } else { limit };
    let mut found = Vec::new();
    for chunk in entries.chunks(SCAN_CHUNK) {
        for entry in request.registry.converted(&request.resource, chunk.to_vec()).await? {
            if !unverified.contains(&entry.key) || selection.matches_entry(&request.resource, &entry)? {
                found.push(entry);
            }
            if found.len() == limit {
                return Ok(found);
            }
        }
    }
    Ok(found)
}

/// Translates a read error. A list whose revision was compacted gets a token to continue inconsistently.
fn read_failure(error: ReadError, continues: &str) -> Failure {
    let (ReadError::Compacted { .. }, false) = (&error, continues.is_empty()) else {
        return registry::read_failure(error);
    };
    let Ok(token) = Continuation::read(continues) else { return registry::read_failure(error) };
    const MESSAGE: &str = "The provided continue parameter is too old to display a consistent list result. You can start a new list without the continue parameter, or use the continue token in this response to retrieve the remainder of the results. Continuing with the provided token results in an inconsistent list - objects that were created, modified, or deleted between the time the first chunk was returned and now may show up in the list.";
    let mut value = Status::expired(MESSAGE).to_value();
    let token = Continuation { revision: None, ..token }.write();
    value.set_at(&["metadata", "continue"], token.into());
    Failure::Object(410, Box::new(value))
}

/// Returns the computed objects that a selection matches.
fn select_computed(resource: &Resource, objects: Vec<(&'static str, Stored)>, selection: &Selection) -> ListResult {
    let matching = objects.into_iter().filter(|(name, stored)| selection.matches(resource, name, stored));
    let entries = matching.map(|(name, stored)| Entry {
        key: name.into(),
        value: stored.raw().clone(),
        create_revision: 0,
        mod_revision: 0,
        version: 1,
    });
    ListResult { entries: entries.collect(), meta: ListMeta::default() }
}
