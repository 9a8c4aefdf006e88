//! Limits the rate at which an origin's messages are admitted, separately for each [`payer`].
//!
//! Each stream has a *record* of two in-memory token buckets: one counts messages and the other bytes. Each
//! *lane*, which here is a traffic class, has a bounded table of records. This file has the limits, errors
//! and counters; the tables are in [`OriginQuota`].
//!
//! In any period, a stream is admitted at most its burst plus its rate times the period. An admission takes
//! its tokens with a *reservation*, which can be undone exactly. A rejection consumes nothing. A restart
//! resets the quota, because it limits load and plays no part in replay protection.

mod eviction;
#[doc(hidden)]
pub mod lane;
#[cfg(test)]
mod tests;

pub(crate) use lane::QuotaEviction;
pub use lane::{OriginQuota, QuotaUndo};

use super::key::{Class, StreamKey};
use super::wire::put_number;
use crate::identity::Did;
use crate::units::MonotonicNs;

/// The minimum byte charge for a message with [`MessageLimit::Delegated`], which takes no message token. At
/// the default rates, this allows 256 such messages per second. The name is unrelated to delegated keys.
pub const DELEGATED_MIN_CHARGE_BYTES: u64 = 16_384;

/// The destination in the key of the quota that an origin has for all other nodes together.
const OTHER_NODES: Did = Did([0; 20]);

/// The key of the quota that pays for `stream` at the node `account`.
///
/// Any peer can bring copies of an origin's mail and lookups for other nodes, so those must not use the quota of
/// its messages for this one. They share one quota, or an origin could multiply it by naming many destinations.
pub(super) fn payer(stream: &StreamKey, account: Did) -> StreamKey {
    let destination = if stream.destination == account { account } else { OTHER_NODES };
    StreamKey { destination, ..*stream }
}

/// The limits of one lane. All of them are at least 1 in a [`QuotaConfig`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LaneQuota {
    /// Refill rate of the message bucket.
    pub messages_per_s: u64,
    /// Capacity of the message bucket.
    pub message_burst: u64,
    /// Refill rate of the byte bucket.
    pub bytes_per_s: u64,
    /// Capacity of the byte bucket. A longer message is never admitted.
    pub byte_burst: u64,
    /// The maximum number of streams that have buckets. To make room, a stream's record can be evicted only
    /// if both of its buckets are full.
    pub records: usize,
}

impl LaneQuota {
    /// The production limits, the same for every lane.
    pub const DEFAULT: LaneQuota = LaneQuota {
        messages_per_s: 8,
        message_burst: 32,
        bytes_per_s: 4 * 1_024 * 1_024,
        byte_burst: 64 * 1_024 * 1_024,
        records: 1_024,
    };
}

/// A limit is zero, which would refuse every message and is treated as a mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the quota of lane {lane} has {limit} = 0, so nothing would ever pass: set it to at least 1")]
pub struct ZeroLimit {
    /// The lane.
    pub lane: Class,
    /// The limit's name.
    pub limit: &'static str,
}

/// The limits of every lane, none of them zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaConfig {
    lanes: [LaneQuota; 4],
}

impl QuotaConfig {
    /// The production limits.
    pub const DEFAULT: QuotaConfig = QuotaConfig { lanes: [LaneQuota::DEFAULT; 4] };

    /// Limits for each lane, in the order of [`Class::ALL`].
    ///
    /// # Errors
    /// [`ZeroLimit`] names the first limit that is zero.
    pub fn new(lanes: [LaneQuota; 4]) -> Result<Self, ZeroLimit> {
        for (lane, limits) in Class::ALL.into_iter().zip(&lanes) {
            let limits_by_name = [
                ("messages_per_s", limits.messages_per_s),
                ("message_burst", limits.message_burst),
                ("bytes_per_s", limits.bytes_per_s),
                ("byte_burst", limits.byte_burst),
                ("records", limits.records as u64),
            ];
            if let Some((limit, _)) = limits_by_name.into_iter().find(|(_, value)| *value == 0) {
                return Err(ZeroLimit { lane, limit });
            }
        }
        Ok(Self { lanes })
    }

    /// Whether a message with this much data fits a full bucket.
    pub(super) fn can_ever_admit(&self, class: Class, data_bytes: u64) -> bool {
        data_bytes <= self.lanes[class.index()].byte_burst
    }
}

/// Whether an admission needs a message token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageLimit {
    /// The admission consumes one token of the message bucket.
    Enforced,
    /// The message's namespace limits its own message rate, so the message bucket is neither checked nor
    /// charged. The byte bucket is charged at least [`DELEGATED_MIN_CHARGE_BYTES`], and the table's capacity
    /// still applies.
    Delegated,
    /// The message is mail, which the node fetches at its own pace, and which the inbox and custody limit. A refusal
    /// would let its origin's direct messages make it stale. So it pays only for its bytes, and only if the table
    /// has room for its stream.
    Mail,
}

crate::named! {
    /// Why a message is over its origin's quota. Nothing of it was consumed.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
    #[expect(missing_docs, reason = "each message says what its fields are")]
    pub enum QuotaError {
        /// The message bucket is empty.
        #[error("{stream} has exhausted its message quota")]
        MessageRateExhausted { stream: StreamKey } = "message-rate-exhausted",
        /// The byte bucket holds less than the message costs.
        #[error("{stream} has {available_bytes} bytes of quota left, but the message costs {cost_bytes}")]
        ByteRateExhausted { stream: StreamKey, cost_bytes: u64, available_bytes: u64 } = "byte-rate-exhausted",
        /// The lane's table is full, and none of its buckets can be evicted.
        #[error("all {capacity} quota records of lane {lane} are in use")]
        TableCapacityExhausted { lane: Class, capacity: usize } = "quota-table-capacity-exhausted",
        /// The clock went backwards since the last refill, so the level cannot be computed.
        #[error("the monotonic clock went from {} ns back to {} ns", last_refill.0, now.0)]
        ClockRegressed { last_refill: MonotonicNs, now: MonotonicNs } = "quota-clock-regressed",
    }
}

/// Refusals by cause, each indexed by lane in the order of [`Class::ALL`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaCounters {
    /// Messages for which there was no message token.
    pub message_rate_exhausted: [u64; 4],
    /// Messages for which there were too few bytes.
    pub byte_rate_exhausted: [u64; 4],
    /// Messages of new streams for which the table had no room.
    pub table_capacity_exhausted: [u64; 4],
    /// Messages refused because the clock had gone backwards.
    pub arithmetic_failure: [u64; 4],
}

impl QuotaCounters {
    /// The counter for this refusal.
    pub const fn of(&mut self, lane: Class, error: &QuotaError) -> &mut u64 {
        let counter = match error {
            QuotaError::MessageRateExhausted { .. } => &mut self.message_rate_exhausted,
            QuotaError::ByteRateExhausted { .. } => &mut self.byte_rate_exhausted,
            QuotaError::TableCapacityExhausted { .. } => &mut self.table_capacity_exhausted,
            QuotaError::ClockRegressed { .. } => &mut self.arithmetic_failure,
        };
        &mut counter[lane.index()]
    }

    /// All refusals.
    #[cfg(test)]
    pub(in crate::streams) fn total(&self) -> u64 {
        let Self {
            message_rate_exhausted,
            byte_rate_exhausted,
            table_capacity_exhausted,
            arithmetic_failure,
        } = self;
        [message_rate_exhausted, byte_rate_exhausted, table_capacity_exhausted, arithmetic_failure]
            .into_iter()
            .flatten()
            .sum()
    }
}

/// One call of [`OriginQuota::reserve`] that changed the quota, or was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaCharge {
    /// The time of the call.
    pub at: MonotonicNs,
    /// The length of the transaction's data.
    pub data_bytes: u64,
    /// Whether a message token was needed.
    pub limit: MessageLimit,
    /// The [`QuotaError::id`] of the refusal; `None` if the message was charged.
    pub refused: Option<&'static str>,
}

/// Encodes a quota record: its key, the time of its last refill, and its bucket levels at that time in
/// billionths of a token. The result is never stored. It is hashed into the digest of the tables' state.
pub fn encode_record(key: &StreamKey, last_refill: MonotonicNs, messages: u128, bytes: u128) -> Vec<u8> {
    let mut out = Vec::with_capacity(128);
    // The digest also covers the streams' stored records. None of them begins with this byte.
    out.push(b'q');
    put_number(&mut out, u64::from(key.network_id.0));
    out.extend_from_slice(&key.origin.0);
    out.extend_from_slice(&key.destination.0);
    out.push(key.class as u8);
    put_number(&mut out, last_refill.0);
    out.extend_from_slice(&messages.to_le_bytes());
    out.extend_from_slice(&bytes.to_le_bytes());
    out
}
