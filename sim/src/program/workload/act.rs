//! The actions of a program's workload, as a plan stores them and as a report describes them.

use crate::plan::is_default;
use crate::units::NodeId;
use crate::words::{apart, counted, nth, time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An action in a program's plan, which also specifies the action's time and node. Plans can also have the
/// actions of `[attacks]` and of `guarantee.scope = "group"`, which this type does not cover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Act {
    /// The node sends messages.
    Send(Burst),
    /// An attacker replays a packet over one of the node's connections.
    Replay(RecordedPacket),
    /// The node's disk is restored from a snapshot.
    #[schemars(title = "restored-backup")]
    PutBack(DiskRollback),
}

/// Identifies a packet to replay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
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
}

/// Stops a node and restarts it from an earlier snapshot of its disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DiskRollback {
    /// When the snapshot is taken, counted from the start of the run. It must not be after `at_us`.
    pub taken_us: u64,
    /// How long the node is down.
    #[schemars(extend("default" = 50_000))]
    pub down_us: u64,
}

impl Act {
    /// Describes this action, as performed by `node`.
    pub fn words(&self, node: NodeId) -> String {
        match self {
            Self::Send(Burst { to, count, every_us, bytes }) => {
                let messages = counted((*count).into(), "message");
                format!("{node} sends {messages} to {to}, {bytes} B each{}", apart(*count, *every_us))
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
                let taken = time(*taken_us);
                let down = time(*down_us);
                format!(
                    "the disk of {node} is restored to its state at {taken}, and the node is down for {down}"
                )
            }
        }
    }
}
