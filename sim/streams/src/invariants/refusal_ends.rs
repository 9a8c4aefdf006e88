//! `streams/refusal-ends`: refusals for lack of room end as soon as the introducer has fewer unspent streams
//! than its floor or share.
//!
//! At each refusal, the shared slot model supplies an upper bound on the introducer's unspent streams. It has
//! no exact number, because an admission that is not yet answered may have started a stream or delayed the
//! time at which one is spent. If even that bound is below the guarantee, the refusal is a violation.

use super::prelude::*;
use crate::model::fair_claim::sum_of_shares;
use crate::model::reference_slots::RefusedNew;

/// Checks each refusal for lack of room against the upper bound on its introducer's unspent streams.
#[derive(Default)]
pub(crate) struct RefusalEnds;

impl Monitor for RefusalEnds {
    reads!(Seen { Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let Event::Seen(Observed::Answered { node, .. }) = event else { return };
        // The shared slot model has already processed this answer. Only a refused new stream matters here.
        let Some(SlotFinding::Refused(refused)) = now.told else { return };
        let SlotLimits { floor, inbox, self_share, .. } = now.limits;
        // If the clock was set back, the model gives no bound on the unspent streams, so nothing is checked.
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
        // A share is guaranteed only if the table has room for all shares.
        let shares_fit = u64::from(now.plan.config.stream_capacity) >= sum_of_shares(&now.limits);
        let is_below_share = max_unspent < u64::from(share);
        // Damaged records take up room outside every share, so they can force a refusal below the share.
        let is_excused_by_damage = is_below_share && now.bad_records_crowd_shares(*node);
        let is_decidable = shares_fit && !is_excused_by_damage;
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
    use crate::invariants::available::CAPACITY;
    use crate::invariants::fake::*;

    // `short_lived(origin, destination, sequence)` is a transaction that is spent after
    // `SHORT_LIVED_SPENT_MS`.

    /// The origin of the stream that these tests admit first.
    const OLD_ORIGIN: u16 = 0;

    /// The origin of the stream that is refused.
    const NEW_ORIGIN: u16 = 5;

    fn ledger_with_slots(limits: SlotLimits) -> Ledger {
        Ledger::configured(RefusalEnds::ID, |config| config.slots = Some(limits))
    }

    fn one_slot_with_a_floor_of(floor: u32) -> Ledger {
        ledger_with_slots(SlotLimits { slots: 1, floor, pool: 0, inbox: 1, self_share: 1 })
    }

    fn two_slots_with_a_floor_of_one() -> Ledger {
        ledger_with_slots(SlotLimits { slots: 2, floor: 1, pool: 0, inbox: 1, self_share: 1 })
    }

    fn slot(index: u16) -> Introducer {
        serde_json::from_value(serde_json::json!({ "Slot": index })).expect("an introducer")
    }

    /// The same transaction, but spent one minute later.
    fn longer_lived(mut transaction: Transaction) -> Transaction {
        transaction.expires = transaction.expires.plus_ms(60_000);
        transaction
    }

    /// The transaction arrives as `RETRANSMITTED`, so that the rules for new, in-order traffic do not apply.
    fn arrive(ledger: &mut Ledger, clock_ms: u64, transaction: &Transaction, introducer: Introducer) {
        ledger.arrived_through(RECEIVER, WallMs(clock_ms), transaction, RETRANSMITTED, introducer);
    }

    fn answer(ledger: &mut Ledger, transaction: &Transaction, result: Answer) {
        ledger.answered(RECEIVER, transaction, RETRANSMITTED, result);
    }

    /// Admits this number of `streams` at 1 ms through a slot with a floor of two, and refuses another at
    /// `clock_ms`. Returns the number of violations.
    fn violations_after_refusal_at(clock_ms: u64, streams: u16) -> usize {
        let mut ledger = one_slot_with_a_floor_of(2);
        for origin in 0..streams {
            let first = short_lived(origin, RECEIVER, 1);
            arrive(&mut ledger, 1, &first, slot(0));
            answer(&mut ledger, &first, Answer::Verdict(VerdictKind::First));
        }
        let refused_transaction = short_lived(NEW_ORIGIN, RECEIVER, 1);
        arrive(&mut ledger, clock_ms, &refused_transaction, slot(0));
        answer(&mut ledger, &refused_transaction, Answer::Refused(CAPACITY));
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
    fn a_refusal_is_judged_at_its_arrival_however_late_it_is_answered() {
        let mut ledger = one_slot_with_a_floor_of(1);
        let first = short_lived(OLD_ORIGIN, RECEIVER, 1);
        let refused = short_lived(NEW_ORIGIN, RECEIVER, 1);
        arrive(&mut ledger, 1, &first, slot(0));
        arrive(&mut ledger, 2, &refused, slot(0));
        let much_later_ms = 1_000_000_000;
        arrive(&mut ledger, much_later_ms, &short_lived(OLD_ORIGIN + 2, RECEIVER, 1), Introducer::Own);
        answer(&mut ledger, &first, Answer::Verdict(VerdictKind::First));
        answer(&mut ledger, &refused, Answer::Refused(CAPACITY));
        assert_eq!(ledger.finish().len(), 0);
    }

    #[test]
    fn an_advance_answered_before_the_first_admission_extends_the_stream() {
        // The slot has a floor of one stream. It refuses a new stream when the old stream's first transaction
        // is spent and its second is not. The two orders are indices into `batch`.
        let in_order = [0, 1];
        let reversed = [1, 0];
        for (answer_order, second_verdict, expected_violations) in [
            // The second transaction was admitted, so the old stream still fills the floor.
            (in_order, VerdictKind::Advance, 0),
            // The same holds if its answer comes before the answer that starts the stream.
            (reversed, VerdictKind::Advance, 0),
            // The second transaction was refused, so the old stream is spent and the slot had room.
            (reversed, VerdictKind::Stale, 1),
        ] {
            let mut ledger = one_slot_with_a_floor_of(1);

            // One batch holds the stream's first transaction and one that is spent later.
            let batch = [
                (short_lived(OLD_ORIGIN, RECEIVER, 1), VerdictKind::First),
                (longer_lived(short_lived(OLD_ORIGIN, RECEIVER, 2)), second_verdict),
            ];
            for (transaction, _) in &batch {
                arrive(&mut ledger, 1, transaction, slot(0));
            }
            for (transaction, verdict) in answer_order.map(|index: usize| &batch[index]) {
                answer(&mut ledger, transaction, Answer::Verdict(*verdict));
            }
            let refused_transaction = short_lived(NEW_ORIGIN, RECEIVER, 1);
            arrive(&mut ledger, SHORT_LIVED_SPENT_MS + 1, &refused_transaction, slot(0));
            answer(&mut ledger, &refused_transaction, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), expected_violations, "{answer_order:?}, {second_verdict:?}");
        }
    }

    #[test]
    fn a_pending_arrival_through_another_slot_may_extend_a_stream() {
        for (is_extended, expected_violations) in [(true, 0), (false, 1)] {
            let mut ledger = two_slots_with_a_floor_of_one();
            let first = short_lived(OLD_ORIGIN, RECEIVER, 1);
            arrive(&mut ledger, 1, &first, slot(0));
            // This arrival is never answered. If it was admitted, the stream is not spent at the refusal.
            if is_extended {
                arrive(&mut ledger, 1, &longer_lived(short_lived(OLD_ORIGIN, RECEIVER, 2)), slot(1));
            }
            answer(&mut ledger, &first, Answer::Verdict(VerdictKind::First));
            let refused_transaction = short_lived(NEW_ORIGIN, RECEIVER, 1);
            arrive(&mut ledger, SHORT_LIVED_SPENT_MS + 1, &refused_transaction, slot(0));
            answer(&mut ledger, &refused_transaction, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), expected_violations, "extended: {is_extended}");
        }
    }

    #[test]
    fn a_stream_that_moves_after_a_refusal_still_justifies_it() {
        // A refusal is judged by the state at its arrival, not at its answer. A new stream arrives through
        // slot 0 at 2 ms. If the old stream filled that slot's floor then, the refusal is justified, even
        // though the old stream has moved to slot 1 by the time of the answer.
        for (moves, expected_violations) in [(true, 0), (false, 1)] {
            let mut ledger = two_slots_with_a_floor_of_one();
            let first = short_lived(OLD_ORIGIN, RECEIVER, 1);
            // In the control case, the old stream is in slot 1 from the start, so slot 0 had room.
            let first_slot = if moves { slot(0) } else { slot(1) };
            arrive(&mut ledger, 1, &first, first_slot);
            answer(&mut ledger, &first, Answer::Verdict(VerdictKind::First));
            let refused_transaction = short_lived(NEW_ORIGIN, RECEIVER, 1);
            arrive(&mut ledger, 2, &refused_transaction, slot(0));
            // Before the refusal is answered, the old stream is spent and starts again through slot 1.
            let restart = longer_lived(short_lived(OLD_ORIGIN, RECEIVER, 2));
            arrive(&mut ledger, SHORT_LIVED_SPENT_MS + 1, &restart, slot(1));
            answer(&mut ledger, &restart, Answer::Verdict(VerdictKind::First));
            answer(&mut ledger, &refused_transaction, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), expected_violations, "moves: {moves}");
        }
    }

    #[test]
    fn a_refusal_is_skipped_after_the_clock_was_set_back() {
        // One stream is below the floor of two, so the refusal would normally be a violation. But the stream
        // is charged when the clock reads 1 ms, and the refusal follows when it reads 0 ms.
        assert_eq!(violations_after_refusal_at(0, 1), 0);
    }
}
