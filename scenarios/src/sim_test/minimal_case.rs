//! Shrinks a violation that a [`SimTest`] found, and describes it for the test's panic message.

use super::error::WIDTH;
use super::{SimTest, SimTestError};
use crate::process::clock::Instant;
use crate::results::violation_output::take_case;
use crate::runner::explanation::{Explanation, MINIMAL_CASE, describe_violation};
use crate::runner::shrinking::{self, CandidateRunner, Criterion};
use crate::runner::simulate::{RunSettings, simulate};
use groundhog_core::explore::shrink::{ShrinkError, Shrunk, shrink};
use groundhog_core::world::options::POLL_BUDGET;
use groundhog_reports::folder::atomic_write::write_files;
use groundhog_reports::format::{file_stem, hex};
use groundhog_reports::{Exit, Failure};
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::Plan;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Keeps `Duration::MAX` from overflowing the deadline.
const MAX_SHRINK_TIME: Duration = Duration::from_hours(365 * 24);

/// Shrinks a violation and builds its report. Both variants fail the test: `Ok` reports the violation, and
/// `Err` reports that it could not be reproduced.
pub fn report(test: &SimTest, plan: &Plan, violation: &Violation) -> Result<SimTestError, SimTestError> {
    let seed = plan.seed;
    let (plan, violation, size_text) = match shrink_within(test.shrink_time, plan, violation.invariant)? {
        Some(Shrunk { plan, violation, from: original_size, to: final_size, one_minimal, .. }) => {
            let suffix = if one_minimal { "" } else { ", shrunk until the time limit" };
            (plan, violation, shrinking::describe_sizes(original_size, final_size) + suffix)
        }
        None => (plan.clone(), violation.clone(), "none: not shrunk".to_owned()),
    };
    let explanation = Explanation::from_rerun(&plan, violation.invariant, &RunSettings::default())?;
    let mut failure = Failure::new(Exit::Broken, violation.invariant, describe_violation(&violation))
        .detail(MINIMAL_CASE, size_text)
        .detail("seed", seed.to_string());
    if let Some(explanation) = &explanation {
        failure = explanation.add_to(failure);
    }
    let diagram = explanation.as_ref().map(|explanation| explanation.timeline.story());
    let case = take_case(&mut failure, diagram, WIDTH);
    // The plan is saved only if the test names an output directory. It runs once more, because the file name
    // includes its fingerprint.
    if let Some(directory) = &test.out {
        let outcome = simulate(&plan, &RunSettings::default())?;
        failure.see = Some(save(directory, &plan, seed, &outcome.fingerprint));
    }
    Ok(SimTestError::from_failure(failure).with_case(violation.invariant, plan, &case))
}

/// Shrinks `plan` on this thread. Returns `None` if `time` is zero, or if the plan does not run to its end.
fn shrink_within(time: Duration, plan: &Plan, invariant: &str) -> Result<Option<Shrunk>, SimTestError> {
    if time.is_zero() {
        return Ok(None);
    }
    let mut runner = CandidateRunner {
        jobs: 1,
        deadline: Instant::now() + time.min(MAX_SHRINK_TIME),
        stop: Arc::default(),
        max_polls: POLL_BUDGET,
        // The runner derives the candidates' actual budget from the run of the original plan.
        candidate_polls: POLL_BUDGET,
        progress: &|_, _| {},
        defect: None,
        criterion: Criterion::VIOLATION,
        needs_retries: None,
    };
    match shrink(plan, invariant, &mut runner, None) {
        Ok(shrunk) => Ok(Some(shrunk)),
        Err(ShrinkError::Cut(_)) => Ok(None),
        Err(ShrinkError::Run(error)) => Err(error.into()),
        // The plan is not deterministic: another run had other events, or no violation.
        Err(error @ (ShrinkError::Flaky(_) | ShrinkError::NotBroken { .. })) => {
            Err(SimTestError::from_failure(shrinking::flaky_failure(&error)))
        }
    }
}

/// Saves `plan` and returns its path, or the error. The fingerprint in the file name keeps tests that share a
/// directory from overwriting each other's plans.
fn save(directory: &Path, plan: &Plan, seed: u64, fingerprint: &[u8; 32]) -> String {
    let name = format!("{}-{seed}-{:.8}.json", file_stem(plan.protection.id()), hex(fingerprint));
    match write_files(directory, &[(name.clone(), plan.to_json())]) {
        Ok(_) => directory.join(name).display().to_string(),
        Err(error) => format!("the plan could not be saved: {error}"),
    }
}
