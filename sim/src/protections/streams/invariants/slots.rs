//! `streams/slots`: the shares of the receiver's table hold, whoever floods it.
//!
//! A refusal through a slot with fewer streams than its floor, or with less than its fair claim while the pool has room; an
//! admission through one that has its claim; a share or the pool or the table beyond its limit; and a connection on a dirtier
//! slot than a free one: each is seen from arrivals, answers and connections alone. Below its floor nobody is refused where
//! the table's hard limit cannot be met first.

use super::available::CAPACITY;
use super::prelude::*;
use crate::protections::streams::model::fair_claim::{floor_of, sum_of_shares};
use crate::protections::streams::model::reference_slots::ReferenceSlots;
use crate::words::counted;

/// The tolerated deviation that stands for connections that were refused for what others had charged to their slots.
pub const NEWCOMER: &str = "newcomer-in-a-charged-slot";

/// See the module.
#[derive(Default)]
pub struct Slots;

/// A limit that what surely is charged exceeds.
fn beyond(slots: &ReferenceSlots, limits: &SlotLimits, capacity: u64) -> Option<String> {
    let SlotLimits { pool, inbox, self_share, .. } = *limits;
    let surely = slots.surely();
    let of = |introducer| surely.get(&introducer).copied().unwrap_or(0);
    let above = |(by, charged): (&Introducer, &u64)| Some(charged.saturating_sub(floor_of(*by, limits)?));
    let pooled: u64 = surely.iter().filter_map(above).sum();
    let limits = [
        ("the table", surely.values().sum(), sum_of_shares(limits).min(capacity)),
        ("the pool", pooled, pool.into()),
        ("the inbox", of(Introducer::Inbox), inbox.into()),
        ("the node itself", of(Introducer::Own), self_share.into()),
    ];
    let (what, charged, limit) = limits.into_iter().find(|(_, charged, limit)| charged > limit)?;
    let streams = counted(charged, "unexpired stream");
    Some(format!("admitted a new stream, but {what} now has {streams}; the limit is {limit}"))
}

impl Monitor for Slots {
    reads!(Seen { Arrived Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Seen(Seen::Answered { node, .. } | Seen::Arrived { node, .. }) = event else { return };
        let (limits, capacity) = (&now.limits, u64::from(now.plan.config.stream_capacity));
        let Some(slots) = now.slots.get(*node) else { return };
        match (now.told, event) {
            // Counted below.
            (Some(Told::Refused(_)), _) => {}
            (Some(_), _)
            | (_, Event::Seen(Seen::Answered { answer: Answer::Verdict(VerdictKind::First), .. })) => {
                found.checked()
            }
            (None, Event::Seen(Seen::Answered { answer: Answer::Refused(CAPACITY), .. })) => found.skipped(),
            _ => {}
        }
        let wrong = match (now.told, event) {
            (Some(Told::OnDirtySlot { slot, charged, cleaner }), _) => {
                let other = match cleaner {
                    (None, _) => "a free slot has none".to_owned(),
                    (Some(other), most) => format!("{other} is free and has at most {most}"),
                };
                Some(format!("put a connection on {slot}, which uses {charged} of its floor, though {other}"))
            }
            (Some(Told::BegunBeyond(over)), _) => Some(format!("admitted a new stream through {over}")),
            (Some(Told::Refused(refused)), _) => {
                let (most, introducer, floor) = (refused.most, refused.introducer, u64::from(limits.floor));
                let is_honest = matches!(event, Event::Seen(Seen::Answered { message: Some(_), .. }));
                if is_honest && refused.own < floor && most >= floor {
                    found.tolerated(NEWCOMER);
                }
                let is_slot = matches!(introducer, Introducer::Slot(_));
                let wrong = if is_slot && most < floor && capacity >= sum_of_shares(limits) {
                    Some(format!(
                        "refused a new stream through {introducer}, which had at most {most} streams; its floor guarantees {floor}"
                    ))
                } else {
                    let within = slots.refused_within_claim(&refused, limits, capacity);
                    within.map(|within| format!("refused a new stream through {within}"))
                };
                let is_crowded_out = wrong.is_some() && now.is_crowded(*node);
                // A smaller table may refuse first, and a stream that moved makes the charges uncertain.
                found.checked_if(capacity >= sum_of_shares(limits) && refused.moved == 0 && !is_crowded_out);
                if is_crowded_out { None } else { wrong }
            }
            (None, Event::Seen(Seen::Answered { answer: Answer::Verdict(VerdictKind::First), .. })) => {
                beyond(slots, limits, capacity)
            }
            _ => None,
        };
        found.broken(*node, wrong.map(|wrong| format!("{node} {wrong}")));
    }
}

#[cfg(test)]
#[path = "slots_tests.rs"]
mod tests;
