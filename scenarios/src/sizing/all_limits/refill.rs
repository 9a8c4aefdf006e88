//! Computes the rate at which steady traffic takes tokens from a rate limit.

use super::excerpt::{stream_count, stream_of};
use crate::sizing::experiment::key_of;
use crate::sizing::limit::with_headroom;
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::traffic::log::Row;
use groundhog_core::protection::limit::Tokens;

/// The tokens that a message takes, by the size that its log gives it.
pub fn cost(tokens: Tokens, load: &Load<'_>) -> impl Fn(Option<u32>) -> f64 + use<> {
    let default_bytes = load.value(&TRAFFIC.bytes);
    move |bytes| if tokens == Tokens::BytesOfStream { bytes.map_or(default_bytes, f64::from) } else { 1.0 }
}

pub fn share_of_introductions(load: &Load<'_>) -> f64 {
    let ordinary = key_of(load.scenario(), "receipts.ordinary_per_mille");
    1.0 - ordinary.map_or(0.0, |key| load.lowest(key)) / 1e3
}

/// The rate that needs no larger burst: that of a log's busiest second, with headroom.
pub fn alternative_rate(tokens: Tokens, load: &Load<'_>) -> u64 {
    const SECOND_US: u64 = 1_000_000;
    with_headroom(rate(tokens, load, SECOND_US).ceil() as u64)
}

/// Tokens per second at the busiest bucket, in the busiest `window_us` of a log. Any longer window gives the mean.
pub fn rate(tokens: Tokens, load: &Load<'_>, window_us: u64) -> f64 {
    let flows = load.by_flow();
    let rates = flows.iter().map(|flow| rate_of_flow(tokens, flow, window_us));
    // Each stream has its own bucket, but all introductions to a node share one.
    if tokens == Tokens::Introductions { rates.sum() } else { rates.fold(0.0, f64::max) }
}

fn rate_of_flow(tokens: Tokens, load: &Load<'_>, window_us: u64) -> f64 {
    let cost = cost(tokens, load);
    let is_per_stream = tokens != Tokens::Introductions;
    let messages_per_s = if is_per_stream {
        // A closed loop uses no more senders than it has messages in flight.
        let in_flight = load.value(&TRAFFIC.in_flight);
        load.rate_per_s / if in_flight > 0.0 { load.senders().min(in_flight) } else { load.senders() }
    } else {
        load.rate_per_s * share_of_introductions(load)
    };
    let Some(log) = load.scenario().log.as_ref() else { return messages_per_s * cost(None) };
    let window_us = window_us.min(log.length_us);
    // The latest window of each bucket, and the tokens that it has taken in that.
    let mut buckets = vec![(0, 0.0); stream_count(log)];
    let mut most = 0.0_f64;
    for row @ &Row { at_us, spread_us, count, bytes, .. } in &log.rows {
        let (window, taken) = &mut buckets[if is_per_stream { stream_of(row) } else { 0 }];
        if *window != at_us / window_us {
            *window = at_us / window_us;
            *taken = 0.0;
        }
        let share_in_window = window_us as f64 / window_us.max(spread_us) as f64;
        *taken += share_in_window * f64::from(count) * cost(bytes);
        most = most.max(*taken);
    }
    if is_per_stream && log.senders.is_some() {
        most * 1e6 / window_us as f64
    } else {
        messages_per_s * (most / log.messages as f64) * (log.length_us as f64 / window_us as f64)
    }
}
