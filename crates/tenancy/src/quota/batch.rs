//! Serves all requests that wait for one ledger with a single conditional write.

use super::Budget;
use super::ledger::{self, ATTEMPTS, Ledger};
use super::reservation::Claim;
use super::usage::Unmeasured;
use crate::api::amounts::{Amounts, get};
use crate::shared::Shared;
use client::Error;
use jiff::Timestamp;
use parking_lot::Mutex;
use runtime::status::generation;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// How long a ledger counts as blocking after its reservations have kept a write out.
const BLOCKING: Duration = Duration::from_secs(3);
/// How long a request waits for its ledger, whose lock a stalled write may hold. The API server would give up after 34
/// seconds, with a status that clients do not retry.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The action of a request on its claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Checks that the write fits.
    Check,
    /// Checks that the write fits, and reserves its share.
    Reserve,
    /// Drops the reservation of a write that is being rejected, unless another write shares it.
    Release,
    /// Drops the reservation of a write that was rejected a while ago, as were all earlier attempts at it.
    Discard,
}

/// The result of a request.
#[derive(Clone, Debug)]
pub enum Verdict {
    /// The write fits, or the reservation is dropped.
    Done,
    /// The write does not fit.
    Exceeded {
        /// The usage, including other reservations.
        current: Amounts,
        /// Whether the write would fit without those reservations.
        is_only_reserved: bool,
        /// The resource version of the ledger.
        version: u64,
    },
    /// The objects of the write's resource cannot be counted.
    Unmeasured(Error),
}

/// The requests that wait, by ledger. Clones share them.
#[derive(Clone, Default)]
pub struct Batches {
    waiting: Arc<Mutex<HashMap<String, Vec<Waiting>>>>,
    /// When reservations last kept a write out.
    blocked: Arc<Mutex<HashMap<String, Instant>>>,
}

struct Waiting {
    budget: Budget,
    claim: Claim,
    action: Action,
    arrival: Instant,
    reply: oneshot::Sender<Result<Verdict, Error>>,
}

impl Batches {
    /// Queues a request at once, and returns its result. Dropping the future withdraws a check or a reservation.
    pub fn submit(
        &self,
        shared: &Arc<Shared>,
        budget: &Budget,
        claim: &Claim,
        action: Action,
    ) -> impl Future<Output = Result<Verdict, Error>> + use<> {
        let (reply, result) = oneshot::channel();
        let key = ledger::key(shared, budget);
        let is_first = {
            let mut all = self.waiting.lock();
            let queue = all.entry(key.clone()).or_default();
            queue.push(Waiting {
                budget: budget.clone(),
                claim: claim.clone(),
                action,
                arrival: Instant::now(),
                reply,
            });
            queue.len() == 1
        };
        // A task serves the queue, so that no request depends on the connection of another.
        if let (true, Ok(runtime)) = (is_first, Handle::try_current()) {
            runtime.spawn(Box::pin(self.clone().drain(shared.clone(), budget.clone(), key)));
        }
        async {
            match tokio::time::timeout(TIMEOUT, result).await {
                Ok(Ok(result)) => result,
                Ok(Err(_)) => Err(Error::Content("the manager is stopping".to_owned())),
                Err(_) => Err(Error::Transport("timed out waiting for the QuantityLedger; try again".to_owned())),
            }
        }
    }

    /// Returns whether the reservations in a budget's ledger have recently kept a write out.
    pub fn is_blocking(&self, shared: &Shared, budget: &Budget) -> bool {
        self.blocked.lock().get(&ledger::key(shared, budget)).is_some_and(|time| time.elapsed() < BLOCKING)
    }

    async fn drain(self, shared: Arc<Shared>, budget: Budget, key: String) {
        let _guard = ledger::lock(&shared, &budget).await;
        let mut queue = self.waiting.lock().remove(&key).unwrap_or_default();
        while let Some(budget) = queue.first().map(|first| first.budget.clone()) {
            let mut batch: Vec<Waiting> = queue.extract_if(.., |it| is_same_version(&it.budget, &budget)).collect();
            let results: Vec<_> = match serve(&shared, &budget, &mut batch).await {
                Ok(verdicts) => verdicts.into_iter().map(Ok).collect(),
                Err(error) => vec![Err(error); batch.len()],
            };
            if results.iter().any(|it| matches!(it, Ok(Verdict::Exceeded { is_only_reserved: true, .. }))) {
                let mut blocked = self.blocked.lock();
                blocked.retain(|_, time| time.elapsed() < BLOCKING);
                blocked.insert(key.clone(), Instant::now());
            }
            for (Waiting { claim, action, reply, .. }, result) in batch.into_iter().zip(results) {
                // The caller has gone during the write.
                if matches!((reply.send(result), action), (Err(Ok(Verdict::Done)), Action::Reserve)) {
                    let (reply, _) = oneshot::channel();
                    let (budget, arrival) = (budget.clone(), Instant::now());
                    queue.push(Waiting { budget, claim, action: Action::Release, arrival, reply });
                }
            }
        }
    }
}

fn is_same_version(left: &Budget, right: &Budget) -> bool {
    Arc::ptr_eq(&left.owner, &right.owner)
        || left.uid == right.uid && generation(&left.owner) == generation(&right.owner) && left.hard == right.hard
}

/// Returns the verdicts of the requests that remain in `batch`, once the ledger has their changes.
async fn serve(shared: &Shared, budget: &Budget, batch: &mut Vec<Waiting>) -> Result<Vec<Verdict>, Error> {
    let mut remembered = Ledger::remembered(shared, budget);
    for _ in 0..ATTEMPTS {
        batch.retain(|it| !(it.reply.is_closed() && matches!(it.action, Action::Check | Action::Reserve)));
        let Some(arrival) = batch.iter().map(|it| it.arrival).max() else { return Ok(Vec::new()) };
        // A remembered ledger saves a read if it is newer than the requests, or if the conditional write verifies it.
        let (is_fresh, mut ledger) = match remembered.take() {
            Some((time, ledger)) => (time > arrival, ledger),
            None => (true, Ledger::read(shared, budget).await?),
        };
        let requests: Vec<(&Claim, Action)> = batch.iter().map(|it| (&it.claim, it.action)).collect();
        let is_covered = requests.iter().all(|(claim, action)| !action.checks() || ledger.covers(claim));
        let mut verdicts = decide(ledger.clone(), &budget.hard, &[], &requests, shared.now());
        if !is_covered || verdicts.iter().any(|verdict| !matches!(verdict, Verdict::Done)) {
            if !is_fresh {
                continue;
            }
            let (measured, unmeasured) = ledger.recount(shared, budget, is_covered).await?;
            verdicts = decide(measured, &budget.hard, &unmeasured, &requests, shared.now());
        }
        let done = requests.iter().zip(&verdicts).filter(|(_, verdict)| matches!(verdict, Verdict::Done));
        let changes = done.filter(|((claim, action), _)| apply(&mut ledger, claim, *action, shared.now())).count();
        let is_verified = if changes == 0 { is_fresh } else { ledger.write(shared, budget).await? };
        if is_verified {
            return Ok(verdicts);
        }
    }
    Err(ledger::contended(shared, budget))
}

/// Decides on requests in their order, each on the result of those before it.
fn decide(
    mut ledger: Ledger,
    hard: &Amounts,
    unmeasured: &[Unmeasured],
    requests: &[(&Claim, Action)],
    now: Timestamp,
) -> Vec<Verdict> {
    let mut verdicts = Vec::new();
    for &(claim, action) in requests {
        let fits = |base: &Amounts| claim.delta.iter().all(|(name, it)| it.plus(get(base, name)) <= get(hard, name));
        let current = ledger.allocated_before(claim);
        verdicts.push(match unmeasured.iter().find(|it| claim.is_of(&it.resource)) {
            Some(unmeasured) if action.checks() => Verdict::Unmeasured(unmeasured.error.clone()),
            _ if action.checks() && !fits(&current) => {
                Verdict::Exceeded { current, is_only_reserved: fits(&ledger.state.used), version: ledger.version() }
            }
            _ => {
                apply(&mut ledger, claim, action, now);
                Verdict::Done
            }
        });
    }
    verdicts
}

/// Returns whether the ledger has changed.
fn apply(ledger: &mut Ledger, claim: &Claim, action: Action, now: Timestamp) -> bool {
    match action {
        Action::Check => false,
        Action::Reserve => {
            ledger.insert(claim, now);
            true
        }
        Action::Release => ledger.remove(claim, Claim::is_alone_in).is_some(),
        Action::Discard => ledger.remove(claim, Claim::is_last_in).is_some(),
    }
}

impl Action {
    fn checks(self) -> bool {
        matches!(self, Action::Check | Action::Reserve)
    }
}

#[cfg(test)]
mod tests {
    use super::super::custom::AMOUNT;
    use super::super::reservation::Write;
    use super::super::reservation::tests::{amount, claim};
    use super::*;
    use crate::api::ledger::StoredLedger;

    /// Decides on a ledger in which 2Gi are used and 5Gi are reserved for the create of `data`, under a limit of 10Gi.
    fn verdicts(requests: &[(&Claim, Action)], unmeasured: &[Unmeasured]) -> Vec<String> {
        let ledger = Ledger::parse(
            object::json::parse(include_bytes!("custom-ledger.fixture.json"))
                .ok()
                .map(StoredLedger::read)
                .map(Arc::new),
        );
        let verdicts = decide(ledger, &amount("10Gi"), unmeasured, requests, Timestamp::UNIX_EPOCH);
        let describe = |verdict| match verdict {
            Verdict::Done => "done".to_owned(),
            Verdict::Exceeded { current, is_only_reserved: true, .. } => format!("reserved {}", get(&current, AMOUNT)),
            Verdict::Exceeded { current, .. } => format!("exceeded {}", get(&current, AMOUNT)),
            Verdict::Unmeasured(error) => error.to_string(),
        };
        verdicts.into_iter().map(describe).collect()
    }

    #[test]
    fn each_request_of_a_batch_sees_the_reservations_before_it() {
        let [a, b, c, huge] = [("a", "2Gi"), ("b", "2Gi"), ("c", "1Gi"), ("huge", "9Gi")]
            .map(|(name, size)| claim(name, name, [size, size], Write::Create));
        let reserve = [&a, &b, &c, &huge].map(|claim| (claim, Action::Reserve));
        assert_eq!(verdicts(&reserve, &[]), ["done", "reserved 9Gi", "done", "exceeded 10Gi"]);
        assert_eq!(verdicts(&[(&a, Action::Check), (&b, Action::Reserve)], &[]), ["done"; 2]);
        assert_eq!(verdicts(&[(&a, Action::Reserve), (&a, Action::Release), (&b, Action::Reserve)], &[]), ["done"; 3]);
    }

    #[test]
    fn an_update_adds_to_the_unmeasured_create_of_its_object_and_a_retry_does_not() {
        let update = claim("data", "6f1c2d9e", ["9Gi", "4Gi"], Write::Update(7));
        assert_eq!(verdicts(&[(&update, Action::Check)], &[]), ["reserved 7Gi"]);
        let retry = claim("data", "other", ["8Gi", "8Gi"], Write::Create);
        assert_eq!(verdicts(&[(&retry, Action::Check)], &[]), ["done"]);
    }

    #[test]
    fn a_resource_that_cannot_be_counted_affects_only_its_own_writes() {
        let a = claim("a", "a", ["1Gi", "1Gi"], Write::Create);
        for (resource, expected) in [("/persistentvolumeclaims", "denied"), ("/persistentvolume", "done")] {
            let unmeasured = Unmeasured { resource: resource.to_owned(), error: Error::Content("denied".to_owned()) };
            assert_eq!(verdicts(&[(&a, Action::Reserve)], &[unmeasured]), [expected]);
        }
    }
}
