//! Turns the lines of a traffic log into rows of named values, after the first have decided the format and the
//! columns.

use super::arrivals::Arrivals;
use super::columns::{Columns, Field};
use super::formats::{self, Format};
use super::pattern::Record;
use super::period::Period;
use super::remarks::PATTERN_ADVICE;
use super::servers::Server;
use super::table::TimedTable;
use super::{hidden_load, json_fields, limits};
use crate::input::logs::lines::Line;
use crate::input::logs::reader::Reader;
use crate::input::logs::table::Quote;
use std::io::Read;

/// The most lines, and the most text, that decide the format and the columns.
const SAMPLE_LINES: usize = 2_000;
const SAMPLE_BYTES: usize = 8 << 20;

/// A total is at the end of a table if this many lines below it hold no message.
const MAX_FOOTER_LINES: usize = 10;

pub fn read(input: &mut dyn Read, columns: &Columns, period: &Period) -> Result<Arrivals, String> {
    let mut reader = Reader::new(input);
    let sample = read_sample(&mut reader, columns)?;
    let mut columns = columns.clone();
    let (format, titles) =
        if reader.lines.is_json() { (Format::Json, 0) } else { formats::choose(&sample, &mut columns)? };
    let mut rows = Rows::new(format, &sample[titles..], columns, period)?;
    let is_title = |line: &&Line| !rows.format.is_directive(&line.text);
    rows.arrivals.remarks.skipped.extend(sample[..titles].iter().filter(is_title).map(|line| line.number));
    reader.skip(titles);
    while let Some(mut line) = reader.next()? {
        limits::check_progress(&reader.lines)?;
        if let Format::Pattern(pattern) = &mut rows.format {
            match pattern.find(&line.text) {
                Some(found) => add_record(pattern.add(line.number, found), &mut rows.arrivals)?,
                None => rows.arrivals.remarks.skipped.push(line.number),
            }
            continue;
        }
        rows.add(&mut line, &mut reader).map_err(|cause| format!("line {}: {cause}", line.number))?;
    }
    if let Format::Pattern(pattern) = &mut rows.format {
        add_record(pattern.finish(), &mut rows.arrivals)?;
    }
    Ok(rows.arrivals)
}

fn add_record(record: Option<Record>, arrivals: &mut Arrivals) -> Result<(), String> {
    let Some((line, values)) = record else { return Ok(()) };
    arrivals.add(line, &values).map_err(|cause| format!("line {line}: {cause}"))
}

fn read_sample(reader: &mut Reader<'_>, columns: &Columns) -> Result<Vec<Line>, String> {
    // Only the first line opens JSON. Later, an indented object is a detail of the line above it.
    reader.lines.may_start_json = columns.pattern.is_empty();
    let is_empty = reader.upcoming().next().is_none();
    reader.lines.may_start_json = false;
    let mut bytes = 0;
    let sample = Vec::from_iter(reader.upcoming().take(SAMPLE_LINES).take_while(|line| {
        bytes += line.text.len();
        bytes <= SAMPLE_BYTES
    }));
    reader.check_upcoming()?;
    if is_empty {
        return Err("the file is empty".to_owned());
    }
    if reader.lines.is_json() {
        limits::check_json(&mut reader.lines)?;
    }
    Ok(sample)
}

struct Rows {
    format: Format,
    server: Option<&'static Server>,
    arrivals: Arrivals,
}

impl Rows {
    fn new(format: Format, sample: &[Line], columns: Columns, period: &Period) -> Result<Self, String> {
        let server = format.server(sample, &columns);
        let mut arrivals = Arrivals::new(columns, period.clone(), server);
        let mut texts = Vec::from_iter(sample.iter().map(|line| line.text.clone()));
        let may_be_wrapped = matches!((&format, server), (Format::Json, None) | (Format::FreeText(_), _));
        if may_be_wrapped && !arrivals.columns.has_stated_amount {
            hidden_load::check_arrays(&arrivals.columns, &texts)?;
        }
        match &format {
            Format::Table(table) => texts = table.rows(sample).into_iter().map(|(row, _)| row).collect(),
            Format::Json if server.is_none() => {
                let records = Vec::from_iter(texts.iter().filter_map(|text| formats::json(text)));
                if 2 * records.len() > texts.len() {
                    json_fields::complete(&mut arrivals.columns, &records, &mut arrivals.remarks)?;
                }
            }
            Format::FreeText(_) if arrivals.columns.has_given_senders => {
                arrivals.columns.name(Field::Sender, "")
            }
            Format::FreeText(text) => text.review(&texts, &mut arrivals.remarks),
            _ => {}
        }
        let rows = Vec::from_iter(
            texts.iter().filter_map(|text| format.split(text, &arrivals.columns, server).ok()?),
        );
        arrivals.learn_columns(&rows)?;
        if let Format::Pattern(pattern) = &format {
            arrivals.set_names(&pattern.groups)?;
        }
        Ok(Self { format, server, arrivals })
    }

    /// Adds the row that starts with `line`, which `reader` has just returned.
    fn add(&mut self, line: &mut Line, reader: &mut Reader<'_>) -> Result<(), String> {
        if let Format::Table(timed) = &mut self.format {
            if timed.is_w3c
                && let Some(next) = TimedTable::w3c(&line.text, &self.arrivals.columns)
            {
                *timed = next;
            }
            self.arrivals.set_names(&timed.table.header)?;
            match reader.complete_row(line, &timed.table, |cells| timed.is_row(cells)) {
                Quote::Closed => {}
                Quote::Spans(_) => self.arrivals.remarks.joined_rows.push(line.number),
                Quote::Stray => self.arrivals.remarks.stray_quotes.push(line.number),
            }
            if timed.names_total(&line.text) && timed.cells(&line.text) != timed.table.header {
                let is_message = |next: Line| !timed.names_total(&next.text) && timed.has_time(&next.text);
                let is_last =
                    self.arrivals.has_rows() && !reader.upcoming().take(MAX_FOOTER_LINES).any(is_message);
                let remarks = &mut self.arrivals.remarks;
                // A sender may have such a name too.
                if (is_last && remarks.named_like_totals.is_empty()) || !timed.has_time(&line.text) {
                    remarks.totals.push(line.number);
                    return Ok(());
                }
                remarks.named_like_totals.push(line.number);
            }
        }
        let row = self.format.split(&line.text, &self.arrivals.columns, self.server);
        if let Some((names, values)) =
            row.map_err(|cause| format!("{cause}; correct it, or {PATTERN_ADVICE}"))?
        {
            self.arrivals.set_names(&names)?;
            self.arrivals.add(line.number, &values)?;
        }
        Ok(())
    }
}
