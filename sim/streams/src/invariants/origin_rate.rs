//! `streams/origin-rate`: no origin gets more messages through than its quota, and none is refused for a
//! quota that it has not used.
//!
//! The check uses only observed events. From an origin's first arrival in a boot of the receiver, its
//! dispatches in each class may not exceed the burst plus what the rate has added by the node's monotonic
//! clock. Mail from the inbox pays only for its bytes.

use super::prelude::*;
use crate::Quota;
use groundhog_engine::streams::window::Digest;

const NS_PER_S: u128 = 1_000_000_000;

#[derive(Clone, Copy)]
struct OriginUsage {
    first_arrival_ns: u64,
    /// The arrivals that may have taken a message token: all except mail, and those whose answer shows that they
    /// were not charged.
    possibly_charged: u64,
    mails: u64,
    dispatched: u64,
}

/// The traffic that one node has received in its current boot.
#[derive(Default)]
pub struct Node {
    /// The node whose account it uses. It is kept because finding it searches the plan.
    account_owner: Option<NodeId>,
    usage_by_payer: FxHashMap<Payer, OriginUsage>,
    /// The number of payers that have had traffic, by class.
    payers_by_class: [u64; 4],
    /// The mail that has been admitted and not dispatched yet.
    admitted_mail: FxHashSet<Digest>,
}

/// Checks dispatches and quota refusals against each origin's observed traffic.
pub(crate) type OriginRate = PerNode<Node>;

/// In each class, an origin has one allowance for the node itself, and one for all other destinations together.
#[derive(PartialEq, Eq, Hash)]
struct Payer {
    origin: Did,
    class: Class,
    is_for_node: bool,
}

impl Node {
    fn payer(&mut self, node: NodeId, stream: &StreamKey, now: &Now<'_>) -> Payer {
        let account_owner = *self.account_owner.get_or_insert_with(|| now.plan.accounts().of(node));
        let is_for_node = now.names.node(&stream.destination) == Some(account_owner);
        Payer { origin: stream.origin, class: stream.class, is_for_node }
    }
}

impl OriginRate {
    fn note_arrival(&mut self, node: NodeId, stream: &StreamKey, is_mail: bool, now: &Now<'_>) {
        let payer = self.at(node).payer(node, stream, now);
        let Node { usage_by_payer, payers_by_class, .. } = self.at(node);
        let usage = usage_by_payer.entry(payer).or_insert_with(|| {
            payers_by_class[stream.class.index()] += 1;
            OriginUsage {
                first_arrival_ns: monotonic_ns(node, now),
                possibly_charged: 0,
                mails: 0,
                dispatched: 0,
            }
        });
        usage.possibly_charged += u64::from(!is_mail);
        usage.mails += u64::from(is_mail);
    }

    /// Notes an arrival that has cost its origin nothing. Replays, forks, stale transactions and refusals are
    /// not charged, and a failed batch refunds its charges.
    fn note_uncharged(&mut self, node: NodeId, stream: &StreamKey, now: &Now<'_>) {
        let payer = self.at(node).payer(node, stream, now);
        if let Some(usage) = self.at(node).usage_by_payer.get_mut(&payer) {
            usage.possibly_charged = usage.possibly_charged.saturating_sub(1);
        }
    }

    /// Counts a dispatch, and describes the violation if it exceeds the origin's allowance.
    fn check_dispatch(&mut self, node: NodeId, stream: &StreamKey, now: &Now<'_>) -> Option<String> {
        let Quota { messages_per_s, message_burst, .. } = now.plan.config.quota?;
        let payer = self.at(node).payer(node, stream, now);
        let usage = self.at(node).usage_by_payer.get_mut(&payer)?;
        usage.dispatched += 1;
        if usage.dispatched <= message_burst {
            return None;
        }
        let elapsed_ns = u128::from(monotonic_ns(node, now) - usage.first_arrival_ns);
        let refilled = u128::from(messages_per_s) * elapsed_ns / NS_PER_S;
        let allowance = u128::from(message_burst) + refilled;
        (u128::from(usage.dispatched) > allowance).then(|| {
            let stream = now.names.stream(stream);
            let dispatched = usage.dispatched;
            format!("{node} dispatched {dispatched} messages of {stream}, but its quota allows {message_burst} at once and {refilled} more by now")
        })
    }

    /// Describes the violation if the observed traffic cannot have exhausted the limit that `reason` names.
    /// `Quota::records` is the number of payers for which the quota's table has room.
    fn check_refusal(
        &mut self,
        node: NodeId,
        stream: &StreamKey,
        is_mail: bool,
        reason: &str,
        now: &Now<'_>,
    ) -> Option<String> {
        let state = self.at(node);
        let payer = state.payer(node, stream, now);
        let usage = state.usage_by_payer.get(&payer);
        let possibly_charged = usage.map_or(0, |usage| usage.possibly_charged);
        let mails = usage.map_or(0, |usage| usage.mails);
        let payers = state.payers_by_class[stream.class.index()];
        let contradiction = match (now.plan.config.quota, reason) {
            (_, "quota-clock-regressed") => "the monotonic clock never goes back".to_owned(),
            (None, "message-rate-exhausted" | "byte-rate-exhausted" | "quota-table-capacity-exhausted") => {
                "no quota is set".to_owned()
            }
            (_, "message-rate-exhausted" | "quota-table-capacity-exhausted") if is_mail => {
                "only the byte quota limits mail".to_owned()
            }
            (Some(Quota { message_burst, .. }), "message-rate-exhausted")
                if possibly_charged <= message_burst =>
            {
                format!(
                    "at most {possibly_charged} of its messages were charged, this one included, and {message_burst} may come at once"
                )
            }
            (Some(Quota { records, .. }), "quota-table-capacity-exhausted")
                if payers <= u64::from(records) && sees_every_origin(stream.class, &now.plan) =>
            {
                format!("only {payers} streams of its class have arrived, and there is room for {records}")
            }
            (Some(Quota { byte_burst, .. }), "byte-rate-exhausted") => {
                let charged = (possibly_charged + mails).saturating_mul(largest_charge_bytes(&now.plan)?);
                if charged > byte_burst {
                    return None;
                }
                format!(
                    "it was charged at most {charged} bytes, including this message, and the burst is {byte_burst}"
                )
            }
            _ => return None,
        };
        Some(format!("{node} refused {} as {reason}, but {contradiction}", now.names.stream(stream)))
    }
}

/// Counts a quota refusal as checked, or as skipped if the observed traffic cannot decide it.
fn count_refusal(reason: &str, class: Class, plan: &Plan, findings: &mut Found) {
    match reason {
        "message-rate-exhausted" => findings.checked(),
        "quota-table-capacity-exhausted" => {
            findings.checked_if(sees_every_origin(class, plan));
        }
        // Sizes are not observed here; `streams/quota` judges the byte bucket. The plan's
        // largest message only gives an upper bound, so this case counts as skipped.
        "byte-rate-exhausted" => findings.skipped(),
        _ => {}
    }
}

/// Whether this invariant sees every origin of the class that takes an entry in the quota's table. An
/// application namespace can limit its own message rate. Its traffic is then not seen here, but its origins
/// still take entries.
fn sees_every_origin(class: Class, plan: &Plan) -> bool {
    class != Class::Application
        || plan.config.links.namespace.is_none_or(|namespace| !namespace.delegates_message_limit)
}

/// The node's monotonic clock, or the simulated time if the view has none.
fn monotonic_ns(node: NodeId, now: &Now<'_>) -> u64 {
    now.view.monotonic_clock(node, now.at).map_or(now.at.0, |clock| clock.0)
}

/// An upper bound on the bytes that one arrival is charged. `None` if the plan has traffic that is charged by
/// other rules or on behalf of another destination.
fn largest_charge_bytes(plan: &Plan) -> Option<u64> {
    if plan.config.links.namespace.is_some() || plan.config.mail.is_some() || plan.ring.is_some() {
        return None;
    }
    let mut largest = None;
    for action in &plan.actions {
        let bytes = match &action.act {
            Act::Send(burst) => burst.bytes,
            Act::Flood(flood) => flood.bytes,
            Act::Hostile(burst) => burst.bytes,
            Act::Signalling { .. } => return None,
            _ => continue,
        };
        // Every message has at least the byte that holds its kind.
        largest = largest.max(Some(u64::from(bytes.max(1))));
    }
    largest
}

impl Monitor for OriginRate {
    reads!(World { Booted } Seen { Arrived Answered Dispatched });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::World(World::Booted { node, .. }) => *self.at(*node) = Node::default(),
            Event::Seen(Observed::Arrived { node, transaction, passage, .. })
                if now.plan.config.quota.is_some() =>
            {
                self.note_arrival(*node, &transaction.stream, passage.is_from_inbox(), now);
            }
            Event::Seen(Observed::Dispatched { node, transaction, .. }) => {
                if self.at(*node).admitted_mail.remove(&transaction.digest) {
                    return;
                }
                if now.plan.config.quota.is_some() {
                    findings.checked();
                }
                findings.violation(*node, self.check_dispatch(*node, &transaction.stream, now));
            }
            Event::Seen(Observed::Answered { node, transaction, passage, answer, .. }) => {
                let is_mail = passage.is_from_inbox();
                if let Answer::Refused(reason) = answer {
                    count_refusal(reason, transaction.stream.class, &now.plan, findings);
                    let description = self.check_refusal(*node, &transaction.stream, is_mail, reason, now);
                    findings.violation(*node, description);
                }
                match (is_mail, answer.dispatches()) {
                    (true, true) => _ = self.at(*node).admitted_mail.insert(transaction.digest),
                    (false, false) => self.note_uncharged(*node, &transaction.stream, now),
                    _ => {}
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
#[path = "origin_rate_tests.rs"]
mod tests;
