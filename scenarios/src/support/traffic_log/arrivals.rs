//! Collects the rows of a traffic log into a [`Log`], and describes what was read.

use super::Reading;
use super::columns::{Columns, Field, Layout, NamedRow, is_value};
use super::remarks::{MAX_LISTED, MIN_RISING_COUNTS, Remarks};
use super::servers::{NGINX_TIMES, Server};
use super::times::{self, Form, SECOND_US};
use crate::support::logs::{keywords, spellings};
use groundhog_engine::identity::signing::sha256;
use groundhog_engine::streams::key::Class;
use groundhog_reports::{count, counted, first_of, measurement, simulated};
use groundhog_sim::plan::keys::TRAFFIC;
use groundhog_sim::quantity::Unit;
use groundhog_sim::traffic::MAX_MESSAGES;
use groundhog_sim::traffic::log::{Log, MAX_SENDERS, Resolution, Row};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

const HOUR_US: i64 = 3_600 * SECOND_US;

/// A spreadsheet stores the dates from 2000 to 2050 as these numbers of days.
const SPREADSHEET_DAYS: Range<i64> = 36_526..54_789;

/// A row whose time is not yet relative to the start of the log.
struct TimedRow {
    us: i64,
    line: usize,
    row: Row,
}

pub struct Arrivals {
    pub columns: Columns,
    pub remarks: Remarks,
    server: Option<&'static Server>,
    /// The names of the current row's values, and what they imply.
    names: Vec<String>,
    layout: Layout,
    unit_us: Option<f64>,
    /// The column that each field was first read from.
    read_columns: BTreeMap<Field, String>,
    unread_columns: BTreeSet<String>,
    form: Option<Form>,
    /// By the hashes of their names, which may be long.
    senders: BTreeMap<u128, u32>,
    rows: Vec<TimedRow>,
    messages: u64,
}

impl Arrivals {
    pub fn new(columns: Columns, server: Option<&'static Server>) -> Self {
        Self {
            columns,
            remarks: Remarks::default(),
            server,
            names: Vec::new(),
            layout: Layout::new(),
            unit_us: None,
            read_columns: BTreeMap::new(),
            unread_columns: BTreeSet::new(),
            form: None,
            senders: BTreeMap::new(),
            rows: Vec::new(),
            messages: 0,
        }
    }

    /// Chooses the columns from the first rows.
    pub fn learn_columns(&mut self, rows: &[NamedRow]) {
        match self.server {
            Some(server) => self.columns.adopt(server, rows),
            None => self.remarks.row_counter = self.columns.learn(rows).map(|name| quoted(&name)),
        }
    }

    /// Names the values of the following rows.
    pub fn set_names(&mut self, names: &[String]) -> Result<(), String> {
        if self.names == names {
            return Ok(());
        }
        self.names = names.to_vec();
        self.layout = self.columns.layout(names)?;
        let Some(time_index) = self.layout.get(&Field::Time) else { return Ok(()) };
        self.unit_us = times::unit_of(&names[*time_index]);
        for (index, name) in names.iter().enumerate().filter(|(_, name)| !name.is_empty()) {
            match self.layout.iter().find(|(_, column)| **column == index) {
                Some((field, _)) => _ = self.read_columns.entry(*field).or_insert_with(|| quoted(name)),
                None => _ = self.unread_columns.insert(quoted(name)),
            }
        }
        Ok(())
    }

    pub fn skip(&mut self, line: usize) {
        self.remarks.skipped.push(line);
    }

    /// Adds a row, or skips it if it has no time.
    pub fn add(&mut self, line: usize, values: &[String]) -> Result<(), String> {
        let value = |field| {
            let text = values.get(*self.layout.get(&field)?)?.as_str();
            is_value(text).then_some(text)
        };
        let [time, date, sender, size, class, amount] = Field::ALL.map(value);
        let Some(us) = self.read_time(time.unwrap_or_default(), date)? else {
            self.skip(line);
            return Ok(());
        };
        let messages = match amount {
            Some(text) => whole_number(text, Field::Count, Unit::Count)?,
            // A dashboard leaves the count of an idle interval empty.
            None if self.layout.contains_key(&Field::Count) => {
                self.remarks.missing_counts += 1;
                0
            }
            None => 1,
        };
        self.messages = self.messages.saturating_add(messages);
        if self.messages > MAX_MESSAGES {
            return Err(format!(
                "a log may have {} messages; use only its busiest part",
                count(MAX_MESSAGES)
            ));
        }
        let mut row = Row::default();
        row.count = messages as u32;
        if messages > 0 {
            self.remarks.missing_senders += u64::from(sender.is_none());
            row.set_sender_number(self.sender_number(sender.unwrap_or_default())?);
            row.class = class.map(read_class).transpose()?;
            row.bytes = size.map(|text| self.read_size(text)).transpose()?;
        }
        if let (Some(Form::WithoutZone | Form::TimeOfDay), Some(previous)) = (self.form, self.rows.last()) {
            self.remarks.step(line, us - previous.us);
        }
        self.rows.push(TimedRow { us, line, row });
        Ok(())
    }

    /// `None` for other text, such as a comment or the label of a total.
    fn read_time(&mut self, text: &str, date: Option<&str>) -> Result<Option<i64>, String> {
        let invalid = |text: &str, cause: &str| format!("the time {} is invalid: {cause}", quoted(text));
        let (mut us, mut form) = match times::parse(text, self.unit_us) {
            Ok(time) => time,
            Err(cause) if text.starts_with(|first: char| first.is_ascii_digit()) => {
                return Err(invalid(text, cause));
            }
            Err(_) => return Ok(None),
        };
        if let (Some(date), Form::TimeOfDay | Form::Elapsed) = (date, form) {
            let (day_us, day_form) =
                times::parse(date, times::unit_of("day")).map_err(|cause| invalid(date, cause))?;
            us += day_us;
            form = day_form;
        }
        let first_form = *self.form.get_or_insert(form);
        if form != first_form {
            return Err(invalid(
                text,
                &format!("it is {}, but the first is {}", form.describe(), first_form.describe()),
            ));
        }
        let wraps = self.rows.last().is_some_and(|previous| previous.us - us > 22 * HOUR_US);
        // A curve of counts describes a day, whichever hour it starts with.
        if form == Form::TimeOfDay && wraps && !self.layout.contains_key(&Field::Count) {
            return Err(invalid(text, "it may be on the next day; add the dates"));
        }
        Ok(Some(us))
    }

    fn sender_number(&mut self, name: &str) -> Result<u32, String> {
        let hash =
            u128::from_le_bytes(*sha256(&[name.as_bytes()]).first_chunk().expect("a hash has 32 bytes"));
        let next_number = self.senders.len() as u32;
        let number = *self.senders.entry(hash).or_insert(next_number);
        if u64::from(number) == MAX_SENDERS {
            return Err(format!(
                "a log may have {} senders; use a part of it, or ignore its senders with traffic.columns=sender=",
                count(MAX_SENDERS)
            ));
        }
        Ok(number)
    }

    fn read_size(&mut self, text: &str) -> Result<u16, String> {
        let bytes = whole_number(text, Field::Size, Unit::Bytes(1))?;
        let clamped = bytes.clamp(1, TRAFFIC.bytes.range.end().unsigned_abs());
        self.remarks.clamped_sizes += u64::from(clamped != bytes);
        Ok(clamped as u16)
    }

    pub fn finish(mut self) -> Result<Reading, String> {
        if let Some((_, name)) =
            self.columns.named().find(|(field, _)| !self.read_columns.contains_key(field))
        {
            let found = Vec::from_iter(self.read_columns.values().chain(&self.unread_columns));
            return Err(format!(
                "it has no column {}, only {}",
                quoted(name),
                first_of(&found, 4 * MAX_LISTED)
            ));
        }
        if self.messages == 0 {
            return Err(match self.remarks.skipped.last() {
                Some(line) if self.rows.is_empty() => {
                    format!("line {line}: neither this nor any other row has a time")
                }
                _ => "it has no messages".to_owned(),
            });
        }
        self.rows.sort_by_key(|row| row.us);
        self.check_span()?;
        self.review_columns();
        let start_us = self.rows[0].us.div_euclid(SECOND_US) * SECOND_US;
        let mut log = Log::default();
        log.rows.reserve_exact(self.rows.len());
        for TimedRow { us, row, .. } in &mut self.rows {
            row.at_us = us.abs_diff(start_us);
            log.rows.push(*row);
        }
        log.messages = self.messages;
        log.senders = self.read_columns.contains_key(&Field::Sender).then_some(self.senders.len() as u64);
        if self.read_columns.contains_key(&Field::Count) {
            log.resolution = Resolution::Counts;
        } else if self.rows.iter().all(|row| row.us % SECOND_US == 0) {
            log.resolution = Resolution::WholeSeconds;
        }
        set_spreads_and_length(&mut log);
        let summary = self.describe(&log);
        let doubts = self.remarks.doubts(log.rows.len());
        Ok(Reading { log: Arc::new(log), summary, doubts })
    }

    /// Checks what only all rows together show.
    fn review_columns(&mut self) {
        // The rows without a sender have the empty name.
        if self.senders.len() == 1 && self.remarks.missing_senders > 0 {
            self.remarks.missing_senders = 0;
            self.unread_columns.extend(self.read_columns.remove(&Field::Sender));
        }
        // The last count may only mark the end.
        let rows = &self.rows[..self.rows.len() - 1];
        let counts = || rows.iter().map(|timed| timed.row.count);
        if rows.len() >= MIN_RISING_COUNTS && counts().is_sorted() && counts().next() < counts().next_back() {
            self.remarks.rising_counts = self.read_columns.get(&Field::Count).cloned();
        }
    }

    fn check_span(&self) -> Result<(), String> {
        let first = &self.rows[0];
        let last = &self.rows[self.rows.len() - 1];
        let span_ms = last.us.abs_diff(first.us) / 1_000;
        let max_ms = TRAFFIC.duration_ms.range.end().unsigned_abs();
        let is_spreadsheet_day = |row: &TimedRow| SPREADSHEET_DAYS.contains(&(row.us / SECOND_US));
        let cause = if span_ms > max_ms {
            format!(
                "it is {} after line {}, but a log may last {}",
                simulated(span_ms),
                first.line,
                simulated(max_ms)
            )
        } else if first.us == last.us && self.read_columns.contains_key(&Field::Count) {
            "a count lasts until the next time, but there is none; add a last row with a count of 0"
                .to_owned()
        } else if self.form == Some(Form::AssumedSeconds)
            && is_spreadsheet_day(first)
            && is_spreadsheet_day(last)
        {
            "the times could be seconds, or the days of a spreadsheet; name the column time_s or time_days"
                .to_owned()
        } else {
            return Ok(());
        };
        Err(format!("line {}: {cause}", last.line))
    }

    fn describe(&self, log: &Log) -> String {
        let mut text = counted(log.rows.len() as u64, "row");
        let skipped = &self.remarks.skipped;
        text += &format!(", {} skipped", count(skipped.len() as u64));
        if !skipped.is_empty() {
            let missing = if self.server.is_some() { "request" } else { "time" };
            text += &format!(" (no {missing} in line {})", first_of(skipped, MAX_LISTED));
        }
        text += &format!(
            ". {} from {} in {}, at a mean of {}/s and a peak of {}/s.",
            counted(log.messages, "message"),
            log.senders
                .map_or_else(|| "the scenario's senders".to_owned(), |senders| counted(senders, "sender")),
            simulated(log.length_us / 1_000),
            measurement(per_s(log.messages, log.length_us)),
            measurement(peak_per_s(log)),
        );
        if let Some(server) = self.server {
            text += &format!(" It is a log of {}.", server.name);
        }
        let read = self.read_columns.iter().map(|(field, name)| format!("the {} from {name}", field.name()));
        text += &format!(" Took {}", Vec::from_iter(read).join(", "));
        if !self.unread_columns.is_empty() {
            text += &format!(", and ignored {}", first_of(&Vec::from_iter(&self.unread_columns), MAX_LISTED));
        }
        text += ".";
        if self.form == Some(Form::AssumedSeconds) {
            text += " The times have no unit, and are taken as seconds.";
        }
        text += match log.resolution {
            Resolution::Exact => "",
            Resolution::WholeSeconds => {
                " The times are whole seconds, so each is spread over its second at random."
            }
            Resolution::Counts => " Each count is spread at random until the next row.",
        };
        let has_nginx_time = NGINX_TIMES.iter().any(|name| quoted(name) == self.read_columns[&Field::Time]);
        if let Some(writer) = self.server.map_or(has_nginx_time.then_some("nginx"), |server| server.logs_end)
        {
            text += &format!(" {writer} logs the end of a request, which flattens a burst that was queued.");
        }
        text + &self.remarks.describe()
    }
}

fn set_spreads_and_length(log: &mut Log) {
    let second_us = SECOND_US.unsigned_abs();
    let mut moments = log.rows.chunk_by_mut(|one, next| one.at_us == next.at_us).peekable();
    let mut spread_us = if log.resolution == Resolution::WholeSeconds { second_us } else { 0 };
    while let Some(rows) = moments.next() {
        // The last count lasts as long as the one before it.
        if let (Resolution::Counts, Some(next)) = (log.resolution, moments.peek()) {
            spread_us = next[0].at_us - rows[0].at_us;
        }
        rows.iter_mut().for_each(|row| row.spread_us = spread_us);
        // A last count of 0 only marks the end.
        let lasts_us = if rows.iter().any(|row| row.count > 0) { spread_us.max(1) } else { 0 };
        log.length_us = (rows[0].at_us + lasts_us).next_multiple_of(second_us);
    }
}

/// The rate in the busiest second, or of the busiest count.
fn peak_per_s(log: &Log) -> f64 {
    let second_us = SECOND_US.unsigned_abs();
    let seconds = log.rows.chunk_by(|one, next| one.at_us / second_us == next.at_us / second_us);
    let rate =
        |rows: &[Row]| rows.iter().map(|row| per_s(row.count.into(), row.spread_us.max(second_us))).sum();
    seconds.map(rate).fold(0.0, f64::max)
}

fn per_s(messages: u64, us: u64) -> f64 {
    messages as f64 * SECOND_US as f64 / us as f64
}

fn quoted(text: &str) -> String {
    format!("`{:.80}`", text.escape_debug().to_string())
}

fn whole_number(text: &str, field: Field, unit: Unit) -> Result<u64, String> {
    if let Ok(number) = text.parse() {
        return Ok(number);
    }
    let plain = spellings::plain_number(text);
    // `1.000` may be one or a thousand.
    let is_ambiguous =
        plain.split_once('.').is_some_and(|(whole, fraction)| whole.len() <= 3 && fraction == "000");
    match unit.parse(&plain).map(u64::try_from) {
        Ok(Ok(number)) if !is_ambiguous => Ok(number),
        _ => Err(format!(
            "the {} {} is invalid: expected a whole number without separators",
            field.name(),
            quoted(text)
        )),
    }
}

fn read_class(text: &str) -> Result<Class, String> {
    Class::ALL.into_iter().find(|class| keywords::is_same(text, class.id())).ok_or_else(|| {
        let classes = Class::ALL.map(|class| class.id()).join(", ");
        format!(
            "the class {} is not one of {classes}; to ignore classes, set traffic.columns=class=",
            quoted(text)
        )
    })
}
