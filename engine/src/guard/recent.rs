//! Which sequences were accepted lately: a Bloom filter that rotates (143,776 bits, ten hashes,
//! a new filter after 8,000 insertions).
//!
//! Promise: what was inserted is contained until it is given up, and what is given up is told by the highest sequence that it may
//! have held. So whoever raises a floor to that sequence forgets nothing. A sequence that was never inserted is contained by
//! mistake once in 5,000 times at most. An insertion can be taken back exactly.

use crate::bugs::{Bug, Bugs};
use crate::identity::signing::sha256;
use crate::units::Sequence;

/// Bits of one filter: 10,000 insertions would give one mistake in 1,000.
const BITS: u64 = 143_776;

/// Bits that one sequence sets.
const HASHES: usize = 10;

/// A filter takes so many insertions, and then another one begins.
pub const ROTATION: u32 = 8_000;

/// The bits of one sequence.
type Places = [u32; HASHES];

fn places(sequence: Sequence) -> Places {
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
    fn contains(&self, places: &Places) -> bool {
        places.iter().all(|place| self.0[*place as usize / 64] & (1 << (place % 64)) != 0)
    }

    /// Sets the bits; gives back which of them were clear.
    fn insert(&mut self, places: &Places) -> u16 {
        let mut set = 0;
        for (hash, place) in places.iter().enumerate() {
            let word = &mut self.0[*place as usize / 64];
            set |= u16::from(*word & (1 << (place % 64)) == 0) << hash;
            *word |= 1 << (place % 64);
        }
        set
    }

    fn clear(&mut self, places: &Places, set: u16) {
        for (hash, place) in places.iter().enumerate().filter(|(hash, _)| set & (1 << hash) != 0) {
            crate::self_assert!(hash < HASHES);
            self.0[*place as usize / 64] &= !(1 << (place % 64));
        }
    }
}

/// The newest filter, and the full one before it. A peer that sends nothing costs nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Recent {
    newest: Option<Filter>,
    insertions: u32,
    full: Option<Filter>,
    /// No sequence in the full filter is higher.
    full_up_to: Sequence,
}

/// What [`Recent::undo`] needs to take an insertion back.
#[derive(Debug)]
pub struct Inserted {
    set: u16,
    rotated: Option<Box<(Option<Filter>, Sequence)>>,
}

impl Recent {
    /// Whether the sequence was inserted, or seems so.
    pub fn contains(&self, sequence: Sequence) -> bool {
        let places = places(sequence);
        let in_filter = |filter: &Option<Filter>| filter.as_ref().is_some_and(|one| one.contains(&places));
        in_filter(&self.newest) || (sequence <= self.full_up_to && in_filter(&self.full))
    }

    /// Inserts a sequence. Where the oldest filter is given up for it, the highest sequence that it may have held is returned too.
    /// `highest` is the highest sequence inserted before.
    pub fn insert(
        &mut self,
        sequence: Sequence,
        highest: Sequence,
        bugs: Bugs,
    ) -> (Inserted, Option<Sequence>) {
        let is_full = self.insertions == ROTATION && !bugs.has(Bug::FilterNeverRotates);
        // The newest filter becomes the full one, a new one begins, and the oldest is given up.
        let rotated = is_full.then(|| {
            self.insertions = 0;
            let oldest = std::mem::replace(&mut self.full, self.newest.take());
            Box::new((oldest, std::mem::replace(&mut self.full_up_to, highest)))
        });
        let given_up = rotated.as_ref().map(|rotated| rotated.1);
        let set = self.newest.get_or_insert_default().insert(&places(sequence));
        self.insertions += 1;
        (Inserted { set, rotated }, given_up)
    }

    /// Takes the last insertion back.
    pub fn undo(&mut self, sequence: Sequence, inserted: Inserted) {
        let newest = self.newest.as_mut().expect("what is taken back was inserted");
        newest.clear(&places(sequence), inserted.set);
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
            let (_, given_up) = recent.insert(Sequence(sequence), Sequence(sequence - 1), Bugs::NONE);
            let rotates = sequence > 1 && (sequence - 1) % u64::from(ROTATION) == 0;
            let expected = rotates.then(|| Sequence((sequence - 1).saturating_sub(ROTATION.into())));
            assert_eq!(given_up, expected, "at {sequence}");
        }
        recent
    }

    #[test]
    fn nothing_is_given_up_that_its_highest_sequence_does_not_cover() {
        let up_to = 3 * u64::from(ROTATION);
        let recent = filled(up_to);
        assert!((u64::from(ROTATION) + 1..=up_to).all(|sequence| recent.contains(Sequence(sequence))));
    }

    #[test]
    fn a_mistake_is_made_once_in_5_000_times_at_most() {
        let recent = filled(ROTATION.into());
        let asked = 200_000;
        let mistakes = (100_000..100_000 + asked).filter(|other| recent.contains(Sequence(*other))).count();
        assert!((1..=asked / 5_000).contains(&(mistakes as u64)), "{mistakes} of {asked}");
    }

    #[test]
    fn an_insertion_is_taken_back_exactly_also_over_a_rotation() {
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
