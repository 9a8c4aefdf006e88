//! Tests two live runtimes that share one sequence allocator: the receiver's verdicts, the tolerated
//! deviations, and the second runtime's start and end.

use crate::support::{RecordedRun, assert_held, burst, quiet_plan, record_run};
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{Action, Plan};
use groundhog_sim::streams::Act;
use groundhog_sim::units::{ActionId, NodeId};
use std::collections::BTreeSet;

const DEVIATION: &str = "forks-by-two-allocators";
const POINT: &str = "allocator/two-at-once";

fn second_runtime(id: u32, at_us: u64, node: u16, lasts_us: Option<u64>) -> Action {
    let act = Act::SecondRuntime { of: NodeId(1), lasts_us };
    Action { id: ActionId(id), at_us, node: NodeId(node), act: act.into() }
}

/// Nodes 1 and 3 are linked to node 0; node 3 is a second runtime of node 1 from 200 ms on. Both use one stream.
fn two_runtimes_plan(lasts_us: Option<u64>, counts: (u32, u32)) -> Plan {
    let mut plan = quiet_plan(4);
    plan.actions = vec![
        burst(0, 100_000, 1, 0, Class::E2e, 4),
        second_runtime(1, 200_000, 3, lasts_us),
        burst(2, 300_000, 1, 0, Class::E2e, counts.0),
        burst(3, 300_000, 3, 0, Class::E2e, counts.1),
    ];
    plan
}

fn run_checked(plan: &Plan) -> RecordedRun {
    let recorded = record_run(plan);
    assert_held(&recorded);
    recorded
}

/// The sequence numbers in a node's events of one kind.
fn sequences(recorded: &RecordedRun, kind: &str, node: u16) -> Vec<String> {
    let lines = recorded.of(kind).filter(|line| line.node == Some(NodeId(node)));
    let after = |text: &str| {
        let stream = text.split_whitespace().find(|word| word.contains("->"))?;
        Some(stream.split_once('#')?.1.to_owned())
    };
    lines.filter_map(|line| after(&line.text)).collect()
}

#[test]
fn both_sign_one_sequence_and_the_receiver_dispatches_each_sequence_once() {
    let recorded = run_checked(&two_runtimes_plan(None, (100, 40)));
    let outcome = &recorded.outcome;
    assert!(
        outcome.coverage[POINT] > 10 && outcome.deviations[DEVIATION] > 0,
        "{:?} {:?}",
        outcome.coverage,
        outcome.deviations
    );
    let refused: u64 =
        ["fork", "stale", "replay"].iter().map(|verdict| outcome.counted("verdicts", verdict)).sum();
    assert!(outcome.counted("verdicts", "fork") > 0, "{:?}", outcome.figures["verdicts"]);
    assert_eq!(outcome.dispatched + refused, 144, "{:?}", outcome.figures["verdicts"]);
    let dispatched = sequences(&recorded, "dispatch", 0);
    assert_eq!(dispatched.len(), dispatched.iter().collect::<BTreeSet<_>>().len(), "{dispatched:?}");
    assert_eq!(dispatched.len() as u64, outcome.dispatched);
}

#[test]
fn the_second_runtime_starts_past_the_lease_on_its_copied_disk() {
    let recorded = run_checked(&two_runtimes_plan(None, (1, 3)));
    assert_eq!(sequences(&recorded, "sign", 3), ["64", "65", "66"]);
    assert_eq!(sequences(&recorded, "sign", 1), ["0", "1", "2", "3", "4"]);
    assert!(!recorded.outcome.coverage.contains_key(POINT), "no sequence was signed twice");
}

#[test]
fn the_second_runtime_is_down_before_its_start_and_after_its_end() {
    let mut plan = two_runtimes_plan(Some(400_000), (1, 3));
    plan.actions.insert(0, Action { id: ActionId(0), ..burst(0, 100_000, 3, 0, Class::E2e, 2) });
    plan.actions.push(burst(0, 700_000, 3, 0, Class::E2e, 5));
    plan.actions.push(burst(0, 2_500_000, 3, 0, Class::E2e, 7));
    for (action, id) in plan.actions.iter_mut().zip(0..) {
        action.id = ActionId(id);
    }
    let recorded = run_checked(&plan);
    assert_eq!(recorded.count_at(3, "second-runtime"), 1);
    assert_eq!((recorded.count_at(3, "boot"), recorded.count_at(3, "died")), (1, 1));
    assert_eq!(recorded.outcome.losses.get("not-ready"), Some(&(2 + 5 + 7)), "{:?}", recorded.outcome.losses);
}

#[test]
fn forks_are_not_tolerated_without_a_second_runtime() {
    let mut plan = two_runtimes_plan(None, (100, 40));
    plan.actions.remove(1);
    let recorded = run_checked(&plan);
    assert_eq!(recorded.outcome.dispatched, 144, "an account of its own");
    assert!(!recorded.outcome.deviations.contains_key(DEVIATION));
}

#[test]
fn both_runtimes_receive_their_own_messages() {
    let mut plan = two_runtimes_plan(None, (100, 40));
    plan.actions
        .extend([burst(4, 400_000, 0, 3, Class::Control, 9), burst(5, 400_000, 0, 1, Class::Control, 9)]);
    let recorded = run_checked(&plan);
    assert_eq!(sequences(&recorded, "dispatch", 3).len(), 9);
    assert_eq!(sequences(&recorded, "dispatch", 1).len(), 9);
}

#[test]
fn an_invalid_second_runtime_is_rejected_with_a_reason() {
    let with = |change: &dyn Fn(&mut Plan)| {
        let mut plan = two_runtimes_plan(None, (1, 1));
        change(&mut plan);
        plan.check().expect_err("the plan is invalid").to_string()
    };
    let of = |plan: &mut Plan, node: u16| {
        plan.actions[1].act = Act::SecondRuntime { of: NodeId(node), lasts_us: None }.into();
    };
    assert_eq!(with(&|plan| of(plan, 3)), "action 1: node 3 cannot run as a copy of itself");
    assert_eq!(with(&|plan| of(plan, 9)), "action 1: there is no node 9");
    let twice = with(&|plan| plan.actions.push(second_runtime(4, 500_000, 3, None)));
    assert_eq!(twice, "action 1: node 3 starts as a copy 2 times, but may only once");
    let chain = with(&|plan| {
        let act = Act::SecondRuntime { of: NodeId(3), lasts_us: None };
        plan.actions.push(Action { id: ActionId(4), at_us: 500_000, node: NodeId(2), act: act.into() });
    });
    assert_eq!(chain, "action 4: node 3 is itself a copy of another node");
}
