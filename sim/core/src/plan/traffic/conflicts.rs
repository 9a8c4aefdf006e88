//! Finds `[traffic]` keys that contradict each other or ask for too many messages.
//!
//! A scenario is checked before any seed is chosen, so each key counts with the highest value that it can
//! have.

use super::log::scaled;
use super::{FlowKeys, MAX_MESSAGES, TRAFFIC, is_used};
use crate::plan::{Key, Notation, Scenario, series};
use crate::words::count;

/// Finds keys of traffic, faults and bursts that cannot be used together. Returns the path of the offending
/// key and an explanation.
pub fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    if let Some(conflict) = series::conflict(scenario) {
        return Some(conflict);
    }
    if !is_used(scenario) {
        return None;
    }
    let is_enabled = |key: &&Key| max_value(scenario, key) > 0;

    // Only one key may set the amount of traffic.
    let amount_keys = [&TRAFFIC.rate_per_s, &TRAFFIC.sender_rate_per_s, &TRAFFIC.in_flight, &TRAFFIC.flows];
    let mut enabled_amount_keys = amount_keys.into_iter().filter(is_enabled);
    let amount_path = enabled_amount_keys.next()?.path;
    if let Some(second) = enabled_amount_keys.next() {
        return Some((second.path, format!("cannot be combined with {amount_path}: set one of them to 0")));
    }

    let is_closed_loop = max_value(scenario, &TRAFFIC.in_flight) > 0;
    if !is_closed_loop {
        return excess_messages(scenario).map(|problem| (amount_path, problem));
    }
    let max_in_flight = TRAFFIC.in_flight.range.end().unsigned_abs();
    if scaled(scenario, max_value(scenario, &TRAFFIC.in_flight) as u64) > max_in_flight {
        let problem = format!("expected at most {} messages in flight: lower it", count(max_in_flight));
        return Some((TRAFFIC.scale.path, problem));
    }

    // A closed loop has no rate, so it conflicts with the keys that shape one.
    let is_given = |key: &&Key| scenario.draws.contains_key(key.path) && is_enabled(key);
    let rate_key = [&TRAFFIC.arrivals, &TRAFFIC.jitter_us].into_iter().find(is_given)?;
    Some((
        rate_key.path,
        format!("applies to a rate, not to {amount_path}: set it to {}", rate_key.format(0)),
    ))
}

/// Returns an explanation if the scenario's rate can produce more messages than a run may hold.
fn excess_messages(scenario: &Scenario) -> Option<String> {
    let highest = |key: &Key| max_value(scenario, key);
    // Rates are stored in millionths, so that `Notation::ONE` is one message per second.
    let total_rate: u128 = FlowKeys::all(scenario).iter().map(|flow| u128::from(flow.highest_rate())).sum();
    let requested_us = highest(&TRAFFIC.duration_ms) as u64 * 1_000;
    let duration_us = series::fitted_duration_us(scenario, requested_us);
    let length_ms = highest(&TRAFFIC.warmup_ms) + u128::from(duration_us / 1_000);
    let messages = u64::try_from(total_rate * length_ms / 1_000 / Notation::ONE as u128).unwrap_or(u64::MAX);
    if messages <= MAX_MESSAGES {
        return None;
    }
    let problem =
        format!("expected at most {} messages in a run, found {}", count(MAX_MESSAGES), count(messages));
    let was_lengthened_for_faults = duration_us > requested_us;
    let cause_of_length = if was_lengthened_for_faults {
        "the period or duration of the faults"
    } else {
        TRAFFIC.duration_ms.path
    };
    Some(format!("{problem}: lower the rate or {cause_of_length}"))
}

/// The highest value that a key can have in any seed.
fn max_value(scenario: &Scenario, key: &Key) -> u128 {
    let (_, max) = scenario.distribution(key).bounds();
    u128::from(max.unsigned_abs())
}
