//! Validates the faults of a plan: their ids, their times, and the nodes and links that they name.

use super::{MAX_SURVIVORS, PlanError, SHARE_TOO_HIGH, ensure};
use crate::plan::{DiskFault, Fault, FaultKind, LinkFault, LinkPlan, Plan, Survivors, When};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::NodeId;
use crate::words::counted;
use std::fmt::Arguments;

/// The listed links that faults strike, by their ends, with the lower id first.
type StruckLinks = SortedMap<(NodeId, NodeId), Vec<LinkPlan>>;

impl Plan {
    pub(super) fn check_faults(&self) -> Result<(), PlanError> {
        let links = self.struck_links();
        let mut ids = SortedSet::new();
        for fault in &self.faults {
            let is_id_new = ids.insert(fault.id);
            self.check_fault(fault, is_id_new, &links).map_err(|error| error.in_fault(fault.id))?;
        }
        Ok(())
    }

    fn struck_links(&self) -> StruckLinks {
        let mut struck = StruckLinks::new();
        for fault in &self.faults {
            if let FaultKind::Link { from, to, .. } = fault.kind {
                struck.insert((from.min(to), from.max(to)), Vec::new());
            }
        }
        for link in &self.links {
            if let Some(links) = struck.get_mut(&(link.a, link.b)) {
                links.push(link.clone());
            }
        }
        struck
    }

    fn check_fault(&self, fault: &Fault, is_id_new: bool, links: &StruckLinks) -> Result<(), PlanError> {
        let location = format_args!("fault {}", fault.id.0);
        ensure(is_id_new, location, "another fault has the same id")?;
        let ends_in_time = fault.until_us.is_none_or(|until_us| until_us <= self.quiesce_us);
        ensure(ends_in_time, location, "it ends after quiesce_us")?;
        self.check_fault_start(fault, location)?;
        self.check_fault_effect(&fault.kind, links, location)
    }

    fn check_fault_effect(
        &self,
        kind: &FaultKind,
        links: &StruckLinks,
        location: Arguments<'_>,
    ) -> Result<(), PlanError> {
        match kind {
            FaultKind::Crash { node, survivors: Some(survivors), .. } => {
                self.node_exists(*node, location)?;
                check_survivors(survivors, location)
            }
            FaultKind::SlowProcessor { node, factor }
            | FaultKind::Disk { node, fault: DiskFault::Slow { factor }, .. } => {
                self.node_exists(*node, location)?;
                check_slowdown(*factor, location)
            }
            FaultKind::Crash { node, .. } | FaultKind::Disk { node, .. } | FaultKind::Clock { node, .. } => {
                self.node_exists(*node, location)
            }
            FaultKind::Link { from, to, number, fault, .. } => {
                self.check_link_fault(*from, *to, *number, *fault, links, location)
            }
            // The protection validates its own kinds of fault.
            FaultKind::Own(_) => Ok(()),
        }
    }

    /// Checks a fault of the links between two nodes, or only of the link with this `number` if one is given.
    fn check_link_fault(
        &self,
        from: NodeId,
        to: NodeId,
        number: Option<u8>,
        fault: LinkFault,
        struck: &StruckLinks,
        location: Arguments<'_>,
    ) -> Result<(), PlanError> {
        let ends = (from.min(to), from.max(to));
        let mut links = struck[&ends].clone();
        if links.is_empty() {
            links.extend(self.protection.link(self, ends.0, ends.1));
        }
        ensure(!links.is_empty(), location, format_args!("{from} and {to} are not linked"))?;
        if let Some(number) = number {
            links.retain(|link| link.number == number);
            let problem = format_args!("no link between {from} and {to} has the number {number}");
            ensure(!links.is_empty(), location, problem)?;
        }
        if let LinkFault::Loss { per_mille } | LinkFault::Duplicate { per_mille } = fault {
            ensure(per_mille <= 1_000, location, SHARE_TOO_HIGH)?;
        }
        if let LinkFault::StallChannel { channel } | LinkFault::StallReceiver { channel } = fault {
            let channels = links.iter().map(|link| link.channels).min().unwrap_or(0);
            let existing = counted(channels.into(), "channel");
            let problem = format_args!("the link has {existing}, counted from 0, and no channel {channel}");
            ensure(channel < channels, location, problem)?;
        }
        Ok(())
    }

    /// Checks the fault's start, which is its field `at`.
    fn check_fault_start(&self, fault: &Fault, location: Arguments<'_>) -> Result<(), PlanError> {
        match fault.at {
            When::Time { us } => {
                let until_us = fault.until_us.unwrap_or(self.quiesce_us);
                return ensure(us <= until_us, location, "it begins after it ends, or after quiesce_us");
            }
            When::Step { count, .. } => ensure(count > 0, location, "steps are counted from 1")?,
            When::Operation { node, .. } => {
                if let FaultKind::Crash { node: crashed, .. } = fault.kind {
                    let problem =
                        format_args!("an operation of {node} can only crash {node} itself, not {crashed}");
                    ensure(crashed == node, location, problem)?;
                }
            }
            When::Result { .. } | When::Poll { .. } => {}
        }
        // Every start other than a time counts events in one boot of one node.
        match fault.at.life() {
            Some((node, _boot)) => self.node_exists(node, location),
            None => Ok(()),
        }
    }
}

/// Checks a crash's list of the disk changes that survive it.
fn check_survivors(survivors: &Survivors, location: Arguments<'_>) -> Result<(), PlanError> {
    let Survivors { of: change_count, kept } = survivors;
    let problem = format_args!("more than {MAX_SURVIVORS} changes of one disk");
    ensure(*change_count <= MAX_SURVIVORS, location, problem)?;
    let in_order = kept.is_sorted_by(|index, next| index < next);
    ensure(in_order, location, "the changes in `kept` are not in order, or one is listed twice")?;
    let problem = format_args!("an index in `kept` is not below the number of changes, {change_count}");
    ensure(kept.last().is_none_or(|last| last < change_count), location, problem)
}

fn check_slowdown(factor: u32, location: Arguments<'_>) -> Result<(), PlanError> {
    ensure(factor >= 2, location, format_args!("the factor is {factor}, but must be at least 2"))
}
