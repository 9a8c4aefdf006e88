//! Which account signs each message of a node that has several: for a flow, or for a log with more senders than a
//! run can have nodes.

use super::schedule_of;
use crate::accounts::SigningAccount;
use crate::plan::Plan;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{ActionId, MessageId, NodeId};

#[derive(Clone, Debug, Default)]
pub struct ExtraAccounts {
    /// The node of each action that has any, and the [`SigningAccount::number`] of each of its messages.
    by_action: SortedMap<ActionId, (NodeId, Vec<u16>)>,
}

impl ExtraAccounts {
    pub fn of(plan: &Plan) -> Self {
        let mut by_action = SortedMap::new();
        if plan.log.iter().all(|flow| flow.accounts.is_empty()) {
            return Self { by_action };
        }
        for action in &plan.actions {
            if let Some(flow) = schedule_of(action).and_then(|schedule| plan.logged_flow(&schedule))
                && !flow.accounts.is_empty()
            {
                by_action.insert(action.id, (action.node, flow.accounts.clone()));
            }
        }
        Self { by_action }
    }

    /// The account that signs a message, unless that is its node's own.
    pub fn get(&self, message: MessageId) -> Option<SigningAccount> {
        let (node, numbers) = self.by_action.get(&message.action)?;
        // The checks of liveness ask whether a node is served.
        if message.is_retry() {
            return None;
        }
        let number = numbers[message.ordinal as usize % numbers.len()];
        (number > 0).then_some(SigningAccount { node: *node, number })
    }

    /// The account with which `node` signs a message.
    pub fn signer(&self, message: MessageId, node: NodeId) -> SigningAccount {
        self.get(message).unwrap_or(SigningAccount::own(node))
    }

    pub fn all(&self) -> SortedSet<SigningAccount> {
        let mut accounts = SortedSet::new();
        for (node, numbers) in self.by_action.values() {
            for &number in numbers.iter().filter(|number| **number > 0) {
                accounts.insert(SigningAccount { node: *node, number });
            }
        }
        accounts
    }
}
