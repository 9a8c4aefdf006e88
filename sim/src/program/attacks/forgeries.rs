//! Sends a forged packet just before a genuine one, to a receiver that declares that it authenticates packets.

use crate::ledger::event::Observation;
use crate::program::transport::{self, Transport};
use crate::program::work::{Sent, Tampering};
use crate::units::{Life, NodeId};
use crate::words::count;
use crate::world::World;
use bytes::Bytes;
use groundhog_engine::host::observe::{self, Encode, Reported, Whose};
use std::fmt;
use std::sync::Arc;

/// Distinguishes the random link behaviour of a forgery from that of the genuine packet.
const SALT: u64 = u64::MAX - 2;

/// An event about a forged packet. It belongs to no message, so that no invariant takes it for a replay.
#[derive(Clone, Copy, Debug)]
pub(in crate::program) struct Forgery {
    /// The sender that the packet names.
    pub from: NodeId,
    pub to: NodeId,
    pub step: ForgeryStep,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::program) enum ForgeryStep {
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
}

pub(in crate::program) fn describe_number(ahead: u64) -> String {
    match ahead {
        0 => "the same number".to_owned(),
        _ => format!("a number {} higher", count(ahead)),
    }
}

/// Sends the first forgery that is armed on the route of a packet that is about to be sent.
pub(in crate::program) fn precede(world: &mut World, genuine: &Sent, bytes: &Bytes) {
    let from = genuine.by;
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
    let Armed { ahead, .. } = world.protection_state_mut::<Transport>().forgeries.remove(index);
    world.see(&Forgery { from, to, step: ForgeryStep::Sent { ahead } });
    let forged = Arc::new(Sent { tampering: Some(Tampering::Forged), ..*genuine });
    transport::send_frame(world, (from, to), (None, 0), [genuine.number, SALT], forged, forge(bytes, ahead));
}

impl Observation for Forgery {
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        let is_sent = matches!(self.step, ForgeryStep::Sent { .. });
        (Some(if is_sent { self.from } else { self.to }), None)
    }
}

impl Reported for Forgery {
    fn say(&self, out: &mut dyn fmt::Write, _: Whose<'_>) -> fmt::Result {
        match self.step {
            ForgeryStep::Sent { ahead } => {
                write!(out, "of the next packet to n{}, with {}", self.to.0, describe_number(ahead))
            }
            ForgeryStep::Accepted => out.write_str("accepted"),
            ForgeryStep::Refused(why) => write!(out, "refused: {why}"),
        }
    }
}

impl observe::Event for Forgery {
    fn kind(&self) -> u8 {
        58
    }

    fn word(&self) -> &'static str {
        "forgery"
    }
}

impl Encode for Forgery {
    fn encode(&self, out: &mut Vec<u8>) {
        (self.from.0, self.to.0).encode(out);
        match self.step {
            ForgeryStep::Sent { ahead } => (0_u8, ahead).encode(out),
            ForgeryStep::Accepted => 1_u8.encode(out),
            ForgeryStep::Refused(why) => (2_u8, why).encode(out),
        }
    }
}
