//! The calls with which the simulator drives the senders of a service and the counts of its effects.

use super::{counts, deliveries, provider};
use crate::external::command::ExternalProgram;
use crate::external::command::request_file::RequestFile;
use crate::program::{drills, service};
use crate::units::NodeId;
use crate::world::World;

pub(in crate::external) fn file_with_effects() -> Option<&'static RequestFile> {
    ExternalProgram::http().filter(|file| file.has_effects())
}

/// Handles a timer if it is one of this module. Returns whether it is.
pub fn handle_timer(world: &mut World, timer: u32) -> bool {
    let Some(file) = file_with_effects() else { return false };
    if drills::current_stall(world).is_some() {
        deliveries::with(|deliveries| deliveries.stalled_at = world.now());
    }
    match timer {
        counts::TIMER => counts::check(world, file),
        provider::FIRST_TIMER..provider::TIMER_LIMIT => provider::check(world, timer),
        _ => return false,
    }
    true
}

pub fn record_crash(world: &mut World, node: NodeId) {
    let Some(file) = file_with_effects() else { return };
    deliveries::with(|deliveries| deliveries.record_crash(file, node, world.now()));
    counts::record_activity(world);
}

/// The messages that their senders still retry, and the next count.
pub fn unfinished_work(world: &World) -> u64 {
    // The world itself decides how long to wait for a node that does not start.
    if !service::are_all_ready(world) {
        return 0;
    }
    deliveries::with(|deliveries| {
        let retried = deliveries.all.iter().filter(|delivery| delivery.is_retried).count();
        retried as u64 + u64::from(deliveries.is_count_scheduled)
    })
}
