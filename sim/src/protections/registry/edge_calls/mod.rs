//! Submits edge-case messages to registries with edge-case limits. See [`crate::protections::edge_calls`].
//!
//! This file runs the random edge calls, which `caller` chooses, and then two fixed tests. All of them only
//! supply input; the reference model checks the results.

mod caller;
mod target;

use super::calls::wall_s;
use super::{Config, SPECIFIED_ENTRIES, SPECIFIED_LIFETIME_S};
use crate::program::Peer;
use crate::protections::edge_calls::{self, numbered_id};
use caller::Caller;
use groundhog_engine::registry::{Certificate, Message, MessageId};
use std::time::Duration;
use target::Target;

const CALLS_PER_REGISTRY: u32 = 60;

/// One registry in this many has the engine's default configuration.
const DEFAULT_CONFIG_EVERY: u32 = 3;

// The numbers of the two special registries. The others count up from 0.
const FLOODED_REGISTRY: u32 = u32::MAX;
const SIGNER_LIMIT_REGISTRY: u32 = u32::MAX - 1;

/// Makes the configured number of random edge calls, spread over several registries, and then the two fixed
/// tests.
pub(super) async fn run(peer: Peer, config: Config) {
    let mut dice = edge_calls::boot_dice(&peer, "registry probes");
    for number in 0..config.probes.div_ceil(CALLS_PER_REGISTRY) {
        let target = if number % DEFAULT_CONFIG_EVERY == 0 {
            Target::with_defaults(&peer, number)
        } else {
            Target::with_random_limits(&peer, number, &mut dice)
        };
        let mut caller = Caller::new(target, &mut dice);
        let remaining_calls = config.probes - number * CALLS_PER_REGISTRY;
        for _ in 0..CALLS_PER_REGISTRY.min(remaining_calls) {
            caller.make_call().await;
        }
    }
    if config.probes > 0 {
        replace_signers(&peer).await;
    }
    if config.probe_floods == 1 {
        flood(Target::with_defaults(&peer, FLOODED_REGISTRY)).await;
    }
}

/// Submits messages of three signers to a registry that remembers two, and then an older certificate of each.
/// Only signer 0's older certificate may be accepted, because that signer has been forgotten.
async fn replace_signers(peer: &Peer) {
    const NEWER: u64 = 5;
    const OLDER: u64 = 4;
    let target = Target::with_max_entries(peer, SIGNER_LIMIT_REGISTRY, 2);
    // Signer 2 replaces signer 0, whose message expires first.
    let signers_and_certificates = [(0, NEWER), (1, NEWER), (2, NEWER), (1, OLDER), (2, OLDER), (0, OLDER)];
    for (index, (signer, certificate_number)) in (0..).zip(signers_and_certificates) {
        let message =
            Message { id: MessageId(numbered_id(index)), expires_at_s: saturating_u32(wall_s(peer)) };
        let certificate = Certificate { signer: numbered_id(signer), number: certificate_number };
        target.submit_acceptable(message, Some(certificate)).await;
        // The id expires, so that the next message finds room.
        peer.host().sleep(Duration::from_secs(2)).await;
    }
}

/// Overfills a default registry, and lets all its ids expire at once. Every message passes authentication and
/// its handler, so only the registry can refuse it.
async fn flood(target: Target) {
    let lifetime_s = u64::from(SPECIFIED_LIFETIME_S);
    let too_many = SPECIFIED_ENTRIES as u32 + 1;
    let submit = async |number, expires_at_s| {
        let message = Message { id: MessageId(numbered_id(number)), expires_at_s };
        target.submit_acceptable(message, None).await;
    };
    let expires_at_s = saturating_u32(wall_s(&target.peer) + lifetime_s);
    // The final 0 is a duplicate, which must be refused as such although the registry is full.
    for number in (0..too_many).chain([0]) {
        submit(number, expires_at_s).await;
    }
    target.peer.host().sleep(Duration::from_secs(lifetime_s + 1)).await;
    // All ids have expired, so a new message must find room.
    submit(too_many, saturating_u32(wall_s(&target.peer))).await;
}

fn saturating_u32(seconds: u64) -> u32 {
    u32::try_from(seconds).unwrap_or(u32::MAX)
}
