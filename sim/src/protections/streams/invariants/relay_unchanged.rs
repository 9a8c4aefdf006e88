//! `streams/relay-unchanged`: a node that relays keeps no record of the streams that it relays, and runs none of their messages.
//!
//! Two kinds of message are admitted by a node that they were not signed for: mail that it is to hold, and
//! search requests whose route ends there.

use super::prelude::*;
use crate::protections::streams::{Accounts, Route};

/// Checks each dispatch, and each relay's store at restarts and at the end of the run.
#[derive(Default)]
pub struct RelayUnchanged {
    relays: BTreeSet<NodeId>,
    accounts: Accounts,
    /// The node at which each search request must end.
    requests: FxHashMap<DigestKey, NodeId>,
}

impl RelayUnchanged {
    fn check_store(&self, node: NodeId, now: &Now<'_>, found: &mut Found) {
        for (record, _) in now.view.visible_records(node) {
            let Some(read) = read_record(&now.view.visible_image(node, record)) else {
                found.skipped();
                continue;
            };
            found.checked();
            let owner = match &read {
                Stored::Sender { key, .. } => &key.origin,
                Stored::Receiver { key, .. } => &key.destination,
            };
            let belongs_to_another =
                now.names.node(owner).is_some_and(|owner| owner != self.accounts.of(node));
            // If an event has named the record at this node, the stream's route ended here.
            if belongs_to_another && now.numbers.of_name(node, record).is_none() {
                let stream = now.names.stream(read.key());
                found.violation(node, format!("{node} has a record of {stream}, which it only relayed"));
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
        // On a ring, any member may act as a relay.
        let members = plan.nodes.iter().filter(|_| plan.ring.is_some()).map(|node| node.id);
        self.relays = relays.chain(members).collect();
        self.accounts = plan.accounts();
        true
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        if let Event::Seen(Observed::Exposed { message, transaction, .. }) = event
            && let Some((_, burst)) = now.burst(*message).filter(|(_, burst)| burst.route == Route::Search)
        {
            self.requests.insert(DigestKey::of(&transaction.digest), burst.to);
        }
        if let Event::Seen(Observed::Dispatched { node, transaction, .. }) = event
            && let request = self.requests.get(&DigestKey::of(&transaction.digest)).copied()
            && let end = request.or_else(|| now.names.node(&transaction.stream.destination))
            && found.checked_if(end.is_some())
            && end.is_some_and(|end| end != self.accounts.of(*node))
        {
            let sent = now.names.transaction(transaction);
            found.violation(*node, format!("{node} ran {sent}, which was signed for another node"));
        }
        if let Event::World(World::Booted { node, life, .. }) = event
            && life.0 > 0
            && self.relays.contains(node)
        {
            self.check_store(*node, now, found);
        }
    }

    fn end(&mut self, now: &Now<'_>, found: &mut Found) {
        self.relays.iter().for_each(|node| self.check_store(*node, now, found));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{
        Image, Ledger, plan_of_a_burst, receiver_record, sender_record, transaction,
    };

    #[test]
    fn a_relay_holds_records_of_its_own_streams_only() {
        let mut plan = plan_of_a_burst(1, 3, 1);
        plan.actions[0].act.change(|act: &mut Act| {
            let Act::Send(burst) = act else { unreachable!("the plan is one burst") };
            burst.via = Some(NodeId(2));
        });

        let mut ledger = Ledger::checking(RelayUnchanged::ID, plan.clone());
        ledger.view.set_durable(2, sender_record(2, 3), Image::Lease(1, (2, 3), 63));
        ledger.view.set_durable(2, receiver_record(1, 2), Image::Window(1, (1, 2), vec![(0, 1)]));
        assert_eq!(ledger.finish(), Vec::<String>::new());

        let mut ledger = Ledger::checking(RelayUnchanged::ID, plan.clone());
        ledger.dispatched(3, &transaction(1, 3, 41, 7));
        assert_eq!(ledger.finish(), Vec::<String>::new());

        let mut ledger = Ledger::checking(RelayUnchanged::ID, plan.clone());
        ledger.dispatched(2, &transaction(1, 3, 41, 7));
        let saw = "node 2 ran n1->n3/application#41, which was signed for another node";
        assert_eq!(ledger.finish(), [saw]);

        let mut ledger = Ledger::checking(RelayUnchanged::ID, plan);
        ledger.view.set_durable(2, receiver_record(1, 3), Image::Window(1, (1, 3), vec![(0, 1)]));
        assert_eq!(ledger.finish(), ["node 2 has a record of n1->n3/application, which it only relayed"]);
    }
}
