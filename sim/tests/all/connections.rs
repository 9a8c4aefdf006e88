//! Tests parallel connections and a node's connection to itself. Each end detects a close independently.

use crate::support::{crash_of, fault_during, idle_plan, outcome_of};
use futures_util::future::BoxFuture;
use groundhog_core::plan::fault::link::LinkFault;
use groundhog_core::plan::fault::{Death, FaultKind};
use groundhog_core::plan::hardware::LinkPlan;
use groundhog_core::program::workload::act::{Act, Burst};
use groundhog_core::protection::vocabulary::Vocabulary;
use groundhog_core::world::network::{Connection, Frame};
use groundhog_core::world::{Node, World};
use groundhog_sim::invariants::InvariantSelection;
use groundhog_sim::plan::{Action, Entry, Plan, PlanError};
use groundhog_sim::program::{Peer, Program, Work, protected};
use groundhog_sim::protection::{Protected, Protection, Setup};
use groundhog_sim::units::{ActionId, FaultId, NodeId};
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

/// Each link of the plan has this latency.
const LATENCY_US: u64 = 500;
const FAULT_START_US: u64 = 1_000_000;
const FAULT_END_US: u64 = 1_300_000;
const SEND_US: u64 = 500_000;
/// [`Recording`] sets a timer with this number and delay whenever it sends a message.
const TIMER_NUMBER: u32 = 7;
const TIMER_DELAY_US: u64 = 2_000;

/// One end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct End {
    node: u16,
    peer: u16,
    /// Distinguishes parallel links between the same nodes.
    link: u8,
}

/// A call from the world to the protection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Callback {
    Connected(End),
    Closed(End),
    TimerFired { number: u32 },
}

/// A callback and its time in microseconds.
type TimedCallback = (u64, Callback);

fn end_of(node: NodeId, connection: Connection) -> End {
    End { node: node.0, peer: connection.peer.0, link: connection.number }
}

/// Wraps a protection and records its connection and timer callbacks.
struct Recording {
    inner: Protected,
    callbacks: Arc<Mutex<Vec<TimedCallback>>>,
}

impl Recording {
    fn record(&self, world: &World, callback: Callback) {
        self.callbacks.lock().unwrap().push((world.now().as_us(), callback));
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
        world.due_at(world.now().plus_ns(TIMER_DELAY_US * 1_000), None, TIMER_NUMBER);
    }

    fn due(&self, world: &mut World, number: u32) {
        self.record(world, Callback::TimerFired { number });
    }

    fn received(&self, world: &mut World, frame: Frame, duplicate: bool) {
        self.inner.received(world, frame, duplicate);
    }

    fn died(&self, world: &mut World, node: NodeId) {
        self.inner.died(world, node);
    }

    fn connected(&self, world: &mut World, node: NodeId, connection: Connection) {
        self.record(world, Callback::Connected(end_of(node, connection)));
    }

    fn closed(&self, world: &mut World, node: NodeId, connection: Connection) {
        self.record(world, Callback::Closed(end_of(node, connection)));
    }
}

/// Two nodes with two links between them, and a link of the second with itself.
fn three_link_plan(protection: Protected) -> Plan {
    let mut plan = Plan { protection, config: Entry::default(), ..idle_plan(2) };
    let link = plan.links[0].clone();
    plan.links.push(LinkPlan { number: 1, ..link.clone() });
    plan.links.push(LinkPlan { a: link.b, ..link });
    plan
}

/// Runs the plan with this fault, and returns the callbacks from its start on. Asserts that every end was
/// connected before that.
fn callbacks_during(kind: FaultKind) -> Vec<TimedCallback> {
    let callbacks = Arc::default();
    let mut plan =
        three_link_plan(Recording { inner: protected(AcceptAll), callbacks: Arc::clone(&callbacks) }.into());
    plan.faults.push(fault_during(FaultId(0), FAULT_START_US..FAULT_END_US, kind));
    let outcome = outcome_of(&plan);
    assert!(outcome.has_passed(), "{:?}", outcome.violations);
    let mut callbacks = std::mem::take(&mut *callbacks.lock().unwrap());
    let fault_index = callbacks.partition_point(|(at_us, _)| *at_us < FAULT_START_US);
    let since_fault = callbacks.split_off(fault_index);
    let mut at_startup: Vec<Callback> = callbacks.into_iter().map(|(_, callback)| callback).collect();
    at_startup.sort_unstable();
    let all_ends = [
        End { node: 0, peer: 1, link: 0 },
        End { node: 0, peer: 1, link: 1 },
        End { node: 1, peer: 0, link: 0 },
        End { node: 1, peer: 0, link: 1 },
        End { node: 1, peer: 1, link: 0 },
        End { node: 1, peer: 1, link: 0 },
    ];
    assert_eq!(at_startup, all_ends.map(Callback::Connected));
    since_fault
}

#[test]
fn the_closing_end_notices_immediately_and_the_other_after_the_latency() {
    let from = NodeId(1);
    let to = NodeId(0);
    let fault = LinkFault::DropConnection;
    let callbacks = callbacks_during(FaultKind::Link { from, to, number: Some(1), one_way: false, fault });
    let expected = [
        (FAULT_START_US, Callback::Closed(End { node: 1, peer: 0, link: 1 })),
        (FAULT_START_US + LATENCY_US, Callback::Closed(End { node: 0, peer: 1, link: 1 })),
        (FAULT_END_US, Callback::Connected(End { node: 0, peer: 1, link: 1 })),
        (FAULT_END_US, Callback::Connected(End { node: 1, peer: 0, link: 1 })),
    ];
    assert_eq!(callbacks, expected);
    let callbacks = callbacks_during(FaultKind::Link { from, to: from, number: None, one_way: false, fault });
    assert_eq!(
        callbacks[..2],
        [
            (FAULT_START_US, Callback::Closed(End { node: 1, peer: 1, link: 0 })),
            (FAULT_START_US + LATENCY_US, Callback::Closed(End { node: 1, peer: 1, link: 0 }))
        ],
        "both ends of a node's link with itself are closed"
    );
}

#[test]
fn a_process_crash_is_noticed_promptly_and_a_power_failure_only_after_the_reboot() {
    let crash = |death| crash_of(NodeId(1), death, 100_000);
    for (death, noticed_us) in [(Death::Process, FAULT_START_US + LATENCY_US), (Death::Power, 1_200_000)] {
        let callbacks = callbacks_during(crash(death));
        let is_close = |(_, callback): &TimedCallback| matches!(callback, Callback::Closed(_));
        let closes: Vec<TimedCallback> = callbacks.iter().copied().filter(is_close).collect();
        assert_eq!(closes, [0, 1].map(|link| (noticed_us, Callback::Closed(End { node: 0, peer: 1, link }))));
        // After a power failure, the node reconnects before its peer notices that the old connection is gone.
        let (_, first_callback) = callbacks[0];
        if death == Death::Power {
            assert!(matches!(first_callback, Callback::Connected(_)));
        } else {
            assert!(matches!(first_callback, Callback::Closed(_)));
        }
    }
}

/// An action in which node 1 sends `count` messages to itself, starting at 0.5 s.
fn send_to_itself(count: u32) -> Action {
    let act = Entry::of(&Act::Send(Burst::new(NodeId(1), count, 1_000, 100)));
    Action { id: ActionId(0), at_us: SEND_US, node: NodeId(1), act }
}

#[test]
fn a_protections_timer_fires_at_its_deadline() {
    let callbacks = Arc::default();
    let mut plan =
        three_link_plan(Recording { inner: protected(AcceptAll), callbacks: Arc::clone(&callbacks) }.into());
    plan.actions.push(send_to_itself(1));
    outcome_of(&plan);
    assert_eq!(
        callbacks.lock().unwrap().last(),
        Some(&(SEND_US + TIMER_DELAY_US, Callback::TimerFired { number: TIMER_NUMBER }))
    );
}

#[test]
fn a_node_sends_to_itself() {
    let mut plan = three_link_plan(protected(AcceptAll));
    plan.actions.push(send_to_itself(10));
    let outcome = outcome_of(&plan);
    assert!(outcome.has_passed(), "{:?}", outcome.violations);
    assert_eq!(outcome.dispatched, 10);
}

#[test]
fn a_plan_names_its_links_by_their_ends_and_numbers() {
    let valid_plan = three_link_plan(protected(AcceptAll));
    assert_eq!(
        Plan::from_json_of(&valid_plan.to_json(), &[protected(AcceptAll)]).expect("it is a plan"),
        valid_plan
    );
    let error_after = |change: &dyn Fn(&mut Plan)| {
        let mut plan = valid_plan.clone();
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
        error_after(&|plan| plan.faults.push(fault_during(FaultId(0), 0..1, partition(Some(2)))))
            .contains("has the number 2")
    );
    let mut streams_plan = idle_plan(2);
    streams_plan.links.push(LinkPlan { number: 1, ..streams_plan.links[0].clone() });
    let error = streams_plan.check().expect_err("streams has one connection with each peer").to_string();
    assert!(error.contains("one connection with each peer"), "{error}");
}
