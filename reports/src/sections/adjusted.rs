//! Lists the scenario settings that were not applied as requested.

use super::Section;
use crate::format::{count, counted, first_of};
use crate::totals::Totals;
use groundhog_core::plan::Adjustment;
use indexmap::IndexMap;

/// A long script can have thousands of adjustments. The reports in HTML and JSON have all of them.
const MAX_LINES: usize = 12;
const MAX_NOTED_KEYS: usize = 5;

fn format_signed(value: i64) -> String {
    let sign = if value < 0 { "-" } else { "" };
    format!("{sign}{}", count(value.unsigned_abs()))
}

fn applied_value(adjustment: &Adjustment) -> String {
    adjustment.applied.map_or_else(|| "unused".to_owned(), format_signed)
}

/// Describes adjustments as `key requested -> applied`. Those with the same remedy share a line.
pub fn adjustment_lines(adjustments: &[Adjustment]) -> Vec<String> {
    let mut sorted = Vec::from_iter(adjustments);
    sorted.sort_by_key(|adjustment| in_script_order(&adjustment.key));
    let mut groups: IndexMap<_, Vec<&Adjustment>> = IndexMap::new();
    for adjustment in sorted {
        let noted_runs = adjustment.is_note().then_some(adjustment.times);
        groups.entry((&adjustment.remedy, noted_runs)).or_default().push(adjustment);
    }
    let change = |adjustment: &&Adjustment| {
        format!("{} {} -> {}", adjustment.key, format_signed(adjustment.requested), applied_value(adjustment))
    };
    let mut lines = Vec::new();
    for ((remedy, noted_runs), group) in groups.iter().take(MAX_LINES) {
        lines.push(match noted_runs {
            Some(runs) => {
                let keys = Vec::from_iter(group.iter().map(|note| &note.key));
                format!("{}: {remedy} (in {})", first_of(&keys, MAX_NOTED_KEYS), counted(*runs, "run"))
            }
            None => format!("{} ({remedy})", Vec::from_iter(group.iter().map(change)).join(", ")),
        });
    }
    let others: usize = groups.values().skip(MAX_LINES).map(Vec::len).sum();
    if others > 0 {
        lines.push(format!("{}, which --json lists", counted(others as u64, "more setting")));
    }
    lines
}

/// Sorts keys as text, but `script.30` before `script.111`.
fn in_script_order(key: &str) -> Vec<Result<u64, &str>> {
    key.split('.').map(|part| part.parse().map_err(|_| part)).collect()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_of_notes_fit_one_screen_in_the_order_of_the_script() {
        let note = |entry: usize| {
            Adjustment::new(&format!("script.{entry}"), 0, None, &format!("missed step {}", entry % 20))
        };
        let mut notes = Vec::from_iter((0..5_000).map(note));
        notes.sort_by(|left, right| left.key.cmp(&right.key));
        let lines = adjustment_lines(&notes);
        assert_eq!(
            lines[0],
            "script.0, script.20, script.40, script.60, script.80 and 245 more: missed step 0 (in 1 run)"
        );
        assert_eq!(lines[MAX_LINES..], ["2,000 more settings, which --json lists"]);
    }
}
