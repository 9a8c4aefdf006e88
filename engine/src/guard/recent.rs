//! A rotating Bloom filter of recently accepted sequences (143,776 bits, ten hashes, and a new filter after
//! 8,000 insertions).
//!
//! There are two filters: the newest, which takes insertions, and the previous, full one. A *rotation*
//! discards the full filter, puts the newest in its place and starts an empty one.
//!
//! An inserted sequence is contained until its filter is discarded. The insertion that discards a filter
//! returns an upper bound of its sequences, so a caller that refuses everything up to that bound never
//! accepts a replay. Each filter has a false positive rate of about 1 in 5,000 when it is full. An insertion
//! can be undone exactly.

use crate::bugs::{Bug, Bugs};
use crate::identity::signing::sha256;
use crate::units::Sequence;
use std::borrow::Cow;
use std::hash::{Hash, Hasher};

/// The size of one filter. It is sized for a false positive rate of 1 in 1,000 at 10,000 insertions, and
/// rotating earlier lowers that rate.
const FILTER_BITS: u64 = 143_776;

/// Bits that one sequence sets.
const HASHES: usize = 10;

/// The number of insertions after which a new filter is started.
pub const ROTATION: u32 = 8_000;

/// The indexes of the bits that one sequence sets.
type BitIndexes = [u32; HASHES];

/// Derives the indexes by double hashing: index `i` is `first + i * step`, modulo the size of the filter.
pub fn bit_indexes(sequence: Sequence) -> BitIndexes {
    let digest = sha256(&[&sequence.0.to_be_bytes()]);
    let u64_at =
        |offset: usize| u64::from_be_bytes(digest[offset..offset + 8].try_into().expect("eight bytes"));
    let first = u64_at(0);
    let step = u64_at(8);
    std::array::from_fn(|i| (first.wrapping_add(step.wrapping_mul(i as u64)) % FILTER_BITS) as u32)
}

/// The index of the word that holds a bit of the filter.
const fn word_index(bit_index: u32) -> usize {
    bit_index as usize / 64
}

/// The mask that selects a bit of the filter within its word.
const fn word_mask(bit_index: u32) -> u64 {
    1 << (bit_index % 64)
}

/// A filter lists its set bits up to this number, at which the list has half the size of a bit array.
const MAX_LISTED_BITS: usize = 2_048;

/// One Bloom filter. Most peers send few messages, and a bit array would cost each of them 18 KB.
#[derive(Clone, Debug)]
enum Filter {
    /// The indexes of the set bits, ascending.
    Listed(Vec<u32>),
    Array(Box<[u64]>),
}

impl Default for Filter {
    fn default() -> Self {
        Self::Listed(Vec::new())
    }
}

/// Filters with the same bits are equal, whichever form they have.
impl PartialEq for Filter {
    fn eq(&self, other: &Self) -> bool {
        self.words() == other.words()
    }
}

impl Eq for Filter {}

impl Hash for Filter {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.words().hash(hasher);
    }
}

impl Filter {
    fn words(&self) -> Cow<'_, [u64]> {
        match self {
            Self::Array(words) => Cow::Borrowed(words),
            Self::Listed(indexes) => {
                let mut words = vec![0; FILTER_BITS.div_ceil(64) as usize];
                for &index in indexes {
                    words[word_index(index)] |= word_mask(index);
                }
                Cow::Owned(words)
            }
        }
    }

    fn contains(&self, bit_indexes: &BitIndexes) -> bool {
        bit_indexes.iter().all(|&index| match self {
            Self::Listed(indexes) => indexes.binary_search(&index).is_ok(),
            Self::Array(words) => words[word_index(index)] & word_mask(index) != 0,
        })
    }

    /// Sets a bit, and returns whether it was clear.
    fn set(&mut self, index: u32) -> bool {
        match self {
            Self::Listed(indexes) => {
                let Err(position) = indexes.binary_search(&index) else { return false };
                indexes.insert(position, index);
                true
            }
            Self::Array(words) => {
                let word = &mut words[word_index(index)];
                let was_clear = *word & word_mask(index) == 0;
                *word |= word_mask(index);
                was_clear
            }
        }
    }

    /// Sets the bits. Bit `i` of the result is 1 if the filter's bit `bit_indexes[i]` was clear before.
    fn insert(&mut self, bit_indexes: &BitIndexes) -> u16 {
        if matches!(self, Self::Listed(indexes) if indexes.len() + HASHES > MAX_LISTED_BITS) {
            *self = Self::Array(self.words().into());
        }
        let mut newly_set = 0;
        for (i, &index) in bit_indexes.iter().enumerate() {
            newly_set |= u16::from(self.set(index)) << i;
        }
        newly_set
    }

    /// Clears only the bits that [`Self::insert`] reported as `newly_set`. Earlier sequences need the others.
    fn undo_insert(&mut self, bit_indexes: &BitIndexes, newly_set: u16) {
        for (i, &index) in bit_indexes.iter().enumerate().filter(|(i, _)| newly_set & (1 << i) != 0) {
            crate::self_assert!(i < HASHES);
            match self {
                Self::Listed(indexes) => indexes.retain(|set| *set != index),
                Self::Array(words) => words[word_index(index)] &= !word_mask(index),
            }
        }
    }
}

/// The current filter and the previous, full one. Filters are allocated on first use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Recent {
    newest: Option<Filter>,
    /// The number of sequences in the newest filter.
    insertions: u32,
    full: Option<Filter>,
    /// An upper bound of the sequences in the full filter.
    full_up_to: Sequence,
}

/// What [`Recent::undo`] needs to revert an insertion.
#[derive(Debug)]
pub struct Inserted {
    /// The result of `Filter::insert`.
    newly_set: u16,
    /// Present if this insertion caused a rotation.
    discarded: Option<Box<DiscardedFilter>>,
}

/// The values of `Recent::full` and `Recent::full_up_to` before a rotation.
#[derive(Debug)]
struct DiscardedFilter {
    filter: Option<Filter>,
    up_to: Sequence,
}

impl Recent {
    /// Whether the sequence was inserted. May be a false positive.
    pub fn contains(&self, sequence: Sequence) -> bool {
        let bit_indexes = bit_indexes(sequence);
        let in_filter =
            |filter: &Option<Filter>| filter.as_ref().is_some_and(|filter| filter.contains(&bit_indexes));
        // Above `full_up_to`, a match in the full filter could only be a false positive.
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
        let discarded = is_full.then(|| {
            self.insertions = 0;
            let filter = std::mem::replace(&mut self.full, self.newest.take());
            let up_to = std::mem::replace(&mut self.full_up_to, highest);
            Box::new(DiscardedFilter { filter, up_to })
        });
        // At the first rotation there is no full filter to discard yet, and the bound is 0.
        let discarded_up_to = discarded.as_ref().map(|discarded| discarded.up_to);
        let newly_set = self.newest.get_or_insert_default().insert(&bit_indexes(sequence));
        self.insertions += 1;
        (Inserted { newly_set, discarded }, discarded_up_to)
    }

    /// Reverts the most recent insertion.
    pub fn undo(&mut self, sequence: Sequence, inserted: Inserted) {
        let newest = self.newest.as_mut().expect("an insertion precedes its undo");
        newest.undo_insert(&bit_indexes(sequence), inserted.newly_set);
        self.insertions -= 1;
        if let Some(discarded) = inserted.discarded {
            // Reverse the rotation.
            let DiscardedFilter { filter, up_to } = *discarded;
            self.newest = std::mem::replace(&mut self.full, filter);
            self.full_up_to = up_to;
            self.insertions = ROTATION;
        } else if self.insertions == 0 {
            // The insertion allocated the filter, so an exact undo frees it.
            self.newest = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Inserts `1..=up_to` in order, and checks the bound that each rotation returns.
    fn filled(up_to: u64) -> Recent {
        let mut recent = Recent::default();
        for sequence in 1..=up_to {
            let (_, discarded_up_to) = recent.insert(Sequence(sequence), Sequence(sequence - 1), Bugs::NONE);
            // Insertion 8,001 rotates and returns 0, insertion 16,001 returns 8,000, and so on.
            let rotates = sequence > 1 && (sequence - 1) % u64::from(ROTATION) == 0;
            let expected = rotates.then(|| Sequence((sequence - 1).saturating_sub(ROTATION.into())));
            assert_eq!(discarded_up_to, expected, "at {sequence}");
        }
        recent
    }

    #[test]
    fn sequences_above_the_discarded_bound_are_still_contained() {
        let up_to = 3 * u64::from(ROTATION);
        // The two filters hold the second and the last third of the sequences. The first third is discarded.
        let recent = filled(up_to);
        assert!((u64::from(ROTATION) + 1..=up_to).all(|sequence| recent.contains(Sequence(sequence))));
    }

    #[test]
    fn a_listed_filter_has_the_bits_of_an_array() {
        let mut listed = Filter::default();
        let mut array = Filter::Array(listed.words().into());
        for sequence in 1..300 {
            let bits = bit_indexes(Sequence(sequence));
            assert_eq!(listed.contains(&bits), array.contains(&bits));
            assert_eq!(listed.insert(&bits), array.insert(&bits));
            assert!(listed.contains(&bits) && listed == array, "at {sequence}");
            assert!(sequence > 200 || matches!(listed, Filter::Listed(_)));
        }
        assert!(matches!(listed, Filter::Array(_)));
    }

    #[test]
    fn the_false_positive_rate_is_at_most_1_in_5_000() {
        let recent = filled(ROTATION.into());
        let queries = 200_000;
        // None of the queried sequences was inserted.
        let false_positives =
            (100_000..100_000 + queries).filter(|other| recent.contains(Sequence(*other))).count();
        // At least one false positive is expected, which shows that the queries reach the filter.
        assert!((1..=queries / 5_000).contains(&(false_positives as u64)), "{false_positives} of {queries}");
    }

    #[test]
    fn undo_is_exact_even_across_a_rotation() {
        for before in [0, 1, 204, 205, 206, ROTATION - 1, ROTATION, 2 * ROTATION] {
            let mut recent = filled(before.into());
            let unchanged = recent.clone();
            // `next(0)` is the highest sequence so far.
            let next = |offset: u32| Sequence(u64::from(before + offset));
            let (first, _) = recent.insert(next(1), next(0), Bugs::NONE);
            let (second, _) = recent.insert(next(2), next(1), Bugs::NONE);
            assert!(recent.contains(next(1)) && recent.contains(next(2)));
            recent.undo(next(2), second);
            recent.undo(next(1), first);
            assert!(recent == unchanged, "after {before} insertions");
        }
    }
}
