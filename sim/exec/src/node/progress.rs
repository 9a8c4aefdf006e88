//! Publishes how far each run has got, so that the watchdog can say where the real time went.
//!
//! A run that is too slow may never return, so another thread must be able to read this. No run reads it.

use super::http::deliveries::{self, Deliveries};
use crate::work;
use groundhog_core::program::{drills, service};
use groundhog_core::units::SimTime;
use groundhog_core::world::World;
use groundhog_core::world::run_state::Part;
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// The seed and the progress of each run, oldest first.
static RUNS: Mutex<Vec<(u64, Weak<Mutex<Progress>>)>> = Mutex::new(Vec::new());

#[derive(Clone, Copy)]
struct Progress {
    at: SimTime,
    phase: Phase,
}

#[derive(Clone, Copy)]
enum Phase {
    Start,
    Faults,
    Stall,
    Retries,
    MissingEffect,
    WorkFaults,
    Replays,
    Watch,
    LateRetry,
}

impl Phase {
    fn of(world: &World, deliveries: &Deliveries) -> Self {
        if !service::are_all_ready(world) {
            Self::Start
        } else if world.now().as_us() < world.plan.quiesce_us {
            Self::Faults
        } else if drills::is_disturbing(world) {
            Self::Stall
        } else if deliveries.has_overdue_sender() {
            Self::Retries
        } else if deliveries.is_awaiting_effect {
            Self::MissingEffect
        } else if work::is_armed(world) {
            Self::WorkFaults
        } else if deliveries.is_count_scheduled {
            Self::Replays
        } else if deliveries.recount_at.is_some() {
            Self::Watch
        } else if deliveries.all.iter().any(|delivery| delivery.history.late_retry_at.is_some()) {
            Self::LateRetry
        } else {
            Self::Replays
        }
    }

    /// What a run does in this phase, and the settings that make it long.
    const fn activity_and_settings(self) -> (&'static str, &'static str) {
        match self {
            Self::Start => ("starting a node", "nodes or the number of crashes"),
            Self::Faults => {
                ("sending messages during the faults", "load.bursts or attacks.long_run_messages")
            }
            Self::Stall => ("keeping a replica waiting for its server", "server.stall_ms"),
            Self::Retries => ("retrying an unacknowledged event", "`retries_for` in the request file"),
            Self::MissingEffect => ("waiting for a missing effect", "server.redelivery_ms"),
            Self::WorkFaults => ("injecting faults into background work", "crashes.at_operation"),
            Self::Replays => ("sending messages and replays after the faults", "attacks.final_replays"),
            Self::Watch => ("watching a worker for repeated effects", "server.redelivery_ms"),
            Self::LateRetry => ("waiting for a late retry", "`retries_for` in the request file"),
        }
    }
}

pub(super) fn publish(world: &World) {
    let phase = deliveries::of(world).with(|deliveries| Phase::of(world, deliveries));
    let progress = Progress { at: world.now(), phase };
    let register = || {
        let shared = Arc::new(Mutex::new(progress));
        let mut runs = RUNS.lock().unwrap_or_else(PoisonError::into_inner);
        runs.retain(|(_, run)| run.strong_count() > 0);
        runs.push((world.plan.seed, Arc::downgrade(&shared)));
        shared
    };
    Part::of(world).with(|shared: &mut Option<Arc<Mutex<Progress>>>| {
        *shared.get_or_insert_with(register).lock().unwrap_or_else(PoisonError::into_inner) = progress;
    });
}

/// Says what the oldest unfinished run of this seed is doing, and how to shorten that.
pub fn describe_progress(seed: u64) -> Option<String> {
    let runs = RUNS.lock().ok()?;
    let run = runs.iter().filter(|(other, _)| *other == seed).find_map(|(_, run)| run.upgrade())?;
    let Progress { at, phase } = *run.lock().ok()?;
    let (activity, settings) = phase.activity_and_settings();
    Some(format!("at t={at} of simulated time it was {activity}, so lower {settings}"))
}
