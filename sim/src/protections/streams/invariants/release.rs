//! `commit/release`: no result is returned before every table state that it was computed from is certain on the disk.
//!
//! A state that a later batch removed, as the engine has reported, need not be there any more.

use super::excuses;
use super::prelude::*;

/// See the module.
#[derive(Default)]
pub struct Release {
    surviving: Vec<Option<u64>>,
    /// The batch that removes each record that was retired in its node's life.
    retired: PerNode<FxHashMap<RecordName, BatchNumber>>,
}

impl Release {
    /// Whether a batch after `batch` removes the record.
    fn is_removed(&mut self, node: NodeId, record: RecordName, batch: u64) -> bool {
        self.retired.at(node).get(&record).is_some_and(|removed_by| removed_by.0 > batch)
    }

    /// What a power failure could do to a state that a result was computed from.
    fn uncertain(&mut self, node: NodeId, record: RecordName, batch: u64, now: &Now<'_>) -> Option<String> {
        self.surviving.clear();
        now.view.surviving_generations(node, record, &mut self.surviving);
        let removed = self.is_removed(node, record, batch);
        let lacks = |found: &&Option<u64>| found.map_or(!removed, |found| found < batch);
        match (self.surviving.iter().find(lacks), self.surviving.is_empty()) {
            (None, false) => None,
            (Some(Some(generation)), _) => Some(format!("roll it back to batch {generation}")),
            // No surviving state at all would be a fault of the view, and is told as one: a record is there or it is not.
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
                    let Some(could) = self.uncertain(node, *record, batch.0, now) else { continue };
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
    use crate::protections::streams::invariants::fake::{Image, Ledger, brief, record, record_of};

    fn released_over(images: &[Image]) -> Vec<String> {
        let mut ledger = Ledger::over(Release::ID, Ledger::plan());
        ledger.view.surviving(3, record(1), images);
        ledger.released(3, 0, &[(record(1), 5)]);
        ledger.finish()
    }

    #[test]
    fn only_a_later_batch_that_retires_a_record_may_take_it_away() {
        for (removed_by, failed, breaks) in
            [(6, None, 0), (5, None, 1), (6, Some(6), 1), (6, Some(5), 1), (6, Some(7), 0)]
        {
            let mut ledger = Ledger::over(Release::ID, Ledger::plan());
            ledger.retired(3, &brief(1, 3, 1), removed_by);
            if let Some(batch) = failed {
                ledger.failed(3, batch, 1);
            }
            let record = record_of(&brief(1, 3, 1));
            ledger.view.surviving(3, record, &[Image::Absent, Image::Generation(5)]);
            ledger.released(3, 0, &[(record, 5)]);
            assert_eq!(ledger.finish().len(), breaks, "removed by {removed_by}, failed {failed:?}");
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
