//! The tables with a row for each flow, and for each group of nodes.

use super::style::StyledCell;
use super::{Section, latency_table};
use crate::format::count;
use groundhog_core::metrics::readings::{FlowResult, Readings};
use groundhog_core::outcome::measurements::{GroupUse, PER_MILLE};
use groundhog_core::plan::groups::node_name;

pub(crate) const FLOWS: &str = "flows";
pub(crate) const GROUPS: &str = "groups";

pub(crate) fn flow_table(measured: &Readings<'_>) -> Option<Section> {
    let latencies = latency_table(measured.flow_latency?, |latency| &latency.from_intended);
    // That table begins with a name and a number of samples, and has no row without samples.
    let percentiles = &latencies.headings[2..];
    let row = |FlowResult { name, offered, delivered, .. }: FlowResult<'_>| {
        let mut cells = Vec::from([name.to_owned(), count(offered), count(delivered)].map(StyledCell::from));
        match latencies.rows.iter().find(|row| row[0].text == name) {
            Some(row) => cells.extend_from_slice(&row[2..]),
            None => cells.extend(percentiles.iter().map(|_| "-".to_owned().into())),
        }
        cells
    };
    let headings = [&["flow", "offered", "delivered"], percentiles].concat();
    let table = Section::styled(headings, measured.flows().into_iter().map(row).collect());
    Some(Section { is_shown_by_default: true, ..table.with_id_and_title(FLOWS, "Flows") })
}

/// Only steady traffic measures the use of machines.
pub(crate) fn group_table(measured: &Readings<'_>) -> Option<Section> {
    let groups = measured.network.in_order();
    if groups.is_empty() || measured.steady_latency.is_none() {
        return None;
    }
    let share = |share: Option<u64>| {
        share.map_or_else(|| "-".to_owned().into(), |share| StyledCell::percentage(share, PER_MILLE))
    };
    let row = |(name, group): (&'static str, &GroupUse)| {
        let (gauge, used) = group.fullest().unwrap_or(("-", Default::default()));
        let texts = [name.to_owned(), count(group.nodes), node_name(name, group.busiest as u16)];
        let mut cells = Vec::from(texts.map(StyledCell::from));
        cells.extend([Some(group.processor), Some(group.disk), group.link].map(share));
        cells.extend([gauge.to_owned().into(), StyledCell::percentage(used.most, used.limit)]);
        cells
    };
    let headings = vec!["group", "nodes", "busiest", "CPU", "disk", "link", "fullest limit", "used"];
    let table = Section::styled(headings, groups.into_iter().map(row).collect())
        .with_id_and_title(GROUPS, "Groups")
        .with_note("Each share is the highest of any node of the group.");
    Some(Section { is_shown_by_default: true, ..table })
}
