//! Messages too long for one frame: cut into envelopes by their sender, put together again at their destination.
//!
//! Promise: an envelope repeats the sequence, id and lifetime of its transaction and reserves nothing of its own; what is put
//! together is verified and admitted like any other, once.

use super::{LifeContext, lane};
use crate::protections::streams::ChunksPlan;
use crate::protections::streams::world::prelude::*;
use groundhog_engine::host::Work;
use groundhog_engine::streams::chunks::{Envelope, Reassembled, Reassembly, ReassemblyLimits, cut};
use groundhog_engine::streams::transaction::{Draft, Transaction};
use groundhog_engine::streams::verify::Verified;
use smallvec::{SmallVec, smallvec};

/// What a plan lets a node keep of messages of which pieces are missing.
pub fn reassembly(plan: &Plan) -> Reassembly {
    let Some(chunks) = plan.config.links.chunks else { return Reassembly::default() };
    let ChunksPlan { pending_messages, cost_bytes, peer_cost_bytes, tombstones, .. } = chunks;
    Reassembly::new(ReassemblyLimits {
        pending_messages: pending_messages as usize,
        cost_bytes: cost_bytes as usize,
        peer_cost_bytes: peer_cost_bytes as usize,
        tombstones: tombstones as usize,
        ..ReassemblyLimits::SEED
    })
}

/// The frames of a payload: itself, or the envelopes of its pieces, whose making adds to `work`.
pub fn frames(
    context: &LifeContext,
    payload: &Payload,
    draft: &Draft<'_>,
    signer: &Signer,
    work: &mut Work,
) -> SmallVec<[Bytes; 1]> {
    let whole = payload.encoded().clone();
    let chunks = context.plan.config.links.chunks;
    let Some(chunks) = chunks.filter(|chunks| whole.len() > chunks.chunk_bytes as usize) else {
        return smallvec![whole];
    };
    let pieces = cut(payload, chunks.chunk_bytes as usize).expect("a checked plan's messages can be cut");
    let frames = pieces.map(|piece| {
        let data = piece.encode();
        let draft = Draft { data: &data, ..*draft };
        let envelope = Transaction::sign(&draft, signer, context.config.network_id, context.config.crypto)
            .expect("a piece is within the limits of a transaction");
        lane::add(work, envelope.signing_work());
        let payload = Payload::sign(envelope, signer, context.config.network_id, context.config.crypto);
        lane::add(work, payload.signing_work());
        payload.encoded().clone()
    });
    frames.collect()
}

/// Takes a verified envelope that came from `peer`: the message that it completes, if it does.
///
/// # Errors
/// Why it is refused, in kebab case.
pub fn take(
    context: &LifeContext,
    peer: Did,
    inbound: &Inbound,
    verified: &Verified,
) -> Result<Option<Payload>, &'static str> {
    let envelope = Envelope::of(verified).map_err(|_| "no-envelope")?;
    let now = context.host.wall_now();
    let mut reassembly = context.reassembly.lock().expect("one task at a time uses this lock");
    let before = *reassembly.counters();
    let taken = reassembly.take(peer, &envelope, now);
    let counters = reassembly.counters();
    let since = |now: u64, before: u64| u32::try_from(now - before).unwrap_or(u32::MAX);
    let outcome = match &taken {
        Ok(Reassembled::Waits) => "waits",
        Ok(Reassembled::Duplicate) => "duplicate",
        Ok(Reassembled::AlreadyComplete) => "already-complete",
        Ok(Reassembled::Complete(_)) => "complete",
        Err(rejected) => rejected.id(),
    };
    let event = LinkEvent::Chunk {
        message: inbound.message,
        outcome,
        cost_bytes: reassembly.cost_bytes() as u64,
        pending: u32::try_from(reassembly.pending_messages()).unwrap_or(u32::MAX),
        expired: since(counters.expired, before.expired),
        overflowed: since(counters.tombstones_overflowed, before.tombstones_overflowed),
    };
    let readings = [
        (buffer_gauges::PENDING_MESSAGES, reassembly.pending_of(&peer)),
        (buffer_gauges::REASSEMBLY_BYTES, reassembly.cost_bytes()),
        (buffer_gauges::PEER_REASSEMBLY_BYTES, reassembly.cost_bytes_of(&peer)),
        (buffer_gauges::TOMBSTONES, reassembly.tombstones_of(&peer)),
    ];
    drop(reassembly);
    context.of.alive(|world| {
        world.record_link(context.node, event);
        for (gauge, value) in readings {
            world.sample(gauge, context.node, value as u64);
        }
    });
    match taken {
        Ok(Reassembled::Complete(message)) => envelope.open(message).map(Some).map_err(|why| why.id()),
        Ok(_) => Ok(None),
        Err(rejected) => Err(rejected.id()),
    }
}
