//! Describes what faults did to a program's files between two boots.
//!
//! The world's record says which files a fault changed, and why. For a power failure, the disk adds the operations that it undid.
//! An undone operation that left no difference in any file is not a loss.

use super::operation::{Operation, parent};
use crate::ledger::effects::{Effect, EffectCause};
use crate::units::NodeId;
use crate::world::disk::{LostKind, LostOperation};
use crate::world::{DATA_DIRECTORY, World};
use groundhog_engine::host::disk::DiskPath;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The path within the program's directory. Empty for a path outside it.
pub fn relative(path: &DiskPath) -> &str {
    path.as_str().strip_prefix(DATA_DIRECTORY).and_then(|below| below.strip_prefix('/')).unwrap_or_default()
}

/// Whether `path` is `ancestor` or is inside it.
pub fn is_within(path: &str, ancestor: &str) -> bool {
    path.strip_prefix(ancestor).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// What a program did to its files between reading a request and answering it.
#[derive(Debug, Default)]
pub struct RequestWork {
    /// The numbers of the simulated disk's operations.
    pub operations: Range<u64>,
    pub changed: BTreeSet<String>,
}

impl RequestWork {
    /// The work of both, and of whatever happened in between.
    pub fn followed_by(&self, later: &Self) -> Self {
        let start = if self.changed.is_empty() { later.operations.start } else { self.operations.start };
        Self { operations: start..later.operations.end, changed: &self.changed | &later.changed }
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

/// Follows one node over all its boots.
#[derive(Default)]
pub struct LossTracker {
    /// The number of disk operations at the last answer that took effect.
    pub answered_operations: u64,
    /// The files that were changed through a mapping.
    mapped_files: BTreeSet<String>,
    /// The latest call on each path that the program may have taken for a full flush, and the number of disk operations by then.
    false_flushes: BTreeMap<String, (&'static str, u64)>,
    /// The number of the latest effect that has been described.
    described_effect: u64,
}

impl LossTracker {
    /// Notes a completed operation. `number` is that of the disk's latest operation.
    pub fn follow(&mut self, operation: &Operation, number: u64) {
        match operation {
            Operation::Write { path, is_mapped: true, .. } => _ = self.mapped_files.insert(path.clone()),
            Operation::FalseFlush { path, call } => {
                _ = self.false_flushes.insert(path.clone(), (call, number))
            }
            Operation::FlushRange { path, .. } => {
                self.false_flushes.insert(path.clone(), ("msync of another range", number));
            }
            Operation::Rename { from, to } => {
                if let Some(false_flush) = self.false_flushes.remove(from) {
                    self.false_flushes.insert(to.clone(), false_flush);
                }
            }
            _ => {}
        }
    }

    /// The losses since the previous call, oldest first.
    pub fn since_last_boot(&mut self, world: &World, node: NodeId) -> Vec<Loss> {
        let mut effects = world.effects_after(node, self.described_effect);
        self.described_effect = effects.last().map_or(self.described_effect, |effect| effect.number);
        effects.retain(|effect| !relative(&effect.path).is_empty());
        let undone = world.disk(node).lost_operations();
        let mut losses = Vec::<Loss>::new();
        for lost in undone.iter().filter(|lost| effects.iter().any(|effect| explains(lost, effect))) {
            let loss = self.describe(lost);
            match losses.iter_mut().find(|known| known.description == loss.description) {
                Some(known) => known.operations.push(lost.number),
                None => losses.push(loss),
            }
        }
        for effect in effects.iter().filter(|effect| !undone.iter().any(|lost| explains(lost, effect))) {
            let path = relative(&effect.path).to_owned();
            losses.push(Loss {
                description: effect.describe(&path),
                path,
                operations: Vec::new(),
                is_mapped: false,
                is_unavoidable: effect.cause.is_unavoidable(),
            });
        }
        losses
    }

    fn describe(&self, lost: &LostOperation) -> Loss {
        let old_path = relative(&lost.path);
        let path = if let LostKind::Rename { to } = &lost.kind { relative(to) } else { old_path };
        let is_content = matches!(lost.kind, LostKind::Write { .. } | LostKind::SetLen { .. });
        let is_mapped = is_content && self.mapped_files.contains(path);
        // Until it answers, a program may still be about to fsync.
        let is_answered = lost.number <= self.answered_operations;
        let describe = |change: String, missing_flush: &str| {
            if is_answered {
                format!("{change}{missing_flush} before the answer")
            } else {
                format!("{change} was lost before its request was answered")
            }
        };
        let of_content = |change| describe(change, " was not fsynced");
        let of_name = |change| describe(change, ": its directory was not fsynced");
        let mut description = match &lost.kind {
            _ if is_mapped => format!("change to the mapped file {path}, which is never flushed"),
            LostKind::Write { .. } => of_content(format!("write to {path}")),
            LostKind::SetLen { .. } => of_content(format!("new length of {path}")),
            LostKind::Create => of_name(format!("creation of {path}")),
            LostKind::Remove => of_name(format!("removal of {path}")),
            LostKind::Rename { .. } if old_path.is_empty() => {
                of_name(format!("link of an unnamed file to {path}"))
            }
            LostKind::Rename { .. } => of_name(format!("rename of {old_path} to {path}")),
        };
        let needed_flush = if is_content { path } else { parent(path) };
        if let Some((call, _)) =
            self.false_flushes.get(needed_flush).filter(|(_, number)| *number >= lost.number)
        {
            description += &format!(", and {call} does not make it durable");
        }
        Loss {
            description,
            path: path.to_owned(),
            operations: vec![lost.number],
            is_mapped,
            is_unavoidable: false,
        }
    }
}

/// Whether a power failure had this effect because it undid this operation.
fn explains(lost: &LostOperation, effect: &Effect) -> bool {
    let is_renamed = matches!(&lost.kind, LostKind::Rename { to } if *to == effect.path);
    effect.cause == EffectCause::PowerFailure
        && (is_renamed || is_within(effect.path.as_str(), lost.path.as_str()))
}
