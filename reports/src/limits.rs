//! Which limit refused messages. The terminal and the HTML report both name it, by the rule that `size` uses.

use crate::format::counted;
use crate::totals::Totals;
use groundhog_sim::internal::protection::LimitRefusal;
use groundhog_sim::protection::Limit;

/// What a limit has refused.
#[derive(Clone, Copy)]
pub(crate) enum Refused {
    Messages,
    /// Messages that the table of faults attributes to a fault, such as a clock step beyond the tolerated skew.
    MessagesOfFaults,
    /// Attempts whose messages were an attacker's, part of the warm-up, or delivered later.
    Attempts,
}

/// The limit that cost the most messages, or else the one that refused the most attempts.
///
/// A limit that fills up is a cause whatever filled it. One that holds nothing, such as a lifetime, is not the cause of
/// the messages that are traced to a fault, and is named for those only if no limit cost any others.
pub(crate) fn refusing(totals: &Totals) -> Option<(LimitRefusal<u64>, Refused)> {
    let mut limits = totals.protection()?.all_limits();
    let measured = totals.measurements();
    let use_of = |gauge| measured.use_of(gauge);
    let messages = |reason: &str| match measured.refused.of(reason) {
        0 => totals.losses.get(reason).copied().unwrap_or(0),
        refused => refused,
    };
    let is_any_traced = measured.undelivered_by_reason.total() > measured.other_causes.total();
    let caused_by_limit = |reason: &str| {
        // Tracing names a message's first failure, which may differ from its cause of loss.
        // Only an upper bound is known then.
        let untraced = match measured.undelivered_by_reason.of(reason) {
            0 => measured.other_causes.total(),
            _ => measured.other_causes.of(reason),
        };
        let fills_up = |limit: &Limit| limit.facts.reasons.contains(&reason) && can_fill(limit);
        if is_any_traced && !limits.iter().any(fills_up) {
            messages(reason).min(untraced)
        } else {
            messages(reason)
        }
    };
    if let Some(refusal) = LimitRefusal::find(limits.clone(), caused_by_limit, use_of) {
        return Some((refusal, Refused::Messages));
    }
    if let Some(refusal) = LimitRefusal::find(limits.clone(), messages, use_of) {
        return Some((refusal, Refused::MessagesOfFaults));
    }
    // A lifetime refuses replays by design, so only limits with a gauge count.
    limits.retain(|limit| !limit.facts.gauges.is_empty());
    let attempts = |reason: &str| measured.refusals.of(reason).max(measured.refused_packets.of(reason));
    Some((LimitRefusal::find(limits, attempts, use_of)?, Refused::Attempts))
}

fn can_fill(limit: &Limit) -> bool {
    !limit.facts.gauges.is_empty() || limit.facts.filler.is_some()
}

pub(crate) fn describe_refusal(totals: &Totals) -> Option<String> {
    Some(match refusing(totals)? {
        (refusal, Refused::Messages) => {
            format!("{} cost {}", refusal.names(), counted(refusal.amount, "message"))
        }
        (refusal, Refused::MessagesOfFaults) => {
            format!("faults cost {} at {}", counted(refusal.amount, "message"), refusal.names())
        }
        (refusal, Refused::Attempts) => {
            format!("{} refused {}", refusal.names(), counted(refusal.amount, "attempt"))
        }
    })
}
