//! Samples the disk states that a crash can leave.
//!
//! Programs with page-sized writes have too many pending changes to enumerate every outcome, as
//! `crash_images` does. Each sample instead crashes one copy of the disk with its own set of survivors.

use super::{Choice, CrashStates, Disk, Images, IsDeletedUnread, Request};
use crate::plan::{Dice, Survivors};
use crate::sorted::SortedSet;
use std::collections::BTreeMap;

/// Decides which changes survive in one of 2^`index_bits` samples.
///
/// The bits of the sample's index decide the first changes, so a crash with few changes is enumerated
/// completely. Each further change survives with a probability that grows with the index, from 0 in the first
/// sample to 1 in the last.
struct Sample {
    index: u64,
    index_bits: u32,
    dice: Dice,
    /// The decisions so far: `of` is their number, and `kept` lists the positions of those that survive.
    survivors: Survivors,
}

impl Sample {
    /// Decides `choices`, and returns a function that reports whether one of them survives.
    fn decide(&mut self, choices: Vec<Choice>) -> impl FnMut(Choice) -> bool + use<> {
        let mut kept = SortedSet::new();
        for choice in choices {
            let position = self.survivors.of;
            self.survivors.of += 1;
            let survives = if position < self.index_bits {
                (self.index >> position) & 1 == 1
            } else {
                // The probability is `index / last_index`.
                let last_index = (1 << self.index_bits) - 1;
                self.index > 0 && self.dice.below(last_index) < self.index
            };
            if survives {
                self.survivors.kept.push(position);
                kept.insert(choice);
            }
        }
        move |choice| kept.contains(&choice)
    }

    /// Adds the state of `disk` to `images`, with the decisions that led to it.
    fn add_state(&self, images: &mut Images, disk: &Disk, is_unread: IsDeletedUnread<'_>) {
        images.images.entry(disk.state(is_unread)).or_insert_with(|| self.survivors.clone());
        // The samples cover every possible state only if the bits of the index have decided every change.
        let is_exhaustive = self.survivors.of <= self.index_bits;
        images.complete &= is_exhaustive;
    }
}

impl Disk {
    /// Like [`Disk::crash_states`], in time proportional to `max_samples`. `is_unread` selects the paths that
    /// a boot deletes without reading them, whose content does not distinguish states. `interrupted` lists
    /// the operations in progress, which the crash may leave partly done.
    pub(crate) fn sampled_crash_states(
        &self,
        interrupted: &[Request],
        is_unread: IsDeletedUnread<'_>,
        max_samples: usize,
    ) -> CrashStates {
        // The images after a process crash, and after a power failure.
        let mut process = Images { images: BTreeMap::new(), complete: true };
        let mut power = process.clone();
        let index_bits = max_samples.max(1).ilog2();
        for index in 0..1 << index_bits {
            // The number of the disk's latest operation serves as the seed, so the samples are reproducible
            // and vary between crash points.
            let dice = Dice::new(self.latest_operation, "crash-sample", index);
            let survivors = Survivors { of: 0, kept: Vec::new() };
            let mut sample = Sample { index, index_bits, dice, survivors };
            // A power failure is a process crash followed by the loss of the cache, so one copy serves both.
            let mut disk = self.clone();
            for request in interrupted {
                disk.interrupt(request, &mut sample.decide(disk.interruption_choices(request)));
            }
            disk.process_crash();
            sample.add_state(&mut process, &disk, is_unread);
            disk.power_failure(&mut sample.decide(disk.pending_choices()));
            sample.add_state(&mut power, &disk, is_unread);
        }
        CrashStates { process, power }
    }
}
