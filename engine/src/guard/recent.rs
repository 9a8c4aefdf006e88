//! A rotating Bloom filter of recently accepted sequences (143,776 bits, ten hashes, and a new filter after
//! 8,000 insertions).
//!
//! An inserted sequence is contained until its filter is discarded. The insertion that discards a filter
//! returns an upper bound of its sequences, so a caller that raises its floor to that bound never accepts a
//! replay. The false positive rate is at most 1 in 5,000. An insertion can be undone exactly.

use crate::bugs::{Bug, Bugs};
use crate::identity::signing::sha256;
use crate::units::Sequence;

/// The size of one filter. 10,000 insertions would give a false positive rate of 1 in 1,000.
const BITS: u64 = 143_776;

/// Bits that one sequence sets.
const HASHES: usize = 10;

/// The number of insertions after which a new filter is started.
pub const ROTATION: u32 = 8_000;

/// The indexes of the bits that one sequence sets.
type BitIndexes = [u32; HASHES];

fn bit_indexes(sequence: Sequence) -> BitIndexes {
    let digest = sha256(&[&sequence.0.to_be_bytes()]);
    let word = |at: usize| u64::from_be_bytes(digest[at..at + 8].try_into().expect("eight bytes"));
    let (first, step) = (word(0), word(8));
    std::array::from_fn(|hash| (first.wrapping_add(step.wrapping_mul(hash as u64)) % BITS) as u32)
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Filter(Box<[u64]>);

impl Default for Filter {
    fn default() -> Self {
        Self(vec![0; BITS.div_ceil(64) as usize].into())
    }
}

impl Filter {
    fn contains(&self, bit_indexes: &BitIndexes) -> bool {
        bit_indexes.iter().all(|index| self.0[*index as usize / 64] & (1 << (index % 64)) != 0)
    }

    /// Sets the bits, and returns a mask of the hashes whose bit was clear.
    fn insert(&mut self, bit_indexes: &BitIndexes) -> u16 {
        let mut set = 0;
        for (hash, index) in bit_indexes.iter().enumerate() {
            let word = &mut self.0[*index as usize / 64];
            set |= u16::from(*word & (1 << (index % 64)) == 0) << hash;
            *word |= 1 << (index % 64);
        }
        set
    }

    fn clear(&mut self, bit_indexes: &BitIndexes, set: u16) {
        for (hash, index) in bit_indexes.iter().enumerate().filter(|(hash, _)| set & (1 << hash) != 0) {
            crate::self_assert!(hash < HASHES);
            self.0[*index as usize / 64] &= !(1 << (index % 64));
        }
    }
}

/// The current filter and the previous, full one. Filters are allocated on first use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Recent {
    newest: Option<Filter>,
    insertions: u32,
    full: Option<Filter>,
    /// No sequence in the full filter is higher.
    full_up_to: Sequence,
}

/// What [`Recent::undo`] needs to revert an insertion.
#[derive(Debug)]
pub struct Inserted {
    /// The hashes whose bit this insertion set.
    set: u16,
    /// The discarded filter and its upper bound, if this insertion caused a rotation.
    rotated: Option<Box<(Option<Filter>, Sequence)>>,
}

impl Recent {
    /// Whether the sequence was inserted. May be a false positive.
    pub fn contains(&self, sequence: Sequence) -> bool {
        let bit_indexes = bit_indexes(sequence);
        let in_filter =
            |filter: &Option<Filter>| filter.as_ref().is_some_and(|one| one.contains(&bit_indexes));
        in_filter(&self.newest) || (sequence <= self.full_up_to && in_filter(&self.full))
    }

    /// Inserts a sequence. `highest` is the highest sequence inserted before. If the filters rotate, this
    /// also returns an upper bound of the sequences in the discarded one.
    pub fn insert(
        &mut self,
        sequence: Sequence,
        highest: Sequence,
        bugs: Bugs,
    ) -> (Inserted, Option<Sequence>) {
        let is_full = self.insertions == ROTATION && !bugs.has(Bug::FilterNeverRotates);
        // Rotate: the newest filter becomes the full one, and the previous full one is discarded.
        let rotated = is_full.then(|| {
            self.insertions = 0;
            let oldest = std::mem::replace(&mut self.full, self.newest.take());
            Box::new((oldest, std::mem::replace(&mut self.full_up_to, highest)))
        });
        let discarded_up_to = rotated.as_ref().map(|rotated| rotated.1);
        let set = self.newest.get_or_insert_default().insert(&bit_indexes(sequence));
        self.insertions += 1;
        (Inserted { set, rotated }, discarded_up_to)
    }

    /// Reverts the most recent insertion.
    pub fn undo(&mut self, sequence: Sequence, inserted: Inserted) {
        let newest = self.newest.as_mut().expect("an insertion precedes its undo");
        newest.clear(&bit_indexes(sequence), inserted.set);
        self.insertions -= 1;
        if let Some(rotated) = inserted.rotated {
            let (full, full_up_to) = *rotated;
            self.newest = std::mem::replace(&mut self.full, full);
            self.full_up_to = full_up_to;
            self.insertions = ROTATION;
        } else if self.insertions == 0 {
            self.newest = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(up_to: u64) -> Recent {
        let mut recent = Recent::default();
        for sequence in 1..=up_to {
            let (_, discarded_up_to) = recent.insert(Sequence(sequence), Sequence(sequence - 1), Bugs::NONE);
            let rotates = sequence > 1 && (sequence - 1) % u64::from(ROTATION) == 0;
            let expected = rotates.then(|| Sequence((sequence - 1).saturating_sub(ROTATION.into())));
            assert_eq!(discarded_up_to, expected, "at {sequence}");
        }
        recent
    }

    #[test]
    fn sequences_above_the_discarded_bound_are_still_contained() {
        let up_to = 3 * u64::from(ROTATION);
        let recent = filled(up_to);
        assert!((u64::from(ROTATION) + 1..=up_to).all(|sequence| recent.contains(Sequence(sequence))));
    }

    #[test]
    fn the_false_positive_rate_is_at_most_1_in_5_000() {
        let recent = filled(ROTATION.into());
        let asked = 200_000;
        let false_positives =
            (100_000..100_000 + asked).filter(|other| recent.contains(Sequence(*other))).count();
        assert!((1..=asked / 5_000).contains(&(false_positives as u64)), "{false_positives} of {asked}");
    }

    #[test]
    fn undo_is_exact_even_across_a_rotation() {
        for before in [0, 1, ROTATION - 1, ROTATION, 2 * ROTATION] {
            let mut recent = filled(before.into());
            let unchanged = recent.clone();
            let next = |more: u32| Sequence(u64::from(before + more));
            let (first, _) = recent.insert(next(1), next(0), Bugs::NONE);
            let (second, _) = recent.insert(next(2), next(1), Bugs::NONE);
            assert!(recent.contains(next(1)) && recent.contains(next(2)));
            recent.undo(next(2), second);
            recent.undo(next(1), first);
            assert!(recent == unchanged, "after {before} insertions");
        }
    }
}
