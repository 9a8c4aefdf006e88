//! Boots and crashes of nodes.
//!
//! A crashed incarnation runs no further code. A process crash keeps the wall clock and the page cache. A
//! power failure keeps durable data and an arbitrary part of the rest.

use super::clock::Clock;
use super::disk::{Disk, Request};
use super::machine::SimMachine;
use super::panics::Panic;
use super::processor::Processor;
use super::record::NodeRecord;
use super::survival::Survival;
use super::tasks::IncarnationState;
use super::timeline::Due;
use super::{Shared, World};
use crate::executor;
use crate::ledger::actor::Task;
use crate::ledger::event::{Event, LastStep};
use crate::plan::{Death, Fault, FaultKind, NodePlan};
use crate::units::{Life, NodeId};
use futures_util::future::BoxFuture;
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskPath};
use groundhog_engine::host::observe::{CommitEvent, Step};
use std::any::Any;
use std::sync::Arc;

/// The delay before a node restarts after it failed to open or panicked.
const REOPEN_AFTER_US: u64 = 50_000;

/// The stage of a node's lifecycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// It is not running.
    Down,
    /// Its engines are opening.
    Opening,
    /// It has finished starting.
    Ready,
}

/// A callback that returns the state that a node publishes to invariants, or `None` while it is unavailable.
pub type StateProvider = Box<dyn Fn() -> Option<Box<dyn Any>> + Send>;

/// The handle through which a protection's code uses one incarnation of a node. Cheap to clone for each task.
#[derive(Clone)]
pub struct Node {
    host: Host,
    machine: SimMachine,
}

impl Node {
    /// The node's id.
    pub const fn id(&self) -> NodeId {
        self.machine.node
    }

    /// The incarnation.
    pub const fn life(&self) -> Life {
        self.machine.life
    }

    /// The host on which an engine opens: the node's clocks, disk and processor.
    pub const fn host(&self) -> &Host {
        &self.host
    }

    /// Inspects the node's disk without an event, a fault or simulated time. `inspect` must not call back into the node.
    /// A node that does this before it is ready counts as having read all damage on the disk.
    pub fn inspect_disk<T>(&self, inspect: impl FnOnce(&Disk) -> T) -> T {
        self.shared().with(|world| {
            world.record_inspection(self.id());
            inspect(&world.disks[self.id().index()])
        })
    }

    /// Gives a second name to a file. [`Host`] has no such operation.
    #[cfg_attr(
        not(feature = "external"),
        expect(dead_code, reason = "only external programs make hard links")
    )]
    pub(crate) async fn link(&self, from: DiskPath, to: DiskPath) -> Result<(), DiskError> {
        self.machine.submit(Request::Link { from, to }).await.map(drop)
    }

    /// The world that the node belongs to.
    pub const fn shared(&self) -> &Shared {
        &self.machine.shared
    }

    /// Spawns a task, which runs until it finishes or the node crashes.
    pub fn start(&self, task: Task, run: BoxFuture<'static, ()>) {
        self.machine.start(task, run);
    }

    /// Marks the node as ready, connects it and starts its workload. `asked` publishes its state to
    /// invariants.
    pub fn ready(&self, asked: Option<StateProvider>) {
        let (node, life) = (self.id(), self.life());
        self.alive(|world| {
            let state = world.node(node);
            state.status = Status::Ready;
            state.during = None;
            state.asked = asked;
            state.lasting_engine_tasks = state.state.engine_tasks();
            world.record(&Event::Ready { node, life });
            for connection in world.network.ready(node) {
                world.connected(node, connection);
            }
            world.protection().ready(world, node);
            world.resume_crashes(node);
        });
    }

    /// Reports that the engines failed to open. The process exits and restarts a little later. `reason` is in
    /// kebab case.
    pub fn open_failed(&self, reason: &'static str) {
        let (node, life) = (self.id(), self.life());
        self.alive(|world| {
            world.record(&Event::OpenFailed { node, life, reason });
            world.crash_and_reboot(node, Death::Process, REOPEN_AFTER_US);
        });
    }

    /// Calls `act` with the world, unless this incarnation has ended.
    pub fn alive<T>(&self, act: impl FnOnce(&mut World) -> T) -> Option<T> {
        self.machine.alive(act)
    }
}

/// The world's state for one node.
pub struct NodeState {
    pub(crate) life: Life,
    pub(crate) status: Status,
    pub(crate) state: Arc<IncarnationState>,
    pub(crate) executor: executor::NodeId,
    pub(crate) clock: Clock,
    pub(crate) processor: Processor,
    /// Queue entries that came due while the machine was paused. They are kept across a crash, because some
    /// may concern the next incarnation.
    pub(crate) held: Vec<Due>,
    /// How the previous incarnation ended.
    last_death: Option<Death>,
    /// The first incarnation to see the most recently restored backup.
    pub(super) restored_for: Option<Life>,
    /// The number of this incarnation's next disk operation.
    pub(super) next_operation: u64,
    /// The engine's latest step, while a batch is being written or the store is being opened.
    pub(crate) during: Option<LastStep>,
    /// Whether a batch has collected transitions and is not being written yet.
    pub(crate) gathering: bool,
    /// The plan index of the fault that ends when the node next boots.
    pub(crate) down_for: Option<usize>,
    /// Returns the state that this incarnation publishes. `None` until it is ready.
    pub(crate) asked: Option<StateProvider>,
    /// The engine's tasks when the node became ready, and those that the application has since blocked for good.
    pub(super) lasting_engine_tasks: u64,
    pub(super) record: NodeRecord,
}

impl NodeState {
    /// A node that has not booted yet.
    pub fn new(plan: &NodePlan, executor: executor::NodeId) -> Self {
        Self {
            life: Life(0),
            status: Status::Down,
            state: Arc::default(),
            executor,
            clock: Clock::new(plan.clock),
            processor: Processor::new(plan.cores),
            held: Vec::new(),
            last_death: None,
            restored_for: None,
            next_operation: 0,
            during: None,
            gathering: false,
            down_for: None,
            asked: None,
            lasting_engine_tasks: 0,
            record: NodeRecord::new(&Clock::new(plan.clock)),
        }
    }

    /// Whether the machine is off.
    pub(super) fn is_without_power(&self) -> bool {
        self.status == Status::Down && self.last_death == Some(Death::Power)
    }
}

impl World {
    /// Whether this incarnation of the node is running.
    pub fn is_alive(&self, node: NodeId, life: Life) -> bool {
        let state = &self.nodes[node.index()];
        state.life == life && state.status != Status::Down
    }

    /// Whether any incarnation of the node is running.
    pub fn is_up(&self, node: NodeId) -> bool {
        self.nodes[node.index()].status != Status::Down
    }

    /// Whether the node is running and has finished starting.
    pub fn is_ready(&self, node: NodeId) -> bool {
        self.nodes[node.index()].status == Status::Ready
    }

    /// Boots a node, unless it is already up or the protection keeps it down.
    pub(super) fn boot(&mut self, node: NodeId) {
        if self.nodes[node.index()].status != Status::Down || !self.protection().boots(self, node) {
            return;
        }
        let now = self.now();
        let shared = self.shared();
        let ready = Arc::clone(&self.ready);
        let state = &mut self.nodes[node.index()];
        let executor = executor::restart(&self.executor, state.executor);
        let life = state.life;
        state.status = Status::Opening;
        state.state = IncarnationState::new(self.faults.next_poll(node, life, 0));
        state.next_operation = 0;
        state.record.reads.start_boot();
        let change = state.clock.boot(now, state.last_death);
        let wall = state.clock.wall_now(now);
        let machine = SimMachine { shared, node, life, state: Arc::clone(&state.state), ready, executor };
        if let Some(index) = state.down_for.take() {
            self.end_fault(index);
        }
        self.with_effects(node, self.stamp(node, None), Disk::start_life);
        self.record(&Event::Booted { node, life, wall });
        self.clock_changed(node, change);
        let host = Host::new(Arc::new(machine.clone()));
        machine.start(Task::Open, self.protection().live(Node { host, machine: machine.clone() }));
    }

    /// Executes the crash at `index` in the plan, unless its node is down.
    pub(super) fn crash(&mut self, index: usize, survival: Survival) {
        let Fault { id, ref kind, .. } = self.plan.faults[index];
        let FaultKind::Crash { node, death, down_us, .. } = *kind else {
            unreachable!("the fault is a crash");
        };
        if self.nodes[node.index()].status == Status::Down {
            return;
        }
        self.faults.on[index] = true;
        self.record(&Event::FaultBegan { fault: id });
        self.node(node).down_for = Some(index);
        self.node(node).record.last_crash = Some((self.now(), death));
        self.end_life(death, down_us, survival);
    }

    /// Crashes a node for a reason other than a fault in the plan. It reboots after `down_us`.
    pub fn crash_and_reboot(&mut self, node: NodeId, death: Death, down_us: u64) {
        self.end_life(death, down_us, Survival::seeded(&self.plan, node, self.nodes[node.index()].life));
    }

    /// Replaces a node's disk with a copy taken earlier, including all data that was visible then. A running
    /// node crashes first, and its next incarnation opens the copy. A node that is down stays down until its
    /// scheduled boot.
    pub fn restore_disk(&mut self, node: NodeId, mut copy: Disk, down_us: u64) {
        if self.is_up(node) {
            self.crash_and_reboot(node, Death::Process, down_us);
        }
        copy.process_crash();
        self.with_effects(node, self.stamp(node, None), |disk| disk.restore(copy));
        let state = self.node(node);
        state.restored_for = Some(state.life);
        self.invalidate_probe_cache();
    }

    /// Ends an incarnation and schedules the next boot. `survival` decides which disk changes survive.
    pub(super) fn end_life(&mut self, death: Death, down_us: u64, mut survival: Survival) {
        let (node, life, fault) = (survival.node, survival.life, survival.fault);
        let stamp = self.stamp(node, fault);
        let state = self.node(node);
        assert!(state.status != Status::Down && state.life == life, "only a running incarnation can crash");
        let during = state.during.take();
        let gathering = std::mem::take(&mut state.gathering);
        state.status = Status::Down;
        state.last_death = Some(death);
        state.state.end();
        self.record(&Event::Died { node, life, death, during, gathering, fault });
        self.node(node).asked = None;
        self.end_traffic(node);
        self.protection().died(self, node);
        self.end_timers(node, life);
        self.node(node).record.delays.crash(stamp.at);
        self.disks[node.index()].set_stamp(stamp);
        self.end_disk_calls(node, life, &mut survival);
        self.with_effects(node, stamp, Disk::process_crash);
        if death == Death::Power {
            let fail = |disk: &mut Disk| disk.record_power_failure(|disk| survival.power_failure(disk));
            let report = self.with_effects(node, stamp, fail);
            self.record(&Event::PowerLost { node, kept: report.kept, lost: report.lost });
        }
        self.probe_crash(&survival);
        let state = &mut self.nodes[node.index()];
        state.processor.restart();
        state.life = Life(life.0 + 1);
        self.executor.kill(state.executor);
        self.boot_at(self.now().plus_ns(down_us.saturating_mul(1_000)), node);
    }

    /// Records a task's panic, which violates `engine/no-panic` or `engine/no-thread`, and crashes the node.
    pub(super) fn panicked(&mut self, node: NodeId, life: Life, task: Task, panic: &Panic) {
        if !self.is_alive(node, life) {
            return;
        }
        match panic {
            Panic::Thread => self.record(&Event::ThreadStarted { node, life, task }),
            Panic::Other(message) => self.record(&Event::Panicked { node, life, message }),
        }
        self.crash_and_reboot(node, Death::Process, REOPEN_AFTER_US);
    }

    /// Records an event from a running node's store or group commit, and starts any fault that it triggers.
    pub(super) fn record_commit_event(&mut self, node: NodeId, life: Life, event: CommitEvent<'_>) {
        self.record(&Event::Commit { node, life, event });
        let state = self.node(node);
        match event {
            CommitEvent::Step { step, batch, roles } => {
                state.during = Some(LastStep(step, batch, roles));
                state.gathering |= step == Step::Gathering;
                self.strike_at_step(node, life, step, roles);
            }
            CommitEvent::BatchClosed { .. } => state.gathering = false,
            CommitEvent::BatchFailed { .. } => {
                state.during = None;
                state.gathering = false;
            }
            _ => {}
        }
    }
}
