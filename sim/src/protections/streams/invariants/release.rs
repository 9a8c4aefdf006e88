//! `commit/release`: a result is returned only after every record version that it depends on is durable.
//!
//! A record need not exist if the engine has reported that a later batch removes it.

use super::excuses;
use super::prelude::*;

/// Checks the dependencies of each result against the versions that could survive a power failure.
#[derive(Default)]
pub struct Release {
    /// A buffer that is reused between checks.
    surviving: Vec<Option<u64>>,
    /// For each record retired in the node's current incarnation, the batch that removes it.
    retired: PerNode<FxHashMap<RecordName, BatchNumber>>,
}

impl Release {
    /// Whether a batch after `batch` removes the record.
    fn is_removed(&mut self, node: NodeId, record: RecordName, batch: u64) -> bool {
        self.retired.at(node).get(&record).is_some_and(|removed_by| removed_by.0 > batch)
    }

    /// Describes how a power failure could undo the version of `record` that `batch` wrote. `None` if it is
    /// durable.
    fn possible_loss(
        &mut self,
        node: NodeId,
        record: RecordName,
        batch: u64,
        now: &Now<'_>,
    ) -> Option<String> {
        self.surviving.clear();
        now.view.surviving_generations(node, record, &mut self.surviving);
        let removed = self.is_removed(node, record, batch);
        let lacks = |found: &&Option<u64>| found.map_or(!removed, |found| found < batch);
        match (self.surviving.iter().find(lacks), self.surviving.is_empty()) {
            (None, false) => None,
            (Some(Some(generation)), _) => Some(format!("roll it back to batch {generation}")),
            // An empty list would be a bug in the view, since even an absent record is a state. It is
            // reported as a loss.
            (Some(None), _) | (None, true) => Some(String::from("lose it")),
        }
    }
}

impl Monitor for Release {
    reads!(World { Booted } Engine { Retired } Commit { BatchFailed Released });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let (node, event) = match event {
            Event::World(World::Booted { node, .. }) => return self.retired.at(*node).clear(),
            Event::Engine { node, event, .. } => (*node, event),
            _ => return,
        };
        match event {
            Report::Commit(CommitEvent::Released { transition, depends }) => {
                for (record, batch) in *depends {
                    found.checked();
                    let Some(could) = self.possible_loss(node, *record, batch.0, now) else { continue };
                    let saw = format!(
                        "transition {} before batch {} of {} was durable: a power failure now could {could}",
                        transition.0,
                        batch.0,
                        now.record_title(node, *record)
                    );
                    let subject = Subject::of(node, *record, now);
                    let is_removed = self.is_removed(node, *record, batch.0);
                    let excuse = excuses::lost_evidence(subject, now, |image| match image {
                        RecordImage::Whole { generation, .. } => *generation >= batch.0,
                        RecordImage::Absent => is_removed,
                        RecordImage::Torn => false,
                    });
                    found.broken_unless(
                        excuse,
                        node,
                        subject,
                        format!("{node} returned the result of {saw}"),
                    );
                }
            }
            Report::Own(EngineEvent::Retired { record, staged, .. }) => {
                self.retired.at(node).insert(*record, *staged);
            }
            Report::Commit(CommitEvent::BatchFailed { batch, .. }) => {
                self.retired.at(node).retain(|_, removed_by| *removed_by < *batch);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{Image, Ledger, record, record_of, short_lived};

    fn released_over(images: &[Image]) -> Vec<String> {
        let mut ledger = Ledger::checking(Release::ID, Ledger::plan());
        ledger.view.surviving(3, record(1), images);
        ledger.released(3, 0, &[(record(1), 5)]);
        ledger.finish()
    }

    #[test]
    fn only_retirement_in_a_later_batch_may_remove_a_dependency() {
        for (removed_by, failed, expected_violations) in
            [(6, None, 0), (5, None, 1), (6, Some(6), 1), (6, Some(5), 1), (6, Some(7), 0)]
        {
            let mut ledger = Ledger::checking(Release::ID, Ledger::plan());
            ledger.retired(3, &short_lived(1, 3, 1), removed_by);
            if let Some(batch) = failed {
                ledger.failed(3, batch, 1);
            }
            let record = record_of(&short_lived(1, 3, 1));
            ledger.view.surviving(3, record, &[Image::Absent, Image::Generation(5)]);
            ledger.released(3, 0, &[(record, 5)]);
            assert_eq!(
                ledger.finish().len(),
                expected_violations,
                "removed by {removed_by}, failed {failed:?}"
            );
        }
    }

    #[test]
    fn a_result_waits_until_every_surviving_state_holds_it() {
        assert_eq!(released_over(&[Image::Generation(5)]), Vec::<String>::new());
        assert_eq!(released_over(&[Image::Generation(5), Image::Generation(6)]), Vec::<String>::new());
        assert_eq!(released_over(&[Image::Generation(4), Image::Generation(5)]).len(), 1);
        assert_eq!(released_over(&[Image::Absent, Image::Generation(5)]).len(), 1);
        assert_eq!(released_over(&[Image::Torn]).len(), 1);
        assert_eq!(released_over(&[]).len(), 1);
    }
}
