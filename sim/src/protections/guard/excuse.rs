//! The facts behind each [`Reason`] for which a guard may stay out of service.

use super::Config;
use super::format::{LEASE_KEY, canonical_key};
use super::visit::RecordKind;
use crate::accounts::account;
use crate::invariants::{EffectCause, FileId, LoadedRecord, RecordImage, View};
use crate::program::WITHHELD;
use crate::units::{Life, NodeId};
use crate::world::World;
use crate::world::liveness::{FailedRetry, Reason};
use groundhog_engine::store::name::record_name;

pub(super) const NOT_DURABLE: &str = "not-durable";

pub(super) fn of(world: &World, retry: &FailedRetry, refusal: &str) -> Option<Reason> {
    let FailedRetry { node, from, .. } = *retry;
    let config: Config = world.plan.config.read_validated();
    let view = world.view();
    let own_version = config.record_version(node, world.life(node)).into();
    let is_unsupported =
        |record: &LoadedRecord| RecordKind::of(&record.image, own_version) == RecordKind::Unsupported;
    let unsupported = || view.loaded_records(node).into_iter().filter(is_unsupported);
    match refusal {
        WITHHELD | NOT_DURABLE if retry.has_lacked_space(world) => Some(Reason::NoSpace),
        WITHHELD if is_lease_damaged(&view, node) => Some(Reason::Damaged),
        // It has waited behind a batch that had already run out of space.
        WITHHELD | NOT_DURABLE if world.recovery.node(node).is_stalled_for_space() => Some(Reason::Temporary),
        "full" if retry.has_rival(world) || unsupported().count() >= config.limits.max_peers => {
            Some(Reason::Full)
        }
        "unsupported" => {
            let name = record_name(&canonical_key(account(world.plan.seed, from)));
            // An inherited record can have another spelling of the sender's name.
            let is_senders = |record: LoadedRecord| record.name == name || config.inherits(node, from);
            unsupported().any(is_senders).then_some(Reason::Damaged)
        }
        "unproven" => {
            let is_proven =
                config.checks_counters(node, world.life(node)) && !config.is_legacy(from, world.life(from));
            (config.inherits(node, from) && !is_proven).then_some(Reason::Settings)
        }
        "stale" if retry.age_ms(world) >= config.limits.max_age_ms => Some(Reason::Settings),
        _ => None,
    }
}

/// A lease that a second read would load is not damaged, because the guard must read it again.
fn is_lease_damaged(view: &dyn View, node: NodeId) -> bool {
    let lease = view.loaded_record(node, record_name(LEASE_KEY));
    let effects = view.effects_on(node, FileId::Record(lease.name), Life(0));
    let is_harmless = |cause: EffectCause| cause == EffectCause::ReadError || !cause.is_unavoidable();
    let is_readable = lease.damage.iter().chain(&effects).all(|effect| is_harmless(effect.cause))
        && matches!(view.visible_image(node, lease.name), RecordImage::Whole { .. });
    lease.is_bad() && !lease.damage.is_empty() && !is_readable
}
