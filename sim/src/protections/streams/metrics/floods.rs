//! Measures the streams that floods from new accounts open, and their effect on honest senders.
//!
//! It uses arrivals and answers, and runs only if the plan has a flood. A transaction is honest if and only
//! if it belongs to the workload.

use super::*;
use crate::figures::{Cell, add_row};

const COLUMNS: &[&str] = &[
    "streams opened",
    "streams refused",
    "honest refused below floor",
    "honest refused above floor",
    "longest time refused",
    "refused at the end",
    "fullest table and its limit",
];

/// The counts of one flooded node.
#[derive(Default)]
struct Victim {
    /// The nodes that flood it. Each has its own connection and slot.
    attackers: BTreeSet<NodeId>,
    /// The counts of the first four [`COLUMNS`].
    streams: [u64; 4],
    /// The peak number of unspent streams in its table.
    most: u64,
    longest_refusal_ns: u64,
    /// The introducers whose new streams are being refused, and since when.
    refused_since: BTreeMap<Introducer, SimTime>,
    /// The introducer of each unanswered arrival. An entry left by a crash is overwritten if the transaction
    /// arrives again.
    unanswered: FxHashMap<TransactionNumber, Introducer>,
}

/// Collects the counts of each flooded node.
#[derive(Default)]
pub struct Floods {
    victims: BTreeMap<NodeId, Victim>,
}

impl Monitor for Floods {
    reads!(Seen { Arrived Answered });

    fn begin(&mut self, plan: &Plan) -> bool {
        // An attacker's size is the number of its own nodes, even if they send through relays.
        for action in &plan.actions {
            if let Act::Flood(flood) = &action.act {
                self.victims.entry(flood.to).or_default().attackers.insert(action.node);
            }
        }
        !self.victims.is_empty()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
        match event {
            Event::Seen(Observed::Arrived { node, introducer, .. }) => {
                if let Some(victim) = self.victims.get_mut(node) {
                    victim.unanswered.insert(now.transaction(), *introducer);
                }
            }
            Event::Seen(Observed::Answered { node, message, answer, .. }) => {
                if let Some(victim) = self.victims.get_mut(node) {
                    victim.answered(message.is_some(), *answer, *node, now);
                }
            }
            _ => {}
        }
    }

    fn figures(&mut self, now: &Now<'_>) -> Figures {
        let limit = now.limits.max_streams().min(now.plan.config.stream_capacity.into());
        let mut rows = BTreeMap::new();
        for victim in self.victims.values() {
            let ns = victim.longest_refusal_ns;
            let still_refused = victim.refused_since.len() as u64;
            let table = LimitUse { most: victim.most, limit };
            let more = [Cell::Longest { ns }, Cell::Count(still_refused), Cell::Limit(table)];
            let row = victim.streams.map(Cell::Count).into_iter().chain(more).collect();
            add_row(&mut rows, victim.attackers.len() as u64, row);
        }
        let shape = Shape::Table { columns: COLUMNS, rows };
        let note = "Attackers open streams from new accounts. Honest streams below their connection's floor are never \
                    refused; above it, they compete with the attacker for the pool.";
        let figure = Figure::new("Attackers with many fresh accounts", "attacker's connections", shape);
        vec![("attackers", Figure { note, ..figure })]
    }
}

impl Victim {
    fn answered(&mut self, is_honest: bool, answer: Answer, node: NodeId, now: &Now<'_>) {
        let introducer = self.unanswered.remove(&now.transaction());
        if let Some(SlotFinding::Refused(refused)) = now.told {
            let is_below_floor = refused.most < now.limits.floor.into();
            let column = match (is_honest, is_below_floor) {
                (false, _) => 1,
                (true, true) => 2,
                (true, false) => 3,
            };
            self.streams[column] += 1;
            self.refused_since.entry(refused.introducer).or_insert(now.at);
        } else if answer == Answer::Verdict(VerdictKind::First) {
            self.streams[0] += u64::from(!is_honest);
            let charged = now.slots.get(node).map_or(0, |slots| slots.surely().values().sum());
            self.most = self.most.max(charged);
            if let Some(since) = introducer.and_then(|introducer| self.refused_since.remove(&introducer)) {
                self.longest_refusal_ns = self.longest_refusal_ns.max(now.at.0 - since.0);
            }
        }
    }
}
