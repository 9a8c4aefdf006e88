//! `streams/chunks`: a chunked message is dispatched at most once and exactly as it was sent, and incomplete
//! messages stay within their limits.

use super::prelude::*;
use crate::ChunksPlan;

/// Checks each dispatch, and the usage of reassembly after each chunk.
#[derive(Default)]
pub struct Chunks {
    /// The digest with which each message was first sent.
    sent_digests: FxHashMap<MessageId, DigestKey>,
    /// The latest dispatch of each message at each node.
    dispatched: FxHashMap<(MessageId, NodeId), EarlierDispatch>,
}

struct EarlierDispatch {
    life: Life,
    time: SimTime,
    /// The connection whose link-local window admitted the message, or `None` for the durable window.
    link: Option<u32>,
}

struct Dispatch<'a> {
    message: MessageId,
    node: NodeId,
    life: Life,
    transaction: &'a Transaction,
    verdict: VerdictKind,
}

impl Dispatch<'_> {
    /// Whether this may legally repeat the `earlier` dispatch.
    ///
    /// Each connection's link-local window and the durable window are independent, so each may admit the
    /// message once. Repeats after a restart, from custody or of a spent transaction are left to
    /// `streams/at-most-once`, which judges them.
    fn may_repeat(&self, earlier: &EarlierDispatch, now: &Now<'_>) -> bool {
        earlier.link != now.link
            || earlier.life != self.life
            || self.verdict == VerdictKind::Redelivered
            || now.lifespans.is_past(self.node, spent(self.transaction))
    }
}

impl Chunks {
    /// Checks that the message has not been dispatched before, and that it is the one that was sent.
    fn check_dispatch(&mut self, dispatch: &Dispatch<'_>, now: &Now<'_>, findings: &mut Found) {
        let Dispatch { message, node, life, transaction, .. } = *dispatch;
        let time = now.at;
        findings.checked();
        let latest = EarlierDispatch { life, time, link: now.link };
        if let Some(earlier) = self.dispatched.insert((message, node), latest) {
            let is_violation = !dispatch.may_repeat(&earlier, now);
            // A repeat is a case of its own. One that may be legal is not judged here, and counts as skipped.
            findings.checked_if(is_violation);
            if is_violation {
                let description =
                    format!("{node} dispatched message {message} twice (t={}, t={time})", earlier.time);
                return findings.violation(node, description);
            }
        }
        let digest = DigestKey::of(&transaction.digest);
        if self.sent_digests.get(&message).is_some_and(|sent| *sent != digest) {
            let name = now.names.transaction(transaction);
            findings.did_wrong(node, format!("dispatched {name}, but it is not what was sent"));
        }
    }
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
    let links_of_node = plan.links.iter().filter(|link| [link.a, link.b].contains(&node)).count();
    // On a ring, every other member can be a peer.
    let peers = if plan.ring.is_some() { plan.nodes.len() - 1 } else { links_of_node } as u64;
    let max_pending = u64::from(pending_messages) * peers;
    if u64::from(pending) > max_pending {
        return Some(format!(
            "{node} holds {pending} incomplete messages; the limit for its peers is {max_pending}"
        ));
    }
    None
}

impl Monitor for Chunks {
    reads!(Seen { Exposed Dispatched Link });

    fn begin(&mut self, plan: &Plan) -> bool {
        plan.config.links.chunks.is_some()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match *event {
            Event::Seen(Observed::Exposed { message, transaction, .. }) => {
                self.sent_digests.entry(message).or_insert_with(|| DigestKey::of(&transaction.digest));
            }
            Event::Seen(Observed::Dispatched {
                message: Some(message),
                node,
                life,
                transaction,
                verdict,
                ..
            }) => {
                let dispatch = Dispatch { message, node, life, transaction: &transaction, verdict };
                self.check_dispatch(&dispatch, now, findings);
            }
            Event::Seen(Observed::Link {
                node, event: LinkEvent::Chunk { cost_bytes, pending, .. }, ..
            }) => {
                findings.checked();
                findings.violation(node, exceeded_limit(node, cost_bytes, pending, &now.plan));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::*;
    use crate::{Config, NamespacePlan};
    use groundhog_core::plan::LinkPlan;

    const MAX_COST_BYTES: u64 = 5_000;

    /// Two messages for each of the receiver's two peers.
    const MAX_PENDING_MESSAGES: u32 = 4;

    const SENT_DIGEST_TAG: u8 = 7;
    const OTHER_DIGEST_TAG: u8 = 8;

    /// A link between `peer` and the receiver.
    fn link(peer: u16) -> LinkPlan {
        LinkPlan::plain(NodeId(peer), NodeId(RECEIVER), 0)
    }

    fn ledger() -> Ledger {
        ledger_with(None)
    }

    fn ledger_with(namespace: Option<NamespacePlan>) -> Ledger {
        let mut plan = Ledger::plan();
        let chunks = Some(ChunksPlan {
            chunk_bytes: 1_024,
            pending_messages: 2,
            cost_bytes: MAX_COST_BYTES,
            peer_cost_bytes: MAX_COST_BYTES,
            tombstones: 1,
        });
        plan.config.change(|config: &mut Config| {
            config.links.chunks = chunks;
            config.links.namespace = namespace;
        });
        plan.links = [SENDER, OTHER_SENDER].map(link).into();
        Ledger::checking(Chunks::ID, plan)
    }

    /// Sends a message, dispatches it once with each of `digest_tags`, and counts the violations.
    fn violations_after_dispatches(digest_tags: &[u8]) -> usize {
        let mut ledger = ledger();
        let sequence = 41;
        ledger.event(&Event::Seen(Observed::Exposed {
            message: message(0),
            node: NodeId(SENDER),
            life: Life(0),
            transaction: transaction(SENDER, RECEIVER, sequence, SENT_DIGEST_TAG),
        }));
        for digest_tag in digest_tags {
            ledger.message_dispatched(message(0), &transaction(SENDER, RECEIVER, sequence, *digest_tag));
        }
        ledger.finish().len()
    }

    #[test]
    fn a_message_is_dispatched_unchanged_and_at_most_once() {
        assert_eq!(violations_after_dispatches(&[]), 0);
        assert_eq!(violations_after_dispatches(&[SENT_DIGEST_TAG]), 0);
        assert_eq!(violations_after_dispatches(&[SENT_DIGEST_TAG, SENT_DIGEST_TAG]), 1);
        assert_eq!(violations_after_dispatches(&[OTHER_DIGEST_TAG]), 1);
    }

    #[test]
    fn with_a_namespace_only_another_window_may_dispatch_a_message_again() {
        // A number is the connection whose link-local window admits the message.
        let durable = None;
        for (links, expected_violations) in [
            ([durable, durable], 1),
            ([Some(1), Some(1)], 1),
            ([Some(1), Some(2)], 0),
            ([Some(1), durable], 0),
            ([durable, Some(1)], 0),
        ] {
            let mut ledger = ledger_with(Some(NamespacePlan { delegates_message_limit: false }));
            let sent = sample_transaction();
            for link in links {
                ledger.arrived_and_judged(RECEIVER, &sent, Passage { link, ..HONEST }, VerdictKind::First);
                ledger.message_dispatched(message(0), &sent);
            }
            assert_eq!(ledger.finish().len(), expected_violations, "{links:?}");
        }
    }

    #[test]
    fn incomplete_messages_must_stay_within_their_limits() {
        let violations = |cost_bytes, pending| {
            let mut ledger = ledger();
            let event = LinkEvent::Chunk {
                message: None,
                outcome: "waits",
                cost_bytes,
                pending,
                expired: 0,
                overflowed: 0,
            };
            ledger.event(&Event::Seen(Observed::Link { node: NodeId(RECEIVER), life: Life(0), event }));
            ledger.finish().len()
        };
        assert_eq!(violations(MAX_COST_BYTES, MAX_PENDING_MESSAGES), 0);
        assert_eq!(violations(MAX_COST_BYTES + 1, MAX_PENDING_MESSAGES), 1);
        assert_eq!(violations(MAX_COST_BYTES, MAX_PENDING_MESSAGES + 1), 1);
    }
}
