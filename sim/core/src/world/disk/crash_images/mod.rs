//! Enumerates the distinct disk states, or images, that a crash can leave.
//!
//! A crash makes a series of yes-or-no *choices*. A *branch* is one combination of the choices so far, and
//! its *survivors* (`kept`) are the indices of those that it answers with yes. A plan can list the survivors
//! to reproduce an image. There are three stages:
//!
//! 1. `interruption` decides which parts of the operations in flight take effect. That is all that a process
//!    crash decides.
//! 2. For a power failure, `name_outcomes` decides the pending creations, removals and renames.
//! 3. `power_failure` then decides the pending sizes and sectors of each file.
//!
//! Branches that reach the same state are merged at once, so indistinguishable outcomes cost nothing. If a
//! limit is reached, the result is marked as incomplete. States are compared by their digest, [`State`].

mod interruption;
mod name_outcomes;
mod power_failure;

use super::state_digest::{IsDeletedUnread, State};
use super::{Disk, Request};
use crate::plan::Survivors;
use crate::sorted::SortedMap;
use interruption::{Branch, Interruptions};
use std::collections::BTreeMap;

/// The distinct states that one kind of crash could leave.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Images {
    /// Each state, with the changes that survive in it. For a power failure without interrupted operations,
    /// these are indices into [`Disk::pending_choices`]. If several sets of survivors produce a state, a
    /// small one is kept.
    pub images: BTreeMap<State, Survivors>,
    /// Whether no state was omitted because of a limit.
    pub complete: bool,
}

/// The states that a crash could leave.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CrashStates {
    /// After a process crash.
    pub process: Images,
    /// After a power failure.
    pub power: Images,
}

/// The indices of the choices that survive in one branch.
type SurvivorIndices = Vec<u32>;

impl Disk {
    /// The states that a crash now could leave, with at most `max_images` for a power failure. Those of a
    /// process crash are bounded only by the fixed limits in `interruption`. `interrupted` lists the
    /// interrupted operations in the order in which the crash decides them.
    ///
    /// `is_unread` selects the paths that a boot deletes without reading them, so that their contents do not
    /// distinguish states.
    pub(crate) fn crash_states(
        &self,
        interrupted: &[Request],
        is_unread: IsDeletedUnread<'_>,
        max_images: usize,
    ) -> CrashStates {
        self.new_crash_states(interrupted, is_unread, max_images, &|_| false)
    }

    /// Like [`Disk::crash_states`], but omits each state of a process crash that `is_known`, and the states that a
    /// power failure could make of it.
    pub(crate) fn new_crash_states(
        &self,
        interrupted: &[Request],
        is_unread: IsDeletedUnread<'_>,
        max_images: usize,
        is_known: &dyn Fn(State) -> bool,
    ) -> CrashStates {
        let Interruptions { branches, decided_count, complete } =
            interruption::enumerate(self, interrupted, is_unread);
        let mut process_images = SortedMap::new();
        let mut power_images = SortedMap::new();
        let mut is_power_complete = complete;
        let survivor_count = |survivors: &Survivors| survivors.kept.len();
        for Branch { mut disk, kept } in branches {
            // A power failure is a process crash followed by the loss of unflushed changes, so both kinds of
            // image start from this disk.
            disk.process_crash();
            let process_state = disk.state(is_unread);
            if is_known(process_state) {
                continue;
            }
            let images = disk.images(is_unread, max_images);
            is_power_complete &= images.complete;
            for (state, power_survivors) in images.images {
                // The choices of the power failure are numbered after those of the interrupted operations.
                let renumbered = power_survivors.kept.into_iter().map(|index| decided_count + index);
                let kept = kept.iter().copied().chain(renumbered).collect();
                let survivors = Survivors { of: decided_count + power_survivors.of, kept };
                is_power_complete &=
                    insert_smallest(&mut power_images, state, survivors, max_images, survivor_count);
            }
            let survivors = Survivors { of: decided_count, kept };
            insert_smallest(&mut process_images, process_state, survivors, usize::MAX, survivor_count);
        }
        CrashStates {
            process: Images { images: process_images.into_iter().collect(), complete },
            power: Images { images: power_images.into_iter().collect(), complete: is_power_complete },
        }
    }

    /// The distinct states that a power failure now could leave: at most `max_images` of them.
    ///
    /// # Panics
    /// If any file is still open. Call [`Disk::process_crash`] first.
    pub fn images(&self, is_unread: IsDeletedUnread<'_>, max_images: usize) -> Images {
        assert!(self.handles.is_empty(), "the process must crash before the power fails");
        power_failure::enumerate(self, is_unread, max_images)
    }
}

/// Inserts a branch, keeping the one with fewer survivors if `key` is already present. Returns `false` if the
/// key is new and the map already has `max_branches` entries.
fn insert_smallest<K: Ord, B>(
    branches: &mut SortedMap<K, B>,
    key: K,
    branch: B,
    max_branches: usize,
    survivor_count: impl Fn(&B) -> usize,
) -> bool {
    let has_room = branches.len() < max_branches;
    match branches.get_mut(&key) {
        Some(known) if survivor_count(&branch) < survivor_count(known) => *known = branch,
        Some(_) => {}
        None if has_room => drop(branches.insert(key, branch)),
        None => return false,
    }
    true
}

/// Whether a subset of choices, given as a bit mask, includes the choice at `index`.
const fn mask_contains(mask: u32, index: usize) -> bool {
    (mask >> index) & 1 == 1
}
