//! Retries each message until a service acknowledges it, as the provider of a webhook does.
//!
//! The original crosses the simulated network. The provider outlives the node that sent it, and hands its
//! retries to the replicas directly. Each message has one timer, at which its latest attempt is examined.

use super::counts;
use super::deliveries::{self, Deliveries, Delivery};
use super::history::{Attempt, AttemptState, Moment};
use super::judge::NS_PER_MS;
use crate::external::command::request_file::{NO_RESPONSE, RequestFile};
use crate::external::command::settings::Config;
use crate::external::protocol::wire;
use crate::plan::Dice;
use crate::program::service;
use crate::units::{EPOCH_MS, NodeId, SimTime};
use crate::world::World;

/// The timer of a message is this plus the index of its delivery.
pub const FIRST_TIMER: u32 = counts::TIMER + 1;
pub const TIMER_LIMIT: u32 = FIRST_TIMER + (1 << 29);

/// The backoff doubles from this. It is short, so that the first retries meet the same faults as the original.
const FIRST_BACKOFF_NS: u64 = 10 * NS_PER_MS;
const MAX_DOUBLINGS: u32 = 10;

/// In a long wait, the backoff is at least the age of the message divided by this.
const AGE_DIVISOR: u64 = 32;

/// No common provider waits longer for a response.
const TIMEOUT_NS: u64 = 30_000 * NS_PER_MS;
const TIMED_OUT: &str = "timeout";

/// Sets the timer of a message that has just been sent.
pub fn start(world: &mut World, index: usize) {
    let at = world.last_arrival_due().max(world.now()).plus_ns(FIRST_BACKOFF_NS);
    world.due_at(at, None, FIRST_TIMER + index as u32);
}

/// Waits for the latest attempt, makes another, or gives up.
pub fn check(world: &mut World, file: &RequestFile, timer: u32) {
    let index = (timer - FIRST_TIMER) as usize;
    match deliveries::with(|deliveries| advance(world, file, deliveries, index)) {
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
    let delivery = &deliveries.all[index];
    if !delivery.is_retried {
        return None;
    }
    let began_at = delivery.history.latest_attempt().began_at;
    let later = now.plus_ns(FIRST_BACKOFF_NS.max((now.0 - began_at.0) / 4));
    let Some(status) = failure_of(world, delivery) else { return Some(later) };
    let rules = deliveries.rules(world, file);
    // If a service fails every request, one message shows that as well as thousands of retries would.
    let is_down = now >= rules.calm_since && !deliveries.matching.has_success;
    if is_down && deliveries.all[..index].iter().any(|earlier| earlier.is_retried) {
        return Some(later);
    }
    let delivery = &mut deliveries.all[index];
    let sent_at = delivery.history.attempts[0].began_at;
    let deadline = rules.deadline(sent_at);
    if began_at >= deadline {
        delivery.is_retried = false;
        delivery.history.given_up = Some(status);
        counts::count_unsettled(world, file, deliveries, Moment::Busy);
        return None;
    }
    world.await_until(deadline);
    retry(world, delivery, index);
    let retries = delivery.history.attempts.len() as u32 - 1;
    let backoff_ns = (FIRST_BACKOFF_NS << retries.min(MAX_DOUBLINGS)).max((now.0 - sent_at.0) / AGE_DIVISOR);
    Some(now.plus_ns(backoff_ns).min(deadline).max(now.plus_ns(FIRST_BACKOFF_NS)))
}

/// How the latest attempt has failed, or `None` if it is in progress.
fn failure_of(world: &mut World, delivery: &Delivery) -> Option<&'static str> {
    let Attempt { target, state, .. } = delivery.history.latest_attempt();
    match state {
        // The queue of a node is Groundhog's limit on concurrent requests, so it counts towards no timeout.
        AttemptState::Sent if service::is_queued(world, target, delivery.packet.id()) => None,
        AttemptState::Taken { boot, at } if world.is_alive(target, boot) => {
            (world.now() >= at.plus_ns(TIMEOUT_NS)).then_some(TIMED_OUT)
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
        let bytes = wire::restamped(&delivery.packet.bytes, stamp_ms(world, world.now()));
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
