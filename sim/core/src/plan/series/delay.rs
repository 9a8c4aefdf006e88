//! Lengthens a period of delay, so that frames get the whole of `network.delay_us`.
//!
//! When the period ends, the frames that it still holds arrive at once. So no frame is delayed for longer than
//! the period lasts.

use crate::plan::keys::{LINKS, NETWORK, TIME};
use crate::plan::traffic::FlowKeys;
use crate::plan::{Key, Notation, Scenario, traffic};

/// The time that is added to each period of delay. Nothing is added unless the scenario omits the
/// period, and lets the run be lengthened for its faults.
pub(crate) fn added_period_ms(scenario: &Scenario) -> u64 {
    let highest = |key: &Key| scenario.distribution(key).bounds().1.unsigned_abs();
    let has_traffic = traffic::is_used(scenario);
    let may_lengthen = has_traffic || highest(&TIME.fit_faults) > 0;
    if !may_lengthen || scenario.draws.contains_key(NETWORK.lasts_ms.path) {
        return 0;
    }
    // A frame gets the whole delay if it is sent this long before the period ends.
    let transit_us = highest(&NETWORK.delay_us) + highest(&LINKS.latency_us) + highest(&LINKS.jitter_us);
    // The time before that is the default period, but long enough for every sender to send a message.
    let interval_ms = if has_traffic {
        FlowKeys::all(scenario).into_iter().map(|flow| sender_interval_ms(scenario, flow)).max().unwrap_or(0)
    } else {
        0
    };
    transit_us.div_ceil(1_000) + interval_ms.saturating_sub(highest(&NETWORK.lasts_ms))
}

/// The mean time between two messages of one sender, or 0 in a closed loop.
fn sender_interval_ms(scenario: &Scenario, flow: FlowKeys<'_>) -> u64 {
    let lowest = |key: &Key| scenario.distribution(key).bounds().0.unsigned_abs();
    let senders = flow.most_sending_nodes();
    // `Notation::ONE` is one message per second.
    let total_rate = flow.total_rate(senders, lowest);
    if total_rate == 0 {
        return 0;
    }
    (senders * 1_000 * Notation::ONE.unsigned_abs()).div_ceil(total_rate)
}
