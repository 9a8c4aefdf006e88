//! `streams/refusal-true`: a replay, fork or stale verdict is returned only when no power failure could undo
//! the record that justifies it.
//!
//! At each refusing answer, the check reads the record's surviving images.
//!
//! Any admission after a record's spent time may retire it, even while a refusal is waiting to be answered.
//! The check skips such a refusal.

use super::excuses;
use super::prelude::*;

/// Checks each refusing verdict against every version of its record that could survive a power failure.
#[derive(Default)]
pub(crate) struct RefusalTrue;

/// Whether `image` gives the transaction the `returned` verdict, or has advanced so far that the transaction
/// is stale.
fn justifies(image: &RecordImage, transaction: &Transaction, returned: VerdictKind) -> bool {
    let Some(window) = window_in(image) else { return false };
    let verdict = window.classify(transaction.sequence.0, DigestKey::word(&transaction.digest));
    verdict == returned || verdict == VerdictKind::Stale
}

impl Monitor for RefusalTrue {
    reads!(Seen { Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let Event::Seen(Observed::Answered { node, transaction, record, answer, .. }) = event else { return };
        let Answer::Verdict(verdict) = answer else { return };
        if verdict.dispatches() {
            return;
        }
        let images = now.view.surviving_images(*node, *record);
        if !images.is_empty() && images.iter().all(|image| justifies(image, transaction, *verdict)) {
            return findings.checked();
        }
        // The record may have been retired since, so find the time until which it was certainly needed. That
        // is the later of two bounds. First, a replay means that the record had accepted this transaction.
        let replay_spent = (*verdict == VerdictKind::Replay).then(|| spent(transaction));
        // The second bound is the record's spent time at the arrival.
        let spent_at_arrival = now.lifespans.spent_at_arrival(now.transaction());
        // Use its current spent time only if neither bound is known. A slow handler can delay this answer
        // until the stream has been retired and has started again, with a later spent time.
        let current_record_spent = || now.lifespans.of(now.record());
        let needed_until = spent_at_arrival.max(replay_spent).or_else(current_record_spent);
        let may_be_retired = needed_until.is_some_and(|spent| now.lifespans.is_past(*node, spent));
        // A retired record justifies nothing, so that case is skipped.
        if findings.checked_if(!may_be_retired) {
            // The refusal is excused if a fault has destroyed a version of the record that justified it.
            let subject = Subject::in_current_boot(*node, *record, now);
            let excuse =
                excuses::lost_evidence(subject, now, |image| justifies(image, transaction, *verdict));
            let name = now.names.transaction(transaction);
            let verdict = verdict.id();
            let detail =
                "before the record that justifies the refusal was durable: a power failure now could undo it";
            findings.violation_unless_excused(
                excuse,
                *node,
                subject,
                format!("{node} refused {name} as {verdict} {detail}"),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::*;

    /// The number of violations if sequence 7 gets `verdict` while a power failure could leave any of
    /// `images`.
    fn violations<const N: usize>(verdict: VerdictKind, images: [&Image; N]) -> usize {
        let mut ledger = Ledger::checking(RefusalTrue::ID, Ledger::plan());
        ledger.view.set_surviving(RECEIVER, receiver_record(SENDER, RECEIVER), &images.map(Image::clone));
        ledger.arrived_and_judged(RECEIVER, &with_sequence(7), RETRANSMITTED, verdict);
        ledger.finish().len()
    }

    #[test]
    fn a_retired_record_need_not_justify_a_refusal() {
        let sent = short_lived(SENDER, RECEIVER, 7);
        let fork = Transaction { digest: [8; 32], expires: WallMs(90_000), ..sent };
        // In every case the record is gone. That is legal only if the clock has passed a known spent time.
        for (clock_ms, was_admitted, replay_violations, fork_violations) in [
            // The record is not spent yet.
            (SHORT_LIVED_SPENT_MS, true, 1, 1),
            // The record is spent, as the earlier admission shows.
            (SHORT_LIVED_SPENT_MS + 1, true, 0, 0),
            // Without that admission, only a replay shows a spent time of the record: its own.
            (SHORT_LIVED_SPENT_MS + 1, false, 0, 1),
        ] {
            for (refused, verdict, expected_violations) in
                [(sent, VerdictKind::Replay, replay_violations), (fork, VerdictKind::Fork, fork_violations)]
            {
                let mut ledger = Ledger::checking(RefusalTrue::ID, Ledger::plan());
                ledger.view.set_surviving(RECEIVER, record_of(&sent), &[Image::Absent]);
                if was_admitted {
                    ledger.arrived_and_judged(RECEIVER, &sent, RETRANSMITTED, VerdictKind::First);
                }
                ledger.receiver_reads_clock_ms(clock_ms);
                ledger.answered(RECEIVER, &refused, RETRANSMITTED, Answer::Verdict(verdict));
                assert_eq!(ledger.finish().len(), expected_violations, "{verdict:?} at {clock_ms}");
            }
        }
    }

    #[test]
    fn every_surviving_version_must_justify_a_refusal() {
        // Each pair is a sequence and the tag of its digest. The refused transaction is `(7, 7)`.
        let before_admission = Image::window(1, &[(6, 6)]);
        let with_same_digest = Image::window(2, &[(6, 6), (7, 7)]);
        let with_other_digest = Image::window(2, &[(6, 6), (7, 9)]);
        let far_ahead = Image::window(3, &[(7, 7), (99, 99)]);
        assert_eq!(violations(VerdictKind::Replay, [&with_same_digest]), 0);
        assert_eq!(violations(VerdictKind::Replay, [&with_same_digest, &far_ahead]), 0);
        assert_eq!(violations(VerdictKind::Fork, [&with_other_digest]), 0);
        assert_eq!(violations(VerdictKind::Stale, [&far_ahead]), 0);
        assert_eq!(violations(VerdictKind::Advance, [&before_admission]), 0, "not a refusal");

        assert_eq!(violations(VerdictKind::Replay, [&before_admission, &with_same_digest]), 1);
        assert_eq!(violations(VerdictKind::Replay, [&with_other_digest]), 1);
        assert_eq!(violations(VerdictKind::Stale, [&with_same_digest]), 1);
        assert_eq!(violations(VerdictKind::Replay, [&Image::Absent]), 1);
        assert_eq!(violations(VerdictKind::Replay, [&Image::Torn]), 1);
        assert_eq!(violations(VerdictKind::Replay, []), 1);
    }
}
