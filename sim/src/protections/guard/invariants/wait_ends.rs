//! Checks `guard/wait-ends`, and measures the outage after each boot.

use super::model::{Book, Decision};
use super::shared_book::SharedBook;
use crate::ledger::mask::EventMask;
use crate::program::prelude::*;

#[derive(Debug, Default)]
pub(super) struct WaitEnds {
    book: SharedBook,
    /// Which life each node is in.
    lives: BTreeMap<NodeId, u64>,
    /// Whom each node has not accepted anything from since it started, though new messages came: how many, and since when.
    refused: BTreeMap<(NodeId, NodeId), (u64, SimTime)>,
    served: BTreeMap<(NodeId, NodeId), u64>,
    rows: BTreeMap<u64, Vec<Cell>>,
}

impl WaitEnds {
    pub fn new(book: SharedBook) -> Self {
        Self { book, ..Self::default() }
    }

    fn count(&mut self, at: SimTime, decision: &Decision) {
        let Decision { node, signed, refused, is_first, ready, .. } = *decision;
        let (life, pair) = (self.lives.get(&node).copied().unwrap_or_default(), (node, signed.by));
        if !is_first || node == signed.by || self.served.get(&pair) == Some(&(life + 1)) {
            return;
        }
        if refused.is_none() {
            self.served.insert(pair, life + 1);
            self.tell(pair, at, true);
        } else if !decision.is_replayed {
            self.refused.entry(pair).or_insert((0, ready)).0 += 1;
        }
    }

    /// A node accepts a peer's message, or its life ends before it does.
    fn tell(&mut self, pair: (NodeId, NodeId), at: SimTime, is_served: bool) {
        let (refused, since) = self.refused.remove(&pair).unwrap_or((0, at));
        let life = self.lives.get(&pair.0).copied().unwrap_or_default();
        let took_ns = if is_served { at.0 - since.0 } else { 0 };
        let row = [Cell::Count(is_served.into()), Cell::Count(refused), Cell::Longest { ns: took_ns }];
        add_row(&mut self.rows, life, row.to_vec());
    }

    fn end_waits(&mut self, at: SimTime, of: impl Fn(NodeId) -> bool) {
        let waiting: Vec<_> = self.refused.keys().copied().filter(|(node, _)| of(*node)).collect();
        waiting.into_iter().for_each(|pair| self.tell(pair, at, false));
    }
}

impl Judge for WaitEnds {
    const ID: &'static str = "guard/wait-ends";
    const EVENT_KINDS: EventMask = Book::EVENT_KINDS;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A peer whose record is damaged is quarantined until all its earlier messages are stale, and is then accepted again.";

    fn begin(&mut self, plan: &Plan) {
        self.book.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let at = found.at;
        if let Event::Died { node, .. } = *event {
            self.end_waits(at, |of| of == node);
            *self.lives.entry(node).or_default() += 1;
        }
        let Some(decision) = self.book.event(event, found) else { return };
        self.count(at, &decision);
        let Decision { node, signed, refused, is_replayed, waits_since, .. } = decision;
        let waits = matches!(refused, Some("quarantined" | "unsupported")) && !is_replayed;
        // A slow disk can delay the refusal, so the arrival counts.
        let waited_ns = decision.came_at.0.saturating_sub(waits_since.0);
        let may_be_permanent = refused == Some("unsupported") && self.book.config.inherits(node, signed.by);
        if !waits || !found.checked_if(!may_be_permanent) {
            return;
        }
        let clocks = found.view.clock_span(node, waits_since, at);
        if waited_ns > clocks.longest_ns(self.book.config.limits.quarantine_ns()) {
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
        let note = "For each incarnation (life) of a receiver: the senders that it accepted, the new messages that it refused \
                    first, and the longest such outage.";
        let figure = Figure::new("After a start", "life", Shape::Table { columns: COLUMNS, rows });
        vec![("starts", Figure { note, ..figure })]
    }
}
