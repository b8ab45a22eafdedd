//! Runs one scenario in this process, which must not have run another: Tokio and some caches keep process-wide state.

use crate::id::{Id, text};
use crate::oracle::convergence::{compare, remove_tenant_users};
use crate::outcome::{Outcome, Report};
use crate::scenario::{Choice, Fault, Operation, Scenario, Step, Topology, User, Wait, variant};
use crate::session::{IDLE, Session};
use crate::world::{World, helm};
use crate::{Error, decisions};
use std::collections::BTreeSet;
use std::path::PathBuf;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::prelude::*;

const STACK: usize = 64 << 20;

/// How a scenario is run.
#[derive(Clone, clap::Args)]
pub struct Options {
    /// An empty directory for the trace
    #[arg(long)]
    pub trace: Option<PathBuf>,
    /// The signature of a violation that ends the run
    #[arg(long)]
    pub until: Option<String>,
}

pub fn run(scenario: Scenario, options: Options) -> Result<Outcome, Error> {
    let report = Report::default();
    start_log(&report);
    helm::install()?;
    let panics = report.clone();
    // The server contains the panic of a request, which would otherwise go unnoticed.
    std::panic::set_hook(Box::new(move |panic| panics.violate("panic", panic)));
    let shared = report.clone();
    let simulation = std::thread::Builder::new().stack_size(STACK).spawn(move || -> Result<(), Error> {
        test_kit::entropy::seed(scenario.seed);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build()?;
        let tasks = tokio::task::LocalSet::new();
        let result = tasks.block_on(&runtime, simulate(&scenario, &options, &shared));
        // Nothing needs to be freed, because the process ends.
        std::mem::forget((tasks, runtime));
        result
    })?;
    if let Ok(Err(error)) = simulation.join() {
        report.violate("error", error);
    }
    Ok(report.outcome())
}

/// Counts the decisions, and prints the part of the log that `SIMULATOR_LOG` selects.
fn start_log(report: &Report) {
    let printer = std::env::var("SIMULATOR_LOG").ok().map(|filter| {
        let layer = tracing_subscriber::fmt::layer().without_time().with_ansi(false).with_writer(std::io::stderr);
        layer.with_filter(EnvFilter::new(filter))
    });
    tracing_subscriber::registry().with(decisions::layer(report.clone())).with(printer).init();
}

async fn simulate(scenario: &Scenario, options: &Options, report: &Report) -> Result<(), Error> {
    let mut session = Session::new(World::start(scenario, report.clone()).await?).await?;
    if let Some(directory) = &options.trace {
        session.trace_to(directory)?;
    }
    let is_finished = || options.until.as_deref().is_some_and(|signature| report.has_violation(signature));
    for step in &scenario.steps {
        report.note_step();
        session.execute(step).await?;
        if is_finished() {
            return Ok(());
        }
    }
    session.wait(Wait::Recovery).await?;
    note_missed_faults(scenario, report);
    session.approve_workflows().await?;
    session.resync_marked_holds().await?;
    session.probe().await?;
    if is_finished() {
        return Ok(());
    }
    let mut recovered = session.view().await?;

    // A new leader reconciles everything, so it finds whatever its predecessor has missed.
    session.world.restart();
    session.wait(Wait::Recovery).await?;
    let mut actual = session.view().await?;
    let mut restarted = actual.clone();
    remove_tenant_users(&mut restarted, &recovered);
    for view in [&mut recovered, &mut restarted] {
        session.oracles.remove_unnoticed(session.state(), view);
    }
    compare("changed by a restart", &recovered, &restarted, report);
    if scenario.has_history || is_finished() {
        return Ok(());
    }

    let mut fresh = install(scenario, &mut session).await?.view().await?;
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
            "CapsuleConfiguration" | "Tenant" | "Node" => 0,
            "Namespace" => 1,
            "GlobalResourcePermitTemplate" | "ResourcePool" | "GlobalCustomQuota" => 2,
            _ => 3,
        };
        stages[stage].push((declaration.user, Operation::Apply(manifest)));
    }
    for stage in stages.iter().filter(|stage| !stage.is_empty()) {
        for (user, operation) in stage {
            let id = operation.id();
            if fresh.perform(*user, operation).await?.is_none() && id.kind == "Namespace" {
                original.history.namespaces.insert(id.name);
            }
        }
        fresh.settle(IDLE).await?;
    }
    fresh.approve_workflows().await?;
    fresh.wait(Wait::Recovery).await?;
    Ok(fresh)
}
