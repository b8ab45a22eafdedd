//! Runs many seeds, and summarizes their outcomes.

use crate::generate::{self, Allowed, Generated, Group};
use crate::outcome::{Outcome, Violation};
use crate::output::Output;
use crate::scenario::Scenario;
use crate::{Error, child, decisions, known, shrink};
use clap::ValueEnum;
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::Path;

#[derive(clap::Args)]
pub struct Sweep {
    /// Number of seeds
    #[arg(long, default_value = "100")]
    seeds: NonZeroUsize,
    /// First seed
    #[arg(long, value_name = "SEED", default_value_t = 0)]
    from: u64,
    /// Skip the seeds of other workloads
    #[arg(long, value_name = "NAME", value_parser = generate::workload_names())]
    workload: Option<String>,
    /// Then run this many variants of the seeds that have reached the rarest decisions, with other faults and waits
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    variants: usize,
    /// Repeat each seed twice with a trace, and fail if the runs differ
    #[arg(long)]
    twice: bool,
    /// Only list the failures
    #[arg(long)]
    no_shrink: bool,
    /// Number of concurrent runs; by default one per core
    #[arg(long)]
    jobs: Option<NonZeroUsize>,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    output: Output,
}

/// The parts from which scenarios are composed.
#[derive(clap::Args)]
pub struct Selection {
    /// Compose mixed worlds from these groups; by default, from all
    #[arg(long, value_name = "GROUP,...", value_delimiter = ',')]
    groups: Vec<Group>,
    /// Leave these groups out
    #[arg(long, value_name = "GROUP,...", value_delimiter = ',', hide_possible_values = true)]
    without: Vec<Group>,
    /// Run only these episodes in the workload `episodes`; by default, all take turns
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', hide_possible_values = true)]
    #[arg(value_parser = Vec::from_iter(generate::episode_names()))]
    episodes: Vec<String>,
}

impl Selection {
    /// Returns the selected parts. Fails if a flag would have no effect on the `workload`, where `None` stands for all.
    pub fn allowed(&self, workload: Option<&str>) -> Result<Allowed, Error> {
        if !self.episodes.is_empty() && workload != Some(generate::EPISODES) {
            return Err("--episodes applies only to the workload episodes".into());
        }
        let has_groups = !self.groups.is_empty() || !self.without.is_empty();
        if has_groups && workload.is_some_and(|name| name != generate::MIXED) {
            return Err("--groups and --without apply only to the workload mixed".into());
        }
        let all = if self.groups.is_empty() { Group::value_variants() } else { &self.groups };
        let groups = Vec::from_iter(all.iter().copied().filter(|group| !self.without.contains(group)));
        if !Group::PARENTS.iter().any(|parent| groups.contains(parent)) {
            return Err(format!("the groups need one of {}", names(Group::PARENTS.iter())).into());
        }
        Ok(Allowed { groups, episodes: self.episodes.clone() })
    }
}

struct Run {
    seed: u64,
    workload: &'static str,
    groups: Vec<Group>,
    outcome: Outcome,
}

impl Run {
    fn new_violations(&self) -> impl Iterator<Item = &Violation> {
        self.outcome.violations.iter().filter(|violation| !known::is_known(self.workload, &violation.signature))
    }
}

impl Sweep {
    /// Returns whether no seed has a violation that is not known.
    pub fn run(&self) -> Result<bool, Error> {
        let jobs = self.jobs.map_or_else(std::thread::available_parallelism, Ok)?.get();
        let allowed = self.selection.allowed(self.workload.as_deref())?;
        let is_selected = |seed: &u64| self.workload.as_deref().is_none_or(|it| it == generate::workload_name(*seed));
        let seeds = (self.from..=u64::MAX).filter(is_selected).take(self.seeds.get());
        let run = |seed| {
            let Generated { workload, groups, scenario } = generate::generate(seed, &allowed);
            let outcome = if self.twice { run_twice(&scenario)? } else { child::run(&scenario, None)? };
            let run = Run { seed, workload, groups, outcome };
            run.new_violations().for_each(|violation| println!("seed {seed} ({workload}): {violation}"));
            Ok(run)
        };
        let mut runs = child::in_parallel(jobs, seeds, run)?;
        if runs.len() < self.seeds.get() {
            return Err("there are not enough seeds from --from on".into());
        }
        runs.extend(child::in_parallel(jobs, variants(&runs, self.variants).into_iter(), run)?);
        print_summary(&runs, &allowed.groups);

        let failures: Vec<_> = runs.iter().filter_map(|run| Some((run.seed, run.new_violations().next()?))).collect();
        if let Some((seed, violation)) = failures.first().filter(|_| !self.no_shrink) {
            let scenario = generate::generate(*seed, &allowed).scenario;
            self.output.save(shrink::scenario(&scenario, &violation.signature)?)?;
        }
        let clean = runs.iter().filter(|run| run.outcome.violations.is_empty()).count();
        let failed = failures.len();
        let known = runs.len() - clean - failed;
        println!("{} seeds: {clean} without a violation, {known} with known ones only, {failed} failed", runs.len());
        Ok(failures.is_empty())
    }
}

fn run_twice(scenario: &Scenario) -> Result<Outcome, Error> {
    let [first, second] = [tempfile::tempdir()?, tempfile::tempdir()?];
    let mut outcome = child::run(scenario, None)?;
    let traced = child::run_with_trace(scenario, first.path())?;
    child::run_with_trace(scenario, second.path())?;
    if read_trace(first.path())? != read_trace(second.path())? {
        outcome.violations.insert(0, Violation::new("not deterministic", "two runs wrote different traces"));
    } else if traced != outcome {
        outcome.violations.insert(0, Violation::new("not deterministic", "the trace has changed the run"));
    }
    Ok(outcome)
}

/// Returns the contents of all files below a directory.
fn read_trace(directory: &Path) -> Result<Vec<u8>, Error> {
    let mut paths = std::fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>, Error>>()?;
    paths.sort();
    let mut bytes = Vec::new();
    for path in paths {
        bytes.append(&mut if path.is_dir() { read_trace(&path)? } else { std::fs::read(path)? });
    }
    Ok(bytes)
}

/// Returns the seeds of variants. Each varies a run that has reached the row which the fewest runs and earlier variants have.
///
/// A variant has the users of its seed, and a number that is greater by a multiple of 10¹².
fn variants(runs: &[Run], count: usize) -> Vec<u64> {
    let reaching = |row: String| Vec::from_iter(runs.iter().filter(|it| it.outcome.counters.contains_key(&row)));
    let mut rows: Vec<_> =
        decisions::counters().map(reaching).filter(|it| !it.is_empty()).map(|it| (it.len(), it)).collect();
    let mut latest = BTreeMap::new();
    let next = || {
        let (uses, runs) = rows.iter_mut().min_by_key(|(uses, _)| *uses)?;
        let seed = runs[*uses % runs.len()].seed;
        *uses += 1;
        let variant = latest.entry(seed).or_insert(seed);
        *variant = generate::next_variant(*variant);
        Some(*variant)
    };
    std::iter::from_fn(next).take(count).collect()
}

fn print_summary(runs: &[Run], allowed: &[Group]) {
    let mut counters = BTreeMap::<&str, u64>::new();
    let mut violations = BTreeMap::<(&str, &str), Vec<&Run>>::new();
    for run in runs {
        for (name, count) in &run.outcome.counters {
            *counters.entry(name).or_default() += count;
        }
        for violation in &run.outcome.violations {
            violations.entry((run.workload, &violation.signature)).or_default().push(run);
        }
    }
    for (name, count) in &counters {
        println!("{count:8} {name}");
    }
    let episodes = generate::episode_names().map(|name| format!("episode {name}"));
    for name in decisions::counters().chain(episodes).filter(|name| !counters.contains_key(name.as_str())) {
        println!("not reached: {name}");
    }
    for ((workload, signature), runs) in violations {
        let state = if known::is_known(workload, signature) { "known" } else { "FAILED" };
        let seeds: Vec<u64> = runs.iter().take(3).map(|run| run.seed).collect();
        println!("{:8} {state}: {workload} | {signature}, first in seeds {seeds:?}", runs.len());
        let common = names(allowed.iter().filter(|group| runs.iter().all(|run| run.groups.contains(group))));
        if !common.is_empty() {
            println!("{:8} each has the groups {common}", "");
        }
    }
    let omitted = names(Group::value_variants().iter().filter(|group| !allowed.contains(group)));
    if !omitted.is_empty() {
        println!("groups that were not run: {omitted}");
    }
}

fn names<'a>(groups: impl Iterator<Item = &'a Group>) -> String {
    groups.map(|group| group.name()).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variants_favour_the_rarest_row() {
        let run = |seed, row| {
            let outcome = Outcome { counters: [(format!("row deletion {row}"), 1)].into(), ..Outcome::default() };
            Run { seed, workload: "mixed", groups: Vec::new(), outcome }
        };
        let runs = [run(0, "Other"), run(2, "Other"), run(4, "Moved"), run(6, "Other")];
        let first = generate::next_variant(4);
        assert_eq!(variants(&runs, 2), [first, generate::next_variant(first)]);
        assert!(variants(&runs, 4).contains(&generate::next_variant(0)));
    }
}
