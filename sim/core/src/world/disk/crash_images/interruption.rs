//! Enumerates the disks that a crash can leave when it interrupts operations in flight.
//!
//! An interrupted operation can take effect in part. Each part that takes effect or is lost as a whole is a
//! [`Choice`]. An atomic operation has one choice. A write has one per page or per sector, depending on the
//! disk's crash rules.
//!
//! The choices of all operations are numbered consecutively, so that a list of indices identifies a branch.
//!
//! Branches that differ only in unread files are equivalent, so only one of them is kept.

use super::{SurvivorIndices, mask_contains};
use crate::sorted::SortedSet;
use crate::world::disk::{Choice, Disk, IsDeletedUnread, Request};
use groundhog_engine::host::disk::DiskRequest;

/// The maximum number of outcomes of the interrupted operations. Each needs its own copy of the disk.
const MAX_INTERRUPTION_BRANCHES: usize = 4_096;

/// The maximum number of choices of one operation that are enumerated. Later parts of a longer write are
/// always lost. With this limit, one write alone has at most `MAX_INTERRUPTION_BRANCHES` outcomes.
const MAX_CHOICES_PER_OPERATION: usize = 12;

/// One outcome of the interrupted operations.
pub(super) struct Branch {
    pub disk: Disk,
    /// The indices of the choices that took effect.
    pub kept: SurvivorIndices,
}

/// The outcomes of all interrupted operations together.
pub(super) struct Interruptions {
    pub branches: Vec<Branch>,
    /// The number of choices that each branch has decided.
    pub decided_count: u32,
    /// Whether no outcome was omitted because of a limit.
    pub complete: bool,
}

/// Enumerates the outcomes of interrupting these operations on `disk`.
pub(super) fn enumerate(
    disk: &Disk,
    interrupted: &[Request],
    is_unread: IsDeletedUnread<'_>,
) -> Interruptions {
    let is_rename = |request: &Request| matches!(request, Request::Basic(DiskRequest::Rename { .. }));
    let has_concurrent_rename = interrupted.len() > 1 && interrupted.iter().any(is_rename);
    let mut walk = InterruptionWalk { is_unread, has_concurrent_rename, decided_count: 0, complete: true };
    let mut branches = vec![Branch { disk: disk.clone(), kept: Vec::new() }];
    for request in interrupted {
        branches = walk.interrupt_next(branches, request);
    }
    Interruptions { branches, decided_count: walk.decided_count, complete: walk.complete }
}

/// The state of an enumeration, which decides one operation after another.
struct InterruptionWalk<'a> {
    is_unread: IsDeletedUnread<'a>,
    /// Whether one of several operations in flight is a rename. It could move a file that the next boot does
    /// not read to a name that it does read, so no operation may be skipped and no branches may be merged.
    has_concurrent_rename: bool,
    decided_count: u32,
    /// Whether no outcome was omitted because of a limit.
    complete: bool,
}

impl InterruptionWalk<'_> {
    /// Extends each branch with every outcome of one more interrupted operation, and merges the branches that
    /// have equal states.
    fn interrupt_next(&mut self, mut branches: Vec<Branch>, request: &Request) -> Vec<Branch> {
        let Some(Branch { disk: first_disk, .. }) = branches.first() else { return branches };
        // The choices are the same in every branch.
        let choices = first_disk.interruption_choices(request);
        let first_index = self.decided_count;
        self.decided_count += choices.len() as u32;
        if !self.has_concurrent_rename && !first_disk.affects_next_boot(self.is_unread, request) {
            // No outcome of this operation changes what the next boot reads, so one outcome represents them
            // all. Use the one in which no part of the operation takes effect.
            branches.iter_mut().for_each(|branch| branch.disk.interrupt(request, &mut |_| false));
            return branches;
        }
        let enumerated_count = choices.len().min(MAX_CHOICES_PER_OPERATION);
        self.complete &= enumerated_count == choices.len();
        let mut next = Vec::new();
        let mut known_states = SortedSet::new();
        for branch in &branches {
            // Each mask is one subset of the choices.
            for mask in 0_u32..1 << enumerated_count {
                if next.len() >= MAX_INTERRUPTION_BRANCHES {
                    self.complete = false;
                    return next;
                }
                let is_chosen = |index: usize| index < enumerated_count && mask_contains(mask, index);
                let mut disk = branch.disk.clone();
                disk.interrupt(request, &mut |choice: Choice| {
                    choices.iter().position(|other| *other == choice).is_some_and(is_chosen)
                });
                let chosen = (0..enumerated_count).filter(|index| is_chosen(*index));
                let newly_kept = chosen.map(|index| first_index + index as u32);
                let kept = branch.kept.iter().copied().chain(newly_kept).collect();
                if self.has_concurrent_rename || known_states.insert(disk.state(self.is_unread)) {
                    next.push(Branch { disk, kept });
                }
            }
        }
        next
    }
}
