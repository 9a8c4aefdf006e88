//! The actions of a streams plan: the workload's inputs and the adversaries' attacks. This file defines and
//! describes them, and `validation` checks them.
//!
//! An action is an [`Act`] with a time and a node. Each specifies the resources that it uses: its keys, its
//! connection, and the number and rate of its frames.

pub mod burst;
pub mod flood;
mod validation;

pub use burst::{Burst, Route};
pub use flood::{Flood, Forgery};
pub(crate) use validation::ActionContext;

use self::validation::DataLimit;
pub(super) use self::validation::FRAME_LIMIT;
use super::hostile::HostileBurst;
use crate::{MailAct, Plan};
use groundhog_core::plan::Entry;
use groundhog_core::plan::script::ClassName;
use groundhog_core::sorted::SortedMap;
use groundhog_core::units::NodeId;
use groundhog_core::words::{apart, counted, time};
use groundhog_engine::streams::key::Class;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The content of an action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields, remote = "Self")]
pub enum Act {
    /// The node signs and sends a burst of messages.
    Send(Burst),
    /// The node's account delegates to a new key, and stops signing with the old one.
    RotateDelegatee {},
    /// An adversary at the node replays a recorded frame.
    Replay(Replay),
    /// An adversary at the node sends transactions from new accounts.
    Flood(Flood),
    /// The node violates the link protocol.
    #[serde(skip)]
    Hostile(HostileBurst),
    /// The connection to a peer is closed at both ends and reopened later. Frames in flight are lost. The new
    /// connection gets the least used free slot at each end.
    Reconnect {
        /// The other end.
        peer: NodeId,
        /// How long the connection stays closed, in microseconds.
        #[schemars(extend("default" = 20_000))]
        after_us: u64,
    },
    /// Out-of-band connection signalling: one control message from each of `count` accounts. The messages use
    /// no connection, and their streams are charged to the node's own share.
    #[schemars(title = "signal-flood")]
    Signalling {
        /// Identifies the attacker that owns the accounts, as in a flood. Each repetition has the next attacker.
        #[schemars(extend("default" = 100, "advance" = 1))]
        keys: u32,
        /// The number of accounts.
        #[schemars(range(min = 1), extend("same_as" = "keys"))]
        count: u32,
        /// The interval between messages, in microseconds.
        #[schemars(extend("default" = 1_000, "interval_of" = "count"))]
        every_us: u64,
    },
    /// The node is stopped and its disk is restored from a backup. The next incarnation signs again the
    /// sequence numbers that were used since the backup.
    #[schemars(title = "restored-backup")]
    PutBack {
        /// When the backup is taken, counted from the start of the run. It must not be after `at_us`.
        taken_us: u64,
        /// How long the node is down meanwhile.
        #[schemars(extend("default" = 50_000))]
        down_us: u64,
    },
    /// The action's node boots for the first time, as a second runtime of another node. It has the same
    /// account key and a copy of that node's durable data, so both reserve, sign and admit concurrently.
    SecondRuntime {
        /// The node whose account and disk are copied.
        of: NodeId,
        /// How long it runs; until the end of the run when absent.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        lasts_us: Option<u64>,
    },
    /// An action on the mail that is held for the node.
    Mail(MailAct),
    /// The node joins the ring and boots with its existing store. Does nothing if it is already a member.
    Join {},
    /// The node leaves the ring, and stays down until it joins again. Does nothing if it is not a member.
    #[schemars(title = "departure")]
    Leave {
        /// Whether it announces its departure and hands over its mail. Otherwise it disappears as in a crash.
        #[schemars(extend("default" = true))]
        hand_off: bool,
    },
}

/// A byte-for-byte replay of a recorded frame, by an adversary at the action's node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Replay {
    /// The frame to replay. If it was never recorded, the replay is counted as missed.
    pub frame: FrameName,
    /// The node to send it to.
    pub to: NodeId,
    /// The lane that it travels on; the frame's own class when absent.
    #[schemars(with = "Option<ClassName>")]
    pub lane: Option<Class>,
    /// Whether its routing header names `to` instead of the signed destination. No signature covers that
    /// header.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub readdressed: bool,
}

impl Replay {
    /// Creates a replay that leaves the routing header unchanged.
    pub const fn of(frame: FrameName, to: NodeId, lane: Option<Class>) -> Self {
        Self { frame, to, lane, readdressed: false }
    }
}

/// Identifies a frame by its content. Unlike a frame number, this does not depend on the course of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FrameName {
    /// The node whose account signed it.
    #[schemars(extend("same_as" = "node"))]
    pub origin: NodeId,
    /// Its destination.
    #[schemars(extend("same_as" = "to"))]
    pub destination: NodeId,
    /// Its class.
    #[schemars(with = "ClassName", extend("default" = "application"))]
    pub class: Class,
    /// Its sequence. A stream starts at 0, and skips ahead when its sender restarts.
    #[schemars(extend("default" = 0))]
    pub sequence: u64,
    /// Which transmission of the message it is, counted from 0.
    #[schemars(extend("default" = 0))]
    pub copy: u32,
}

impl Act {
    pub(crate) fn min_frames(&self) -> u64 {
        match self {
            Self::Send(burst) => u64::from(burst.count).saturating_mul(burst.copies.into()),
            Self::Flood(flood) => flood.count.into(),
            Self::Hostile(burst) => burst.count.into(),
            Self::Signalling { count, .. } => (*count).into(),
            _ => 0,
        }
    }

    /// Describes the action in a sentence, for reports. `node` is the node that performs it.
    pub(crate) fn describe(&self, node: NodeId) -> String {
        match self {
            Self::Send(burst) => burst.describe(node),
            Self::RotateDelegatee {} => format!("{node} changes its delegated key"),
            Self::Replay(Replay { frame, to, lane, readdressed }) => {
                let FrameName { origin, destination, class, sequence, copy } = frame;
                let copy = if *copy == 0 { String::new() } else { format!(", copy {copy}") };
                let frame =
                    format!("a recorded frame ({class}#{sequence} from {origin} to {destination}{copy})");
                let lane = lane.map_or_else(String::new, |lane| format!(" on the {lane} lane"));
                let readdressing = if *readdressed { ", readdressed to that node" } else { "" };
                format!("an attacker at {node} sends {frame} to {to} again{lane}{readdressing}")
            }
            Self::Flood(flood) => flood.describe(node),
            Self::Hostile(burst) => burst.describe(node),
            Self::Reconnect { peer, after_us } => {
                let after = time(*after_us);
                format!("{node} and {peer} close their connection and open it again after {after}")
            }
            Self::Signalling { keys, count, every_us } => {
                let signals = counted((*count).into(), "out-of-band signal");
                let apart = apart(*count, *every_us);
                format!("{signals} from new accounts of attacker {keys} reach {node}{apart}")
            }
            Self::PutBack { taken_us, down_us } => {
                let taken = time(*taken_us);
                let down = time(*down_us);
                format!(
                    "the disk of {node} is restored to its state at {taken}, and the node is down for {down}"
                )
            }
            Self::SecondRuntime { of, lasts_us } => {
                let duration =
                    lasts_us.map_or_else(String::new, |lasts_us| format!(", for {}", time(lasts_us)));
                let sharing = "with the same account and what is durable on its disk";
                format!("{node} runs as a copy of {of}, {sharing}{duration}")
            }
            Self::Mail(act) => act.describe(node),
            Self::Join {} => format!("{node} joins the ring"),
            Self::Leave { hand_off: true } => format!("{node} leaves the ring and hands over what it holds"),
            Self::Leave { hand_off: false } => format!("{node} leaves the ring without telling the others"),
        }
    }
}

impl From<Act> for Entry {
    fn from(act: Act) -> Self {
        Self::of(&act)
    }
}

/// Maps each node of a plan to the node whose account it uses. Only second runtimes have an entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Accounts(SortedMap<NodeId, NodeId>);

impl Accounts {
    /// The node whose account a node has: itself, unless it is a second runtime of another.
    pub fn of(&self, node: NodeId) -> NodeId {
        self.0.get(&node).copied().unwrap_or(node)
    }

    /// A number that distinguishes a node's connection to `peer` from its others to the same account. Generations
    /// are counted for each pair of nodes, so those of two runtimes of one account can be equal.
    pub(crate) fn connection_number(&self, peer: NodeId, generation: u32) -> u32 {
        let runtimes = self.0.len() as u32 + 1;
        let runtime = self.0.keys().position(|second| *second == peer).map_or(0, |index| index as u32 + 1);
        generation * runtimes + runtime
    }
}

impl Plan {
    /// The plan's second runtimes, each with the node whose account it uses.
    pub fn second_runtimes(&self) -> impl Iterator<Item = (NodeId, NodeId)> {
        self.actions.iter().filter_map(|action| match action.act {
            Act::SecondRuntime { of, .. } => Some((action.node, of)),
            _ => None,
        })
    }

    /// Maps each node to the node whose account it uses.
    pub fn accounts(&self) -> Accounts {
        Accounts(self.second_runtimes().collect())
    }
}
