//! Measures the streams that floods from new accounts open, and their effect on honest senders.
//!
//! The monitor runs only if the plan has a flood or a hostile peer. A transaction is honest if and only if it
//! belongs to the workload.
//!
//! The slot model knows only a lower and an upper bound on the number of streams that are charged to each
//! introducer.

use super::Figures;
use crate::invariants::prelude::*;
use crate::model::reference_slots::RefusedNew;
use groundhog_core::figures::{Cell, Figure, LimitUse, Shape, add_row};
use groundhog_core::outcome::measurements::Measurements;

const COLUMNS: &[&str] = &[
    "streams opened",
    "streams refused",
    "honest refused below floor",
    "honest refused above floor",
    "longest time refused",
    "refused at the end",
    "fullest table and its limit",
];

#[derive(Default)]
struct Victim {
    /// The nodes that flood it. Each has its own connection and slot.
    attackers: SortedSet<NodeId>,
    flood_streams_opened: u64,
    flood_streams_refused: u64,
    /// Refusals of honest new streams whose introducer was certainly below its floor. Only a slot has one.
    honest_refused_below_floor: u64,
    /// All other refusals of honest new streams.
    honest_refused_above_floor: u64,
    /// The peak number of unspent streams in its table.
    peak_streams: u64,
    /// The longest time from a refusal of an introducer's new stream until one was admitted again.
    longest_refusal_ns: u64,
    /// The introducers whose new streams are being refused, and since when.
    refused_since: SortedMap<Introducer, SimTime>,
    /// The introducer of each unanswered arrival. An entry left by a crash is overwritten if the transaction
    /// arrives again.
    unanswered: FxHashMap<TransactionNumber, Introducer>,
}

/// Collects the counts of each flooded node.
#[derive(Default)]
pub struct Floods {
    victims: SortedMap<NodeId, Victim>,
    /// The most accounts of any flood.
    largest_flood: Option<u32>,
}

impl Monitor for Floods {
    reads!(World { Died } Seen { Arrived Answered ConnectionRetired });

    fn begin(&mut self, plan: &Plan) -> bool {
        // An attacker's size is the number of its own nodes, even if they send through relays.
        for action in &plan.actions {
            let victim = match &action.act {
                Act::Flood(flood) => {
                    self.largest_flood = self.largest_flood.max(Some(flood.count));
                    flood.to
                }
                Act::Hostile(burst) => burst.to,
                _ => continue,
            };
            self.victims.entry(victim).or_default().attackers.insert(action.node);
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
                    // Only a transaction of the workload has a message id.
                    let is_honest = message.is_some();
                    victim.count_answer(is_honest, *answer, *node, now);
                }
            }
            // A connection that has closed is no longer refused. Its successor may get another slot.
            Event::Seen(Observed::ConnectionRetired { node, freed, .. }) => {
                if let Some(victim) = self.victims.get_mut(node) {
                    victim.end_refusals(Introducer::Slot(freed.slot), now.at);
                }
            }
            Event::World(World::Died { node, .. }) => {
                let Some(victim) = self.victims.get_mut(node) else { return };
                for introducer in Vec::from_iter(victim.refused_since.keys().copied()) {
                    if matches!(introducer, Introducer::Slot(_)) {
                        victim.end_refusals(introducer, now.at);
                    }
                }
            }
            _ => {}
        }
    }

    fn figures(&mut self, now: &Now<'_>) -> Figures {
        // The table is limited both by the sum of all shares and by its configured capacity.
        let table_limit = now.limits.max_streams().min(now.plan.config.stream_capacity.into());
        let mut rows = BTreeMap::new();
        for victim in self.victims.values() {
            // Victims with the same number of attackers share a row.
            add_row(&mut rows, victim.attackers.len() as u64, victim.row(table_limit));
        }
        let shape = Shape::Table { columns: COLUMNS, rows };
        let note = "Attackers open streams from new accounts. Honest streams below their connection's floor are never \
                    refused; above it, they compete with the attacker for the pool.";
        let note = if self.largest_flood.is_some() { note } else { "" };
        let figure = Figure::new("Attackers with many fresh accounts", "attacker's connections", shape);
        vec![("attackers", Figure { note, ..figure })]
    }

    fn measure(&self, measurements: &mut Measurements) {
        measurements.largest_flood = self.largest_flood.map(u64::from);
    }
}

impl Victim {
    /// Counts an answer that refuses a new stream for lack of room, or that opens one.
    fn count_answer(&mut self, is_honest: bool, answer: Answer, node: NodeId, now: &Now<'_>) {
        let introducer = self.unanswered.remove(&now.transaction());
        if let Some(SlotFinding::Refused(refused)) = &now.told {
            self.count_refusal(is_honest, refused, now);
        } else if answer == Answer::Verdict(VerdictKind::First) {
            self.flood_streams_opened += u64::from(!is_honest);
            let certainly_charged =
                now.slots.get(node).map_or(0, |slots| slots.certain_charges().values().sum());
            self.peak_streams = self.peak_streams.max(certainly_charged);
            if let Some(introducer) = introducer {
                self.end_refusals(introducer, now.at);
            }
        }
    }

    /// Counts the refusal of a new stream, and starts its introducer's period of refusals if none is running.
    fn count_refusal(&mut self, is_honest: bool, refused: &RefusedNew, now: &Now<'_>) {
        let RefusedNew { introducer, most: max_charged, .. } = *refused;
        if !is_honest {
            self.flood_streams_refused += 1;
        } else if matches!(introducer, Introducer::Slot(_)) && max_charged < u64::from(now.limits.floor) {
            self.honest_refused_below_floor += 1;
        } else {
            self.honest_refused_above_floor += 1;
        }
        self.refused_since.entry(introducer).or_insert(now.at);
    }

    /// Ends the introducer's period of refusals, if one is running.
    fn end_refusals(&mut self, introducer: Introducer, at: SimTime) {
        if let Some(since) = self.refused_since.remove(&introducer) {
            self.longest_refusal_ns = self.longest_refusal_ns.max(at.0 - since.0);
        }
    }

    /// The victim's counts, in the order of `COLUMNS`.
    fn row(&self, table_limit: u64) -> Vec<Cell> {
        let still_refused = self.refused_since.len() as u64;
        vec![
            Cell::Count(self.flood_streams_opened),
            Cell::Count(self.flood_streams_refused),
            Cell::Count(self.honest_refused_below_floor),
            Cell::Count(self.honest_refused_above_floor),
            Cell::Longest { ns: self.longest_refusal_ns },
            Cell::Count(still_refused),
            Cell::Limit(LimitUse { most: self.peak_streams, limit: table_limit }),
        ]
    }
}
