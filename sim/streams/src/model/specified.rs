//! The documented production limits. Checkers use these instead of the engine's constants, which they are
//! checking.

use crate::Quota;
use groundhog_engine::streams::chunks::ReassemblyLimits;
use groundhog_engine::streams::slots::SlotLimits;
use std::num::NonZero;

pub const STREAM_CAPACITY: u32 = 16_384;
pub const STORE_BUDGET_BYTES: u64 = 40 << 20;

/// The default and maximum lifetimes of a transaction.
pub const DEFAULT_LIFETIME_MS: u64 = 600_000;
pub const MAX_LIFETIME_MS: u64 = 6_000_000;

pub const MAX_MESSAGE_BYTES: usize = 60_000_000;
pub const MAX_RECORD_BYTES: u32 = 5_090;

/// The most calls or records that one batch takes.
pub const BATCH_LIMIT: u32 = 65_536;

/// The number of files that a batch writes concurrently.
pub const CONCURRENT_FILES: u64 = 32;

/// The slot limits for the default successor list, which has three entries.
pub const SLOTS: SlotLimits = slots(3);

/// The quota of each origin and class. `records` is the most streams per class that have token buckets.
pub const QUOTA: Quota = Quota {
    messages_per_s: 8,
    message_burst: 32,
    bytes_per_s: 4 << 20,
    byte_burst: 64 << 20,
    records: 1_024,
};

/// The limits on reassembling chunked messages. A `cost` is memory, and `slot_cost_bytes` is the overhead
/// that is charged for each buffered chunk. `tombstones` is the number of a peer's messages that are
/// remembered as complete.
pub const REASSEMBLY: ReassemblyLimits = ReassemblyLimits {
    pending_messages: 512,
    message_bytes: MAX_MESSAGE_BYTES,
    chunks: 58_594,
    chunk_bytes: 64_512,
    cost_bytes: 240_000_000,
    peer_cost_bytes: 67_500_032,
    slot_cost_bytes: 128,
    tombstones: 1_024,
};

/// The slot limits of a member of the Chord ring. It has two slots for each of its possible neighbours: the
/// entries of its finger table, its successors and its predecessor.
pub const fn slots(successors: u8) -> SlotLimits {
    const FINGERS: u16 = 160;
    const PREDECESSORS: u16 = 1;
    let slots = 2 * (FINGERS + successors as u16 + PREDECESSORS);
    SlotLimits { slots, floor: 32, pool: 3_328, inbox: 768, self_share: 1_024 }
}

pub(crate) const LEASE_LENGTH: NonZero<u64> = NonZero::new(64).unwrap();
pub(crate) const CUSTODY_ENTRIES: NonZero<usize> = NonZero::new(64).unwrap();
pub(crate) const LANE_WINDOW: NonZero<u64> = NonZero::new(8).unwrap();
