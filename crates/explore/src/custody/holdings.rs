//! Determines who has which data at one moment.

use super::containers::{self, Container};
use super::values::{Catalog, Index};
use crate::state::{Id, Object, is_secret_value};
use std::collections::BTreeMap;

/// Something that cannot be restored once it is lost.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Asset<'a> {
    Value(Index),
    /// The content of a claim or another data-bearing object, or one directory of it.
    Content {
        uid: &'a str,
        directory: &'a str,
    },
}

/// Whoever can lose an asset. The wider holders show the losses that come with a new name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Holder<'a> {
    /// Any object.
    Cluster,
    Object(&'a Id),
    /// Any container that keeps running.
    Pods,
    /// A container, by its workload and its path.
    Container(&'a Id, &'a str),
}

/// The object in which an asset is stored. The path is empty for its content.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    pub object: &'a Object,
    pub path: &'a str,
}

pub(super) type Holdings<'a> = BTreeMap<(Holder<'a>, Asset<'a>), Place<'a>>;

/// One version of an object, with the data that it stores and uses.
pub(super) struct Stored<'a> {
    pub object: &'a Object,
    /// The values in its fields, with their paths.
    values: Vec<(&'a str, Index)>,
    /// Those of the values that it preserves, and its content.
    pub assets: Vec<(Asset<'a>, Place<'a>)>,
    containers: Vec<Container<'a>>,
}

impl<'a> Stored<'a> {
    pub fn new(object: &'a Object, catalog: &mut Catalog<'a>) -> Stored<'a> {
        let values = catalog.find_in(object);
        // A Job ends, and its copy with it.
        let preserves = |path: &str, index: Index| match catalog.get(index).is_secret {
            true => is_secret_value(&object.id, path),
            false => object.id.group != "batch",
        };
        let preserved = values.iter().filter(|(path, index)| preserves(path, *index));
        let mut assets = Vec::from_iter(preserved.map(|(path, index)| (Asset::Value(*index), Place { object, path })));
        if object.has_content() && object.id.builtin_kind() != "Secret" {
            assets.push((Asset::Content { uid: &object.uid, directory: "" }, Place { object, path: "" }));
        }
        Stored { object, values, assets, containers: containers::of(object) }
    }

    pub fn quotes(&self, value: Index) -> bool {
        self.values.iter().any(|(_, index)| *index == value)
    }

    /// Returns the assets of this object that a container gets.
    fn given_to(&self, container: &Container<'a>) -> Vec<(Asset<'a>, Place<'a>)> {
        let object = self.object;
        let values = self.values.iter().filter(|(path, _)| container.gets(&object.id, path));
        let values = values.map(|(path, index)| (Asset::Value(*index), Place { object, path }));
        let directories = container.directories(&object.id).filter(|_| object.has_content());
        let content = |directory| (Asset::Content { uid: &object.uid, directory }, Place { object, path: "" });
        values.chain(directories.map(content)).collect()
    }
}

/// Returns the holders of the assets of some objects.
pub(super) fn of<'a>(objects: &BTreeMap<&'a Id, Stored<'a>>) -> Holdings<'a> {
    let mut holdings = Holdings::new();
    for (id, stored) in objects {
        for (asset, place) in &stored.assets {
            holdings.extend([Holder::Cluster, Holder::Object(id)].map(|holder| ((holder, *asset), *place)));
        }
        for container in &stored.containers {
            for (asset, place) in objects.values().flat_map(|source| source.given_to(container)) {
                holdings.insert((Holder::Container(id, container.path), asset), place);
                holdings.extend(container.is_lasting.then_some(((Holder::Pods, asset), place)));
            }
        }
    }
    holdings
}
