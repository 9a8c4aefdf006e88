//! Collects the intervals in which faults were active, which charts show as shading.

use super::event::Event;
use crate::outcome::FaultSpan;
use crate::plan::{DiskFault, FaultKind, Plan};
use crate::units::{FaultId, NodeId, SimTime};
use std::collections::BTreeMap;

/// Builds a [`FaultSpan`] for each fault from the events of a run.
#[derive(Default)]
pub struct FaultSpans {
    spans: Vec<FaultSpan>,
    /// For each active fault, the index of its span and the node that it crashed, if any.
    active: BTreeMap<FaultId, (usize, Option<NodeId>)>,
}

impl FaultSpans {
    /// Reads one event of a run of `plan`.
    #[inline]
    pub fn event(&mut self, at: SimTime, event: &Event<'_>, plan: &Plan) {
        match *event {
            Event::FaultBegan { fault } => self.began(at, fault, plan),
            // The span of a crash ends when the node boots again.
            Event::Booted { node, .. } => self.end(at, |_, crashed| crashed == Some(node)),
            Event::Quiesced => self.end(at, |_, crashed| crashed.is_none()),
            Event::FaultEnded { fault } => {
                self.end(at, |active, crashed| active == fault && crashed.is_none());
            }
            _ => {}
        }
    }

    /// Closes the open spans at the end of the run, and returns all spans in order of start.
    pub fn finish(&mut self, at: SimTime) -> Vec<FaultSpan> {
        self.end(at, |_, _| true);
        std::mem::take(&mut self.spans)
    }

    fn began(&mut self, at: SimTime, id: FaultId, plan: &Plan) {
        let Some(fault) = plan.faults.iter().find(|fault| fault.id == id) else { return };
        let description = plan.describe_fault(fault);
        let (crashed, is_over) = match fault.kind {
            FaultKind::Crash { node, .. } => (Some(node), false),
            FaultKind::Disk { fault: DiskFault::WriteBack, .. } => (None, true),
            _ => (None, !description.lasts),
        };
        if !is_over {
            self.active.insert(id, (self.spans.len(), crashed));
        }
        self.spans.push(FaultSpan {
            fault: id,
            kind: description.kind,
            label: description.label(),
            from: at,
            until: at,
        });
    }

    fn end(&mut self, at: SimTime, ends: impl Fn(FaultId, Option<NodeId>) -> bool) {
        for (_, (index, _)) in self.active.extract_if(.., |fault, (_, down)| ends(*fault, *down)) {
            self.spans[index].until = at;
        }
    }
}
