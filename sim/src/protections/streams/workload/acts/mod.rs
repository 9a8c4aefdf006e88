//! What is done in a plan of streams: inputs of the workload and acts of adversaries.
//!
//! Promise: an act says whose budget it is drawn on: which keys, which connection, how many frames, how fast.

mod burst;
mod flood;

pub use burst::{Burst, Route};
pub use flood::{Flood, Forgery};

use crate::plan::check::ensure;
pub(crate) use crate::plan::is_usual as is_zero;
use crate::plan::{Entry, PlanError};
use crate::protections::streams::{Action, MailAct, Plan};
use crate::units::NodeId;
use crate::words::{apart, counted, time};
use groundhog_engine::streams::key::Class;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

/// The most data in one message that travels in one frame: with its proofs it fits 64 KiB.
const IN_A_FRAME: (&str, u32) = ("a frame", 61_440);

/// What is done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Act {
    /// The node signs and sends a burst of messages.
    Send(Burst),
    /// The node's account delegates to a fresh delegatee key; the old one signs no more.
    RotateDelegatee {},
    /// An adversary at the node's place sends a recorded frame again.
    Replay(Replay),
    /// An adversary at the node's place sends transactions of fresh accounts.
    Flood(Flood),
    /// The connection to a peer is retired at both ends, and admitted anew later. What was in flight is lost with the old
    /// connection; the new one takes the cleanest free slot at each end.
    Reconnect {
        /// The other end.
        peer: NodeId,
        /// How long there is no connection.
        after_us: u64,
    },
    /// Out-of-band connection signalling: one control message of each of `count` accounts, which reaches the node over no
    /// connection, and is charged to itself.
    Signalling {
        /// The party whose accounts these are, as for a flood.
        keys: u32,
        /// Accounts.
        count: u32,
        /// Time between two of them.
        every_us: u64,
    },
    /// A backup of the node's disk is put back between two lives: the node signs again what it had signed since, as two
    /// runtimes on one allocator would. The life that runs when the act comes ends; the next one opens the copy.
    PutBack {
        /// When the copy was taken.
        taken_us: u64,
        /// How long the node is down meanwhile.
        down_us: u64,
    },
    /// A second runtime on an allocator: a copy of another node's disk that is started beside it with the same account key,
    /// so that both reserve, sign and admit at once. The action's node is the machine that it runs on: it boots when the act
    /// comes and not before, with what was durable on the disk of the other then.
    SecondRuntime {
        /// Whose account and disk it has.
        of: NodeId,
        /// How long it runs; until the end of the run when absent.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        lasts_us: Option<u64>,
    },
    /// Something happens to the mail that is held for the node.
    Mail(MailAct),
    /// The node becomes a member of the ring: it boots, with the store that it has. Nothing happens when it is one.
    Join {},
    /// The node stops being a member of the ring and does not come back by itself. Nothing happens when it is none.
    Leave {
        /// Whether it says so and hands over what it holds, or is gone as by a crash.
        hand_off: bool,
    },
}

/// A recorded frame that an adversary in the action's node's place sends again, byte for byte.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replay {
    /// Which frame. Nothing happens, and that is counted, when it was never recorded.
    pub frame: FrameName,
    /// Who receives it.
    pub to: NodeId,
    /// The lane that it travels on; the frame's own class when absent.
    pub lane: Option<Class>,
    /// Whether its header names whoever receives it, and not the node that it was signed for: no signature covers that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub readdressed: bool,
}

impl Replay {
    /// A frame that is sent to whom it was signed for, as its header says.
    pub const fn of(frame: FrameName, to: NodeId, lane: Option<Class>) -> Self {
        Self { frame, to, lane, readdressed: false }
    }
}

/// A frame, named by what it carries and never by a number of the run.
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
    /// Which copy on the wire, from 0.
    pub copy: u32,
}

impl Act {
    /// Says what is wrong with it in its place, if anything is.
    pub(crate) fn check(&self, at: &At<'_>) -> Result<(), PlanError> {
        let at_us = at.action.at_us;
        match self {
            Self::Send(burst) => burst.check(at),
            Self::RotateDelegatee {} => Ok(()),
            Self::Replay(Replay { frame, to, .. }) => {
                at.exists(frame.origin)?;
                at.exists(frame.destination)?;
                at.connected(*to)
            }
            Self::Flood(flood) => flood.check(at),
            Self::Reconnect { peer, .. } => at.linked(at.action.node, *peer),
            Self::Signalling { count, .. } => at.ensure(*count > 0, "`count` must be at least 1"),
            Self::PutBack { taken_us, .. } => {
                let what = format_args!(
                    "the backup is taken at {taken_us} us, but restored at {at_us} us, which is earlier"
                );
                at.ensure(*taken_us <= at_us, what)
            }
            Self::SecondRuntime { of, .. } => at.copies(*of),
            Self::Mail(act) => act.check(at),
            Self::Join {} => at.on_ring(),
            Self::Leave { .. } => {
                at.on_ring()?;
                at.ensure(at_us <= at.plan.quiesce_us, "a member leaves after quiesce_us")
            }
        }
    }

    /// How many frames it sends at least.
    pub(crate) fn frames(&self) -> u64 {
        match self {
            Self::Send(burst) => u64::from(burst.count).saturating_mul(burst.copies.into()),
            Self::Flood(flood) => flood.count.into(),
            Self::Signalling { count, .. } => (*count).into(),
            _ => 0,
        }
    }

    /// What the node does, or what happens to it, in words.
    pub(crate) fn words(&self, node: NodeId) -> String {
        match self {
            Self::Send(burst) => burst.words(node),
            Self::RotateDelegatee {} => format!("{node} changes its delegated key"),
            Self::Replay(Replay { frame, to, lane, readdressed }) => {
                let FrameName { origin, destination, class, sequence, copy } = frame;
                let copy = if *copy == 0 { String::new() } else { format!(", copy {copy}") };
                let frame =
                    format!("a recorded frame ({class}#{sequence} from {origin} to {destination}{copy})");
                let lane = lane.map_or_else(String::new, |lane| format!(" on the {lane} lane"));
                let under = if *readdressed { ", readdressed to that node" } else { "" };
                format!("an attacker at {node} sends {frame} to {to} again{lane}{under}")
            }
            Self::Flood(flood) => flood.words(node),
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
                let (taken, down) = (time(*taken_us), time(*down_us));
                format!(
                    "the disk of {node} is restored to its state at {taken}, and the node is down for {down}"
                )
            }
            Self::SecondRuntime { of, lasts_us } => {
                let until = lasts_us.map_or_else(String::new, |lasts_us| format!(", for {}", time(lasts_us)));
                let with = "with the same account and what is durable on its disk";
                format!("{node} runs as a copy of {of}, {with}{until}")
            }
            Self::Mail(act) => act.words(node),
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

/// Whose account each node of a plan has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Accounts(BTreeMap<NodeId, NodeId>);

impl Accounts {
    /// The node whose account a node has: itself, unless it is a second runtime of another.
    pub fn of(&self, node: NodeId) -> NodeId {
        self.0.get(&node).copied().unwrap_or(node)
    }
}

impl Plan {
    /// The second runtimes that it begins, each with the node whose account it has.
    pub fn second_runtimes(&self) -> impl Iterator<Item = (NodeId, NodeId)> {
        self.actions.iter().filter_map(|action| match action.act {
            Act::SecondRuntime { of, .. } => Some((action.node, of)),
            _ => None,
        })
    }

    /// Whose account each node has.
    pub fn accounts(&self) -> Accounts {
        Accounts(self.second_runtimes().collect())
    }
}

/// The place of an act that is checked.
pub(crate) struct At<'a> {
    pub plan: &'a Plan,
    pub action: &'a Action,
    /// The links of the plan, each by its ends in order.
    pub links: &'a BTreeSet<(NodeId, NodeId)>,
}

impl At<'_> {
    /// Says what is wrong with the act, unless it holds.
    pub fn ensure(&self, holds: bool, what: impl Display) -> Result<(), PlanError> {
        ensure(holds, format_args!("action {}", self.action.id.0), what)
    }

    /// There are messages, and each has no more data than `holder` holds.
    fn has_messages(&self, count: u32, bytes: u32, (holder, most): (&str, u32)) -> Result<(), PlanError> {
        self.ensure(count > 0, "`count` must be at least 1")?;
        let what = format_args!("`bytes` is {bytes}, but {holder} holds at most {most}");
        self.ensure(bytes <= most, what)
    }

    fn exists(&self, node: NodeId) -> Result<(), PlanError> {
        self.ensure(node.index() < self.plan.nodes.len(), format_args!("there is no {node}"))
    }

    /// The plan lists a link between the two.
    fn linked(&self, one: NodeId, other: NodeId) -> Result<(), PlanError> {
        let found = self.links.contains(&(one.min(other), one.max(other)));
        self.ensure(found, format_args!("{one} and {other} are not linked"))
    }

    /// The plan lists the links on the way from the action's node, straight or over a relay.
    fn linked_by(&self, via: Option<NodeId>, to: NodeId) -> Result<(), PlanError> {
        self.linked(self.action.node, via.unwrap_or(to))?;
        via.map_or(Ok(()), |via| self.linked(via, to))
    }

    /// The action's node and the other are linked, or can be since they are members of one ring.
    fn connected(&self, other: NodeId) -> Result<(), PlanError> {
        let node = self.action.node;
        if self.plan.ring.is_some() && node != other { self.exists(other) } else { self.linked(node, other) }
    }

    fn on_ring(&self) -> Result<(), PlanError> {
        self.ensure(self.plan.ring.is_some(), "the plan has no ring")
    }

    /// On a ring no relay is named.
    fn by_ring(&self, via: Option<NodeId>) -> Result<(), PlanError> {
        self.ensure(via.is_none(), "`via` is not allowed here: the ring finds its own relays")
    }

    /// The action's node can begin as a copy of another.
    fn copies(&self, of: NodeId) -> Result<(), PlanError> {
        let (plan, node) = (self.plan, self.action.node);
        self.exists(of)?;
        self.ensure(of != node, format_args!("{node} cannot run as a copy of itself"))?;
        let is_original = plan.accounts().of(of) == of;
        self.ensure(is_original, format_args!("{of} is itself a copy of another node"))?;
        let begins = plan.second_runtimes().filter(|(second, _)| *second == node).count();
        let what = format_args!("{node} starts as a copy {begins} times, but may only once");
        self.ensure(begins == 1, what)?;
        self.ensure(plan.ring.is_none(), "a copy of a node cannot run on a ring")?;
        self.ensure(plan.config.mail.is_none(), "a copy of a node cannot run where mail is held")
    }
}
