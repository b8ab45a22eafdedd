//! `resourcequota-controller`: measures the usage of ResourceQuotas.
//!
//! Admission charges a quota for each new object. This controller corrects the usage after deletions, changes and
//! failed writes.

mod usage;

use crate::context::Context;
use crate::controller::{Controller, Wiring};
use crate::runner::Running;
use crate::{batch, writes};
use client::resources::RESOURCE_QUOTAS;
use client::{Cache, Result};
use kinds::quantity::Quantity;
use object::{Map, Value};
use parking_lot::Mutex;
use runtime::internal::controller::is_race;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;
use store::Store;
use tokio::time::Instant;
use usage::{CHANGING, Meter};

/// How long to wait for further deletions.
const AFTER_DELETION: Duration = Duration::from_millis(20);
/// The delay before a created object is counted. Admission has already charged it.
const AFTER_CREATION: Duration = Duration::from_secs(1);
/// How long a quota must be unchanged before its usage is lowered, because another server may have a pending charge.
const SETTLED: Duration = Duration::from_millis(300);

/// Counts for quotas; the keys are theirs.
pub struct ResourceQuotas {
    context: Arc<Context>,
    /// The quotas whose counted usage is below their status, with the version and the time of that observation.
    doubted: Mutex<HashMap<String, (String, Instant)>>,
    meters: Mutex<HashMap<String, Meter>>,
    /// Follows all writes while there are quotas.
    _following: Arc<Mutex<Option<Running>>>,
}

impl Controller for ResourceQuotas {
    const NAME: &'static str = "resourcequota-controller";

    fn new(wiring: &mut Wiring) -> Self {
        let quotas = wiring.cache(&RESOURCE_QUOTAS);
        let following: Arc<Mutex<Option<Running>>> = Arc::default();
        let context = Arc::new(wiring.context().clone());
        // The handler outlives the controller, and must not keep the server alive.
        let borrowed = Arc::downgrade(&context);
        let (slot, held) = (Arc::downgrade(&following), quotas.clone());
        wiring.on(&quotas, move |change, queue| {
            let Some((slot, context)) = slot.upgrade().zip(borrowed.upgrade()) else { return };
            let [old, new] = [&change.old, &change.new].map(|quota| quota.as_deref().map(|it| it.get("spec")));
            let delay = delay(&**context.server().store(), change.object().namespace());
            queue.after(change.key(), if old == new { delay } else { Duration::ZERO });
            let mut slot = slot.lock();
            if held.is_empty() {
                *slot = None;
            } else if slot.is_none() {
                *slot = Some(follow(&context, &held, queue));
            }
        });
        ResourceQuotas { context, doubted: Mutex::default(), meters: Mutex::default(), _following: following }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some((namespace, name)) = key.split_once('/') else { return Ok(None) };
        let api = self.context.api(&RESOURCE_QUOTAS);
        // A charge between this read and the write causes a conflict, and is counted on the retry.
        let Some(mut quota) = api.find(namespace, name).await? else {
            self.doubted.lock().remove(key);
            self.meters.lock().remove(key);
            return Ok(None);
        };
        let hard = quota.at(&["spec", "hard"]).and_then(Value::as_object).cloned().unwrap_or_default();
        // If none is pending now, the measurement sees every write that this version of the quota was charged for.
        let is_incomplete = self.context.server().has_pending_charges(namespace);
        let mut meter = self.meters.lock().remove(key).unwrap_or_default();
        let used = meter.measure(&self.context, &quota).await?;
        self.meters.lock().insert(key.to_owned(), meter);
        if is_incomplete && takes_less(&quota, &used) {
            return Ok(Some(SETTLED));
        }
        if let Some(wait) = self.doubt(key, &quota, &used) {
            return Ok(Some(wait));
        }
        if let Some(status) = status(&quota, hard, used) {
            quota.set_at(&["status"], status);
            match api.update_status(&quota).await {
                // The charge that caused a conflict has queued the quota again.
                Err(error) if !is_race(&error) => return Err(error),
                _ => {}
            }
        }
        Ok(None)
    }
}

/// Returns how long the quotas of a namespace collect changes.
fn delay(store: &dyn Store, namespace: &str) -> Duration {
    batch::delay(CHANGING.iter().map(|prefix| writes::siblings(store, &[prefix, namespace, "/"].concat())).sum())
}

/// Queues the quotas of a namespace when its objects change.
fn follow(context: &Context, quotas: &Arc<Cache>, queue: &client::Queue) -> Running {
    let (held, again) = (quotas.clone(), queue.clone());
    let missed = move || held.list().iter().for_each(|quota| again.add(client::cache::key(quota)));
    let (quotas, queue, store) = (quotas.clone(), queue.clone(), context.server().store().clone());
    writes::follow(context, missed, move |event| {
        let wait = match (&event.previous, &event.value) {
            (_, None) => AFTER_DELETION,
            (None, _) => AFTER_CREATION,
            _ if CHANGING.iter().any(|prefix| event.key.starts_with(prefix)) => AFTER_DELETION,
            _ => return,
        };
        for quota in quotas.in_namespace(writes::namespace(&event.key)) {
            queue.after(client::cache::key(&quota), wait.max(delay(&*store, quota.namespace())));
        }
    })
}

impl ResourceQuotas {
    /// Returns how long to wait before lowering the usage in a quota's status.
    fn doubt(&self, key: &str, quota: &Value, counted: &BTreeMap<String, Quantity>) -> Option<Duration> {
        let mut doubted = self.doubted.lock();
        if !takes_less(quota, counted) {
            doubted.remove(key);
            return None;
        }
        let version = quota.meta_str("resourceVersion");
        match doubted.get(key).filter(|(held, _)| held == version) {
            Some((_, since)) if since.elapsed() >= SETTLED => {
                doubted.remove(key);
                None
            }
            Some((_, since)) => Some(SETTLED.saturating_sub(since.elapsed())),
            None => {
                doubted.insert(key.to_owned(), (version.to_owned(), Instant::now()));
                Some(SETTLED)
            }
        }
    }
}

/// Returns whether the counted usage is below the quota's status.
fn takes_less(quota: &Value, counted: &BTreeMap<String, Quantity>) -> bool {
    let held = |name: &str| quota.at(&["status", "used", name]).and_then(Value::as_str);
    let held = |name: &str| held(name).and_then(|text| Quantity::parse(text).ok());
    counted.iter().any(|(name, amount)| held(name).is_some_and(|held| amount.minus(held).sign().is_lt()))
}

/// Returns the desired status of a quota, or `None` if it is current. Resources that are not counted keep their values.
fn status(quota: &Value, hard: Map, counted: BTreeMap<String, Quantity>) -> Option<Value> {
    let held = |part: &str| quota.at(&["status", part]).and_then(Value::as_object);
    let mut used: Map = held("used").cloned().unwrap_or_default();
    used.retain(|name, _| hard.contains_key(name));
    for (name, amount) in counted {
        used.insert(name, amount.to_string());
    }
    let same = held("hard").is_some_and(|h| equal(h, &hard)) && held("used").is_some_and(|u| equal(u, &used));
    (!same).then(|| Value::Object(object::map! { "hard" => hard, "used" => used }))
}

/// Whether these are the same amounts, however they are written.
fn equal(a: &Map, b: &Map) -> bool {
    let amount = |value: &Value| value.as_str().and_then(|text| Quantity::parse(text).ok());
    a.len() == b.len()
        && a.iter().all(|(name, value)| match (amount(value), b.get(name).and_then(amount)) {
            (Some(a), Some(b)) => a == b,
            _ => false,
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{json, map};

    #[test]
    fn a_status_is_written_only_when_amounts_change() {
        let quota = |status: &str| {
            let text = format!(r#"{{"spec":{{"hard":{{"pods":"2","x":"1"}}}},"status":{status}}}"#);
            json::parse(text.as_bytes()).unwrap()
        };
        let hard = map! { "pods" => "2", "x" => "1" };
        let counted = || BTreeMap::from([("pods".to_owned(), Quantity::of_integer(1))]);
        let held = r#"{"hard":{"pods":"2000m","x":"1"},"used":{"pods":"1","x":"7"}}"#;
        assert_eq!(status(&quota(held), hard.clone(), counted()), None);
        assert!(!takes_less(&quota(held), &counted()));
        assert!(takes_less(&quota(r#"{"used":{"pods":"2"}}"#), &counted()));
        let first = status(&quota("{}"), hard, counted()).unwrap();
        assert_eq!(json::to_string(&first), r#"{"hard":{"pods":"2","x":"1"},"used":{"pods":"1"}}"#);
    }
}
