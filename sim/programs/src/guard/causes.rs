//! Finds the fault behind each message that a guard refuses or cannot number.

use super::Config;
use groundhog_core::ledger::causes::{Causes, Queue, Trail};
use groundhog_core::ledger::spans::PeriodId;
use groundhog_core::units::{Life, NodeId};
use groundhog_engine::CommitError;
use groundhog_engine::guard::limits::NotFresh;
use groundhog_engine::guard::record::{OWN_KEY, peer_key};
use groundhog_engine::guard::{IssueError, Refusal, Refused};
use groundhog_engine::store::name::record_name;

pub(super) fn of_issue_error(causes: &Causes, node: NodeId, error: &IssueError) -> Option<PeriodId> {
    match error {
        IssueError::NotDurable(error) => of_commit_error(causes, node, error),
        IssueError::Unreadable | IssueError::Exhausted { .. } => causes.node(node).latest_damage,
    }
}

pub(super) fn of_refusal(
    causes: &Causes,
    trail: &Trail,
    refused: &Refused,
    settings: &Config,
) -> Option<PeriodId> {
    let Trail { sender, receiver, .. } = *trail;
    let handed_over_at = trail.handed_over_at(causes);
    let damage = || causes.damage(receiver, record_name(&peer_key(&refused.peer)));
    // A node changes its release only at a restart, and a legacy counter then starts again.
    let legacy_restart = |node| causes.node(node).stop.filter(|_| settings.is_legacy(node, Life(0)));
    match &refused.reason {
        Refusal::NotDurable(error) => of_commit_error(causes, receiver, error),
        Refusal::NotFresh(NotFresh::Future { .. }) => causes.too_new(trail.stamp(causes), receiver),
        Refusal::NotFresh(NotFresh::Stale { .. }) => {
            let expiry = handed_over_at.plus_ns(settings.limits.max_age_ms.saturating_mul(1_000_000));
            causes.too_old(trail, trail.stamp(causes), expiry, receiver)
        }
        Refusal::Forgotten { .. } => causes.forgot_early(receiver),
        Refusal::Quarantined { .. } | Refusal::Unsupported | Refusal::Unproven => {
            damage().or_else(|| legacy_restart(sender).max(legacy_restart(receiver)))
        }
        // The floor has passed the message, or its number was used before.
        Refusal::Seen(_) => causes
            .stop_since(receiver, handed_over_at)
            .or_else(|| legacy_restart(sender))
            .or_else(|| reread_damaged_lease(causes, sender))
            .or_else(|| causes.delay(trail)),
        Refusal::Own | Refusal::InvalidSignature(_) | Refusal::Full { .. } => None,
    }
}

/// A running guard keeps its lease in memory, so damage repeats sequences only after a restart.
fn reread_damaged_lease(causes: &Causes, node: NodeId) -> Option<PeriodId> {
    let damage = causes.damage(node, record_name(OWN_KEY))?;
    causes.stop_since(node, causes.spans.get(damage).from).and(Some(damage))
}

fn of_commit_error(causes: &Causes, node: NodeId, error: &CommitError) -> Option<PeriodId> {
    match error {
        CommitError::Failed(_) => causes.node(node).failed_batch,
        CommitError::Overloaded { .. } => causes.holder_of(Queue::Work(node)),
        CommitError::Unscheduled => causes.absence(node),
    }
}
