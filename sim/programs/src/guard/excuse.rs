//! The facts behind each [`Reason`] for which a guard may stay out of service.

use super::Config;
use super::format::{LEASE_KEY, decode, regime_tag, storage_keys};
use super::visit::RecordKind;
use groundhog_core::accounts::account;
use groundhog_core::invariants::refusal_kinds::refusal_kinds;
use groundhog_core::invariants::{EffectCause, FileId, LoadedRecord, RecordImage, View};
use groundhog_core::program::WITHHELD;
use groundhog_core::units::{Life, NodeId};
use groundhog_core::world::World;
use groundhog_core::world::liveness::{FailedRetry, Reason};
use groundhog_engine::guard::regime::Regime;
use groundhog_engine::store::name::record_name;

refusal_kinds! {
    Own = "own",
    Stale = "stale",
    Future = "future",
    Forgotten = "forgotten",
    Replay = "replay",
    Floor = "floor",
    Quarantined = "quarantined",
    Full = "full",
    Unsupported = "unsupported",
    Unproven = "unproven",
    NotDurable = "not-durable",
}

pub(super) fn of(world: &World, retry: &FailedRetry, refusal: &str) -> Option<Reason> {
    use RefusalKind::*;
    let FailedRetry { node, from, .. } = *retry;
    let config: Config = world.plan.config.read_validated();
    let view = world.view();
    let own_version = config.record_version(node, world.life(node)).into();
    let is_unsupported =
        |record: &LoadedRecord| RecordKind::of(&record.image, own_version) == RecordKind::Unsupported;
    // An inherited record can have another spelling of the sender's name.
    let records_of_sender = || {
        let keys = storage_keys(account(world.plan.seed, from));
        keys.into_iter().map(|key| view.loaded_record(node, record_name(&key)))
    };
    if refusal == WITHHELD {
        let is_damaged = !retry.has_lacked_space(world) && is_lease_damaged(&view, node);
        return if is_damaged { Some(Reason::Damaged) } else { of_failed_commit(world, retry) };
    }
    match RefusalKind::of(refusal)? {
        NotDurable => of_failed_commit(world, retry),
        Full => {
            // A message that starts a quarantine takes an entry too.
            let has_rival = retry.has_rival(world) || retry.has_refused_rival(world, Quarantined.id());
            let unsupported = view.loaded_records(node).into_iter().filter(is_unsupported).count();
            (has_rival || unsupported >= config.limits.max_peers).then_some(Reason::Full)
        }
        Unsupported => records_of_sender().any(|record| is_unsupported(&record)).then_some(Reason::Damaged),
        Unproven => {
            let is_downgrade =
                config.checks_counters(node, world.life(node)) && config.is_legacy(from, world.life(from));
            let has_proof = records_of_sender().any(|record| has_durable_counter(&record.image));
            (is_downgrade && has_proof).then_some(Reason::Settings)
        }
        Stale => (retry.age_ms(world) >= config.limits.max_age_ms).then_some(Reason::Settings),
        Own | Future | Forgotten | Replay | Floor | Quarantined => None,
    }
}

fn of_failed_commit(world: &World, retry: &FailedRetry) -> Option<Reason> {
    if retry.has_lacked_space(world) {
        return Some(Reason::NoSpace);
    }
    // It has waited behind a batch that had already run out of space.
    world.liveness.recovery.node(retry.node).is_stalled_for_space().then_some(Reason::Temporary)
}

fn has_durable_counter(image: &RecordImage) -> bool {
    let RecordImage::Whole { value, .. } = image else { return false };
    matches!(decode(value)[..], [_, regime, ..] if regime != regime_tag(Regime::Unproven))
}

/// A lease that a second read would load is not damaged, because the guard must read it again.
fn is_lease_damaged(view: &dyn View, node: NodeId) -> bool {
    let lease = view.loaded_record(node, record_name(LEASE_KEY));
    let effects = view.effects_on(node, FileId::Record(lease.name), Life(0));
    let is_harmless = |cause: EffectCause| cause == EffectCause::ReadError || !cause.is_unavoidable();
    let is_readable = lease.damage.iter().chain(&effects).all(|effect| is_harmless(effect.cause))
        && matches!(view.visible_image(node, lease.name), RecordImage::Whole { .. });
    // No read meets the fault if it has lost the journal into which the lease was imported, and left only a marker.
    let is_lost =
        effects.iter().any(|effect| effect.destroyed(|image| matches!(image, RecordImage::Whole { .. })));
    lease.is_bad() && (!lease.damage.is_empty() || is_lost) && !is_readable
}
