//! Describes the effect of a fault in words.
//!
//! A `FaultDescription` holds the pieces of two texts: the label `{kind}{detail}, {whom}`, and the sentence
//! `{what} TIME{more}`. TIME is a start and an end if `lasts` is true, and otherwise one instant.

use super::disk::describe_operations;
use super::{ClockFault, Death, DiskFault, Fault, FaultKind, LinkFault, Survivors};
use crate::plan::{Entry, FaultDescription, Plan};
use crate::units::NodeId;
use crate::words::time;

impl Plan {
    /// Describes a fault.
    pub fn describe_fault(&self, fault: &Fault) -> FaultDescription {
        // The protection describes its own kinds of fault.
        fault.kind.describe(|own| self.protection.describe_fault(self, fault, own))
    }
}

impl FaultKind {
    pub(in crate::plan) fn describe(
        &self,
        describe_own: impl FnOnce(&Entry) -> FaultDescription,
    ) -> FaultDescription {
        match self {
            FaultKind::Crash { node, death, down_us, survivors } => {
                describe_crash(*node, *death, *down_us, survivors.as_ref())
            }
            FaultKind::Disk { node, fault, operations, skip, count } => {
                let default_phrase = fault.describe_default_operations();
                let affected =
                    describe_operations(operations, default_phrase, (*skip).into(), (*count).into());
                describe_disk_fault(*node, *fault, &affected)
            }
            FaultKind::Link { from, to, number, one_way, fault } => {
                describe_link_fault(*from, *to, *number, *one_way, *fault)
            }
            FaultKind::Clock { node, fault } => describe_clock_fault(*node, *fault),
            FaultKind::SlowProcessor { node, factor } => describe_slow_processor(*node, *factor),
            FaultKind::Own(own) => describe_own(own),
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

/// `affected_operations` is a phrase such as `the 2nd write`.
fn describe_disk_fault(node: NodeId, fault: DiskFault, affected_operations: &str) -> FaultDescription {
    let effect = fault.describe_effect();
    let sentence = format!("{affected_operations} at the disk of {node} {effect}");
    let mut description = FaultDescription::lasting(fault.id(), node, sentence);
    if let DiskFault::Slow { factor } = fault {
        description.detail = format!(" x{factor}");
    }
    description
}

fn describe_link_fault(
    from: NodeId,
    to: NodeId,
    link_number: Option<u8>,
    one_way: bool,
    fault: LinkFault,
) -> FaultDescription {
    let arrow = if one_way { "->" } else { "<->" };
    let mut link_label = format!("node {}{arrow}{}", from.0, to.0);
    let other = if from == to { "itself".to_owned() } else { to.to_string() };
    let mut link_phrase =
        if one_way { format!("from {from} to {other}") } else { format!("between {from} and {other}") };
    if let Some(number) = link_number {
        link_label.push_str(&format!(", link {number}"));
        link_phrase = format!("on link {number} {link_phrase}");
    }
    FaultDescription {
        detail: fault.label_suffix(),
        whom: link_label,
        ..FaultDescription::lasting(fault.id(), from, fault.describe(&link_phrase))
    }
}

fn describe_clock_fault(node: NodeId, fault: ClockFault) -> FaultDescription {
    let is_instantaneous = matches!(fault, ClockFault::Step { .. } | ClockFault::BehindAtBoot { .. });
    FaultDescription {
        lasts: !is_instantaneous,
        ..FaultDescription::lasting(fault.id(), node, fault.describe(node))
    }
}

fn describe_slow_processor(node: NodeId, factor: u32) -> FaultDescription {
    let sentence = format!("the processors of {node} are {factor} times slower");
    FaultDescription {
        detail: format!(" x{factor}"),
        ..FaultDescription::lasting("slow-processor", node, sentence)
    }
}
