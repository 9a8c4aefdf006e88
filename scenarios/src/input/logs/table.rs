//! Splits the rows of a table into cells. Quotes follow RFC 4180, but many exporters do not escape them, so a
//! quote may also be data.

use super::lines::{Line, MAX_LINE_BYTES};
use csv::{Position, ReaderBuilder, StringRecord, Terminator};
use std::cell::RefCell;
use std::io::{Cursor, SeekFrom};

/// A tie goes to the last.
pub const DELIMITERS: [char; 4] = ['|', ',', ';', '\t'];

/// The delimiter of a table whose cells are separated by any whitespace.
pub const SPACES: char = ' ';

/// A quote that is still open after this many lines is a stray one.
const MAX_ROW_LINES: usize = 1_000;
const MAX_HEADER_LINES: usize = 20;

/// How the first line of a row ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Quote {
    Closed,
    /// Inside a quoted cell that spans this many more lines.
    Spans(usize),
    /// After a quote that opens no cell.
    Stray,
}

pub struct Table {
    pub delimiter: char,
    pub header: Vec<String>,
    /// Whether quotes are data if they would hide a column.
    pub has_literal_quotes: bool,
    /// Whether the writer is known to quote cells, which may then hold lines that look like rows.
    pub trusts_quotes: bool,
    /// It is used for all rows, because building one takes longer than parsing a row.
    parser: Box<RefCell<csv::Reader<Cursor<String>>>>,
}

impl Table {
    /// A table for each of the [`DELIMITERS`] that `header` contains.
    pub fn candidates(header: &str) -> impl Iterator<Item = Self> {
        let delimiters = DELIMITERS.into_iter().filter(|delimiter| header.contains(*delimiter));
        delimiters.filter_map(|delimiter| Self::new(delimiter, header))
    }

    /// Returns `None` if `header` ends inside quotes.
    pub fn new(delimiter: char, header: &str) -> Option<Self> {
        let parser = ReaderBuilder::new()
            .delimiter(delimiter as u8)
            .terminator(Terminator::Any(b'\n'))
            .has_headers(false)
            .flexible(true)
            .from_reader(Cursor::default());
        let parser = Box::new(RefCell::new(parser));
        let table =
            Self { delimiter, header: Vec::new(), has_literal_quotes: true, trusts_quotes: false, parser };
        Some(Self { header: table.quoted_cells(header)?, ..table })
    }

    /// The trimmed cells of a row. A quote that stays open is data.
    pub fn cells(&self, row: &str) -> Vec<String> {
        let may_be_literal = |cells: &Vec<String>| self.has_literal_quotes && !self.fits(cells);
        match self.quoted_cells(row) {
            Some(cells) if !may_be_literal(&cells) || !self.fits(&self.literal_cells(row)) => cells,
            _ => self.literal_cells(row),
        }
    }

    /// Splits a row as if quotes were ordinary characters.
    pub fn literal_cells(&self, row: &str) -> Vec<String> {
        if self.delimiter == SPACES {
            return row.split_whitespace().map(str::to_owned).collect();
        }
        row.split(self.delimiter).map(|cell| cell.trim().to_owned()).collect()
    }

    /// Returns `None` if `row` ends inside quotes.
    fn quoted_cells(&self, row: &str) -> Option<Vec<String>> {
        if !row.contains('"') {
            return Some(self.literal_cells(row));
        }
        if self.delimiter == SPACES {
            return Some(words(row).into_iter().map(str::to_owned).collect());
        }
        let mut parser = self.parser.borrow_mut();
        // The parser stops at the first line break, unless that is inside quotes.
        *parser.get_mut() = Cursor::new([row, "\n\n"].concat());
        let mut cells = StringRecord::with_capacity(row.len(), self.header.len());
        let read = parser
            .seek_raw(SeekFrom::Start(0), Position::new())
            .and_then(|()| parser.read_record(&mut cells));
        read.expect("the row is text in memory");
        let is_closed = parser.position().byte() <= row.len() as u64 + 1;
        is_closed.then(|| cells.iter().map(|cell| cell.trim().to_owned()).collect())
    }

    /// Whether there is a cell for each column, and any surplus cells are empty.
    pub fn fits(&self, cells: &[String]) -> bool {
        cells.get(self.header.len()..).is_some_and(|surplus| surplus.iter().all(String::is_empty))
    }

    /// The error for a row that does not fit.
    pub fn misfit(&self, cells: &[String]) -> String {
        format!("the header has {} columns, but this row has {}", self.header.len(), cells.len())
    }

    /// If `row` ends inside a quoted cell, appends the `following` lines up to its end. A stray quote must not
    /// swallow rows, which `is_row` recognises by their cells.
    pub fn complete(
        &self,
        row: &mut Line,
        following: impl Iterator<Item = Line>,
        is_row: impl Fn(&[String]) -> bool,
    ) -> Quote {
        if !row.text.contains('"') || self.quoted_cells(&row.text).is_some() {
            return Quote::Closed;
        }
        let first_cells = self.literal_cells(&row.text);
        let is_whole = first_cells.len() >= self.header.len() || is_row(&first_cells);
        let mut joined = row.clone();
        let mut last_number = row.number;
        for (index, line) in following.take(MAX_ROW_LINES).enumerate() {
            // This line starts inside quotes, so it is parsed with an opening quote in front.
            let closes = self.quoted_cells(&format!("\"{}", line.text)).is_some();
            // If the first column spans lines, the last of them looks like a row.
            let hides_row = (is_whole || !closes)
                && (is_row(&self.cells(&line.text)) || is_row(&self.literal_cells(&line.text)));
            joined.text += &"\n".repeat(line.number - last_number);
            joined.text += &line.text;
            joined.is_utf8 &= line.is_utf8;
            last_number = line.number;
            let is_too_long = joined.text.len() > MAX_LINE_BYTES;
            if is_too_long || (hides_row && !self.trusts_quotes) || self.closes_within_cell(&line.text) {
                break;
            }
            if closes {
                *row = Line { has_ending: line.has_ending, ..joined };
                return Quote::Spans(index + 1);
            }
        }
        Quote::Stray
    }

    /// Whether text follows the first quote of `line` in its cell.
    fn closes_within_cell(&self, line: &str) -> bool {
        line.replace("\"\"", "").split_once('"').is_some_and(|(_, after)| {
            let after = after.trim_start_matches(' ');
            !after.is_empty() && !after.starts_with(self.delimiter)
        })
    }
}

/// Joins what may be a header with the `following` lines that its quoted names span, and returns their number too.
pub fn joined_header(first: &str, following: impl Iterator<Item = Line>) -> (String, usize) {
    let is_balanced = |text: &str| text.matches('"').count().is_multiple_of(2);
    if !is_balanced(first) && DELIMITERS.iter().any(|delimiter| Table::new(*delimiter, first).is_none()) {
        let mut header = first.to_owned();
        for (index, line) in following.take(MAX_HEADER_LINES).enumerate() {
            header = format!("{header} {}", line.text);
            if is_balanced(&header) {
                return (header, index + 1);
            }
        }
    }
    (first.to_owned(), 0)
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
