//! Appends a nightly run to the history and writes the trend report.

use super::history_file::{Entry, History, HistoryWriter};
use super::phases::Phases;
use super::{Results, State, report::ReportContents};
use crate::error::Result;
use crate::requirements::column::Unit;
use crate::results::exit::{WriteErrors, is_within};
use crate::runner::explanation::KNOWN_SINCE;
use crate::runner::shrinking::folder_of;
use groundhog_reports::history::{FailurePeriod, NightlyRun, RecordedFailure};
use groundhog_reports::write::write_nights;
use groundhog_reports::{Exit, Failure, exit};
use std::path::{Path, PathBuf};

/// The file name of the trend report in the run's output folder.
const TREND_REPORT: &str = "nightly.html";

/// The history to which a command adds its results.
pub struct HistoryTarget {
    /// The history file.
    pub file: PathBuf,
    /// Whether results that are already recorded are skipped, as when the same shards are merged twice.
    pub skips_duplicate: bool,
}

impl HistoryTarget {
    /// Writes the HTML report of all nightly runs, then appends this run to the history. The entry comes last
    /// because it cannot be corrected afterwards, and any other failed write changes its verdict.
    pub(super) fn append(&self, results: &Results<'_>, state: State<'_>, write_errors: &mut WriteErrors) {
        let Some(writer) = write_errors.record(HistoryWriter::open(&self.file)) else { return };
        // The entry is built twice, because a failure to write the trend report changes its verdict.
        let new_entry = |write_errors: &WriteErrors| {
            let mut contents = results.contents(state);
            write_errors.add_failure_if_passing(&mut contents.failures);
            let entry = history_entry(results, &contents);
            let is_skipped = self.skips_duplicate && writer.history.contains(&entry.night);
            if is_skipped { None } else { Some(entry) }
        };
        if let Some(folder) = &results.folders.out {
            let mut history = writer.history.clone();
            if let Some(entry) = new_entry(write_errors) {
                history.push(entry);
            }
            let runs = history.clone().into_runs();
            write_errors.record(write_nights(folder.path(), &runs, &history.known_periods()));
        }
        let Some(mut entry) = new_entry(write_errors) else { return };
        if entry.night.verdict == Exit::Passed.verdict() {
            entry.scenario_files = writer.history.unrecorded_scenarios(results.seeds.targets);
        }
        let append_failed = write_errors.record(writer.append(&entry)).is_none();
        if append_failed && let Some(folder) = &results.folders.out {
            // The report would show an entry that the history does not have.
            let _ = std::fs::remove_file(folder.path().join(TREND_REPORT));
        }
    }
}

/// Rejects a history inside `out`, whose files are archived when the next run starts.
pub fn check_location(file: Option<&Path>, out: &Path) -> Result<()> {
    let Some(file) = file else { return Ok(()) };
    if !is_within(folder_of(file), out) {
        return Ok(());
    }
    let problem = format!(
        "--history {} is inside {}, whose files are archived at each run",
        file.display(),
        out.display()
    );
    Err(format!("{problem}; use a different location").into())
}

/// Checks at the start of a run that its entry can be added at the end. The output folder `out` must exist.
pub fn check(file: Option<&Path>, out: &Path) -> Result<()> {
    check_location(file, out)?;
    file.map(HistoryWriter::open).transpose()?;
    Ok(())
}

/// The earlier nightly runs, followed by this one. Empty if this command is no nightly run.
pub(super) fn nights_for_report(results: &Results<'_>, contents: &ReportContents) -> Vec<NightlyRun> {
    if !results.is_nightly() {
        return Vec::new();
    }
    history_with_this_run(results, contents).into_runs()
}

/// Adds to each new failure the last good commit, and to each known one when the history first had it.
pub(super) fn add_commits(results: &Results<'_>, contents: &mut ReportContents) {
    let has_failure = exit(&contents.failures).is_failed() || !contents.known.is_empty();
    if !has_failure || results.history.is_none() {
        return;
    }
    let history = history_with_this_run(results, contents);
    let nights = history.clone().into_runs();
    for failure in contents.failures.iter_mut().filter(|failure| failure.exit.is_failed()) {
        let period = FailurePeriod::find(&nights, &recorded(results, failure).what);
        if let Some(good) = period.and_then(|period| period.without) {
            failure.details.push(("last good", good.date_and_commit()));
        }
    }
    let periods = history.known_periods();
    for failure in &mut contents.known {
        let name = recorded(results, failure).what;
        if let Some(period) = periods.iter().find(|period| period.failure.what == name) {
            failure.details.push((KNOWN_SINCE, period.since.date_and_commit()));
        }
    }
}

fn history_with_this_run(results: &Results<'_>, contents: &ReportContents) -> History {
    let entry = history_entry(results, contents);
    // `HistoryTarget::append` reports a history that cannot be read.
    let mut history =
        results.history.as_ref().and_then(|target| History::read(&target.file).ok()).unwrap_or_default();
    // The report is about this run, so it comes last even if the history already has its results.
    if results.history.as_ref().is_some_and(|target| target.skips_duplicate) {
        history.remove(&entry.night);
    }
    history.push(entry);
    history
}

/// The seed after the highest one that this run used. A later run on the same day starts there.
/// `after_scenarios` is the first seed that no scenario has used.
fn next_unused_seed(results: &Results<'_>, after_scenarios: u64, random_runs: u64) -> u64 {
    match &results.shard_set {
        // Each run with random settings takes a new seed, counted from the first seed of the nightly run.
        // Those runs can therefore use higher seeds than any single scenario.
        Some(shard_set) if random_runs > 0 => {
            after_scenarios.max(shard_set.spec.first_seed.saturating_add(random_runs))
        }
        _ => after_scenarios,
    }
}

fn history_entry(
    results: &Results<'_>,
    ReportContents { scenarios, failures, known, .. }: &ReportContents,
) -> Entry {
    let after_scenarios =
        results.tally().by_target.iter().map(|results| results.next_seed).max().unwrap_or(0);
    let random_runs = results.random().started();
    let next_seed = next_unused_seed(results, after_scenarios, random_runs);
    let real_time = results.timing.times().run_time();
    let Phases { detected_after, backlog, next_sweep_turn, trend_metrics, .. } = results.phases().clone();
    let nightly_run = NightlyRun {
        at: jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
        commit: results.shard_set.as_ref().and_then(|shard_set| shard_set.spec.commit.clone()),
        next_seed,
        real_ms: u64::try_from(real_time.as_millis()).unwrap_or(u64::MAX),
        detected_after,
        ..NightlyRun::default()
    };
    let mut night = nightly_run.of(scenarios, failures, exit(failures));
    for (scenario, metrics) in trend_metrics {
        // A scenario without a new seed must not look as if it had run.
        if let Some(results) = night.scenarios.get_mut(&scenario) {
            results.figures = metrics;
        }
    }
    record_requirements(results, &mut night);
    night.failures = failures.iter().map(|failure| recorded(results, failure)).collect();
    let known = known.iter().map(|failure| recorded(results, failure)).collect();
    let run_id = results.shard_set.as_ref().map(|shard_set| shard_set.run_id());
    let bugs = results.seeds.bugs.iter().map(|bug| bug.id().to_owned()).collect();
    Entry { night, known, run_id, backlog, next_sweep_turn, bugs, ..Entry::default() }
}

/// Adds the value of each requirement in its worst seed.
fn record_requirements(results: &Results<'_>, night: &mut NightlyRun) {
    for (target, seeds) in results.seeds.targets.iter().zip(&results.tally().by_target) {
        for requirement in &target.requirements.of_each_seed {
            let value = seeds.required.0.get(&requirement.text).and_then(|judged| judged.worst.value);
            if let Some(value) = value.filter(|value| value.is_finite())
                && let Some(recorded) = night.scenarios.get_mut(target.scenario_name())
            {
                let unit = requirement.metric.unit.unwrap_or(Unit::Number);
                recorded.record_requirement(&requirement.text, unit, value, requirement.threshold);
            }
        }
    }
}

/// The failure as the history stores it, marked with the enabled injected bugs.
fn recorded(results: &Results<'_>, failure: &Failure) -> RecordedFailure {
    let mut recorded = RecordedFailure::from(failure);
    results.seeds.bugs.iter().for_each(|bug| recorded.add_bug(bug.id()));
    recorded
}
