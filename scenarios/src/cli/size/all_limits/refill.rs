//! Computes the mean rate at which steady traffic takes tokens from a rate limit.

use super::limit::Tokens;
use crate::cli::size::experiment::key_of;
use groundhog_sim::plan::cycles::Load;
use groundhog_sim::plan::keys::TRAFFIC;
use groundhog_sim::traffic::log::{Log, Row};
use std::collections::BTreeMap;

/// Tokens per second at the busiest bucket.
pub fn mean_rate(tokens: Tokens, load: &Load<'_>) -> f64 {
    let default_bytes = load.value(&TRAFFIC.bytes);
    match tokens {
        Tokens::MessagesOfStream => of_busiest_stream(load, |_| 1.0),
        Tokens::BytesOfStream => of_busiest_stream(load, |bytes| bytes.map_or(default_bytes, f64::from)),
        Tokens::Introductions => {
            let ordinary = key_of(load.scenario(), "receipts.ordinary_per_mille");
            load.rate_per_s * (1.0 - ordinary.map_or(0.0, |key| load.lowest(key)) / 1e3)
        }
    }
}

/// `cost` returns the tokens of a message, given its size in a log.
fn of_busiest_stream(load: &Load<'_>, cost: impl Fn(Option<u16>) -> f64) -> f64 {
    // A closed loop uses no more senders than it has messages in flight.
    let in_flight = load.value(&TRAFFIC.in_flight);
    let senders = if in_flight > 0.0 { load.senders().min(in_flight) } else { load.senders() };
    let sender_rate_per_s = load.rate_per_s / senders;
    let Some(log) = Log::of(load.scenario()) else { return sender_rate_per_s * cost(None) };
    let mut by_stream = BTreeMap::<_, f64>::new();
    for row @ &Row { class, count, bytes, .. } in &log.rows {
        *by_stream.entry((row.sender_number(), class)).or_default() += f64::from(count) * cost(bytes);
    }
    let most = by_stream.into_values().fold(0.0, f64::max);
    if log.senders.is_some() {
        most * 1e6 / log.length_us as f64
    } else {
        sender_rate_per_s * most / log.messages as f64
    }
}
