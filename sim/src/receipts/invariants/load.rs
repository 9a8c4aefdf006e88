//! The work that waits: a metastable overload goes on after what caused it has ended.

use super::{S, Step, Timing, step};
use crate::program::prelude::*;

/// The coverage point.
pub(super) const FELL: &str = "receipts/load-fell";

/// An overload ends once its cause has (N-L3).
#[derive(Debug, Default)]
pub struct LoadFalls {
    timing: Timing,
    quiesced: Option<SimTime>,
    /// Whether answers are lost since: then messages are rightly sent again.
    is_lossy: bool,
    messages: BTreeSet<(NodeId, MessageId)>,
    nodes: BTreeMap<NodeId, Load>,
    minutes: BTreeMap<u64, [u64; 3]>,
}

/// The work of one node.
#[derive(Debug, Default)]
struct Load {
    /// Copies that wait for a handler.
    waiting: u64,
    /// The same when every send from before all faults had ended was over.
    waited: Option<u64>,
    /// Messages that came for the first time since then, and handlers that began.
    new: u64,
    begun: u64,
}

/// Fewer copies that wait are no overload.
const MANY: u64 = 16;

impl Judge for LoadFalls {
    const ID: &'static str = "receipts/load-falls";
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "After all faults have ended, a node that does more work than new messages ask for has less and less left to do.";
    const POINTS: &'static [&'static str] = &[FELL];

    fn begin(&mut self, plan: &Plan) {
        self.timing = plan.config.said();
        // A receipt that waits for a slow handler is as good as lost.
        self.is_lossy = self.timing.is_receipt_after_handler();
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let at = found.at;
        match *event {
            Event::Quiesced => self.quiesced = Some(at),
            Event::FrameLost { message: None, .. } => self.is_lossy |= self.quiesced.is_some(),
            Event::Died { node, .. } => drop(self.nodes.remove(&node)),
            _ => {}
        }
        let Some((step, node, message, _)) = step(event) else { return };
        let load = self.nodes.entry(node).or_default();
        let is_calm =
            self.quiesced.is_some_and(|quiesced| quiesced.plus_ns(self.timing.longest_send_ns()) < at);
        let waited = *load.waited.get_or_insert(load.waiting);
        let minute = self.minutes.entry(at.0 / (60 * S)).or_default();
        match step {
            Step::Taken => {
                load.waiting += 1;
                let is_new = u64::from(self.messages.insert((node, message)));
                (load.new, minute[0]) = (load.new + is_new, minute[0] + is_new);
            }
            Step::Begun => {
                (load.waiting, load.begun) = (load.waiting.saturating_sub(1), load.begun + 1);
                minute[1] += 1;
            }
            Step::GivenUp | Step::IsCopy => load.waiting = load.waiting.saturating_sub(1),
            Step::Answered | Step::Finished => return,
        }
        if is_calm {
            found.checked_if(!self.is_lossy);
        }
        if !is_calm {
            (load.waited, load.new, load.begun) = (None, 0, 0);
        } else if load.waiting == 0 && waited >= MANY {
            found.reached(FELL);
            load.waited = Some(0);
        } else if load.begun > load.new + waited && load.waiting >= waited.max(MANY) && !self.is_lossy {
            let Load { begun, waiting, .. } = *load;
            let did = format!(
                "did more work than had waited and came since, {begun} handlers, and {waiting} copies wait: messages that \
                 arrived are sent again"
            );
            found.did_wrong(node, did);
            // Once is enough.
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
