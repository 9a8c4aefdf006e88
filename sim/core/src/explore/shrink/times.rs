//! Shrinking passes that end the run at the violation, and shorten the idle gaps before it.
//!
//! They edit the plan's *instants*: the times of its actions and faults, `quiesce_us`, by which all faults
//! have ended, and `end_us`. A *gap* is the time between two consecutive instants.
//!
//! `Search::bisect` takes candidates from the largest change to the smallest, so the factors below are in
//! descending order.

use super::OutOfTime;
use super::Size;
use super::search::Search;
use crate::plan::{Entry, FaultKind, Plan, When};
use crate::sorted::SortedSet;

/// The maximum number of gaps to shorten. A plan with more needs removals first.
const MAX_GAPS: usize = 64;

/// The factors by which a whole plan is sped up.
const SPEEDUPS: [u64; 5] = [1_000, 100, 10, 5, 2];

/// The divisors by which the idle time on either side of `quiesce_us` is shortened.
const ENDING_DIVISORS: [u64; 5] = [1_000, 100, 10, 4, 2];

pub(super) const NS_PER_US: u64 = 1_000;

/// The divisors by which one gap is shortened. The first removes any gap below 1,000 s.
const GAP_DIVISORS: [u64; 8] = [1_000_000_000, 1_000, 100, 30, 10, 5, 3, 2];

/// Ends the run at the violation, or as soon after it as still reproduces it.
pub(super) fn end_after_failure(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let Some(violation) = &search.best_run.broken else { return Ok(()) };
    let violation_us = violation.at.0.div_ceil(NS_PER_US);
    let just_after_us = violation_us.saturating_add(1);
    let plan = &search.best;
    // The second candidate is for a violation that needs the run to continue past its instant.
    let mut candidates = vec![truncated_at(plan, violation_us), truncated_at(plan, just_after_us)];
    let run_end = search.best_run.covered;
    // The last checks of a run can follow `plan.end_us` by any time, because a backlog drains first. The end
    // of the run and the end of the plan are therefore tested separately.
    let is_found_at_run_end = violation.at >= run_end;
    let plan_outlasts_violation = just_after_us < plan.end_us;
    if is_found_at_run_end || plan_outlasts_violation {
        add_shorter_endings(plan, &mut candidates);
    }
    search.accept_first_failing(candidates).map(drop)
}

/// Adds candidates that shorten one of the last two gaps: the one that ends at `quiesce_us`, or the settling
/// time after it. Truncation does not help an invariant that is checked when the run ends, but these can.
fn add_shorter_endings(plan: &Plan, candidates: &mut Vec<Plan>) {
    let last_activity_us = instants(plan).into_iter().rfind(|us| *us < plan.quiesce_us).unwrap_or(0);
    let gap_us = plan.quiesce_us - last_activity_us;
    let settle_us = plan.end_us - plan.quiesce_us;
    for divisor in ENDING_DIVISORS {
        let mut shorter = plan.clone();
        shorter.end_us = plan.quiesce_us + settle_us / divisor;
        candidates.push(truncated_at(&shorter, shorter.end_us));
        candidates.push(moved_earlier(plan, plan.quiesce_us, gap_us - gap_us / divisor));
    }
}

/// Drops what begins after `limit_us`, and ends at `limit_us` what would end later.
fn truncated_at(plan: &Plan, limit_us: u64) -> Plan {
    let end_us = limit_us.max(1).min(plan.end_us);
    let quiesce_us = plan.quiesce_us.min(end_us);
    let mut truncated = Plan { end_us, quiesce_us, ..plan.clone() };
    truncated.actions.retain(|action| action.at_us <= end_us);
    truncated.faults.retain(|fault| !matches!(fault.at, When::Time { us } if us > quiesce_us));
    for fault in &mut truncated.faults {
        fault.until_us = fault.until_us.map(|until_us| until_us.min(quiesce_us));
    }
    truncated.truncate_traffic();
    truncated
}

/// If a plan has many messages: its first second or so, and ever longer starts of it. Together they cost less than the
/// plan itself.
pub fn starts_of(plan: &Plan) -> impl Iterator<Item = Plan> {
    const MIN_MESSAGES: u64 = 20_000;
    const FIRST_US: u64 = 2_000_000;
    const GROWTH: u64 = 4;
    let is_long = Size::of(plan).messages >= MIN_MESSAGES && !plan.protection.is_external();
    let ends_us = std::iter::successors(is_long.then_some(FIRST_US), |us| us.checked_mul(GROWTH));
    let starts = ends_us.take_while(|us| *us <= plan.quiesce_us / 2).map(|us| truncated_at(plan, us));
    starts.filter(|start| start.check().is_ok())
}

/// Every instant in the plan, in order.
fn instants(plan: &Plan) -> SortedSet<u64> {
    let mut instants = SortedSet::new();
    for_each_instant(&mut plan.clone(), |us| _ = instants.insert(*us));
    instants
}

/// The plan's first instant that is later than `after_us`.
fn next_instant(plan: &Plan, after_us: u64) -> Option<u64> {
    instants(plan).into_iter().find(|us| *us > after_us)
}

/// Calls `visit` on every instant in the plan.
fn for_each_instant(plan: &mut Plan, mut visit: impl FnMut(&mut u64)) {
    plan.actions.iter_mut().for_each(|action| visit(&mut action.at_us));
    for fault in &mut plan.faults {
        if let When::Time { us } = &mut fault.at {
            visit(us);
        }
        fault.until_us.iter_mut().for_each(&mut visit);
    }
    visit(&mut plan.quiesce_us);
    visit(&mut plan.end_us);
}

/// Moves every instant from `from_us` on earlier by `earlier_us`.
fn moved_earlier(plan: &Plan, from_us: u64, earlier_us: u64) -> Plan {
    let mut moved = plan.clone();
    for_each_instant(&mut moved, |us| {
        if *us >= from_us {
            *us = us.saturating_sub(earlier_us);
        }
    });
    moved
}

/// Speeds up everything after the first action by `factor`, including durations.
fn sped_up(plan: &Plan, factor: u64) -> Plan {
    let mut faster = plan.clone();
    let first_us = plan.actions.iter().map(|action| action.at_us).min().unwrap_or(0);
    let scale_instant = |us: u64| if us <= first_us { us } else { first_us + (us - first_us) / factor };
    // An action can hold further times, in fields named `*_us`. The protection lists those that are instants,
    // and the others are durations.
    let instant_fields = plan.protection.vocabulary().instants;
    for_each_instant(&mut faster, |us| *us = scale_instant(*us));
    for action in &mut faster.actions {
        let mut fields = action.act.fields();
        for (field, value) in fields.iter_mut().filter(|(field, _)| field.ends_with("_us")) {
            if let Some(us) = value.as_u64() {
                let is_instant = instant_fields.contains(&field.as_str());
                *value = if is_instant { scale_instant(us) } else { us / factor }.into();
            }
        }
        action.act = Entry::of(&fields);
    }
    for fault in &mut faster.faults {
        if let FaultKind::Crash { down_us, .. } = &mut fault.kind {
            *down_us /= factor;
        }
    }
    faster
}

/// Doubles every instant. Merging two bursts can delay their messages, and a plan whose times are already
/// minimal has no room for that. The pass that merges them therefore also tries this slower plan.
pub(super) fn with_doubled_times(plan: &Plan) -> Plan {
    let mut slower = plan.clone();
    for_each_instant(&mut slower, |us| *us = us.saturating_mul(2));
    slower
}

/// Speeds up the whole plan, then shortens each idle gap, earliest first.
pub(super) fn shorten_gaps(search: &mut Search<'_>) -> Result<(), OutOfTime> {
    let plan = search.best.clone();
    search.bisect(SPEEDUPS.len(), |index| Some(sped_up(&plan, SPEEDUPS[index])))?;
    let mut gap_start_us = 0;
    for _ in 0..MAX_GAPS {
        let plan = &search.best.clone();
        let Some(gap_end_us) = next_instant(plan, gap_start_us) else { return Ok(()) };
        let gap_us = gap_end_us - gap_start_us;
        let shorter =
            |index: usize| Some(moved_earlier(plan, gap_end_us, gap_us - gap_us / GAP_DIVISORS[index]));
        search.bisect(GAP_DIVISORS.len(), shorter)?;
        // The next gap starts where this one now ends.
        gap_start_us = next_instant(&search.best, gap_start_us).unwrap_or(u64::MAX);
    }
    Ok(())
}
