//! Crash sweeps: runs a plan repeatedly, crashing one node at every possible point.
//!
//! [`Survey::of`] lists the crash points, [`explore()`] runs a range of them, and a [`Tally`] adds up the
//! results. The sweep uses no threads or real time; the caller supplies a [`Runner`].
//!
//! There is a crash point before, within and after each disk operation, at each step that the node's code
//! reports, and after each result that it exposes.
//!
//! Both a process crash and a power failure are tried at each. Every distinct disk state (image)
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
//!   `Point::given_out`, and a run is skipped only if these hashes are equal.
//! - *Same state.* Disks with the same [`State`](crate::world::disk::State) read the same and have the same
//!   crash states after any operations, apart from files that a boot deletes without reading them, such as
//!   temporary files. The last crashes are also of the same kind, which matters to the clocks.
//!
//! The two runs therefore differ only in when the node is up again, which cannot violate an invariant. First
//! crashes are never skipped: every state of every point is run.

mod crash;
pub mod errors;
pub mod explore;
pub mod history;
mod survey;
mod tally;

pub use crate::world::probe::{Probe, ProbedIncarnation};
pub use explore::explore;
pub use survey::Survey;
pub use tally::{Level, Tally};

use crate::outcome::{Cut, Outcome, Violation};
use crate::plan::{DiskProfile, Plan};
use crate::run::{RunError, RunOptions, run_probed};
use crate::units::{NodeId, SimTime};
use crate::untested::Tested;
use crate::world::probe::Probed;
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

/// What a sweep of `plan` does not test, because the plan lacks one of the current crash rules.
pub fn exemptions(plan: &Plan) -> Vec<&'static str> {
    let rules = plan.crashes.legacy;
    let mut exemptions = Vec::new();
    if rules.unsimulated_note && !plan.protection.is_external() {
        exemptions.push("no fault strikes the note of a store of files (store_note)");
    }
    if rules.unfenced_journal && plan.protection.id() == "guard" {
        exemptions.push("a journal opens without its fence and a new marker (journal_fence)");
    }
    if rules.every_fsync_commits && plan.profile.disk == DiskProfile::Ordered {
        exemptions.push("every fsync makes all name changes durable (fsync_needs_change)");
    }
    exemptions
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
    pub fn run_counting(&self, options: RunOptions) -> Result<(JobResult, Tested), RunError> {
        let (outcome, probed) = run_probed(&self.plan, options, self.probe.clone())?;
        let tested = outcome.tested();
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
    #[error("the plan does not finish even without a crash: {0}")]
    Cut(Cut),
    /// A run failed.
    #[error(transparent)]
    Run(#[from] RunError),
    /// The settings name a node that is not in the plan.
    #[error("there is no {0}")]
    NoNode(NodeId),
}
