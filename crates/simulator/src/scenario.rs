//! A scenario: everything that decides a run. Any step can be removed, which is how a failure is shrunk.

use crate::id::Id;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Decides latencies, UIDs and every other random choice of the system.
    pub seed: u64,
    pub topology: Topology,
    /// Whose requests the faults and the waits concern.
    pub target: Actor,
    /// How many steps may have no effect. With more, a replay no longer tests what was saved.
    #[serde(default)]
    pub ineffective: usize,
    pub steps: Vec<Step>,
}

impl Scenario {
    /// Returns the scenario as JSON with one step per line.
    pub fn to_text(&self) -> String {
        let Scenario { seed, topology, target, ineffective, steps } = self;
        let steps: Vec<String> = steps.iter().map(|step| format!("  {}", serde_json::json!(step))).collect();
        let head = format!(
            r#""seed": {seed}, "topology": "{topology:?}", "target": "{target:?}", "ineffective": {ineffective}"#
        );
        format!("{{{head}, \"steps\": [\n{}\n]}}\n", steps.join(",\n"))
    }
}

/// How the manager is deployed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Topology {
    /// As with `stanchion server --manager`.
    InServer,
    /// Two replicas of `stanchion manager`, which elect a leader and register webhooks.
    Replicas,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Actor {
    Manager,
    /// The built-in controllers.
    Controllers,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Step {
    Do(User, Operation),
    Inject(Fault),
    /// Lets time pass. It first releases the request that the previous wait has held.
    Wait(Wait),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum User {
    Admin,
    /// The tenant owner `alice`.
    Member,
}

/// What a user does. The server may reject it; the user then goes on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Operation {
    /// Declares an object with server-side apply.
    Apply(Value),
    /// Sends a merge patch to an object that a controller manages.
    Tamper(Id, Value),
    Delete(Id),
    /// Deletes an object with `--cascade=orphan`.
    Orphan(Id),
    /// Resumes the first or the last suspended step of an Application, or approves a permit.
    Approve(Id, Choice),
    Expire(Id),
    Restart(Id),
    Rollback(Id),
}

impl Operation {
    pub fn id(&self) -> Id {
        match self {
            Operation::Apply(object) => Id::of(object),
            Operation::Tamper(id, _)
            | Operation::Delete(id)
            | Operation::Orphan(id)
            | Operation::Approve(id, _)
            | Operation::Expire(id)
            | Operation::Restart(id)
            | Operation::Rollback(id) => id.clone(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Choice {
    First,
    Last,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Fault {
    /// The held request is executed, and its sender gets a timeout.
    LoseResponse,
    /// The nth next request, which can be a read, gets an error and is not executed.
    FailRequest {
        nth: u32,
        code: u16,
    },
    /// Every write to a resource or subresource fails.
    Outage {
        resource: String,
        seconds: u64,
    },
    /// The events of a resource are held back. If the watch `expires`, they are dropped, and it ends with 410.
    LateWatch {
        resource: String,
        seconds: u64,
        expires: bool,
    },
    /// The leader, or the built-in controllers, lose their memory and start again.
    Crash {
        seconds: u64,
    },
    /// The leader sends and receives nothing.
    PauseLeader {
        seconds: u64,
    },
    FreezeMember {
        seconds: u64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wait {
    Millis(u64),
    /// Until the target is about to send its nth next write, which is then held.
    BeforeWrite(u32),
    /// Until the target's nth next write is stored. Its response is then held.
    AfterWrite(u32),
    /// Until no request has been sent for a moment.
    Idle,
    /// Ends all faults, and waits for longer than any retry takes.
    Recovery,
}

/// Returns the name of an enum's variant, for the counters.
pub fn variant(value: &impl std::fmt::Debug) -> String {
    format!("{value:?}").chars().take_while(char::is_ascii_alphanumeric).collect()
}
