//! Converts TOML values to strings, keywords, quantities and distributions.

use super::reader::{Value, ValueResult, nearest, suggestion};
use crate::support::quantity::{QuantityError, Unit};
use groundhog_sim::plan::{Draw, Key, Notation};
use std::ops::RangeInclusive;
use toml::de::{DeTable, DeValue};

fn invalid<T>(value: &Value<'_>, what: String) -> ValueResult<T> {
    Err((value.span().start, what))
}

pub fn string(value: &Value<'_>) -> ValueResult<String> {
    match value.get_ref() {
        DeValue::String(text) => Ok(text.clone().into_owned()),
        other => invalid(value, format!("expected a string, found {}", other.type_str())),
    }
}

/// The text of a number, or of a string that may hold a number and a unit.
fn numeric_text(value: &Value<'_>) -> Option<String> {
    match value.get_ref() {
        DeValue::Integer(digits) => {
            Some(i128::from_str_radix(digits.as_str(), digits.radix()).ok()?.to_string())
        }
        DeValue::Float(float) => Some(float.as_str().to_owned()),
        DeValue::String(text) => Some(text.to_string()),
        _ => None,
    }
}

/// Reads an integer of `unit` within `range`. `or` names the other types that the value may have.
fn integer(value: &Value<'_>, range: &RangeInclusive<i64>, unit: Unit, or: &str) -> ValueResult<i64> {
    let expected = format!("expected an integer from {} to {}", range.start(), range.end());
    let text = numeric_text(value).unwrap_or_default();
    let message = match unit.parse(&text) {
        Ok(number) => match i64::try_from(number) {
            Ok(number) if range.contains(&number) => return Ok(number),
            _ if text == number.to_string() => format!("{expected}, found {text}"),
            _ => format!("{expected}, found {text}, which is {number}"),
        },
        Err(QuantityError::NotANumber) => format!("{expected}{or}, found {}", value.get_ref().type_str()),
        Err(error) => format!("{expected}, found {text}: {error}"),
    };
    invalid(value, message)
}

/// Reads a count within `range`.
pub fn whole(range: RangeInclusive<i64>) -> impl Fn(&Value<'_>) -> ValueResult<i64> {
    quantity(range, Unit::Count)
}

/// Reads an integer of `unit` within `range`.
pub fn quantity(range: RangeInclusive<i64>, unit: Unit) -> impl Fn(&Value<'_>) -> ValueResult<i64> {
    move |value| integer(value, &range, unit, "")
}

/// Reads one of `names`, and returns the associated value.
pub fn one_name<T: Copy>(value: &Value<'_>, names: &[(&str, T)]) -> ValueResult<T> {
    let ids = || names.iter().map(|(name, _)| *name);
    let expected = format!("expected one of {}", ids().collect::<Vec<_>>().join(", "));
    let Some(text) = value.get_ref().as_str() else {
        return invalid(value, format!("{expected}, found {}", value.get_ref().type_str()));
    };
    let found = names.iter().find(|(name, _)| *name == text).map(|(_, one)| *one);
    let other =
        || invalid(value, format!("{expected}, found \"{text}\"{}", suggestion(nearest(text, ids()))));
    found.map_or_else(other, Ok)
}

/// A number with up to six decimal places, in millionths.
fn decimal(value: &Value<'_>, key: &Key) -> ValueResult<i64> {
    let found = numeric_text(value).unwrap_or_else(|| value.get_ref().type_str().to_owned());
    let parsed = Unit::of(key.path).parse_fixed_point(&found, Notation::ONE.ilog10().cast_signed());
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

/// Reads a single value in the key's notation.
fn scalar(value: &Value<'_>, key: &Key, or: &str) -> ValueResult<i64> {
    match key.notation() {
        Notation::Decimal => decimal(value, key),
        Notation::Words(words) => one_name(value, &words.iter().copied().zip(0..).collect::<Vec<_>>()),
        _ => integer(value, &key.range, Unit::of(key.path), or),
    }
}

/// Reads a fixed value or a distribution.
pub fn distribution(value: &Value<'_>, key: &Key) -> ValueResult<Draw> {
    let whole = |value: &Value<'_>| scalar(value, key, "");
    let DeValue::Table(table) = value.get_ref() else {
        return scalar(value, key, " or a distribution of them").map(Draw::Fixed);
    };
    if !table.contains_key("min") && !table.contains_key("max") {
        return choice(value, whole).map(Draw::OneOf);
    }
    reject_other_keys(table, &["min", "max"])?;
    let end = |name: &str| match table.get(name) {
        Some(value) => whole(value),
        None => invalid(value, format!("expected both min and max: {name} is missing")),
    };
    let (min, max) = (end("min")?, end("max")?);
    if min > max {
        return invalid(value, format!("min {} is greater than max {}", key.format(min), key.format(max)));
    }
    Ok(Draw::Between(min, max))
}

/// One value, or a choice among several by weight.
pub fn choice<T>(
    value: &Value<'_>,
    read: impl Fn(&Value<'_>) -> ValueResult<T>,
) -> ValueResult<Vec<(T, u32)>> {
    let DeValue::Table(table) = value.get_ref() else { return Ok(vec![(read(value)?, 1)]) };
    reject_other_keys(table, &["min", "max", "choices", "weights"])?;
    let list = |name: &str| match table.get(name).map(|list| (list, list.get_ref().as_array())) {
        Some((list, None)) => invalid(list, format!("expected a list under {name}")),
        list => Ok(list.and_then(|(_, items)| items)),
    };
    let Some(items) = list("choices")?.filter(|items| !items.is_empty()) else {
        let expected = "expected { min, max } or { choices = [..], weights = [..] } with at least one choice";
        return invalid(value, expected.to_owned());
    };
    let weight = |weight| integer(weight, &(0..=1_000_000), Unit::Count, "").map(|weight| weight as u32);
    let weights = list("weights")?.map(|weights| weights.iter().map(weight).collect::<Result<Vec<_>, _>>());
    let weights = weights.transpose()?.unwrap_or_else(|| vec![1; items.len()]);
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
    Err((other.span().start, format!("unknown key `{text}` in a distribution, expected {expected}{near}")))
}
