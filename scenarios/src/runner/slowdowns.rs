//! Repeats the seeds of baselines and reports metrics that exceed their thresholds.

use crate::runner::baselines::Baselines;
use crate::runner::campaign::Campaign;
use crate::runner::campaign::monitor::Monitor;
use crate::runner::campaign::tally::Tally;
use crate::runner::results::{causes, failures};
use crate::support::external::with_program;
use crate::support::invocation::{command, given};
use crate::support::print::progress::Progress;
use crate::support::print::text;
use crate::support::simulate::RunSettings;
use crate::support::target::Target;
use groundhog_reports::{Exit, Failure, Measured, Totals, compare, counted, first_of};
use std::sync::Mutex;

/// The name of the check among the parts of a nightly run.
pub const PART: &str = "baselines";

/// The most slowdowns or scenarios that one failure names.
const MAX_LISTED: usize = 3;

/// The index of a target, and the seeds to run.
pub type FixedSeeds = (usize, Vec<u64>);

/// The results of fixed seeds.
pub struct Measurements {
    /// The scenarios whose seeds all finished.
    pub finished: Vec<Measured>,
    /// Violations, and runs that could not finish.
    pub failures: Vec<Failure>,
}

/// Runs `work` in order, without swarm testing or injected bugs, until the stop flag of `run_settings` is set.
pub fn measure(
    targets: &[Target],
    work: &[FixedSeeds],
    jobs: usize,
    run_settings: &RunSettings,
    monitor: &Monitor,
) -> Measurements {
    let plain = targets
        .iter()
        .map(|target| Target { swarm: false, ed25519_one_in: None, ..target.clone() })
        .collect();
    let campaign = Campaign {
        targets: plain,
        bugs: Vec::new(),
        jobs,
        run_settings: run_settings.clone(),
        check_every: None,
    };
    let mut tally = Tally::new(targets.iter().map(Target::scenario_name), false);
    tally.is_resumable = true;
    let tally = Mutex::new(tally);
    let runs: Vec<(u64, usize)> =
        work.iter().flat_map(|(target, seeds)| seeds.iter().map(|seed| (*seed, *target))).collect();
    let progress = Progress::new(Some(runs.len() as u64), "baseline seeds");
    campaign.run(runs.into_iter(), &tally, monitor, || progress.step(|| 0));
    progress.finish();
    let by_target = tally.into_inner().expect("the tally's holders do not panic").by_target;

    let repeat = |target: usize, seed: u64| {
        with_program(command(["run", &targets[target].argument, "--seed", &seed.to_string()]))
    };
    let mut found = Measurements { finished: Vec::new(), failures: Vec::new() };
    for cause in causes::of(&by_target, None) {
        found.failures.push(failures::of_violation(&cause.violation, repeat(cause.target, cause.seed)));
    }
    for (index, seeds) in work {
        let target_results = &by_target[*index];
        found.failures.extend(failures::of_target(target_results, true, &|seed| repeat(*index, seed)));
        if target_results.totals.seeds == seeds.len() as u64 && target_results.totals.cuts.is_empty() {
            let target = &targets[*index];
            let totals =
                Totals { may_rise_percent: target.may_rise_percent(), ..target_results.totals.clone() };
            // It is stored in baselines, so it must not depend on how the program was called.
            let command = format!("groundhog baseline check {}", target.scenario_name());
            found.finished.push(Measured::of_totals(&totals, &command));
        }
    }
    found
}

/// The seeds of each selected target that has a baseline, the cheapest first. A missing baseline is a failure if the user named
/// a folder, and otherwise a note.
pub fn work(
    targets: &[Target],
    selected: &[usize],
    baselines: &Baselines,
) -> (Vec<FixedSeeds>, Option<Failure>) {
    let mut known = Vec::new();
    let mut missing = Vec::new();
    let mut without_costs = Vec::new();
    for index in selected {
        let target = &targets[*index];
        let Some(baseline) = baselines.of(target) else {
            missing.push(target);
            continue;
        };
        known.push((*index, baseline));
        if !baseline.has_costs() {
            without_costs.push(target.scenario_name());
        }
    }
    if !without_costs.is_empty() {
        let names = first_of(&without_costs, MAX_LISTED);
        text::err(format_args!(
            "note: no default threshold applies to {names}, whose baseline lacks flushes, writes and bytes; update it\n"
        ));
    }
    known.sort_by_key(|(_, baseline)| baseline.number("events"));
    let seeds =
        |(index, baseline): (usize, &Measured)| (index, baseline.fingerprints.keys().copied().collect());
    let work = known.into_iter().map(seeds).collect();
    if missing.is_empty() {
        return (work, None);
    }
    let names: Vec<&str> = missing.iter().map(|target| target.scenario_name()).collect();
    let saw = format!("no baseline for {}", first_of(&names, MAX_LISTED));
    if !baselines.is_named() {
        text::err(format_args!("note: {saw}, so slowdowns there go unnoticed; see --baselines\n"));
        return (work, None);
    }
    let failure = Failure { keep: Some(accept(&missing)), ..Failure::new(Exit::NothingChecked, PART, saw) };
    (work, Some(failure))
}

/// The baselines of the scenarios that were measured.
pub fn baselines_of(finished: &[Measured], targets: &[Target], baselines: &Baselines) -> Vec<Measured> {
    let is_measured = |target: &&Target| finished.iter().any(|one| one.scenario == target.scenario_name());
    targets.iter().filter(is_measured).filter_map(|target| baselines.of(target)).cloned().collect()
}

/// Returns the number of scenarios that are within their thresholds, and the failures. All slowdowns form one failure, because
/// one change usually slows many scenarios.
pub fn judge(before: &[Measured], after: &[Measured], targets: &[Target]) -> (u64, Vec<Failure>) {
    if after.is_empty() {
        return (0, Vec::new());
    }
    let (comparison, failures) = compare(before, after);
    let (slowdowns, mut failures): (Vec<_>, Vec<_>) =
        failures.into_iter().partition(|failure| failure.exit == Exit::Slow);
    let is_slower = |target: &&Target| {
        comparison.scenarios.iter().any(|pair| pair.scenario == target.scenario_name() && pair.is_slower())
    };
    let slower: Vec<&Target> = targets.iter().filter(is_slower).collect();
    if !slower.is_empty() {
        let thresholds = counted(slowdowns.len() as u64, "threshold");
        let saw = format!("{thresholds} exceeded in {}", counted(slower.len() as u64, "scenario"));
        let mut failure = Failure::new(Exit::Slow, "slowdown", saw);
        for (label, slowdown) in ["worst", "second", "third"].into_iter().zip(&slowdowns) {
            failure = failure.detail(label, format!("{} {}", slowdown.what, slowdown.saw));
        }
        let names = named(&slower).map(|target| target.argument.as_str());
        let repeat = command(["baseline", "check"].into_iter().chain(names)) + &given(&["baselines"]);
        failures.push(Failure { keep: Some(accept(&slower)), ..failure.repeat(with_program(repeat)) });
    }
    ((after.len() - slower.len()) as u64, failures)
}

/// The targets that a command must name. Many catalogue scenarios are covered by naming none.
fn named<'t>(targets: &'t [&'t Target]) -> impl Iterator<Item = &'t Target> {
    let is_all = targets.len() > MAX_LISTED && targets.iter().all(|target| target.pristine);
    let named = if is_all { &[] } else { targets };
    named.iter().copied()
}

/// The command that makes the current results of `targets` their baselines.
fn accept(targets: &[&Target]) -> String {
    let scenarios = named(targets).flat_map(|target| ["--scenario", &target.argument]);
    let words = ["baseline", "update"].into_iter().chain(scenarios).chain(["--reason", "Intended change"]);
    with_program(command(words) + &given(&["baselines"]))
}
