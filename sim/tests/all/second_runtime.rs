//! Tests a node that is accidentally run twice. The second *runtime* has the same key and a copy of the
//! node's disk, so both sign the same sequences. The tests check the receiver's verdicts, the tolerated
//! deviations, and the second runtime's start and end.

use crate::support::{RecordedRun, action_at, burst, idle_plan, record_passing_run};
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{Action, Plan};
use groundhog_sim::units::{ActionId, NodeId};
use groundhog_streams::workload::acts::Act;
use std::collections::BTreeSet;

const RECEIVER: NodeId = NodeId(0);
const ORIGINAL: NodeId = NodeId(1);
/// The node that becomes a second runtime of `ORIGINAL`.
const COPY: NodeId = NodeId(3);
const FORK_DEVIATION: &str = "forks-by-two-allocators";
const SIGNED_TWICE_POINT: &str = "allocator/two-at-once";

/// Starts `COPY` as a second runtime, for `lasts_us` or else until the end of the run.
fn start_copy(id: ActionId, at_us: u64, lasts_us: Option<u64>) -> Action {
    let act = Act::SecondRuntime { of: ORIGINAL, lasts_us };
    action_at(id, at_us, COPY, act)
}

/// The number of messages that each runtime sends once both are running.
struct Messages {
    original: u32,
    copy: u32,
}

/// The original sends 4 messages, and the copy starts at 200 ms. Then both send on the same stream.
fn two_runtimes_plan(lasts_us: Option<u64>, messages: Messages) -> Plan {
    let mut plan = idle_plan(4);
    plan.actions = vec![
        burst(4, Class::E2e).from(ORIGINAL).to(RECEIVER).at_us(100_000).with_id(0),
        start_copy(ActionId(1), 200_000, lasts_us),
        burst(messages.original, Class::E2e).from(ORIGINAL).to(RECEIVER).at_us(300_000).with_id(2),
        burst(messages.copy, Class::E2e).from(COPY).to(RECEIVER).at_us(300_000).with_id(3),
    ];
    plan
}

/// The sequence numbers in a node's events of one kind, whose lines contain
/// `ORIGIN->DESTINATION/CLASS#SEQUENCE`.
fn sequences(recorded: &RecordedRun, kind: &str, node: NodeId) -> Vec<String> {
    let lines = recorded.events_at(node, kind);
    let sequence_in = |text: &str| {
        let stream = text.split_whitespace().find(|word| word.contains("->"))?;
        Some(stream.split_once('#')?.1.to_owned())
    };
    lines.filter_map(|line| sequence_in(&line.text)).collect()
}

#[test]
fn both_sign_one_sequence_and_the_receiver_dispatches_each_sequence_once() {
    let recorded = record_passing_run(&two_runtimes_plan(None, Messages { original: 100, copy: 40 }));
    let outcome = &recorded.outcome;
    assert!(
        outcome.coverage[SIGNED_TWICE_POINT] > 10 && outcome.deviations[FORK_DEVIATION] > 0,
        "{:?} {:?}",
        outcome.coverage,
        outcome.deviations
    );
    let refused: u64 =
        ["fork", "stale", "replay"].iter().map(|verdict| outcome.counted("verdicts", verdict)).sum();
    assert!(outcome.counted("verdicts", "fork") > 0, "{:?}", outcome.figures["verdicts"]);
    assert_eq!(outcome.dispatched + refused, 4 + 100 + 40, "{:?}", outcome.figures["verdicts"]);
    let dispatched = sequences(&recorded, "dispatch", RECEIVER);
    assert_eq!(dispatched.len(), dispatched.iter().collect::<BTreeSet<_>>().len(), "{dispatched:?}");
    assert_eq!(dispatched.len() as u64, outcome.dispatched);
}

#[test]
fn the_second_runtime_starts_past_the_lease_on_its_copied_disk() {
    let recorded = record_passing_run(&two_runtimes_plan(None, Messages { original: 1, copy: 3 }));
    // The copied disk has a lease for sequences 0 to 63, so the copy resumes after it.
    assert_eq!(sequences(&recorded, "sign", COPY), ["64", "65", "66"]);
    assert_eq!(sequences(&recorded, "sign", ORIGINAL), ["0", "1", "2", "3", "4"]);
    assert!(!recorded.outcome.coverage.contains_key(SIGNED_TWICE_POINT), "no sequence was signed twice");
}

#[test]
fn the_second_runtime_is_down_before_its_start_and_after_its_end() {
    let mut plan = two_runtimes_plan(Some(400_000), Messages { original: 1, copy: 3 });
    // The copy runs from 200 to 600 ms. Add a burst before that and two after it, and renumber the actions.
    plan.actions.insert(0, burst(2, Class::E2e).from(COPY).to(RECEIVER).at_us(100_000).with_id(0));
    plan.actions.push(burst(5, Class::E2e).from(COPY).to(RECEIVER).at_us(700_000).with_id(0));
    plan.actions.push(burst(7, Class::E2e).from(COPY).to(RECEIVER).at_us(2_500_000).with_id(0));
    for (action, id) in plan.actions.iter_mut().zip(0..) {
        action.id = ActionId(id);
    }
    let recorded = record_passing_run(&plan);
    assert_eq!(recorded.events_at(COPY, "second-runtime").count(), 1);
    assert_eq!((recorded.events_at(COPY, "boot").count(), recorded.events_at(COPY, "died").count()), (1, 1));
    assert_eq!(recorded.outcome.losses.get("not-ready"), Some(&(2 + 5 + 7)), "{:?}", recorded.outcome.losses);
}

#[test]
fn forks_are_not_tolerated_without_a_second_runtime() {
    let mut plan = two_runtimes_plan(None, Messages { original: 100, copy: 40 });
    // Remove the start of the second runtime.
    plan.actions.remove(1);
    let recorded = record_passing_run(&plan);
    assert_eq!(recorded.outcome.dispatched, 4 + 100 + 40, "node 3 then signs with its own account");
    assert!(!recorded.outcome.deviations.contains_key(FORK_DEVIATION));
}

#[test]
fn both_runtimes_receive_their_own_messages() {
    let mut plan = two_runtimes_plan(None, Messages { original: 100, copy: 40 });
    plan.actions.extend([
        burst(9, Class::Control).from(RECEIVER).to(COPY).at_us(400_000).with_id(4),
        burst(9, Class::Control).from(RECEIVER).to(ORIGINAL).at_us(400_000).with_id(5),
    ]);
    let recorded = record_passing_run(&plan);
    assert_eq!(sequences(&recorded, "dispatch", COPY).len(), 9);
    assert_eq!(sequences(&recorded, "dispatch", ORIGINAL).len(), 9);
}

#[test]
fn an_invalid_second_runtime_is_rejected_with_a_reason() {
    let error_after = |change: &dyn Fn(&mut Plan)| {
        let mut plan = two_runtimes_plan(None, Messages { original: 1, copy: 1 });
        change(&mut plan);
        plan.check().expect_err("the plan is invalid").to_string()
    };
    let copy_from = |plan: &mut Plan, node: NodeId| {
        plan.actions[1].act = Act::SecondRuntime { of: node, lasts_us: None }.into();
    };
    assert_eq!(error_after(&|plan| copy_from(plan, COPY)), "action 1: node 3 cannot run as a copy of itself");
    assert_eq!(error_after(&|plan| copy_from(plan, NodeId(9))), "action 1: there is no node 9");
    let twice = error_after(&|plan| plan.actions.push(start_copy(ActionId(4), 500_000, None)));
    assert_eq!(twice, "action 1: node 3 starts as a copy 2 times, but may only once");
    let chain = error_after(&|plan| {
        let act = Act::SecondRuntime { of: COPY, lasts_us: None };
        plan.actions.push(action_at(ActionId(4), 500_000, NodeId(2), act));
    });
    assert_eq!(chain, "action 4: node 3 is itself a copy of another node");
}
