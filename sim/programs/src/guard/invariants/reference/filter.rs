//! A copy of the guard's Bloom filter of accepted sequences. The reference model uses it only to confirm a false
//! positive. That is rare, so the filter is rebuilt for each query.
//!
//! The guard may use any hash function, so the model takes that from the engine, and checks that it spreads well.

use groundhog_core::sorted::SortedSet;
use groundhog_engine::guard::recent::bit_indexes;
use groundhog_engine::units::Sequence;

/// A sequence sets 7.7 new bits on average until a filter of the documented size is full, and more in an emptier one.
const MIN_BITS_PER_SEQUENCE: usize = 7;

/// Whether a filter that holds `inserted` may report `sequence` as present.
pub(super) fn may_contain(inserted: &[u64], sequence: u64) -> bool {
    let set_bits: SortedSet<u32> =
        inserted.iter().flat_map(|sequence| bit_indexes(Sequence(*sequence))).collect();
    set_bits.len() >= MIN_BITS_PER_SEQUENCE * inserted.len()
        && bit_indexes(Sequence(sequence)).iter().all(|bit| set_bits.contains(bit))
}
