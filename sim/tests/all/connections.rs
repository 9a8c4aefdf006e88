//! Tests parallel connections and a node's connection to itself. Each end detects a close independently.

use crate::support::{fault, quiet_plan};
use futures_util::future::BoxFuture;
use groundhog_sim::invariants::InvariantSelection;
use groundhog_sim::plan::{Action, Death, Entry, FaultKind, LinkFault, LinkPlan, Plan, PlanError};
use groundhog_sim::program::{Act, Burst, Peer, Program, Work, protected};
use groundhog_sim::protection::{Protected, Protection, Setup, Vocabulary};
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::units::{ActionId, NodeId};
use groundhog_sim::world::network::{Connection, Frame};
use groundhog_sim::world::{Node, World};
use std::sync::{Arc, Mutex};

/// A program that accepts every packet.
struct AcceptAll;

impl Program for AcceptAll {
    const ID: &'static str = "open";

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            peer.ready();
            loop {
                match peer.next().await {
                    Work::Send(message) => peer.send(&message, vec![0_u8; 100].into()),
                    Work::Packet(packet) => peer.act(packet),
                }
            }
        })
    }
}

/// A callback: time in microseconds, kind, node, peer and link number.
type Callback = (u64, &'static str, u16, u16, u8);

/// Wraps a protection and records its connection and timer callbacks.
struct Recording {
    inner: Protected,
    callbacks: Arc<Mutex<Vec<Callback>>>,
}

impl Recording {
    fn record(&self, world: &World, what: &'static str, node: NodeId, connection: Connection) {
        let callback = (world.now().as_us(), what, node.0, connection.peer.0, connection.number);
        self.callbacks.lock().unwrap().push(callback);
    }
}

impl Protection for Recording {
    fn id(&self) -> &str {
        self.inner.id()
    }

    fn vocabulary(&self) -> &Vocabulary {
        self.inner.vocabulary()
    }

    fn check(&self, plan: &Plan) -> Result<(), PlanError> {
        self.inner.check(plan)
    }

    fn set_up(&self, plan: &Arc<Plan>, invariants: &InvariantSelection) -> Result<Setup, PlanError> {
        self.inner.set_up(plan, invariants)
    }

    fn live(&self, node: Node) -> BoxFuture<'static, ()> {
        self.inner.live(node)
    }

    fn act(&self, world: &mut World, index: u32, ordinal: u32) {
        self.inner.act(world, index, ordinal);
        world.due_at(world.now().plus_ns(2_000_000), None, 7);
    }

    fn due(&self, world: &mut World, number: u32) {
        self.callbacks.lock().unwrap().push((world.now().as_us(), "due", number as u16, 0, 0));
    }

    fn received(&self, world: &mut World, frame: Frame, duplicate: bool) {
        self.inner.received(world, frame, duplicate);
    }

    fn died(&self, world: &mut World, node: NodeId) {
        self.inner.died(world, node);
    }

    fn connected(&self, world: &mut World, node: NodeId, connection: Connection) {
        self.record(world, "has", node, connection);
    }

    fn closed(&self, world: &mut World, node: NodeId, connection: Connection) {
        self.record(world, "lost", node, connection);
    }
}

/// Two nodes with two links between them, and a link of the second with itself.
fn plan(protection: Protected) -> Plan {
    let mut plan = Plan { protection, config: Entry::default(), ..quiet_plan(2) };
    let link = plan.links[0].clone();
    plan.links.push(LinkPlan { number: 1, ..link.clone() });
    plan.links.push(LinkPlan { a: link.b, ..link });
    plan
}

/// The callbacks from 1.0 s on, in a run that has this fault from 1.0 to 1.3 s.
fn callbacks_during(kind: FaultKind) -> Vec<Callback> {
    let callbacks = Arc::default();
    let mut plan = plan(Recording { inner: protected(AcceptAll), callbacks: Arc::clone(&callbacks) }.into());
    plan.faults.push(fault(0, 1_000_000, 1_300_000, kind));
    let outcome = run(&plan, RunOptions::default()).expect("the plan can be run");
    assert!(outcome.held(), "{:?}", outcome.violations);
    let mut callbacks = std::mem::take(&mut *callbacks.lock().unwrap());
    let later = callbacks.split_off(callbacks.partition_point(|call| call.0 < 1_000_000));
    let mut at_first: Vec<_> = callbacks.into_iter().map(|call| (call.1, call.2, call.3, call.4)).collect();
    at_first.sort_unstable();
    let has = [(0, 1, 0), (0, 1, 1), (1, 0, 0), (1, 0, 1), (1, 1, 0), (1, 1, 0)];
    assert_eq!(at_first, has.map(|(node, peer, number)| ("has", node, peer, number)));
    later
}

#[test]
fn the_closing_end_notices_immediately_and_the_other_after_the_latency() {
    let from = NodeId(1);
    let to = NodeId(0);
    let fault = LinkFault::DropConnection;
    let callbacks = callbacks_during(FaultKind::Link { from, to, number: Some(1), one_way: false, fault });
    let expected = [
        (1_000_000, "lost", 1, 0, 1),
        (1_000_500, "lost", 0, 1, 1),
        (1_300_000, "has", 0, 1, 1),
        (1_300_000, "has", 1, 0, 1),
    ];
    assert_eq!(callbacks, expected);
    let callbacks =
        callbacks_during(FaultKind::Link { from: NodeId(1), to: from, number: None, one_way: false, fault });
    assert_eq!(
        callbacks[..2],
        [(1_000_000, "lost", 1, 1, 0), (1_000_500, "lost", 1, 1, 0)],
        "its other end, too"
    );
}

#[test]
fn a_process_crash_is_noticed_promptly_and_a_power_failure_only_after_the_reboot() {
    let crash = |death| FaultKind::Crash { node: NodeId(1), death, down_us: 100_000, survivors: None };
    for (death, noticed_us) in [(Death::Process, 1_000_500), (Death::Power, 1_200_000)] {
        let callbacks = callbacks_during(crash(death));
        let lost: Vec<_> = callbacks.iter().filter(|call| call.1 == "lost").copied().collect();
        assert_eq!(lost, [0, 1].map(|number| (noticed_us, "lost", 0, 1, number)));
        // After a power failure, the node reconnects before its peer notices that the old connection is gone.
        assert_eq!(callbacks[0].1, if death == Death::Power { "has" } else { "lost" });
    }
}

/// An action in which node 1 sends `count` messages to itself, starting at 0.5 s.
fn to_itself(count: u32) -> Action {
    let act = Entry::of(&Act::Send(Burst { to: NodeId(1), count, every_us: 1_000, bytes: 100 }));
    Action { id: ActionId(0), at_us: 500_000, node: NodeId(1), act }
}

#[test]
fn a_protections_timer_fires_at_its_deadline() {
    let callbacks = Arc::default();
    let mut plan = plan(Recording { inner: protected(AcceptAll), callbacks: Arc::clone(&callbacks) }.into());
    plan.actions.push(to_itself(1));
    run(&plan, RunOptions::default()).expect("the plan can be run");
    assert_eq!(callbacks.lock().unwrap().last(), Some(&(502_000, "due", 7, 0, 0)));
}

#[test]
fn a_node_sends_to_itself() {
    let mut plan = plan(protected(AcceptAll));
    plan.actions.push(to_itself(10));
    let outcome = run(&plan, RunOptions::default()).expect("the plan can be run");
    assert!(outcome.held(), "{:?}", outcome.violations);
    assert_eq!(outcome.dispatched, 10);
}

#[test]
fn a_plan_names_its_links_by_their_ends_and_numbers() {
    let whole = plan(protected(AcceptAll));
    assert_eq!(Plan::from_json_of(&whole.to_json(), &[protected(AcceptAll)]).expect("it is a plan"), whole);
    let error_after = |change: &dyn Fn(&mut Plan)| {
        let mut plan = whole.clone();
        change(&mut plan);
        plan.check().expect_err("the plan is invalid").to_string()
    };
    let partition = |number| {
        let from = NodeId(0);
        let to = NodeId(1);
        let fault = LinkFault::Partition;
        FaultKind::Link { from, to, number, one_way: false, fault }
    };
    assert!(error_after(&|plan| plan.links[1].number = 0).contains("has the number 0"));
    assert!(error_after(&|plan| plan.links[2].b = NodeId(0)).contains("the lower node id must come first"));
    assert!(
        error_after(&|plan| plan.faults.push(fault(0, 0, 1, partition(Some(2)))))
            .contains("has the number 2")
    );
    let mut of_streams = quiet_plan(2);
    of_streams.links.push(LinkPlan { number: 1, ..of_streams.links[0].clone() });
    let error = of_streams.check().expect_err("streams has one connection with each peer").to_string();
    assert!(error.contains("one connection with each peer"), "{error}");
}
