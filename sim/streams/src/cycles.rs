//! The [`Cycle`]s of streams.

use super::model::lifespan::{RELAY_INBOX_MAX_MS, spent_after_expiry_ms};
use super::workload::steady::CLASS;
use crate::keys::{CONFIG, MAIL, RELAYS};
use groundhog_core::plan::cycles::{Cycle, Load, Reach};
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_engine::streams::slots::SlotLimits;

/// The metrics that grow with the number of streams.
const TABLE_METRICS: &[&str] =
    &["fullest-table", "busiest-connection", "shared-pool", "busiest-store", "footprint", "recovery"];

/// Those, and the bytes of the streams' records.
const TURNOVER_METRICS: &[&str] = &[
    "fullest-table",
    "sender-table",
    "busiest-connection",
    "shared-pool",
    "largest-store",
    "disk-space",
    "footprint",
    "recovery",
];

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
        let idle_s = stream_lifetime_s(load);
        cycles.extend(load.account_turnover(TURNOVER_METRICS, idle_s, may_fill(load, idle_s)));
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

/// How long a stream of the flow lasts after its last message.
fn stream_lifetime_s(load: &Load<'_>) -> f64 {
    let after_expiry_ms = spent_after_expiry_ms(load.class().unwrap_or(CLASS));
    (load.value(&CONFIG.transaction_lifetime_ms) + after_expiry_ms as f64) / 1e3
}

fn stream_table(load: &Load<'_>) -> Cycle {
    let may_fill = may_fill(load, 0.0) || load.receiver_senders() > load.lowest(&CONFIG.quota_records);
    // A run must outlast the longest lifetime of any class, which is that of mail.
    let retirement_ms = load.value(&CONFIG.transaction_lifetime_ms) + RELAY_INBOX_MAX_MS as f64;
    load.sender_table(TABLE_METRICS, retirement_ms / 1e3, may_fill)
}

/// Whether the senders, with those that were replaced within `idle_s`, can exceed the table, or the floor of a
/// connection and the pool.
fn may_fill(load: &Load<'_>, idle_s: f64) -> bool {
    let streams = load.remembered_senders(idle_s);
    let floor = load.lowest(&CONFIG.slot_floor);
    // A flood can take the whole pool.
    let pool = if load.is_flooded() { 0.0 } else { load.lowest(&CONFIG.slot_pool) };
    let slots = match load.lowest(&CONFIG.slots) {
        0.0 => SlotLimits::for_successors(load.lowest(&CONFIG.successors) as u8).slots.into(),
        slots => slots,
    };
    let on_connection = load.connection_senders(idle_s);
    // The senders of listed flows are among the scenario's nodes, and others are added to them.
    let peers = f64::from(load.scenario().nodes) + if on_connection.is_some() { 0.0 } else { load.senders() };
    let has_listed_links = !load.scenario().network.links.is_empty();
    let shares_slots = load.value(&RELAYS.relays) > 0.0 || (peers > slots && !has_listed_links);
    let streams_of_slot = if shares_slots { streams } else { on_connection.unwrap_or(1.0) };
    streams > load.lowest(&CONFIG.stream_capacity) || (streams_of_slot > floor && streams - floor > pool)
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
    let rate_per_s = load.stream_rate_per_s();
    let bytes = load.value(&TRAFFIC.bytes).max(1.0);
    // The refill rate and the burst of each bucket, in messages.
    let buckets = [
        (load.value(&CONFIG.quota_messages_per_s), load.value(&CONFIG.quota_message_burst)),
        (load.value(&CONFIG.quota_bytes_per_s) / bytes, load.value(&CONFIG.quota_byte_burst) / bytes),
    ];
    let mut cycle = Cycle::new("the draining of a quota's burst", &["quota-messages", "quota-bytes"]);
    cycle.harmed_share = 0.0;
    for (refill_per_s, burst) in buckets {
        cycle.fill_s = cycle.fill_s.max(load.bucket_fill_s(rate_per_s, refill_per_s, burst));
        cycle.harmed_share = cycle.harmed_share.max(load.bucket_loss(rate_per_s, refill_per_s, burst));
    }
    cycle
}
