//! `streams/relay-unchanged`: a relay keeps no record of the streams that it forwards, and dispatches none of
//! their messages.
//!
//! Two kinds of message are admitted by a node that they were not signed for: mail that it is to hold, and
//! lookups (search requests) whose route ends there.

use super::prelude::*;
use crate::{Accounts, Route};

/// Checks each dispatch, and each relay's store at restarts and at the end of the run.
#[derive(Default)]
pub(crate) struct RelayUnchanged {
    relays: SortedSet<NodeId>,
    /// Maps a second running copy of a node to the node whose account it uses.
    accounts: Accounts,
    /// The node at which each search request must end.
    search_ends: FxHashMap<DigestKey, NodeId>,
}

impl RelayUnchanged {
    /// Checks that the node is the transaction's destination, or the end of its search.
    fn check_dispatch(&self, node: NodeId, transaction: &Transaction, now: &Now<'_>, findings: &mut Found) {
        let search_end = self.search_ends.get(&DigestKey::of(&transaction.digest)).copied();
        let destination = search_end.or_else(|| now.names.node(&transaction.stream.destination));
        // An account of no node cannot be compared.
        let Some(destination) = destination else { return findings.skipped() };
        findings.checked();
        if destination != self.accounts.of(node) {
            let name = now.names.transaction(transaction);
            findings.did_wrong(node, format!("ran {name}, which was signed for another node"));
        }
    }

    /// Checks that the relay has no record of another node's stream.
    fn check_store(&self, node: NodeId, now: &Now<'_>, findings: &mut Found) {
        for (record, _) in now.view.visible_records(node) {
            let Some(stored) = read_record(&now.view.visible_image(node, record)) else {
                findings.skipped();
                continue;
            };
            findings.checked();
            let owner = match &stored {
                Stored::Sender { key, .. } => &key.origin,
                Stored::Receiver { key, .. } => &key.destination,
            };
            let belongs_to_another =
                now.names.node(owner).is_some_and(|owner| owner != self.accounts.of(node));
            // The record is legitimate if this node was the end of the stream's route, as for held mail or a
            // search. Only then do the events of this node mention the record.
            let has_ended_here = || now.numbers.of_name(node, record).is_some();
            if belongs_to_another && !has_ended_here() {
                let stream = now.names.stream(stored.key());
                findings.did_wrong(node, format!("has a record of {stream}, which it only relayed"));
            }
        }
    }
}

impl Monitor for RelayUnchanged {
    reads!(World { Booted } Seen { Exposed Dispatched });

    fn begin(&mut self, plan: &Plan) -> bool {
        let relays = plan.actions.iter().filter_map(|action| match &action.act {
            Act::Send(burst) => burst.via,
            Act::Flood(flood) => flood.via,
            _ => None,
        });
        self.relays = relays.collect();
        // On a ring, any member may act as a relay.
        if plan.ring.is_some() {
            self.relays.extend(plan.nodes.iter().map(|node| node.id));
        }
        self.accounts = plan.accounts();
        true
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::Seen(Observed::Exposed { message, transaction, .. }) => {
                if let Some((_, burst)) = now.burst(*message)
                    && burst.route == Route::Search
                {
                    self.search_ends.insert(DigestKey::of(&transaction.digest), burst.to);
                }
            }
            Event::Seen(Observed::Dispatched { node, transaction, .. }) => {
                self.check_dispatch(*node, transaction, now, findings);
            }
            Event::World(World::Booted { node, life, .. }) if life.0 > 0 && self.relays.contains(node) => {
                self.check_store(*node, now, findings);
            }
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, findings: &mut Found) {
        self.relays.iter().for_each(|node| self.check_store(*node, now, findings));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::*;

    const RELAY: u16 = 2;

    #[test]
    fn a_relay_holds_records_of_its_own_streams_only() {
        // Node 1 (`SENDER`) sends one message to node 3 (`RECEIVER`) through the relay.
        let mut plan = plan_of_a_burst(SENDER, RECEIVER, 1);
        plan.actions[0].act.change(|act: &mut Act| {
            let Act::Send(burst) = act else { unreachable!("the plan is one burst") };
            burst.via = Some(NodeId(RELAY));
        });

        // The relay may have records of the streams that it sends or receives itself. In each image, only
        // `ends` matters: it is the stream's origin and destination.
        let mut ledger = Ledger::checking(RelayUnchanged::ID, plan.clone());
        ledger.view.set_durable(
            RELAY,
            sender_record(RELAY, RECEIVER),
            Image::Lease { generation: 1, ends: (RELAY, RECEIVER), lease_end: 63 },
        );
        ledger.view.set_durable(
            RELAY,
            receiver_record(SENDER, RELAY),
            Image::Window { generation: 1, ends: (SENDER, RELAY), sequences_and_tags: vec![(0, 1)] },
        );
        assert_eq!(ledger.finish(), Vec::<String>::new());

        // The destination may dispatch the transaction, but the relay may not. The sample transaction is
        // sequence 41 from `SENDER` to `RECEIVER`.
        let mut ledger = Ledger::checking(RelayUnchanged::ID, plan.clone());
        ledger.dispatched(RECEIVER, &sample_transaction());
        assert_eq!(ledger.finish(), Vec::<String>::new());

        let mut ledger = Ledger::checking(RelayUnchanged::ID, plan.clone());
        ledger.dispatched(RELAY, &sample_transaction());
        let expected = "node 2 ran n1->n3/application#41, which was signed for another node";
        assert_eq!(ledger.finish(), [expected]);

        // The relay may not have the receiver's record.
        let mut ledger = Ledger::checking(RelayUnchanged::ID, plan);
        ledger.view.set_durable(RELAY, receiver_record(SENDER, RECEIVER), Image::window(1, &[(0, 1)]));
        assert_eq!(ledger.finish(), ["node 2 has a record of n1->n3/application, which it only relayed"]);
    }
}
