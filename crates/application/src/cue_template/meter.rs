//! One limit on the CUE evaluation of all components of an Application. The limit of each template does not bound their sum.

use std::cell::Cell;
use std::pin::pin;

use super::Error;

/// The CUE steps that rendering a whole version may take.
const MAX_STEPS: u64 = 100_000_000;
/// A workflow may render a component twice, and also assesses its health.
const WORKFLOW_FACTOR: u64 = 3;

thread_local! {
    /// The steps that are left in the open scope.
    static LEFT: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Runs the rendering of a version under one limit. A nested scope shares the limit of the outer one.
pub(crate) fn scope<T>(work: impl FnOnce() -> T) -> T {
    with(&mut { MAX_STEPS }, || budget::scope(work))
}

/// Runs one pass through a workflow under one limit.
pub(crate) async fn workflow_scope<F: Future>(work: F) -> F::Output {
    let (mut work, mut left) = (pin!(work), MAX_STEPS * WORKFLOW_FACTOR);
    std::future::poll_fn(|context| with(&mut left, || work.as_mut().poll(context))).await
}

/// Counts the steps of an evaluation.
pub(super) fn charge(steps: u64) {
    LEFT.set(LEFT.get().map(|left| left.saturating_sub(steps)));
}

/// Fails if the steps of the open scope are used up.
pub(crate) fn check() -> Result<(), Error> {
    match LEFT.get() {
        Some(0) => Err(Error::TooManySteps(MAX_STEPS)),
        _ => Ok(()),
    }
}

fn with<T>(left: &mut u64, work: impl FnOnce() -> T) -> T {
    struct Close<'a>(&'a mut u64);
    impl Drop for Close<'_> {
        fn drop(&mut self) {
            *self.0 = LEFT.take().unwrap_or_default();
        }
    }
    if LEFT.get().is_some() {
        return work();
    }
    LEFT.set(Some(*left));
    let _close = Close(left);
    work()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::spec::Component;
    use crate::definition::catalog::Known;
    use crate::render::{Context, Environment, render_in};

    #[test]
    fn evaluations_share_the_limit_and_no_component_is_rendered_beyond_it() {
        let render = || {
            let component = Component { name: "c".into(), kind: "k8s-objects".into(), ..Component::default() };
            let rendered = render_in(&component, &Known::default(), &Context::default(), None, &Environment::default());
            rendered.err().map(|error| crate::render::Error::from(error).to_string()).unwrap_or_default()
        };
        scope(|| {
            charge(MAX_STEPS - 1);
            check().unwrap();
            scope(|| crate::cue_template::expression("1 + 1", &object::Map::new().into())).unwrap();
            assert!(render().contains("exceeds the limit of 100000000 CUE steps"), "{}", render());
        });
        assert!(!render().contains("CUE steps"));
    }

    #[tokio::test]
    async fn the_limit_of_a_workflow_lasts_across_awaits_and_covers_no_other_task() {
        let workflow = workflow_scope(async {
            charge(MAX_STEPS * WORKFLOW_FACTOR);
            tokio::task::yield_now().await;
            check().is_ok()
        });
        assert_eq!(futures_util::future::join(workflow, async { check().is_ok() }).await, (false, true));
    }
}
