//! Sends just enough messages to exceed a guard's default capacities.

use crate::program::Peer;
use crate::protections::guard::calls::ObservedGuard;
use crate::protections::probes::numbered_id;
use futures_util::future::join_all;
use groundhog_engine::guard::Message;
use groundhog_engine::identity::Did;
use groundhog_engine::units::Sequence;

/// More than the default table holds.
pub(super) const PEERS: u32 = 4_098;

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
