//! Splits a traffic log into rows of named values. Its first row or header decides the [`Format`] of all others.

use super::arrivals::Arrivals;
use super::columns::{Columns, Field};
use super::times;
use crate::support::logs::record::Record;
use crate::support::logs::splitter::Splitter;
use crate::support::logs::{logfmt, mapping, spellings};
use serde::de::IgnoredAny;
use serde_json::Value;

/// A log must show its format within this many lines.
const MAX_TITLE_LINES: usize = 1_000;

/// A quote that is still open after this many lines is a stray one.
const MAX_ROW_LINES: usize = 100;

/// The values of an access log, as nginx names them. The size in such a log is that of the response.
const ACCESS_LOG_NAMES: [&str; 3] = ["remote_addr", "remote_user", "time_local"];

enum Format {
    Table {
        splitter: Box<Splitter>,
        header: Vec<String>,
    },
    /// The common or combined format of nginx and Apache.
    AccessLog,
    /// JSON or logfmt.
    Records,
    /// Only a time in each line.
    Times,
}

/// Adds each row of `text` to `arrivals`.
pub fn read(text: &str, columns: &Columns, arrivals: &mut Arrivals<'_>) -> Result<(), String> {
    let mut reader = Reader { columns, arrivals };
    let start = text.trim_start();
    let is_array = start.strip_prefix('[').is_some_and(|rest| rest.trim_start().starts_with('{'));
    let is_indented = start.lines().next().is_some_and(|line| line.trim_end() == "{");
    if is_array || is_indented { reader.read_objects(text) } else { reader.read_lines(text) }
}

fn at_line(number: usize) -> impl Fn(String) -> String {
    move |cause| format!("line {number}: {cause}")
}

struct Reader<'r, 'c> {
    columns: &'r Columns,
    arrivals: &'r mut Arrivals<'c>,
}

impl Reader<'_, '_> {
    /// Reads JSON objects that may span lines, alone or in an array.
    fn read_objects(&mut self, text: &str) -> Result<(), String> {
        let mut number = 1;
        let mut rest = text;
        while let Some(start) = rest.find(|next: char| !next.is_whitespace() && !"[,]".contains(next)) {
            number += rest[..start].matches('\n').count();
            let mut values = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<IgnoredAny>();
            values.next().transpose().map_err(|error| format!("line {number}: {error} of this object"))?;
            let (object, after) = rest[start..].split_at(values.byte_offset());
            self.add_row(&mut Format::Records, number, object).map_err(at_line(number))?;
            number += object.matches('\n').count();
            rest = after;
        }
        Ok(())
    }

    fn read_lines(&mut self, text: &str) -> Result<(), String> {
        let ending = if text.contains('\n') { '\n' } else { '\r' };
        // Concatenated and rotated files can have these at the start of any line.
        let lines = text.split(ending).map(|line| line.trim_matches(['\r', '\0', '\u{feff}']));
        let mut lines = (1..).zip(lines).filter(|(_, line)| !line.trim().is_empty()).peekable();
        let &(first_number, first_line) = lines.peek().ok_or("the file is empty")?;
        let mut format = loop {
            let Some(&(number, line)) = lines.peek().filter(|(number, _)| *number <= MAX_TITLE_LINES) else {
                return Err(format!(
                    "line {first_number}: found no time in `{:.80}` or below it; a table needs a header, and a column \
                     with an unusual name needs --set traffic.columns=time=NAME,sender=NAME,size=NAME",
                    first_line.escape_debug().to_string()
                ));
            };
            if let Some(format) = self.detect(line).map_err(at_line(number))? {
                break format;
            }
            self.arrivals.skip(number);
            lines.next();
        };
        while let Some((number, line)) = lines.next() {
            let mut row = line.to_owned();
            if let Format::Table { splitter, .. } = &mut format {
                // A quoted cell can contain line breaks.
                let mut following = lines.by_ref().take(MAX_ROW_LINES);
                while row.contains('"') && splitter.cells(&row).is_none() {
                    let (_, next) =
                        following.next().ok_or(format!("line {number}: a quoted cell has no end"))?;
                    row = format!("{row}\n{next}");
                }
            }
            self.add_row(&mut format, number, &row).map_err(at_line(number))?;
        }
        Ok(())
    }

    /// The format that `line` starts, if it is a row or a header.
    fn detect(&mut self, line: &str) -> Result<Option<Format>, String> {
        match self.record(line) {
            Ok((names, _)) if self.columns.has_time(&names) => return Ok(Some(Format::Records)),
            Err(cause) if line.starts_with('{') => return Err(cause),
            _ => {}
        }
        if access_log_values(line).is_some_and(|[.., time]| spellings::time(&time).is_some()) {
            self.arrivals.set_names(&ACCESS_LOG_NAMES.map(str::to_owned))?;
            return Ok(Some(Format::AccessLog));
        }
        // In `0,5`, the comma may separate two columns.
        if !line.contains(',') && times::parse(line.trim(), None).is_ok() {
            self.arrivals.set_names(&[Field::Time.name().to_owned()])?;
            return Ok(Some(Format::Times));
        }
        // A single column may have decimal commas, so it is split at tabs.
        let splitters = Splitter::candidates(line).chain([Splitter::new('\t')]);
        let tables = splitters.filter_map(|mut splitter| Some((splitter.cells(line)?, splitter)));
        let with_time = tables.filter(|(header, _)| self.columns.has_time(header));
        let Some((header, splitter)) = with_time.max_by_key(|(header, _)| header.len()) else {
            return Ok(None);
        };
        self.arrivals.set_names(&header)?;
        Ok(Some(Format::Table { splitter: Box::new(splitter), header }))
    }

    fn add_row(&mut self, format: &mut Format, number: usize, row: &str) -> Result<(), String> {
        let values = match format {
            Format::Table { splitter, header } => {
                let cells = splitter.cells(row).unwrap_or_default();
                if cells == *header {
                    return Ok(());
                }
                if cells.iter().skip(header.len()).any(|surplus| !surplus.is_empty()) && !row.starts_with('#')
                {
                    return Err(format!(
                        "the header has {} columns, but this row has {}",
                        header.len(),
                        cells.len()
                    ));
                }
                cells
            }
            Format::AccessLog => access_log_values(row).map(Vec::from).unwrap_or_default(),
            Format::Records => {
                let (names, values) = self.record(row)?;
                self.arrivals.set_names(&names)?;
                values
            }
            Format::Times => vec![row.trim().to_owned()],
        };
        self.arrivals.add(number, &values)
    }

    /// The names and values of JSON or logfmt. Other text has none.
    fn record(&self, line: &str) -> Result<(Vec<String>, Vec<String>), String> {
        let json = line.find('{').map(|start| serde_json::from_str::<Record>(&line[start..]));
        let Record { mut pairs, .. } = match json {
            Some(Ok(record)) => record,
            Some(Err(_)) if line.starts_with('{') => return Err("it is not one valid JSON object".to_owned()),
            _ => match logfmt::parse(line, |name| self.columns.field_of(name).is_some()) {
                (record, None) => record,
                (_, Some(cause)) => return Err(cause),
            },
        };
        for (_, path) in self.columns.named().filter(|(_, path)| path.contains('.')) {
            if let Some(value) = mapping::value_at(path, &pairs).cloned() {
                pairs.retain(|(name, _)| name != path);
                pairs.push((path.to_owned(), value));
            }
        }
        // An object such as the `source` of a log statement is no sender.
        pairs.retain(|(_, value)| !value.is_object());
        let as_text = |value| if let Value::String(text) = value { text } else { value.to_string() };
        Ok(pairs.into_iter().map(|(name, value)| (name, as_text(value))).unzip())
    }
}

/// Reads `ADDRESS IDENTITY USER [TIME] "REQUEST" ...`. Apache can put the virtual host before the address.
fn access_log_values(line: &str) -> Option<[String; 3]> {
    let (before, rest) = line.split_once(" [")?;
    let (time, _) = rest.split_once(']')?;
    // The identity is nearly always absent, and a user's name can have spaces.
    let (hosts, user) = before.split_once(" - ").or_else(|| before.split_once(' '))?;
    Some([hosts.rsplit(' ').next()?, user, time].map(str::to_owned))
}
