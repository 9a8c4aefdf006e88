//! Shows how many cases each invariant checked and skipped.

use crate::format::{count, counted};
use crate::sections::Section;
use crate::totals::Totals;
use groundhog_core::cases::{CHECKED, CaseCounts, SKIPPED, UNSERVED};
use groundhog_core::figures::Cell;
use groundhog_core::metrics::Readings;

/// The most nodes that are named for one reason.
const MAX_NAMED_NODES: usize = 8;

/// Whether this module shows the metric `id`, so that it needs no table of its own.
pub(crate) fn covers_metric(id: &str) -> bool {
    [CHECKED, SKIPPED, UNSERVED].contains(&id)
}

/// The id and the case counts of each invariant that counts its cases.
fn by_invariant(totals: &Totals) -> Vec<(&'static str, CaseCounts)> {
    let Readings { checked, skipped, .. } = totals.readings();
    checked.iter().map(|(id, cases)| (id, CaseCounts::new(cases, skipped.of(id)))).collect()
}

/// A table with a row for each invariant that counts its cases.
pub(crate) fn section(totals: &Totals) -> Option<Section> {
    let row =
        |(id, cases): (&str, CaseCounts)| vec![id.to_owned(), count(cases.checked), count(cases.skipped)];
    let rows: Vec<_> = by_invariant(totals).into_iter().map(row).collect();
    if rows.is_empty() {
        return None;
    }
    let note = "A skipped case is one that the invariant applies to but could not judge. An invariant with no \
                checked case was not tested. Invariants that do not count their cases are not listed.";
    let table = Section::plain(vec!["invariant", "checked", "skipped"], rows);
    Some(table.with_id_and_title("cases", "Cases by invariant").with_note(note))
}

/// The totals in one line. It names the invariants that skipped every case.
pub(crate) fn summary(totals: &Totals) -> Option<String> {
    let invariants = by_invariant(totals);
    if invariants.is_empty() {
        return None;
    }
    let checked = count(invariants.iter().map(|(_, cases)| cases.checked).sum());
    let skipped = count(invariants.iter().map(|(_, cases)| cases.skipped).sum());
    let active =
        counted(invariants.iter().filter(|(_, cases)| cases.checked > 0).count() as u64, "invariant");
    let mut line = format!("{checked} checked by {active}, {skipped} skipped");
    for (id, _) in invariants.iter().filter(|(_, cases)| cases.checked == 0 && cases.skipped > 0) {
        line += &format!("; {id} skipped every case");
    }
    Some(line)
}

/// Whether an invariant has skipped every case.
pub(crate) fn has_unchecked_invariant(totals: &Totals) -> bool {
    by_invariant(totals).iter().any(|(_, cases)| cases.checked == 0 && cases.skipped > 0)
}

/// Names the nodes that never served some route again, by reason.
pub(crate) fn unserved(measured: &Readings<'_>) -> Option<String> {
    let (columns, rows) = measured.unserved?;
    let mut parts = Vec::new();
    for (index, reason) in columns.iter().enumerate() {
        let affected = rows.iter().filter(|(_, row)| matches!(row.get(index), Some(Cell::Count(1..))));
        let nodes = Vec::from_iter(affected.map(|(node, _)| node.to_string()));
        let names = match nodes.len() {
            0 => continue,
            1 => format!("node {}", nodes[0]),
            2..=MAX_NAMED_NODES => format!("nodes {}", nodes.join(", ")),
            all => {
                format!("nodes {} and {} more", nodes[..MAX_NAMED_NODES].join(", "), all - MAX_NAMED_NODES)
            }
        };
        parts.push(format!("{names} ({reason})"));
    }
    Some(format!("some routes were never served again by {}", parts.join("; ")))
}
