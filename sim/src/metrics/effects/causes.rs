//! Classifies faults and attacks by where they strike and by what they can do to a message.

use super::periods::Site;
use crate::ledger::loss::LossCause;
use crate::plan::{ClockFault, Death, DiskFault, Fault, FaultDescription, FaultKind, LinkFault, Plan};
use crate::units::{FaultId, NodeId};

/// The kind of every planned crash, whether the process crashes or the power fails.
const CRASH: &str = "crash";

/// How a fault affects messages. If a message has met several, an earlier family is the likelier cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Family {
    /// A node's custody is full.
    Custody,
    /// A node is down or starting.
    Down,
    /// A node or a channel makes no progress.
    Stall,
    /// A link passes nothing.
    Cut,
    Slowdown,
    /// A link loses frames.
    Loss,
    /// A disk operation fails, or stored data is damaged.
    Storage,
    Flood,
    Clock,
    /// A node gets copies or forgeries of a message, which it should refuse.
    Copies,
}

impl Family {
    pub(super) fn can_delay(self) -> bool {
        !matches!(self, Self::Storage | Self::Clock | Self::Copies)
    }

    /// Whether it can explain a refusal or loss whose cause points to no particular family.
    pub(super) fn can_fail(self) -> bool {
        matches!(self, Self::Custody | Self::Down | Self::Stall | Self::Cut | Self::Slowdown | Self::Storage)
    }

    /// Whether it leaves a node in a state that later messages meet.
    pub(super) const fn lingers(self) -> bool {
        matches!(self, Self::Storage | Self::Clock)
    }

    /// The family that a cause of loss points to.
    pub(super) fn of_loss(cause: LossCause) -> Option<Self> {
        match cause {
            LossCause::SENDER_CRASH
            | LossCause::RECEIVER_CRASH
            | LossCause::NOT_READY
            | LossCause::RECEIVER_NOT_READY => Some(Self::Down),
            LossCause::PARTITION | LossCause::CONNECTION_CLOSED => Some(Self::Cut),
            LossCause::LINK_LOSS => Some(Self::Loss),
            _ => None,
        }
    }

    const fn of_link_fault(fault: LinkFault) -> Self {
        match fault {
            LinkFault::Partition | LinkFault::DropConnection => Self::Cut,
            LinkFault::Loss { .. } => Self::Loss,
            LinkFault::Duplicate { .. } => Self::Copies,
            LinkFault::Delay { .. } | LinkFault::Bandwidth { .. } => Self::Slowdown,
            LinkFault::StallChannel { .. } | LinkFault::StallReceiver { .. } => Self::Stall,
        }
    }
}

/// A kind of attack, or of another disruption that a plan has as an action instead of a fault.
#[derive(Clone, Copy)]
pub(crate) struct Attack {
    pub(super) kind: &'static str,
    pub(super) family: Family,
    /// Whether each occurrence is a packet from an attacker.
    pub(super) is_packet: bool,
}

impl Attack {
    pub const REPLAY: Self = Self::packet("replay", Family::Copies);
    pub const FORGERY: Self = Self::packet("forgery", Family::Copies);
    pub const RESTORED_BACKUP: Self = Self::action("restored-backup", Family::Storage);

    pub const fn packet(kind: &'static str, family: Family) -> Self {
        Self { kind, family, is_packet: true }
    }

    pub const fn action(kind: &'static str, family: Family) -> Self {
        Self { kind, family, is_packet: false }
    }
}

/// The only channel that a fault affects.
#[derive(Clone, Copy)]
pub(super) struct StalledChannel {
    pub channel: u8,
    /// The sending node, if only one direction is stalled.
    pub from: Option<NodeId>,
}

/// One fault or attack.
#[derive(Clone)]
pub(super) struct Cause {
    pub kind: &'static str,
    /// Such as `stalled channel 2, node 3->7`.
    pub label: String,
    pub family: Family,
    pub site: Site,
    pub stalled_channel: Option<StalledChannel>,
    pub fault: Option<FaultId>,
    /// Whether it counts as an occurrence of its kind. The downtime that another fault causes does not.
    pub is_counted: bool,
}

impl Cause {
    pub fn new(kind: &'static str, family: Family, site: Site) -> Self {
        // `label` stays empty for an attack, which can have millions of packets.
        Self {
            kind,
            label: String::new(),
            family,
            site,
            stalled_channel: None,
            fault: None,
            is_counted: true,
        }
    }

    pub fn described(description: &FaultDescription, family: Family, site: Site) -> Self {
        Self { label: description.label(), ..Self::new(description.kind, family, site) }
    }

    pub fn into_label(self) -> String {
        if !self.label.is_empty() {
            return self.label;
        }
        let kind = self.kind.replace('-', " ");
        match self.site {
            Site::Node(node) | Site::Inbox(node) => format!("{kind}, {node}"),
            Site::Link(one, other) => format!("{kind}, node {}<->{}", one.0, other.0),
        }
    }
}

pub(super) struct PlannedFault {
    pub cause: Cause,
    /// Whether its effect begins with its `FaultBegan` event. A disk fault waits for an operation, and a crash
    /// has an event of its own.
    pub begins_at_once: bool,
    pub lasts: bool,
}

impl PlannedFault {
    pub fn new(plan: &Plan, fault: &Fault) -> Self {
        let description = plan.describe_fault(fault);
        // A protection's own fault can be a crash too, such as one that waits for background work.
        let is_crash = matches!(fault.kind, FaultKind::Crash { .. })
            || [Death::Process, Death::Power].map(Death::id).contains(&description.kind);
        let family = match fault.kind {
            FaultKind::Crash { .. } => Family::Down,
            FaultKind::Own(_) if is_crash => Family::Down,
            FaultKind::Link { fault, .. } => Family::of_link_fault(fault),
            FaultKind::Disk { fault: DiskFault::Stuck { .. }, .. }
            | FaultKind::Clock { fault: ClockFault::Pause, .. } => Family::Stall,
            FaultKind::Disk { fault: DiskFault::Slow { .. }, .. } | FaultKind::SlowProcessor { .. } => {
                Family::Slowdown
            }
            FaultKind::Clock { .. } => Family::Clock,
            // Such as a stalled handler, or the outage of a server.
            FaultKind::Own(_) if description.lasts => Family::Stall,
            FaultKind::Disk { .. } | FaultKind::Own(_) => Family::Storage,
        };
        let mut cause = Cause::described(&description, family, Site::of_fault(&fault.kind));
        cause.fault = Some(fault.id);
        match fault.kind {
            _ if is_crash => cause.kind = CRASH,
            FaultKind::Link {
                from,
                one_way,
                fault: LinkFault::StallChannel { channel } | LinkFault::StallReceiver { channel },
                ..
            } => cause.stalled_channel = Some(StalledChannel { channel, from: one_way.then_some(from) }),
            _ => {}
        }
        let begins_at_once = !is_crash && !matches!(fault.kind, FaultKind::Disk { .. });
        Self { cause, begins_at_once, lasts: description.lasts }
    }
}
