//! `streams/slots`: the shares of the receiver table hold under any flood.
//!
//! The violations are:
//!
//! - A stream is refused although its slot is below its floor, or below its fair share while the pool has
//!   room. This applies only if the table is large enough for all shares.
//! - A stream is admitted although its slot has used up its fair share.
//! - A share, the pool or the table exceeds its limit.
//! - A connection is given a slot although a free one has fewer streams.
//!
//! This invariant judges the findings of `ReferenceSlots`, which knows only bounds on the charges.

use super::available::CAPACITY;
use super::prelude::*;
use crate::model::fair_claim::{floor_of, sum_of_shares};
use crate::model::reference_slots::{MAY_LINGER_MS, ReferenceSlots, RefusedNew};
use groundhog_core::words::counted;

/// The tolerated deviation for a refusal caused by the streams that earlier connections left in a slot.
pub const NEWCOMER: &str = "newcomer-in-a-charged-slot";

/// Checks new streams, refusals and slot assignments against the slot model.
#[derive(Default)]
pub struct Slots;

/// Describes the first limit that the certainly charged streams exceed, if any.
fn exceeded_limit(slots: &ReferenceSlots, limits: &SlotLimits, capacity: u64) -> Option<String> {
    let SlotLimits { pool, inbox, self_share, .. } = *limits;
    let certain_charges = slots.certain_charges();
    let charged_to = |introducer| certain_charges.get(&introducer).copied().unwrap_or(0);
    let above_floor = |(introducer, charged): (&Introducer, &u64)| {
        Some(charged.saturating_sub(floor_of(*introducer, limits)?))
    };
    let pooled: u64 = certain_charges.iter().filter_map(above_floor).sum();
    // Each row has a name, a number of streams and their limit.
    let rows = [
        ("the table", certain_charges.values().sum(), sum_of_shares(limits).min(capacity)),
        ("the pool", pooled, pool.into()),
        ("the inbox", charged_to(Introducer::Inbox), inbox.into()),
        ("the node itself", charged_to(Introducer::Own), self_share.into()),
    ];
    let (what, charged, limit) = rows.into_iter().find(|(_, charged, limit)| charged > limit)?;
    let streams = counted(charged, "unexpired stream");
    Some(format!("admitted a new stream, but {what} now has {streams}; the limit is {limit}"))
}

/// Describes the violation if a new stream was refused although its introducer had room. `is_honest` is
/// whether the transaction belongs to the workload rather than to an adversary.
fn check_refusal(
    node: NodeId,
    refused: &RefusedNew,
    is_honest: bool,
    slots: &ReferenceSlots,
    now: &Now<'_>,
    findings: &mut Found,
) -> Option<String> {
    let RefusedNew {
        introducer, most: max_streams, own: started_by_connection, moved: moved_streams, ..
    } = *refused;
    let limits = &now.limits;
    let capacity = u64::from(now.plan.config.stream_capacity);
    let floor = u64::from(limits.floor);
    // The current connection has started fewer streams than the floor guarantees. But earlier connections may
    // have left enough streams in the slot to fill the floor. This only counts the deviation; the refusal
    // must still pass the checks below.
    if is_honest && started_by_connection < floor && max_streams >= floor {
        findings.tolerated(NEWCOMER);
    }
    let shares_fit = capacity >= sum_of_shares(limits);
    let is_slot = matches!(introducer, Introducer::Slot(_));
    let mistake = if is_slot && max_streams < floor && shares_fit {
        Some(format!(
            "refused a new stream through {introducer}, which had at most {max_streams} streams; its floor guarantees {floor}"
        ))
    } else {
        // `Some` if the introducer was certainly below its fair share while the pool had room.
        let usage = slots.refused_within_claim(refused, limits, capacity);
        usage.map(|usage| format!("refused a new stream through {usage}"))
    };
    // Damaged records take room in the table without being charged to any slot.
    let is_crowded_out = mistake.is_some() && now.bad_records_crowd_shares(node);
    // Two more things count the case as skipped instead of checked. A table that is too small for all shares
    // may be full before the slot is, and a moved stream makes the charges uncertain.
    let can_judge = shares_fit && moved_streams == 0 && !is_crowded_out;
    findings.checked_if(can_judge);
    if is_crowded_out { None } else { mistake }
}

/// Whether the clock has gone back so far that retained streams count again which the model has dropped.
/// `streams/tables` still checks the shares exactly.
fn may_count_again(node: NodeId, now: &Now<'_>) -> bool {
    now.plan.config.retention_ms > 0 && now.view.clock_span(node, SimTime(0), now.at).lost_ms > MAY_LINGER_MS
}

impl Monitor for Slots {
    reads!(Seen { Arrived Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let Event::Seen(Observed::Answered { node, .. } | Observed::Arrived { node, .. }) = event else {
            return;
        };
        let Some(slots) = now.slots.get(*node) else { return };
        // The slot model has already read this event, and `told` is what it found.
        let mistake = match (now.told, event) {
            (Some(SlotFinding::OnDirtySlot { .. } | SlotFinding::Refused(_)), _)
                if may_count_again(*node, now) =>
            {
                findings.skipped();
                None
            }
            // A new connection was not given the least used free slot.
            (Some(SlotFinding::OnDirtySlot { slot, charged, cleaner: emptier_slot }), _) => {
                findings.checked();
                let other = match emptier_slot {
                    // `None` stands for a slot that was never used.
                    (None, _) => "an unused slot was free".to_owned(),
                    (Some(other), max_streams) => format!("{other} was free and had at most {max_streams}"),
                };
                let streams = groundhog_core::words::counted(charged, "stream");
                Some(format!("put a new connection on {slot}, which still had {streams}, although {other}"))
            }
            // A stream was admitted beyond its slot's fair share.
            (Some(SlotFinding::BegunBeyond(exhausted_share)), _) => {
                findings.checked();
                Some(format!("admitted a new stream through {exhausted_share}"))
            }
            (Some(SlotFinding::Refused(refused)), _) => {
                let is_honest = matches!(event, Event::Seen(Observed::Answered { message: Some(_), .. }));
                check_refusal(*node, &refused, is_honest, slots, now, findings)
            }
            // A new stream was admitted, so the table and the shares may now exceed their limits.
            (None, Event::Seen(Observed::Answered { answer: Answer::Verdict(VerdictKind::First), .. })) => {
                findings.checked();
                exceeded_limit(slots, &now.limits, u64::from(now.plan.config.stream_capacity))
            }
            // The model has no bounds for this refusal.
            (None, Event::Seen(Observed::Answered { answer: Answer::Refused(CAPACITY), .. })) => {
                findings.skipped();
                None
            }
            (None, _) => None,
        };
        findings.did_wrong(*node, mistake);
    }
}

#[cfg(test)]
#[path = "slots_tests.rs"]
mod tests;
