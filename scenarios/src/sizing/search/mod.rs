//! The search of `groundhog size`: finds the value of a key at which a pass turns into a failure, in either
//! direction. An [`Oracle`] runs the trials.
//!
//! The answer is the `good` value of the final [`Boundary`].
//!
//! 1. Find a passing and a failing value, narrow the gap with an [`estimate`] or the [`model`], and spot-check the
//!    passing side. Values at which there is nothing to measure are [left out](empty_trials).
//! 2. Confirm the boundary with more thorough trials. This can only move it away from the failing values.
//! 3. Find the nearest value that fails beyond doubt. Between it and the boundary, noise decides the verdict.
//! 4. For a *worst-case* requirement, which one bad seed violates, move the answer back by a safety [`margin`].
//! 5. Test the answer in a [`long_run`]. If that fails, go on from there with longer trials.

mod empty_trials;
mod estimate;
mod long_run;
mod margin;
mod model;
#[cfg(test)]
mod noise_tests;
mod oracle;
#[cfg(test)]
mod tests;
mod verdicts;

pub use margin::WorstCase;
pub use model::Reading;
pub use oracle::{Oracle, Outlook, Phase, Support};
pub use verdicts::{Boundary, Finding, Verdicts};

use super::sequential::Goal;
use model::Point;

/// The default for [`Options::precision_percent`].
pub const PRECISION_PERCENT: u8 = 1;

/// How much longer each step is than the last, while the confirmation moves the boundary.
const STEP_GROWTH: u128 = 3;

/// After this many predictions that gained less than bisection would have, the search only bisects.
const MAX_POOR_PREDICTIONS: u32 = 3;

/// Each poor prediction multiplies the shortest next step by this, to get off a plateau of equal readings.
const PLATEAU_GROWTH: u128 = 4;

/// The search gives up at most this percentage of a value because it predicts that noise would prevent a proof.
const MAX_CONCESSION_PERCENT: u128 = 10;

/// With large runs, the search does not look for a better value within this fraction of one that is unsure.
const DOUBT_DIVISOR: u128 = 40;

/// A proven value is not improved if its excess is within this multiple of the noise.
const CLOSE_ENOUGH: f64 = 1.4;

/// How thoroughly to search.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The search ends when `good` and `bad` differ by at most this percentage, or are adjacent. Unless it is
    /// 0, the search also ends when noise hides their difference.
    pub precision_percent: u8,
    /// Whether to run the confirmation phase.
    pub confirm: bool,
}

/// Tests each of `values`, without searching between them.
pub fn tabulate<O: Oracle>(oracle: &mut O, values: &[i64]) -> Result<Finding, O::Error> {
    let passed = oracle.test(values, Phase::Search, Goal::Prove)?;
    let mut searched = Verdicts { passed_by_value: values.iter().copied().zip(passed).collect() };
    empty_trials::leave_out(oracle, &mut searched);
    long_run::prove_listed(oracle, &mut searched)?;
    Ok(Finding { searched, ..Finding::default() })
}

/// Searches `low..=high`. After an error, the finding holds the verdicts so far.
pub fn search<O: Oracle>(
    oracle: &mut O,
    low: i64,
    high: i64,
    options: Options,
) -> (Finding, Result<(), O::Error>) {
    let mut search = Search {
        oracle,
        low,
        high,
        options,
        phase: Phase::Search,
        verdicts: Verdicts::default(),
        before_confirmation: None,
        estimates: Vec::new(),
        expected: None,
        clearly_bad: None,
        was_hurried: false,
    };
    let result = search.run();
    if result.is_err()
        && let Some(boundary) = search.verdicts.boundary()
    {
        search.clearly_bad = search.known_clear_failure(boundary.bad, boundary.direction());
    }
    let searched = search.searched().clone();
    let is_proven = search.goal() == Goal::Prove;
    let confirmed = if is_proven { search.verdicts } else { Verdicts::default() };
    (
        Finding { searched, confirmed, clearly_bad: search.clearly_bad, was_hurried: search.was_hurried },
        result,
    )
}

struct Search<'a, O> {
    oracle: &'a mut O,
    low: i64,
    high: i64,
    options: Options,
    phase: Phase,
    /// The verdicts of the current phase.
    verdicts: Verdicts,
    /// The verdicts of the first phase, once it is over.
    before_confirmation: Option<Verdicts>,
    /// The estimates that have been tested.
    estimates: Vec<i64>,
    /// The boundary of an estimate whose bad side has failed, and whose good side is left to the confirmation.
    expected: Option<Boundary>,
    clearly_bad: Option<i64>,
    was_hurried: bool,
}

impl<O: Oracle> Search<'_, O> {
    fn run(&mut self) -> Result<(), O::Error> {
        self.bracket()?;
        self.narrow()?;
        self.spot_check()?;
        self.confirm()?;
        loop {
            if let Some(boundary) = self.verdicts.boundary() {
                self.clearly_bad = self.find_clear_failure(boundary)?;
                self.keep_margin(boundary)?;
            }
            if self.prove()? {
                return Ok(());
            }
        }
    }

    fn searched(&self) -> &Verdicts {
        self.before_confirmation.as_ref().unwrap_or(&self.verdicts)
    }

    /// The values that have a verdict in either phase. Some may be repeated.
    fn tested(&self) -> impl Iterator<Item = i64> {
        self.searched().passed_by_value.keys().chain(self.verdicts.passed_by_value.keys()).copied()
    }

    /// The goal of the trials of the current phase.
    fn goal(&self) -> Goal {
        if self.options.confirm && self.phase == Phase::Search { Goal::Guide } else { Goal::Prove }
    }

    /// Runs the trials of those values that have no verdict yet.
    fn test(&mut self, values: &[i64], goal: Goal) -> Result<(), O::Error> {
        let mut untested = values.to_vec();
        untested.dedup();
        untested.retain(|value| !self.verdicts.passed_by_value.contains_key(value));
        self.report_outlook();
        let passed = self.oracle.test(&untested, self.phase, goal)?;
        self.verdicts.passed_by_value.extend(untested.into_iter().zip(passed));
        Ok(())
    }

    fn report_outlook(&mut self) {
        let bracket = self.verdicts.boundary().or_else(|| self.searched().boundary());
        let Boundary { good, bad } = bracket.unwrap_or(Boundary { good: self.low, bad: self.high });
        let bisections = (u128::from(good.abs_diff(bad)) / self.tolerance(good.max(bad))).max(1).ilog2();
        // Predictions take about half as many trials as bisection, and the spot check takes one.
        let search_trials_left = if self.phase == Phase::Search { bisections.div_ceil(2) + 1 } else { 0 };
        self.oracle.set_outlook(Outlook { bracket, search_trials_left });
    }

    /// Whether to skip the rest of the first phase, so that the time left goes into a safe answer.
    fn skips_to_confirmation(&mut self) -> bool {
        let skips = self.goal() == Goal::Guide && self.oracle.must_hurry();
        self.was_hurried |= skips;
        skips
    }

    /// Looks for two values with different verdicts. The high end comes late, because a high load is the most
    /// expensive to simulate.
    fn bracket(&mut self) -> Result<(), O::Error> {
        let middle = if self.low.abs_diff(self.high) < 2 { self.high } else { midpoint(self.low, self.high) };
        self.test(&[self.low, middle], self.goal())?;
        self.skip_empty_start(middle)?;
        if self.verdicts.boundary().is_none() {
            self.test(&[self.high], self.goal())?;
        }
        if self.verdicts.boundary().is_none() && !self.oracle.is_bound_by_other_limit() {
            let middle = middle.max(self.low);
            let quarters = [midpoint(self.low, middle), midpoint(middle, self.high)];
            self.test(&quarters, self.goal())?;
        }
        Ok(())
    }

    /// Tests values inside the boundary until it is as narrow as the precision or the noise allows.
    fn narrow(&mut self) -> Result<(), O::Error> {
        let mut poor_predictions = 0;
        while let Some(boundary @ Boundary { good, bad }) = self.verdicts.boundary() {
            let width = good.abs_diff(bad);
            let is_precise = u128::from(width) <= self.tolerance(good).min(self.tolerance(bad));
            if is_precise
                || self.candidate().is_some()
                || self.is_within_noise(boundary)
                || self.skips_to_confirmation()
            {
                break;
            }
            if self.try_estimate(boundary)? {
                continue;
            }
            let predicted = if poor_predictions < MAX_POOR_PREDICTIONS {
                self.predict(boundary, poor_predictions)
            } else {
                None
            };
            let miss_before = self.smallest_miss();
            let value = predicted.unwrap_or_else(|| midpoint(good.min(bad), good.max(bad)));
            self.test(&[value], self.goal())?;
            let other_end = if self.verdicts.passed(value) { bad } else { good };
            let has_gained =
                value.abs_diff(other_end) <= width / 2 || self.smallest_miss() < miss_before / 2.0;
            poor_predictions += u32::from(predicted.is_some() && !has_gained);
        }
        Ok(())
    }

    /// The readings of the current phase, as a quantity that is 0 where its verdict changes.
    fn points(&self) -> Vec<Point> {
        // Trials that pass have the most seeds, and so the best estimate of the noise.
        let passing = self.verdicts.boundary().and_then(|boundary| self.oracle.reading(boundary.good));
        let noise = match passing {
            Some(reading) if self.goal() == Goal::Prove => reading.noise,
            _ => 0.0,
        };
        let point = |value: &i64| Some((*value, self.oracle.reading(*value)?.excess + noise));
        self.verdicts.passed_by_value.keys().filter_map(point).collect()
    }

    fn smallest_miss(&self) -> f64 {
        self.points().iter().map(|(_, miss)| miss.abs()).fold(f64::INFINITY, f64::min)
    }

    /// A round value near the predicted answer, strictly inside the boundary.
    fn predict(&self, Boundary { good, bad }: Boundary, poor_predictions: u32) -> Option<i64> {
        let low = good.min(bad);
        let high = good.max(bad);
        let root = model::root_between(&self.points(), low, high)?;
        let round_to = 10_f64.powi(self.tolerance(root as i64).ilog10().cast_signed());
        let rounded = ((root / round_to).round() * round_to) as i64;
        // Next to an end, take the longest step that is precise enough, so that one trial can end the search.
        let half_width = u128::from(low.abs_diff(high) / 2);
        let shortest_step = |tolerance: u128| {
            (tolerance * PLATEAU_GROWTH.pow(poor_predictions)).min(half_width).max(tolerance)
        };
        let inner_low = self.step_within(low, 1, shortest_step(self.tolerance(low)));
        let inner_high = self.step_within(high, -1, shortest_step(self.tolerance(rounded)));
        Some(rounded.min(inner_high).max(inner_low)).filter(|value| low < *value && *value < high)
    }

    /// Whether trials inside the boundary would only measure noise.
    fn is_within_noise(&self, boundary @ Boundary { good, bad }: Boundary) -> bool {
        let width = u128::from(good.abs_diff(bad));
        if width > self.max_concession(good).max(self.max_concession(bad)) {
            return false;
        }
        // Next to a value that is unsure, another proof would probably end unsure too.
        let is_next_to_doubt = self.oracle.has_large_runs(good)
            && !self.oracle.fails_clearly(bad)
            && width <= self.max_doubt(good)
            && self.oracle.worst_case(boundary).is_none();
        if is_next_to_doubt {
            return true;
        }
        let passing = self.oracle.reading(good);
        if self.goal() == Goal::Prove {
            let is_close =
                |reading: Reading| reading.noise > 0.0 && -reading.excess <= CLOSE_ENOUGH * reading.noise;
            return passing.is_some_and(is_close);
        }
        passing.zip(self.oracle.reading(bad)).is_some_and(|(passing, failing)| {
            let noise = passing.noise.max(failing.noise);
            noise > 0.0 && failing.excess - passing.excess <= 2.0 * noise
        })
    }

    fn max_concession(&self, value: i64) -> u128 {
        if self.options.precision_percent == 0 {
            return 0;
        }
        u128::from(value.unsigned_abs()) * MAX_CONCESSION_PERCENT / 100
    }

    fn max_doubt(&self, value: i64) -> u128 {
        self.max_concession(value).min(u128::from(value.unsigned_abs()) / DOUBT_DIVISOR)
    }

    /// The requested precision at `value` as a distance, and at least 1.
    fn tolerance(&self, value: i64) -> u128 {
        (u128::from(value.unsigned_abs()) * u128::from(self.options.precision_percent) / 100).max(1)
    }

    /// Tests one more value on the passing side, because narrowing alone never notices a failure there. That
    /// is the end of the range if it is untested, and otherwise the middle of the widest gap.
    fn spot_check(&mut self) -> Result<(), O::Error> {
        let Some(Boundary { good, bad }) = self.verdicts.boundary() else { return Ok(()) };
        let mut passing_side = Vec::from_iter(self.verdicts.passed_by_value.keys().copied());
        passing_side.retain(|value| if good < bad { *value <= good } else { *value >= good });
        let value = match passing_side.windows(2).max_by_key(|gap| gap[0].abs_diff(gap[1])) {
            _ if bad < good && !passing_side.contains(&self.high) => self.high,
            // The passing trials that have predicted the failure are spot checks themselves.
            _ if self.candidate().is_some() => return Ok(()),
            Some(gap) => midpoint(gap[0], gap[1]),
            None => return Ok(()),
        };
        if self.skips_to_confirmation() {
            return Ok(());
        }
        self.test(&[value], self.goal())?;
        self.narrow()
    }

    /// Ends the first phase. If there is a confirmation, it tests the passing side of the boundary again.
    fn confirm(&mut self) -> Result<(), O::Error> {
        self.before_confirmation = Some(self.verdicts.clone());
        if !self.options.confirm {
            return Ok(());
        }
        let candidate = self.candidate();
        self.expected = None;
        let searched = std::mem::take(&mut self.verdicts);
        self.phase = Phase::Confirm;
        match searched.boundary() {
            Some(boundary) => {
                // The failing value is not tested again. The confirmation's longer run could dilute the cause
                // of the failure, such as one outage, and so move the answer to the unsafe side.
                self.verdicts.passed_by_value.insert(boundary.bad, false);
                let good = candidate.or_else(|| self.provable_value(boundary)).unwrap_or(boundary.good);
                self.retreat(Boundary { good, ..boundary })
            }
            None if searched.answer_values().is_empty() => Ok(()),
            None => self.test_both_ends(),
        }
    }

    fn test_both_ends(&mut self) -> Result<(), O::Error> {
        self.test(&[self.low, self.high], self.goal())?;
        self.narrow()
    }

    /// Predicts the hardest value that a confirmation can prove. `None` if that is the boundary's good value,
    /// or cannot be predicted.
    fn provable_value(&self, boundary: Boundary) -> Option<i64> {
        let Boundary { good, bad } = boundary;
        let passing = self.oracle.reading(good)?;
        let noise =
            self.oracle.reading(bad).map_or(passing.noise, |failing| failing.noise.max(passing.noise));
        if passing.excess + noise <= 0.0 {
            return None;
        }
        let safe_side = -boundary.direction();
        let is_safer = |value: &i64| (i128::from(*value) - i128::from(good)) * safe_side > 0;
        let point = |value| Some((value, self.oracle.reading(value)?.excess + noise));
        let provable_points =
            self.tested().filter(is_safer).filter_map(point).filter(|(_, miss)| *miss <= 0.0);
        let nearest_provable = provable_points.min_by_key(|(value, _)| value.abs_diff(good));
        let root = model::root_of_line(nearest_provable.or_else(|| point(bad))?, point(good)?);
        let distance = (root - good as f64) * safe_side as f64;
        // The noise of a few seeds is a rough estimate, and a proof that fails is cheaper than a second one
        // that passes. So concede less than the search would accept.
        let distance = (distance as u128).min(self.max_concession(good) / 2);
        (distance >= self.tolerance(good)).then(|| self.step_within(good, safe_side, distance))
    }

    /// Moves `distance` from `start` in the direction of `sign` (1 or -1), and on to the next round number.
    /// Stops at the end of the range.
    fn step_from(&self, start: i64, sign: i128, distance: u128) -> i64 {
        self.step(start, sign, distance, sign)
    }

    /// Like [`Self::step_from`], but stops at the last round number within `distance`.
    fn step_within(&self, start: i64, sign: i128, distance: u128) -> i64 {
        self.step(start, sign, distance, -sign)
    }

    fn step(&self, start: i64, sign: i128, distance: u128, rounding_sign: i128) -> i64 {
        // Round to the largest power of ten that exceeds neither the distance nor the precision.
        let round_to = 10_i128.pow(distance.clamp(1, self.tolerance(start)).ilog10());
        let exact = i128::from(start) + sign * distance as i128;
        let to_next_multiple = (-rounding_sign * exact).rem_euclid(round_to);
        let rounded = exact + rounding_sign * to_next_multiple;
        rounded.clamp(self.low.into(), self.high.into()) as i64
    }

    /// Tests the good side of a boundary. While that fails, moves further away from the bad side.
    fn retreat(&mut self, boundary: Boundary) -> Result<(), O::Error> {
        let mut value = boundary.good;
        let mut distance = u128::from(value.abs_diff(boundary.bad)).max(self.tolerance(value));
        loop {
            self.test(&[value], self.goal())?;
            // The failed proof has measured the noise better than the search did.
            let predicted = self.provable_value(Boundary { good: value, ..boundary }).unwrap_or(value);
            distance = distance.max(value.abs_diff(predicted).into());
            let next = self.step_within(value, -boundary.direction(), distance);
            let is_at_end_of_range = next == value;
            if self.verdicts.passed(value) || is_at_end_of_range {
                return self.narrow();
            }
            value = next;
            distance *= STEP_GROWTH;
        }
    }
}

/// A round value near the middle of `low..=high`, strictly inside if there is room. The middle of a positive
/// range is geometric, because precision is relative and low loads are cheaper to simulate.
fn midpoint(low: i64, high: i64) -> i64 {
    if low.abs_diff(high) < 2 {
        return low;
    }
    let low = i128::from(low);
    let high = i128::from(high);
    let middle = if low > 0 { (low * high).isqrt().max(low + 1) } else { low.midpoint(high) };
    // Round to a power of ten that is small enough to keep the result away from the ends.
    let slack = ((middle - low) / 2).max(1);
    let round_to = 10_i128.pow(slack.ilog10());
    ((middle + round_to / 2).div_euclid(round_to) * round_to) as i64
}
