//! Collects the intervals in which faults were active, which charts show as shading.

use super::event::Event;
use crate::outcome::FaultSpan;
use crate::plan::{DiskFault, FaultKind, Plan};
use crate::sorted::SortedMap;
use crate::units::{FaultId, NodeId, SimTime};

/// Builds a [`FaultSpan`] for each fault from the events of a run.
#[derive(Default)]
pub struct FaultSpans {
    spans: Vec<FaultSpan>,
    /// The faults whose spans have not ended yet.
    open: SortedMap<FaultId, OpenSpan>,
}

struct OpenSpan {
    /// The span's index in `FaultSpans::spans`.
    index: usize,
    /// The node that the fault crashed, if it is a crash.
    crashed_node: Option<NodeId>,
}

impl FaultSpans {
    /// Reads one event of a run of `plan`.
    #[inline]
    pub fn event(&mut self, at: SimTime, event: &Event<'_>, plan: &Plan) {
        match *event {
            Event::FaultBegan { fault } => self.begin_span(at, fault, plan),
            // The span of a crash ends only when the node boots again.
            Event::Booted { node, .. } => self.end_spans(at, |_, span| span.crashed_node == Some(node)),
            // The period with faults is over.
            Event::Quiesced => self.end_spans(at, |_, span| span.crashed_node.is_none()),
            Event::FaultEnded { fault } => {
                self.end_spans(at, |id, span| id == fault && span.crashed_node.is_none());
            }
            _ => {}
        }
    }

    /// Closes the open spans at the end of the run, and returns all spans in order of start.
    pub fn finish(&mut self, at: SimTime) -> Vec<FaultSpan> {
        self.end_spans(at, |_, _| true);
        std::mem::take(&mut self.spans)
    }

    /// Adds a span of zero length, and leaves it open unless the fault is instantaneous.
    fn begin_span(&mut self, at: SimTime, id: FaultId, plan: &Plan) {
        let Some(fault) = plan.faults.iter().find(|fault| fault.id == id) else { return };
        let description = plan.describe_fault(fault);
        let (crashed_node, is_instantaneous) = match fault.kind {
            FaultKind::Crash { node, .. } => (Some(node), false),
            // A write-back happens once, although its plan gives a period in which it may happen.
            FaultKind::Disk { fault: DiskFault::WriteBack, .. } => (None, true),
            _ => (None, !description.lasts),
        };
        if !is_instantaneous {
            self.open.insert(id, OpenSpan { index: self.spans.len(), crashed_node });
        }
        self.spans.push(FaultSpan {
            fault: id,
            kind: description.kind,
            label: description.label(),
            from: at,
            until: at,
        });
    }

    /// Ends the open spans that `should_end` selects.
    fn end_spans(&mut self, at: SimTime, should_end: impl Fn(FaultId, &OpenSpan) -> bool) {
        for (_, ended) in self.open.remove_matching(|id, span| should_end(*id, span)) {
            self.spans[ended.index].until = at;
        }
    }
}
