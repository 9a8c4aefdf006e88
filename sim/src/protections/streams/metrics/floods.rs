//! What floods of fresh accounts took, and what they cost those who are honest.
//!
//! Promise: counted from arrivals and answers; only a run whose plan has a flood counts anything. Whatever belongs to the
//! workload is honest, and nothing else is.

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

/// One node that is flooded.
#[derive(Default)]
struct Victim {
    /// Who floods it, each over a connection with a slot of its own.
    attackers: BTreeSet<NodeId>,
    /// The first four columns.
    streams: [u64; 4],
    /// The most streams in its table that were not spent.
    most: u64,
    longest_refusal_ns: u64,
    /// Edges that are refused, and since when.
    refused_since: BTreeMap<Introducer, SimTime>,
    /// Whom each arrival came through that is not answered: what a crash left behind is replaced when it comes again.
    open: FxHashMap<TransactionNumber, Introducer>,
}

/// See the module.
#[derive(Default)]
pub struct Floods {
    victims: BTreeMap<NodeId, Victim>,
}

impl Monitor for Floods {
    reads!(Seen { Arrived Answered });

    fn begin(&mut self, plan: &Plan) -> bool {
        // The size of an attacker is that of its own connections, whatever it sends through others.
        for action in &plan.actions {
            if let Act::Flood(flood) = &action.act {
                self.victims.entry(flood.to).or_default().attackers.insert(action.node);
            }
        }
        !self.victims.is_empty()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
        match event {
            Event::Seen(Seen::Arrived { node, introducer, .. }) => {
                if let Some(victim) = self.victims.get_mut(node) {
                    victim.open.insert(now.transaction(), *introducer);
                }
            }
            Event::Seen(Seen::Answered { node, message, answer, .. }) => {
                if let Some(victim) = self.victims.get_mut(node) {
                    victim.answered(message.is_some(), *answer, *node, now);
                }
            }
            _ => {}
        }
    }

    fn figures(&mut self, now: &Now<'_>) -> Figures {
        let limit = now.limits.most_streams().min(now.plan.config.stream_capacity.into());
        let mut rows = BTreeMap::new();
        for victim in self.victims.values() {
            let (ns, still_refused) = (victim.longest_refusal_ns, victim.refused_since.len() as u64);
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
        let introducer = self.open.remove(&now.transaction());
        if let Some(Told::Refused(refused)) = now.told {
            let is_below = refused.most < now.limits.floor.into();
            let column = match (is_honest, is_below) {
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
            if let Some(since) = introducer.and_then(|edge| self.refused_since.remove(&edge)) {
                self.longest_refusal_ns = self.longest_refusal_ns.max(now.at.0 - since.0);
            }
        }
    }
}
