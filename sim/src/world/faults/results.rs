//! Counts the results that nodes expose, such as an answer or a frame, so that a crash can follow each.
//!
//! A node that answers without flushing may make no further disk call at which to crash it. What a node exposes
//! before its tasks are all waiting counts as one result.

use crate::world::World;
use crate::ledger::event::Event;
use crate::ledger::mask::EventMask;
use crate::plan::Plan;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{Life, NodeId};

pub(in crate::world) struct ExposedResults {
    events: EventMask,
    uncounted: SortedSet<(NodeId, Life)>,
    counts: SortedMap<(NodeId, Life), u64>,
}

impl ExposedResults {
    /// `None` if neither a sweep nor a fault needs the counts.
    pub(in crate::world) fn new(plan: &Plan, lists_crash_points: bool, events: EventMask) -> Option<Self> {
        let is_needed =
            lists_crash_points || plan.faults.iter().any(|fault| fault.at.result_number().is_some());
        is_needed.then(|| Self { events, uncounted: SortedSet::new(), counts: SortedMap::new() })
    }
}

impl World {
    #[inline]
    pub(in crate::world) fn note_result(&mut self, event: &Event<'_>) {
        if let Some(results) = &mut self.faults.results
            && matches!(event, Event::Seen { .. } | Event::FrameSent { .. })
            && results.events.holds(event.number())
            && let (Some(node), _) = event.place()
            && let Some(state) = self.nodes.get(node.index())
        {
            results.uncounted.insert((node, state.life));
        }
    }

    /// Counts one new result, and starts the faults that wait for it. Returns whether there was one.
    #[inline]
    pub(in crate::world) fn count_result(&mut self) -> bool {
        let Some(results) = &mut self.faults.results else { return false };
        let Some(&(node, life)) = results.uncounted.iter().next() else { return false };
        results.uncounted.remove(&(node, life));
        let count = results.counts.entry((node, life)).or_default();
        let number = *count;
        *count += 1;
        self.begin_faults_at_result(node, life, number);
        true
    }
}
