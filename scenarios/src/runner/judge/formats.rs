//! Recognises the format of each line of a node's log for `groundhog judge`.
//!
//! A record is a JSON object, a logfmt line (`key=value` pairs) or a row of a table such as CSV. JSON and
//! logfmt can follow a prefix such as a timestamp, and can be inside Docker's JSON wrapper. Every record
//! needs two fields: `do`, its action, and `at_ms`, its time.
//!
//! [`LineFormats`] classifies the lines of one log in order. Until the first record, a line in none of these
//! formats is a table's header if it names the column `do` or `at_ms`, and otherwise a *title*, which is
//! skipped. After the first record, such a line is a malformed record.

use super::diagnostics::missing_field_hint;
use super::keywords;
use super::logfmt::{self, after_spans};
use super::mapping::{self, Mapping, Pairs};
use super::table::Table;
use logfmt_zerocopy::Logfmt;
use serde::Deserialize;
use serde::de::IgnoredAny;

/// A file with more text than this before its first record is probably not a log.
const MAX_TITLE_LINES: u64 = 10;

/// Fields that a title is unlikely to name. A skipped line with one of them was probably a record, so it is
/// reported as an error.
const MESSAGE_FIELDS: [&str; 3] = ["observed", "sequence", "expires_at"];

/// Starts a terminal's colour code.
const ESCAPE: u8 = 0x1b;

pub const NOT_UTF_8: &str = "not valid UTF-8; save the log as UTF-8 or UTF-16";

/// One item of a log.
pub enum Item {
    Record {
        record: Record,
        /// The time that its prefix or wrapper shows.
        logged_at: Option<String>,
    },
    /// A line of other text before the first record.
    Title,
    /// A line to skip that is not a title: a blank line, a comment or a table's header.
    Blank,
}

impl Item {
    /// A record without a time from a prefix or wrapper.
    pub const fn untimed(record: Record) -> Self {
        Self::Record { record, logged_at: None }
    }
}

/// A record whose fields have not been interpreted yet.
pub enum Record {
    /// Text that should be a JSON object. If it is not, parsing it later reports the error.
    Json(Vec<u8>),
    /// The fields of a logfmt line or a table row.
    Pairs(Pairs<'static>),
    /// The reason why the line cannot be read.
    Malformed(String),
}

/// A line of Docker's `json-file` logging driver.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct DockerLine {
    log: String,
    time: Option<String>,
    #[serde(rename = "stream")]
    _stream: Option<IgnoredAny>,
    #[serde(rename = "attrs")]
    _attributes: Option<IgnoredAny>,
}

/// Classifies lines, and remembers what earlier lines have shown about the log.
pub struct LineFormats<'a> {
    mappings: &'a [Mapping],
    /// Present once a table's header has been read.
    table: Option<Table>,
    /// The number of title lines so far.
    title_lines: u64,
    /// The longest list of field names that any title has if it is read as a header or as logfmt. Errors
    /// quote it, because such a title may be a record with unexpected names.
    names_in_titles: Vec<String>,
    has_records: bool,
    /// Whether colour codes were removed from a line. If so, the user gets a note.
    pub has_colours: bool,
    /// Whether a record followed `tracing` spans that have fields, as in `outer{id=3}: do=restart`. Those
    /// fields are ignored, and the user gets a note.
    pub has_spans: bool,
}

impl<'a> LineFormats<'a> {
    pub const fn new(mappings: &'a [Mapping]) -> Self {
        Self {
            mappings,
            table: None,
            title_lines: 0,
            names_in_titles: Vec::new(),
            has_records: false,
            has_colours: false,
            has_spans: false,
        }
    }

    /// Whether a record or a table header has been read. The log is then known to be read line by line, and
    /// not as one JSON array or as indented objects. Titles and blank lines do not show which it is.
    pub const fn is_line_based(&self) -> bool {
        self.has_records || self.table.is_some()
    }

    /// Whether `line` is a row that ends inside a quoted cell. The caller must then append the next line.
    pub fn is_open_row(&mut self, line: &[u8]) -> bool {
        line.contains(&b'"') && self.table.as_mut().is_some_and(|table| table.cells(line).is_none())
    }

    /// Explains why a log that has ended had no records, if its content shows a reason.
    pub fn why_empty(&self) -> Option<String> {
        match &self.table {
            Some(_) if self.has_records => None,
            Some(_) => Some("the table has a header but no rows".to_owned()),
            None => self.missing_fields_error(),
        }
    }

    /// If the log has only titles and one of them has field names, explains that the required ones are
    /// missing.
    fn missing_fields_error(&self) -> Option<String> {
        // A single name could be any line of text, so it is no evidence of fields.
        if self.is_line_based() || self.names_in_titles.len() <= 1 {
            return None;
        }
        Some(format!("missing fields `do` and `at_ms`{}", missing_field_hint(&self.names_in_titles)))
    }

    /// Classifies a line. Fails if the log has a format but not the required fields.
    pub fn classify(&mut self, line: Vec<u8>) -> Result<Item, String> {
        let line = self.without_colours(line);
        let item = if let Some(table) = &mut self.table {
            parse_row(table, &line)
        } else if let Some(DockerLine { log, time, .. }) = docker_line(&line) {
            let log = self.without_colours(log.into_bytes());
            match self.classify_text(log)? {
                Item::Record { record, logged_at } => Item::Record { record, logged_at: logged_at.or(time) },
                other => other,
            }
        } else {
            self.classify_text(line)?
        };
        let is_record = matches!(item, Item::Record { .. });
        let is_first_record = is_record && !self.is_line_based();
        if is_first_record && self.has_skipped_record() {
            let hint = missing_field_hint(&self.names_in_titles);
            return Err(format!("an earlier line is a record without `do` and `at_ms`{hint}"));
        }
        self.has_records |= is_record;
        Ok(item)
    }

    fn without_colours(&mut self, line: Vec<u8>) -> Vec<u8> {
        if !line.contains(&ESCAPE) {
            return line;
        }
        // Text that is not UTF-8 is left as it is, to be reported.
        let Ok(text) = str::from_utf8(&line) else { return line };
        self.has_colours = true;
        anstream::adapter::strip_str(text).to_string().into_bytes()
    }

    /// Whether a line that was taken for a title has a field that only a message has.
    fn has_skipped_record(&self) -> bool {
        self.names_in_titles
            .iter()
            .any(|name| MESSAGE_FIELDS.iter().any(|field| keywords::is_same(name, field)))
    }

    /// Classifies a line that is not a table row and has no wrapper. A line in no known format is passed on
    /// as JSON, so that the JSON parser reports it as malformed.
    fn classify_text(&mut self, line: Vec<u8>) -> Result<Item, String> {
        if is_blank_or_comment(&line) {
            return Ok(Item::Blank);
        }
        if line.trim_ascii_start().starts_with(b"{") {
            return Ok(Item::untimed(Record::Json(line)));
        }
        // A line that is not UTF-8 is treated as empty text here, so it matches no format.
        let text = str::from_utf8(&line).unwrap_or_default().trim_end();
        if let Some(item) = self.prefixed_json(text).or_else(|| self.logfmt_record(text)) {
            self.has_spans |= after_spans(text).len() < text.len();
            return Ok(item);
        }
        // A line with a brace may be a damaged record, which must not be skipped.
        if self.has_records || line.contains(&b'{') || line.contains(&b'}') {
            return Ok(Item::untimed(Record::Json(line)));
        }
        if self.accept_header(text) {
            return Ok(Item::Blank);
        }
        if self.title_lines < MAX_TITLE_LINES {
            self.title_lines += 1;
            return Ok(Item::Title);
        }
        // There are too many titles. If their field names do not explain why, report this line as malformed.
        match self.missing_fields_error() {
            Some(error) => Err(error),
            None => Ok(Item::untimed(Record::Json(line))),
        }
    }

    /// If `text` is a header that names a required field, starts a table and returns true. Otherwise `text`
    /// is a title, and its field names are kept for error messages.
    fn accept_header(&mut self, text: &str) -> bool {
        let table = Table::with_header(text);
        let mut column_names = table.as_ref().map_or_else(Vec::new, |table| table.columns.clone());
        column_names.retain(|name| !name.is_empty());
        if column_names.iter().any(|name| mapping::is_required(self.mappings, name)) {
            self.table = table;
            return true;
        }
        let logfmt_names: Vec<String> = text.logfmt().map(|(name, _)| name.to_owned()).collect();
        for names in [column_names, logfmt_names] {
            if names.len() > self.names_in_titles.len() {
                self.names_in_titles = names;
            }
        }
        false
    }

    /// Reads a JSON object that follows other text, such as a timestamp and a level.
    fn prefixed_json(&self, text: &str) -> Option<Item> {
        let (prefix, json) = text.split_at(text.find('{')?);
        let follows_damaged_record = prefix.contains('}');
        // If the prefix is a logfmt record, the object is only the value of one of its fields.
        if follows_damaged_record || self.has_required_key(prefix) {
            return None;
        }
        serde_json::from_str::<IgnoredAny>(json).ok()?;
        Some(Item::Record { record: Record::Json(json.into()), logged_at: time_in(prefix) })
    }

    /// Whether `text`, read as logfmt, has `do` or `at_ms`.
    fn has_required_key(&self, text: &str) -> bool {
        text.logfmt().any(|(name, _)| mapping::is_required(self.mappings, name))
    }

    /// Reads a logfmt record. Words without `=`, such as a timestamp or a level, are not fields.
    fn logfmt_record(&self, text: &str) -> Option<Item> {
        let (prefix, _) = text.split_once('=')?;
        let text = after_spans(text);
        // Before the first record, a line with `=` may be just a title, so it needs a required field.
        if !self.has_records && !self.has_required_key(text) {
            return None;
        }
        let pairs = match logfmt::parse(text) {
            Ok(pairs) => pairs,
            Err(cause) => return Some(Item::untimed(Record::Malformed(cause))),
        };
        Some(Item::Record { record: Record::Pairs(pairs), logged_at: time_in(prefix) })
    }
}

fn is_blank_or_comment(line: &[u8]) -> bool {
    matches!(line.trim_ascii(), [] | [b'#', ..] | [b'/', b'/', ..])
}

fn docker_line(line: &[u8]) -> Option<DockerLine> {
    // serde would also read an array as the struct.
    if !line.trim_ascii_start().starts_with(b"{") {
        return None;
    }
    serde_json::from_slice(line).ok()
}

fn parse_row(table: &mut Table, line: &[u8]) -> Item {
    let cells = table.cells(line);
    // Concatenated files repeat their header.
    if cells.as_ref().is_some_and(|cells| *cells == table.columns || cells.iter().all(String::is_empty)) {
        return Item::Blank;
    }
    let pairs = match cells {
        // An unclosed quote swallows the following lines up to the next quote, which changes the cell count.
        Some(cells) if line.contains(&b'\n') => table.pairs(cells).map_err(|cause| {
            format!("{cause}; a quoted cell spans several lines, so check its closing quote")
        }),
        Some(cells) => table.pairs(cells),
        None => Err("a quoted cell has no end".to_owned()),
    };
    let record = match pairs {
        Ok(_) if str::from_utf8(line).is_err() => Record::Malformed(NOT_UTF_8.to_owned()),
        // A complete row is data even if its first cell starts like a comment.
        Ok(pairs) => Record::Pairs(pairs),
        Err(_) if is_blank_or_comment(line) => return Item::Blank,
        Err(cause) => Record::Malformed(cause),
    };
    Item::untimed(record)
}

/// The first RFC 3339 time in a prefix. A space may separate its date from its time.
fn time_in(prefix: &str) -> Option<String> {
    let words: Vec<&str> =
        prefix.split([' ', '\t', '[', ']', '|']).map(|word| word.trim_end_matches(':')).collect();
    let single_words = words.iter().map(|word| (*word).to_owned());
    let word_pairs = words.windows(2).map(|pair| pair.join(" "));
    let mut candidates = single_words.chain(word_pairs);
    candidates.find(|candidate| candidate.parse::<jiff::Timestamp>().is_ok())
}
