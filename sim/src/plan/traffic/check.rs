//! Validates the traffic schedules in a plan.

use super::TRAFFIC;
use super::schedule::{Arrivals, Schedule};
use crate::plan::check::{ensure, within};
use crate::plan::{Action, Plan, PlanError};

pub(crate) fn schedule_of(action: &Action) -> Option<Schedule> {
    action.act.options().ok().flatten()
}

/// How many nodes a plan may have beyond the limit of a scenario: each sender, and a relay for it.
pub(crate) fn extra_nodes(plan: &Plan) -> usize {
    let max_senders = *TRAFFIC.senders.range.end() as usize;
    2 * plan.actions.iter().filter_map(schedule_of).take(max_senders).count()
}

/// Validates the schedules of a plan whose protection has accepted it.
pub(crate) fn check(plan: &Plan) -> Result<(), PlanError> {
    // The actions of a protection without metrics may use `options` for something else.
    if plan.protection.instrument(plan).is_none() {
        return Ok(());
    }
    for action in plan.actions.iter().filter(|action| !plan.protection.reads_options(&action.act)) {
        let place = format_args!("options of action {}", action.id.0);
        let schedule = action.act.options::<Schedule>().map_err(|error| PlanError::wrong(place, error))?;
        let Some(schedule) = schedule else { continue };
        let count = action.act.number("count");
        ensure(count > 0, place, "only an action with a `count` can have a schedule")?;
        ensure(schedule.duration_us > 0, place, "`duration_us` must be at least 1")?;
        let end_us = action.at_us.saturating_add(schedule.length_us());
        ensure(end_us <= plan.end_us, place, "the traffic ends after end_us")?;
        if schedule.arrivals == Arrivals::ClosedLoop {
            let max = TRAFFIC.in_flight.range.end().unsigned_abs();
            within(format_args!("count of action {}", action.id.0), count, 1, max)?;
        }
    }
    Ok(())
}
