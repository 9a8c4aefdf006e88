//! Terminal tables, rendered by comfy-table.

use crate::text::wrapped;
use comfy_table::{CellAlignment, ColumnConstraint, Table, Width, presets};
use unicode_width::UnicodeWidthStr;

/// The indent of the whole table, and the further indent of the wrapped lines of a cell.
const INDENT: usize = 2;
/// The range of the distance between two columns, which grows with the spare width.
const MIN_GAP: usize = 1;
const MAX_GAP: usize = 3;

/// Range of supported line widths.
const MIN_WIDTH: usize = 12;
const MAX_WIDTH: usize = 10_000;

/// The first column is wrapped down to this width before the table is split.
const MIN_LABEL_WIDTH: usize = 24;

/// Formats a table in lines of at most `width` columns. The first column is left-aligned and the others are
/// right-aligned.
///
/// No cell is dropped. If the table is too wide, its first column is wrapped. Columns that still do not fit
/// continue in another block below, which repeats the first column.
pub fn table(headings: &[&str], rows: &[Vec<String>], width: usize) -> String {
    let available_width = width.clamp(MIN_WIDTH, MAX_WIDTH) - INDENT;
    // There are as many columns as the longest row or the headings have, and at least one.
    let column_count = rows.iter().map(Vec::len).fold(headings.len().max(1), usize::max);
    let mut values: Vec<Column> = (0..column_count).map(|index| Column::new(headings, rows, index)).collect();
    let mut labels = values.remove(0);
    let values_width: usize = values.iter().map(|column| column.width + MIN_GAP).sum();
    // The labels get the width that the values leave over.
    let min_label_width = MIN_LABEL_WIDTH.min(available_width / 2);
    labels.wrap(available_width.saturating_sub(values_width).max(min_label_width));
    // Each value column must fit beside the labels, even if it is alone in its block.
    for column in &mut values {
        column.wrap(available_width - labels.width - MIN_GAP);
    }
    render_in_blocks(&labels, &values, available_width)
}

/// Renders the columns in as many blocks as it takes to fit the width. Each block starts with `labels`.
fn render_in_blocks(labels: &Column, values: &[Column], available_width: usize) -> String {
    let mut blocks = Vec::new();
    let mut block = vec![labels];
    let mut block_width = labels.width;
    for column in values {
        if block_width + MIN_GAP + column.width > available_width {
            blocks.push(render_block(&block, available_width));
            // Keep only the labels.
            block.truncate(1);
            block_width = labels.width;
        }
        block_width += MIN_GAP + column.width;
        block.push(column);
    }
    blocks.push(render_block(&block, available_width));
    blocks.join("\n")
}

struct Column {
    /// Two lines of title, then a cell for each row.
    cells: Vec<String>,
    width: usize,
}

impl Column {
    fn new(headings: &[&str], rows: &[Vec<String>], index: usize) -> Self {
        let title = two_lines(headings.get(index).copied().unwrap_or(""));
        let body = rows.iter().map(|row| row.get(index).map_or("", String::as_str));
        let cells: Vec<_> =
            title.into_iter().chain(body).map(|cell| cell.replace(char::is_control, " ")).collect();
        let width = cells.iter().map(|cell| cell.width()).fold(1, usize::max);
        Self { cells, width }
    }

    /// Wraps with a hanging indent, so that a continuation does not look like a new row.
    fn wrap(&mut self, width: usize) {
        for cell in self.cells.iter_mut().filter(|cell| cell.width() > width) {
            *cell = wrapped(cell, width, INDENT);
        }
        let lines = self.cells.iter().flat_map(|cell| cell.lines());
        self.width = lines.map(UnicodeWidthStr::width).fold(1, usize::max).min(width);
    }
}

/// Renders one block of columns that fit side by side.
fn render_block(columns: &[&Column], available_width: usize) -> String {
    let spare = available_width - columns.iter().map(|column| column.width).sum::<usize>();
    // Divide the spare width among the gaps between the columns.
    let gap = (spare / (columns.len() - 1).max(1)).clamp(MIN_GAP, MAX_GAP);
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    for row in 0..columns[0].cells.len() {
        table.add_row(columns.iter().map(|column| &column.cells[row]));
    }
    for (index, style) in table.column_iter_mut().enumerate() {
        let (padding, alignment) =
            if index == 0 { (INDENT, CellAlignment::Left) } else { (gap, CellAlignment::Right) };
        style.set_padding((padding as u16, 0));
        style.set_cell_alignment(alignment);
        style.set_constraint(ColumnConstraint::Absolute(Width::Fixed(
            (padding + columns[index].width) as u16,
        )));
    }
    // Drop blank lines, such as the upper title line if every title is a single word.
    table
        .lines()
        .filter(|line| !line.trim().is_empty())
        .map(|line| format!("{}\n", line.trim_end()))
        .collect()
}

/// Splits a title at the space that makes it narrowest. A single word goes on the lower line.
fn two_lines(title: &str) -> [&str; 2] {
    let splits = title.match_indices(' ').map(|(space, _)| [&title[..space], &title[space + 1..]]);
    splits.min_by_key(|[upper, lower]| upper.width().max(lower.width())).unwrap_or(["", title])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(cells: &[&str]) -> Vec<String> {
        cells.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn every_cell_appears_at_every_width() {
        let headings = ["attacker", "slots", "held", "refused", "honest", "newcomers", "peak"];
        let values = ["1,000,001", "2,000,002", "3,000,003", "4,000,004", "5,000,005", "6,000,006"];
        let mut cells = row(&["a label that is too long for a narrow terminal"]);
        cells.extend(row(&values));
        for width in 24..130 {
            let text = table(&headings, std::slice::from_ref(&cells), width);
            assert!(text.lines().all(|line| line.width() <= width), "{width}:\n{text}");
            assert!(headings.iter().chain(&values).all(|cell| text.contains(cell)), "{width}:\n{text}");
        }
    }

    #[test]
    fn a_continuation_repeats_the_first_column() {
        let text = table(&["id", "sent", "refused"], &[row(&["a", "10", "2"])], 14);
        assert_eq!(text, "  id   sent\n  a      10\n\n  id   refused\n  a          2\n");
    }

    #[test]
    fn wide_characters_stay_aligned() {
        let text = table(&["", "n"], &[row(&["日本", "1"]), row(&["abcd", "2"])], 80);
        assert_eq!(text, "         n\n  日本   1\n  abcd   2\n");
    }

    #[test]
    fn irregular_tables_are_accepted() {
        assert_eq!(table(&[], &[], 0), "");
        assert_eq!(table(&["a"], &[row(&["b"])], usize::MAX), "  a\n  b\n");
        assert_eq!(table(&["a"], &[row(&["b", "c"]), row(&[])], 80), "  a\n  b   c\n");
    }
}
