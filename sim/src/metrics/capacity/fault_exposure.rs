//! Determines which of the plan's faults met the steady traffic, for the metric that counts them.
//!
//! The caller reports when faults begin and end, and which nodes and links the measured traffic uses.

use crate::metrics::Site;
use crate::plan::{FaultKind, LinkFault, Plan};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{FaultId, NodeId};
use std::collections::BTreeMap;

/// The name under which all crashes are counted. Other faults are counted under the kind in their description.
const CRASH: &str = "crash";

struct PlannedFault {
    count_name: &'static str,
    site: Site,
    fault_kind: FaultKind,
    /// Whether its `FaultEnded` event also ends its effect. A clock step outlasts the event, and a crash
    /// lasts until the node is ready.
    ends_with_event: bool,
    has_met_traffic: bool,
}

impl PlannedFault {
    /// Whether it affects traffic from `sender` at its site. `channel` is the channel of a frame on a link,
    /// and `None` for a message that has only been offered.
    fn affects(&self, sender: NodeId, channel: Option<u8>) -> bool {
        // A fault of a node affects all of its traffic.
        let FaultKind::Link { from, one_way, fault, .. } = self.fault_kind else { return true };
        let is_hit = match fault {
            LinkFault::StallChannel { channel: stalled } | LinkFault::StallReceiver { channel: stalled } => {
                channel == Some(stalled)
            }
            // These can keep a message from being sent at all. The others affect only frames.
            LinkFault::Partition | LinkFault::DropConnection => true,
            _ => channel.is_some(),
        };
        let covers_direction = !one_way || from == sender;
        is_hit && covers_direction
    }
}

pub(super) struct FaultExposure {
    faults: SortedMap<FaultId, PlannedFault>,
    /// The faults in effect that have not met traffic yet.
    pending: SortedMap<Site, Vec<FaultId>>,
}

impl FaultExposure {
    pub fn new(plan: &Plan) -> Self {
        let mut faults = SortedMap::new();
        for fault in &plan.faults {
            let description = plan.describe_fault(fault);
            let site = Site::of_fault(&fault.kind);
            let is_crash = matches!(fault.kind, FaultKind::Crash { .. });
            let planned = PlannedFault {
                count_name: if is_crash { CRASH } else { description.kind },
                site,
                fault_kind: fault.kind.clone(),
                ends_with_event: description.lasts,
                has_met_traffic: false,
            };
            faults.insert(fault.id, planned);
        }
        Self { faults, pending: SortedMap::new() }
    }

    pub fn begin(&mut self, id: FaultId) {
        let site = self.faults[&id].site;
        self.pending.entry(site).or_default().push(id);
    }

    /// Handles a `FaultEnded` event. `receiver` receives the steady traffic, and `is_measured` is true if the
    /// event is inside the measured time.
    pub fn end(&mut self, id: FaultId, receiver: NodeId, is_measured: bool) {
        let fault = self.faults.get_mut(&id).expect("only planned faults end");
        if !fault.ends_with_event {
            return;
        }
        let is_receiver_disk_fault =
            fault.site == Site::Node(receiver) && matches!(fault.fault_kind, FaultKind::Disk { .. });
        // A disk fault may have hit the work for messages that arrived before it began.
        if is_measured && is_receiver_disk_fault {
            fault.has_met_traffic = true;
        }
        self.pending.entry(fault.site).or_default().retain(|other| *other != id);
    }

    /// Ends the effect of the crashes of a node that is ready again.
    pub fn end_crashes(&mut self, node: NodeId) {
        if let Some(pending) = self.pending.get_mut(&Site::Node(node)) {
            pending.retain(|id| self.faults[id].count_name != CRASH);
        }
    }

    /// Records that measured traffic from `sender` uses `site`. `channel` is set only for a frame on a link.
    pub fn record_traffic(&mut self, site: Site, sender: NodeId, channel: Option<u8>) {
        let Some(pending) = self.pending.get_mut(&site) else { return };
        pending.retain(|id| {
            let fault = self.faults.get_mut(id).expect("only planned faults begin");
            fault.has_met_traffic |= fault.affects(sender, channel);
            !fault.has_met_traffic
        });
    }

    /// Adds the number of faults of each planned kind that met traffic. It leaves out `idle_faults`, the
    /// disk faults that hit no operation.
    pub fn add_counts(&self, idle_faults: &SortedSet<FaultId>, counts: &mut BTreeMap<&'static str, u64>) {
        for (id, fault) in &self.faults {
            let has_met_traffic = fault.has_met_traffic && !idle_faults.contains(id);
            *counts.entry(fault.count_name).or_default() += u64::from(has_met_traffic);
        }
    }
}
