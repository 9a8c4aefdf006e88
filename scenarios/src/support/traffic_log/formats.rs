//! The formats of a traffic log, and the choice among them. The format that finds a time in the most lines wins,
//! so that neither a title nor one client's request decides.

use super::columns::{Columns, Field, NamedRow};
use super::lines::Line;
use super::servers::{LINE_FORMATS, LineFormat, RECORD_SERVERS, Server, W3C};
use super::table::Table;
use super::times;
use crate::support::logs::mapping::{self, Pairs};
use crate::support::logs::record::Record;
use crate::support::logs::{keywords, logfmt};
use serde_json::Value;

/// A header is at most this many lines below the first line that could be a header or a row.
const MAX_DOUBTFUL_LINES: usize = 10;

pub enum Format {
    Server(&'static LineFormat),
    /// JSON, or logfmt in the lines without it.
    Json,
    /// Logfmt, whose last value may look like JSON.
    Logfmt,
    /// Only a time in each line.
    Times,
    Table(Table),
}

/// Chooses the format of the first lines of a log. Also returns the number of lines above its header.
pub fn choose(sample: &[Line], columns: &Columns) -> Option<(Format, usize)> {
    // A tie goes to the first.
    let servers = LINE_FORMATS.iter().map(Format::Server);
    let mut best = None;
    let mut most_rows = 0;
    let mut first_candidate = sample.len();
    for mut format in servers.chain([Format::Json, Format::Logfmt, Format::Times]) {
        let rows = (0..sample.len()).filter(|index| format.is_row(&sample[*index].text, columns));
        let rows = Vec::from_iter(rows);
        first_candidate = first_candidate.min(*rows.first().unwrap_or(&sample.len()));
        if rows.len() > most_rows {
            most_rows = rows.len();
            best = Some((format, 0));
        }
    }
    for (index, line) in sample.iter().enumerate() {
        if most_rows == sample.len() || index > first_candidate + MAX_DOUBTFUL_LINES {
            break;
        }
        for mut table in Table::candidates(&line.text, columns) {
            if table.is_w3c {
                return Some((Format::Table(table), index));
            }
            first_candidate = first_candidate.min(index);
            let below = &sample[index + 1..];
            table.uses_quotes = sample[index..].iter().any(|line| table.has_quoted_cell(&line.text));
            let mut format = Format::Table(table);
            // The header counts too, so that invalid times below it are reported as such.
            let rows = 1 + below.iter().filter(|line| format.is_row(&line.text, columns)).count();
            // A title such as `Requests by time` explains the same rows as the header below it.
            let follows_title = matches!(best, Some((Format::Table(_), title)) if title < index);
            if rows > most_rows || (rows == most_rows && follows_title) {
                most_rows = rows;
                best = Some((format, index));
            }
        }
    }
    best
}

impl Format {
    fn is_row(&mut self, line: &str, columns: &Columns) -> bool {
        let is_time = |text: &str| times::parse(text, None).is_ok();
        let has_time = |pairs: Pairs| {
            let by_path =
                columns.named().any(|(field, path)| field == Field::Time && mapping::exists(path, &pairs));
            by_path || server_of(&pairs).is_some() || pairs.iter().any(|(name, _)| columns.is_time(name))
        };
        match self {
            Self::Server(LineFormat { server, split }) => {
                // Docker and others wrap such lines in JSON, with a more exact time.
                let values = split(line).filter(|_| !line.starts_with('{')).unwrap_or_default();
                let times = server.columns_of(Field::Time);
                server.marks.iter().zip(values).any(|(name, value)| times.contains(name) && is_time(value))
            }
            // A line that is meant as JSON counts, so that its error is reported.
            Self::Json => json(line).map_or(line.starts_with("{\""), has_time),
            Self::Logfmt => has_time(logfmt::parse(line, |_| false).0.pairs),
            // In `0,5`, the comma may separate two columns. The parser ignores whatever follows a zone.
            Self::Times => !line.contains([',', '\t', '=', '"']) && is_time(line.trim()),
            Self::Table(table) => {
                let cells = table.cells(line);
                table.is_timed_row(&cells)
            }
        }
    }

    /// The server that has written these lines, if it is known.
    pub fn server(&self, sample: &[Line], columns: &Columns) -> Option<&'static Server> {
        match self {
            Self::Server(format) => Some(&format.server),
            Self::Table(table) => table.is_w3c.then_some(&W3C),
            Self::Json | Self::Logfmt => {
                let servers =
                    sample.iter().filter_map(|line| server_of(&self.pairs(&line.text, columns).ok()?));
                let servers = Vec::from_iter(servers);
                // It may log other events to the same file.
                servers.first().copied().filter(|_| servers.len() * 10 >= sample.len())
            }
            Self::Times => None,
        }
    }

    /// The fields of JSON or logfmt. Other text has none.
    pub fn pairs(&self, line: &str, columns: &Columns) -> Result<Pairs, String> {
        let may_be_json = matches!(self, Self::Json) || line.starts_with('{');
        if may_be_json && let Some(pairs) = json(line) {
            return Ok(pairs);
        }
        if line.starts_with('{') {
            return Err("it is not one valid JSON object".to_owned());
        }
        match logfmt::parse(line, |name| columns.field_of(name).is_some()) {
            (record, None) => Ok(record.pairs),
            (_, Some(cause)) => Err(cause),
        }
    }
}

/// The object that ends a line.
fn json(line: &str) -> Option<Pairs> {
    Some(serde_json::from_str::<Record>(&line[line.find('{')?..]).ok()?.pairs)
}

fn server_of(pairs: &Pairs) -> Option<&'static Server> {
    RECORD_SERVERS.iter().find(|server| server.has_logged(pairs))
}

/// The names and values of a record, with the nested values at `paths`.
pub fn flatten<'p>(mut pairs: Pairs, paths: impl Iterator<Item = &'p str>) -> NamedRow {
    for path in paths.filter(|path| path.contains('.')) {
        if let Some(value) = mapping::value_at(path, &pairs).cloned() {
            pairs.retain(|(name, _)| !keywords::is_same(name, path));
            pairs.push((path.to_owned(), value));
        }
    }
    // An object such as the `source` of a log statement is no sender.
    pairs.retain(|(_, value)| !value.is_object());
    let as_text = |value| if let Value::String(text) = value { text } else { value.to_string() };
    pairs.into_iter().map(|(name, value)| (name, as_text(value))).unzip()
}
