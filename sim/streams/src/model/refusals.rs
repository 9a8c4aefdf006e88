//! The engine's reasons for refusing a call.

use groundhog_core::invariants::refusal_kinds::refusal_kinds;

refusal_kinds! {
    Persistence = "persistence",
    StorageUnavailable = "storage-unavailable",
    StreamUnavailable = "stream-unavailable",
    StreamCapacityExceeded = "stream-capacity-exceeded",
    SequenceExhausted = "sequence-exhausted",
    Stale = "stale",
    Fork = "fork",
    MessageRateExhausted = "message-rate-exhausted",
    ByteRateExhausted = "byte-rate-exhausted",
    QuotaTableCapacityExhausted = "quota-table-capacity-exhausted",
    Expired = "expired",
    Spent = "spent",
    Forgotten = "forgotten",
    FromTheFuture = "from-the-future",
    DelegationExpired = "delegation-expired",
    DelegationNotYet = "delegation-not-yet",
    TooManyMessages = "too-many-messages",
    PeerFull = "peer-full",
    ReassemblyFull = "reassembly-full",
}

/// The stream's record cannot be restored.
pub const UNAVAILABLE: &str = RefusalKind::StreamUnavailable.id();

/// A new stream finds its table full, or its introducer at a limit.
pub const CAPACITY: &str = RefusalKind::StreamCapacityExceeded.id();

/// The transaction reached its admission too late.
pub const SPENT: &str = RefusalKind::Spent.id();

/// The watermark covers the transaction.
pub const FORGOTTEN: &str = RefusalKind::Forgotten.id();
