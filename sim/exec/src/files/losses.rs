//! Describes what faults did to a program's files between two boots, to explain the cause of a failure.
//!
//! This module combines the [`Effect`]s of faults with the operations that a power failure undid into
//! [`Loss`]es. An undone operation that left no difference in any file is not a loss.

use super::operation::{Operation, is_within, parent};
use groundhog_core::ledger::effects::{Effect, EffectCause};
use groundhog_core::secrets::masked_text;
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_core::units::NodeId;
use groundhog_core::world::disk::{LostKind, LostOperation};
use groundhog_core::world::{DATA_DIRECTORY, World};
use groundhog_engine::host::disk::DiskPath;
use std::ops::Range;

/// The path within the program's directory. Empty for a path outside it.
pub fn relative_path(path: &DiskPath) -> &str {
    path.as_str().strip_prefix(DATA_DIRECTORY).and_then(|below| below.strip_prefix('/')).unwrap_or_default()
}

/// What a program did to its files between reading a request and answering it.
#[derive(Clone, Debug, Default)]
pub struct RequestWork {
    /// The numbers of the simulated disk's operations.
    pub operations: Range<u64>,
    /// The paths whose content or existence it changed.
    pub changed: SortedSet<String>,
    /// Whether other requests were in progress, to which any of this may belong.
    pub is_shared: bool,
}

impl RequestWork {
    /// Combines this work with `later` work, as when one request makes several calls to a shared server. The
    /// range of operations includes any that happened in between.
    pub fn followed_by(&self, later: &Self) -> Self {
        // If the earlier work changed nothing, the range starts with the later work.
        let start = if self.changed.is_empty() { later.operations.start } else { self.operations.start };
        let changed = self.changed.iter().chain(&later.changed).cloned().collect();
        Self {
            operations: start..later.operations.end,
            changed,
            is_shared: self.is_shared || later.is_shared,
        }
    }
}

/// One kind of change to one file that did not survive.
#[derive(Clone, Debug)]
pub struct Loss {
    pub description: String,
    /// For a rename, the new name.
    pub path: String,
    /// The numbers of the undone operations. Empty if another fault than a power failure did the damage.
    pub operations: Vec<u64>,
    /// Whether it changed a mapping that is never flushed, which usually holds a cache.
    pub is_mapped: bool,
    /// Whether no program could have prevented it, as with a restored backup.
    pub is_unavoidable: bool,
}

/// A call that the program may have taken for a full flush, although it is not one.
struct FalseFlush {
    call: &'static str,
    /// The number of the disk's latest operation at the time of the call.
    after_operation: u64,
}

/// Collects what is needed to describe the losses of one node, over all its boots.
#[derive(Default)]
pub struct LossTracker {
    /// The number of the disk's latest operation when the program last answered. An answer that a crash
    /// discarded does not count.
    pub answered_operations: u64,
    /// The files that were changed through a mapping.
    mapped_files: SortedSet<String>,
    /// The latest false flush of each path.
    false_flushes: SortedMap<String, FalseFlush>,
    /// Effects are numbered too. This is the latest one that has been described.
    last_described_effect: u64,
}

impl LossTracker {
    /// Notes a completed operation. `number` is that of the disk's latest operation.
    pub fn record_operation(&mut self, operation: &Operation, number: u64) {
        let mut add_false_flush = |path: &String, call| {
            self.false_flushes.insert(path.clone(), FalseFlush { call, after_operation: number });
        };
        match operation {
            Operation::Write { path, is_mapped: true, .. } => _ = self.mapped_files.insert(path.clone()),
            Operation::FalseFlush { path, call } => add_false_flush(path, *call),
            Operation::FailedFlush(path) => add_false_flush(path, "an fsync after the one that failed"),
            // This flush is real. If an earlier write is lost anyway, it was outside the flushed range.
            Operation::FlushRange { path, .. } => add_false_flush(path, "msync of another range"),
            Operation::Rename { from, to } => {
                // A false flush stays with the file under its new name.
                if let Some(false_flush) = self.false_flushes.remove(from) {
                    self.false_flushes.insert(to.clone(), false_flush);
                }
            }
            _ => {}
        }
    }

    /// The losses since the previous call, oldest first.
    pub fn since_last_boot(&mut self, world: &World, node: NodeId) -> Vec<Loss> {
        let mut effects = world.effects_after(node, self.last_described_effect);
        self.last_described_effect =
            effects.last().map_or(self.last_described_effect, |effect| effect.number);
        // Ignore effects outside the program's directory.
        effects.retain(|effect| !relative_path(&effect.path).is_empty());
        let undone = world.disk(node).lost_operations();
        let mut losses = Vec::<Loss>::new();
        // First the undone operations that had an effect. Those with the same description form one loss.
        for lost in undone.iter().filter(|lost| effects.iter().any(|effect| explains(lost, effect))) {
            let loss = self.describe_undone(lost);
            match losses.iter_mut().find(|existing| existing.description == loss.description) {
                Some(existing) => existing.operations.push(lost.number),
                None => losses.push(loss),
            }
        }
        // Then the effects that no undone operation explains, such as a flipped bit.
        for effect in effects.iter().filter(|effect| !undone.iter().any(|lost| explains(lost, effect))) {
            losses.push(describe_damage(effect));
        }
        losses
    }

    /// Describes an undone operation, and names the fsync that would have saved it.
    fn describe_undone(&self, lost: &LostOperation) -> Loss {
        let old_path = relative_path(&lost.path);
        let path = if let LostKind::Rename { to } = &lost.kind { relative_path(to) } else { old_path };
        let changes_content = matches!(lost.kind, LostKind::Write { .. } | LostKind::SetLen { .. });
        let is_mapped = changes_content && self.mapped_files.contains(path);
        // Until it answers, a program may still be about to fsync.
        let is_answered = lost.number <= self.answered_operations;
        let mut description = if is_mapped {
            format!("change to the mapped file {path}, which is never flushed")
        } else {
            let change = describe_change(&lost.kind, old_path, path);
            if !is_answered {
                format!("{change} was lost before any further answer")
            } else if changes_content {
                format!("{change} was not fsynced before the answer")
            } else {
                format!("{change}: its directory was not fsynced before the answer")
            }
        };
        let path_to_flush = if changes_content { path } else { parent(path) };
        // Mention a later call that the program may have mistaken for the flush that was needed.
        if let Some(FalseFlush { call, after_operation }) = self.false_flushes.get(path_to_flush)
            && *after_operation >= lost.number
        {
            description += &format!(", and {call} does not make it durable");
        }
        Loss {
            description: masked_text(&description),
            path: path.to_owned(),
            operations: vec![lost.number],
            is_mapped,
            is_unavoidable: false,
        }
    }
}

/// Names an undone operation, such as "write to db". `old_path` differs from `path` only for a rename.
fn describe_change(kind: &LostKind, old_path: &str, path: &str) -> String {
    match kind {
        LostKind::Write { .. } => format!("write to {path}"),
        LostKind::SetLen { .. } => format!("new length of {path}"),
        LostKind::Create => format!("creation of {path}"),
        LostKind::Remove => format!("removal of {path}"),
        // An empty path is outside the program's directory, where only `O_TMPFILE` files are kept.
        LostKind::Rename { .. } if old_path.is_empty() => format!("link of an unnamed file to {path}"),
        LostKind::Rename { .. } => format!("rename of {old_path} to {path}"),
    }
}

/// Describes an effect that no undone operation explains.
fn describe_damage(effect: &Effect) -> Loss {
    let path = relative_path(&effect.path).to_owned();
    Loss {
        description: effect.describe(&path),
        path,
        operations: Vec::new(),
        is_mapped: false,
        is_unavoidable: effect.cause.is_unavoidable(),
    }
}

/// Whether a power failure had this effect because it undid this operation.
fn explains(lost: &LostOperation, effect: &Effect) -> bool {
    // An operation affects its own path, a rename's target, and the files below either.
    let is_renamed =
        matches!(&lost.kind, LostKind::Rename { to } if is_within(effect.path.as_str(), to.as_str()));
    effect.cause == EffectCause::PowerFailure
        && (is_renamed || is_within(effect.path.as_str(), lost.path.as_str()))
}
