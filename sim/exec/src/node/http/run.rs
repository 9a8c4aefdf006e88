//! The calls with which the simulator drives the senders of a service and the counts of its effects.

use super::deliveries::Delivery;
use super::history::Moment;
use super::{counts, deliveries, jobs, judge, provider};
use crate::boot::event::{ProgramEvent, Step};
use crate::command::ExternalProgram;
use crate::command::request_file::{Acted, RequestFile};
use groundhog_core::program::{drills, service};
use groundhog_core::units::NodeId;
use groundhog_core::world::World;

/// An observation that `acted` has named a message in this run.
pub struct Matched;

pub(crate) fn file_with_effects() -> Option<&'static RequestFile> {
    ExternalProgram::http().filter(|file| file.has_effects())
}

/// Handles a timer if it is one of this module. Returns whether it is.
pub fn handle_timer(world: &mut World, timer: u32) -> bool {
    let Some(file) = file_with_effects() else { return false };
    if drills::is_disturbing(world) {
        deliveries::of(world).with(|deliveries| deliveries.disturbed_at = world.now());
    }
    match timer {
        counts::TIMER => counts::check(world, file),
        counts::RECOUNT_TIMER => counts::recount(world, file),
        jobs::TIMER => jobs::check(world),
        provider::FIRST_TIMER..provider::TIMER_LIMIT => provider::check(world, file, timer),
        _ => return false,
    }
    true
}

pub fn record_crash(world: &mut World, node: NodeId) {
    let Some(file) = file_with_effects() else { return };
    deliveries::of(world).with(|deliveries| {
        let is_server = world.plan.protection.server(&world.plan) == Some(node);
        for Delivery { history, .. } in &mut deliveries.all {
            let may_hold_id = is_server
                || history.attempts.iter().any(|attempt| attempt.target == node)
                || history.answers.iter().any(|answer| answer.node == node);
            if may_hold_id && history.first_asked_at.is_some() {
                history.restarted_at.get_or_insert(world.now());
            }
        }
        let previous = deliveries.crashed_at.insert(node, world.now());
        // Only one such crash gives the service more time, so that endless restarts cannot.
        if previous.is_none_or(|at| at.as_us() < world.plan.quiesce_us) {
            deliveries.disturbed_at = world.now();
        }
    });
    counts::record_activity(world, file);
}

/// Counts the effects unless that has been done, and records whether `acted` has matched.
pub fn end_run(world: &mut World) {
    let mut deliveries = deliveries::of(world).with(std::mem::take);
    let Some(file) = ExternalProgram::http().filter(|_| !world.end.is_aborted()) else { return };
    if deliveries.active_at.is_some() {
        counts::count_unsettled(world, file, &mut deliveries, Moment::CutShort);
    }
    let histories = deliveries.all.iter().map(|delivery| &delivery.history);
    let is_listed = matches!(file.acted, Acted::Command(_));
    let has_matched = judge::has_acted_matched(&deliveries.matching, histories, is_listed);
    // A minimal case may have only a lost message, but `acted` has matched in the run that it came from.
    if has_matched == Some(true) || world.plan.shows.is_some() {
        world.observe(NodeId(0), &Matched);
    } else if has_matched == Some(false) {
        let sample = deliveries.matching.sample();
        let node = NodeId(0);
        world.record_event(&ProgramEvent { node, life: world.life(node), step: Step::Unmatched(sample) });
    }
    // Retries may follow.
    deliveries::of(world).with(|taken| *taken = deliveries);
}

/// The messages that their senders still retry, the jobs to come, and the next count.
pub fn unfinished_work(world: &World) -> u64 {
    // The world itself decides how long to wait for a node that does not start.
    if !service::are_all_ready(world) {
        return 0;
    }
    deliveries::of(world).with(|deliveries| {
        let retried = deliveries
            .all
            .iter()
            .filter(|delivery| delivery.is_retried || delivery.history.late_retry_at.is_some())
            .count();
        retried as u64
            + jobs::unfinished_work(world)
            + u64::from(deliveries.is_count_scheduled || deliveries.recount_at.is_some())
    })
}
