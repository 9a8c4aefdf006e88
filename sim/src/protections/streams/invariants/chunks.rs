//! `streams/chunks`: of a message that is cut into pieces exactly the bytes sent are dispatched, once, or nothing; and what
//! waits for pieces stays within its limits.

use super::prelude::*;
use crate::protections::streams::ChunksPlan;

/// See the module.
#[derive(Default)]
pub struct Chunks {
    exposed: FxHashMap<MessageId, DigestKey>,
    dispatched: FxHashMap<(MessageId, NodeId), (Life, SimTime)>,
}

/// What is wrong with what waits at a node: so many messages, at this cost.
fn waits(node: NodeId, cost_bytes: u64, pending: u32, plan: &Plan) -> Option<String> {
    let ChunksPlan { cost_bytes: limit, pending_messages, .. } = plan.config.links.chunks?;
    if cost_bytes > limit {
        return Some(format!(
            "{node} holds incomplete messages that cost {cost_bytes} bytes; the limit is {limit}"
        ));
    }
    // Each peer may have so many messages wait.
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
            Event::Seen(Seen::Exposed { message, transaction, .. }) => {
                self.exposed.entry(message).or_insert_with(|| DigestKey::of(&transaction.digest));
            }
            Event::Seen(Seen::Dispatched {
                message: Some(message),
                node,
                life,
                transaction,
                verdict,
                ..
            }) => {
                found.checked();
                let (digest, at) = (DigestKey::of(&transaction.digest), now.at);
                // Where connections have windows of their own, a message may pass once through each.
                let may_come_again = now.plan.config.links.namespace.is_some();
                // `streams/at-most-once` judges a repeat out of custody, after a restart or after expiry: it knows when one is legal.
                let is_excused = may_come_again
                    || verdict == VerdictKind::Redelivered
                    || now.lifespans.is_past(node, spent(&transaction));
                if let Some((earlier_life, before)) = self.dispatched.insert((message, node), (life, at))
                    && found.checked_if(earlier_life == life && !is_excused)
                {
                    let saw = format!("{node} dispatched message {message} twice (t={before}, t={at})");
                    found.broken(node, saw);
                } else if self.exposed.get(&message).is_some_and(|exposed| *exposed != digest) {
                    let name = now.names.transaction(&transaction);
                    found.broken(node, format!("{node} dispatched {name}, but it is not what was sent"));
                }
            }
            Event::Seen(Seen::Link { node, event: LinkEvent::Chunk { cost_bytes, pending, .. }, .. }) => {
                found.checked();
                found.broken(node, waits(node, cost_bytes, pending, &now.plan));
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

    /// A link of node 3 to another.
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
        Ledger::over(Chunks::ID, plan)
    }

    /// A message of this digest is exposed, and these digests are dispatched for it.
    fn dispatched(digests: &[u8]) -> usize {
        let mut ledger = ledger();
        let (node, life, verdict) = (NodeId(3), Life(0), VerdictKind::First);
        let sent = transaction(1, 3, 41, 7);
        ledger.event(&Event::Seen(Seen::Exposed {
            message: message(0),
            node: NodeId(1),
            life,
            transaction: sent,
        }));
        for digest in digests {
            let transaction = &transaction(1, 3, 41, *digest);
            let (message, intended_ns, sent_ns) = (Some(message(0)), 0, 0);
            ledger.event(&Event::Seen(Seen::Dispatched {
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
    fn exactly_what_was_sent_is_dispatched_and_once() {
        assert_eq!((dispatched(&[]), dispatched(&[7]), dispatched(&[7, 7]), dispatched(&[8])), (0, 0, 1, 1));
    }

    #[test]
    fn what_waits_stays_within_its_limits() {
        let waits = |cost_bytes, pending| {
            let mut ledger = ledger();
            let (message, outcome, expired, overflowed) = (None, "waits", 0, 0);
            let event = LinkEvent::Chunk { message, outcome, cost_bytes, pending, expired, overflowed };
            ledger.event(&Event::Seen(Seen::Link { node: NodeId(3), life: Life(0), event }));
            ledger.finish().len()
        };
        assert_eq!((waits(5_000, 4), waits(5_001, 4), waits(5_000, 5)), (0, 1, 1));
    }
}
