//! Judges how long the replicas of a shared server took to accept a message again.

use super::{Delivers, Fate, NewMessage};
use crate::figures::LimitUse;
use crate::program::drills::ProbeResult;
use crate::program::plan_fields::PlanFields;
use crate::program::prelude::*;
use crate::recovery;
use crate::sorted::SortedMap;
use crate::words::time;

const NS_PER_MS: u64 = 1_000_000;

/// The last message of a probe is sent at the limit, and gets this long to be accepted.
const GRACE_MS: u64 = 1_000;

#[derive(Default)]
pub(super) struct Probes {
    server: Option<NodeId>,
    limit_ms: u64,
    slowest_ms: Option<u64>,
    /// The latest message that each node has refused, with the reason.
    refusals: SortedMap<NodeId, (MessageId, &'static str)>,
}

impl Probes {
    pub fn new(plan: &Plan) -> Self {
        let PlanFields { server, recovery_ms, .. } = PlanFields::of(plan);
        Self { server, limit_ms: recovery_ms, ..Self::default() }
    }

    pub fn record_refusal(&mut self, event: &Event<'_>) {
        if self.limit_ms > 0
            && let Some(NodeEvent::Refused { message, node, in_order: true, why, .. }) = event.seen()
        {
            self.refusals.insert(node, (message, why));
        }
    }

    pub fn figure(&self) -> Option<(&'static str, Figure)> {
        let used = LimitUse { most: self.slowest_ms?, limit: self.limit_ms };
        Some((
            "reconnection",
            Figure::new("Slowest recovery of a replica", "ms", Shape::Limit { used, over_time: Vec::new() }),
        ))
    }
}

impl Delivers {
    pub(super) fn check_probe(&mut self, result: &ProbeResult, found: &mut Found<'_>) {
        let limit = time(self.probes.limit_ms * 1_000);
        let problem = if let Some(accepted_at) = result.accepted_at {
            let took_ms = (accepted_at.0 - result.began.0).div_ceil(NS_PER_MS);
            self.probes.slowest_ms = self.probes.slowest_ms.max(Some(took_ms));
            if took_ms <= self.probes.limit_ms + GRACE_MS {
                return found.checked();
            }
            format!("took {} to accept a new message after all faults had ended", time(took_ms * 1_000))
        } else {
            let Some(reason) = self.unexplained_refusal(result, found) else { return found.skipped() };
            format!("still refused new messages as {reason} {limit} after all faults had ended")
        };
        found.checked();
        found.did_wrong(result.to, format!("{problem}; if that is by design, raise server.recovery_ms"));
        found.explain(recovery::stored_state_subject(found.view, result.to));
    }

    /// The reason for which the last message of the probe was refused, unless a fault explains that.
    fn unexplained_refusal(&self, result: &ProbeResult, found: &Found<'_>) -> Option<&'static str> {
        let &(message, reason) = self.probes.refusals.get(&result.to)?;
        let refused = NewMessage { fate: Fate::Refused { reason }, ..*self.messages.get(&message)? };
        let server = self.probes.server?;
        let is_explained = self.is_explained_by_fault(&refused, self.recovery.quiesced_at?, found)
            || recovery::has_read_corruption(found.view, server);
        if result.last_message == Some(message) && !is_explained { Some(reason) } else { None }
    }
}
