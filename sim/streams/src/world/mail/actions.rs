//! Runs the plan's actions on a node's mail. They lose the mail, make its carriers unreachable, change how
//! soon the application takes it, or flood the carriers.

use crate::MailAct;
use crate::world::attacks::MAIL_TAKING;
use crate::world::prelude::*;
use groundhog_core::metrics::Site;

/// The carriers that an action has made unreachable for one node.
pub struct UnreachableCarriers {
    pub until: SimTime,
    pub carriers: Vec<NodeId>,
}

impl StreamsWorld<'_> {
    /// Runs repetition `ordinal` of an action of the plan on a node's mail.
    pub fn run_mail_action(&mut self, action: &Action, ordinal: u32, act: &MailAct) {
        let node = action.node;
        let account = self.account_of(node);
        if matches!(act, MailAct::Lose {} | MailAct::LoseOne {} | MailAct::Unreachable { .. }) {
            self.faults.ineffective.is_current_action = self.carriers_holding_for(node).is_empty();
        }
        match *act {
            // All carriers lose the node's mail.
            MailAct::Lose {} => {
                let nodes = self.streams_mut().nodes.iter_mut();
                let lost: Vec<Digest> = nodes.flat_map(|node| node.carrier.lose(account)).collect();
                self.record_mail_gone(node, lost, MailGone::LostEverywhere);
            }
            // Of the carriers that hold mail for the node, only the first loses it.
            MailAct::LoseOne {} => {
                if let Some(carrier) = self.carriers_holding_for(node).first() {
                    let lost = self.node_state(*carrier).carrier.lose(account);
                    self.record_mail_gone(node, lost, MailGone::CarrierLost);
                }
            }
            MailAct::Unreachable { for_us } => {
                let until = self.now().plus_ns(for_us.saturating_mul(1_000));
                let carriers = self.carriers_holding_for(node);
                self.node_state(node).unreachable = UnreachableCarriers { until, carriers };
            }
            // Sets how long the application waits before it takes a mail. With `None`, it takes none.
            MailAct::Taking { after_us } => {
                let state = self.node_state(node);
                state.take_delay_us = after_us;
                state.volatile.untaken.wake();
                self.record_taking(node, after_us);
            }
            MailAct::Flood { .. } => self.flood_with_mail(action, ordinal),
        }
    }

    /// An application is at fault while it is slower than the plan's settings say.
    fn record_taking(&mut self, node: NodeId, after_us: Option<u64>) {
        let usual_us = self.streams().plan.config.mail.map(|mail| mail.take_after_us);
        let is_slow = after_us.is_none() || after_us > usual_us;
        let Some(causes) = self.causes() else { return };
        match causes.slow_application(node) {
            None if is_slow => _ = causes.attack(MAIL_TAKING, Site::Inbox(node)),
            Some(period) if !is_slow => causes.spans.close(causes.now, period),
            _ => {}
        }
    }

    /// The carriers that hold mail for a node, in ring order.
    fn carriers_holding_for(&self, node: NodeId) -> Vec<NodeId> {
        let account = self.account_of(node);
        let RunState { ring_order, nodes, .. } = self.streams();
        let holds_mail = |carrier: &NodeId| nodes[carrier.index()].carrier.read(account).next().is_some();
        ring_order.after(node).filter(holds_mail).collect()
    }
}
