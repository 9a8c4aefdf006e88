//! Sends a forged or altered copy of a packet before its original, twice before it, or after it.
//!
//! An action of the plan arms the attack for a sender and a receiver, and their next packet triggers it. The
//! program's own functions derive the copy from that packet.

use super::forgeries::{Forgery, ForgeryStage, SignatureDefect};
use crate::metrics::{Attack, Site};
use crate::program::transport;
use crate::program::transport::{FrameHeader, PACKET_SALT, Transport};
use crate::program::work::{CapturedPacket, Packet, Sent, Tampering};
use crate::units::{NodeId, REPLAYED};
use crate::world::World;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Makes the random delay and loss of a copy independent of those of its original. The value only has to
/// differ from the salts of other frames, and `transport` uses the two above it.
const INDEPENDENT_SALT: u64 = u64::MAX - 2;

/// When a copy arrives, relative to its original.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Order {
    /// It is sent first, but the network may reorder the two. Plans up to 0.1.7 have only this order.
    #[default]
    SentFirst,
    Before,
    TwiceBefore,
    /// It is sent when the receiver has decided the original.
    After,
}

impl Order {
    pub(super) const GENERATED: [Self; 3] = [Self::Before, Self::TwiceBefore, Self::After];

    /// Describes an attack that sends `copy`, which is a noun phrase.
    pub(in crate::program) fn describe(self, from: NodeId, to: NodeId, copy: &str) -> String {
        let verb = if self == Self::After { "follows" } else { "precedes" };
        let repetition = if self == Self::TwiceBefore { ", twice in a row" } else { "" };
        format!("an attacker {verb} the next packet from {from} to {to} with {copy}{repetition}")
    }
}

#[derive(Clone, Copy)]
pub(in crate::program) enum CopyKind {
    /// Its authentication is invalid, and its number exceeds the genuine one by `ahead`.
    Forged { ahead: u64, signature: SignatureDefect },
    /// Only its unsigned parts differ.
    Altered,
}

/// An attack that waits for the next packet on its route.
#[derive(Clone, Copy)]
pub(in crate::program) struct Armed {
    pub from: NodeId,
    pub to: NodeId,
    pub kind: CopyKind,
    pub order: Order,
}

/// Call this just before a genuine packet is sent.
pub(in crate::program) fn precede(world: &mut World, original: &Sent, bytes: &Bytes) {
    send_if_armed(world, original, bytes, |order| order != Order::After);
}

/// Call this when a node has decided `packet`.
pub(in crate::program) fn follow(world: &mut World, packet: &Packet) {
    if packet.copy != REPLAYED && !packet.duplicate {
        send_if_armed(world, &packet.sent, &packet.bytes, |order| order == Order::After);
    }
}

fn send_if_armed(world: &mut World, original: &Sent, bytes: &Bytes, is_due: fn(Order) -> bool) {
    let from = original.sender;
    let to = original.message.to;
    let transport = world.protection_state::<Transport>();
    let is_triggered = |armed: &Armed| {
        let is_possible = match armed.kind {
            CopyKind::Forged { .. } => transport.abilities[to.index()].forge.is_some(),
            CopyKind::Altered => armed.order != Order::After || !transport.holds_replays,
        };
        armed.from == from && armed.to == to && is_due(armed.order) && is_possible
    };
    let Some(index) = transport.tamperings.iter().position(is_triggered) else { return };
    if world.connection(from, to).is_none() {
        return;
    }
    let armed = world.protection_state_mut::<Transport>().tamperings.remove(index);
    send_copy(world, armed, original, bytes);
    if armed.order == Order::TwiceBefore {
        send_copy(world, armed, original, bytes);
    }
}

fn send_copy(world: &mut World, Armed { from, to, kind, order }: Armed, original: &Sent, bytes: &Bytes) {
    // Frames with the same number and salt have the same delay, so they arrive in the order of sending.
    let salt = if order == Order::SentFirst { INDEPENDENT_SALT } else { PACKET_SALT };
    let transport = world.protection_state::<Transport>();
    match kind {
        CopyKind::Altered => {
            let copy = transport.altered(CapturedPacket { sent: Arc::new(*original), bytes: bytes.clone() });
            transport::replay(world, from, to, salt, copy);
        }
        CopyKind::Forged { ahead, signature } => {
            let forge = transport.abilities[to.index()].forge.expect("the receiver authenticates packets");
            let stage = ForgeryStage::Sent { ahead, is_early: order != Order::After };
            world.record_event(&Forgery { from, to, stage });
            world.count_attack(Attack::FORGERY, Site::Node(to));
            let forged = Arc::new(Sent { tampering: Some(Tampering::Forged(signature)), ..*original });
            let header = FrameHeader { from, to, message: None, copy: 0, number: original.number, salt };
            transport::send_frame(world, header, forged, forge(bytes, ahead));
        }
    }
}
