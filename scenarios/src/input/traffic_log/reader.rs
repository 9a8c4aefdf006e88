//! Splits a traffic log into rows of named values, after its first lines have decided the format and the columns.

use super::arrivals::Arrivals;
use super::columns::{Columns, Field, NamedRow};
use super::formats::{self, Format};
use super::free_text::ANY_SERVER;
use super::json_fields;
use super::lines::{self, Line, Lines};
use super::period::Period;
use super::remarks::{PATTERN_ADVICE, excerpt};
use super::servers::{self, Server};
use super::table::{MAX_ROW_LINES, Table};
use super::time_format::TIME_ADVICE;
use serde::de::IgnoredAny;
use std::io::{BufRead, BufReader, Cursor, Read};

/// The number of lines that decide the format and the columns.
const SAMPLE_LINES: usize = 2_000;

/// The number of bytes that decide how the text is divided into lines.
const START_BYTES: u64 = 1 << 20;

/// A total is at the end of a table if this many lines below it hold no message.
const MAX_FOOTER_LINES: usize = 10;

pub fn read(mut input: impl Read, columns: &Columns, period: &Period) -> Result<Arrivals, String> {
    let mut start = Vec::new();
    input.by_ref().take(START_BYTES).read_to_end(&mut start).map_err(|error| error.to_string())?;
    let text = start.trim_ascii_start();
    let is_array = text.strip_prefix(b"[").is_some_and(|rest| rest.trim_ascii_start().starts_with(b"{"));
    let is_indented = text.split(|byte| *byte == b'\n').next().is_some_and(|line| line.trim_ascii() == b"{");
    let ending = if start.contains(&b'\r') && !start.contains(&b'\n') { b'\r' } else { b'\n' };
    let input = Cursor::new(start).chain(input);
    if (is_array || is_indented) && columns.pattern.is_empty() {
        read_objects(&lines::read_all(input)?, columns, period)
    } else {
        read_lines(Lines::new(BufReader::new(input), ending), columns, period)
    }
}

/// Reads JSON objects that may span lines, alone or in an array.
fn read_objects(text: &str, columns: &Columns, period: &Period) -> Result<Arrivals, String> {
    let mut number = 1;
    let mut rest = text;
    let mut objects = Vec::new();
    while let Some(start) = rest.find(|next: char| !next.is_whitespace() && !"[,]".contains(next)) {
        number += rest[..start].matches('\n').count();
        let mut values = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<IgnoredAny>();
        values.next().transpose().map_err(|error| format!("line {number}: {error} of this object"))?;
        let (object, after) = rest[start..].split_at(values.byte_offset());
        objects.push(Line { number, text: object.to_owned() });
        number += object.matches('\n').count();
        rest = after;
    }
    let mut reader = Reader::new(Format::Json, &objects[..objects.len().min(SAMPLE_LINES)], columns, period)?;
    for object in &objects {
        reader.add_row(object)?;
    }
    Ok(reader.arrivals)
}

fn read_lines(
    mut lines: Lines<impl BufRead>,
    columns: &Columns,
    period: &Period,
) -> Result<Arrivals, String> {
    let sample = lines.peek(SAMPLE_LINES)?;
    let first = sample.first().ok_or("the file is empty")?;
    let columns = &mut columns.clone();
    columns.find_positions(&first.text);
    let (format, titles) = formats::choose(sample, columns).ok_or_else(|| {
        format!(
            "line {}: found no time in the log, which starts with\n{}  \
             For a table, give the columns by name or position, as in traffic.columns=time=1,sender=2.\n  \
             If a column holds the number of messages, give it as the count, as in traffic.columns=time=1,count=2.\n  \
             For other lines, {PATTERN_ADVICE}.\n  For unusual times, {TIME_ADVICE}.",
            first.number,
            String::from_iter(sample.iter().take(2).map(|line| format!("    {}\n", excerpt(&line.text)))),
        )
    })?;
    if !matches!(format, Format::Table(_) | Format::Times) {
        columns.positions.clear();
    }
    let mut reader = Reader::new(format, &sample[titles..], columns, period)?;
    for _ in 0..titles {
        let title = lines.next()?.expect("it is in the sample");
        if !reader.is_directive(&title.text) {
            reader.arrivals.skip(title.number);
        }
    }
    while let Some(mut line) = lines.next()? {
        if let Format::Table(table) = &mut reader.format
            && table.is_open(&line.text)
        {
            match table.continued(&line.text, lines.peek(MAX_ROW_LINES)?) {
                Some((row, joined)) => {
                    line.text = row;
                    reader.arrivals.remarks.joined_rows.push(line.number);
                    for _ in 0..joined {
                        lines.next()?;
                    }
                }
                None => reader.arrivals.remarks.stray_quotes.push(line.number),
            }
        }
        if let Format::Table(table) = &mut reader.format
            && table.names_total(&line.text)
            && table.cells(&line.text) != table.header
        {
            let follows_rows = reader.arrivals.has_rows();
            let remarks = &mut reader.arrivals.remarks;
            let is_message = |next: &Line| !table.names_total(&next.text) && table.has_time(&next.text);
            let is_last = !lines.peek(MAX_FOOTER_LINES)?.iter().any(is_message);
            // A sender may have such a name too.
            if (is_last && follows_rows && remarks.named_like_totals.is_empty())
                || !table.has_time(&line.text)
            {
                remarks.totals.push(line.number);
                continue;
            }
            remarks.named_like_totals.push(line.number);
        }
        reader.add_row(&line)?;
    }
    Ok(reader.arrivals)
}

struct Reader {
    format: Format,
    server: Option<&'static Server>,
    arrivals: Arrivals,
}

impl Reader {
    fn new(mut format: Format, sample: &[Line], columns: &Columns, period: &Period) -> Result<Self, String> {
        let server = format.server(sample, columns);
        let mut arrivals = Arrivals::new(columns.clone(), period.clone(), server);
        let mut texts = Vec::from_iter(sample.iter().map(|line| line.text.clone()));
        match &mut format {
            Format::Table(table) => texts = table.rows(sample).into_iter().map(|(row, _)| row).collect(),
            Format::Json if server.is_none() => {
                let records = Vec::from_iter(texts.iter().filter_map(|text| formats::json(text)));
                if 2 * records.len() > texts.len() {
                    json_fields::complete(&mut arrivals.columns, &records, &mut arrivals.remarks)?;
                }
            }
            Format::FreeText(text) => {
                if columns.has_given_senders {
                    arrivals.columns.name(Field::Sender, "");
                } else if let Some(doubt) = text.doubt(&texts) {
                    arrivals.remarks.doubt(&doubt);
                }
            }
            _ => {}
        }
        let mut reader = Self { format, server, arrivals };
        let rows = Vec::from_iter(texts.iter().filter_map(|text| reader.split(text).ok()?));
        reader.arrivals.learn_columns(&rows);
        Ok(reader)
    }

    fn is_directive(&self, line: &str) -> bool {
        line.starts_with('#')
            && matches!(self.format, Format::Table(Table { is_w3c: true, .. }) | Format::FreeText(_))
    }

    fn add_row(&mut self, line: &Line) -> Result<(), String> {
        self.try_add_row(line).map_err(|cause| format!("line {}: {cause}", line.number))
    }

    fn try_add_row(&mut self, Line { number, text }: &Line) -> Result<(), String> {
        if self.is_directive(text)
            && matches!(self.format, Format::Table(_))
            && let Some(table) = Table::w3c(text, &self.arrivals.columns)
        {
            self.format = Format::Table(table);
        }
        if let Format::Table(table) = &self.format {
            self.arrivals.set_names(&table.header)?;
        }
        match self.split(text).map_err(|cause| format!("{cause}; correct it, or {PATTERN_ADVICE}"))? {
            Some((names, values)) => {
                self.arrivals.set_names(&names)?;
                self.arrivals.add(*number, text, &values)
            }
            None => Ok(()),
        }
    }

    /// The names and values of a row. Both are empty for other text. `None` for a header.
    fn split(&mut self, row: &str) -> Result<Option<NamedRow>, String> {
        if self.is_directive(row) {
            return Ok(None);
        }
        let columns = &self.arrivals.columns;
        let owned = |words: &[&str]| Vec::from_iter(words.iter().map(|word| (*word).to_owned()));
        Ok(Some(match &mut self.format {
            Format::Table(table) => {
                let cells = table.cells(row);
                let is_comment = row.starts_with(['#', '%']);
                if cells == table.header || (is_comment && table.cells(&row[1..]) == table.header) {
                    return Ok(None);
                }
                let width = table.header.len();
                if cells.iter().skip(width).any(|surplus| !surplus.is_empty()) && !is_comment {
                    return Err(format!("the header has {width} columns, but this row has {}", cells.len()));
                }
                (table.header.clone(), cells)
            }
            Format::Server(format) => {
                (owned(format.server.marks), owned(&(format.split)(row).unwrap_or_default()))
            }
            Format::FreeText(text) => {
                let values = text.values(row);
                (owned(ANY_SERVER.marks), values.map(|values| owned(&values)).unwrap_or_default())
            }
            Format::Pattern(pattern) => {
                let groups = Vec::from_iter(pattern.capture_names().flatten());
                let found = pattern.captures(row);
                let value = |group: &&str| Some(found.as_ref()?.name(group)?.as_str().trim().to_owned());
                (owned(&groups), groups.iter().map(|group| value(group).unwrap_or_default()).collect())
            }
            Format::Times => (owned(&[Field::Time.name()]), owned(&[row.trim()])),
            Format::Json | Format::Logfmt => {
                let pairs = self.format.pairs(row, columns)?;
                let named = columns.named().map(|(_, path)| path);
                match self.server {
                    Some(server) if !server.has_logged(&pairs) => NamedRow::default(),
                    Some(server) => without_ports(formats::flatten(pairs, named.chain(server.columns()))),
                    None => formats::flatten(pairs, named),
                }
            }
        }))
    }
}

fn without_ports((names, mut values): NamedRow) -> NamedRow {
    for (name, value) in names.iter().zip(&mut values) {
        if servers::WITH_PORT.contains(&name.as_str())
            && let Some(host) = servers::without_port(value)
        {
            value.truncate(host.len());
        }
    }
    (names, values)
}
