//! The part of an open that makes every readable record and every marker durable, by the rule of [`super::note`].
//!
//! After an upgrade that is every file. The repair therefore works in groups, and shortens the note's list after
//! each, so that it needs little space and an interrupted one keeps its progress.
//!
//! On a full disk the repair stays unfinished, and resumes with smaller groups or after [space](super::space) is freed.

use super::bounded::try_run_all;
use super::claim::Listing;
use super::name::{
    EXCESS_NOTE, NOTE_TEMPORARY, marker_path, marker_temporary_path, note_path, record_path, temporary_path,
};
use super::note::{Listed, Note};
use super::{BadReason, FileStore, Scan, StoredRecord, frame};
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath};
use crate::host::observe::{BatchNumber, RecordName, Step};
use std::collections::BTreeSet;

/// The number of records in a group. Their copies take 256 KiB in blocks of 4 KiB.
pub(super) const REWRITTEN_AT_ONCE: usize = 64;

/// The most records whose files a repair lists one by one, which takes up to 128 KiB.
const MAX_LISTED: usize = 1_024;

/// The files of one record that must be written.
#[derive(Clone, Debug)]
struct Repair {
    name: RecordName,
    record: Option<StoredRecord>,
    needs_marker: bool,
    may_have_marker: bool,
}

/// The work that remains.
#[derive(Clone, Debug)]
pub(super) struct Repairs {
    /// In order of name.
    remaining: Vec<Repair>,
    group_size: usize,
    pub(super) as_range: bool,
    pub(super) outdated_notes: Vec<DiskPath>,
}

impl Repairs {
    /// Drops the repairs of deleted records, whose space allows full groups again. `deleted` is sorted.
    pub(super) fn cancel(&mut self, deleted: &[RecordName]) {
        self.remaining.retain(|repair| deleted.binary_search(&repair.name).is_err());
        self.group_size = REWRITTEN_AT_ONCE;
    }

    fn next_group(&mut self) -> &mut [Repair] {
        let length = self.remaining.len().min(self.group_size);
        &mut self.remaining[..length]
    }
}

impl FileStore {
    /// Finds the repairs and makes them. After an error, [`Self::resume_repair`] can make the rest.
    pub(super) async fn repair(&mut self, scan: &Scan, listing: &Listing) -> Result<(), DiskError> {
        let everything = || BTreeSet::from([Listed::From(RecordName([0; 20]))]);
        let noted = Note::read(&self.host, &self.root, listing).await.unwrap_or_else(everything);
        let range_start = noted.iter().find_map(|line| match line {
            Listed::From(name) => Some(*name),
            Listed::Record(_) | Listed::Marker(_) => None,
        });
        let remaining = self.find_repairs(scan, listing, &noted, range_start);
        let as_range = range_start.is_some() || remaining.len() > MAX_LISTED;
        let outdated_notes = self.outdated_notes(listing);
        let mut repairs = Repairs { remaining, group_size: REWRITTEN_AT_ONCE, as_range, outdated_notes };
        let result = self.repair_groups(&mut repairs).await;
        if result.is_err() {
            self.repairs = Some(Box::new(repairs));
        }
        result
    }

    /// Makes the repairs that remain, if any, in the largest groups that fit on the disk.
    pub(super) async fn resume_repair(&mut self) -> Result<(), DiskError> {
        let Some(mut repairs) = self.repairs.take() else { return Ok(()) };
        let mut replaces_note = !self.note.is_open();
        while let Err(error) = self.repair_groups(&mut repairs).await {
            let group = Vec::from_iter(repairs.next_group().iter().map(|repair| repair.name));
            self.discard_copies(&group).await;
            repairs.group_size = (group.len() / 2).max(1);
            // The old note has held its space until that flush, so the same group may fit now.
            let needs_less_space = std::mem::take(&mut replaces_note) || group.len() > 1;
            if error.kind != DiskErrorKind::NoSpace || !needs_less_space || !self.note.is_open() {
                self.repairs = Some(repairs);
                return Err(error);
            }
        }
        Ok(())
    }

    /// Frees the temporary files that the first attempt has left.
    pub(super) async fn postpone_repair(&mut self) {
        let group = self.repairs.iter_mut().flat_map(|repairs| repairs.next_group());
        let names = Vec::from_iter(group.map(|repair| repair.name));
        self.discard_copies(&names).await;
    }

    /// Writes those of these records again that await their repair. `names` is sorted.
    pub(super) async fn make_durable(&mut self, names: &[RecordName]) -> Result<(), DiskError> {
        let mut records = Vec::new();
        for repair in self.repairs.iter_mut().flat_map(|repairs| &mut repairs.remaining) {
            if names.binary_search(&repair.name).is_ok() {
                repair.may_have_marker = true;
                records.extend(repair.record.clone());
            }
        }
        let result = self.rewrite_records(&records).await;
        if result.is_err() {
            self.discard_copies(names).await;
        }
        result
    }

    /// Frees the temporary files of a failed repair.
    async fn discard_copies(&mut self, names: &[RecordName]) {
        self.discard(&[self.root.join(NOTE_TEMPORARY)]).await;
        for &name in names {
            self.discard(&[temporary_path(&self.root, name, self.next_batch)]).await;
            self.discard(&[marker_temporary_path(&self.root, name)]).await;
        }
        let _ = self.flush_root().await;
    }

    async fn repair_groups(&mut self, repairs: &mut Repairs) -> Result<(), DiskError> {
        self.list_repairs(repairs).await?;
        if self.used_bytes > self.capacity_bytes {
            // Once the excess has markers, only the budget in the note's name explains it.
            self.flush_root_and_report().await?;
        }
        // Even an empty group flushes the directory, which makes the new note's name durable.
        loop {
            let group = repairs.next_group();
            self.repair_group(group).await?;
            let repaired = group.len();
            repairs.remaining.drain(..repaired);
            self.list_repairs(repairs).await?;
            self.remove_temporaries(&repairs.outdated_notes).await?;
            repairs.outdated_notes.clear();
            if repairs.remaining.is_empty() {
                return Ok(());
            }
        }
    }

    async fn list_repairs(&mut self, repairs: &Repairs) -> Result<(), DiskError> {
        let lines = self.lines_for(&repairs.remaining, repairs.as_range);
        self.note.list(&self.host, &self.root, self.capacity_bytes, lines).await
    }

    /// Returns the repairs in order of name, and remembers the listed records that could not be read.
    fn find_repairs(
        &mut self,
        scan: &Scan,
        listing: &Listing,
        noted: &BTreeSet<Listed>,
        range_start: Option<RecordName>,
    ) -> Vec<Repair> {
        let is_listed = |file: fn(RecordName) -> Listed, name| {
            range_start.is_some_and(|start| name >= start) || noted.contains(&file(name))
        };
        let unreadable = scan.bad.iter().filter(|bad| matches!(bad.reason, BadReason::Unreadable(_)));
        self.uncertain_records =
            unreadable.map(|bad| bad.name).filter(|name| is_listed(Listed::Record, *name)).collect();
        self.unmarked_bad_records = &self.uncertain_records - &listing.markers;

        let names: BTreeSet<RecordName> = listing.records.keys().chain(&listing.markers).copied().collect();
        let repairs = names.into_iter().map(|name| {
            let record = match scan.records.binary_search_by_key(&name, |record| record.name) {
                Ok(index) if is_listed(Listed::Record, name) => Some(scan.records[index].clone()),
                _ => None,
            };
            let may_have_marker = listing.markers.contains(&name);
            let needs_marker = if may_have_marker {
                is_listed(Listed::Marker, name)
            } else {
                !self.unmarked_bad_records.contains(&name)
            };
            Repair { name, record, needs_marker, may_have_marker }
        });
        repairs.filter(|repair| repair.record.is_some() || repair.needs_marker).collect()
    }

    /// What the note lists while `repairs` remain. A range takes the line of the previous one, so that an
    /// interrupted write leaves one of them.
    fn lines_for(&self, repairs: &[Repair], as_range: bool) -> BTreeSet<Listed> {
        let mut lines: BTreeSet<_> = self.uncertain_records.iter().copied().map(Listed::Record).collect();
        lines.extend(self.unknown_markers.iter().copied().map(Listed::Marker));
        if as_range {
            lines.extend(repairs.first().map(|repair| Listed::From(repair.name)));
            return lines;
        }
        for repair in repairs {
            if repair.record.is_some() {
                lines.insert(Listed::Record(repair.name));
            }
            if repair.needs_marker {
                lines.insert(Listed::Marker(repair.name));
            }
        }
        lines
    }

    /// The files that the new note replaces once its name is durable.
    fn outdated_notes(&self, listing: &Listing) -> Vec<DiskPath> {
        let other_budgets = listing.note_budgets.iter().filter(|budget| **budget != self.capacity_bytes);
        let mut outdated: Vec<_> = other_budgets.map(|budget| note_path(&self.root, *budget)).collect();
        if listing.has_excess_note {
            outdated.push(self.root.join(EXCESS_NOTE));
        }
        outdated
    }

    async fn repair_group(&mut self, group: &mut [Repair]) -> Result<(), DiskError> {
        let records: Vec<_> = group.iter().filter_map(|repair| repair.record.clone()).collect();
        self.rewrite_records(&records).await?;
        let markers = group.iter_mut().filter(|repair| repair.needs_marker);
        let (existing, missing): (Vec<_>, Vec<_>) = markers.partition(|repair| repair.may_have_marker);
        for repair in existing.into_iter().chain(missing) {
            let may_exist = std::mem::replace(&mut repair.may_have_marker, true);
            self.write_marker(repair.name, may_exist).await?;
        }
        self.flush_root_and_report().await
    }

    /// Writes the records again, durably.
    async fn rewrite_records(&mut self, records: &[StoredRecord]) -> Result<(), DiskError> {
        if records.is_empty() {
            return Ok(());
        }
        let temporary = |name| temporary_path(&self.root, name, self.next_batch);
        let write_jobs = records.iter().map(|StoredRecord { name, record, generation }| {
            self.write_temporary(temporary(*name), frame::encode(*generation, BatchNumber(0), record))
        });
        try_run_all(&self.host, write_jobs).await?;
        let renames =
            records.iter().map(|record| (temporary(record.name), record_path(&self.root, record.name)));
        self.host.rename_all(renames.collect(), &mut || self.report_open_step(Step::OpenRewritten)).await?;
        self.flush_root_and_report().await
    }

    /// Creates a marker, or renews one that may exist.
    pub(super) async fn write_marker(&self, name: RecordName, may_exist: bool) -> Result<(), DiskError> {
        if may_exist {
            self.renew_marker(name).await?;
        } else {
            self.create_marker(&marker_path(&self.root, name)).await?;
        }
        self.report_open_step(Step::OpenMarked);
        Ok(())
    }

    /// Flushes the store's directory, which makes the names of its files durable.
    async fn flush_root_and_report(&mut self) -> Result<(), DiskError> {
        self.flush_root().await?;
        self.report_open_step(Step::OpenDirectoryFlushed);
        Ok(())
    }
}
