//! Tests attackers: how many streams a flood can occupy, and what is refused before admission.
//!
//! Node 0 is the victim, and is linked to nodes 1 and 3.

use crate::support::{RecordedRun, action_at, burst, idle_plan, record_passing_run};
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::slots::SlotLimits;
use groundhog_sim::plan::{Action, Plan};
use groundhog_sim::units::{ActionId, NodeId};
use groundhog_streams::config::Config;
use groundhog_streams::workload::acts::Act;
use groundhog_streams::workload::acts::flood::{Flood, Forgery};

const VICTIM: NodeId = NodeId(0);

/// Four nodes linked in a cycle. Transactions are valid for 200 ms, so streams are spent within the run.
fn plan_with_slots(slots: SlotLimits, actions: Vec<Action>) -> Plan {
    let mut plan = idle_plan(4);
    plan.config.change(|config: &mut Config| config.slots = Some(slots));
    plan.config.change(|config: &mut Config| config.transaction_lifetime_ms = 200);
    plan.actions = actions;
    plan.quiesce_us = 5_000_000;
    plan.end_us = 6_000_000;
    plan
}

const SMALL_SLOTS: SlotLimits = SlotLimits { slots: 3, floor: 2, pool: 4, inbox: 1, self_share: 3 };

/// An attacker at the node `attacker` floods the victim from `accounts` new accounts.
struct Attack {
    id: u32,
    at_us: u64,
    attacker: NodeId,
    accounts: u32,
}

fn flood(attack: Attack) -> Action {
    let Attack { id, at_us, attacker, accounts } = attack;
    // Each flood has its own set of accounts.
    let flood = Flood { count: accounts, every_us: 100, bytes: 16, ..Flood::one(VICTIM, Class::Storage, id) };
    action_at(ActionId(id), at_us, attacker, Act::Flood(flood))
}

fn change_flood(mut action: Action, change: impl FnOnce(&mut Flood)) -> Action {
    action.act.change(|act: &mut Act| {
        let Act::Flood(flood) = act else { panic!("a flood") };
        change(flood);
    });
    action
}

/// The column of the `attackers` metric that counts the streams opened by floods.
const OPENED: &str = "streams opened";

fn capacity_refusals(recorded: &RecordedRun) -> u64 {
    recorded.outcome.counted("refusals", "stream-capacity-exceeded")
}

#[test]
fn a_flood_gets_only_its_floor_and_the_pool() {
    let honest = Class::ALL.map(|class| {
        burst(3, class).from(NodeId(3)).to(VICTIM).at_us(400_000).with_id(2 + class.index() as u32)
    });
    let mut actions = vec![flood(Attack { id: 1, at_us: 100_000, attacker: NodeId(1), accounts: 50 })];
    actions.extend(honest.into_iter().take(2));
    let recorded = record_passing_run(&plan_with_slots(SMALL_SLOTS, actions));
    let attack_count = |column| recorded.outcome.counted("attackers", column);
    // The attacker's slot gets its floor of 2 streams and the whole pool of 4.
    assert_eq!((attack_count(OPENED), attack_count("streams refused")), (2 + 4, 50 - 6));
    assert_eq!(
        (attack_count("honest refused below floor"), attack_count("honest refused above floor")),
        (0, 0)
    );
    assert_eq!(recorded.outcome.dispatched, 6);
}

#[test]
fn a_flood_through_a_relay_is_charged_to_the_relay() {
    let relayed_flood =
        change_flood(flood(Attack { id: 1, at_us: 100_000, attacker: NodeId(2), accounts: 20 }), |flood| {
            flood.via = Some(NodeId(1))
        });
    let actions = vec![
        relayed_flood,
        burst(1, Class::Control).from(NodeId(1)).to(VICTIM).at_us(600_000).with_id(2),
        burst(1, Class::Control).from(NodeId(3)).to(VICTIM).at_us(600_000).with_id(3),
    ];
    let recorded = record_passing_run(&plan_with_slots(SMALL_SLOTS, actions));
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
    // Two floods fill the pool. By 4 s, the 391 streams of the first are spent, and an admission retires at
    // most 64. The honest message through the same slot must still be admitted.
    let slots = SlotLimits { slots: 3, floor: 1, pool: 400, inbox: 1, self_share: 1 };
    let actions = vec![
        flood(Attack { id: 1, at_us: 100_000, attacker: NodeId(1), accounts: 391 }),
        flood(Attack { id: 2, at_us: 2_500_000, attacker: NodeId(3), accounts: 10 }),
        burst(1, Class::Control).from(NodeId(1)).to(VICTIM).at_us(4_000_000).with_id(3),
    ];
    let recorded = record_passing_run(&plan_with_slots(slots, actions));
    assert_eq!(recorded.outcome.counted("attackers", OPENED), 401);
    assert_eq!(
        recorded.outcome.dispatched, 1,
        "every stream of its slot is spent: {:?}",
        recorded.outcome.figures["refusals"]
    );
}

#[test]
fn forged_proofs_are_counted_and_never_admitted() {
    for (forgery, reason) in [
        (Forgery::Transaction, "bad-signature"),
        (Forgery::Payload, "bad-signature"),
        (Forgery::Delegation, "delegation-forged"),
    ] {
        let recorded = record_passing_run(&plan_with_slots(
            SMALL_SLOTS,
            vec![change_flood(
                flood(Attack { id: 1, at_us: 100_000, attacker: NodeId(1), accounts: 5 }),
                |flood| flood.forgery = Some(forgery),
            )],
        ));
        let lines: Vec<_> = recorded.events("unverified").map(|line| line.text.clone()).collect();
        assert_eq!(lines.len(), 5, "{reason}: {lines:?}");
        assert!(lines.iter().all(|line| line.contains(reason)), "{reason}: {lines:?}");
        assert_eq!(recorded.events("arrive").count(), 0, "{forgery:?}");
    }
}

#[test]
fn a_timestamp_is_accepted_up_to_the_tolerance() {
    // A timestamp can be ahead by the clock tolerance of 3 s, or behind by the lifetime of 200 ms.
    for (stamp_ms, opened) in [(3_000, 1), (3_100, 0), (-190, 1), (-300, 0)] {
        let flood = change_flood(
            flood(Attack { id: 1, at_us: 100_000, attacker: NodeId(1), accounts: 1 }),
            |flood| flood.stamp_ms = stamp_ms,
        );
        let recorded = record_passing_run(&plan_with_slots(SMALL_SLOTS, vec![flood]));
        assert_eq!(recorded.outcome.counted("attackers", OPENED), opened, "{stamp_ms} ms");
    }
}

#[test]
fn signals_are_charged_to_the_node_itself() {
    let signals = Act::Signalling { keys: 9, count: 8, every_us: 100 };
    let signals = action_at(ActionId(1), 100_000, VICTIM, signals);
    let recorded = record_passing_run(&plan_with_slots(
        SMALL_SLOTS,
        vec![signals, burst(1, Class::Control).from(NodeId(1)).to(VICTIM).at_us(300_000).with_id(2)],
    ));
    // Three of the eight signals fit the node's own share. The honest message uses a slot instead.
    assert_eq!(recorded.outcome.counted("verdicts", "first"), 3 + 1);
    assert_eq!(capacity_refusals(&recorded), 5, "the node's own share has three");
}

#[test]
fn a_new_connection_takes_the_least_used_free_slot() {
    let reconnect = |id, at_us| {
        let act = Act::Reconnect { peer: VICTIM, after_us: 10_000 };
        action_at(ActionId(id), at_us, NodeId(1), act)
    };
    let actions = vec![
        flood(Attack { id: 1, at_us: 100_000, attacker: NodeId(1), accounts: 3 }),
        reconnect(2, 300_000),
        flood(Attack { id: 3, at_us: 400_000, attacker: NodeId(1), accounts: 3 }),
        burst(2, Class::Control).from(NodeId(1)).to(VICTIM).at_us(500_000).with_id(4),
    ];
    let recorded = record_passing_run(&plan_with_slots(SMALL_SLOTS, actions));
    let victim_lines = |kind| recorded.events_at(VICTIM, kind).map(|line| line.text.clone());
    let connects: Vec<_> = victim_lines("connect").collect();
    // Slots 0 and 1 were taken first. The attacker's old slot is still charged, so it now gets slot 2.
    assert_eq!(connects.len(), 3, "{connects:?}");
    assert!(connects[2].ends_with("to n1 on slot 2"), "{connects:?}");
    assert_eq!(victim_lines("disconnect").count(), 1);
    assert_eq!(recorded.outcome.dispatched, 2);
}

#[test]
fn a_restored_backup_makes_an_honest_node_fork_as_a_known_deviation() {
    // At 400 ms, node 1 is restored from a backup taken at 200 ms, so it signs the same sequences again.
    let restore = Act::PutBack { taken_us: 200_000, down_us: 20_000 };
    let restore = action_at(ActionId(3), 400_000, NodeId(1), restore);
    let actions = vec![
        burst(4, Class::E2e).from(NodeId(1)).to(VICTIM).at_us(100_000).with_id(1),
        burst(100, Class::E2e).from(NodeId(1)).to(VICTIM).at_us(300_000).with_id(2),
        restore,
        burst(60, Class::E2e).from(NodeId(1)).to(VICTIM).at_us(600_000).with_id(4),
    ];
    let mut plan = plan_with_slots(SMALL_SLOTS, actions);
    plan.config.change(|config: &mut Config| config.transaction_lifetime_ms = 600_000);
    let recorded = record_passing_run(&plan);
    assert!(recorded.outcome.counted("verdicts", "fork") > 0, "{:?}", recorded.outcome.figures["verdicts"]);
    assert!(recorded.outcome.deviations["forks-by-two-allocators"] > 0);
}
