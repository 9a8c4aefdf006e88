//! Tests attackers: how many streams a flood can occupy, and what is refused before admission.

use crate::support::{RecordedRun, assert_held, burst, quiet_plan, record_run};
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::slots::SlotLimits;
use groundhog_sim::plan::{Action, Plan};
use groundhog_sim::streams::{Act, Config, Flood, Forgery};
use groundhog_sim::units::{ActionId, NodeId};

/// Node 0 has two neighbours, 1 and 3.
fn plan(slots: SlotLimits, actions: Vec<Action>) -> Plan {
    let mut plan = quiet_plan(4);
    plan.config.change(|config: &mut Config| config.slots = Some(slots));
    plan.config.change(|config: &mut Config| config.transaction_lifetime_ms = 200);
    plan.actions = actions;
    (plan.quiesce_us, plan.end_us) = (5_000_000, 6_000_000);
    plan
}

const SMALL: SlotLimits = SlotLimits { slots: 3, floor: 2, pool: 4, inbox: 1, self_share: 3 };

fn flood(id: u32, at_us: u64, from: u16, count: u32) -> Action {
    let flood = Flood {
        to: NodeId(0),
        via: None,
        class: Class::Storage,
        keys: id,
        first_key: 0,
        sequence: 0,
        count,
        every_us: 100,
        bytes: 16,
        stamp_ms: 0,
        forgery: None,
    };
    Action { id: ActionId(id), at_us, node: NodeId(from), act: Act::Flood(flood).into() }
}

fn changed(mut action: Action, change: impl FnOnce(&mut Flood)) -> Action {
    action.act.change(|act: &mut Act| {
        let Act::Flood(flood) = act else { panic!("a flood") };
        change(flood);
    });
    action
}

fn run_checked(plan: &Plan) -> RecordedRun {
    let recorded = record_run(plan);
    assert_held(&recorded);
    recorded
}

/// The column of the `attackers` metric that counts the streams opened by floods.
const OPENED: &str = "streams opened";

fn refused(recorded: &RecordedRun) -> u64 {
    recorded.outcome.counted("refusals", "stream-capacity-exceeded")
}

#[test]
fn a_flood_gets_only_its_floor_and_the_pool() {
    let honest = Class::ALL.map(|class| burst(2 + class.index() as u32, 400_000, 3, 0, class, 3));
    let mut actions = vec![flood(1, 100_000, 1, 50)];
    actions.extend(honest.into_iter().take(2));
    let recorded = run_checked(&plan(SMALL, actions));
    let flood = |column| recorded.outcome.counted("attackers", column);
    assert_eq!((flood(OPENED), flood("streams refused")), (2 + 4, 44));
    assert_eq!((flood("honest refused below floor"), flood("honest refused above floor")), (0, 0));
    assert_eq!(recorded.outcome.dispatched, 6);
}

#[test]
fn a_flood_through_a_relay_is_charged_to_the_relay() {
    let through = changed(flood(1, 100_000, 2, 20), |flood| flood.via = Some(NodeId(1)));
    let actions =
        vec![through, burst(2, 600_000, 1, 0, Class::Control, 1), burst(3, 600_000, 3, 0, Class::Control, 1)];
    let recorded = run_checked(&plan(SMALL, actions));
    assert_eq!(recorded.outcome.counted("attackers", OPENED), 6);
    assert_eq!(
        recorded.outcome.counted("attackers", "honest refused above floor"),
        1,
        "the relay's own stream"
    );
    assert_eq!(recorded.outcome.dispatched, 1);
}

#[test]
fn capacity_recovers_even_if_more_streams_are_spent_than_one_admission_retires() {
    let slots = SlotLimits { slots: 3, floor: 1, pool: 400, inbox: 1, self_share: 1 };
    let actions = vec![
        flood(1, 100_000, 1, 391),
        flood(2, 2_500_000, 3, 10),
        burst(3, 4_000_000, 1, 0, Class::Control, 1),
    ];
    let recorded = run_checked(&plan(slots, actions));
    assert_eq!(recorded.outcome.counted("attackers", OPENED), 401);
    assert_eq!(
        recorded.outcome.dispatched, 1,
        "everything of its edge is spent: {:?}",
        recorded.outcome.figures["refusals"]
    );
}

#[test]
fn forged_proofs_are_counted_and_never_admitted() {
    for (forgery, reason) in [
        (Forgery::Transaction, "bad-transaction-signature"),
        (Forgery::Payload, "bad-payload-signature"),
        (Forgery::Delegation, "delegation"),
    ] {
        let recorded = run_checked(&plan(
            SMALL,
            vec![changed(flood(1, 100_000, 1, 5), |flood| flood.forgery = Some(forgery))],
        ));
        let lines: Vec<_> = recorded.of("unverified").map(|line| line.text.clone()).collect();
        assert_eq!(lines.len(), 5, "{reason}: {lines:?}");
        assert_eq!(recorded.of("arrive").count(), 0, "{forgery:?}");
    }
}

#[test]
fn a_timestamp_is_accepted_up_to_the_tolerance() {
    for (stamp_ms, taken) in [(3_000, 1), (3_100, 0), (-190, 1), (-300, 0)] {
        let flood = changed(flood(1, 100_000, 1, 1), |flood| flood.stamp_ms = stamp_ms);
        let recorded = run_checked(&plan(SMALL, vec![flood]));
        assert_eq!(recorded.outcome.counted("attackers", OPENED), taken, "{stamp_ms} ms");
    }
}

#[test]
fn signals_are_charged_to_the_node_itself() {
    let signals = Act::Signalling { keys: 9, count: 8, every_us: 100 };
    let signals = Action { id: ActionId(1), at_us: 100_000, node: NodeId(0), act: signals.into() };
    let recorded = run_checked(&plan(SMALL, vec![signals, burst(2, 300_000, 1, 0, Class::Control, 1)]));
    assert_eq!(recorded.outcome.counted("verdicts", "first"), 3 + 1);
    assert_eq!(refused(&recorded), 5, "the node's own share has three");
}

#[test]
fn a_new_connection_takes_the_least_used_free_slot() {
    let reconnect = |id, at_us| {
        let act = Act::Reconnect { peer: NodeId(0), after_us: 10_000 };
        Action { id: ActionId(id), at_us, node: NodeId(1), act: act.into() }
    };
    let actions = vec![
        flood(1, 100_000, 1, 3),
        reconnect(2, 300_000),
        flood(3, 400_000, 1, 3),
        burst(4, 500_000, 1, 0, Class::Control, 2),
    ];
    let recorded = run_checked(&plan(SMALL, actions));
    let lines_of =
        |kind| recorded.of(kind).filter(|line| line.node == Some(NodeId(0))).map(|line| line.text.clone());
    let admitted: Vec<_> = lines_of("connect").collect();
    assert_eq!(admitted.len(), 3, "{admitted:?}");
    assert!(admitted[2].ends_with("to n1 on slot 2"), "{admitted:?}");
    assert_eq!(lines_of("disconnect").count(), 1);
    assert_eq!(recorded.outcome.dispatched, 2);
}

#[test]
fn a_restored_backup_makes_an_honest_node_fork_as_a_known_deviation() {
    let put_back = Act::PutBack { taken_us: 200_000, down_us: 20_000 };
    let put_back = Action { id: ActionId(3), at_us: 400_000, node: NodeId(1), act: put_back.into() };
    let actions = vec![
        burst(1, 100_000, 1, 0, Class::E2e, 4),
        burst(2, 300_000, 1, 0, Class::E2e, 100),
        put_back,
        burst(4, 600_000, 1, 0, Class::E2e, 60),
    ];
    let mut plan = plan(SMALL, actions);
    plan.config.change(|config: &mut Config| config.transaction_lifetime_ms = 600_000);
    let recorded = run_checked(&plan);
    assert!(recorded.outcome.counted("verdicts", "fork") > 0, "{:?}", recorded.outcome.figures["verdicts"]);
    assert!(recorded.outcome.deviations["forks-by-two-allocators"] > 0);
}
