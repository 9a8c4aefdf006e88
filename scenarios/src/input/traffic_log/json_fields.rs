//! Finds the time and the sender of JSON records by their values, if their names are not the usual ones.

use super::columns::{Columns, Field};
use super::remarks::{MAX_LISTED, Remarks};
use super::times::{self, Form};
use super::{formats, free_text};
use crate::input::logs::mapping::{self, Pairs};
use crate::input::logs::{quoted, spellings};
use groundhog_reports::format::first_of;
use std::collections::BTreeSet;

const MAX_LISTED_FIELDS: usize = 100;

/// The number of records whose values are examined.
const SAMPLE_RECORDS: usize = 100;

/// Names the only field with timestamps as the time, or else lists the fields.
pub fn complete(columns: &mut Columns, records: &[Pairs], remarks: &mut Remarks) -> Result<(), String> {
    let has = |field: Field| records.iter().any(|record| columns.finds(field, record));
    let has_time = has(Field::Time) || has(Field::Date);
    let has_sender = has(Field::Sender) || columns.is_named(Field::Sender);
    let records = &records[..records.len().min(SAMPLE_RECORDS)];
    let paths = BTreeSet::from_iter(records.iter().flat_map(mapping::paths));
    if !has_time {
        match paths_holding(is_timestamp, &paths, records)[..] {
            [only] if !columns.is_named(Field::Time) => columns.name(Field::Time, only),
            ref timestamps => return Err(unclear_time(timestamps, &paths)),
        }
    }
    if !has_sender {
        match paths_holding(|text| free_text::address(text).is_some(), &paths, records)[..] {
            [] => {}
            // If the usual names suffice, the scenario may rely on `traffic.senders`.
            [only] if !has_time => columns.name(Field::Sender, only),
            ref addresses => remarks.address_fields = addresses.iter().map(|path| quoted(path)).collect(),
        }
    }
    Ok(())
}

/// The paths outside arrays whose value passes `test` in most records.
fn paths_holding<'p>(test: fn(&str) -> bool, paths: &'p BTreeSet<String>, records: &[Pairs]) -> Vec<&'p str> {
    let holds = |path: &&str| {
        let values = records.iter().filter_map(|record| mapping::value_at(path, record));
        2 * values.filter(|value| test(&formats::text_of((*value).clone()))).count() > records.len()
    };
    let is_in_array = |path: &str| path.split('.').skip(1).any(spellings::is_digits);
    paths.iter().map(String::as_str).filter(|path| !is_in_array(path)).filter(holds).collect()
}

pub fn is_timestamp(text: &str) -> bool {
    let is_date = || matches!(times::parse(text, None), Ok((_, Form::Absolute | Form::WithoutZone)));
    // A large number may have an exponent.
    let is_unix_time = text.parse().is_ok_and(|number: f64| free_text::is_unix_time(&format!("{number:.0}")));
    is_unix_time || (text.contains(':') && is_date())
}

fn unclear_time(timestamps: &[&str], paths: &BTreeSet<String>) -> String {
    let fields = first_of(&Vec::from_iter(paths.iter().map(|path| quoted(path))), MAX_LISTED_FIELDS);
    let mut text = format!(
        "it is not clear which field is the time; choose it with traffic.columns=time=NAME,sender=NAME. The fields are \
         {fields}"
    );
    if !timestamps.is_empty() {
        let timestamps = Vec::from_iter(timestamps.iter().map(|path| quoted(path)));
        text += &format!(", with timestamps in {}", first_of(&timestamps, MAX_LISTED));
    }
    text
}
