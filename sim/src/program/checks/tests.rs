//! Feeds the default invariants short event sequences at the edges of each guarantee.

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

/// Node 0 sends this many messages to node 1.
const MESSAGES: u32 = 4;

/// A message's ordinal and a copy number.
type PacketId = (u32, u32);

const FIRST: PacketId = (0, 0);
const RETRY: PacketId = (0, 1);
const REPLAY: PacketId = (0, REPLAYED);

#[derive(Clone, Copy)]
enum Input {
    AtMs(u64),
    AtNode(u16),
    Crash,
    Lose(u32),
    Take(PacketId),
    Act(PacketId),
    Refuse(PacketId),
    RefuseInOrder(PacketId),
    Challenge(PacketId),
}

struct Idle;

impl Program for Idle {
    const ID: &'static str = "idle";

    fn live(&self, _: Peer) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }
}

fn plan(guarantee: &Value) -> Plan {
    let scenario = Scenario::new("idle", protected(Idle), 3);
    Plan { own: Entry::of(&json!({ "guarantee": guarantee })), ..generate(&scenario, 0) }
}

fn id(ordinal: u32) -> MessageId {
    MessageId { action: ActionId(0), ordinal }
}

fn decisions(input: Input, node: NodeId) -> Vec<NodeEvent> {
    let life = Life(0);
    let noted = |(ordinal, copy), what| NodeEvent::Noted { message: id(ordinal), node, life, copy, what };
    let refused = |(ordinal, copy), in_order, why| NodeEvent::Refused {
        message: id(ordinal),
        node,
        life,
        copy,
        in_order,
        why,
    };
    match input {
        Act((ordinal, copy)) => {
            vec![NodeEvent::Acted { message: id(ordinal), node, life, copy, intended_ns: 0, sent_ns: 0 }]
        }
        Take(packet) => vec![noted(packet, TAKEN)],
        Refuse(packet) => vec![refused(packet, false, "replay")],
        RefuseInOrder(packet) => vec![refused(packet, true, "replay")],
        Challenge(packet) => vec![refused(packet, true, CHALLENGE), noted(packet, RETRY_REQUESTED)],
        AtMs(_) | AtNode(_) | Crash | Lose(_) => Vec::new(),
    }
}

fn holds<J: Judge + Default>(guarantee: &Value, inputs: &[Input]) -> bool {
    let mut invariant = judged(J::default());
    invariant.begin(&plan(guarantee));
    let disks = Vec::<Disk>::new();
    let root = DiskPath::root();
    let view = DiskView::new(&disks, &[], &root);
    let mut violations = Vec::new();
    let mut record = |at, event: Event<'_>| invariant.event(at, &event, &view, &mut violations);
    let mut at = SimTime(0);
    let mut node = NodeId(1);
    for ordinal in 0..MESSAGES {
        record(at, Event::Intended { message: id(ordinal), node: NodeId(0), to: node, lane: Lane(0) });
    }
    for &input in inputs {
        match input {
            AtMs(ms) => at = SimTime::from_us(ms * 1_000),
            AtNode(other) => node = NodeId(other),
            Crash => {
                let death = Death::Process;
                record(
                    at,
                    Event::Died { node, life: Life(0), death, gathering: false, fault: None, during: None },
                );
            }
            Lose(ordinal) => {
                let message = Some(id(ordinal));
                record(at, Event::FrameLost { frame: FrameNumber(0), message, cause: LossCause::LINK_LOSS });
            }
            _ => decisions(input, node).iter().for_each(|event| record(at, Event::Seen { event })),
        }
    }
    invariant.end(at, &view, &mut violations);
    violations.is_empty()
}

#[test]
fn the_scope_decides_whether_another_node_may_act_again() {
    assert!(holds::<ActedOnce>(&json!({}), &[Act(FIRST), Act((1, 0))]));
    assert!(!holds::<ActedOnce>(&json!({}), &[Act(FIRST), Crash, Act(REPLAY)]));
    let elsewhere = [Act(FIRST), AtNode(2), Act(REPLAY)];
    assert!(holds::<ActedOnce>(&json!({}), &elsewhere));
    assert!(!holds::<ActedOnce>(&json!({ "scope": "group" }), &elsewhere));
}

#[test]
fn a_horizon_runs_from_taking_the_packet_and_restarts_with_each_act() {
    let holds = |inputs: &[Input]| holds::<ActedOnce>(&json!({ "horizon_ms": 100 }), inputs);
    assert!(!holds(&[Act(FIRST), AtMs(98), Act(REPLAY)]));
    assert!(holds(&[Act(FIRST), AtMs(99), Act(REPLAY)]));
    assert!(holds(&[Take(FIRST), AtMs(30), Act(FIRST), AtMs(100), Act(REPLAY)]));
    assert!(!holds(&[Take(FIRST), Crash, AtMs(30), Take(REPLAY), Act(REPLAY), AtMs(100), Act(REPLAY)]));
    assert!(!holds(&[Act(FIRST), AtMs(200), Act(REPLAY), AtMs(250), Act(REPLAY)]));
    assert!(holds(&[Act(FIRST), AtMs(80), Refuse(REPLAY), AtMs(160), Act(REPLAY)]));
}

#[test]
fn only_a_timely_duplicate_at_the_acting_node_renews_the_horizon() {
    let guarantee = json!({ "horizon_ms": 100, "horizon_from": "last-seen", "scope": "group" });
    let holds = |node, ms| {
        holds::<ActedOnce>(
            &guarantee,
            &[Act(FIRST), AtNode(node), AtMs(ms), Refuse(REPLAY), AtNode(1), AtMs(160), Act(REPLAY)],
        )
    };
    assert!(!holds(1, 80));
    assert!(holds(2, 80));
    assert!(holds(1, 120));
}

#[test]
fn a_replay_or_a_challenge_does_not_explain_a_message() {
    let holds = |input| holds::<Explained>(&json!({}), &[Lose(1), Refuse((2, 0)), Act((3, 0)), input]);
    assert!(holds(Act(FIRST)));
    assert!(!holds(Act(REPLAY)));
    assert!(!holds(Challenge(FIRST)));
}

#[test]
fn only_new_packets_in_order_must_be_accepted() {
    assert!(holds::<Accepted>(&json!({}), &[Refuse(FIRST)]));
    assert!(!holds::<Accepted>(&json!({}), &[RefuseInOrder(FIRST)]));
    assert!(holds::<AcceptedAsGuaranteed>(&json!({ "new_packets": "may-refuse" }), &[RefuseInOrder(FIRST)]));
    let overtaken = [AtNode(2), Act(REPLAY), AtNode(1), RefuseInOrder(FIRST)];
    assert!(holds::<AcceptedAsGuaranteed>(&json!({ "scope": "group" }), &overtaken));
    assert!(!holds::<AcceptedAsGuaranteed>(&json!({ "horizon_ms": 5 }), &overtaken));
}

#[test]
fn challenges_are_permitted_after_a_boot_and_their_retries_must_be_accepted() {
    let holds =
        |inputs: &[Input]| holds::<AcceptedAsGuaranteed>(&json!({ "new_packets": "challenge" }), inputs);
    assert!(holds(&[Challenge(FIRST), Challenge((1, 0)), Act(RETRY), Crash, Challenge((2, 0))]));
    assert!(holds(&[Challenge(FIRST), Crash, Challenge(RETRY)]));
    assert!(!holds(&[Challenge(FIRST), Challenge(RETRY)]));
    assert!(!holds(&[Challenge(FIRST), RefuseInOrder(RETRY)]));
    assert!(!holds(&[Act(FIRST), Challenge((1, 0))]));
}

#[test]
fn the_refusal_bound_counts_only_messages_that_are_never_acted_on() {
    let holds = |max: u64, inputs: &[Input]| {
        holds::<RefusalBound>(&json!({ "max_refused_micropercent": max }), inputs)
    };
    let one_of_four = [Refuse(FIRST), Act((1, 0)), Act((2, 0)), Act((3, 0))];
    assert!(holds(25_000_000, &one_of_four));
    assert!(!holds(24_999_999, &one_of_four));
    assert!(holds(0, &[Refuse(REPLAY), Act((1, 0)), Refuse((1, 0))]));
    assert!(holds(0, &[Refuse(FIRST), Act(RETRY)]));
    assert!(holds(0, &[Challenge(FIRST), Refuse(FIRST), Lose(0)]));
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
        let error = plan(&guarantee).check().unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
