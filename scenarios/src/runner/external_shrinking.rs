//! Shrinks a failure of an external program.
//!
//! Each run starts real processes and is slow, and a program with a background timer may never run the same
//! way twice. Shrinking therefore starts from the recording of the run that found the failure, which also
//! suggests small cases to try first. The shrunk plan need not repeat exactly either. Unless it does, it is run
//! several times to measure how often it fails.
//!
//! The first attempt skips the long wait for the late effects of a service, which only those last runs make.
//! If the shrunk plan fails in fewer than half of its runs, a second attempt starts from the original plan
//! and accepts only candidates that fail several times in a row. The attempt whose result fails more often
//! wins.

use crate::runner::campaign::signals;
use crate::runner::explanation::Explanation;
use crate::runner::recording::Recording;
use crate::runner::simulate::RunSettings;
use groundhog_core::explore::shrink::{
    CandidateResult, OutOfTime, Plans, Runner, ShrinkError, Shrunk, shrink_with_hints,
};
use groundhog_core::world::checks::liveness::experiment::plan_without_excuses;
use groundhog_exec::{OperationLog, with_short_wait};
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::RunError;
use std::fmt;
use std::sync::Arc;

/// How often a shrunk plan is run to measure its failure rate. A plan that has failed identically twice
/// is taken to be deterministic, and is not run further.
const SAMPLE_RUNS: u32 = 5;

/// In the second attempt, a candidate must fail this often in a row.
const REQUIRED_FAILURES: usize = 3;

/// How a shrunk plan behaved when it was run again.
#[derive(Clone, Debug, Default)]
pub struct Reproduction {
    runs: u32,
    pub failures: u32,
    /// The files of the first operation at which two runs differed. `None` if all runs were identical, and
    /// empty if they differed only in the program's answers.
    difference: Option<Vec<String>>,
    /// The explanation of the last run that failed.
    pub explanation: Option<Explanation>,
}

impl Reproduction {
    /// Whether every run failed, with identical events. This is also true if there was no time for any run.
    pub const fn is_exact(&self) -> bool {
        self.difference.is_none() && self.failures == self.runs
    }

    /// Whether fewer than half of the runs failed.
    const fn is_rare(&self) -> bool {
        self.failures * 2 < self.runs
    }
}

impl fmt::Display for Reproduction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "failed again in {} of {} runs", self.failures, self.runs)?;
        match &self.difference {
            None => Ok(()),
            Some(files) if files.is_empty() => write!(f, ", which differ in the program's answers"),
            Some(files) => write!(f, ", which first differ at an operation on {}", files.join(" or ")),
        }
    }
}

/// Shrinks `plan`. `recording` is of the run that found the failure. Without it, the plan is first
/// run until it fails.
pub fn shrink(
    plan: &Plan,
    invariant: &str,
    recording: Option<Arc<Recording>>,
    runner: &mut dyn Runner,
    run_settings: &RunSettings,
) -> Result<(Shrunk, Reproduction), ShrinkError> {
    let recording = match recording {
        Some(recording) => recording,
        None => Arc::new(record_failure(plan, invariant, run_settings)?),
    };
    // Each candidate that keeps an excuse takes two runs, and the time may end before the excuse is gone.
    if let Some(unexcused) = plan_without_excuses(plan, &recording.outcome)
        && let Ok(shrunk) = shrink(&unexcused, invariant, None, runner, run_settings)
    {
        return Ok(shrunk);
    }
    let observed = CandidateResult::of(&recording.outcome, invariant);
    if let Some(cut) = observed.cut {
        return Err(ShrinkError::Cut(cut));
    }
    let not_violated = || ShrinkError::NotBroken { invariant: invariant.to_owned() };
    let hints = recording.explanations.get(invariant).ok_or_else(not_violated)?.hints();
    let mut hurried =
        HurriedRunner { inner: runner, observed: observed.broken.clone().ok_or_else(not_violated)? };
    let mut first_attempt =
        shrink_with_hints(plan, invariant, &mut hurried, observed.clone(), hints).ok_or_else(not_violated)?;
    let first_reproduction = measure_reproduction(&mut first_attempt, run_settings)?;
    // A candidate can fail by luck, which leads the first attempt to plans that rarely fail. The second
    // attempt avoids that, but is futile without time left.
    let ran_out_of_time = !first_attempt.one_minimal;
    if !first_reproduction.is_rare() || ran_out_of_time {
        return Ok((first_attempt, first_reproduction));
    }
    let mut second_attempt =
        shrink_with_hints(plan, invariant, &mut RetryingRunner { inner: runner }, observed, hints)
            .ok_or_else(not_violated)?;
    second_attempt.runs += first_attempt.runs;
    let second_reproduction = measure_reproduction(&mut second_attempt, run_settings)?;
    Ok(if second_reproduction.failures > first_reproduction.failures {
        (second_attempt, second_reproduction)
    } else {
        (first_attempt, first_reproduction)
    })
}

/// Runs a plan until it violates the invariant or is stopped early, at most [`SAMPLE_RUNS`] times.
fn record_failure(plan: &Plan, invariant: &str, run_settings: &RunSettings) -> Result<Recording, RunError> {
    let mut recording = Recording::of(plan, run_settings)?;
    for _ in 1..SAMPLE_RUNS {
        let has_passed = !recording.explanations.contains_key(invariant) && recording.outcome.cut.is_none();
        if has_passed && !signals::is_interrupted() {
            recording = Recording::of(plan, run_settings)?;
        }
    }
    Ok(recording)
}

/// Runs a shrunk plan several times. Stores the fingerprint and the violation of the last failing run in
/// `shrunk`.
fn measure_reproduction(shrunk: &mut Shrunk, run_settings: &RunSettings) -> Result<Reproduction, RunError> {
    let mut reproduction = Reproduction::default();
    // If the time ran out before the plan got any smaller, there is no result to measure.
    let is_same_size = shrunk.from == shrunk.to;
    let ran_out_of_time = !shrunk.one_minimal;
    if is_same_size && ran_out_of_time {
        return Ok(reproduction);
    }
    let mut first_run: Option<([u8; 32], OperationLog)> = None;
    while reproduction.runs < SAMPLE_RUNS {
        let Recording { outcome, mut explanations, operations: log, .. } =
            Recording::of(&shrunk.plan, run_settings)?;
        // The run that shrinking accepted counts as the first of two identical ones.
        let is_repeated = reproduction.runs > 0 || outcome.fingerprint == shrunk.fingerprint;
        reproduction.runs += 1;
        shrunk.runs += 1;
        if let Some(violation) = CandidateResult::of(&outcome, shrunk.violation.invariant).broken {
            reproduction.failures += 1;
            reproduction.explanation = explanations.remove(violation.invariant);
            shrunk.violation = violation;
            shrunk.fingerprint = outcome.fingerprint;
        }
        match &first_run {
            None => first_run = Some((outcome.fingerprint, log)),
            Some((fingerprint, first_log)) if *fingerprint != outcome.fingerprint => {
                reproduction.difference.get_or_insert_with(|| first_log.first_differing_files(&log));
            }
            Some(_) => {}
        }
        if is_repeated && (reproduction.is_exact() || signals::is_interrupted()) {
            break;
        }
    }
    if let Some(explanation) = &mut reproduction.explanation
        && ran_out_of_time
        && !signals::is_interrupted()
    {
        explanation.test_cause_of_unfinished(&shrunk.plan, shrunk.violation.invariant, run_settings);
    }
    if let Some(explanation) = &mut reproduction.explanation
        && !signals::is_interrupted()
    {
        explanation.test_forgetting(&shrunk.plan, run_settings);
    }
    Ok(reproduction)
}

/// Runs each candidate with no longer a wait for effects than the observed violation needs.
struct HurriedRunner<'r> {
    inner: &'r mut dyn Runner,
    observed: Violation,
}

impl Runner for HurriedRunner<'_> {
    fn first_broken(
        &mut self,
        invariant: &str,
        plans: &mut Plans<'_>,
    ) -> Result<Option<(usize, CandidateResult)>, OutOfTime> {
        let plans: Vec<Plan> = plans.map(|plan| with_short_wait(plan, &self.observed)).collect();
        self.inner.first_broken(invariant, &mut plans.into_iter())
    }

    fn run(&mut self, invariant: &str, plan: &Plan) -> Result<CandidateResult, RunError> {
        self.inner.run(invariant, plan)
    }

    fn at(&mut self, smallest: &Plan, runs: u64) {
        self.inner.at(smallest, runs);
    }
}

/// Accepts a candidate only if it fails [`REQUIRED_FAILURES`] times in a row.
struct RetryingRunner<'r> {
    inner: &'r mut dyn Runner,
}

impl RetryingRunner<'_> {
    /// Whether a plan that has failed once also fails in all the remaining runs.
    fn keeps_failing(&mut self, invariant: &str, plan: &Plan) -> Result<bool, OutOfTime> {
        for _ in 1..REQUIRED_FAILURES {
            if self.inner.first_broken(invariant, &mut std::iter::once(plan.clone()))?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Runner for RetryingRunner<'_> {
    /// The index and result of the first plan that keeps violating `invariant`.
    fn first_broken(
        &mut self,
        invariant: &str,
        plans: &mut Plans<'_>,
    ) -> Result<Option<(usize, CandidateResult)>, OutOfTime> {
        let plans: Vec<Plan> = plans.collect();
        let mut start = 0;
        loop {
            let remaining = Vec::from(&plans[start..]);
            let Some((offset, result)) = self.inner.first_broken(invariant, &mut remaining.into_iter())?
            else {
                return Ok(None);
            };
            if self.keeps_failing(invariant, &plans[start + offset])? {
                return Ok(Some((start + offset, result)));
            }
            start += offset + 1;
        }
    }

    fn run(&mut self, invariant: &str, plan: &Plan) -> Result<CandidateResult, RunError> {
        self.inner.run(invariant, plan)
    }

    fn at(&mut self, smallest: &Plan, runs: u64) {
        self.inner.at(smallest, runs);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_sim::plan::Crypto;
    use groundhog_sim::protections::streams::benchmark_plans;
    use groundhog_sim::units::SimTime;

    /// The plan with schedule seed N fails in its first N runs, and then passes.
    struct FlakyRunner {
        runs_by_seed: [u64; 5],
    }

    impl Runner for FlakyRunner {
        fn first_broken(
            &mut self,
            _: &str,
            plans: &mut Plans<'_>,
        ) -> Result<Option<(usize, CandidateResult)>, OutOfTime> {
            for (index, plan) in plans.enumerate() {
                let runs = &mut self.runs_by_seed[plan.schedule_seed as usize];
                *runs += 1;
                if *runs <= plan.schedule_seed {
                    // Returning `Some` reports the failure. Nothing reads the fields of the result.
                    let began = Default::default();
                    let result = CandidateResult {
                        fingerprint: [0; 32],
                        broken: None,
                        began,
                        covered: SimTime(0),
                        cut: None,
                    };
                    return Ok(Some((index, result)));
                }
            }
            Ok(None)
        }

        fn run(&mut self, _: &str, _: &Plan) -> Result<CandidateResult, RunError> {
            unreachable!("only candidates are run")
        }
    }

    #[test]
    fn the_second_attempt_skips_candidates_that_fail_by_luck() {
        // Any plan will do, because the runner reads only its schedule seed.
        let plan = benchmark_plans::admissions(9, 1, Crypto::KeyedHash);
        let mut plans = (0..5).map(move |schedule_seed| Plan { schedule_seed, ..plan.clone() });
        let mut runner = FlakyRunner { runs_by_seed: [0; 5] };
        let found = RetryingRunner { inner: &mut runner }.first_broken("any", &mut plans).unwrap();
        // Plans 0 to 2 are each run until they pass. Plan 3 is the first to fail three times, so plan 4 never
        // runs.
        assert_eq!(found.map(|(index, _)| index), Some(3));
        assert_eq!(runner.runs_by_seed, [1, 2, 3, 3, 0]);
    }
}
