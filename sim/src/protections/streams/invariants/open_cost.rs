//! The part of `commit/cost` that checks the disk work of opening a store.

use super::prelude::*;
use crate::plan::DiskOperation;
use groundhog_engine::host::observe::Step;

/// The opens of one node.
#[derive(Default)]
pub(super) struct OpenCost {
    /// Whether the node has written all its records itself, and no batch or creation of a marker has failed
    /// in any boot.
    has_plain_history: bool,
    /// The number of records that this boot's open has written again.
    rewritten: usize,
    /// The number of markers that it has written.
    marked: usize,
    /// Whether it has rewritten a record since its latest directory flush.
    has_unflushed_record: bool,
    /// Whether this boot's open has tried to recreate its directory.
    has_tried_removal: bool,
}

impl OpenCost {
    /// An error describes a violation, as the rest of a sentence that starts with the node's name.
    pub(super) fn check(&mut self, node: NodeId, event: &Event<'_>, now: &Now<'_>) -> Result<(), String> {
        match *event {
            Event::World(World::Booted { .. }) => {
                *self = Self { has_plain_history: self.has_plain_history, ..Self::default() };
            }
            Event::World(World::DiskAnswered { operation: DiskOperation::RemoveDirectory, .. }) => {
                self.has_tried_removal = true;
            }
            Event::World(World::DiskAnswered { operation: DiskOperation::FlushDirectory, .. }) => {
                self.has_unflushed_record = false;
            }
            Event::World(World::DiskAnswered {
                operation: DiskOperation::Create, error: Some(_), ..
            }) => {
                self.has_plain_history = false;
            }
            Event::World(World::Ready { .. }) => return self.check_finished(node, now),
            Event::Engine { event: Report::Commit(event), .. } => match event {
                CommitEvent::Step { step: Step::OpenRewritten, .. } => {
                    self.rewritten += 1;
                    self.has_unflushed_record = true;
                }
                CommitEvent::Step { step: Step::OpenMarked, .. } => {
                    self.marked += 1;
                    if std::mem::take(&mut self.has_unflushed_record) {
                        return Err("wrote a marker as it opened, before its records were durable".to_owned());
                    }
                }
                CommitEvent::BatchFailed { .. } => self.has_plain_history = false,
                _ => {}
            },
            _ => {}
        }
        Ok(())
    }

    fn check_finished(&mut self, node: NodeId, now: &Now<'_>) -> Result<(), String> {
        // If a record may not be durable, then neither may its marker.
        let Self { marked, rewritten, .. } = *self;
        if marked < rewritten {
            return Err(format!("rewrote {rewritten} records as it opened, but only {marked} markers"));
        }
        let restored = now.store(node).into_iter().flat_map(|store| &store.open.restored);
        let generations: Vec<_> = restored.map(|(name, record)| (*name, record.generation)).collect();
        let Some(newest) = generations.iter().map(|(_, generation)| *generation).max() else {
            self.has_plain_history = true;
            return Ok(());
        };
        let is_uncertain = |(name, generation): &&(RecordName, u64)| {
            *generation == newest || !now.view.loaded_record(node, *name).is_marked
        };
        let uncertain = generations.iter().filter(is_uncertain).count();
        let mistake = if self.has_tried_removal {
            "tried to remove the directory of its records".to_owned()
        } else if rewritten > uncertain && self.has_plain_history {
            // Only an error or a fault can leave other records uncertain.
            format!(
                "rewrote {rewritten} records as it opened, but only {uncertain} are unmarked or of its newest batch"
            )
        } else {
            return Ok(());
        };
        let effects = now.view.effects(node, Life(0));
        if effects.iter().any(|effect| effect.cause.is_unavoidable()) { Ok(()) } else { Err(mistake) }
    }
}
