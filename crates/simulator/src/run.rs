//! Runs one scenario in this process, which must not have run another: Tokio and some caches keep process-wide state.

use crate::Error;
use crate::id::{Id, text};
use crate::oracle::convergence::compare;
use crate::outcome::{Outcome, Report};
use crate::scenario::{Choice, Fault, Operation, Scenario, Step, Topology, User, Wait, variant};
use crate::session::{IDLE, Session};
use crate::world::World;
use apiserver::internal::Tracer;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hasher};
use std::path::Path;
use trace::record::Run;

const STACK: usize = 64 << 20;
const TRACE_BYTES: u64 = 256 << 20;

/// Runs a scenario, and writes its trace to the empty directory `trace`.
pub fn run(scenario: Scenario, trace: &Path) -> Result<Outcome, Error> {
    let report = Report::default();
    let panics = report.clone();
    // The server contains the panic of a request, which would otherwise go unnoticed.
    std::panic::set_hook(Box::new(move |panic| panics.violate("panic", panic)));
    let (shared, directory) = (report.clone(), trace.to_owned());
    let simulation = std::thread::Builder::new().stack_size(STACK).spawn(move || -> Result<(), Error> {
        test_kit::entropy::seed(scenario.seed);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build()?;
        let tasks = tokio::task::LocalSet::new();
        let result = tasks.block_on(&runtime, simulate(&scenario, &directory, &shared));
        // Nothing needs to be freed, because the process ends.
        std::mem::forget((tasks, runtime));
        result
    })?;
    if let Ok(Err(error)) = simulation.join() {
        report.violate("error", error);
    }
    Ok(Outcome { digest: digest(trace)?, ..report.outcome() })
}

async fn simulate(scenario: &Scenario, trace: &Path, report: &Report) -> Result<(), Error> {
    let mut session = Session::new(World::start(scenario, report.clone()).await?).await?;
    let id = format!("seed-{}", scenario.seed);
    let run = Run { store: id.clone(), id, started: clock::now().as_microsecond(), pid: 0, fault_rules: Vec::new() };
    session
        .world
        .server
        .start_trace(Tracer::new(trace::Writer::create(trace, run, TRACE_BYTES)?, Box::new(|_| false))?);
    for step in &scenario.steps {
        session.execute(step).await?;
    }
    session.wait(Wait::Recovery).await?;
    note_missed_faults(scenario, report);
    session.approve_workflows().await?;
    let recovered = session.view().await?;

    // A new leader reconciles everything, so it finds whatever its predecessor has missed.
    session.world.restart();
    session.wait(Wait::Recovery).await?;
    compare("changed by a restart", &recovered, &session.view().await?, report);

    let (mut actual, mut fresh) = (session.view().await?, install(scenario, &mut session).await?.view().await?);
    session.history.remove_from(session.state(), &mut actual, &mut fresh);
    compare("differs from a fresh installation", &actual, &fresh, report);
    Ok(())
}

fn note_missed_faults(scenario: &Scenario, report: &Report) {
    let injected = scenario.steps.iter().filter_map(|step| match step {
        Step::Inject(Fault::LateWatch { expires: true, .. }) => Some("fault ExpiredWatch".to_owned()),
        Step::Inject(fault) => Some(format!("fault {}", variant(fault))),
        _ => None,
    });
    let counters = report.outcome().counters;
    for name in injected.filter(|name| !counters.contains_key(name)).collect::<BTreeSet<_>>() {
        report.note_ineffective(format!("the {name} never hit"));
    }
}

/// Installs the final specs of a session on a new cluster, without faults.
async fn install(scenario: &Scenario, original: &mut Session) -> Result<Session, Error> {
    original.world.stop();
    let scenario = Scenario { topology: Topology::InServer, steps: Vec::new(), ..*scenario };
    let mut fresh = Session::new(World::start(&scenario, Report::default()).await?).await?;
    let mut stages = [const { Vec::new() }; 5];
    for (declaration, live) in original.declarations() {
        let (id, mut manifest) = (Id::of(live), declaration.manifest.clone());
        match id.kind.as_str() {
            // A rollback replaces the spec.
            "Application" => manifest["spec"] = live["spec"].clone(),
            "ResourcePermit" if text(live, "/status/phase") == "Active" => {
                stages[4].push((User::Admin, Operation::Approve(id.clone(), Choice::First)));
            }
            _ => {}
        }
        let stage = match id.kind.as_str() {
            "Tenant" | "Node" => 0,
            "Namespace" => 1,
            "GlobalResourcePermitTemplate" | "ResourcePool" | "GlobalCustomQuota" => 2,
            _ => 3,
        };
        stages[stage].push((declaration.user, Operation::Apply(manifest)));
    }
    for stage in stages.iter().filter(|stage| !stage.is_empty()) {
        for (user, operation) in stage {
            let id = operation.id();
            if !fresh.perform(*user, operation).await? && id.kind == "Namespace" {
                original.history.namespaces.insert(id.name);
            }
        }
        fresh.settle(IDLE).await?;
    }
    fresh.approve_workflows().await?;
    fresh.wait(Wait::Recovery).await?;
    Ok(fresh)
}

fn digest(directory: &Path) -> Result<u64, Error> {
    let mut files = std::fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>, Error>>()?;
    files.sort();
    let mut hasher = DefaultHasher::new();
    for file in files {
        hasher.write(&std::fs::read(file)?);
    }
    Ok(hasher.finish())
}
