//! [`Item`], the input of a filter, and the hash from which this crate derives nonces and random numbers.

/// One arrival of a message. A duplicate has the same position, number, epoch, timestamp and nonce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Item {
    /// The message's index in its epoch. Equal to `number`, except that it never wraps.
    pub position: u64,
    /// The sequence number on the wire.
    pub number: u64,
    /// The number of times that numbering has restarted, as it does with a new key.
    pub epoch: u32,
    /// The sender's timestamp in milliseconds. 0 unless the promise has a lifetime.
    pub issued_ms: u64,
    /// The receiver's clock in milliseconds. 0 unless the promise has a lifetime.
    pub now_ms: u64,
    /// Whether the signature or tag is valid. Always true unless the promise includes forged items.
    pub authentic: bool,
}

impl Item {
    /// An authentic item with this number, in epoch 0 and at time 0.
    pub const fn new(number: u64) -> Self {
        Self { position: number, number, epoch: 0, issued_ms: 0, now_ms: 0, authentic: true }
    }

    /// A pseudorandom nonce derived from the position and the epoch. Different senders use the same nonces.
    ///
    /// # Panics
    /// If `N` is less than 8, because such short nonces collide. Use `number` instead.
    pub fn nonce<const N: usize>(&self) -> [u8; N] {
        assert!(N >= 8, "a nonce of {} bytes can collide: use the item's number", N);
        // The rotations put the epoch at bit 48 and the chunk index at bit 56, above most positions.
        let message_key = self.position ^ u64::from(self.epoch).rotate_right(16);
        let mut nonce = [0; N];
        for (chunk_index, chunk) in (0u64..).zip(nonce.chunks_mut(8)) {
            let hash = hash64(message_key ^ chunk_index.rotate_right(8)).to_le_bytes();
            chunk.copy_from_slice(&hash[..chunk.len()]);
        }
        nonce
    }
}

/// A bijective 64-bit hash (the `SplitMix64` finalizer).
pub(crate) const fn hash64(value: u64) -> u64 {
    let value = value.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let value = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    value ^ (value >> 31)
}
