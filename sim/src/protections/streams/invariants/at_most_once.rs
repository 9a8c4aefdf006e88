//! `streams/at-most-once`: a destination dispatches an exact signed transaction at most once, across crashes.
//!
//! A clock that was past a transaction's last instant and then is before it again makes a node forget what can still come:
//! the tolerated deviation `clock-excursion`, counted where a transaction arrives in such a time.

use super::excuses;
use super::prelude::*;
use crate::protections::streams::model::stored_records::refuses;

/// Dispatched again, out of custody.
const REDELIVERED: Answer = Answer::Verdict(VerdictKind::Redelivered);

/// The tolerated deviation that is counted where the invariant would be broken otherwise.
pub const CLOCK_EXCURSION: &str = "clock-excursion";

/// The tolerated deviation that is counted for each dispatch more of a stream that an operator cleared.
pub const CLEARED_RECEIVER: &str = "cleared-receiver";

/// What is known of a transaction.
#[derive(Default)]
pub struct Dispatches {
    /// The latest dispatch.
    dispatched: Option<(SimTime, Life)>,
    /// It arrived after a reading at which it was spent, by a clock that is before that again.
    excursion: bool,
}

/// See the module.
pub type AtMostOnce = Each<TransactionNumber, Dispatches>;

/// A second dispatch is excused only if the first was in a lost version, and a later boot has restored the stream without it.
fn excuse(subject: Subject, life: Life, transaction: &Transaction, now: &Now<'_>) -> excuses::Excuse {
    let Subject { node, record, since } = subject;
    let word = DigestKey::word(&transaction.digest);
    // A version that is spent is retired before the admission, so it refuses nothing.
    let is_live = |image: &RecordImage| matches!(read_record(image), Some(Stored::Receiver { spent, .. }) if !now.lifespans.is_past(node, spent));
    let holds = |image: &RecordImage| is_live(image) && refuses(image, transaction.sequence.0, word);
    if life == since
        || now.bad_record(node, record).is_some()
        || holds(&now.view.loaded_record(node, record).image)
    {
        return None;
    }
    excuses::forgotten(subject, now, holds)
}

impl Monitor for AtMostOnce {
    reads!(Seen { Arrived Answered Dispatched });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::Seen(Seen::Answered { node, life, transaction, passage, answer: REDELIVERED, .. }) => {
                found.checked();
                let delivery = now.custody.get(*node, now.transaction());
                let is_held = delivery.is_some_and(|delivery| delivery.may_be_held(*life, delivery.wall));
                if !passage.is_from_inbox() || !is_held {
                    let sent = now.names.transaction(transaction);
                    let saw = "again as mail in custody, but it was not in custody";
                    found.broken(*node, format!("{node} dispatched {sent} {saw}"));
                }
            }
            Event::Seen(Seen::Arrived { node, wall, transaction, .. }) => {
                let spent = spent(transaction);
                let is_excursion = *wall <= spent && now.lifespans.is_past(*node, spent);
                self.at(now.transaction()).excursion |= is_excursion;
            }
            // Judged by its answer.
            Event::Seen(Seen::Dispatched { verdict: VerdictKind::Redelivered, .. }) => {}
            Event::Seen(Seen::Dispatched { node, life, transaction, .. }) => {
                found.checked();
                let known = self.at(now.transaction());
                let Some((before, since)) = known.dispatched.replace((now.at, *life)) else { return };
                if known.excursion {
                    return found.tolerated(CLOCK_EXCURSION);
                }
                let subject = Subject { node: *node, record: now.numbers.name(now.record()), since };
                let sent = now.names.transaction(transaction);
                let saw = format!("{node} dispatched {sent} twice (t={before}, t={})", now.at);
                found.broken_unless(excuse(subject, *life, transaction, now), *node, subject, saw);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{COPY, Ledger, transaction};
    use groundhog_engine::streams::key::Class;
    use groundhog_engine::units::WallMs;

    /// A transaction is dispatched, its clock shows these times at later arrivals, and it is dispatched again.
    fn again_after(walls: &[u64]) -> (usize, u64) {
        let mut sent = transaction(1, 3, 41, 7);
        (sent.stream.class, sent.expires) = (Class::Control, WallMs(1_000));
        let mut ledger = Ledger::over(AtMostOnce::ID, Ledger::plan());
        ledger.dispatched(3, &sent);
        for wall in walls {
            ledger.arrived_at(3, WallMs(*wall), &sent, COPY);
        }
        ledger.dispatched(3, &sent);
        let (saw, deviations) = ledger.finish_with_deviations();
        (saw.len(), deviations.get(CLOCK_EXCURSION).copied().unwrap_or(0))
    }

    #[test]
    fn only_a_clock_that_was_past_the_last_instant_and_is_before_it_again_is_a_deviation() {
        assert_eq!(again_after(&[4_001, 4_000]), (0, 1));
        assert_eq!(again_after(&[4_000, 3_000]), (1, 0), "never past it");
        assert_eq!(again_after(&[4_001]), (1, 0), "past it still: nothing may be dispatched");
        assert_eq!(again_after(&[]), (1, 0));
    }

    #[test]
    fn one_dispatch_of_each_transaction_holds_and_a_second_breaks() {
        let mut ledger = Ledger::over(AtMostOnce::ID, Ledger::plan());
        ledger.dispatched(3, &transaction(1, 3, 41, 7));
        ledger.dispatched(3, &transaction(1, 3, 42, 8));
        assert_eq!(ledger.finish(), Vec::<String>::new());

        let mut ledger = Ledger::over(AtMostOnce::ID, Ledger::plan());
        ledger.dispatched(3, &transaction(1, 3, 41, 7));
        ledger.restarted(3);
        ledger.dispatched(3, &transaction(1, 3, 41, 7));
        let saw = ledger.finish();
        assert_eq!(saw.len(), 1);
        assert!(saw[0].starts_with("node 3 dispatched n1->n3/application#41 twice"), "{saw:?}");
    }
}
