//! Decides whether a message was rightly rejected before its admission, by verification or by reassembly.
//!
//! A rejection is right if reassembly has reached a limit, or if the message or its delegation has expired. A
//! valid message can also look expired or not yet valid because clocks differ. That counts as a tolerated
//! deviation.

use super::{DueMessage, EXPIRED_BY_CLOCK};
use crate::invariants::prelude::*;
use crate::model::lifespan::CLOCK_TOLERANCE_MS;
use crate::model::refusals::RefusalKind;
use crate::world::SET_UP_BEFORE_MS;

/// When and why a message was rejected.
pub(super) struct Rejection {
    pub(super) at: SimTime,
    pub(super) reason: &'static str,
}

impl Rejection {
    /// Whether the protection had to reject the message. Counts a deviation if only clock skew explains it.
    pub(super) fn is_justified(&self, due: &DueMessage, now: &Now<'_>, findings: &mut Found) -> bool {
        use RefusalKind::*;
        let Some(refusal) = RefusalKind::of(self.reason) else { return false };
        let plan = &now.plan;
        let path = possible_path(due, plan);
        let rejected_ms = self.at.as_us().div_ceil(1_000);
        // How far clocks must differ to explain the rejection. For an expiry, that is the lifetime that
        // remained in true time.
        let required_skew_ms = match refusal {
            // The limits of reassembly do not depend on clocks, but apply only if the plan has chunking.
            TooManyMessages | PeerFull | ReassemblyFull => {
                return plan.config.links.chunks.is_some();
            }
            Expired => {
                let expiry_ms = due.sent_at.as_us() / 1_000 + plan.config.transaction_lifetime_ms;
                expiry_ms.saturating_sub(rejected_ms)
            }
            DelegationExpired => {
                let (_, to, _) = due.ends;
                let signers = path.iter().filter(|node| **node != to);
                let expiries_ms = signers.map(|signer| delegation_end_ms(*signer, due.sent_at, plan));
                expiries_ms.min().unwrap_or(u64::MAX).saturating_sub(rejected_ms)
            }
            FromTheFuture | DelegationNotYet => CLOCK_TOLERANCE_MS,
            _ => return false,
        };
        // The message or its delegation had expired even by a correct clock.
        if required_skew_ms == 0 {
            return true;
        }
        let is_explained_by_skew = self.max_skew_ms(&path, due.sent_at, now) >= required_skew_ms;
        if is_explained_by_skew {
            findings.tolerated(EXPIRED_BY_CLOCK);
        }
        is_explained_by_skew
    }

    /// The most by which two clocks on `path` can have differed between the sending and this rejection.
    fn max_skew_ms(&self, path: &[NodeId], sent_at: SimTime, now: &Now<'_>) -> u64 {
        let is_delegation_rejected = matches!(
            RefusalKind::of(self.reason),
            Some(RefusalKind::DelegationExpired | RefusalKind::DelegationNotYet)
        );
        let mut behind_ms = 0;
        let mut ahead_ms = 0;
        for &node in path {
            // A delegation carries the error that its signer's clock had when it was issued.
            let since = match last_rotation(node, sent_at, &now.plan) {
                Some(rotation) if is_delegation_rejected => rotation,
                _ => sent_at,
            };
            let span = now.view.clock_span(node, since, self.at);
            behind_ms = span.behind_ms.max(behind_ms);
            ahead_ms = span.ahead_ms.max(ahead_ms);
        }
        behind_ms.saturating_add(ahead_ms)
    }
}

/// The nodes that may have signed or verified the message.
fn possible_path(due: &DueMessage, plan: &Plan) -> Vec<NodeId> {
    let (from, to, _) = due.ends;
    // `from` may run as a copy of another node, and then signs with the delegation of that node.
    let account_owner = plan.accounts().of(from);
    let route = [Some(from), Some(account_owner), Some(to), due.relay];
    // On a ring, any member may sign and verify a hop.
    let is_on_path = |node: &NodeId| plan.ring.is_some() || route.contains(&Some(*node));
    plan.nodes.iter().map(|node| node.id).filter(is_on_path).collect()
}

/// When `signer` last issued a delegation before `at`, if it has done so during the run.
fn last_rotation(signer: NodeId, at: SimTime, plan: &Plan) -> Option<SimTime> {
    let mut earlier = plan.actions.iter().rev().filter(|action| action.at_us <= at.as_us());
    let rotation =
        earlier.find(|action| action.node == signer && matches!(action.act, Act::RotateDelegatee {}));
    rotation.map(|rotation| SimTime::from_us(rotation.at_us))
}

/// When the delegation that `signer` uses at `at` expires, in milliseconds since the run began.
fn delegation_end_ms(signer: NodeId, at: SimTime, plan: &Plan) -> u64 {
    let lifetime_ms = plan.config.delegation_lifetime_ms;
    match last_rotation(signer, at, plan) {
        Some(rotation) => rotation.as_us() / 1_000 + lifetime_ms,
        // The first delegation was issued before the run began.
        None => lifetime_ms.saturating_sub(SET_UP_BEFORE_MS),
    }
}
