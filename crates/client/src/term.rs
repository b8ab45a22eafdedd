//! Keeps a former leader from writing.
//!
//! A process that was paused resumes all its tasks at once, before its election has noticed that the Lease is lost. So each
//! write checks the term of the task that sends it. Only a request that has already been handed to a connection gets past this.

use crate::Error;
use crate::writes::Writes;
use http::Method;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::time::Instant;

tokio::task_local! {
    static CURRENT: Option<Term>;
}

/// One period of leadership. Clones share their state.
#[derive(Clone)]
pub(crate) struct Term {
    /// When another candidate may take the Lease.
    end: Arc<Mutex<Instant>>,
}

impl Term {
    pub(crate) fn until(end: Instant) -> Self {
        Term { end: Arc::new(Mutex::new(end)) }
    }

    pub(crate) fn set_end(&self, end: Instant) {
        *self.end.lock() = end;
    }

    /// Runs the leader's work.
    pub(crate) fn scope<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(Some(self.clone()), work)
    }
}

/// Binds a future to the caller's term and log of writes, if it has them. A task that may write for a leader must be spawned with this.
pub fn in_current_term<F: Future>(future: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(CURRENT.try_with(Clone::clone).ok().flatten(), Writes::current().scope(future))
}

/// Rejects a write of a task whose term has ended.
pub(crate) fn check(method: &Method) -> Result<(), Error> {
    let has_ended = |term: &Option<Term>| term.as_ref().is_some_and(|term| *term.end.lock() <= Instant::now());
    if method != Method::GET && CURRENT.try_with(has_ended) == Ok(true) {
        return Err(Error::Transport("the request was not sent, because the leader's Lease has expired".to_owned()));
    }
    Ok(())
}
