//! `streams/delivered`: a message that is sent after all faults have ended is dispatched by the end of the
//! run.
//!
//! A message is checked if its sender, its destination and any relay are ready when it is sent. It may still
//! be lost for a cause that is not a fault: a link that always loses some frames, a cancelled request, a
//! typed refusal or, on a relayed route, a window that other transactions of its stream have advanced.
//! `is_permitted` has the full list.
//!
//! The event `Quiesced` marks the end of all faults, and `Intended` the moment at which the workload asks a
//! node to send a message.
//!
//! A *second runtime* is another node that runs with the same account and a copy of the disk.

use super::excuses;
use super::prelude::*;
use crate::protections::streams::model::deliveries::{DeliveryStatus, STILL_HELD};
use crate::protections::streams::model::lifespan::CLOCK_TOLERANCE_MS;
use crate::protections::streams::world::SET_UP_BEFORE_MS;
use crate::sorted::{SortedMap, SortedSet};
use groundhog_engine::host::disk::DiskErrorKind;

/// The tolerated deviation for a valid message or delegation that a wrong clock made look expired or not yet
/// valid.
pub const EXPIRED_BY_CLOCK: &str = "expired-by-clock";

/// The tolerated deviation for sequences that a sender reuses after its record was cleared.
pub const CLEARED_SENDER: &str = "cleared-sender";

/// Time for the few disk operations that roll back a batch which failed just before the faults ended. Calls
/// made meanwhile fail with it.
const SETTLING_NS: u64 = 10_000_000;

/// A message that must be dispatched.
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
    /// Nodes with a disk error that has not failed a batch yet. The failure can come much later than the
    /// error, because the batch first waits for its other operations.
    failing_nodes: SortedSet<NodeId>,
    /// For each node, the latest time at which a message can have joined a batch that a disk error doomed.
    /// This is the time of the error until the batch is seen to fail, and the time of that failure
    /// afterwards.
    excused_until: SortedMap<NodeId, SimTime>,
    /// For each message that failed with a batch, its node's `excused_until` at the time of the failure. The
    /// failure is excused only if the message was sent by then.
    excused_until_by_message: SortedMap<MessageId, SimTime>,
    /// Messages that a window refused because a fault had made their sender reuse the sequence, with that
    /// deviation.
    reused_sequences: SortedMap<MessageId, &'static str>,
    /// When and why each message last failed verification or reassembly.
    rejections: SortedMap<MessageId, (SimTime, &'static str)>,
}

impl Delivered {
    /// Links each disk error that the engine did not cause itself to the one batch failure that it explains.
    ///
    /// A batch can fail long after its disk error, even after all faults have ended. A message that joins the
    /// batch meanwhile is lost through no fault of the engine.
    fn track_disk_errors(&mut self, event: &Event<'_>, now: &Now<'_>) {
        let at = now.at;
        let (node, message) = match *event {
            // The engine is not to blame if the error was injected, the disk is full, or a fault has removed
            // the store of the running node.
            Event::World(World::DiskAnswered { node, error: Some(error), injected, .. })
                if injected || error == DiskErrorKind::NoSpace || now.is_store_removed(node, now.view) =>
            {
                self.failing_nodes.insert(node);
                self.excused_until.insert(node, at);
                return;
            }
            // The doomed batch ended with the previous boot.
            Event::World(World::Booted { node, .. }) => {
                self.failing_nodes.remove(&node);
                return;
            }
            // A sender's reservation or a receiver's admission has failed with its batch.
            Event::World(World::NotSent { node, message, cause: LossCause::FAILED_BATCH }) => {
                (node, Some(message))
            }
            Event::Seen(Observed::Answered { node, message, answer: Answer::FailedBatch, .. }) => {
                (node, message)
            }
            _ => return,
        };
        // The first failed call after a disk error marks the rollback. Later failures do not move that time,
        // so one error cannot excuse a second batch.
        if self.failing_nodes.remove(&node) {
            self.excused_until.insert(node, at);
        }
        if let (Some(message), Some(excused_until)) = (message, self.excused_until.get(&node)) {
            self.excused_until_by_message.insert(message, *excused_until);
        }
    }

    /// Whether the message failed with a batch that a disk error had doomed. That requires it to have been
    /// sent no later than the rollback.
    fn joined_failing_batch(&self, due: &DueMessage) -> bool {
        self.excused_until_by_message
            .get(&due.message)
            .is_some_and(|excused_until| due.sent_at <= *excused_until)
    }

    /// Whether the specification requires the rejection that the message met before its admission. If only
    /// clock skew explains it, this counts a deviation.
    fn is_rightly_rejected(&self, due: &DueMessage, now: &Now<'_>, findings: &mut Found) -> bool {
        let plan = &now.plan;
        let Some(&(rejected_at, reason)) = self.rejections.get(&due.message) else { return false };
        let (from, to, _) = due.ends;
        // A second runtime signs with the delegation of the node that it copies.
        let route_nodes = [Some(from), Some(plan.accounts().of(from)), Some(to), due.relay];
        // On a ring, any member may sign and verify a hop.
        let is_on_path = |node: &NodeId| plan.ring.is_some() || route_nodes.contains(&Some(*node));
        let path: Vec<NodeId> = plan.nodes.iter().map(|node| node.id).filter(is_on_path).collect();
        let rejected_ms = rejected_at.as_us().div_ceil(1_000);
        // How far clocks must differ for the rejection to be right.
        let required_skew_ms = match reason {
            // The limits of reassembly do not depend on clocks.
            "too-many-messages" | "peer-full" | "reassembly-full" => {
                return plan.config.links.chunks.is_some();
            }
            "expired" => {
                let expiry_ms = due.sent_at.as_us() / 1_000 + plan.config.transaction_lifetime_ms;
                expiry_ms.saturating_sub(rejected_ms)
            }
            "delegation-expired" => {
                let signers = path.iter().filter(|node| **node != to);
                let expiries_ms = signers.map(|signer| delegation_end_ms(*signer, due.sent_at, plan));
                expiries_ms.min().unwrap_or(u64::MAX).saturating_sub(rejected_ms)
            }
            "from-the-future" | "delegation-not-yet" => CLOCK_TOLERANCE_MS,
            _ => return false,
        };
        // The message or its delegation had expired even by a correct clock.
        if required_skew_ms == 0 {
            return true;
        }
        let is_delegation_rejected = matches!(reason, "delegation-expired" | "delegation-not-yet");
        let is_explained_by_skew =
            max_skew_ms(&path, due.sent_at, rejected_at, is_delegation_rejected, now) >= required_skew_ms;
        if is_explained_by_skew {
            findings.tolerated(EXPIRED_BY_CLOCK);
        }
        is_explained_by_skew
    }
}

/// The most by which two clocks on `path` can have differed between the sending and the rejection of a
/// message.
fn max_skew_ms(
    path: &[NodeId],
    sent_at: SimTime,
    rejected_at: SimTime,
    is_delegation_rejected: bool,
    now: &Now<'_>,
) -> u64 {
    let mut behind_ms = 0;
    let mut ahead_ms = 0;
    for &node in path {
        // A delegation carries the error that its signer's clock had when it was issued.
        let since = match last_rotation(node, sent_at, &now.plan) {
            Some(rotation) if is_delegation_rejected => rotation,
            _ => sent_at,
        };
        let span = now.view.clock_span(node, since, rejected_at);
        behind_ms = span.behind_ms.max(behind_ms);
        ahead_ms = span.ahead_ms.max(ahead_ms);
    }
    behind_ms.saturating_add(ahead_ms)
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

/// Whether the settings allow the protection to lose a message for this cause.
fn is_permitted(due: &DueMessage, cause: LossCause, plan: &Plan) -> bool {
    let (from, to, _) = due.ends;
    let is_end = |node: NodeId| [from, to].contains(&node);
    match cause {
        LossCause::CALLER_GONE | LossCause::REFUSED | LossCause::LANE_FULL => true,
        // A handler's bounded mailbox drops messages when it is full.
        LossCause::DROP_AFTER_ADMISSION => plan.config.links.mailbox_messages > 0,
        LossCause::LINK_LOSS => {
            let mut links = plan.links.iter().filter(|link| is_end(link.a) || is_end(link.b));
            let on_ring = plan.ring.as_ref().is_some_and(|ring| ring.links.loss_per_mille > 0);
            on_ring || links.any(|link| link.loss_per_mille > 0)
        }
        // A relayed route does not keep a stream in order, so its window may move past a message.
        LossCause::VERDICT => plan.actions.iter().any(|action| match &action.act {
            Act::Send(burst) => (action.node, burst.to, burst.class) == due.ends && burst.is_relayed(),
            _ => false,
        }),
        // Greedy routing visits each member at most once, so a budget of one hop per other member is always
        // enough.
        LossCause::HOP_BUDGET => {
            let enough_hops = plan.nodes.len() - 1;
            plan.ring.as_ref().is_some_and(|ring| usize::from(ring.hop_budget) < enough_hops)
        }
        // A member whose slots are all taken cannot connect to its successors.
        LossCause::NO_ROUTE => {
            plan.ring.is_some() && usize::from(plan.config.slot_limits().slots) < plan.nodes.len() - 1
        }
        _ => false,
    }
}

impl Monitor for Delivered {
    reads!(World { Quiesced Intended Booted DiskAnswered NotSent } Seen { Unverified Answered ReserveAnswered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        self.track_disk_errors(event, now);
        match event {
            Event::World(World::Quiesced) => {
                // On a ring, also wait until every member has refreshed its view.
                let view_refresh_ns =
                    now.plan.ring.as_ref().map_or(0, |ring| 2 * ring.maintenance_ms * 1_000_000);
                self.settled_at = Some(now.at.plus_ns(SETTLING_NS.max(view_refresh_ns)));
            }
            Event::World(World::Intended { message, node, to, lane })
                if self.settled_at.is_some_and(|settled_at| settled_at <= now.at) =>
            {
                let relay = now.burst(*message).and_then(|(_, burst)| burst.via);
                let mut path = [Some(*node), Some(*to), relay].into_iter().flatten();
                // `ready` holds the nodes that have opened their engines.
                if path.all(|node| now.ready.contains(&node)) {
                    let message = *message;
                    let ends = (*node, *to, (*lane).into());
                    self.due.push(DueMessage { message, ends, sent_at: now.at, relay });
                } else {
                    findings.skipped();
                }
            }
            // The message was sent during the settling time.
            Event::World(World::Intended { .. }) if self.settled_at.is_some() => findings.skipped(),
            Event::Seen(Observed::Unverified { message: Some(message), reason, .. })
                if self.settled_at.is_some() =>
            {
                self.rejections.insert(*message, (now.at, reason));
            }
            Event::Seen(Observed::Answered {
                message: Some(message),
                node,
                answer: Answer::FailedBatch,
                ..
            })
            | Event::Seen(Observed::ReserveAnswered { message, node, refusal: Some(_), .. })
                if self.settled_at.is_some() && now.budget.may_exceed(*node, now.view) =>
            {
                self.over_budget.insert(*message);
            }
            Event::Seen(Observed::Answered {
                message: Some(message),
                transaction,
                answer: Answer::Verdict(verdict),
                ..
            }) if self.settled_at.is_some() && !verdict.dispatches() => {
                let since_first_boot = Life(0);
                let (_, excuse) = excuses::reused_sequence(transaction, since_first_boot, now);
                if let Some(deviation) = excuse {
                    self.reused_sequences.insert(*message, deviation);
                }
            }
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, findings: &mut Found) {
        for due in std::mem::take(&mut self.due) {
            // `fates` tracks what has become of each message.
            let status = now.fates.ending(due.message);
            let is_lost_to_fault = status == DeliveryStatus::Lost(LossCause::FAILED_BATCH)
                && (self.over_budget.contains(&due.message) || self.joined_failing_batch(&due));
            if is_lost_to_fault {
                findings.skipped();
                continue;
            }
            findings.checked();
            let cause_id = match status {
                DeliveryStatus::NotIntended | DeliveryStatus::Dispatched => continue,
                DeliveryStatus::Held => STILL_HELD,
                DeliveryStatus::Lost(LossCause::UNVERIFIED)
                    if self.is_rightly_rejected(&due, now, findings) =>
                {
                    continue;
                }
                DeliveryStatus::Lost(LossCause::VERDICT)
                    if self.reused_sequences.contains_key(&due.message) =>
                {
                    findings.tolerated(self.reused_sequences[&due.message]);
                    continue;
                }
                DeliveryStatus::Lost(cause) if is_permitted(&due, cause, &now.plan) => continue,
                DeliveryStatus::Lost(cause) => cause.id(),
                DeliveryStatus::Unexplained => "no known cause",
            };
            let DueMessage { message, ends: (from, to, class), .. } = due;
            let detail = "was not dispatched, though it was due after all faults had ended";
            findings
                .violation(to, format!("{class} message {message} from {from} to {to} {detail}: {cause_id}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::Config;
    use crate::protections::streams::event::Observed;
    use crate::protections::streams::invariants::fake::{
        Ledger, RECEIVER, SENDER, first_transaction, message, plan_of_a_burst,
    };

    const MESSAGES: u32 = 3;

    /// The violations of `violations_with_plan` for a plan with one burst.
    fn after_quiescence(decide_fate: impl FnOnce(&mut Ledger)) -> Vec<String> {
        violations_with_plan(plan_of_a_burst(SENDER, RECEIVER, MESSAGES), decide_fate)
    }

    /// Sends message 0 before the faults end, message 2 just after, and message 1 after the settling time.
    /// Only message 1 is due, and `decide_fate` records what becomes of it.
    fn violations_with_plan(plan: crate::plan::Plan, decide_fate: impl FnOnce(&mut Ledger)) -> Vec<String> {
        let mut ledger = Ledger::checking(Delivered::ID, plan);
        // A restart leaves the node ready. Only messages between ready nodes are checked.
        ledger.restarted(SENDER);
        ledger.restarted(RECEIVER);
        let node = NodeId(SENDER);
        let to = NodeId(RECEIVER);
        let class = Class::Application;
        ledger.event(&Event::World(World::Intended { message: message(0), node, to, lane: class.into() }));
        ledger.event(&Event::World(World::Quiesced));
        ledger.event(&Event::World(World::Intended { message: message(2), node, to, lane: class.into() }));
        ledger.wait_us(SETTLING_NS / 1_000);
        ledger.event(&Event::World(World::Intended { message: message(1), node, to, lane: class.into() }));
        decide_fate(&mut ledger);
        ledger.finish()
    }

    #[test]
    fn a_message_sent_after_faults_is_dispatched_or_lost_for_a_permitted_cause() {
        let dispatched = |ledger: &mut Ledger| ledger.message_dispatched(message(1), &first_transaction());
        assert_eq!(after_quiescence(dispatched), Vec::<String>::new());
        let not_sent = |cause| {
            move |ledger: &mut Ledger| {
                ledger.event(&Event::World(World::NotSent {
                    message: message(1),
                    node: NodeId(SENDER),
                    cause,
                }));
            }
        };
        assert_eq!(after_quiescence(not_sent(LossCause::CALLER_GONE)), Vec::<String>::new());
        assert_eq!(after_quiescence(not_sent(LossCause::FAILED_BATCH)).len(), 1);
        assert_eq!(after_quiescence(not_sent(LossCause::UNVERIFIED)).len(), 1);
        let descriptions = after_quiescence(|_| ());
        assert_eq!(descriptions.len(), 1, "messages sent before or just after quiescence are not checked");
        assert!(
            descriptions[0].starts_with("application message 0#1 from node 1 to node 3 was not"),
            "{descriptions:?}"
        );
    }

    #[test]
    fn a_disk_error_explains_only_the_first_failure_after_it() {
        // A flush fails, and then the faults end. Message 1 is sent after the settling time and fails with
        // its batch. If that is the first failure since the error, the error excuses it. If message 0 has
        // failed before, the doomed batch was already rolled back, so losing message 1 is a violation.
        for (had_earlier_failure, expected_violations) in [(false, 0), (true, 1)] {
            let mut ledger = Ledger::checking(Delivered::ID, plan_of_a_burst(SENDER, RECEIVER, MESSAGES));
            // A restart leaves the node ready.
            ledger.restarted(SENDER);
            ledger.restarted(RECEIVER);
            let node = NodeId(SENDER);
            let batch_failure =
                |number| World::NotSent { message: message(number), node, cause: LossCause::FAILED_BATCH };
            ledger.event(&Event::World(World::DiskAnswered {
                node,
                life: ledger.life(SENDER),
                number: 9,
                operation: crate::plan::DiskOperation::Flush,
                bytes: 0,
                error: Some(groundhog_engine::host::disk::DiskErrorKind::Io),
                injected: true,
            }));
            ledger.event(&Event::World(World::Quiesced));
            if had_earlier_failure {
                ledger.event(&Event::World(batch_failure(0)));
            }
            ledger.wait_us(SETTLING_NS / 1_000);
            let lane = Class::Application.into();
            ledger.event(&Event::World(World::Intended {
                message: message(1),
                node,
                to: NodeId(RECEIVER),
                lane,
            }));
            ledger.event(&Event::World(batch_failure(1)));
            assert_eq!(ledger.finish().len(), expected_violations);
        }
    }

    #[test]
    fn a_delegation_may_expire_while_its_message_is_in_flight() {
        // The message is rejected about 10 ms into the run. The delegation expires after 5 ms or 900 ms.
        for (lifetime_ms, reason, expected_violations) in [
            (SET_UP_BEFORE_MS + 5, "delegation-expired", 0),
            (SET_UP_BEFORE_MS + 900, "delegation-expired", 1),
            // An expired delegation justifies no other reason. `expired` refers to the transaction itself.
            (SET_UP_BEFORE_MS + 5, "expired", 1),
            (SET_UP_BEFORE_MS + 5, "bad-signature", 1),
        ] {
            // The first delegation is issued `SET_UP_BEFORE_MS` before the run begins.
            let mut plan = plan_of_a_burst(SENDER, RECEIVER, MESSAGES);
            plan.config.change(|config: &mut Config| config.delegation_lifetime_ms = lifetime_ms);
            let unverified = |ledger: &mut Ledger| {
                let message = Some(message(1));
                let life = ledger.life(RECEIVER);
                ledger.event(&Event::Seen(Observed::Unverified {
                    message,
                    node: NodeId(RECEIVER),
                    life,
                    reason,
                }));
            };
            assert_eq!(violations_with_plan(plan, unverified).len(), expected_violations, "{lifetime_ms}");
        }
    }
}
