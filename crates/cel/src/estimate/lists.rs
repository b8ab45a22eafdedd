//! Costs of cel-go's list extension.

use super::functions::CallEstimate;
use super::{CostEstimate, Coster, LIST_CREATION, Node, STRING_TRAVERSAL, SizeEstimate};
use crate::library::lists::SORT_BY_KEYS;

/// Estimates a call of the extension, without its arguments. Returns `None` for any other function.
pub(super) fn estimate(
    function: &str,
    overload: &str,
    target: Option<Node<'_>>,
    args: &[Node<'_>],
) -> Option<CallEstimate> {
    let per_pair = || {
        let compares_strings = overload.starts_with("list_string_") || overload.starts_with("list_bytes_");
        if compares_strings { 2.0 + STRING_TRAVERSAL } else { 2.0 }
    };
    // Upstream also takes the number of pairs as the size of the result.
    let pairs = |list: Node<'_>| list.size_or_unknown().times(list.size_or_unknown());
    #[expect(clippy::cast_precision_loss, reason = "as in Go")]
    let (size, factor) = match (function, target, args) {
        ("slice", Some(list), [start, end]) => {
            let end = count(end).unwrap_or(list.size_or_unknown().max);
            // The subtraction wraps upstream.
            (SizeEstimate::fixed(end.wrapping_sub(count(start).unwrap_or(0))), 1.0)
        }
        ("lists.range", _, [length]) => (SizeEstimate::fixed(count(length).unwrap_or(u64::MAX)), 1.0),
        ("reverse" | "flatten", Some(list), []) => (list.size_or_unknown(), 1.0),
        ("flatten", Some(list), [depth]) => (list.size_or_unknown(), count(depth).unwrap_or(u64::MAX) as f64),
        ("distinct" | "sort", Some(list), []) => (pairs(list), per_pair()),
        (SORT_BY_KEYS, Some(_), [keys]) => (pairs(*keys), per_pair()),
        _ => return None,
    };
    Some(CallEstimate::sized(size.cost(factor).plus(CostEstimate::fixed(1)).plus(LIST_CREATION), size))
}

/// Returns the value of an integer literal. A negative one counts as zero.
fn count(node: &Node<'_>) -> Option<u64> {
    Coster::int_literal(node).map(|value| u64::try_from(value).unwrap_or(0))
}
