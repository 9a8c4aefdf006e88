//! Checks `receipts/load-falls`, which detects a metastable overload: one that outlasts its cause.

use super::{SECOND_NS, Step, Timing, note, step};
use crate::invariants::ClockSpan;
use crate::program::prelude::*;
use crate::units::FrameNumber;
use rustc_hash::{FxHashMap, FxHashSet};

/// The coverage point for a large backlog that has drained.
pub(super) const FELL: &str = "receipts/load-fell";

/// Checks that handler backlogs shrink after all faults have ended.
#[derive(Debug, Default)]
pub struct LoadFalls {
    timing: Timing,
    quiesced: Option<SimTime>,
    /// Whether receipts have been lost or late since the faults ended, which justifies retries and disables
    /// the check.
    is_lossy: bool,
    /// The shortest receipt window and the longest send in true time, given the clocks of the nodes that have sent since.
    window_ns: u64,
    longest_send_ns: u64,
    /// When each frame that is in flight was sent.
    in_flight: FxHashMap<FrameNumber, SimTime>,
    /// The longest that a receipt can wait for its signature.
    signing_ns: u64,
    seen_capacity: u64,
    messages: FxHashSet<(NodeId, MessageId)>,
    nodes: BTreeMap<NodeId, Load>,
    /// For each simulated minute: new messages, handlers started, and the backlog at its end.
    minutes: BTreeMap<u64, [u64; 3]>,
}

/// The handler backlog of one node.
#[derive(Debug, Default)]
struct Load {
    /// Copies that wait for a handler.
    waiting: u64,
    /// The backlog at the time when all sends that began during the faults had completed.
    initial_backlog: Option<u64>,
    /// Messages that have arrived for the first time since then.
    new: u64,
    /// Handlers that have started since then.
    begun: u64,
}

/// The smallest backlog that counts as an overload.
const MIN_OVERLOAD: u64 = 16;

impl LoadFalls {
    /// Widens the time bounds to cover a sender with these clocks.
    fn allow_for(&mut self, clocks: ClockSpan) {
        let window_ms = self.timing.introduction_window_ms.min(self.timing.ordinary_window_ms);
        self.window_ns = self.window_ns.min(clocks.shortest_ns(window_ms * 1_000_000));
        self.longest_send_ns = self.longest_send_ns.max(clocks.longest_ns(self.timing.longest_send_ns()));
    }

    /// Notes a delivery after which a correct node does the work for a message again.
    fn delivered(&mut self, at: SimTime, frame: FrameNumber, duplicate: bool) {
        let sent = self.in_flight.remove(&frame).unwrap_or(at);
        let Some(quiesced) = self.quiesced else { return };
        let round_trip_ns = 2 * (at.0 - sent.max(quiesced).0);
        let is_late = round_trip_ns.saturating_add(self.signing_ns) > self.window_ns;
        let may_be_forgotten = duplicate && self.messages.len() as u64 > self.seen_capacity;
        self.is_lossy |= is_late || may_be_forgotten;
    }
}

impl Judge for LoadFalls {
    const ID: &'static str = "receipts/load-falls";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "After all faults have ended, the backlog shrinks at any node that handles messages faster than new ones arrive.";
    const POINTS: &'static [&'static str] = &[FELL];

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.read_validated();
        // A receipt that waits for a slow handler is as good as lost.
        self.is_lossy = self.timing.is_receipt_after_handler();
        self.window_ns = u64::MAX;
        self.signing_ns = plan.profile.costs.signature_ns.saturating_mul(plan.config.number("waits"));
        self.seen_capacity = plan.config.number("seen_capacity");
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let at = found.at;
        match *event {
            Event::Quiesced => {
                self.quiesced = Some(at);
                self.allow_for(ClockSpan::default());
            }
            Event::FrameLost { message: None, .. } => self.is_lossy |= self.quiesced.is_some(),
            Event::FrameSent { frame, from, .. } => {
                self.in_flight.insert(frame, at);
                if self.quiesced.is_some() {
                    self.allow_for(found.view.clock_span(from, at, at));
                }
            }
            Event::FrameDelivered { frame, duplicate, .. } => self.delivered(at, frame, duplicate),
            Event::Died { node, .. } => drop(self.nodes.remove(&node)),
            _ => {}
        }
        if let Some(NodeEvent::Noted { what: note::ANSWER_FAILED, .. }) = event.seen::<NodeEvent>() {
            self.is_lossy |= self.quiesced.is_some();
        }
        let Some((step, node, message, _)) = step(event) else { return };
        let load = self.nodes.entry(node).or_default();
        let is_settled = self.quiesced.is_some_and(|quiesced| quiesced.plus_ns(self.longest_send_ns) < at);
        let initial_backlog = *load.initial_backlog.get_or_insert(load.waiting);
        let minute = self.minutes.entry(at.0 / (60 * SECOND_NS)).or_default();
        match step {
            Step::Accepted => {
                load.waiting += 1;
                let is_new = u64::from(self.messages.insert((node, message)));
                load.new += is_new;
                minute[0] += is_new;
            }
            Step::HandlerStarted => {
                load.waiting = load.waiting.saturating_sub(1);
                load.begun += 1;
                minute[1] += 1;
            }
            Step::Abandoned | Step::Duplicate => load.waiting = load.waiting.saturating_sub(1),
            Step::Answered | Step::Finished => return,
        }
        if is_settled {
            found.checked_if(!self.is_lossy);
        }
        if !is_settled {
            load.initial_backlog = None;
            load.new = 0;
            load.begun = 0;
        } else if load.waiting == 0 && initial_backlog >= MIN_OVERLOAD {
            found.reached(FELL);
            // The work on the old backlog must not count against a later burst.
            *load = Load { initial_backlog: Some(0), ..Load::default() };
        } else if load.begun > load.new + initial_backlog
            && load.waiting >= initial_backlog.max(MIN_OVERLOAD)
            && !self.is_lossy
        {
            let Load { begun, waiting, .. } = *load;
            let did = format!(
                "started {begun} handlers, more than its backlog and new messages needed, but {waiting} \
                 copies are still queued: retries sustain the overload"
            );
            found.violated(ViolationSubject::new(node, format!("the backlog of {node}")), did);
            // Report the violation only once.
            self.is_lossy = true;
        }
        minute[2] = self.nodes.values().map(|load| load.waiting).sum();
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        const COLUMNS: &[&str] = &["new messages", "handlers begun", "left waiting"];
        let rows =
            self.minutes.iter().map(|(minute, row)| (*minute, row.map(Cell::Count).to_vec())).collect();
        let table = Shape::Table { columns: COLUMNS, rows };
        vec![("load", Figure::new("Work by simulated minute", "minute", table))]
    }
}
