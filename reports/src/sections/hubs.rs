//! The table with a row for each hub.

use super::Section;
use super::style::StyledCell;
use crate::format::count;
use crate::overview::per_second;
use groundhog_core::metrics::Readings;
use groundhog_core::outcome::measurements::End;
use std::cmp::Reverse;
use std::collections::BTreeMap;

pub(crate) const HUBS: &str = "hubs";

#[derive(Default)]
struct HubLoad {
    received: u64,
    sent: u64,
    undelivered: u64,
}

/// If there are more than `max_rows` hubs, it has those with the most messages.
pub(crate) fn hub_table(measured: &Readings<'_>, max_rows: usize) -> Option<Section> {
    let seconds = measured.throughput?.window_us.max(1) as f64 / 1e6;
    let mut hubs = BTreeMap::<u16, HubLoad>::new();
    for ((end, _), load) in &measured.by_node.messages {
        let (End::ToHub(index) | End::FromHub(index)) = *end else { continue };
        let hub = hubs.entry(index).or_default();
        hub.undelivered += load.undelivered;
        if matches!(end, End::ToHub(_)) {
            hub.received += load.completed;
        } else {
            hub.sent += load.completed;
        }
    }
    let mut hubs = Vec::from_iter(hubs);
    let mut note = "Rates count the messages that arrived.".to_owned();
    if hubs.len() > max_rows {
        note += &format!(" Of {} hubs, these are the busiest; -v prints all.", count(hubs.len() as u64));
        hubs.sort_by_key(|(_, hub)| Reverse(hub.received + hub.sent + hub.undelivered));
        hubs.truncate(max_rows);
    }
    let row = |(index, hub): &(u16, HubLoad)| {
        let [received, sent] = [hub.received, hub.sent].map(|messages| per_second(messages as f64 / seconds));
        let (gauge, used) = measured.by_node.fullest(*index).unwrap_or(("-", Default::default()));
        let texts = [format!("hub-{index}"), received, sent, count(hub.undelivered), gauge.to_owned()];
        StyledCell::row(texts, StyledCell::percentage(used.most, used.limit))
    };
    let headings = vec!["hub", "received", "sent", "undelivered", "fullest limit", "used"];
    let table = Section::styled(headings, hubs.iter().map(row).collect());
    let table =
        Section { is_shown_by_default: true, ..table.with_id_and_title(HUBS, "Hubs").with_note(note) };
    (!hubs.is_empty()).then_some(table)
}
