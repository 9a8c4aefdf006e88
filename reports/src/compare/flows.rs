//! The table with which a comparison of scenarios with flows begins.

use super::{Measured, ScenarioPair};
use crate::compare::metric_key::MetricKey;
use crate::format::{duration, percentage};
use groundhog_core::metrics::{FLOW_DELIVERED, FLOW_LATENCY, FLOW_OFFERED};

pub(crate) const FLOW_COLUMNS: [&str; 7] =
    ["flow", "delivered before", "after", "p50 before", "after", "p99 before", "after"];

impl Measured {
    fn flows(&self) -> impl Iterator<Item = &str> {
        let latencies = self.figures.keys().filter(|key| MetricKey::new(key).id() == FLOW_LATENCY);
        latencies.filter_map(|key| key.split(' ').nth(1))
    }

    /// The delivered share of a flow, its p50 and its p99.
    fn flow_cells(&self, flow: &str) -> [Option<String>; 3] {
        let [delivered, offered] =
            [FLOW_DELIVERED, FLOW_OFFERED].map(|id| self.number(&format!("{id} {flow}")));
        let latency = |field: &str| self.number(&format!("{FLOW_LATENCY} {flow} {field}")).map(duration);
        [
            offered.map(|offered| percentage(delivered.unwrap_or(0), offered)),
            latency("p50_ns"),
            latency("p99_ns"),
        ]
    }
}

impl ScenarioPair<'_> {
    /// A row for each flow of either side. There is none unless both have flows.
    pub(crate) fn flow_rows(&self) -> Vec<Vec<String>> {
        let sides = [self.before, self.after];
        if sides.iter().any(|side| side.flows().next().is_none()) {
            return Vec::new();
        }
        let mut rows: Vec<Vec<String>> = Vec::new();
        for flow in sides.into_iter().flat_map(Measured::flows) {
            if rows.iter().all(|row| row[0] != flow) {
                let [before, after] = sides.map(|side| side.flow_cells(flow));
                let cells = before.into_iter().zip(after).flat_map(<[_; 2]>::from);
                let cells = cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned()));
                rows.push(std::iter::once(flow.to_owned()).chain(cells).collect());
            }
        }
        rows
    }
}
