//! `stanchion check --inventory`.

use crate::terminal::escape;
use ::check::internal::Listing;
use object::{Map, json, map};

/// Returns each cluster with its deployers and their objects.
pub fn text(listings: &[Listing]) -> String {
    let mut out = String::new();
    for deployers in listings.chunk_by(|a, b| a.cluster == b.cluster) {
        out +=
            &deployers[0].cluster.map_or("no known cluster\n".to_owned(), |name| format!("cluster {}\n", escape(name)));
        for listing in deployers {
            let origin = listing.parent.map_or("root".to_owned(), |parent| format!("from {}", escape(parent)));
            let flags = [(listing.force, "force"), (listing.prune, "prune"), (listing.is_incomplete, "incomplete")];
            let flags = flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, name)| name);
            let traits: Vec<&str> = [origin.as_str(), listing.method].into_iter().chain(flags).collect();
            let doubt = listing.doubt.map(|doubt| format!(": {doubt}")).unwrap_or_default();
            out += &format!("  {} ({}){doubt}\n", escape(listing.deployer), traits.join(", "));
            out.extend(listing.objects.iter().map(|object| format!("    {}\n", escape(object))));
        }
    }
    out
}

/// Returns a JSON object with an entry for each deployer.
pub fn json(listings: &[Listing]) -> String {
    let entry = |listing: &Listing| {
        map! {
            "cluster" => listing.cluster,
            "deployer" => listing.deployer,
            "parent" => listing.parent,
            "method" => listing.method,
            "force" => listing.force,
            "prune" => listing.prune,
            "incomplete" => listing.is_incomplete,
            "doubt" => listing.doubt,
            "objects" => listing.objects.clone(),
        }
    };
    json::to_string(&map! { "deployers" => listings.iter().map(entry).collect::<Vec<Map>>() }.into()) + "\n"
}
