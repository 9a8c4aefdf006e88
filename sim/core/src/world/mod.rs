//! The simulated world: nodes with clocks, disks, processors and links, driven by one event queue.
//!
//! Its only inputs are the plan, random values derived from the plan's seed, and the seeded order of tasks.
//!
//! [`World::begin`] creates a world, [`drive`] runs it, and [`World::outcome`] returns the result. Every
//! event passes through [`World::record`] to the ledger, which hashes it and checks the invariants. The
//! world connects its parts, and calls the protection and the ledger.
//!
//! | Folder | Contents |
//! |---|---|
//! | `storage` | The calls on each [`disk`], with their timing and faults. `disk_calls` connects them to the world. |
//! | `links` | The frames in the [`network`]. `frames` connects them to the world. |
//! | `nodes` | Boots, crashes, tasks, timers and processors |
//! | `faults` | When the plan's faults begin and end |
//! | `checks` | Liveness, leaks and restarts, and what invariants see of the world |
//! | `sweeps` | The lists of crash points |
//!
//! *True time* is the simulation's own time, which no clock fault affects.

mod access;
mod causes;
pub mod checks;
pub mod clock;
mod cluster;
pub(crate) mod completions;
pub mod disk;
mod disk_calls;
mod driver;
mod end;
mod events;
mod faults;
mod finish;
mod frames;
mod links;
pub(crate) mod logs;
mod meters;
pub mod network;
pub mod nodes;
pub mod nondeterminism;
pub mod options;
mod pacer;
pub mod queue;
pub mod recently_accepted;
pub mod run_state;
mod setup;
mod shared;
pub mod slab;
mod storage;
mod sweeps;
pub(crate) mod timeline;

pub(crate) use causes::AnswerTo;
pub use checks::liveness;
pub use checks::restarts;
pub use checks::view;
pub(crate) use nodes::node_copy;
pub use nodes::panics;
pub use storage::CallErrors;
pub(crate) use sweeps::history_tracker;

pub use driver::{drive, stop_all_nodes};
pub use links::Direction;
pub use nodes::handle::Node;
pub use nodes::machine::Wait;
#[cfg(test)]
pub use nodes::processor;
pub use nodes::{StateProvider, Status};
pub use shared::Shared;
pub use sweeps::probe;

use self::checks::Audits;
use self::checks::liveness::Liveness;
use self::end::RunEnd;
use self::faults::ActiveFaults;
use self::links::Links;
use self::meters::Meters;
use self::nodes::NodeState;
use self::nodes::node_copy::NodeCopier;
use self::nodes::tasks::Tasks;
use self::nodes::timers::Timers;
use self::pacer::Pacer;
use self::storage::Storage;
use self::sweeps::crash_points::CrashPointLister;
use self::timeline::{QueueEntry, Timeline};
use self::view::DiskView;
use crate::ledger::Ledger;
use crate::plan::Plan;
use crate::protection::Protected;
use crate::units::{NodeId, SimTime};
use std::any::Any;
use std::sync::Arc;

/// The directory that exists on a node's disk before its first boot. Programs create their files below it.
pub const DATA_DIRECTORY: &str = "data";

/// Everything that exists in one run. Each part is defined in the module that owns it.
pub struct World {
    pub plan: Arc<Plan>,
    protection_state: Box<dyn Any + Send>,
    /// The real processes of an external program.
    parts: std::sync::Weak<run_state::Parts>,

    // What is simulated.
    /// The event queue and the current time.
    pub(crate) timeline: Timeline,
    nodes: Vec<NodeState>,
    tasks: Tasks,
    timers: Timers,
    storage: Storage,
    links: Links,
    pub faults: ActiveFaults,
    /// Schedules the messages of steady traffic.
    pub pacer: Pacer,
    pub end: RunEnd,

    // What checks and measures it.
    ledger: Ledger,
    audits: Audits,
    pub liveness: Box<Liveness>,
    pub(crate) meters: Meters,
    /// Lists the crash points, in a run of a sweep.
    lister: Option<Box<CrashPointLister>>,
    pub(crate) node_copier: Option<Box<NodeCopier>>,
}

impl World {
    /// Schedules a boot, which has no effect if the node is up at that time.
    pub fn boot_at(&mut self, at: SimTime, node: NodeId) {
        self.timeline.schedule(at, QueueEntry::Boot(node));
    }

    /// Schedules repetition `ordinal` of the action at this index of the plan. Has no effect on steady
    /// traffic, which the world schedules itself.
    pub fn act_again(&mut self, at: SimTime, index: u32, ordinal: u32) {
        if !self.pacer.controls(index) {
            self.pacer.overdue.schedule(at, index, ordinal, &mut self.timeline);
        }
    }

    /// Schedules a call to [`Protection::due`](crate::protection::Protection::due) with `number`, which the
    /// protection chooses to identify the timer. If `node` is given, the call waits while that node's machine
    /// is paused.
    pub fn due_at(&mut self, at: SimTime, node: Option<NodeId>, number: u32) {
        self.timeline.schedule(at, QueueEntry::Own { node, number });
    }

    pub(crate) fn protection(&self) -> Protected {
        self.plan.protection
    }

    /// The protection's own state for this run.
    ///
    /// # Panics
    /// If the state is not a `T`.
    #[inline]
    pub fn protection_state<T: Any>(&self) -> &T {
        self.protection_state.downcast_ref().expect("a run has one protection")
    }

    /// Like [`World::protection_state`], but mutable.
    ///
    /// # Panics
    /// If the state is not a `T`.
    #[inline]
    pub fn protection_state_mut<T: Any>(&mut self) -> &mut T {
        self.protection_state.downcast_mut().expect("a run has one protection")
    }

    /// True simulated time.
    pub fn now(&self) -> SimTime {
        self.timeline.now()
    }

    pub fn view(&self) -> DiskView<'_> {
        DiskView::of_world(&self.storage, &self.nodes, &self.links, &self.audits)
    }

    fn node(&mut self, node: NodeId) -> &mut NodeState {
        &mut self.nodes[node.index()]
    }
}
