//! Shortens a table that has a row for each boot or minute of a long run.

use crate::format::count;
use crate::sections::Section;
use crate::totals::Totals;
use groundhog_core::figures::{Cell, Shape};
use std::collections::BTreeSet;

/// A longer table is abridged.
const MAX_ROWS: usize = 20;
const FIRST_ROWS: usize = 3;

/// Keeps the first rows of a long table, the last, and the one with the highest value of each column.
pub(super) fn abridge(table: &mut Section, totals: &Totals) {
    let Some(Shape::Table { columns, rows }) = totals.figures.get(table.id).map(|total| &total.figure.shape)
    else {
        return;
    };
    if table.rows.len() <= MAX_ROWS {
        return;
    }
    let mut kept = BTreeSet::new();
    kept.extend((0..FIRST_ROWS).chain([table.rows.len() - 1]));
    for column in 0..columns.len() {
        let highest = rows.values().enumerate().max_by_key(|(_, cells)| cells.get(column).map(Cell::number));
        kept.extend(highest.map(|(index, _)| index));
    }
    let note = format!(
        "{} Of {} rows, these are the first, the last and the highest of each column; -v prints all.",
        table.note,
        count(table.rows.len() as u64)
    );
    note.trim_start().clone_into(&mut table.note);
    table.rows = kept.into_iter().filter_map(|index| table.rows.get(index).cloned()).collect();
}
