//! The [`Cycle`]s of the registry.

use super::SPECIFIED_ENTRIES;
use super::keys::REGISTRY;
use crate::plan::cycles::{Cycle, Load, Reach};
use crate::plan::series::Series;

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
    Cycle { fill_s: held_s + submission_s, period_s, ..cycle }
}
