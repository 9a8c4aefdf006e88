//! Checks `guard/wait-ends`, and measures the outage after each boot.
//!
//! The invariant requires that a quarantine ends on time, allowing for the receiver's drift and pauses. An
//! *outage* is the period from a receiver's boot until it accepts a sender whose new messages it has been
//! refusing. Outages only feed a table in the report.

use super::history::{Decision, History};
use super::shared_history::SharedHistory;
use groundhog_core::accounts::SigningAccount;
use groundhog_core::program::prelude::*;

/// A receiver and a sender, in that order.
type Pair = (NodeId, SigningAccount);

/// An outage that has not ended yet.
#[derive(Debug)]
struct Outage {
    /// The number of new messages that were refused.
    refused_messages: u64,
    /// When the receiver became ready.
    since: SimTime,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum OutageEnd {
    SenderAccepted,
    /// The receiver crashed, or the run ended.
    Interrupted,
}

#[derive(Debug, Default)]
pub(super) struct WaitEnds {
    history: SharedHistory,
    /// The current boot number of each node.
    boots: SortedMap<NodeId, u64>,
    outages: SortedMap<Pair, Outage>,
    /// The receiver's last boot in which it accepted a message of the sender.
    last_accepting_boot: SortedMap<Pair, u64>,
    /// The report's table, by boot number.
    rows: BTreeMap<u64, Vec<Cell>>,
}

impl WaitEnds {
    pub fn new(history: SharedHistory) -> Self {
        Self { history, ..Self::default() }
    }

    fn current_boot(&self, node: NodeId) -> u64 {
        self.boots.get(&node).copied().unwrap_or_default()
    }

    /// Starts, extends or ends an outage. An outage concerns new messages, so a message that has arrived more
    /// than once is ignored, and so is the refusal of an attacker's replay. Once a boot has accepted a
    /// sender, it can have no further outage for that sender.
    fn track_outage(&mut self, at: SimTime, decision: &Decision) {
        let Decision { node, signed, refusal, is_only_copy, ready_at, .. } = *decision;
        let boot = self.current_boot(node);
        let pair = (node, signed.sender);
        if !is_only_copy || node == signed.sender.node || self.last_accepting_boot.get(&pair) == Some(&boot) {
            return;
        }
        if refusal.is_none() {
            self.last_accepting_boot.insert(pair, boot);
            self.end_outage(pair, at, OutageEnd::SenderAccepted);
        } else if !decision.is_replayed {
            let outage = self.outages.entry(pair).or_insert(Outage { refused_messages: 0, since: ready_at });
            outage.refused_messages += 1;
        }
    }

    /// Adds an outage to the table's row for the receiver's boot. A sender that was never refused counts as
    /// an outage of length zero. The table shows how long senders waited until they were accepted, so an
    /// interrupted outage adds only its refused messages.
    fn end_outage(&mut self, pair: Pair, at: SimTime, end: OutageEnd) {
        let (receiver, _) = pair;
        let outage = self.outages.remove(&pair).unwrap_or(Outage { refused_messages: 0, since: at });
        let boot = self.current_boot(receiver);
        let is_accepted = end == OutageEnd::SenderAccepted;
        let length_ns = if is_accepted { at.0 - outage.since.0 } else { 0 };
        // A row sums the accepted senders and the refused messages, and keeps the longest outage.
        let row = [
            Cell::Count(is_accepted.into()),
            Cell::Count(outage.refused_messages),
            Cell::Longest { ns: length_ns },
        ];
        add_row(&mut self.rows, boot, row.to_vec());
    }

    /// Ends the outages of the selected receivers.
    fn interrupt_outages(&mut self, at: SimTime, is_selected: impl Fn(NodeId) -> bool) {
        let pairs: Vec<_> =
            self.outages.keys().copied().filter(|(receiver, _)| is_selected(*receiver)).collect();
        for pair in pairs {
            self.end_outage(pair, at, OutageEnd::Interrupted);
        }
    }
}

impl Judge for WaitEnds {
    const ID: &'static str = "guard/wait-ends";
    const EVENT_KINDS: EventMask = History::EVENT_KINDS;
    const READS_OBSERVATIONS: bool = false;
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "A peer whose record is damaged is quarantined until all its earlier messages are stale, and is then accepted again.";

    fn begin(&mut self, plan: &Plan) {
        self.history.begin(plan);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        let at = found.at;
        if let Event::Died { node, .. } = *event {
            self.interrupt_outages(at, |receiver| receiver == node);
            *self.boots.entry(node).or_default() += 1;
        }
        let Some(decision) = self.history.event(event, found) else { return };
        self.track_outage(at, &decision);
        let Decision { node, signed, refusal, is_replayed, quarantined_since, .. } = decision;
        let is_blocked = matches!(refusal, Some("quarantined" | "unsupported")) && !is_replayed;
        // If an inherited record has an unknown version, the node is right to block its sender for ever.
        let may_be_permanent =
            refusal == Some("unsupported") && self.history.config.inherits(node, signed.sender.node);
        // A quarantine after an eviction starts at an unknown time, so the wait cannot be measured.
        let can_judge = !may_be_permanent && !decision.may_be_evicted;
        if !is_blocked || !found.checked_if(can_judge) {
            return;
        }
        // Measure up to the arrival, because a slow disk can delay the refusal.
        let waited_ns = decision.arrived_at.0.saturating_sub(quarantined_since.0);
        let clocks = found.view.clock_span(node, quarantined_since, at);
        let config = &self.history.config;
        let mut longest_ns = clocks.longest_ns(config.limits.quarantine_ns());
        if config.checks_counters(node, decision.life) {
            // A migration also waits for the timestamps that a wrong clock has let in.
            let error_ms = found.view.clock_span(node, SimTime(0), at).most_gained_ms(at.0);
            let ahead_ms = error_ms.saturating_sub(config.limits.max_age_ms);
            longest_ns = longest_ns.saturating_add(ahead_ms.saturating_mul(1_000_000));
        }
        if waited_ns > longest_ns {
            let description =
                format!("still quarantines {} after {} s", signed.sender, waited_ns / 1_000_000_000);
            found.violation_about(
                decision.record.subject(found.view, SimTime(0)).with_clocks(quarantined_since),
                description,
            );
        }
    }

    fn end(&mut self, found: &mut Found<'_>) {
        self.interrupt_outages(found.at, |_| true);
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        const COLUMNS: &[&str] = &["senders served", "messages refused before", "longest until served"];
        let rows = std::mem::take(&mut self.rows);
        let note = "For each boot of a receiver: the senders that it accepted, the new messages that it refused \
                    first, and the longest such outage.";
        let figure = Figure::new("After a start", "boot", Shape::Table { columns: COLUMNS, rows });
        vec![("starts", Figure { note, ..figure })]
    }
}
