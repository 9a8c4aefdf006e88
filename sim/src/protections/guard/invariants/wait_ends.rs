//! Checks `guard/wait-ends`, and measures the outage after each boot.

use super::model::{Decision, History};
use super::shared_history::SharedHistory;
use crate::ledger::mask::EventMask;
use crate::program::prelude::*;

#[derive(Debug, Default)]
pub(super) struct WaitEnds {
    history: SharedHistory,
    /// The current incarnation number of each node.
    incarnations: BTreeMap<NodeId, u64>,
    /// For each receiver and sender with no acceptance since the receiver's boot: the number of new messages
    /// refused, and when the receiver became ready.
    refused: BTreeMap<(NodeId, NodeId), (u64, SimTime)>,
    /// For each receiver and sender, one more than the last incarnation number in which a message was
    /// accepted.
    served: BTreeMap<(NodeId, NodeId), u64>,
    rows: BTreeMap<u64, Vec<Cell>>,
}

impl WaitEnds {
    pub fn new(history: SharedHistory) -> Self {
        Self { history, ..Self::default() }
    }

    fn count(&mut self, at: SimTime, decision: &Decision) {
        let Decision { node, signed, refused, is_first, ready, .. } = *decision;
        let life = self.incarnations.get(&node).copied().unwrap_or_default();
        let pair = (node, signed.by);
        if !is_first || node == signed.by || self.served.get(&pair) == Some(&(life + 1)) {
            return;
        }
        if refused.is_none() {
            self.served.insert(pair, life + 1);
            self.record_outage(pair, at, true);
        } else if !decision.is_replayed {
            self.refused.entry(pair).or_insert((0, ready)).0 += 1;
        }
    }

    /// Adds an outage to the table. It ends when the receiver accepts the sender (`is_served`) or the
    /// incarnation ends.
    fn record_outage(&mut self, pair: (NodeId, NodeId), at: SimTime, is_served: bool) {
        let (refused, since) = self.refused.remove(&pair).unwrap_or((0, at));
        let life = self.incarnations.get(&pair.0).copied().unwrap_or_default();
        let took_ns = if is_served { at.0 - since.0 } else { 0 };
        let row = [Cell::Count(is_served.into()), Cell::Count(refused), Cell::Longest { ns: took_ns }];
        add_row(&mut self.rows, life, row.to_vec());
    }

    fn end_waits(&mut self, at: SimTime, includes: impl Fn(NodeId) -> bool) {
        let waiting: Vec<_> = self.refused.keys().copied().filter(|(node, _)| includes(*node)).collect();
        waiting.into_iter().for_each(|pair| self.record_outage(pair, at, false));
    }
}

impl Judge for WaitEnds {
    const ID: &'static str = "guard/wait-ends";
    const EVENT_KINDS: EventMask = History::EVENT_KINDS;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A peer whose record is damaged is quarantined until all its earlier messages are stale, and is then accepted again.";

    fn begin(&mut self, plan: &Plan) {
        self.history.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let at = found.at;
        if let Event::Died { node, .. } = *event {
            self.end_waits(at, |receiver| receiver == node);
            *self.incarnations.entry(node).or_default() += 1;
        }
        let Some(decision) = self.history.event(event, found) else { return };
        self.count(at, &decision);
        let Decision { node, signed, refused, is_replayed, waits_since, .. } = decision;
        let waits = matches!(refused, Some("quarantined" | "unsupported")) && !is_replayed;
        // Measure up to the arrival, because a slow disk can delay the refusal.
        let waited_ns = decision.arrived_at.0.saturating_sub(waits_since.0);
        let may_be_permanent =
            refused == Some("unsupported") && self.history.config.inherits(node, signed.by);
        if !waits || !found.checked_if(!may_be_permanent && !decision.may_be_evicted) {
            return;
        }
        let clocks = found.view.clock_span(node, waits_since, at);
        if waited_ns > clocks.longest_ns(self.history.config.limits.quarantine_ns()) {
            let did = format!("still quarantines {} after {} s", signed.by, waited_ns / 1_000_000_000);
            found.violated(decision.record.subject(found.view, SimTime(0)).with_clocks(waits_since), did);
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        self.end_waits(found.at, |_| true);
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        const COLUMNS: &[&str] = &["senders served", "messages refused before", "longest until served"];
        let rows = std::mem::take(&mut self.rows);
        let note = "For each boot of a receiver: the senders that it accepted, the new messages that it refused \
                    first, and the longest such outage.";
        let figure = Figure::new("After a start", "life", Shape::Table { columns: COLUMNS, rows });
        vec![("starts", Figure { note, ..figure })]
    }
}
