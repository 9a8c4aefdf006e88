//! The nodes: their boots and crashes, and the tasks, timers and processor of each.

pub(super) mod handle;
pub(super) mod lifecycle;
pub(super) mod machine;
pub mod node_copy;
pub mod panics;
pub mod processor;
pub(super) mod ready_tasks;
pub(super) mod recreated_directory;
pub(super) mod tasks;
pub(super) mod timers;
pub(super) mod unsimulated_notes;

use self::processor::Processor;
use self::tasks::IncarnationState;
use super::checks::record::NodeRecord;
use super::clock::Clock;
use super::disk::EffectOrigin;
use super::storage::ServiceContext;
use super::timeline::{QueueEntry, Timeline};
use crate::executor;
use crate::ledger::event::LastStep;
use crate::metrics::CapacityMeter;
use crate::plan::{Death, NodePlan};
use crate::units::{FaultId, Life, SimTime};
use crate::world::nodes::recreated_directory::Claim;
use crate::world::nodes::unsimulated_notes::UnsimulatedNotes;
use std::any::Any;
use std::sync::Arc;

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

/// The world's state for one node.
pub struct NodeState {
    /// The number of the current incarnation, or of the next one while the node is down.
    pub(crate) life: Life,
    pub(crate) status: Status,
    /// The state that the incarnation's tasks share with the world, such as whether it has ended.
    pub(crate) incarnation: Arc<IncarnationState>,
    pub(crate) executor: executor::NodeId,
    pub(crate) clock: Clock,
    pub(crate) processor: Processor,
    /// Queue entries that came due while the machine was paused. They are kept across a crash, because some
    /// may concern the next incarnation.
    pub(crate) held_while_paused: Vec<QueueEntry>,
    /// How the previous incarnation ended.
    last_crash_kind: Option<Death>,
    /// The first incarnation to see the most recently restored backup.
    pub(super) first_boot_after_restore: Option<Life>,
    /// The number of this incarnation's next disk operation.
    pub(super) next_operation: u64,
    /// The engine's latest step, while it writes a batch or opens its store. A crash event reports it.
    pub(crate) current_step: Option<LastStep>,
    /// Whether the group commit has collected changes for a batch that it has not begun to write.
    pub(crate) is_gathering: bool,
    /// The plan index of the crash that took the node down. That fault ends when the node next boots.
    pub(crate) fault_ended_by_boot: Option<usize>,
    /// Returns the state that this incarnation publishes. `None` until it is ready.
    pub(crate) state_provider: Option<StateProvider>,
    /// The number of engine tasks that the leak check allows. It starts as the number that existed when the
    /// node became ready, and grows by one for each task that calls a handler which will never return.
    pub(super) expected_engine_tasks: u64,
    /// When a fault last delayed one of its disk operations, or changed its clocks.
    pub(super) disturbed_at: Option<SimTime>,
    /// What faults have done to the node.
    pub(super) fault_record: NodeRecord,
    pub(super) unsimulated_notes: UnsimulatedNotes,
    pub(super) claim: Option<Claim>,
}

impl NodeState {
    /// A node that has not booted yet.
    pub fn new(plan: &NodePlan, executor: executor::NodeId) -> Self {
        Self {
            life: Life(0),
            status: Status::Down,
            incarnation: Arc::default(),
            executor,
            clock: Clock::new(plan.clock),
            processor: Processor::new(plan.cores),
            held_while_paused: Vec::new(),
            last_crash_kind: None,
            first_boot_after_restore: None,
            next_operation: 0,
            current_step: None,
            is_gathering: false,
            fault_ended_by_boot: None,
            state_provider: None,
            expected_engine_tasks: 0,
            disturbed_at: None,
            fault_record: NodeRecord::new(&Clock::new(plan.clock)),
            unsimulated_notes: UnsimulatedNotes::default(),
            claim: None,
        }
    }

    /// Whether the machine is off.
    pub(super) fn is_without_power(&self) -> bool {
        self.status == Status::Down && self.last_crash_kind == Some(Death::Power)
    }

    /// Whether this incarnation is running.
    pub(super) fn is_alive(&self, life: Life) -> bool {
        self.life == life && self.status != Status::Down
    }

    pub(super) fn is_ready(&self) -> bool {
        self.status == Status::Ready
    }

    /// The time, boot and fault with which the node's disk labels the effects that happen now.
    pub(super) fn effect_origin(&self, now: SimTime, fault: Option<FaultId>) -> EffectOrigin {
        // While a node is down, `life` is already the number of its next boot.
        let life = if self.status == Status::Down { Life(self.life.0.saturating_sub(1)) } else { self.life };
        EffectOrigin { at: now, life, fault }
    }

    pub(super) fn service_context<'a>(
        &'a mut self,
        timeline: &'a mut Timeline,
        capacity: &'a mut CapacityMeter,
    ) -> ServiceContext<'a> {
        ServiceContext { is_node_ready: self.is_ready(), processor: &mut self.processor, timeline, capacity }
    }
}
