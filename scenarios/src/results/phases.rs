//! The results of the phases other than the seeds, such as the regression cases.

use super::saved::TrendMetrics;
use crate::seed_list::backlog::Backlog;
use groundhog_reports::{Failure, Part};
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Clone, Default)]
pub struct Phases {
    /// One for each finished phase.
    pub(super) parts: Vec<Part>,
    /// The failures of those parts.
    pub(super) failures: Vec<Failure>,
    /// Their failures that an older build has too.
    pub known: Vec<Failure>,
    /// The work that a nightly run had no time for, and leaves to the next.
    pub backlog: Backlog,
    /// Where the case sweeps of the next nightly run begin.
    pub next_sweep_turn: Option<u64>,
    /// An estimate of the time limit with which a nightly run would have left nothing.
    pub full_run_time: Option<Duration>,
    /// After how many seeds each injected bug was detected.
    pub detected_after: BTreeMap<String, u64>,
    /// The metrics of repeated baselines that the trend of the nightly runs shows.
    pub trend_metrics: TrendMetrics,
}

impl Phases {
    pub fn has_finished(&self, phase: &str) -> bool {
        self.parts.iter().any(|part| part.what == phase)
    }

    pub(super) fn add(&mut self, part: Part, failures: Vec<Failure>) {
        self.parts.push(part);
        self.add_failures(failures);
    }

    /// Adds failures, sorted by subject and description and without duplicates, so that the list does not
    /// depend on sharding.
    pub(super) fn add_failures(&mut self, failures: Vec<Failure>) {
        self.failures.extend(failures);
        self.failures.sort_by(|one, other| (&one.what, &one.saw).cmp(&(&other.what, &other.saw)));
        self.failures.dedup();
    }

    /// Adds the phases of another shard, or of an earlier attempt.
    pub(super) fn merge(&mut self, other: Self) {
        for part in other.parts {
            add_to_same_phase(&mut self.parts, part);
        }
        self.add_failures(other.failures);
        self.known.extend(other.known);
        self.detected_after.extend(other.detected_after);
        self.trend_metrics.extend(other.trend_metrics);
        self.backlog.merge(other.backlog);
        // The slowest shard decides, so that no turn is left out.
        self.next_sweep_turn = self.next_sweep_turn.into_iter().chain(other.next_sweep_turn).min();
    }
}

/// Adds the counts of `part` to the part with the same name (`what`), or appends it if there is none.
fn add_to_same_phase(parts: &mut Vec<Part>, part: Part) {
    let Some(existing) = parts.iter_mut().find(|existing| existing.what == part.what) else {
        parts.push(part);
        return;
    };
    existing.passed += part.passed;
    existing.of += part.of;
    existing.verdict = existing.verdict.max(part.verdict);
}
