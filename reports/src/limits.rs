//! Which limit refused messages. The terminal and the HTML report both name it, by the rule that `size` uses.

use crate::format::counted;
use crate::totals::Totals;
use groundhog_sim::figures::Shape;
use groundhog_sim::metrics::{Gauge, REFUSED_MESSAGES};
use groundhog_sim::protection::LimitRefusal;

/// The metrics that count every refused attempt by reason, for streams and for programs.
const REFUSED_ATTEMPTS: [&str; 2] = ["refusals", "refused"];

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
    let use_of = |gauge: Gauge| match totals.figures.get(gauge.id())?.figure.shape {
        Shape::Limit { used, .. } => Some(used),
        _ => None,
    };
    let count = |id: &str, reason: &str| match &totals.figures.get(id)?.figure.shape {
        Shape::Counts(counts) => counts.get(reason).copied(),
        _ => None,
    };
    let messages = |reason: &str| {
        count(REFUSED_MESSAGES, reason).or_else(|| totals.losses.get(reason).copied()).unwrap_or(0)
    };
    if let Some(refusal) = LimitRefusal::find(limits.clone(), messages, use_of) {
        return Some((refusal, Refused::Messages));
    }
    // A lifetime refuses replays by design, so only limits with a gauge count.
    limits.retain(|limit| !limit.facts.gauges.is_empty());
    let attempts =
        |reason: &str| REFUSED_ATTEMPTS.iter().filter_map(|id| count(id, reason)).max().unwrap_or(0);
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
