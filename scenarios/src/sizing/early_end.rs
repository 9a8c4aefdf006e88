//! Chooses the requirement for which a run may end early, once it has lost too many messages to meet it.
//!
//! Other requirements never end a run, because the search interpolates between their measured values.

use super::confidence::{MANY_EVENTS, gross_miss_factor};
use super::sequential::Variation;
use crate::requirements::requirement::Check;
use groundhog_core::metrics::capacity::tolerance::Tolerance;
use groundhog_core::plan::cycles::Load;
use groundhog_sim::plan::Scenario;

const PER_MILLION_IN_PERCENT: f64 = 1e4;

/// The index of the requirement that tolerates the fewest losses.
pub fn decisive_check(checks: &[Check]) -> Option<usize> {
    let shares =
        checks.iter().enumerate().filter_map(|(index, check)| Some((index, check.allowed_loss_percent()?)));
    let (index, percent) = shares.min_by(|(_, left), (_, right)| left.total_cmp(right))?;
    // The safety margin of a worst case depends on whether the failing value misses it, which takes a whole run.
    (percent <= 0.0 || !checks.iter().any(Check::is_worst_case)).then_some(index)
}

/// The losses with which one run decides its trial. Other seeds can outweigh a missed share, so that takes a gross
/// miss, in a run that `is_only_seed` of its trial so far.
pub fn tolerance(
    scenario: &Scenario,
    checks: &[Check],
    variation: Variation,
    is_only_seed: bool,
) -> Option<Tolerance> {
    let check = &checks[decisive_check(checks)?];
    let percent = check.allowed_loss_percent()?;
    let mut tolerance = Tolerance::default();
    tolerance.only_refusals = check.column.name == "refused";
    tolerance.retry_time_us = (scenario.protection.retry_time_s(&Load::of(scenario))? * 1e6).ceil() as u64;
    if percent > 0.0 {
        if !is_only_seed {
            return None;
        }
        tolerance.messages = MANY_EVENTS as u64;
        tolerance.per_million =
            (percent * gross_miss_factor(variation) * PER_MILLION_IN_PERCENT).ceil() as u64;
    }
    Some(tolerance)
}
