//! `streams/delivered`: a message that is sent after all faults have ended is dispatched by the end of the
//! run.
//!
//! A message is checked if its sender, its destination and any relay are ready when it is sent. It may still
//! be lost for a cause that is not a fault: a lossy link that dropped its frame, a cancelled request or a
//! refusal with a stated reason. `is_permitted` has the full list.

mod doomed_batches;
mod rejections;
mod routes;

use super::prelude::*;
use crate::event::loss;
use crate::model::deliveries::DeliveryStatus;
use doomed_batches::DoomedBatches;
use groundhog_core::ledger::loss::STILL_HELD;
use rejections::Rejection;
use routes::Routes;

/// The tolerated deviation for a valid message or delegation that a wrong clock made look expired or not yet
/// valid.
pub(crate) const EXPIRED_BY_CLOCK: &str = "expired-by-clock";

/// The tolerated deviation for sequences that a sender reuses after its record was cleared.
pub(crate) const CLEARED_SENDER: &str = "cleared-sender";

/// Time for the few disk operations that roll back a batch which failed just before the faults ended. Calls
/// made meanwhile fail with it.
const SETTLING_NS: u64 = 10_000_000;

struct DueMessage {
    message: MessageId,
    /// Its origin, destination and class.
    ends: StreamEndpoints,
    sent_at: SimTime,
    relay: Option<NodeId>,
}

/// Collects the messages that must be dispatched, and checks them when the run ends.
#[derive(Default)]
pub struct Delivered {
    /// The time from which messages must be dispatched, shortly after all faults have ended.
    settled_at: Option<SimTime>,
    due: Vec<DueMessage>,
    /// Messages that failed while their node's store was at its byte budget.
    over_budget: SortedSet<MessageId>,
    /// Tracks the batches that met a disk error. Such a batch can fail long after the faults have ended.
    doomed_batches: DoomedBatches,
    /// The latest rejection of each message by verification or reassembly.
    rejections: SortedMap<MessageId, Rejection>,
    routes: Routes,
    /// The ends of the link that the latest frame was sent on. A link loses a frame as it is sent.
    latest_link: (NodeId, NodeId),
    /// Messages of which a lossy link has dropped a frame.
    dropped_by_lossy_link: SortedSet<MessageId>,
}

impl Monitor for Delivered {
    reads!(
        World { Quiesced Intended Booted DiskAnswered NotSent FrameSent FrameLost }
        Seen { Routed Unverified Answered ReserveAnswered }
    );

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        self.doomed_batches.observe(event, now);
        if let Event::World(World::Quiesced) = event {
            self.settled_at = Some(now.at.plus_ns(settling_time_ns(&now.plan)));
        }
        let Some(settled_at) = self.settled_at else { return };
        self.routes.observe(event, now);
        match event {
            Event::World(World::FrameSent { from, to, .. }) => self.latest_link = (*from, *to),
            Event::World(World::FrameLost {
                message: Some(message), cause: LossCause::LINK_LOSS, ..
            }) if is_lossy(self.latest_link, &now.plan) => {
                self.dropped_by_lossy_link.insert(*message);
            }
            Event::World(World::Intended { .. }) if now.at < settled_at => findings.core.skip("settling"),
            Event::World(World::Intended { message, node, to, lane }) => {
                let relay = now.burst(*message).and_then(|(_, burst)| burst.via);
                let mut path = [Some(*node), Some(*to), relay].into_iter().flatten();
                if path.all(|node| now.ready.contains(&node)) {
                    let message = *message;
                    let ends = (*node, *to, (*lane).into());
                    self.due.push(DueMessage { message, ends, sent_at: now.at, relay });
                } else {
                    findings.core.skip(LossCause::NOT_READY.id());
                }
            }
            Event::Seen(Observed::Unverified { message: Some(message), reason, .. }) => {
                self.rejections.insert(*message, Rejection { at: now.at, reason });
            }
            // A store at its budget can fail the receiver's admission, or the sender's reservation of a
            // sequence.
            Event::Seen(Observed::Answered {
                message: Some(message),
                node,
                answer: Answer::FailedBatch,
                ..
            })
            | Event::Seen(Observed::ReserveAnswered { message, node, refusal: Some(_), .. })
                if now.budget.may_exceed(*node, now.view) =>
            {
                self.over_budget.insert(*message);
            }
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, findings: &mut Found) {
        for due in std::mem::take(&mut self.due) {
            self.check_outcome(&due, now, findings);
        }
    }
}

impl Delivered {
    /// Checks that the message was dispatched, or was lost for a reason that the guarantee allows.
    fn check_outcome(&self, due: &DueMessage, now: &Now<'_>, findings: &mut Found) {
        // The message's final status in the shared model, which is `NotIntended` if it was never offered.
        let status = now.fates.ending(due.message);
        if let DeliveryStatus::Lost(cause) = status
            && self.excuse_loss(due, cause, now, findings)
        {
            // The case is counted here, so a deviation must not recount another.
            findings.core.end_event(findings.core.cases.checked);
            return findings.core.skip(cause.id());
        }
        findings.checked();
        let cause_id = match status {
            DeliveryStatus::NotIntended | DeliveryStatus::Dispatched => return,
            DeliveryStatus::Lost(cause) => cause.id(),
            DeliveryStatus::Held => STILL_HELD,
            DeliveryStatus::Unexplained => "no known cause",
        };
        let DueMessage { message, ends: (from, to, class), .. } = *due;
        let detail = "was not dispatched, though it was due after all faults had ended";
        findings.violation(to, format!("{class} message {message} from {from} to {to} {detail}: {cause_id}"));
    }

    /// Returns whether the loss is acceptable, and counts the tolerated deviation if it is one.
    fn excuse_loss(&self, due: &DueMessage, cause: LossCause, now: &Now<'_>, findings: &mut Found) -> bool {
        if cause == loss::UNVERIFIED
            && let Some(rejection) = self.rejections.get(&due.message)
            && rejection.is_justified(due, now, findings)
        {
            return true;
        }
        self.is_permitted(due, cause, &now.plan)
    }

    /// Whether the protection is allowed to lose the message for this cause.
    fn is_permitted(&self, due: &DueMessage, cause: LossCause, plan: &Plan) -> bool {
        let message = due.message;
        match cause {
            // The caller gave up, the message was refused, or it found its lane or its handler's mailbox full.
            loss::CALLER_GONE | LossCause::REFUSED | LossCause::LANE_FULL | loss::DROP_AFTER_ADMISSION => {
                true
            }
            loss::FAILED_BATCH => {
                self.over_budget.contains(&message) || self.doomed_batches.explains_failure_of(due)
            }
            LossCause::LINK_LOSS => self.dropped_by_lossy_link.contains(&message),
            // `streams/honest` judges every such refusal.
            loss::VERDICT => true,
            loss::HOP_BUDGET => self.routes.has_spent_hop_budget(message, plan),
            loss::NO_ROUTE => self.routes.has_lacked_slot(message),
            _ => false,
        }
    }
}

/// How long after the end of all faults messages become due. A member of a ring refreshes its view once per
/// maintenance period, by its own clock. Waiting two periods leaves every member time to do so.
fn settling_time_ns(plan: &Plan) -> u64 {
    let view_refresh_ns = plan.ring.as_ref().map_or(0, |ring| 2 * ring.maintenance_ms * 1_000_000);
    SETTLING_NS.max(view_refresh_ns)
}

/// Whether the link between two nodes loses frames without any fault.
fn is_lossy((from, to): (NodeId, NodeId), plan: &Plan) -> bool {
    let ends = (from.min(to), from.max(to));
    match plan.links.iter().find(|link| (link.a, link.b) == ends) {
        Some(link) => link.loss_per_mille > 0,
        None => {
            plan.ring.as_ref().is_some_and(|ring| ring.links.link(plan.seed, from, to).loss_per_mille > 0)
        }
    }
}

#[cfg(test)]
mod tests;
