//! Finds the record in a line of a log, whatever text or wrappers surround it.
//!
//! A record is a JSON object or a run of logfmt fields that has `do`. Any other object or run may be a
//! wrapper, so its values are searched in the same way.

use super::schema::{Schema, has_name};
use crate::input::logs::lines::without_colours;
use crate::input::logs::mapping::{self, Pairs};
use crate::input::logs::record::Record;
use crate::input::logs::{keywords, logfmt};
use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// How many strings inside strings are searched.
const MAX_DEPTH: usize = 4;

/// The fields in which wrappers keep their timestamp.
const TIME_FIELDS: [&str; 5] = ["time", "timestamp", "@timestamp", "ts", "date"];

/// The timestamp of systemd's journal, in Unix microseconds.
const JOURNAL_TIME_FIELD: &str = "__REALTIME_TIMESTAMP";

/// What a piece of a line holds.
pub enum Found {
    Nothing,
    /// Fields that resemble a record, but lack `do`.
    Incomplete(Record),
    Complete(Record),
    /// A record that cannot be read, and the reason.
    Damaged(String),
}

impl Found {
    /// Combines the results for two pieces of one line.
    fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Damaged(cause), _) | (_, Self::Damaged(cause)) => Self::Damaged(cause),
            // Some wrappers hold a record both as text and as an object.
            (Self::Complete(first), Self::Complete(second)) if first.pairs != second.pairs => {
                Self::Damaged("it holds several records; put each on its own line".to_owned())
            }
            (found @ Self::Complete(_), _) | (_, found @ Self::Complete(_)) => found,
            (Self::Nothing, found) | (found, _) => found,
        }
    }

    fn surrounded_by(mut self, text: &str) -> Self {
        if let Self::Complete(record) = &mut self
            && !text.is_empty()
        {
            record.surroundings.push(text.to_owned());
        }
        self
    }
}

/// Searches the lines of one log.
pub struct Search<'a> {
    schema: &'a Schema<'a>,
    /// Whether colour codes were removed from a string inside a line.
    pub has_colours: bool,
    /// Whether a record followed `tracing` spans that have fields, as in `outer{id=3}: do=restart`.
    pub has_spans: bool,
    /// The longest list of field names in text without a record. If the log has no record at all, the error
    /// quotes them as candidates for `--field`.
    pub other_names: Vec<String>,
}

impl<'a> Search<'a> {
    pub const fn new(schema: &'a Schema<'a>) -> Self {
        Self { schema, has_colours: false, has_spans: false, other_names: Vec::new() }
    }

    pub fn in_line(&mut self, line: &str) -> Found {
        self.in_text(line, 0)
    }

    pub fn note_names(&mut self, names: Vec<String>) {
        if names.len() > self.other_names.len() {
            self.other_names = names;
        }
    }

    fn in_text(&mut self, text: &str, depth: usize) -> Found {
        let text = without_colours(text, &mut self.has_colours);
        let text = text.trim();
        if is_blank_or_comment(text) {
            return Found::Nothing;
        }
        if depth > MAX_DEPTH {
            return self.unreadable(text, None);
        }
        let EmbeddedJson { objects, other_text, error } = EmbeddedJson::new(text);
        // A crash can cut a record off before its first key is complete.
        if let Some((0, cause)) = error {
            return Found::Damaged(cause);
        }
        // In a logfmt record, JSON is only the value of a field.
        let (mut fields, mut logfmt_error) = logfmt::parse(&other_text, |name| self.schema.is_field(name));
        let is_logfmt = self.schema.has_action(&fields.pairs);
        if is_logfmt && !objects.is_empty() {
            (fields, logfmt_error) = logfmt::parse(text, |name| self.schema.is_field(name));
        }
        let mut found = Found::Nothing;
        if !is_logfmt {
            for (start, object) in objects {
                found = found.and(self.in_fields(object, depth).surrounded_by(&text[..start]));
            }
        }
        let error = error.map(|(_, cause)| cause);
        if matches!(found, Found::Complete(_)) {
            found = found.and(self.unreadable(&other_text, error));
        } else {
            let prefix = text.split('=').next().unwrap_or_default();
            let is_timed_logfmt = error.is_none() && has_name(&fields.pairs, "at_ms");
            found = match (found.and(self.in_fields(fields, depth).surrounded_by(prefix)), logfmt_error) {
                (Found::Nothing, None) if is_timed_logfmt => Found::Nothing,
                (Found::Nothing, cause) => self.unreadable(&other_text, error.or(cause)),
                (_, Some(cause)) => Found::Damaged(cause),
                (found, None) => found,
            };
        }
        if matches!(found, Found::Complete(_)) {
            self.has_spans |= logfmt::after_spans(&other_text).len() < other_text.len();
        }
        found
    }

    /// Decides whether text that no parser has read is the remains of a record.
    fn unreadable(&self, text: &str, cause: Option<String>) -> Found {
        if !self.schema.has_record_key(logfmt::after_spans(text)) {
            return Found::Nothing;
        }
        Found::Damaged(cause.unwrap_or_else(|| "not a JSON object or logfmt".to_owned()))
    }

    fn in_fields(&mut self, fields: Record, depth: usize) -> Found {
        if self.schema.has_action(&fields.pairs) {
            return Found::Complete(fields);
        }
        let mut found = Found::Nothing;
        let mut resembles_record = self.schema.resembles_record(&fields.pairs);
        for (_, value) in &fields.pairs {
            match self.in_value(value, depth) {
                // `--field` can reach a nested object, so the error must list the paths from here.
                Found::Incomplete(_) if value.is_object() => resembles_record = true,
                inner => found = found.and(inner),
            }
        }
        if resembles_record && matches!(found, Found::Nothing) {
            return Found::Incomplete(fields);
        }
        if matches!(found, Found::Nothing) {
            self.note_names(mapping::paths(&fields.pairs));
        }
        found.surrounded_by(&wrapper_time(&fields.pairs).unwrap_or_default())
    }

    fn in_value(&mut self, value: &Value, depth: usize) -> Found {
        match value {
            Value::String(text) => self.in_text(text, depth + 1),
            Value::Object(fields) => self.in_fields(Record::new(fields.clone().into_iter().collect()), depth),
            Value::Array(items) => match text_from_bytes(items) {
                Some(text) => self.in_text(&text, depth + 1),
                None => {
                    items.iter().fold(Found::Nothing, |found, item| found.and(self.in_value(item, depth)))
                }
            },
            _ => Found::Nothing,
        }
    }
}

pub fn is_blank_or_comment(line: &str) -> bool {
    let line = line.trim();
    line.is_empty() || line.starts_with('#') || line.starts_with("//")
}

/// systemd's journal exports a message with colour codes as an array of bytes.
fn text_from_bytes(items: &[Value]) -> Option<String> {
    let bytes: Option<Vec<u8>> = items.iter().map(|item| item.as_u64()?.try_into().ok()).collect();
    String::from_utf8(bytes?).ok()
}

fn wrapper_time(pairs: &Pairs) -> Option<String> {
    pairs.iter().find_map(|(name, value)| {
        let text = value.as_str()?;
        if name == JOURNAL_TIME_FIELD {
            return Some(Timestamp::from_microsecond(text.parse().ok()?).ok()?.to_string());
        }
        keywords::find(name, &TIME_FIELDS).map(|_| text.to_owned())
    })
}

/// A text, split into its JSON and the rest.
#[derive(Default)]
struct EmbeddedJson {
    /// Each object with its offset. A JSON string that holds an object appears as a wrapper with one field.
    objects: Vec<(usize, Record)>,
    other_text: String,
    /// The offset and the syntax error of the first invalid object.
    error: Option<(usize, String)>,
}

impl EmbeddedJson {
    fn new(text: &str) -> Self {
        let mut split = Self::default();
        let mut consumed = 0;
        for (start, _) in text.match_indices(['{', '"']) {
            if start < consumed {
                continue;
            }
            let rest = &text[start..];
            let parsed = if rest.starts_with(r#""{\""#) {
                leading_json(rest)
                    .map(|(string, length)| (Record::new(vec![(String::new(), string)]), length))
            } else if rest.strip_prefix('{').is_some_and(|inside| inside.trim_start().starts_with('"')) {
                leading_json(rest)
            } else {
                continue;
            };
            match parsed {
                Ok((object, length)) => {
                    split.objects.push((start, object));
                    split.other_text += &text[consumed..start];
                    consumed = start + length;
                }
                Err(cause) => _ = split.error.get_or_insert((start, cause)),
            }
        }
        split.other_text += &text[consumed..];
        split
    }
}

/// Parses the JSON value that `text` starts with, and returns it with its length.
fn leading_json<T: DeserializeOwned>(text: &str) -> Result<(T, usize), String> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter();
    match values.next().expect("the text starts with a brace or a quote") {
        Ok(value) => Ok((value, values.byte_offset())),
        // serde_json's line number would contradict that of the log.
        Err(error) => Err(format!("not a JSON object: {error}").replace(" at line 1 column ", " at column ")),
    }
}
