//! `streams/chunks`: a chunked message is dispatched at most once and exactly as it was sent, and incomplete
//! messages stay within their limits.

use super::prelude::*;
use crate::protections::streams::ChunksPlan;

/// Checks each dispatch, and the usage of reassembly after each chunk.
#[derive(Default)]
pub struct Chunks {
    exposed: FxHashMap<MessageId, DigestKey>,
    dispatched: FxHashMap<(MessageId, NodeId), (Life, SimTime)>,
}

/// Describes the violation if `pending` incomplete messages that cost `cost_bytes` exceed the node's limits.
fn exceeded_limit(node: NodeId, cost_bytes: u64, pending: u32, plan: &Plan) -> Option<String> {
    let ChunksPlan { cost_bytes: limit, pending_messages, .. } = plan.config.links.chunks?;
    if cost_bytes > limit {
        return Some(format!(
            "{node} holds incomplete messages that cost {cost_bytes} bytes; the limit is {limit}"
        ));
    }
    // The limit on incomplete messages applies per peer.
    let linked = plan.links.iter().filter(|link| [link.a, link.b].contains(&node)).count();
    let peers = if plan.ring.is_some() { plan.nodes.len() - 1 } else { linked } as u64;
    let most = u64::from(pending_messages) * peers;
    let saw = || format!("{node} holds {pending} incomplete messages; the limit for its peers is {most}");
    (u64::from(pending) > most).then(saw)
}

impl Monitor for Chunks {
    reads!(Seen { Exposed Dispatched Link });

    fn begin(&mut self, plan: &Plan) -> bool {
        plan.config.links.chunks.is_some()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            Event::Seen(Observed::Exposed { message, transaction, .. }) => {
                self.exposed.entry(message).or_insert_with(|| DigestKey::of(&transaction.digest));
            }
            Event::Seen(Observed::Dispatched {
                message: Some(message),
                node,
                life,
                transaction,
                verdict,
                ..
            }) => {
                found.checked();
                let digest = DigestKey::of(&transaction.digest);
                let at = now.at;
                // With link-local windows, a message may be dispatched once per connection.
                let may_come_again = now.plan.config.links.namespace.is_some();
                // Repeats from custody, after a restart or after expiry are left to `streams/at-most-once`,
                // which knows when they are legal.
                let is_excused = may_come_again
                    || verdict == VerdictKind::Redelivered
                    || now.lifespans.is_past(node, spent(&transaction));
                if let Some((earlier_life, before)) = self.dispatched.insert((message, node), (life, at))
                    && found.checked_if(earlier_life == life && !is_excused)
                {
                    let saw = format!("{node} dispatched message {message} twice (t={before}, t={at})");
                    found.violation(node, saw);
                } else if self.exposed.get(&message).is_some_and(|exposed| *exposed != digest) {
                    let name = now.names.transaction(&transaction);
                    found.violation(node, format!("{node} dispatched {name}, but it is not what was sent"));
                }
            }
            Event::Seen(Observed::Link {
                node, event: LinkEvent::Chunk { cost_bytes, pending, .. }, ..
            }) => {
                found.checked();
                found.violation(node, exceeded_limit(node, cost_bytes, pending, &now.plan));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::LinkPlan;
    use crate::protections::streams::Config;
    use crate::protections::streams::invariants::fake::{Ledger, message, transaction};
    use crate::units::Life;
    use groundhog_engine::streams::window::VerdictKind;

    /// A link between node `a` and node 3.
    fn link(a: u16) -> LinkPlan {
        LinkPlan {
            number: 0,
            a: NodeId(a),
            b: NodeId(3),
            latency_us: 0,
            jitter_us: 0,
            bandwidth_bytes_per_s: 0,
            channels: 1,
            ordered: true,
            loss_per_mille: 0,
            duplicate_per_mille: 0,
        }
    }

    fn ledger() -> Ledger {
        let mut plan = Ledger::plan();
        let chunks = Some(ChunksPlan {
            chunk_bytes: 1_024,
            pending_messages: 2,
            cost_bytes: 5_000,
            peer_cost_bytes: 5_000,
            tombstones: 1,
        });
        plan.config.change(|config: &mut Config| config.links.chunks = chunks);
        plan.links = [1, 2].map(link).into();
        Ledger::checking(Chunks::ID, plan)
    }

    /// Sends a message with digest tag 7, dispatches it once with each of `digests`, and counts the
    /// violations.
    fn dispatched(digests: &[u8]) -> usize {
        let mut ledger = ledger();
        let node = NodeId(3);
        let life = Life(0);
        let verdict = VerdictKind::First;
        let sent = transaction(1, 3, 41, 7);
        ledger.event(&Event::Seen(Observed::Exposed {
            message: message(0),
            node: NodeId(1),
            life,
            transaction: sent,
        }));
        for digest in digests {
            let transaction = &transaction(1, 3, 41, *digest);
            let message = Some(message(0));
            let intended_ns = 0;
            let sent_ns = 0;
            ledger.event(&Event::Seen(Observed::Dispatched {
                message,
                node,
                life,
                transaction: *transaction,
                verdict,
                intended_ns,
                sent_ns,
            }));
        }
        ledger.finish().len()
    }

    #[test]
    fn a_message_is_dispatched_unchanged_and_at_most_once() {
        assert_eq!((dispatched(&[]), dispatched(&[7]), dispatched(&[7, 7]), dispatched(&[8])), (0, 0, 1, 1));
    }

    #[test]
    fn incomplete_messages_must_stay_within_their_limits() {
        let violations = |cost_bytes, pending| {
            let mut ledger = ledger();
            let message = None;
            let outcome = "waits";
            let expired = 0;
            let overflowed = 0;
            let event = LinkEvent::Chunk { message, outcome, cost_bytes, pending, expired, overflowed };
            ledger.event(&Event::Seen(Observed::Link { node: NodeId(3), life: Life(0), event }));
            ledger.finish().len()
        };
        assert_eq!((violations(5_000, 4), violations(5_001, 4), violations(5_000, 5)), (0, 1, 1));
    }
}
