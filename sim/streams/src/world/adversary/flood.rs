//! Floods a node with transactions from newly generated accounts: as frames, as mail, or as out-of-band
//! signalling.
//!
//! A party's accounts are derived from the plan's seed. Each repetition of an action uses the party's next
//! account.
//!
//! The origin in a [`FrameName`] must be a node. A generated account has no node, so the name of a flood
//! frame contains the action's node instead.

use crate::world::attacks;
use crate::world::node::SET_UP_BEFORE_MS;
use crate::world::prelude::*;
use crate::world::sending::QueuedFrame;
use crate::{Flood, Forgery};
use groundhog_core::accounts::derive_key;
use groundhog_core::metrics::Site;
use groundhog_core::world::clock::EPOCH_MS;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};

/// The name of a flood frame adds this to its sequence, to keep it above any sequence of the workload.
pub(in crate::world) const FIRST_FLOOD_SEQUENCE: u64 = 1 << 48;

/// A mail flood's party number is this plus the id of its action.
const FIRST_MAIL_PARTY: u32 = 1 << 20;

/// Out-of-band signals do not cross a link, so their frame numbers start above those of the network.
const FIRST_SIGNAL_FRAME: u64 = 1 << 62;

struct FloodTransaction<'a> {
    flood: &'a Flood,
    /// The index of the account within its party.
    account_index: u32,
    issued: WallMs,
}

impl FloodTransaction<'_> {
    /// Builds the payload. All accounts of a party delegate to the same key.
    fn payload(&self, plan: &Plan, destination: Did, delegatee: &KeyPair) -> Payload {
        let crypto = plan.crypto;
        let &Flood { class, sequence, bytes, forgery, .. } = self.flood;
        // Signing for another network produces a well-formed but invalid signature.
        let own_network = NetworkId(plan.config.network_id);
        let other_network = NetworkId(plan.config.network_id ^ 1);
        let network_for =
            |signature: Forgery| if forgery == Some(signature) { other_network } else { own_network };
        let validity = delegation_validity(plan);
        let account = self.flood.account(plan.seed, self.account_index);
        let network_id = network_for(Forgery::Delegation);
        let delegation = Delegation::sign(&account, *delegatee.public(), validity, network_id, crypto);
        let signer = Signer::new(delegatee.clone(), delegation);
        // The data starts with the message's kind, which determines its class.
        let mut data = vec![0; (bytes as usize).max(1)];
        data[0] = MessageKind::plain(class) as u8;
        let draft = Draft {
            destination,
            id: self.id(),
            sequence: Sequence(sequence.into()),
            reply_via: None,
            data: &data,
            issued: self.issued,
            lifetime_ms: plan.config.transaction_lifetime_ms,
        };
        let transaction = Transaction::sign(&draft, &signer, network_for(Forgery::Transaction), crypto)
            .expect("a checked plan floods with messages within the limits");
        Payload::sign(transaction, &signer, network_for(Forgery::Payload), crypto)
    }

    /// An id that is unique to the party, the account and the sequence.
    fn id(&self) -> TransactionId {
        let &Flood { keys: party, sequence, .. } = self.flood;
        let mut id = [0; 16];
        id[..4].copy_from_slice(&party.to_le_bytes());
        id[4..8].copy_from_slice(&self.account_index.to_le_bytes());
        id[8..12].copy_from_slice(&sequence.to_le_bytes());
        TransactionId(id)
    }
}

/// The start and the end of a generated account's delegation.
///
/// The run starts at `EPOCH_MS`. The delegation starts earlier, so that it is not in the future on a slow
/// clock. Its lifetime has a minimum, because a short one would otherwise end before the run starts.
fn delegation_validity(plan: &Plan) -> (WallMs, WallMs) {
    let delegated_at = WallMs(EPOCH_MS - SET_UP_BEFORE_MS);
    let lifetime_ms = plan.config.delegation_lifetime_ms.max(2 * SET_UP_BEFORE_MS);
    (delegated_at, delegated_at.plus_ms(lifetime_ms))
}

impl StreamsWorld<'_> {
    /// Sends one transaction of a flood.
    pub fn send_flood_transaction(&mut self, action: &Action, ordinal: u32, flood: &Flood) {
        let node = action.node;
        let bytes = self.sign_flood_transaction(node, flood, ordinal);
        let &Flood { to, via, class, .. } = flood;
        let sequence = FIRST_FLOOD_SEQUENCE + u64::from(flood.sequence);
        let name = FrameName { origin: node, destination: to, class, sequence, copy: ordinal };
        let tag = FrameTag::new(name, self.now());
        self.send_as_adversary(action, via.unwrap_or(to), class, tag, Some(bytes));
    }

    /// Sends one mail of a flood to the action's node. A carrier admits it as its holder, because a carrier
    /// cannot tell whether the destination is absent.
    pub fn flood_with_mail(&mut self, action: &Action, ordinal: u32) {
        let to = action.node;
        let class = Class::Application;
        let party = FIRST_MAIL_PARTY + action.id.0;
        let bytes = self.sign_flood_transaction(to, &Flood::one(to, class, party), ordinal);
        // `give_to_holder` picks the holder from the carriers that the sender knows. So send from the first
        // ready node after the destination on the ring. The adversary always knows which nodes are up.
        let sender = self.streams().ring_order.after(to).find(|node| self.is_ready(*node)).unwrap_or(to);
        let name = FrameName { origin: to, destination: to, class, sequence: 0, copy: ordinal };
        let tag = FrameTag::new(name, self.now());
        if self.give_to_holder(sender, &QueuedFrame { message: None, bytes, tag }) {
            self.count_attack(attacks::MAIL_FLOOD, Site::Node(to));
        } else {
            self.faults.ineffective.is_current_action = true;
        }
    }

    /// Delivers one out-of-band signal. It uses no connection, so its stream is charged to the node's own
    /// share.
    pub fn deliver_signalling(&mut self, action: &Action, ordinal: u32, party: u32) {
        let node = action.node;
        let class = Class::Control;
        if !self.is_ready(node) {
            return self.record(&Event::ReplayMissed { node });
        }
        let payload = self.sign_flood_transaction(node, &Flood::one(node, class, party), ordinal);
        let name = FrameName { origin: node, destination: node, class, sequence: 0, copy: ordinal };
        // Each action has its own range of 2^24 frame numbers.
        let frame = FrameNumber(FIRST_SIGNAL_FRAME + (u64::from(action.id.0) << 24) + u64::from(ordinal));
        let tag = FrameTag { out_of_band: true, ..FrameTag::new(name, self.now()) };
        self.count_attack(attacks::SIGNAL_FLOOD, Site::Node(node));
        self.push_to_lane(node, node, Box::new(Inbound::without_connection(frame, payload, tag)));
    }

    /// Signs and encodes one transaction of a flood, using the clock of `node`.
    pub fn sign_flood_transaction(&mut self, node: NodeId, flood: &Flood, ordinal: u32) -> Bytes {
        let party = flood.keys;
        // A flood can postdate its transactions, or backdate them with a negative offset.
        let clock_offset_ms = flood.stamp_ms;
        let issued = WallMs(self.wall_now(node).0.saturating_add_signed(clock_offset_ms));
        let derive_delegatee = || derive_key(&[b"groundhog minted delegatee", &party.to_le_bytes()]);
        let delegatee =
            self.streams_mut().flood_delegatees.entry(party).or_insert_with(derive_delegatee).clone();
        let destination = self.account_of(flood.to);
        let transaction = FloodTransaction { flood, account_index: flood.first_key + ordinal, issued };
        transaction.payload(&self.streams().plan, destination, &delegatee).encoded().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::benchmark_plans;

    #[test]
    fn flood_accounts_are_distinct_and_sign_deterministically() {
        let plan = Plan::of(&benchmark_plans::messages(10, 4, 1_000).into()).unwrap();
        let delegatee = KeyPair::from_seed(&[1; 32]);
        let destination = Did([9; 20]);
        let signed_by = |account_index| {
            let flood = Flood::one(NodeId(0), Class::Application, 3);
            let transaction = FloodTransaction { flood: &flood, account_index, issued: WallMs(1_000_000) };
            transaction.payload(&plan, destination, &delegatee)
        };
        assert_eq!(signed_by(0).encoded(), signed_by(0).encoded());
        let delegator = |account_index| signed_by(account_index).transaction.seal.delegation.delegator;
        assert_ne!(delegator(0), delegator(1));
    }
}
