//! Hostile peers, which send unusual and invalid input to one victim (the `hostile_*` keys of `[peers]`).
//!
//! Each hostile action of the plan has one [`HostilePeer`], and each repetition of the action generates one
//! frame, mail or signal. The submodules implement the kinds of [`Hostility`]. A peer labels a frame with its
//! [`Form`], the defect that it was built with, so that the victim's verdict can be checked.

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
use super::sending::QueuedFrame;
use crate::conformance::framing::Form;
use crate::conformance::limits;
use crate::conformance::verification::wire::WirePayload;
use crate::workload::hostile::{HostileBurst, Hostility};
use groundhog_core::plan::Dice;
use groundhog_engine::identity::signing::{Crypto, KeyPair, sha256};
use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};

/// The sequence in the [`FrameName`] of every hostile frame. A name identifies a frame in the simulator, and
/// is independent of the signed transaction. This value keeps the names apart from those of the workload and
/// of floods.
const FRAME_SEQUENCE: u64 = 1 << 49;

/// The number of frames in a batch, which [`Hostility::Batches`] queues on the sender's lanes at once.
const BATCH_FRAMES: usize = 24;

/// The weights of the lanes in a batch. Control is the most likely, so that it reaches the scheduler's limit
/// on consecutive control frames.
const BATCH_LANES: &[(Class, u32)] =
    &[(Class::Control, 3), (Class::Storage, 1), (Class::E2e, 1), (Class::Application, 1)];

pub(super) struct HostilePeer {
    action: ActionId,
    /// The random number generator behind all of the peer's choices.
    dice: Dice,
    signer: Signer,
    network_id: NetworkId,
    crypto: Crypto,
    victim: Did,
    /// The normal lifetime of a transaction.
    lifetime_ms: u64,
    message_bytes: usize,
    /// The sequence number of the latest draft.
    latest_sequence: u64,
    /// The messages whose chunks it is sending, newest first.
    chunked: VecDeque<ChunkedMessage>,
    /// The frames of the next batch.
    batch: Vec<QueuedFrame>,
    /// The latest payload that was sent without a defect. Later ones may be altered copies of it.
    latest_valid: Option<WirePayload>,
    /// The stream on which [`Hostility::Sequences`] is sending.
    edge_stream: Option<EdgeStream>,
    /// The chunks that [`Hostility::Envelopes`] has built and not sent yet.
    unsent_chunks: Vec<Bytes>,
}

impl HostilePeer {
    fn new(plan: &Plan, action: ActionId, burst: &HostileBurst, victim: Did) -> Self {
        let mut dice = Dice::new(plan.seed, "hostile-peer", burst.party.into());
        let key = KeyPair::from_seed(&sha256(&[&dice.bits().to_le_bytes()]));
        let network_id = NetworkId(plan.config.network_id);
        // Valid on any clock. These bounds also exercise the shortest and the longest encoding of a number.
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
            message_bytes: burst.bytes.max(1) as usize,
            latest_sequence: 0,
            chunked: VecDeque::new(),
            batch: Vec::new(),
            latest_valid: None,
            edge_stream: None,
            unsent_chunks: Vec::new(),
        }
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        *self.dice.pick(choices).expect("there is a choice")
    }

    /// An unsigned transaction with a new id and sequence number, and no data yet.
    fn next_draft(&mut self, issued: WallMs) -> Draft<'static> {
        self.latest_sequence += 1;
        // Two actions may share an account, but their chunks must not mix. So the id includes the action.
        let id = u128::from(self.action.0) << 64 | u128::from(self.latest_sequence);
        Draft {
            destination: self.victim,
            id: TransactionId(id.to_le_bytes()),
            sequence: Sequence(self.latest_sequence),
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
        // The first byte of the data is the kind of message.
        data[0] = kind as u8;
        self.sign(draft, &data)
    }

    /// Adds a frame to the next batch, in a random lane.
    fn add_to_batch(&mut self, bytes: Bytes, mut tag: FrameTag) {
        tag.name.class = self.dice.weighted(BATCH_LANES);
        self.batch.push(QueuedFrame { message: None, bytes, tag });
    }

    /// Appends a zero byte to an encoding, or truncates it and keeps at least `min_bytes`.
    fn truncate_or_pad(&mut self, encoded: &[u8], min_bytes: usize) -> Bytes {
        let truncated_length = self.dice.between(min_bytes as u64, encoded.len() as u64 - 1) as usize;
        let mut bytes = encoded.to_vec();
        let new_length = self.pick(&[truncated_length, encoded.len() + 1]);
        bytes.resize(new_length, 0);
        bytes.into()
    }
}

impl StreamsWorld<'_> {
    /// Runs repetition `ordinal` of a hostile action.
    pub(super) fn run_hostile_action(&mut self, action: &Action, ordinal: u32, burst: &HostileBurst) {
        let node = action.node;
        let &HostileBurst { hostility, to, .. } = burst;
        let class = HostileBurst::CLASS;
        // The peer knows its victim's clock, so it can aim at the edges of a lifetime.
        let now = self.wall_now(to);
        let monotonic_now = self.monotonic_now(to);
        let victim = self.account_of(to);
        // The repetitions share one sequence, so `copy` tells their frames apart.
        let name =
            FrameName { origin: node, destination: to, class, sequence: FRAME_SEQUENCE, copy: ordinal };
        let mut tag = FrameTag { attack: Some(action.id), ..FrameTag::new(name, self.now()) };
        let RunState { plan, hostile_peers, nodes, sending, audit, .. } = self.streams_mut();
        let peer = hostile_peers
            .entry(action.id)
            .or_insert_with(|| HostilePeer::new(plan, action.id, burst, victim));
        if ordinal == 0 {
            match hostility {
                Hostility::Batches => limits::of_lane_queues(audit.auditor(Component::Scheduler, to)),
                Hostility::Chunks => limits::of_reassembly(now, audit.auditor(Component::Reassembly, to)),
                Hostility::Payloads => limits::of_namespace(audit.auditor(Component::Namespace, to)),
                _ => {}
            }
        }
        // An auditor reports the violations of one engine component. Some frames are built with the engine's
        // encoder; if that panics, `call` reports it and returns `None`.
        let framing = audit.auditor(Component::Framing, node);
        let frame = match hostility {
            Hostility::Frames | Hostility::Batches => framing.call(|| peer.frame_with_odd_encoding(now)),
            Hostility::Chunks => {
                framing.call(|| peer.next_chunk(now, &audit.auditor(Component::Reassembly, node)))
            }
            Hostility::Payloads => {
                framing.call(|| (peer.namespace_payload(now, nodes[to.index()].epoch), Form::WellFormed))
            }
            Hostility::Fields => Some(peer.frame_with_odd_field(now)),
            Hostility::Sequences => Some(peer.frame_with_odd_sequence(now)),
            Hostility::Envelopes => {
                // This frame gets no `Form`, because its verdict depends on the chunks that came before it.
                let bytes = peer.frame_with_odd_envelope(now);
                return self.send_as_adversary(action, to, class, tag, Some(bytes));
            }
            Hostility::Mail | Hostility::MailFields => {
                // Queue the action at the victim. A task there removes it and generates the mail.
                return nodes[to.index()].volatile.hostile_mail.push(action.id);
            }
            Hostility::Signals => {
                if let Some(victim_side) = sending.get_mut(&Direction { from: to, to: node }) {
                    let victim_delegation = nodes[to.index()].identity.signer.delegation();
                    peer.send_false_signal(victim_side, victim_delegation, monotonic_now);
                }
                return;
            }
        };
        let Some((bytes, form)) = frame else { return };
        tag.form = Some(form);
        if hostility != Hostility::Batches {
            return self.send_as_adversary(action, to, class, tag, Some(bytes));
        }
        let is_last_repetition = ordinal + 1 == burst.count;
        peer.add_to_batch(bytes, tag);
        if peer.batch.len() == BATCH_FRAMES || is_last_repetition {
            let batch = std::mem::take(&mut peer.batch);
            self.push_batch(Direction { from: node, to }, batch);
        }
    }
}
