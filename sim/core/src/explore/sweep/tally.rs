//! The results of a crash sweep: how many crash points and disk images it covered, and the problems that it
//! found.

use super::history::Example;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The counts for one depth. Depth 0 holds the first crashes, and the others hold crashes during recovery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Level {
    /// The number of crash points.
    pub points: u64,
    /// The total number of distinct disk images that their crashes could leave.
    pub images: u64,
    /// The number of runs. At depth 0 there is one per image. At greater depths, an image is skipped if it
    /// has already been run after the same crash point of depth 0.
    pub runs: u64,
    /// The number of crashes that could leave more images than the limit.
    pub beyond: u64,
    /// The number of runs whose recovery outlasted the period with faults, after which it cannot be crashed.
    pub late: u64,
}

/// The results of all or part of a sweep. Partial tallies can be added in any order, which affects only the
/// example that is kept for each finding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// By depth.
    pub levels: Vec<Level>,
    /// The violated invariants, by id.
    pub broken: BTreeMap<String, Example>,
    /// Runs that a limit cut short.
    pub cut: Option<Example>,
    /// Runs in which Groundhog itself failed, or a crash did not occur as predicted.
    pub failed: Option<Example>,
}

impl Tally {
    /// The counts of one depth, which are created if they are missing.
    pub(super) fn level_mut(&mut self, depth: usize) -> &mut Level {
        self.levels.resize(self.levels.len().max(depth + 1), Level::default());
        &mut self.levels[depth]
    }

    /// Adds the tally of a later part of the same sweep.
    pub fn add(&mut self, later: Tally) {
        for (depth, counts) in later.levels.into_iter().enumerate() {
            let level = self.level_mut(depth);
            level.points += counts.points;
            level.images += counts.images;
            level.runs += counts.runs;
            level.beyond += counts.beyond;
            level.late += counts.late;
        }
        // Each finding keeps its earlier example, and the numbers of runs add up.
        for (invariant, finding) in later.broken {
            let runs = finding.runs;
            self.broken.entry(invariant).or_insert(Example { runs: 0, ..finding }).runs += runs;
        }
        for (own_finding, later_finding) in [(&mut self.cut, later.cut), (&mut self.failed, later.failed)] {
            if let Some(finding) = later_finding {
                let runs = finding.runs;
                own_finding.get_or_insert(Example { runs: 0, ..finding }).runs += runs;
            }
        }
    }

    /// The total number of runs.
    pub fn runs(&self) -> u64 {
        self.levels.iter().map(|level| level.runs).sum()
    }

    /// Whether every run completed as predicted and without a violation.
    pub fn has_passed(&self) -> bool {
        self.broken.is_empty() && self.cut.is_none() && self.failed.is_none()
    }
}
