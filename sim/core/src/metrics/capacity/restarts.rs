//! Measures the `recovery` metric: the number of restarts, and the longest time from one until its node is
//! ready.

use crate::figures::{Cell, Figure, Shape};
use crate::ledger::event::Event;
use crate::sorted::SortedMap;
use crate::units::{Life, NodeId, SimTime};

const NOTE: &str = "From a restart until the node is ready. The downtime before the restart is not included.";

#[derive(Default)]
pub(super) struct Restarts {
    /// When each node that is not ready yet first restarted. A failed or interrupted start does not reset the
    /// time.
    starting_since: SortedMap<NodeId, SimTime>,
    count: u64,
    longest_ns: u64,
}

impl Restarts {
    #[inline]
    pub fn event(&mut self, now: SimTime, event: &Event<'_>) {
        match *event {
            // Every boot but the first is a restart.
            Event::Booted { node, life, .. } if life > Life(0) => {
                self.count += 1;
                self.starting_since.entry(node).or_insert(now);
            }
            Event::Ready { node, .. } => {
                if let Some(since) = self.starting_since.remove(&node) {
                    self.longest_ns = self.longest_ns.max(now.0 - since.0);
                }
            }
            _ => {}
        }
    }

    pub fn is_unfinished(&self) -> bool {
        !self.starting_since.is_empty()
    }

    /// Builds the metric, or returns `None` if no node restarted. A node that never became ready counts until
    /// `end`.
    pub fn figure(&self, end: SimTime) -> Option<Figure> {
        if self.count == 0 {
            return None;
        }
        let unfinished_ns = self.starting_since.values().map(|since| end.0 - since.0);
        let longest_ns = unfinished_ns.fold(self.longest_ns, u64::max);
        // The table has a single row, whose key 0 is not shown. The metric has no unit.
        let rows = [(0, vec![Cell::Count(self.count), Cell::Longest { ns: longest_ns }])].into();
        let table = Shape::Table { columns: &["restarts", "longest"], rows };
        Some(Figure { note: NOTE, ..Figure::new("Recovery time", "", table) })
    }
}
