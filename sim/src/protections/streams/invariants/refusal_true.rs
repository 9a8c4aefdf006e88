//! `streams/refusal-true`: a replay, fork or stale verdict is returned only when no power failure could undo
//! the record that justifies it.
//!
//! That record may have been retired before the verdict is returned, if a later admission's clock was past
//! its spent time.

use super::excuses;
use super::prelude::*;

/// Checks each refusing verdict against every version of its record that could survive a power failure.
#[derive(Default)]
pub struct RefusalTrue;

/// Whether `image` gives the transaction the `returned` verdict, or has advanced so far that the transaction
/// is stale.
fn refuses(image: &RecordImage, transaction: &Transaction, returned: VerdictKind) -> bool {
    let Some(window) = window_in(image) else { return false };
    let verdict = window.classify(transaction.sequence.0, DigestKey::word(&transaction.digest));
    verdict == returned || verdict == VerdictKind::Stale
}

impl Monitor for RefusalTrue {
    reads!(Seen { Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Seen(Observed::Answered { node, transaction, record, answer, .. }) = event else { return };
        let Answer::Verdict(verdict) = answer else { return };
        if verdict.dispatches() {
            return;
        }
        let images = now.view.surviving_images(*node, *record);
        if !images.is_empty() && images.iter().all(|image| refuses(image, transaction, *verdict)) {
            return found.checked();
        }
        // The record may have been retired since. It had accepted a replayed transaction, so it lasts at
        // least as long.
        let replayed = (*verdict == VerdictKind::Replay).then(|| spent(transaction));
        // A slow handler can delay this answer until the stream has also begun again, with a later spent instant.
        let at_arrival = now.lifespans.at_arrival(now.transaction());
        let accepted = at_arrival.max(replayed).or_else(|| now.lifespans.of(now.record()));
        if found.checked_if(!accepted.is_some_and(|spent| now.lifespans.is_past(*node, spent))) {
            let subject = Subject::of(*node, *record, now);
            let excuse = excuses::lost_evidence(subject, now, |image| refuses(image, transaction, *verdict));
            let name = now.names.transaction(transaction);
            let verdict = verdict.id();
            let saw =
                "before the record that justifies the refusal was durable: a power failure now could undo it";
            found.broken_unless(excuse, *node, subject, format!("{node} refused {name} as {verdict} {saw}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{
        COPY, Image, Ledger, receiver_record, record_of, short_lived, transaction,
    };
    use groundhog_engine::units::WallMs;

    fn refused<const N: usize>(verdict: VerdictKind, images: [&Image; N]) -> usize {
        let mut ledger = Ledger::checking(RefusalTrue::ID, Ledger::plan());
        ledger.view.surviving(3, receiver_record(1, 3), &images.map(Image::clone));
        ledger.admitted(3, &transaction(1, 3, 7, 7), COPY, verdict);
        ledger.finish().len()
    }

    #[test]
    fn a_retired_record_need_not_justify_a_refusal() {
        let sent = short_lived(1, 3, 7);
        let fork = Transaction { digest: [8; 32], expires: WallMs(90_000), ..sent };
        for (clock, was_admitted, is_violation) in
            [(4_000, true, true), (4_001, true, false), (4_001, false, true)]
        {
            for (refused, verdict) in [(sent, VerdictKind::Replay), (fork, VerdictKind::Fork)] {
                let mut ledger = Ledger::checking(RefusalTrue::ID, Ledger::plan());
                ledger.view.surviving(3, record_of(&sent), &[Image::Absent]);
                if was_admitted {
                    ledger.admitted(3, &sent, COPY, VerdictKind::First);
                }
                ledger.clock_shows(clock);
                ledger.answered(3, &refused, COPY, Answer::Verdict(verdict));
                let is_violation = is_violation && (was_admitted || verdict == VerdictKind::Fork);
                assert_eq!(ledger.finish().len(), usize::from(is_violation), "{verdict:?} at {clock}");
            }
        }
    }

    #[test]
    fn every_surviving_version_must_justify_a_refusal() {
        let before = Image::Window(1, (1, 3), vec![(6, 6)]);
        let holds = Image::Window(2, (1, 3), vec![(6, 6), (7, 7)]);
        let other = Image::Window(2, (1, 3), vec![(6, 6), (7, 9)]);
        let beyond = Image::Window(3, (1, 3), vec![(7, 7), (99, 99)]);
        assert_eq!(refused(VerdictKind::Replay, [&holds]), 0);
        assert_eq!(refused(VerdictKind::Replay, [&holds, &beyond]), 0);
        assert_eq!(refused(VerdictKind::Fork, [&other]), 0);
        assert_eq!(refused(VerdictKind::Stale, [&beyond]), 0);
        assert_eq!(refused(VerdictKind::Advance, [&before]), 0, "not a refusal");

        assert_eq!(refused(VerdictKind::Replay, [&before, &holds]), 1);
        assert_eq!(refused(VerdictKind::Replay, [&other]), 1);
        assert_eq!(refused(VerdictKind::Stale, [&holds]), 1);
        assert_eq!(refused(VerdictKind::Replay, [&Image::Absent]), 1);
        assert_eq!(refused(VerdictKind::Replay, [&Image::Torn]), 1);
        assert_eq!(refused(VerdictKind::Replay, []), 1);
    }
}
