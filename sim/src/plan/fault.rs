//! The faults of a plan: their start, effect and end, with their JSON form and their descriptions in words.
//!
//! An *incarnation* is one boot of a node, numbered by [`Life`]. A [`FaultDescription`] holds the pieces of a
//! label, `{kind}{detail}, {whom}`, and of a sentence, `{what} TIME{more}`.
//! `FaultDescription::lasting` builds one from the kind, the node and `what`. Its field `lasts` is set to
//! `false` for a fault without a duration.

mod disk;

pub use disk::{DiskFault, DiskOperation};

use super::{Entry, FaultDescription, Plan, PlanError};
use crate::units::{FaultId, Life, NodeId};
use crate::words::{count, time};
use groundhog_engine::host::observe::Step;
pub use groundhog_engine::host::observe::Table;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// One fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// Its id, which stays the same when the shrinker removes other faults.
    pub id: FaultId,
    /// When it begins.
    pub at: When,
    /// What it does.
    #[serde(flatten)]
    pub kind: FaultKind,
    /// When it ends, if it has a duration; at `quiesce_us` at the latest. For a crash with a trigger, its
    /// deadline.
    pub until_us: Option<u64>,
}

/// When a fault begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "`at` must be {time_us}, {node, life, operation, phase}, {node, life, step, table, count} or {node, life, poll}"
)]
pub enum When {
    /// At a true simulated time.
    Time {
        /// The time.
        #[serde(rename = "time_us")]
        us: u64,
    },
    /// At one disk operation of one incarnation. Operations are numbered from 0 in order of submission.
    Operation {
        /// The node that owns the disk.
        node: NodeId,
        /// The node's incarnation.
        life: Life,
        /// The operation's number.
        operation: u64,
        /// The point within the operation.
        phase: Phase,
    },
    /// When the engine of one incarnation reports a step for the `count`-th time. If `table` is given, only
    /// steps that touch it are counted.
    Step {
        /// The node that runs the engine.
        node: NodeId,
        /// The node's incarnation.
        life: Life,
        /// The step's id (see `Step::id` of the engine).
        step: Step,
        /// Only steps that touch this table.
        table: Option<Table>,
        /// Which occurrence of the step, from 1.
        count: u32,
    },
    /// At one poll of an incarnation's tasks. Polls are numbered from 0.
    Poll {
        /// The node that runs the tasks.
        node: NodeId,
        /// The node's incarnation.
        life: Life,
        /// The poll's number.
        poll: u64,
    },
}

impl When {
    /// The node and incarnation that it refers to, or `None` for a time.
    pub const fn life(&self) -> Option<(NodeId, Life)> {
        match *self {
            Self::Time { .. } => None,
            Self::Operation { node, life, .. }
            | Self::Step { node, life, .. }
            | Self::Poll { node, life, .. } => Some((node, life)),
        }
    }
}

/// The point within a disk operation at which a crash happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// The operation has no effect.
    Before,
    /// A write takes effect in part. Any other operation may or may not take effect.
    Partly,
    /// The operation takes full effect, but does not return.
    After,
}

/// The kind of crash that ends an incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Death {
    /// The process crashes. The kernel, its page cache and the wall clock are unaffected.
    Process,
    /// The machine loses power.
    Power,
}

/// Fixes the random choices of a crash, and so selects one surviving disk image.
///
/// Each choice keeps or loses one change, and is made once, regardless of the earlier ones. The choices are
/// indexed in this order:
///
/// 1. the changes of the operation that the crash interrupts;
/// 2. those of each other operation in flight, by number;
/// 3. in a power failure, the unflushed changes: name changes in order of issue, then sizes and sectors by
///    file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Survivors {
    /// The number of choices that are specified. Any further change is lost.
    pub of: u32,
    /// The indices of the changes that survive or take effect, from 0 and ascending. The others are lost.
    pub kept: Vec<u32>,
}

/// What a fault does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields, remote = "Self")]
pub enum FaultKind {
    /// Crashes the node, which boots again after `down_us`.
    Crash {
        /// The node that crashes.
        node: NodeId,
        /// The kind of crash.
        death: Death,
        /// How long the node is down.
        down_us: u64,
        /// The disk changes that survive. If omitted, they are sampled from the seed.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        survivors: Option<Survivors>,
    },
    /// The node's disk misbehaves.
    Disk {
        /// The node that owns the disk.
        node: NodeId,
        /// The kind of disk fault.
        fault: DiskFault,
        /// The kinds of operation that it affects. Empty means all that it can affect.
        operations: Vec<DiskOperation>,
        /// The number of matching operations to skip first.
        skip: u32,
        /// The number of operations that it affects; 0 for all until it ends.
        count: u32,
    },
    /// A link misbehaves, in one direction or both.
    Link {
        /// One end; with `one_way`, the sending one.
        from: NodeId,
        /// The other end.
        to: NodeId,
        /// Selects one of the links between the two nodes. If omitted, all are affected.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        number: Option<u8>,
        /// Whether only `from -> to` is affected.
        one_way: bool,
        /// The kind of link fault.
        fault: LinkFault,
    },
    /// A node's clock misbehaves.
    Clock {
        /// The affected node.
        node: NodeId,
        /// The kind of clock fault.
        fault: ClockFault,
    },
    /// The node's processors are slower while this lasts.
    SlowProcessor {
        /// The affected node.
        node: NodeId,
        /// How many times slower, at least 2.
        factor: u32,
    },
    /// A protection-specific fault, as JSON.
    #[serde(skip)]
    Own(Entry),
}

impl FaultKind {
    /// The affected nodes. A protection-specific fault names its node in the field `node`.
    pub fn nodes(&self) -> Vec<NodeId> {
        match self {
            Self::Crash { node, .. }
            | Self::Disk { node, .. }
            | Self::Clock { node, .. }
            | Self::SlowProcessor { node, .. } => vec![*node],
            Self::Link { from, to, .. } => vec![*from, *to],
            Self::Own(own) => vec![NodeId(own.number("node") as u16)],
        }
    }
}

impl Plan {
    /// Describes a fault.
    #[doc(hidden)]
    pub fn describe_fault(&self, fault: &Fault) -> FaultDescription {
        match &fault.kind {
            FaultKind::Crash { node, death, down_us, survivors } => {
                describe_crash(*node, *death, *down_us, survivors.as_ref())
            }
            FaultKind::Disk { node, fault, operations, skip, count } => {
                let affected = disk::describe_operations(
                    operations,
                    fault.describe_default_operations(),
                    (*skip).into(),
                    (*count).into(),
                );
                let effect = fault.describe_effect();
                let sentence = format!("{affected} at the disk of {node} {effect}");
                let mut description = FaultDescription::lasting(fault.id(), *node, sentence);
                if let DiskFault::Slow { factor } = fault {
                    description.detail = format!(" x{factor}");
                }
                description
            }
            FaultKind::Link { from, to, number, one_way, fault } => {
                let other = if from == to { "itself".to_owned() } else { to.to_string() };
                let arrow = if *one_way { "->" } else { "<->" };
                let mut link_label = format!("node {}{arrow}{}", from.0, to.0);
                let mut link_phrase = if *one_way {
                    format!("from {from} to {other}")
                } else {
                    format!("between {from} and {other}")
                };
                if let Some(number) = number {
                    link_label.push_str(&format!(", link {number}"));
                    link_phrase = format!("on link {number} {link_phrase}");
                }
                FaultDescription {
                    detail: fault.label_suffix(),
                    whom: link_label,
                    ..FaultDescription::lasting(fault.id(), *from, fault.describe(&link_phrase))
                }
            }
            FaultKind::Clock { node, fault } => {
                let is_instantaneous =
                    matches!(fault, ClockFault::Step { .. } | ClockFault::BehindAtBoot { .. });
                FaultDescription {
                    lasts: !is_instantaneous,
                    ..FaultDescription::lasting(fault.id(), *node, fault.describe(*node))
                }
            }
            FaultKind::SlowProcessor { node, factor } => {
                let sentence = format!("the processors of {node} are {factor} times slower");
                FaultDescription {
                    detail: format!(" x{factor}"),
                    ..FaultDescription::lasting("slow-processor", *node, sentence)
                }
            }
            // The protection describes its own kinds of fault.
            FaultKind::Own(own) => self.protection.told_fault(self, fault, own),
        }
    }
}

fn describe_crash(
    node: NodeId,
    crash_kind: Death,
    down_us: u64,
    survivors: Option<&Survivors>,
) -> FaultDescription {
    let sentence = format!("{} at {node}", crash_kind.id().replace('-', " "));
    let mut description = FaultDescription {
        more: format!(", down {}", time(down_us)),
        lasts: false,
        ..FaultDescription::lasting(crash_kind.id(), node, sentence)
    };
    if let Some(survivors) = survivors {
        let kept = survivors.kept.len();
        let total = survivors.of;
        description.whom.push_str(&format!(", keeping {kept} of {total} changes"));
        description.more.push_str(&format!(", {kept} of {total} unflushed changes survive"));
    }
    description
}

impl Death {
    /// The id under which this kind of crash is counted.
    pub const fn id(self) -> &'static str {
        match self {
            Death::Process => "process-crash",
            Death::Power => "power-failure",
        }
    }
}

impl LinkFault {
    /// The id under which this kind of fault is counted.
    const fn id(self) -> &'static str {
        match self {
            Self::Partition => "partition",
            Self::Loss { .. } => "link-loss",
            Self::Duplicate { .. } => "duplicates",
            Self::Delay { .. } => "delay",
            Self::Bandwidth { .. } => "low-bandwidth",
            Self::StallChannel { .. } => "stalled-channel",
            Self::StallReceiver { .. } => "stalled-receiver",
            Self::DropConnection => "dropped-connection",
        }
    }

    /// The fault's parameter, which follows the id in its label.
    fn label_suffix(self) -> String {
        match self {
            Self::Partition | Self::DropConnection => String::new(),
            Self::Loss { per_mille } | Self::Duplicate { per_mille } => format!(" {per_mille}/1000"),
            Self::Delay { us } => format!(" {us} us"),
            Self::Bandwidth { bytes_per_s } => format!(" {bytes_per_s} B/s"),
            Self::StallChannel { channel } | Self::StallReceiver { channel } => format!(" {channel}"),
        }
    }

    /// Describes the fault's effect. `link` is a phrase such as `from node 1 to node 2`.
    fn describe(self, link: &str) -> String {
        let share = |per_mille| match per_mille {
            1_000 => format!("every frame {link} is"),
            per_mille => format!("{per_mille} of 1,000 frames {link} are"),
        };
        match self {
            Self::Partition => format!("nothing passes {link}"),
            Self::Loss { per_mille } => format!("{} lost", share(per_mille)),
            Self::Duplicate { per_mille } => format!("{} delivered twice", share(per_mille)),
            Self::Delay { us } => format!("frames {link} take {} longer", time(us)),
            Self::Bandwidth { bytes_per_s } => {
                format!("at most {} bytes a second pass {link}", count(bytes_per_s))
            }
            Self::StallChannel { channel } => format!("channel {channel} {link} delivers nothing"),
            Self::StallReceiver { channel } => {
                format!("the receiver's transport holds what arrives on channel {channel} {link}")
            }
            Self::DropConnection => format!("the connection {link} is torn down"),
        }
    }
}

impl ClockFault {
    /// The id under which this kind of fault is counted.
    const fn id(self) -> &'static str {
        match self {
            Self::Step { .. } => "clock-step",
            Self::Drift { .. } => "clock-drift",
            Self::Freeze => "clock-frozen",
            Self::Pause => "machine-paused",
            Self::BehindAtBoot { .. } => "clock-behind-at-boot",
        }
    }

    /// Describes the fault's effect on `node`.
    fn describe(self, node: NodeId) -> String {
        match self {
            Self::Step { by_ms } => format!("the wall clock of {node} jumps by {by_ms} ms"),
            Self::Drift { ppm } => format!("the clocks of {node} run {ppm:+} ppm off"),
            Self::Freeze => format!("the wall clock of {node} is frozen"),
            Self::Pause => format!("the machine of {node} is paused"),
            Self::BehindAtBoot { by_ms } => {
                format!("the wall clock of {node} is {by_ms} ms behind at its first boot")
            }
        }
    }
}

/// Rejects a fault whose kind is not one of the protection's `own_kinds`. `fault` is the JSON of a
/// [`FaultKind::Own`], so its kind is not built in.
pub(crate) fn check_fault_kind(id: FaultId, fault: &Entry, own_kinds: &[&str]) -> Result<(), PlanError> {
    let fields = fault.fields();
    let kind = fields.get("kind").and_then(serde_json::Value::as_str).unwrap_or_default();
    if own_kinds.contains(&kind) {
        return Ok(());
    }
    let known = [own_kinds, &BUILT_IN_KINDS].concat().join("`, `");
    let problem = format!("unknown kind `{kind}`, expected one of `{known}`");
    Err(PlanError::wrong(format_args!("fault {}", id.0), problem))
}

/// The `kind` values of the built-in faults. Any other value belongs to the protection.
const BUILT_IN_KINDS: [&str; 5] = ["crash", "disk", "link", "clock", "slow-processor"];

// `#[serde(remote = "Self")]` turns the derived code into the inherent functions `Self::serialize` and
// `Self::deserialize`. These two impls call them for the built-in kinds, and keep any other kind as plain
// JSON.
impl Serialize for FaultKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Own(own) => own.serialize(serializer),
            _ => Self::serialize(self, serializer),
        }
    }
}

impl<'de> Deserialize<'de> for FaultKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let entry = Entry::deserialize(deserializer)?;
        let fields = serde_json::Value::Object(entry.fields());
        if BUILT_IN_KINDS.iter().any(|kind| fields["kind"] == *kind) {
            return Self::deserialize(fields).map_err(serde::de::Error::custom);
        }
        Ok(Self::Own(entry))
    }
}

/// How a link misbehaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum LinkFault {
    /// Nothing passes.
    Partition,
    /// Frames are lost.
    Loss {
        /// The share of frames, per 1,000.
        per_mille: u16,
    },
    /// Frames are delivered twice.
    Duplicate {
        /// The share of frames, per 1,000.
        per_mille: u16,
    },
    /// Frames take longer.
    Delay {
        /// The extra latency, in microseconds.
        us: u64,
    },
    /// Bandwidth is limited.
    Bandwidth {
        /// The limit, in bytes per second.
        bytes_per_s: u64,
    },
    /// One channel delivers nothing while this lasts, and then delivers everything that it held.
    StallChannel {
        /// The channel.
        channel: u8,
    },
    /// The receiver's transport accepts the frames of one channel, but holds them while this lasts. The
    /// sender's lane continues until its credit runs out.
    StallReceiver {
        /// The channel.
        channel: u8,
    },
    /// The connection is closed while both ends stay up. When this ends, it reopens as a new generation of
    /// the link.
    DropConnection,
}

/// How a clock misbehaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum ClockFault {
    /// The wall clock steps at once.
    Step {
        /// Forwards, or backwards when negative.
        by_ms: i64,
    },
    /// Both the wall clock and the monotonic clock run at a wrong rate while this lasts.
    Drift {
        /// Parts per million.
        ppm: i32,
    },
    /// The wall clock is frozen while this lasts, and then steps to where it would have been.
    Freeze,
    /// The machine is paused while this lasts: the wall clock moves on, the monotonic clock and the node's
    /// tasks do not.
    Pause,
    /// At the node's next boot the wall clock is behind by this much (a restored snapshot).
    BehindAtBoot {
        /// The lag, in milliseconds.
        by_ms: u64,
    },
}
