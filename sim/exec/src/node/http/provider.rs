//! Retries each message until a service acknowledges it, as the provider of a webhook does.
//!
//! The original crosses the simulated network. The provider outlives the node that sent it, and hands its
//! retries to the replicas directly. Each message has one timer, at which its latest attempt is examined.

use super::deliveries::{self, Deliveries, Delivery};
use super::history::{Attempt, AttemptState, Count, Moment};
use super::judge::NS_PER_MS;
use super::{TIMED_OUT, counts};
use crate::command::request_file::{NO_RESPONSE, RequestFile};
use crate::command::settings::Config;
use crate::protocol::wire;
use groundhog_core::plan::Dice;
use groundhog_core::program::service;
use groundhog_core::units::{EPOCH_MS, NodeId, SimTime};
use groundhog_core::world::World;

/// The timer of a message is this plus the index of its delivery.
pub const FIRST_TIMER: u32 = counts::RECOUNT_TIMER + 1;
pub const TIMER_LIMIT: u32 = FIRST_TIMER + (1 << 29);

/// The backoff doubles from this. It is short, so that the first retries meet the same faults as the original.
const FIRST_BACKOFF_NS: u64 = 10 * NS_PER_MS;
const MAX_DOUBLINGS: u32 = 10;

/// In a long wait, the backoff is at least the age of the message divided by this.
const AGE_DIVISOR: u64 = 32;

/// The same for a sender with `retries_for`, which may wait for days.
const PATIENT_AGE_DIVISOR: u64 = 4;

/// Whether the plan asks for a *late retry* with this delay. Shorter ones leave the time to the backoff.
pub const fn is_late(delay_us: u64) -> bool {
    delay_us >= 1_000_000
}

/// Sets the timer of a message that has just been sent.
pub fn start(world: &mut World, index: usize) {
    let at = world.last_arrival_due().max(world.now()).plus_ns(FIRST_BACKOFF_NS);
    world.due_at(at, None, FIRST_TIMER + index as u32);
}

/// Waits for the latest attempt, makes another, or gives up.
pub fn check(world: &mut World, file: &RequestFile, timer: u32) {
    let index = (timer - FIRST_TIMER) as usize;
    match deliveries::of(world).with(|deliveries| advance(world, file, deliveries, index)) {
        Some(at) => world.due_at(at, None, timer),
        None => world.end_if_failed(),
    }
}

/// Returns the time of the next check, unless the sender has finished.
fn advance(
    world: &mut World,
    file: &RequestFile,
    deliveries: &mut Deliveries,
    index: usize,
) -> Option<SimTime> {
    let now = world.now();
    let rules = deliveries.rules(world, file);
    let delivery = &mut deliveries.all[index];
    let began_at = delivery.history.latest_attempt().began_at;
    let later = now.plus_ns(FIRST_BACKOFF_NS.max((now.0 - began_at.0) / 4));
    if let Some(at) = delivery.history.late_retry_at {
        // Attackers wait for a missing effect, so its retry must not be late once no worker will commit it.
        let is_lost = |count: &Count| count.effects == 0 && count.at >= rules.end_of_wait(began_at);
        if now < at && !delivery.history.counts.last().is_some_and(is_lost) {
            world.await_until(at);
            return Some(if delivery.history.effects() > 0 { at } else { later.min(at) });
        }
        delivery.history.late_retry_at = None;
        delivery.is_retried = true;
        delivery.resumed_at = (now >= at).then_some(now);
    }
    if !delivery.is_retried {
        return None;
    }
    let Some(status) = failure_of(world, file, delivery) else { return Some(later) };
    // If a service fails every request, one message shows that as well as thousands of retries would.
    let is_down = now >= rules.calm_since && !deliveries.matching.has_success;
    if is_down && deliveries.all[..index].iter().any(|earlier| earlier.is_retried) {
        deliveries.all[index].held_ns += later.0 - now.0;
        return Some(later);
    }
    deliveries.has_long_failure |= is_down && now >= rules.deadline(SimTime(0));
    let age_divisor = match file.retries_for() {
        Some(_) if deliveries.seems_broken() => 1,
        Some(_) => PATIENT_AGE_DIVISOR,
        None => AGE_DIVISOR,
    };
    let delivery = &mut deliveries.all[index];
    let sent_at = delivery.resumed_at.unwrap_or(delivery.history.attempts[0].began_at);
    // A late retry is at the end of its sender's patience, so it gets only the time to recover.
    let limit_ms = rules.retry_ms.filter(|_| delivery.resumed_at.is_none()).unwrap_or(rules.recovery_ms);
    let deadline = sent_at.max(rules.calm_since).plus_ns(limit_ms * NS_PER_MS + delivery.held_ns);
    let was_acknowledged = std::mem::take(&mut delivery.has_lost_acknowledgement);
    if began_at >= deadline && !was_acknowledged {
        delivery.is_retried = false;
        delivery.history.given_up = Some((status, limit_ms));
        counts::count_unsettled(world, file, deliveries, Moment::Busy);
        return None;
    }
    delivery.is_overdue = now >= rules.deadline(sent_at.plus_ns(delivery.held_ns));
    world.await_until(deadline);
    retry(world, delivery, index);
    let retries = delivery.history.attempts.len() as u32 - 1;
    let backoff_ns = (FIRST_BACKOFF_NS << retries.min(MAX_DOUBLINGS)).max((now.0 - sent_at.0) / age_divisor);
    Some(now.plus_ns(backoff_ns).min(deadline).max(now.plus_ns(FIRST_BACKOFF_NS)))
}

/// How the latest attempt has failed, or `None` if it is in progress.
fn failure_of(world: &mut World, file: &RequestFile, delivery: &Delivery) -> Option<&'static str> {
    let Attempt { target, state, .. } = delivery.history.latest_attempt();
    match state {
        // The queue of a node is Groundhog's limit on concurrent requests, so it counts towards no timeout.
        AttemptState::Sent if service::is_queued(world, target, delivery.packet.id()) => None,
        AttemptState::Taken { boot, at } if world.is_alive(target, boot) => {
            (world.now() >= at.plus_ns(file.timeout()?.as_nanos() as u64)).then_some(TIMED_OUT)
        }
        AttemptState::Sent | AttemptState::Taken { .. } => Some(NO_RESPONSE),
        AttemptState::Answered(status) => Some(status),
    }
}

fn retry(world: &mut World, delivery: &mut Delivery, index: usize) {
    let copy = delivery.history.attempts.len() as u32;
    let mut dice = Dice::new(world.plan.seed, "provider", (index as u64) << u32::BITS | u64::from(copy));
    let target = dice.pick(&replicas(world)).copied().unwrap_or(delivery.packet.receiver());
    delivery.history.attempts.push(Attempt { target, began_at: world.now(), state: AttemptState::Sent });
    // Otherwise the connection is refused.
    if world.is_ready(target) {
        let bytes = wire::restamped(&delivery.packet.bytes, copy, stamp_ms(world, world.now()));
        service::deliver_retry(world, &delivery.packet, target, copy, bytes);
    }
}

/// The nodes that share their state. There are none unless they have a server and promise to act as one.
fn replicas(world: &World) -> Vec<NodeId> {
    let plan = &world.plan;
    match plan.protection.server(plan) {
        Some(server) if service::has_group_scope(plan) => {
            plan.nodes.iter().map(|node| node.id).filter(|node| *node != server).collect()
        }
        _ => Vec::new(),
    }
}

/// The provider's clock is right.
fn stamp_ms(world: &World, now: SimTime) -> u64 {
    let config: Config = world.plan.config.clone().read_validated();
    (EPOCH_MS + now.0 / NS_PER_MS).saturating_add_signed(config.clock_shift_ms())
}
