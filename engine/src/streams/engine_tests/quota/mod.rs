//! Tests of the quota at admission. This file has the helpers that they share.
//!
//! Each origin has a message bucket and a byte bucket per class, which refill by the monotonic clock. That
//! clock moves only when a test sets it.

mod charges;
mod rollback;

use crate::bugs::Bugs;
use crate::streams::engine::tests::TestNode;
use crate::streams::quota::{LaneQuota, QuotaConfig};
use crate::streams::{StreamsConfig, fixtures};
use crate::units::MonotonicNs;

/// Allows bursts of 2 messages and 100 bytes, refills 1 message and 10 bytes per second, and tracks at most
/// 2 origins.
const SMALL_QUOTA: LaneQuota =
    LaneQuota { messages_per_s: 1, message_burst: 2, bytes_per_s: 10, byte_burst: 100, records: 2 };

/// A configuration with the same `limits` for each of the four classes.
fn config_with_quota(limits: LaneQuota) -> StreamsConfig {
    let quota = Some(QuotaConfig::new([limits; 4]).unwrap());
    StreamsConfig { quota, ..fixtures::config(Bugs::NONE) }
}

/// The data length of a `transaction_from`: its kind and one byte of content.
const DATA_BYTES: u64 = 2;

const NS_PER_MS: u64 = 1_000_000;

fn set_monotonic_ms(node: &TestNode, ms: u64) {
    node.machine.set_monotonic(MonotonicNs(ms * NS_PER_MS));
}
