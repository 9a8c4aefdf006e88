//! Edge calls that exceed a guard's default capacities: its Bloom filters, its peer table and its reputation
//! table. They run if `guard.probe_floods` is 1, and the invariants check every verdict.

use crate::edge_calls::numbered_id;
use crate::guard::calls::{ObservedGuard, Provenance};
use crate::guard::node::NETWORK;
use bytes::Bytes;
use futures_util::future::join_all;
use groundhog_core::program::Peer;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::{Connection, Message};
use groundhog_engine::identity::Did;
use groundhog_engine::units::Sequence;

/// Two more peers than the default table of 4,096 holds, so that some are refused.
pub(super) const PEERS: u32 = 4_098;

/// One more than the number of peers whose reputation is kept.
const OFFENDERS: u32 = 4_097;

/// Enough messages to rotate the filters of 8,000 sequences twice, which takes 16,001, and a few more for the
/// new filter. The first rotation has no filter to discard, so only the second raises the floor.
const FILTER_MESSAGES: u64 = 16_004;

/// Sequences at which verdicts can change once the filters are filled. Only even sequences fill them, so each
/// filter spans 16,000.
const BOUNDARIES: [u64; 4] = [
    MARGIN, // The lowest sequences, from 0.
    16_000, // The floor, which is the end of the discarded filter.
    24_000, // The middle of the older remaining filter.
    32_000, // The end of that filter.
];

/// How far on each side of a boundary the sequences are tried.
const MARGIN: u64 = 8;

/// Messages that are delivered at once, and so share a batch.
pub(super) const MESSAGES_PER_BATCH: usize = 1_000;

/// Fills one sender's filters, and then tries the sequences around each boundary. Uses only even sequences at
/// first, so that unused ones remain on both sides of the floor.
pub(super) async fn fill_filters(node: &Peer, guard: &ObservedGuard) {
    deliver(node, guard, filter_messages()).await;
}

pub(super) fn filter_messages() -> Vec<(Did, u64)> {
    // This sender is not one of those that fill the peer table.
    let sender = Did(numbered_id(PEERS));
    let even = (1..=FILTER_MESSAGES).map(|half| 2 * half);
    let near_boundaries = BOUNDARIES.into_iter().flat_map(|sequence| sequence - MARGIN..=sequence + MARGIN);
    even.chain(near_boundaries).map(|sequence| (sender, sequence)).collect()
}

/// Sends sequence 1 from each of [`PEERS`] senders.
pub(super) async fn fill_peer_table(node: &Peer, guard: &ObservedGuard) {
    let mut messages: Vec<_> = (0..PEERS).map(|number| (Did(numbered_id(number)), 1)).collect();
    // A full table still serves the peers that it has.
    messages.push((Did(numbered_id(0)), 2));
    deliver(node, guard, messages).await;
}

/// Overflows the reputation table. Each offender is penalised for one forgery, and the last displaces
/// offender 0, whose penalty is forgotten. Offenders 1 and 0 then send two more each. Three penalties lower a
/// reputation enough to quarantine the peer, so only offender 1 must be quarantined.
pub(super) async fn fill_reputations(node: &Peer, guard: &ObservedGuard) {
    let header = (Sequence(1), node.host().wall_now());
    let kind_and_payload = (0, Bytes::new());
    let mut forgery = Envelope::sign(&node.key_pair(), header, kind_and_payload, NETWORK, node.crypto());
    // Forge the envelope by changing its sender's name. A name that does not match the key is refused without
    // the cost of a real verification. The penalty goes to the peer of the connection that delivers it.
    let claimed_signer = Did(numbered_id(OFFENDERS));
    forgery.from = claimed_signer.to_string().into();
    let repeat_offenders = [1, 1, 0, 0];
    for offender in (0..OFFENDERS).chain(repeat_offenders) {
        let connection = Connection { peer: Did(numbered_id(offender)), shown: None };
        let provenance = Provenance { message: None, signer: claimed_signer, is_forged: true };
        // The invariants check the verdict.
        let _ = guard.receive(&forgery, connection, provenance).await;
    }
}

/// Passes messages, each a sender and a sequence, to the guard without signatures.
async fn deliver(node: &Peer, guard: &ObservedGuard, messages: Vec<(Did, u64)>) {
    for chunk in messages.chunks(MESSAGES_PER_BATCH) {
        let stamped = node.host().wall_now();
        let mut verdicts = Vec::new();
        for &(from, sequence) in chunk {
            verdicts.push(guard.judge(Message { from, sequence: Sequence(sequence), stamped, shown: None }));
        }
        join_all(verdicts).await;
    }
}
