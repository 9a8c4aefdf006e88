//! Creates and renews the markers of records.

use super::FileStore;
use super::bounded::{KEEP_GOING, run_each};
use super::name::{marker_path, marker_temporary_path};
use super::write::{ignore_directory, remove_entry};
use crate::bugs::Bug;
use crate::host::disk::{DiskError, DiskErrorKind, DiskPath};
use crate::host::observe::{RecordName, Roles, Step};
use crate::self_assert;
use std::collections::BTreeSet;

impl FileStore {
    /// Rewrites every marker whose state is unknown, so that this batch's flush makes it durable, and returns
    /// those rewritten.
    ///
    /// - If the record is being removed or does not exist, the marker is created and then unlinked. The flush
    ///   then has a change to persist whether or not the marker existed. An error fails the batch.
    /// - Otherwise a new marker is renamed over it. If that fails, it stays unknown until a later batch.
    pub(super) async fn rewrite_unknown_markers(
        &self,
        removed: &[RecordName],
    ) -> Result<Vec<RecordName>, DiskError> {
        let removed = BTreeSet::from_iter(removed);
        let mut rewritten = Vec::new();
        for name in &self.unknown_markers {
            let path = marker_path(&self.root, *name);
            let is_being_removed = removed.contains(name);
            let has_record = self.index.contains_key(name);
            if is_being_removed || !has_record {
                ignore_directory(self.create_marker(&path).await)?;
                ignore_directory(remove_entry(&self.host, &path).await)?;
                rewritten.push(*name);
            } else if self.renew_marker(*name).await.is_ok() {
                rewritten.push(*name);
            }
        }
        Ok(rewritten)
    }

    /// Creates the markers of the unmarked records. The next batch rewrites any whose creation fails.
    pub(super) async fn create_markers(&mut self) {
        let unmarked = std::mem::take(&mut self.unmarked);
        self_assert!(
            unmarked.iter().all(|(name, _)| self.index.contains_key(name))
                || self.bugs.has(Bug::OneFlushForMarkerAndRecord),
            "a marker is created before its record is durable"
        );
        let mut succeeded = Vec::new();
        let mut failed = Vec::new();
        let on_result = |(name, created): (RecordName, Result<(), DiskError>)| {
            if created.is_ok() {
                succeeded.push(name);
            } else {
                failed.push(name);
            }
            KEEP_GOING
        };
        let jobs = unmarked
            .into_iter()
            .map(|(name, record_counts)| self.create_and_report_marker(name, record_counts));
        run_each(&self.host, jobs, on_result).await;
        self.unflushed_markers.extend(succeeded);
        self.unknown_markers.extend(failed);
    }

    /// Creates a record's marker and reports that step. Returns the name too, because jobs finish in any
    /// order.
    async fn create_and_report_marker(
        &self,
        name: RecordName,
        record_counts: Roles,
    ) -> (RecordName, Result<(), DiskError>) {
        let created = self.create_marker(&marker_path(&self.root, name)).await;
        if created.is_ok() {
            self.report_step(Step::Marked, self.last_durable_batch, record_counts);
        }
        (name, created)
    }

    /// Creates an empty file.
    pub(super) async fn create_marker(&self, path: &DiskPath) -> Result<(), DiskError> {
        let file = self.host.create(path).await?;
        self.host.close(file);
        Ok(())
    }

    /// Renames a new file over the marker, so that the next flush covers it even if the old entry was never
    /// flushed. A rename leaves either the old or the new file, so the record is never without a marker.
    pub(super) async fn renew_marker(&self, name: RecordName) -> Result<(), DiskError> {
        let temporary = marker_temporary_path(&self.root, name);
        self.create_marker(&temporary).await?;
        match self.host.rename(&temporary, &marker_path(&self.root, name)).await {
            // A directory has the marker's name, and serves as well.
            Err(error) if error.kind == DiskErrorKind::WrongKind => self.host.remove(&temporary).await,
            renamed => renamed,
        }
    }
}
