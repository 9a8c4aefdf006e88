//! Tracks the phase of each node's batches, from the reports of its engine. Checkers use it to find out which
//! step of a group commit a crash has interrupted.
//!
//! A batch is in exactly one phase:
//!
//! - `Gathering`, from the first transition that stages a record in it, until it is closed.
//! - `Temporaries`, until every record that it writes is flushed under its temporary name.
//! - `Renames`, until all of these records are renamed.
//! - `DirectoryFlush`, until the batch is reported as durable, which can be later than the end of the flush.
//! - `BeforeRelease`, until the next result is released or the next batch is durable.
//!
//! A batch that only removes records skips `Temporaries` and `Renames`.
//!
//! A batch's *roles* show whether it has sender records (`leases`), receiver records (`windows`) or both.
//!
//! A correct engine writes one batch at a time. If a bug makes it write several, they are all counted, but
//! only the latest one's phase is tracked.

use super::prelude::*;
use groundhog_engine::host::observe::{Roles, Step};

/// The phase of a batch. The [module documentation](self) defines each one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BatchPhase {
    Gathering,
    Temporaries,
    Renames,
    DirectoryFlush,
    BeforeRelease,
}

#[derive(Clone, Debug, Default)]
struct Writing {
    batch: BatchNumber,
    roles: Roles,
    /// The number of records that it writes.
    writes: usize,
    /// The number of those whose temporary file is flushed.
    flushed: usize,
    /// The number of those that are renamed into place.
    renamed: usize,
}

/// The batches of one incarnation of a node.
#[derive(Clone, Debug, Default)]
pub struct NodeBatches {
    gathering: Option<(BatchNumber, Roles)>,
    writing: Option<Writing>,
    /// The roles of the durable batch that has not released a result yet.
    unreleased: Option<Roles>,
    /// The records of the latest closed batch, each with `true` for a write and `false` for a removal.
    records: Vec<(RecordName, bool)>,
    /// Whether another batch was gathering when the latest failure occurred, so that both were rolled back.
    failed_with_another: bool,
    /// The number of batches that are closed, but neither durable nor failed.
    writing_count: u32,
}

/// The batches of every node.
pub type Batches = PerNode<NodeBatches>;

impl Batches {
    /// The records of the node's latest closed batch, each with `true` for a write and `false` for a removal.
    pub fn records(&self, node: NodeId) -> &[(RecordName, bool)] {
        self.get(node).map_or(&[], |batches| &batches.records)
    }

    /// Whether another batch was gathering when the node's latest failed batch failed.
    pub(crate) fn was_gathering_at_failure(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(|batches| batches.failed_with_another)
    }

    /// The number of the node's unfinished batches: those that are closed but neither durable nor failed,
    /// plus the one that is gathering, if any.
    pub(crate) fn unfinished_count(&self, node: NodeId) -> u32 {
        self.get(node).map_or(0, |batches| batches.writing_count + u32::from(batches.gathering.is_some()))
    }

    /// The phase and roles of each batch that a crash now would interrupt, oldest first. A batch that is
    /// gathering behind an older one is omitted, so such a crash counts only for the older batch's phase.
    pub fn phases(&self, node: NodeId) -> impl Iterator<Item = (BatchPhase, Roles)> + '_ {
        self.get(node).into_iter().flat_map(|batches| {
            let unreleased = batches.unreleased.map(|roles| (BatchPhase::BeforeRelease, roles));
            let writing = batches.writing.as_ref().map(|batch| (batch.phase(), batch.roles));
            let gathering = batches.gathering.map(|(_, roles)| (BatchPhase::Gathering, roles));
            let gathering = if unreleased.is_none() && writing.is_none() { gathering } else { None };
            unreleased.into_iter().chain(writing).chain(gathering)
        })
    }

    /// Reads one report of the node's engine.
    #[inline]
    pub fn event(&mut self, node: NodeId, event: &Report<'_>) {
        let batches = self.at(node);
        match *event {
            Report::Own(EngineEvent::Transition { table, staged: Some(batch), .. }) => {
                batches.note_gathering(batch, Roles::of([table]))
            }
            Report::Commit(CommitEvent::Step { step: Step::Gathering, batch, roles }) => {
                batches.note_gathering(batch, roles)
            }
            Report::Commit(CommitEvent::BatchClosed { batch, records, .. }) => {
                batches.note_closed(batch, records)
            }
            Report::Commit(CommitEvent::Step { step, batch, .. }) => batches.note_step(step, batch),
            Report::Commit(CommitEvent::BatchDurable { batch }) => batches.note_durable(batch),
            Report::Commit(CommitEvent::Released { .. }) => batches.unreleased = None,
            Report::Commit(CommitEvent::BatchFailed { batch, .. }) => batches.note_failed(batch),
            _ => {}
        }
    }
}

impl NodeBatches {
    /// Adds roles to the gathering batch. A transition and its commit step both report the same record, so
    /// the counts in `Roles` can be too high. They show only whether the batch has records of each table.
    fn note_gathering(&mut self, batch: BatchNumber, added_roles: Roles) {
        match &mut self.gathering {
            Some((gathering, roles)) if *gathering == batch => {
                roles.leases = roles.leases.saturating_add(added_roles.leases);
                roles.windows = roles.windows.saturating_add(added_roles.windows);
            }
            gathering => *gathering = Some((batch, added_roles)),
        }
    }

    /// Starts writing a batch. Each record comes with its size in bytes, or `None` if it is removed.
    fn note_closed(&mut self, batch: BatchNumber, records: &[(RecordName, Option<u32>)]) {
        let gathered = self.gathering.take_if(|(gathering, _)| *gathering == batch);
        let roles = gathered.map(|(_, roles)| roles).unwrap_or_default();
        self.records.clear();
        self.records.extend(records.iter().map(|(record, bytes)| (*record, bytes.is_some())));
        let writes = self.records.iter().filter(|(_, is_written)| *is_written).count();
        self.writing = Some(Writing { batch, roles, writes, flushed: 0, renamed: 0 });
        self.writing_count += 1;
    }

    fn note_step(&mut self, step: Step, batch: BatchNumber) {
        if let Some(writing) = self.writing.as_mut().filter(|writing| writing.batch == batch) {
            match step {
                Step::TemporaryFlushed => writing.flushed += 1,
                Step::Renamed => writing.renamed += 1,
                Step::BeforeRelease => self.note_durable(batch),
                _ => {}
            }
        }
    }

    /// Ends the writing of a batch. Both `BatchDurable` and the step `BeforeRelease` report this, and the
    /// second call does nothing.
    fn note_durable(&mut self, batch: BatchNumber) {
        if let Some(written) = self.writing.take_if(|writing| writing.batch == batch) {
            self.unreleased = Some(written.roles);
            self.writing_count = self.writing_count.saturating_sub(1);
        }
    }

    /// A failure is reported after the rollback, which also discards the gathering batch.
    fn note_failed(&mut self, batch: BatchNumber) {
        self.failed_with_another = self.gathering.take().is_some();
        let failed_write = self.writing.take_if(|writing| writing.batch == batch);
        if failed_write.is_none() {
            // The failed batch is not the latest closed one, so `records` does not describe it.
            self.records.clear();
        }
        self.writing_count = self.writing_count.saturating_sub(1);
    }
}

impl Writing {
    fn phase(&self) -> BatchPhase {
        if self.flushed < self.writes {
            BatchPhase::Temporaries
        } else if self.renamed < self.writes {
            BatchPhase::Renames
        } else {
            BatchPhase::DirectoryFlush
        }
    }
}
