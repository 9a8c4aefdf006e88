//! Where every node's group commit stands, by what its engine reported.
//!
//! Promise: a batch is in exactly one phase. It is
//!
//! - `Gathering` from the first transition that stages a record into it, or is reported to join it, until it is closed;
//! - `Temporaries` from its closing until every record that it writes is reported flushed under its temporary name;
//! - `Renames` from there until every one of these records is reported renamed;
//! - `DirectoryFlush` from there until it is reported durable (the directory flush itself, and after its return);
//! - `BeforeRelease` from there until the first result after it is released, or the next batch is durable.
//!
//! A batch that writes nothing but removals passes `Temporaries` and `Renames` at its closing.

use crate::protections::streams::event::Report;
use crate::protections::streams::model::interning::PerNode;
use crate::units::NodeId;
use groundhog_engine::host::observe::{BatchNumber, CommitEvent, RecordName, Roles, Step};
use groundhog_engine::streams::events::EngineEvent;

/// Where one batch stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "the module's text defines each")]
pub enum BatchPhase {
    Gathering,
    Temporaries,
    Renames,
    DirectoryFlush,
    BeforeRelease,
}

/// A batch that is being written.
#[derive(Clone, Debug, Default)]
struct Writing {
    batch: BatchNumber,
    roles: Roles,
    writes: usize,
    flushed: usize,
    renamed: usize,
}

/// The batches of one node's life.
#[derive(Clone, Debug, Default)]
pub struct NodeBatches {
    gathering: Option<(BatchNumber, Roles)>,
    writing: Option<Writing>,
    unreleased: Option<Roles>,
    /// The records of the batch that was closed last; `false` for a removal.
    records: Vec<(RecordName, bool)>,
    /// Whether another gathered on top of the batch that failed last.
    failed_with_another: bool,
    /// Batches that were closed and neither durable nor failed, whatever their number.
    closed: u32,
}

/// The batches of every node.
pub type Batches = PerNode<NodeBatches>;

impl Batches {
    /// The records of the node's last batch that was closed; `false` for one that it was to remove.
    pub fn records(&self, node: NodeId) -> &[(RecordName, bool)] {
        self.get(node).map_or(&[], |node| &node.records)
    }

    /// Whether another batch was gathering on top of the node's last one that failed.
    pub fn failed_with_another(&self, node: NodeId) -> bool {
        self.get(node).is_some_and(|node| node.failed_with_another)
    }

    /// The batches of the node that are closed and neither durable nor failed, and one more if another is gathering.
    pub fn in_hand(&self, node: NodeId) -> u32 {
        self.get(node).map_or(0, |node| node.closed + u32::from(node.gathering.is_some()))
    }

    /// The phase and roles of every batch of the node, the newest last. A gathering one counts only while nothing is being
    /// written and nothing waits for its release: otherwise the older batch names the place.
    pub fn phases(&self, node: NodeId) -> impl Iterator<Item = (BatchPhase, Roles)> + '_ {
        let node = self.get(node);
        let unreleased = node.and_then(|node| Some((BatchPhase::BeforeRelease, node.unreleased?)));
        let writing = node.and_then(|node| node.writing.as_ref()).map(|batch| (batch.phase(), batch.roles));
        let gathering = node.and_then(|node| node.gathering).map(|(_, roles)| (BatchPhase::Gathering, roles));
        let gathering = gathering.filter(|_| unreleased.is_none() && writing.is_none());
        unreleased.into_iter().chain(writing).chain(gathering)
    }

    /// Reads one report of the node's engine.
    #[inline]
    pub fn event(&mut self, node: NodeId, event: &Report<'_>) {
        let node = self.at(node);
        match *event {
            Report::Own(EngineEvent::Transition { table, staged: Some(batch), .. }) => {
                node.gather(batch, Roles::of([table]))
            }
            Report::Commit(CommitEvent::Step { step: Step::Gathering, batch, roles }) => {
                node.gather(batch, roles)
            }
            Report::Commit(CommitEvent::BatchClosed { batch, records, .. }) => node.close(batch, records),
            Report::Commit(CommitEvent::Step { step, batch, .. }) => node.step(step, batch),
            Report::Commit(CommitEvent::BatchDurable { batch }) => node.durable(batch),
            Report::Commit(CommitEvent::Released { .. }) => node.unreleased = None,
            Report::Commit(CommitEvent::BatchFailed { batch, .. }) => node.failed(batch),
            _ => {}
        }
    }
}

impl NodeBatches {
    /// Told by the transition and by its step: which roles are served matters, not how often.
    fn gather(&mut self, batch: BatchNumber, more: Roles) {
        match &mut self.gathering {
            Some((gathering, roles)) if *gathering == batch => {
                roles.leases = roles.leases.saturating_add(more.leases);
                roles.windows = roles.windows.saturating_add(more.windows);
            }
            gathering => *gathering = Some((batch, more)),
        }
    }

    fn close(&mut self, batch: BatchNumber, records: &[(RecordName, Option<u32>)]) {
        let gathered = self.gathering.take_if(|(gathering, _)| *gathering == batch);
        let roles = gathered.map(|(_, roles)| roles).unwrap_or_default();
        self.records.clear();
        self.records.extend(records.iter().map(|(record, bytes)| (*record, bytes.is_some())));
        let writes = self.records.iter().filter(|(_, is_written)| *is_written).count();
        self.writing = Some(Writing { batch, roles, writes, flushed: 0, renamed: 0 });
        self.closed += 1;
    }

    fn step(&mut self, step: Step, batch: BatchNumber) {
        if let Some(writing) = self.writing.as_mut().filter(|writing| writing.batch == batch) {
            match step {
                Step::TemporaryFlushed => writing.flushed += 1,
                Step::Renamed => writing.renamed += 1,
                Step::BeforeRelease => self.durable(batch),
                _ => {}
            }
        }
    }

    /// Reported twice, by the batch and by its step: the first counts.
    fn durable(&mut self, batch: BatchNumber) {
        if let Some(written) = self.writing.take_if(|writing| writing.batch == batch) {
            self.unreleased = Some(written.roles);
            self.closed = self.closed.saturating_sub(1);
        }
    }

    /// Reported after the undo: the gathering batch, if any, was undone with it.
    fn failed(&mut self, batch: BatchNumber) {
        self.failed_with_another = self.gathering.take().is_some();
        if self.writing.take_if(|writing| writing.batch == batch).is_none() {
            self.records.clear();
        }
        self.closed = self.closed.saturating_sub(1);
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
