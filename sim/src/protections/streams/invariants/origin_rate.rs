//! `streams/origin-rate`: no origin gets more messages through than its quota, and none is refused for a
//! quota that it has not used.
//!
//! The check uses only observed events. From an origin's first arrival in an incarnation of the receiver, its
//! dispatches in each class may not exceed the burst plus what the rate has added by the node's monotonic
//! clock.
//!
//! A transaction *arrives* when it is submitted for admission, and is *answered* when the result is returned.

use super::prelude::*;
use crate::protections::streams::Quota;
use groundhog_engine::identity::Did;

const NS_PER_S: u128 = 1_000_000_000;

/// The traffic of one origin in one class.
#[derive(Clone, Copy)]
struct OriginUsage {
    first_arrival_ns: u64,
    /// The arrivals that may have been charged: all except those whose answer shows that they were not.
    possibly_charged: u64,
    dispatched: u64,
}

/// The traffic that one node has received in its current incarnation.
#[derive(Default)]
pub struct Node {
    /// An origin has one allowance per class at a node, whichever destination it signs for.
    usage_by_payer: FxHashMap<(Did, Class), OriginUsage>,
    /// The number of origins that have sent traffic, by class.
    origins_by_class: [u64; 4],
}

/// Checks dispatches and quota refusals against each origin's observed traffic.
pub type OriginRate = PerNode<Node>;

/// The origin and class whose quota pays for the stream's traffic.
const fn payer(stream: &StreamKey) -> (Did, Class) {
    (stream.origin, stream.class)
}

impl OriginRate {
    /// Counts a dispatch, and describes the violation if it exceeds the origin's allowance.
    fn check_dispatch(&mut self, node: NodeId, stream: &StreamKey, now: &Now<'_>) -> Option<String> {
        let Quota { messages_per_s, message_burst, .. } = now.plan.config.quota?;
        let usage = self.at(node).usage_by_payer.get_mut(&payer(stream))?;
        usage.dispatched += 1;
        if usage.dispatched <= message_burst {
            return None;
        }
        let elapsed_ns = u128::from(monotonic_ns(node, now) - usage.first_arrival_ns);
        let refilled = u128::from(messages_per_s) * elapsed_ns / NS_PER_S;
        (u128::from(usage.dispatched) > u128::from(message_burst) + refilled).then(|| {
            let stream = now.names.stream(stream);
            let dispatched = usage.dispatched;
            format!("{node} dispatched {dispatched} messages of {stream}, but its quota allows {message_burst} at once and {refilled} more by now")
        })
    }

    /// Describes the violation if the observed traffic cannot have exhausted the limit that `reason` names.
    /// `Quota::records` is the number of origins for which the quota's table has room.
    fn check_refusal(
        &mut self,
        node: NodeId,
        stream: &StreamKey,
        reason: &str,
        now: &Now<'_>,
    ) -> Option<String> {
        let state = self.at(node);
        let possibly_charged =
            state.usage_by_payer.get(&payer(stream)).map_or(0, |usage| usage.possibly_charged);
        let origins = state.origins_by_class[stream.class.index()];
        let contradiction = match (now.plan.config.quota, reason) {
            (_, "quota-clock-regressed") => "the monotonic clock never goes back".to_owned(),
            (None, "message-rate-exhausted" | "byte-rate-exhausted" | "quota-table-capacity-exhausted") => {
                "no quota is set".to_owned()
            }
            (Some(Quota { message_burst, .. }), "message-rate-exhausted")
                if possibly_charged <= message_burst =>
            {
                format!(
                    "at most {possibly_charged} of its messages were charged, this one included, and {message_burst} may come at once"
                )
            }
            (Some(Quota { records, .. }), "quota-table-capacity-exhausted")
                if origins <= u64::from(records) && sees_every_origin(stream.class, &now.plan) =>
            {
                format!("only {origins} streams of its class have arrived, and there is room for {records}")
            }
            (Some(Quota { byte_burst, .. }), "byte-rate-exhausted") => {
                let charged = possibly_charged.saturating_mul(largest_charge_bytes(&now.plan)?);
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

/// Whether this invariant sees all traffic of the class. It does not see a namespace that applies the message
/// limit itself, although that traffic takes quota records too.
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
            Event::Seen(Observed::Arrived { node, transaction, .. }) if now.plan.config.quota.is_some() => {
                let Node { usage_by_payer, origins_by_class } = self.at(*node);
                let usage = usage_by_payer.entry(payer(&transaction.stream)).or_insert_with(|| {
                    origins_by_class[transaction.stream.class.index()] += 1;
                    OriginUsage {
                        first_arrival_ns: monotonic_ns(*node, now),
                        possibly_charged: 0,
                        dispatched: 0,
                    }
                });
                usage.possibly_charged += 1;
            }
            // Mail in custody was charged when it was first admitted.
            Event::Seen(Observed::Dispatched { verdict: VerdictKind::Redelivered, .. }) => {}
            Event::Seen(Observed::Dispatched { node, transaction, .. }) => {
                if now.plan.config.quota.is_some() {
                    findings.checked();
                }
                if let Some(description) = self.check_dispatch(*node, &transaction.stream, now) {
                    findings.violation(*node, description);
                }
            }
            Event::Seen(Observed::Answered { node, transaction, answer, .. }) if !answer.dispatches() => {
                if let Answer::Refused(reason) = answer {
                    match *reason {
                        "message-rate-exhausted" => findings.checked(),
                        "quota-table-capacity-exhausted" => {
                            findings.checked_if(sees_every_origin(transaction.stream.class, &now.plan));
                        }
                        // Sizes are not observed here; `streams/quota` judges the byte bucket. The plan's
                        // largest message only gives an upper bound, so this case counts as skipped.
                        "byte-rate-exhausted" => findings.skipped(),
                        _ => {}
                    }
                    if let Some(description) = self.check_refusal(*node, &transaction.stream, reason, now) {
                        findings.violation(*node, description);
                    }
                }
                // Replays, forks, stale transactions and refusals are not charged, and a failed batch refunds
                // its charges.
                if let Some(usage) = self.at(*node).usage_by_payer.get_mut(&payer(&transaction.stream)) {
                    usage.possibly_charged = usage.possibly_charged.saturating_sub(1);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::Config;
    use crate::protections::streams::invariants::fake::{
        DIGEST_TAG, Ledger, OTHER_SENDER, RECEIVER, RETRANSMITTED, SENDER, plan_of_a_burst, transaction,
        with_sequence,
    };
    use groundhog_engine::streams::window::VerdictKind;

    const LIMITS: Quota =
        Quota { messages_per_s: 1, message_burst: 2, bytes_per_s: 10, byte_burst: 100, records: 1 };

    /// A fake ledger that feeds scripted events to this invariant. Its `finish` returns the violations.
    fn ledger(quota: Option<Quota>) -> Ledger {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| config.quota = quota);
        Ledger::checking(OriginRate::ID, plan)
    }

    /// A transaction arrives, is admitted and is dispatched. This invariant ignores how a transaction has
    /// travelled, so all tests pass `RETRANSMITTED`.
    fn dispatch(ledger: &mut Ledger, sequence: u64) {
        let transaction = transaction(SENDER, RECEIVER, sequence, DIGEST_TAG);
        ledger.arrived_and_judged(RECEIVER, &transaction, RETRANSMITTED, VerdictKind::Advance);
        ledger.dispatched(RECEIVER, &transaction);
    }

    #[test]
    fn dispatches_may_not_exceed_the_burst_plus_the_refill() {
        // Two messages use up the burst, and the third is allowed one second later.
        for (wait_us, expected_violations) in [(990_000, 1), (1_000_000, 0)] {
            let mut ledger = ledger(Some(LIMITS));
            dispatch(&mut ledger, 1);
            dispatch(&mut ledger, 2);
            ledger.wait_us(wait_us);
            dispatch(&mut ledger, 3);
            assert_eq!(ledger.finish().len(), expected_violations, "after {wait_us} us");
        }
    }

    #[test]
    fn a_restart_resets_the_allowance_and_no_quota_means_no_limit() {
        let mut restarted = ledger(Some(LIMITS));
        let mut without_quota = ledger(None);
        // Each boot dispatches two messages, which is the whole burst.
        for sequences_of_boot in [[1, 2], [3, 4]] {
            for sequence in sequences_of_boot {
                dispatch(&mut restarted, sequence);
            }
            restarted.restarted(RECEIVER);
        }
        (0..9).for_each(|sequence| dispatch(&mut without_quota, sequence));
        assert_eq!((restarted.finish().len(), without_quota.finish().len()), (0, 0));
    }

    #[test]
    fn a_refusal_for_an_unused_quota_is_a_violation() {
        // Each of `origins` sends `arrivals` messages, and the last message is refused for `reason`.
        let violations_after_refusal = |quota, origins: &[u16], arrivals: u64, reason| {
            let mut ledger = ledger(quota);
            let mut last = with_sequence(1);
            for origin in origins {
                for sequence in 0..arrivals {
                    last = transaction(*origin, RECEIVER, sequence, DIGEST_TAG);
                    ledger.arrived(RECEIVER, &last, RETRANSMITTED);
                }
            }
            ledger.answered(RECEIVER, &last, RETRANSMITTED, Answer::Refused(reason));
            ledger.finish().len()
        };
        let limits = Some(LIMITS);
        // The burst is two messages, so refusing the second is a violation and refusing the third is not.
        assert_eq!(violations_after_refusal(limits, &[SENDER], 2, "message-rate-exhausted"), 1);
        assert_eq!(violations_after_refusal(limits, &[SENDER], 3, "message-rate-exhausted"), 0);
        // The quota's table has room for one origin, so only a second origin can find it full.
        assert_eq!(violations_after_refusal(limits, &[SENDER], 3, "quota-table-capacity-exhausted"), 1);
        assert_eq!(
            violations_after_refusal(limits, &[SENDER, OTHER_SENDER], 1, "quota-table-capacity-exhausted"),
            0
        );
        // The monotonic clock never goes back, so no amount of traffic justifies this refusal.
        assert_eq!(violations_after_refusal(limits, &[SENDER], 9, "quota-clock-regressed"), 1);
        // This plan has no messages from which to bound the bytes, so a byte refusal cannot be judged.
        assert_eq!(violations_after_refusal(limits, &[SENDER], 1, "byte-rate-exhausted"), 0);
        // Without a quota, a refusal for the quota is wrong, and other refusals are ignored.
        assert_eq!(violations_after_refusal(None, &[SENDER], 9, "byte-rate-exhausted"), 1);
        assert_eq!(violations_after_refusal(None, &[SENDER], 9, "stream-capacity-exceeded"), 0);
    }

    #[test]
    fn a_byte_refusal_within_the_burst_is_a_violation() {
        // The invariant reads only the message size from the plan, and `plan_of_a_burst` sets that to one
        // byte. Exactly `byte_burst` arrivals therefore fit, and only the next one may be refused.
        for (arrivals, expected_violations) in [(LIMITS.byte_burst, 1), (LIMITS.byte_burst + 1, 0)] {
            let message_count = 1;
            let mut one_byte_messages = plan_of_a_burst(SENDER, RECEIVER, message_count);
            one_byte_messages.config.change(|config: &mut Config| config.quota = Some(LIMITS));
            let mut ledger = Ledger::checking(OriginRate::ID, one_byte_messages);
            for sequence in 1..=arrivals {
                ledger.arrived(RECEIVER, &transaction(SENDER, RECEIVER, sequence, DIGEST_TAG), RETRANSMITTED);
            }
            ledger.answered(
                RECEIVER,
                &transaction(SENDER, RECEIVER, arrivals, DIGEST_TAG),
                RETRANSMITTED,
                Answer::Refused("byte-rate-exhausted"),
            );
            assert_eq!(ledger.finish().len(), expected_violations, "{arrivals} arrivals");
        }
    }
}
