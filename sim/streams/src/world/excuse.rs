//! The facts behind each [`Reason`] for which a streams node may stay out of service.

use super::holdings::{Holdings, budgeted_bytes};
use super::prelude::*;
use crate::event::loss;
use crate::model::reference_quota::DELEGATED_MIN_CHARGE_BYTES;
use crate::model::refusals::RefusalKind;
use crate::model::store_budget::MAX_GROWTH_BYTES;
use crate::model::stored_records::{is_in_place, lease_in, record_name_of};
use groundhog_core::invariants::{EffectKind, FileId, RecordImage, View};
use groundhog_core::metrics::WITHHELD;
use groundhog_core::world::liveness::{FailedRetry, Reason, Symptom};

/// What a payload of the namespace adds to its content: the prefix, the epoch, the incarnation and the number.
const ENVELOPE_BYTES: u64 = 39;

/// The refusals that can last, from which a saboteur chooses.
pub(super) const REFUSALS: [RefusalKind; 8] = {
    use RefusalKind::*;
    [
        Persistence,
        StreamUnavailable,
        StorageUnavailable,
        StreamCapacityExceeded,
        MessageRateExhausted,
        Expired,
        FromTheFuture,
        Stale,
    ]
};

pub(super) fn of(world: &World, retry: &FailedRetry) -> Option<Reason> {
    let plan = &world.protection_state::<RunState>().plan;
    let burst = burst_of(plan, retry.message);
    match retry.symptom {
        // The sender's own answer has the reason.
        Symptom::Refused(WITHHELD) => Some(Reason::Temporary),
        // `streams/delivered` and the models limit how long a refusal lasts.
        Symptom::Refused(refusal) => of_refusal(world, retry, refusal).or(Some(Reason::Temporary)),
        Symptom::Lost(_) if burst.via.is_some_and(|relay| !world.is_ready(relay)) => Some(Reason::Stopped),
        // The simulator routes these messages, within the scenario's limits on hops and connections.
        Symptom::Lost(loss::NO_ROUTE | loss::HOP_BUDGET) => Some(Reason::Settings),
        Symptom::Lost(_) => None,
    }
}

fn of_refusal(world: &World, retry: &FailedRetry, refusal: &str) -> Option<Reason> {
    use RefusalKind::*;
    let RunState { plan, nodes, .. } = world.protection_state();
    let node = retry.node;
    let config = &plan.config;
    let burst = burst_of(plan, retry.message);
    let is_enveloped = config.links.namespace.is_some() && burst.envelopes > 0;
    let bytes = u64::from(burst.bytes) + if is_enveloped { ENVELOPE_BYTES } else { 0 };
    let (is_true, reason) = match RefusalKind::of(refusal)? {
        Persistence if retry.has_lacked_space(world) => (true, Reason::NoSpace),
        Persistence if is_store_removed(world, node) => (true, Reason::Damaged),
        Persistence => {
            let needed_bytes = budgeted_bytes(world, node) + MAX_GROWTH_BYTES;
            (needed_bytes > nodes[node.index()].volatile.budget_bytes, Reason::Full)
        }
        StreamUnavailable | SequenceExhausted => (has_bad_record(world, retry), Reason::Damaged),
        // Unlike a stored window, that of a connection does not expire.
        Stale | Fork if is_enveloped && burst.via.is_none() => {
            (has_lost_lease(world, retry), Reason::Damaged)
        }
        StreamCapacityExceeded => (is_table_full(world, retry), Reason::Full),
        QuotaTableCapacityExhausted => (retry.has_rival(world), Reason::Full),
        StorageUnavailable => (plan.config.options.nodes_without_store.contains(&node), Reason::Settings),
        ByteRateExhausted => {
            let is_delegated = is_enveloped
                && config.links.namespace.is_some_and(|namespace| namespace.delegates_message_limit);
            let charge = if is_delegated { bytes.max(DELEGATED_MIN_CHARGE_BYTES) } else { bytes };
            (config.quota.is_some_and(|quota| charge >= quota.byte_burst), Reason::Settings)
        }
        Expired | Spent => (retry.age_ms(world) >= config.transaction_lifetime_ms, Reason::Settings),
        DelegationExpired => (2 * retry.age_ms(world) >= config.delegation_lifetime_ms, Reason::Settings),
        TooManyMessages => {
            (config.links.chunks.is_some_and(|chunks| chunks.pending_messages == 0), Reason::Settings)
        }
        // Reassembly also charges for each chunk.
        PeerFull | ReassemblyFull => {
            let limit = config.links.chunks.map(|chunks| chunks.peer_cost_bytes.min(chunks.cost_bytes));
            (limit.is_some_and(|limit| 2 * bytes >= limit), Reason::Settings)
        }
        Stale | Fork | Forgotten | MessageRateExhausted | FromTheFuture | DelegationNotYet => return None,
    };
    is_true.then_some(reason)
}

/// Whether a fault has removed the store under the running node, which must then refuse until it restarts.
pub(super) fn is_store_removed(world: &World, node: NodeId) -> bool {
    let life = world.life(node);
    let effects = world.view().effects_on(node, FileId::Store, life);
    effects.iter().any(|effect| effect.kind == EffectKind::Removed && effect.life == life)
}

/// The streams to which the retry can belong.
fn streams_of(world: &World, retry: &FailedRetry) -> Vec<StreamKey> {
    let RunState { plan, nodes, .. } = world.protection_state();
    let Burst { class, route, .. } = *burst_of(plan, retry.message);
    // A lookup is signed for its first hop.
    let destinations = if route == Route::Search { &nodes[..] } else { &nodes[retry.to.index()..][..1] };
    let streams = destinations.iter().map(|destination| StreamKey {
        network_id: NetworkId(plan.config.network_id),
        origin: nodes[retry.from.index()].identity.did,
        destination: destination.identity.did,
        class,
    });
    streams.collect()
}

/// Whether a fault has taken back a lease of the retry's stream, so that the sender uses its sequences again.
fn has_lost_lease(world: &World, retry: &FailedRetry) -> bool {
    streams_of(world, retry).iter().any(|stream| {
        let record = FileId::Record(record_name_of(Table::Sender, stream));
        let effects = world.view().effects_on(retry.from, record, Life(0));
        let mut since_loss = effects.iter().skip_while(|effect| {
            let lease = lease_in(&effect.lost.record());
            !effect.destroyed(|image| lease_in(image) >= lease)
        });
        // A damaged record blocks its stream until it is cleared.
        since_loss.any(|effect| effect.is_rollback_or_removal())
    })
}

/// Whether the node could not restore the record of the retry's stream.
fn has_bad_record(world: &World, retry: &FailedRetry) -> bool {
    let table = if retry.node == retry.from { Table::Sender } else { Table::Receiver };
    streams_of(world, retry).iter().any(|stream| {
        let record = world.view().loaded_record(retry.node, record_name_of(table, stream));
        // Only an edit of a lease brings it near the last sequence.
        let is_used_up = lease_in(&record.image) > Some(u64::MAX / 2);
        is_used_up
            || record.is_bad()
            || (record.image != RecordImage::Absent && !is_in_place(record.name, &record.image))
    })
}

fn is_table_full(world: &World, retry: &FailedRetry) -> bool {
    let plan = &world.protection_state::<RunState>().plan;
    let Holdings { own, live, damaged, .. } = Holdings::read(world, retry.node, world.wall_now(retry.node));
    let capacity = plan.config.stream_capacity as usize;
    if retry.node == retry.from {
        return own + damaged >= capacity;
    }
    let limits = plan.config.slot_limits();
    let is_signalling = burst_of(plan, retry.message).route == Route::OutOfBand;
    let least_share = if is_signalling { limits.self_share } else { limits.floor + limits.pool.min(1) };
    live + damaged >= capacity || live >= least_share as usize
}
