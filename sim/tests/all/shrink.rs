//! Tests the shrinker with a fake runner, whose invariants are predicates on the plan.
//!
//! Each test defines `violates`, which returns the invariant that a plan violates, and checks what the
//! shrinker reduces [`large_plan`] to. No simulation runs. A result is *one-minimal* if removing any single
//! action or fault loses the violation.

use crate::support::{crash_of, open_ended_fault};
use groundhog_core::explore::SCHEDULE_SEEDS;
use groundhog_core::explore::shrink::{
    CandidateResult, Flaky, Hints, OutOfTime, Plans, Runner, ShrinkError, Shrunk, Size, Stage, shrink,
    shrink_with_hints,
};
use groundhog_core::plan::fault::clock::ClockFault;
use groundhog_core::plan::fault::{Death, Fault, FaultKind};
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::{Action, Crypto, Plan};
use groundhog_sim::protections::streams::benchmark_plans;
use groundhog_sim::run::RunError;
use groundhog_sim::units::{FaultId, NodeId, SimTime};
use groundhog_streams::workload::acts::Act;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::assert_matches;
use std::collections::BTreeSet;

const INVARIANT: &str = "streams/at-most-once";
const OTHER_INVARIANT: &str = "streams/honest";
const ACTION_COUNT: usize = 24;
const ORIGINAL_SCHEDULE_SEED: u64 = 7_777;

/// A runner that asks `violates` which invariant a plan violates, instead of running it.
struct FakeRunner<'f> {
    violates: &'f dyn Fn(&Plan) -> Option<&'static str>,
    /// The byte that fills the fingerprint, given the plan and the number of runs so far.
    fingerprint: &'f dyn Fn(&Plan, u64) -> u8,
    runs: u64,
    /// The number of runs after which the deadline has passed.
    run_limit: u64,
    /// Whether violations occur at the very end of a run, rather than in its middle.
    violates_at_end: bool,
}

impl<'f> FakeRunner<'f> {
    fn new(violates: &'f dyn Fn(&Plan) -> Option<&'static str>) -> Self {
        Self { violates, fingerprint: &|_, _| 1, runs: 0, run_limit: u64::MAX, violates_at_end: false }
    }

    fn fake_run(&mut self, invariant: &str, plan: &Plan) -> CandidateResult {
        assert!(plan.check().is_ok(), "only plans are run: {:?}", plan.check());
        self.runs += 1;
        let at = SimTime::from_us(if self.violates_at_end { plan.end_us } else { plan.end_us / 2 });
        let violation = |invariant| Violation { invariant, at, node: None, saw: "twice".to_owned() };
        CandidateResult {
            fingerprint: [(self.fingerprint)(plan, self.runs); 32],
            broken: (self.violates)(plan).filter(|broken| *broken == invariant).map(violation),
            began: plan.faults.iter().map(|fault| (fault.id, SimTime(1))).collect(),
            covered: SimTime::from_us(plan.end_us),
            cut: None,
        }
    }
}

impl Runner for FakeRunner<'_> {
    fn first_broken(
        &mut self,
        invariant: &str,
        plans: &mut Plans<'_>,
    ) -> Result<Option<(usize, CandidateResult)>, OutOfTime> {
        for (number, plan) in plans.enumerate() {
            if self.runs >= self.run_limit {
                return Err(OutOfTime);
            }
            let result = self.fake_run(invariant, &plan);
            if result.breaks() {
                return Ok(Some((number, result)));
            }
        }
        Ok(None)
    }

    fn run(&mut self, invariant: &str, plan: &Plan) -> Result<CandidateResult, RunError> {
        Ok(self.fake_run(invariant, plan))
    }
}

/// 24 bursts among nine nodes, and eight crashes.
fn large_plan() -> Plan {
    let nodes = 9;
    let mut plan = benchmark_plans::admissions(nodes, 3, Crypto::Ed25519);
    plan.actions.truncate(ACTION_COUNT);
    plan.schedule_seed = ORIGINAL_SCHEDULE_SEED;
    plan.quiesce_us = plan.end_us / 2;
    for id in 0..8 {
        let node = NodeId(id % nodes);
        let kind = crash_of(node, Death::Power, 4_321);
        plan.faults.push(open_ended_fault(FaultId(id.into()), 1_000 * u64::from(id), kind));
    }
    plan
}

fn action_ids(plan: &Plan) -> Vec<u32> {
    plan.actions.iter().map(|action| action.id.0).collect()
}

fn fault_ids(plan: &Plan) -> Vec<u32> {
    plan.faults.iter().map(|fault| fault.id.0).collect()
}

fn has_actions(plan: &Plan, ids: &[u32]) -> bool {
    let present = action_ids(plan);
    ids.iter().all(|id| present.contains(id))
}

fn has_faults(plan: &Plan, ids: &[u32]) -> bool {
    let present = fault_ids(plan);
    ids.iter().all(|id| present.contains(id))
}

/// Asserts that the plan has exactly the actions with these ids, and no faults.
#[track_caller]
fn assert_only_actions(plan: &Plan, ids: &[u32]) {
    assert_eq!(action_ids(plan), ids);
    assert!(plan.faults.is_empty(), "{:?}", plan.faults);
}

fn shrink_large_plan(violates: &dyn Fn(&Plan) -> Option<&'static str>) -> Shrunk {
    shrink(&large_plan(), INVARIANT, &mut FakeRunner::new(violates), None).expect("it shrinks")
}

#[test]
fn only_what_the_violation_needs_is_kept() {
    let shrunk = shrink_large_plan(&|plan| {
        (has_actions(plan, &[3, 7]) && has_faults(plan, &[2])).then_some(INVARIANT)
    });
    assert_eq!(action_ids(&shrunk.plan), [3, 7]);
    assert_eq!(fault_ids(&shrunk.plan), [2]);
    assert!(shrunk.one_minimal);
    assert_eq!((shrunk.from.actions, shrunk.from.faults, shrunk.from.nodes), (24, 8, 9));
    assert_eq!((shrunk.to.actions, shrunk.to.faults, shrunk.to.messages), (2, 1, 2));
    // Both bursts and the crash fit on one pair of nodes, and all other settings return to their defaults.
    assert_eq!((shrunk.to.nodes, shrunk.plan.links.len()), (2, 1));
    assert_eq!((shrunk.plan.crypto, shrunk.plan.schedule_seed), (Crypto::KeyedHash, 0));
    assert!(matches!(shrunk.plan.faults[0].kind, FaultKind::Crash { death: Death::Process, down_us: 0, .. }));
    assert!(shrunk.to.covered_us <= 1, "{:?}", shrunk.to);
}

#[test]
fn ids_are_renumbered_if_the_violation_does_not_depend_on_them() {
    let shrunk = shrink_large_plan(&|plan| (plan.actions.len() >= 2).then_some(INVARIANT));
    assert_only_actions(&shrunk.plan, &[0, 1]);
}

#[test]
fn a_failure_of_another_invariant_is_not_accepted() {
    let violates = |plan: &Plan| {
        let invariant = if has_actions(plan, &[3, 7]) { INVARIANT } else { OTHER_INVARIANT };
        Some(invariant)
    };
    let shrunk = shrink_large_plan(&violates);
    assert_only_actions(&shrunk.plan, &[3, 7]);
    assert_eq!(shrunk.violation.invariant, INVARIANT);
}

#[test]
fn other_schedule_seeds_are_tried_to_keep_the_violation() {
    let violates = |plan: &Plan| {
        let is_original = plan.actions.len() == ACTION_COUNT && plan.schedule_seed == ORIGINAL_SCHEDULE_SEED;
        (is_original || (has_actions(plan, &[5]) && plan.schedule_seed == 11)).then_some(INVARIANT)
    };
    let shrunk = shrink_large_plan(&violates);
    assert_only_actions(&shrunk.plan, &[5]);
    assert_eq!(shrunk.plan.schedule_seed, 11);
}

#[test]
fn no_more_schedules_are_tried_than_allowed() {
    let first_untried_seed = SCHEDULE_SEEDS as u64;
    let violates = |plan: &Plan| {
        let is_original = plan.actions.len() == ACTION_COUNT;
        (is_original || plan.schedule_seed == first_untried_seed).then_some(INVARIANT)
    };
    let shrunk = shrink_large_plan(&violates);
    assert_eq!(shrunk.to.actions, 24);
    assert!(shrunk.one_minimal, "under every schedule seed that was tried");
}

#[test]
fn at_the_deadline_the_best_plan_so_far_is_returned_as_not_minimal() {
    let violates = |plan: &Plan| (has_actions(plan, &[3, 7]) && has_faults(plan, &[2])).then_some(INVARIANT);
    let mut sizes = BTreeSet::new();
    for run_limit in [0, 5, 12, 40, 10_000_000] {
        let mut runner = FakeRunner { run_limit, ..FakeRunner::new(&violates) };
        let shrunk = shrink(&large_plan(), INVARIANT, &mut runner, None).expect("it shrinks");
        assert!(has_actions(&shrunk.plan, &[3, 7]) && has_faults(&shrunk.plan, &[2]));
        assert_eq!(shrunk.one_minimal, run_limit == 10_000_000, "{run_limit}");
        sizes.insert(shrunk.to.actions + shrunk.to.faults);
    }
    // The sizes range from the original 24 actions and 8 faults down to the 3 items that are needed.
    assert!(sizes.len() > 2 && sizes.contains(&32) && sizes.contains(&3), "{sizes:?}");
}

#[test]
fn a_passing_plan_cannot_be_shrunk() {
    let mut runner = FakeRunner::new(&|_| Some(OTHER_INVARIANT));
    let error = shrink(&large_plan(), INVARIANT, &mut runner, None).unwrap_err();
    assert_matches!(&error, ShrinkError::NotBroken { invariant } if invariant == INVARIANT);
    assert_eq!(runner.runs, 1);
}

/// Shrinks [`large_plan`], and returns the report that it is not deterministic. `fingerprint` is that of an
/// earlier run.
fn expect_flaky(runner: &mut FakeRunner<'_>, fingerprint: Option<[u8; 32]>) -> Flaky {
    match shrink(&large_plan(), INVARIANT, runner, fingerprint) {
        Err(ShrinkError::Flaky(flaky)) => *flaky,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_plan_whose_second_run_differs_is_reported_as_flaky() {
    let always = |_: &Plan| Some(INVARIANT);
    let differs_each_run = |_: &Plan, run: u64| run as u8;
    let flaky =
        expect_flaky(&mut FakeRunner { fingerprint: &differs_each_run, ..FakeRunner::new(&always) }, None);
    assert_eq!((flaky.stage, flaky.first, flaky.again), (Stage::Original, [1; 32], [2; 32]));
    let message = ShrinkError::Flaky(Box::new(flaky)).to_string();
    assert!(message.contains(&"01".repeat(32)) && message.contains(&"02".repeat(32)), "{message}");
    assert!(message.starts_with("not deterministic: the plan gave"), "{message}");

    let flaky = expect_flaky(&mut FakeRunner::new(&always), Some([9; 32]));
    assert_eq!((flaky.first, flaky.again, flaky.broke_again), ([9; 32], [1; 32], true));

    let flaky = expect_flaky(&mut FakeRunner::new(&|_| None), Some([1; 32]));
    assert_eq!((flaky.broke_first, flaky.broke_again), (true, false), "the same run, and another verdict");
}

#[test]
fn a_shrunk_plan_that_does_not_reproduce_is_reported_as_flaky() {
    let always = |_: &Plan| Some(INVARIANT);
    let small_differs = |plan: &Plan, run: u64| if plan.actions.len() < ACTION_COUNT { run as u8 } else { 1 };
    let flaky =
        expect_flaky(&mut FakeRunner { fingerprint: &small_differs, ..FakeRunner::new(&always) }, None);
    assert_eq!(flaky.stage, Stage::Shrunk);
    assert_ne!(flaky.first, flaky.again);
}

#[test]
fn a_violation_that_occurs_without_the_bug_is_a_different_failure() {
    let buggy = Plan { bugs: vec!["early-release".to_owned()], ..large_plan() };
    // Without the injected bug, the invariant is also violated once action 3 is removed.
    let violates = |plan: &Plan| {
        let fails_without_bug = !has_actions(plan, &[3]);
        (fails_without_bug || !plan.bugs.is_empty()).then_some(INVARIANT)
    };
    let shrunk = shrink(&buggy, INVARIANT, &mut FakeRunner::new(&violates), None).expect("it shrinks");
    assert_only_actions(&shrunk.plan, &[3]);
    assert_eq!((shrunk.plan.bugs.len(), shrunk.holds_without_bugs), (1, Some(true)));

    // Without the injected bug, the invariant is violated once any action is removed. That is a different
    // failure too.
    let violates =
        |plan: &Plan| (!plan.bugs.is_empty() || plan.actions.len() < ACTION_COUNT).then_some(INVARIANT);
    let shrunk = shrink(&buggy, INVARIANT, &mut FakeRunner::new(&violates), None).expect("it shrinks");
    assert_eq!((shrunk.to.actions, shrunk.plan.bugs.len()), (24, 1));

    let always = |_: &Plan| Some(INVARIANT);
    let shrunk = shrink(&buggy, INVARIANT, &mut FakeRunner::new(&always), None).expect("it shrinks");
    assert_eq!((shrunk.plan.bugs.len(), shrunk.holds_without_bugs), (0, None));
}

#[test]
fn a_violation_at_the_end_of_the_run_keeps_the_time_after_quiescence() {
    let violates = |plan: &Plan| has_actions(plan, &[3]).then_some(INVARIANT);
    let original = large_plan();
    let new_runner = || FakeRunner { violates_at_end: true, ..FakeRunner::new(&violates) };
    let shrunk = shrink(&original, INVARIANT, &mut new_runner(), None).expect("it shrinks").plan;
    assert!(shrunk.end_us - shrunk.quiesce_us >= original.end_us - original.quiesce_us);
    assert_only_actions(&shrunk, &[3]);

    // The run of an external program ends at its violation, which does not make that depend on the end.
    let mut runner = new_runner();
    let observed = runner.run(INVARIANT, &original).expect("it runs");
    let mut hints = Hints::default();
    hints.may_end_early = true;
    let shrunk =
        shrink_with_hints(&original, INVARIANT, &mut runner, observed, &hints).expect("it shrinks").plan;
    assert!(shrunk.end_us - shrunk.quiesce_us < original.end_us - original.quiesce_us);
}

#[test]
fn bursts_of_one_pair_are_merged_if_the_violation_remains() {
    let messages = |plan: &Plan| {
        let sent = plan.actions.iter().map(|action| action.act.common().count);
        sent.sum::<u64>()
    };
    let shrunk = shrink_large_plan(&|plan| (messages(plan) >= 5).then_some(INVARIANT));
    assert_eq!((shrunk.to.actions, shrunk.to.messages), (1, 5));
}

#[test]
fn bursts_are_merged_even_if_the_merged_burst_needs_more_time() {
    let violates = |plan: &Plan| {
        let has_time = match plan.actions.len() {
            0 => false,
            1 => Size::of(plan).messages >= 2 && (150_000..250_000).contains(&plan.end_us),
            _ => plan.end_us >= 100_000,
        };
        (has_time && has_actions(plan, &[0])).then_some(INVARIANT)
    };
    assert_eq!(shrink_large_plan(&violates).to.actions, 1);
}

/// The first pass keeps actions 0 to 3. Only a pass in the opposite order finds that action 20 is enough.
#[test]
fn a_large_result_is_retried_in_the_opposite_order() {
    let violates =
        |plan: &Plan| (has_actions(plan, &[0, 1, 2, 3]) || has_actions(plan, &[20])).then_some(INVARIANT);
    assert_only_actions(&shrink_large_plan(&violates).plan, &[20]);
}

#[test]
fn a_retry_that_does_worse_is_discarded() {
    let violates = |plan: &Plan| {
        (has_actions(plan, &[0, 1, 2, 3]) || has_actions(plan, &[18, 19, 20, 21, 22])).then_some(INVARIANT)
    };
    assert_only_actions(&shrink_large_plan(&violates).plan, &[0, 1, 2, 3]);
}

#[test]
fn a_long_burst_is_minimised_exactly_in_few_runs() {
    for (needed, max_runs) in [(737, 400), (16_385, 150)] {
        let mut long = large_plan();
        long.actions.truncate(1);
        long.actions[0].act.change(|act: &mut serde_json::Value| act["count"] = 19_161.into());
        let violates = |plan: &Plan| (Size::of(plan).messages >= needed).then_some(INVARIANT);
        let shrunk = shrink(&long, INVARIANT, &mut FakeRunner::new(&violates), None).expect("it shrinks");
        assert_eq!((shrunk.to.messages, shrunk.one_minimal), (needed, true));
        assert!(shrunk.runs <= max_runs, "{} runs for {needed} messages", shrunk.runs);
    }
}

#[test]
fn the_result_needs_its_injected_bug_at_any_deadline() {
    let buggy = Plan { bugs: vec!["early-release".to_owned()], ..large_plan() };
    let violates = |plan: &Plan| (!has_actions(plan, &[3]) || !plan.bugs.is_empty()).then_some(INVARIANT);
    for run_limit in 3..20 {
        let shrunk =
            shrink(&buggy, INVARIANT, &mut FakeRunner { run_limit, ..FakeRunner::new(&violates) }, None);
        assert!(has_actions(&shrunk.expect("it shrinks").plan, &[3]), "after {run_limit} runs");
    }
}

#[test]
fn a_burst_loses_the_messages_that_came_too_early() {
    let mut late = large_plan();
    late.actions[0].act.change(|act: &mut Act| {
        let Act::Send(burst) = act else { panic!("{act:?}") };
        burst.count = 20;
        burst.every_us = 50;
    });
    // The receiver is ready 700 us after the burst begins.
    let ready_us = late.actions[0].at_us + 700;
    let violates = |plan: &Plan| {
        let is_late = |action: &Action| {
            let count = action.act.common().count;
            let every_us = action.act.common().every_us;
            action.id.0 == 0 && action.at_us + (count - 1) * every_us >= ready_us
        };
        plan.actions.iter().any(is_late).then_some(INVARIANT)
    };
    let shrunk = shrink(&late, INVARIANT, &mut FakeRunner::new(&violates), None).expect("it shrinks");
    assert_eq!((shrunk.to.actions, shrunk.to.messages), (1, 1), "{}", shrunk.plan.to_json());
}

#[test]
fn shrinking_keeps_clock_errors_within_the_tolerance() {
    let mut skewed = large_plan();
    let step = |id, by_ms| {
        let kind = FaultKind::Clock { node: NodeId(1), fault: ClockFault::Step { by_ms } };
        open_ended_fault(FaultId(id), u64::from(id), kind)
    };
    skewed.faults = vec![step(1, 2_000), step(2, -2_000), step(3, 2_000)];
    // Without the second step the clock is wrong by four seconds, beyond the tolerance of three.
    let violates = |plan: &Plan| has_faults(plan, &[1, 3]).then_some(INVARIANT);
    let shrunk = shrink(&skewed, INVARIANT, &mut FakeRunner::new(&violates), None).expect("it shrinks");
    let by_ms = |fault: &Fault| match fault.kind {
        FaultKind::Clock { fault: ClockFault::Step { by_ms }, .. } => by_ms,
        _ => 0,
    };
    let total_error_ms: i64 = shrunk.plan.faults.iter().map(by_ms).sum::<i64>().abs();
    assert!(total_error_ms <= 3_000, "{:?}", shrunk.plan.faults);
}

/// The violation is monotone: it occurs if the plan contains every item of any one of `causes`. Items 0
/// to 23 are the actions, and 24 to 31 the faults.
fn assert_monotone_violations_shrink(cases: u32) {
    let config = ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    proptest!(config, |(
        causes in proptest::collection::vec(proptest::collection::btree_set(0u32..32, 1..7), 1..4)
    )| {
        let present = |plan: &Plan| -> BTreeSet<u32> {
            let faults = fault_ids(plan).into_iter().map(|id| ACTION_COUNT as u32 + id);
            action_ids(plan).into_iter().chain(faults).collect()
        };
        let violates = |plan: &Plan| {
            let present = present(plan);
            causes.iter().any(|cause| cause.is_subset(&present)).then_some(INVARIANT)
        };
        let shrunk = shrink_large_plan(&violates);
        prop_assert!(shrunk.one_minimal);
        let remaining = present(&shrunk.plan);
        prop_assert!(causes.iter().any(|cause| cause.is_subset(&remaining)));
        for item in &remaining {
            let mut fewer = remaining.clone();
            fewer.remove(item);
            prop_assert!(!causes.iter().any(|cause| cause.is_subset(&fewer)), "{item} can be left out of {remaining:?}");
        }
    });
}

#[test]
fn a_monotone_violation_shrinks_to_a_one_minimal_plan() {
    assert_monotone_violations_shrink(12);
}

#[test]
#[ignore = "exhaustive: tries 64 cases"]
fn exhaustive_many_monotone_violations_shrink_to_one_minimal_plans() {
    assert_monotone_violations_shrink(64);
}
