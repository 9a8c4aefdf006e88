//! `streams/authentic`: a forged transaction never reaches admission.
//!
//! Forgeries are recognised by their origin, so an account that also sends valid transactions is not checked.
//!
//! Forgeries come from floods, whose traffic has no message id.

use super::prelude::*;
use crate::{Flood, Forgery};

/// Checks each arrival against the accounts that send only forgeries.
#[derive(Default)]
pub struct Authentic {
    forgers: FxHashMap<Did, Forgery>,
}

/// The party and number of each account that the flood sends from.
fn accounts(flood: &Flood) -> impl Iterator<Item = (u32, u32)> {
    (flood.first_key..flood.first_key.saturating_add(flood.count)).map(|number| (flood.keys, number))
}

impl Monitor for Authentic {
    reads!(Seen { Arrived Unverified });

    fn begin(&mut self, plan: &Plan) -> bool {
        // Collect the accounts that send forgeries.
        let mut forged = SortedMap::new();
        for action in &plan.actions {
            if let Act::Flood(flood) = &action.act
                && let Some(forgery) = flood.forgery
            {
                forged.extend(accounts(flood).map(|account| (account, (flood, forgery))));
            }
        }
        // Remove those that also send valid transactions.
        for action in &plan.actions {
            match &action.act {
                Act::Flood(flood @ Flood { forgery: None, .. }) => {
                    for account in accounts(flood) {
                        forged.remove(&account);
                    }
                }
                // Signalling sends valid control messages from accounts of the party `keys`.
                Act::Signalling { keys, .. } => forged.retain(|(party, _), _| party != keys),
                _ => {}
            }
        }
        for ((_, number), (flood, forgery)) in forged {
            self.forgers.insert(flood.account(plan.seed, number).public().did(), forgery);
        }
        !self.forgers.is_empty()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            // Rejected by verification, as a forgery should be.
            Event::Seen(Observed::Unverified { message: None, .. }) => findings.checked(),
            Event::Seen(Observed::Arrived { message: None, node, transaction, .. }) => {
                findings.checked();
                if let Some(forgery) = self.forgers.get(&transaction.stream.origin) {
                    let name = now.names.transaction(transaction);
                    let signature_kind = forgery.id();
                    findings.violation(
                        *node,
                        format!(
                            "{name} reached admission at {node} with a forged {signature_kind} signature"
                        ),
                    );
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::*;
    use crate::workload::hostile::{HostileBurst, Hostility};
    use groundhog_core::plan::Action;
    use groundhog_core::units::ActionId;

    /// Account 0 sends one flood per element, which is valid if the element is `None`. Then a transaction of
    /// `account` reaches admission. Returns the number of violations.
    fn violations(forgeries: &[Option<Forgery>], account: u32) -> usize {
        let flood = Flood::one(NodeId(RECEIVER), Class::Application, 0);
        let mut plan = Ledger::plan();
        for (id, &forgery) in (0..).zip(forgeries) {
            let act = Act::Flood(Flood { forgery, ..flood.clone() }).into();
            plan.actions.push(Action { id: ActionId(id), at_us: 0, node: NodeId(SENDER), act });
        }
        let mut sent = first_transaction();
        sent.stream.origin = flood.account(plan.seed, account).public().did();
        let mut ledger = Ledger::checking(Authentic::ID, plan);
        // Mark it as a retransmission, because it is not new, in-order traffic of the workload.
        ledger.arrived(RECEIVER, &sent, RETRANSMITTED);
        ledger.finish().len()
    }

    #[test]
    fn a_hostile_peer_does_not_use_the_accounts_of_a_flood_with_the_same_party_number() {
        let to = NodeId(RECEIVER);
        let flood = Flood { forgery: Some(Forgery::Payload), ..Flood::one(to, Class::Application, 0) };
        let hostility = Hostility::Frames;
        let burst = HostileBurst { hostility, to, party: 0, count: 1, every_us: 0, bytes: 1 };
        let mut plan = Ledger::plan();
        let action = |id, act| Action { id: ActionId(id), at_us: 0, node: NodeId(SENDER), act };
        plan.actions = vec![action(0, Act::Flood(flood).into()), action(1, Act::Hostile(burst).into())];
        assert!(Authentic::default().begin(&Plan::of(&plan.into()).unwrap()));
    }

    #[test]
    fn only_an_arrival_that_must_be_forged_is_a_violation() {
        let forger = 0;
        let other_account = 1;
        let forged = Some(Forgery::Payload);
        let valid = None;
        assert_eq!(violations(&[forged], forger), 1);
        assert_eq!(violations(&[forged], other_account), 0);
        assert_eq!(violations(&[forged, valid], forger), 0);
    }
}
