//! Tests attackers on a ring, both behind honest relays and directly connected to their victim.
//!
//! Each flood sends one transaction from each of 20 new accounts.

use crate::support::ring::{SECOND_US, ring_burst, ring_plan};
use crate::support::{RecordedRun, action_at, burst, record_passing_run};
use groundhog_core::accounts::account;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::slots::SlotLimits;
use groundhog_sim::plan::{Action, Plan};
use groundhog_sim::units::{ActionId, NodeId};
use groundhog_streams::config::Config;
use groundhog_streams::ring::{Order, View};
use groundhog_streams::workload::acts::burst::Route;
use groundhog_streams::workload::acts::flood::{Flood, Forgery};
use groundhog_streams::workload::acts::{Act, FrameName, Replay};

const NODES: u16 = 24;
const SMALL_SLOTS: SlotLimits = SlotLimits { slots: 24, floor: 2, pool: 4, inbox: 1, self_share: 3 };

/// An attacker, a victim that it is not connected to, and the victim's peers.
struct Roles {
    adversary: NodeId,
    victim: NodeId,
    peers: Vec<NodeId>,
}

/// Computes the connections of the ring when every member is reachable, and picks the roles from them. Two
/// members are connected if either has the other in its routing view.
fn choose_roles(plan: &Plan) -> Roles {
    let nodes = || (0..NODES).map(NodeId);
    let order = Order::new(nodes().map(|node| account(plan.seed, node)));
    let view = |node| {
        let mut view = View::default();
        view.refresh(&order, node, 3, |_| true);
        view
    };
    let views: Vec<View> = nodes().map(view).collect();
    let connected = |one: NodeId, other: NodeId| {
        one != other && (views[one.index()].holds(other) || views[other.index()].holds(one))
    };
    let victim = NodeId(0);
    let peers: Vec<NodeId> = nodes().filter(|node| connected(*node, victim)).collect();
    let adversary = nodes()
        .skip(1)
        .find(|node| !connected(*node, victim))
        .expect("some node is not connected to the victim");
    Roles { adversary, victim, peers }
}

fn flood(id: ActionId, at_us: u64, roles: &Roles, forgery: Option<Forgery>) -> Action {
    let flood =
        Flood { count: 20, every_us: 100, bytes: 16, forgery, ..Flood::one(roles.victim, Class::Storage, 1) };
    action_at(id, at_us, roles.adversary, Act::Flood(flood))
}

/// A plan with small slot limits, the attacker's actions, and a later message from each of the victim's
/// peers.
fn attack_plan(attack: impl FnOnce(&Roles) -> Vec<Action>) -> (Plan, Roles) {
    let mut plan = ring_plan(NODES);
    plan.config.change(|config: &mut Config| config.slots = Some(SMALL_SLOTS));
    let roles = choose_roles(&plan);
    plan.actions = attack(&roles);
    let first_free_id = plan.actions.len() as u32;
    for (peer, id) in roles.peers.iter().zip(first_free_id..) {
        plan.actions
            .push(ring_burst(1, Class::Control, *peer, roles.victim).at_us(14 * SECOND_US).with_id(id));
    }
    (plan, roles)
}

/// The number of the attacker's frames that members relayed. Only the lines of honest frames name a message.
fn relayed_attack_frames(recorded: &RecordedRun) -> usize {
    recorded.events("relay").filter(|line| !line.text.contains("message")).count()
}

#[test]
fn a_relayed_flood_is_charged_to_the_last_honest_relay() {
    let (plan, roles) = attack_plan(|roles| vec![flood(ActionId(0), 10 * SECOND_US, roles, None)]);
    let recorded = record_passing_run(&plan);
    assert!(relayed_attack_frames(&recorded) >= 20, "{}", relayed_attack_frames(&recorded));
    let attack_count = |column| recorded.outcome.counted("attackers", column);
    assert_eq!(
        (attack_count("streams opened"), attack_count("streams refused")),
        (2 + 4, 20 - 6),
        "the floor of one slot and the pool"
    );
    assert_eq!(attack_count("honest refused below floor"), 0);
    assert_eq!(
        attack_count("honest refused above floor"),
        1,
        "the relay's own stream, and no other of {:?}",
        roles.peers
    );
    assert!(recorded.outcome.coverage["ring/adversary-relayed"] >= 20);
}

#[test]
fn a_flood_over_the_attackers_own_connection_affects_no_honest_stream() {
    let (plan, roles) = attack_plan(|roles| {
        // An out-of-band message opens a direct connection, which the flood then uses.
        let hello = burst(1, Class::Control).from(roles.adversary).to(roles.victim).at_us(9 * SECOND_US);
        vec![
            hello.route(Route::OutOfBand).with_id(0),
            flood(ActionId(1), 9 * SECOND_US + 200_000, roles, None),
        ]
    });
    let recorded = record_passing_run(&plan);
    assert_eq!(relayed_attack_frames(&recorded), 0);
    let attack_count = |column| recorded.outcome.counted("attackers", column);
    assert_eq!((attack_count("streams opened"), attack_count("honest refused above floor")), (2 + 4, 0));
    assert_eq!(recorded.outcome.dispatched, 1 + roles.peers.len() as u64);
}

#[test]
fn forgeries_are_dropped_at_the_first_honest_member() {
    for forgery in [Forgery::Transaction, Forgery::Payload, Forgery::Delegation] {
        let (plan, roles) =
            attack_plan(|roles| vec![flood(ActionId(0), 10 * SECOND_US, roles, Some(forgery))]);
        let recorded = record_passing_run(&plan);
        let rejecting_nodes: Vec<_> = recorded.events("unverified").map(|line| line.node).collect();
        assert_eq!(rejecting_nodes.len(), 20, "{forgery:?}");
        assert!(!rejecting_nodes.contains(&Some(roles.victim)), "{forgery:?}: {rejecting_nodes:?}");
        assert_eq!(relayed_attack_frames(&recorded), 0);
    }
}

#[test]
fn a_replay_routed_over_the_ring_is_detected() {
    let (plan, _) = attack_plan(|roles| {
        let origin = roles.peers[0];
        let frame = FrameName { origin, destination: roles.victim, class: Class::E2e, sequence: 1, copy: 0 };
        let replay = Act::Replay(Replay::of(frame, roles.victim, Some(Class::Storage)));
        vec![
            ring_burst(3, Class::E2e, origin, roles.victim).at_us(8 * SECOND_US).with_id(0),
            action_at(ActionId(1), 10 * SECOND_US, roles.adversary, replay),
        ]
    });
    let recorded = record_passing_run(&plan);
    assert!(relayed_attack_frames(&recorded) >= 1);
    assert_eq!(
        recorded.outcome.counted("verdicts", "replay"),
        1,
        "{:?}",
        recorded.outcome.figures["verdicts"]
    );
    // A `no-replay` event means that the attacker could not send a frame.
    assert_eq!(recorded.events("no-replay").count(), 0);
}

#[test]
fn an_adversary_whose_node_is_away_sends_nothing() {
    let (mut plan, roles) = attack_plan(|roles| vec![flood(ActionId(1), 10 * SECOND_US, roles, None)]);
    plan.actions
        .insert(0, action_at(ActionId(0), 9 * SECOND_US, roles.adversary, Act::Leave { hand_off: false }));
    for (action, id) in plan.actions.iter_mut().zip(0..) {
        action.id = ActionId(id);
    }
    let recorded = record_passing_run(&plan);
    // Each of the 20 frames that the attacker could not send is a `no-replay` event.
    assert_eq!((relayed_attack_frames(&recorded), recorded.events("no-replay").count()), (0, 20));
}
