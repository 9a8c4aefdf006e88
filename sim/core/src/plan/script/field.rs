//! The fields of an entry: their types, their defaults, and their locations in the JSON of a plan.

use crate::plan::Key;
use crate::plan::Notation;
use serde_json::Value;
use std::ops::RangeInclusive;

/// One field of a kind of entry.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Field {
    /// Its name in a script. A field of a nested struct has a name such as `frame.origin`.
    pub name: String,
    pub about: String,
    pub values: FieldType,
    pub omitted: Omitted,
    /// Its location in the content of the action or fault. Empty if it is no part of that, as a time is not.
    pub path: Vec<String>,
    /// If it is the interval of a repetition, the field that counts the repetitions.
    pub(super) interval_of: Option<String>,
    pub(super) advance: Option<Advance>,
}

/// How much a field grows each time that its entry repeats.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(untagged)]
pub(super) enum Advance {
    Constant(u64),
    /// The value of the field with this name.
    Field(String),
}

/// The values of a field. A script stores all but nodes as integers, so that they can be sampled like a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FieldType {
    Integer(RangeInclusive<i64>),
    /// One [node](super::NodeChoice) or several.
    Node,
    /// Stored as 0 or 1.
    Flag,
    /// One of these words, stored as its index.
    Word(Vec<String>),
    /// A list of such words.
    Words(Vec<String>),
}

/// What it means to omit a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Omitted {
    Required,
    /// It has this value.
    Value(Value),
    /// It has the value of the field with this name.
    SameAs(String),
    /// The plan omits it too. The text describes the result.
    Absent(String),
}

impl Field {
    /// An optional field that is not part of the content of its action or fault.
    pub(super) fn outer(name: &str, values: FieldType, if_omitted: &str, about: &str) -> Self {
        Self {
            name: name.to_owned(),
            about: about.to_owned(),
            values,
            omitted: Omitted::Absent(if_omitted.to_owned()),
            path: Vec::new(),
            interval_of: None,
            advance: None,
        }
    }

    /// Converts sampled integers to the value that a plan stores.
    pub(super) fn to_json(&self, sampled: &[i64]) -> Value {
        match &self.values {
            FieldType::Integer(_) | FieldType::Node => sampled[0].into(),
            FieldType::Flag => (sampled[0] != 0).into(),
            FieldType::Word(words) => words[sampled[0] as usize].as_str().into(),
            FieldType::Words(words) => sampled.iter().map(|index| words[*index as usize].as_str()).collect(),
        }
    }
}

impl FieldType {
    /// The allowed values, for errors and the reference.
    pub fn describe(&self) -> String {
        match self {
            Self::Integer(range) => format!("{} to {}", range.start(), range.end()),
            Self::Node => "a node or a list of nodes".to_owned(),
            Self::Flag => "true or false".to_owned(),
            Self::Word(words) => format!("one of {}", words.join(", ")),
            Self::Words(words) => format!("a list of {}", words.join(", ")),
        }
    }
}

pub(super) fn get<'v>(json: &'v Value, path: &[String]) -> Option<&'v Value> {
    path.iter().try_fold(json, |json, name| json.get(name))
}

/// Stores `value` at `path`, unless something other than an object is in the way.
pub(super) fn set(json: &mut Value, path: &[String], value: Value) {
    match path.split_first() {
        None => *json = value,
        Some((name, rest)) if json.is_object() || json.is_null() => set(&mut json[name], rest, value),
        Some(_) => {}
    }
}

impl Field {
    /// This field of the entry at `index`, as a key of the scenario.
    pub fn key(&self, index: usize) -> &'static Key {
        let range =
            if let FieldType::Integer(range) = &self.values { range.clone() } else { i64::MIN..=i64::MAX };
        Key::of_entry(super::path(index, &self.name), range, Notation::Integer)
    }
}
