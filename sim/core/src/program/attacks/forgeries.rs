//! The events and the kinds of forged packets, which [`tampering`](super::tampering) sends.

use crate::ledger::event::Observation;
use crate::units::{Life, NodeId};
use crate::words::count;
use groundhog_engine::host::observe::Reported;
use groundhog_engine::host::observe::encode::Encode;
use groundhog_engine::identity::NodeLookup;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Identifies [`Forgery`] among the kinds of event.
const EVENT_KIND: u8 = 58;

/// An event about a forged packet. It belongs to no message, so that no invariant takes it for a replay.
#[derive(Clone, Copy, Debug)]
pub struct Forgery {
    /// The sender that the packet names.
    pub from: NodeId,
    pub to: NodeId,
    pub stage: ForgeryStage,
}

/// What has happened to a forged packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ForgeryStage {
    /// `is_early` is whether it precedes the genuine packet.
    Sent {
        ahead: u64,
        is_early: bool,
    },
    Accepted,
    Refused(&'static str),
}

/// What is wrong with the signature of a forged HTTP request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SignatureDefect {
    /// It has the right form.
    #[default]
    Wrong,
    Absent,
    /// It is the start of the right one.
    Truncated,
    Empty,
}

impl SignatureDefect {
    pub const ALL: [Self; 4] = [Self::Wrong, Self::Absent, Self::Truncated, Self::Empty];

    /// Continues the description of a forgery's number.
    pub(in crate::program) const fn remark(self) -> &'static str {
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
            ForgeryStage::Sent { ahead, is_early } => {
                let packet = if is_early { "the next packet" } else { "an earlier packet" };
                write!(out, "of {packet} to n{}, with {}", self.to.0, describe_number(ahead))
            }
            ForgeryStage::Accepted => out.write_str("accepted"),
            ForgeryStage::Refused(why) => write!(out, "refused: {why}"),
        }
    }
}

impl groundhog_engine::host::observe::encode::Event for Forgery {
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
            ForgeryStage::Sent { ahead, .. } => (0_u8, ahead).encode(out),
            ForgeryStage::Accepted => 1_u8.encode(out),
            ForgeryStage::Refused(why) => (2_u8, why).encode(out),
        }
    }
}
