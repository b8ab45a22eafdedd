//! `stanchion app definitions`: the built-in definitions. `stanchion def` also covers those of a cluster.

use application::internal::did_you_mean;

use crate::cluster::Failure;
use crate::def::view;
use crate::terminal::{Document, Output, print};

/// Lists the built-in definitions, or prints those of one name.
pub fn show(name: Option<&str>, output: Option<Output>) -> Result<(), Failure> {
    let document = Document::of(output).or(name.map(|_| Document::Yaml));
    // A machine-readable list holds only definitions that can be applied.
    let mut all = match (document, name) {
        (Some(_), None) => application::definition::library::all().cloned().collect(),
        _ => view::with_built_in(Vec::new()),
    };
    let suggestion = did_you_mean(name.unwrap_or_default(), all.iter().map(object::Value::name));
    all.retain(|definition| name.is_none_or(|name| definition.name() == name));
    print(&match (document, all.as_slice()) {
        (_, []) => {
            return Err(format!(
                "built-in definition {:?} not found; see stanchion def list{suggestion}",
                name.unwrap_or_default()
            )
            .into());
        }
        (Some(document), [one]) => document.one(one.clone()),
        (Some(document), _) => document.list(all),
        (None, _) => view::list(&all),
    });
    Ok(())
}
