//! Decides whether an edit to the generators of an ApplicationSet can only add Applications.

use crate::inventory::excludes_some;
use crate::repository::fields::{is_true, list};
use object::Value;
use object::selector::Labels;

/// Returns whether the ApplicationSet `new` is proven to have every set of parameters that `old` has.
pub(super) fn only_adds(old: &Value, new: &Value) -> bool {
    let [old, new] = [old, new].map(|set| list(set, &["spec", "generators"]));
    old.iter().all(|before| new.iter().any(|after| includes(after, before)))
}

/// Returns whether the generator `new` yields all parameters of `old`. An addition to a `merge` can override some.
fn includes(new: &Value, old: &Value) -> bool {
    let differs_only_in = |path: &[&str]| {
        let [before, after] = [old, new].map(|generator| {
            let mut rest = generator.clone();
            rest.remove_at(path);
            rest
        });
        before == after
    };
    let is_extended = |path: &[&str]| {
        let [before, after] = [old, new].map(|generator| list(generator, path));
        differs_only_in(path)
            && before.iter().all(|item| after.contains(item))
            && after.iter().all(|item| before.contains(item) || !is_true(item, &["exclude"]))
    };
    let selects_more = || {
        let path = ["clusters", "selector"];
        let labels = |generator: &Value| match generator.at(&path).filter(|selector| !selector.is_null()) {
            Some(selector) => Labels::from_object(selector).ok(),
            None => Some(Labels::default()),
        };
        differs_only_in(&path)
            && labels(old).zip(labels(new)).is_some_and(|(before, after)| !excludes_some(&before, &after))
    };
    let has_larger_factors = || {
        let path = ["matrix", "generators"];
        match [old, new].map(|generator| list(generator, &path)) {
            [[old_first, old_second], [first, second]] => {
                differs_only_in(&path) && includes(first, old_first) && includes(second, old_second)
            }
            _ => false,
        }
    };
    old == new
        || [["list", "elements"], ["git", "directories"], ["git", "files"]].iter().any(|path| is_extended(path))
        || selects_more()
        || has_larger_factors()
}
