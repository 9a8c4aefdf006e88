//! The simulated world: nodes with clocks, disks, processors and links, driven by one event queue.
//!
//! Its only inputs are the plan, random values derived from the plan's seed, and the seeded order of tasks.
//!
//! [`World::begin`] creates a world, [`drive`] runs it, and [`World::outcome`] returns the result. Every
//! event passes through [`World::record`] to the ledger, which hashes it and checks the invariants. The
//! submodules add the other methods of [`World`].
//!
//! An *incarnation* (`Life`) is the time from one boot of a node to its next crash. *Quiescence* is the
//! moment at which all faults end. *True time* is the simulation's own time, which no clock fault affects.

mod access;
pub mod clock;
pub(crate) mod completions;
mod crash_triggers;
pub mod disk;
mod disk_calls;
mod disk_timing;
mod drain;
mod driver;
mod faults;
mod footprint;
mod lifecycle;
mod links;
pub(crate) mod logs;
mod machine;
pub mod network;
pub mod nondeterminism;
pub(crate) mod options;
mod pacer;
pub(crate) mod panics;
pub mod probe;
pub mod processor;
mod readiness;
pub(crate) mod recently_accepted;
mod record;
mod resources;
pub(crate) mod slab;
mod survival;
mod tasks;
pub(crate) mod timeline;
mod timers;
pub(crate) mod view;

#[doc(hidden)]
pub use crate::compat::renamed::world::*;

#[cfg(feature = "streams")]
#[doc(hidden)]
pub use crate::compat::paths::world::*;

pub use driver::{drive, stop_all_nodes};
pub use lifecycle::{Node, StateProvider, Status};
pub use links::Direction;
pub use machine::Wait;

use self::completions::Slots;
use self::disk::{Disk, DiskConfig};
use self::disk_calls::DiskCallMeta;
use self::disk_timing::DiskQueues;
use self::drain::Drain;
use self::faults::ActiveFaults;
use self::lifecycle::NodeState;
use self::links::HeldFrame;
use self::network::{Network, UnnoticedClose};
use self::nondeterminism::InjectedNondeterminism;
use self::options::RunOptions;
use self::pacer::Pacer;
use self::probe::{Probe, Prober};
use self::record::LinkDelays;
use self::resources::ResourceAudit;
use self::tasks::ReadyTasks;
use self::timeline::{QueueEntry, Timeline};
use self::timers::Timer;
use self::view::{DiskView, Explanations};
use crate::executor;
use crate::ledger::actor::Actor;
use crate::ledger::effects::Explanation;
use crate::ledger::event::{Event, Observation};
use crate::ledger::{Ledger, LedgerOptions};
use crate::metrics::{CapacityMeter, Gauge, Meter};
use crate::outcome::{Cut, Outcome, Violation};
use crate::plan::{Plan, PlanError, When};
use crate::protection::{Protected, Setup};
use crate::recovery::{READY, RESOURCES, Recovery};
use crate::sorted::SortedMap;
use crate::units::{NodeId, SimTime};
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskPath};
use groundhog_engine::store::frame;
use groundhog_engine::store::name::FileName;
use std::any::Any;
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// The directory that exists on a node's disk before its first boot. Programs create their files below it.
pub const DATA_DIRECTORY: &str = "data";

/// A handle to the world, shared by the driver and all machines. The *driver* is the loop that runs the event
/// queue. A *machine* is the host through which a node's code reaches the world. A run has one thread, so the
/// lock is never contended.
#[derive(Clone)]
pub struct Shared(Arc<Mutex<Option<Box<World>>>>);

impl Shared {
    /// Calls `operation` with the world. The lock is not reentrant, so `operation` must not call back into a
    /// machine.
    ///
    /// # Panics
    /// If the run is over and the world has been released.
    pub fn with<T>(&self, operation: impl FnOnce(&mut World) -> T) -> T {
        self.try_with(operation).expect("a node's handle was used after its run had ended")
    }

    /// Like [`Shared::with`], for code that a destructor can reach after the world has been released.
    fn try_with<T>(&self, operation: impl FnOnce(&mut World) -> T) -> Option<T> {
        // Ignore poisoning so that destructors still run. The driver reports the panic as a simulator defect.
        self.0.lock().unwrap_or_else(PoisonError::into_inner).as_deref_mut().map(operation)
    }

    /// Frees the world, even if node code has leaked a handle to it or holds one in a reference cycle.
    pub(crate) fn release(&self) {
        // These closures own node state, whose destructors may still call into the world.
        let callbacks: Vec<StateProvider> =
            self.with(|world| world.nodes.iter_mut().filter_map(|node| node.state_provider.take()).collect());
        drop(callbacks);
        // The lock must be free while the world is dropped, for the same reason.
        let world = self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        drop(world);
    }

    /// Whether the simulator itself has panicked, so that the world's state cannot be trusted.
    pub fn is_broken(&self) -> bool {
        self.0.is_poisoned()
    }
}

/// Everything that exists in one run.
pub struct World {
    pub(crate) plan: Arc<Plan>,
    /// The protection's own state for this run.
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
    ledger: Ledger,
    /// Measures throughput and latency, if the protection supports that.
    meter: Option<Meter>,
    /// Measures restarts, the backlog, and the use of cores and disks.
    capacity: CapacityMeter,
    /// Schedules the messages of steady traffic.
    pacer: Pacer,
    /// How often a clock was adjusted, which invalidates predictions of wall time.
    clock_changes: u64,
    /// The disk operations in flight, and the results that their tasks have not collected yet.
    disk_calls: Slots<DiskCallMeta, Result<DiskAnswer, DiskError>>,
    disk_queues: SortedMap<NodeId, DiskQueues>,
    timers: Slots<Timer, ()>,
    /// Connections that one end has closed without the other end noticing yet.
    unnoticed_closes: Slots<UnnoticedClose, ()>,
    /// Whether all faults have ended.
    quiesced: bool,
    /// Tracks each node's restarts and failures to start.
    recovery: Recovery,
    /// Until when faults have delayed the frames between each pair of nodes.
    link_delays: LinkDelays,
    /// The causes that invariants have given for their violations.
    explanations: Explanations,
    /// Whether the invariant `recovery/ready` is checked.
    checks_readiness: bool,
    /// Present if the invariant `engine/resources` is checked.
    resource_audit: Option<ResourceAudit>,
    /// Whether the disk operations of a node that is not ready yet take practically no time.
    has_instant_boots: bool,
    /// Present once the run has passed its planned end with work in progress.
    drain: Option<Drain>,
    /// The latest arrival time of any frame sent so far.
    last_arrival_due: SimTime,
    ended: bool,
    /// The task being polled, or else the latest queue entry. Tracked only if the ledger has a sink.
    actor: Actor,
    /// Injected to test the determinism check.
    nondeterminism: Option<Arc<InjectedNondeterminism>>,
    /// The directory of the record store on each node's disk.
    store_root: DiskPath,
    /// Why the run was aborted, such as the message of a panic in the simulator.
    pub(crate) failure: Option<String>,
    /// Lists crash points, if the run is part of a crash sweep.
    prober: Option<Box<Prober>>,
}

impl World {
    /// Creates the world at time zero, with every node about to boot. `probe` selects crash points to
    /// inspect.
    ///
    /// # Errors
    /// [`PlanError`] if the plan is invalid.
    pub fn begin(
        plan: Arc<Plan>,
        executor: executor::Handle,
        options: RunOptions,
        nondeterminism: Option<InjectedNondeterminism>,
        probe: Option<Probe>,
    ) -> Result<Shared, PlanError> {
        let LedgerOptions { invariants: selected_invariants, unhashed, sink } = options.ledger;
        let Setup { kept: protection_state, store_root, gives_out: externally_visible_events, readers } =
            plan.protection.set_up(&plan, &selected_invariants)?;
        let nodes = plan.nodes.iter().map(|node| NodeState::new(node, executor::add_node(&executor)));
        let nodes = nodes.collect();
        let ledger = Ledger::new(readers, unhashed, sink);
        // Only a protection with an instrument, which measures its messages, supports steady traffic.
        let instrument = plan.protection.instrument(&plan);
        let pacer = if instrument.is_some() { Pacer::new(&plan) } else { Pacer::default() };
        let meter = instrument.map(|instrument| Meter::new(instrument, &plan, pacer.window.clone()));
        let audits_resources = plan.protection.vocabulary().invariants.contains(&RESOURCES)
            && selected_invariants.takes(RESOURCES.id, RESOURCES.kind);
        let world = Arc::new_cyclic(|shared| {
            Mutex::new(Some(Box::new(World {
                protection_state,
                shared: shared.clone(),
                ready_tasks: ReadyTasks::new(options.poll_budget, ledger.needs_actor()),
                executor,
                timeline: Timeline::default(),
                nodes,
                disks: plan.nodes.iter().map(|_| new_disk(&plan, &store_root)).collect(),
                network: Network::new(plan.seed, plan.nodes.len(), &plan.links),
                held_frames: SortedMap::new(),
                faults: ActiveFaults::new(&plan),
                ledger,
                meter,
                capacity: CapacityMeter::new(&plan, pacer.window.clone()),
                pacer,
                clock_changes: 0,
                disk_calls: Slots::default(),
                disk_queues: SortedMap::new(),
                timers: Slots::default(),
                unnoticed_closes: Slots::default(),
                quiesced: false,
                recovery: Recovery::new(&plan),
                link_delays: LinkDelays::default(),
                explanations: Explanations::default(),
                checks_readiness: selected_invariants.takes(READY.id, READY.kind),
                resource_audit: audits_resources.then(ResourceAudit::default),
                has_instant_boots: plan.protection.has_instant_boots(&plan),
                drain: None,
                last_arrival_due: SimTime(0),
                ended: false,
                actor: Actor::World("nothing was due yet"),
                nondeterminism: nondeterminism.map(Arc::new),
                store_root,
                failure: None,
                prober: probe.map(|probe| Box::new(Prober::new(probe, externally_visible_events))),
                plan,
            })))
        });
        let shared = Shared(world);
        shared.with(World::schedule_plan);
        Ok(shared)
    }

    /// Schedules the first boots, the plan's timed faults and actions, quiescence and the end.
    fn schedule_plan(&mut self) {
        for node in (0..).map(NodeId).take(self.nodes.len()) {
            self.timeline.schedule(SimTime(0), QueueEntry::Boot(node));
        }
        let plan = Arc::clone(&self.plan);
        for (index, fault) in (0..).zip(&plan.faults) {
            if let When::Time { us } = fault.at {
                self.timeline.schedule(SimTime::from_us(us), QueueEntry::FaultBegin(index));
            }
        }
        for (index, _) in (0..).zip(&plan.actions) {
            // The pacer schedules the actions that are steady traffic.
            if self.pacer.controls(index) {
                self.pacer.schedule_next(index, &mut self.timeline);
            } else {
                let first_us = plan.protection.first_due_us(self, index);
                self.timeline.schedule(SimTime::from_us(first_us), QueueEntry::Act { index, ordinal: 0 });
            }
        }
        self.timeline.schedule(SimTime::from_us(self.plan.quiesce_us), QueueEntry::Quiesce);
        self.timeline.schedule(SimTime::from_us(self.plan.end_us), QueueEntry::End);
    }

    /// Schedules a boot, which has no effect if the node is up at that time.
    pub fn boot_at(&mut self, at: SimTime, node: NodeId) {
        self.timeline.schedule(at, QueueEntry::Boot(node));
    }

    /// Schedules repetition `ordinal` of the action at this index of the plan. Has no effect on steady
    /// traffic, which the world schedules itself.
    pub fn act_again(&mut self, at: SimTime, index: u32, ordinal: u32) {
        if !self.pacer.controls(index) {
            self.timeline.schedule(at, QueueEntry::Act { index, ordinal });
        }
    }

    /// Schedules a call to [`Protection::due`](crate::protection::Protection::due) with `number`. If `node`
    /// is given, the call waits while that node's machine is paused.
    pub fn due_at(&mut self, at: SimTime, node: Option<NodeId>, number: u32) {
        self.timeline.schedule(at, QueueEntry::Own { node, number });
    }

    /// The protection of the plan.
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

    /// Records an event. Events after the end of the run, such as those from destructors, are ignored.
    pub fn record(&mut self, event: &Event<'_>) {
        if self.ended {
            return;
        }
        self.recovery.event(self.timeline.now(), event);
        if let Some(prober) = &mut self.prober {
            prober.event(self.timeline.now(), event);
        }
        let view = DiskView::new(&self.disks, &self.nodes, &self.store_root)
            .with_fault_record(&self.link_delays, &self.explanations);
        self.ledger.record(self.timeline.now(), event, &self.actor, &view);
        let wall_now = |node: NodeId| self.nodes[node.index()].clock.wall_now(self.timeline.now());
        let clocks_differ = |node, peer| wall_now(node) != wall_now(peer);
        self.capacity.event(self.timeline.now(), event, clocks_differ);
        if let Some(meter) = &mut self.meter {
            // A message is settled once it has been delivered or lost. A closed-loop sender then sends
            // another in its place.
            for settled in meter.event(self.timeline.now(), event) {
                self.pacer.replace_settled(settled, &mut self.timeline);
            }
            self.capacity.set_backlog(self.timeline.now(), meter.backlog());
        }
    }

    /// Records the current value of a gauge that no event reports. This does not change the fingerprint.
    pub fn sample(&mut self, gauge: Gauge, _node: NodeId, value: u64) {
        if let Some(meter) = &mut self.meter {
            meter.sample(self.timeline.now(), gauge, value);
        }
    }

    /// Records a protection-specific observation.
    pub fn see(&mut self, event: &dyn Observation) {
        self.record(&Event::Seen { event });
    }

    /// Shows a value to the checkers without recording an event.
    pub(crate) fn observe(&mut self, node: NodeId, value: &dyn Any) {
        if !self.ended {
            let view = DiskView::new(&self.disks, &self.nodes, &self.store_root)
                .with_fault_record(&self.link_delays, &self.explanations);
            self.ledger.observe(self.timeline.now(), node, value, &view);
        }
    }

    /// Finishes the checks and metrics, and returns the run's outcome. `cut` is why it ended early, if it
    /// did.
    pub fn outcome(&mut self, cut: Option<Cut>) -> Outcome {
        // Let the protection record its final events, which `record` would ignore after the end.
        self.ended = false;
        self.protection().over(self);
        self.ended = true;
        let view = DiskView::new(&self.disks, &self.nodes, &self.store_root)
            .with_fault_record(&self.link_delays, &self.explanations);
        // End-of-run checks would misjudge a run that stopped with work in progress.
        let is_complete = cut.is_none() && !self.drain.as_ref().is_some_and(Drain::is_abandoned);
        let mut outcome = Outcome { cut, ..self.ledger.finish(self.timeline.now(), &view, is_complete) };
        // Omit the faults that began but never had an effect.
        outcome.fault_spans.retain(|span| !self.faults.without_effect.contains(&span.fault));
        if is_complete && self.checks_readiness {
            self.check_readiness(&mut outcome);
        }
        if is_complete {
            self.audit_resources();
        }
        self.report_resources(&mut outcome);
        if let Some(drain) = &self.drain {
            drain.report(&mut outcome);
        }
        if let Some(nondeterminism) = &self.nondeterminism {
            nondeterminism.alter_outcome(&mut outcome);
        }
        if let Some(meter) = self.meter.take() {
            meter.finish(&mut outcome, |memory_per_record| {
                footprint::metric(&self.disks, &self.store_root, memory_per_record)
            });
        }
        self.capacity.finish(
            &self.plan,
            self.timeline.now(),
            &self.faults.without_effect,
            &mut outcome.figures,
        );
        outcome
    }

    /// Explains each violation of the run's outcome.
    pub(crate) fn explain(&self, outcome: &Outcome) -> Vec<Explanation> {
        let explanations = self.explanations.borrow();
        let explanation_of = |violation: &Violation| {
            let entry = explanations.iter().find(|(explained, _)| explained == violation);
            entry.map_or_else(Explanation::default, |(_, explanation)| explanation.clone())
        };
        outcome.violations.iter().map(explanation_of).collect()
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

    fn node(&mut self, node: NodeId) -> &mut NodeState {
        &mut self.nodes[node.index()]
    }

    pub(crate) fn shared(&self) -> Shared {
        Shared(self.shared.upgrade().expect("the driver holds the world while it exists"))
    }
}

/// A node's disk before its first boot.
fn new_disk(plan: &Plan, store_root: &DiskPath) -> Disk {
    let capacity = plan.profile.disk_capacity_bytes;
    let mut disk = Disk::new(DiskConfig {
        profile: plan.profile.disk,
        capacity_bytes: (capacity > 0).then_some(capacity),
        directories: vec![DiskPath::new(DATA_DIRECTORY)],
        // Reads the generation from the header of a stored record.
        tag: |bytes| frame::check(bytes).ok().map(|header| header.generation.0),
    });
    // Count the records of the store for its metrics.
    disk.count_files(store_root.clone(), |name| matches!(FileName::parse(name), FileName::Record(_)));
    if let Some(model) = plan.disk_model() {
        disk.set_model(model, plan.seed);
    }
    disk.set_crash_model(plan.crash_model());
    if plan.profile.disk_ignores_case {
        disk.ignore_case();
    }
    disk
}
