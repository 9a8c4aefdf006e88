//! Tests attackers on a ring, both behind honest relays and directly connected to their victim.

use crate::support::ring::{SECOND_US, act, ring_plan, with_route};
use crate::support::{RecordedRun, assert_held, burst, record_run};
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::slots::SlotLimits;
use groundhog_sim::accounts::account;
use groundhog_sim::plan::{Action, Plan};
use groundhog_sim::ring::{Order, View};
use groundhog_sim::streams::{Act, Config, Flood, Forgery, FrameName, Replay, Route};
use groundhog_sim::units::{ActionId, NodeId};

const NODES: u16 = 24;
const SMALL: SlotLimits = SlotLimits { slots: 24, floor: 2, pool: 4, inbox: 1, self_share: 3 };

/// An attacker, a victim that it is not connected to, and the victim's peers.
struct Roles {
    adversary: NodeId,
    victim: NodeId,
    peers: Vec<NodeId>,
}

fn roles(plan: &Plan) -> Roles {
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

fn flood(id: u32, at_us: u64, roles: &Roles, forgery: Option<Forgery>) -> Action {
    let flood = Flood {
        to: roles.victim,
        via: None,
        class: Class::Storage,
        keys: 1,
        first_key: 0,
        sequence: 0,
        count: 20,
        every_us: 100,
        bytes: 16,
        stamp_ms: 0,
        forgery,
    };
    Action { id: ActionId(id), at_us, node: roles.adversary, act: Act::Flood(flood).into() }
}

/// A plan with small slot limits, the attacker's actions, and a later message from each of the victim's
/// peers.
fn plan(acts: impl FnOnce(&Roles) -> Vec<Action>) -> (Plan, Roles) {
    let mut plan = ring_plan(NODES);
    plan.config.change(|config: &mut Config| config.slots = Some(SMALL));
    let roles = roles(&plan);
    plan.actions = acts(&roles);
    let first = plan.actions.len() as u32;
    for (peer, id) in roles.peers.iter().zip(first..) {
        plan.actions.push(with_route(
            Route::Ring,
            burst(id, 14 * SECOND_US, peer.0, roles.victim.0, Class::Control, 1),
        ));
    }
    (plan, roles)
}

fn run_checked(plan: &Plan) -> RecordedRun {
    let recorded = record_run(plan);
    assert_held(&recorded);
    recorded
}

/// The number of the attacker's frames that members relayed.
fn relayed(recorded: &RecordedRun) -> usize {
    recorded.of("relay").filter(|line| !line.text.contains("message")).count()
}

#[test]
fn a_relayed_flood_is_charged_to_the_last_honest_relay() {
    let (plan, roles) = plan(|roles| vec![flood(0, 10 * SECOND_US, roles, None)]);
    let recorded = run_checked(&plan);
    assert!(relayed(&recorded) >= 20, "{}", relayed(&recorded));
    let flood = |column| recorded.outcome.counted("attackers", column);
    assert_eq!(
        (flood("streams opened"), flood("streams refused")),
        (2 + 4, 14),
        "the floor of one slot and the pool"
    );
    assert_eq!(flood("honest refused below floor"), 0);
    assert_eq!(
        flood("honest refused above floor"),
        1,
        "the relay's own stream, and no other of {:?}",
        roles.peers
    );
    assert!(recorded.outcome.coverage["ring/adversary-relayed"] >= 20);
}

#[test]
fn a_flood_over_the_attackers_own_connection_affects_no_honest_stream() {
    let (plan, roles) = plan(|roles| {
        let hello = burst(0, 9 * SECOND_US, roles.adversary.0, roles.victim.0, Class::Control, 1);
        vec![with_route(Route::OutOfBand, hello), flood(1, 9 * SECOND_US + 200_000, roles, None)]
    });
    let recorded = run_checked(&plan);
    assert_eq!(relayed(&recorded), 0);
    let flood = |column| recorded.outcome.counted("attackers", column);
    assert_eq!((flood("streams opened"), flood("honest refused above floor")), (2 + 4, 0));
    assert_eq!(recorded.outcome.dispatched, 1 + roles.peers.len() as u64);
}

#[test]
fn forgeries_are_dropped_at_the_first_honest_member() {
    for forgery in [Forgery::Transaction, Forgery::Payload, Forgery::Delegation] {
        let (plan, roles) = plan(|roles| vec![flood(0, 10 * SECOND_US, roles, Some(forgery))]);
        let recorded = run_checked(&plan);
        let at: Vec<_> = recorded.of("unverified").map(|line| line.node).collect();
        assert_eq!(at.len(), 20, "{forgery:?}");
        assert!(!at.contains(&Some(roles.victim)), "{forgery:?}: {at:?}");
        assert_eq!(relayed(&recorded), 0);
    }
}

#[test]
fn a_replay_routed_over_the_ring_is_detected() {
    let (plan, _) = plan(|roles| {
        let origin = roles.peers[0];
        let frame = FrameName { origin, destination: roles.victim, class: Class::E2e, sequence: 1, copy: 0 };
        let replay = Act::Replay(Replay::of(frame, roles.victim, Some(Class::Storage)));
        vec![
            with_route(Route::Ring, burst(0, 8 * SECOND_US, origin.0, roles.victim.0, Class::E2e, 3)),
            act(1, 10 * SECOND_US, roles.adversary.0, replay),
        ]
    });
    let recorded = run_checked(&plan);
    assert!(relayed(&recorded) >= 1);
    assert_eq!(
        recorded.outcome.counted("verdicts", "replay"),
        1,
        "{:?}",
        recorded.outcome.figures["verdicts"]
    );
    assert_eq!(recorded.of("no-replay").count(), 0);
}

#[test]
fn an_adversary_whose_node_is_away_sends_nothing() {
    let (mut plan, roles) = plan(|roles| vec![flood(1, 10 * SECOND_US, roles, None)]);
    plan.actions.insert(0, act(0, 9 * SECOND_US, roles.adversary.0, Act::Leave { hand_off: false }));
    for (action, id) in plan.actions.iter_mut().zip(0..) {
        action.id = ActionId(id);
    }
    let recorded = run_checked(&plan);
    assert_eq!((relayed(&recorded), recorded.of("no-replay").count()), (0, 20));
}
