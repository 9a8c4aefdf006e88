//! What the simulator offers an HTTP service beyond the decisions of a [`Peer`].
//!
//! The response of a service is not its decision: an *effect*, such as a row or a log line, can follow the
//! response, or never come. Senders may also retry at any replica.

use super::Peer;
use super::attacks::forgeries::{Forgery, ForgeryStage, SignatureDefect};
use super::attacks::history;
use super::guarantee::{Guarantee, Restarts, Scope};
use super::service_events::{Fact, Finding, Response};
use super::transport::{self, Transport, Verdict, arrivals, drills, replays};
use super::work::{Message, Packet, Sent, Tampering, Work};
use crate::ledger::event::Event;
use crate::plan::Plan;
use crate::program::attacks::respelling::Spelling;
use crate::units::{FrameNumber, MessageId, NodeId, REPLAYED};
use crate::world::World;
use bytes::Bytes;
use std::sync::Arc;

pub use super::transport::are_all_ready;
pub use super::transport::is_quiet;

/// What a response counts as until the effects are known.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Presumption {
    Accepted,
    Refused,
    /// A line of the log has decided the packet already.
    None,
}

impl Peer {
    /// Like [`send`](Self::send), and returns a copy of the packet.
    #[doc(hidden)]
    pub fn send_and_keep(&self, message: &Message, bytes: Bytes) -> Option<Packet> {
        self.node.alive(|world| {
            let sent = transport::send_packet(world, self.id(), message, bytes.clone());
            Packet {
                frame: FrameNumber(u64::MAX),
                duplicate: true,
                copy: message.copy,
                sent,
                in_order: false,
                from: self.id(),
                connection: 0,
                from_life: self.life(),
                bytes,
            }
        })
    }

    /// Records the response to a packet. `status` is a refusal reason, such as `status-200`.
    #[doc(hidden)]
    pub fn respond(&self, packet: Packet, status: &'static str, presumption: Presumption) {
        let node = self.id();
        let life = self.life();
        self.node.alive(|world| {
            let decision = match presumption {
                Presumption::Accepted => Some((packet.acted_by(node, life), Verdict::Accepted)),
                Presumption::Refused => {
                    Some((arrivals::refuse(world, node, &packet, status), Verdict::Refused))
                }
                Presumption::None => None,
            };
            let presumed = decision.map(|(event, _)| event);
            let response = Response { message: packet.id(), node, life, copy: packet.copy, status, presumed };
            world.record_event(&response);
            if let Some(event) = &presumed {
                world.follow_routes(&Event::Seen { event });
            }
            if let Some((_, verdict)) = decision {
                transport::packet_decided(world, node, packet, verdict);
            }
        });
    }

    /// Records an act that no request of this node is waiting for.
    #[doc(hidden)]
    pub fn act_without_request(&self, packet: Packet) {
        self.node.alive(|world| {
            self.record_act(world, &packet);
            // A worker of any replica may finish what the receiver began.
            transport::packet_decided(world, packet.receiver(), packet, Verdict::Accepted);
        });
    }

    #[doc(hidden)]
    pub fn set_owes_response(&self, owes_response: bool) {
        self.node.alive(|world| transport::inbox(world, self.id()).owes_response = owes_response);
    }
}

impl Packet {
    pub(crate) fn sender(&self) -> NodeId {
        self.sent.sender
    }

    /// The node to which its sender addressed it.
    #[doc(hidden)]
    pub fn receiver(&self) -> NodeId {
        self.sent.message.to
    }

    /// A copy without a frame that is not an attacker's, unless this packet is.
    #[doc(hidden)]
    pub fn frameless_copy(&self) -> Self {
        Self { copy: self.copy, ..self.extra_copy() }
    }

    /// What is wrong with its signature, if it is forged.
    #[doc(hidden)]
    pub fn signature_defect(&self) -> Option<SignatureDefect> {
        if let Some(Tampering::Forged(defect)) = self.sent.tampering { Some(defect) } else { None }
    }

    /// How an attacker has spelled its signature, if one has.
    #[doc(hidden)]
    pub fn spelling(&self) -> Option<Spelling> {
        if let Some(Tampering::Respelled(spelling)) = self.sent.tampering { Some(spelling) } else { None }
    }

    /// This packet after a later one from another sender.
    #[doc(hidden)]
    pub fn overtaken(self) -> Self {
        Self { in_order: false, ..self }
    }
}

/// Hands `target` a sender's retry of `original`.
pub fn deliver_retry(world: &mut World, original: &Packet, target: NodeId, copy: u32, bytes: Bytes) {
    // Attackers replay an accepted packet from the node that delivered it, which must therefore be a neighbour.
    let link = world.plan.links.iter().find(|link| link.a == target || link.b == target);
    let from = match link {
        Some(link) if target != original.receiver() => {
            if link.a == target {
                link.b
            } else {
                link.a
            }
        }
        _ => original.sender(),
    };
    let sent = Arc::new(Sent { at: world.now(), ..*original.sent });
    let retry = Packet { copy, sent, from, bytes, ..original.extra_copy() };
    transport::inbox(world, target).work.push(Work::Packet(retry));
}

/// Whether a packet with this message from its sender waits in the inbox of `node`.
pub fn is_queued(world: &mut World, node: NodeId, message: MessageId) -> bool {
    let mut queue = transport::inbox(world, node).work.waiting.iter();
    queue
        .any(|work| matches!(work, Work::Packet(packet) if packet.id() == message && packet.copy != REPLAYED))
}

/// Uses up a retry that the plan has armed on the route of this packet, and returns its delay in microseconds.
pub fn take_armed_retry(world: &mut World, packet: &Packet) -> Option<u64> {
    let retries = &mut world.protection_state_mut::<Transport>().retries;
    retries.take_armed(packet.sender(), packet.receiver())
}

/// Whether no drill or hold is due, and no packet is in flight.
pub fn have_attacks_ended(world: &World) -> bool {
    drills::have_ended(world)
        && world.protection_state::<Transport>().holds.unfinished_work() == 0
        && world.last_arrival_due() < world.now()
}

/// Sends a new message for the action at `index`, and disarms the attacks that would copy it.
pub fn send_once(world: &mut World, index: u32, ordinal: u32, to: NodeId) {
    let transport = world.protection_state_mut::<Transport>();
    transport.races.clear();
    transport.retries.armed.clear();
    transport.tamperings.clear();
    transport::offer_single_message(world, index, ordinal, to);
}

/// Replays a packet to its receiver as soon as attackers may go on.
pub fn replay_when_counted(world: &mut World, packet: &Packet) {
    world.protection_state_mut::<Transport>().held_copies.push((packet.receiver(), packet.extra_copy()));
    replays::release_copies(world);
}

/// Makes the attackers wait, or lets them go on.
pub fn hold_replays(world: &mut World, should_hold: bool) {
    let transport = world.protection_state_mut::<Transport>();
    let was_held = std::mem::replace(&mut transport.holds_replays, should_hold);
    if was_held && !should_hold {
        history::replay_to_idle_nodes(world);
        replays::release_copies(world);
    }
}

/// Records that `node` has committed an effect for a forged packet.
pub fn record_accepted_forgery(world: &mut World, node: NodeId, forged: &Packet) {
    world.record_event(&Forgery { from: forged.sender(), to: node, stage: ForgeryStage::Accepted });
}

/// Records that a count has found an effect for a packet that no response had reported as accepted. Attackers
/// replay it from now on.
pub fn record_unannounced_act(world: &mut World, node: NodeId, packet: &Packet) {
    let act = packet.acted_by(node, world.life(node));
    world.record_event(&Finding { message: packet.id(), node, fact: Fact::Unannounced(act) });
    world.follow_routes(&Event::Seen { event: &act });
    transport::packet_decided(world, node, packet.frameless_copy(), Verdict::Accepted);
}

/// Whether all nodes together may act on a message only once.
pub fn has_group_scope(plan: &Plan) -> bool {
    Guarantee::of(plan).scope == Scope::Group
}

/// How long replays must be refused, or `None` if for ever.
pub fn horizon_ms(plan: &Plan) -> Option<u64> {
    Some(Guarantee::of(plan).horizon_ms).filter(|horizon_ms| *horizon_ms > 0)
}

/// Whether a node may act on a message again after a restart.
pub fn may_forget(plan: &Plan) -> bool {
    Guarantee::of(plan).restarts == Restarts::Forget
}
