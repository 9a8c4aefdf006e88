//! `streams/at-most-once`: a destination dispatches an exact signed transaction at most once, across crashes.
//!
//! If a node's clock passes a transaction's spent time and is then set back, the node may forget a
//! transaction that can still arrive. A second dispatch then counts as the tolerated deviation
//! `clock-excursion`.

use super::excuses;
use super::prelude::*;
use crate::protections::streams::model::stored_records::refuses;

/// The answer for mail that is dispatched again from custody.
const REDELIVERED: Answer = Answer::Verdict(VerdictKind::Redelivered);

/// The tolerated deviation for a second dispatch after the clock ran far ahead and was set back.
pub const CLOCK_EXCURSION: &str = "clock-excursion";

/// The tolerated deviation for a second dispatch after an operator cleared the receiver's record.
pub const CLEARED_RECEIVER: &str = "cleared-receiver";

/// The dispatch history of one transaction at its destination.
#[derive(Default)]
pub struct Dispatches {
    /// The latest dispatch.
    dispatched: Option<(SimTime, Life)>,
    /// Whether it arrived after the clock had passed its spent time and had been set back before that time.
    excursion: bool,
}

/// Checks each dispatch against the earlier dispatches of its transaction.
pub type AtMostOnce = DenseMap<TransactionNumber, Dispatches>;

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
            Event::Seen(Observed::Answered {
                node, life, transaction, passage, answer: REDELIVERED, ..
            }) => {
                found.checked();
                let delivery = now.custody.get(*node, now.transaction());
                let is_held = delivery.is_some_and(|delivery| delivery.may_be_held(*life, delivery.wall));
                if !passage.is_from_inbox() || !is_held {
                    let sent = now.names.transaction(transaction);
                    let saw = "again as mail in custody, but it was not in custody";
                    found.violation(*node, format!("{node} dispatched {sent} {saw}"));
                }
            }
            Event::Seen(Observed::Arrived { node, wall, transaction, .. }) => {
                let spent = spent(transaction);
                let is_excursion = *wall <= spent && now.lifespans.is_past(*node, spent);
                self.at(now.transaction()).excursion |= is_excursion;
            }
            // A redelivery is checked at its answer, above.
            Event::Seen(Observed::Dispatched { verdict: VerdictKind::Redelivered, .. }) => {}
            Event::Seen(Observed::Dispatched { node, life, transaction, .. }) => {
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

    /// Dispatches a transaction twice, with arrivals at the clock readings `walls` in between. Returns the
    /// number of violations and of deviations.
    fn dispatch_twice(walls: &[u64]) -> (usize, u64) {
        let mut sent = transaction(1, 3, 41, 7);
        sent.stream.class = Class::Control;
        sent.expires = WallMs(1_000);
        let mut ledger = Ledger::checking(AtMostOnce::ID, Ledger::plan());
        ledger.dispatched(3, &sent);
        for wall in walls {
            ledger.arrived_at(3, WallMs(*wall), &sent, COPY);
        }
        ledger.dispatched(3, &sent);
        let (saw, deviations) = ledger.finish_with_deviations();
        (saw.len(), deviations.get(CLOCK_EXCURSION).copied().unwrap_or(0))
    }

    #[test]
    fn a_second_dispatch_is_tolerated_only_after_a_clock_excursion() {
        assert_eq!(dispatch_twice(&[4_001, 4_000]), (0, 1));
        assert_eq!(dispatch_twice(&[4_000, 3_000]), (1, 0), "the clock never passed the spent time");
        assert_eq!(dispatch_twice(&[4_001]), (1, 0), "the clock was not set back");
        assert_eq!(dispatch_twice(&[]), (1, 0));
    }

    #[test]
    fn a_second_dispatch_is_a_violation() {
        let mut ledger = Ledger::checking(AtMostOnce::ID, Ledger::plan());
        ledger.dispatched(3, &transaction(1, 3, 41, 7));
        ledger.dispatched(3, &transaction(1, 3, 42, 8));
        assert_eq!(ledger.finish(), Vec::<String>::new());

        let mut ledger = Ledger::checking(AtMostOnce::ID, Ledger::plan());
        ledger.dispatched(3, &transaction(1, 3, 41, 7));
        ledger.restarted(3);
        ledger.dispatched(3, &transaction(1, 3, 41, 7));
        let saw = ledger.finish();
        assert_eq!(saw.len(), 1);
        assert!(saw[0].starts_with("node 3 dispatched n1->n3/application#41 twice"), "{saw:?}");
    }
}
