//! Collects the rows of a traffic log into a [`Log`], and describes what was read.

use super::Reading;
use super::columns::{AMOUNT_ADVICE, Columns, Field, Layout, NamedRow, is_value};
use super::hidden_load;
use super::period::{self, Period};
use super::remarks::{MAX_LISTED, MIN_RISING_COUNTS, PATTERN_ADVICE, Remarks};
use super::servers::{NGINX_TIMES, Server};
use super::spreads;
use super::time_format::{TIME_ADVICE, TimeFormat};
use super::times::{self, DAY_US, Form, HOUR_US, SECOND_US};
use crate::input::logs::{keywords, quoted, spellings};
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::traffic::MAX_MESSAGES;
use groundhog_core::plan::traffic::log::{Log, MAX_SENDERS, Resolution, Row};
use groundhog_core::quantity::Unit;
use groundhog_core::words::{count, counted};
use groundhog_engine::identity::signing::sha256;
use groundhog_engine::streams::key::Class;
use groundhog_reports::format::{first_of, measurement, simulated};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;

const LEAP_YEAR_US: i64 = 366 * DAY_US;

/// A spreadsheet stores the dates from 2000 to 2050 as these numbers of days.
const SPREADSHEET_DAYS: Range<i64> = 36_526..54_789;

/// This many messages may lack a sender, or in a large log one in `MESSAGES_PER_MISSING_SENDER`.
const FEW_MESSAGES: u64 = 5;
const MESSAGES_PER_MISSING_SENDER: u64 = 1_000;

/// A row whose time is not yet relative to the start of the log.
pub struct TimedRow {
    pub us: i64,
    pub line: usize,
    pub row: Row,
}

/// Turns amounts with fractions into whole messages, and carries each rest over to the next one.
#[derive(Default)]
struct Rounding {
    rest: f64,
}

impl Rounding {
    fn messages(&mut self, amount: f64) -> u64 {
        let messages = (amount + self.rest).round().max(0.0);
        self.rest += amount - messages;
        messages as u64
    }
}

#[derive(Default)]
pub struct Arrivals {
    pub columns: Columns,
    pub remarks: Remarks,
    server: Option<&'static Server>,
    /// The names of the current row's values, and what they imply.
    names: Vec<String>,
    layout: Layout,
    unit_us: Option<f64>,
    /// The bytes in the unit of a size that has no suffix, if its column names one.
    size_unit: Option<i128>,
    /// The column that each field was first read from.
    read_columns: BTreeMap<Field, String>,
    unread_columns: BTreeSet<String>,
    /// The ignored columns that could be a number of messages.
    numeric_columns: Vec<String>,
    form: Option<Form>,
    /// The text of the previous time, and its value. Many rows of a busy log share it.
    last_time: Option<(String, (i64, Form))>,
    /// What was taken from the first row. The rest of it may hold a secret.
    example: String,
    /// The smallest unit in which a time is written, if that is a minute or more.
    coarse_unit_us: Option<i64>,
    period: Period,
    /// The times of the period, once the first row has given their form.
    selected_us: Range<i64>,
    /// By the hashes of their names, which may be long.
    senders: BTreeMap<u128, u32>,
    /// The messages and the start of the name of each sender, by its number.
    sent: Vec<(u64, String)>,
    /// Also those outside the period, which show how long the counts inside it last.
    rows: Vec<TimedRow>,
    messages: u64,
    rounding: Rounding,
    /// If the log has rates: that of each row, by its line. Their counts are known only once their intervals are.
    rates_per_s: BTreeMap<usize, f64>,
}

impl Arrivals {
    pub fn new(columns: Columns, period: Period, server: Option<&'static Server>) -> Self {
        Self { columns, period, server, ..Self::default() }
    }

    /// Chooses the columns from the first rows.
    pub fn learn_columns(&mut self, rows: &[NamedRow<'_>]) -> Result<(), String> {
        match self.server {
            Some(server) => self.columns.adopt(server, rows),
            None => {
                self.remarks.row_counter = self.columns.learn(rows).map(|name| quoted(&name));
                if !self.columns.has_stated_amount {
                    self.numeric_columns = hidden_load::numeric_columns(&self.columns, rows);
                }
                hidden_load::check_sizes(&self.columns, rows)?;
            }
        }
        Ok(())
    }

    /// Names the values of the following rows.
    pub fn set_names(&mut self, names: &[String]) -> Result<(), String> {
        if self.names == names {
            return Ok(());
        }
        self.names = names.to_vec();
        self.layout = self.columns.layout(names)?;
        self.size_unit = self.layout.get(&Field::Size).map(|index| hidden_load::size_unit(&names[*index]));
        let Some(time_index) = self.layout.get(&Field::Time) else { return Ok(()) };
        self.last_time = None;
        self.unit_us = match self.columns.time_format {
            TimeFormat::Unit(unit_us) => Some(unit_us),
            _ => times::unit_of(&names[*time_index]),
        };
        for (index, name) in names.iter().enumerate() {
            let label = || if name.is_empty() { format!("`column {}`", index + 1) } else { quoted(name) };
            match self.layout.iter().find(|(_, column)| **column == index) {
                Some((field, _)) => _ = self.read_columns.entry(*field).or_insert_with(label),
                None if name.is_empty() => {}
                None => _ = self.unread_columns.insert(quoted(name)),
            }
        }
        Ok(())
    }

    pub const fn has_rows(&self) -> bool {
        !self.rows.is_empty()
    }

    /// Adds a row, or skips it if it has no time.
    pub fn add(&mut self, line: usize, values: &[String]) -> Result<(), String> {
        let value = |field| {
            let text = values.get(*self.layout.get(&field)?)?.as_str();
            is_value(text).then_some(text)
        };
        let [time, date, sender, size, class, amount, rate] = Field::ALL.map(value);
        let Some(us) = time.map_or(Ok(None), |time| self.read_time(time, date))? else {
            self.remarks.skipped.push(line);
            return Ok(());
        };
        let messages = match (amount, rate) {
            (Some(text), _) => self.read_count(text)?,
            (None, Some(text)) => {
                let per_s =
                    decimal_number(text).ok_or_else(|| invalid_number(text, Field::Rate, "a number"))?;
                self.rates_per_s.insert(line, per_s);
                // One message stands in for those of the interval.
                u64::from(per_s > 0.0)
            }
            // A dashboard leaves the count of an idle interval empty.
            (None, None) if self.has_amounts() => {
                self.remarks.missing_counts += 1;
                0
            }
            (None, None) => 1,
        };
        let mut row = Row::default();
        row.count = u32::try_from(messages).unwrap_or(u32::MAX);
        if !self.selected_us.contains(&us) {
            self.rows.push(TimedRow { us, line, row });
            return Ok(());
        }
        self.count_messages(messages)?;
        if messages > 0 {
            if sender.is_none() {
                self.remarks.missing_senders += messages;
            }
            row.set_sender_number(self.sender_number(sender.unwrap_or_default())?);
            self.sent[row.sender_number() as usize].0 += messages;
            row.class = class.map(read_class).transpose()?;
            row.bytes = size.map(|text| self.read_size(text)).transpose()?;
            self.remarks.missing_sizes += u64::from(size.is_none() && self.layout.contains_key(&Field::Size));
        }
        let form = self.form.expect("a time was read");
        if self.example.is_empty() {
            let [time, sender] = [time, sender].map(|value| value.map_or("none".to_owned(), quoted));
            let time = format!("{time}, read as {}", times::format(us, form));
            self.example = format!("  line      {line}\n  time      {time}\n  sender    {sender}\n");
        }
        // A curve of counts may start at any hour of its day.
        let is_curve = form == Form::TimeOfDay && amount.or(rate).is_some();
        let is_local = matches!(form, Form::WithoutZone | Form::WithoutYear | Form::TimeOfDay) && !is_curve;
        if is_local && let Some(previous) = self.rows.last() {
            self.remarks.step(line, us - previous.us);
        }
        self.rows.push(TimedRow { us, line, row });
        Ok(())
    }

    /// Whether the current row has a column for a count or a rate.
    fn has_amounts(&self) -> bool {
        self.layout.contains_key(&Field::Count) || self.layout.contains_key(&Field::Rate)
    }

    /// The column that the counts or the rates were read from.
    fn amount_column(&self) -> Option<&String> {
        self.read_columns.get(&Field::Count).or_else(|| self.read_columns.get(&Field::Rate))
    }

    fn count_messages(&mut self, messages: u64) -> Result<(), String> {
        self.messages = self.messages.saturating_add(messages);
        if self.messages > MAX_MESSAGES {
            return Err(format!(
                "a log may have {} messages; select its busiest part with traffic.period",
                count(MAX_MESSAGES)
            ));
        }
        Ok(())
    }

    /// A count with a fraction may be a rate, so only the user can say that it is none.
    fn read_count(&mut self, text: &str) -> Result<u64, String> {
        whole_number(text, Field::Count, Unit::Count).or_else(|error| match decimal_number(text) {
            Some(_) if may_be_grouped(text) => Err(error),
            Some(amount) if self.columns.has_stated_amount => Ok(self.rounding.messages(amount)),
            Some(_) => Err(format!(
                "the count {} has a fraction, and so may be a rate; {AMOUNT_ADVICE}",
                quoted(text)
            )),
            None => Err(error),
        })
    }

    /// Gives each row with a rate the messages of its interval.
    fn apply_rates(&mut self) -> Result<(), String> {
        let mut total = 0_u64;
        self.sent.iter_mut().for_each(|(messages, _)| *messages = 0);
        let mut rounding_by_sender = BTreeMap::<u32, Rounding>::new();
        for TimedRow { us, line, row } in &mut self.rows {
            if row.count == 0 || !self.selected_us.contains(us) {
                continue;
            }
            let amount = self.rates_per_s[line] * row.spread_us as f64 / SECOND_US as f64;
            let messages = rounding_by_sender.entry(row.sender_number()).or_default().messages(amount);
            row.count = u32::try_from(messages).unwrap_or(u32::MAX);
            self.sent[row.sender_number() as usize].0 += u64::from(row.count);
            total += u64::from(row.count);
        }
        self.messages = 0;
        self.count_messages(total)
    }

    /// `None` for other text, such as a comment or the label of a total.
    fn read_time(&mut self, text: &str, date: Option<&str>) -> Result<Option<i64>, String> {
        let invalid = |text: &str, cause: &str| {
            format!("the time {} is invalid: {cause}; {TIME_ADVICE}, or traffic.pattern", quoted(text))
        };
        let text = match (date, &self.columns.time_format) {
            (Some(date), TimeFormat::Directives(_)) => &format!("{date} {text}"),
            _ => text,
        };
        let time = match self.last_time.take() {
            Some((last, time)) if last == text => Ok(time),
            _ => self.columns.time_format.read(text, self.unit_us),
        };
        let (mut us, mut form) = match time {
            Ok(time) => time,
            Err(cause) if text.starts_with(|first: char| first.is_ascii_digit()) => {
                return Err(invalid(text, &cause));
            }
            Err(_) => return Ok(None),
        };
        self.last_time = Some((text.to_owned(), (us, form)));
        if let (Some(date), Form::TimeOfDay | Form::Elapsed) = (date, form) {
            let (day_us, day_form) =
                times::parse(date, times::unit_of("day")).map_err(|cause| invalid(date, cause))?;
            us += day_us;
            form = day_form;
        }
        if self.form.is_none() {
            self.selected_us = self.period.range(form, self.unit_us)?;
            self.coarse_unit_us = Some(DAY_US);
        }
        if self.coarse_unit_us.is_some() {
            self.coarse_unit_us = self.coarse_unit_us.min(times::coarse_unit_us(text, self.unit_us));
        }
        if self.unit_us.is_some_and(|unit_us| unit_us < SECOND_US as f64) {
            let is_grouped = |(whole, fraction): (&str, &str)| whole != "0" && fraction.len() == 3;
            self.remarks.has_grouped_time |= text.split_once('.').is_some_and(is_grouped);
        }
        let first_form = *self.form.get_or_insert(form);
        if form != first_form {
            return Err(invalid(
                text,
                &format!("it is {}, but the first is {}", form.describe(), first_form.describe()),
            ));
        }
        if let (Form::WithoutYear, Some(first)) = (form, self.rows.first()) {
            // Take the year that is nearest to the first row, because a log can span New Year.
            us += (first.us - us + LEAP_YEAR_US / 2).div_euclid(LEAP_YEAR_US) * LEAP_YEAR_US;
        }
        let wraps = self.rows.last().is_some_and(|previous| previous.us - us > 22 * HOUR_US);
        // A curve of counts describes a day, whichever hour it starts with.
        if form == Form::TimeOfDay && wraps && !self.has_amounts() {
            return Err(invalid(text, "it may be on the next day, so it needs its date"));
        }
        Ok(Some(us))
    }

    fn sender_number(&mut self, name: &str) -> Result<u32, String> {
        let hash =
            u128::from_le_bytes(*sha256(&[name.as_bytes()]).first_chunk().expect("a hash has 32 bytes"));
        let next_number = self.senders.len() as u32;
        let number = *self.senders.entry(hash).or_insert(next_number);
        if number == next_number {
            self.sent.push((0, format!("{name:.80}")));
        }
        if u64::from(number) == MAX_SENDERS {
            return Err(format!(
                "a log may have {} senders; select a part with traffic.period, or ignore its senders with traffic.columns=sender=",
                count(MAX_SENDERS)
            ));
        }
        Ok(number)
    }

    fn read_size(&mut self, text: &str) -> Result<u32, String> {
        let bytes = match (self.size_unit, decimal_number(text)) {
            (Some(unit @ 2..), Some(number)) => (number * unit as f64).round() as u64,
            _ => whole_number(text, Field::Size, Unit::Bytes(1))?,
        };
        let max_bytes = TRAFFIC.bytes.range.end().unsigned_abs();
        if bytes > max_bytes {
            return Err(format!(
                "a message may have {} bytes, but this one has {}; ignore the sizes with traffic.columns=size=",
                count(max_bytes),
                count(bytes)
            ));
        }
        self.remarks.zero_sizes += u64::from(bytes == 0);
        Ok(bytes.max(1) as u32)
    }

    pub fn finish(mut self) -> Result<Reading, String> {
        if let Some((_, name)) =
            self.columns.named().find(|(field, _)| !self.read_columns.contains_key(field))
        {
            let found = Vec::from_iter(self.read_columns.values().chain(&self.unread_columns));
            return Err(format!(
                "it has no column {}, only {}; correct traffic.columns, or {PATTERN_ADVICE}",
                quoted(name),
                first_of(&found, 4 * MAX_LISTED)
            ));
        }
        let Some(form) = self.form else {
            return Err(match self.remarks.skipped.last() {
                Some(line) => format!(
                    "line {line}: neither this nor any other row has a time; check traffic.columns, \
                     traffic.pattern and traffic.time_format"
                ),
                None => "it has no messages".to_owned(),
            });
        };
        self.rows.sort_by_key(|row| row.us);
        let has_counts = self.amount_column().is_some();
        if has_counts {
            spreads::spread_counts(&mut self.rows, form, &self.selected_us, &mut self.remarks);
        }
        if self.read_columns.contains_key(&Field::Rate)
            && self.rows.iter().all(|timed| timed.row.spread_us > 0)
        {
            self.apply_rates()?;
        }
        self.select_period(form)?;
        self.check_span(form)?;
        if !has_counts {
            hidden_load::check_intervals(&self.rows, &self.numeric_columns)?;
        }
        self.review_columns(form);
        self.review_senders();
        self.review_ports();
        let mut log = Log::default();
        log.resolution = if has_counts {
            Resolution::Counts
        } else {
            // A server does not round its times, and elapsed ones are often generated.
            let may_be_rounded =
                self.server.is_none() && !matches!(form, Form::Elapsed | Form::AssumedSeconds);
            spreads::spread_messages(&mut self.rows, self.coarse_unit_us, may_be_rounded, &mut self.remarks)
        };
        let start_us = self.rows[0].us.div_euclid(SECOND_US) * SECOND_US;
        log.rows.reserve_exact(self.rows.len());
        for TimedRow { us, row, .. } in &mut self.rows {
            row.at_us = us.abs_diff(start_us);
            log.rows.push(*row);
        }
        log.messages = self.messages;
        log.senders = self.read_columns.contains_key(&Field::Sender).then_some(self.senders.len() as u64);
        log.length_us = length_us(&log.rows);
        let summary = self.describe(&log, form);
        let doubts = self.remarks.doubts(log.rows.len(), !self.columns.pattern.is_empty());
        Ok(Reading { example: self.into_example(), log: Arc::new(log), summary, doubts })
    }

    fn into_example(mut self) -> String {
        if self.read_columns.contains_key(&Field::Sender) {
            self.sent.sort_by_key(|(messages, _)| Reverse(*messages));
            let describe = |(sent, name): &(u64, String)| format!("{} with {}", quoted(name), count(*sent));
            let busiest = Vec::from_iter(self.sent.iter().take(3).map(describe));
            self.example += &format!("  busiest   {}\n", busiest.join(", "));
        }
        if let Some((pattern, matches)) = &self.remarks.tried_pattern {
            let matches = counted(*matches as u64, "line");
            self.example +=
                &format!("  pattern   '{pattern}'\n            matches {matches} at the start of the log\n");
        }
        let has_columns = self.server.is_none() && self.columns.pattern.is_empty();
        let advice = if has_columns { "set traffic.columns=time=NAME,sender=NAME" } else { PATTERN_ADVICE };
        format!("{}  if wrong  {advice},\n            or {TIME_ADVICE}\n", self.example)
    }

    fn select_period(&mut self, form: Form) -> Result<(), String> {
        if self.messages == 0 && self.period == Period::default() {
            return Err("it has no messages".to_owned());
        }
        if self.messages == 0 {
            let covered = period::covering(&self.rows, form);
            return Err(format!("it has no messages in traffic.period; its times are {covered}"));
        }
        let all_rows = self.rows.len();
        self.rows.retain(|row| self.selected_us.contains(&row.us));
        self.remarks.rows_outside_period = all_rows - self.rows.len();
        Ok(())
    }

    /// Ports can tell apart the peers on one host, or only the connections of one client. Only the user knows which.
    fn review_ports(&mut self) {
        let is_named = self.columns.named().any(|(field, _)| field == Field::Sender);
        let addresses = self.sent.iter().filter_map(|(_, name)| name.parse::<SocketAddr>().ok());
        let mut hosts = Vec::from_iter(addresses.map(|address| address.ip()));
        hosts.sort_unstable();
        if !is_named
            && self.columns.pattern.is_empty()
            && let Some([host, _]) = hosts.array_windows().find(|[host, next]| host == next)
        {
            self.remarks.doubt(&format!(
                "Each port of {host} counts as a sender. If that is right, name the column with \
                 traffic.columns=sender=NAME. If not, leave out the port with traffic.pattern."
            ));
        }
    }

    /// Checks what only all rows together show.
    fn review_columns(&mut self, form: Form) {
        let span_us = self.rows[self.rows.len() - 1].us - self.rows[0].us;
        if form == Form::AssumedSeconds && span_us > HOUR_US {
            let [assumed, other] = [span_us, span_us / 1_000].map(spreads::duration);
            self.remarks.doubt(&format!(
                "The log's times have no unit. It lasts {assumed} with traffic.time_format=s, which was assumed, and \
                 {other} with traffic.time_format=ms."
            ));
        }
        let has_stated_unit = self.columns.time_format != TimeFormat::Detected;
        if self.remarks.has_grouped_time && !has_stated_unit && self.rows.iter().all(|row| row.us < SECOND_US)
        {
            self.remarks.doubt(
                "The log lasts less than a second. If the points in its times separate thousands, remove them. If not, \
                 state their unit with traffic.time_format.",
            );
        }
        // The last count may only mark the end.
        let rows = &self.rows[..self.rows.len() - 1];
        let counts = || rows.iter().map(|timed| timed.row.count);
        if rows.len() >= MIN_RISING_COUNTS && counts().is_sorted() && counts().next() < counts().next_back() {
            let column = self.read_columns.get(&Field::Count).cloned();
            if self.columns.has_stated_amount {
                self.remarks.stated_rising_counts = column;
            } else {
                self.remarks.rising_counts = column;
            }
        }
    }

    /// Forgets all senders if more than a few messages have none, because those could come from any number of them.
    fn review_senders(&mut self) {
        let missing = self.remarks.missing_senders;
        if missing <= FEW_MESSAGES.max(self.messages / MESSAGES_PER_MISSING_SENDER)
            && 2 * missing < self.messages
        {
            return;
        }
        self.remarks.missing_senders = 0;
        let Some(column) = self.read_columns.remove(&Field::Sender) else { return };
        self.unread_columns.insert(column);
        self.remarks.unknown_senders = Some(missing);
        for timed in &mut self.rows {
            timed.row.set_sender_number(0);
        }
    }

    fn check_span(&mut self, form: Form) -> Result<(), String> {
        let first = &self.rows[0];
        let last = &self.rows[self.rows.len() - 1];
        let span_ms = last.us.abs_diff(first.us) / 1_000;
        let max_ms = TRAFFIC.duration_ms.range.end().unsigned_abs();
        let strays = period::advice_on_strays(&self.rows, form);
        let cause = if span_ms > max_ms {
            format!(
                "it is {} after line {}, but a log may last {}. {}",
                simulated(span_ms),
                first.line,
                simulated(max_ms),
                strays.as_deref().unwrap_or("Set traffic.period=FROM..TO, or correct traffic.time_format")
            )
        } else if last.row.spread_us == 0 && self.amount_column().is_some() {
            "a count lasts until the next time, but there is none; add a last row with a count of 0, or set traffic.columns=count="
                .to_owned()
        } else if let Some(unit) = self.unit_unless_spreadsheet_days(form) {
            format!(
                "the times could be {unit}, or the days of a spreadsheet; set traffic.time_format to {unit} or days"
            )
        } else {
            if let Some(advice) = strays {
                self.remarks.doubt(&format!("{advice}."));
            }
            return Ok(());
        };
        Err(format!("line {}: {cause}", last.line))
    }

    /// The unit that the times were read in, if they could also be the dates of a spreadsheet.
    fn unit_unless_spreadsheet_days(&self, form: Form) -> Option<&'static str> {
        let column = self.read_columns[&Field::Time].trim_matches('`');
        let unit = match form {
            _ if self.columns.time_format != TimeFormat::Detected => return None,
            Form::AssumedSeconds => "seconds",
            // Such a column often holds dates, and whole numbers otherwise.
            Form::Elapsed if self.coarse_unit_us.is_none() && keywords::is_same(column, "minute") => {
                "minutes"
            }
            Form::Elapsed if self.coarse_unit_us.is_none() && keywords::is_same(column, "hour") => "hours",
            _ => return None,
        };
        let unit_us = times::unit_of(unit)? as i64;
        self.rows.iter().all(|row| SPREADSHEET_DAYS.contains(&(row.us / unit_us))).then_some(unit)
    }

    fn describe(&self, log: &Log, form: Form) -> String {
        let mut text = counted(log.rows.len() as u64, "row");
        let skipped = &self.remarks.skipped;
        text += &format!(", {} skipped", count(skipped.len() as u64));
        if !skipped.is_empty() {
            let missing = if self.server.is_some() { "request" } else { "time" };
            let missing = if self.columns.pattern.is_empty() { missing } else { "match with a time" };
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
        if self.period != Period::default() {
            let outside = counted(self.remarks.rows_outside_period as u64, "row");
            let [first, last] =
                [0, self.rows.len() - 1].map(|index| times::format(self.rows[index].us, form));
            text += &format!(
                " Left out {outside} outside traffic.period, and kept those from {first} to {last}."
            );
        }
        text += match form {
            Form::AssumedSeconds => " The times have no unit, and are taken as seconds.",
            Form::TimeOfDay => " The times have no date, and are taken as those of one day.",
            Form::WithoutYear => " The dates have no year, and are taken as those of a leap year.",
            _ => "",
        };
        let step = spreads::duration(log.rows[0].spread_us.cast_signed());
        let rounded =
            format!(" The times are in steps of {step}, so each is spread over its step at random.");
        text += match log.resolution {
            Resolution::Exact => "",
            Resolution::WholeSeconds => {
                " The times are whole seconds, so each is spread over its second at random."
            }
            Resolution::Counts if self.amount_column().is_none() => &rounded,
            Resolution::Counts if self.remarks.omits_intervals => {
                " Each count is spread at random over its interval."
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

/// The end of the last row, in whole seconds.
fn length_us(rows: &[Row]) -> u64 {
    // A last count of 0 only marks the end.
    let end_us = |row: &Row| row.at_us + if row.count > 0 { row.spread_us.max(1) } else { 0 };
    rows.iter().map(end_us).max().unwrap_or(0).next_multiple_of(SECOND_US.unsigned_abs())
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
        _ => Err(invalid_number(text, field, "a whole number")),
    }
}

fn decimal_number(text: &str) -> Option<f64> {
    spellings::plain_number(text).parse().ok().filter(|number: &f64| number.is_finite() && *number >= 0.0)
}

/// Whether the point in a count such as `1.250` may separate thousands.
fn may_be_grouped(text: &str) -> bool {
    text.split_once('.')
        .is_some_and(|(whole, fraction)| whole != "0" && whole.len() <= 3 && fraction.len() == 3)
}

fn invalid_number(text: &str, field: Field, expected: &str) -> String {
    format!(
        "the {0} {1} is invalid: expected {expected} without separators; to ignore it, set traffic.columns={0}=",
        field.name(),
        quoted(text)
    )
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
