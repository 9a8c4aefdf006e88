//! Tests shrinking on a small plan with the injected bug `early-release`, which violates `commit/release`.

use super::{Budget, CandidateRunner, Criterion, ShrunkPlan, shrink};
use crate::process::clock::Instant;
use groundhog_core::explore::shrink::{OutOfTime, Runner, ShrinkError};
use groundhog_sim::plan::{Crypto, Plan};
use groundhog_sim::protections::streams::benchmark_plans;
use std::sync::Arc;
use std::time::Duration;

const INVARIANT: &str = "commit/release";

/// A plan without faults or bugs, in which each action sends one message.
fn passing_plan(action_count: usize) -> Plan {
    // `admissions` needs at least nine nodes.
    let mut plan = benchmark_plans::admissions(9, 1, Crypto::KeyedHash);
    plan.actions.truncate(action_count);
    plan
}

/// Shrinks a plan of six actions whose injected bug violates [`INVARIANT`]. `fingerprint` is that of the run
/// that found the failure, if there was one. The shrinker's own run of the plan must match it.
fn shrink_buggy_plan(fingerprint: Option<[u8; 32]>, time: Duration) -> Result<ShrunkPlan, ShrinkError> {
    let mut plan = passing_plan(6);
    plan.bugs.push("early-release".to_owned());
    let budget = Budget { time, jobs: 2, max_polls: 10_000_000, shows_progress: false };
    shrink(&plan, INVARIANT, fingerprint, &budget, &|| unreachable!("every run ends"))
}

#[test]
fn a_plan_shrinks_to_a_minimal_case_unless_time_has_run_out() {
    let minimal = shrink_buggy_plan(None, Duration::from_secs(600)).expect("it shrinks");
    assert!(minimal.shrunk.one_minimal && minimal.defect.is_none());
    // The bug returns a result before its batch is durable. One message between two nodes shows that.
    assert_eq!((minimal.shrunk.to.actions, minimal.shrunk.to.nodes), (1, 2), "{:?}", minimal.shrunk.plan);
    let unshrunk = shrink_buggy_plan(None, Duration::ZERO).expect("the plan violates the invariant");
    assert_eq!((unshrunk.shrunk.to, unshrunk.shrunk.one_minimal), (unshrunk.shrunk.from, false));
}

#[test]
fn a_changed_fingerprint_is_reported_as_nondeterminism() {
    // No real run has this fingerprint.
    let error = shrink_buggy_plan(Some([9; 32]), Duration::from_secs(600)).expect_err("no run has it");
    let ShrinkError::Flaky(flaky) = &error else { panic!("{error}") };
    // The shrinker's run violates the invariant again, but its fingerprint is not the given one (`first`).
    assert!(flaky.broke_again && flaky.first == [9; 32], "{error}");
    assert!(error.to_string().starts_with("not deterministic"), "{error}");
}

/// `first_broken` runs several candidates in parallel. It must return the first in the list that violates the
/// invariant, whichever of them finishes first.
#[test]
fn the_first_candidate_in_order_wins_on_any_number_of_cores_and_none_after_the_deadline() {
    // A short plan that passes, and the same plan with a bug that violates `commit/release`.
    let passing = passing_plan(2);
    let mut buggy = passing.clone();
    buggy.bugs.push("early-release".to_owned());
    let plans = [passing, buggy];
    const PASSING: usize = 0;
    const BUGGY: usize = 1;
    // The plan and schedule seed of each candidate. The first buggy one has index 2.
    let runs = [(PASSING, 1), (PASSING, 2), (BUGGY, 3), (PASSING, 4), (BUGGY, 5), (BUGGY, 6)];
    let plan = |(index, schedule_seed): (usize, u64)| Plan { schedule_seed, ..plans[index].clone() };
    let batch = || runs.into_iter().map(plan);
    for jobs in [1, 2, 5] {
        let runner = |time| CandidateRunner {
            jobs,
            deadline: Instant::now() + time,
            stop: Arc::default(),
            max_polls: 1_000_000,
            candidate_polls: 1_000_000,
            progress: &|_, _| (),
            defect: None,
            criterion: Criterion::VIOLATION,
            needs_retries: None,
        };
        let mut in_time = runner(Duration::from_secs(600));
        let found = in_time.first_broken("commit/release", &mut batch()).expect("there is time");
        let (candidate_index, result) = found.expect("the injected bug shows");
        assert_eq!(
            (candidate_index, result.broken.map(|broken| broken.invariant)),
            (2, Some("commit/release"))
        );
        // No candidate violates this other invariant.
        assert_eq!(in_time.first_broken("streams/one-digest", &mut batch()), Ok(None));
        assert_eq!(runner(Duration::ZERO).first_broken("commit/release", &mut batch()), Err(OutOfTime));
    }
}
