//! Interleaves the operations of users with faults and waits.
//!
//! Each seed has a random subset of the faults: a fault that is absent cannot mask the effect of another.

use crate::dice::Dice;
use crate::scenario::{Fault, Operation, Point, Step, User, Wait};

/// The users of one seed.
pub trait Users {
    /// Returns the steps of the next thing that one of them does.
    fn next_turn(&mut self) -> Vec<Step>;

    /// Returns the resources whose watches and writes faults affect.
    fn resources(&self) -> Vec<&'static str>;
}

/// How often things happen. All fields but `turns` are chances in percent.
#[derive(Clone, Copy)]
pub struct Pace {
    pub turns: usize,
    /// That a fault of an enabled kind precedes a turn.
    pub faults: u32,
    /// That a turn is followed by a wait for a recovery.
    pub recoveries: u32,
    /// That it is otherwise followed by a wait until the cluster is idle.
    pub idle_waits: u32,
}

/// The chance in percent that users act at the same time.
const PARALLEL: u32 = 18;

pub fn steps(mut dice: Dice, users: &mut dyn Users, pace: Pace) -> Vec<Step> {
    let faults = if pace.faults == 0 { Vec::new() } else { dice.subset(&FAULTS, 60) };
    let resources = users.resources();
    let mut schedule = Schedule { dice, users, pace, faults, resources, turns: 0, steps: Vec::new() };
    while schedule.turns < pace.turns {
        schedule.add_fault();
        if schedule.dice.percent(PARALLEL) {
            schedule.add_parallel_turns();
        } else {
            schedule.add_turn();
        }
        schedule.add_wait();
    }
    schedule.steps
}

/// How many seconds a stalled watch lasts. This is longer than a controller waits for a cache.
const STALL: u64 = 150;

#[derive(Clone, Copy, PartialEq)]
enum FaultKind {
    LoseResponse,
    FailRequest,
    FailUser,
    Outage,
    LateWatch,
    Crash,
    PauseLeader,
    FreezeMember,
}

const FAULTS: [FaultKind; 8] = [
    FaultKind::LoseResponse,
    FaultKind::FailRequest,
    FaultKind::FailUser,
    FaultKind::Outage,
    FaultKind::LateWatch,
    FaultKind::Crash,
    FaultKind::PauseLeader,
    FaultKind::FreezeMember,
];

struct Schedule<'a> {
    dice: Dice,
    users: &'a mut dyn Users,
    pace: Pace,
    faults: Vec<FaultKind>,
    resources: Vec<&'static str>,
    /// The number of turns so far.
    turns: usize,
    steps: Vec<Step>,
}

impl Schedule<'_> {
    fn add_turn(&mut self) {
        self.turns += 1;
        for step in self.users.next_turn() {
            match step {
                Step::Do(user, operation) => self.add_operation(user, operation),
                step => self.steps.push(step),
            }
        }
    }

    /// Adds an operation, and sometimes aims a fault at the work that it causes.
    fn add_operation(&mut self, user: User, operation: Operation) {
        let own = operation.id().resource();
        let has = |kind| self.faults.contains(&kind);
        let fault = match self.dice.below(100) {
            0..12 if has(FaultKind::LateWatch) => return self.add_unseen(own, Step::Do(user, operation)),
            12..18 if has(FaultKind::Outage) => Some(Fault::Outage { resource: format!("{own}/status"), seconds: 4 }),
            18..24 if has(FaultKind::Outage) => {
                Some(Fault::Outage { resource: self.dice.pick(&self.resources).to_owned(), seconds: 4 })
            }
            24..32 if has(FaultKind::FailRequest) => {
                Some(Fault::FailRequest { nth: 1 + self.dice.below(40), code: 500 })
            }
            // An approval and the controller write the same status.
            roll @ 32..75 if !self.faults.is_empty() && (roll < 42 || matches!(operation, Operation::Approve(..))) => {
                return self.steps.push(Step::Race(Point::BeforeSending, user, operation));
            }
            _ => None,
        };
        self.steps.extend(fault.map(Step::Inject).into_iter().chain([Step::Do(user, operation)]));
    }

    /// Adds an operation that the controllers see late, so that they act on the state before it.
    fn add_unseen(&mut self, resource: String, step: Step) {
        let seconds = self.dice.pick(&[4, 10, 10, 50]);
        let fault = Fault::LateWatch { resource, seconds, expires: self.dice.percent(30) };
        self.steps.extend([Step::Inject(fault), step]);
        // This lets the timers of the earlier state expire.
        self.steps.extend((seconds > 10).then(|| Step::Wait(Wait::Millis((seconds - 5) * 1000))));
    }

    /// Adds the operations of several turns as one step. A turn with several steps, or with a repeated object, ends it.
    fn add_parallel_turns(&mut self) {
        let mut together: Vec<(User, Operation)> = Vec::new();
        let mut following = Vec::new();
        while following.is_empty() && together.len() < 3 {
            self.turns += 1;
            match &self.users.next_turn()[..] {
                [Step::Do(user, operation)] if together.iter().all(|(_, other)| other.id() != operation.id()) => {
                    together.push((*user, operation.clone()));
                }
                turn => following = turn.to_vec(),
            }
        }
        if !together.is_empty() {
            self.steps.push(Step::Together(together));
        }
        self.steps.extend(following);
    }

    fn add_wait(&mut self) {
        let nth = self.dice.small(10);
        let wait = match self.dice.below(62) {
            _ if self.dice.percent(self.pace.recoveries) => Wait::Recovery,
            _ if self.dice.percent(self.pace.idle_waits) => Wait::Idle,
            0..12 => return,
            12..24 => Wait::Millis(self.dice.pick(&[5, 30, 200, 1500, 5000])),
            24..40 => Wait::BeforeWrite(nth),
            _ => Wait::AfterWrite(nth),
        };
        self.steps.push(Step::Wait(wait));
        if matches!(wait, Wait::AfterWrite(_))
            && self.faults.contains(&FaultKind::LoseResponse)
            && self.dice.percent(50)
        {
            self.steps.push(Step::Inject(Fault::LoseResponse));
        }
    }

    fn add_fault(&mut self) {
        let dice = &mut self.dice;
        let kind = dice.pick(&FAULTS);
        if !self.faults.contains(&kind) || !dice.percent(self.pace.faults) {
            return;
        }
        let resource = dice.pick(&self.resources);
        let seconds = dice.pick(&[1, 4, 10, 25]);
        let fault = match kind {
            FaultKind::LoseResponse | FaultKind::FailRequest => {
                Fault::FailRequest { nth: dice.small(24), code: dice.pick(&[500, 500, 503, 429]) }
            }
            FaultKind::FailUser => Fault::FailUser { nth: dice.small(3), executed: dice.percent(60) },
            FaultKind::Outage => Fault::Outage {
                resource: format!("{resource}{}", dice.pick(&["", "/status"])),
                seconds: seconds.min(10),
            },
            FaultKind::LateWatch => {
                let seconds = if seconds > 10 && dice.percent(30) { STALL } else { seconds };
                Fault::LateWatch { resource: resource.to_owned(), seconds, expires: dice.percent(50) }
            }
            FaultKind::Crash => Fault::Crash { seconds: seconds.min(4) },
            FaultKind::PauseLeader => Fault::PauseLeader { seconds },
            FaultKind::FreezeMember => Fault::FreezeMember { seconds },
        };
        let is_leader_lost = matches!(fault, Fault::Crash { .. } | Fault::PauseLeader { .. });
        let is_stalled = matches!(fault, Fault::LateWatch { seconds: STALL, .. });
        self.steps.push(Step::Inject(fault));
        if is_stalled {
            self.add_turn();
            self.steps.push(Step::Wait(Wait::Millis((STALL - 20) * 1000)));
        } else if is_leader_lost {
            // Without this, users would spend most of their operations on a cluster without a leader.
            self.add_turn();
            let wait = self.dice.pick(&[Wait::Millis(100), Wait::Millis(20_000), Wait::Millis(20_000)]);
            self.steps.push(Step::Wait(wait));
        }
    }
}
