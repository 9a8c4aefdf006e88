//! Refuses a log whose ignored fields may hold the load, until the user has stated what a row stands for. Such a log
//! would be read as one small message for each row, which can be thousands of times too little.

use super::arrivals::TimedRow;
use super::columns::{AMOUNT_ADVICE, Columns, Field, NamedRow, is_value, numbers_rows};
use super::json_fields::is_timestamp;
use super::remarks::MAX_LISTED;
use super::{formats, free_text, spreads};
use crate::input::logs::{keywords, quoted, spellings};
use crate::process::invocation::quote;
use groundhog_reports::format::first_of;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Rows at a shorter fixed interval come from a load generator, and not from a dashboard.
const MIN_INTERVAL_US: i64 = 100_000;

/// Two times are always evenly spaced.
const MIN_MOMENTS: usize = 3;

/// The words in the name of a number that describes a single message.
const DETAILS: [&str; 16] = [
    "status", "code", "port", "id", "pid", "level", "version", "seq", "sequence", "latency", "duration",
    "elapsed", "ms", "us", "ns", "bytes",
];

/// What an export calls its list of rows, besides the usual names of a count.
const LISTS: [&str; 8] = ["data", "rows", "records", "items", "entries", "results", "logs", "values"];

/// The words in the name of a size, apart from its unit.
const SIZES: [&str; 4] = ["size", "bytes", "length", "len"];

/// The words in the name of a size that belongs to the answer to a message.
const ANSWERS: [&str; 7] = ["response", "resp", "res", "reply", "sent", "out", "written"];

const SIZE_UNITS: [(&str, i128); 4] = [("kb", 1_000), ("kib", 1 << 10), ("mb", 1_000_000), ("mib", 1 << 20)];

/// The columns of the first `rows` that no field reads, and that could be a number of messages.
pub fn numeric_columns(columns: &Columns, rows: &[NamedRow<'_>]) -> Vec<String> {
    unread_numbers(columns, rows).into_iter().filter(|name| !is_detail(name)).map(quoted).collect()
}

/// Fails if no column is read as the size, although one of the first `rows` is named like a size.
pub fn check_sizes(columns: &Columns, rows: &[NamedRow<'_>]) -> Result<(), String> {
    let has_size = |(names, _): &NamedRow<'_>| columns.fields_of(names).contains(&Some(Field::Size));
    if columns.is_named(Field::Size) || rows.iter().any(has_size) {
        return Ok(());
    }
    let is_size = |name: &&str| {
        let has_word = |list| words(name).any(|word| keywords::find(word, list).is_some());
        (has_word(&SIZES) || size_unit(name) > 1) && !has_word(&ANSWERS)
    };
    let Some(name) = unread_numbers(columns, rows).into_iter().find(is_size) else { return Ok(()) };
    Err(format!(
        "{} may be the size of a message; set {} if it is, or else traffic.columns=size=",
        quoted(name),
        quote(&format!("traffic.columns=size={name}")),
    ))
}

/// The bytes in the unit that the name of a column has.
pub fn size_unit(name: &str) -> i128 {
    // A unit such as `KiB` has humps of its own.
    let mut words = name.split(|next: char| !next.is_alphanumeric()).chain(words(name));
    let unit_of = |word| SIZE_UNITS.iter().find(|(unit, _)| keywords::is_same(word, unit));
    words.find_map(unit_of).map_or(1, |(_, bytes)| *bytes)
}

/// Splits a name at its separators and its humps.
fn words(name: &str) -> impl Iterator<Item = &str> {
    name.split(|next: char| !next.is_ascii_alphanumeric()).flat_map(|part| {
        let humps =
            part.as_bytes().chunk_by(|one, next| !one.is_ascii_lowercase() || !next.is_ascii_uppercase());
        humps.filter_map(|hump| str::from_utf8(hump).ok())
    })
}

/// The columns of numbers that no field reads, without those that hold times, flags or the numbers of the rows.
fn unread_numbers<'r>(columns: &Columns, rows: &'r [NamedRow<'_>]) -> Vec<&'r str> {
    let mut values_by_name = BTreeMap::<&str, Vec<&str>>::new();
    let mut fields = Vec::new();
    let mut fields_are_of: &[String] = &[];
    for (names, values) in rows.iter().filter(|(names, values)| **names != *values) {
        if fields_are_of != &names[..] {
            fields = columns.fields_of(names);
            fields_are_of = names;
        }
        for ((name, value), field) in names.iter().zip(values).zip(&fields) {
            if field.is_none() && is_value(value) {
                values_by_name.entry(name).or_default().push(value);
            }
        }
    }
    values_by_name.retain(|_, values| {
        let numbers = Vec::from_iter(values.iter().filter_map(|value| number(value)));
        2 * numbers.len() > rows.len()
            && numbers.iter().any(|number| *number > 1.0)
            && !values.iter().all(|value| is_timestamp(value))
            && !numbers_rows(values)
    });
    values_by_name.into_keys().collect()
}

/// Either comma may separate thousands.
fn number(text: &str) -> Option<f64> {
    spellings::plain_number(text).replace(',', "").parse().ok()
}

/// Only the last word decides, so that `status_200_count` is no detail, and `StatusCode` is one.
fn is_detail(name: &str) -> bool {
    let word =
        name.trim_end_matches([')', ']']).rsplit(|next: char| !next.is_alphanumeric()).next().unwrap_or(name);
    let last_hump = &word[word.rfind(char::is_uppercase).unwrap_or(0)..];
    [word, last_hump].into_iter().any(|word| keywords::find(word, &DETAILS).is_some())
}

/// Fails if the sorted `rows` look like those of a dashboard or of `GROUP BY`, and have `numeric_columns`.
pub fn check_intervals(rows: &[TimedRow], numeric_columns: &[String]) -> Result<(), String> {
    if numeric_columns.is_empty() {
        return Ok(());
    }
    let moments = Vec::from_iter(rows.chunk_by(|one, next| one.us == next.us));
    let interval_us = spreads::usual_gap(&spreads::gaps(rows)).filter(|gap_us| *gap_us >= MIN_INTERVAL_US);
    let Some(interval_us) = interval_us.filter(|_| moments.len() >= MIN_MOMENTS) else { return Ok(()) };
    // A busy log of single messages has every second too, but a varying number of rows, and repeated senders.
    let like_previous = moments.array_windows().filter(|[one, next]| one.len() == next.len()).count();
    let has_distinct_senders = |moment: &&[TimedRow]| {
        BTreeSet::from_iter(moment.iter().map(|timed| timed.row.sender_number())).len() == moment.len()
    };
    if 2 * like_previous < moments.len() && !moments.iter().all(has_distinct_senders) {
        return Ok(());
    }
    Err(format!(
        "its rows are {} apart, so {} may hold the load; {AMOUNT_ADVICE}",
        spreads::duration(interval_us),
        first_of(numeric_columns, MAX_LISTED),
    ))
}

/// Fails if most of the first `lines` that could be messages are JSON objects that wrap an array of rows.
pub fn check_arrays(columns: &Columns, lines: &[String]) -> Result<(), String> {
    let mut records_by_filter = BTreeMap::<String, usize>::new();
    let mut messages = 0;
    for line in lines {
        let record = formats::json(line);
        messages += usize::from(record.is_some() || free_text::has_timestamp(line));
        let mut fields = record.iter().flatten();
        if let Some(filter) = fields.find_map(|(name, value)| rows_in_field(name, value, columns)) {
            *records_by_filter.entry(filter).or_default() += 1;
        }
    }
    let Some((filter, _)) = records_by_filter.iter().find(|(_, wrappers)| 2 * **wrappers >= messages) else {
        return Ok(());
    };
    Err(format!(
        "{} holds rows, which may be the load; write each on a line of its own, as `jq -rc {}` does, or set \
         traffic.columns=count= if each outer object is one message",
        quoted(filter.split(" |").next().unwrap_or(filter).trim_start_matches('.').trim_end_matches("[]")),
        quote(filter),
    ))
}

/// The filter of `jq` that yields the rows in a field, if it has any.
fn rows_in_field(name: &str, value: &Value, columns: &Columns) -> Option<String> {
    let is_plain = name.starts_with(char::is_alphabetic)
        && name.chars().all(|next| next.is_ascii_alphanumeric() || next == '_');
    let step = if is_plain { format!(".{name}") } else { format!(".{}", Value::from(name)) };
    let in_object = |value: &Value| {
        value.as_object()?.iter().find_map(|(name, value)| rows_in_field(name, value, columns))
    };
    let Value::Array(items) = value else { return Some(step + &in_object(value)?) };
    let first = items.first()?;
    let is_time = |value: &Value| is_timestamp(&formats::text_of(value.clone()));
    let is_timed = match first {
        Value::Object(fields) => fields.iter().any(|(name, value)| {
            !value.is_array() && !value.is_object() && (columns.is_time(name) || is_time(value))
        }),
        Value::Array(cells) => cells.iter().any(is_time),
        scalar => columns.is_time(name) || is_time(scalar),
    };
    if !is_timed && let Some(inner) = in_object(first) {
        return Some(format!("{step}[]{inner}"));
    }
    let is_list = keywords::find(name, &LISTS).is_some() || columns.field_of(name) == Some(Field::Count);
    let as_table = if first.is_array() { " | @csv" } else { "" };
    (is_timed || (is_list && first.is_object())).then(|| format!("{step}[]{as_table}"))
}
