//! Hostile but validly signed transactions at the edges of the window and of integer widths.
//!
//! The peer sends on one stream at a time, and mixes new sequence numbers with replays and forks of recent
//! transactions. Now and then it moves to a stream that differs in only one component of its key, to find a
//! receiver that confuses the two.

use super::{Form, HostilePeer};
use crate::conformance::verification::wire::{CUSTOM, LOOKUPS, WirePayload};
use crate::model::specified::MAX_LIFETIME_MS;
use crate::world::prelude::*;

/// The sequences of a new account start at or shortly before one of these values. They are 0, and the points
/// at which an integer type or an encoding overflows.
const INTEGER_EDGES: &[u64] =
    &[0, 1 << 7, 1 << 8, 1 << 15, 1 << 16, 1 << 31, 1 << 32, 1 << 53, 1 << 63, u64::MAX];

/// Distances from the highest sequence number. Those around 32 are at the edge of the window. The large ones
/// look small if they are truncated. A repeated value is picked more often.
const DISTANCES: &[u64] = &[
    0,
    1,
    2,
    30,
    31,
    31,
    32,
    32,
    33,
    63,
    64,
    65,
    1 << 8,
    (1 << 16) + 1,
    1 << 32,
    (1 << 32) + 1,
    (1 << 63) + 1,
];

const CONTROL_KIND: u8 = 0;
const STORAGE_KIND: u8 = 9;
const E2E_KIND: u8 = 13;

/// One message kind of each class, and both kinds of lookup. `CUSTOM` is in the application class.
const KINDS: &[u8] = &[CONTROL_KIND, STORAGE_KIND, CUSTOM, E2E_KIND, LOOKUPS[0], LOOKUPS[1]];

/// Short enough that a stream outside the application class can be retired during a run.
const SHORT_LIFETIME_MS: u64 = 50;

/// How many payloads are kept for replays and forks: a little more than one window.
const REMEMBERED_PAYLOADS: usize = 40;

pub(super) struct EdgeStream {
    /// Determines the stream's origin.
    delegation: Delegation,
    /// The message kind, which determines the stream's class.
    kind: u8,
    destination: Did,
    highest_sequence: u64,
    /// Newest first.
    recent_payloads: VecDeque<WirePayload>,
}

#[derive(Clone, Copy)]
enum KeyComponent {
    Origin,
    Destination,
    Class,
}

/// Where a new sequence number is, relative to the highest one.
#[derive(Clone, Copy)]
enum SequenceStep {
    Next,
    Ahead,
    Behind,
}

/// How a payload is changed before it is sent again.
#[derive(Clone, Copy)]
enum Change {
    Id,
    IssueTime,
    ReplyPath,
    OriginDelegation,
    HopDelegation,
    Nothing,
}

/// Each change with its weight.
const CHANGES: &[(Change, u32)] = &[
    (Change::Id, 1),
    (Change::IssueTime, 1),
    (Change::ReplyPath, 1),
    (Change::OriginDelegation, 1),
    (Change::HopDelegation, 1),
    (Change::Nothing, 3),
];

impl HostilePeer {
    /// Returns the frame of a new transaction, a replay or a fork. `Form` names a frame's defect, and these
    /// have none.
    pub(super) fn frame_with_odd_sequence(&mut self, now: WallMs) -> (Bytes, Form) {
        let mut stream = self.edge_stream.take().unwrap_or_else(|| EdgeStream {
            delegation: *self.signer.delegation(),
            kind: CUSTOM,
            destination: self.victim,
            highest_sequence: 0,
            recent_payloads: VecDeque::new(),
        });
        let changes_stream_per_mille = 80;
        let resends_per_mille = 250;
        if self.dice.per_mille(changes_stream_per_mille) {
            self.change_one_component(&mut stream);
        }
        let payload = if !stream.recent_payloads.is_empty() && self.dice.per_mille(resends_per_mille) {
            let index = self.dice.below(stream.recent_payloads.len() as u64) as usize;
            self.replay_or_fork(stream.recent_payloads[index].clone())
        } else {
            self.next_in_stream(&mut stream, now)
        };
        let bytes = payload.encode().into();
        stream.recent_payloads.push_front(payload);
        stream.recent_payloads.truncate(REMEMBERED_PAYLOADS);
        self.edge_stream = Some(stream);
        (bytes, Form::WellFormed)
    }

    /// Moves to a stream with another origin, destination or class. The new stream reuses the sequence
    /// numbers of the old one, unless its account is new.
    fn change_one_component(&mut self, stream: &mut EdgeStream) {
        match self.pick(&[KeyComponent::Origin, KeyComponent::Destination, KeyComponent::Class]) {
            KeyComponent::Origin => {
                // A new account, with a delegation that is valid at all times.
                let account = self.new_key();
                stream.delegation = self.delegation(&account, 0, u64::MAX);
                stream.highest_sequence = self.pick(INTEGER_EDGES).saturating_sub(self.dice.below(8));
            }
            // Only a lookup can end at a node that it was not signed for.
            KeyComponent::Destination if LOOKUPS.contains(&stream.kind) => {
                self.flip_a_bit(&mut stream.destination.0)
            }
            // The new kind may not be a lookup, so the destination becomes the victim again.
            KeyComponent::Destination | KeyComponent::Class => {
                stream.kind = self.pick(KINDS);
                stream.destination = self.victim;
            }
        }
    }

    /// Signs a new transaction of the stream. A step ahead can wrap around past `u64::MAX`, which gives a low
    /// sequence.
    fn next_in_stream(&mut self, stream: &mut EdgeStream, now: WallMs) -> WirePayload {
        let distance = self.pick(DISTANCES);
        let weighted_steps = [(SequenceStep::Next, 3), (SequenceStep::Ahead, 2), (SequenceStep::Behind, 3)];
        let sequence = match self.dice.weighted(&weighted_steps) {
            SequenceStep::Next => stream.highest_sequence.saturating_add(1),
            SequenceStep::Ahead => stream.highest_sequence.wrapping_add(distance),
            SequenceStep::Behind => stream.highest_sequence.saturating_sub(distance),
        };
        stream.highest_sequence = stream.highest_sequence.max(sequence);
        let mut payload = self.next_payload(stream.kind, now);
        let transaction = &mut payload.transaction;
        transaction.sequence = sequence;
        transaction.destination = stream.destination;
        transaction.seal.delegation = stream.delegation;
        transaction.lifetime_ms = self.pick(&[self.lifetime_ms, SHORT_LIFETIME_MS, MAX_LIFETIME_MS]);
        self.sign_payload(&mut payload);
        payload
    }

    /// Signs an earlier payload again. It is a replay if nothing or only the hop's delegation is changed, and
    /// a fork otherwise.
    fn replay_or_fork(&mut self, mut payload: WirePayload) -> WirePayload {
        // This differs from the peer's usual delegation only in starting at 1 ms instead of 0.
        let renewed = self.delegation(self.signer.key(), 1, u64::MAX);
        let transaction = &mut payload.transaction;
        match self.dice.weighted(CHANGES) {
            Change::Id => transaction.id[15] ^= 1,
            Change::IssueTime => transaction.issued ^= 1,
            Change::ReplyPath => transaction.reply_via = transaction.reply_via.xor(Some(self.victim)),
            // A delegation from another account would move the transaction to another stream.
            Change::OriginDelegation if transaction.seal.delegation.delegator == renewed.delegator => {
                transaction.seal.delegation = renewed;
            }
            Change::HopDelegation => payload.hop.delegation = renewed,
            Change::OriginDelegation | Change::Nothing => {}
        }
        self.sign_payload(&mut payload);
        payload
    }
}
