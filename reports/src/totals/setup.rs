//! How the runs of a scenario were set up, which advice and coverage targets depend on.

use super::{FigureTotal, Totals};
use groundhog_core::figures::{Shape, add_counts};
use groundhog_core::ledger::loss::UNEXPLAINED;
use groundhog_core::metrics::stored::account::OLDER_FIGURES;
use groundhog_core::outcome::account::MessageAccount;
use groundhog_core::plan::Adjustment;
use groundhog_core::protection::Protected;
use groundhog_core::protections;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;

/// Shards store it, and summaries leave it out.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Setup {
    /// The settings that any of the runs changed or left unused.
    pub adjustments: Vec<Adjustment>,
    /// The id of the protection that ran.
    pub(crate) protection: &'static str,
    pub(crate) is_fixed_plan: bool,
    pub(crate) has_scripted_flood: bool,
    /// The seeds whose limits a nightly run has shrunk.
    pub(crate) shrunk_seeds: u64,
    /// How often those reached each coverage point.
    pub(crate) shrunk_coverage: BTreeMap<&'static str, u64>,
    /// By index, the kind of each scripted fault, and whether it struck in any seed.
    pub(crate) script: BTreeMap<u64, (String, bool)>,
    /// The seeds whose violations an older build has too.
    pub known_violations: u64,
    /// The seeds that could not show whether a requirement of their scenario holds.
    pub unjudged_seeds: u64,
}

impl Setup {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn add(&mut self, other: Self) {
        for adjustment in other.adjustments {
            adjustment.merge_into(&mut self.adjustments);
        }
        self.protection = self.protection.max(other.protection);
        self.is_fixed_plan |= other.is_fixed_plan;
        self.has_scripted_flood |= other.has_scripted_flood;
        self.shrunk_seeds += other.shrunk_seeds;
        self.known_violations += other.known_violations;
        self.unjudged_seeds += other.unjudged_seeds;
        for (index, (kind, has_struck)) in other.script {
            self.script.entry(index).or_insert((kind, false)).1 |= has_struck;
        }
        add_counts(&mut self.shrunk_coverage, &other.shrunk_coverage);
    }
}

impl Totals {
    /// The protection that ran, if it is registered.
    pub(crate) fn protection(&self) -> Option<Protected> {
        protections::all().iter().copied().find(|protection| protection.id() == self.setup.protection)
    }

    /// What the user must change to get a larger flood.
    pub(crate) const fn flood_size_setting(&self) -> &'static str {
        let is_listed = self.setup.is_fixed_plan || self.setup.has_scripted_flood;
        if is_listed { "the flood's count" } else { "adversaries.flood_keys" }
    }

    /// Counts this seed as one whose limits a nightly run has shrunk.
    pub fn record_shrunk_limits(&mut self) {
        self.setup.shrunk_seeds = 1;
        self.setup.shrunk_coverage.clone_from(&self.coverage);
    }

    /// The number of seeds that ran with the scenario's own limits.
    pub const fn seeds_with_own_limits(&self) -> u64 {
        self.seeds.saturating_sub(self.setup.shrunk_seeds)
    }

    /// Builds the account from the figures, if the runs have kept none.
    pub(super) fn complete_account(&mut self) {
        if self.account.is_empty() {
            let mut losses = self.losses.clone();
            losses.insert(UNEXPLAINED, self.unexplained);
            self.account = MessageAccount::of_counts(self.intended, &losses, |id| {
                match &self.figures.get(id)?.figure.shape {
                    Shape::Counts(counts) => Some(counts.clone()),
                    _ => None,
                }
            });
        }
        self.figures.retain(|id, _| !OLDER_FIGURES.contains(id));
    }

    /// The shards of 0.1.13 and earlier hold the setup among their figures.
    fn move_setup_out_of_figures(&mut self) {
        let setup = &mut self.setup;
        self.figures.retain(|id, total| {
            match (*id, &total.figure.shape) {
                ("groundhog-adjusted", Shape::Spans(spans)) => {
                    setup.adjustments =
                        spans.iter().filter_map(|span| serde_json::from_str(&span.label).ok()).collect();
                }
                ("groundhog-protection", _) => setup.protection = total.figure.title,
                ("groundhog-fixed-plan", _) => setup.is_fixed_plan = true,
                ("groundhog-scripted-flood", _) => setup.has_scripted_flood = true,
                ("groundhog-shrunk-seeds", Shape::Counts(counts)) => {
                    setup.shrunk_seeds = counts.values().sum()
                }
                ("groundhog-shrunk-coverage", Shape::Counts(counts)) => {
                    setup.shrunk_coverage.clone_from(counts)
                }
                _ => return true,
            }
            false
        });
    }
}

impl Serialize for Totals {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut stored = self.clone();
        for (id, figure) in self.measurements.to_figures() {
            stored.figures.insert(id, FigureTotal { figure, seed: None });
        }
        if serializer.is_human_readable() {
            stored.setup = Setup::default();
        }
        Self::serialize(&stored, serializer)
    }
}

impl<'de: 'static> Deserialize<'de> for Totals {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut totals = Self::deserialize(deserializer)?;
        totals.figures.retain(|id, total| !totals.measurements.read_figure(id, &total.figure));
        totals.move_setup_out_of_figures();
        totals.complete_account();
        Ok(totals)
    }
}
