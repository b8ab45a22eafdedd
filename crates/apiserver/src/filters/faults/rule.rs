//! A fault rule: which requests it selects, and when it fires.

use crate::api::request::{RequestInfo, Verb};
use crate::filters::Origin;
use object::internal::wildcard;
use parking_lot::Mutex;
use std::time::Duration;
use trace::record::{Fault, FaultKind};

const HEALTH_PATHS: [&str; 3] = ["/healthz", "/livez", "/readyz"];

/// A rule of the faults file.
#[derive(Debug)]
pub(super) struct Rule {
    pub fault: Fault,
    pub line: u32,
    pub delay: Duration,
    pub selector: Selector,
    pub schedule: Schedule,
}

/// The requests that a rule applies to. An empty list of patterns restricts nothing.
#[derive(Debug, Default)]
pub(super) struct Selector {
    pub clients: Vec<String>,
    pub users: Vec<String>,
    pub verbs: Vec<Verb>,
    pub resources: Vec<String>,
    pub namespaces: Vec<String>,
    pub names: Vec<String>,
    /// If there are any, the rule selects non-resource requests instead.
    pub paths: Vec<String>,
}

/// The sender of a request.
#[derive(Clone, Copy)]
pub(super) struct Sender<'a> {
    pub agent: &'a str,
    pub user: &'a str,
    pub origin: Origin,
}

impl Selector {
    pub fn selects(&self, sender: Sender<'_>, info: &RequestInfo) -> bool {
        self.selects_sender(sender)
            && if info.is_resource { self.selects_resource(info) } else { self.selects_path(&info.path) }
    }

    fn selects_sender(&self, Sender { agent, user, origin }: Sender<'_>) -> bool {
        let is_exposed = match origin {
            Origin::Network => true,
            Origin::Controller => !self.clients.is_empty() || !self.users.is_empty(),
            Origin::Loopback => self.users.iter().any(|name| name == user),
        };
        let program = agent.split('/').next().unwrap_or_default();
        is_exposed && (allows(&self.clients, program) || allows(&self.clients, agent)) && allows(&self.users, user)
    }

    fn selects_resource(&self, info: &RequestInfo) -> bool {
        let names_resource = |pattern: &String| {
            let (qualified, subresource) = pattern.split_once('/').unwrap_or((pattern, ""));
            let (resource, group) = qualified.split_once('.').unwrap_or((qualified, "*"));
            pattern == "*"
                || wildcard::matches(resource, &info.resource)
                    && wildcard::matches(group, &info.group)
                    && wildcard::matches(subresource, &info.subresource)
        };
        self.paths.is_empty()
            && self.verbs.contains(&info.verb)
            && (self.resources.is_empty() || self.resources.iter().any(names_resource))
            && allows(&self.namespaces, &info.namespace)
            && allows(&self.names, &info.name)
    }

    fn selects_path(&self, path: &str) -> bool {
        let health = HEALTH_PATHS.into_iter().find(|health| path.starts_with(health)).unwrap_or_default();
        self.paths.iter().any(|pattern| pattern.starts_with(health) && wildcard::matches(pattern, path))
    }
}

fn allows(patterns: &[String], text: &str) -> bool {
    patterns.is_empty() || patterns.iter().any(|pattern| wildcard::matches(pattern, text))
}

/// Returns the verbs into which a fault can be injected.
pub(super) fn applicable_verbs(kind: FaultKind) -> &'static [Verb] {
    use Verb::{Create, Delete, DeleteCollection, Get, List, Patch, Update, Watch};
    match kind {
        FaultKind::Conflict => &[Update, Patch],
        FaultKind::LostResponse => &[Create, Update, Patch, Delete, DeleteCollection],
        FaultKind::LateWatch | FaultKind::ExpiredWatch => &[Watch],
        FaultKind::TooManyRequests | FaultKind::InternalError | FaultKind::Delay => {
            &[Get, List, Watch, Create, Update, Patch, Delete, DeleteCollection]
        }
    }
}

/// Decides which of the selected requests get the fault. That depends only on the seed and on their order.
#[derive(Debug)]
pub(super) struct Schedule {
    pub seed: u64,
    pub probability: f64,
    pub skip: u64,
    pub times: u64,
    pub counts: Mutex<Counts>,
}

/// The counters of a rule.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    pub matched: u64,
    pub injected: u64,
}

impl Schedule {
    /// Counts a selected request, and returns whether it gets the fault.
    pub fn fires(&self) -> bool {
        let mut counts = self.counts.lock();
        counts.matched += 1;
        let draw = (mix(self.seed.wrapping_add(counts.matched)) >> 11) as f64 / (1u64 << 53) as f64;
        let fires = counts.matched > self.skip && counts.injected < self.times && draw < self.probability;
        counts.injected += u64::from(fires);
        fires
    }

    /// Takes back a fault that could not be injected after all.
    pub fn refund(&self) {
        self.counts.lock().injected -= 1;
    }
}

/// Scatters a number over all 64 bits, with the steps of SplitMix64. Changing this changes the faults of every seed.
pub(super) fn mix(number: u64) -> u64 {
    let number = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}

#[cfg(test)]
mod tests {
    use super::super::Faults;
    use super::*;
    use crate::api::request::Query;

    fn rule(seed: u64, fields: &str) -> Rule {
        let text = format!("seed: {seed}\nrules: [{{fault: internal-error, {fields}}}]");
        Faults::parse(text.as_bytes()).unwrap().rules.remove(0)
    }

    #[test]
    fn rules_select_requests() {
        use Origin::{Controller, Loopback, Network};
        let status = "/apis/x.io/v1/namespaces/n/caches/a/status";
        for (fields, origin, path, expected) in [
            ("", Network, status, true),
            ("clients: [operator]", Network, status, true),
            ("clients: ['op*/v1']", Network, status, true),
            ("clients: [oper]", Network, status, false),
            ("users: [other]", Network, status, false),
            ("verbs: [list]", Network, status, false),
            ("resources: [caches]", Network, status, false),
            ("resources: [caches.x.io/status]", Network, status, true),
            ("resources: [caches.y.io/status]", Network, status, false),
            ("resources: ['*/status'], namespaces: ['n'], names: ['a*']", Network, status, true),
            ("resources: ['*'], names: [b]", Network, status, false),
            ("", Controller, status, false),
            ("clients: ['*']", Controller, status, true),
            ("clients: ['*'], users: ['*']", Loopback, status, false),
            ("users: [me]", Loopback, status, true),
            ("", Network, "/apis", false),
            ("paths: ['*']", Network, "/apis", true),
            ("paths: ['*']", Network, status, false),
            ("paths: ['*']", Network, "/readyz/ping", false),
            ("paths: ['/readyz*']", Network, "/readyz/ping", true),
        ] {
            let info = RequestInfo::new(&http::Method::GET, path, &Query::parse(None));
            let sender = Sender { agent: "operator/v1", user: "me", origin };
            assert_eq!(rule(1, fields).selector.selects(sender, &info), expected, "{fields} {origin:?} {path}");
        }
    }

    #[test]
    fn the_seed_determines_the_faults() {
        let fired = |seed, fields, count| {
            let rule = rule(seed, fields);
            (1..=count).filter(|_| rule.schedule.fires()).collect::<Vec<u32>>()
        };
        assert_eq!(fired(1, "skip: 2, times: 3", 10), [3, 4, 5]);
        let seed = test_seed::vary(7) >> 2;
        let some = fired(seed, "probability: 0.25", 4000);
        assert!((800..1200).contains(&some.len()), "{}", some.len());
        assert_eq!(some, fired(seed, "probability: 0.25", 4000));
        assert_ne!(some, fired(seed + 1, "probability: 0.25", 4000));
    }
}
