//! Generates the test sequences for a [`Promise`]. Systematic sequences come first, then random ones from
//! fixed seeds.
//!
//! Windows and logs each have their own systematic patterns.

mod builder;
mod log;
mod pattern;
mod positions;
mod random;
mod window;

pub(crate) use log::MAX_FILLED;
pub(crate) use window::MAX_SCANNED_WINDOW;

use crate::promise::{Lifetime, Memory, Promise};
use crate::run::Step;
use builder::SequenceBuilder;
use log::log_patterns;
use random::{RANDOM_SEQUENCES, interleaved, random_sequence};
use window::window_patterns;

/// All sequences for this promise.
pub(crate) fn sequences(promise: &Promise) -> impl Iterator<Item = Vec<Step>> + '_ {
    let patterns = match promise.memory {
        Memory::Window(size) => window_patterns(promise, size),
        Memory::Capacity(capacity, _) => log_patterns(promise, capacity),
    };
    let systematic = patterns.into_iter().map(move |pattern| pattern.steps(promise));
    let single_sender = (0..RANDOM_SEQUENCES).map(move |seed| random_sequence(promise, seed, 0));
    // A filter with several senders also gets half as many random sequences that mix the senders' items.
    let interleaved_count = if promise.senders > 1 { RANDOM_SEQUENCES / 2 } else { 0 };
    let several_senders = (0..interleaved_count).map(move |seed| interleaved(promise, seed));
    systematic
        .chain(single_sender)
        .chain(future_replays(promise))
        .chain([every_sender(promise)])
        .chain(several_senders)
}

/// Replays a future-dated item around the end of its lifetime, with and without a restart.
fn future_replays(promise: &Promise) -> Vec<Vec<Step>> {
    let Lifetime { ms: lifetime_ms, unit_ms } = match promise.lifetime {
        Some(lifetime) if promise.future_ms > 0 => lifetime,
        _ => return Vec::new(),
    };
    let mut sequences = Vec::new();
    // `skew_ms` is how far the sender's clock is ahead, and `age_ms` is the time from the item's timestamp to
    // its replay. `unit_ms` is the resolution of the filter's clock, so these values are at or next to each
    // limit.
    for skew_ms in [unit_ms, promise.future_ms - unit_ms, promise.future_ms] {
        for age_ms in [lifetime_ms - unit_ms, lifetime_ms + unit_ms] {
            let mut builder = SequenceBuilder::new(promise);
            builder.skew_ms = skew_ms;
            builder.offer_all(&[promise.first]);
            builder.now_ms += skew_ms + age_ms;
            // Some filters expire entries only when they insert another.
            builder.offer_all(&[promise.first + 1, promise.first]);
            sequences.push(builder.steps.clone());
            if promise.restart_keeps.is_some() {
                // The same again, with a restart right after the first item.
                builder.steps.insert(1, Step::Restart);
                sequences.push(builder.steps);
            }
        }
    }
    sequences
}

/// One item from every sender, then a replay of each. This detects a sender table that evicts or confuses
/// entries.
fn every_sender(promise: &Promise) -> Vec<Step> {
    let round = (0..promise.senders).map(|sender| Step::Offer { sender, item: promise.item(promise.first) });
    round.clone().chain(round).collect()
}
