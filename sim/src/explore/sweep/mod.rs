//! Crash sweeps: runs a plan repeatedly, crashing one node at every possible point.
//!
//! [`Survey::of`] lists the crash points, [`explore()`] runs a range of them, and a [`Tally`] adds up the
//! results. The sweep uses no threads or real time; the caller supplies a [`Runner`].
//!
//! There is a crash point before, within and after each disk operation, and at each step that the node's code
//! reports. Both a process crash and a power failure are tried at each. Every distinct disk state (*image*)
//! that they can leave gets one run to the end of the plan, with all invariants enabled. Anything that is
//! skipped is counted.
//!
//! # Crashes during recovery
//!
//! The recovery in each run, from the restart until the node is ready, is swept in the same way, recursively
//! up to [`Settings::depth`]. There, a run is skipped if another one with the same first crash point has
//! already started from the same disk state. The two runs would give the same verdict for three reasons, each
//! of which is checked rather than assumed:
//! - *Same history.* Both runs have identical events up to the first crash point, so the node has sent,
//!   accepted and promised the same things.
//! - *Same output during recovery.* The externally visible events of a boot are hashed into
//!   [`Point::given_out`], and a run is skipped only if these hashes are equal.
//! - *Same state.* Disks with the same [`State`](crate::world::disk::State) read the same and have the same
//!   crash states after any operations, apart from files that are deleted unread. The last crashes are also
//!   of the same kind, which matters to the clocks.
//!
//! The two runs therefore differ only in when the node is up again, which cannot violate an invariant. First
//! crashes are never skipped: every state of every point is run.

mod explore;
mod survey;

#[doc(hidden)]
pub use crate::compat::renamed::sweep::*;

pub use crate::world::probe::{Point, Probe, ProbedIncarnation};
pub use explore::{DOWN_US, SweptCrash, explore, struck};
pub use survey::{Survey, SweptNode};

use crate::outcome::{Cut, Outcome, Violation};
use crate::plan::Plan;
use crate::run::{RunError, RunOptions, run_probed};
use crate::tested::Tested;
use crate::units::{NodeId, SimTime};
use crate::world::probe::Probed;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;

/// The default limit on the disk states that are run for one crash.
pub const MOST_IMAGES: usize = 65_536;

/// The maximum depth: a crash during the recovery from a crash during recovery.
pub const MOST_DEPTH: u8 = 2;

/// The scope of a sweep.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The nodes to crash. Empty means all.
    pub nodes: Vec<NodeId>,
    /// The number of nested recoveries to sweep. 0 sweeps none.
    pub depth: u8,
    /// The maximum number of disk states to run for one crash. Crashes that exceed it are counted.
    pub most_images: usize,
    /// The interval of simulated time in which the first crash must occur.
    pub within: Range<SimTime>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            nodes: Vec::new(),
            depth: MOST_DEPTH,
            most_images: MOST_IMAGES,
            within: SimTime(0)..SimTime(u64::MAX),
        }
    }
}

/// One run of a sweep.
#[derive(Clone, Debug)]
pub struct Job {
    /// The plan to run.
    pub plan: Plan,
    /// The crash points to inspect.
    pub probe: Probe,
}

/// The result of a [`Job`].
#[derive(Clone, Debug)]
pub struct JobResult {
    /// The violations, in order of time.
    pub violations: Vec<Violation>,
    /// Why it ended early, if it did.
    pub cut: Option<Cut>,
    /// What the run found at the crash points that the job's `probe` selects.
    pub probed: Probed,
}

impl Job {
    /// Runs the job.
    ///
    /// # Errors
    /// [`RunError`] if the run has no outcome.
    pub fn run(&self, options: RunOptions) -> Result<JobResult, RunError> {
        self.run_counting(options).map(|(result, _)| result)
    }

    /// Like [`run`](Self::run), but also returns which attacks and faults reached the program.
    ///
    /// # Errors
    /// [`RunError`].
    #[doc(hidden)]
    pub fn run_counting(&self, options: RunOptions) -> Result<(JobResult, Tested), RunError> {
        let (outcome, probed) = run_probed(&self.plan, options, self.probe.clone())?;
        let tested = Tested::from_figures(|id| outcome.figures.get(id));
        let Outcome { violations, cut, .. } = outcome;
        Ok((JobResult { violations, cut, probed }, tested))
    }
}

/// Runs jobs for a sweep.
pub trait Runner {
    /// Runs all jobs, in any order and on any threads. Returns their results in the order of `jobs`, or
    /// `None` if interrupted.
    fn run(&mut self, jobs: Vec<Job>) -> Option<Vec<Result<JobResult, RunError>>>;
}

/// Why a sweep has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SweepError {
    /// The runner was interrupted.
    #[error("it was interrupted")]
    Interrupted,
    /// The unmodified plan does not run to its end.
    #[error("the plan does not finish even without a crash: {0:?}")]
    Cut(Cut),
    /// A run failed.
    #[error(transparent)]
    Run(#[from] RunError),
    /// The settings name a node that is not in the plan.
    #[error("there is no {0}")]
    NoNode(NodeId),
}

/// The counts for one depth. Depth 0 holds the first crashes, and the others hold crashes during recovery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Level {
    /// The number of crash points.
    pub points: u64,
    /// The total number of distinct states that their crashes could leave.
    pub images: u64,
    /// The number of runs. At depth 0 there is one per state. At greater depths, states that were already run
    /// from the same first point are skipped.
    pub runs: u64,
    /// The number of crashes that could leave more states than the limit.
    pub beyond: u64,
    /// The number of runs whose recovery outlasted the period with faults, after which it cannot be crashed.
    pub late: u64,
}

/// A problem that a sweep found, with the number of runs that had it and one example.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SweepFinding {
    /// The number of runs.
    pub runs: u64,
    /// The crashes of the first such run.
    pub deaths: Vec<SweptCrash>,
    /// A one-line description of what that run showed.
    pub saw: String,
}

/// The results of all or part of a sweep. Partial tallies can be added in any order, which affects only the
/// example that is kept for each finding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// By depth.
    pub levels: Vec<Level>,
    /// The violated invariants, by id.
    pub broken: BTreeMap<String, SweepFinding>,
    /// Runs that a limit cut short.
    pub cut: Option<SweepFinding>,
    /// Runs in which Groundhog itself failed, or a crash did not occur as predicted.
    pub failed: Option<SweepFinding>,
}

impl Tally {
    /// The counts of one depth, which are created if they are missing.
    fn level_mut(&mut self, depth: usize) -> &mut Level {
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
            self.broken.entry(invariant).or_insert(SweepFinding { runs: 0, ..finding }).runs += runs;
        }
        for (own_finding, later_finding) in [(&mut self.cut, later.cut), (&mut self.failed, later.failed)] {
            if let Some(finding) = later_finding {
                let runs = finding.runs;
                own_finding.get_or_insert(SweepFinding { runs: 0, ..finding }).runs += runs;
            }
        }
    }

    /// The total number of runs.
    pub fn runs(&self) -> u64 {
        self.levels.iter().map(|level| level.runs).sum()
    }

    /// Whether every run completed as predicted and without a violation.
    pub fn held(&self) -> bool {
        self.broken.is_empty() && self.cut.is_none() && self.failed.is_none()
    }
}
