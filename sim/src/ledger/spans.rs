//! When faults were on, for shading.

use super::event::Event;
use crate::outcome::FaultSpan;
use crate::plan::{DiskFault, FaultKind, Plan};
use crate::units::{FaultId, NodeId, SimTime};
use std::collections::BTreeMap;

/// Reads when faults begin and end.
#[derive(Default)]
pub struct FaultSpans {
    spans: Vec<FaultSpan>,
    /// Where the span of each fault stands that is on, with the node that it took down until that boots again.
    lasting: BTreeMap<FaultId, (usize, Option<NodeId>)>,
}

impl FaultSpans {
    /// Reads one event of a run of `plan`.
    #[inline]
    pub fn event(&mut self, at: SimTime, event: &Event<'_>, plan: &Plan) {
        match *event {
            Event::FaultBegan { fault } => self.began(at, fault, plan),
            // One that takes a node down ends when that boots again.
            Event::Booted { node, .. } => self.end(at, |_, taken_down| taken_down == Some(node)),
            Event::Quiesced => self.end(at, |_, taken_down| taken_down.is_none()),
            Event::FaultEnded { fault } => {
                self.end(at, |lasting, taken_down| lasting == fault && taken_down.is_none());
            }
            _ => {}
        }
    }

    /// The run is over: every span, in order of its begin.
    pub fn finish(&mut self, at: SimTime) -> Vec<FaultSpan> {
        self.end(at, |_, _| true);
        std::mem::take(&mut self.spans)
    }

    fn began(&mut self, at: SimTime, id: FaultId, plan: &Plan) {
        let Some(fault) = plan.faults.iter().find(|fault| fault.id == id) else { return };
        let told = plan.told(fault);
        let (taken_down, is_over) = match fault.kind {
            FaultKind::Crash { node, .. } => (Some(node), false),
            FaultKind::Disk { fault: DiskFault::WriteBack, .. } => (None, true),
            _ => (None, !told.lasts),
        };
        if !is_over {
            self.lasting.insert(id, (self.spans.len(), taken_down));
        }
        self.spans.push(FaultSpan { fault: id, kind: told.kind, label: told.label(), from: at, until: at });
    }

    fn end(&mut self, at: SimTime, ends: impl Fn(FaultId, Option<NodeId>) -> bool) {
        for (_, (place, _)) in self.lasting.extract_if(.., |fault, (_, down)| ends(*fault, *down)) {
            self.spans[place].until = at;
        }
    }
}
