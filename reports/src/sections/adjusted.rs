//! Lists the scenario settings that were not applied as requested.

use super::Section;
use crate::format::{count, counted};
use crate::totals::Totals;
use groundhog_sim::plan::Adjustment;

fn format_signed(value: i64) -> String {
    let sign = if value < 0 { "-" } else { "" };
    format!("{sign}{}", count(value.unsigned_abs()))
}

fn applied_value(adjustment: &Adjustment) -> String {
    adjustment.applied.map_or_else(|| "unused".to_owned(), format_signed)
}

/// Describes sorted adjustments as `key requested -> applied`. Consecutive ones with the same remedy share a
/// line.
pub fn adjustment_lines(adjustments: &[Adjustment]) -> Vec<String> {
    let change = |adjustment: &Adjustment| {
        format!("{} {} -> {}", adjustment.key, format_signed(adjustment.requested), applied_value(adjustment))
    };
    let line = |group: &[Adjustment]| {
        if let [note] = group
            && note.is_note()
        {
            return format!("{}: {} (in {})", note.key, note.remedy, counted(note.times, "run"));
        }
        let changes: Vec<String> = group.iter().map(change).collect();
        format!("{} ({})", changes.join(", "), group[0].remedy)
    };
    adjustments
        .chunk_by(|adjustment, next| adjustment.remedy == next.remedy && !next.is_note())
        .map(line)
        .collect()
}

/// The table for the HTML report, if any setting was adjusted.
pub(crate) fn table(totals: &Totals) -> Option<Section> {
    let row = |adjustment: &Adjustment| {
        if adjustment.is_note() {
            let text = format!("{}: {}", adjustment.key, adjustment.remedy);
            return vec![text, String::new(), String::new(), count(adjustment.times)];
        }
        vec![
            format!("{} ({})", adjustment.key, adjustment.remedy),
            format_signed(adjustment.requested),
            applied_value(adjustment),
            count(adjustment.times),
        ]
    };
    let rows: Vec<_> = totals.adjustments().iter().map(row).collect();
    if rows.is_empty() {
        return None;
    }
    let note = "These settings were not applied as requested. Each row shows the largest change.";
    Some(Section::plain(vec!["key and remedy", "requested", "applied", "times"], rows).with_note(note))
}
