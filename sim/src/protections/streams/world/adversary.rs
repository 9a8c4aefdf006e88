//! Adversaries: one records the frames that a plan will send again, others mint accounts, so that each transaction is of one
//! that nobody has seen, whether it comes over a connection, as mail or as connection signalling out of band.
//!
//! Promise: what is replayed is exactly what was on the wire; only frames that some act of the plan names are kept, and
//! never more than the limit; the accounts come from the plan's seed, the party and a number alone; an adversary keeps no
//! lane and waits for no credit; it signs in no time, since its machine is none of the plan's.

use super::node::SET_UP_BEFORE_MS;
use super::prelude::*;
use super::traffic::Queued;
use crate::protections::streams::{Act, Flood, Forgery, Replay};
use crate::world::clock::EPOCH_MS;
use groundhog_engine::identity::signing::{KeyPair, sha256};
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::units::{Sequence, WallMs};
use std::collections::BTreeMap;

/// Frames of floods are named by numbers that no sequence of the workload reaches.
const FRAMES_FROM: u64 = 1 << 48;

/// Accounts of mail floods are those of parties beyond these.
const MAILERS_FROM: u32 = 1 << 20;

/// Signals have no frame on any link: their numbers are beyond those of the network's.
const SIGNALS_FROM: u64 = 1 << 62;

/// The most bytes that are kept; a frame beyond is not recorded.
pub const MAX_RECORDED_BYTES: usize = 64 << 20;

/// What an adversary records and has recorded.
#[derive(Clone, Debug)]
pub struct Recorder {
    wanted: BTreeMap<FrameName, Option<Bytes>>,
    recorded_bytes: usize,
}

impl Recorder {
    /// A recorder of what these actions will send again.
    pub fn new(actions: &[Action]) -> Self {
        let wanted = actions.iter().filter_map(|action| match &action.act {
            Act::Replay(Replay { frame, .. }) => Some((*frame, None)),
            _ => None,
        });
        Self { wanted: wanted.collect(), recorded_bytes: 0 }
    }

    /// A frame is on the wire: kept if it is wanted, and was not seen before. Of a frame that is relayed, or sent again
    /// over a later connection, the first sight is kept.
    pub fn see(&mut self, name: &FrameName, bytes: &Bytes) {
        let Some(place @ None) = self.wanted.get_mut(name) else { return };
        if bytes.len() > MAX_RECORDED_BYTES - self.recorded_bytes {
            return;
        }
        self.recorded_bytes += bytes.len();
        // A copy: a slice of a larger buffer would keep all of it.
        *place = Some(Bytes::copy_from_slice(bytes));
    }

    /// A frame by its name; `None` when it was not seen or not kept.
    pub fn recorded(&self, name: &FrameName) -> Option<&Bytes> {
        self.wanted.get(name)?.as_ref()
    }
}

/// What one account of a party signs.
struct Minted<'a> {
    flood: &'a Flood,
    /// Which of the party's accounts.
    number: u32,
    issued: WallMs,
}

impl Minted<'_> {
    /// The payload as it goes over the first hop. The account lends its name to the party's delegatee.
    fn payload(&self, plan: &Plan, destination: Did, delegatee: &KeyPair) -> Payload {
        let crypto = plan.crypto;
        let &Flood { keys, class, sequence, bytes, forgery, .. } = self.flood;
        // A statement of another network is another statement: its signature proves nothing here.
        let network_of = |forged| NetworkId(plan.config.network_id ^ u32::from(forgery == Some(forged)));
        let words = [plan.seed, keys.into(), self.number.into()].map(u64::to_le_bytes);
        let account = sha256(&[b"groundhog minted key", b"account", &words[0], &words[1], &words[2]]);
        let issued = WallMs(EPOCH_MS - SET_UP_BEFORE_MS);
        let span = (issued, issued.plus_ms(plan.config.delegation_lifetime_ms.max(2 * SET_UP_BEFORE_MS)));
        let (account, network_id) = (KeyPair::from_seed(&account), network_of(Forgery::Delegation));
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

impl World {
    /// One account of a flood sends.
    pub(super) fn flood(&mut self, action: &Action, ordinal: u32, flood: &Flood) {
        let (node, bytes) = (action.node, self.mint(action.node, flood, ordinal));
        let &Flood { to, via, class, .. } = flood;
        let sequence = FRAMES_FROM + u64::from(flood.sequence);
        let name = FrameName { origin: node, destination: to, class, sequence, copy: ordinal };
        self.send_as_adversary(action, (via.unwrap_or(to), class), name, Some(bytes));
    }

    /// One account's mail for a node is handed over to be held, whether the node is away or not: no holder can tell.
    pub(super) fn flood_with_mail(&mut self, action: &Action, ordinal: u32) {
        let (to, class) = (action.node, Class::Application);
        let bytes = self.mint(to, &Flood::one(to, class, MAILERS_FROM + action.id.0), ordinal);
        // It knows who is up, as no node need.
        let by = self.streams().order.after(to).find(|node| self.is_ready(*node)).unwrap_or(to);
        let name = FrameName { origin: to, destination: to, class, sequence: 0, copy: ordinal };
        self.hand_over(by, &Queued { message: None, bytes, tag: Tag::alone(name, self.now()) });
    }

    /// One signal reaches a node over no connection, charged to the node itself.
    pub(super) fn signalled(&mut self, action: &Action, ordinal: u32, keys: u32) {
        let (node, class) = (action.node, Class::Control);
        if !self.is_ready(node) {
            return self.record(&Event::ReplayMissed { node });
        }
        let payload = self.mint(node, &Flood::one(node, class, keys), ordinal);
        let name = FrameName { origin: node, destination: node, class, sequence: 0, copy: ordinal };
        let frame = FrameNumber(SIGNALS_FROM + (u64::from(action.id.0) << 24) + u64::from(ordinal));
        let tag = Tag { out_of_band: true, ..Tag::alone(name, self.now()) };
        self.hand_to_lane(node, node, Box::new(Inbound::alone(frame, payload, tag)));
    }

    /// What one account of a flood signs by the clock of an adversary's node, encoded.
    pub(super) fn mint(&mut self, node: NodeId, flood: &Flood, ordinal: u32) -> Bytes {
        let issued = WallMs(self.wall_now(node).0.saturating_add_signed(flood.stamp_ms));
        let key = || KeyPair::from_seed(&sha256(&[b"groundhog minted delegatee", &flood.keys.to_le_bytes()]));
        let delegatee = self.streams_mut().minted_delegatees.entry(flood.keys).or_insert_with(key).clone();
        let (destination, streams) = (self.did(flood.to), self.streams());
        let minted = Minted { flood, number: flood.first_key + ordinal, issued };
        minted.payload(&streams.plan, destination, &delegatee).encoded().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::ActionId;

    #[test]
    fn each_account_signs_under_its_own_name_and_the_same_each_time() {
        let plan = Plan::of(&crate::protections::streams::workload::yardstick::messages(10, 4, 1_000).into())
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
    fn what_no_act_names_is_not_kept() {
        let mut recorder = Recorder::new(&replays(&[name(1, 5)]));
        let bytes = Bytes::from_static(b"frame");
        for other in [name(1, 6), name(2, 5), FrameName { copy: 1, ..name(1, 5) }] {
            recorder.see(&other, &bytes);
            assert_eq!(recorder.recorded(&other), None);
        }
        assert_eq!(recorder.recorded_bytes, 0);
        recorder.see(&name(1, 5), &bytes);
        assert_eq!(recorder.recorded_bytes, 5);
    }

    #[test]
    fn a_frame_is_kept_byte_for_byte_as_first_seen() {
        let mut recorder = Recorder::new(&replays(&[name(1, 5), name(1, 5)]));
        assert_eq!(recorder.recorded(&name(1, 5)), None);
        recorder.see(&name(1, 5), &Bytes::from_static(b"first"));
        recorder.see(&name(1, 5), &Bytes::from_static(b"relayed"));
        assert_eq!(recorder.recorded(&name(1, 5)).unwrap(), &b"first"[..]);
    }

    #[test]
    fn memory_is_bounded() {
        let mut recorder = Recorder::new(&replays(&[name(1, 1), name(1, 2), name(1, 3)]));
        recorder.recorded_bytes = MAX_RECORDED_BYTES - 10;
        recorder.see(&name(1, 1), &Bytes::from_static(&[1; 6]));
        recorder.see(&name(1, 2), &Bytes::from_static(&[2; 5]));
        recorder.see(&name(1, 3), &Bytes::from_static(&[3; 4]));
        assert!(recorder.recorded(&name(1, 1)).is_some());
        assert!(recorder.recorded(&name(1, 2)).is_none());
        assert!(recorder.recorded(&name(1, 3)).is_some());
    }
}
