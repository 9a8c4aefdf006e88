//! `streams/origin-rate`: no origin gets more messages through than its quota, and none is refused for a quota that it has
//! not used.
//!
//! The check uses only observed events. From an origin's first arrival in an incarnation of the receiver, its
//! dispatches in each class may not exceed the burst plus what the rate has added by the node's monotonic
//! clock.

use super::prelude::*;
use crate::protections::streams::Quota;
use groundhog_engine::identity::Did;

/// The traffic of one origin in one class.
#[derive(Clone, Copy)]
struct OriginUsage {
    first_arrival_ns: u64,
    /// The arrivals that may have been charged: all except those whose answer shows that they were not.
    arrivals: u64,
    dispatched: u64,
}

/// The traffic that one incarnation has received.
#[derive(Default)]
pub struct Node {
    /// An origin has one allowance per class at a node, whichever destination it signs for.
    streams: FxHashMap<(Did, Class), OriginUsage>,
    /// The number of origins that have sent traffic, by class.
    of_class: [u64; 4],
}

/// Checks dispatches and quota refusals against each origin's observed traffic.
pub type OriginRate = PerNode<Node>;

const fn payer(stream: &StreamKey) -> (Did, Class) {
    (stream.origin, stream.class)
}

impl OriginRate {
    fn check_dispatch(&mut self, node: NodeId, stream: &StreamKey, now: &Now<'_>) -> Option<String> {
        let Quota { messages_per_s, message_burst, .. } = now.plan.config.quota?;
        let seen = self.at(node).streams.get_mut(&payer(stream))?;
        seen.dispatched += 1;
        if seen.dispatched <= message_burst {
            return None;
        }
        let elapsed_ns = u128::from(monotonic_ns(node, now) - seen.first_arrival_ns);
        let gained = u128::from(messages_per_s) * elapsed_ns / 1_000_000_000;
        (u128::from(seen.dispatched) > u128::from(message_burst) + gained).then(|| {
            let stream = now.names.stream(stream);
            let dispatched = seen.dispatched;
            format!("{node} dispatched {dispatched} messages of {stream}, but its quota allows {message_burst} at once and {gained} more by now")
        })
    }

    fn check_refusal(
        &mut self,
        node: NodeId,
        stream: &StreamKey,
        reason: &str,
        now: &Now<'_>,
    ) -> Option<String> {
        let state = self.at(node);
        let arrivals = state.streams.get(&payer(stream)).map_or(0, |stream| stream.arrivals);
        let streams = state.of_class[stream.class.index()];
        let why = match (now.plan.config.quota, reason) {
            (_, "quota-clock-regressed") => "the monotonic clock never goes back".to_owned(),
            (None, "message-rate-exhausted" | "byte-rate-exhausted" | "quota-table-capacity-exhausted") => {
                "no quota is set".to_owned()
            }
            (Some(Quota { message_burst, .. }), "message-rate-exhausted") if arrivals <= message_burst => {
                format!(
                    "at most {arrivals} of its messages were charged, this one included, and {message_burst} may come at once"
                )
            }
            (Some(Quota { records, .. }), "quota-table-capacity-exhausted")
                if streams <= u64::from(records) && sees_every_origin(stream.class, &now.plan) =>
            {
                format!("only {streams} streams of its class have arrived, and there is room for {records}")
            }
            (Some(Quota { byte_burst, .. }), "byte-rate-exhausted") => {
                let charged = arrivals.saturating_mul(largest_charge(&now.plan)?);
                if charged > byte_burst {
                    return None;
                }
                format!(
                    "it was charged at most {charged} bytes, including this message, and the burst is {byte_burst}"
                )
            }
            _ => return None,
        };
        Some(format!("{node} refused {} as {reason}, but {why}", now.names.stream(stream)))
    }
}

/// Traffic with a delegated message limit is not shown to this invariant, but it takes quota records too.
fn sees_every_origin(class: Class, plan: &Plan) -> bool {
    class != Class::Application
        || plan.config.links.namespace.is_none_or(|namespace| !namespace.delegates_message_limit)
}

fn monotonic_ns(node: NodeId, now: &Now<'_>) -> u64 {
    now.view.monotonic_clock(node, now.at).map_or(now.at.0, |clock| clock.0)
}

/// An upper bound on the bytes that one arrival is charged. `None` if the plan has traffic that is charged by other
/// rules or on behalf of another destination.
fn largest_charge(plan: &Plan) -> Option<u64> {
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

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::Booted { node, .. }) => *self.at(*node) = Node::default(),
            Event::Seen(Observed::Arrived { node, transaction, .. }) if now.plan.config.quota.is_some() => {
                let Node { streams, of_class } = self.at(*node);
                let seen = streams.entry(payer(&transaction.stream)).or_insert_with(|| {
                    of_class[transaction.stream.class.index()] += 1;
                    OriginUsage { first_arrival_ns: monotonic_ns(*node, now), arrivals: 0, dispatched: 0 }
                });
                seen.arrivals += 1;
            }
            // Mail in custody was charged when it was first admitted.
            Event::Seen(Observed::Dispatched { verdict: VerdictKind::Redelivered, .. }) => {}
            Event::Seen(Observed::Dispatched { node, transaction, .. }) => {
                if now.plan.config.quota.is_some() {
                    found.checked();
                }
                found.violation(*node, self.check_dispatch(*node, &transaction.stream, now));
            }
            Event::Seen(Observed::Answered { node, transaction, answer, .. }) if !answer.dispatches() => {
                if let Answer::Refused(reason) = answer {
                    match *reason {
                        "message-rate-exhausted" => found.checked(),
                        "quota-table-capacity-exhausted" => {
                            found.checked_if(sees_every_origin(transaction.stream.class, &now.plan));
                        }
                        // Sizes are not observed here; `streams/quota` judges the byte bucket.
                        // The plan's largest message only gives an upper bound, so this case counts as skipped.
                        "byte-rate-exhausted" => found.skipped(),
                        _ => {}
                    }
                    found.violation(*node, self.check_refusal(*node, &transaction.stream, reason, now));
                }
                // Replays, forks, stale transactions and refusals are not charged, and a failed batch refunds
                // its charges.
                if let Some(seen) = self.at(*node).streams.get_mut(&payer(&transaction.stream)) {
                    seen.arrivals = seen.arrivals.saturating_sub(1);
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
    use crate::protections::streams::invariants::fake::{COPY, Ledger, transaction};
    use groundhog_engine::streams::window::VerdictKind;

    const LIMITS: Quota =
        Quota { messages_per_s: 1, message_burst: 2, bytes_per_s: 10, byte_burst: 100, records: 1 };

    fn ledger(quota: Option<Quota>) -> Ledger {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| config.quota = quota);
        Ledger::checking(OriginRate::ID, plan)
    }

    fn dispatch(ledger: &mut Ledger, sequence: u64) {
        let transaction = transaction(1, 3, sequence, 1);
        ledger.admitted(3, &transaction, COPY, VerdictKind::Advance);
        ledger.dispatched(3, &transaction);
    }

    #[test]
    fn dispatches_may_not_exceed_the_burst_plus_the_refill() {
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
        let mut without = ledger(None);
        for life in 0..2 {
            (1..3).for_each(|sequence| dispatch(&mut restarted, 2 * life + sequence));
            restarted.restarted(3);
        }
        (0..9).for_each(|sequence| dispatch(&mut without, sequence));
        assert_eq!((restarted.finish().len(), without.finish().len()), (0, 0));
    }

    #[test]
    fn a_refusal_for_an_unused_quota_is_a_violation() {
        let refused = |quota, origins: &[u16], arrivals: u64, reason| {
            let mut ledger = ledger(quota);
            let mut last = transaction(1, 3, 1, 1);
            for origin in origins {
                for sequence in 0..arrivals {
                    last = transaction(*origin, 3, sequence, 1);
                    ledger.arrived(3, &last, COPY);
                }
            }
            ledger.answered(3, &last, COPY, Answer::Refused(reason));
            ledger.finish().len()
        };
        let limits = Some(LIMITS);
        assert_eq!(refused(limits, &[1], 2, "message-rate-exhausted"), 1);
        assert_eq!(refused(limits, &[1], 3, "message-rate-exhausted"), 0);
        assert_eq!(refused(limits, &[1], 3, "quota-table-capacity-exhausted"), 1);
        assert_eq!(refused(limits, &[1, 2], 1, "quota-table-capacity-exhausted"), 0);
        assert_eq!(refused(limits, &[1], 9, "quota-clock-regressed"), 1);
        assert_eq!(refused(limits, &[1], 1, "byte-rate-exhausted"), 0);
        assert_eq!(refused(None, &[1], 9, "byte-rate-exhausted"), 1);
        assert_eq!(refused(None, &[1], 9, "stream-capacity-exceeded"), 0);
    }

    #[test]
    fn a_byte_refusal_within_the_burst_is_a_violation() {
        for (arrivals, violations) in [(LIMITS.byte_burst, 1), (LIMITS.byte_burst + 1, 0)] {
            let mut one_byte_messages =
                crate::protections::streams::invariants::fake::plan_of_a_burst(1, 3, 1);
            one_byte_messages.config.change(|config: &mut Config| config.quota = Some(LIMITS));
            let mut ledger = Ledger::checking(OriginRate::ID, one_byte_messages);
            for sequence in 1..=arrivals {
                ledger.arrived(3, &transaction(1, 3, sequence, 1), COPY);
            }
            ledger.answered(3, &transaction(1, 3, arrivals, 1), COPY, Answer::Refused("byte-rate-exhausted"));
            assert_eq!(ledger.finish().len(), violations, "{arrivals} arrivals");
        }
    }
}
