//! Feeds the default invariants short event sequences at the edges of each guarantee.
//!
//! A test lists [`Input`]s, and [`holds`] turns them into events and returns whether an invariant accepts
//! them. A guarantee of `json!({})` is the default one.
//!
//! The *horizon* is the time after which a guarantee lets a node act on a message again. The *scope* says
//! whether a message may be acted on once per node, which is the default, or once in the whole group.
//! `AcceptedAsGuaranteed` replaces the invariant `Accepted` in a run that states a guarantee.

use super::*;
use crate::ledger::loss::LossCause;
use crate::plan::{Death, Scenario, generate};
use crate::program::event::{RETRY_REQUESTED, TAKEN};
use crate::program::prelude::*;
use crate::program::{CHALLENGE, protected};
use crate::units::{ActionId, FrameNumber, Lane};
use crate::world::disk::Disk;
use crate::world::network::REPLAYED;
use crate::world::view::DiskView;
use Input::*;
use groundhog_engine::host::disk::DiskPath;
use serde_json::{Value, json};

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);
const OTHER_NODE: NodeId = NodeId(2);
const NODE_COUNT: u32 = 3;

/// The sender sends this many messages to the receiver.
const MESSAGES: u32 = 4;

#[derive(Clone, Copy)]
struct PacketId {
    /// Which message it holds.
    ordinal: u32,
    copy: u32,
}

// The original packet of each message.
const FIRST: PacketId = PacketId { ordinal: 0, copy: 0 };
const SECOND: PacketId = PacketId { ordinal: 1, copy: 0 };
const THIRD: PacketId = PacketId { ordinal: 2, copy: 0 };
const FOURTH: PacketId = PacketId { ordinal: 3, copy: 0 };

// Other copies of the first message.
const RETRY: PacketId = PacketId { copy: 1, ..FIRST };
const REPLAY: PacketId = PacketId { copy: REPLAYED, ..FIRST };

#[derive(Clone, Copy)]
enum Input {
    /// Sets the time of the inputs that follow. It starts at 0.
    AtMs(u64),
    /// Sets the node of the inputs that follow. It starts as [`RECEIVER`].
    AtNode(NodeId),
    Crash,
    /// The link loses a frame of this packet's message.
    Lose(PacketId),
    /// The program takes the packet from its inbox.
    Take(PacketId),
    Act(PacketId),
    /// Refuses a packet that was overtaken or is not new.
    Refuse(PacketId),
    /// Refuses a new packet that arrived in order.
    RefuseInOrder(PacketId),
    /// Refuses a packet, and asks its sender for a retry.
    Challenge(PacketId),
}

/// A program that does nothing. The invariants only need a plan to read the guarantee from.
struct Idle;

impl Program for Idle {
    const ID: &'static str = "idle";

    fn live(&self, _: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }
}

fn plan_with(guarantee: &Value) -> Plan {
    let scenario = Scenario::new("idle", protected(Idle), NODE_COUNT);
    Plan { own: Entry::of(&json!({ "guarantee": guarantee })), ..generate(&scenario, 0) }
}

fn message_id(ordinal: u32) -> MessageId {
    MessageId { action: ActionId(0), ordinal }
}

/// The events that `node` records for an input.
fn events_of(input: Input, node: NodeId) -> Vec<NodeEvent> {
    let life = Life(0);
    let noted = |PacketId { ordinal, copy }, what| NodeEvent::Noted {
        message: message_id(ordinal),
        node,
        life,
        copy,
        what,
    };
    let refused = |PacketId { ordinal, copy }, in_order, why| NodeEvent::Refused {
        message: message_id(ordinal),
        node,
        life,
        copy,
        in_order,
        why,
    };
    match input {
        Act(PacketId { ordinal, copy }) => {
            vec![NodeEvent::Acted {
                message: message_id(ordinal),
                node,
                life,
                copy,
                intended_ns: 0,
                sent_ns: 0,
            }]
        }
        Take(packet) => vec![noted(packet, TAKEN)],
        Refuse(packet) => vec![refused(packet, false, "replay")],
        RefuseInOrder(packet) => vec![refused(packet, true, "replay")],
        Challenge(packet) => vec![refused(packet, true, CHALLENGE), noted(packet, RETRY_REQUESTED)],
        AtMs(_) | AtNode(_) | Crash | Lose(_) => Vec::new(),
    }
}

/// Whether the invariant `J` finds no violation if the workload requests all messages and `inputs` follow.
fn holds<J: Judge + Default>(guarantee: &Value, inputs: &[Input]) -> bool {
    let mut invariant = judged(J::default());
    invariant.begin(&plan_with(guarantee));
    let disks = Vec::<Disk>::new();
    let root = DiskPath::root();
    let view = DiskView::new(&disks, &[], &root);
    let mut violations = Vec::new();
    let mut record = |at, event: Event<'_>| invariant.event(at, &event, &view, &mut violations);
    let mut at = SimTime(0);
    let mut node = RECEIVER;
    for ordinal in 0..MESSAGES {
        record(
            at,
            Event::Intended { message: message_id(ordinal), node: SENDER, to: RECEIVER, lane: Lane(0) },
        );
    }
    for &input in inputs {
        match input {
            AtMs(ms) => at = SimTime::from_us(ms * 1_000),
            AtNode(other) => node = other,
            Crash => {
                let death = Death::Process;
                record(
                    at,
                    Event::Died { node, life: Life(0), death, gathering: false, fault: None, during: None },
                );
            }
            Lose(PacketId { ordinal, .. }) => {
                let message = Some(message_id(ordinal));
                record(at, Event::FrameLost { frame: FrameNumber(0), message, cause: LossCause::LINK_LOSS });
            }
            _ => events_of(input, node).iter().for_each(|event| record(at, Event::Seen { event })),
        }
    }
    invariant.end(at, &view, &mut violations);
    violations.is_empty()
}

#[test]
fn the_scope_decides_whether_another_node_may_act_again() {
    assert!(holds::<ActedOnce>(&json!({}), &[Act(FIRST), Act(SECOND)]));
    assert!(!holds::<ActedOnce>(&json!({}), &[Act(FIRST), Crash, Act(REPLAY)]));
    let elsewhere = [Act(FIRST), AtNode(OTHER_NODE), Act(REPLAY)];
    assert!(holds::<ActedOnce>(&json!({}), &elsewhere));
    assert!(!holds::<ActedOnce>(&json!({ "scope": "group" }), &elsewhere));
}

#[test]
fn a_horizon_runs_from_taking_the_packet_and_restarts_with_each_act() {
    let holds = |inputs: &[Input]| holds::<ActedOnce>(&json!({ "horizon_ms": 100 }), inputs);
    // The horizon ends 1 ms early, to allow for the resolution of clocks.
    assert!(!holds(&[Act(FIRST), AtMs(98), Act(REPLAY)]));
    assert!(holds(&[Act(FIRST), AtMs(99), Act(REPLAY)]));
    // The horizon starts when the packet is taken, at 0 ms, so it has ended by 100 ms.
    assert!(holds(&[Take(FIRST), AtMs(30), Act(FIRST), AtMs(100), Act(REPLAY)]));
    // The crash discards the packet taken at 0 ms. The horizon starts at 30 ms instead, and covers 100 ms.
    assert!(!holds(&[Take(FIRST), Crash, AtMs(30), Take(REPLAY), Act(REPLAY), AtMs(100), Act(REPLAY)]));
    // The act at 200 ms is permitted. It starts a new horizon, which forbids the act at 250 ms.
    assert!(!holds(&[Act(FIRST), AtMs(200), Act(REPLAY), AtMs(250), Act(REPLAY)]));
    // By default a refusal starts no new horizon, so the one at 80 ms does not forbid the act at 160 ms.
    assert!(holds(&[Act(FIRST), AtMs(80), Refuse(REPLAY), AtMs(160), Act(REPLAY)]));
}

#[test]
fn only_a_timely_duplicate_at_the_acting_node_renews_the_horizon() {
    let guarantee = json!({ "horizon_ms": 100, "horizon_from": "last-seen", "scope": "group" });
    let may_act_again_after_refusal = |refusing_node, refused_at_ms| {
        holds::<ActedOnce>(
            &guarantee,
            &[
                Act(FIRST),
                AtNode(refusing_node),
                AtMs(refused_at_ms),
                Refuse(REPLAY),
                AtNode(RECEIVER),
                AtMs(160),
                Act(REPLAY),
            ],
        )
    };
    // A refusal at 80 ms extends the horizon past the second act at 160 ms. One at another node, or after the
    // horizon has ended, does not.
    assert!(!may_act_again_after_refusal(RECEIVER, 80));
    assert!(may_act_again_after_refusal(OTHER_NODE, 80));
    assert!(may_act_again_after_refusal(RECEIVER, 120));
}

#[test]
fn a_replay_or_a_challenge_does_not_explain_a_message() {
    // The other three messages are explained, so the result depends on the first.
    let holds = |input| holds::<Explained>(&json!({}), &[Lose(SECOND), Refuse(THIRD), Act(FOURTH), input]);
    assert!(holds(Act(FIRST)));
    assert!(!holds(Act(REPLAY)));
    assert!(!holds(Challenge(FIRST)));
}

#[test]
fn only_new_packets_in_order_must_be_accepted() {
    assert!(holds::<Accepted>(&json!({}), &[Refuse(FIRST)]));
    assert!(!holds::<Accepted>(&json!({}), &[RefuseInOrder(FIRST)]));
    assert!(holds::<AcceptedAsGuaranteed>(&json!({ "new_packets": "may-refuse" }), &[RefuseInOrder(FIRST)]));
    // Another node accepted a copy first, which justifies the refusal only with group scope.
    let overtaken = [AtNode(OTHER_NODE), Act(REPLAY), AtNode(RECEIVER), RefuseInOrder(FIRST)];
    assert!(holds::<AcceptedAsGuaranteed>(&json!({ "scope": "group" }), &overtaken));
    // This guarantee keeps the default scope. Its horizon does not matter here.
    let with_node_scope = json!({ "horizon_ms": 5 });
    assert!(!holds::<AcceptedAsGuaranteed>(&with_node_scope, &overtaken));
}

#[test]
fn challenges_are_permitted_after_a_boot_and_their_retries_must_be_accepted() {
    let holds =
        |inputs: &[Input]| holds::<AcceptedAsGuaranteed>(&json!({ "new_packets": "challenge" }), inputs);
    // A node may challenge until it accepts a packet, and again after a crash.
    assert!(holds(&[Challenge(FIRST), Challenge(SECOND), Act(RETRY), Crash, Challenge(THIRD)]));
    assert!(holds(&[Challenge(FIRST), Crash, Challenge(RETRY)]));
    // In the same boot, it must accept the retry, and must not challenge a sender that it has accepted.
    assert!(!holds(&[Challenge(FIRST), Challenge(RETRY)]));
    assert!(!holds(&[Challenge(FIRST), RefuseInOrder(RETRY)]));
    assert!(!holds(&[Act(FIRST), Challenge(SECOND)]));
}

#[test]
fn the_refusal_bound_counts_only_messages_that_are_never_acted_on() {
    let holds = |max_micropercent: u64, inputs: &[Input]| {
        holds::<RefusalBound>(&json!({ "max_refused_micropercent": max_micropercent }), inputs)
    };
    // One refusal in four messages is exactly 25 %.
    let one_of_four = [Refuse(FIRST), Act(SECOND), Act(THIRD), Act(FOURTH)];
    assert!(holds(25_000_000, &one_of_four));
    assert!(!holds(24_999_999, &one_of_four));
    // Refused replays and duplicates do not count, nor does a refusal whose retry is accepted.
    assert!(holds(0, &[Refuse(REPLAY), Act(SECOND), Refuse(SECOND)]));
    assert!(holds(0, &[Refuse(FIRST), Act(RETRY)]));
    // The node challenges a packet and refuses a duplicate of that packet. The retry is lost, so the node
    // never decides the message, and no refusal counts.
    assert!(holds(0, &[Challenge(FIRST), Refuse(FIRST), Lose(FIRST)]));
    // If the retry arrives and is refused, that refusal counts.
    assert!(!holds(0, &[Challenge(FIRST), Refuse(RETRY)]));
}

#[test]
fn a_plan_with_an_invalid_guarantee_is_rejected() {
    for (guarantee, expected) in [
        (json!({ "scope": "world" }), "unknown variant `world`"),
        (json!({ "horizon": 1 }), "unknown field `horizon`"),
        (json!({ "horizon_ms": u64::MAX }), "from 0 to 604800000"),
        (json!({ "max_refused_micropercent": -1 }), "from 0 to 100"),
    ] {
        let error = plan_with(&guarantee).check().unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
