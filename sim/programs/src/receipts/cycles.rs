//! The [`Cycle`]s of receipts.

use super::keys::RECEIPTS;
use groundhog_core::plan::cycles::{Cycle, Load};
use groundhog_core::plan::keys::LINKS;
use groundhog_engine::receipts::waits::{MAX_JITTER, RETRY_DELAYS};

pub(super) fn all(load: &Load<'_>) -> Vec<Cycle> {
    if load.rate_per_s <= 0.0 {
        return Vec::new();
    }
    let seconds = |key| load.value(key) / 1e3;
    let introduction_share = 1.0 - load.lowest(&RECEIPTS.ordinary_per_mille) / 1e3;
    let refill_per_s = load.value(&RECEIPTS.introductions_per_s);
    let burst = load.value(&RECEIPTS.introduction_burst);
    let fill_s = |rate_per_s: f64| load.bucket_fill_s(rate_per_s * introduction_share, refill_per_s, burst);
    // All flows to a node share its bucket.
    let draining_s = fill_s(load.rate_per_s).max(fill_s(load.receiver_rate_per_s()));
    // A dropped introduction is retried, which adds to the load.
    let retries_s = if draining_s > 0.0 || may_time_out(load) { all_attempts_s(load) } else { 0.0 };
    let may_defer =
        load.value(&RECEIPTS.ordinary_per_mille) > 0.0 && load.lowest(&RECEIPTS.introduced) <= 0.0;
    let deferral_s = if may_defer { seconds(&RECEIPTS.deferred_ceiling_ms) } else { 0.0 };
    let fills =
        |name, metrics: &'static [&'static str], fill_s| Cycle { fill_s, ..Cycle::new(name, metrics) };
    let dropped_share =
        load.bucket_loss(load.receiver_rate_per_s() * introduction_share, refill_per_s, burst);
    // Each attempt takes a token that another message then lacks.
    let harmed_share =
        if may_time_out(load) { 1.0 } else { (dropped_share * load.value(&RECEIPTS.attempts)).min(1.0) };
    let draining =
        fills("the draining of the introduction burst", &["introduction-burst"], draining_s + retries_s);
    vec![
        Cycle { harmed_share, ..fills("the retrying of a send", &["waits"], retries_s + round_trip_s(load)) },
        Cycle { harmed_share, ..draining },
        fills("the deferral of messages", &["deferred"], deferral_s),
        fills("the running time of a handler", &[], seconds(&RECEIPTS.handler_ms)),
    ]
}

/// The last attempt of a send can still be deferred.
pub(super) fn retry_time_s(load: &Load<'_>) -> f64 {
    all_attempts_s(load) + load.value(&RECEIPTS.deferred_ceiling_ms) / 1e3
}

fn round_trip_s(load: &Load<'_>) -> f64 {
    2.0 * (load.value(&LINKS.latency_us) + load.value(&LINKS.jitter_us)) / 1e6
}

/// Whether an attempt can miss its window without a fault. The retries after a fault end within the run.
fn may_time_out(load: &Load<'_>) -> bool {
    let shortest_window_ms =
        load.lowest(&RECEIPTS.introduction_window_ms).min(load.lowest(&RECEIPTS.ordinary_window_ms));
    let causes = [&LINKS.loss_per_mille, &RECEIPTS.failed_writes_per_mille, &RECEIPTS.receipt_after_handler];
    causes.iter().any(|key| load.value(key) > 0.0) || round_trip_s(load) >= shortest_window_ms / 1e3
}

/// The time from a send until its last window closes.
fn all_attempts_s(load: &Load<'_>) -> f64 {
    let window_ms =
        load.value(&RECEIPTS.introduction_window_ms).max(load.value(&RECEIPTS.ordinary_window_ms));
    let attempts = load.value(&RECEIPTS.attempts);
    let delay = |retry: usize| RETRY_DELAYS[retry.min(RETRY_DELAYS.len() - 1)] + MAX_JITTER;
    let delays_s: f64 = (0..attempts as usize - 1).map(|retry| delay(retry).as_secs_f64()).sum();
    attempts * window_ms / 1e3 + delays_s
}
