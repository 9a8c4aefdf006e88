//! Counts the effects of a service, and lets the [judge](super::judge)'s verdicts enter the run.
//!
//! A count is due once the faults have ended, and all nodes have been idle for `time.settle_ms` since the last
//! request. If a promised effect is missing, the count is repeated, because a worker may still commit it.
//! Attackers wait until then. The effects are also counted when a sender gives up, and when a run ends early.

use super::deliveries::{self, Deliveries, Delivery, Forgery, Named};
use super::history::{Count, Moment};
use super::judge::{NS_PER_MS, Rules, Verdict, is_forgery_accepted, judge};
use super::listing;
use crate::boot::sessions;
use crate::command::request_file::{Acted, RequestFile};
use crate::gate;
use crate::work;
use crate::work::Observed;
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::program::service_events::Finding;
use groundhog_core::program::{drills, service};
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_core::units::{NodeId, SimTime};
use groundhog_core::world::World;
use std::collections::BTreeMap;
use std::mem::discriminant;

/// The timers of a program's retries are below this one, and those of drills far above.
pub const TIMER: u32 = 1 << 30;
pub const RECOUNT_TIMER: u32 = TIMER + 1;

/// For a plan that was not made for a service.
const DEFAULT_SETTLE_MS: u64 = 200;

/// How long a handler may go on after its sender has closed the connection, and still have its effect counted.
const ABANDONED_HANDLER_NS: u64 = 60_000 * NS_PER_MS;

/// The time since the last request grows by this factor between two counts that miss an effect.
const PATIENCE_FACTOR: u64 = 6;

/// Once the effect is late, it grows only by itself divided by this, so that a report can say how late.
const OVERTIME_DIVISOR: u64 = 8;

/// While a count must wait, it is tried again after the time since the last request divided by this.
const BUSY_DIVISOR: u64 = 256;

/// More missing effects than this are a backlog, for which every worker needs its turns.
const MAX_INTERRUPTED_JOBS: usize = 16;

/// See [`Verdict::Awaited`].
struct AwaitedEffect {
    node: NodeId,
    due: SimTime,
    until: SimTime,
}

/// The number of effects of each message and each forgery, by the node that has them.
type Effects = SortedMap<Named, SortedMap<NodeId, u64>>;

/// An observation that a count has ended.
pub struct Counted {
    /// The messages that have had a response.
    pub messages: u64,
    /// Those whose effects are not compared, because the guarantee had ended before their last copy.
    pub may_repeat: u64,
    /// Those that must have an effect.
    pub promised: u64,
    /// Those that were acknowledged, if senders wait for that.
    pub acknowledged: u64,
    /// If senders never retry: the messages that were sent and not acknowledged, by whether they have an effect.
    pub unacknowledged: Option<BTreeMap<&'static str, u64>>,
}

pub fn settle_ns(world: &World) -> u64 {
    let settle_ms = PlanFields::of(&world.plan).settle_ms;
    NS_PER_MS * if settle_ms == 0 { DEFAULT_SETTLE_MS } else { settle_ms }
}

/// Notes that the effects may have changed, and schedules a count.
pub fn record_activity(world: &mut World, file: &RequestFile) {
    let now = world.now();
    let was_scheduled = deliveries::of(world).with(|deliveries| {
        deliveries.active_at = Some(now);
        deliveries.overdue_nodes = SortedSet::new();
        std::mem::replace(&mut deliveries.is_count_scheduled, true)
    });
    work::set_expected(world, true);
    let faults_end = SimTime::from_us(world.plan.quiesce_us);
    if !was_scheduled {
        world.due_at(faults_end, None, TIMER);
    }
    if now >= faults_end {
        update_hold(world, file);
    }
}

fn update_hold(world: &mut World, file: &RequestFile) {
    let should_hold = deliveries::of(world).with(|deliveries| deliveries.has_uncounted_message(file));
    service::hold_replays(world, should_hold);
}

/// Counts if that is due, and otherwise sets the timer again.
pub fn check(world: &mut World, file: &RequestFile) {
    match deliveries::of(world).with(|deliveries| try_count(world, file, deliveries)) {
        Ok(Some(at)) => world.due_at(at, None, TIMER),
        Ok(None) => {}
        Err(cause) => world.abort(cause),
    }
    update_hold(world, file);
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
    let handlers_end_at = deliveries.abandoned_at.map(|at| at.plus_ns(ABANDONED_HANDLER_NS));
    let settled_at = settled_at.max(handlers_end_at.unwrap_or_default());
    if now < settled_at {
        if deliveries.slowest_effect_ns > 0 || handlers_end_at.is_some() {
            world.await_until(settled_at);
        }
        return Ok(Some(settled_at));
    }
    let is_retrying = deliveries.all.iter().any(|delivery| delivery.is_retried);
    if is_retrying || !service::is_quiet(world) || drills::is_disturbing(world) {
        // Senders may retry for days.
        return Ok(Some(now.plus_ns(settle_ns(world).max((now.0 - calm_since.0) / BUSY_DIVISOR))));
    }
    count(world, file, deliveries, Moment::Settled)?;
    let rules = deliveries.rules(world, file);
    let waited_ns = now.0 - calm_since.0;
    let awaited = announce(world, deliveries, &rules);
    deliveries.overdue_nodes = SortedSet::new();
    if awaited.len() <= MAX_INTERRUPTED_JOBS && awaited.iter().all(|effect| effect.due <= now) {
        deliveries.overdue_nodes.extend(awaited.iter().map(|effect| effect.node));
    }
    // Following the last deadline keeps the number of counts independent of the number of messages.
    if let Some((due, until)) = awaited.iter().map(|effect| (effect.due, effect.until)).max() {
        let at = if now < due {
            due.min(calm_since.plus_ns(waited_ns * PATIENCE_FACTOR))
        } else {
            until.min(now.plus_ns(waited_ns / OVERTIME_DIVISOR + NS_PER_MS))
        };
        deliveries.is_awaiting_effect = true;
        world.await_until(at);
        return Ok(Some(at));
    }
    let has_waited_in_vain = deliveries
        .all
        .iter()
        .any(|Delivery { history, .. }| history.effects() == 0 && rules.is_effect_owed(history));
    if std::mem::take(&mut deliveries.is_awaiting_effect) && !has_waited_in_vain {
        deliveries.slowest_effect_ns = deliveries.slowest_effect_ns.max(waited_ns);
        work::record_worker(world, NodeId(0));
    }
    if let Some(at) = end_of_repetitions(world, deliveries, &rules).filter(|at| *at > now) {
        deliveries.recount_at = Some(at);
        world.await_until(at);
        world.due_at(at, None, RECOUNT_TIMER);
    }
    work::set_expected(world, false);
    world.observe(NodeId(0), &cases(deliveries, &rules));
    deliveries.active_at = None;
    deliveries.is_count_scheduled = false;
    Ok(None)
}

/// Until when a worker may still commit a second effect, which no count would await. A queue may redeliver a job
/// that a fault has interrupted, and a late retry may have added one.
fn end_of_repetitions(world: &World, deliveries: &Deliveries, rules: &Rules) -> Option<SimTime> {
    let Observed { has_worker, struck_at, .. } = work::observed(world);
    if !has_worker || !rules.is_listed {
        return None;
    }
    let has_met_fault = struck_at.is_some() || !deliveries.crashed_at.is_empty();
    // After the horizon, a service may act again.
    let horizon_end = rules
        .horizon_ms
        .map_or(SimTime(u64::MAX), |horizon_ms| deliveries.jobs_began_at.plus_ns(horizon_ms * NS_PER_MS));
    let watched_until = if PlanFields::of(&world.plan).watches_briefly {
        rules.deadline(rules.calm_since)
    } else {
        rules.end_of_wait(rules.calm_since)
    };
    let redelivered_by = has_met_fault.then_some(watched_until.min(horizon_end));
    let retried_at = deliveries.all.iter().filter_map(|delivery| delivery.resumed_at).max();
    redelivered_by.max(retried_at.map(|at| rules.deadline(at)))
}

/// Schedules the count that [`end_of_repetitions`] has asked for, unless it has been postponed.
pub fn recount(world: &mut World, file: &RequestFile) {
    let now = world.now();
    if deliveries::of(world).with(|deliveries| deliveries.recount_at.take_if(|at| *at <= now)).is_some() {
        record_activity(world, file);
    }
}

/// Counts although the service may be busy, and announces the verdicts.
pub fn count_unsettled(world: &mut World, file: &RequestFile, deliveries: &mut Deliveries, moment: Moment) {
    // A node may be down, or too busy for the command. The histories then lack this count, which decides nothing.
    if service::are_all_ready(world) {
        let _ = count(world, file, deliveries, moment);
    }
    let rules = deliveries.rules(world, file);
    announce(world, deliveries, &rules);
}

/// Adds a count to every history.
fn count(
    world: &mut World,
    file: &RequestFile,
    deliveries: &mut Deliveries,
    moment: Moment,
) -> Result<(), String> {
    let listed =
        if let Acted::Command(_) = file.acted { Some(read_effects(world, deliveries)?) } else { None };
    let is_group = service::has_group_scope(&world.plan);
    let shared_fault_at = world.plan.protection.server(&world.plan).map(|_| {
        gate::with_gate(world, |gate| gate.fault_met_at).max(deliveries.crashed_at.values().copied().max())
    });
    for delivery in &mut deliveries.all {
        let effects = listed.as_ref().map_or(delivery.history.effects(), |listed| {
            let by_node = listed
                .get(&Named::Genuine(delivery.packet.id()))
                .into_iter()
                .flat_map(SortedMap::values)
                .copied();
            if is_group { by_node.sum() } else { by_node.max().unwrap_or(0) }
        });
        let own_crash_at = || deliveries.crashed_at.get(&delivery.history.promise()?.node).copied();
        let last_fault_at = shared_fault_at.unwrap_or_else(own_crash_at);
        delivery.history.counts.push(Count { at: world.now(), effects, moment, last_fault_at });
        if listed.is_some() && effects > 0 && delivery.presumed_actors.is_empty() {
            let node = delivery.history.last_node();
            delivery.presumed_actors.push(node);
            service::record_unannounced_act(world, node, &delivery.packet);
        }
    }
    for (index, Forgery { history, .. }) in deliveries.forgeries.iter_mut().enumerate() {
        if let Some(by_node) = listed.as_ref().and_then(|listed| listed.get(&Named::Forged(index))) {
            let effects = by_node.values().sum();
            history.counts.push(Count { at: world.now(), effects, moment, last_fault_at: None });
        }
    }
    Ok(())
}

/// Records each new verdict as an event. Returns the effects that may still come.
fn announce(world: &mut World, deliveries: &mut Deliveries, rules: &Rules) -> Vec<AwaitedEffect> {
    for Forgery { packet, history, is_announced } in &mut deliveries.forgeries {
        if is_forgery_accepted(history) && !std::mem::replace(is_announced, true) {
            service::record_accepted_forgery(world, packet.receiver(), packet);
        }
    }
    let mut awaited = Vec::new();
    for Delivery { packet, history, announced, .. } in &mut deliveries.all {
        match judge(history, rules) {
            Verdict::Awaited { due, until } => {
                awaited.push(AwaitedEffect { node: history.last_node(), due, until })
            }
            Verdict::Found(fact) => {
                // The end of a run does not withdraw an earlier verdict.
                let is_known = announced.is_some_and(|known| {
                    discriminant(&known) == discriminant(&fact) || (known.is_absence() && fact.is_absence())
                });
                if !is_known {
                    *announced = Some(fact);
                    world.record_event(&Finding { message: packet.id(), node: history.last_node(), fact });
                }
            }
            Verdict::Open | Verdict::Done => {}
        }
    }
    awaited
}

fn cases(deliveries: &Deliveries, rules: &Rules) -> Counted {
    let mut counted =
        Counted { messages: 0, may_repeat: 0, promised: 0, acknowledged: 0, unacknowledged: None };
    if rules.is_acknowledged && rules.retry_ms.is_none() {
        counted.unacknowledged = Some(BTreeMap::new());
    }
    for Delivery { history, .. } in &deliveries.all {
        let is_owed = rules.is_effect_owed(history);
        counted.messages += u64::from(!history.answers.is_empty());
        counted.may_repeat += u64::from(rules.may_repeat(history));
        counted.promised += u64::from(is_owed && rules.judges_loss());
        counted.acknowledged += u64::from(is_owed && rules.is_acknowledged);
        if let Some(unacknowledged) = counted.unacknowledged.as_mut().filter(|_| !is_owed) {
            let kind = if history.effects() > 0 { "with-effect" } else { "without-effect" };
            *unacknowledged.entry(kind).or_default() += 1;
        }
    }
    counted
}

/// Runs the command, and attributes each line of its output.
fn read_effects(world: &World, deliveries: &mut Deliveries) -> Result<Effects, String> {
    let nodes: SortedSet<NodeId> = match world.plan.protection.server(&world.plan) {
        Some(server) => [server].into(),
        None => deliveries.receivers.clone(),
    };
    let mut effects = Effects::new();
    for node in nodes {
        let output = sessions::of(world, node).with(listing::run)?;
        // Without any effect, the output of the service says more.
        if !output.trim().is_empty() {
            deliveries.matching.record_output(|| output.lines().map(str::to_owned).collect());
        }
        for line in output.lines() {
            if let Some(named) = named_in(line, deliveries)? {
                *effects.entry(*named).or_default().entry(node).or_default() += 1;
                deliveries.matching.has_matched = true;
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
