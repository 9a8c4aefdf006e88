//! Adversaries, which replay recorded frames or flood a node from newly generated accounts.
//!
//! Only frames that may be replayed are recorded, byte for byte. Accounts are derived from the plan's seed.
//! An adversary ignores flow control and spends no simulated time on signing.
//!
//! A *party* is one attacker's set of accounts; [`Flood::keys`] is its number. `ordinal` counts the
//! repetitions of an action from 0, and each repetition of a flood uses the party's next account.
//!
//! A [`FrameName`] is the simulator's label for a frame. It is not part of the signed bytes. Its origin must
//! be a node, and a generated account has none, so the label of a flood frame names the action's node.

use super::node::SET_UP_BEFORE_MS;
use super::prelude::*;
use super::sending::{Attack, QueuedFrame};
use crate::accounts::derive_key;
use crate::protections::streams::{Act, Flood, Forgery, Replay};
use crate::sorted::SortedMap;
use crate::world::clock::EPOCH_MS;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::units::{Sequence, WallMs};

/// The name of a flood frame adds this to its sequence, to keep it above any sequence of the workload.
const FIRST_FLOOD_SEQUENCE: u64 = 1 << 48;

/// A mail flood's party number is this plus the id of its action.
const FIRST_MAIL_PARTY: u32 = 1 << 20;

/// Out-of-band signals do not cross a link, so their frame numbers start above those of the network.
const FIRST_SIGNAL_FRAME: u64 = 1 << 62;

/// The recorder's capacity. Frames that do not fit are not recorded.
pub const MAX_RECORDED_BYTES: usize = 64 << 20;

/// The frames that adversaries will replay.
#[derive(Clone, Debug)]
pub struct Recorder {
    /// Has a key for each frame that an action replays. The value is `None` until the frame is recorded.
    frames: SortedMap<FrameName, Option<Bytes>>,
    recorded_bytes: usize,
}

impl Recorder {
    /// Creates a recorder for the frames that these actions replay.
    pub fn new(actions: &[Action]) -> Self {
        let frames = actions.iter().filter_map(|action| match &action.act {
            Act::Replay(Replay { frame, .. }) => Some((*frame, None)),
            _ => None,
        });
        Self { frames: frames.collect(), recorded_bytes: 0 }
    }

    /// Records the first transmission of a frame, if an action will replay it.
    pub fn record_frame(&mut self, name: &FrameName, bytes: &Bytes) {
        // Skip frames that no action replays, and those that are already recorded.
        let Some(slot @ None) = self.frames.get_mut(name) else { return };
        if bytes.len() > MAX_RECORDED_BYTES - self.recorded_bytes {
            return;
        }
        self.recorded_bytes += bytes.len();
        // Copy the bytes, because a slice would keep its whole buffer alive.
        *slot = Some(Bytes::copy_from_slice(bytes));
    }

    /// Returns a recorded frame, or `None` if it was never sent or did not fit.
    pub fn recorded(&self, name: &FrameName) -> Option<&Bytes> {
        self.frames.get(name)?.as_ref()
    }
}

/// A frame that a node has dispatched.
#[derive(Clone, Debug)]
pub struct AcceptedFrame {
    /// The neighbour that delivered it.
    from: NodeId,
    name: FrameName,
    payload: Bytes,
}

/// One transaction from a generated account.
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
        let &Flood { keys: party, class, sequence, bytes, forgery, .. } = self.flood;
        // Signing for another network produces a well-formed but invalid signature.
        let own_network = NetworkId(plan.config.network_id);
        let other_network = NetworkId(plan.config.network_id ^ 1);
        let network_for =
            |signature: Forgery| if forgery == Some(signature) { other_network } else { own_network };
        // The run starts at `EPOCH_MS`. The delegation starts `SET_UP_BEFORE_MS` earlier, so that it is not
        // in the future on a slow clock. A short configured lifetime would then end before the run starts, so
        // the delegation lasts at least that long into the run too.
        let delegated_at = WallMs(EPOCH_MS - SET_UP_BEFORE_MS);
        let delegation_lifetime_ms = plan.config.delegation_lifetime_ms.max(2 * SET_UP_BEFORE_MS);
        let validity = (delegated_at, delegated_at.plus_ms(delegation_lifetime_ms));
        let account = self.flood.account(plan.seed, self.account_index);
        let network_id = network_for(Forgery::Delegation);
        let delegation = Delegation::sign(&account, *delegatee.public(), validity, network_id, crypto);
        let signer = Signer::new(delegatee.clone(), delegation);
        // The data starts with the message's kind, which determines its class.
        let mut data = vec![0; (bytes as usize).max(1)];
        data[0] = MessageKind::plain(class) as u8;
        // The id is unique to the party, the account and the sequence.
        let mut id = [0; 16];
        id[..4].copy_from_slice(&party.to_le_bytes());
        id[4..8].copy_from_slice(&self.account_index.to_le_bytes());
        id[8..12].copy_from_slice(&sequence.to_le_bytes());
        let draft = Draft {
            destination,
            id: TransactionId(id),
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
}

impl StreamsWorld<'_> {
    /// Records a dispatched frame for [`Self::replay_recent`], if it arrived over a connection and in one
    /// piece.
    pub(super) fn record_accepted(&mut self, node: NodeId, inbound: &Inbound, payload: &Payload) {
        if let Some(path) = inbound.path
            && inbound.tag.chunk_index.is_none()
        {
            let name = inbound.tag.name;
            let sending_neighbour = path.origin_end;
            let frame =
                || AcceptedFrame { from: sending_neighbour, name, payload: payload.encoded().clone() };
            self.streams_mut().recently_accepted.record(node, frame);
        }
    }

    /// Replays the frames that a node dispatched last, if it has just restarted from a crash.
    pub(super) fn replay_recent(&mut self, node: NodeId) {
        // A node is exposed if it has restarted from a planned crash while faults are still active.
        if !self.is_exposed_by_crash(node) {
            return;
        }
        // This attack is not an action of the plan, so its id counts down from the maximum by the boot
        // number. The network derives its random choices from the id, so each restart gets its own link
        // behaviour.
        let id = ActionId(u32::MAX - self.life(node).0);
        for AcceptedFrame { from, name, payload } in self.streams().recently_accepted.packets_of(node) {
            let tag = FrameTag::new(name, self.now());
            let attack = Attack { id, from, to: node, lane: name.class, replayed: Some(name) };
            self.send_attack(attack, tag, Some(payload));
        }
    }

    /// Sends one transaction of a flood.
    pub(super) fn send_flood_transaction(&mut self, action: &Action, ordinal: u32, flood: &Flood) {
        let node = action.node;
        let bytes = self.sign_flood_transaction(node, flood, ordinal);
        let &Flood { to, via, class, .. } = flood;
        let sequence = FIRST_FLOOD_SEQUENCE + u64::from(flood.sequence);
        let name = FrameName { origin: node, destination: to, class, sequence, copy: ordinal };
        let tag = FrameTag::new(name, self.now());
        self.send_as_adversary(action, via.unwrap_or(to), class, tag, Some(bytes));
    }

    /// Hands one mail of a flood to a carrier, which cannot tell whether the destination is absent.
    pub(super) fn flood_with_mail(&mut self, action: &Action, ordinal: u32) {
        let to = action.node;
        let class = Class::Application;
        let party = FIRST_MAIL_PARTY + action.id.0;
        let bytes = self.sign_flood_transaction(to, &Flood::one(to, class, party), ordinal);
        // `give_to_holder` picks the holder from the carriers that the sender knows. So send from the first
        // ready node after the destination on the ring. The adversary always knows which nodes are up.
        let sender = self.streams().ring_order.after(to).find(|node| self.is_ready(*node)).unwrap_or(to);
        let name = FrameName { origin: to, destination: to, class, sequence: 0, copy: ordinal };
        let tag = FrameTag::new(name, self.now());
        self.give_to_holder(sender, &QueuedFrame { message: None, bytes, tag });
    }

    /// Delivers one out-of-band signal. It uses no connection, so its stream is charged to the node's own
    /// share.
    pub(super) fn deliver_signalling(&mut self, action: &Action, ordinal: u32, party: u32) {
        let node = action.node;
        let class = Class::Control;
        if !self.is_ready(node) {
            // This event records that the attacker sent nothing.
            return self.record(&Event::ReplayMissed { node });
        }
        let payload = self.sign_flood_transaction(node, &Flood::one(node, class, party), ordinal);
        let name = FrameName { origin: node, destination: node, class, sequence: 0, copy: ordinal };
        // Each action has its own range of 2^24 frame numbers.
        let frame = FrameNumber(FIRST_SIGNAL_FRAME + (u64::from(action.id.0) << 24) + u64::from(ordinal));
        let tag = FrameTag { out_of_band: true, ..FrameTag::new(name, self.now()) };
        self.push_to_lane(node, node, Box::new(Inbound::without_connection(frame, payload, tag)));
    }

    /// Signs and encodes one transaction of a flood, using the clock of `node`.
    pub(super) fn sign_flood_transaction(&mut self, node: NodeId, flood: &Flood, ordinal: u32) -> Bytes {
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
    use crate::protections::streams::workload::benchmark_plans;
    use crate::units::ActionId;

    #[test]
    fn flood_accounts_are_distinct_and_sign_deterministically() {
        let nodes = 10;
        let messages_per_node = 4;
        let every_us = 1_000;
        let plan = Plan::of(&benchmark_plans::messages(nodes, messages_per_node, every_us).into()).unwrap();
        let delegatee = KeyPair::from_seed(&[1; 32]);
        let party = 3;
        let destination = Did([9; 20]);
        let signed_by = |account_index| {
            let flood = Flood::one(NodeId(0), Class::Application, party);
            let transaction = FloodTransaction { flood: &flood, account_index, issued: WallMs(1_000_000) };
            transaction.payload(&plan, destination, &delegatee)
        };
        assert_eq!(signed_by(0).encoded(), signed_by(0).encoded());
        let delegator = |account_index| signed_by(account_index).transaction.seal.delegation.delegator;
        assert_ne!(delegator(0), delegator(1));
    }

    const ORIGIN: NodeId = NodeId(1);
    const DESTINATION: NodeId = NodeId(9);
    const ADVERSARY: NodeId = NodeId(3);

    fn frame_at_sequence(sequence: u64) -> FrameName {
        FrameName { origin: ORIGIN, destination: DESTINATION, class: Class::Storage, sequence, copy: 0 }
    }

    /// One action for each frame, which replays it to its destination.
    fn replays(names: &[FrameName]) -> Vec<Action> {
        let act = |frame: &FrameName| Act::Replay(Replay::of(*frame, DESTINATION, None));
        let action = |(id, frame)| Action { id: ActionId(id), at_us: 0, node: ADVERSARY, act: act(frame) };
        (0..).zip(names).map(action).collect()
    }

    #[test]
    fn a_frame_that_no_action_replays_is_not_recorded() {
        let mut recorder = Recorder::new(&replays(&[frame_at_sequence(5)]));
        let bytes = Bytes::from_static(b"frame");
        // These differ from the replayed frame in sequence, origin and copy number.
        for other in [
            frame_at_sequence(6),
            FrameName { origin: NodeId(2), ..frame_at_sequence(5) },
            FrameName { copy: 1, ..frame_at_sequence(5) },
        ] {
            recorder.record_frame(&other, &bytes);
            assert_eq!(recorder.recorded(&other), None);
        }
        assert_eq!(recorder.recorded_bytes, 0);
        recorder.record_frame(&frame_at_sequence(5), &bytes);
        assert_eq!(recorder.recorded_bytes, bytes.len());
    }

    #[test]
    fn a_frame_is_kept_byte_for_byte_as_first_seen() {
        let mut recorder = Recorder::new(&replays(&[frame_at_sequence(5), frame_at_sequence(5)]));
        assert_eq!(recorder.recorded(&frame_at_sequence(5)), None);
        recorder.record_frame(&frame_at_sequence(5), &Bytes::from_static(b"first"));
        recorder.record_frame(&frame_at_sequence(5), &Bytes::from_static(b"relayed"));
        assert_eq!(recorder.recorded(&frame_at_sequence(5)).unwrap(), &b"first"[..]);
    }

    #[test]
    fn a_frame_that_exceeds_the_remaining_capacity_is_skipped() {
        let mut recorder =
            Recorder::new(&replays(&[frame_at_sequence(1), frame_at_sequence(2), frame_at_sequence(3)]));
        // Leave room for 10 bytes. After a frame of 6 bytes, one of 5 does not fit, but one of 4 does.
        recorder.recorded_bytes = MAX_RECORDED_BYTES - 10;
        recorder.record_frame(&frame_at_sequence(1), &Bytes::from_static(&[1; 6]));
        recorder.record_frame(&frame_at_sequence(2), &Bytes::from_static(&[2; 5]));
        recorder.record_frame(&frame_at_sequence(3), &Bytes::from_static(&[3; 4]));
        assert!(recorder.recorded(&frame_at_sequence(1)).is_some());
        assert!(recorder.recorded(&frame_at_sequence(2)).is_none());
        assert!(recorder.recorded(&frame_at_sequence(3)).is_some());
    }
}
