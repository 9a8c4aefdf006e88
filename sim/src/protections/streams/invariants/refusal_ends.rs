//! `streams/refusal-ends`: refusals for lack of room end as soon as the introducer has fewer unspent streams
//! than its floor or share.

use super::prelude::*;
use crate::protections::streams::model::fair_claim::sum_of_shares;
use crate::protections::streams::model::reference_slots::RefusedNew;

/// Checks each refusal for lack of room against the upper bound on its introducer's unspent streams.
#[derive(Default)]
pub struct RefusalEnds;

impl Monitor for RefusalEnds {
    reads!(Seen { Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Seen(Observed::Answered { node, .. }) = event else { return };
        let Some(SlotFinding::Refused(refused)) = now.told else { return };
        let SlotLimits { floor, inbox, self_share, .. } = now.limits;
        let RefusedNew { introducer, most_unspent: Some(most), .. } = refused else { return found.skipped() };
        let (share, what) = match introducer {
            Introducer::Slot(_) => (floor, "floor"),
            Introducer::Inbox => (inbox, "share"),
            Introducer::Own => (self_share, "share"),
            Introducer::Slotless => return,
        };
        let shares_fit = u64::from(now.plan.config.stream_capacity) >= sum_of_shares(&now.limits);
        let is_below_share = most < u64::from(share);
        let is_decidable = shares_fit && !(is_below_share && now.is_crowded(*node));
        if found.checked_if(is_decidable) && is_below_share {
            let saw = format!(
                "{node} refused a new stream through {introducer}, which had at most {most} unexpired streams; its {what} is {share}"
            );
            found.violation(*node, saw);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::Config;
    use crate::protections::streams::event::transaction::{Answer, Transaction};
    use crate::protections::streams::invariants::available::CAPACITY;
    use crate::protections::streams::invariants::fake::{COPY, Ledger, SHORT_LIVED_SPENT_MS, short_lived};
    use groundhog_engine::streams::slots::SlotLimits;
    use groundhog_engine::streams::window::VerdictKind;
    use groundhog_engine::units::WallMs;

    /// Charges `streams` streams to a slot with a floor of two, and refuses another at `wall`. Returns the
    /// number of violations.
    fn refused_at(wall: u64, streams: u16) -> usize {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| {
            config.slots = Some(SlotLimits { slots: 1, floor: 2, pool: 0, inbox: 1, self_share: 1 })
        });
        let mut ledger = Ledger::checking(RefusalEnds::ID, plan);
        let slot: Introducer =
            serde_json::from_value(serde_json::json!({ "Slot": 0 })).expect("an introducer");
        for origin in 0..streams {
            let first = short_lived(origin, 3, 1);
            ledger.introduced(3, WallMs(1), &first, (COPY, slot));
            ledger.answered(3, &first, COPY, Answer::Verdict(VerdictKind::First));
        }
        let third = short_lived(5, 3, 1);
        ledger.introduced(3, WallMs(wall), &third, (COPY, slot));
        ledger.answered(3, &third, COPY, Answer::Refused(CAPACITY));
        ledger.finish().len()
    }

    #[test]
    fn a_slot_may_refuse_only_while_unspent_streams_fill_its_floor() {
        assert_eq!(refused_at(SHORT_LIVED_SPENT_MS, 2), 0);
        assert_eq!(refused_at(SHORT_LIVED_SPENT_MS + 1, 2), 1, "the earlier streams are spent");
        assert_eq!(refused_at(2, 1), 1, "one stream of two");
    }

    #[test]
    fn an_advance_answered_before_the_first_admission_extends_the_stream() {
        for (answer_order, second, expected_violations) in [
            ([0, 1], VerdictKind::Advance, 0),
            ([1, 0], VerdictKind::Advance, 0),
            ([1, 0], VerdictKind::Stale, 1),
        ] {
            let mut plan = Ledger::plan();
            plan.config.change(|config: &mut Config| {
                config.slots = Some(SlotLimits { slots: 1, floor: 1, pool: 0, inbox: 1, self_share: 1 })
            });
            let mut ledger = Ledger::checking(RefusalEnds::ID, plan);
            let slot: Introducer =
                serde_json::from_value(serde_json::json!({ "Slot": 0 })).expect("an introducer");
            // One batch holds the stream's first transaction and one that is spent later.
            let of_batch =
                [(short_lived(0, 3, 1), VerdictKind::First), (longer_lived(short_lived(0, 3, 2)), second)];
            for (transaction, _) in &of_batch {
                ledger.introduced(3, WallMs(1), transaction, (COPY, slot));
            }
            for (transaction, verdict) in answer_order.map(|index: usize| &of_batch[index]) {
                ledger.answered(3, transaction, COPY, Answer::Verdict(*verdict));
            }
            let new = short_lived(5, 3, 1);
            ledger.introduced(3, WallMs(SHORT_LIVED_SPENT_MS + 1), &new, (COPY, slot));
            ledger.answered(3, &new, COPY, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), expected_violations, "{answer_order:?}, {second:?}");
        }
    }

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
            let first = short_lived(0, 3, 1);
            ledger.introduced(3, WallMs(1), &first, (COPY, slot(0)));
            if is_extended {
                ledger.introduced(3, WallMs(1), &longer_lived(short_lived(0, 3, 2)), (COPY, slot(1)));
            }
            ledger.answered(3, &first, COPY, Answer::Verdict(VerdictKind::First));
            let new = short_lived(5, 3, 1);
            ledger.introduced(3, WallMs(SHORT_LIVED_SPENT_MS + 1), &new, (COPY, slot(0)));
            ledger.answered(3, &new, COPY, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), expected_violations, "extended: {is_extended}");
        }
    }

    #[test]
    fn a_stream_that_moves_after_a_refusal_still_justifies_it() {
        for (moves, expected_violations) in [(true, 0), (false, 1)] {
            let mut ledger = two_slots_with_a_floor_of_one();
            let first = short_lived(0, 3, 1);
            // In the control case, the stream never belonged to slot 0.
            let begins = if moves { slot(0) } else { slot(1) };
            ledger.introduced(3, WallMs(1), &first, (COPY, begins));
            ledger.answered(3, &first, COPY, Answer::Verdict(VerdictKind::First));
            let new = short_lived(5, 3, 1);
            ledger.introduced(3, WallMs(2), &new, (COPY, slot(0)));
            let restart = longer_lived(short_lived(0, 3, 2));
            ledger.introduced(3, WallMs(SHORT_LIVED_SPENT_MS + 1), &restart, (COPY, slot(1)));
            ledger.answered(3, &restart, COPY, Answer::Verdict(VerdictKind::First));
            ledger.answered(3, &new, COPY, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), expected_violations, "moves: {moves}");
        }
    }

    fn longer_lived(mut transaction: Transaction) -> Transaction {
        transaction.expires = transaction.expires.plus_ms(60_000);
        transaction
    }

    #[test]
    fn a_refusal_is_skipped_after_the_clock_was_set_back() {
        assert_eq!(refused_at(0, 1), 0);
    }
}
