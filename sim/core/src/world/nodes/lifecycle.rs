//! Boots and crashes of nodes.
//!
//! At each boot, the node's *engine*, which is the production code under test, *opens* by loading its state
//! from disk.

use super::Status;
use super::machine::SimMachine;
use super::panics::Panic;
use super::tasks::IncarnationState;
use crate::executor;
use crate::ledger::actor::Task;
use crate::ledger::event::{Event, LastStep};
use crate::metrics::{Attack, Site};
use crate::plan::{Death, Fault, FaultKind};
use crate::units::{Life, NodeId};
use crate::world::disk::{Disk, EffectOrigin};
use crate::world::nodes::unsimulated_notes::UnsimulatedNotes;
use crate::world::storage::Survival;
use crate::world::{Node, Shared, World};
use groundhog_engine::host::observe::Step;
use groundhog_engine::host::observe::commit::CommitEvent;
use std::sync::Arc;

/// The delay before a node restarts after it failed to open or panicked.
pub(in crate::world) const REOPEN_AFTER_US: u64 = 50_000;

impl World {
    /// Whether this incarnation of the node is running.
    pub fn is_alive(&self, node: NodeId, life: Life) -> bool {
        self.nodes[node.index()].is_alive(life)
    }

    /// Whether any incarnation of the node is running.
    pub fn is_up(&self, node: NodeId) -> bool {
        self.nodes[node.index()].status != Status::Down
    }

    /// Whether the node is running and has finished starting.
    pub fn is_ready(&self, node: NodeId) -> bool {
        self.nodes[node.index()].is_ready()
    }

    /// Boots a node, unless it is already up or the protection keeps it down.
    pub(in crate::world) fn boot(&mut self, node: NodeId) {
        if self.is_up(node) || !self.protection().boots(self, node) {
            return;
        }
        let now = self.now();
        let shared = Shared(self.tasks.shared.upgrade().expect("the driver holds the world while it exists"));
        let ready_tasks = Arc::clone(&self.tasks.ready);
        let state = &mut self.nodes[node.index()];
        let executor = executor::restart(&self.tasks.executor, state.executor);
        let life = state.life;
        state.status = Status::Opening;
        // A fault can be triggered by the n-th poll of the incarnation's tasks, counted from 0.
        let first_fault_poll = self.faults.waiting.next_fault_poll(node, life, 0);
        state.incarnation = IncarnationState::new(first_fault_poll);
        state.next_operation = 0;
        state.fault_record.reads.start_boot();
        let clock_change = state.clock.boot(now, state.last_crash_kind);
        let wall = state.clock.wall_now(now);
        let machine = SimMachine {
            shared,
            node,
            life,
            incarnation: Arc::clone(&state.incarnation),
            ready_tasks,
            executor,
        };
        if let Some(index) = state.fault_ended_by_boot.take() {
            self.end_fault(index);
        }
        // A boot can lose data, because it may evict the cached pages whose flush failed.
        let origin = self.nodes[node.index()].effect_origin(self.now(), None);
        self.with_effects(node, origin, Disk::prepare_boot);
        self.record(&Event::Booted { node, life, wall });
        if let Some(causes) = self.meters.causes(now) {
            let clock = &self.nodes[node.index()].clock;
            causes.add_boot_errors(&self.plan.nodes[node.index()], clock, clock_change.correct_at);
        }
        self.clock_changed(node, clock_change);
        let handle = Node::new(machine.clone());
        let main_task = if self.liveness.is_start_sabotaged(node, now) {
            Box::pin(async move { handle.open_failed("disk") })
        } else {
            self.protection().live(handle)
        };
        machine.start(Task::Open, main_task);
    }

    /// Executes the crash at `index` in the plan, unless its node is down.
    pub(in crate::world) fn execute_planned_crash(&mut self, index: usize, survival: Survival) {
        let Fault { id, ref kind, .. } = self.plan.faults[index];
        let FaultKind::Crash { node, death, down_us, .. } = *kind else {
            unreachable!("the fault is a crash");
        };
        if self.nodes[node.index()].status == Status::Down {
            return;
        }
        self.faults.is_active[index] = true;
        self.record(&Event::FaultBegan { fault: id });
        self.node(node).fault_ended_by_boot = Some(index);
        self.node(node).fault_record.last_crash = Some((self.now(), death));
        self.end_incarnation(death, down_us, survival);
    }

    /// Executes the crash of `node` at this index of the plan once more, even if the faults have ended.
    pub(crate) fn repeat_crash(&mut self, index: usize, node: NodeId) {
        self.execute_planned_crash(index, Survival::of_fault(&self.plan, index, node, self.life(node)));
    }

    /// Crashes a node's process for a reason other than a fault in the plan. It reboots after `down_us`.
    pub fn crash_and_reboot(&mut self, node: NodeId, down_us: u64) {
        let survival = Survival::without_fault(&self.plan, node, self.nodes[node.index()].life);
        self.end_incarnation(Death::Process, down_us, survival);
    }

    /// Replaces a node's disk with a copy taken earlier, including all data that was visible then. A running
    /// node crashes first, and its next incarnation opens the copy. A node that is down stays down until its
    /// scheduled boot.
    pub fn restore_disk(&mut self, node: NodeId, mut copy: Disk, down_us: u64) {
        self.count_attack(Attack::RESTORED_BACKUP, Site::Node(node));
        self.record_stopping(node, Attack::RESTORED_BACKUP);
        if self.is_up(node) {
            self.crash_and_reboot(node, down_us);
        }
        // Close the handles and locks that were open when the copy was taken.
        copy.process_crash();
        let origin = self.nodes[node.index()].effect_origin(self.now(), None);
        self.with_effects(node, origin, |disk| disk.restore(copy));
        let state = self.node(node);
        state.first_boot_after_restore = Some(state.life);
        state.unsimulated_notes = UnsimulatedNotes::default();
        // A sweep has cached what a crash could leave of the old disk.
        self.invalidate_crash_states();
    }

    /// Crashes a node and schedules its next boot. `survival` identifies the node, its incarnation and any
    /// fault that causes the crash. It also decides which disk changes survive.
    pub(in crate::world) fn end_incarnation(&mut self, death: Death, down_us: u64, mut survival: Survival) {
        let Survival { node, life, fault, .. } = survival;
        // The time, boot and fault with which the fault record labels whatever this crash loses.
        let origin = self.nodes[node.index()].effect_origin(self.now(), fault);
        let state = self.node(node);
        assert!(state.status != Status::Down && state.life == life, "only a running incarnation can crash");
        let interrupted_step = state.current_step.take();
        let was_gathering = std::mem::take(&mut state.is_gathering);
        state.status = Status::Down;
        state.last_crash_kind = Some(death);
        state.incarnation.mark_ended();
        // Invariants can still read the published state at the crash event, so it is removed afterwards.
        self.record(&Event::Died {
            node,
            life,
            death,
            during: interrupted_step,
            gathering: was_gathering,
            fault,
        });
        self.node(node).state_provider = None;
        self.close_connections_of_crashed(node);
        self.protection().died(self, node);
        self.timers.end_incarnation(node, life);
        // The crash discards all work in progress, so the delays that faults have imposed on it end now.
        self.node(node).fault_record.delays.crash(origin.at);
        self.crash_disk(death, origin, &mut survival);
        // If crash points are being inspected, record the disk that this crash has left.
        if let Some(lister) = &mut self.lister {
            lister.inspect_crash(&survival, &self.storage);
        }

        // Prepare the next incarnation.
        let state = &mut self.nodes[node.index()];
        state.processor.restart();
        state.life = Life(life.0 + 1);
        self.tasks.executor.kill(state.executor);
        self.boot_at(self.now().plus_ns(self.slowed_period_ns(down_us.saturating_mul(1_000))), node);
    }

    /// Decides what a crash leaves on the node's disk, and labels each loss with `origin`.
    fn crash_disk(&mut self, death: Death, origin: EffectOrigin, survival: &mut Survival) {
        let node = survival.node;
        self.storage.interrupt_calls(origin, survival);
        self.with_effects(node, origin, Disk::process_crash);
        if death == Death::Power {
            let cut_power = |disk: &mut Disk| disk.record_power_failure(|disk| survival.power_failure(disk));
            let report = self.with_effects(node, origin, cut_power);
            self.record(&Event::PowerLost { node, kept: report.kept, lost: report.lost });
        }
    }

    /// Records a task's panic, which violates `engine/no-panic` or `engine/no-thread`, and crashes the node.
    pub(in crate::world) fn handle_task_panic(
        &mut self,
        node: NodeId,
        life: Life,
        task: Task,
        panic: &Panic,
    ) {
        if !self.is_alive(node, life) {
            return;
        }
        match panic {
            Panic::Thread => self.record(&Event::ThreadStarted { node, life, task }),
            Panic::Other(message) => self.record(&Event::Panicked { node, life, message }),
        }
        self.crash_and_reboot(node, REOPEN_AFTER_US);
    }

    /// Records an event from a running node's store or group commit, and starts any fault that it triggers.
    pub(in crate::world) fn record_commit_event(&mut self, node: NodeId, life: Life, event: CommitEvent<'_>) {
        self.record(&Event::Commit { node, life, event });
        if matches!(
            event,
            CommitEvent::Opened { .. } | CommitEvent::BatchClosed { .. } | CommitEvent::BatchDurable { .. }
        ) && let Some(audit) = &mut self.audits.resources
        {
            audit.check_store_lock(node, self.storage.disk(node), self.timeline.now());
        }
        let state = self.node(node);
        match event {
            CommitEvent::Step { step, batch, roles } => {
                // `roles` counts the records that the step concerns, by table (sender or receiver).
                state.current_step = Some(LastStep(step, batch, roles));
                state.is_gathering |= step == Step::Gathering;
                self.begin_faults_at_step(node, life, step, roles);
            }
            CommitEvent::BatchClosed { .. } => state.is_gathering = false,
            CommitEvent::BatchFailed { .. } => {
                state.current_step = None;
                state.is_gathering = false;
            }
            _ => {}
        }
    }
}
