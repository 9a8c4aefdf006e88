//! Reads the times of a traffic log. Only their differences matter, so unlike `judge` it needs no time zone.

use crate::input::logs::{keywords, spellings};
use groundhog_core::quantity::Unit;
use jiff::Timestamp;
use jiff::civil::{DateTime, Time};
use jiff::tz::Offset;

pub const SECOND_US: i64 = 1_000_000;
pub const MINUTE_US: i64 = 60 * SECOND_US;
pub const HOUR_US: i64 = 60 * MINUTE_US;
pub const DAY_US: i64 = 24 * HOUR_US;

/// The year of a date that has none.
pub const LEAP_YEAR: i16 = 2000;

/// The ways in which a column's name gives its unit, and that unit in microseconds.
const UNITS: [(&[&str], f64); 7] = [
    (&["nanoseconds", "ns", "nanos"], 1e-3),
    (&["microseconds", "us", "micros"], 1.0),
    (&["milliseconds", "ms", "millis"], 1e3),
    (&["seconds", "s", "sec", "secs", "second"], 1e6),
    (&["minutes", "min", "minute"], 60e6),
    (&["hours", "h", "hour"], 3_600e6),
    (&["days", "day"], 86_400e6),
];

/// A number without a unit has the first of [`UNITS`] in which it is a Unix time after 1973.
const MIN_UNIX_US: f64 = 1e14;

/// Larger times would overflow when they are subtracted.
const MAX_US: f64 = 1e18;

const UNIX_TIME_DIGITS: usize = 10;

const CLOCK_FORMATS: [&str; 4] = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S%.f %p", "%I:%M %p"];

const DATE_FORMATS: [&str; 10] = [
    "%Y-%m-%d",
    "%Y/%m/%d",
    "%d.%m.%Y",
    "%d/%m/%Y",
    "%m/%d/%Y",
    "%d-%b-%Y",
    "%d/%b/%Y",
    "%d %b %Y",
    "%b %d, %Y",
    "%B %d, %Y",
];

/// Abbreviations of zones, as databases write them, and their hours east of UTC. Only differences matter, so
/// it does no harm that China also uses `CST`.
const ZONES: [(&str, i64); 20] = [
    ("UTC", 0),
    ("GMT", 0),
    ("BST", 1),
    ("WET", 0),
    ("WEST", 1),
    ("CET", 1),
    ("CEST", 2),
    ("EET", 2),
    ("EEST", 3),
    ("JST", 9),
    ("AEST", 10),
    ("AEDT", 11),
    ("EST", -5),
    ("EDT", -4),
    ("CST", -6),
    ("CDT", -5),
    ("MST", -7),
    ("MDT", -6),
    ("PST", -8),
    ("PDT", -7),
];

/// The form of a time. Times of different forms cannot be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    Absolute,
    WithoutZone,
    /// As syslog writes it. It is placed in a leap year, in which every date exists.
    WithoutYear,
    TimeOfDay,
    /// From an unknown start, in a unit that the file gives.
    Elapsed,
    /// A small number without a unit.
    AssumedSeconds,
}

impl Form {
    pub const fn describe(self) -> &'static str {
        match self {
            Self::Absolute => "a Unix time or a date with a zone",
            Self::WithoutZone => "a date without a zone",
            Self::WithoutYear => "a date without a year",
            Self::TimeOfDay => "a time of day",
            Self::Elapsed => "an elapsed time",
            Self::AssumedSeconds => "a number without a unit",
        }
    }
}

/// Splits a name such as `time_ms`, `timeMs` or `time (ms)` into its start and its unit in microseconds.
fn split_unit(column: &str) -> Option<(&str, f64)> {
    let column = column.trim_end_matches([')', ']']);
    let after_separator = column.rfind(['_', '-', ' ', '.', '(', '[']).map_or(0, |index| index + 1);
    [Some(after_separator), column.rfind(char::is_uppercase)].into_iter().flatten().find_map(|start| {
        let (stem, suffix) = column.split_at(start);
        let (_, unit_us) = UNITS.iter().find(|(names, _)| keywords::find(suffix, names).is_some())?;
        Some((stem, *unit_us))
    })
}

pub fn is_name_with_unit(column: &str, name: &str) -> bool {
    split_unit(column).is_some_and(|(stem, _)| keywords::is_same(stem, name))
}

/// The unit that a column's name gives, in microseconds.
pub fn unit_of(column: &str) -> Option<f64> {
    split_unit(column).map(|(_, unit_us)| unit_us)
}

/// A time in microseconds, with its form. `unit_us` is that of its column.
pub fn parse(text: &str, unit_us: Option<f64>) -> Result<(i64, Form), &'static str> {
    // This is only faster than the general case below. A compact date has more digits.
    if let Ok(number @ ..10_000_000_000_000) = text.parse::<u64>() {
        return from_number(number as f64, unit_us);
    }
    let text = text.trim_matches(['[', ']']);
    // Java and JavaScript append the name of the zone to its offset, as in `+01:00[Europe/Paris]`.
    let text = text.split_once('[').filter(|(time, _)| !time.ends_with(' ')).map_or(text, |(time, _)| time);
    let is_compact_date = text.len() == "YYYYMMDDhhmmss".len() && text.starts_with("20") && unit_us.is_none();
    if is_compact_date && let Ok(time) = DateTime::strptime("%Y%m%d%H%M%S", text) {
        return without_zone(time);
    }
    if !text.contains(':') {
        if spellings::has_lost_digits(text, UNIX_TIME_DIGITS) {
            return Err("it has lost digits, as in a spreadsheet; use the original log");
        }
        if let Ok(number) = text.parse().or_else(|_| spellings::plain_number(text).parse()) {
            return from_number(number, unit_us);
        }
        if let Ok(ns) = Unit::Time(1).parse(text) {
            return from_number(ns as f64, unit_of("ns"));
        }
    }
    // This is only faster than the general case below.
    if let Ok(time) = DateTime::strptime("%F %T%.f", text) {
        return without_zone(time);
    }
    if let Some(time) = spellings::time(text) {
        return Ok((time.as_microsecond(), Form::Absolute));
    }
    if let Some(time) = time_of_day(text) {
        return Ok(since_midnight(time));
    }
    if let Some((local, zone)) = text.rsplit_once(' ')
        && let Some((_, hours)) = ZONES.iter().find(|(name, _)| *name == zone)
    {
        let (us, _) = local_date(local)?;
        return Ok((us - hours * 3_600 * SECOND_US, Form::Absolute));
    }
    if let Ok(time) = DateTime::strptime("%a %b %d %T%.f %Y", text) {
        return without_zone(time);
    }
    // glog and klog write the level, the month and the day as one word, such as `I0131`.
    let (format, date) = match text.strip_prefix(['I', 'W', 'E', 'F']) {
        Some(date) if date.split(' ').next().is_some_and(|word| word.len() == 4) => ("%Y %m%d %T%.f", date),
        _ => ("%Y %b %d %T%.f", text),
    };
    if let Ok(time) = DateTime::strptime(format, format!("{LEAP_YEAR} {date}")) {
        return without_zone(time).map(|(us, _)| (us, Form::WithoutYear));
    }
    local_date(text)
}

pub fn since_midnight(time: Time) -> (i64, Form) {
    (time.duration_since(Time::midnight()).as_micros() as i64, Form::TimeOfDay)
}

/// The second of a time, as [`parse`] reads it.
pub fn format(us: i64, form: Form) -> String {
    let seconds = us.div_euclid(SECOND_US);
    let pattern = match form {
        Form::Absolute => "%FT%TZ",
        Form::WithoutZone => "%FT%T",
        Form::WithoutYear => "%b %d %T",
        Form::TimeOfDay => "%T",
        Form::Elapsed | Form::AssumedSeconds => return format!("{seconds}s"),
    };
    Timestamp::from_second(seconds)
        .map_or_else(|_| seconds.to_string(), |time| time.strftime(pattern).to_string())
}

/// The smallest unit that a valid time is written in, if that is a minute or more. `unit_us` is that of its column.
pub fn coarse_unit_us(text: &str, unit_us: Option<f64>) -> Option<i64> {
    if let Some((_, after_hour)) = text.split_once(':') {
        let has_seconds = after_hour.trim_start_matches(|next: char| next.is_ascii_digit()).starts_with(':');
        return (!has_seconds).then_some(MINUTE_US);
    }
    if spellings::is_digits(text) {
        return unit_us.map(|unit_us| unit_us as i64).filter(|unit_us| *unit_us >= MINUTE_US);
    }
    (text.parse::<f64>().is_err() && local_date(text).is_ok()).then_some(DAY_US)
}

pub fn is_zone(word: &str) -> bool {
    word == "Z" || ZONES.iter().any(|(name, _)| *name == word)
}

fn from_number(number: f64, unit_us: Option<f64>) -> Result<(i64, Form), &'static str> {
    let up_to_seconds =
        UNITS.iter().map(|(_, unit_us)| *unit_us).filter(|unit_us| *unit_us <= SECOND_US as f64);
    let unix_us = up_to_seconds.map(|unit_us| number * unit_us).find(|us| *us >= MIN_UNIX_US);
    let (us, form) = match (unit_us.map(|unit_us| number * unit_us), unix_us) {
        (Some(us), _) if us < MIN_UNIX_US => (us, Form::Elapsed),
        (Some(us), _) | (None, Some(us)) => (us, Form::Absolute),
        (None, None) => (number * SECOND_US as f64, Form::AssumedSeconds),
    };
    if us.abs() < MAX_US { Ok((us.round() as i64, form)) } else { Err("it is out of range for its unit") }
}

fn time_of_day(text: &str) -> Option<Time> {
    let text = text.replace(',', ".");
    CLOCK_FORMATS.iter().find_map(|format| Time::strptime(format, &text).ok())
}

fn local_date(text: &str) -> Result<(i64, Form), &'static str> {
    let mut readings = DATE_FORMATS.iter().filter_map(|format| {
        let (parts, length) = jiff::fmt::strtime::BrokenDownTime::parse_prefix(format, text).ok()?;
        let clock = text.get(length..)?.trim_start_matches([' ', 'T', ',', '@', '-', '_']);
        let time = if clock.is_empty() { Time::midnight() } else { time_of_day(clock)? };
        // A year of two digits could be the day.
        parts.to_date().ok().filter(|date| date.year() >= 100).map(|date| date.to_datetime(time))
    });
    let Some(first) = readings.next() else {
        let as_utc = spellings::time(&format!("{text} Z"));
        let time = as_utc.ok_or("expected a time such as 2026-01-31 12:00:00.5, 12:00, 1769860800 or 1.5")?;
        return Ok((time.as_microsecond(), Form::WithoutZone));
    };
    if readings.any(|other| other != first) {
        return Err("either number could be the month, unlike in 2026-01-31");
    }
    without_zone(first)
}

fn without_zone(time: DateTime) -> Result<(i64, Form), &'static str> {
    let time = Offset::UTC.to_timestamp(time).or(Err("it is out of range"))?;
    Ok((time.as_microsecond(), Form::WithoutZone))
}
