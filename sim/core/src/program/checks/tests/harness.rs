//! Runs one invariant on a short history, without a simulation.
//!
//! In every history, [`SENDER`] first requests four messages for [`RECEIVER`]. A test lists the [`Input`]s
//! that follow, and [`holds`] turns them into events.

use crate::ledger::loss::LossCause;
use crate::plan::{Death, Scenario, generate};
use crate::program::event::{RETRY_REQUESTED, TAKEN};
use crate::program::prelude::*;
use crate::program::{CHALLENGE, protected};
use crate::units::{ActionId, FrameNumber, Lane};
use crate::world::disk::Disk;
use crate::world::network::REPLAYED;
use crate::world::view::DiskView;
use groundhog_engine::host::disk::DiskPath;
use serde_json::{Value, json};

const SENDER: NodeId = NodeId(0);
pub(super) const RECEIVER: NodeId = NodeId(1);
pub(super) const OTHER_NODE: NodeId = NodeId(2);
const NODE_COUNT: u32 = 3;

/// The sender sends this many messages to the receiver.
const MESSAGES: u32 = 4;

#[derive(Clone, Copy)]
pub(super) struct PacketId {
    /// Which message it holds.
    ordinal: u32,
    /// 0 for the original, 1 for the first retry, or `REPLAYED` for an attacker's copy.
    copy: u32,
}

// The original packet of each message.
pub(super) const FIRST: PacketId = PacketId { ordinal: 0, copy: 0 };
pub(super) const SECOND: PacketId = PacketId { ordinal: 1, copy: 0 };
pub(super) const THIRD: PacketId = PacketId { ordinal: 2, copy: 0 };
pub(super) const FOURTH: PacketId = PacketId { ordinal: 3, copy: 0 };

// Other copies of the first message.
pub(super) const RETRY: PacketId = PacketId { copy: 1, ..FIRST };
pub(super) const REPLAY: PacketId = PacketId { copy: REPLAYED, ..FIRST };

#[derive(Clone, Copy)]
pub(super) enum Input {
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

/// A plan that states `guarantee`.
pub(super) fn plan_with(guarantee: &Value) -> Plan {
    let scenario = Scenario::new("idle", protected(Idle), NODE_COUNT);
    Plan { own: Entry::of(&json!({ "guarantee": guarantee })), ..generate(&scenario, 0) }
}

fn message_id(ordinal: u32) -> MessageId {
    MessageId { action: ActionId(0), ordinal }
}

/// The events that `node` records for an input.
fn events_of(input: Input, node: NodeId) -> Vec<NodeEvent> {
    use Input::*;
    let (Act(packet) | Take(packet) | Refuse(packet) | RefuseInOrder(packet) | Challenge(packet)) = input
    else {
        return Vec::new();
    };
    let message = message_id(packet.ordinal);
    let copy = packet.copy;
    let life = Life(0);
    let noted = |what| NodeEvent::Noted { message, node, life, copy, what };
    let refused = |in_order, why| NodeEvent::Refused { message, node, life, copy, in_order, why };
    match input {
        Act(_) => vec![NodeEvent::Acted { message, node, life, copy, intended_ns: 0, sent_ns: 0 }],
        Take(_) => vec![noted(TAKEN)],
        Refuse(_) => vec![refused(false, "replay")],
        RefuseInOrder(_) => vec![refused(true, "replay")],
        Challenge(_) => vec![refused(true, CHALLENGE), noted(RETRY_REQUESTED)],
        AtMs(_) | AtNode(_) | Crash | Lose(_) => Vec::new(),
    }
}

/// Whether the invariant `J` finds no violation if the workload requests all messages and `inputs` follow.
pub(super) fn holds<J: Judge + Default>(guarantee: &Value, inputs: &[Input]) -> bool {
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
            Input::AtMs(ms) => at = SimTime::from_us(ms * 1_000),
            Input::AtNode(other) => node = other,
            Input::Crash => {
                let death = Death::Process;
                record(
                    at,
                    Event::Died { node, life: Life(0), death, gathering: false, fault: None, during: None },
                );
            }
            Input::Lose(PacketId { ordinal, .. }) => {
                let message = Some(message_id(ordinal));
                record(at, Event::FrameLost { frame: FrameNumber(0), message, cause: LossCause::LINK_LOSS });
            }
            _ => events_of(input, node).iter().for_each(|event| record(at, Event::Seen { event })),
        }
    }
    invariant.end(at, &view, &mut violations);
    violations.is_empty()
}
