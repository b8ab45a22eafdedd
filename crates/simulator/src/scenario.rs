//! A scenario: everything that decides a run. Any episode or other step can be removed, which is how a failure is shrunk.

use crate::id::{APPLY_SET, Id};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::time::Duration;

/// The value of `--retain-volumes`. It outlasts the few recoveries between a deletion and its restore.
pub const RETENTION: Duration = Duration::from_secs(900);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Decides latencies, UIDs and every other random choice of the system.
    pub seed: u64,
    pub topology: Topology,
    /// Whose requests the faults and the waits concern.
    pub target: Actor,
    /// The manager's `--semantics`.
    #[serde(default)]
    pub semantics: Semantics,
    /// The manager's `--authenticate-applications`.
    #[serde(default)]
    pub authenticates: bool,
    /// Whether the manager runs with `--retain-volumes`.
    #[serde(default)]
    pub retains_volumes: bool,
    /// Whether the final state depends on history, so that a fresh installation must not be compared with it.
    #[serde(default)]
    pub has_history: bool,
    /// How many rejected operations, waits without a write and kinds of fault that never hit are expected.
    /// With more, a replay no longer tests the saved scenario.
    #[serde(default)]
    pub ineffective: usize,
    pub steps: Vec<Step>,
}

impl Scenario {
    /// Returns the scenario as JSON with one step per line.
    pub fn to_text(&self) -> String {
        let Scenario {
            seed,
            topology,
            target,
            semantics,
            authenticates,
            retains_volumes,
            has_history,
            ineffective,
            steps,
        } = self;
        let steps: Vec<String> = steps.iter().map(|step| format!("  {}", serde_json::json!(step))).collect();
        let semantics = semantics.name();
        let cluster = format!(r#""topology": "{topology:?}", "target": "{target:?}", "semantics": "{semantics}""#);
        let cluster = format!(r#"{cluster}, "authenticates": {authenticates}, "retains_volumes": {retains_volumes}"#);
        let head = format!(r#""seed": {seed}, {cluster}, "has_history": {has_history}, "ineffective": {ineffective}"#);
        format!("{{{head}, \"steps\": [\n{}\n]}}\n", steps.join(",\n"))
    }

    /// Returns a scenario with the same cluster and other steps.
    pub fn with_steps(&self, steps: Vec<Step>) -> Self {
        Scenario { steps, ..*self }
    }
}

/// The release whose rules the manager follows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Semantics {
    #[default]
    #[serde(rename = "0.4")]
    V0_4,
    #[serde(rename = "0.5")]
    V0_5,
}

impl Semantics {
    pub fn name(self) -> &'static str {
        match self {
            Semantics::V0_4 => "0.4",
            Semantics::V0_5 => "0.5",
        }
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
#[serde(deny_unknown_fields)]
pub enum Step {
    Do(User, Operation),
    /// Performs an `Apply` or a `Rollback` of an Application with `--wait`, which continues during the following steps.
    Await(User, Operation),
    /// Holds the target's next write to the object of an operation, and releases it once the watches have seen that operation.
    Race(Point, User, Operation),
    /// Performs operations at the same time. Their requests have latency, and can meet [`Fault::FailUser`].
    Together(Vec<(User, Operation)>),
    /// Waits for a recovery and takes a backup. After `downtime` seconds, restores it into a new cluster.
    Restore {
        order: Order,
        downtime: u64,
        /// The objects that the tool fails to restore, which it reports as Velero does.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        lacks: Vec<Id>,
    },
    Inject(Fault),
    /// Lets time pass. It first releases the request that the previous wait has held.
    Wait(Wait),
    /// Begins an episode with this name, which lasts until the next one. From here on, only promises state what users expect.
    Episode(String),
    Expect(Promise),
}

/// What the manual promises at one point of an episode.
///
/// The name `*` stands for any object of a kind in a namespace. The pattern `null` matches a missing object or field, a map
/// matches if its fields do, and a list if each of its items matches some item.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Promise {
    /// An object matches a pattern now.
    Is(Id, Value),
    IsNot(Id, Value),
    /// An object of the member cluster matches a pattern now.
    InMember(Id, Value),
    /// No commit makes an object match a pattern, until [`Promise::Lift`] or the next episode.
    Never(Id, Value),
    /// Ends every [`Promise::Never`].
    Lift,
    /// The server rejects an operation, with a message that contains a text.
    Rejects(User, Operation, String),
    /// The last [`Step::Await`] has succeeded, or has not.
    Succeeds(bool),
}

/// Where a write is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Point {
    BeforeSending,
    BeforeResponding,
}

/// The order of a restore. Namespaces and CRDs always come first, because other objects cannot exist without them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// Applications, replications and permits come after the objects that they manage.
    ParentsLast,
    /// The order that follows from this seed.
    Shuffled(u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum User {
    Admin,
    /// The tenant owner `alice`.
    Member,
    /// The tenant owner `bob`.
    Neighbour,
    /// The ServiceAccount of a third party's operator in `kube-system`.
    Operator,
}

impl User {
    pub fn name(self) -> &'static str {
        match self {
            User::Admin => "admin",
            User::Member => "alice",
            User::Neighbour => "bob",
            User::Operator => "system:serviceaccount:kube-system:operator",
        }
    }
}

/// An action of a user. The server may reject it; the user then continues.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Operation {
    /// Declares an object with server-side apply.
    Apply(Value),
    /// Declares an object with the field manager of the GitOps tool.
    Sync(Value),
    /// Deletes the objects that have the GitOps tool's tracking label and no owner, apart from those to keep.
    Prune {
        keep: Vec<Id>,
        cascade: Cascade,
    },
    /// Sends a merge patch to an object, or with the name `*` to all of its kind in the namespace.
    Tamper(Id, Value),
    /// Sets the replicas through the subresource `scale`.
    Scale(Id, u32),
    /// Makes some objects the owners of the first.
    Own(Id, Vec<Id>),
    Delete(Id),
    /// Deletes an object with `--cascade=orphan`.
    Orphan(Id),
    /// Deletes an object with `--cascade=foreground`.
    Foreground(Id),
    /// Decides about the objects that an Application or a replication holds.
    Decide(Id, Decision),
    /// Previews an `Apply`, `Sync` or `Rollback` of an Application, without performing it.
    Preview(Box<Operation>),
    /// Resumes the first or the last suspended step of an Application, or approves a permit.
    Approve(Id, Choice),
    Deny(Id),
    Expire(Id),
    Restart(Id),
    Terminate(Id),
    Rollback(Id),
    /// Rolls an Application back with `--hold`.
    Hold(Id),
    /// Pauses an Application for some seconds.
    Pause(Id, u64),
    /// Ends the wait of a parent for the restore of a namespace.
    SkipRestore(Id, String),
    /// Deletes an Application with `--orphan`.
    Abandon(Id),
    /// Deletes an Application with `--force`.
    Force(Id),
    /// Detaches the cluster of a Secret with `--delete`, or else with `--orphan`.
    Detach {
        secret: Id,
        deletes: bool,
    },
    /// Restores the released volume of a claim with `--replace`.
    Reclaim(Id),
}

impl Operation {
    pub fn id(&self) -> Id {
        match self {
            Operation::Apply(object) | Operation::Sync(object) => Id::of(object),
            Operation::Prune { .. } => Id::new("ApplySet", APPLY_SET),
            Operation::Preview(operation) => operation.id(),
            Operation::Tamper(id, _)
            | Operation::Scale(id, _)
            | Operation::Own(id, _)
            | Operation::Delete(id)
            | Operation::Orphan(id)
            | Operation::Foreground(id)
            | Operation::Decide(id, _)
            | Operation::Approve(id, _)
            | Operation::Deny(id)
            | Operation::Expire(id)
            | Operation::Restart(id)
            | Operation::Terminate(id)
            | Operation::Rollback(id)
            | Operation::Hold(id)
            | Operation::Pause(id, _)
            | Operation::SkipRestore(id, _)
            | Operation::Abandon(id)
            | Operation::Force(id)
            | Operation::Detach { secret: id, .. }
            | Operation::Reclaim(id) => id.clone(),
        }
    }

    /// Returns the object that the operation declares.
    pub fn manifest(&self) -> Option<&Value> {
        match self {
            Operation::Apply(object) | Operation::Sync(object) => Some(object),
            _ => None,
        }
    }
}

/// The value of `kubectl delete --cascade`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cascade {
    Background,
    Foreground,
    Orphan,
}

/// The decision on the held objects of a parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decision {
    Delete,
    /// Approves only the first of them.
    DeleteOne,
    Release,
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
    /// The nth next write in a [`Step::Together`] fails. If it is `executed`, only its response is lost.
    FailUser {
        nth: u32,
        executed: bool,
    },
    /// Every write to a resource or subresource fails.
    Outage {
        resource: String,
        seconds: u64,
    },
    /// Every read of a resource fails. Its watches continue.
    Unreadable {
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

impl Fault {
    /// Returns how many seconds the fault lasts, or `None` if it hits a single request.
    pub fn seconds(&self) -> Option<u64> {
        match self {
            Fault::LoseResponse | Fault::FailRequest { .. } | Fault::FailUser { .. } => None,
            Fault::Outage { seconds, .. }
            | Fault::Unreadable { seconds, .. }
            | Fault::LateWatch { seconds, .. }
            | Fault::Crash { seconds }
            | Fault::PauseLeader { seconds }
            | Fault::FreezeMember { seconds } => Some(*seconds),
        }
    }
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
