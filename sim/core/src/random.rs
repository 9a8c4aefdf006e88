//! Random values that do not depend on call order, so that removing a message or fault from a plan leaves all
//! other values unchanged.
//!
//! Each value is a hash of the plan's seed, a *purpose* such as latency, and an *identity*: the numbers that
//! name its subject, such as one frame. Golden tests pin the hash, because changing it would change every
//! run.

/// What a random value is used for. Values for different purposes are independent, even with the same
/// identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Purpose {
    /// A frame's latency on its link.
    Latency = 1,
    /// Whether a frame is lost.
    Loss = 2,
    /// Whether a frame is delivered twice.
    Duplicate = 3,
    /// How much later the second delivery is.
    DuplicateLatency = 4,
    /// The latency of a credit, with which a receiver allows the sender another frame.
    CreditLatency = 5,
    /// The latency of a delivery notice, which reports to the sender that a frame has arrived.
    NoticeLatency = 6,
    /// Whether an unflushed change survives a power failure.
    DiskSurvival = 7,
    /// How long a disk operation takes.
    DiskLatency = 8,
    /// Which part of an interrupted operation took effect.
    DiskPartly = 9,
    /// Which sector turns bad.
    DiskSector = 10,
    /// Which bit flips.
    DiskBit = 11,
    /// When the kernel writes back.
    DiskWriteBack = 12,
    /// Any choice made while generating a plan.
    Generate = 16,
    /// The fate of a disk operation that is in flight when its node crashes.
    DiskUnderWay = 17,
    /// Any random value that a node's program requests.
    Program = 18,
}

/// The source of all random values in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RandomSource {
    seed: u64,
}

/// The hashed subject of a random value, such as one copy of one message on one link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Identity(u64);

/// One random value. Use it for only one decision, because two decisions from the same value are correlated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RandomValue(u64);

/// 2^64 divided by the golden ratio: the increment of SplitMix64, which spreads small numbers over all 64
/// bits.
const GOLDEN_GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

/// Odd constants with well-mixed bits. XORing them into the operands of [`fold_multiply`] keeps small inputs,
/// such as 0, from giving a small product.
const SALTS: [u64; 4] =
    [0xa076_1d64_78bd_642f, 0xe703_7ed1_a0b4_28db, 0x8ebc_6af0_9c88_c6e3, 0x5899_65cc_7537_4cc3];

/// XORs the high and low halves of the 128-bit product, so that every input bit affects every output bit.
const fn fold_multiply(a: u64, b: u64) -> u64 {
    let product = (a as u128) * (b as u128);
    (product as u64) ^ ((product >> 64) as u64)
}

/// The finaliser of SplitMix64: a bijection in which every bit of `x` reaches every bit of the result.
const fn avalanche(mut x: u64) -> u64 {
    x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

impl RandomSource {
    /// Creates the source for a run with this seed (`Plan::seed`).
    pub const fn new(seed: u64) -> Self {
        Self { seed: avalanche(seed.wrapping_add(GOLDEN_GAMMA)) }
    }

    /// Hashes the numbers that identify a subject, such as a node and a sequence number, into an identity.
    /// The number of words is part of the hash.
    #[inline]
    pub const fn identity<const N: usize>(self, words: [u64; N]) -> Identity {
        let mut state = self.seed ^ (N as u64).wrapping_mul(SALTS[3]);
        // Absorb the words in pairs, and then the last one if their number is odd.
        let mut index = 0;
        while index + 1 < N {
            state = fold_multiply(words[index] ^ SALTS[0], words[index + 1] ^ state);
            index += 2;
        }
        if index < N {
            state = fold_multiply(words[index] ^ SALTS[1], state ^ SALTS[2]);
        }
        Identity(state)
    }

    /// The random value for `purpose` and the identity of `words`.
    #[inline]
    pub const fn draw<const N: usize>(self, purpose: Purpose, words: [u64; N]) -> RandomValue {
        self.identity(words).draw(purpose)
    }
}

impl Identity {
    /// Extends the identity by one word, for subjects whose words are not all known at once.
    #[inline]
    #[must_use]
    pub const fn with(self, word: u64) -> Self {
        Self(fold_multiply(word ^ SALTS[2], self.0 ^ SALTS[3]))
    }

    /// The random value for `purpose`.
    #[inline]
    pub const fn draw(self, purpose: Purpose) -> RandomValue {
        let purpose_offset = (purpose as u64).wrapping_mul(GOLDEN_GAMMA);
        RandomValue(avalanche(self.0.wrapping_add(purpose_offset)))
    }
}

impl RandomValue {
    /// All 64 bits.
    #[inline]
    pub const fn bits(self) -> u64 {
        self.0
    }

    /// A number below `bound`, computed by a multiplication and a shift. Its bias is at most `bound / 2^64`.
    ///
    /// # Panics
    /// If `bound` is 0.
    #[inline]
    pub const fn below(self, bound: u64) -> u64 {
        assert!(bound > 0, "nothing is below zero");
        (((self.0 as u128) * (bound as u128)) >> 64) as u64
    }

    /// A number from `low` to `high`, inclusive.
    ///
    /// # Panics
    /// If `low` is above `high`.
    #[inline]
    pub const fn between(self, low: u64, high: u64) -> u64 {
        assert!(low <= high, "a range runs upwards");
        match (high - low).checked_add(1) {
            Some(span) => low + self.below(span),
            // The range covers every `u64`.
            None => self.0,
        }
    }

    /// Returns true with a probability of `per_mille` in 1,000: never at 0, and always at 1,000 or more.
    #[inline]
    pub(crate) const fn chance_per_mille(self, per_mille: u16) -> bool {
        self.below(1_000) < per_mille as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const ALL_PURPOSES: [Purpose; 15] = [
        Purpose::Latency,
        Purpose::Loss,
        Purpose::Duplicate,
        Purpose::DuplicateLatency,
        Purpose::CreditLatency,
        Purpose::NoticeLatency,
        Purpose::DiskSurvival,
        Purpose::DiskLatency,
        Purpose::DiskPartly,
        Purpose::DiskSector,
        Purpose::DiskBit,
        Purpose::DiskWriteBack,
        Purpose::Generate,
        Purpose::DiskUnderWay,
        Purpose::Program,
    ];

    #[test]
    fn the_mixing_function_gives_pinned_values() {
        let source = RandomSource::new(7);
        let values = [
            source.draw(Purpose::Latency, []).bits(),
            source.draw(Purpose::Latency, [1]).bits(),
            source.draw(Purpose::Loss, [1, 2]).bits(),
            source.draw(Purpose::DiskSurvival, [1, 2, 3]).bits(),
            source.draw(Purpose::DiskLatency, [1, 2, 3, 4, 5, 6]).bits(),
            RandomSource::new(u64::MAX).draw(Purpose::Generate, [u64::MAX; 6]).bits(),
            source.identity([1, 2]).with(3).draw(Purpose::DiskSurvival).bits(),
        ];
        // These values come from an independent implementation in another language.
        assert_eq!(
            values,
            [
                0xb8b4_c297_7eab_ce45,
                0x8887_c739_b067_51f8,
                0x6ce9_93d3_c862_3d68,
                0x8fba_2b1f_d285_a9d5,
                0x8f39_a3df_f5ae_940f,
                0x40e0_e62e_63d2_de62,
                0xceb0_96f7_979b_6253
            ]
        );
    }

    #[test]
    fn each_purpose_gives_a_different_value() {
        let identity = RandomSource::new(1).identity([0, 0, 0]);
        let distinct: std::collections::BTreeSet<u64> =
            ALL_PURPOSES.iter().map(|purpose| identity.draw(*purpose).bits()).collect();
        assert_eq!(distinct.len(), ALL_PURPOSES.len());
    }

    #[test]
    fn the_word_count_is_part_of_an_identity() {
        let source = RandomSource::new(1);
        assert_ne!(source.identity([0]), source.identity([0, 0]));
        assert_ne!(source.identity([0, 0]), source.identity([0, 0, 0]));
        assert_ne!(source.identity([]), source.identity([0]));
    }

    #[test]
    fn small_neighbouring_identities_fill_the_range_evenly() {
        let source = RandomSource::new(3);
        let mut buckets = [0u32; 16];
        for node in 0..64 {
            for sequence in 0..1_000 {
                let value = source.draw(Purpose::Latency, [node, 3, sequence]);
                buckets[usize::try_from(value.below(16)).unwrap()] += 1;
            }
        }
        // 64,000 values give 4,000 per bucket, with a standard deviation of 61. Allow six standard
        // deviations.
        assert!(buckets.iter().all(|count| count.abs_diff(4_000) < 370), "{buckets:?}");
    }

    #[test]
    fn chances_match_their_probability_and_are_exact_at_0_and_1000() {
        let source = RandomSource::new(11);
        let hits_in_10_000 = |per_mille| {
            let values = (0..10_000u64).map(|trial| source.draw(Purpose::Loss, [trial]));
            values.filter(|value| value.chance_per_mille(per_mille)).count()
        };
        assert_eq!(hits_in_10_000(0), 0);
        assert_eq!(hits_in_10_000(1_000), 10_000);
        // The standard deviation is 43. Allow six standard deviations.
        assert!(hits_in_10_000(250).abs_diff(2_500) < 260, "{}", hits_in_10_000(250));
    }

    #[test]
    fn flipping_any_bit_of_any_word_flips_about_half_the_output_bits() {
        let source = RandomSource::new(5);
        let words = [17u64, 4, 990, 2, 0, 1];
        let before = source.draw(Purpose::Latency, words).bits();
        let mut flipped = 0;
        for word in 0..words.len() {
            for bit in 0..64 {
                let mut other = words;
                other[word] ^= 1 << bit;
                let changed = (before ^ source.draw(Purpose::Latency, other).bits()).count_ones();
                // About 32 bits change, with a standard deviation of 4. Allow six standard deviations.
                assert!(changed > 8, "word {word} bit {bit} moved {changed} bits");
                flipped += changed;
            }
        }
        let input_bits = 64 * words.len() as u32;
        let mean_flipped = flipped / input_bits;
        assert!(mean_flipped.abs_diff(32) <= 1, "{mean_flipped} of 64 on average");
    }

    proptest! {
        #[test]
        fn below_and_between_stay_in_range(seed: u64, word: u64, a: u64, b: u64) {
            let value = RandomSource::new(seed).draw(Purpose::Latency, [word]);
            let (low, high) = (a.min(b), a.max(b));
            prop_assert!(value.below(high.max(1)) < high.max(1));
            let within = value.between(low, high);
            prop_assert!(low <= within && within <= high);
        }
    }
}
