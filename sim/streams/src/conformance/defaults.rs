//! `streams/defaults`: the engine's defaults and fixed limits are the documented ones.
//!
//! Scenarios reach most of these limits. This comparison also covers those that are too large to reach
//! cheaply.

use super::Auditor;
use crate::model::lifespan::{CLOCK_TOLERANCE_MS, RELAY_INBOX_MAX_MS};
use crate::model::specified;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::identity::signing::Crypto;
use groundhog_engine::identity::{Did, NetworkId, delegation};
use groundhog_engine::store::{self, StoreConfig};
use groundhog_engine::streams::chunks::{self, ReassemblyLimits};
use groundhog_engine::streams::references;
use groundhog_engine::streams::slots::SlotLimits;
use groundhog_engine::streams::{Storage, StreamsConfig, inbox, lanes, transaction};

/// Compares every default and fixed limit of the engine with its documented value.
pub fn check(auditor: &Auditor) {
    check_configuration(&StreamsConfig::new(NetworkId(1), Did([0; 20])), auditor);
    auditor.compare(
        "the default reassembly limit (DEFAULT)",
        ReassemblyLimits::DEFAULT,
        specified::REASSEMBLY,
    );
    // The number of slots depends on how many successors a node keeps on the ring.
    for successors in [0, 15, u8::MAX] {
        let slots = SlotLimits::for_successors(successors);
        auditor.compare("the slot limit for a successor list", slots, specified::slots(successors));
    }
    for (subject, actual, expected) in [
        ("the default store budget", StoreConfig::default().capacity_bytes, specified::STORE_BUDGET_BYTES),
        (
            "the default lifetime (DEFAULT_LIFETIME_MS)",
            transaction::DEFAULT_LIFETIME_MS,
            specified::DEFAULT_LIFETIME_MS,
        ),
        ("the longest lifetime (LIFETIME_MAX_MS)", transaction::LIFETIME_MAX_MS, specified::MAX_LIFETIME_MS),
        ("the clock tolerance (CLOCK_TOLERANCE_MS)", delegation::CLOCK_TOLERANCE_MS, CLOCK_TOLERANCE_MS),
        (
            "the longest stay in a relay inbox (RELAY_INBOX_MAX_MS)",
            groundhog_engine::streams::transaction::RELAY_INBOX_MAX_MS,
            RELAY_INBOX_MAX_MS,
        ),
        ("the delivery timeout (DELIVERY_BOUND_MS)", references::DELIVERY_BOUND_MS, 25_000),
    ] {
        auditor.compare(subject, actual, expected);
    }
    for (subject, actual, expected) in [
        (
            "the size limit of a transaction's data (DATA_MAX_BYTES)",
            transaction::DATA_MAX_BYTES,
            specified::MAX_MESSAGE_BYTES,
        ),
        (
            "the size limit of a chunked message (MESSAGE_MAX_BYTES)",
            chunks::MESSAGE_MAX_BYTES,
            specified::MAX_MESSAGE_BYTES,
        ),
        ("the smallest chunk (CHUNK_DATA_MIN_BYTES)", chunks::CHUNK_DATA_MIN_BYTES, 1_024),
        ("the largest frame (FRAME_MAX_BYTES)", lanes::FRAME_MAX_BYTES, 65_536),
        ("a lane's credit (RECEIVE_CREDIT_FRAMES)", lanes::RECEIVE_CREDIT_FRAMES as usize, 16),
        ("the size of a sender's reference table (SENT_MAX)", references::SENT_MAX, 64),
        ("the size of a receiver's reference table (RECEIVED_MAX)", references::RECEIVED_MAX, 128),
        ("the number of carriers per mail", inbox::copies(Bugs::NONE), 3),
        (
            "the batch limit (BATCH_LIMIT)",
            groundhog_engine::commit::BATCH_LIMIT,
            specified::BATCH_LIMIT as usize,
        ),
        (
            "the number of concurrent files (CONCURRENT_FILES)",
            store::CONCURRENT_FILES,
            specified::CONCURRENT_FILES as usize,
        ),
    ] {
        auditor.compare(subject, actual, expected);
    }
}

fn check_configuration(config: &StreamsConfig, auditor: &Auditor) {
    let storage = Storage::Authoritative { capacity_bytes: specified::STORE_BUDGET_BYTES };
    auditor.compare("the default storage", config.storage, storage);
    auditor.compare("the default signature scheme", [config.crypto, Crypto::default()], [Crypto::Ed25519; 2]);
    auditor.compare("the default table capacity", config.capacity, specified::STREAM_CAPACITY as usize);
    auditor.compare("the default quota", config.quota, specified::QUOTA.config().ok());
    auditor.compare("the default slot limit", config.slots, specified::SLOTS);
    auditor.compare("the default lease length", config.lease_length, specified::LEASE_LENGTH);
    auditor.compare("the default custody", config.custody_entries, specified::CUSTODY_ENTRIES);
    auditor.compare(
        "the default retention",
        config.retention_ms,
        groundhog_core::invariants::retention::RETENTION_MS,
    );
    auditor.compare("the default lane window", config.lane_window, specified::LANE_WINDOW);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conformance::Component;
    use crate::conformance::audit::violated_by;
    use std::num::NonZero;

    #[test]
    fn a_changed_default_is_a_violation() {
        assert_eq!(violated_by(Component::Defaults, |auditor| check(&auditor)), Vec::<&str>::new());
        let mut config = StreamsConfig::new(NetworkId(1), Did([0; 20]));
        // The documented default is 64.
        config.custody_entries = NonZero::new(32).unwrap();
        let violated = violated_by(Component::Defaults, |auditor| check_configuration(&config, &auditor));
        assert_eq!(violated, ["streams/defaults"]);
    }
}
