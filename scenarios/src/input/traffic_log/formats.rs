//! The formats of a traffic log, and the choice among them. The format that finds a time in the most lines wins,
//! so that neither a title nor one client's request decides.

use super::columns::{Columns, Field, NamedRow};
use super::free_text::{self, ANY_SERVER, FreeText};
use super::pattern::{self, Pattern};
use super::remarks::PATTERN_ADVICE;
use super::servers::{self, LINE_FORMATS, LineFormat, RECORD_SERVERS, Server, W3C};
use super::table::TimedTable;
use super::time_format::TIME_ADVICE;
use crate::input::logs::lines::Line;
use crate::input::logs::mapping::{self, Pairs};
use crate::input::logs::record::Record;
use crate::input::logs::table::{DELIMITERS, SPACES, joined_header};
use crate::input::logs::{keywords, logfmt, spellings};
use serde_json::Value;

/// A header is at most this many lines below the first line that could be a header or a row.
const MAX_DOUBTFUL_LINES: usize = 10;

/// A header is below at most this many lines with a timestamp. Trying every line of a log as one is slow.
const MAX_TIMED_TITLES: usize = 50;

/// A header ends within this much text. Comparing every word of a log with the usual names is slow.
const MAX_HEADER_END_BYTES: usize = 64 << 10;

/// A known format is an accident if the general rule reads this many times as many lines.
const GENERAL_RULE_FACTOR: usize = 10;

pub enum Format {
    Server(&'static LineFormat),
    /// JSON, or logfmt in the lines without it.
    Json,
    /// Logfmt, whose last value may look like JSON.
    Logfmt,
    /// Only a time in each line.
    Times,
    Table(TimedTable),
    FreeText(FreeText),
    Pattern(Pattern),
}

/// Chooses the format of the first lines of a log. Also returns the number of lines above its header.
pub fn choose(sample: &[Line], columns: &mut Columns) -> Result<(Format, usize), String> {
    if columns.pattern.is_empty()
        && let Some(known) = pattern::of_known_format(sample)
    {
        columns.set_pattern(known.to_owned())?;
    }
    columns.find_positions(&sample[0].text);
    let Some((format, titles)) = most_likely(sample, columns) else {
        return Err(format!(
            "line {}: found no time in the log.\n  \
             For a table, give the columns by name or position, as in traffic.columns=time=1,sender=2.\n  \
             If a column holds the number of messages, give it as the count, as in traffic.columns=time=1,count=2.\n  \
             For other lines, {PATTERN_ADVICE}.\n  For unusual times, {TIME_ADVICE}.",
            sample[0].number,
        ));
    };
    if !matches!(format, Format::Table(_) | Format::Times) {
        columns.positions.clear();
    }
    Ok((format, titles))
}

fn most_likely(sample: &[Line], columns: &Columns) -> Option<(Format, usize)> {
    if !columns.pattern.is_empty() {
        return Some((Format::Pattern(Pattern::new(&columns.pattern)), 0));
    }
    let (known, known_lines) = choose_known(sample, columns);
    // A time with a zone is still a time if a message follows it.
    let only_times = matches!(known, Some((Format::Times, _)));
    let outweighs = |lines: usize| {
        if only_times { 2 * lines > known_lines } else { lines > GENERAL_RULE_FACTOR * known_lines }
    };
    if !outweighs(sample.len()) {
        return known;
    }
    let objects = sample.iter().filter(|line| line.text.starts_with('{') && json(&line.text).is_some());
    if 2 * objects.count() > sample.len() {
        return Some((Format::Json, 0));
    }
    let text = FreeText::new(sample, &columns.time_format);
    let events = sample.iter().filter(|line| text.is_event(&line.text)).count();
    if outweighs(events) && !has_header(sample, &text) { Some((Format::FreeText(text), 0)) } else { known }
}

/// Whether the line above the first event names its cells. One of them may be a count, so the user must choose.
fn has_header(sample: &[Line], text: &FreeText) -> bool {
    let first_event = sample.iter().position(|line| text.is_event(&line.text)).unwrap_or(0);
    let [.., above, event] = &sample[..=first_event] else { return false };
    let separates_both = |delimiter: &char| {
        let cells = above.text.split(*delimiter).count();
        cells > 1 && cells == event.text.split(*delimiter).count()
    };
    !above.text.starts_with('#') && DELIMITERS.iter().any(separates_both)
}

/// Also returns the number of lines that belong to rows with a time.
fn choose_known(sample: &[Line], columns: &Columns) -> (Option<(Format, usize)>, usize) {
    // A tie goes to the first.
    let servers = LINE_FORMATS.iter().map(Format::Server);
    let mut best = None;
    let mut most_rows = 0;
    let mut first_candidate = sample.len();
    for format in servers.chain([Format::Json, Format::Logfmt, Format::Times]) {
        let rows = (0..sample.len()).filter(|index| format.is_row(&sample[*index].text, columns));
        let rows = Vec::from_iter(rows);
        first_candidate = first_candidate.min(*rows.first().unwrap_or(&sample.len()));
        if rows.len() > most_rows {
            most_rows = rows.len();
            best = Some((format, 0));
        }
    }
    let mut timestamps = 0;
    let mut bytes = 0;
    for (index, line) in sample.iter().enumerate() {
        timestamps += usize::from(free_text::has_timestamp(&line.text));
        let (header, further_lines) = joined_header(&line.text, sample[index + 1..].iter().cloned());
        bytes += header.len();
        if most_rows == sample.len()
            || index > first_candidate + MAX_DOUBTFUL_LINES
            || timestamps > MAX_TIMED_TITLES
            || bytes > MAX_HEADER_END_BYTES
        {
            break;
        }
        for mut timed in TimedTable::candidates(&header, columns) {
            if timed.is_w3c {
                return (Some((Format::Table(timed), index)), sample.len());
            }
            first_candidate = first_candidate.min(index);
            let table = &mut timed.table;
            let has_quoted_cell =
                |row: &str| row.contains('"') && table.cells(row) != table.literal_cells(row);
            table.trusts_quotes = sample[index..].iter().any(|line| has_quoted_cell(&line.text));
            let has_number =
                table.delimiter == SPACES && table.header.iter().any(|name| spellings::is_digits(name));
            let below = &sample[index + 1 + further_lines..];
            let timed_lines: usize =
                timed.rows(below).iter().filter(|(row, _)| timed.has_time(row)).map(|(_, lines)| lines).sum();
            // An event such as `Received 5 bytes` has the usual names too, but no column of times below it.
            if has_number && 2 * timed_lines <= below.len() {
                continue;
            }
            // The header counts too, so that invalid times below it are reported as such.
            let rows = 1 + further_lines + timed_lines;
            // A title such as `Requests by time` explains the same rows as the header below it.
            let follows_title = matches!(best, Some((Format::Table(_), title)) if title < index);
            if rows > most_rows || (rows == most_rows && follows_title) {
                most_rows = rows;
                best = Some((Format::Table(timed), index));
            }
        }
    }
    let header_lines = usize::from(matches!(best, Some((Format::Table(_), _))));
    (best, most_rows - header_lines)
}

impl Format {
    fn is_row(&self, line: &str, columns: &Columns) -> bool {
        let is_time = |text: &str| columns.time_format.is_time(text);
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
            Self::Table(table) => table.has_time(line),
            Self::FreeText(text) => text.is_event(line),
            Self::Pattern(pattern) => pattern.find(line).is_some(),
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
            Self::Times | Self::Pattern(_) => None,
            Self::FreeText(_) => Some(&ANY_SERVER),
        }
    }

    pub fn is_directive(&self, line: &str) -> bool {
        line.starts_with('#')
            && matches!(self, Self::Table(TimedTable { is_w3c: true, .. }) | Self::FreeText(_))
    }

    /// The names and values of a row. Both are empty for other text. `None` for a header.
    pub fn split(
        &self,
        row: &str,
        columns: &Columns,
        server: Option<&Server>,
    ) -> Result<Option<NamedRow<'_>>, String> {
        if self.is_directive(row) {
            return Ok(None);
        }
        let owned = |words: &[&str]| Vec::from_iter(words.iter().map(|word| (*word).to_owned()));
        let (names, values) = match self {
            Self::Table(timed) => {
                return Ok(timed.values(row)?.map(|cells| ((&timed.table.header).into(), cells)));
            }
            Self::Server(format) => {
                (owned(format.server.marks), owned(&(format.split)(row).unwrap_or_default()))
            }
            Self::FreeText(text) => {
                (owned(ANY_SERVER.marks), text.values(row).map(|values| owned(&values)).unwrap_or_default())
            }
            Self::Pattern(pattern) => {
                let values = pattern.find(row).unwrap_or_default().into_iter().map(Option::unwrap_or_default);
                return Ok(Some(((&pattern.groups).into(), values.collect())));
            }
            Self::Times => (owned(&[Field::Time.name()]), owned(&[row.trim()])),
            Self::Json | Self::Logfmt => {
                let pairs = self.pairs(row, columns)?;
                let named = columns.named().map(|(_, path)| path);
                match server {
                    Some(server) if !server.has_logged(&pairs) => Default::default(),
                    Some(server) => flatten(pairs, named.chain(server.columns())).map(without_port).unzip(),
                    None => flatten(pairs, named).unzip(),
                }
            }
        };
        Ok(Some((names.into(), values)))
    }

    /// The fields of JSON or logfmt. Other text has none.
    fn pairs(&self, line: &str, columns: &Columns) -> Result<Pairs, String> {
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
pub fn json(line: &str) -> Option<Pairs> {
    Some(serde_json::from_str::<Record>(&line[line.find('{')?..]).ok()?.pairs)
}

fn server_of(pairs: &Pairs) -> Option<&'static Server> {
    RECORD_SERVERS.iter().find(|server| server.has_logged(pairs))
}

/// The names and values of a record, with the nested values at `paths`.
fn flatten<'p>(
    mut pairs: Pairs,
    paths: impl Iterator<Item = &'p str>,
) -> impl Iterator<Item = (String, String)> {
    for path in paths.filter(|path| path.contains('.')) {
        if let Some(value) = mapping::value_at(path, &pairs).cloned() {
            pairs.retain(|(name, _)| !keywords::is_same(name, path));
            pairs.push((path.to_owned(), value));
        }
    }
    // An object such as the `source` of a log statement is no sender.
    pairs.retain(|(_, value)| !value.is_object());
    pairs.into_iter().map(|(name, value)| (name, text_of(value)))
}

fn without_port((name, mut value): (String, String)) -> (String, String) {
    if servers::WITH_PORT.contains(&name.as_str())
        && let Some(host) = servers::without_port(&value)
    {
        value.truncate(host.len());
    }
    (name, value)
}

pub fn text_of(value: Value) -> String {
    if let Value::String(text) = value { text } else { value.to_string() }
}
