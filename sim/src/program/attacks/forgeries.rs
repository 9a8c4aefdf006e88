//! Sends a forged packet just before a genuine one, to a receiver that declares that it authenticates
//! packets. This finds a receiver that moves its replay window before it authenticates a packet, and so can
//! be made to refuse genuine ones.
//!
//! An action of the plan arms a forgery for a sender and a receiver. When the next packet between them is
//! sent, the program's own `Forge` function derives the forgery from it. The forgery has invalid
//! authentication, and its number exceeds the genuine one by `ahead`.

use crate::ledger::event::Observation;
use crate::metrics::{Attack, Site};
use crate::program::transport::{self, FrameHeader, Transport};
use crate::program::work::{Sent, Tampering};
use crate::units::{Life, NodeId};
use crate::words::count;
use crate::world::World;
use bytes::Bytes;
use groundhog_engine::host::observe::{self, Encode, NodeLookup, Reported};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// Makes the random delay and loss of a forgery independent of those of the genuine packet. The value only
/// has to differ from the salts of other frames, and `transport` uses the two above it.
const SALT: u64 = u64::MAX - 2;

/// Identifies [`Forgery`] among the kinds of event.
const EVENT_KIND: u8 = 58;

/// An event about a forged packet. It belongs to no message, so that no invariant takes it for a replay.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Forgery {
    /// The sender that the packet names.
    pub from: NodeId,
    pub to: NodeId,
    pub stage: ForgeryStage,
}

/// What has happened to a forged packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ForgeryStage {
    Sent { ahead: u64 },
    Accepted,
    Refused(&'static str),
}

/// A forgery that waits for the next packet on its route.
#[derive(Clone, Copy)]
pub(in crate::program) struct Armed {
    pub from: NodeId,
    pub to: NodeId,
    pub ahead: u64,
    pub signature: SignatureDefect,
}

/// What is wrong with the signature of a forged HTTP request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum SignatureDefect {
    /// It has the right form.
    #[default]
    Wrong,
    Absent,
    /// It is the start of the right one.
    Truncated,
    Empty,
}

impl SignatureDefect {
    #[cfg(feature = "external")]
    pub const ALL: [Self; 4] = [Self::Wrong, Self::Absent, Self::Truncated, Self::Empty];

    /// Continues the description of a forgery's number.
    pub(super) const fn remark(self) -> &'static str {
        match self {
            Self::Wrong => "",
            Self::Absent => " and no signature",
            Self::Truncated => " and only the start of the signature",
            Self::Empty => " and an empty signature",
        }
    }
}

/// Describes a forgery's number, relative to that of the genuine packet.
pub(in crate::program) fn describe_number(ahead: u64) -> String {
    match ahead {
        0 => "the same number".to_owned(),
        _ => format!("a number {} higher", count(ahead)),
    }
}

/// Sends the first forgery that is armed on the route of a packet that is about to be sent.
pub(in crate::program) fn send_if_armed(world: &mut World, genuine: &Sent, bytes: &Bytes) {
    let from = genuine.sender;
    let to = genuine.message.to;
    let transport = world.protection_state::<Transport>();
    let Some(forge) = transport.abilities[to.index()].forge else { return };
    let Some(index) = transport.forgeries.iter().position(|armed| armed.from == from && armed.to == to)
    else {
        return;
    };
    if world.connection(from, to).is_none() {
        return;
    }
    let Armed { ahead, signature, .. } = world.protection_state_mut::<Transport>().forgeries.remove(index);
    world.record_event(&Forgery { from, to, stage: ForgeryStage::Sent { ahead } });
    world.count_attack(Attack::FORGERY, Site::Node(to));
    let forged = Arc::new(Sent { tampering: Some(Tampering::Forged(signature)), ..*genuine });
    let header = FrameHeader { from, to, message: None, copy: 0, number: genuine.number, salt: SALT };
    transport::send_frame(world, header, forged, forge(bytes, ahead));
}

impl Observation for Forgery {
    /// A forgery belongs to no particular boot.
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        let is_sent = matches!(self.stage, ForgeryStage::Sent { .. });
        (Some(if is_sent { self.from } else { self.to }), None)
    }
}

impl Reported for Forgery {
    fn say(&self, out: &mut dyn fmt::Write, _node_of: NodeLookup<'_>) -> fmt::Result {
        match self.stage {
            ForgeryStage::Sent { ahead } => {
                write!(out, "of the next packet to n{}, with {}", self.to.0, describe_number(ahead))
            }
            ForgeryStage::Accepted => out.write_str("accepted"),
            ForgeryStage::Refused(why) => write!(out, "refused: {why}"),
        }
    }
}

impl observe::Event for Forgery {
    fn kind(&self) -> u8 {
        EVENT_KIND
    }

    fn word(&self) -> &'static str {
        "forgery"
    }
}

impl Encode for Forgery {
    fn encode(&self, out: &mut Vec<u8>) {
        (self.from.0, self.to.0).encode(out);
        match self.stage {
            ForgeryStage::Sent { ahead } => (0_u8, ahead).encode(out),
            ForgeryStage::Accepted => 1_u8.encode(out),
            ForgeryStage::Refused(why) => (2_u8, why).encode(out),
        }
    }
}
