//! Delays requests after the credentials have failed, because each one would run the credential plugin again.

use bytes::Bytes;
use client::kubeconfig::ConfigError;
use client::{BoxFuture, Error, Response, Transport};
use http::{Method, Request, StatusCode};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

const FIRST_DELAY: Duration = Duration::from_secs(2);
const LONGEST_DELAY: Duration = Duration::from_secs(300);

/// The state of the credentials, which all tabs and sources share.
#[derive(Default)]
pub(crate) struct Backoff {
    state: Mutex<State>,
    /// Admits one request at a time until the credentials are known to work.
    trial: Arc<tokio::sync::Mutex<()>>,
    failed: Notify,
}

#[derive(Clone, Default)]
enum State {
    #[default]
    Untried,
    Working,
    Failed {
        cause: String,
        since: Instant,
        delay: Duration,
    },
}

impl Backoff {
    /// Returns a transport that observes the backoff.
    pub fn wrap(self: Arc<Self>, inner: Arc<dyn Transport>) -> Arc<dyn Transport> {
        Arc::new(Guarded { backoff: self, inner })
    }

    /// Lets the next request try the credentials.
    pub fn reset(&self) {
        *self.state.lock() = State::Untried;
    }

    /// Returns whether the credentials are known to work, or their error until the delay has passed.
    fn check(&self) -> Result<bool, Error> {
        match &*self.state.lock() {
            State::Failed { cause, since, delay } if since.elapsed() < *delay => Err(Error::Transport(format!(
                "{cause}; check the console's terminal, and sign in to the cluster again"
            ))),
            state => Ok(matches!(state, State::Working)),
        }
    }

    fn note(&self, outcome: &Result<Response, Error>) {
        // The released error type has no variant for credentials.
        let is_of_plugin = |cause: &str| cause.starts_with(&ConfigError::Plugin(String::new()).to_string());
        let cause = match outcome {
            Ok(response) if response.status() == StatusCode::UNAUTHORIZED => {
                Some("the cluster rejected your credentials")
            }
            Err(Error::Transport(cause)) if is_of_plugin(cause) => Some(cause.as_str()),
            _ => None,
        };
        let mut state = self.state.lock();
        let delay = match &*state {
            // The request began before the failure.
            State::Failed { since, delay, .. } if since.elapsed() < *delay => return,
            State::Failed { delay, .. } => LONGEST_DELAY.min(*delay * 2),
            State::Untried | State::Working => FIRST_DELAY,
        };
        *state =
            cause.map_or(State::Working, |it| State::Failed { cause: it.to_owned(), since: Instant::now(), delay });
        if cause.is_some() {
            self.failed.notify_waiters();
        }
    }
}

#[derive(Clone)]
struct Guarded {
    backoff: Arc<Backoff>,
    inner: Arc<dyn Transport>,
}

impl Guarded {
    async fn attempt(&self, request: Request<Bytes>) -> Result<Response, Error> {
        let (failed, is_read) = (self.backoff.failed.notified(), request.method() == Method::GET);
        let outcome = tokio::select! {
            biased;
            // A read that is waiting for the plugin would run it once more.
            () = failed, if is_read => Err(Error::Transport("failed to get credentials".to_owned())),
            outcome = self.inner.send(request) => outcome,
        };
        self.backoff.note(&outcome);
        outcome.map_err(|error| self.backoff.check().err().unwrap_or(error))
    }
}

impl Transport for Guarded {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(async move {
            let turn = self.backoff.trial.clone().lock_owned().await;
            if self.backoff.check()? {
                drop(turn);
                return self.attempt(request).await;
            }
            // A trial outlives its caller, so that a plugin which waits for the user is not started twice.
            let this = self.clone();
            let trial = tokio::spawn(async move {
                let _turn = turn;
                this.attempt(request).await
            });
            trial.await.map_err(|error| Error::Transport(error.to_string()))?
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    /// Counts its runs, and fails the first nine.
    #[derive(Default)]
    struct Plugin(AtomicUsize);

    impl Transport for Plugin {
        fn send(&self, _: Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
            Box::pin(async {
                tokio::task::yield_now().await;
                match self.0.fetch_add(1, Relaxed) {
                    ..9 => Err(Error::Transport(ConfigError::Plugin("expired".to_owned()).to_string())),
                    _ => Ok(http::Response::new(client::whole("{}"))),
                }
            })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_failing_plugin_runs_nine_times_in_ten_minutes_and_at_once_on_request() {
        let (plugin, backoff) = (Arc::new(Plugin::default()), Arc::new(Backoff::default()));
        let client = client::Client::new(backoff.clone().wrap(plugin.clone()));
        for _ in 0..600 {
            let (first, second) = tokio::join!(client.get_path("/"), client.get_path("/"));
            assert!([first, second].into_iter().all(|it| it.is_err_and(|it| it.to_string().contains("expired"))));
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(plugin.0.load(Relaxed), 9);
        backoff.reset();
        assert!(client.get_path("/").await.is_ok());
    }
}
