//! The time from a restart until the node serves again.

use crate::figures::{Cell, Figure, Shape};
use crate::ledger::event::Event;
use crate::units::{Life, NodeId, SimTime};
use std::collections::BTreeMap;

const NOTE: &str = "From a restart until the node is ready. The downtime before the restart is not included.";

#[derive(Default)]
pub(super) struct Restarts {
    /// Nodes that are not ready yet, with their first restart. A failed or interrupted start does not reset it.
    starting: BTreeMap<NodeId, SimTime>,
    count: u64,
    longest_ns: u64,
}

impl Restarts {
    #[inline]
    pub fn event(&mut self, now: SimTime, event: &Event<'_>) {
        match *event {
            Event::Booted { node, life, .. } if life > Life(0) => {
                self.count += 1;
                self.starting.entry(node).or_insert(now);
            }
            Event::Ready { node, .. } => {
                if let Some(since) = self.starting.remove(&node) {
                    self.longest_ns = self.longest_ns.max(now.0 - since.0);
                }
            }
            _ => {}
        }
    }

    /// `None` if no node restarted. A node that never became ready counts until `end`.
    pub fn figure(&self, end: SimTime) -> Option<Figure> {
        if self.count == 0 {
            return None;
        }
        let unfinished_ns = self.starting.values().map(|since| end.0 - since.0);
        let ns = unfinished_ns.fold(self.longest_ns, u64::max);
        let rows = [(0, vec![Cell::Count(self.count), Cell::Longest { ns }])].into();
        let table = Shape::Table { columns: &["restarts", "longest"], rows };
        Some(Figure { note: NOTE, ..Figure::new("Recovery time", "", table) })
    }
}
