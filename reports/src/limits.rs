//! Which limit refused messages. The terminal and the HTML report both name it, by the rule that `size` uses.

use crate::format::counted;
use crate::totals::Totals;
use groundhog_sim::protection::LimitRefusal;

/// What a limit has refused.
#[derive(Clone, Copy)]
pub(crate) enum Refused {
    Messages,
    /// Attempts whose messages were an attacker's, part of the warm-up, or delivered later.
    Attempts,
}

/// The limit that cost the most messages, or else the one that refused the most attempts.
pub(crate) fn refusing(totals: &Totals) -> Option<(LimitRefusal<u64>, Refused)> {
    let mut limits = totals.protection()?.all_limits();
    let measured = totals.measurements();
    let use_of = |gauge| measured.use_of(gauge);
    let messages = |reason: &str| match measured.refused.of(reason) {
        0 => totals.losses.get(reason).copied().unwrap_or(0),
        refused => refused,
    };
    if let Some(refusal) = LimitRefusal::find(limits.clone(), messages, use_of) {
        return Some((refusal, Refused::Messages));
    }
    // A lifetime refuses replays by design, so only limits with a gauge count.
    limits.retain(|limit| !limit.facts.gauges.is_empty());
    let attempts = |reason: &str| measured.refusals.of(reason).max(measured.refused_packets.of(reason));
    Some((LimitRefusal::find(limits, attempts, use_of)?, Refused::Attempts))
}

pub(crate) fn describe_refusal(totals: &Totals) -> Option<String> {
    Some(match refusing(totals)? {
        (refusal, Refused::Messages) => {
            format!("{} cost {}", refusal.names(), counted(refusal.amount, "message"))
        }
        (refusal, Refused::Attempts) => {
            format!("{} refused {}", refusal.names(), counted(refusal.amount, "attempt"))
        }
    })
}
