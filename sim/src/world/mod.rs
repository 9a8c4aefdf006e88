//! The simulated world: nodes with clocks, disks, processors and links, driven by one event queue.
//!
//! Its only inputs are the plan, random values derived from the plan's seed, and the seeded order of tasks.
//!
//! [`World::begin`] creates a world, [`drive`] runs it, and [`World::outcome`] returns the result. Every
//! event passes through [`World::record`] to the ledger, which hashes it and checks the invariants. The
//! submodules add the other methods of [`World`].
//!
//! *True time* is the simulation's own time, which no clock fault affects.

mod access;
mod causes;
pub mod clock;
pub(crate) mod completions;
mod crash_points;
mod crash_triggers;
pub mod disk;
mod disk_calls;
mod disk_faults;
mod disk_timing;
mod drain;
mod driver;
mod events;
mod fault_triggers;
mod faults;
mod finish;
mod footprint;
pub(crate) mod history_tracker;
mod lifecycle;
mod links;
#[cfg_attr(
    not(feature = "default"),
    allow(dead_code, unused_imports, reason = "only the built-in protections use all of it")
)]
pub(crate) mod liveness;
pub(crate) mod logs;
mod machine;
pub mod network;
pub(crate) mod node_copy;
mod node_handle;
pub mod nondeterminism;
pub(crate) mod options;
mod pacer;
pub(crate) mod panics;
pub mod probe;
pub mod processor;
mod quiescence;
mod ready_tasks;
pub(crate) mod recently_accepted;
mod record;
mod resources;
#[cfg_attr(not(feature = "default"), allow(dead_code, reason = "only the built-in stores use all of it"))]
pub(crate) mod restarts;
mod results;
#[cfg(feature = "external")]
pub(crate) mod run_state;
mod second_errors;
mod setup;
mod shared;
pub(crate) mod slab;
mod survival;
mod tasks;
pub(crate) mod timeline;
mod timers;
pub(crate) mod view;

#[doc(hidden)]
pub use crate::compat::renamed::world::*;
pub(crate) use causes::AnswerTo;
#[cfg(feature = "external")]
pub(crate) use disk_faults::CallErrors;

#[cfg(feature = "streams")]
#[doc(hidden)]
pub use crate::compat::paths::world::*;

pub use driver::{drive, stop_all_nodes};
pub use lifecycle::{StateProvider, Status};
pub use links::Direction;
pub use machine::Wait;
pub use node_handle::Node;
pub use shared::Shared;

use self::completions::Slots;
use self::crash_points::CrashPointLister;
use self::disk::Disk;
use self::disk_calls::DiskCallMeta;
use self::disk_timing::DiskQueues;
use self::drain::Drain;
use self::faults::ActiveFaults;
use self::lifecycle::NodeState;
use self::links::HeldFrame;
use self::liveness::{Liveness, Recovery};
use self::network::{Network, UnnoticedClose};
use self::nondeterminism::InjectedNondeterminism;
use self::pacer::Pacer;
use self::ready_tasks::ReadyTasks;
use self::record::LinkDelays;
use self::resources::ResourceAudit;
use self::results::ExposedResults;
use self::timeline::{QueueEntry, Timeline};
use self::timers::Timer;
use self::view::{DiskView, Explanations};
use crate::executor;
use crate::ledger::Ledger;
use crate::ledger::actor::Actor;
use crate::metrics::{CapacityMeter, Meter, UnseenRecovery};
use crate::plan::Plan;
use crate::plan::script::IneffectiveItems;
use crate::protection::Protected;
use crate::sorted::SortedMap;
use crate::units::{NodeId, SimTime};
use bytes::Bytes;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskPath};
use std::any::Any;
use std::sync::{Arc, Mutex, Weak};

/// The directory that exists on a node's disk before its first boot. Programs create their files below it.
pub const DATA_DIRECTORY: &str = "data";

/// Everything that exists in one run.
pub struct World {
    pub(crate) plan: Arc<Plan>,
    protection_state: Box<dyn Any + Send>,
    /// The world's reference to itself, from which it creates [`Shared`] handles.
    shared: Weak<Mutex<Option<Box<World>>>>,
    ready_tasks: Arc<ReadyTasks>,
    executor: executor::Handle,
    /// The event queue and the current time.
    pub(crate) timeline: Timeline,
    nodes: Vec<NodeState>,
    disks: Vec<Disk>,
    network: Network,
    /// Frames held for stalled receivers, by direction and channel.
    held_frames: SortedMap<(Direction, u8), Vec<HeldFrame>>,
    faults: ActiveFaults,
    pub(crate) ineffective: IneffectiveItems,
    ledger: Ledger,
    /// Measures throughput and latency, if the protection supports that.
    meter: Option<Meter>,
    /// Measures restarts, the backlog, and the use of cores and disks.
    capacity: CapacityMeter,
    /// Schedules the messages of steady traffic.
    pacer: Pacer,
    /// The number of clock adjustments on all nodes. Code that relies on an earlier reading of a clock
    /// compares this count to detect a change.
    clock_changes: u64,
    /// The disk operations in flight, and the results that their tasks have not collected yet. Each entry of
    /// a `Slots` works like a one-shot channel from the world to a waiting task.
    disk_calls: Slots<DiskCallMeta, Result<DiskAnswer, DiskError>>,
    latest_large_write: Bytes,
    disk_queues: SortedMap<NodeId, DiskQueues>,
    timers: Slots<Timer, ()>,
    /// Connections that one end has closed without the other end noticing yet.
    unnoticed_closes: Slots<UnnoticedClose, ()>,
    quiesced: bool,
    /// Tracks each node's restarts and failures to start.
    pub(crate) recovery: Recovery,
    /// Until when faults have delayed the frames between each pair of nodes.
    link_delays: LinkDelays,
    /// The causes that invariants have given for their violations.
    explanations: Explanations,
    /// Present if the invariant `engine/resources` is checked.
    resource_audit: Option<ResourceAudit>,
    /// Present if the invariant `store/restart` is checked.
    restart_audit: Option<Box<restarts::RestartAudit>>,
    /// Whether the disk operations of a node that is not ready yet take practically no time.
    has_instant_boots: bool,
    /// Present once the run has passed its planned end with unfinished work.
    drain: Option<Drain>,
    pub(crate) liveness: Box<Liveness>,
    /// What a second run could probe. It is filled when the outcome is taken.
    pub(crate) unseen_recoveries: Vec<UnseenRecovery>,
    /// Set at the end of a run that keeps it.
    pub(crate) message_log: Option<crate::metrics::MessageLog>,
    /// Whether the run ended with work in progress, which is then not a violation.
    is_abandoned: bool,
    /// The latest time given to [`World::await_until`].
    progress_at: SimTime,
    /// The latest arrival time of any frame sent so far. After it, no frame is in flight.
    last_arrival_due: SimTime,
    ended: bool,
    /// What a timeline names as the cause of an event: the task being polled, or else the latest queue entry.
    /// Tracked only if the ledger lists its events for a timeline.
    actor: Actor,
    /// Injected to test the determinism check.
    nondeterminism: Option<Arc<InjectedNondeterminism>>,
    /// The directory of the record store on each node's disk.
    store_root: DiskPath,
    /// Why the run was aborted, such as the message of a panic in the simulator.
    pub(crate) failure: Option<String>,
    /// Lists crash points, if the run is part of a crash sweep.
    lister: Option<Box<CrashPointLister>>,
    node_copier: Option<Box<node_copy::NodeCopier>>,
    #[cfg(feature = "external")]
    parts: Weak<run_state::Parts>,
    results: Option<ExposedResults>,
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

    /// Stops every node at the end of the run, without recording events.
    fn kill_all(&mut self) {
        for state in &mut self.nodes {
            state.status = Status::Down;
            state.incarnation.mark_ended();
            self.executor.kill(state.executor);
        }
    }

    /// True simulated time.
    pub fn now(&self) -> SimTime {
        self.timeline.now()
    }

    /// Ends the run without an outcome. The first cause is reported.
    pub(crate) fn abort(&mut self, cause: String) {
        self.failure.get_or_insert(cause);
        self.ended = true;
    }

    #[cfg(feature = "external")]
    pub(crate) const fn is_aborted(&self) -> bool {
        self.failure.is_some()
    }

    /// Ends the run if it has a violation and its faults have ended. In a minimal case, only the invariant
    /// that it shows counts.
    #[cfg(feature = "external")]
    pub(crate) fn end_if_failed(&mut self) {
        let counts = |invariant: &str| self.plan.shows.as_ref().is_none_or(|shown| shown == invariant);
        let has_failed = self.ledger.violations().iter().any(|violation| counts(violation.invariant));
        if has_failed && self.now().as_us() >= self.plan.quiesce_us {
            self.is_abandoned = true;
            self.ended = true;
        }
    }

    pub(crate) fn view(&self) -> DiskView<'_> {
        DiskView::new(&self.disks, &self.nodes, &self.store_root)
            .with_fault_record(&self.link_delays, &self.explanations)
    }

    fn node(&mut self, node: NodeId) -> &mut NodeState {
        &mut self.nodes[node.index()]
    }

    pub(crate) fn shared(&self) -> Shared {
        Shared(self.shared.upgrade().expect("the driver holds the world while it exists"))
    }
}
