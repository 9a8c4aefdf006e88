//! Splits the rows of a table with a header. Many exporters do not escape quotes, so a quote may be data.

use super::columns::{Columns, Field};
use super::lines::Line;
use super::time_format::TimeFormat;
use super::times;
use crate::input::logs::splitter::Splitter;

/// A quote that is still open after this many lines is a stray one.
pub const MAX_ROW_LINES: usize = 1_000;

const W3C_HEADER: &str = "#Fields:";

/// What spreadsheets and reports call a row that sums up others.
const TOTALS: [&str; 8] = ["total", "totals", "grand total", "subtotal", "sum", "average", "summe", "gesamt"];

pub struct Table {
    /// `None` if any whitespace separates the cells.
    splitter: Option<Box<Splitter>>,
    pub header: Vec<String>,
    pub is_w3c: bool,
    time_index: usize,
    has_date_column: bool,
    times: TimeFormat,
    /// Whether its writer is known to quote cells.
    pub uses_quotes: bool,
}

impl Table {
    /// The tables that `line` can be the header of, the most likely first.
    pub fn candidates(line: &str, columns: &Columns) -> Vec<Self> {
        if line.starts_with(W3C_HEADER) {
            return Vec::from_iter(Self::w3c(line, columns));
        }
        // A single column may have decimal commas, so it is split at tabs.
        let splitters = Splitter::candidates(line).chain([Splitter::new('\t')]);
        let mut tables = Vec::from_iter(splitters.filter_map(|mut splitter| {
            let header = splitter.cells(line)?;
            Self::new(Some(Box::new(splitter)), header, columns)
        }));
        tables.sort_by_key(|table| table.header.len());
        tables.reverse();
        let names = owned(words(line.trim_start_matches(['#', '%'])));
        tables.extend(Self::new(None, names, columns));
        for table in &mut tables {
            let cells = table.cells(line);
            let time = columns.positions.get(&Field::Time).and_then(|index| cells.get(*index));
            // With a time, the line is a row of a table without a header.
            if time.is_some_and(|time| time.starts_with(char::is_numeric) || table.times.is_time(time)) {
                table.header = (1..=cells.len()).map(|position| format!("column {position}")).collect();
            }
        }
        tables.retain(|table| columns.positions.values().all(|index| *index < table.header.len()));
        tables
    }

    /// The table that a `#Fields:` directive starts. IIS writes a new one at each restart.
    pub fn w3c(line: &str, columns: &Columns) -> Option<Self> {
        let names = owned(line.strip_prefix(W3C_HEADER)?.split_whitespace());
        Some(Self { is_w3c: true, ..Self::new(None, names, columns)? })
    }

    fn new(splitter: Option<Box<Splitter>>, header: Vec<String>, columns: &Columns) -> Option<Self> {
        let fields = columns.fields_of(&header);
        let index_of = |field| fields.iter().position(|other| *other == Some(field));
        let date_index = index_of(Field::Date);
        let own_time_index = index_of(Field::Time);
        let time_index = own_time_index.or(date_index)?;
        let has_date_column = own_time_index.is_some() && date_index.is_some();
        let times = columns.time_format.clone();
        Some(Self { splitter, header, is_w3c: false, time_index, has_date_column, times, uses_quotes: false })
    }

    /// The cells of a row. Its quotes are data if they are open, or if they would hide a column.
    pub fn cells(&mut self, row: &str) -> Vec<String> {
        let literal = self.literal_cells(row);
        if !row.contains('"') {
            return literal;
        }
        let quoted = match &mut self.splitter {
            Some(splitter) => splitter.cells(row),
            None => Some(self.with_whole_time(words(row))),
        };
        let width = self.header.len();
        quoted.filter(|cells| cells.len() >= width || literal.len() != width).unwrap_or(literal)
    }

    fn literal_cells(&self, row: &str) -> Vec<String> {
        match &self.splitter {
            Some(splitter) => splitter.literal_cells(row),
            None => self.with_whole_time(Vec::from_iter(row.split_whitespace())),
        }
    }

    /// Joins the words of a time such as `2026-01-31 12:00:00 +0100`.
    fn with_whole_time(&self, words: Vec<&str>) -> Vec<String> {
        let mut cells = owned(words);
        let index = self.time_index;
        while !self.has_date_column && cells.len() > index + 1 {
            let joined = format!("{} {}", cells[index], cells[index + 1]);
            let lacks_clock = !cells[index].contains(':') && joined.contains(':');
            if !(lacks_clock || cells.len() > self.header.len()) || !self.times.is_time(&joined) {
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

    fn is_timed_row(&self, cells: &[String]) -> bool {
        // Any sentence has words, so they are a header only if the rows have as many.
        let has_all_cells = self.splitter.is_some() || cells.len() >= self.header.len();
        has_all_cells && cells.get(self.time_index).is_some_and(|time| self.times.is_time(time))
    }

    /// Whether `row` has a quoted cell that ends in it.
    pub fn has_quoted_cell(&mut self, row: &str) -> bool {
        row.contains('"') && self.cells(row) != self.literal_cells(row)
    }

    /// Whether `row` ends within a quoted cell.
    pub fn is_open(&mut self, row: &str) -> bool {
        row.contains('"') && self.splitter.as_mut().is_some_and(|splitter| splitter.cells(row).is_none())
    }

    /// The rows of `lines`, each with the number of lines that it spans.
    pub fn rows(&mut self, mut lines: &[Line]) -> Vec<(String, usize)> {
        let mut rows = Vec::new();
        while let [first, following @ ..] = lines {
            let joined =
                if self.is_open(&first.text) { self.continued(&first.text, following) } else { None };
            let (row, further_lines) = joined.unwrap_or_else(|| (first.text.clone(), 0));
            rows.push((row, 1 + further_lines));
            lines = &following[further_lines..];
        }
        rows
    }

    /// Joins an open row with the `following` lines that its cells span, and returns their number too. `None`
    /// if its quote is a stray one. A space replaces each line break.
    pub fn continued(&mut self, row: &str, following: &[Line]) -> Option<(String, usize)> {
        let delimiter = self.splitter.as_ref()?.delimiter();
        let mut row = row.to_owned();
        for (index, Line { text, .. }) in following.iter().take(MAX_ROW_LINES).enumerate() {
            let unescaped = text.replace("\"\"", "");
            let closes_within_cell = unescaped.split_once('"').is_some_and(|(_, after)| {
                let after = after.trim_start_matches(' ');
                !after.is_empty() && !after.starts_with(delimiter)
            });
            if closes_within_cell {
                return None;
            }
            row.push(' ');
            row.push_str(text);
            if text.contains('"') && !self.is_open(&row) {
                let hides_rows = index > 0 && following[..index].iter().all(|line| self.is_row(&line.text));
                return (self.uses_quotes || !hides_rows).then_some((row, index + 1));
            }
        }
        None
    }

    /// Whether a cell of `row` is a label such as `Total:` or `Total (60 rows)`.
    pub fn names_total(&self, row: &str) -> bool {
        let delimiter = self.splitter.as_ref().map_or(' ', |splitter| splitter.delimiter());
        let may_be_label = |cell: &&str| !matches!(cell.as_bytes(), [b'0'..=b'9', ..] | [_, b'0'..=b'9', ..]);
        row.split(delimiter).flat_map(|cell| cell.split('\t')).filter(may_be_label).any(|cell| {
            let (label, _) = cell.split_once([':', '(']).unwrap_or((cell, ""));
            let label = label.trim_matches(['"', ' ']);
            TOTALS.iter().any(|total| label.eq_ignore_ascii_case(total))
        })
    }

    pub fn has_time(&mut self, row: &str) -> bool {
        let cells = self.cells(row);
        self.is_timed_row(&cells)
    }

    fn is_row(&self, line: &str) -> bool {
        let cells = self.literal_cells(line);
        cells.len() == self.header.len() && self.is_timed_row(&cells)
    }
}

fn owned<'t>(words: impl IntoIterator<Item = &'t str>) -> Vec<String> {
    words.into_iter().map(str::to_owned).collect()
}

/// Splits a line at whitespace. A word in quotes may have spaces and `\"`.
pub fn words(line: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut rest = line.trim_start();
    while !rest.is_empty() {
        let (word, after) = split_quoted(rest).or(rest.split_once([' ', '\t'])).unwrap_or((rest, ""));
        words.push(word);
        rest = after.trim_start();
    }
    words
}

fn split_quoted(text: &str) -> Option<(&str, &str)> {
    let text = text.strip_prefix('"')?;
    let mut is_escaped = false;
    text.split_once(|next| {
        let is_end = next == '"' && !is_escaped;
        is_escaped = next == '\\' && !is_escaped;
        is_end
    })
}
