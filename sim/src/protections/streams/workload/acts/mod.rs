//! The actions of a streams plan: the workload's inputs and the adversaries' attacks. This file defines,
//! validates and describes them.
//!
//! An action is an [`Act`] with a time and a node. Each specifies the resources that it uses: its keys, its
//! connection, and the number and rate of its frames.
//!
//! The *ring* is an optional overlay that routes messages between its member nodes. Without it, only the
//! plan's links connect nodes.

mod burst;
mod flood;

pub use burst::{Burst, Route};
pub use flood::{Flood, Forgery};

use crate::plan::check::ensure;
use crate::plan::{Entry, PlanError};
use crate::protections::streams::{Action, MailAct, Plan};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::NodeId;
use crate::words::{apart, counted, time};
use groundhog_engine::streams::key::Class;
use serde::{Deserialize, Serialize};
use std::fmt::Display;

/// A limit on the data in one message.
struct DataLimit {
    /// What holds the data, for error messages.
    container: &'static str,
    max_bytes: u32,
}

/// The limit of an unchunked message. With its proofs, it fits into a frame of 64 KiB.
const FRAME_LIMIT: DataLimit = DataLimit { container: "a frame", max_bytes: 61_440 };

/// The content of an action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Act {
    /// The node signs and sends a burst of messages.
    Send(Burst),
    /// The node's account delegates to a new key, and stops signing with the old one.
    RotateDelegatee {},
    /// An adversary at the node replays a recorded frame.
    Replay(Replay),
    /// An adversary at the node sends transactions from new accounts.
    Flood(Flood),
    /// The connection to a peer is closed at both ends and reopened later. Frames in flight are lost. The new
    /// connection gets the least used free slot at each end.
    Reconnect {
        /// The other end.
        peer: NodeId,
        /// How long the connection stays closed, in microseconds.
        after_us: u64,
    },
    /// Out-of-band connection signalling: one control message from each of `count` accounts. The messages use
    /// no connection, and their streams are charged to the node's own share.
    Signalling {
        /// The number of the attacker that owns the accounts, as in [`Flood::keys`].
        keys: u32,
        /// The number of accounts.
        count: u32,
        /// The interval between messages, in microseconds.
        every_us: u64,
    },
    /// The node is stopped and its disk is restored from a backup. The next incarnation signs again the
    /// sequence numbers that were used since the backup.
    PutBack {
        /// When the backup is taken.
        taken_us: u64,
        /// How long the node is down meanwhile.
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
    Leave {
        /// Whether it announces its departure and hands over its mail. Otherwise it disappears as in a crash.
        hand_off: bool,
    },
}

/// A byte-for-byte replay of a recorded frame, by an adversary at the action's node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replay {
    /// The frame to replay. If it was never recorded, the replay is counted as missed.
    pub frame: FrameName,
    /// The node to send it to.
    pub to: NodeId,
    /// The lane that it travels on; the frame's own class when absent.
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FrameName {
    /// The node whose account signed it.
    pub origin: NodeId,
    /// Its destination.
    pub destination: NodeId,
    /// Its class.
    pub class: Class,
    /// Its sequence.
    pub sequence: u64,
    /// Which transmission of the message it is, counted from 0.
    pub copy: u32,
}

impl Act {
    /// Validates the action against its plan.
    pub(crate) fn check(&self, context: &ActionContext<'_>) -> Result<(), PlanError> {
        let at_us = context.action.at_us;
        match self {
            Self::Send(burst) => burst.check(context),
            Self::RotateDelegatee {} => Ok(()),
            Self::Replay(Replay { frame, to, .. }) => {
                context.check_node_exists(frame.origin)?;
                context.check_node_exists(frame.destination)?;
                context.check_can_connect(*to)
            }
            Self::Flood(flood) => flood.check(context),
            Self::Reconnect { peer, .. } => context.check_linked(context.action.node, *peer),
            Self::Signalling { count, .. } => context.ensure(*count > 0, "`count` must be at least 1"),
            Self::PutBack { taken_us, .. } => {
                let problem = format_args!(
                    "the backup is taken at {taken_us} us, but restored at {at_us} us, which is earlier"
                );
                context.ensure(*taken_us <= at_us, problem)
            }
            Self::SecondRuntime { of, .. } => context.check_second_runtime(*of),
            Self::Mail(act) => act.check(context),
            Self::Join {} => context.check_has_ring(),
            Self::Leave { .. } => {
                context.check_has_ring()?;
                context.ensure(at_us <= context.plan.quiesce_us, "a member leaves after quiesce_us")
            }
        }
    }

    /// The minimum number of frames that it sends.
    pub(crate) fn min_frames(&self) -> u64 {
        match self {
            Self::Send(burst) => u64::from(burst.count).saturating_mul(burst.copies.into()),
            Self::Flood(flood) => flood.count.into(),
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

/// An action under validation, with its plan.
pub(crate) struct ActionContext<'a> {
    pub plan: &'a Plan,
    pub action: &'a Action,
    /// The ends of each link in the plan, lower id first.
    pub links: &'a SortedSet<(NodeId, NodeId)>,
}

impl ActionContext<'_> {
    /// Returns an error that names this action and `problem`, unless `condition` is true.
    pub fn ensure(&self, condition: bool, problem: impl Display) -> Result<(), PlanError> {
        ensure(condition, format_args!("action {}", self.action.id.0), problem)
    }

    /// Checks that there is at least one message, and that its data is within `limit`.
    fn check_messages(&self, count: u32, bytes: u32, limit: DataLimit) -> Result<(), PlanError> {
        let DataLimit { container, max_bytes } = limit;
        self.ensure(count > 0, "`count` must be at least 1")?;
        let problem = format_args!("`bytes` is {bytes}, but {container} holds at most {max_bytes}");
        self.ensure(bytes <= max_bytes, problem)
    }

    fn check_node_exists(&self, node: NodeId) -> Result<(), PlanError> {
        self.ensure(node.index() < self.plan.nodes.len(), format_args!("there is no {node}"))
    }

    /// Checks that the plan lists a link between the two nodes.
    fn check_linked(&self, one: NodeId, other: NodeId) -> Result<(), PlanError> {
        let is_linked = self.links.contains(&(one.min(other), one.max(other)));
        self.ensure(is_linked, format_args!("{one} and {other} are not linked"))
    }

    /// Checks that the plan lists the links from the action's node to `to`, directly or through `via`.
    fn check_path(&self, via: Option<NodeId>, to: NodeId) -> Result<(), PlanError> {
        self.check_linked(self.action.node, via.unwrap_or(to))?;
        via.map_or(Ok(()), |via| self.check_linked(via, to))
    }

    /// Checks that the action's node is linked to `other`, or can connect to it on the ring.
    fn check_can_connect(&self, other: NodeId) -> Result<(), PlanError> {
        let node = self.action.node;
        if self.plan.ring.is_some() && node != other {
            self.check_node_exists(other)
        } else {
            self.check_linked(node, other)
        }
    }

    fn check_has_ring(&self) -> Result<(), PlanError> {
        self.ensure(self.plan.ring.is_some(), "the plan has no ring")
    }

    /// Checks that no relay is named, because the ring chooses its own.
    fn check_no_relay(&self, via: Option<NodeId>) -> Result<(), PlanError> {
        self.ensure(via.is_none(), "`via` is not allowed here: the ring finds its own relays")
    }

    /// Checks that the action's node can start as a second runtime of `original`.
    fn check_second_runtime(&self, original: NodeId) -> Result<(), PlanError> {
        let plan = self.plan;
        let node = self.action.node;
        self.check_node_exists(original)?;
        self.ensure(original != node, format_args!("{node} cannot run as a copy of itself"))?;
        let is_original = plan.accounts().of(original) == original;
        self.ensure(is_original, format_args!("{original} is itself a copy of another node"))?;
        let starts = plan.second_runtimes().filter(|(second, _)| *second == node).count();
        let problem = format_args!("{node} starts as a copy {starts} times, but may only once");
        self.ensure(starts == 1, problem)?;
        self.ensure(plan.ring.is_none(), "a copy of a node cannot run on a ring")?;
        self.ensure(plan.config.mail.is_none(), "a copy of a node cannot run where mail is held")
    }
}
