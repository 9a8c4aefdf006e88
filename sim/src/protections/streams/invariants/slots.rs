//! `streams/slots`: the shares of the receiver table hold under any flood.
//!
//! These violations are detected from arrivals, answers and connection changes alone:
//!
//! - A stream is refused although its slot is below its floor, or below its fair share while the pool has
//!   room. This applies only if the table is large enough for all shares.
//! - A stream is admitted although its slot has used up its fair share.
//! - A share, the pool or the table exceeds its limit.
//! - A connection is given a slot although a free one has fewer streams.

use super::available::CAPACITY;
use super::prelude::*;
use crate::protections::streams::model::fair_claim::{floor_of, sum_of_shares};
use crate::protections::streams::model::reference_slots::ReferenceSlots;
use crate::words::counted;

/// The tolerated deviation for a refusal caused by the streams that earlier connections left in a slot.
pub const NEWCOMER: &str = "newcomer-in-a-charged-slot";

/// Checks new streams, refusals and slot assignments against the slot model.
#[derive(Default)]
pub struct Slots;

/// Describes the first limit that the certainly charged streams exceed, if any.
fn exceeded_limit(slots: &ReferenceSlots, limits: &SlotLimits, capacity: u64) -> Option<String> {
    let SlotLimits { pool, inbox, self_share, .. } = *limits;
    let certain = slots.surely();
    let of = |introducer| certain.get(&introducer).copied().unwrap_or(0);
    let above = |(by, charged): (&Introducer, &u64)| Some(charged.saturating_sub(floor_of(*by, limits)?));
    let pooled: u64 = certain.iter().filter_map(above).sum();
    let limits = [
        ("the table", certain.values().sum(), sum_of_shares(limits).min(capacity)),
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
        let Event::Seen(Observed::Answered { node, .. } | Observed::Arrived { node, .. }) = event else {
            return;
        };
        let limits = &now.limits;
        let capacity = u64::from(now.plan.config.stream_capacity);
        let Some(slots) = now.slots.get(*node) else { return };
        match (now.told, event) {
            // Counted below.
            (Some(SlotFinding::Refused(_)), _) => {}
            (Some(_), _)
            | (_, Event::Seen(Observed::Answered { answer: Answer::Verdict(VerdictKind::First), .. })) => {
                found.checked()
            }
            (None, Event::Seen(Observed::Answered { answer: Answer::Refused(CAPACITY), .. })) => {
                found.skipped()
            }
            _ => {}
        }
        let wrong = match (now.told, event) {
            (Some(SlotFinding::OnDirtySlot { slot, charged, cleaner }), _) => {
                let other = match cleaner {
                    (None, _) => "a free slot has none".to_owned(),
                    (Some(other), most) => format!("{other} is free and has at most {most}"),
                };
                Some(format!("put a connection on {slot}, which uses {charged} of its floor, though {other}"))
            }
            (Some(SlotFinding::BegunBeyond(over)), _) => {
                Some(format!("admitted a new stream through {over}"))
            }
            (Some(SlotFinding::Refused(refused)), _) => {
                let most = refused.most;
                let introducer = refused.introducer;
                let floor = u64::from(limits.floor);
                let is_honest = matches!(event, Event::Seen(Observed::Answered { message: Some(_), .. }));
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
            (None, Event::Seen(Observed::Answered { answer: Answer::Verdict(VerdictKind::First), .. })) => {
                exceeded_limit(slots, limits, capacity)
            }
            _ => None,
        };
        found.violation(*node, wrong.map(|wrong| format!("{node} {wrong}")));
    }
}

#[cfg(test)]
#[path = "slots_tests.rs"]
mod tests;
