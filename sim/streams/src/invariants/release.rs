//! `commit/release`: a result is returned only after every record version that it depends on is durable.
//!
//! There is one exception: a record may be absent if the engine has reported that a later batch removes it,
//! or if it is spent and the disk was full.
//!
//! With each result, the engine reports the records that it depends on and the batch that wrote each. Every
//! version that a power failure could leave must have at least that batch's number as its generation. It
//! must not be from a batch that failed before the transition ran, because that version was undone.
//!
//! The result of an open depends on every record that it has restored.

use super::excuses;
use super::prelude::*;

/// Checks the dependencies of each result against the versions that could survive a power failure.
#[derive(Default)]
pub struct Release {
    /// A buffer that is reused between checks.
    surviving_generations: Vec<Option<u64>>,
    /// For each record retired in the node's current incarnation, the batch that removes it.
    retired: PerNode<FxHashMap<RecordName, BatchNumber>>,
    failures: PerNode<Failures>,
}

/// The failed batches of one incarnation.
#[derive(Default)]
struct Failures {
    next_transition: u64,
    /// For each failed batch, the first transition that ran after its rollback.
    undone_from: FxHashMap<u64, u64>,
}

impl Failures {
    fn is_undone_for(&self, generation: u64, transition: TransitionNumber) -> bool {
        self.undone_from.get(&generation).is_some_and(|first| transition.0 >= *first)
    }
}

impl Release {
    /// Checks that the version of `record` that `batch` wrote is durable when the result of `transition` is
    /// returned.
    fn check_dependency(
        &mut self,
        node: NodeId,
        transition: TransitionNumber,
        record: RecordName,
        batch: u64,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        findings.checked();
        let Some(consequence) = self.possible_loss(node, transition, record, batch, now) else { return };
        let description = format!(
            "{node} returned the result of transition {} before batch {batch} of {} was durable: a power failure now could {consequence}",
            transition.0,
            now.record_title(node, record)
        );
        // A fault in this boot, such as an operator's removal of the record, can destroy a version that the
        // engine had made durable. That excuses the violation if the destroyed version was recent enough for
        // this result, which the closure tests.
        let subject = Subject::in_current_boot(node, record, now);
        let is_removed_later = self.is_removed_after(node, record, batch);
        let failures = self.failures.at(node);
        let excuse = excuses::lost_evidence(subject, now, |image| match image {
            RecordImage::Whole { generation, .. } => {
                *generation >= batch && !failures.is_undone_for(*generation, transition)
            }
            RecordImage::Absent => is_removed_later || now.may_be_freed(node, record),
            RecordImage::Torn => false,
        });
        findings.violation_unless_excused(excuse, node, subject, description);
    }

    /// Checks that the records which an open has restored are durable.
    fn check_open(&mut self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        for (&record, restored) in now.store(node).into_iter().flat_map(|store| &store.open.restored) {
            let batch = restored.generation;
            let Some(consequence) = self.possible_loss(node, TransitionNumber(0), record, batch, now) else {
                findings.checked();
                continue;
            };
            if findings.checked_if(!excuses::are_files_affected(node, record, now)) {
                let description = format!(
                    "{node} opened its store before batch {batch} of {} was durable: a power failure now could {consequence}",
                    now.record_title(node, record)
                );
                findings.violation_about(Subject::in_current_boot(node, record, now), description);
            }
        }
    }

    /// Whether a batch after `batch` removes the record.
    fn is_removed_after(&mut self, node: NodeId, record: RecordName, batch: u64) -> bool {
        self.retired.at(node).get(&record).is_some_and(|removed_by| removed_by.0 > batch)
    }

    /// Describes how a power failure could undo the version of `record` that `batch` wrote. `None` if it is
    /// durable.
    fn possible_loss(
        &mut self,
        node: NodeId,
        transition: TransitionNumber,
        record: RecordName,
        batch: u64,
        now: &Now<'_>,
    ) -> Option<String> {
        self.surviving_generations.clear();
        now.view.surviving_generations(node, record, &mut self.surviving_generations);
        let is_removed_later = self.is_removed_after(node, record, batch);
        let failures = self.failures.at(node);
        let is_wrong = |generation: &&Option<u64>| match **generation {
            Some(generation) => generation < batch || failures.is_undone_for(generation, transition),
            // The file could be absent or incomplete.
            None => !is_removed_later && !now.may_be_freed(node, record),
        };
        // An empty list would be a bug in the view, since even an absent record is a state. It is reported as
        // a loss.
        if self.surviving_generations.is_empty() {
            return Some(String::from("lose it"));
        }
        match self.surviving_generations.iter().find(is_wrong)? {
            Some(generation) if *generation >= batch => {
                Some(format!("bring back the failed batch {generation}"))
            }
            Some(generation) => Some(format!("roll it back to batch {generation}")),
            None => Some(String::from("lose it")),
        }
    }
}

impl Monitor for Release {
    reads!(World { Booted Ready } Engine { Retired Transition } Commit { BatchFailed Released });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let (node, event) = match event {
            Event::World(World::Booted { node, .. }) => {
                *self.failures.at(*node) = Failures::default();
                return self.retired.at(*node).clear();
            }
            Event::World(World::Ready { node, .. }) => return self.check_open(*node, now, findings),
            Event::Engine { node, event, .. } => (*node, event),
            _ => return,
        };
        match event {
            Report::Commit(CommitEvent::Released { transition, depends }) => {
                for (record, batch) in *depends {
                    self.check_dependency(node, *transition, *record, batch.0, now, findings);
                }
            }
            Report::Own(EngineEvent::Retired { record, staged, .. }) => {
                self.retired.at(node).insert(*record, *staged);
            }
            Report::Own(EngineEvent::Transition { transition, .. }) => {
                self.failures.at(node).next_transition = transition.0 + 1;
            }
            Report::Commit(CommitEvent::BatchFailed { batch, .. }) => {
                let failures = self.failures.at(node);
                failures.undone_from.insert(batch.0, failures.next_transition);
                // The failure rolls back the retirements of this batch and of the next.
                self.retired.at(node).retain(|_, removed_by| *removed_by < *batch);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::*;

    /// The violations if a result that depends on batch 5 is returned while a power failure could leave any
    /// of `images`. The fake `Ledger` feeds scripted events to the invariant, and `record(1)` is an arbitrary
    /// record.
    fn violations_of_release(images: &[Image]) -> Vec<String> {
        let mut ledger = Ledger::checking(Release::ID, Ledger::plan());
        ledger.view.set_surviving(RECEIVER, record(1), images);
        ledger.result_released(RECEIVER, 0, &[(record(1), 5)]);
        ledger.finish()
    }

    #[test]
    fn only_retirement_in_a_later_batch_may_remove_a_dependency() {
        // The result depends on batch 5. A failure of the removing batch or an earlier one undoes the
        // removal.
        for (removed_by, failed_batch, expected_violations) in
            [(6, None, 0), (5, None, 1), (6, Some(6), 1), (6, Some(5), 1), (6, Some(7), 0)]
        {
            let mut ledger = Ledger::checking(Release::ID, Ledger::plan());
            ledger.stream_retired(RECEIVER, &short_lived(SENDER, RECEIVER, 1), BatchNumber(removed_by));
            if let Some(batch) = failed_batch {
                ledger.batch_failed(RECEIVER, BatchNumber(batch), 1);
            }
            let record = record_of(&short_lived(SENDER, RECEIVER, 1));
            ledger.view.set_surviving(RECEIVER, record, &[Image::Absent, Image::Generation(5)]);
            ledger.result_released(RECEIVER, 0, &[(record, 5)]);
            assert_eq!(
                ledger.finish().len(),
                expected_violations,
                "removed by {removed_by}, failed {failed_batch:?}"
            );
        }
    }

    #[test]
    fn an_undone_version_may_survive_only_for_a_result_from_before_the_failure() {
        let Report::Own(EngineEvent::Transition { transition: earlier, .. }) = first_admission() else {
            unreachable!("an admission is a transition");
        };
        for (transition, expected_violations) in [(earlier.0, 0), (earlier.0 + 1, 1)] {
            let mut ledger = Ledger::checking(Release::ID, Ledger::plan());
            ledger.engine_reported(RECEIVER, first_admission());
            ledger.batch_failed(RECEIVER, BatchNumber(6), 1);
            ledger.view.set_surviving(RECEIVER, record(1), &[Image::Generation(5), Image::Generation(6)]);
            ledger.result_released(RECEIVER, transition, &[(record(1), 5)]);
            assert_eq!(ledger.finish().len(), expected_violations, "transition {transition}");
        }
    }

    #[test]
    fn an_open_may_restore_only_durable_versions() {
        let lease = |generation| Image::Lease { generation, ends: (RECEIVER, SENDER), lease_end: 64 };
        let record = record_name_of(Table::Sender, &stream(RECEIVER, SENDER));
        for (oldest_survivor, expected_violations) in [(lease(5), 0), (lease(4), 1), (Image::Absent, 1)] {
            let mut ledger = Ledger::checking(Release::ID, Ledger::plan());
            ledger.view.set_durable(RECEIVER, record, lease(5));
            ledger.view.set_surviving(RECEIVER, record, &[oldest_survivor, lease(5)]);
            ledger.restarted(RECEIVER);
            assert_eq!(ledger.finish().len(), expected_violations);
        }
    }

    #[test]
    fn a_result_waits_until_every_surviving_state_holds_it() {
        assert_eq!(violations_of_release(&[Image::Generation(5)]), Vec::<String>::new());
        assert_eq!(
            violations_of_release(&[Image::Generation(5), Image::Generation(6)]),
            Vec::<String>::new()
        );
        assert_eq!(violations_of_release(&[Image::Generation(4), Image::Generation(5)]).len(), 1);
        assert_eq!(violations_of_release(&[Image::Absent, Image::Generation(5)]).len(), 1);
        assert_eq!(violations_of_release(&[Image::Torn]).len(), 1);
        // A view that lists no state at all counts as a loss.
        assert_eq!(violations_of_release(&[]).len(), 1);
    }
}
