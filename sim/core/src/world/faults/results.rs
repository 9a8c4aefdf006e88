//! Counts the results that nodes expose, such as an answer or a frame, so that a crash can follow each.
//!
//! A node that answers without flushing may make no further disk call at which to crash it. What a node exposes
//! before its tasks are all waiting counts as one result.

use crate::ledger::event::Event;
use crate::ledger::mask::EventMask;
use crate::plan::{Plan, When};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{Life, NodeId};
use crate::world::nodes::NodeState;

pub(in crate::world) struct ExposedResults {
    events: EventMask,
    uncounted: SortedSet<(NodeId, Life)>,
    counts: SortedMap<(NodeId, Life), u64>,
}

impl ExposedResults {
    /// `None` if neither a sweep nor a fault needs the counts.
    pub fn new(plan: &Plan, lists_crash_points: bool, events: EventMask) -> Option<Self> {
        let is_needed =
            lists_crash_points || plan.faults.iter().any(|fault| matches!(fault.at, When::Result { .. }));
        is_needed.then(|| Self { events, uncounted: SortedSet::new(), counts: SortedMap::new() })
    }

    pub fn event(&mut self, event: &Event<'_>, nodes: &[NodeState]) {
        if matches!(event, Event::Seen { .. } | Event::FrameSent { .. })
            && self.events.holds(event.number())
            && let (Some(node), _) = event.place()
            && let Some(state) = nodes.get(node.index())
        {
            self.uncounted.insert((node, state.life));
        }
    }

    /// Counts one new result, if there is one, and returns its incarnation and its number.
    pub(super) fn count_next(&mut self) -> Option<(NodeId, Life, u64)> {
        let &(node, life) = self.uncounted.iter().next()?;
        self.uncounted.remove(&(node, life));
        let count = self.counts.entry((node, life)).or_default();
        let number = *count;
        *count += 1;
        Some((node, life, number))
    }
}
