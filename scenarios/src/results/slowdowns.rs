//! Repeats the seeds of baselines and reports metrics that exceed their thresholds.
//!
//! [`baseline_seeds`] lists the seeds, [`measure`] runs them, and [`judge`] compares the results with the
//! baselines.

use crate::input::targets::Target;
use crate::process::external::with_program;
use crate::process::invocation::{command, passed_options, quote};
use crate::process::print::progress::Progress;
use crate::process::print::text;
use crate::results::baselines::Baselines;
use crate::results::causes;
use crate::runner::campaign::check::OlderBuild;
use crate::runner::campaign::monitor::Monitor;
use crate::runner::campaign::required::Required;
use crate::runner::campaign::series::Seeds;
use crate::runner::campaign::tally::{Tally, TargetResults};
use crate::runner::campaign::{Campaign, Repeat};
use crate::runner::failures;
use crate::runner::simulate::RunSettings;
use crate::runner::triage::Triage;
use groundhog_core::words::counted;
use groundhog_reports::format::first_of;
use groundhog_reports::{Exit, Failure, Measured, Totals, compare};
use std::collections::BTreeMap;
use std::sync::Mutex;

/// The name of this check's phase in a nightly run.
pub const PART: &str = "baselines";

/// The name of the one failure for all slowdowns.
pub const SLOWDOWN: &str = "slowdown";

/// The most slowdowns or scenarios that one failure names.
const MAX_LISTED: usize = 3;

/// The seeds of a scenario that has no baseline yet. As in `run all --seeds 10`, an expensive scenario runs
/// only a fraction of them.
const FIRST_SEEDS: Seeds = Seeds { first: 0, count: Some(10) };

/// The index of a target, and the seeds to run.
pub type FixedSeeds = (usize, Vec<u64>);

/// The results of fixed seeds.
#[derive(Default)]
pub struct Measurements {
    /// The scenarios whose seeds all finished.
    pub finished: Vec<Measured>,
    /// For each of them by name, the metrics that the trend of the nightly runs shows.
    pub trends: BTreeMap<String, BTreeMap<String, u64>>,
    /// The names of the scenarios that violated an invariant.
    pub violating: Vec<String>,
    /// How the seeds met the requirements of their scenario, with the index of each target.
    pub required: Vec<(usize, Required)>,
    /// Violations, and runs that could not finish.
    pub failures: Vec<Failure>,
}

/// The command that repeats one seed of a baseline.
pub fn repeat_command(target: &Target, seed: u64) -> String {
    with_program(command(["run", &target.argument, "--seed", &seed.to_string()]))
}

/// Runs the seeds in `work` in order, without swarm testing or injected bugs, until the stop flag of
/// `run_settings` is set. With `triage`, violations go there instead of to the failures.
pub fn measure(
    targets: &[Target],
    work: &[FixedSeeds],
    jobs: usize,
    run_settings: &RunSettings,
    monitor: &Monitor,
    triage: Option<Triage<'_>>,
) -> Measurements {
    let repeat = |target: usize, seed: u64| repeat_command(&targets[target], seed);
    let by_target =
        run_seeds(targets, work, jobs, run_settings, monitor, triage.map(|triage| (triage, &repeat as _)));
    let mut measurements = Measurements::default();
    if triage.is_none() {
        for cause in causes::group_by_cause(&by_target, None) {
            measurements
                .failures
                .push(failures::violation_failure(&cause.violation, repeat(cause.target, cause.seed)));
        }
    }
    for (index, seeds) in work {
        let target_results = &by_target[*index];
        let repeat_seed = |seed: u64| repeat(*index, seed);
        measurements.failures.extend(failures::target_failures(target_results, true, &repeat_seed));
        if !target_results.totals.broken.is_empty() {
            measurements.violating.push(targets[*index].scenario_name().to_owned());
        }
        let mut required = target_results.required.clone();
        required.0.values_mut().for_each(|seeds| seeds.worst.is_of_baseline = true);
        measurements.required.push((*index, required));
        let all_seeds_finished =
            target_results.totals.seeds == seeds.len() as u64 && target_results.totals.cuts.is_empty();
        if all_seeds_finished {
            measurements.finished.push(metrics_of(&targets[*index], &target_results.totals));
            let totals = &target_results.totals;
            measurements.trends.insert(totals.scenario.clone(), totals.trend_metrics());
        }
    }
    measurements
}

/// Runs `work`, and returns the results of each of `targets`.
fn run_seeds(
    targets: &[Target],
    work: &[FixedSeeds],
    jobs: usize,
    run_settings: &RunSettings,
    monitor: &Monitor,
    triage: Option<(Triage<'_>, Repeat<'_>)>,
) -> Vec<TargetResults> {
    // Unlike in the rest of a nightly run, each seed runs exactly as its scenario specifies.
    let plain_targets = targets
        .iter()
        .map(|target| Target {
            swarm: false,
            rest_one_in: None,
            ed25519_one_in: None,
            small_limit_seeds: None,
            ..target.clone()
        })
        .collect();
    let campaign = Campaign {
        targets: plain_targets,
        bugs: Vec::new(),
        jobs,
        run_settings: run_settings.clone(),
        check_every: None,
    };
    let mut tally = Tally::new(targets.iter().map(Target::scenario_name), false);
    // A resumable tally does not count an interrupted run as finished. Its metrics would be partial.
    tally.is_resumable = true;
    let tally = Mutex::new(tally);
    let runs: Vec<(u64, usize)> =
        work.iter().flat_map(|(target, seeds)| seeds.iter().map(|seed| (*seed, *target))).collect();
    let progress = Progress::new(Some(runs.len() as u64), "baseline seeds");
    campaign.run(runs.into_iter(), &tally, monitor, triage, || progress.step(|| 0));
    progress.finish();
    tally.into_inner().expect("the tally's holders do not panic").by_target
}

/// The metrics of a target whose seeds all finished, in the form in which a baseline stores them.
fn metrics_of(target: &Target, totals: &Totals) -> Measured {
    let totals = Totals { may_rise_percent: target.may_rise_percent(), ..totals.clone() };
    // This command is stored in baselines, so it must not depend on where Groundhog is installed.
    let options = passed_options(&["baselines"]);
    let check_command = format!("groundhog baseline check {}{options}", quote(&target.argument));
    Measured::of_totals(&totals, &with_program(check_command))
}

/// The seeds of the target's baseline, or its first seeds if it has no baseline yet.
pub fn fixed_seeds(target: &Target, baselines: &Baselines) -> Vec<u64> {
    match baselines.for_target(target) {
        // Fingerprints are keyed by seed.
        Some(baseline) => baseline.fingerprints.keys().copied().collect(),
        None => FIRST_SEEDS.runs(vec![target.seeds_per_thousand()]).map(|(seed, _target)| seed).collect(),
    }
}

/// The seeds of each selected target that has a baseline, the cheapest first. A missing baseline is a failure
/// if the user named a folder, and otherwise a note.
pub fn baseline_seeds(
    targets: &[Target],
    selected: &[usize],
    baselines: &Baselines,
) -> (Vec<FixedSeeds>, Option<Failure>) {
    let mut with_baseline = Vec::new();
    let mut missing = Vec::new();
    for index in selected {
        let target = &targets[*index];
        let Some(baseline) = baselines.for_target(target) else {
            missing.push(target);
            continue;
        };
        with_baseline.push((*index, baseline));
    }
    with_baseline.sort_by_key(|(_, baseline)| baseline.events());
    let seeds =
        |(index, baseline): (usize, &Measured)| (index, baseline.fingerprints.keys().copied().collect());
    let work = with_baseline.into_iter().map(seeds).collect();
    (work, report_missing(&missing, baselines))
}

/// Returns the failure for targets without a baseline, or only prints a note if the user named no folder.
fn report_missing(missing: &[&Target], baselines: &Baselines) -> Option<Failure> {
    if missing.is_empty() {
        return None;
    }
    let names: Vec<&str> = missing.iter().map(|target| target.scenario_name()).collect();
    let description = format!("no baseline for {}", first_of(&names, MAX_LISTED));
    if !baselines.has_named_folder() {
        text::err(format_args!("note: {description}, so slowdowns there go unnoticed; see --baselines\n"));
        return None;
    }
    Some(Failure {
        keep: Some(update_command(missing)),
        ..Failure::new(Exit::NothingChecked, PART, description)
    })
}

/// The baselines of the scenarios that were measured.
pub fn baselines_of(finished: &[Measured], targets: &[Target], baselines: &Baselines) -> Vec<Measured> {
    let is_measured =
        |target: &&Target| finished.iter().any(|measured| measured.scenario == target.scenario_name());
    targets.iter().filter(is_measured).filter_map(|target| baselines.for_target(target)).cloned().collect()
}

/// Whether the last good night had this slowdown too: its build gives the same scenario results that are no better.
pub fn is_known(older: &OlderBuild, current: &Measured, targets: &[Target], baselines: &Baselines) -> bool {
    let target = targets.iter().find(|target| target.scenario_name() == current.scenario);
    let earlier = target.and_then(|target| older.update_baseline(target, baselines.for_target(target)?));
    earlier.is_some_and(|earlier| compare(&earlier, std::slice::from_ref(current)).1.is_empty())
}

/// Returns the names of the scenarios that are within their thresholds, and the failures. All slowdowns form one
/// failure, because one change usually slows many scenarios.
pub fn judge(
    baselines: &[Measured],
    current: &[Measured],
    targets: &[Target],
) -> (Vec<String>, Vec<Failure>) {
    if current.is_empty() {
        return (Vec::new(), Vec::new());
    }
    let (comparison, all_failures) = compare(baselines, current);
    let (slowdowns, mut failures): (Vec<_>, Vec<_>) =
        all_failures.into_iter().partition(|failure| failure.exit == Exit::Slow);
    let is_slower = |target: &&Target| {
        comparison.scenarios.iter().any(|pair| pair.scenario == target.scenario_name() && pair.is_slower())
    };
    let slower: Vec<&Target> = targets.iter().filter(is_slower).collect();
    if !slower.is_empty() {
        let thresholds = counted(slowdowns.len() as u64, "threshold");
        let description = format!("{thresholds} exceeded in {}", counted(slower.len() as u64, "scenario"));
        let mut failure = Failure::new(Exit::Slow, SLOWDOWN, description);
        // `compare` lists the worst slowdown first.
        for (label, slowdown) in ["worst", "second", "third"].into_iter().zip(&slowdowns) {
            let Failure { what: subject, saw: change, .. } = slowdown;
            failure = failure.detail(label, format!("{subject} {change}"));
        }
        let lacks_noise = |target: &&Target| {
            baselines
                .iter()
                .any(|baseline| baseline.scenario == target.scenario_name() && !baseline.has_noise())
        };
        if slower.iter().any(lacks_noise) {
            failure = failure
                .detail("note", "a baseline records no noise, so reordered events alone may cause this");
        }
        let names = targets_to_name(&slower).map(|target| target.argument.as_str());
        // The command repeats the user's `--baselines` option, if there was one.
        let repeat =
            command(["baseline", "check"].into_iter().chain(names)) + &passed_options(&["baselines"]);
        failures
            .push(Failure { keep: Some(update_command(&slower)), ..failure.repeat(with_program(repeat)) });
    }
    for baseline in baselines.iter().filter(|baseline| !baseline.has_costs()) {
        let description = "its baseline lacks flushes, writes and bytes, so no default threshold applies";
        failures.push(Failure::new(Exit::NothingChecked, &baseline.scenario, description));
    }
    // A failure that is about a whole scenario is about its baseline.
    for failure in failures.iter_mut().filter(|failure| failure.exit != Exit::Slow) {
        if let Some(target) = targets.iter().find(|target| target.scenario_name() == failure.what) {
            failure.keep = Some(update_command(&[target]));
        }
    }
    let mut within: Vec<String> = current.iter().map(|measured| measured.scenario.clone()).collect();
    within.retain(|name| slower.iter().all(|target| target.scenario_name() != name));
    (within, failures)
}

/// The targets that a suggested command lists. If there are many and all are unmodified catalogue scenarios,
/// it lists none. The command then applies to the whole catalogue.
fn targets_to_name<'t>(targets: &'t [&'t Target]) -> impl Iterator<Item = &'t Target> {
    let use_whole_catalogue = targets.len() > MAX_LISTED && targets.iter().all(|target| target.pristine);
    let named = if use_whole_catalogue { &[] } else { targets };
    named.iter().copied()
}

/// The command that makes the current results of `targets` their baselines.
fn update_command(targets: &[&Target]) -> String {
    let scenarios = targets_to_name(targets).flat_map(|target| ["--scenario", &target.argument]);
    let words = ["baseline", "update"].into_iter().chain(scenarios).chain(["--reason", "Intended change"]);
    with_program(command(words) + &passed_options(&["baselines"]))
}
