//! One limit on the errors of all validators.
//!
//! A request of 3 MB can have a million faults, and each error can repeat a long value. Validators do not count their
//! errors. Instead, every new [`FieldError`] is charged to the enclosing [`limited`] call, and the error that exceeds
//! the limit ends the validator by unwinding to that call. Validators are pure, so this leaves nothing half done.
//!
//! ```
//! use object::field::{FieldError, Path};
//! use object::internal::error_limit::limited;
//! let errors = limited(|| (0..1_000_000).map(|n| FieldError::invalid(&Path::ROOT, n, "is wrong")).collect());
//! assert!(errors.last().unwrap().detail.starts_with("too many errors"));
//! ```

use crate::field::{ErrorKind, FieldError, Shown};
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

/// The size of the errors of one object at which validation stops, in bytes. That is a few thousand typical errors.
pub const MAX_BYTES: usize = 1 << 20;

/// The errors of the current [`limited`] call. They are copies, because unwinding drops the validator's own.
#[derive(Default)]
struct Collected {
    errors: Vec<FieldError>,
    bytes: usize,
}

/// The payload of the unwinding.
struct LimitReached;

thread_local! {
    static COLLECTED: RefCell<Option<Collected>> = const { RefCell::new(None) };
}

/// Returns the errors of `validate`. If they exceed [`MAX_BYTES`], returns the first ones and a note that more exist.
/// A nested call shares the limit of the outermost one.
pub fn limited(validate: impl FnOnce() -> Vec<FieldError>) -> Vec<FieldError> {
    if cfg!(not(panic = "unwind")) || COLLECTED.with_borrow(Option::is_some) {
        return validate();
    }
    COLLECTED.set(Some(Collected::default()));
    let result = catch_unwind(AssertUnwindSafe(validate));
    let mut errors = COLLECTED.take().unwrap_or_default().errors;
    match result {
        Ok(all) => all,
        Err(payload) if payload.is::<LimitReached>() => {
            errors.push(truncation_note());
            errors
        }
        Err(panic) => resume_unwind(panic),
    }
}

/// Charges only the errors that `check` returns, and not those that it discards, such as the errors of a failed `anyOf`
/// branch. `check` must limit its own memory.
pub fn tentative(check: impl FnOnce() -> Vec<FieldError>) -> Vec<FieldError> {
    let suspended = COLLECTED.take();
    let errors = check();
    COLLECTED.set(suspended);
    errors.iter().for_each(charge);
    errors
}

/// Charges a new error. Does not return if that exceeds the limit of an enclosing [`limited`] call.
pub(crate) fn charge(error: &FieldError) {
    let is_reached = COLLECTED.with_borrow_mut(|collected| {
        let Some(collected) = collected else { return false };
        let is_full = collected.bytes > MAX_BYTES;
        if !is_full {
            collected.bytes += size(error);
            collected.errors.push(error.clone());
        }
        is_full
    });
    if is_reached {
        // Unlike a panic, this logs nothing.
        resume_unwind(Box::new(LimitReached));
    }
}

/// Returns the errors that fit in a response, if that is not all of them.
pub(crate) fn truncated(errors: &[FieldError]) -> Option<Vec<FieldError>> {
    let mut bytes = 0;
    let fitting = errors.iter().position(|error| {
        let is_full = bytes > MAX_BYTES;
        bytes += size(error);
        is_full
    })?;
    Some(errors.iter().take(fitting).cloned().chain([truncation_note()]).collect())
}

fn size(error: &FieldError) -> usize {
    size_of::<FieldError>() + error.field.len() + error.body().len()
}

fn truncation_note() -> FieldError {
    let detail = "too many errors; correct the existing errors to complete validation".to_owned();
    FieldError { kind: ErrorKind::Invalid, field: "<nil>".to_owned(), value: Some(Shown::from("null")), detail }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::field::Path;

    fn faults(count: usize, value: &str) -> Vec<FieldError> {
        let mut errors = Vec::new();
        for index in 0..count {
            errors.push(FieldError::duplicate(&Path::ROOT.index(index), value));
        }
        errors
    }

    #[test]
    fn a_validator_stops_at_the_limit() {
        let long = "x".repeat(MAX_BYTES / 3);
        assert_eq!(limited(|| faults(usize::MAX, &long)), [faults(3, &long), vec![truncation_note()]].concat());
        assert_eq!(limited(|| faults(3, &long)), faults(3, &long));
    }

    #[test]
    fn nested_calls_share_the_limit() {
        let long = "x".repeat(MAX_BYTES / 3);
        assert_eq!(limited(|| (0..9).flat_map(|_| limited(|| faults(1, &long))).collect()).len(), 4);
    }

    #[test]
    fn discarded_tentative_errors_do_not_reject_a_valid_object() {
        let long = "x".repeat(MAX_BYTES);
        assert_eq!(limited(|| tentative(|| faults(3, &long).split_off(3))), []);
        assert_eq!(limited(|| tentative(|| faults(3, &long))).last(), Some(&truncation_note()));
    }

    #[test]
    fn a_panic_passes_through_and_ends_the_limit() {
        assert!(catch_unwind(|| limited(|| panic!("as is tested"))).is_err());
        assert_eq!(faults(3, &"x".repeat(MAX_BYTES)).len(), 3);
    }

    #[test]
    fn a_response_has_the_same_limit() {
        let long = "x".repeat(MAX_BYTES / 3);
        assert_eq!(truncated(&faults(3, &long)), None);
        assert_eq!(truncated(&faults(9, &long)), Some(limited(|| faults(9, &long))));
    }
}
