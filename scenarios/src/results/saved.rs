//! Saves the state of a nightly run or shard, with everything needed to resume or merge it.
//!
//! The state is one MessagePack file in the output folder. Its field names are fixed, because later releases
//! read it. The `merge` module adds such a state to the current results.

use super::phases::Phases;
use super::run_identity::{SAME_RUN_WINDOW, ShardSet};
use super::times::Times;
use super::{Results, State};
use crate::error::{Result, error_with_path};
use crate::random_settings::RandomTally;
use crate::runner::campaign::monitor::Reason;
use crate::runner::campaign::tally::TargetResults;
use crate::runner::deliveries::DeliveryTally;
use crate::runner::failures::ShrinkResult;
use crate::runner::rule::Rule;
use crate::runner::triage::{Bucket, Example, FailingRuns, Phase};
use crate::seed_list::backlog::Backlog;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::input;
use groundhog_reports::{Failure, Part};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// The name of the state file in a nightly run's output folder.
pub const FILE: &str = "night.msgpack";

/// Minimal cases by cause. The key is two invariants: the one that the run violated first, and the one that
/// shrinking preserved. The value is the target and seed of the original run, and the result of shrinking it.
pub type MinimalCases = BTreeMap<(&'static str, &'static str), (usize, u64, ShrinkResult)>;

/// The latency and throughput of repeated baselines, by scenario and metric.
pub type TrendMetrics = BTreeMap<String, BTreeMap<String, u64>>;

/// The content of the state file.
#[derive(Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Saved {
    #[serde(rename = "share")]
    pub shard_set: ShardSet,
    /// The real time spent so far, including the time before the run was resumed.
    pub ran: Duration,
    #[serde(rename = "lanes")]
    pub(super) by_target: Vec<TargetResults>,
    pub(super) parts: Vec<Part>,
    /// The failures of the parts, and the reason for a stop.
    pub(super) failures: Vec<Failure>,
    #[serde(default)]
    pub(super) known: Vec<Failure>,
    /// False if the run was killed or interrupted.
    pub(super) is_over: bool,
    #[serde(rename = "smallest")]
    pub(super) minimal: MinimalCases,
    /// After how many seeds the self-test detected each injected bug.
    pub(super) detected_after: BTreeMap<String, u64>,
    #[serde(default)]
    pub(super) trend_metrics: TrendMetrics,
    /// The results of the random-settings phase.
    #[serde(default)]
    pub(super) random: RandomTally,
    /// Older files do not have it. Use [`Self::take_failing_runs`].
    #[serde(default)]
    pub(super) failing_runs: Option<FailingRuns>,
    #[serde(default)]
    pub(super) deliveries: DeliveryTally,
    #[serde(default)]
    pub(super) times: Times,
    /// The work that the run had no time for.
    #[serde(default)]
    pub backlog: Backlog,
    /// Where the case sweeps continue.
    #[serde(default)]
    pub next_sweep_turn: Option<u64>,
}

impl Saved {
    /// An older file has the violations of random settings only in their tally.
    pub(super) fn take_failing_runs(&mut self) -> FailingRuns {
        self.failing_runs.take().unwrap_or_else(|| {
            let mut failing_runs = FailingRuns::default();
            for (seed, failure) in self.random.violations() {
                let invariant: &'static str = failure.what.clone().leak();
                let origin = (seed, String::new());
                failing_runs.add(Bucket {
                    phase: Phase::RandomSettings,
                    is_known: false,
                    invariant,
                    rule: Rule::default(),
                    rules: [].into(),
                    runs: 1,
                    violated: [(invariant, 1)].into(),
                    example: Example {
                        failure: failure.clone(),
                        origin,
                        plan: None,
                        minimal: None,
                        plan_path: None,
                    },
                });
            }
            failing_runs
        })
    }

    /// Reads the state in `folder` if its run was killed or interrupted.
    pub fn unfinished(folder: &Path) -> Option<Self> {
        Self::read(folder).ok().filter(|saved| !saved.is_over)
    }

    /// Whether the state in `folder` was saved too recently to be that of the previous day's run.
    pub fn is_recent(folder: &Path) -> bool {
        let modified = std::fs::metadata(folder.join(FILE)).and_then(|metadata| metadata.modified());
        modified.is_ok_and(|time| time.elapsed().unwrap_or_default() < SAME_RUN_WINDOW)
    }

    /// Reads the state in a nightly run's output folder.
    ///
    /// # Errors
    /// If the file is missing or unreadable.
    pub fn read(folder: &Path) -> Result<Self> {
        let path = folder.join(FILE);
        let file = input::open(&input::locate(&path)).map_err(error_with_path(&path))?;
        let (bytes, _) = input::FileKind::Plan.decode_all(file).map_err(error_with_path(&path))?;
        // Metric names are `&'static str` that borrow from the buffer.
        rmp_serde::from_slice(bytes.leak()).map_err(|error| {
            let what = "the file is damaged or was written by an incompatible version of groundhog";
            format!("{}: {error}; {what}", path.display()).into()
        })
    }
}

/// Saves the state in `folder`, if this is a nightly run.
pub(super) fn save(results: &Results<'_>, folder: &Path, state: State<'_>) -> Result<()> {
    let Some(shard_set) = results.shard_set.clone() else { return Ok(()) };
    let tally = results.tally();
    // A signal says nothing about the code under test, so the run can resume. An exceeded limit is a
    // finding.
    let is_over = !matches!(state, State::Running | State::Stopped(Reason::Interrupted));
    let stopped = match state {
        State::Stopped(reason) if is_over => Some(results.stopped_failure(reason, &tally)),
        _ => None,
    };
    let Phases {
        parts, mut failures, known, detected_after, trend_metrics, backlog, next_sweep_turn, ..
    } = results.phases().clone();
    failures.extend(stopped);
    let times = results.timing.times().clone();
    let minimal = results.violations.examined().minimal.clone();
    let failing_runs = Some(results.violations.failing_runs().clone());
    let random = results.random().clone();
    let deliveries = results.delivery_tally().clone();
    let saved = Saved {
        shard_set,
        ran: times.run_time(),
        by_target: tally.by_target.clone(),
        parts,
        failures,
        known,
        is_over,
        minimal,
        detected_after,
        trend_metrics,
        random,
        failing_runs,
        deliveries,
        times,
        backlog,
        next_sweep_turn,
    };
    drop(tally);
    let bytes = rmp_serde::to_vec_named(&saved).expect("the state serialises to MessagePack");
    write_files(folder, &[(FILE.to_owned(), bytes)])?;
    Ok(())
}
