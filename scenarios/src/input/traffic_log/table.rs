//! Recognises a table by its column of times.

use super::columns::{Columns, Field};
use super::time_format::TimeFormat;
use super::times;
use crate::input::logs::lines::Line;
use crate::input::logs::table::{Quote, SPACES, Table};

const W3C_HEADER: &str = "#Fields:";

const COMMENT_MARKS: [char; 2] = ['#', '%'];

/// What spreadsheets and reports call a row that sums up others.
const TOTALS: [&str; 8] = ["total", "totals", "grand total", "subtotal", "sum", "average", "summe", "gesamt"];

pub struct TimedTable {
    pub table: Table,
    pub is_w3c: bool,
    time_index: usize,
    has_date_column: bool,
    times: TimeFormat,
}

impl TimedTable {
    /// The tables that `line` can be the header of, the most likely first.
    pub fn candidates(line: &str, columns: &Columns) -> Vec<Self> {
        if line.starts_with(W3C_HEADER) {
            return Vec::from_iter(Self::w3c(line, columns));
        }
        // A single column may have decimal commas, so it is split at tabs.
        let mut tables = Vec::from_iter(Table::candidates(line).chain(Table::new('\t', line)));
        tables.sort_by_key(|table| table.header.len());
        tables.reverse();
        tables.extend(Table::new(SPACES, line.trim_start_matches(COMMENT_MARKS)));
        let mut tables = Vec::from_iter(tables.into_iter().filter_map(|table| Self::new(table, columns)));
        for timed in &mut tables {
            let cells = timed.cells(line);
            let time = columns.positions.get(&Field::Time).and_then(|index| cells.get(*index));
            // With a time, the line is a row of a table without a header.
            if time.is_some_and(|time| time.starts_with(char::is_numeric) || timed.times.is_time(time)) {
                timed.table.header = (1..=cells.len()).map(|position| format!("column {position}")).collect();
            }
        }
        tables.retain(|timed| columns.positions.values().all(|index| *index < timed.table.header.len()));
        tables
    }

    /// The table that a `#Fields:` directive starts. IIS writes a new one at each restart.
    pub fn w3c(line: &str, columns: &Columns) -> Option<Self> {
        let table = Table::new(SPACES, line.strip_prefix(W3C_HEADER)?)?;
        Some(Self { is_w3c: true, ..Self::new(table, columns)? })
    }

    fn new(table: Table, columns: &Columns) -> Option<Self> {
        let fields = columns.fields_of(&table.header);
        let index_of = |field| fields.iter().position(|other| *other == Some(field));
        let date_index = index_of(Field::Date);
        let own_time_index = index_of(Field::Time);
        let time_index = own_time_index.or(date_index)?;
        let has_date_column = own_time_index.is_some() && date_index.is_some();
        Some(Self { table, is_w3c: false, time_index, has_date_column, times: columns.time_format.clone() })
    }

    /// The cells of a row, in which the words of a time such as `2026-01-31 12:00:00 +0100` are one.
    pub fn cells(&self, row: &str) -> Vec<String> {
        let mut cells = self.table.cells(row);
        let index = self.time_index;
        while self.table.delimiter == SPACES && !self.has_date_column && cells.len() > index + 1 {
            let joined = format!("{} {}", cells[index], cells[index + 1]);
            let lacks_clock = !cells[index].contains(':') && joined.contains(':');
            if !(lacks_clock || cells.len() > self.table.header.len()) || !self.times.is_time(&joined) {
                break;
            }
            // The parser ignores whatever follows a zone.
            if !lacks_clock && times::parse(&joined, None) == times::parse(&cells[index], None) {
                break;
            }
            cells.splice(index..=index + 1, [joined]);
        }
        cells
    }

    /// The cells of a row, or `None` if it repeats the header.
    pub fn values(&self, row: &str) -> Result<Option<Vec<String>>, String> {
        let header = &self.table.header;
        let cells = self.cells(row);
        let comment = row.strip_prefix(COMMENT_MARKS);
        if cells == *header || comment.is_some_and(|text| self.cells(text) == *header) {
            return Ok(None);
        }
        if cells.len() > header.len() && !self.table.fits(&cells) && comment.is_none() {
            return Err(self.table.misfit(&cells));
        }
        Ok(Some(cells))
    }

    /// The rows of `lines`, each with the number of lines that it spans.
    pub fn rows(&self, mut lines: &[Line]) -> Vec<(String, usize)> {
        let mut rows = Vec::new();
        while let [first, following @ ..] = lines {
            let mut row = first.clone();
            let quote = self.table.complete(&mut row, following.iter().cloned(), |cells| self.is_row(cells));
            let further_lines = if let Quote::Spans(lines) = quote { lines } else { 0 };
            rows.push((row.text, 1 + further_lines));
            lines = &following[further_lines..];
        }
        rows
    }

    /// Whether a cell of `row` is a label such as `Total:` or `Total (60 rows)`.
    pub fn names_total(&self, row: &str) -> bool {
        let may_be_label = |cell: &&str| !matches!(cell.as_bytes(), [b'0'..=b'9', ..] | [_, b'0'..=b'9', ..]);
        row.split(self.table.delimiter).flat_map(|cell| cell.split('\t')).filter(may_be_label).any(|cell| {
            let (label, _) = cell.split_once([':', '(']).unwrap_or((cell, ""));
            let label = label.trim_matches(['"', ' ']);
            TOTALS.iter().any(|total| label.eq_ignore_ascii_case(total))
        })
    }

    pub fn has_time(&self, row: &str) -> bool {
        let cells = self.cells(row);
        // Any sentence has words, so they are a header only if the rows have as many.
        let has_all_cells = self.table.delimiter != SPACES || cells.len() >= self.table.header.len();
        has_all_cells && cells.get(self.time_index).is_some_and(|time| self.times.is_time(time))
    }

    pub fn is_row(&self, cells: &[String]) -> bool {
        cells.len() == self.table.header.len()
            && cells.get(self.time_index).is_some_and(|time| self.times.is_time(time))
    }
}
