//! Classifies the lines of a log in order.
//!
//! Before the first record, a line that names the column `do` or `at_ms` is a table's header, and all later
//! lines are its rows. A comment that names both is the header only if a row follows that it describes. In any
//! other log, each line is searched for a record.

use super::diagnostics::missing_field_hint;
use super::schema::Schema;
use super::search::{Found, Search, is_blank_or_comment};
use super::table::{self, Table};
use crate::input::logs::record::Record;
use crate::input::logs::splitter::{DELIMITERS, Splitter};

const NOT_UTF_8: &str = "not valid UTF-8; save the log as UTF-8 or UTF-16";

const MISPLACED_QUOTES: &str = "the header's quotes are misplaced: a cell must have its own double quotes, with no \
    space around them, or none; a whole row must not be quoted";

/// A title with a stray quote must not hold back the rest of the log.
const MAX_HEADER_LINES: usize = 20;

/// One item of a log.
pub enum Item {
    Record(Record),
    /// A record that cannot be read, and the reason.
    Malformed(String),
    /// Text without braces before the first record.
    Title,
    /// Any other line without a record.
    Unrelated,
    /// A line that is not counted: a blank line, a comment or a table's header.
    Blank,
}

/// Classifies lines, and remembers what earlier lines have shown about the log.
pub struct LineFormats<'a> {
    schema: &'a Schema<'a>,
    pub search: Search<'a>,
    /// Present once a table's header has been read.
    table: Option<Table>,
    /// The readings of the latest comment that may be a header.
    commented_headers: Vec<Table>,
    has_records: bool,
}

impl<'a> LineFormats<'a> {
    pub const fn new(schema: &'a Schema<'a>) -> Self {
        Self {
            schema,
            search: Search::new(schema),
            table: None,
            commented_headers: Vec::new(),
            has_records: false,
        }
    }

    /// Whether a record or a table header has been read. The log is then known to be read line by line, and
    /// not as one JSON array or as indented objects.
    pub const fn is_line_based(&self) -> bool {
        self.has_records || self.table.is_some()
    }

    /// If `line` may be a row or a header that ends inside a quoted cell, returns a splitter for it.
    pub fn open_quote(&mut self, line: &[u8]) -> Option<Splitter> {
        if (self.has_records && self.table.is_none()) || !line.contains(&b'"') {
            return None;
        }
        let line = String::from_utf8_lossy(line);
        if let Some(Table { splitter, .. }) = &mut self.table {
            return splitter.cells(&line).is_none().then(|| Splitter::new(splitter.delimiter()));
        }
        if is_blank_or_comment(&line) || line.contains(['{', '=']) {
            return None;
        }
        Splitter::candidates(&line)
            .find_map(|mut splitter| splitter.cells(&line).is_none().then_some(splitter))
    }

    /// Whether the last of `lines` cannot belong to the quoted cell that the first one opens.
    pub fn interrupts_quote(&mut self, lines: &[Vec<u8>]) -> bool {
        let (Some(table), [first, .., last]) = (&mut self.table, lines) else {
            return lines.len() > MAX_HEADER_LINES;
        };
        table.are_separate_rows(&String::from_utf8_lossy(first), &String::from_utf8_lossy(last), self.schema)
    }

    /// Whether several joined lines are one row, or the header.
    pub fn is_row_or_header(&mut self, joined: &[u8]) -> bool {
        let joined = String::from_utf8_lossy(joined);
        match &mut self.table {
            Some(table) => table.is_row(&joined, self.schema),
            None => {
                Table::with_header(&joined, self.schema).is_some()
                    || self.commented_headers.iter_mut().any(|table| table.describes(&joined, self.schema))
            }
        }
    }

    /// Explains why a log that has ended had no records, if its content shows a reason.
    pub fn why_empty(&self) -> Option<String> {
        let names = &self.search.other_names;
        let is_number = |name: &String| name.starts_with(|first: char| first.is_ascii_digit());
        match &self.table {
            _ if self.has_records => None,
            Some(_) => Some("the table has a header but no rows".to_owned()),
            // A single name could be any line of text, so it is no evidence of fields.
            None if names.len() <= 1 => None,
            // A row has an action and a time. The keys of a JSON log may include only the former.
            None if names.iter().any(|name| self.schema.is_action(name)) && names.iter().any(is_number) => {
                Some("the table has no header; add one that names its columns".to_owned())
            }
            None => Some(format!("missing fields `do` and `at_ms`{}", missing_field_hint(names))),
        }
    }

    /// Classifies a line, a row that spans lines, or an object of an array.
    pub fn classify(&mut self, bytes: &[u8]) -> Item {
        let line = String::from_utf8_lossy(bytes);
        let line = self.search.without_colours(&line);
        if !self.is_line_based() {
            self.follow_commented_header(&line);
        }
        let item = match self.table.as_mut().map(|table| table.record(&line, self.schema)) {
            Some(Ok(Some(row))) if self.is_unrelated_row(&row) => Item::Unrelated,
            // A complete row is data even if its first cell starts like a comment.
            Some(Ok(row)) => row.map_or(Item::Blank, Item::Record),
            _ if is_blank_or_comment(&line) => Item::Blank,
            Some(Err(cause)) => self.classify_invalid_row(&line, cause),
            None => self.classify_text(&line),
        };
        let is_record = matches!(item, Item::Record(_) | Item::Malformed(_));
        self.has_records |= is_record;
        if is_record && str::from_utf8(bytes).is_err() {
            return Item::Malformed(NOT_UTF_8.to_owned());
        }
        item
    }

    /// Remembers a comment that may be a header, and starts its table if `line` is one of its rows.
    fn follow_commented_header(&mut self, line: &str) {
        if let Some(index) =
            self.commented_headers.iter_mut().position(|table| table.describes(line, self.schema))
        {
            self.table = Some(self.commented_headers.swap_remove(index));
        } else if is_blank_or_comment(line) {
            let headers = Table::with_commented_header(line, self.schema);
            if !headers.is_empty() {
                self.commented_headers = headers;
            }
        }
    }

    /// Whether the last value of a row is its action, which unlike a number or a name is known to be whole.
    pub fn ends_with_action(&self, row: &Record) -> bool {
        row.pairs.last().is_some_and(|(name, _)| self.schema.holds(name, "do"))
    }

    /// Whether a row leaves the column `do` empty because it holds another kind of event, or a total.
    fn is_unrelated_row(&self, row: &Record) -> bool {
        !self.schema.has_action(&row.pairs)
            && !self.schema.resembles_record(&row.pairs)
            && self.table.as_ref().is_some_and(|table| table.has_column("do", self.schema))
    }

    /// Tells other text, such as the footer `(7 rows)`, from a damaged row.
    fn classify_invalid_row(&mut self, line: &str, cause: String) -> Item {
        let may_be_row =
            line.contains(DELIMITERS) || line.starts_with(|c: char| c.is_ascii_digit() || c == '"');
        if may_be_row || self.schema.is_action(line) || !matches!(self.search.in_line(line), Found::Nothing) {
            return Item::Malformed(cause);
        }
        Item::Unrelated
    }

    fn classify_text(&mut self, line: &str) -> Item {
        let may_be_title = !self.has_records && !line.contains(['{', '}']);
        match self.search.in_line(line) {
            Found::Complete(record) | Found::Incomplete(record) => Item::Record(record),
            // A title may describe the fields, as in `at_ms: Unix time`.
            Found::Damaged(cause) if !may_be_title || line.contains(['=', '"']) => Item::Malformed(cause),
            _ if self.has_records => self.classify_late_text(line),
            _ => {
                self.table = Table::with_header(line, self.schema);
                let has_column =
                    |field| self.table.as_ref().is_some_and(|table| table.has_column(field, self.schema));
                if self.resembles_header(line)
                    && !(has_column("do") && has_column("at_ms"))
                    && line.contains(['"', '\''])
                {
                    return Item::Malformed(MISPLACED_QUOTES.to_owned());
                }
                if self.table.is_some() {
                    return Item::Blank;
                }
                if !may_be_title {
                    return Item::Unrelated;
                }
                self.search.note_names(table::loose_names(line).map(str::to_owned).collect());
                Item::Title
            }
        }
    }

    /// Whether `line` names both required columns, if its quotes are ignored.
    fn resembles_header(&self, line: &str) -> bool {
        let has_column = |field| table::loose_names(line).any(|name| self.schema.holds(name, field));
        has_column("do") && has_column("at_ms") && !line.contains('{')
    }

    /// Classifies a line without a record that follows the first record.
    fn classify_late_text(&self, line: &str) -> Item {
        if self.resembles_header(line) {
            // Its rows would all be skipped.
            return Item::Malformed("a table starts after records in another format".to_owned());
        }
        Item::Unrelated
    }
}
