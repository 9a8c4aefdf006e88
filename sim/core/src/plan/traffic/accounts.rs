//! Gives each message of a flow one of the accounts of its node.
//!
//! A node has a fixed number of accounts in use for a flow, and a new account takes the place of the oldest. The plan
//! lists these messages as it does those of a log, so that shrinking one sender leaves the accounts of the others alone.

use super::flows::{ACCOUNTS, FlowKeys, NEW_ACCOUNTS_PER_S, multiplied};
use super::generate::{Sender, sample_key};
use super::schedule::Arrivals;
use super::{LoggedFlow, TRAFFIC};
use crate::plan::{Draft, Notation};
use crate::sorted::{SharedSort, SortedMap, SortedSet};
use crate::units::NodeId;
use std::collections::VecDeque;

const US_PER_S: u128 = 1_000_000;

/// The numbers of the accounts that the flows of one plan have used.
pub(super) struct Accounts {
    /// All flows share the numbers below this, which are the accounts that a node has from the start.
    first_new: u16,
    new_by_node: SortedMap<NodeId, u64>,
}

impl Accounts {
    pub fn new(flows: &[FlowKeys<'_>]) -> Self {
        let most = flows.iter().map(|flow| flow.highest(&ACCOUNTS)).max().unwrap_or(1);
        Self { first_new: most as u16, new_by_node: SortedMap::new() }
    }

    /// How many new accounts a node can have.
    fn room(&self) -> u64 {
        u64::from(u16::MAX - self.first_new)
    }

    fn next_new(&mut self, node: NodeId) -> u16 {
        let room = self.room();
        let used = self.new_by_node.entry(node).or_default();
        *used += 1;
        self.first_new + ((*used - 1) % room) as u16
    }

    /// Lists the messages of a flow's `senders` in the draft, unless each node has only its own account.
    pub fn assign(&mut self, draft: &mut Draft, flow: FlowKeys<'_>, senders: &mut [Sender]) {
        let in_use = sample_key(draft, flow.key(&ACCOUNTS));
        let new_rate =
            multiplied(sample_key(draft, flow.key(&NEW_ACCOUNTS_PER_S)), sample_key(draft, &TRAFFIC.scale));
        if in_use == 1 && new_rate == 0 {
            return;
        }
        let mut logged = Vec::from_iter(senders.iter().map(|sender| without_accounts(sender, draft.seed)));
        let mut messages = Vec::new();
        for (sender_index, logged) in logged.iter().enumerate() {
            messages.extend(logged.times_us.iter().map(|at_us| (*at_us, sender_index as u64)));
        }
        messages.order();
        let mut dice = draft.dice(flow.key(&ACCOUNTS).path, flow.index.unwrap_or(0) as u64);
        let nodes = SortedSet::from_iter(senders.iter().map(|sender| sender.node));
        let turns = nodes.len() as u128;
        // The nodes take turns, and each has the number of the next new account that is its own.
        let first_accounts = |(node, turn)| (node, (VecDeque::from_iter(0..in_use as u16), turn));
        let mut by_node = SortedMap::from_iter(nodes.into_iter().zip(0_u128..).map(first_accounts));
        for (at_us, sender_index) in messages {
            let Sender { node, schedule, .. } = senders[sender_index as usize];
            let numbers = &mut logged[sender_index as usize].accounts;
            let (accounts, next_new) = by_node.get_mut(&node).expect("it is a sender");
            let due = u128::from(at_us) * u128::from(new_rate) / (US_PER_S * Notation::ONE as u128);
            let place = if *next_new < due {
                *next_new += turns;
                accounts.pop_front();
                accounts.push_back(self.next_new(node));
                in_use - 1
            } else if schedule.arrivals == Arrivals::Constant {
                numbers.len() as u64 % in_use
            } else {
                dice.below(in_use)
            };
            numbers.push(accounts[place as usize]);
        }
        senders.iter_mut().for_each(|sender| sender.schedule.arrivals = Arrivals::Log);
        draft.log.extend(logged);
    }

    /// Reports it if a node has run out of numbers, and so has used an account again.
    pub fn finish(self, draft: &Draft) {
        let most = self.new_by_node.values().copied().max().unwrap_or(0);
        let remedy = "add sending nodes, or lower new_accounts_per_s";
        draft.report_change("new accounts of a node", most, most.min(self.room()), remedy);
    }
}

fn without_accounts(sender: &Sender, seed: u64) -> LoggedFlow {
    let times_ns = sender.schedule.send_times(seed).take(sender.count as usize);
    LoggedFlow {
        id: sender.schedule.salt,
        period_us: sender.schedule.length_us(),
        times_us: times_ns.map(|ns| ns / 1_000).collect(),
        bytes: Vec::new(),
        accounts: Vec::new(),
    }
}
