//! Helpers for the edge calls of the guard, and for the scripted cases of receipts.
//!
//! Honest nodes produce tidy input: small counters, unrelated ids, and times far from any limit. An *edge call* is one
//! that a node makes directly to its engine with input at those edges. The caller only chooses input, and the
//! reference model judges the result. The keys `probes` and `probe_floods` enable them.

use groundhog_core::plan::Dice;
use groundhog_core::program::Peer;
use groundhog_core::units::NodeId;

/// The node that makes the edge calls, so that their cost does not grow with the network.
pub(super) const EDGE_CALLER: NodeId = NodeId(1);

/// Bit widths at which an integer type, a variable-length encoding or a float runs out.
const WIDTHS: [u32; 11] = [7, 8, 14, 15, 16, 24, 31, 32, 53, 63, 64];

/// The argument of [`Peer::random`] that seeds the edge calls. No message or fault uses it.
const RANDOM_SEED_PURPOSE: u64 = u64::MAX;

/// A random number generator that is determined by the seed, the node, its current boot and `purpose`.
pub(super) fn boot_dice(peer: &Peer, purpose: &str) -> Dice {
    Dice::new(peer.random(RANDOM_SEED_PURPOSE), purpose, 0)
}

/// Picks one of `items` uniformly.
pub(super) fn one_of<T: Copy>(dice: &mut Dice, items: &[T]) -> T {
    *dice.pick(items).expect("there is at least one item")
}

/// Picks one of the [`WIDTHS`] up to `max_bits`, and returns the largest value of that width minus 0, 1 or 2.
pub(super) fn near_integer_limit(dice: &mut Dice, max_bits: u32) -> u64 {
    let widths = &WIDTHS[..WIDTHS.partition_point(|bits| *bits <= max_bits)];
    let width = one_of(dice, widths);
    let largest_value = u64::MAX >> (u64::BITS - width);
    largest_value - dice.below(3)
}

/// Flips one bit, most often in the first or the last byte.
pub(super) fn flip_bit(dice: &mut Dice, bytes: &mut [u8]) {
    let random_index = dice.below(bytes.len() as u64) as usize;
    let candidate_indices = [0, bytes.len() - 1, random_index];
    bytes[one_of(dice, &candidate_indices)] ^= 1 << dice.below(8);
}

/// One of many ids that differ only in their last four bytes.
pub(super) fn numbered_id<const N: usize>(number: u32) -> [u8; N] {
    const FILLER: u8 = 0xcd;
    let mut id = [FILLER; N];
    id[N - 4..].copy_from_slice(&number.to_be_bytes());
    id
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_width_up_to_the_limit_is_reached() {
        let mut dice = Dice::new(0, "test", 0);
        // The first eight widths are those up to 32 bits.
        for (max_bits, expected) in [(32, &WIDTHS[..8]), (64, &WIDTHS[..])] {
            // `ilog2() + 1` is the number of bits in a value. 500 samples are enough to hit every width.
            let widths: BTreeSet<u32> =
                (0..500).map(|_| near_integer_limit(&mut dice, max_bits).ilog2() + 1).collect();
            assert_eq!(Vec::from_iter(widths), expected);
        }
    }
}
