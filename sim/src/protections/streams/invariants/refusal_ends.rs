//! `streams/refusal-ends`: a refusal for lack of room ends with the first admission at which the edge has less than its
//! floor, or its share, of streams that are not spent.

use super::prelude::*;
use crate::protections::streams::model::fair_claim::sum_of_shares;
use crate::protections::streams::model::reference_slots::RefusedNew;

/// See the module.
#[derive(Default)]
pub struct RefusalEnds;

impl Monitor for RefusalEnds {
    reads!(Seen { Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Seen(Seen::Answered { node, .. }) = event else { return };
        let Some(Told::Refused(refused)) = now.told else { return };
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
            found.broken(*node, saw);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::Config;
    use crate::protections::streams::event::transaction::{Answer, Transaction};
    use crate::protections::streams::invariants::available::CAPACITY;
    use crate::protections::streams::invariants::fake::{BRIEF_SPENT_MS, COPY, Ledger, brief};
    use groundhog_engine::streams::slots::SlotLimits;
    use groundhog_engine::streams::window::VerdictKind;
    use groundhog_engine::units::WallMs;

    /// One slot with a floor of two; two streams are charged to it, and a third is refused when the clock shows `wall`.
    fn refused_at(wall: u64, streams: u16) -> usize {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| {
            config.slots = Some(SlotLimits { slots: 1, floor: 2, pool: 0, inbox: 1, self_share: 1 })
        });
        let mut ledger = Ledger::over(RefusalEnds::ID, plan);
        let slot: Introducer =
            serde_json::from_value(serde_json::json!({ "Slot": 0 })).expect("an introducer");
        for origin in 0..streams {
            let first = brief(origin, 3, 1);
            ledger.introduced(3, WallMs(1), &first, (COPY, slot));
            ledger.answered(3, &first, COPY, Answer::Verdict(VerdictKind::First));
        }
        let third = brief(5, 3, 1);
        ledger.introduced(3, WallMs(wall), &third, (COPY, slot));
        ledger.answered(3, &third, COPY, Answer::Refused(CAPACITY));
        ledger.finish().len()
    }

    #[test]
    fn an_edge_is_refused_while_its_floor_is_taken_by_what_is_not_spent() {
        assert_eq!(refused_at(BRIEF_SPENT_MS, 2), 0);
        assert_eq!(refused_at(BRIEF_SPENT_MS + 1, 2), 1, "what was there is spent");
        assert_eq!(refused_at(2, 1), 1, "one stream of two");
    }

    #[test]
    fn what_follows_a_first_and_is_told_before_it_counts_for_as_long_as_it_lasts() {
        for (told, second, breaks) in [
            ([0, 1], VerdictKind::Advance, 0),
            ([1, 0], VerdictKind::Advance, 0),
            ([1, 0], VerdictKind::Stale, 1),
        ] {
            let mut plan = Ledger::plan();
            plan.config.change(|config: &mut Config| {
                config.slots = Some(SlotLimits { slots: 1, floor: 1, pool: 0, inbox: 1, self_share: 1 })
            });
            let mut ledger = Ledger::over(RefusalEnds::ID, plan);
            let slot: Introducer =
                serde_json::from_value(serde_json::json!({ "Slot": 0 })).expect("an introducer");
            // One batch holds a first, and what is spent later.
            let of_batch = [(brief(0, 3, 1), VerdictKind::First), (later(brief(0, 3, 2)), second)];
            for (transaction, _) in &of_batch {
                ledger.introduced(3, WallMs(1), transaction, (COPY, slot));
            }
            for (transaction, verdict) in told.map(|place: usize| &of_batch[place]) {
                ledger.answered(3, transaction, COPY, Answer::Verdict(*verdict));
            }
            let new = brief(5, 3, 1);
            ledger.introduced(3, WallMs(BRIEF_SPENT_MS + 1), &new, (COPY, slot));
            ledger.answered(3, &new, COPY, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), breaks, "{told:?}, {second:?}");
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
        Ledger::over(RefusalEnds::ID, plan)
    }

    #[test]
    fn what_went_on_through_another_slot_and_is_not_told_yet_lasts_all_the_same() {
        for (goes_on, breaks) in [(true, 0), (false, 1)] {
            let mut ledger = two_slots_with_a_floor_of_one();
            let first = brief(0, 3, 1);
            ledger.introduced(3, WallMs(1), &first, (COPY, slot(0)));
            if goes_on {
                ledger.introduced(3, WallMs(1), &later(brief(0, 3, 2)), (COPY, slot(1)));
            }
            ledger.answered(3, &first, COPY, Answer::Verdict(VerdictKind::First));
            let new = brief(5, 3, 1);
            ledger.introduced(3, WallMs(BRIEF_SPENT_MS + 1), &new, (COPY, slot(0)));
            ledger.answered(3, &new, COPY, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), breaks, "goes on: {goes_on}");
        }
    }

    #[test]
    fn what_left_after_a_refusal_was_there_when_it_was_refused() {
        for (leaves, breaks) in [(true, 0), (false, 1)] {
            let mut ledger = two_slots_with_a_floor_of_one();
            let first = brief(0, 3, 1);
            // Where it does not leave, it was never this slot's.
            let begins = if leaves { slot(0) } else { slot(1) };
            ledger.introduced(3, WallMs(1), &first, (COPY, begins));
            ledger.answered(3, &first, COPY, Answer::Verdict(VerdictKind::First));
            let new = brief(5, 3, 1);
            ledger.introduced(3, WallMs(2), &new, (COPY, slot(0)));
            let anew = later(brief(0, 3, 2));
            ledger.introduced(3, WallMs(BRIEF_SPENT_MS + 1), &anew, (COPY, slot(1)));
            ledger.answered(3, &anew, COPY, Answer::Verdict(VerdictKind::First));
            ledger.answered(3, &new, COPY, Answer::Refused(CAPACITY));
            assert_eq!(ledger.finish().len(), breaks, "leaves: {leaves}");
        }
    }

    fn later(mut transaction: Transaction) -> Transaction {
        transaction.expires = transaction.expires.plus_ms(60_000);
        transaction
    }

    #[test]
    fn by_a_clock_that_was_set_back_nothing_is_judged() {
        assert_eq!(refused_at(0, 1), 0);
    }
}
