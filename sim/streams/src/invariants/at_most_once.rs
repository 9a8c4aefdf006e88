//! `streams/at-most-once`: a destination dispatches an exact signed transaction at most once, across crashes.
//!
//! A transaction may be dispatched again in three cases:
//!
//! - It is mail that is still in custody.
//! - The node's clock passed its spent time and was then set back, and a fault has kept the watermark from
//!   covering it. This is the tolerated deviation `clock-excursion`.
//! - A disk fault or an operator destroyed the record of its dispatch. `excuse` decides this.

use super::excuses;
use super::prelude::*;
use crate::model::stored_records::record_refuses;
use groundhog_core::invariants::Effect;
use std::mem::replace;

/// The answer for mail that is dispatched again from custody.
const REDELIVERED: Answer = Answer::Verdict(VerdictKind::Redelivered);

/// The tolerated deviation for a second dispatch after a damaged store met a clock that was set back.
pub(crate) const CLOCK_EXCURSION: &str = "clock-excursion";

/// The tolerated deviation for a second dispatch after an operator cleared the receiver's record. The
/// `excuses` module decides when it applies.
pub(crate) const CLEARED_RECEIVER: &str = "cleared-receiver";

/// The dispatch history of one transaction at its destination.
#[derive(Default)]
pub struct Dispatches {
    /// An `Option` of the next two fields would double the size, and a run keeps one for each transaction.
    was_dispatched: bool,
    last_dispatch_at: SimTime,
    last_dispatch_life: Life,
    /// Whether it arrived after the clock had passed its spent time and had been set back before that time.
    had_clock_excursion: bool,
}

/// Checks each dispatch against the earlier dispatches of its transaction. The monitor's only state is one
/// history per transaction, which `at` creates on first use.
pub type AtMostOnce = DenseMap<TransactionNumber, Dispatches>;

impl Dispatches {
    /// Notes a dispatch, and reports it if the transaction has been dispatched before.
    fn check_dispatch(
        &mut self,
        node: NodeId,
        life: Life,
        transaction: &Transaction,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        findings.checked();
        let previous_time = replace(&mut self.last_dispatch_at, now.at);
        let previous_life = replace(&mut self.last_dispatch_life, life);
        if !replace(&mut self.was_dispatched, true) {
            return;
        }
        let subject = Subject { node, record: now.numbers.name(now.record()), since: previous_life };
        if self.had_clock_excursion && life > previous_life && may_have_lost_times(subject, transaction, now)
        {
            return findings.tolerated(CLOCK_EXCURSION);
        }
        let name = now.names.transaction(transaction);
        let description = format!("{node} dispatched {name} twice (t={previous_time}, t={})", now.at);
        findings.violation_unless_excused(
            excuse(subject, life, transaction, now),
            node,
            subject,
            description,
        );
    }
}

/// Whether a fault has damaged the watermark, or a record from which it follows. For a node's own transaction, that
/// includes the sender's record.
fn may_have_lost_times(subject: Subject, transaction: &Transaction, now: &Now<'_>) -> bool {
    let Subject { node, record, since } = subject;
    let records = [record, record_name_of(Table::Sender, &transaction.stream)];
    let mut on_records =
        records.into_iter().flat_map(|name| now.view.effects_on(node, FileId::Record(name), since));
    on_records.any(|effect| effect.is_rollback_or_removal())
        || now.view.effects(node, since).iter().any(Effect::has_damaged_watermark)
}

/// Checks that redelivered mail came from the inbox and may still be in custody. `passage` is the route by
/// which it arrived.
fn check_redelivery(
    node: NodeId,
    life: Life,
    transaction: &Transaction,
    passage: Passage,
    now: &Now<'_>,
    findings: &mut Found,
) {
    findings.checked();
    let delivery = now.custody.get(node, now.transaction());
    // The model cannot always tell whether mail is in custody, for example after a failed batch, so it is
    // enough that the mail may be. Custody expires, so it is judged at `delivery.wall`: the node's clock at
    // the mail's latest arrival from the inbox.
    let may_be_in_custody = delivery.is_some_and(|delivery| delivery.may_be_held(life, delivery.wall));
    if !passage.is_from_inbox() || !may_be_in_custody {
        let name = now.names.transaction(transaction);
        let detail = "as mail in custody, but it was not in custody";
        findings.did_wrong(node, format!("dispatched {name} {detail}"));
    }
}

/// Returns the id of the tolerated deviation that excuses a second dispatch, or `None` if it is a violation.
/// It is excused only if a fault destroyed the version of the record that held the previous dispatch, and a
/// later boot restored the stream without it.
///
/// `subject` names the node, the stream's record and the boot of the previous dispatch. `life` is the current
/// boot.
fn excuse(subject: Subject, life: Life, transaction: &Transaction, now: &Now<'_>) -> excuses::Excuse {
    let Subject { node, record, since: previous_life } = subject;
    let digest_word = DigestKey::word(&transaction.digest);
    // The engine retires a spent stream before an admission, so only an unspent version can refuse the
    // transaction.
    let is_unspent = |image: &RecordImage| match read_record(image) {
        Some(Stored::Receiver { spent, .. }) => !now.lifespans.is_past(node, spent),
        _ => false,
    };
    let prevents_dispatch =
        |image: &RecordImage| is_unspent(image) && record_refuses(image, transaction.sequence.0, digest_word);
    // No disk fault excuses two dispatches in one boot, because the window stays in memory. Nor is a record
    // that could not be restored an excuse, because the engine must then refuse the whole stream.
    if life == previous_life || now.bad_record(node, record).is_some() {
        return None;
    }
    // The engine had no excuse if the record that it read at boot still held the transaction.
    if prevents_dispatch(&now.view.loaded_record(node, record).image) {
        return None;
    }
    excuses::rolled_back_or_cleared(subject, now, prevents_dispatch)
}

impl Monitor for AtMostOnce {
    reads!(Seen { Arrived Answered Dispatched });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::Seen(Observed::Answered {
                node, life, transaction, passage, answer: REDELIVERED, ..
            }) => {
                check_redelivery(*node, *life, transaction, *passage, now, findings);
            }
            Event::Seen(Observed::Arrived { node, wall, transaction, .. }) => {
                let spent = spent(transaction);
                // The clock is not past the spent time now, but was at an earlier admission.
                let is_excursion = *wall <= spent && now.lifespans.is_past(*node, spent);
                self.at(now.transaction()).had_clock_excursion |= is_excursion;
            }
            // A redelivery is checked at its answer, above.
            Event::Seen(Observed::Dispatched { verdict: VerdictKind::Redelivered, .. }) => {}
            Event::Seen(Observed::Dispatched { node, life, transaction, .. }) => {
                self.at(now.transaction()).check_dispatch(*node, *life, transaction, now, findings);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::*;

    /// Dispatches a transaction twice, with a restart and arrivals at the clock readings `clocks_ms` in between.
    /// Returns `(violations, deviations)`.
    fn dispatch_twice(clocks_ms: &[u64], is_cleared: bool) -> (usize, u64) {
        let mut sent = sample_transaction();
        // The application class would keep the transaction unspent for days, because it may be held as mail.
        sent.stream.class = Class::Control;
        // The expiry at 1 s plus the clock tolerance of 3 s gives the spent time, `SHORT_LIVED_SPENT_MS`.
        sent.expires = WallMs(1_000);
        let mut ledger = Ledger::checking(AtMostOnce::ID, Ledger::plan());
        ledger.dispatched(RECEIVER, &sent);
        if is_cleared {
            let record = record_name_of(Table::Receiver, &sent.stream);
            ledger.apply_fault(RECEIVER, record, EffectCause::Operator, Image::Absent);
        }
        ledger.restarted(RECEIVER);
        for clock_ms in clocks_ms {
            ledger.arrived_at(RECEIVER, WallMs(*clock_ms), &sent, RETRANSMITTED);
        }
        ledger.dispatched(RECEIVER, &sent);
        let (descriptions, deviations) = ledger.finish_with_deviations();
        (descriptions.len(), deviations.get(CLOCK_EXCURSION).copied().unwrap_or(0))
    }

    #[test]
    fn a_clock_excursion_is_tolerated_only_with_a_damaged_store() {
        let one_deviation = (0, 1);
        let one_violation = (1, 0);
        let excursion = [SHORT_LIVED_SPENT_MS + 1, SHORT_LIVED_SPENT_MS];
        assert_eq!(dispatch_twice(&excursion, true), one_deviation);
        assert_eq!(dispatch_twice(&excursion, false), one_violation, "the store is intact");
        assert_eq!(
            dispatch_twice(&[SHORT_LIVED_SPENT_MS, SHORT_LIVED_SPENT_MS - 1_000], true),
            one_violation,
            "the clock never passed the spent time"
        );
        assert_eq!(
            dispatch_twice(&[SHORT_LIVED_SPENT_MS + 1], true),
            one_violation,
            "the clock was not set back"
        );
        assert_eq!(dispatch_twice(&[], true), one_violation);
    }

    #[test]
    fn a_second_dispatch_is_a_violation() {
        // The sample transaction has sequence 41, and goes from node 1 to node 3. Dispatching a different
        // transaction after it is no violation.
        let next_sequence = 42;
        let other_digest_tag = 8;
        let mut ledger = Ledger::checking(AtMostOnce::ID, Ledger::plan());
        ledger.dispatched(RECEIVER, &sample_transaction());
        ledger.dispatched(RECEIVER, &transaction(SENDER, RECEIVER, next_sequence, other_digest_tag));
        assert_eq!(ledger.finish(), Vec::<String>::new());

        let mut ledger = Ledger::checking(AtMostOnce::ID, Ledger::plan());
        ledger.dispatched(RECEIVER, &sample_transaction());
        ledger.restarted(RECEIVER);
        ledger.dispatched(RECEIVER, &sample_transaction());
        let descriptions = ledger.finish();
        assert_eq!(descriptions.len(), 1);
        assert!(
            descriptions[0].starts_with("node 3 dispatched n1->n3/application#41 twice"),
            "{descriptions:?}"
        );
    }
}
