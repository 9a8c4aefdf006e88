//! Tests of the token buckets: their limits, their refill, and eviction from a full table.
//!
//! The default quota of a stream is 8 messages per second (one per 125 ms) with a burst of 32, and 4 MiB per
//! second with a burst of 64 MiB.

mod model;

use crate::identity::Did;
use crate::streams::key::{Class, NetworkId, StreamKey};
use crate::streams::quota::{
    DELEGATED_MIN_CHARGE_BYTES, LaneQuota, MessageLimit, OriginQuota, QuotaConfig, QuotaCounters, QuotaError,
    ZeroLimit,
};
use crate::units::MonotonicNs;
use proptest::prelude::*;

const SECOND_NS: u64 = 1_000_000_000;

/// The number of an origin's account.
#[derive(Clone, Copy)]
struct Origin(u64);

/// The length of a message.
#[derive(Clone, Copy)]
struct DataBytes(u64);

/// A transaction's maximum size. It nearly empties the default byte bucket, which needs over 14 s to recover.
const LARGEST_MESSAGE: DataBytes = DataBytes(60_000_000);

/// The origin's number is stored big-endian at the end of its DID, so keys sort by that number.
fn stream(Origin(origin): Origin, class: Class) -> StreamKey {
    let mut did = [0; 20];
    did[12..].copy_from_slice(&origin.to_be_bytes());
    StreamKey { network_id: NetworkId(1), origin: Did(did), destination: Did([9; 20]), class }
}

fn config(limits: LaneQuota) -> QuotaConfig {
    QuotaConfig::new([limits; 4]).unwrap()
}

fn at_ms(ms: u64) -> MonotonicNs {
    MonotonicNs(ms * 1_000_000)
}

/// Charges one application message. Returns "admitted", or the id of the refusal.
fn charge(
    quota: &mut OriginQuota,
    origin: Origin,
    DataBytes(bytes): DataBytes,
    now: MonotonicNs,
) -> &'static str {
    let (result, _) = quota.reserve(&stream(origin, Class::Application), bytes, MessageLimit::Enforced, now);
    result.map_or_else(|error| error.id(), |()| "admitted")
}

#[test]
fn an_idle_stream_may_send_a_burst_and_is_then_limited_to_its_rate() {
    let mut quota = OriginQuota::new(&QuotaConfig::DEFAULT);
    let admitted =
        (0..100).filter(|_| charge(&mut quota, Origin(1), DataBytes(10), at_ms(5_000)) == "admitted").count();
    assert_eq!(admitted, 32);
    // The next token arrives after exactly 125 ms.
    assert_eq!(charge(&mut quota, Origin(1), DataBytes(10), at_ms(5_124)), "message-rate-exhausted");
    assert_eq!(charge(&mut quota, Origin(1), DataBytes(10), at_ms(5_125)), "admitted");
    assert_eq!(charge(&mut quota, Origin(1), DataBytes(10), at_ms(5_125)), "message-rate-exhausted");
    assert_eq!(
        charge(&mut quota, Origin(2), DataBytes(10), at_ms(5_125)),
        "admitted",
        "another origin has its own buckets"
    );
}

#[test]
fn lanes_have_buckets_of_their_own() {
    let mut quota = OriginQuota::new(&QuotaConfig::DEFAULT);
    for class in Class::ALL {
        let mut reserve = || {
            let (result, _undo) =
                quota.reserve(&stream(Origin(1), class), 0, MessageLimit::Enforced, at_ms(1_000));
            result
        };
        assert!((0..32).all(|_| reserve().is_ok()), "{class}");
        assert!(reserve().is_err(), "{class}");
    }
}

#[test]
fn bytes_are_limited_too_and_the_message_limit_is_checked_first() {
    let limits = LaneQuota { message_burst: 2, byte_burst: 100, bytes_per_s: 10, ..LaneQuota::DEFAULT };
    let mut quota = OriginQuota::new(&config(limits));
    assert_eq!(charge(&mut quota, Origin(1), DataBytes(101), at_ms(1_000)), "byte-rate-exhausted");
    assert_eq!(quota.records(Class::Application), 0, "a first admission that is rejected leaves no record");
    assert_eq!(charge(&mut quota, Origin(1), DataBytes(100), at_ms(1_000)), "admitted");

    // Half a second later, the empty byte bucket has gained 5 bytes.
    let key = stream(Origin(1), Class::Application);
    let (result, _) = quota.reserve(&key, 6, MessageLimit::Enforced, at_ms(1_500));
    let expected = QuotaError::ByteRateExhausted { stream: key, cost_bytes: 6, available_bytes: 5 };
    assert_eq!(result, Err(expected));
    assert_eq!(
        charge(&mut quota, Origin(1), DataBytes(5), at_ms(1_500)),
        "admitted",
        "the refusal consumed nothing"
    );
    assert_eq!(
        charge(&mut quota, Origin(1), DataBytes(0), at_ms(1_500)),
        "admitted",
        "the message bucket had refilled to its burst of two"
    );
    // Now both buckets are empty, and the message limit is the one reported.
    assert_eq!(charge(&mut quota, Origin(1), DataBytes(1_000), at_ms(1_500)), "message-rate-exhausted");
}

#[test]
fn a_message_of_the_maximum_size_fits_a_full_bucket() {
    let mut quota = OriginQuota::new(&QuotaConfig::DEFAULT);
    assert_eq!(charge(&mut quota, Origin(1), LARGEST_MESSAGE, at_ms(0)), "admitted");
    assert_eq!(charge(&mut quota, Origin(1), LARGEST_MESSAGE, at_ms(0)), "byte-rate-exhausted");
}

/// A quota whose buckets hold one message token, and the bytes of three minimum charges.
fn quota_with_one_message_token() -> OriginQuota {
    let limits = LaneQuota {
        message_burst: 1,
        byte_burst: 3 * DELEGATED_MIN_CHARGE_BYTES,
        bytes_per_s: 1,
        ..LaneQuota::DEFAULT
    };
    OriginQuota::new(&config(limits))
}

#[test]
fn a_delegated_message_skips_only_the_message_bucket() {
    let mut quota = quota_with_one_message_token();
    let key = stream(Origin(1), Class::Application);
    for is_admitted in [true, true, true, false] {
        let (result, _) = quota.reserve(&key, 1, MessageLimit::Delegated, at_ms(1_000));
        assert_eq!(result.is_ok(), is_admitted, "each pays the minimum charge");
    }
}

#[test]
fn a_delegated_message_leaves_the_message_token_for_an_ordinary_message() {
    let mut quota = quota_with_one_message_token();
    let key = stream(Origin(1), Class::Application);
    let mut admits = |data_bytes, limit| {
        let (result, _undo) = quota.reserve(&key, data_bytes, limit, at_ms(1_000));
        result.is_ok()
    };
    assert!(admits(1_000, MessageLimit::Delegated));
    assert!(admits(500, MessageLimit::Enforced));
    assert!(!admits(0, MessageLimit::Enforced));
}

#[test]
fn a_clock_that_goes_backwards_lets_nothing_pass_and_changes_nothing() {
    let mut quota = OriginQuota::new(&QuotaConfig::DEFAULT);
    assert_eq!(charge(&mut quota, Origin(1), DataBytes(0), at_ms(2_000)), "admitted");
    let before: Vec<_> = quota.encoded().collect();
    assert_eq!(charge(&mut quota, Origin(1), DataBytes(0), at_ms(1_000)), "quota-clock-regressed");
    assert_eq!(quota.encoded().collect::<Vec<_>>(), before);
    assert_eq!(charge(&mut quota, Origin(1), DataBytes(0), at_ms(2_000)), "admitted");
}

#[test]
fn a_limit_of_zero_is_rejected() {
    let zero = |limit: &'static str| ZeroLimit { lane: Class::E2e, limit };
    let cases = [
        (LaneQuota { messages_per_s: 0, ..LaneQuota::DEFAULT }, zero("messages_per_s")),
        (LaneQuota { message_burst: 0, ..LaneQuota::DEFAULT }, zero("message_burst")),
        (LaneQuota { bytes_per_s: 0, ..LaneQuota::DEFAULT }, zero("bytes_per_s")),
        (LaneQuota { byte_burst: 0, ..LaneQuota::DEFAULT }, zero("byte_burst")),
        (LaneQuota { records: 0, ..LaneQuota::DEFAULT }, zero("records")),
    ];
    for (limits, expected) in cases {
        // E2e is the third lane.
        let lanes = [LaneQuota::DEFAULT, LaneQuota::DEFAULT, limits, LaneQuota::DEFAULT];
        assert_eq!(QuotaConfig::new(lanes), Err(expected));
        assert!(expected.to_string().contains("lane e2e"));
    }
}

#[test]
fn a_full_table_evicts_the_least_recently_refilled_full_bucket() {
    let limits = LaneQuota { records: 3, ..LaneQuota::DEFAULT };
    let mut quota = OriginQuota::new(&config(limits));
    assert_eq!(charge(&mut quota, Origin(1), LARGEST_MESSAGE, at_ms(0)), "admitted");
    assert_eq!(charge(&mut quota, Origin(3), DataBytes(0), at_ms(1_000)), "admitted");
    assert_eq!(charge(&mut quota, Origin(2), DataBytes(0), at_ms(1_000)), "admitted");
    // The table is full, and no record can be evicted: origins 2 and 3 regain their token only at 1,125 ms.
    assert_eq!(charge(&mut quota, Origin(4), DataBytes(0), at_ms(1_100)), "quota-table-capacity-exhausted");
    let origins_in_table = |quota: &OriginQuota| {
        let lane = &quota.lanes[Class::Application.index()];
        // The last byte of an origin's DID is its number.
        let mut origins: Vec<u8> = lane.buckets.keys().map(|key| key.origin.0[19]).collect();
        origins.sort_unstable();
        origins
    };
    assert_eq!(charge(&mut quota, Origin(4), DataBytes(0), at_ms(1_125)), "admitted");
    assert_eq!(origins_in_table(&quota), [1, 3, 4], "origin 1 has not refilled, and 2 sorts before 3");
    // After 16 s, even the byte bucket of origin 1 has refilled.
    assert_eq!(charge(&mut quota, Origin(5), DataBytes(0), at_ms(16_000)), "admitted");
    assert_eq!(origins_in_table(&quota), [3, 4, 5], "origin 1 is now the oldest that has refilled");
}

#[test]
fn a_flooded_table_admits_a_new_origin_within_one_refill_time() {
    let mut quota = OriginQuota::new(&QuotaConfig::DEFAULT);
    for origin in 0..1_024 {
        assert_eq!(charge(&mut quota, Origin(origin), LARGEST_MESSAGE, at_ms(1_000)), "admitted");
    }
    // The time that an empty byte bucket takes to refill, which is longer than for the message bucket.
    let refill_ns = 16 * SECOND_NS;
    assert_eq!(
        charge(&mut quota, Origin(5_000), DataBytes(1), at_ms(1_000)),
        "quota-table-capacity-exhausted"
    );
    assert_eq!(
        charge(&mut quota, Origin(5_000), DataBytes(1), MonotonicNs(SECOND_NS + refill_ns)),
        "admitted"
    );
    assert_eq!(quota.records(Class::Application), 1_024);
}

#[test]
fn refusals_are_counted_by_lane_and_reason() {
    let mut counters = QuotaCounters::default();
    let stream = stream(Origin(1), Class::Storage);
    let last_refill = at_ms(2_000);
    let now = at_ms(1_000);
    for error in [
        QuotaError::MessageRateExhausted { stream },
        QuotaError::MessageRateExhausted { stream },
        QuotaError::ByteRateExhausted { stream, cost_bytes: 2, available_bytes: 1 },
        QuotaError::TableCapacityExhausted { lane: Class::Storage, capacity: 1_024 },
        QuotaError::ClockRegressed { last_refill, now },
    ] {
        *counters.of(Class::Storage, &error) += 1;
    }
    // Storage is the second lane. A clock that went back counts as an arithmetic failure.
    let expected = QuotaCounters {
        message_rate_exhausted: [0, 2, 0, 0],
        byte_rate_exhausted: [0, 1, 0, 0],
        table_capacity_exhausted: [0, 1, 0, 0],
        arithmetic_failure: [0, 1, 0, 0],
    };
    assert_eq!((counters, counters.total()), (expected, 5));
}

proptest! {
    #[test]
    fn an_origin_is_never_admitted_more_than_its_burst_plus_its_rate(
        pauses_ms in proptest::collection::vec(0u64..400, 1..400),
    ) {
        let mut quota = OriginQuota::new(&QuotaConfig::DEFAULT);
        let mut now_ms = 0u64;
        let mut admitted = Vec::new();
        for pause_ms in pauses_ms {
            now_ms += pause_ms;
            if charge(&mut quota, Origin(1), DataBytes(10), at_ms(now_ms)) == "admitted" {
                admitted.push(now_ms);
            }
        }
        for (first, begin_ms) in admitted.iter().enumerate() {
            for (last, end_ms) in admitted.iter().enumerate().skip(first) {
                let messages = (last - first + 1) as u64;
                // A burst of 32 plus 8 per second, in thousandths of a message to avoid rounding.
                let allowed_thousandths = 32_000 + 8 * (end_ms - begin_ms);
                prop_assert!(messages * 1_000 <= allowed_thousandths, "{messages} in {begin_ms}..{end_ms}");
            }
        }
    }
}
