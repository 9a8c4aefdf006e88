//! Checks `receipts/load-falls`, which detects a metastable overload: one that outlasts its cause.
//!
//! A node's backlog is the copies that wait for a handler.
//!
//! The check begins when the run has *settled*: all faults have ended, and so has every send that began
//! during them. From then on, a node needs one handler run for each copy in its backlog and one for each new
//! message. If it has started more than that and its backlog has still not shrunk, retries sustain the
//! overload. A node is skipped if its receipts are lost or late, because retries are then justified.

use super::steps::{ReceiverStep, Step, receiver_step};
use super::{SECOND_NS, Timing, note};
use crate::receipts::Config;
use groundhog_core::invariants::ClockSpan;
use groundhog_core::ledger::paged_map::PagedMap;
use groundhog_core::program::prelude::*;
use groundhog_core::units::{FrameNumber, REPLAYED};
use rustc_hash::FxHashMap;

/// The coverage point for a large backlog that has drained.
pub(super) const LOAD_FELL: &str = "receipts/load-fell";

#[derive(Debug, Default)]
pub struct LoadFalls {
    timing: Timing,
    faults_ended_at: Option<SimTime>,
    /// The receivers whose repeated work is justified, for example because their receipts have been lost or late
    /// since the faults ended, and those that have been reported.
    skipped: SortedSet<NodeId>,
    /// The shortest receipt window in true time, given the clocks of the nodes that have sent since the
    /// faults ended.
    shortest_window_ns: u64,
    /// The longest that a send can take with all its retries, in true time, given the same clocks.
    longest_send_ns: u64,
    /// When each frame that is in flight was sent, and the node that handles its message.
    in_flight: FxHashMap<FrameNumber, (SimTime, NodeId)>,
    /// When each attempt that no engine has accepted yet was sent, by `copy` number and message.
    unaccepted: PagedMap<(u32, MessageId), SimTime>,
    /// The longest that a receipt can wait for its signature.
    max_signing_ns: u64,
    /// The capacity of a receiver's seen table.
    seen_capacity: u64,
    /// Each message that has arrived, with its receiver.
    accepted_messages: PagedMap<(NodeId, MessageId), ()>,
    accepted_counts: SortedMap<NodeId, u64>,
    nodes: SortedMap<NodeId, NodeLoad>,
    /// The rows of the report's table, by simulated minute.
    minutes: SortedMap<u64, MinuteStats>,
}

/// The work of all nodes in one simulated minute.
#[derive(Debug, Default)]
struct MinuteStats {
    new_messages: u64,
    handlers_started: u64,
    final_backlog: u64,
}

/// The handler backlog of one node.
#[derive(Debug, Default)]
struct NodeLoad {
    /// Copies that wait for a handler.
    backlog: u64,
    /// The backlog at the time when the run settled. `None` before that, and 0 once an overload has drained.
    initial_backlog: Option<u64>,
    /// Messages that have arrived for the first time since then.
    new_messages: u64,
    /// Handlers that have started since then.
    handlers_started: u64,
}

/// The smallest backlog that counts as an overload.
const MIN_OVERLOAD: u64 = 16;

impl NodeLoad {
    /// Keeps only the backlog, because the work before the run has settled is not judged.
    fn discard_counts(&mut self) {
        *self = Self { backlog: self.backlog, ..Self::default() };
    }

    /// Whether a large backlog has not shrunk, although the node has started more handlers than it needed.
    fn is_overload_sustained(&self, initial_backlog: u64) -> bool {
        let handlers_needed = self.new_messages + initial_backlog;
        self.handlers_started > handlers_needed && self.backlog >= initial_backlog.max(MIN_OVERLOAD)
    }

    fn report_overload(&self, node: NodeId, found: &mut Found<'_>) {
        let Self { handlers_started, backlog, .. } = *self;
        let description = format!(
            "started {handlers_started} handlers, more than its backlog and new messages needed, but {backlog} \
             copies are still queued: retries sustain the overload"
        );
        found.violation_about(ViolationSubject::new(node, format!("the backlog of {node}")), description);
    }
}

impl LoadFalls {
    /// Widens the time bounds to cover a sender with these clocks.
    fn widen_bounds(&mut self, clocks: ClockSpan) {
        let window_ms = self.timing.introduction_window_ms.min(self.timing.ordinary_window_ms);
        self.shortest_window_ns = self.shortest_window_ns.min(clocks.shortest_ns(window_ms * 1_000_000));
        self.longest_send_ns = self.longest_send_ns.max(clocks.longest_ns(self.timing.longest_send_ns()));
    }

    fn skip_after_faults(&mut self, receiver: NodeId) {
        if self.faults_ended_at.is_some() {
            self.skipped.insert(receiver);
        }
    }

    /// Skips the receiver if a message or a receipt took so long from `sent_at` that the window closes.
    fn record_transit(&mut self, receiver: NodeId, sent_at: SimTime, now: SimTime) {
        let Some(faults_ended_at) = self.faults_ended_at else { return };
        // Only the delay since the faults ended counts. Assume that the way back takes as long.
        let round_trip_ns = 2 * (now.0 - sent_at.max(faults_ended_at).0);
        if round_trip_ns.saturating_add(self.max_signing_ns) > self.shortest_window_ns {
            self.skipped.insert(receiver);
        }
    }

    /// Skips the receiver if this delivery can make a correct node handle a message again. That is so if the
    /// frame is late, or is a duplicate that the seen table may have evicted.
    fn record_delivery(&mut self, now: SimTime, frame: FrameNumber, to: NodeId, duplicate: bool) {
        let (sent_at, receiver) = self.in_flight.remove(&frame).unwrap_or((now, to));
        self.record_transit(receiver, sent_at, now);
        // A seen table evicts entries only when it is full.
        if duplicate && self.accepted_counts.get(&to) > Some(&self.seen_capacity) {
            self.skip_after_faults(to);
        }
    }

    fn has_settled(&self, now: SimTime) -> bool {
        self.faults_ended_at.is_some_and(|ended_at| ended_at.plus_ns(self.longest_send_ns) < now)
    }

    /// Updates the receiver's backlog, and checks it if the run has settled.
    fn check_step(&mut self, current: ReceiverStep, found: &mut Found<'_>) {
        let ReceiverStep { step, node, message, copy } = current;
        // The way to the engine includes the wait for the receiver's processor, after the frame's delivery.
        if step == Step::Accepted
            && let Some(sent_at) = self.unaccepted.remove((copy, message))
        {
            self.record_transit(node, sent_at, found.at);
        }
        let is_settled = self.has_settled(found.at);
        let load = self.nodes.entry(node).or_default();
        // No event marks the moment at which the run settles, so the first step after it must save the
        // backlog. Earlier steps save it too, but `discard_counts` below clears their value.
        let initial_backlog = *load.initial_backlog.get_or_insert(load.backlog);
        let minute = self.minutes.entry(found.at.0 / (60 * SECOND_NS)).or_default();
        match step {
            // A duplicate is also accepted at first. Its step `Duplicate` removes it from the backlog again.
            Step::Accepted => {
                load.backlog += 1;
                let is_new = u64::from(self.accepted_messages.insert((node, message), ()).is_none());
                load.new_messages += is_new;
                *self.accepted_counts.entry(node).or_default() += 1;
                minute.new_messages += is_new;
            }
            Step::HandlerStarted => {
                load.backlog = load.backlog.saturating_sub(1);
                load.handlers_started += 1;
                minute.handlers_started += 1;
            }
            // These copies leave the backlog without being handled.
            Step::Abandoned | Step::Duplicate => load.backlog = load.backlog.saturating_sub(1),
            // These steps change no count, so there is nothing new to check.
            Step::Answered | Step::Finished => return,
        }
        if is_settled {
            // If a receipt follows its handler, a slow handler makes it late, which justifies retries.
            let is_checked =
                found.checked_if(!self.skipped.contains(&node) && !self.timing.is_receipt_after_handler());
            if load.backlog == 0 && initial_backlog >= MIN_OVERLOAD {
                found.reached(LOAD_FELL);
                // The work on the old backlog must not count against a later burst.
                *load = NodeLoad { initial_backlog: Some(0), ..NodeLoad::default() };
            } else if is_checked && load.is_overload_sustained(initial_backlog) {
                load.report_overload(node, found);
                // Report the violation only once.
                self.skipped.insert(node);
            }
        } else {
            load.discard_counts();
        }
        minute.final_backlog = self.nodes.values().map(|load| load.backlog).sum();
    }
}

impl Judge for LoadFalls {
    const ID: &'static str = "receipts/load-falls";
    const EVENT_KINDS: EventMask = event_kinds![Quiesced, FrameLost, FrameSent, FrameDelivered, Died, Seen];
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "After all faults have ended, the backlog shrinks at any node that handles messages faster than new ones arrive.";
    const POINTS: &'static [&'static str] = &[LOAD_FELL];

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
        self.shortest_window_ns = u64::MAX;
        // A sender's waiting sends can all arrive at once. The receiver signs a receipt for each, so the last
        // receipt waits for all of those signatures.
        let config: Config = plan.config.read_validated();
        let max_waiting_sends = config.waits as u64;
        self.max_signing_ns =
            plan.slowest(|machine| machine.costs.signature_ns).saturating_mul(max_waiting_sends);
        self.seen_capacity = config.seen_capacity.get() as u64;
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let now = found.at;
        match *event {
            Event::Quiesced => {
                self.faults_ended_at = Some(now);
                // Start with the bounds of a clock that neither drifts nor pauses.
                self.widen_bounds(ClockSpan::default());
            }
            // A frame without a message may be a receipt. If one is lost after the faults have ended, its
            // message is rightly sent again.
            Event::FrameLost { message: None, frame, .. } => {
                if let Some((_, receiver)) = self.in_flight.remove(&frame) {
                    self.skip_after_faults(receiver);
                }
            }
            Event::FrameSent { frame, from, to, message, copy, .. } => {
                let is_receipt = message.is_none() && copy != REPLAYED;
                self.in_flight.insert(frame, (now, if is_receipt { from } else { to }));
                if let Some(message) = message {
                    self.unaccepted.insert((copy, message), now);
                }
                if self.faults_ended_at.is_some() {
                    let sender_clocks_now = found.view.clock_span(from, now, now);
                    self.widen_bounds(sender_clocks_now);
                }
            }
            Event::FrameDelivered { frame, to, duplicate, .. } => {
                self.record_delivery(now, frame, to, duplicate)
            }
            Event::Died { node, .. } => drop(self.nodes.remove(&node)),
            _ => {}
        }
        // A receipt that could not be written counts as lost.
        if let Some(NodeEvent::Noted { what: note::ANSWER_FAILED, node, .. }) = event.seen::<NodeEvent>() {
            self.skip_after_faults(node);
        }
        if let Some(step) = receiver_step(event) {
            self.check_step(step, found);
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        const COLUMNS: &[&str] = &["new messages", "handlers begun", "left waiting"];
        let row = |stats: &MinuteStats| {
            [stats.new_messages, stats.handlers_started, stats.final_backlog].map(Cell::Count).to_vec()
        };
        let rows = self.minutes.iter().map(|(minute, stats)| (*minute, row(stats))).collect();
        let table = Shape::Table { columns: COLUMNS, rows };
        vec![("load", Figure::new("Work by simulated minute", "minute", table))]
    }
}
