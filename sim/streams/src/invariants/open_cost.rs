//! The part of `commit/cost` that checks the disk work of opening a store.

use super::prelude::*;
use groundhog_engine::host::observe::Step;

/// An open that rewrites more records than this lists them as a range, which includes others.
const MAX_LISTED: usize = 1_024;

/// The opens of one node.
#[derive(Default)]
pub(super) struct OpenCost {
    /// Whether the node has written all its records itself, and no batch has failed in any boot.
    has_plain_history: bool,
    /// The records of the latest two batches that wrote any. A crash may precede the note of the latest.
    recent_records: [usize; 2],
    /// The records that any version of the current note has listed. A power failure can leave an old one.
    listed_records: usize,
    has_lost_power: bool,
    boots_since_ready: u32,
    boot: BootCost,
}

/// What the open of the current boot has done.
#[derive(Default)]
struct BootCost {
    /// The number of records that it has written again.
    rewritten: usize,
    /// Whether it has rewritten a record since its latest directory flush.
    has_unflushed_record: bool,
    /// Whether it has tried to remove a directory.
    has_tried_removal: bool,
}

impl OpenCost {
    /// An error describes a violation, as the rest of a sentence that starts with the node's name.
    pub(super) fn check(&mut self, node: NodeId, event: &Event<'_>, now: &Now<'_>) -> Result<(), String> {
        match *event {
            Event::World(World::Booted { .. }) => {
                self.boot = BootCost::default();
                self.boots_since_ready += 1;
                // A backup has its own note, if any.
                self.has_plain_history &= !now.view.has_restored_disk(node);
            }
            Event::World(World::PowerLost { .. }) => {
                self.has_lost_power = true;
                // Garbage makes the note invalid.
                self.has_plain_history &= !now.plan.disk_model().is_some_and(|model| model.garbage_appends);
            }
            // A store deletes its note to free space.
            Event::World(World::DiskAnswered { error: Some(DiskErrorKind::NoSpace), .. }) => {
                self.has_plain_history = false;
            }
            Event::World(World::DiskAnswered { operation: DiskOperation::RemoveDirectory, .. }) => {
                self.boot.has_tried_removal = true;
            }
            Event::World(World::DiskAnswered { operation: DiskOperation::FlushDirectory, .. }) => {
                self.boot.has_unflushed_record = false;
            }
            Event::World(World::Ready { .. }) => return self.check_finished(node, now),
            Event::Engine { event: Report::Commit(event), .. } => match event {
                CommitEvent::Step { step: Step::OpenRewritten, .. } => {
                    self.boot.rewritten += 1;
                    self.boot.has_unflushed_record = true;
                }
                CommitEvent::Step { step: Step::OpenMarked, .. } if self.boot.has_unflushed_record => {
                    return Err("wrote a marker as it opened, before its records were durable".to_owned());
                }
                CommitEvent::BatchClosed { records, .. } => {
                    let written = records.iter().filter(|(_, length)| length.is_some()).count();
                    self.listed_records += written;
                    if written > 0 {
                        self.recent_records = [self.recent_records[1], written];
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
        let rewritten = self.boot.rewritten;
        let recent: usize = std::mem::take(&mut self.recent_records).iter().sum();
        let ever_listed = std::mem::replace(&mut self.listed_records, rewritten);
        let listed = if std::mem::take(&mut self.has_lost_power) { ever_listed } else { recent };
        let restored = now.store(node).map_or(0, |store| store.open.restored.len());
        let may_list_range = std::mem::take(&mut self.boots_since_ready) > 1 && restored > MAX_LISTED;
        if restored == 0 {
            self.has_plain_history = true;
            return Ok(());
        }
        let mistake = if self.boot.has_tried_removal {
            "tried to remove the directory of its records".to_owned()
        } else if rewritten > listed && self.has_plain_history && !may_list_range {
            // Only an error or a fault can keep other records in the note, or make it unreadable.
            format!("rewrote {rewritten} records as it opened, but its note should list at most {listed}")
        } else {
            return Ok(());
        };
        let effects = now.view.effects(node, Life(0));
        if effects.iter().any(|effect| effect.cause.is_unavoidable()) { Ok(()) } else { Err(mistake) }
    }
}
