//! Counts the effects of a service, and reports the messages that have none or several.
//!
//! A count is due once the faults have ended, and all nodes have been idle for `time.settle_ms` since the last
//! request. If a promised effect is missing, the count is repeated until the recovery limit, because a worker
//! may still commit it. Attackers wait until then.

use super::deliveries::{self, Deliveries, Delivery, NS_PER_MS, Named};
use super::{listing, unmatched};
use crate::external::command::request_file::{Acted, RequestFile};
use crate::external::gate;
use crate::program::plan_fields::PlanFields;
use crate::program::service_events::{Fact, Finding};
use crate::program::{drills, service};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{MessageId, NodeId, SimTime};
use crate::world::World;

/// The timers of a program's retries are below this one, and those of drills far above.
pub const TIMER: u32 = 1 << 30;

/// For a plan that was not made for a service.
const DEFAULT_SETTLE_MS: u64 = 200;

/// The time since the last request grows by this factor between two counts that miss an effect.
const PATIENCE_FACTOR: u64 = 6;

/// The number of effects of each message, by the node that has them.
type Effects = SortedMap<MessageId, SortedMap<NodeId, u64>>;

/// An observation that a count has ended.
pub struct Counted {
    /// The messages that have had a response.
    pub messages: u64,
    /// Those whose effects are not compared, because their copies came more than a horizon apart.
    pub beyond_horizon: u64,
    /// Those that must have an effect.
    pub promised: u64,
    /// Those whose senders would have retried until they were acknowledged.
    pub acknowledged: u64,
}

fn settle_ns(world: &World) -> u64 {
    let settle_ms = PlanFields::of(&world.plan).settle_ms;
    NS_PER_MS * if settle_ms == 0 { DEFAULT_SETTLE_MS } else { settle_ms }
}

/// Notes that the effects may have changed, and schedules a count.
pub fn record_activity(world: &mut World) {
    let now = world.now();
    let was_scheduled = deliveries::with(|deliveries| {
        deliveries.active_at = Some(now);
        std::mem::replace(&mut deliveries.is_count_scheduled, true)
    });
    let faults_end = SimTime::from_us(world.plan.quiesce_us);
    if !was_scheduled {
        world.due_at(faults_end, None, TIMER);
    }
    if now >= faults_end {
        update_hold(world);
    }
}

fn update_hold(world: &mut World) {
    let should_hold = deliveries::with(|deliveries| deliveries.has_unconfirmed_promise());
    service::hold_replays(world, should_hold);
}

/// Counts if that is due, and otherwise sets the timer again.
pub fn check(world: &mut World, file: &RequestFile) {
    match deliveries::with(|deliveries| try_count(world, file, deliveries)) {
        Ok(Some(at)) => world.due_at(at, None, TIMER),
        Ok(None) => {}
        Err(cause) => world.abort(cause),
    }
    update_hold(world);
    world.end_if_failed();
}

/// Returns the time of the next try, unless the count is complete.
fn try_count(
    world: &mut World,
    file: &RequestFile,
    deliveries: &mut Deliveries,
) -> Result<Option<SimTime>, String> {
    let now = world.now();
    let calm_since = deliveries.active_at.unwrap_or_default().max(SimTime::from_us(world.plan.quiesce_us));
    let settled_at = calm_since.plus_ns(settle_ns(world).max(deliveries.slowest_effect_ns));
    if now < settled_at {
        return Ok(Some(settled_at));
    }
    let is_retrying = deliveries.all.iter().any(|delivery| delivery.is_retried);
    if is_retrying || !service::is_quiet(world) || drills::current_stall(world).is_some() {
        return Ok(Some(now.plus_ns(settle_ns(world))));
    }
    if let Acted::Command(_) = file.acted {
        let effects = read_effects(world, deliveries)?;
        for delivery in &mut deliveries.all {
            compare(world, delivery, effects.get(&delivery.packet.id()));
        }
    }
    let awaited = deliveries.all.iter().filter(|delivery| delivery.may_be_missing());
    let awaited = awaited.filter(|delivery| must_have_effect(world, file, deliveries, delivery));
    let deadlines =
        awaited.filter_map(|delivery| Some(deliveries.deadline(&world.plan, delivery.promise?.at)));
    let waited_ns = now.0 - calm_since.0;
    let deadline = deadlines.max();
    if let Some(deadline) = deadline.filter(|deadline| now < *deadline) {
        deliveries.is_awaiting_effect = true;
        return Ok(Some(deadline.min(calm_since.plus_ns(waited_ns * PATIENCE_FACTOR))));
    }
    if std::mem::take(&mut deliveries.is_awaiting_effect) && deadline.is_none() {
        deliveries.slowest_effect_ns = deliveries.slowest_effect_ns.max(waited_ns);
    }
    conclude(world, file, deliveries);
    deliveries.active_at = None;
    deliveries.is_count_scheduled = false;
    Ok(None)
}

/// Runs the command, and attributes each line of its output.
fn read_effects(world: &mut World, deliveries: &Deliveries) -> Result<Effects, String> {
    let nodes: SortedSet<NodeId> = match world.plan.protection.server(&world.plan) {
        Some(server) => [server].into(),
        None => deliveries.receivers.clone(),
    };
    let mut effects = Effects::new();
    for node in nodes {
        let output = listing::run(node)?;
        // Without any effect, the output of the service says more.
        if !output.trim().is_empty() {
            unmatched::record_output(|| output.lines().map(str::to_owned).collect());
        }
        for line in output.lines() {
            match named_in(line, deliveries)? {
                Some(Named::Genuine(message)) => {
                    unmatched::record_match();
                    *effects.entry(*message).or_default().entry(node).or_default() += 1;
                }
                Some(Named::Forged(packet)) => {
                    unmatched::record_match();
                    service::record_accepted_forgery(world, packet.receiver(), packet);
                }
                None => {}
            }
        }
    }
    Ok(effects)
}

/// What a whole word of `line` names, if any does.
fn named_in<'d>(line: &str, deliveries: &'d Deliveries) -> Result<Option<&'d Named>, String> {
    let lower_case = line.to_lowercase();
    let words = lower_case.split(|character: char| !character.is_alphanumeric() && character != '-');
    let mut found = words.filter_map(|word| deliveries.names.get(word));
    let first = found.next();
    let is_other = |other: &Named| match (first, other) {
        (Some(Named::Genuine(first)), Named::Genuine(other)) => first != other,
        _ => false,
    };
    // In a JSON array, for example, a repeated id could not be told from a second column.
    if found.any(is_other) {
        let start: String = line.chars().take(80).collect();
        return Err(format!(
            "acted.command must print each effect on its own line, but one has several ids: {start}"
        ));
    }
    Ok(first)
}

/// Records the effects that a command has listed for a message, and reports a surplus.
fn compare(world: &mut World, delivery: &mut Delivery, effects: Option<&SortedMap<NodeId, u64>>) {
    delivery.has_effect = effects.is_some();
    let Some(effects) = effects else { return };
    let message = delivery.packet.id();
    let node = delivery.last_node();
    if delivery.presumed_actors.is_empty() {
        delivery.presumed_actors.push(node);
        let fact = Fact::Unannounced(service::act_on(world, node, &delivery.packet));
        world.record_event(&Finding { message, node, fact });
    }
    let counts = effects.values().copied();
    let count = if service::has_group_scope(&world.plan) { counts.sum() } else { counts.max().unwrap_or(0) };
    if count > 1 && !delivery.is_surplus_reported && !is_beyond_horizon(world, delivery) {
        delivery.is_surplus_reported = true;
        world.record_event(&Finding { message, node, fact: Fact::Repeated(count) });
    }
}

/// Whether the service was allowed to act again on some copy. A count cannot tell which copy an effect is from.
fn is_beyond_horizon(world: &World, delivery: &Delivery) -> bool {
    let (Some(horizon_ms), Some(first), Some(last)) =
        (service::horizon_ms(&world.plan), delivery.first_asked_at, delivery.last_answer)
    else {
        return false;
    };
    // Clocks report whole milliseconds, so a correct store can expire an id one early.
    last.at >= first.plus_ns((horizon_ms - 1) * NS_PER_MS)
}

/// Without `acknowledged`, a service only promises not to act twice, so a fault may lose its work in progress.
fn must_have_effect(world: &World, file: &RequestFile, deliveries: &Deliveries, delivery: &Delivery) -> bool {
    let (Some(promise), Some(asked_at)) = (delivery.promise, delivery.first_asked_at) else { return false };
    if file.acknowledged.is_some() {
        return true;
    }
    let last_fault_at = match world.plan.protection.server(&world.plan) {
        Some(_) => gate::with_gate(world, |gate| gate.fault_met_at)
            .max(deliveries.crashed_at.values().copied().max()),
        None => deliveries.crashed_at.get(&promise.node).copied(),
    };
    last_fault_at < Some(asked_at)
}

/// Reports the messages that have had a response and have no effect.
fn conclude(world: &mut World, file: &RequestFile, deliveries: &mut Deliveries) {
    let judges_loss = file.acknowledged.is_some() || matches!(file.acted, Acted::Command(_));
    let mut counted = Counted { messages: 0, beyond_horizon: 0, promised: 0, acknowledged: 0 };
    for index in 0..deliveries.all.len() {
        let is_owed = must_have_effect(world, file, deliveries, &deliveries.all[index]);
        let delivery = &mut deliveries.all[index];
        counted.messages += u64::from(delivery.last_answer.is_some());
        counted.beyond_horizon += u64::from(is_beyond_horizon(world, delivery));
        counted.promised += u64::from(is_owed && judges_loss);
        counted.acknowledged += u64::from(is_owed && file.acknowledged.is_some());
        if delivery.last_answer.is_none() || !delivery.may_be_missing() {
            continue;
        }
        let fact = match delivery.promise {
            Some(promise) if is_owed && judges_loss => {
                Fact::Lost { status: promise.status, waited_ms: (world.now().0 - promise.at.0) / NS_PER_MS }
            }
            Some(_) if is_owed => Fact::Refused,
            None if file.acknowledged.is_none() => Fact::Refused,
            _ => Fact::Excused,
        };
        delivery.is_absence_reported = true;
        let node = delivery.last_node();
        world.record_event(&Finding { message: delivery.packet.id(), node, fact });
    }
    world.observe(NodeId(0), &counted);
}
