//! The actions of a program's workload, as a plan stores them and as a report describes them.

use crate::ledger::spans::Attack;
use crate::plan::traffic::schedule::Schedule;
use crate::plan::{Plan, is_default};
use crate::program::attacks::ReplaySelection;
use crate::program::attacks::forgeries;
use crate::program::attacks::forgeries::SignatureDefect;
use crate::program::attacks::holds::Hold;
use crate::program::attacks::tampering::Order;
use crate::program::drills::StallManner;
use crate::sorted::SortedMap;
use crate::units::{ActionId, NodeId};
use crate::words::{apart, counted, nth, round_time, time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An action in a program's plan, which also specifies the action's time and node. "The node" is the one that
/// performs it. A script cannot have those that wait for an event, because they have no time of their own.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
#[doc(hidden)]
pub enum Act {
    /// The node sends messages.
    Send(Burst),
    /// An attacker replays a packet over one of the node's connections.
    Replay(RecordedPacket),
    /// The node's disk is restored from a snapshot.
    #[schemars(title = "restored-backup")]
    PutBack(DiskRollback),
    /// An attacker at the node replays a packet to `target` instead of its receiver.
    Redirect {
        /// The original sender.
        #[schemars(extend("same_as" = "node"))]
        from: NodeId,
        /// The original receiver.
        to: NodeId,
        /// The index of the packet among those from `from` to `to`, starting at 0.
        #[schemars(extend("default" = 0))]
        number: u64,
        /// The node that gets the replay.
        target: NodeId,
    },
    /// Replays packets that the node has accepted, as soon as it is ready and idle.
    #[schemars(skip)]
    ReplayAccepted(ReplaySelection),
    /// Sends a forgery of the node's next packet to `to`, whose number is higher by `ahead`.
    #[schemars(skip)]
    Forge {
        to: NodeId,
        ahead: u64,
        #[serde(default, skip_serializing_if = "is_default")]
        signature: SignatureDefect,
        #[serde(default, skip_serializing_if = "is_default")]
        order: Order,
    },
    /// Sends a copy of the node's next packet to `to`, with its unsigned parts altered.
    #[schemars(skip)]
    Alter { to: NodeId, order: Order },
    /// Sends an external program one message as a new sender, whose clock is ahead. It may be refused.
    #[schemars(skip)]
    SendAhead { to: NodeId, ahead_ms: u64 },
    /// See [`Hold`].
    #[schemars(skip)]
    Hold(Hold),
    /// Makes the node retry the next message that `to` accepts from it, `after_us` later.
    #[schemars(skip)]
    Retry { to: NodeId, after_us: u64 },
    /// Sends up to `count` messages, `every_us` apart. The sender's counter skips ahead, so that their packet
    /// numbers lie around each power of two.
    #[schemars(skip)]
    NumberGaps { to: NodeId, count: u32, every_us: u64 },
    /// Hands `target` a copy of the node's next packet to `to`, at the instant when `to` gets the original.
    /// With `after_calls`, `target` instead gets one after that call of `to` to the server, and each later one.
    #[schemars(skip)]
    Race {
        to: NodeId,
        target: NodeId,
        #[serde(default, skip_serializing_if = "is_default")]
        after_calls: u32,
    },
    /// Repeats the crashes that came before their nodes had accepted anything.
    #[schemars(skip)]
    LateCrashes,
    /// Sends the HTTP service at `to` new messages, once each, until every fault of background work has struck.
    /// The last `replays` of them are replayed when their effects have been counted.
    #[schemars(skip)]
    Jobs { to: NodeId, replays: u32 },
    /// Checks that `to` has recovered. See [`drills`](crate::program::drills).
    #[schemars(skip)]
    Probe { to: NodeId },
    /// Stalls `to` while it decides a message of the node, and then hands it and `target` a copy.
    #[schemars(skip)]
    Stall {
        to: NodeId,
        target: NodeId,
        manner: StallManner,
        limit_us: u64,
        #[serde(default, skip_serializing_if = "is_default")]
        server_index: usize,
    },
}

/// For each [`Act::SendAhead`] of a plan, how far the clock of its sender is ahead.
#[doc(hidden)]
pub fn clock_leads_ms(plan: &Plan) -> SortedMap<ActionId, u64> {
    if !plan.protection.is_external() {
        return SortedMap::new();
    }
    let leads = plan.actions.iter().filter_map(|action| match action.act.read_cached() {
        Ok(Act::SendAhead { ahead_ms, .. }) => Some((action.id, ahead_ms)),
        _ => None,
    });
    leads.collect()
}

/// Identifies a packet to replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct RecordedPacket {
    /// The original sender.
    #[schemars(extend("same_as" = "node"))]
    pub from: NodeId,
    /// The original receiver.
    pub to: NodeId,
    /// The index of the packet among those from `from` to `to`, starting at 0.
    #[schemars(extend("default" = 0))]
    pub number: u64,
    /// How the packet is replayed. `altered` changes its unsigned parts, and `returned` sends it back to `from`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub manner: ReplayMode,
}

/// How an attacker replays a packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[doc(hidden)]
pub enum ReplayMode {
    /// Unchanged, to its original receiver.
    #[default]
    Plain,
    /// To its original receiver, changed by [`Program::altered`](crate::program::Program::altered).
    Altered,
    /// Unchanged, to its sender.
    Returned,
}

/// A series of messages to a linked node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[doc(hidden)]
pub struct Burst {
    /// The receiver.
    pub to: NodeId,
    /// The number of messages.
    #[schemars(range(min = 1), extend("default" = 1))]
    pub count: u32,
    /// The interval between messages, in microseconds.
    #[schemars(extend("default" = 1_000, "interval_of" = "count"))]
    pub every_us: u64,
    /// The payload size of each message.
    #[schemars(extend("default" = 128))]
    pub bytes: u32,
    /// When its messages are due, if they are steady traffic.
    #[serde(rename = "options", default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub schedule: Option<Schedule>,
}

impl Burst {
    /// Creates a burst without a schedule.
    pub const fn new(to: NodeId, count: u32, every_us: u64, bytes: u32) -> Self {
        Self { to, count, every_us, bytes, schedule: None }
    }
}

/// Stops a node and restarts it from an earlier snapshot of its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DiskRollback {
    /// When the snapshot is taken, counted from the start of the run. It must not be after `at_us`.
    pub taken_us: u64,
    /// How long the node is down.
    #[schemars(extend("default" = 50_000))]
    pub down_us: u64,
}

impl Act {
    /// The packet that it replays, and the node that gets the replay.
    pub(in crate::program) fn replayed(self) -> Option<(RecordedPacket, NodeId)> {
        match self {
            Self::Replay(packet @ RecordedPacket { manner: ReplayMode::Returned, .. }) => {
                Some((packet, packet.from))
            }
            Self::Replay(packet) => Some((packet, packet.to)),
            Self::Redirect { from, to, number, target } => {
                Some((RecordedPacket { from, to, number, manner: ReplayMode::Plain }, target))
            }
            _ => None,
        }
    }

    /// The kind under which its costs are counted.
    pub(in crate::program) const fn fault_kind(self) -> Option<&'static str> {
        match self {
            Self::Replay(_) | Self::Redirect { .. } | Self::ReplayAccepted(_) => Some(Attack::REPLAY.kind),
            Self::PutBack(_) => Some(Attack::RESTORED_BACKUP.kind),
            Self::Forge { .. } | Self::Alter { .. } => Some(Attack::FORGERY.kind),
            _ => None,
        }
    }

    /// Describes this action, as performed by `node`.
    pub fn describe(self, node: NodeId) -> String {
        match self {
            Self::Send(Burst { to, count, every_us, bytes, .. }) => {
                let messages = counted(count.into(), "message");
                format!("{node} sends {messages} to {to}, {bytes} B each{}", apart(count, every_us))
            }
            Self::Replay(RecordedPacket { from, to, number, manner }) => {
                let how = match manner {
                    ReplayMode::Plain => "again",
                    ReplayMode::Altered => "again, with its unsigned parts altered",
                    ReplayMode::Returned => "back to its sender",
                };
                let nth = nth(number.saturating_add(1));
                format!("an attacker at {node} sends the {nth} message from {from} to {to} {how}")
            }
            Self::PutBack(DiskRollback { taken_us, down_us }) => {
                let taken = time(taken_us);
                let down = time(down_us);
                format!(
                    "the disk of {node} is restored to its state at {taken}, and the node is down for {down}"
                )
            }
            Self::Redirect { from, to, number, target } => {
                let nth = nth(number.saturating_add(1));
                format!(
                    "an attacker at {node} sends {target} a copy of the {nth} message from {from} to {to}"
                )
            }
            Self::ReplayAccepted(ReplaySelection { latest, older, altered, spelling }) => {
                let latest = counted(latest.into(), "message");
                let older = if older { " and some older ones" } else { "" };
                let altered = if altered { ", with their unsigned parts altered" } else { "" };
                let respelled =
                    spelling.map(|spelling| format!(", with each signature {}", spelling.description()));
                let respelled = respelled.unwrap_or_default();
                format!(
                    "an attacker waits until {node} is idle, and replays the last {latest}{older} that it \
                     accepted from each sender{altered}{respelled}"
                )
            }
            Self::Forge { to, ahead, signature, order } => {
                let number = forgeries::describe_number(ahead) + signature.remark();
                order.describe(node, to, &format!("a forgery that has {number}"))
            }
            Self::Alter { to, order } => order.describe(node, to, "a copy whose unsigned parts are altered"),
            Self::SendAhead { to, ahead_ms } => {
                let ahead = round_time(ahead_ms.saturating_mul(1_000));
                format!("{node} sends a message to {to} as a new sender, whose clock is {ahead} ahead")
            }
            Self::Hold(hold) => hold.describe(node),
            Self::Retry { to, after_us } => {
                format!("{node} retries the next message that {to} accepts from it, {} later", time(after_us))
            }
            Self::Race { to, target, after_calls } => {
                let when = match after_calls {
                    0 => "at the same time".to_owned(),
                    _ => format!("after each call of {to}, from the {} on", nth(after_calls.into())),
                };
                format!("an attacker hands {target} a copy of the next packet from {node} to {to} {when}")
            }
            Self::LateCrashes => {
                "a node whose last crash came before it had accepted anything crashes again when it is idle"
                    .to_owned()
            }
            Self::Jobs { to, .. } => {
                format!(
                    "if {to} has a worker, {node} sends it new messages until the faults of its work have struck"
                )
            }
            Self::Probe { to } => format!("{node} sends new messages to {to} until it accepts one"),
            Self::Stall { to, manner, limit_us, .. } => {
                let fault = match manner {
                    StallManner::Outage => "is out of its reach",
                    StallManner::Silence => "does not reply to it",
                };
                format!(
                    "{node} sends a message to {to}, the server {fault} until it answers or for {}, and an \
                     attacker then replays the message",
                    time(limit_us)
                )
            }
            Self::NumberGaps { to, count, every_us } => {
                let messages = counted(count.into(), "message");
                let apart = apart(count, every_us);
                format!("{node} sends up to {messages} to {to} with numbers around each power of two{apart}")
            }
        }
    }
}
