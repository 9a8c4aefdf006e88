//! The [`Cycle`]s of streams.

use super::model::lifespan::RELAY_INBOX_MAX_MS;
use crate::plan::cycles::{Cycle, Load, Reach};
use crate::plan::keys::TRAFFIC;
use crate::plan::keys::streams::{CONFIG, MAIL};

/// The metrics that grow with the number of streams.
const TABLE_METRICS: &[&str] =
    &["fullest-table", "busiest-connection", "shared-pool", "busiest-store", "footprint", "recovery"];

/// A record grows until its replay window has this many digests.
const WINDOW_DIGESTS: f64 = 32.0;

/// An upper bound on the size of a record with a full window.
const FULL_RECORD_BYTES: f64 = 2_048.0;

/// A lost mail stays in custody for 7 days and at most 101 minutes.
const CUSTODY_DAYS: i64 = 8;

pub(super) fn all(load: &Load<'_>) -> Vec<Cycle> {
    let mut cycles = Vec::new();
    if load.value(&MAIL.lost_per_day) > 0.0 {
        let cycle = Cycle::new("the expiry of lost mail", &["mail-in-custody"]);
        cycles.push(Cycle { own_length: Some((&MAIL.lost_for_days, CUSTODY_DAYS)), ..cycle });
    }
    if load.rate_per_s > 0.0 {
        cycles.extend([load.lease_renewal(&CONFIG.lease_length), stream_table(load), replay_windows(load)]);
        if load.value(&CONFIG.quota_messages_per_s) > 0.0 {
            cycles.push(quota(load));
        }
    }
    cycles
}

/// A sender does not retry, but a carrier can deliver mail at any time.
pub(super) fn retry_time_s(load: &Load<'_>) -> Option<f64> {
    (load.value(&MAIL.lifetime_ms) <= 0.0).then_some(0.0)
}

fn stream_table(load: &Load<'_>) -> Cycle {
    let limits = [&CONFIG.stream_capacity, &CONFIG.slot_floor, &CONFIG.quota_records];
    let may_fill = limits.iter().any(|limit| load.senders() > load.lowest(limit));
    // Steady traffic has the class `application`, whose streams retire only after their mail would have expired.
    let retirement_ms = load.value(&CONFIG.transaction_lifetime_ms) + RELAY_INBOX_MAX_MS as f64;
    load.sender_table(TABLE_METRICS, retirement_ms / 1e3, may_fill)
}

fn replay_windows(load: &Load<'_>) -> Cycle {
    let records = load.senders().min(load.value(&CONFIG.stream_capacity));
    let may_exceed_budget = records * FULL_RECORD_BYTES > load.lowest(&CONFIG.store_budget_bytes);
    Cycle {
        fill_s: WINDOW_DIGESTS * load.sender_interval_s(),
        reach: if may_exceed_budget { Reach::Everything } else { Reach::OwnMetrics },
        ..Cycle::new("the filling of replay windows", &["largest-store", "busiest-store", "footprint"])
    }
}

fn quota(load: &Load<'_>) -> Cycle {
    let rate_per_s = load.rate_per_s / load.senders();
    let fill_s = |refill, burst, tokens_per_message: f64| {
        let refill_per_s = load.value(refill) / tokens_per_message;
        load.bucket_fill_s(rate_per_s, refill_per_s, load.value(burst) / tokens_per_message)
    };
    let messages_s = fill_s(&CONFIG.quota_messages_per_s, &CONFIG.quota_message_burst, 1.0);
    let bytes_s =
        fill_s(&CONFIG.quota_bytes_per_s, &CONFIG.quota_byte_burst, load.value(&TRAFFIC.bytes).max(1.0));
    let cycle = Cycle::new("the draining of a quota's burst", &["quota-messages", "quota-bytes"]);
    Cycle { fill_s: messages_s.max(bytes_s), ..cycle }
}
