//! Recognises a table by the columns `do` and `at_ms`, and turns its rows into records.

use super::schema::Schema;
use super::search::is_blank_or_comment;
use crate::input::logs::record::Record;
use crate::input::logs::spellings;
use crate::input::logs::table::{DELIMITERS, Quote, Table};

/// Guesses the names in what may be a header, without the cost of a parser.
pub fn loose_names(line: &str) -> impl Iterator<Item = &str> {
    line.split(DELIMITERS).map(|name| name.trim().trim_matches(['"', '\''])).filter(|name| !name.is_empty())
}

pub struct ActionTable<'a> {
    pub table: Table,
    schema: &'a Schema<'a>,
    pub action_index: Option<usize>,
    time_index: Option<usize>,
    /// The header as it is written, which concatenated files repeat.
    header_line: String,
}

impl<'a> ActionTable<'a> {
    /// Reads `line` as a header with a column for `do` or `at_ms`, using the delimiter that gives the most
    /// named columns.
    pub fn with_header(line: &str, schema: &'a Schema<'a>) -> Option<Self> {
        Table::candidates(line)
            .map(|table| Self::new(table, line, schema))
            .filter(|found| found.action_index.or(found.time_index).is_some())
            .max_by_key(|found| found.table.header.iter().filter(|name| !name.is_empty()).count())
    }

    /// The ways to read a comment as a header: `# columns: at_ms,do` and Zeek's `#fields` start with a label,
    /// and in `#,at_ms,do` the marker names a column.
    pub fn with_commented_header(comment: &str, schema: &'a Schema<'a>) -> Vec<Self> {
        let text = comment.trim_start().trim_start_matches(['#', '/']).trim_start_matches(' ');
        let after_label = text.split_once([':', '\t']).map(|(_, names)| names.trim_start_matches(' '));
        let tables =
            after_label.into_iter().chain([text]).filter_map(|names| Self::with_header(names, schema));
        tables
            .filter(Self::has_both_columns)
            .map(|table| Self { header_line: comment.to_owned(), ..table })
            .collect()
    }

    fn new(mut table: Table, header_line: &str, schema: &'a Schema<'a>) -> Self {
        for name in &mut table.header {
            // A spreadsheet keeps the marker of a commented header in the first name, as in `"# at_ms","do"`.
            let rest = name.trim_start_matches(['#', ' ']);
            if schema.is_field(rest) && !schema.is_field(name) {
                *name = rest.to_owned();
            }
        }
        // Spreadsheets quote cells in TSV too, but other writers of TSV do not.
        table.has_literal_quotes = table.delimiter == '\t' && !header_line.contains('"');
        let [action_index, time_index] =
            ["do", "at_ms"].map(|field| table.header.iter().position(|name| schema.holds(name, field)));
        Self { table, schema, action_index, time_index, header_line: header_line.to_owned() }
    }

    pub const fn has_both_columns(&self) -> bool {
        self.action_index.is_some() && self.time_index.is_some()
    }

    fn has_action(&self, cells: &[String]) -> bool {
        self.action_index.and_then(|index| cells.get(index)).is_some_and(|cell| self.schema.is_action(cell))
    }

    fn has_numeric_time(&self, cells: &[String]) -> bool {
        let time = self.time_index.and_then(|index| cells.get(index));
        time.is_some_and(|time| !time.is_empty() && spellings::is_digits(time))
    }

    /// A name in the first column may start like a comment, so a line with an action and a time is none.
    fn is_comment(&self, line: &str, cells: &[String]) -> bool {
        is_blank_or_comment(line) && !(self.has_action(cells) && self.has_numeric_time(cells))
    }

    /// Whether `line` has an action in the column `do`, or else a cell for each column and a number in `at_ms`.
    pub fn describes(&self, line: &str) -> bool {
        let cells = self.table.cells(line);
        !self.is_comment(line, &cells)
            && ((cells.len() > 1 && self.has_action(&cells))
                || (cells.len() == self.table.header.len() && self.has_numeric_time(&cells)))
    }

    /// Whether these may be the cells of a row that omits its empty last ones. A single cell, or too few to
    /// reach the column `do`, are other text.
    fn is_short(&self, cells: &[String]) -> bool {
        (2..self.table.header.len()).contains(&cells.len())
            && self.action_index.is_some_and(|index| index < cells.len())
    }

    pub fn is_row(&self, cells: &[String]) -> bool {
        (self.table.fits(cells) || self.is_short(cells)) && self.has_action(cells)
    }

    /// Reads a row. An empty or omitted cell is an absent field. Returns `None` for a row without data.
    pub fn record(&self, row: &str, quote: Quote) -> Result<Option<Record>, String> {
        if quote == Quote::Stray && !self.table.has_literal_quotes {
            return Err("a quoted cell has no end; check its closing quote, and double any quote inside it"
                .to_owned());
        }
        let cells = self.table.cells(row);
        let is_empty_or_rule = cells.iter().all(|cell| cell.chars().all(|c| matches!(c, '-' | ':')));
        if is_empty_or_rule || cells == self.table.header || row == self.header_line {
            return Ok(None);
        }
        let is_short_row = self.is_short(&cells) && !self.is_comment(row, &cells);
        if !self.table.fits(&cells) && !is_short_row {
            return Err(self.table.misfit(&cells));
        }
        let mut record = Record { is_short_row, ..Record::default() };
        for (column, cell) in self.table.header.iter().zip(&cells).filter(|(_, cell)| !cell.is_empty()) {
            record.push_text(column, cell);
        }
        Ok(Some(record))
    }
}
