//! `commit/two-batches`: at most one batch is in flight while one gathers, so a transition waits for at most
//! two writes.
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
pub type TwoBatches = PerNode<Node>;

impl Node {
    /// Applies one report, and describes the violation if it is out of order.
    fn check(&mut self, event: &Report<'_>) -> Option<String> {
        match event {
            Report::Own(EngineEvent::Transition { staged: Some(batch), transition, .. }) => {
                let joined = self.gathering.replace(*batch).filter(|before| before != batch);
                let other = joined.or(self.in_flight.filter(|in_flight| in_flight >= batch))?;
                let transition = transition.0;
                let batch = batch.0;
                let other = other.0;
                Some(format!(
                    "put transition {transition} into batch {batch} out of turn: batch {other} was not finished"
                ))
            }
            Report::Commit(CommitEvent::BatchClosed { batch, .. }) => {
                let in_flight = self.in_flight.replace(*batch);
                let gathering = self.gathering.take();
                let passed_over = gathering.filter(|gathering| gathering != batch);
                let began = |why| format!("began to write batch {} {why}", batch.0);
                let during = |other: BatchNumber| format!("while batch {} was still being written", other.0);
                let before = |other: BatchNumber| format!("before batch {}, which was waiting", other.0);
                in_flight.map(during).or(passed_over.map(before)).map(began)
            }
            Report::Commit(CommitEvent::BatchDurable { batch }) => (self.in_flight.take() != Some(*batch))
                .then(|| format!("reported batch {} as durable, but was not writing it", batch.0)),
            Report::Commit(CommitEvent::BatchFailed { batch, .. }) => (std::mem::take(self).in_flight
                != Some(*batch))
            .then(|| format!("reported batch {} as failed, but was not writing it", batch.0)),
            _ => None,
        }
    }
}

impl Monitor for TwoBatches {
    reads!(World { Booted } Engine { Transition } Commit { BatchClosed BatchDurable BatchFailed });

    fn event(&mut self, event: &Event<'_>, _: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::Booted { node, .. }) => *self.at(*node) = Node::default(),
            Event::Engine { node, event, .. } => {
                if !matches!(event, Report::Own(EngineEvent::Transition { staged: None, .. })) {
                    found.checked();
                }
                let wrong = self.at(*node).check(event);
                found.violation(*node, wrong.map(|wrong| format!("{node} {wrong}")));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{Ledger, admission};

    fn ledger() -> Ledger {
        Ledger::checking(TwoBatches::ID, Ledger::plan())
    }

    #[test]
    fn one_batch_may_gather_while_another_is_in_flight() {
        let mut ledger = ledger();
        ledger.engine(3, admission(0, 5, 1, 1));
        ledger.closed(3, 1);
        ledger.engine(3, admission(1, 6, 1, 2));
        ledger.durable(3, 1);
        ledger.engine(3, admission(2, 7, 1, 2));
        ledger.closed(3, 2);
        ledger.engine(3, admission(3, 8, 1, 3));
        ledger.failed(3, 2, 3);
        ledger.engine(3, admission(4, 6, 1, 4));
        ledger.closed(3, 4);
        ledger.restarted(3);
        ledger.engine(3, admission(0, 6, 1, 4));
        ledger.closed(3, 4);
        assert_eq!(ledger.finish(), Vec::<String>::new());
    }

    #[test]
    fn overlapping_or_skipped_batches_are_violations() {
        let mut two_in_flight = ledger();
        two_in_flight.closed(3, 1);
        two_in_flight.closed(3, 2);
        assert_eq!(
            two_in_flight.finish(),
            ["node 3 began to write batch 2 while batch 1 was still being written"]
        );

        let mut two_gather = ledger();
        two_gather.engine(3, admission(0, 5, 1, 1));
        two_gather.engine(3, admission(1, 6, 1, 2));
        assert_eq!(
            two_gather.finish(),
            ["node 3 put transition 1 into batch 2 out of turn: batch 1 was not finished"]
        );

        let mut passed_over = ledger();
        passed_over.engine(3, admission(0, 5, 1, 1));
        passed_over.closed(3, 2);
        assert_eq!(passed_over.finish(), ["node 3 began to write batch 2 before batch 1, which was waiting"]);

        let mut unwritten = ledger();
        unwritten.durable(3, 1);
        assert_eq!(unwritten.finish(), ["node 3 reported batch 1 as durable, but was not writing it"]);
    }
}
