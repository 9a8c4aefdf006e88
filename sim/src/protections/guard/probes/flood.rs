//! Sends just enough messages to exceed a guard's default capacities.

use crate::program::Peer;
use crate::protections::guard::calls::{ObservedGuard, Provenance};
use crate::protections::guard::node::NETWORK;
use crate::protections::probes::numbered_id;
use bytes::Bytes;
use futures_util::future::join_all;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::{Connection, Message};
use groundhog_engine::identity::Did;
use groundhog_engine::units::Sequence;

/// More than the default table holds.
pub(super) const PEERS: u32 = 4_098;

/// One more than the number of peers whose reputation is kept.
const OFFENDERS: u32 = 4_097;

/// Enough to rotate the filter twice, which first raises the floor.
const SEQUENCES: u64 = 16_004;

/// The start, the floor, the middle of the older filter, and its end.
const LANDMARKS: [u64; 4] = [MARGIN, 16_000, 24_000, 32_000];

/// How far from each landmark the sequences are tried.
const MARGIN: u64 = 8;

/// Messages that are delivered at once, and so share a batch.
const CHUNK: usize = 1_000;

/// Uses only even sequences at first, so that late ones remain on both sides of the floor.
pub(super) async fn fill_filters(node: &Peer, guard: &ObservedGuard) {
    let sender = Did(numbered_id(PEERS));
    let even = (1..=SEQUENCES).map(|half| 2 * half);
    let edges = LANDMARKS.into_iter().flat_map(|sequence| sequence - MARGIN..=sequence + MARGIN);
    let messages = even.chain(edges).map(|sequence| (sender, sequence)).collect();
    deliver(node, guard, messages).await;
}

pub(super) async fn fill_peer_table(node: &Peer, guard: &ObservedGuard) {
    let mut messages: Vec<_> = (0..PEERS).map(|number| (Did(numbered_id(number)), 1)).collect();
    // A full table still serves the peers that it has.
    messages.push((Did(numbered_id(0)), 2));
    deliver(node, guard, messages).await;
}

/// Each offender sends one forgery, and the last one displaces the first. Two more forgeries then quarantine the second
/// offender, but not the first.
pub(super) async fn fill_reputations(node: &Peer, guard: &ObservedGuard) {
    let header = (Sequence(1), node.host().wall_now());
    let mut forgery = Envelope::sign(&node.key_pair(), header, (0, Bytes::new()), NETWORK, node.crypto());
    // A name that does not match the key is refused without the cost of a real verification.
    let signer = Did(numbered_id(OFFENDERS));
    forgery.from = signer.to_string().into();
    for offender in (0..OFFENDERS).chain([1, 1, 0, 0]) {
        let connection = Connection { peer: Did(numbered_id(offender)), shown: None };
        // The invariants check the verdict.
        let _ =
            guard.receive(&forgery, connection, Provenance { message: None, signer, is_forged: true }).await;
    }
}

async fn deliver(node: &Peer, guard: &ObservedGuard, messages: Vec<(Did, u64)>) {
    for chunk in messages.chunks(CHUNK) {
        let stamped = node.host().wall_now();
        let mut verdicts = Vec::new();
        for &(from, sequence) in chunk {
            verdicts.push(guard.judge(Message { from, sequence: Sequence(sequence), stamped, shown: None }));
        }
        join_all(verdicts).await;
    }
}
