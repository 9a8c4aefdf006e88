//! `streams/refusals-change-nothing`: a refused transaction leaves no trace in its stream's record.
//!
//! The record is checked only if nothing else could explain a trace: the transaction has arrived just once,
//! or every arrival of its stream was refused.

use super::prelude::*;

/// Inspects the stream's record after each refusal.
#[derive(Default)]
pub struct RefusalsChangeNothing {
    /// The number of arrivals in each stream that were not refused.
    unrefused: DenseMap<StreamNumber, u64>,
}

impl RefusalsChangeNothing {
    /// Describes the trace that the refused transaction has left in its record, if any.
    fn find_trace(
        &mut self,
        node: NodeId,
        transaction: &Transaction,
        now: &Now<'_>,
        found: &mut Found,
    ) -> Option<&'static str> {
        let name = now.numbers.name(now.record());
        let image = now.view.visible_image(node, name);
        // A damaged or misfiled file shows nothing about this stream.
        if image == RecordImage::Absent || !is_in_place(name, &image) {
            found.checked_if(image == RecordImage::Absent);
            return None;
        }
        let word = DigestKey::word(&transaction.digest);
        let only_refused = *self.unrefused.at(now.numbers.stream()) == 0;
        found.checked_if(only_refused || now.arrivals(word) == 1);
        if let Some(window) = window_in(&image)
            && now.arrivals(word) == 1
            && window.at(transaction.sequence.0) == Some(word)
        {
            return Some("the window of its stream contains it");
        }

        only_refused.then_some("its stream has a record, though nothing of it was accepted")
    }
}

impl Monitor for RefusalsChangeNothing {
    reads!(Seen { Arrived Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::Seen(Observed::Arrived { .. }) => *self.unrefused.at(now.numbers.stream()) += 1,
            Event::Seen(Observed::Answered { node, transaction, answer, .. }) => {
                if let Answer::Refused(_) = answer {
                    let unrefused = self.unrefused.at(now.numbers.stream());
                    *unrefused = unrefused.saturating_sub(1);
                } else if !matches!(answer, Answer::Verdict(VerdictKind::Fork | VerdictKind::Stale)) {
                    return;
                }
                if let Some(trace) = self.find_trace(*node, transaction, now, found) {
                    let saw = format!("{node} refused {}, but {trace}", now.names.transaction(transaction));
                    found.violation(*node, saw);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{
        COPY, HONEST, Image, Ledger, receiver_record, transaction,
    };

    fn refused(earlier: bool, answer: Answer, image: Image) -> usize {
        let mut ledger = Ledger::checking(RefusalsChangeNothing::ID, Ledger::plan());
        if earlier {
            ledger.admitted(3, &transaction(1, 3, 5, 5), HONEST, VerdictKind::First);
        }
        ledger.view.set_durable(3, receiver_record(1, 3), image);
        ledger.arrived(3, &transaction(1, 3, 6, 6), COPY);
        ledger.answered(3, &transaction(1, 3, 6, 6), COPY, answer);
        ledger.finish().len()
    }

    #[test]
    fn a_refused_transaction_leaves_no_trace() {
        let refusal = Answer::Refused("stream-capacity-exceeded");
        let without = Image::Window(1, (1, 3), vec![(5, 5)]);
        let with = Image::Window(2, (1, 3), vec![(5, 5), (6, 6)]);
        assert_eq!(refused(true, refusal, without.clone()), 0);
        assert_eq!(refused(true, refusal, with.clone()), 1);
        assert_eq!(refused(true, Answer::Verdict(VerdictKind::Fork), with.clone()), 1);
        assert_eq!(refused(true, Answer::FailedBatch, with), 0, "a failed batch may have reached the disk");
        assert_eq!(refused(false, refusal, Image::Absent), 0);
        assert_eq!(refused(false, refusal, without), 1);
    }
}
