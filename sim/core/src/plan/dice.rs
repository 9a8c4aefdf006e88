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
#[doc(hidden)]
pub struct Dice {
    rng: ChaCha8Rng,
    /// The time and target that were chosen in advance for the one fault or burst that this stream generates.
    /// It is set only in a scenario with steady traffic.
    pub aim: Option<Aim>,
}

impl Dice {
    /// Creates the stream for one seed and purpose. `index` distinguishes streams of the
    /// same purpose.
    pub fn new(seed: u64, purpose: &str, index: u64) -> Self {
        let key = Sha256::new()
            .chain_update(b"groundhog plan\0")
            .chain_update(seed.to_le_bytes())
            .chain_update(index.to_le_bytes())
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
        // This is 2^64 mod `bound`. Rejecting that many values leaves a multiple of `bound`, which avoids
        // modulo bias.
        let rejected_below = bound.wrapping_neg() % bound;
        loop {
            let bits = self.bits();
            if bits >= rejected_below {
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
            // The range covers every `u64`.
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

    /// Picks a value from `(value, weight)` pairs, with a probability proportional to its weight.
    ///
    /// # Panics
    /// If the weights sum to 0.
    pub fn weighted<T: Copy>(&mut self, items: &[(T, u32)]) -> T {
        let total = items.iter().map(|(_, weight)| u64::from(*weight)).sum();
        let mut remaining = self.below(total);
        for (item, weight) in items {
            match remaining.checked_sub(u64::from(*weight)) {
                Some(rest) => remaining = rest,
                None => return *item,
            }
        }
        unreachable!("the draw is below the sum of the weights")
    }

    /// Shuffles `items` uniformly (Fisher-Yates).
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
    /// Uniform from the first value to the second, both included.
    Between(i64, i64),
    /// A choice among `(value, weight)` pairs.
    OneOf(Vec<(i64, u32)>),
}

impl Draw {
    /// Samples the distribution.
    pub fn roll(&self, dice: &mut Dice) -> i64 {
        match self {
            Self::Fixed(value) => *value,
            Self::Between(min, max) => {
                // The difference can exceed `i64::MAX`, but always fits into a `u64`.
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
        let first_bits = |seed, purpose, index| Dice::new(seed, purpose, index).bits();
        assert_eq!(first_bits(1, "load", 0), first_bits(1, "load", 0));
        assert_ne!(first_bits(1, "load", 0), first_bits(2, "load", 0));
        assert_ne!(first_bits(1, "load", 0), first_bits(1, "clock", 0));
        assert_ne!(first_bits(1, "load", 0), first_bits(1, "load", 1));
    }

    #[test]
    fn samples_stay_within_their_bounds_and_reach_them() {
        const SAMPLES: usize = 200;
        const ZERO_WEIGHT_VALUE: i64 = 100;
        let mut dice = Dice::new(3, "test", 0);
        let constant = Draw::Fixed(-4);
        let small_range = Draw::Between(-2, 2);
        let full_range = Draw::Between(i64::MIN, i64::MAX);
        let choice = Draw::OneOf(vec![(9, 1), (7, 3), (ZERO_WEIGHT_VALUE, 0)]);
        for draw in [&constant, &small_range, &full_range, &choice] {
            let (min, max) = draw.bounds();
            assert!((0..SAMPLES).all(|_| (min..=max).contains(&draw.roll(&mut dice))), "{draw:?}");
        }
        let mut sampled: Vec<i64> = (0..SAMPLES).map(|_| small_range.roll(&mut dice)).collect();
        sampled.sort_unstable();
        sampled.dedup();
        assert_eq!(sampled, [-2, -1, 0, 1, 2]);
        assert!(
            (0..SAMPLES).all(|_| choice.roll(&mut dice) != ZERO_WEIGHT_VALUE),
            "a weight of 0 is never drawn"
        );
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
