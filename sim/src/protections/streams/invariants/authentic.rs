//! `streams/authentic`: a forged transaction never reaches admission.
//!
//! Forgeries are recognised by their origin, so an account that also sends valid transactions is not checked.

use super::prelude::*;
use crate::protections::streams::{Flood, Forgery};
use groundhog_engine::identity::Did;

/// Checks each arrival against the accounts that send only forgeries.
#[derive(Default)]
pub struct Authentic {
    forgers: FxHashMap<Did, Forgery>,
}

/// The party and account number of each transaction.
fn accounts(flood: &Flood) -> impl Iterator<Item = (u32, u32)> {
    (flood.first_key..flood.first_key.saturating_add(flood.count)).map(|number| (flood.keys, number))
}

impl Monitor for Authentic {
    reads!(Seen { Arrived Unverified });

    fn begin(&mut self, plan: &Plan) -> bool {
        let mut forged = BTreeMap::new();
        for action in &plan.actions {
            if let Act::Flood(flood @ Flood { forgery: Some(forgery), .. }) = &action.act {
                forged.extend(accounts(flood).map(|account| (account, (flood, *forgery))));
            }
        }
        for action in &plan.actions {
            match &action.act {
                Act::Flood(flood @ Flood { forgery: None, .. }) => {
                    for account in accounts(flood) {
                        forged.remove(&account);
                    }
                }
                Act::Signalling { keys, .. } => forged.retain(|(party, _), _| party != keys),
                _ => {}
            }
        }
        for ((_, number), (flood, forgery)) in forged {
            self.forgers.insert(flood.account(plan.seed, number).public().did(), forgery);
        }
        !self.forgers.is_empty()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::Seen(Observed::Unverified { message: None, .. }) => found.checked(),
            Event::Seen(Observed::Arrived { message: None, node, transaction, .. }) => {
                found.checked();
                if let Some(forgery) = self.forgers.get(&transaction.stream.origin) {
                    let name = now.names.transaction(transaction);
                    let proof = forgery.id();
                    found.violation(
                        *node,
                        format!("{name} reached admission at {node} with a forged {proof} signature"),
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
    use crate::plan::Action;
    use crate::protections::streams::invariants::fake::{COPY, Ledger, transaction};
    use crate::units::ActionId;

    /// Account 0 sends one flood per element, and a transaction of `account` arrives.
    fn violations(forgeries: &[Option<Forgery>], account: u32) -> usize {
        let flood = Flood::one(NodeId(3), Class::Application, 0);
        let mut plan = Ledger::plan();
        for (id, &forgery) in (0..).zip(forgeries) {
            let act = Act::Flood(Flood { forgery, ..flood.clone() }).into();
            plan.actions.push(Action { id: ActionId(id), at_us: 0, node: NodeId(1), act });
        }
        let mut sent = transaction(1, 3, 0, 1);
        sent.stream.origin = flood.account(plan.seed, account).public().did();
        let mut ledger = Ledger::checking(Authentic::ID, plan);
        ledger.arrived(3, &sent, COPY);
        ledger.finish().len()
    }

    #[test]
    fn only_an_arrival_that_must_be_forged_is_a_violation() {
        assert_eq!(violations(&[Some(Forgery::Payload)], 0), 1);
        assert_eq!(violations(&[Some(Forgery::Payload)], 1), 0);
        assert_eq!(violations(&[Some(Forgery::Payload), None], 0), 0);
    }
}
