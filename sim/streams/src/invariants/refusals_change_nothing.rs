//! `streams/refusals-change-nothing`: a refused transaction leaves no trace in its stream's record.
//!
//! The record is checked only if nothing else could explain a trace: the transaction has arrived just once,
//! or every arrival of its stream was refused.

use super::prelude::*;

/// Inspects the stream's record after each refusal.
#[derive(Default)]
pub(crate) struct RefusalsChangeNothing {
    /// The number of arrivals in each stream that were not refused, including those still unanswered.
    unrefused_arrivals: DenseMap<StreamNumber, u64>,
}

impl RefusalsChangeNothing {
    /// Describes the trace that the refused transaction has left in its record, if any.
    fn find_trace(
        &mut self,
        node: NodeId,
        transaction: &Transaction,
        now: &Now<'_>,
        findings: &mut Found,
    ) -> Option<&'static str> {
        let name = now.numbers.name(now.record());
        let image = now.view.visible_image(node, name);
        if image == RecordImage::Absent {
            findings.checked();
            return None;
        }
        // A damaged or misfiled file shows nothing about this stream.
        if !is_in_place(name, &image) {
            findings.skipped();
            return None;
        }
        let digest_word = DigestKey::word(&transaction.digest);
        let were_all_refused = *self.unrefused_arrivals.at(now.numbers.stream()) == 0;
        let is_only_arrival = now.arrivals(digest_word) == 1;
        findings.checked_if(were_all_refused || is_only_arrival);
        // If the transaction has arrived only once, no other copy can have put its digest in the window.
        if let Some(window) = window_in(&image)
            && is_only_arrival
            && window.at(transaction.sequence.0) == Some(digest_word)
        {
            return Some("the window of its stream contains it");
        }

        // The record exists, which is a trace if every arrival of the stream was refused.
        were_all_refused.then_some("its stream has a record, though nothing of it was accepted")
    }
}

impl Monitor for RefusalsChangeNothing {
    reads!(Seen { Arrived Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::Seen(Observed::Arrived { .. }) => *self.unrefused_arrivals.at(now.numbers.stream()) += 1,
            Event::Seen(Observed::Answered { node, transaction, answer, .. }) => {
                match answer {
                    // Each arrival was counted as unrefused when it came, so take this one back.
                    Answer::Refused(_) => {
                        let unrefused_arrivals = self.unrefused_arrivals.at(now.numbers.stream());
                        *unrefused_arrivals = unrefused_arrivals.saturating_sub(1);
                    }
                    // These verdicts refuse the transaction too, but its stream must already have a record.
                    Answer::Verdict(VerdictKind::Fork | VerdictKind::Stale) => {}
                    // Any other answer may rightly leave the transaction in the record. A replay is already
                    // there, and a failed batch may have reached the disk.
                    _ => return,
                }
                if let Some(trace) = self.find_trace(*node, transaction, now, findings) {
                    let description =
                        format!("{node} refused {}, but {trace}", now.names.transaction(transaction));
                    findings.violation(*node, description);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::*;

    /// What the stream admits before the refusal.
    const NEW_STREAM: Option<u8> = None;
    const AFTER_SEQUENCE_5: Option<u8> = Some(5);

    /// The number of violations if sequence 6 gets `answer` while its record is `image`.
    fn violations(admitted_before: Option<u8>, answer: Answer, image: Image) -> usize {
        let mut ledger = Ledger::checking(RefusalsChangeNothing::ID, Ledger::plan());
        if let Some(sequence) = admitted_before {
            ledger.arrived_and_judged(RECEIVER, &with_sequence(sequence), HONEST, VerdictKind::First);
        }
        ledger.view.set_durable(RECEIVER, receiver_record(SENDER, RECEIVER), image);
        ledger.arrived(RECEIVER, &with_sequence(6), RETRANSMITTED);
        ledger.answered(RECEIVER, &with_sequence(6), RETRANSMITTED, answer);
        ledger.finish().len()
    }

    #[test]
    fn a_refused_transaction_leaves_no_trace() {
        let refusal = Answer::Refused("stream-capacity-exceeded");
        // A tag determines a digest, and `with_sequence` uses the sequence as the tag. So `(6, 6)` is the
        // refused transaction.
        let without_trace = Image::window(1, &[(5, 5)]);
        let with_trace = Image::window(2, &[(5, 5), (6, 6)]);
        assert_eq!(violations(AFTER_SEQUENCE_5, refusal, without_trace.clone()), 0);
        assert_eq!(violations(AFTER_SEQUENCE_5, refusal, with_trace.clone()), 1);
        assert_eq!(violations(AFTER_SEQUENCE_5, Answer::Verdict(VerdictKind::Fork), with_trace.clone()), 1);
        assert_eq!(
            violations(AFTER_SEQUENCE_5, Answer::FailedBatch, with_trace),
            0,
            "a failed batch may have reached the disk"
        );
        // If the stream has admitted nothing, any record at all is a trace.
        assert_eq!(violations(NEW_STREAM, refusal, Image::Absent), 0);
        assert_eq!(violations(NEW_STREAM, refusal, without_trace), 1);
    }
}
