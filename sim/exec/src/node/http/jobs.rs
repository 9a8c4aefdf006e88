//! Sends the messages whose [background work](work) is faulted.
//!
//! Each copy of a message may queue a job, and a spare job hides the loss of another. These messages therefore
//! follow all other attacks, and each is sent once. Each fault gets a new one, so that its steps count from the start
//! of a job. If the work pauses before the fault has struck, more messages follow.

use super::judge::NS_PER_MS;
use super::{counts, deliveries, provider};
use crate::work;
use groundhog_core::program::service;
use groundhog_core::units::{NodeId, SimTime};
use groundhog_core::world::World;
use groundhog_core::world::run_state::Part;
use std::collections::VecDeque;

pub const TIMER: u32 = provider::TIMER_LIMIT;

/// The number of those further messages. They are sent together, for a worker that takes jobs in batches.
const BATCH_SIZE: u32 = 3;

/// The interval between two checks is the time without progress divided by this, up to the limit.
const INTERVAL_DIVISOR: u64 = 16;
const LONGEST_INTERVAL_NS: u64 = 10_000 * NS_PER_MS;

/// The state of one action `jobs`.
struct Feeder {
    action_index: u32,
    to: NodeId,
    replays: u32,
    sent: u32,
    /// The number of steps when the latest message was sent, and at the latest check.
    steps_at_send: u64,
    steps_at_check: u64,
    progress_at: SimTime,
}

/// The actions that are due and have not ended. Only the first is in progress.
fn feeders(world: &World) -> Part<VecDeque<Feeder>> {
    Part::of(world)
}

pub fn unfinished_work(world: &World) -> u64 {
    feeders(world).with(|feeders| feeders.len() as u64)
}

pub fn start(world: &mut World, action_index: u32, to: NodeId, replays: u32) {
    let now = world.now();
    let feeder =
        Feeder { action_index, to, replays, sent: 0, steps_at_send: 0, steps_at_check: 0, progress_at: now };
    feeders(world).with(|feeders| feeders.push_back(feeder));
    if unfinished_work(world) == 1 {
        world.due_at(now, None, TIMER);
    }
}

/// Advances the first action, and sets the timer again.
pub fn check(world: &mut World) {
    let Some(mut feeder) = feeders(world).with(VecDeque::pop_front) else { return };
    let has_ended = feeder.advance(world);
    // A pause is noticed at the second check, which should precede the next count because counts are expensive.
    let shortest_ns = counts::settle_ns(world) / 3;
    let waited_ns = world.now().0 - feeder.progress_at.0;
    let interval_ns = shortest_ns.max(waited_ns / INTERVAL_DIVISOR).min(LONGEST_INTERVAL_NS);
    world.due_at(world.now().plus_ns(interval_ns), None, TIMER);
    if has_ended {
        feeder.replay_last_messages(world);
    } else {
        feeders(world).with(|feeders| feeders.push_front(feeder));
    }
}

impl Feeder {
    /// Returns whether the action has ended.
    fn advance(&mut self, world: &mut World) -> bool {
        let observed = work::observed(world);
        let has_worked = std::mem::replace(&mut self.steps_at_check, observed.steps) < observed.steps;
        if has_worked {
            self.progress_at = world.now();
        }
        if has_worked || !service::is_quiet(world) {
            return false;
        }
        let is_counted = !work::is_expected(world);
        if self.sent == 0 {
            if !is_counted || !service::have_attacks_ended(world) {
                return false;
            }
            if !observed.has_worker {
                return true;
            }
            deliveries::of(world).with(|deliveries| deliveries.jobs_began_at = world.now());
        }
        if work::is_armed(world) && observed.steps > self.steps_at_send {
            self.send(world, BATCH_SIZE);
        } else if !work::is_armed(world) || is_counted {
            // The fault has struck, or the work has no step of its kind.
            if !work::release_next(world) {
                return true;
            }
            self.send(world, 1);
        }
        false
    }

    fn send(&mut self, world: &mut World, count: u32) {
        for _ in 0..count {
            service::send_once(world, self.action_index, self.sent, self.to);
            self.sent += 1;
        }
        self.steps_at_send = self.steps_at_check;
        self.progress_at = world.now();
        world.await_until(world.now());
    }

    /// A crash may have made the worker forget the jobs that it had finished.
    fn replay_last_messages(&self, world: &mut World) {
        deliveries::of(world).with(|deliveries| {
            for delivery in deliveries.all.iter().rev().take(self.replays.min(self.sent) as usize) {
                service::replay_when_counted(world, &delivery.packet);
            }
        });
    }
}
