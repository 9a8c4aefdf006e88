//! A sweep's request for the crash points of one incarnation, and its results: the disk states that each can leave.
//! The public names here are released, and have nothing to do with the probes that measure a recovery.
//!
//! The crash points of an incarnation are the phases of its disk operations, the steps that the engine
//! reports while it commits or opens its store, and the results that it exposes.
//!
//! Each point also has a digest of the node's *externally visible* events so far, such as passing a message
//! to the application. Two crashes that leave the same image are not equivalent if these events differ: after
//! only one of them, acting on that message would be a repeat.
//!
//! Listing them changes no event, and a plan can reproduce every listed point and state.

use crate::plan::{Survivors, When};
use crate::units::{FaultId, Life, NodeId, SimTime};
use crate::world::disk::State;
use std::collections::BTreeMap;
use std::ops::Range;

/// Selects extra crash points to inspect during a run. Crashes whose survivors the plan lists are always
/// inspected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Probe {
    /// The incarnation whose crash points are listed.
    pub life: Option<ProbedIncarnation>,
}

/// An incarnation whose crash points are listed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbedIncarnation {
    /// The node.
    pub node: NodeId,
    /// The incarnation.
    pub life: Life,
    /// Whether to list only the startup, until the node's engines are open. Otherwise the listing continues
    /// until quiescence.
    pub opening: bool,
    /// The indices of the points at which to compute the possible disk states.
    pub images_of: Range<u64>,
    /// Whether to report each state only at the first point that can leave it.
    pub once: bool,
    /// The maximum number of states to enumerate for one crash.
    pub most_images: usize,
}

/// The results of a [`Probe`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Probed {
    /// The crash points, in order of occurrence.
    pub points: Vec<Point>,
    /// The crashes whose survivors the plan lists, in order of occurrence.
    pub deaths: Vec<ObservedCrash>,
    /// Whether quiescence came before the engines were open. It is set only if
    /// [`ProbedIncarnation::opening`] is. The rest of the startup then has no crash points, because no fault
    /// may follow quiescence.
    pub late: bool,
}

/// A point at which the incarnation could crash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Point {
    /// The trigger that makes a crash strike here.
    pub at: When,
    /// True simulated time.
    pub time: SimTime,
    /// A digest of the incarnation's externally visible events so far, or 0 if there were none.
    pub given_out: u128,
    /// The plan's own crashes that strike at this point.
    pub own: Vec<FaultId>,
    /// What a process crash would leave.
    pub process: CrashImages,
    /// What a power failure would leave.
    pub power: CrashImages,
}

/// The disk states that one crash could leave.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CrashImages {
    /// The number of distinct states.
    pub seen: u64,
    /// The states. With [`ProbedIncarnation::once`], only those that no earlier point could leave.
    pub images: BTreeMap<State, Survivors>,
    /// Whether states were omitted because of a limit.
    pub more: bool,
}

/// The result of a crash whose survivors the plan lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObservedCrash {
    /// The crash's id.
    pub fault: FaultId,
    /// The number of unflushed changes that the crash either kept or lost.
    pub of: u32,
    /// The disk state that it left.
    pub state: State,
}
