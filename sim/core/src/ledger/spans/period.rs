//! One fault or attack, with its place and its lifetime.

use crate::figures::Span;
use crate::plan::{Death, DiskFault, Fault, FaultDescription, FaultKind, LinkFault, Plan};
use crate::units::{FaultId, NodeId, SimTime};

/// The kind of every planned crash, whether the process crashes or the power fails.
const CRASH: &str = "crash";

/// The user has not asked for these crashes, so a requirement on crashes must not count them.
const CRASH_OF_CUSTODY_STALL: &str = "crash-for-custody-stall";

/// A place at which a fault can affect traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[doc(hidden)]
pub enum Site {
    Node(NodeId),
    /// The lower node comes first.
    Link(NodeId, NodeId),
    /// The mail that waits for a node.
    Inbox(NodeId),
}

impl Site {
    pub fn link(one: NodeId, other: NodeId) -> Self {
        Self::Link(one.min(other), one.max(other))
    }
}

/// How a period ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifetime {
    /// It ends with its fault, or with all faults.
    Timed,
    /// It ends when its node boots, and affects messages until the node is ready.
    Downtime,
    /// It ends when the protection recovers.
    UntilRecovery,
    /// It ends only if a later action undoes it.
    UntilUndone,
    Instant,
    /// It takes no time, but changes a clock or a store, which later messages meet.
    Change,
    /// An attacker's copies or forgeries. Those that follow each other closely share a period.
    Packets,
    /// Like `Packets`, but the node may accept them and keep entries for them.
    Flood,
}

/// A kind of attack, or of another disruption that a plan has as an action instead of a fault.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub struct Attack {
    pub kind: &'static str,
    pub lifetime: Lifetime,
}

impl Attack {
    pub const REPLAY: Self = Self::new("replay", Lifetime::Packets);
    pub const FORGERY: Self = Self::new("forgery", Lifetime::Packets);
    pub const RESTORED_BACKUP: Self = Self::new("restored-backup", Lifetime::Change);

    pub const fn new(kind: &'static str, lifetime: Lifetime) -> Self {
        Self { kind, lifetime }
    }
}

/// The index of a period among those of its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PeriodId(pub(crate) u32);

pub(crate) type Periods = smallvec::SmallVec<PeriodId, 2>;

/// The time in which one fault or attack was in effect.
pub struct Period {
    /// The kind under which its costs are counted.
    pub kind: &'static str,
    pub site: Site,
    pub lifetime: Lifetime,
    /// Its entry in the plan's faults, if it has one.
    pub planned: Option<Box<PlannedFault>>,
    /// If it is the downtime that another fault has caused, that fault.
    pub parent: Option<PeriodId>,
    pub packets: u64,
    pub from: SimTime,
    /// When it began to affect messages. A disk fault does not before it hits an operation.
    pub struck_at: Option<SimTime>,
    pub ended_at: Option<SimTime>,
    /// When it stopped affecting new messages.
    pub closed_at: Option<SimTime>,
}

pub struct PlannedFault {
    pub id: FaultId,
    pub description: FaultDescription,
    /// `None` for a fault that is specific to the protection.
    pub effect: Option<CommonFault>,
    /// The latest time at which it ends.
    pub deadline: SimTime,
}

/// What the readers of a period need to know about a fault that all protections share.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CommonFault {
    Crash { down_us: u64 },
    Link { fault: LinkFault, only_from: Option<NodeId> },
    Disk,
    Clock,
    Processor,
}

/// The kind under which the costs of a planned fault are counted.
pub(crate) fn counted_kind(plan: &Plan, fault: &Fault) -> &'static str {
    let kind = plan.describe_fault(fault).kind;
    if ![Death::Process, Death::Power].map(Death::id).contains(&kind) {
        kind
    } else if plan.is_part_of_entry(fault.id, "custody-stall") {
        CRASH_OF_CUSTODY_STALL
    } else {
        CRASH
    }
}

impl Period {
    pub const fn new(kind: &'static str, lifetime: Lifetime, site: Site, from: SimTime) -> Self {
        Self {
            kind,
            site,
            lifetime,
            planned: None,
            parent: None,
            packets: 0,
            from,
            struck_at: Some(from),
            ended_at: None,
            closed_at: None,
        }
    }

    pub(super) fn of_fault(plan: &Plan, fault: &Fault, from: SimTime) -> Self {
        let description = plan.describe_fault(fault);
        let kind = counted_kind(plan, fault);
        let lifetime = match fault.kind {
            FaultKind::Crash { .. } => Lifetime::Downtime,
            // A write-back happens once, although its plan gives a period in which it may happen.
            FaultKind::Disk { fault: DiskFault::WriteBack, .. } => Lifetime::Instant,
            _ if description.lasts => Lifetime::Timed,
            _ if kind == CRASH => Lifetime::Instant,
            _ => Lifetime::Change,
        };
        let mut period = Self::new(kind, lifetime, Site::Node(fault.kind.nodes()[0]), from);
        let effect = match fault.kind {
            FaultKind::Crash { down_us, .. } => Some(CommonFault::Crash { down_us }),
            FaultKind::Link { from, to, one_way, fault, .. } => {
                period.site = Site::link(from, to);
                // A connection has no direction.
                let is_one_way = one_way && fault != LinkFault::DropConnection;
                Some(CommonFault::Link { fault, only_from: is_one_way.then_some(from) })
            }
            FaultKind::Disk { .. } => {
                period.struck_at = None;
                Some(CommonFault::Disk)
            }
            FaultKind::Clock { .. } => Some(CommonFault::Clock),
            FaultKind::SlowProcessor { .. } => Some(CommonFault::Processor),
            FaultKind::Own(_) => None,
        };
        let deadline = SimTime::from_us(fault.until_us.unwrap_or(u64::MAX).min(plan.quiesce_us));
        period.planned = Some(Box::new(PlannedFault { id: fault.id, description, effect, deadline }));
        period
    }

    pub fn effect(&self) -> Option<CommonFault> {
        self.planned.as_ref()?.effect
    }

    /// When the recovery from it began. `None` while it lasts. A state that ends only by recovery counts as a whole.
    pub fn recovering_since(&self) -> Option<SimTime> {
        if self.lifetime == Lifetime::UntilRecovery { Some(self.from) } else { self.ended_at }
    }

    /// The length of a state that has ended by recovery.
    pub fn exact_recovery_ns(&self) -> Option<u64> {
        if self.lifetime == Lifetime::UntilRecovery { Some(self.closed_at?.0 - self.from.0) } else { None }
    }

    /// When the plan ends it, if it still lasts.
    pub fn planned_end(&self) -> Option<SimTime> {
        match self.effect() {
            _ if self.ended_at.is_some() => None,
            Some(CommonFault::Crash { down_us }) => Some(self.from.plus_ns(down_us.saturating_mul(1_000))),
            _ => Some(self.deadline()),
        }
    }

    /// The latest time at which a planned fault ends.
    pub fn deadline(&self) -> SimTime {
        self.planned.as_ref().map_or(self.from, |planned| planned.deadline)
    }

    /// Whether it applies to traffic from `sender` at its site. `channel` is that of a frame on a link, and `None`
    /// for a message that has not been sent.
    pub fn applies_to(&self, sender: NodeId, channel: Option<u8>) -> bool {
        let Some(CommonFault::Link { fault, only_from }) = self.effect() else { return true };
        let is_hit = match fault {
            LinkFault::StallChannel { channel: stalled } | LinkFault::StallReceiver { channel: stalled } => {
                channel == Some(stalled)
            }
            // These can keep a message from being sent at all. The others affect only frames.
            LinkFault::Partition | LinkFault::DropConnection => true,
            _ => channel.is_some(),
        };
        is_hit && only_from.is_none_or(|from| from == sender)
    }

    /// When it was in effect in a run that ended at `end`, with a label such as `stalled channel 2, node 3->7`.
    pub fn span(&self, end: SimTime) -> Span {
        let kind = crate::words::fault_name(self.kind);
        let label = match (&self.planned, self.site) {
            (Some(planned), _) => planned.description.label(),
            (None, Site::Node(node)) if self.parent.is_some() => format!("downtime ({kind}), {node}"),
            (None, Site::Node(node) | Site::Inbox(node)) => format!("{kind}, {node}"),
            (None, Site::Link(one, other)) => format!("{kind}, node {}<->{}", one.0, other.0),
        };
        let from = self.struck_at.unwrap_or(self.from);
        Span { label, from, until: self.ended_at.unwrap_or(end).max(from) }
    }
}
