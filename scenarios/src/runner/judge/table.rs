//! Reads the lines of a CSV or TSV log.
//!
//! Quotes follow RFC 4180. Spreadsheets use them in TSV too, but other writers of TSV do not, so below a
//! TSV header without quotes, a quote is an ordinary character in a row that is invalid otherwise.

use super::schema::Schema;
use super::search::is_blank_or_comment;
use crate::input::logs::record::Record;
use crate::input::logs::spellings;
use crate::input::logs::splitter::{DELIMITERS, Splitter};

/// Guesses the names in what may be a header, without the cost of a parser.
pub fn loose_names(line: &str) -> impl Iterator<Item = &str> {
    line.split(DELIMITERS).map(|name| name.trim().trim_matches(['"', '\''])).filter(|name| !name.is_empty())
}

/// A spreadsheet keeps the marker of a commented header in the first name, as in `"# at_ms","do"`.
fn without_marker(name: String, schema: &Schema<'_>) -> String {
    let rest = name.trim_start_matches(['#', ' ']);
    if schema.is_field(rest) && !schema.is_field(&name) { rest.to_owned() } else { name }
}

/// A table whose header has been read.
pub struct Table {
    pub splitter: Splitter,
    columns: Vec<String>,
    /// Whether the header has quotes, which shows that the writer uses them.
    uses_quotes: bool,
    /// The header as it is written, which concatenated files repeat.
    header: String,
}

impl Table {
    /// Reads `line` as a header with a column for `do` or `at_ms`, using the delimiter that gives the most
    /// named columns.
    pub fn with_header(line: &str, schema: &Schema<'_>) -> Option<Self> {
        let is_required = |name: &str| schema.holds(name, "do") || schema.holds(name, "at_ms");
        Splitter::candidates(line)
            .filter_map(|mut splitter| {
                let columns =
                    splitter.cells(line)?.into_iter().map(|name| without_marker(name, schema)).collect();
                Some(Self { columns, splitter, uses_quotes: line.contains('"'), header: line.to_owned() })
            })
            .filter(|table| table.columns.iter().any(|name| is_required(name)))
            .max_by_key(|table| table.columns.iter().filter(|name| !name.is_empty()).count())
    }

    /// The ways to read a comment as a header: `# columns: at_ms,do` and Zeek's `#fields` start with a label,
    /// and in `#,at_ms,do` the marker names a column.
    pub fn with_commented_header(comment: &str, schema: &Schema<'_>) -> Vec<Self> {
        let text = comment.trim_start().trim_start_matches(['#', '/']).trim_start_matches(' ');
        let after_label = text.split_once([':', '\t']).map(|(_, names)| names.trim_start_matches(' '));
        let tables =
            after_label.into_iter().chain([text]).filter_map(|names| Self::with_header(names, schema));
        tables
            .filter(|table| table.has_column("do", schema) && table.has_column("at_ms", schema))
            .map(|table| Self { header: comment.to_owned(), ..table })
            .collect()
    }

    pub fn has_column(&self, field: &str, schema: &Schema<'_>) -> bool {
        self.columns.iter().any(|name| schema.holds(name, field))
    }

    /// The cell in the column of `field`.
    fn cell<'c>(&self, cells: &'c [String], field: &str, schema: &Schema<'_>) -> Option<&'c str> {
        let index = self.columns.iter().position(|name| schema.holds(name, field))?;
        cells.get(index).map(String::as_str)
    }

    fn has_action(&self, cells: &[String], schema: &Schema<'_>) -> bool {
        self.cell(cells, "do", schema).is_some_and(|cell| schema.is_action(cell))
    }

    fn has_numeric_time(&self, cells: &[String], schema: &Schema<'_>) -> bool {
        self.cell(cells, "at_ms", schema).is_some_and(|cell| !cell.is_empty() && spellings::is_digits(cell))
    }

    /// A name in the first column may start like a comment, so a line with an action and a time is none.
    fn is_comment(&self, line: &str, cells: &[String], schema: &Schema<'_>) -> bool {
        is_blank_or_comment(line) && !(self.has_action(cells, schema) && self.has_numeric_time(cells, schema))
    }

    /// Whether `line` has an action in the column `do`, or else a cell for each column and a number in `at_ms`.
    pub fn describes(&mut self, line: &str, schema: &Schema<'_>) -> bool {
        let cells = self.splitter.cells(line).unwrap_or_else(|| self.splitter.literal_cells(line));
        if self.is_comment(line, &cells, schema) {
            return false;
        }
        (cells.len() > 1 && self.has_action(&cells, schema))
            || (cells.len() == self.columns.len() && self.has_numeric_time(&cells, schema))
    }

    /// Whether there is a cell for each column, and any surplus cells are empty.
    fn fits(&self, cells: &[String]) -> bool {
        cells.get(self.columns.len()..).is_some_and(|surplus| surplus.iter().all(String::is_empty))
    }

    /// Whether these may be the cells of a row that omits its empty last ones. A single cell, or too few to
    /// reach the column `do`, are other text.
    fn is_short(&self, cells: &[String], schema: &Schema<'_>) -> bool {
        (2..self.columns.len()).contains(&cells.len()) && self.cell(cells, "do", schema).is_some()
    }

    /// Whether `row` is valid under the rules for quotes.
    pub fn is_row(&mut self, row: &str, schema: &Schema<'_>) -> bool {
        self.splitter.cells(row).is_some_and(|cells| self.fits(&cells) || self.is_short(&cells, schema))
    }

    /// Whether `first`, which ends inside quotes, and the later line `next` are both whole rows. The quote is
    /// then a stray one, which must not swallow `next`.
    pub fn are_separate_rows(&mut self, first: &str, next: &str, schema: &Schema<'_>) -> bool {
        let readings = [self.splitter.cells(next).unwrap_or_default(), self.splitter.literal_cells(next)];
        let is_whole = |cells: &Vec<String>| {
            (self.fits(cells) || self.is_short(cells, schema)) && self.has_action(cells, schema)
        };
        let first = self.splitter.literal_cells(first);
        (first.len() >= self.columns.len() || is_whole(&first)) && readings.iter().any(is_whole)
    }

    /// Reads a row. An empty or omitted cell is an absent field. Returns `None` for a row without data.
    pub fn record(&mut self, row: &str, schema: &Schema<'_>) -> Result<Option<Record>, String> {
        let mut cells = self.splitter.cells(row);
        let may_be_literal = self.splitter.delimiter() == '\t' && !self.uses_quotes;
        if may_be_literal && !cells.as_ref().is_some_and(|cells| self.fits(cells)) {
            let literal = self.splitter.literal_cells(row);
            if self.fits(&literal) || (cells.is_none() && self.is_short(&literal, schema)) {
                cells = Some(literal);
            }
        }
        let cells = cells
            .ok_or("a quoted cell has no end; check its closing quote, and double any quote inside it")?;
        let is_empty_or_rule = cells.iter().all(|cell| cell.chars().all(|c| matches!(c, '-' | ':')));
        if is_empty_or_rule || cells == self.columns || row == self.header {
            return Ok(None);
        }
        let is_short_row = self.is_short(&cells, schema) && !self.is_comment(row, &cells, schema);
        if !self.fits(&cells) && !is_short_row {
            let width = self.columns.len();
            return Err(format!("the header has {width} columns, but this row has {}", cells.len()));
        }
        let mut record = Record { is_short_row, ..Record::default() };
        for (column, cell) in self.columns.iter().zip(&cells).filter(|(_, cell)| !cell.is_empty()) {
            record.push_text(column, cell);
        }
        Ok(Some(record))
    }
}
