//! Computes the rate at which steady traffic takes tokens from a rate limit.

use crate::sizing::experiment::key_of;
use groundhog_sim::plan::cycles::Load;
use groundhog_sim::plan::keys::TRAFFIC;
use groundhog_sim::protection::Tokens;
use groundhog_sim::traffic::log::{Log, Row};
use std::collections::BTreeMap;

/// Tokens per second at the busiest bucket, in the busiest `window_us` of a log. Any longer window gives the mean.
pub fn rate(tokens: Tokens, load: &Load<'_>, window_us: u64) -> f64 {
    let default_bytes = load.value(&TRAFFIC.bytes);
    let cost = |bytes: Option<u16>| {
        if tokens == Tokens::BytesOfStream { bytes.map_or(default_bytes, f64::from) } else { 1.0 }
    };
    let is_per_stream = tokens != Tokens::Introductions;
    let messages_per_s = if is_per_stream {
        // A closed loop uses no more senders than it has messages in flight.
        let in_flight = load.value(&TRAFFIC.in_flight);
        load.rate_per_s / if in_flight > 0.0 { load.senders().min(in_flight) } else { load.senders() }
    } else {
        let ordinary = key_of(load.scenario(), "receipts.ordinary_per_mille");
        load.rate_per_s * (1.0 - ordinary.map_or(0.0, |key| load.lowest(key)) / 1e3)
    };
    let Some(log) = Log::of(load.scenario()) else { return messages_per_s * cost(None) };
    let window_us = window_us.min(log.length_us);
    let mut by_bucket = BTreeMap::<_, f64>::new();
    for row @ &Row { at_us, spread_us, class, count, bytes, .. } in &log.rows {
        let stream = is_per_stream.then(|| (row.sender_number(), class));
        let share_in_window = window_us as f64 / window_us.max(spread_us) as f64;
        *by_bucket.entry((stream, at_us / window_us)).or_default() +=
            share_in_window * f64::from(count) * cost(bytes);
    }
    let most = by_bucket.into_values().fold(0.0, f64::max);
    if is_per_stream && log.senders.is_some() {
        most * 1e6 / window_us as f64
    } else {
        messages_per_s * (most / log.messages as f64) * (log.length_us as f64 / window_us as f64)
    }
}
