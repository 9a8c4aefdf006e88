//! Checks `store/markers`.
//!
//! - After an open, every record has its marker, and a power failure could lose neither of them.
//! - After a power failure, every marker has its record.
//! - After a power failure, every record that was followed by a later durable batch has its marker. A marker
//!   is created after its record is durable, so only the next batch's directory flush makes it durable. A
//!   record that may have been retired is exempt, because its marker is removed first.
//!
//! The last rule depends on batches, but the monitor does not read the engine's reports of them. It infers
//! them from admissions. If a transaction arrives after an earlier one was answered, and is itself admitted,
//! a later batch must have written it. Each batch that is proved in this way starts a new *epoch* of the
//! node. Other batches may go unnoticed, so at least n batches have become durable in n epochs.

use super::excuses;
use super::prelude::*;
use groundhog_core::invariants::FileVersion;

/// The epochs from a record being durable until its marker must be: one, for the next batch's directory
/// flush.
const EPOCHS_TO_MARK: u64 = 1;

/// How many epochs after a disk error the markers must be durable again. One batch meets the error, a second
/// creates the affected markers again, and the directory flush of a third makes them durable.
const EPOCHS_TO_REPAIR: u64 = 3;

/// The `excusable_from` that lets a fault in any boot excuse a violation.
const SINCE_FIRST_BOOT: Life = Life(0);

/// The epochs and durable records of one node.
#[derive(Default)]
pub struct Node {
    /// Incremented when a transaction that arrived during the current epoch is admitted.
    epoch: u64,
    /// Arrivals without an answer, with the epoch that they arrived in.
    pending: FxHashMap<TransactionNumber, u64>,
    /// For each record, an epoch at whose start it is known to be durable. Its marker is due `EPOCHS_TO_MARK`
    /// epochs later.
    durable_by: FxHashMap<RecordName, u64>,
    /// The epoch of the latest disk error.
    last_error_epoch: Option<u64>,
    /// Whether a disk operation has failed since the node booted.
    had_error_since_boot: bool,
    /// Records that were reported, so that each is reported once.
    reported: FxHashSet<RecordName>,
}

/// Checks records and markers after each open and each power failure.
pub type Markers = PerNode<Node>;

impl Node {
    /// Notes that the record is durable, and advances the epoch if the admission proves a later batch.
    fn note_admission(
        &mut self,
        node: NodeId,
        record: RecordName,
        arrival_epoch: Option<u64>,
        now: &Now<'_>,
    ) {
        // The record is durable now, but its batch may be the one that starts the next epoch, so date it to
        // that epoch.
        let durable_by = self.durable_by.entry(record).or_insert(self.epoch + 1);
        // If the record may have been retired, this admission may have created it again, without a marker
        // yet.
        if now.lifespans.may_be_retired(node, Some(now.record())) {
            *durable_by = self.epoch + 1;
        }
        // A transaction that arrived during this epoch cannot be in the batch whose result began
        // the epoch. Its admission therefore proves that a later batch is durable.
        if arrival_epoch == Some(self.epoch) {
            self.epoch += 1;
        }
    }

    /// Reports a violation once per record. A fault excuses it if it created or removed the record or its
    /// marker in boot `excusable_from` or later.
    fn report(
        &mut self,
        subject: Subject,
        excusable_from: Life,
        description: String,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        let excuse = excuses::marker_or_record_changed(subject, now, excusable_from);
        // An excused case is always counted, and does not use up the record's one report.
        if excuse.is_some() || self.reported.insert(subject.record) {
            findings.violation_unless_excused(excuse, subject.node, subject, description);
        }
    }

    /// Checks a finished open, which must have marked every record and flushed the directory.
    fn check_after_open(&mut self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        let had_errors = self.had_error_since_boot;
        let reported = std::mem::take(&mut self.reported);
        // The open flushes the directory, so the markers that it leaves must already be durable. To make them
        // due at once, their records are dated to epoch 0 and the count restarts at `EPOCHS_TO_MARK`.
        *self = Self { reported, epoch: EPOCHS_TO_MARK, ..Self::default() };
        for (record, has_marker) in now.view.visible_records(node) {
            // After a disk error a marker may be missing, so that case counts as skipped.
            findings.checked_if(has_marker || !had_errors);
            if has_marker {
                self.durable_by.insert(record, 0);
            } else if !had_errors && is_file_complete(now, node, record) {
                let description = format!(
                    "{node} opened its store but left {} without a marker",
                    now.record_title(node, record)
                );
                let subject = Subject::in_current_boot(node, record, now);
                // The open must repair what was lost earlier, so only a fault in this boot excuses it.
                self.report(subject, now.life(node), description, now, findings);
            }
        }
    }

    /// Checks that every marker that survived a power failure has its record.
    fn check_orphan_markers(&mut self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        for record in now.view.visible_orphan_markers(node) {
            findings.checked();
            let title = now.record_title(node, record);
            let description =
                format!("after a power failure {node} has the marker of {title} but not the record");
            let subject = Subject::in_current_boot(node, record, now);
            self.report(subject, SINCE_FIRST_BOOT, description, now, findings);
        }
    }

    /// Checks that every record that survived a power failure has its marker, if that marker is due.
    fn check_missing_markers(&mut self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        let should_be_repaired = self.has_had_time_to_repair();
        let may_be_retired = |record| now.lifespans.may_be_retired(node, now.numbers.of_name(node, record));
        for (record, has_marker) in now.view.visible_records(node) {
            findings.checked_if(has_marker || should_be_repaired);
            let is_marker_overdue = !has_marker && should_be_repaired && self.is_marker_due(record);
            if is_marker_overdue && is_file_complete(now, node, record) && !may_be_retired(record) {
                let title = now.record_title(node, record);
                let description = format!(
                    "after a power failure {node} has {title} without its marker, though later batches were durable"
                );
                let subject = Subject::in_current_boot(node, record, now);
                self.report(subject, SINCE_FIRST_BOOT, description, now, findings);
            }
        }
    }

    fn has_had_time_to_repair(&self) -> bool {
        self.last_error_epoch.is_none_or(|error_epoch| self.epoch >= error_epoch + EPOCHS_TO_REPAIR)
    }

    fn is_marker_due(&self, record: RecordName) -> bool {
        self.durable_by.get(&record).is_some_and(|epoch| self.epoch >= epoch + EPOCHS_TO_MARK)
    }
}

/// Checks that a power failure just after an open could not separate a restored record from its marker.
fn check_durable_after_open(node: NodeId, now: &Now<'_>, findings: &mut Found) {
    let may_be_lost = |file| now.view.surviving_versions(node, file).contains(&FileVersion::Absent);
    for &record in now.store(node).into_iter().flat_map(|store| store.open.restored.keys()) {
        let is_unmarked =
            || now.view.surviving_versions(node, FileId::Marker(record)) == [FileVersion::Absent];
        if now.may_be_freed(node, record) && is_unmarked() {
            findings.checked();
            continue;
        }
        let consequence = if may_be_lost(FileId::Record(record)) {
            "keep the marker and lose"
        } else if may_be_lost(FileId::Marker(record))
            && !now.lifespans.may_be_retired(node, now.numbers.of_name(node, record))
        {
            "lose the marker of"
        } else {
            findings.checked();
            continue;
        };
        if findings.checked_if(!excuses::are_files_affected(node, record, now)) {
            let title = now.record_title(node, record);
            let description =
                format!("{node} opened its store, but a power failure now could {consequence} {title}");
            findings.violation_about(Subject::in_current_boot(node, record, now), description);
        }
    }
}

/// Whether the file holds a whole record. A missing marker is reported only for such a file.
fn is_file_complete(now: &Now<'_>, node: NodeId, record: RecordName) -> bool {
    matches!(now.view.visible_image(node, record), RecordImage::Whole { .. })
}

impl Monitor for Markers {
    reads!(World { Booted Ready PowerLost DiskAnswered } Seen { Arrived Answered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::Seen(Observed::Arrived { node, .. }) => {
                let state = self.at(*node);
                state.pending.entry(now.transaction()).or_insert(state.epoch);
            }
            Event::Seen(Observed::Answered { node, record, answer, .. }) => {
                let state = self.at(*node);
                let arrival_epoch = state.pending.remove(&now.transaction());
                // `admits` excludes mail that is already in custody, which is dispatched again without a
                // batch.
                if answer.admits() {
                    state.note_admission(*node, *record, arrival_epoch, now);
                }
            }
            Event::World(World::DiskAnswered { node, error: Some(_), .. }) => {
                let state = self.at(*node);
                state.last_error_epoch = Some(state.epoch);
                state.had_error_since_boot = true;
            }
            Event::World(World::Booted { node, .. }) => self.at(*node).had_error_since_boot = false,
            // A node without a store opens nothing, although a copied disk gives it files.
            Event::World(World::Ready { node, .. })
                if !now.plan.config.options.nodes_without_store.contains(node) =>
            {
                self.at(*node).check_after_open(*node, now, findings);
                check_durable_after_open(*node, now, findings);
            }
            Event::World(World::PowerLost { node, .. }) => {
                let state = self.at(*node);
                state.check_orphan_markers(*node, now, findings);
                state.check_missing_markers(*node, now, findings);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
#[path = "markers_tests.rs"]
mod tests;
