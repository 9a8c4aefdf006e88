//! `commit/two-batches`: a node has at most two unfinished batches, so a call waits for at most two writes.
//!
//! A batch may close only after the previous one has ended. Every staged change must join the one gathering
//! batch, and that batch must be the next to close unless it was rolled back.

use super::prelude::*;

/// The unfinished batches of one node.
#[derive(Clone, Copy, Default)]
pub struct Node {
    in_flight: Option<BatchNumber>,
    gathering: Option<BatchNumber>,
}

/// Checks the order in which each node's batches gather, close and end.
pub(crate) type TwoBatches = PerNode<Node>;

impl Node {
    /// Applies one report, and describes the violation if it is out of order.
    fn check(&mut self, event: &Report<'_>) -> Option<String> {
        match event {
            Report::Own(EngineEvent::Transition { staged: Some(batch), transition, .. }) => {
                self.check_staged_change(transition.0, *batch)
            }
            Report::Commit(CommitEvent::BatchClosed { batch, .. }) => self.check_close(*batch),
            Report::Commit(CommitEvent::BatchDurable { batch }) => {
                let is_unexpected = self.in_flight.take() != Some(*batch);
                is_unexpected
                    .then(|| format!("reported batch {} as durable, but was not writing it", batch.0))
            }
            Report::Commit(CommitEvent::BatchFailed { batch, .. }) => {
                let is_unexpected = self.in_flight != Some(*batch);
                // A failure rolls back the gathering batch too.
                *self = Self::default();
                is_unexpected.then(|| format!("reported batch {} as failed, but was not writing it", batch.0))
            }
            _ => None,
        }
    }

    /// A change is out of turn if another batch is gathering, or if its own batch has already closed.
    fn check_staged_change(&mut self, transition: u64, batch: BatchNumber) -> Option<String> {
        let other_gathering = self.gathering.replace(batch).filter(|gathering| *gathering != batch);
        let already_closed = self.in_flight.filter(|in_flight| *in_flight >= batch);
        let unfinished = other_gathering.or(already_closed)?;
        Some(format!(
            "put transition {transition} into batch {} out of turn: batch {} was not finished",
            batch.0, unfinished.0
        ))
    }

    /// A batch may close only if none is in flight and no other is gathering.
    fn check_close(&mut self, batch: BatchNumber) -> Option<String> {
        let in_flight = self.in_flight.replace(batch);
        let gathering = self.gathering.take();
        let why = match (in_flight, gathering) {
            (Some(other), _) => format!("while batch {} was still being written", other.0),
            (None, Some(other)) if other != batch => {
                format!("before batch {}, which was waiting", other.0)
            }
            (None, _) => return None,
        };
        Some(format!("began to write batch {} {why}", batch.0))
    }
}

impl Monitor for TwoBatches {
    reads!(World { Booted } Engine { Transition } Commit { BatchClosed BatchDurable BatchFailed });

    fn event(&mut self, event: &Event<'_>, _: &Now<'_>, findings: &mut Found) {
        match event {
            Event::World(World::Booted { node, .. }) => *self.at(*node) = Node::default(),
            Event::Engine { node, event, .. } => {
                // A transition that stages no change joins no batch, so there is nothing to check.
                if !matches!(event, Report::Own(EngineEvent::Transition { staged: None, .. })) {
                    findings.checked();
                }
                findings.did_wrong(*node, self.at(*node).check(event));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::{Admission, Ledger, RECEIVER, first_admission};

    /// A fake ledger that passes events to this invariant. Its `finish` returns the violations.
    ///
    /// `RECEIVER` is node 3, and `first_admission()` is transition 0 in batch 1. The invariant ignores the
    /// sequence and digest of an admission.
    fn ledger() -> Ledger {
        Ledger::checking(TwoBatches::ID, Ledger::plan())
    }

    #[test]
    fn one_batch_may_gather_while_another_is_in_flight() {
        let mut ledger = ledger();
        ledger.engine_reported(RECEIVER, first_admission());
        ledger.batch_closed(RECEIVER, BatchNumber(1));
        // Batch 2 gathers while batch 1 is in flight.
        ledger.admitted(Admission { transition: 1, sequence: 6, digest_tag: 1, batch: 2 });
        ledger.batch_durable(RECEIVER, BatchNumber(1));
        // Batch 2 has not closed yet, so it can take another transition.
        ledger.admitted(Admission { transition: 2, sequence: 7, digest_tag: 1, batch: 2 });
        ledger.batch_closed(RECEIVER, BatchNumber(2));
        // Batch 3 gathers while batch 2 is in flight.
        ledger.admitted(Admission { transition: 3, sequence: 8, digest_tag: 1, batch: 3 });
        // The failure of batch 2 also rolls back batch 3, so it undoes transitions 1 to 3. Batch 4 is next.
        let undone_transitions = 3;
        ledger.batch_failed(RECEIVER, BatchNumber(2), undone_transitions);
        ledger.admitted(Admission { transition: 4, sequence: 6, digest_tag: 1, batch: 4 });
        ledger.batch_closed(RECEIVER, BatchNumber(4));
        // After a restart, no batch is in flight, so the unfinished batch 4 may gather and close again.
        ledger.restarted(RECEIVER);
        ledger.admitted(Admission { transition: 0, sequence: 6, digest_tag: 1, batch: 4 });
        ledger.batch_closed(RECEIVER, BatchNumber(4));
        assert_eq!(ledger.finish(), Vec::<String>::new());
    }

    #[test]
    fn only_one_batch_may_be_in_flight() {
        let mut two_in_flight = ledger();
        two_in_flight.batch_closed(RECEIVER, BatchNumber(1));
        two_in_flight.batch_closed(RECEIVER, BatchNumber(2));
        assert_eq!(
            two_in_flight.finish(),
            ["node 3 began to write batch 2 while batch 1 was still being written"]
        );
    }

    #[test]
    fn only_one_batch_may_gather() {
        let mut two_gather = ledger();
        two_gather.engine_reported(RECEIVER, first_admission());
        two_gather.admitted(Admission { transition: 1, sequence: 6, digest_tag: 1, batch: 2 });
        assert_eq!(
            two_gather.finish(),
            ["node 3 put transition 1 into batch 2 out of turn: batch 1 was not finished"]
        );
    }

    #[test]
    fn the_gathering_batch_must_close_next() {
        let mut passed_over = ledger();
        passed_over.engine_reported(RECEIVER, first_admission());
        passed_over.batch_closed(RECEIVER, BatchNumber(2));
        assert_eq!(passed_over.finish(), ["node 3 began to write batch 2 before batch 1, which was waiting"]);
    }

    #[test]
    fn only_the_batch_in_flight_may_become_durable() {
        let mut unwritten = ledger();
        unwritten.batch_durable(RECEIVER, BatchNumber(1));
        assert_eq!(unwritten.finish(), ["node 3 reported batch 1 as durable, but was not writing it"]);
    }
}
