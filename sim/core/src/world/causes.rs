//! Writes to the record of [`Causes`] where faults take effect. None of this changes a run or its fingerprint.

use super::World;
use super::clock::Clock;
use super::network::Outgoing;
use crate::ledger::causes::{Causes, ClockError, Queue, Trail};
use crate::ledger::effects::{Effect, EffectCause};
use crate::ledger::loss::LossCause;
use crate::ledger::spans::{Attack, PeriodId, Site};
use crate::metrics::{LostAnswer, Metrics};
use crate::plan::{ClockFault, LinkFault, NodePlan};
use crate::sorted::SharedSort;
use crate::units::{FaultId, Lane, MessageId, NodeId, SimTime};
use groundhog_engine::store::name::FileName;
use std::ops::Range;

/// The metadata of a frame that answers a message, such as its receipt.
#[derive(Clone, Copy)]
pub(crate) struct AnswerTo(pub MessageId);

impl AnswerTo {
    pub(super) fn of(frame: &Outgoing) -> Option<Self> {
        if frame.message.is_some() { None } else { frame.carried.downcast_ref().copied() }
    }
}

impl World {
    /// Records that an answer of `node` is lost. `find` names the fault behind that.
    pub(crate) fn record_lost_answer(
        &mut self,
        node: NodeId,
        AnswerTo(message): AnswerTo,
        cause: LossCause,
        find: impl FnOnce(&Causes) -> Option<PeriodId>,
    ) {
        if self.shows_logs() {
            self.log(node, format!("its answer to message {message} is lost: {}", cause.id()));
        }
        if let Some(fault) = self.causes().and_then(|causes| find(causes)) {
            self.observe(node, &LostAnswer { message, fault });
        }
    }

    /// `None` if the protection has no instrument.
    pub fn metrics(&mut self) -> Option<&mut Metrics> {
        self.meters.metrics(self.timeline.now())
    }

    pub fn causes(&mut self) -> Option<&mut Causes> {
        self.meters.causes(self.timeline.now())
    }

    /// Passes the period of a planned fault to `record`.
    pub fn record_cause(&mut self, fault: FaultId, record: impl FnOnce(&mut Causes, PeriodId)) {
        if let Some(causes) = self.causes()
            && let Some(period) = causes.spans.of_fault(fault)
        {
            record(causes, period);
        }
    }

    /// See [`Metrics::trace`].
    pub fn trace(
        &mut self,
        message: Option<MessageId>,
        find: impl FnOnce(&Causes, &Trail) -> Option<PeriodId>,
    ) {
        if let Some(message) = message
            && let Some(metrics) = self.metrics()
        {
            metrics.trace(message, find);
        }
    }

    pub fn count_attack(&mut self, attack: Attack, site: Site) {
        if let Some(causes) = self.causes() {
            causes.attack(attack, site);
        }
    }

    /// Records that the latest such action at a node is about to stop it, unless it is down.
    pub fn record_stopping(&mut self, node: NodeId, action: Attack) {
        if self.is_up(node)
            && let Some(causes) = self.causes()
        {
            causes.node_mut(node).stopping = causes.spans.latest(Site::Node(node), action.kind);
        }
    }
}

impl Causes {
    /// Records which fault has made a frame miss the arrival time `extra.start` of a healthy link.
    pub(super) fn add_slow_frame(
        &mut self,
        (from, to): (NodeId, NodeId),
        (lane, channel): (Lane, u8),
        extra: Range<SimTime>,
    ) {
        let mut start = extra.start;
        let mut faults = Vec::from_iter(self.spans.link_faults(from, to, Some(channel)));
        // Each delay adds its own time, and a low bandwidth accounts for the rest.
        faults.order_by_key(|(_, fault)| matches!(fault, LinkFault::Bandwidth { .. }));
        for (by, fault) in faults {
            let end = match fault {
                LinkFault::Delay { us } => start.plus_ns(SimTime::from_us(us).0),
                LinkFault::Bandwidth { .. } => extra.end,
                _ => continue,
            };
            // The frame catches up when the fault ends.
            let end = end.min(self.spans.get(by).deadline());
            self.hold(Queue::Lane { from, to, lane }, start..end, by);
            start = start.max(end);
        }
    }

    pub(super) fn add_stall(&mut self, ends: (NodeId, NodeId), channel: u8, stall: LinkFault, queue: Queue) {
        let faults = self.spans.link_faults(ends.0, ends.1, Some(channel));
        for (by, _) in Vec::from_iter(faults.filter(|(_, fault)| *fault == stall)) {
            self.hold_to_end(queue, by);
        }
    }

    pub(super) fn add_clock_fault(&mut self, node: NodeId, fault: ClockFault, by: PeriodId) {
        let end = self.spans.get(by).deadline();
        match fault {
            ClockFault::Step { by_ms } => {
                self.add_clock_error(node, ClockError::Offset { ms: by_ms }, Self::FOREVER, by)
            }
            ClockFault::Drift { ppm } => self.add_clock_error(node, ClockError::Drift { ppm }, end, by),
            ClockFault::Freeze => self.add_clock_error(node, ClockError::Freeze, end, by),
            ClockFault::Pause => self.hold_to_end(Queue::Machine(node), by),
            ClockFault::BehindAtBoot { .. } => {}
        }
    }

    /// Records the errors with which a node's clock has booted. That of its plan is corrected at `correct_at`.
    pub(super) fn add_boot_errors(&mut self, node: &NodePlan, clock: &Clock, correct_at: Option<SimTime>) {
        for (fault, behind_ms) in clock.behind_since_boot() {
            if let Some(by) = self.spans.of_fault(fault) {
                let error = ClockError::Offset { ms: 0_i64.saturating_sub_unsigned(behind_ms) };
                self.add_clock_error(node.id, error, self.spans.get(by).deadline(), by);
            }
        }
        if let Some(until) = correct_at
            && let Some(by) = self.spans.latest(Site::Node(node.id), "clock-wrong-at-boot")
        {
            self.add_clock_error(node.id, ClockError::Offset { ms: node.clock.wrong_at_boot_ms }, until, by);
        }
    }

    /// Records that a disk call has failed, because of `fault` or else because the disk is read-only.
    pub(super) fn add_failed_call(&mut self, node: NodeId, fault: Option<FaultId>, is_read_only: bool) {
        let fault = fault.and_then(|fault| self.spans.of_fault(fault));
        let state = self.node_mut(node);
        state.read_only = if is_read_only { state.read_only.or(fault) } else { None };
        state.failed_call = state.failed_call.or(state.read_only).or(fault);
    }

    pub(super) fn add_effect(&mut self, node: NodeId, effect: &Effect) {
        let by = match effect.cause {
            EffectCause::Backup => self.spans.latest(Site::Node(node), Attack::RESTORED_BACKUP.kind),
            cause if cause.is_unavoidable() => effect.fault.and_then(|fault| self.spans.of_fault(fault)),
            _ => None,
        };
        let Some(by) = by else { return };
        let record = match FileName::parse(effect.path.name()) {
            FileName::Record(name) | FileName::Marker(name) | FileName::Temporary(name) => Some(name),
            FileName::Foreign => None,
        };
        self.add_damage(node, record, by);
    }
}
