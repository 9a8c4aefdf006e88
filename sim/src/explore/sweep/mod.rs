//! Sweep: a plan again and again, with one node ended at every point of its life at which it can be.
//!
//! Promise: every disk operation in each of its phases and every step of the engines is struck, by a process crash and
//! by a power failure, and each distinct image that the death could leave is one run of the whole world to the plan's
//! end, with every invariant on. What is not looked at is counted, never left out silently. No thread, no real time:
//! whoever calls brings a [`Runner`].
//!
//! The recovery of each such run, from boot until the engines are open, is swept in the same way, and so is the recovery
//! from that, as deep as [`Settings::depth`] says. There an image that was run from the same first point is not run again.
//! That is sound for what invariants ask of a node because of three things, each of which is looked at and not assumed:
//! - *One history.* Up to the first point both runs are the same, event by event: the node has exposed, answered,
//!   dispatched and staged the same.
//! - *An opening life gives nothing out.* What it gives out is named ([`Point::given_out`]), so that a life that gave
//!   something out before it was open would share nothing with one that did not.
//! - *One state.* Two disks of one [`State`](crate::world::disk::State) read alike, and can be left alike whatever is done
//!   to both, but for what is deleted unread; and the kinds of the last deaths are the same, which clocks see.
//!
//! So the two runs differ in when the node is up again, and in nothing that an invariant could hold it to. First deaths
//! are not merged at all: each image of each point is run.

mod explore;
mod survey;

pub use crate::world::probe::{Point, Probe, ProbedLife};
pub use explore::{DOWN_US, SweptDeath, explore, struck};
pub use survey::{Survey, SweptNode};

use crate::outcome::{Cut, Outcome, Violation};
use crate::plan::Plan;
use crate::run::{RunError, RunOptions, run_probed};
use crate::units::{NodeId, SimTime};
use crate::world::probe::Probed;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;

/// States of one death that are run at most, unless it is told otherwise.
pub const MOST_IMAGES: usize = 65_536;

/// How deep recoveries are swept at most: the recovery from the recovery.
pub const MOST_DEPTH: u8 = 2;

/// What is swept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Whose lives; everybody's when empty.
    pub nodes: Vec<NodeId>,
    /// How deep recoveries are swept: 0 for not at all.
    pub depth: u8,
    /// States of one death that are run at most. A death that could leave more is counted.
    pub most_images: usize,
    /// The simulated time within which the first death lies.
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

/// One run to make.
#[derive(Clone, Debug)]
pub struct Job {
    /// What is run.
    pub plan: Plan,
    /// What is looked at.
    pub probe: Probe,
}

/// What came of one run.
#[derive(Clone, Debug)]
pub struct Done {
    /// Invariants broken, in order of time.
    pub violations: Vec<Violation>,
    /// Why it ended early, if it did.
    pub cut: Option<Cut>,
    /// What was seen.
    pub probed: Probed,
}

impl Job {
    /// Makes the run.
    ///
    /// # Errors
    /// [`RunError`].
    pub fn run(&self, options: RunOptions) -> Result<Done, RunError> {
        let (Outcome { violations, cut, .. }, probed) = run_probed(&self.plan, options, self.probe.clone())?;
        Ok(Done { violations, cut, probed })
    }
}

/// Makes runs.
pub trait Runner {
    /// Makes all of these, in any order and on any threads, and gives what came of each in the order of the jobs; `None`
    /// when it was interrupted.
    fn run(&mut self, jobs: Vec<Job>) -> Option<Vec<Result<Done, RunError>>>;
}

/// Why a sweep has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stopped {
    /// The runner was interrupted.
    #[error("it was interrupted")]
    Interrupted,
    /// The plan as it is does not run to its end.
    #[error("the plan does not finish even without a crash: {0:?}")]
    Cut(Cut),
    /// A run failed.
    #[error(transparent)]
    Run(#[from] RunError),
    /// A node that the plan does not have.
    #[error("there is no {0}")]
    NoNode(NodeId),
}

/// Counts of one depth: of first deaths, or of deaths in a recovery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Level {
    /// Points that were looked at.
    pub points: u64,
    /// Distinct states that each of their deaths could leave, added up.
    pub images: u64,
    /// Runs made: of every one of these states at depth 0, and further down of those not yet run from the same first point.
    pub runs: u64,
    /// Deaths that could leave more states than the limit.
    pub beyond: u64,
    /// Runs whose recovery was not over at quiescence: from there on no fault may strike it.
    pub late: u64,
}

/// Runs that one thing was found in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Broken {
    /// How many.
    pub runs: u64,
    /// The deaths that lead to the first of them.
    pub deaths: Vec<SweptDeath>,
    /// What was seen there, in one line.
    pub saw: String,
}

/// What came of some or all of a sweep. Tallies of parts add up to that of the whole, in any order but for which finding is
/// the first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// By depth.
    pub levels: Vec<Level>,
    /// Invariants broken, by id.
    pub broken: BTreeMap<String, Broken>,
    /// Runs that a limit cut short.
    pub cut: Option<Broken>,
    /// Runs that Groundhog itself failed at, or in which a death did not come as it was foreseen.
    pub failed: Option<Broken>,
}

impl Tally {
    /// The counts of one depth.
    fn level(&mut self, depth: usize) -> &mut Level {
        self.levels.resize(self.levels.len().max(depth + 1), Level::default());
        &mut self.levels[depth]
    }

    /// Adds what came later in the same sweep.
    pub fn add(&mut self, later: Tally) {
        for (depth, Level { points, images, runs, beyond, late }) in later.levels.into_iter().enumerate() {
            let level = self.level(depth);
            level.points += points;
            level.images += images;
            level.runs += runs;
            level.beyond += beyond;
            level.late += late;
        }
        for (invariant, Broken { runs, deaths, saw }) in later.broken {
            self.broken.entry(invariant).or_insert(Broken { runs: 0, deaths, saw }).runs += runs;
        }
        for (mine, theirs) in [(&mut self.cut, later.cut), (&mut self.failed, later.failed)] {
            if let Some(Broken { runs, deaths, saw }) = theirs {
                mine.get_or_insert(Broken { runs: 0, deaths, saw }).runs += runs;
            }
        }
    }

    /// Runs in all.
    pub fn runs(&self) -> u64 {
        self.levels.iter().map(|level| level.runs).sum()
    }

    /// Whether every invariant held in every run, and each run was whole and as it was foreseen.
    pub fn held(&self) -> bool {
        self.broken.is_empty() && self.cut.is_none() && self.failed.is_none()
    }
}
