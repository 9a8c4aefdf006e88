//! Peers that violate the link protocol. Each labels what it sends, so the receiver's verdict can be checked.

mod chunks;
mod envelopes;
mod fields;
mod frames;
mod mail;
mod sequences;
mod signals;
mod signing;

pub(super) use mail::MailVerdict;

use self::chunks::ChunkedMessage;
use self::sequences::EdgeStream;
use super::prelude::*;
use super::traffic::Queued;
use crate::plan::Dice;
use crate::protections::streams::Flood;
use crate::protections::streams::conformance::framing::Form;
use crate::protections::streams::conformance::verification::wire::WirePayload;
use crate::protections::streams::workload::hostile::Hostility;
use groundhog_engine::identity::signing::{Crypto, KeyPair, sha256};
use groundhog_engine::streams::message::MessageKind;
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
use groundhog_engine::units::{Sequence, WallMs};
use std::collections::VecDeque;

/// Keeps the names of hostile frames apart from those of the workload and of other floods.
const FRAME_SEQUENCE: u64 = 1 << 49;

const BATCH_FRAMES: usize = 24;

/// Mostly control, so that it reaches its burst limit.
const BATCH_LANES: &[(Class, u32)] =
    &[(Class::Control, 3), (Class::Storage, 1), (Class::E2e, 1), (Class::Application, 1)];

/// The state of one hostile action.
pub(super) struct HostilePeer {
    action: ActionId,
    dice: Dice,
    signer: Signer,
    network_id: NetworkId,
    crypto: Crypto,
    victim: Did,
    lifetime_ms: u64,
    message_bytes: usize,
    next_sequence: u64,
    /// The messages whose chunks it is sending, newest first.
    chunked: VecDeque<ChunkedMessage>,
    /// The frames of the next batch.
    batch: Vec<Queued>,
    /// The latest payload that was sent without a defect. Later ones may be altered copies of it.
    latest_valid: Option<WirePayload>,
    edge_stream: Option<EdgeStream>,
    /// The chunks that it has not sent yet.
    envelopes: Vec<Bytes>,
}

impl HostilePeer {
    fn new(plan: &Plan, action: ActionId, flood: &Flood, victim: Did) -> Self {
        let mut dice = Dice::new(plan.seed, "hostile-peer", flood.keys.into());
        let key = KeyPair::from_seed(&sha256(&[&dice.bits().to_le_bytes()]));
        let network_id = NetworkId(plan.config.network_id);
        // Valid on any clock. The bounds are also the shortest and the longest encoded number.
        let validity = (WallMs(0), WallMs(u64::MAX));
        let delegation = Delegation::sign(&key, *key.public(), validity, network_id, plan.crypto);
        Self {
            action,
            dice,
            signer: Signer::new(key, delegation),
            network_id,
            crypto: plan.crypto,
            victim,
            lifetime_ms: plan.config.transaction_lifetime_ms,
            message_bytes: flood.bytes.max(1) as usize,
            next_sequence: 0,
            chunked: VecDeque::new(),
            batch: Vec::new(),
            latest_valid: None,
            edge_stream: None,
            envelopes: Vec::new(),
        }
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        *self.dice.pick(choices).expect("there is a choice")
    }

    /// A draft with a new id and sequence number, and no data yet.
    fn next_draft(&mut self, issued: WallMs) -> Draft<'static> {
        self.next_sequence += 1;
        // Two actions may share an account, but their chunks must not mix.
        let id = u128::from(self.action.0) << 64 | u128::from(self.next_sequence);
        Draft {
            destination: self.victim,
            id: TransactionId(id.to_le_bytes()),
            sequence: Sequence(self.next_sequence),
            reply_via: self.pick(&[None, Some(self.victim)]),
            data: &[],
            issued,
            lifetime_ms: self.lifetime_ms,
        }
    }

    fn sign(&self, draft: Draft<'_>, data: &[u8]) -> Payload {
        let transaction =
            Transaction::sign(&Draft { data, ..draft }, &self.signer, self.network_id, self.crypto);
        Payload::sign(transaction.expect("the draft is valid"), &self.signer, self.network_id, self.crypto)
    }

    /// Signs a message of the action's size.
    fn sign_message(&self, draft: Draft<'_>, kind: MessageKind) -> Payload {
        let mut data = vec![0; self.message_bytes];
        data[0] = kind as u8;
        self.sign(draft, &data)
    }

    /// Appends a byte to an encoding, or truncates it to at least `keep` bytes.
    fn resize(&mut self, encoded: &[u8], keep: usize) -> Bytes {
        let truncated = self.dice.between(keep as u64, encoded.len() as u64 - 1) as usize;
        let mut bytes = encoded.to_vec();
        bytes.resize(self.pick(&[truncated, encoded.len() + 1]), 0);
        bytes.into()
    }
}

impl StreamsWorld<'_> {
    /// Runs one repetition of a hostile action.
    pub(super) fn act_hostile(&mut self, action: &Action, ordinal: u32, flood: &Flood, hostility: Hostility) {
        let node = action.node;
        let &Flood { to, class, .. } = flood;
        // The peer knows its victim's clock, so it can aim at the edges of a lifetime.
        let now = self.wall_now(to);
        let monotonic_now = self.monotonic_now(to);
        let victim = self.did(to);
        let name =
            FrameName { origin: node, destination: to, class, sequence: FRAME_SEQUENCE, copy: ordinal };
        let mut tag = Tag { replay: Some(action.id), ..Tag::alone(name, self.now()) };
        let RunState { plan, hostile_peers, nodes, sending, audit, .. } = self.streams_mut();
        let peer = hostile_peers
            .entry(action.id)
            .or_insert_with(|| HostilePeer::new(plan, action.id, flood, victim));
        // Building a frame runs the engine's encoder.
        let framing = audit.auditor(Component::Framing, node);
        let frame = match hostility {
            Hostility::Frames | Hostility::Batches => framing.call(|| peer.frame(now)),
            Hostility::Chunks => {
                framing.call(|| peer.chunk(now, &audit.auditor(Component::Reassembly, node)))
            }
            Hostility::Payloads => {
                framing.call(|| (peer.namespace_payload(now, nodes[to.index()].epoch), Form::WellFormed))
            }
            Hostility::Fields => Some(peer.frame_with_odd_field(now)),
            Hostility::Sequences => Some(peer.frame_with_odd_sequence(now)),
            Hostility::Envelopes => {
                // It carries no label: the verdict depends on the chunks that came before it.
                let bytes = peer.frame_with_odd_envelope(now);
                return self.send_as_adversary(action, (to, class), tag, Some(bytes));
            }
            Hostility::Mail | Hostility::MailFields => {
                return nodes[to.index()].life.hostile_mail.push(action.id);
            }
            Hostility::Signals => {
                if let Some(sending) = sending.get_mut(&Direction { from: to, to: node }) {
                    peer.signal(sending, nodes[to.index()].identity.signer.delegation(), monotonic_now);
                }
                return;
            }
        };
        let Some((bytes, form)) = frame else { return };
        tag.form = Some(form);
        if hostility != Hostility::Batches {
            return self.send_as_adversary(action, (to, class), tag, Some(bytes));
        }
        tag.name.class = peer.dice.weighted(BATCH_LANES);
        peer.batch.push(Queued { message: None, bytes, tag });
        if peer.batch.len() == BATCH_FRAMES || ordinal + 1 == flood.count {
            let batch = std::mem::take(&mut peer.batch);
            self.push_batch(Direction { from: node, to }, batch);
        }
    }
}
