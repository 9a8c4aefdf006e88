//! Converts the TOML values of a scenario to strings, keywords, quantities and distributions.
//!
//! The value of every section key is stored as an integer. Its [`Notation`] determines how it is written: as
//! a quantity, as a decimal that is stored in millionths, or as a word that is stored as its index.

use super::reader::{Value, ValueError, ValueResult, suggestion};
use crate::words::spelling::nearest;
use groundhog_core::plan::notation::Notation;
use groundhog_core::plan::script::NodeName;
use groundhog_core::quantity::{QuantityError, Unit};
use groundhog_sim::plan::{Draw, Key, Scenario};
use std::ops::RangeInclusive;
use toml::de::{DeTable, DeValue};

pub fn invalid<T>(value: &Value<'_>, message: String) -> ValueResult<T> {
    Err(ValueError { offset: value.span().start, message })
}

pub fn string(value: &Value<'_>) -> ValueResult<String> {
    match value.get_ref() {
        DeValue::String(text) => Ok(text.clone().into_owned()),
        other => invalid(value, format!("expected a string, found {}", other.type_str())),
    }
}

/// The text of a number, or of a string that may hold a number and a unit.
pub fn numeric_text(value: &Value<'_>) -> Option<String> {
    match value.get_ref() {
        DeValue::Integer(digits) => {
            Some(i128::from_str_radix(digits.as_str(), digits.radix()).ok()?.to_string())
        }
        DeValue::Float(float) => Some(float.as_str().to_owned()),
        DeValue::String(text) => Some(text.to_string()),
        _ => None,
    }
}

/// Reads an integer of `unit` within `range`. `alternatives` is added to the error for a value that is not a
/// number, to name the other types that it may have.
fn integer(
    value: &Value<'_>,
    range: &RangeInclusive<i64>,
    unit: Unit,
    alternatives: &str,
) -> ValueResult<i64> {
    let expected = format!("expected an integer from {} to {}", range.start(), range.end());
    let text = numeric_text(value).unwrap_or_default();
    let message = match unit.parse(&text) {
        Ok(number) => match i64::try_from(number) {
            Ok(number) if range.contains(&number) => return Ok(number),
            _ if text == number.to_string() => format!("{expected}, found {text}"),
            // The text has a unit or another notation, so also show the number that it stands for.
            _ => format!("{expected}, found {text}, which is {number}"),
        },
        Err(QuantityError::NotANumber) => {
            format!("{expected}{alternatives}, found {}", value.get_ref().type_str())
        }
        Err(error) => format!("{expected}, found {text}: {error}"),
    };
    invalid(value, message)
}

/// Returns a function that reads a count within `range`.
pub fn integer_in(range: RangeInclusive<i64>) -> impl Fn(&Value<'_>) -> ValueResult<i64> {
    quantity(range, Unit::Count)
}

/// Returns a function that reads an integer of `unit` within `range`.
pub fn quantity(range: RangeInclusive<i64>, unit: Unit) -> impl Fn(&Value<'_>) -> ValueResult<i64> {
    move |value| integer(value, &range, unit, "")
}

/// Reads one of `names`, and returns the associated value.
pub fn keyword<T: Copy>(value: &Value<'_>, names: &[(&str, T)]) -> ValueResult<T> {
    let ids = || names.iter().map(|(name, _)| *name);
    let expected = format!("expected one of {}", ids().collect::<Vec<_>>().join(", "));
    let Some(text) = value.get_ref().as_str() else {
        return invalid(value, format!("{expected}, found {}", value.get_ref().type_str()));
    };
    match names.iter().find(|(name, _)| *name == text) {
        Some((_, meaning)) => Ok(*meaning),
        None => invalid(value, format!("{expected}, found \"{text}\"{}", suggestion(nearest(text, ids())))),
    }
}

/// A number with up to six decimal places, in millionths.
fn decimal(value: &Value<'_>, key: &Key) -> ValueResult<i64> {
    let found = numeric_text(value).unwrap_or_else(|| value.get_ref().type_str().to_owned());
    let decimal_places = Notation::ONE.ilog10().cast_signed();
    let parsed = Unit::of(key.path).parse_fixed_point(&found, decimal_places);
    if let Ok(Ok(millionths)) = parsed.map(i64::try_from)
        && key.range.contains(&millionths)
    {
        return Ok(millionths);
    }
    let [min, max] = [key.range.start(), key.range.end()].map(|end| key.format(*end));
    invalid(
        value,
        format!("expected a number from {min} to {max} with at most 6 decimal places, found {found}"),
    )
}

/// Reads a date, with or without quotes, as days since 1970.
fn date(value: &Value<'_>, key: &Key) -> ValueResult<i64> {
    let found = match value.get_ref() {
        DeValue::Datetime(date) => date.to_string(),
        other => numeric_text(value).unwrap_or_else(|| other.type_str().to_owned()),
    };
    let date = jiff::civil::Date::strptime("%F", &found);
    let since_1970 = date.map(|date| date.duration_since(jiff::civil::date(1970, 1, 1)));
    match since_1970.map(|duration| duration.as_hours() / 24) {
        Ok(days) if key.range.contains(&days) => Ok(days),
        _ => {
            let [min, max] = [key.range.start(), key.range.end()].map(|end| key.format(*end));
            invalid(value, format!("expected a date from {min} to {max}, found {found}"))
        }
    }
}

/// Reads a single value in the key's notation.
fn scalar(value: &Value<'_>, key: &Key, alternatives: &str) -> ValueResult<i64> {
    match key.notation {
        Notation::Decimal => decimal(value, key),
        Notation::Date => date(value, key),
        // Pair each word with its index, which is its stored value.
        Notation::Words(words) => keyword(value, &words.iter().copied().zip(0..).collect::<Vec<_>>()),
        _ => integer(value, &key.range, Unit::of(key.path), alternatives),
    }
}

/// Reads a fixed value, a range `{ min, max }`, or weighted `{ choices, weights }`.
pub fn distribution(value: &Value<'_>, key: &Key) -> ValueResult<Draw> {
    let read_scalar = |value: &Value<'_>| scalar(value, key, "");
    let DeValue::Table(table) = value.get_ref() else {
        return scalar(value, key, " or a distribution of them").map(Draw::Fixed);
    };
    if !table.contains_key("min") && !table.contains_key("max") {
        return choice(value, read_scalar).map(Draw::OneOf);
    }
    reject_other_keys(table, &["min", "max"])?;
    let bound = |name: &str| match table.get(name) {
        Some(value) => read_scalar(value),
        None => invalid(value, format!("expected both min and max: {name} is missing")),
    };
    let min = bound("min")?;
    let max = bound("max")?;
    if min > max {
        return invalid(value, format!("min {} is greater than max {}", key.format(min), key.format(max)));
    }
    Ok(Draw::Between(min, max))
}

/// Reads `{ choices, weights }` as pairs of a value and its weight. A single value has the weight 1, as do
/// choices without weights.
pub fn choice<T>(
    value: &Value<'_>,
    read: impl Fn(&Value<'_>) -> ValueResult<T>,
) -> ValueResult<Vec<(T, u32)>> {
    let DeValue::Table(table) = value.get_ref() else { return Ok(vec![(read(value)?, 1)]) };
    // `min` and `max` are not read here. They are listed so that an error names every key of a distribution.
    reject_other_keys(table, &["min", "max", "choices", "weights"])?;
    let optional_list = |name: &str| {
        let Some(list) = table.get(name) else { return Ok(None) };
        match list.get_ref().as_array() {
            Some(items) => Ok(Some(items)),
            None => invalid(list, format!("expected a list under {name}")),
        }
    };
    let Some(items) = optional_list("choices")?.filter(|items| !items.is_empty()) else {
        let expected = "expected { min, max } or { choices = [..], weights = [..] } with at least one choice";
        return invalid(value, expected.to_owned());
    };
    let read_weight = |item| integer(item, &(0..=1_000_000), Unit::Count, "").map(|weight| weight as u32);
    let weights: Vec<u32> = match optional_list("weights")? {
        Some(weights) => weights.iter().map(read_weight).collect::<ValueResult<_>>()?,
        None => vec![1; items.len()],
    };
    if weights.len() != items.len() {
        return invalid(value, format!("{} choices and {} weights", items.len(), weights.len()));
    }
    if weights.iter().all(|weight| *weight == 0) {
        return invalid(value, "every weight is 0".to_owned());
    }
    items.iter().zip(weights).map(|(item, weight)| Ok((read(item)?, weight))).collect()
}

fn reject_other_keys(table: &DeTable<'_>, names: &[&str]) -> ValueResult<()> {
    let Some(other) = table.keys().find(|key| !names.contains(&key.get_ref().as_ref())) else {
        return Ok(());
    };
    let text = other.get_ref();
    let expected = names.join(", ");
    let near = suggestion(nearest(text, names.iter().copied()));
    let message = format!("unknown key `{text}` in a distribution, expected {expected}{near}");
    Err(ValueError { offset: other.span().start, message })
}

/// The text of a value, or else its type.
pub fn text_of(value: &Value<'_>) -> String {
    let flag = value.get_ref().as_bool().map(|flag| flag.to_string());
    flag.or_else(|| numeric_text(value)).unwrap_or_else(|| value.get_ref().type_str().to_owned())
}

/// Reads a node or a group of a scenario, or a list of them.
pub fn node_names(value: &Value<'_>, scenario: &Scenario) -> ValueResult<Vec<NodeName>> {
    let groups = scenario.network.group_names();
    let name = |value: &Value<'_>| {
        let text = text_of(value);
        match NodeName::parse_fixed(&text).filter(|name| name.is_among(&groups)) {
            Some(name) => Ok(name),
            None => invalid(value, format!("expected {}, found {text}", NodeName::fixed_syntax(&groups))),
        }
    };
    match value.get_ref() {
        DeValue::Array(items) => items.iter().map(name).collect(),
        _ => Ok(vec![name(value)?]),
    }
}
