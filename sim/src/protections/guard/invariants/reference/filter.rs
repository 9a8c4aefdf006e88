//! The documented Bloom filter. The model consults it only to confirm a false positive, which is rare.

use sha2::{Digest, Sha256};

const BITS: u64 = 143_776;
const HASHES: u64 = 10;

/// Double hashing with the first two words of the sequence's SHA-256.
fn bits(sequence: u64) -> impl Iterator<Item = u64> {
    let digest = Sha256::digest(sequence.to_be_bytes());
    let (words, _) = digest[..].as_chunks();
    let first = u64::from_be_bytes(words[0]);
    let step = u64::from_be_bytes(words[1]);
    (0..HASHES).map(move |hash| first.wrapping_add(hash.wrapping_mul(step)) % BITS)
}

/// Whether a filter that holds `inserted` reports `sequence` as present.
pub(super) fn matches(inserted: &[u64], sequence: u64) -> bool {
    let mut is_set = vec![false; BITS as usize];
    for bit in inserted.iter().copied().flat_map(bits) {
        is_set[bit as usize] = true;
    }
    bits(sequence).all(|bit| is_set[bit as usize])
}
