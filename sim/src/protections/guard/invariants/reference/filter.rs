//! A copy of the guard's Bloom filter of accepted sequences, with the documented size. The reference model
//! uses it only to confirm a false positive. That is rare, so the filter is rebuilt for each query.

use sha2::{Digest, Sha256};

const BITS: u64 = 143_776;
const HASHES: u64 = 10;

/// The bits that represent a sequence. They come from double hashing with the first two 64-bit words of its
/// SHA-256.
fn bit_indexes(sequence: u64) -> impl Iterator<Item = u64> {
    let digest = Sha256::digest(sequence.to_be_bytes());
    let (words, _) = digest[..].as_chunks();
    let first = u64::from_be_bytes(words[0]);
    let step = u64::from_be_bytes(words[1]);
    (0..HASHES).map(move |hash_number| first.wrapping_add(hash_number.wrapping_mul(step)) % BITS)
}

/// Whether a filter that holds `inserted` reports `sequence` as present.
pub(super) fn may_contain(inserted: &[u64], sequence: u64) -> bool {
    let mut is_set = vec![false; BITS as usize];
    for bit in inserted.iter().copied().flat_map(bit_indexes) {
        is_set[bit as usize] = true;
    }
    bit_indexes(sequence).all(|bit| is_set[bit as usize])
}
