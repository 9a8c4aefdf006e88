//! A few of the states that a crash can leave, for programs whose page-sized writes make enumeration infeasible.

use super::{Choice, CrashStates, Disk, Images, IsDeletedUnread, Request};
use crate::plan::{Dice, Survivors};
use std::collections::{BTreeMap, BTreeSet};

/// Decides which changes survive in one of 2^`bits` samples.
///
/// The bits of the sample's index decide the first changes, so a crash with few changes is enumerated completely. Further changes
/// are all lost in the first sample, all kept in the last, and random in the others.
struct Sample {
    index: u64,
    bits: u32,
    dice: Dice,
    survivors: Survivors,
}

impl Sample {
    fn decide(&mut self, choices: Vec<Choice>) -> impl FnMut(Choice) -> bool + use<> {
        let mut kept = BTreeSet::new();
        for choice in choices {
            let position = self.survivors.of;
            self.survivors.of += 1;
            let survives = if position < self.bits {
                self.index >> position & 1 == 1
            } else {
                self.index > 0 && self.dice.below((1 << self.bits) - 1) < self.index
            };
            if survives {
                self.survivors.kept.push(position);
                kept.insert(choice);
            }
        }
        move |choice| kept.contains(&choice)
    }

    fn add_to(&self, images: &mut Images, disk: &Disk, unread: IsDeletedUnread<'_>) {
        images.images.entry(disk.state(unread)).or_insert_with(|| self.survivors.clone());
        images.complete &= self.survivors.of <= self.bits;
    }
}

impl Disk {
    /// Like [`Disk::crash_states`], in time proportional to `most`.
    pub(crate) fn sampled_crash_states(
        &self,
        interrupted: &[Request],
        unread: IsDeletedUnread<'_>,
        most: usize,
    ) -> CrashStates {
        let mut process = Images { images: BTreeMap::new(), complete: true };
        let mut power = process.clone();
        let bits = most.max(1).ilog2();
        for index in 0..1 << bits {
            let dice = Dice::new(self.operation, "crash-sample", index);
            let mut sample = Sample { index, bits, dice, survivors: Survivors { of: 0, kept: Vec::new() } };
            let mut disk = self.clone();
            for request in interrupted {
                disk.interrupt(request, &mut sample.decide(disk.interruption_choices(request)));
            }
            disk.process_crash();
            sample.add_to(&mut process, &disk, unread);
            disk.power_failure(&mut sample.decide(disk.pending_choices()));
            sample.add_to(&mut power, &disk, unread);
        }
        CrashStates { process, power }
    }
}
