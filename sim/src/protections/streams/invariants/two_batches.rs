//! `commit/two-batches`: one batch is in flight and one gathers, so that a transition waits for at most two writes.
//!
//! Seen as: a batch closes only after the one before it ended; what stages joins the one batch that gathers; that batch is
//! the next to close, unless it was undone.

use super::prelude::*;

/// What is known of a node.
#[derive(Clone, Copy, Default)]
pub struct Node {
    in_flight: Option<BatchNumber>,
    gathering: Option<BatchNumber>,
}

/// See the module.
pub type TwoBatches = PerNode<Node>;

impl Node {
    fn wrong(&mut self, event: &Report<'_>) -> Option<String> {
        match event {
            Report::Own(EngineEvent::Transition { staged: Some(batch), transition, .. }) => {
                let joined = self.gathering.replace(*batch).filter(|before| before != batch);
                let other = joined.or(self.in_flight.filter(|in_flight| in_flight >= batch))?;
                let (transition, batch, other) = (transition.0, batch.0, other.0);
                Some(format!(
                    "put transition {transition} into batch {batch} out of turn: batch {other} was not finished"
                ))
            }
            Report::Commit(CommitEvent::BatchClosed { batch, .. }) => {
                let (in_flight, gathering) = (self.in_flight.replace(*batch), self.gathering.take());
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
                let wrong = self.at(*node).wrong(event);
                found.broken(*node, wrong.map(|wrong| format!("{node} {wrong}")));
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
        Ledger::over(TwoBatches::ID, Ledger::plan())
    }

    #[test]
    fn one_in_flight_and_one_gathering_hold() {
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
    fn a_third_batch_and_one_passed_over_break_it() {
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
