//! Faults: when each begins, what it does, when it ends.

mod disk;

pub use disk::{DiskFault, DiskOperation};

use super::{Entry, Plan, PlanError, Told};
use crate::units::{FaultId, Life, NodeId};
use crate::words::{count, time};
use groundhog_engine::host::observe::Step;
pub use groundhog_engine::host::observe::Table;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// One fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// Its id, kept when other faults are cut.
    pub id: FaultId,
    /// When it begins.
    pub at: When,
    /// What it does.
    #[serde(flatten)]
    pub kind: FaultKind,
    /// When it ends, for one that lasts; at quiescence at the latest. For a crash with a trigger, its deadline.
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
    /// At one disk operation of one life, numbered from 0 at submission.
    Operation {
        /// Whose disk.
        node: NodeId,
        /// In which life.
        life: Life,
        /// The operation's number.
        operation: u64,
        /// Before it, in its middle, or after its effect and before its answer.
        phase: Phase,
    },
    /// When an engine of one life reports a step for the `count`-th time (from 1), counting only steps that touch `table`
    /// where one is named.
    Step {
        /// Whose engine.
        node: NodeId,
        /// In which life.
        life: Life,
        /// The step's id (see `Step::id` of the engine).
        step: Step,
        /// Only steps that touch this table.
        table: Option<Table>,
        /// Which one.
        count: u32,
    },
    /// At one poll of one life's tasks, numbered from 0.
    Poll {
        /// Whose tasks.
        node: NodeId,
        /// In which life.
        life: Life,
        /// The poll's number.
        poll: u64,
    },
}

impl When {
    /// Whose life it is a place in, and which; `None` of a time.
    pub const fn life(&self) -> Option<(NodeId, Life)> {
        match *self {
            Self::Time { .. } => None,
            Self::Operation { node, life, .. }
            | Self::Step { node, life, .. }
            | Self::Poll { node, life, .. } => Some((node, life)),
        }
    }
}

/// Where in an operation a death strikes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// It has no effect.
    Before,
    /// Some of its effect: a part of a write; another operation takes effect or not.
    Partly,
    /// Its whole effect, and no answer.
    After,
}

/// How a life ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Death {
    /// The process dies; the kernel, its page cache and the wall clock live on.
    Process,
    /// The machine loses power.
    Power,
}

/// What a death leaves to chance, decided: one surviving image of a disk, as data.
///
/// A death asks, in this order, what takes effect of the operation that it strikes in its middle, what takes effect of each
/// other operation that is under way, by its number, and, where power fails, which of the disk's pending changes survive:
/// names in the order of issue, then sizes and sectors by file. Each is asked once, whatever came of those before it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Survivors {
    /// How many changes the death decides. One that the world finds beyond these is lost.
    pub of: u32,
    /// The places, from 0 and in order, of those that survive or take effect; the rest do not.
    pub kept: Vec<u32>,
}

/// What a fault does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields, remote = "Self")]
pub enum FaultKind {
    /// Ends the node's life; it boots again after `down_us`.
    Crash {
        /// Whose life.
        node: NodeId,
        /// How.
        death: Death,
        /// How long the node is down.
        down_us: u64,
        /// What of the disk survives it; drawn by keyed draws where it is left out.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        survivors: Option<Survivors>,
    },
    /// The node's disk misbehaves.
    Disk {
        /// Whose disk.
        node: NodeId,
        /// How.
        fault: DiskFault,
        /// Which operations it strikes; all that it can strike when empty.
        operations: Vec<DiskOperation>,
        /// How many of them it lets pass first.
        skip: u32,
        /// How many it strikes; 0 for all until it ends.
        count: u32,
    },
    /// A link misbehaves, in one direction or both.
    Link {
        /// One end; with `one_way`, the sending one.
        from: NodeId,
        /// The other end.
        to: NodeId,
        /// Which of the links between the two; all of them where it is left out.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        number: Option<u8>,
        /// Whether only `from -> to` is touched.
        one_way: bool,
        /// How.
        fault: LinkFault,
    },
    /// A node's clock misbehaves.
    Clock {
        /// Whose clock.
        node: NodeId,
        /// How.
        fault: ClockFault,
    },
    /// The node's processors work this many times slower while this lasts.
    SlowProcessor {
        /// Whose processors.
        node: NodeId,
        /// How many times slower, at least 2.
        factor: u32,
    },
    /// Something that only the protection knows, in its words.
    #[serde(skip)]
    Own(Entry),
}

impl FaultKind {
    /// The nodes that it strikes. One of the protection's says in `node` which.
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
    pub fn told(&self, fault: &Fault) -> Told {
        match &fault.kind {
            FaultKind::Crash { node, death, down_us, survivors } => {
                let (mut whom, mut more) = (node.to_string(), format!(", down {}", time(*down_us)));
                if let Some(survivors) = survivors {
                    let (kept, of) = (survivors.kept.len(), survivors.of);
                    whom.push_str(&format!(", keeping {kept} of {of} changes"));
                    more.push_str(&format!(", {kept} of {of} unflushed changes survive"));
                }
                let what = format!("{} at {node}", death.id().replace('-', " "));
                Told { whom, more, lasts: false, ..Told::lasting(death.id(), *node, what) }
            }
            FaultKind::Disk { node, fault, operations, skip, count } => {
                let (kind, does, strikes) = fault.words();
                let which = disk::which(operations, strikes, (*skip).into(), (*count).into());
                let told = Told::lasting(kind, *node, format!("{which} at the disk of {node} {does}"));
                let DiskFault::Slow { factor } = fault else { return told };
                Told { detail: format!(" x{factor}"), ..told }
            }
            FaultKind::Link { from, to, number, one_way, fault } => {
                let other = if from == to { "itself".to_owned() } else { to.to_string() };
                let (arrow, mut way) = match *one_way {
                    true => ("->", format!("from {from} to {other}")),
                    false => ("<->", format!("between {from} and {other}")),
                };
                let mut whom = format!("node {}{arrow}{}", from.0, to.0);
                if let Some(number) = number {
                    whom.push_str(&format!(", link {number}"));
                    way = format!("on link {number} {way}");
                }
                let (kind, detail, what) = fault.words(&way);
                Told { detail, whom, ..Told::lasting(kind, *from, what) }
            }
            FaultKind::Clock { node, fault } => {
                let (kind, what) = fault.words(*node);
                let lasts = !matches!(fault, ClockFault::Step { .. } | ClockFault::BehindAtBoot { .. });
                Told { lasts, ..Told::lasting(kind, *node, what) }
            }
            FaultKind::SlowProcessor { node, factor } => {
                let what = format!("the processors of {node} are {factor} times slower");
                Told { detail: format!(" x{factor}"), ..Told::lasting("slow-processor", *node, what) }
            }
            FaultKind::Own(own) => self.protection.told_fault(self, fault, own),
        }
    }
}

impl Death {
    /// The kind of death, as counted.
    pub const fn id(self) -> &'static str {
        match self {
            Death::Process => "process-crash",
            Death::Power => "power-failure",
        }
    }
}

impl LinkFault {
    /// Its kind, how much of it there is, and what happens between the ends that `way` names.
    fn words(self, way: &str) -> (&'static str, String, String) {
        let share = |per_mille| match per_mille {
            1_000 => format!("every frame {way} is"),
            per_mille => format!("{per_mille} of 1,000 frames {way} are"),
        };
        let detail = match self {
            Self::Partition | Self::DropConnection => String::new(),
            Self::Loss { per_mille } | Self::Duplicate { per_mille } => format!(" {per_mille}/1000"),
            Self::Delay { us } => format!(" {us} us"),
            Self::Bandwidth { bytes_per_s } => format!(" {bytes_per_s} B/s"),
            Self::StallChannel { channel } | Self::StallReceiver { channel } => format!(" {channel}"),
        };
        let (kind, what) = match self {
            Self::Partition => ("partition", format!("nothing passes {way}")),
            Self::Loss { per_mille } => ("link-loss", format!("{} lost", share(per_mille))),
            Self::Duplicate { per_mille } => ("duplicates", format!("{} delivered twice", share(per_mille))),
            Self::Delay { us } => ("delay", format!("frames {way} take {} longer", time(us))),
            Self::Bandwidth { bytes_per_s: most } => {
                ("low-bandwidth", format!("at most {} bytes a second pass {way}", count(most)))
            }
            Self::StallChannel { channel } => {
                ("stalled-channel", format!("channel {channel} {way} delivers nothing"))
            }
            Self::StallReceiver { channel } => {
                let what = format!("the receiver's transport holds what arrives on channel {channel} {way}");
                ("stalled-receiver", what)
            }
            Self::DropConnection => ("dropped-connection", format!("the connection {way} is torn down")),
        };
        (kind, detail, what)
    }
}

impl ClockFault {
    /// Its kind, and what the clocks of a node do.
    fn words(self, node: NodeId) -> (&'static str, String) {
        match self {
            Self::Step { by_ms } => ("clock-step", format!("the wall clock of {node} jumps by {by_ms} ms")),
            Self::Drift { ppm } => ("clock-drift", format!("the clocks of {node} run {ppm:+} ppm off")),
            Self::Freeze => ("clock-frozen", format!("the wall clock of {node} is frozen")),
            Self::Pause => ("machine-paused", format!("the machine of {node} is paused")),
            Self::BehindAtBoot { by_ms } => {
                let what = format!("the wall clock of {node} is {by_ms} ms behind at its first boot");
                ("clock-behind-at-boot", what)
            }
        }
    }
}

/// The error of a fault that is in no words of the world, and that its protection cannot read either: `why` says what that
/// expected, and is empty where it has no faults of its own.
pub(crate) fn unknown_fault(id: FaultId, own: &Entry, why: &str) -> PlanError {
    let fields = own.fields();
    let kind = fields.get("kind").and_then(serde_json::Value::as_str).unwrap_or_default();
    let known = OF_THE_WORLD.join("`, `");
    let what = match why.strip_prefix(&format!("unknown variant `{kind}`")) {
        Some(expected) => format!("unknown kind `{kind}`{expected}, or one of `{known}`"),
        None if why.is_empty() => format!("unknown kind `{kind}`, expected one of `{known}`"),
        None => why.to_owned(),
    };
    PlanError::wrong(format_args!("fault {}", id.0), what)
}

/// The words for the kinds of fault that are the world's; every other is the protection's.
const OF_THE_WORLD: [&str; 5] = ["crash", "disk", "link", "clock", "slow-processor"];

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
        if OF_THE_WORLD.iter().any(|word| fields["kind"] == *word) {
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
        /// In thousandths.
        per_mille: u16,
    },
    /// Frames are delivered twice.
    Duplicate {
        /// In thousandths.
        per_mille: u16,
    },
    /// Frames take longer.
    Delay {
        /// By this much.
        us: u64,
    },
    /// Bandwidth is this low.
    Bandwidth {
        /// Bytes a second.
        bytes_per_s: u64,
    },
    /// One channel of the pool delivers nothing while this lasts, and everything held after.
    StallChannel {
        /// The channel.
        channel: u8,
    },
    /// The receiver's transport takes what arrives on one channel of the pool, and hands nothing of it on while this
    /// lasts: the sender's lane goes on, as far as its receive credit reaches.
    StallReceiver {
        /// The channel.
        channel: u8,
    },
    /// The connection is torn down, both ends alive, and made again when this ends: another generation of the link.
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
    /// The oscillator runs this wrong while this lasts; both clocks.
    Drift {
        /// Parts per million.
        ppm: i32,
    },
    /// The wall clock stands still while this lasts, then steps to where it would be.
    Freeze,
    /// The machine is paused while this lasts: the wall clock moves on, the monotonic clock and the node's tasks do not.
    Pause,
    /// At the node's next boot the wall clock is behind by this much (a restored snapshot).
    BehindAtBoot {
        /// By this much.
        by_ms: u64,
    },
}
