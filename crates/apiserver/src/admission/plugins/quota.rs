//! The ResourceQuota plugin: charges the quotas of a namespace before a write, and refunds them if it fails.

use super::{Plugin, RequestAttributes};
use crate::admission::Loopback;
use crate::api::response::{Failure, Outcome};
use crate::registry::pending_charges::PendingCharge;
use http::Method;
use jiff::Timestamp;
use kinds::admission::quota::{self, Request};
use object::{Map, Status, Value};

/// The maximum number of attempts after conflicts on a ResourceQuota.
const TRIES: usize = 10;

/// The charge for a write, which must be refunded if the write fails.
#[derive(Default)]
pub(crate) struct Charge(Option<Box<Charged>>);

struct Charged {
    loopback: Loopback,
    namespace: String,
    group: String,
    plural: String,
    subresource: String,
    object: Value,
    old: Option<Value>,
    now: Timestamp,
    quotas: Vec<String>,
    pending: PendingCharge,
}

impl Charged {
    fn request(&self) -> Request<'_> {
        Request {
            group: &self.group,
            plural: &self.plural,
            subresource: &self.subresource,
            object: &self.object,
            old: self.old.as_ref(),
            now: self.now,
        }
    }
}

impl Charge {
    /// Refunds the charge. If that fails, the quota controller's next recount corrects the usage.
    pub async fn refund(self) {
        let Some(charged) = self.0 else { return };
        let _lock = charged.pending.lock().await;
        for name in &charged.quotas {
            for _ in 0..TRIES {
                let path = path(&charged.namespace, name);
                let Ok(quota) = charged.loopback.request(Method::GET, &path, None).await else { break };
                let used = quota::refund(&quota, &charged.request());
                match put(&charged.loopback, &charged.namespace, quota, used).await {
                    Err(Failure::Object(409, _)) => {}
                    _ => break,
                }
            }
        }
    }
}

fn path(namespace: &str, name: &str) -> String {
    format!("/api/v1/namespaces/{namespace}/resourcequotas/{name}")
}

async fn put(loopback: &Loopback, namespace: &str, mut quota: Value, used: Map) -> Outcome<Value> {
    quota.set_at(&["status", "used"], Value::Object(used));
    let path = format!("{}/status", path(namespace, quota.name()));
    loopback.request(Method::PUT, &path, Some(&quota)).await
}

/// Charges for a write, or rejects it. A dry run is checked but not charged.
pub(super) async fn charge(attributes: RequestAttributes<'_>, object: &Value) -> Outcome<Charge> {
    const UNCOUNTED: [&str; 2] = ["events", "bindings"];
    let resource = attributes.resource;
    let request = Request {
        group: &resource.group,
        plural: &resource.plural,
        subresource: attributes.subresource,
        object,
        old: attributes.old,
        now: attributes.now,
    };
    if attributes.namespace.is_empty()
        || !request.counts()
        || UNCOUNTED.contains(&resource.plural.as_str())
        || !attributes.has(Plugin::ResourceQuota)
    {
        return Ok(Charge::default());
    }
    let prefix = format!("/registry/resourcequotas/{}/", attributes.namespace);
    if attributes.list(&prefix)?.is_empty() {
        return Ok(Charge::default());
    }
    let lock = attributes.context.registry.pending_charges.lock(attributes.namespace).await;
    let pending = attributes.context.registry.pending_charges.begin(attributes.namespace);
    let mut charged = Vec::new();
    let outcome = charge_all(attributes, object, &request, &prefix, &mut charged).await;
    drop(lock);
    if charged.is_empty() {
        return outcome.map(|()| Charge::default());
    }
    let charge = Charge(Some(Box::new(Charged {
        loopback: attributes.context.loopback.clone(),
        namespace: attributes.namespace.to_owned(),
        group: resource.group.clone(),
        plural: resource.plural.clone(),
        subresource: attributes.subresource.to_owned(),
        object: object.clone(),
        old: attributes.old.cloned(),
        now: attributes.now,
        quotas: charged,
        pending,
    })));
    match outcome {
        Ok(()) => Ok(charge),
        Err(failure) => {
            charge.refund().await;
            Err(failure)
        }
    }
}

async fn charge_all(
    attributes: RequestAttributes<'_>,
    object: &Value,
    request: &Request<'_>,
    prefix: &str,
    charged: &mut Vec<String>,
) -> Outcome<()> {
    for _ in 0..TRIES {
        if let Some(why) = quota::negative(request) {
            return Err(attributes.forbid(object, &why));
        }
        // All agree before the first is charged.
        let mut wanted = Vec::new();
        for quota in attributes.newest(prefix).await? {
            if charged.iter().any(|name| name == quota.name()) {
                continue;
            }
            match quota::charge(&quota, request) {
                Err(why) => return Err(attributes.forbid(object, &why)),
                Ok(Some(used)) => wanted.push((quota, used)),
                Ok(None) => {}
            }
        }
        if attributes.dry_run {
            return Ok(());
        }
        let mut again = false;
        for (quota, used) in wanted {
            let name = quota.name().to_owned();
            match put(&attributes.context.loopback, attributes.namespace, quota, used).await {
                Ok(_) => charged.push(name),
                // The quota was changed or deleted concurrently.
                Err(Failure::Object(404 | 409, _)) => again = true,
                Err(failure) => return Err(failure),
            }
        }
        if !again {
            return Ok(());
        }
    }
    Err(Status::modified(object::status::Qualified { group: "", name: "resourcequotas" }, "").into())
}
