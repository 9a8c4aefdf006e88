//! The part of an open that makes every readable record and every marker durable, by the rule of [`super::note`].
//!
//! After an upgrade that is every file. The repair therefore works in groups, and shortens the note's list after
//! each, so that it needs little space and an interrupted one keeps its progress.

use super::bounded::try_run_all;
use super::claim::Listing;
use super::name::{EXCESS_NOTE, marker_path, note_path, record_path, temporary_path};
use super::note::{Listed, Note};
use super::{BadReason, FileStore, OpenError, Scan, StoredRecord, frame};
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath};
use crate::host::observe::{BatchNumber, RecordName, Step};
use std::collections::BTreeSet;

/// The number of records in a group. Their copies take 256 KiB in blocks of 4 KiB.
const REWRITTEN_AT_ONCE: usize = 64;

/// The most records whose files a repair lists one by one, which takes up to 128 KiB.
const MAX_LISTED: usize = 1_024;

/// The files of one record that must be written.
struct Repair<'a> {
    name: RecordName,
    record: Option<&'a StoredRecord>,
    needs_marker: bool,
}

impl FileStore {
    pub(super) async fn repair(&mut self, scan: &Scan, listing: &Listing) -> Result<(), OpenError> {
        let everything = || BTreeSet::from([Listed::From(RecordName([0; 20]))]);
        let noted = Note::read(&self.host, &self.root, listing).await.unwrap_or_else(everything);
        let range_start = noted.iter().find_map(|line| match line {
            Listed::From(name) => Some(*name),
            Listed::Record(_) | Listed::Marker(_) => None,
        });
        let repairs = self.find_repairs(scan, listing, &noted, range_start);
        let as_range = range_start.is_some() || repairs.len() > MAX_LISTED;

        let lines = self.lines_for(&repairs, as_range);
        self.note.create(&self.host, &note_path(&self.root, self.capacity_bytes), lines).await?;
        if self.used_bytes > self.capacity_bytes {
            // Once the excess has markers, only the budget in the note's name explains it.
            self.flush_root_and_report().await?;
        }
        let mut outdated_notes = self.outdated_notes(listing);
        let mut remaining = repairs.as_slice();
        // Even an empty group flushes the directory, which makes the new note's name durable.
        loop {
            let (group, later) = remaining.split_at(remaining.len().min(REWRITTEN_AT_ONCE));
            self.repair_group(group, listing).await?;
            self.note.list(&self.host, self.lines_for(later, as_range)).await?;
            self.remove_temporaries(&std::mem::take(&mut outdated_notes)).await?;
            if later.is_empty() {
                return Ok(());
            }
            remaining = later;
        }
    }

    /// Returns the repairs in order of name, and remembers the listed records that could not be read.
    fn find_repairs<'a>(
        &mut self,
        scan: &'a Scan,
        listing: &Listing,
        noted: &BTreeSet<Listed>,
        range_start: Option<RecordName>,
    ) -> Vec<Repair<'a>> {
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
                Ok(index) if is_listed(Listed::Record, name) => Some(&scan.records[index]),
                _ => None,
            };
            let needs_marker = if listing.markers.contains(&name) {
                is_listed(Listed::Marker, name)
            } else {
                !self.unmarked_bad_records.contains(&name)
            };
            Repair { name, record, needs_marker }
        });
        repairs.filter(|repair| repair.record.is_some() || repair.needs_marker).collect()
    }

    /// What the note lists while `repairs` remain. A range takes the line of the previous one, so that an
    /// interrupted write leaves one of them.
    fn lines_for(&self, repairs: &[Repair<'_>], as_range: bool) -> BTreeSet<Listed> {
        let mut lines: BTreeSet<_> = self.uncertain_records.iter().copied().map(Listed::Record).collect();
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

    async fn repair_group(&mut self, group: &[Repair<'_>], listing: &Listing) -> Result<(), OpenError> {
        let records: Vec<_> = group.iter().filter_map(|repair| repair.record).collect();
        if !records.is_empty() {
            self.rewrite_records(&records).await?;
            self.flush_root_and_report().await?;
        }
        let markers = group.iter().filter(|repair| repair.needs_marker).map(|repair| repair.name);
        let (existing, missing): (Vec<_>, Vec<_>) = markers.partition(|name| listing.markers.contains(name));
        self.write_markers(existing.into_iter().chain(missing), listing).await?;
        self.flush_root_and_report().await
    }

    async fn rewrite_records(&self, records: &[&StoredRecord]) -> Result<(), DiskError> {
        let temporary = |name| temporary_path(&self.root, name, self.next_batch);
        let write_jobs = records.iter().map(|StoredRecord { name, record, generation }| {
            self.write_temporary(temporary(*name), frame::encode(*generation, BatchNumber(0), record))
        });
        try_run_all(&self.host, write_jobs).await?;
        let renames =
            records.iter().map(|record| (temporary(record.name), record_path(&self.root, record.name)));
        self.host.rename_all(renames.collect(), &mut || self.report_open_step(Step::OpenRewritten)).await
    }

    /// Creates these markers, or renews those that exist.
    pub(super) async fn write_markers(
        &self,
        names: impl Iterator<Item = RecordName>,
        listing: &Listing,
    ) -> Result<(), DiskError> {
        for name in names {
            if listing.markers.contains(&name) {
                self.renew_marker(name).await?;
            } else {
                self.create_marker(&marker_path(&self.root, name)).await?;
            }
            self.report_open_step(Step::OpenMarked);
        }
        Ok(())
    }

    /// Flushes the store's directory, which makes the names of its files durable.
    async fn flush_root_and_report(&mut self) -> Result<(), OpenError> {
        self.flush_root().await.map_err(|error| match error.kind {
            DiskErrorKind::NotFound => OpenError::RootMissing { root: self.root.clone() },
            _ => error.into(),
        })?;
        self.report_open_step(Step::OpenDirectoryFlushed);
        Ok(())
    }
}
