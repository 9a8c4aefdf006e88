//! The rule for lines of no known format: take the first timestamp, and the first address after it.

use super::columns::Field;
use super::remarks::{MAX_LISTED, Remarks};
use super::servers::{Server, without_port};
use super::time_format::TimeFormat;
use super::times::{self, Form};
use crate::input::logs::lines::Line;
use crate::input::logs::{offset_in, quoted, spellings};
use groundhog_reports::format::first_of;
use jiff::fmt::strtime::BrokenDownTime;
use regex_lite::{Regex, escape};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Range;

pub static ANY_SERVER: Server = Server {
    name: "lines in no known format",
    marks: &["first timestamp", "first address"],
    fields: &[(Field::Time, &["first timestamp"]), (Field::Sender, &["first address"])],
    logs_end: None,
};

const SEPARATORS: [char; 12] = [' ', '\t', '"', '\'', '[', ']', '(', ')', '<', '>', '|', ';'];

/// The most words before a clock that belong to it, as in `Sat Jan 31 2026`.
const MAX_DATE_WORDS: usize = 4;

/// The most words after a clock that belong to it, as in `PM UTC`.
const MAX_ZONE_WORDS: usize = 2;

/// A pattern that matches fewer lines than one in this many selects an exception, such as the start of the server.
const LINES_PER_MATCH: usize = 100;

struct Timestamp {
    span: Range<usize>,
    /// `None` for a date that is invalid or ambiguous.
    form: Option<Form>,
}

pub struct FreeText {
    /// That of most timestamps. A line with another one continues a message, as a stack trace does.
    form: Option<Form>,
    time_format: TimeFormat,
}

impl FreeText {
    pub fn new(sample: &[Line], format: &TimeFormat) -> Self {
        let forms = Vec::from_iter(sample.iter().filter_map(|line| timestamp(&line.text, format)?.form));
        let lines_with = |form: &Form| forms.iter().filter(|other| *other == form).count();
        Self { form: forms.iter().copied().max_by_key(lines_with), time_format: format.clone() }
    }

    /// The timestamp and the address of a line. The address is empty if it has none.
    pub fn values<'l>(&self, line: &'l str) -> Option<[&'l str; 2]> {
        let Timestamp { span, form } = timestamp(line, &self.time_format)?;
        if line.starts_with('#') || (form.is_some() && form != self.form) {
            return None;
        }
        let address = first_address(&line[span.end..]).or_else(|| first_address(&line[..span.start]));
        Some([&line[span], address.unwrap_or_default()])
    }

    /// Whether `line` records an event. A time with only numbers or cells beside it may be a count.
    pub fn is_event(&self, line: &str) -> bool {
        self.values(line).is_some_and(|[time, address]| {
            let rest = line.replacen(time, "", 1);
            let has_words = rest.split(' ').skip(1).any(|word| word.contains(char::is_alphabetic));
            !address.is_empty() || (has_words && !rest.starts_with([',', ';']))
        })
    }

    /// Warns if these lines seem to record different events, because different words precede their addresses.
    pub fn review(&self, lines: &[String], remarks: &mut Remarks) {
        let label_at_end = Regex::new(r"\b[a-zA-Z]+[ =:]+$").expect("it is valid");
        let mut labels = BTreeMap::<&str, usize>::new();
        let mut labelled = Vec::new();
        for line in lines {
            let Some([time, address]) = self.values(line) else { continue };
            let before = if address.is_empty() { "" } else { &line[..offset_in(line, address)] };
            let label = label_at_end.find(before).map(|label| label.as_str());
            *labels.entry(label.unwrap_or_default()).or_default() += 1;
            labelled.extend(label.map(|label| (time, label)));
        }
        let most_common = labelled.into_iter().min_by_key(|(_, label)| Reverse(labels[label]));
        let (Some((time, label)), 2..) = (most_common, labels.len()) else { return };
        let name = |label: &str| if label.is_empty() { "no label".to_owned() } else { quoted(label.trim()) };
        let shapes = Vec::from_iter(labels.iter().map(|(label, rows)| format!("{} in {rows}", name(label))));
        remarks.doubt(&format!(
            "The addresses come from lines of different shapes: they follow {} of the log's first lines. If only some \
             are messages, select them with traffic.pattern.",
            first_of(&shapes, MAX_LISTED),
        ));
        let time = Regex::new(r"\w+").expect("it is valid").replace_all(&escape(time), r"\w+").into_owned();
        let pattern = format!(r"(?<time>{time}).*\b{label}(?<sender>[\d.]{{6,}}\d|\S*:\S*:\S*)");
        let pattern = Vec::from_iter(pattern.split_whitespace()).join(r"\s+");
        let matches =
            self.try_pattern(&pattern, lines).filter(|matches| matches * LINES_PER_MATCH >= lines.len());
        remarks.tried_pattern = matches.map(|matches| (pattern, matches));
    }

    /// The number of `lines` that `pattern` matches, or `None` if it takes a wrong time or no address from one.
    fn try_pattern(&self, pattern: &str, lines: &[String]) -> Option<usize> {
        let pattern = Regex::new(pattern).ok()?;
        let mut matches = 0;
        for line in lines {
            let Some(found) = pattern.captures(line) else { continue };
            let [time, _] = self.values(line)?;
            if found["time"] != *time || found["sender"].parse::<IpAddr>().is_err() {
                return None;
            }
            matches += 1;
        }
        Some(matches)
    }
}

pub fn has_timestamp(line: &str) -> bool {
    first_timestamp(line).is_some()
}

/// The first timestamp in `format`.
fn timestamp(line: &str, format: &TimeFormat) -> Option<Timestamp> {
    let stated = |text: &str| {
        let (_, form) = format.read(text, None).ok()?;
        Some(Timestamp { span: span_of(text, line), form: Some(form) })
    };
    match format {
        TimeFormat::Detected => first_timestamp(line),
        TimeFormat::Unit(_) => first_timestamp(line).or_else(|| line.split(SEPARATORS).find_map(stated)),
        TimeFormat::Directives(directives) => line.char_indices().find_map(|(start, first)| {
            let (before, rest) = line.split_at(start);
            if first == ' ' || before.ends_with(|last: char| last.is_ascii_digit()) {
                return None;
            }
            stated(rest.get(..BrokenDownTime::parse_prefix(directives, rest).ok()?.1)?)
        }),
    }
}

fn span_of(word: &str, line: &str) -> Range<usize> {
    let start = offset_in(line, word);
    start..start + word.len()
}

fn first_timestamp(line: &str) -> Option<Timestamp> {
    let words = line.split(|next| next == '=' || SEPARATORS.contains(&next)).flat_map(cells);
    let mut words = words.map(|word| word.trim_end_matches([',', ':', '.'])).filter(|word| !word.is_empty());
    let mut starts = Vec::new();
    while let Some(word) = words.next() {
        if is_unix_time(word) {
            return Some(Timestamp { span: span_of(word, line), form: Some(Form::Absolute) });
        }
        starts.push(span_of(word, line).start);
        if !has_clock(word) {
            continue;
        }
        let zone = words.clone().take(MAX_ZONE_WORDS).take_while(|word| may_follow_clock(word));
        let ends = Vec::from_iter([word].into_iter().chain(zone).map(|word| span_of(word, line).end));
        let starts = &starts[starts.len().saturating_sub(1 + MAX_DATE_WORDS)..];
        if let Some(timestamp) = longest_timestamp(line, starts, &ends) {
            return Some(timestamp);
        }
    }
    None
}

/// Splits a word at its commas, except at one before the fraction of a second.
fn cells(word: &str) -> impl Iterator<Item = &str> + Clone {
    let has_fraction = word
        .split_once(',')
        .is_some_and(|(clock, after)| has_clock(clock) && after.len() >= 3 && spellings::is_digits(after));
    word.split(move |next| next == ',' && !has_fraction)
}

/// The last of `starts` and the first of `ends` are those of the word with the clock.
fn longest_timestamp(line: &str, starts: &[usize], ends: &[usize]) -> Option<Timestamp> {
    let mut spans = starts.iter().flat_map(|start| ends.iter().rev().map(|end| *start..*end));
    let found = spans.find_map(|span| {
        let (_, form) = times::parse(&line[span.clone()], None).ok()?;
        Some(Timestamp { span, form: Some(form) })
    })?;
    // Without its date, the days of a log would be folded into one.
    if let [.., date_start, clock_start] = *starts
        && found.form == Some(Form::TimeOfDay)
        && looks_like_date(line[date_start..clock_start].trim_end_matches([' ', ',']))
    {
        return Some(Timestamp { span: date_start..found.span.end, form: None });
    }
    Some(found)
}

fn looks_like_date(word: &str) -> bool {
    let parts = Vec::from_iter(word.split(['-', '/', '.']));
    parts.len() == 3
        && !parts[0].is_empty()
        && spellings::is_digits(parts[0])
        && spellings::is_digits(parts[2])
}

fn has_clock(word: &str) -> bool {
    word.as_bytes().windows(4).any(|text| matches!(text, [b'0'..=b'9', b':', b'0'..=b'5', b'0'..=b'9']))
}

/// Whether `word` could be a zone, a year or `PM`.
fn may_follow_clock(word: &str) -> bool {
    let offset = word.trim_start_matches("GMT").trim_start_matches("UTC");
    let is_offset = offset.starts_with(['+', '-']) && offset.len() >= "+01".len();
    let is_year = word.len() == 4 && word.starts_with("20");
    is_offset || is_year || times::is_zone(word) || ["AM", "PM"].contains(&word)
}

/// Whether `word` is a Unix time from 2001 to 2065, in seconds to nanoseconds.
pub fn is_unix_time(word: &str) -> bool {
    let (whole, fraction) = word.split_once('.').unwrap_or((word, ""));
    [10, 13, 16, 19].contains(&whole.len())
        && whole.starts_with(['1', '2'])
        && spellings::is_digits(whole)
        && spellings::is_digits(fraction)
}

/// Only a whole word is an address, so that neither a path nor `Chrome/120.0.0.0` is one.
fn first_address(text: &str) -> Option<&str> {
    text.split(|next| next == ',' || SEPARATORS.contains(&next)).find_map(|word| {
        let value =
            word.split_once('=').filter(|(name, _)| !name.contains(['/', '?'])).map(|(_, value)| value);
        address(value.unwrap_or(word))
    })
}

/// The IP address that `word` is, without its port.
pub fn address(word: &str) -> Option<&str> {
    let word = word.trim_end_matches([':', '.']);
    // Java writes `/ADDRESS:PORT`, BIND `ADDRESS#PORT`, and tcpdump `ADDRESS.PORT`.
    let hosts = [
        Some(word),
        without_port(word.trim_start_matches('/')),
        word.rsplit_once(['#', '.']).filter(|(_, port)| spellings::is_digits(port)).map(|(host, _)| host),
    ];
    // `add::face` is more likely the name of a module.
    let is_address =
        |host: &&str| host.parse::<IpAddr>().is_ok() && host.contains(|next: char| next.is_ascii_digit());
    hosts.into_iter().flatten().find(is_address)
}
