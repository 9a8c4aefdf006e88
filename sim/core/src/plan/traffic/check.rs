//! Validates the traffic schedules in a plan.
//!
//! A sender of steady traffic has one send action, whose `options` field holds a [`Schedule`] of its
//! messages.

use super::TRAFFIC;
use super::schedule::{Arrivals, Schedule};
use crate::plan::check::{ensure, ensure_in_range};
use crate::plan::{Action, Plan, PlanError};

/// The action's schedule, if it is part of steady traffic.
pub(crate) fn schedule_of(action: &Action) -> Option<Schedule> {
    action.act.common().schedule
}

/// How many nodes a plan may have beyond the usual limit: two for each sender of steady traffic, which may
/// need a relay.
pub(crate) fn extra_nodes(plan: &Plan) -> usize {
    let max_senders = *TRAFFIC.senders.range.end() as usize;
    let senders = plan.actions.iter().filter_map(schedule_of).take(max_senders).count();
    2 * senders
}

/// Validates the schedules of a plan whose protection has accepted it.
pub(crate) fn check(plan: &Plan) -> Result<(), PlanError> {
    plan.check_logged_flows()?;
    for action in &plan.actions {
        let Some(schedule) = schedule_of(action) else { continue };
        let location = format_args!("options of action {}", action.id.0);
        let count = action.act.common().count;
        ensure(count > 0, location, "only an action with a `count` can have a schedule")?;
        ensure(schedule.duration_us > 0, location, "`duration_us` must be at least 1")?;
        let end_us = action.at_us.saturating_add(schedule.length_us());
        ensure(end_us <= plan.end_us, location, "the traffic ends after end_us")?;
        if schedule.arrivals == Arrivals::Log {
            let problem = "`salt` must be an id in `groundhog_log`";
            ensure(plan.logged_flow(&schedule).is_some(), location, problem)?;
        }
        if schedule.arrivals == Arrivals::ClosedLoop {
            // In a closed loop, `count` is the number of messages in flight.
            let max_in_flight = TRAFFIC.in_flight.range.end().unsigned_abs();
            ensure_in_range(format_args!("count of action {}", action.id.0), count, 1, max_in_flight)?;
        }
    }
    Ok(())
}
