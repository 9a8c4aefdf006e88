//! Accumulates the results of a campaign in bounded memory.

use super::Ended;
use crate::support::external;
use groundhog_reports::{Failure, Totals};
use groundhog_sim::outcome::{Cut, Outcome};
use groundhog_sim::plan::Plan;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// The results of one target.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Lane {
    /// Sums and first failures.
    pub totals: Totals,
    /// The first seed that none of its runs had yet.
    pub next_seed: u64,
    /// Seeds that were in progress when the campaign stopped. Later seeds may have finished before them.
    #[serde(default)]
    postponed: BTreeSet<u64>,
    /// Not saved: merged shards cannot restore the seed order.
    #[serde(skip)]
    fingerprints: Sha256,
    /// The first seed that failed the determinism check.
    pub differs: Option<(u64, Failure)>,
    /// The first run without an outcome.
    pub failed: Option<(u64, Failure)>,
}

pub struct Tally {
    pub lanes: Vec<Lane>,
    /// The run itself, where only one was asked for.
    pub only: Option<(Plan, Outcome)>,
    keep_only: bool,
    /// Whether an interrupted run that found nothing is left for a resumed campaign instead of being counted.
    pub is_resumable: bool,
}

impl Tally {
    /// Creates an empty tally. `keep_only` retains the plan and outcome of a single run.
    pub fn new<'n>(scenarios: impl Iterator<Item = &'n str>, keep_only: bool) -> Self {
        let lane = |scenario| Lane {
            totals: Totals::new(scenario),
            next_seed: 0,
            postponed: BTreeSet::new(),
            fingerprints: Sha256::new_with_prefix(b"groundhog campaign\0"),
            differs: None,
            failed: None,
        };
        Self { lanes: scenarios.map(lane).collect(), only: None, keep_only, is_resumable: false }
    }

    /// Adds one run; those of one target come in order of seed.
    pub fn add(&mut self, target: usize, plan: Plan, ended: Ended) {
        let lane = &mut self.lanes[target];
        let (outcome, difference) = match ended {
            Ok(ended) => ended,
            Err(failure) => return lane.fail(plan.seed, *failure),
        };
        if self.is_resumable && outcome.cut == Some(Cut::Interrupted) && outcome.violations.is_empty() {
            return lane.postpone(plan.seed);
        }
        lane.mark_done(plan.seed);
        lane.totals.add(Totals::of_run(&plan, &outcome, difference.is_some()));
        lane.fingerprints.update(plan.seed.to_le_bytes());
        lane.fingerprints.update(outcome.fingerprint);
        if let Some(difference) = difference {
            lane.differs.get_or_insert((plan.seed, difference));
        }
        if self.keep_only {
            self.only = Some((plan, outcome));
        }
    }

    /// Runs that were made.
    pub fn runs(&self) -> u64 {
        self.lanes.iter().map(|lane| lane.totals.seeds).sum()
    }

    /// Whether a run of an external program was aborted. No more seeds start then, because a hang costs one timeout per seed.
    pub fn has_aborted_program(&self) -> bool {
        external::is_active() && self.lanes.iter().any(|lane| lane.failed.is_some())
    }

    /// The number of failed runs, excluding those that were only stopped.
    pub fn failed(&self) -> u64 {
        let of = |lane: &Lane| {
            let broken: u64 = lane.totals.causes.values().map(|cause| cause.seeds).sum();
            broken + lane.totals.differ + u64::from(lane.failed.is_some())
        };
        self.lanes.iter().map(of).sum()
    }
}

impl Lane {
    fn mark_done(&mut self, seed: u64) {
        self.next_seed = self.next_seed.max(seed.saturating_add(1));
        self.postponed.remove(&seed);
    }

    /// Records a seed that produced no outcome.
    pub fn fail(&mut self, seed: u64, failure: Failure) {
        self.mark_done(seed);
        self.failed.get_or_insert((seed, failure));
    }

    /// Records a seed that was scheduled but did not finish.
    pub fn postpone(&mut self, seed: u64) {
        self.postponed.insert(seed);
    }

    /// Whether a resumed campaign still has to run `seed`.
    pub fn is_pending(&self, seed: u64) -> bool {
        seed >= self.next_seed || self.postponed.contains(&seed)
    }

    /// Adds other seeds of the same target.
    pub fn add(&mut self, more: Self) {
        fn first(one: &mut Option<(u64, Failure)>, other: Option<(u64, Failure)>) {
            *one = one.take().into_iter().chain(other).min_by_key(|(seed, _)| *seed);
        }
        self.totals.add(more.totals);
        self.next_seed = self.next_seed.max(more.next_seed);
        self.postponed.extend(more.postponed);
        first(&mut self.differs, more.differs);
        first(&mut self.failed, more.failed);
    }

    /// SHA-256 over seeds and fingerprints, in order of seed.
    pub fn fingerprint(&self) -> [u8; 32] {
        self.fingerprints.clone().finalize().into()
    }
}
