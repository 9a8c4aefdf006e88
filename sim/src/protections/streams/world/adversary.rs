//! Adversaries, which replay recorded frames or flood a node from newly generated accounts.
//!
//! Only frames that may be replayed are recorded, byte for byte. Accounts are derived from the plan's seed. An
//! adversary ignores flow control and spends no simulated time on signing.

use super::node::SET_UP_BEFORE_MS;
use super::prelude::*;
use super::traffic::Queued;
use crate::accounts::derive_key;
use crate::protections::streams::{Act, Flood, Forgery, Replay};
use crate::world::clock::EPOCH_MS;
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::units::{Sequence, WallMs};
use std::collections::BTreeMap;

/// Flood frames are numbered above any sequence number of the workload.
const FRAMES_FROM: u64 = 1 << 48;

/// The first party number used for mail floods.
const MAILERS_FROM: u32 = 1 << 20;

/// Out-of-band signals do not cross a link, so their frame numbers start above those of the network.
const SIGNALS_FROM: u64 = 1 << 62;

/// The recorder's capacity. Frames that do not fit are not recorded.
pub const MAX_RECORDED_BYTES: usize = 64 << 20;

/// The frames that adversaries will replay.
#[derive(Clone, Debug)]
pub struct Recorder {
    wanted: BTreeMap<FrameName, Option<Bytes>>,
    recorded_bytes: usize,
}

impl Recorder {
    /// Creates a recorder for the frames that these actions replay.
    pub fn new(actions: &[Action]) -> Self {
        let wanted = actions.iter().filter_map(|action| match &action.act {
            Act::Replay(Replay { frame, .. }) => Some((*frame, None)),
            _ => None,
        });
        Self { wanted: wanted.collect(), recorded_bytes: 0 }
    }

    /// Records the first transmission of a frame, if an action will replay it.
    pub fn record_frame(&mut self, name: &FrameName, bytes: &Bytes) {
        let Some(slot @ None) = self.wanted.get_mut(name) else { return };
        if bytes.len() > MAX_RECORDED_BYTES - self.recorded_bytes {
            return;
        }
        self.recorded_bytes += bytes.len();
        // Copy the bytes, because a slice would keep its whole buffer alive.
        *slot = Some(Bytes::copy_from_slice(bytes));
    }

    /// Returns a recorded frame, or `None` if it was never sent or did not fit.
    pub fn recorded(&self, name: &FrameName) -> Option<&Bytes> {
        self.wanted.get(name)?.as_ref()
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
struct Minted<'a> {
    flood: &'a Flood,
    /// The index of the account within its party, which is one attacker's set of accounts.
    number: u32,
    issued: WallMs,
}

impl Minted<'_> {
    /// Builds the payload. All accounts of a party delegate to the same key.
    fn payload(&self, plan: &Plan, destination: Did, delegatee: &KeyPair) -> Payload {
        let crypto = plan.crypto;
        let &Flood { keys, class, sequence, bytes, forgery, .. } = self.flood;
        // Signing for another network produces a well-formed but invalid signature.
        let network_of = |forged| NetworkId(plan.config.network_id ^ u32::from(forgery == Some(forged)));
        let issued = WallMs(EPOCH_MS - SET_UP_BEFORE_MS);
        let span = (issued, issued.plus_ms(plan.config.delegation_lifetime_ms.max(2 * SET_UP_BEFORE_MS)));
        let account = self.flood.account(plan.seed, self.number);
        let network_id = network_of(Forgery::Delegation);
        let delegation = Delegation::sign(&account, *delegatee.public(), span, network_id, crypto);
        let signer = Signer::new(delegatee.clone(), delegation);
        let mut data = vec![0; (bytes as usize).max(1)];
        data[0] = MessageKind::plain(class) as u8;
        let mut id = [0; 16];
        id[..4].copy_from_slice(&keys.to_le_bytes());
        id[4..8].copy_from_slice(&self.number.to_le_bytes());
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
        let transaction = Transaction::sign(&draft, &signer, network_of(Forgery::Transaction), crypto)
            .expect("a checked plan floods with messages within the limits");
        Payload::sign(transaction, &signer, network_of(Forgery::Payload), crypto)
    }
}

impl StreamsWorld<'_> {
    /// Records a dispatched frame for [`Self::replay_recent`], if it arrived over a connection and in one piece.
    pub(super) fn record_accepted(&mut self, node: NodeId, inbound: &Inbound, payload: &Payload) {
        if let Some(path) = inbound.path
            && inbound.tag.piece.is_none()
        {
            let name = inbound.tag.name;
            let frame = || AcceptedFrame { from: path.origin_end, name, payload: payload.encoded().clone() };
            self.streams_mut().accepted.record(node, frame);
        }
    }

    /// Replays the frames that a node dispatched last, if it has just restarted from a crash.
    pub(super) fn replay_recent(&mut self, node: NodeId) {
        if !self.is_exposed_by_crash(node) {
            return;
        }
        // Counting down keeps clear of the plan's actions, and gives each restart its own link behaviour.
        let attack = ActionId(u32::MAX - self.life(node).0);
        for AcceptedFrame { from, name, payload } in self.streams().accepted.of(node) {
            let tag = Tag::alone(name, self.now());
            self.send_as_attacker((from, attack), (node, name.class), tag, Some(payload), Some(name));
        }
    }

    /// Sends one transaction of a flood.
    pub(super) fn flood(&mut self, action: &Action, ordinal: u32, flood: &Flood) {
        let node = action.node;
        let bytes = self.mint(node, flood, ordinal);
        let &Flood { to, via, class, .. } = flood;
        let sequence = FRAMES_FROM + u64::from(flood.sequence);
        let name = FrameName { origin: node, destination: to, class, sequence, copy: ordinal };
        self.send_as_adversary(action, (via.unwrap_or(to), class), Tag::alone(name, self.now()), Some(bytes));
    }

    /// Hands one mail of a flood to a carrier, which cannot tell whether the destination is absent.
    pub(super) fn flood_with_mail(&mut self, action: &Action, ordinal: u32) {
        let to = action.node;
        let class = Class::Application;
        let bytes = self.mint(to, &Flood::one(to, class, MAILERS_FROM + action.id.0), ordinal);
        // Unlike a node, the adversary knows which nodes are up.
        let by = self.streams().order.after(to).find(|node| self.is_ready(*node)).unwrap_or(to);
        let name = FrameName { origin: to, destination: to, class, sequence: 0, copy: ordinal };
        self.hand_over(by, &Queued { message: None, bytes, tag: Tag::alone(name, self.now()) });
    }

    /// Delivers one out-of-band signal. It uses no connection, so its stream is charged to the node's own
    /// share.
    pub(super) fn deliver_signalling(&mut self, action: &Action, ordinal: u32, keys: u32) {
        let node = action.node;
        let class = Class::Control;
        if !self.is_ready(node) {
            return self.record(&Event::ReplayMissed { node });
        }
        let payload = self.mint(node, &Flood::one(node, class, keys), ordinal);
        let name = FrameName { origin: node, destination: node, class, sequence: 0, copy: ordinal };
        let frame = FrameNumber(SIGNALS_FROM + (u64::from(action.id.0) << 24) + u64::from(ordinal));
        let tag = Tag { out_of_band: true, ..Tag::alone(name, self.now()) };
        self.hand_to_lane(node, node, Box::new(Inbound::alone(frame, payload, tag)));
    }

    /// Signs and encodes one transaction of a flood, using the clock of `node`.
    pub(super) fn mint(&mut self, node: NodeId, flood: &Flood, ordinal: u32) -> Bytes {
        let issued = WallMs(self.wall_now(node).0.saturating_add_signed(flood.stamp_ms));
        let key = || derive_key(&[b"groundhog minted delegatee", &flood.keys.to_le_bytes()]);
        let delegatee = self.streams_mut().minted_delegatees.entry(flood.keys).or_insert_with(key).clone();
        let destination = self.did(flood.to);
        let minted = Minted { flood, number: flood.first_key + ordinal, issued };
        minted.payload(&self.streams().plan, destination, &delegatee).encoded().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::ActionId;

    #[test]
    fn flood_accounts_are_distinct_and_sign_deterministically() {
        let plan =
            Plan::of(&crate::protections::streams::workload::benchmark_plans::messages(10, 4, 1_000).into())
                .unwrap();
        let delegatee = KeyPair::from_seed(&[1; 32]);
        let by = |number| {
            let flood = Flood::one(NodeId(0), Class::Application, 3);
            let minted = Minted { flood: &flood, number, issued: WallMs(1_000_000) };
            minted.payload(&plan, Did([9; 20]), &delegatee)
        };
        assert_eq!(by(0).encoded(), by(0).encoded());
        assert_ne!(by(0).transaction.seal.delegation.delegator, by(1).transaction.seal.delegation.delegator);
    }

    fn name(origin: u16, sequence: u64) -> FrameName {
        FrameName { origin: NodeId(origin), destination: NodeId(9), class: Class::Storage, sequence, copy: 0 }
    }

    fn replays(names: &[FrameName]) -> Vec<Action> {
        let act = |frame: &FrameName| Act::Replay(Replay::of(*frame, NodeId(9), None));
        let action = |(id, frame)| Action { id: ActionId(id), at_us: 0, node: NodeId(3), act: act(frame) };
        (0..).zip(names).map(action).collect()
    }

    #[test]
    fn a_frame_that_no_action_replays_is_not_recorded() {
        let mut recorder = Recorder::new(&replays(&[name(1, 5)]));
        let bytes = Bytes::from_static(b"frame");
        for other in [name(1, 6), name(2, 5), FrameName { copy: 1, ..name(1, 5) }] {
            recorder.record_frame(&other, &bytes);
            assert_eq!(recorder.recorded(&other), None);
        }
        assert_eq!(recorder.recorded_bytes, 0);
        recorder.record_frame(&name(1, 5), &bytes);
        assert_eq!(recorder.recorded_bytes, 5);
    }

    #[test]
    fn a_frame_is_kept_byte_for_byte_as_first_seen() {
        let mut recorder = Recorder::new(&replays(&[name(1, 5), name(1, 5)]));
        assert_eq!(recorder.recorded(&name(1, 5)), None);
        recorder.record_frame(&name(1, 5), &Bytes::from_static(b"first"));
        recorder.record_frame(&name(1, 5), &Bytes::from_static(b"relayed"));
        assert_eq!(recorder.recorded(&name(1, 5)).unwrap(), &b"first"[..]);
    }

    #[test]
    fn memory_is_bounded() {
        let mut recorder = Recorder::new(&replays(&[name(1, 1), name(1, 2), name(1, 3)]));
        recorder.recorded_bytes = MAX_RECORDED_BYTES - 10;
        recorder.record_frame(&name(1, 1), &Bytes::from_static(&[1; 6]));
        recorder.record_frame(&name(1, 2), &Bytes::from_static(&[2; 5]));
        recorder.record_frame(&name(1, 3), &Bytes::from_static(&[3; 4]));
        assert!(recorder.recorded(&name(1, 1)).is_some());
        assert!(recorder.recorded(&name(1, 2)).is_none());
        assert!(recorder.recorded(&name(1, 3)).is_some());
    }
}
