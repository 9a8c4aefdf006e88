//! Classifies the lines of a log in order.
//!
//! Before the first record, a line that names the column `do` or `at_ms` is a table's header, and all later
//! lines are its rows. A comment that names both is the header only if a row follows that it describes. In any
//! other log, each line is searched for a record.

use super::diagnostics::{Diagnostics, missing_field_hint};
use super::schema::Schema;
use super::search::{Found, Search, is_blank_or_comment};
use super::table::{self, ActionTable};
use crate::input::logs::lines::Line;
use crate::input::logs::reader::Reader;
use crate::input::logs::record::Record;
use crate::input::logs::table::{DELIMITERS, joined_header};
use std::io::Read;

const NOT_UTF_8: &str = "not valid UTF-8; save the log as UTF-8 or UTF-16";

const MISPLACED_QUOTES: &str = "the header's quotes are misplaced: a cell must have its own double quotes, with no \
    space around them, or none; a whole row must not be quoted";

const MAY_BE_CUT: &str = "the last row has fewer cells than the header and no line ending, so it may be cut off; \
    if it is whole, end it with a line break";

/// One item of a log.
pub enum Item {
    Record(Record),
    /// A record that cannot be read, and the reason.
    Malformed(String),
    /// Text without braces before the first record.
    Title,
    /// Any other line without a record.
    Unrelated,
    /// A line that is not counted: an empty row, a comment or a table's header.
    Blank,
}

/// Classifies lines, and remembers what earlier lines have shown about the log.
pub struct Items<'a> {
    pub reader: Reader<'a>,
    /// The line or record number of the latest item or error, from 1.
    pub position: u64,
    objects: u64,
    schema: &'a Schema<'a>,
    search: Search<'a>,
    /// Present once a table's header has been read.
    table: Option<ActionTable<'a>>,
    /// The readings of the latest comment that may be a header.
    commented_headers: Vec<ActionTable<'a>>,
    has_records: bool,
}

impl<'a> Items<'a> {
    pub fn new(input: &'a mut dyn Read, schema: &'a Schema<'a>) -> Self {
        Self {
            reader: Reader::new(input),
            position: 0,
            objects: 0,
            schema,
            search: Search::new(schema),
            table: None,
            commented_headers: Vec::new(),
            has_records: false,
        }
    }

    /// What [`Self::position`] counts. A whole array can be on one line, so line numbers would not identify
    /// its records.
    pub fn position_noun(&self) -> &'static str {
        if self.reader.lines.is_json() { "record" } else { "line" }
    }

    /// Reads the next item, or returns `None` at the end of the log.
    pub fn next_item(&mut self) -> Result<Option<Item>, String> {
        let is_undecided = !self.has_records && self.table.is_none();
        self.reader.lines.may_start_json = is_undecided;
        let next = self.reader.next().map_err(|error| {
            self.advance(error.line);
            error.cause
        });
        let Some(mut line) = next? else { return Ok(None) };
        self.advance(line.number);
        if is_undecided {
            self.follow_header(&mut line);
        }
        let item = self.classify(&mut line);
        let is_record = matches!(item, Item::Record(_) | Item::Malformed(_));
        self.has_records |= is_record;
        Ok(Some(if is_record && !line.is_utf8 { Item::Malformed(NOT_UTF_8.to_owned()) } else { item }))
    }

    fn advance(&mut self, line: usize) {
        self.objects += u64::from(self.reader.lines.is_json());
        self.position = if self.objects > 0 { self.objects } else { line as u64 };
    }

    /// Notes what was ignored in the lines so far.
    pub fn add_notes(&self, diagnostics: &mut Diagnostics) {
        diagnostics.position_noun = self.position_noun();
        diagnostics.nul_bytes_at = self.reader.lines.nul_bytes_at;
        diagnostics.has_colours = self.reader.lines.has_colours || self.search.has_colours;
        diagnostics.has_spans = self.search.has_spans;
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

    fn classify(&mut self, line: &mut Line) -> Item {
        let row = self.table.as_ref().map(|table| {
            let quote = self.reader.complete_row(line, &table.table, |cells| table.is_row(cells));
            table.record(&line.text, quote)
        });
        match row {
            Some(Ok(Some(row))) if self.is_unrelated_row(&row) => Item::Unrelated,
            Some(Ok(Some(row))) if !line.has_ending && self.may_be_cut(&row) => {
                Item::Malformed(MAY_BE_CUT.to_owned())
            }
            // A complete row is data even if its first cell starts like a comment.
            Some(Ok(row)) => row.map_or(Item::Blank, Item::Record),
            _ if is_blank_or_comment(&line.text) => Item::Blank,
            Some(Err(cause)) => self.classify_invalid_row(&line.text, cause),
            None => self.classify_text(&line.text),
        }
    }

    /// Remembers a comment that may be a header, and starts its table if `line` is one of its rows. Completes
    /// `line` if it starts a header that spans lines.
    fn follow_header(&mut self, line: &mut Line) {
        let is_comment = is_blank_or_comment(&line.text);
        let max_lines = if is_comment || line.text.contains(['{', '=']) { 0 } else { usize::MAX };
        let (text, further_lines) = joined_header(&line.text, self.reader.upcoming().take(max_lines));
        if let Some(index) = self.commented_headers.iter().position(|table| table.describes(&text)) {
            self.table = Some(self.commented_headers.swap_remove(index));
        } else if is_comment {
            let headers = ActionTable::with_commented_header(&text, self.schema);
            if !headers.is_empty() {
                self.commented_headers = headers;
            }
        } else if further_lines > 0 && ActionTable::with_header(&text, self.schema).is_some() {
            line.text = text;
            self.reader.skip(further_lines);
        }
    }

    /// Unlike a number or a name, an action at the end of a short row is known to be whole.
    fn may_be_cut(&self, row: &Record) -> bool {
        row.is_short_row && !row.pairs.last().is_some_and(|(name, _)| self.schema.holds(name, "do"))
    }

    /// Whether a row leaves the column `do` empty because it holds another kind of event, or a total.
    fn is_unrelated_row(&self, row: &Record) -> bool {
        !self.schema.has_action(&row.pairs)
            && !self.schema.resembles_record(&row.pairs)
            && self.table.as_ref().is_some_and(|table| table.action_index.is_some())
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
            // Its rows would all be skipped.
            _ if self.has_records && self.resembles_header(line) => {
                Item::Malformed("a table starts after records in another format".to_owned())
            }
            _ if self.has_records => Item::Unrelated,
            _ => {
                self.table = ActionTable::with_header(line, self.schema);
                let has_both_columns = self.table.as_ref().is_some_and(ActionTable::has_both_columns);
                if self.resembles_header(line) && !has_both_columns && line.contains(['"', '\'']) {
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
}
