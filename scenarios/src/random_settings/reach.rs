//! Counts the faults of random scripts that struck, and the limits that random runs reached.

use groundhog_core::words::{count, counted};
use groundhog_sim::figures::Shape;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// These gauges have a bound that no traffic fills: the sequences that a crash skips, and the batches in progress.
const NO_LIMITS: [&str; 2] = ["lease", "busiest-store"];

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Reach {
    /// The entries other than sends, by their kind.
    faults: BTreeMap<String, Strikes>,
    /// The number of runs that reached each limit, by protection and metric.
    limits: BTreeMap<String, BTreeMap<String, u64>>,
    /// The runs that had one more fault, in the recovery from a failed disk call.
    #[serde(default)]
    pub(super) faults_in_recoveries: u64,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct Strikes {
    entries: u64,
    /// Those of which any part struck.
    struck: u64,
}

impl Reach {
    /// The faults count only if `has_random_script`.
    pub fn of_finished_run(plan: &Plan, outcome: &Outcome, has_random_script: bool) -> Self {
        let mut reach = Self::default();
        for (kind, has_struck) in plan.struck_entries(outcome) {
            if has_random_script && kind != "send" {
                reach.add_strikes(kind.to_owned(), Strikes { entries: 1, struck: has_struck.into() });
            }
        }
        let limits = reach.limits.entry(plan.protection.id().to_owned()).or_default();
        for (id, figure) in &outcome.figures {
            if let Shape::Limit { used, .. } = figure.shape
                && used.limit > 0
                && figure.unit != "percent"
                && !NO_LIMITS.contains(id)
            {
                limits.insert((*id).to_owned(), (used.most >= used.limit).into());
            }
        }
        if plan.protection.id() == "streams" {
            // These two limits have no gauge, so only their effects show that they were exceeded.
            let measured = outcome.readings();
            limits.insert("window".to_owned(), (measured.verdicts.of("stale") > 0).into());
            limits.insert("inbox".to_owned(), (measured.necessary_losses.of("evicted") > 0).into());
        }
        reach
    }

    fn add_strikes(&mut self, kind: String, strikes: Strikes) {
        let total = self.faults.entry(kind).or_default();
        total.entries += strikes.entries;
        total.struck += strikes.struck;
    }

    pub fn merge(&mut self, other: Self) {
        self.faults_in_recoveries += other.faults_in_recoveries;
        for (kind, strikes) in other.faults {
            self.add_strikes(kind, strikes);
        }
        for (protection, limits) in other.limits {
            let totals = self.limits.entry(protection).or_default();
            for (limit, runs) in limits {
                *totals.entry(limit).or_default() += runs;
            }
        }
    }

    /// Lines for a terminal, each as a label and a text.
    pub fn details(&self) -> Vec<(&'static str, String)> {
        let mut details = Vec::new();
        let entries: u64 = self.faults.values().map(|strikes| strikes.entries).sum();
        let struck: u64 = self.faults.values().map(|strikes| strikes.struck).sum();
        if let Some(percent) = (100 * struck).checked_div(entries) {
            details.push((
                "faults struck",
                format!("{} of {} in scripts, {percent} %", count(struck), count(entries)),
            ));
        }
        if self.faults_in_recoveries > 0 {
            let runs = counted(self.faults_in_recoveries, "further run");
            details.push(("recoveries", format!("struck in {runs}, after a failed disk call")));
        }
        let mut lines = Vec::new();
        for (protection, limits) in &self.limits {
            let unreached =
                Vec::from_iter(limits.iter().filter(|(_, runs)| **runs == 0).map(|(id, _)| id.as_str()));
            if !unreached.is_empty() {
                lines.push(format!("{protection}: {}", unreached.join(", ")));
            }
        }
        if !lines.is_empty() {
            details.push(("not reached", lines.join("\n")));
        }
        details
    }
}
