//! Recognizes the generated values that cannot be derived or issued again, such as passwords and the IDs of clusters.

use super::exact::MIN_QUOTE;
use super::generated::{Generated, is_tls_material};
use super::loss::is_secret_value;
use super::variation::{Part, Variation};
use super::view::View;
use super::{Id, Object, is_bookkeeping};
use std::collections::BTreeSet;

/// The fields in which the references have generated data.
pub(crate) struct DataFields<'a> {
    runs: &'a [Vec<View>],
    parts: Vec<Part<'a>>,
    /// The values of the Secrets in the references, by their objects and paths.
    secret_keys: BTreeSet<(&'a Id, &'a str)>,
}

/// A text in an object that is data, or may be. It must never be shown.
pub(crate) struct Datum<'o> {
    pub path: &'o str,
    pub text: String,
    /// Whether the references show that it is generated. Otherwise, they have nothing to compare it with.
    pub is_proven: bool,
}

impl<'a> DataFields<'a> {
    pub(super) fn learn(generated: &Generated<'a>) -> DataFields<'a> {
        let runs = generated.runs;
        let mut parts = Vec::new();
        for (step, view) in runs[0].iter().enumerate() {
            let views = generated.views(step);
            parts.extend(Variation(&views).parts().into_iter().filter(|part| is_data(part, view)));
        }
        let secret_keys = runs[0].iter().flat_map(View::secret_values).map(|(id, path, _)| (id, path)).collect();
        DataFields { runs, parts, secret_keys }
    }

    /// Returns the data in one version of an object.
    pub fn of<'o>(&self, object: &'o Object) -> Vec<Datum<'o>> {
        let mut data = Vec::new();
        for path in object.fields.keys() {
            let is_here = |id: &Id, other: &str| other == path && id.stands_for(&object.id);
            let parts = Vec::from_iter(self.parts.iter().filter(|part| is_here(part.id, part.path)));
            let is_new_key = is_secret_value(&object.id, path)
                && !object.exact.is_for_tls(path)
                && !self.secret_keys.iter().any(|(id, key)| is_here(id, key));
            let Some(text) = object.exact.printable(path).filter(|_| is_new_key || !parts.is_empty()) else { continue };
            let content = |part: &&Part<'_>| part.content_of(&text).filter(|content| part.slot().admits(content));
            let contents = BTreeSet::from_iter(parts.iter().filter_map(content));
            if contents.is_empty() && text.len() >= MIN_QUOTE {
                data.push(Datum { path, text: text.to_string(), is_proven: false });
            }
            let generated = contents.into_iter().filter(|content| !self.is_placeholder(content));
            data.extend(generated.map(|text| Datum { path, text, is_proven: true }));
        }
        data
    }

    /// Returns whether several references have a text.
    fn is_placeholder(&self, text: &str) -> bool {
        self.runs.iter().filter(|run| run.iter().any(|view| view.quotes(text))).nth(1).is_some()
    }
}

/// Returns whether a part is data, given the state of the first reference.
fn is_data(part: &Part<'_>, view: &View) -> bool {
    // The status or an annotation of a custom resource can be the only record of something outside the cluster.
    let is_record = part.id.builtin_kind().is_empty() && is_bookkeeping(part.path);
    let is_in_name = view.exact_names.iter().any(|name| name.contains(&part.slot().0[0]));
    (is_record || !part.is_mark())
        && part.id.group != "batch"
        && !(part.is_digest() || is_in_name || is_tls_material(part.id, part.path, view))
}
