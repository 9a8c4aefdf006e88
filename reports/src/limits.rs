//! Which limit refused messages. The terminal and the HTML report both name it.

use crate::format::counted;
use crate::totals::Totals;
use groundhog_core::protection::limit::LimitRefusal;

/// What a limit has refused.
#[derive(Clone, Copy)]
pub(crate) enum Refused {
    Messages,
    MessagesOfFaults,
    /// Attempts whose messages were an attacker's, or were delivered later.
    Attempts,
}

/// The limit that cost the most messages, or else the one that refused the most attempts.
pub(crate) fn refusing(totals: &Totals) -> Option<(LimitRefusal, Refused)> {
    let mut limits = totals.protection()?.all_limits();
    let measured = totals.readings();
    let use_of = |gauge| measured.use_of(gauge);
    if let Some(refusal) = LimitRefusal::binding(&totals.account, limits.clone(), use_of) {
        let refused = if refusal.is_due_to_faults { Refused::MessagesOfFaults } else { Refused::Messages };
        return Some((refusal, refused));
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
        (refusal, Refused::MessagesOfFaults) => {
            format!("faults cost {} at {}", counted(refusal.amount, "message"), refusal.names())
        }
        (refusal, Refused::Attempts) => {
            format!("{} refused {}", refusal.names(), counted(refusal.amount, "attempt"))
        }
    })
}
