//! Seeded random streams for plan generation, and the distributions of scenario keys.
//!
//! A stream depends only on its seed, purpose and index, so sampling more from one stream does not change
//! another.

use super::series::Aim;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use sha2::{Digest, Sha256};

/// A stream of random integers.
#[derive(Debug)]
pub struct Dice {
    rng: ChaCha8Rng,
    /// With steady traffic: when and where the fault or burst of this stream strikes.
    pub(crate) aim: Option<Aim>,
}

impl Dice {
    /// Creates the stream for one seed and purpose. `place` is an index that distinguishes streams of the
    /// same purpose.
    pub fn new(seed: u64, purpose: &str, place: u64) -> Self {
        let key = Sha256::new()
            .chain_update(b"groundhog plan\0")
            .chain_update(seed.to_le_bytes())
            .chain_update(place.to_le_bytes())
            .chain_update(purpose.as_bytes())
            .finalize();
        Self { rng: ChaCha8Rng::from_seed(key.into()), aim: None }
    }

    /// 64 random bits.
    pub fn bits(&mut self) -> u64 {
        self.rng.next_u64()
    }

    /// A uniform integer below `bound`.
    ///
    /// # Panics
    /// If `bound` is 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        assert!(bound > 0, "the bound must be positive");
        // Reject the lowest `skip` of the 2^64 values, to avoid modulo bias.
        let skip = bound.wrapping_neg() % bound;
        loop {
            let bits = self.bits();
            if bits >= skip {
                return bits % bound;
            }
        }
    }

    /// A uniform integer in `min..=max`.
    ///
    /// # Panics
    /// If `min > max`.
    pub fn between(&mut self, min: u64, max: u64) -> u64 {
        assert!(min <= max, "no integer lies between {min} and {max}");
        match (max - min).checked_add(1) {
            Some(span) => min + self.below(span),
            None => self.bits(),
        }
    }

    /// Returns `true` with probability `per_mille / 1000`.
    pub fn per_mille(&mut self, per_mille: u64) -> bool {
        self.below(1_000) < per_mille
    }

    /// Picks one of `items` uniformly. Returns `None` if there are none.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        if items.is_empty() { None } else { Some(&items[self.below(items.len() as u64) as usize]) }
    }

    /// One of `items` by weight.
    ///
    /// # Panics
    /// If the weights sum to 0.
    pub fn weighted<T: Copy>(&mut self, items: &[(T, u32)]) -> T {
        let total = items.iter().map(|(_, weight)| u64::from(*weight)).sum();
        let mut left = self.below(total);
        for (item, weight) in items {
            match left.checked_sub(u64::from(*weight)) {
                Some(rest) => left = rest,
                None => return *item,
            }
        }
        unreachable!("the draw is below the sum of the weights")
    }

    /// Shuffles `items` uniformly.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.below(last as u64 + 1) as usize);
        }
    }
}

/// The value of a scenario key: a constant or a distribution.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Draw {
    /// A constant.
    Fixed(i64),
    /// Uniform over an inclusive range.
    Between(i64, i64),
    /// A weighted choice.
    OneOf(Vec<(i64, u32)>),
}

impl Draw {
    /// Samples the distribution.
    #[doc(hidden)]
    pub fn roll(&self, dice: &mut Dice) -> i64 {
        match self {
            Self::Fixed(value) => *value,
            Self::Between(min, max) => {
                let span = max.wrapping_sub(*min).cast_unsigned();
                min.wrapping_add(dice.between(0, span).cast_signed())
            }
            Self::OneOf(items) => dice.weighted(items),
        }
    }

    /// The least and the greatest value.
    pub fn bounds(&self) -> (i64, i64) {
        match self {
            Self::Fixed(value) => (*value, *value),
            Self::Between(min, max) => (*min, *max),
            Self::OneOf(items) => {
                let values = items.iter().map(|(value, _)| *value);
                (values.clone().min().unwrap_or(0), values.max().unwrap_or(0))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_depends_on_seed_purpose_and_index() {
        let first = |seed, purpose, place| Dice::new(seed, purpose, place).bits();
        assert_eq!(first(1, "load", 0), first(1, "load", 0));
        assert_ne!(first(1, "load", 0), first(2, "load", 0));
        assert_ne!(first(1, "load", 0), first(1, "clock", 0));
        assert_ne!(first(1, "load", 0), first(1, "load", 1));
    }

    #[test]
    fn draws_stay_within_their_bounds_and_reach_them() {
        let mut dice = Dice::new(3, "test", 0);
        let draws = [
            Draw::Fixed(-4),
            Draw::Between(-2, 2),
            Draw::Between(i64::MIN, i64::MAX),
            Draw::OneOf(vec![(9, 1), (7, 3), (100, 0)]),
        ];
        for draw in &draws {
            let (min, max) = draw.bounds();
            assert!((0..200).all(|_| (min..=max).contains(&draw.roll(&mut dice))), "{draw:?}");
        }
        let mut seen: Vec<i64> = (0..200).map(|_| draws[1].roll(&mut dice)).collect();
        seen.sort_unstable();
        seen.dedup();
        assert_eq!(seen, [-2, -1, 0, 1, 2]);
        assert!((0..200).all(|_| draws[3].roll(&mut dice) != 100), "a weight of 0 is never drawn");
    }

    #[test]
    fn a_shuffle_keeps_every_item() {
        let mut items: Vec<u32> = (0..50).collect();
        Dice::new(1, "shuffle", 0).shuffle(&mut items);
        assert!(items.windows(2).any(|pair| pair[0] > pair[1]));
        items.sort_unstable();
        assert_eq!(items, (0..50).collect::<Vec<_>>());
    }
}
