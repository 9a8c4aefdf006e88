//! An upper bound on the memory of a registry. `tests/registry_memory.rs` checks it against the allocator.

/// An entry of the hash table of ids, with its control byte.
const ID_SLOT_BYTES: u64 = 34;

/// The same for signers.
const SIGNER_SLOT_BYTES: u64 = 49;

/// A key of 36 bytes in the index by expiry, if every node of that B-tree is as empty as it can be.
const INDEX_ENTRY_BYTES: u64 = 88;

/// The first nodes of the three indexes, and the readings of the clock.
const FIXED_BYTES: u64 = 2_048;

/// The most bytes that a registry allocates while it holds up to these numbers of ids and signers.
pub const fn max_memory_bytes(ids: u64, signers: u64) -> u64 {
    FIXED_BYTES + table_bytes(ids, ID_SLOT_BYTES) + table_bytes(signers, SIGNER_SLOT_BYTES)
}

const fn table_bytes(entries: u64, slot_bytes: u64) -> u64 {
    // A hash table can fill 7/8 of its slots. Removals leave tombstones, and to get rid of those it doubles
    // until the entries use at most half of that.
    let slots = (entries * 2 * 8).div_ceil(7).next_power_of_two();
    // While it doubles, the old table is allocated too.
    (slots + slots / 2) * slot_bytes + entries * INDEX_ENTRY_BYTES
}
