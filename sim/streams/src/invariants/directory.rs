//! `store/directory`: an idle store holds exactly what its durable batches wrote.
//!
//! The store is idle when a batch closes, because one writer finishes each batch before it takes the next,
//! and after a clean shutdown. Its files are *settled* if the latest batch became durable and met no disk
//! error. That batch must have repaired whatever earlier failures left behind.
//!
//! A batch's directory flush must also cover the markers: those of earlier batches then survive any power
//! failure, and those of the records that it removes survive none.

use super::excuses;
use super::note::NoteCheck;
use super::prelude::*;
use crate::OwnFault;
use groundhog_core::invariants::FileVersion;
use groundhog_engine::host::observe::Step;

/// Without failures, a store is compared again once this many times its size has been written. Comparing
/// then takes constant time per write.
const WRITES_PER_COMPARED_RECORD: usize = 2;

/// The model of one incarnation's directory.
#[derive(Default)]
pub struct NodeDirectory {
    /// The generation of each record that must exist.
    generations: IndexMap<RecordName, u64, FxBuildHasher>,
    /// The number of the latest closed batch, or before that the highest restored generation.
    latest_batch: u64,
    latest_durable_batch: u64,
    is_settled: bool,
    /// Set for each batch at whose start the files were due for a comparison.
    note_check: Option<NoteCheck>,
    /// Whether an operation has failed since the latest batch closed. Its flushes may then only clean up or free
    /// space, so it is checked once it is durable.
    batch_had_error: bool,
    /// Whether the batch has yet to create a file. A directory flush then commits nothing of it.
    awaits_first_file: bool,
    /// Whether the batch has found the disk full.
    lacks_space: bool,
    /// Whether a rename or a removal has failed. Its temporary file may stay until the next open.
    may_have_temporaries: bool,
    writes_until_comparison: usize,
    /// The new records of the latest batch for whose markers the engine has not reported a crash point yet.
    unreported_markers: usize,
    /// The records whose marker has been created, or may have been removed, since the last flush of a batch
    /// without errors.
    unflushed_markers: Vec<RecordName>,
}

/// Compares each node's directory with a model of its batches.
pub type Directory = PerNode<NodeDirectory>;

impl NodeDirectory {
    fn opened(node: NodeId, now: &Now<'_>) -> Self {
        let restored = now.store(node).into_iter().flat_map(|store| store.open.restored.iter());
        let generations: IndexMap<_, _, _> =
            restored.map(|(name, record)| (*name, record.generation)).collect();
        let latest_batch = generations.values().copied().max().unwrap_or(0);
        // An open that frees space leaves a file that it cannot unlink to the first batch.
        let is_settled = !now.store(node).is_some_and(|store| store.has_lacked_space);
        Self { generations, latest_batch, is_settled, ..Self::default() }
    }

    fn note_failure(&mut self) {
        self.batch_had_error = true;
        self.is_settled = false;
        self.writes_until_comparison = 0;
    }

    fn note_durable(&mut self, node: NodeId, batch: BatchNumber, now: &Now<'_>) {
        let records = now.batches.records(node);
        for &(record, is_written) in records {
            if is_written {
                let previous = self.generations.insert(record, batch.0);
                if previous.is_none() {
                    self.unreported_markers += 1;
                }
                if previous.is_none() || now.may_be_freed(node, record) {
                    self.unflushed_markers.push(record);
                }
            } else {
                self.generations.swap_remove(&record);
            }
        }
        self.latest_durable_batch = batch.0;
        self.is_settled = !self.batch_had_error;
        self.writes_until_comparison = self.writes_until_comparison.saturating_sub(records.len());
    }

    /// What the note must and may list while the batch of these `records` changes the directory.
    fn expect_note(
        &self,
        node: NodeId,
        records: impl Iterator<Item = (RecordName, bool)>,
        now: &Now<'_>,
    ) -> NoteCheck {
        let mut check = NoteCheck::new(self.is_settled, &self.unflushed_markers);
        for (record, is_written) in records {
            if now.may_be_freed(node, record) {
                check.add_unknown_change(record, is_written);
            } else {
                check.add_change(record, self.generations.contains_key(&record), is_written);
            }
        }
        check
    }

    fn check_flush(&mut self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        if let Some(check) = self.note_check.take() {
            check.run(node, now, findings);
        }
        self.check_flushed_markers(node, now, findings);
    }

    /// Checks what a power failure could leave of the markers, once the batch in flight has flushed the
    /// directory.
    fn check_flushed_markers(&mut self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        let records = now.batches.records(node).iter();
        let removed: SortedSet<RecordName> =
            records.filter(|(_, is_written)| !is_written).map(|(record, _)| *record).collect();
        // After an error, the next batch repairs the markers.
        let due = if self.batch_had_error { Vec::new() } else { std::mem::take(&mut self.unflushed_markers) };
        let kept = due.iter().filter(|record| !removed.contains(record) && !now.may_be_freed(node, **record));
        for &record in removed.iter().chain(kept).filter(|record| self.generations.contains_key(*record)) {
            let is_removed = removed.contains(&record);
            let versions = now.view.surviving_versions(node, FileId::Marker(record));
            if versions.iter().all(|version| (*version == FileVersion::Absent) == is_removed) {
                findings.checked();
            } else if findings.checked_if(!excuses::are_files_affected(node, record, now)) {
                let consequence =
                    if is_removed { "keep the marker of the removed" } else { "lose the marker of" };
                let title = now.record_title(node, record);
                let description = format!(
                    "{node} flushed its directory, but a power failure now could {consequence} {title}"
                );
                findings.violation_about(Subject::in_current_boot(node, record, now), description);
            }
        }
    }

    /// Compares the visible files with the model, if they are settled. The store must be idle.
    fn compare(&mut self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        let life = now.life(node);
        let is_changed_by_fault = |file: FileId<'_>| {
            now.view.effects_on(node, file, life).iter().any(|effect| effect.cause.is_unavoidable())
        };
        if !findings.checked_if(self.is_settled && !is_changed_by_fault(FileId::Store)) {
            return;
        }
        self.writes_until_comparison = WRITES_PER_COMPARED_RECORD * self.generations.len();
        // The store keeps a bad record as it found it.
        let is_excused = |record| {
            now.bad_record(node, record).is_some()
                || is_changed_by_fault(FileId::Record(record))
                || is_changed_by_fault(FileId::Marker(record))
        };
        let differences = self.differences(node, now);
        if let Some((record, difference)) = differences.into_iter().find(|(record, _)| !is_excused(*record)) {
            let title = now.record_title(node, record);
            let description = format!("the store of {node} is idle, but {title} {difference}");
            findings.violation_about(Subject::in_current_boot(node, record, now), description);
        } else if !self.may_have_temporaries
            && let Some(name) = now.view.visible_temporaries(node).first()
        {
            findings
                .violation(node, format!("the store of {node} is idle, but has the temporary file {name}"));
        }
    }

    /// Each record whose files differ from the model, with the rest of a sentence about it.
    fn differences(&self, node: NodeId, now: &Now<'_>) -> Vec<(RecordName, String)> {
        let view = now.view;
        let mut differences = Vec::new();
        for (&record, &expected) in &self.generations {
            let difference = match view.visible_image(node, record) {
                RecordImage::Whole { generation, .. } if generation == expected => continue,
                RecordImage::Whole { generation, .. } => {
                    format!("is from batch {generation} instead of {expected}")
                }
                RecordImage::Absent if now.may_be_freed(node, record) => continue,
                RecordImage::Absent => "is missing".to_owned(),
                RecordImage::Torn => "is incomplete".to_owned(),
            };
            differences.push((record, difference));
        }
        for (record, has_marker) in view.visible_records(node) {
            if !self.generations.contains_key(&record) {
                differences.push((record, "still has a file, although it was removed or undone".to_owned()));
            } else if !has_marker {
                differences.push((record, "has no marker".to_owned()));
            }
        }
        let orphans = view.visible_orphan_markers(node).into_iter();
        differences.extend(orphans.map(|record| (record, "has only a marker".to_owned())));
        differences
    }
}

impl Monitor for Directory {
    reads!(World { Ready DiskAnswered Died } Commit { Step BatchClosed BatchDurable BatchFailed });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match *event {
            Event::World(World::Ready { node, .. }) => *self.at(node) = NodeDirectory::opened(node, now),
            Event::World(World::DiskAnswered { node, operation, error: Some(error), .. }) => {
                let is_already_removed =
                    operation == DiskOperation::Remove && error == DiskErrorKind::NotFound;
                if !is_already_removed {
                    let directory = self.at(node);
                    directory.note_failure();
                    directory.lacks_space |= error == DiskErrorKind::NoSpace;
                    directory.may_have_temporaries |=
                        matches!(operation, DiskOperation::Rename | DiskOperation::Remove);
                }
            }
            Event::World(World::DiskAnswered { node, operation: DiskOperation::FlushDirectory, .. })
                if now.ready.contains(&node)
                    && !now.view.watermarks(node).is_some_and(|watermarks| watermarks.is_latest_call)
                    && !self.at(node).awaits_first_file
                    && !self.at(node).batch_had_error =>
            {
                self.at(node).check_flush(node, now, findings);
            }
            Event::World(World::DiskAnswered { node, operation: DiskOperation::Create, .. }) => {
                self.at(node).awaits_first_file = false;
            }
            // A shutdown is named as the fault only if the engine has had time to close.
            Event::World(World::Died { node, fault: Some(fault), .. })
                if matches!(now.plan.own_faults.get(&fault), Some(OwnFault::Shutdown { .. })) =>
            {
                if now.batches.unfinished_count(node) > 0 {
                    findings.violation(node, format!("{node} shut down without writing its pending changes"));
                } else {
                    self.at(node).compare(node, now, findings);
                }
            }
            Event::Engine { node, event: Report::Commit(event), .. } => {
                let directory = self.at(node);
                match event {
                    CommitEvent::BatchClosed { batch: BatchNumber(number), records, .. } => {
                        let removals = records.iter().filter(|(_, bytes)| bytes.is_none());
                        directory.unflushed_markers.extend(removals.map(|(record, _)| *record));
                        // Other invariants tell the versions of a record apart by their batch numbers.
                        let previous = std::mem::replace(&mut directory.latest_batch, number);
                        if number <= previous {
                            findings.did_wrong(node, format!("wrote batch {number} after batch {previous}"));
                        }
                        if std::mem::take(&mut directory.unreported_markers) > 0 && directory.is_settled {
                            let mistake = "finished a batch without reporting the marker of each new record";
                            findings.did_wrong(node, mistake.to_owned());
                        }
                        directory.awaits_first_file = records.iter().any(|(_, bytes)| bytes.is_some());
                        directory.note_check = None;
                        if directory.writes_until_comparison == 0 {
                            let records = records.iter().map(|(record, bytes)| (*record, bytes.is_some()));
                            directory.note_check = Some(directory.expect_note(node, records, now));
                            directory.compare(node, now, findings);
                        }
                        directory.batch_had_error = false;
                        directory.lacks_space = false;
                    }
                    CommitEvent::BatchDurable { batch } => {
                        if directory.lacks_space {
                            // The expected note did not allow for the records that have been deleted since.
                            let records = now.batches.records(node).iter().copied();
                            directory.note_check = Some(directory.expect_note(node, records, now));
                        }
                        if directory.batch_had_error {
                            directory.check_flush(node, now, findings);
                        }
                        directory.note_durable(node, batch, now)
                    }
                    CommitEvent::Step { step: Step::Marked, batch: BatchNumber(number), .. } => {
                        if number != directory.latest_durable_batch {
                            let mistake =
                                format!("reported a marker of batch {number}, not of its latest durable one");
                            findings.did_wrong(node, mistake);
                        }
                        directory.unreported_markers = directory.unreported_markers.saturating_sub(1);
                    }
                    CommitEvent::BatchFailed { .. } => directory.note_failure(),
                    _ => {}
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::{Image, Ledger, Marker, RECEIVER, record};

    /// Batch 1 writes record 1, and batch 2 fails. The directory is as batch 1 left it.
    fn ledger_after_a_failed_batch() -> Ledger {
        let mut ledger = Ledger::checking(Directory::ID, Ledger::plan());
        ledger.restarted(RECEIVER);
        let records = &[(record(1), Some(100))];
        let closed = CommitEvent::BatchClosed { batch: BatchNumber(1), transitions: 1, records };
        ledger.commit_reported(RECEIVER, closed);
        ledger.view.set_durable(RECEIVER, record(1), Image::Generation(1));
        ledger.batch_durable(RECEIVER, BatchNumber(1));
        ledger.step_reported(RECEIVER, Step::Marked);
        ledger.batch_closed(RECEIVER, BatchNumber(2));
        ledger.batch_failed(RECEIVER, BatchNumber(2), 1);
        ledger
    }

    /// Batch 3 is durable without changing anything, and the store is idle when batch 4 closes.
    fn violations_after_the_next_batch(mut ledger: Ledger) -> Vec<String> {
        ledger.batch_closed(RECEIVER, BatchNumber(3));
        ledger.batch_durable(RECEIVER, BatchNumber(3));
        ledger.batch_closed(RECEIVER, BatchNumber(4));
        ledger.finish()
    }

    #[test]
    fn the_batch_after_a_failed_one_must_repair_the_directory() {
        assert_eq!(violations_after_the_next_batch(ledger_after_a_failed_batch()), Vec::<String>::new());
        for (number, image, marker, expected) in [
            (1, Image::Generation(2), Marker::Present, "is from batch 2 instead of 1"),
            (1, Image::Generation(1), Marker::Missing, "has no marker"),
            (1, Image::Absent, Marker::Missing, "is missing"),
            (2, Image::Generation(2), Marker::Missing, "removed or undone"),
        ] {
            let mut ledger = ledger_after_a_failed_batch();
            ledger.view.set_visible(RECEIVER, record(number), image, marker);
            let violations = violations_after_the_next_batch(ledger);
            assert!(violations.len() == 1 && violations[0].ends_with(expected), "{violations:?}");
        }
    }

    #[test]
    fn the_number_of_a_failed_batch_is_not_used_again() {
        let mut ledger = ledger_after_a_failed_batch();
        ledger.batch_closed(RECEIVER, BatchNumber(2));
        assert_eq!(ledger.finish(), ["node 3 wrote batch 2 after batch 2"]);
    }

    #[test]
    fn a_fault_excuses_only_the_record_that_it_changed() {
        for (changed, expected_violations) in [(1, 0), (2, 1)] {
            let mut ledger = ledger_after_a_failed_batch();
            ledger.apply_fault(RECEIVER, record(changed), EffectCause::Operator, Image::Absent);
            ledger.view.set_visible(RECEIVER, record(1), Image::Absent, Marker::Missing);
            assert_eq!(violations_after_the_next_batch(ledger).len(), expected_violations);
        }
    }

    #[test]
    fn the_note_must_list_a_record_only_if_the_flush_commits_it() {
        for (is_durable, expected_violations) in [(false, 0), (true, 1)] {
            let mut ledger = Ledger::checking(Directory::ID, Ledger::plan());
            ledger.restarted(RECEIVER);
            ledger.view.note = Some(bytes::Bytes::new());
            let batch = BatchNumber(1);
            let closed =
                CommitEvent::BatchClosed { batch, transitions: 1, records: &[(record(1), Some(100))] };
            ledger.commit_reported(RECEIVER, closed);
            for (operation, error) in [
                (DiskOperation::Create, None),
                (DiskOperation::Write, Some(DiskErrorKind::Io)),
                (DiskOperation::FlushDirectory, None),
            ] {
                let node = NodeId(RECEIVER);
                let life = ledger.life(RECEIVER);
                let answer = World::DiskAnswered {
                    node,
                    life,
                    number: 0,
                    operation,
                    bytes: 0,
                    error,
                    injected: false,
                };
                ledger.event(&Event::World(answer));
            }
            if is_durable {
                ledger.batch_durable(RECEIVER, batch);
            } else {
                ledger.batch_failed(RECEIVER, batch, 1);
            }
            assert_eq!(ledger.finish().len(), expected_violations, "{is_durable}");
        }
    }
}
