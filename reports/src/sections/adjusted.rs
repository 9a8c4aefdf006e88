//! Lists the settings that were not applied as requested.

use super::Section;
use crate::format::count;
use crate::totals::Totals;
use groundhog_sim::plan::Adjustment;

fn signed(value: i64) -> String {
    let sign = if value < 0 { "-" } else { "" };
    format!("{sign}{}", count(value.unsigned_abs()))
}

fn applied(adjustment: &Adjustment) -> String {
    adjustment.applied.map_or_else(|| "unused".to_owned(), signed)
}

/// Describes sorted adjustments, with one line for each remedy.
pub fn adjustment_lines(adjustments: &[Adjustment]) -> Vec<String> {
    let change = |one: &Adjustment| format!("{} {} -> {}", one.key, signed(one.requested), applied(one));
    let line = |group: &[Adjustment]| {
        let changes: Vec<String> = group.iter().map(change).collect();
        format!("{} ({})", changes.join(", "), group[0].remedy)
    };
    adjustments.chunk_by(|one, next| one.remedy == next.remedy).map(line).collect()
}

/// The table for the HTML report, if any setting was adjusted.
pub(crate) fn table(totals: &Totals) -> Option<Section> {
    let row = |one: &Adjustment| {
        vec![format!("{} ({})", one.key, one.remedy), signed(one.requested), applied(one), count(one.times)]
    };
    let rows: Vec<_> = totals.adjustments().iter().map(row).collect();
    if rows.is_empty() {
        return None;
    }
    let note = "These settings were not applied as requested. Each row shows the largest change.";
    Some(Section::of(vec!["key and remedy", "requested", "applied", "times"], rows).noted(note))
}
