//! The [`Cycle`]s of the registry.

use super::SPECIFIED_ENTRIES;
use super::keys::REGISTRY;
use groundhog_core::plan::cycles::{Cycle, Load, Reach};
use groundhog_core::plan::keys::CLOCKS;
use groundhog_core::plan::series::Series;

/// A count of independent arrivals practically never exceeds its mean by this many standard deviations.
const DEVIATIONS: f64 = 6.0;

pub(super) fn all(load: &Load<'_>) -> Vec<Cycle> {
    if load.rate_per_s <= 0.0 {
        return Vec::new();
    }
    let mut cycles = vec![expiry(load)];
    if load.may_reorder() || load.value(&REGISTRY.authentication_ms) > 0.0 {
        // A message is refused if one with its sender's next certificate overtakes it.
        let period_s = load.value(&REGISTRY.certificate_messages) * load.sender_interval_s();
        let cycle = Cycle::new("the change of certificates", &[]);
        cycles.push(Cycle { period_s, reach: Reach::RareLosses, ..cycle });
    }
    cycles
}

fn expiry(load: &Load<'_>) -> Cycle {
    // An id is held through its last valid second, and while its handler runs.
    let held_s = (load.value(&REGISTRY.valid_for_s) + 1.0).max(load.value(&REGISTRY.handler_ms) / 1e3);
    let retries_ms = (load.value(&REGISTRY.tries) - 1.0) * load.value(&REGISTRY.again_ms);
    let submission_s = (retries_ms + load.value(&REGISTRY.authentication_ms)) / 1e3;
    let entries = match load.lowest(&REGISTRY.max_entries) {
        0.0 => SPECIFIED_ENTRIES as f64,
        entries => entries,
    };
    // An overloaded registry refuses only in a part of each lifetime. Recurring bursts add up over one.
    let varies = load.rate_per_s * held_s > entries
        || load.is_poisson()
        || Series::all(load.scenario()).iter().any(|series| series.period_ms().is_some());
    let period_s = if varies { held_s } else { 0.0 };
    let cycle = Cycle::new("the expiry of ids", &["held-ids", "footprint"]);
    let fill_s = held_s + submission_s;
    let ids = load.receiver_rate_per_s() * (fill_s + clock_difference_s(load));
    let most_ids = ids + DEVIATIONS * ids.sqrt();
    let harmed_share =
        if load.has_other_messages() { 1.0 } else { (1.0 - entries / most_ids).clamp(0.0, 1.0) };
    Cycle { fill_s, period_s, harmed_share, restarts_at_crash: true, ..cycle }
}

/// An upper bound on the time by which wrong clocks make a receiver hold an id longer.
fn clock_difference_s(load: &Load<'_>) -> f64 {
    let keys = [
        &CLOCKS.offset_ms,
        &CLOCKS.step_ms,
        &CLOCKS.wrong_at_boot_ms,
        &CLOCKS.snapshot_behind_ms,
        &CLOCKS.lasts_ms,
    ];
    let error_ms: f64 = keys.into_iter().map(|key| load.value(key).max(-load.lowest(key))).sum();
    // The sender's clock can be ahead while the receiver's is behind.
    2.0 * error_ms / 1e3
}
