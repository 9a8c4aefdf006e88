//! Tests the shrinker with a fake runner, whose invariants are predicates on the plan.

use groundhog_sim::explore::shrink::*;
use groundhog_sim::outcome::Violation;
use groundhog_sim::plan::{Action, Crypto, Death, Fault, FaultKind, Plan, When};
use groundhog_sim::protections::streams::Act;
use groundhog_sim::protections::streams::workload::benchmark_plans;
use groundhog_sim::run::RunError;
use groundhog_sim::units::{FaultId, NodeId, SimTime};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::collections::BTreeSet;

const INVARIANT: &str = "streams/at-most-once";
const OTHER: &str = "streams/honest";

/// A runner that asks `violates` which invariant a plan violates, instead of running it.
struct FakeRunner<'f> {
    violates: &'f dyn Fn(&Plan) -> Option<&'static str>,
    fingerprint: &'f dyn Fn(&Plan, u64) -> u8,
    runs: u64,
    run_limit: u64,
}

impl<'f> FakeRunner<'f> {
    fn new(violates: &'f dyn Fn(&Plan) -> Option<&'static str>) -> Self {
        Self { violates, fingerprint: &|_, _| 1, runs: 0, run_limit: u64::MAX }
    }

    fn seen(&mut self, invariant: &str, plan: &Plan) -> CandidateResult {
        assert!(plan.check().is_ok(), "only plans are run: {:?}", plan.check());
        self.runs += 1;
        let at = SimTime::from_us(plan.end_us / 2);
        let saw = |invariant| Violation { invariant, at, node: None, saw: "twice".to_owned() };
        CandidateResult {
            fingerprint: [(self.fingerprint)(plan, self.runs); 32],
            broken: (self.violates)(plan).filter(|broken| *broken == invariant).map(saw),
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
            let seen = self.seen(invariant, &plan);
            if seen.breaks() {
                return Ok(Some((number, seen)));
            }
        }
        Ok(None)
    }

    fn run(&mut self, invariant: &str, plan: &Plan) -> Result<CandidateResult, RunError> {
        Ok(self.seen(invariant, plan))
    }
}

/// 24 bursts among nine nodes, and eight crashes.
fn plan() -> Plan {
    let mut plan = benchmark_plans::admissions(9, 3, Crypto::Ed25519);
    plan.actions.truncate(24);
    plan.schedule_seed = 7_777;
    plan.quiesce_us = plan.end_us / 2;
    for id in 0..8 {
        let node = NodeId(id % 9);
        let at = When::Time { us: 1_000 * u64::from(id) };
        let kind = FaultKind::Crash { node, death: Death::Power, down_us: 4_321, survivors: None };
        plan.faults.push(Fault { id: FaultId(id.into()), at, until_us: None, kind });
    }
    plan
}

fn ids(plan: &Plan) -> (Vec<u32>, Vec<u32>) {
    let actions = plan.actions.iter().map(|action| action.id.0);
    let faults = plan.faults.iter().map(|fault| fault.id.0);
    (actions.collect(), faults.collect())
}

fn has(plan: &Plan, actions: &[u32], faults: &[u32]) -> bool {
    let (present, faulty) = ids(plan);
    actions.iter().all(|id| present.contains(id)) && faults.iter().all(|id| faulty.contains(id))
}

fn shrunk(violates: &dyn Fn(&Plan) -> Option<&'static str>) -> Shrunk {
    shrink(&plan(), INVARIANT, &mut FakeRunner::new(violates), None).expect("it shrinks")
}

#[test]
fn only_what_the_violation_needs_is_kept() {
    let shrunk = shrunk(&|plan| has(plan, &[3, 7], &[2]).then_some(INVARIANT));
    assert_eq!(ids(&shrunk.plan), (vec![3, 7], vec![2]));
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
    let shrunk = shrunk(&|plan| (plan.actions.len() >= 2).then_some(INVARIANT));
    assert_eq!(ids(&shrunk.plan), (vec![0, 1], vec![]));
}

#[test]
fn a_failure_of_another_invariant_is_not_accepted() {
    let violates = |plan: &Plan| {
        let invariant = if has(plan, &[3, 7], &[]) { INVARIANT } else { OTHER };
        Some(invariant)
    };
    let shrunk = shrunk(&violates);
    assert_eq!(ids(&shrunk.plan), (vec![3, 7], vec![]));
    assert_eq!(shrunk.violation.invariant, INVARIANT);
}

#[test]
fn other_schedule_seeds_are_tried_to_keep_the_violation() {
    let violates = |plan: &Plan| {
        let whole = plan.actions.len() == 24 && plan.schedule_seed == 7_777;
        (whole || (has(plan, &[5], &[]) && plan.schedule_seed == 11)).then_some(INVARIANT)
    };
    let shrunk = shrunk(&violates);
    assert_eq!((ids(&shrunk.plan), shrunk.plan.schedule_seed), ((vec![5], vec![]), 11));
}

#[test]
fn no_more_schedules_are_tried_than_allowed() {
    let beyond = SCHEDULE_SEEDS as u64;
    let violates = |plan: &Plan| {
        let whole = plan.actions.len() == 24;
        (whole || plan.schedule_seed == beyond).then_some(INVARIANT)
    };
    let shrunk = shrunk(&violates);
    assert_eq!(shrunk.to.actions, 24);
    assert!(shrunk.one_minimal, "under every schedule seed that was tried");
}

#[test]
fn at_the_deadline_the_best_plan_so_far_is_returned_as_not_minimal() {
    let violates = |plan: &Plan| has(plan, &[3, 7], &[2]).then_some(INVARIANT);
    let mut sizes = BTreeSet::new();
    for run_limit in [0, 5, 12, 40, 10_000_000] {
        let mut runner = FakeRunner { run_limit, ..FakeRunner::new(&violates) };
        let shrunk = shrink(&plan(), INVARIANT, &mut runner, None).expect("it shrinks");
        assert!(has(&shrunk.plan, &[3, 7], &[2]));
        assert_eq!(shrunk.one_minimal, run_limit == 10_000_000, "{run_limit}");
        sizes.insert(shrunk.to.actions + shrunk.to.faults);
    }
    assert!(sizes.len() > 2 && sizes.contains(&32) && sizes.contains(&3), "{sizes:?}");
}

#[test]
fn a_passing_plan_cannot_be_shrunk() {
    let mut runner = FakeRunner::new(&|_| Some(OTHER));
    let error = shrink(&plan(), INVARIANT, &mut runner, None).unwrap_err();
    assert!(matches!(&error, ShrinkError::NotBroken { invariant } if invariant == INVARIANT), "{error}");
    assert_eq!(runner.runs, 1);
}

fn flaky(runner: &mut FakeRunner<'_>, fingerprint: Option<[u8; 32]>) -> Flaky {
    match shrink(&plan(), INVARIANT, runner, fingerprint) {
        Err(ShrinkError::Flaky(flaky)) => *flaky,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_plan_whose_second_run_differs_is_reported_as_flaky() {
    let always = |_: &Plan| Some(INVARIANT);
    let differs = |_: &Plan, run: u64| run as u8;
    let found = flaky(&mut FakeRunner { fingerprint: &differs, ..FakeRunner::new(&always) }, None);
    assert_eq!((found.stage, found.first, found.again), (Stage::Original, [1; 32], [2; 32]));
    let message = ShrinkError::Flaky(Box::new(found)).to_string();
    assert!(message.contains(&"01".repeat(32)) && message.contains(&"02".repeat(32)), "{message}");
    assert!(message.starts_with("not deterministic: the plan gave"), "{message}");

    let found = flaky(&mut FakeRunner::new(&always), Some([9; 32]));
    assert_eq!((found.first, found.again, found.broke_again), ([9; 32], [1; 32], true));

    let found = flaky(&mut FakeRunner::new(&|_| None), Some([1; 32]));
    assert_eq!((found.broke_first, found.broke_again), (true, false), "the same run, and another verdict");
}

#[test]
fn a_shrunk_plan_that_does_not_reproduce_is_reported_as_flaky() {
    let always = |_: &Plan| Some(INVARIANT);
    let small_differs = |plan: &Plan, run: u64| if plan.actions.len() < 24 { run as u8 } else { 1 };
    let found = flaky(&mut FakeRunner { fingerprint: &small_differs, ..FakeRunner::new(&always) }, None);
    assert_eq!(found.stage, Stage::Shrunk);
    assert_ne!(found.first, found.again);
}

#[test]
fn a_violation_that_occurs_without_the_bug_is_a_different_failure() {
    let buggy = Plan { bugs: vec!["early-release".to_owned()], ..plan() };
    // Without the injected bug, the invariant is also violated once action 3 is removed.
    let violates = |plan: &Plan| {
        let other = !has(plan, &[3], &[]);
        (other || !plan.bugs.is_empty()).then_some(INVARIANT)
    };
    let shrunk = shrink(&buggy, INVARIANT, &mut FakeRunner::new(&violates), None).expect("it shrinks");
    assert_eq!(ids(&shrunk.plan), (vec![3], vec![]));
    assert_eq!((shrunk.plan.bugs.len(), shrunk.holds_without_bugs), (1, Some(true)));

    // Without the injected bug, the invariant is violated once any action is removed. That is a different
    // failure too.
    let violates = |plan: &Plan| (!plan.bugs.is_empty() || plan.actions.len() < 24).then_some(INVARIANT);
    let shrunk = shrink(&buggy, INVARIANT, &mut FakeRunner::new(&violates), None).expect("it shrinks");
    assert_eq!((shrunk.to.actions, shrunk.plan.bugs.len()), (24, 1));

    let needless = |_: &Plan| Some(INVARIANT);
    let shrunk = shrink(&buggy, INVARIANT, &mut FakeRunner::new(&needless), None).expect("it shrinks");
    assert_eq!((shrunk.plan.bugs.len(), shrunk.holds_without_bugs), (0, None));
}

#[test]
fn a_violation_at_the_end_of_the_run_keeps_the_time_after_quiescence() {
    let violates = |plan: &Plan| has(plan, &[3], &[]).then_some(INVARIANT);
    struct AtTheEnd<'f>(FakeRunner<'f>);
    impl Runner for AtTheEnd<'_> {
        fn first_broken(
            &mut self,
            invariant: &str,
            plans: &mut Plans<'_>,
        ) -> Result<Option<(usize, CandidateResult)>, OutOfTime> {
            let found = self.0.first_broken(invariant, plans)?;
            Ok(found.map(|(number, seen)| (number, at_the_end(seen))))
        }
        fn run(&mut self, invariant: &str, plan: &Plan) -> Result<CandidateResult, RunError> {
            self.0.run(invariant, plan).map(at_the_end)
        }
    }
    fn at_the_end(mut seen: CandidateResult) -> CandidateResult {
        let covered = seen.covered;
        if let Some(broken) = &mut seen.broken {
            broken.at = covered;
        }
        seen
    }
    let original = plan();
    let shrunk = shrink(&original, INVARIANT, &mut AtTheEnd(FakeRunner::new(&violates)), None);
    let shrunk = shrunk.expect("it shrinks").plan;
    assert!(shrunk.end_us - shrunk.quiesce_us >= original.end_us - original.quiesce_us);
    assert_eq!(ids(&shrunk), (vec![3], vec![]));
}

#[test]
fn bursts_of_one_pair_are_merged_if_the_violation_remains() {
    let messages = |plan: &Plan| {
        let sent = plan.actions.iter().map(|action| action.act.number("count"));
        sent.sum::<u64>()
    };
    let shrunk = shrunk(&|plan| (messages(plan) >= 5).then_some(INVARIANT));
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
        (has_time && has(plan, &[0], &[])).then_some(INVARIANT)
    };
    assert_eq!(shrunk(&violates).to.actions, 1);
}

#[test]
fn a_large_result_is_retried_in_the_opposite_order() {
    let violates =
        |plan: &Plan| (has(plan, &[0, 1, 2, 3], &[]) || has(plan, &[20], &[])).then_some(INVARIANT);
    assert_eq!(ids(&shrunk(&violates).plan), (vec![20], vec![]));
}

#[test]
fn a_retry_that_does_worse_is_discarded() {
    let violates = |plan: &Plan| {
        (has(plan, &[0, 1, 2, 3], &[]) || has(plan, &[18, 19, 20, 21, 22], &[])).then_some(INVARIANT)
    };
    assert_eq!(ids(&shrunk(&violates).plan), (vec![0, 1, 2, 3], vec![]));
}

#[test]
fn a_long_burst_is_minimised_exactly_in_few_runs() {
    for (needed, max_runs) in [(737, 400), (16_385, 150)] {
        let mut long = plan();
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
    let buggy = Plan { bugs: vec!["early-release".to_owned()], ..plan() };
    let violates = |plan: &Plan| (!has(plan, &[3], &[]) || !plan.bugs.is_empty()).then_some(INVARIANT);
    for run_limit in 3..20 {
        let shrunk =
            shrink(&buggy, INVARIANT, &mut FakeRunner { run_limit, ..FakeRunner::new(&violates) }, None);
        assert!(has(&shrunk.expect("it shrinks").plan, &[3], &[]), "after {run_limit} runs");
    }
}

#[test]
fn a_burst_loses_the_messages_that_came_too_early() {
    let mut late = plan();
    late.actions[0].act.change(|act: &mut Act| {
        let Act::Send(burst) = act else { panic!("{act:?}") };
        (burst.count, burst.every_us) = (20, 50);
    });
    // The receiver is ready 700 us after the burst begins.
    let ready_us = late.actions[0].at_us + 700;
    let violates = |plan: &Plan| {
        let is_late = |action: &Action| {
            let count = action.act.number("count");
            let every_us = action.act.number("every_us");
            action.id.0 == 0 && action.at_us + (count - 1) * every_us >= ready_us
        };
        plan.actions.iter().any(is_late).then_some(INVARIANT)
    };
    let shrunk = shrink(&late, INVARIANT, &mut FakeRunner::new(&violates), None).expect("it shrinks");
    assert_eq!((shrunk.to.actions, shrunk.to.messages), (1, 1), "{}", shrunk.plan.to_json());
}

#[test]
fn shrinking_keeps_clock_errors_within_the_tolerance() {
    let mut skewed = plan();
    let step = |id, by_ms| Fault {
        id: FaultId(id),
        at: When::Time { us: u64::from(id) },
        until_us: None,
        kind: FaultKind::Clock { node: NodeId(1), fault: groundhog_sim::plan::ClockFault::Step { by_ms } },
    };
    skewed.faults = vec![step(1, 2_000), step(2, -2_000), step(3, 2_000)];
    // Without the second step the clock is wrong by four seconds, beyond the tolerance of three.
    let violates = |plan: &Plan| has(plan, &[], &[1, 3]).then_some(INVARIANT);
    let shrunk = shrink(&skewed, INVARIANT, &mut FakeRunner::new(&violates), None).expect("it shrinks");
    let by_ms = |fault: &Fault| match fault.kind {
        FaultKind::Clock { fault: groundhog_sim::plan::ClockFault::Step { by_ms }, .. } => by_ms,
        _ => 0,
    };
    let most: i64 = shrunk.plan.faults.iter().map(by_ms).sum::<i64>().abs();
    assert!(most <= 3_000, "{:?}", shrunk.plan.faults);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// The violation is monotone: it occurs if the plan contains all of any one set of actions and faults.
    #[test]
    fn a_monotone_violation_shrinks_to_a_one_minimal_plan(
        needs in proptest::collection::vec(proptest::collection::btree_set(0u32..32, 1..7), 1..4)
    ) {
        let present = |plan: &Plan| -> BTreeSet<u32> {
            let (actions, faults) = ids(plan);
            actions.into_iter().chain(faults.into_iter().map(|id| 24 + id)).collect()
        };
        let violates = |plan: &Plan| {
            let present = present(plan);
            needs.iter().any(|need| need.is_subset(&present)).then_some(INVARIANT)
        };
        let shrunk = shrunk(&violates);
        prop_assert!(shrunk.one_minimal);
        let left = present(&shrunk.plan);
        prop_assert!(needs.iter().any(|need| need.is_subset(&left)));
        for item in &left {
            let mut fewer = left.clone();
            fewer.remove(item);
            prop_assert!(!needs.iter().any(|need| need.is_subset(&fewer)), "{item} can be left out of {left:?}");
        }
    }
}
