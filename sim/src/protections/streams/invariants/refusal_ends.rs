//! `streams/refusal-ends`: refusals for lack of room end as soon as the introducer has fewer unspent streams
//! than its floor or share.
//!
//! The shared slot model supplies an upper bound on the introducer's unspent streams at each refusal. If even
//! that bound is below the guaranteed share, the refusal is a violation.

use super::prelude::*;
use crate::protections::streams::model::fair_claim::sum_of_shares;
use crate::protections::streams::model::reference_slots::RefusedNew;

/// Checks each refusal for lack of room against the upper bound on its introducer's unspent streams.
#[derive(Default)]
pub struct RefusalEnds;

impl Monitor for RefusalEnds {
    reads!(Seen { Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let Event::Seen(Observed::Answered { node, .. }) = event else { return };
        // What the slot model concludes from this answer.
        let slot_finding = now.told;
        let Some(SlotFinding::Refused(refused)) = slot_finding else { return };
        let SlotLimits { floor, inbox, self_share, .. } = now.limits;
        // There is no bound after the clock was set back.
        let RefusedNew { introducer, most_unspent: Some(max_unspent), .. } = refused else {
            return findings.skipped();
        };
        let (share, share_name) = match introducer {
            Introducer::Slot(_) => (floor, "floor"),
            Introducer::Inbox => (inbox, "share"),
            Introducer::Own => (self_share, "share"),
            // A sender without a slot has no guaranteed share.
            Introducer::Slotless => return,
        };
        // A share is guaranteed only if the table has room for all shares, besides its damaged records.
        let shares_fit = u64::from(now.plan.config.stream_capacity) >= sum_of_shares(&now.limits);
        let is_below_share = max_unspent < u64::from(share);
        // Damaged records matter only for a refusal that would otherwise be a violation.
        let is_decidable = shares_fit && !(is_below_share && now.bad_records_crowd_shares(*node));
        findings.checked_if(is_decidable);
        if is_decidable && is_below_share {
            let description = format!(
                "{node} refused a new stream through {introducer}, which had at most {max_unspent} unexpired streams; its {share_name} is {share}"
            );
            findings.violation(*node, description);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::Config;
    use crate::protections::streams::event::transaction::{Answer, Transaction};
    use crate::protections::streams::invariants::available::CAPACITY;
    use crate::protections::streams::invariants::fake::{
        Ledger, RECEIVER, RETRANSMITTED, SHORT_LIVED_SPENT_MS, short_lived,
    };
    use groundhog_engine::streams::slots::SlotLimits;
    use groundhog_engine::streams::window::VerdictKind;
    use groundhog_engine::units::WallMs;

    // `short_lived(origin, destination, sequence)` is a transaction that is spent after
    // `SHORT_LIVED_SPENT_MS`. Each arrives as `RETRANSMITTED`, so that the rules for new, in-order traffic do
    // not apply to it.

    /// The origin of the stream that these tests admit first.
    const OLD_ORIGIN: u16 = 0;

    /// The origin of the stream that is refused.
    const NEW_ORIGIN: u16 = 5;

    /// Charges `streams` streams at 1 ms to a slot with a floor of two, and refuses another at `clock_ms`.
    /// Returns the number of violations.
    fn violations_after_refusal_at(clock_ms: u64, streams: u16) -> usize {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| {
            config.slots = Some(SlotLimits { slots: 1, floor: 2, pool: 0, inbox: 1, self_share: 1 })
        });
        let mut ledger = Ledger::checking(RefusalEnds::ID, plan);
        for origin in 0..streams {
            let first = short_lived(origin, RECEIVER, 1);
            ledger.arrived_through(RECEIVER, WallMs(1), &first, RETRANSMITTED, slot(0));
            ledger.answered(RECEIVER, &first, RETRANSMITTED, Answer::Verdict(VerdictKind::First));
        }
        let refused_transaction = short_lived(NEW_ORIGIN, RECEIVER, 1);
        ledger.arrived_through(RECEIVER, WallMs(clock_ms), &refused_transaction, RETRANSMITTED, slot(0));
        ledger.answered(RECEIVER, &refused_transaction, RETRANSMITTED, Answer::Refused(CAPACITY));
        ledger.finish().len()
    }

    #[test]
    fn a_slot_may_refuse_only_while_unspent_streams_fill_its_floor() {
        // Two streams fill the floor up to and including their spent time.
        assert_eq!(violations_after_refusal_at(SHORT_LIVED_SPENT_MS, 2), 0);
        assert_eq!(
            violations_after_refusal_at(SHORT_LIVED_SPENT_MS + 1, 2),
            1,
            "the earlier streams are spent"
        );
        let before_spent_ms = 2;
        assert_eq!(violations_after_refusal_at(before_spent_ms, 1), 1, "one stream of two");
    }

    #[test]
    fn an_advance_answered_before_the_first_admission_extends_the_stream() {
        // The later refusal is justified only if the second transaction was admitted and extended the stream.
        for (answer_order, second_verdict, expected_violations) in [
            ([0, 1], VerdictKind::Advance, 0),
            ([1, 0], VerdictKind::Advance, 0),
            ([1, 0], VerdictKind::Stale, 1),
        ] {
            let mut plan = Ledger::plan();
            plan.config.change(|config: &mut Config| {
                config.slots = Some(SlotLimits { slots: 1, floor: 1, pool: 0, inbox: 1, self_share: 1 })
            });
            let mut ledger = Ledger::checking(RefusalEnds::ID, plan);

            // One batch holds the stream's first transaction and one that is spent later.
            let batch = [
                (short_lived(OLD_ORIGIN, RECEIVER, 1), VerdictKind::First),
                (longer_lived(short_lived(OLD_ORIGIN, RECEIVER, 2)), second_verdict),
            ];
            for (transaction, _) in &batch {
                ledger.arrived_through(RECEIVER, WallMs(1), transaction, RETRANSMITTED, slot(0));
            }
            for (transaction, verdict) in answer_order.map(|index: usize| &batch[index]) {
                ledger.answered(RECEIVER, transaction, RETRANSMITTED, Answer::Verdict(*verdict));
            }
            let refused_transaction = short_lived(NEW_ORIGIN, RECEIVER, 1);
            ledger.arrived_through(
                RECEIVER,
                WallMs(SHORT_LIVED_SPENT_MS + 1),
                &refused_transaction,
                RETRANSMITTED,
                slot(0),
            );
            ledger.answered(RECEIVER, &refused_transaction, RETRANSMITTED, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), expected_violations, "{answer_order:?}, {second_verdict:?}");
        }
    }

    /// The introducer for the slot with this index.
    fn slot(index: u16) -> Introducer {
        serde_json::from_value(serde_json::json!({ "Slot": index })).expect("an introducer")
    }

    fn two_slots_with_a_floor_of_one() -> Ledger {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| {
            config.slots = Some(SlotLimits { slots: 2, floor: 1, pool: 0, inbox: 1, self_share: 1 })
        });
        Ledger::checking(RefusalEnds::ID, plan)
    }

    #[test]
    fn a_pending_arrival_through_another_slot_may_extend_a_stream() {
        for (is_extended, expected_violations) in [(true, 0), (false, 1)] {
            let mut ledger = two_slots_with_a_floor_of_one();
            let first = short_lived(OLD_ORIGIN, RECEIVER, 1);
            ledger.arrived_through(RECEIVER, WallMs(1), &first, RETRANSMITTED, slot(0));
            // This arrival is never answered. If it was admitted, the stream is not spent at the refusal.
            if is_extended {
                ledger.arrived_through(
                    RECEIVER,
                    WallMs(1),
                    &longer_lived(short_lived(OLD_ORIGIN, RECEIVER, 2)),
                    RETRANSMITTED,
                    slot(1),
                );
            }
            ledger.answered(RECEIVER, &first, RETRANSMITTED, Answer::Verdict(VerdictKind::First));
            let refused_transaction = short_lived(NEW_ORIGIN, RECEIVER, 1);
            ledger.arrived_through(
                RECEIVER,
                WallMs(SHORT_LIVED_SPENT_MS + 1),
                &refused_transaction,
                RETRANSMITTED,
                slot(0),
            );
            ledger.answered(RECEIVER, &refused_transaction, RETRANSMITTED, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), expected_violations, "extended: {is_extended}");
        }
    }

    #[test]
    fn a_stream_that_moves_after_a_refusal_still_justifies_it() {
        for (moves, expected_violations) in [(true, 0), (false, 1)] {
            let mut ledger = two_slots_with_a_floor_of_one();
            let first = short_lived(OLD_ORIGIN, RECEIVER, 1);
            // In the control case, the stream never belonged to slot 0.
            let first_slot = if moves { slot(0) } else { slot(1) };
            ledger.arrived_through(RECEIVER, WallMs(1), &first, RETRANSMITTED, first_slot);
            ledger.answered(RECEIVER, &first, RETRANSMITTED, Answer::Verdict(VerdictKind::First));
            let refused_transaction = short_lived(NEW_ORIGIN, RECEIVER, 1);
            ledger.arrived_through(RECEIVER, WallMs(2), &refused_transaction, RETRANSMITTED, slot(0));
            // Before the refusal is answered, the old stream is spent and starts again through slot 1.
            let restart = longer_lived(short_lived(OLD_ORIGIN, RECEIVER, 2));
            ledger.arrived_through(
                RECEIVER,
                WallMs(SHORT_LIVED_SPENT_MS + 1),
                &restart,
                RETRANSMITTED,
                slot(1),
            );
            ledger.answered(RECEIVER, &restart, RETRANSMITTED, Answer::Verdict(VerdictKind::First));
            ledger.answered(RECEIVER, &refused_transaction, RETRANSMITTED, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), expected_violations, "moves: {moves}");
        }
    }

    /// The same transaction, but spent one minute later.
    fn longer_lived(mut transaction: Transaction) -> Transaction {
        transaction.expires = transaction.expires.plus_ms(60_000);
        transaction
    }

    #[test]
    fn a_refusal_is_skipped_after_the_clock_was_set_back() {
        // The stream is charged at 1 ms, and the refusal follows at 0 ms.
        assert_eq!(violations_after_refusal_at(0, 1), 0);
    }
}
