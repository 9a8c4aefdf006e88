//! Deserializes the fields of one log record, and tracks which of them were used.
//!
//! [`Fields`] is the serde deserializer for a record type, which *claims* the fields that it knows by name.
//! Whatever remains unused is an *extra* field. The record types supply the known names through serde, so
//! there is no second list to maintain.

use super::field_value::FieldValue;
use crate::input::logs::keywords;
use crate::input::logs::mapping::{self, Mapping, Pairs};
use serde::Deserializer;
use serde::de::{DeserializeOwned, DeserializeSeed, Error as _, IntoDeserializer, MapAccess, Visitor};
use serde_json::{Error, Value};
use std::cell::Cell;

/// Required fields that hold a name or id. Any word is valid there, even one that otherwise stands for null.
const NAMES: [&str; 8] = ["from", "to", "peer", "origin", "destination", "digest", "id", "message"];

/// The initial capacity of a list of fields.
const TYPICAL_FIELDS: usize = 16;

/// The fields of a record. They are so few that a list is faster than a map.
pub struct Fields {
    /// The fields that have not been claimed, as the log names them.
    unused: Pairs,
    /// Every name that was looked up, with its value unless that is absent or null.
    known: Vec<(&'static str, Option<Value>)>,
    /// The strings that stand for null in this record.
    null_words: Vec<String>,
    /// Whether parsing has failed because a field is missing. The error then gets a hint that lists the
    /// record's paths. It is a `Cell` because the deserializer sets it while the fields are borrowed.
    pub lacks_required: Cell<bool>,
}

/// An extra field whose name resembles that of a known one.
pub struct NearMiss<'a> {
    pub extra: &'a str,
    pub known: &'static str,
    /// Whether the record also has the known field, so that `extra` is no misspelling of it.
    pub has_both: bool,
}

impl Fields {
    pub fn new(pairs: Pairs, null_words: Vec<String>) -> Self {
        let known = Vec::with_capacity(TYPICAL_FIELDS);
        Self { unused: pairs, known, null_words, lacks_required: Cell::new(false) }
    }

    /// Applies `--field`, and returns the mappings that matched.
    pub fn apply_mappings<'m>(&mut self, mappings: &'m [Mapping]) -> Vec<&'m Mapping> {
        mapping::apply(mappings, &mut self.unused)
    }

    /// Adds a field if the record lacks it and `value` returns one. Returns whether it was added.
    pub fn insert_if_absent(&mut self, name: &'static str, value: impl FnOnce() -> Option<String>) -> bool {
        if self.unused.iter().any(|(other, _)| keywords::is_same(other, name)) {
            return false;
        }
        let Some(value) = value() else { return false };
        self.unused.push((name.into(), value.into()));
        true
    }

    /// The path of every field, including nested ones.
    pub fn paths(&self) -> Vec<String> {
        self.used().map(|field| field.name.to_owned()).chain(mapping::paths(&self.unused)).collect()
    }

    /// Like [`Self::take`], but fails if the field is missing. `meaning` describes it in the error.
    pub fn require<T: DeserializeOwned>(&mut self, name: &'static str, meaning: &str) -> Result<T, Error> {
        let value = self.take(name)?;
        self.lacks_required.set(value.is_none());
        value.ok_or_else(|| Error::custom(format_args!("missing field `{name}`, {meaning}")))
    }

    /// Claims and deserializes a field. Returns `None` if it is absent or `null`.
    pub fn take<T: DeserializeOwned>(&mut self, name: &'static str) -> Result<Option<T>, Error> {
        self.claim(name)?;
        self.get(name)
            .map(|field| T::deserialize(field).map_err(|error| with_field_name(name, &error)))
            .transpose()
    }

    /// Moves the field `name`, in any spelling, from `unused` to `known`. Fails if the record has it twice.
    fn claim(&mut self, name: &'static str) -> Result<(), Error> {
        let mut matching = self.unused.extract_if(.., |(other, _)| keywords::is_same(other, name));
        let value = matching.next().map(|(_, value)| value);
        if matching.next().is_some() {
            return Err(Error::duplicate_field(name));
        }
        drop(matching);
        let is_name = |value: &Value| value.is_string() && NAMES.contains(&name);
        let value = value.filter(|value| is_name(value) || !self.is_null(value));
        self.known.push((name, value));
        Ok(())
    }

    fn is_null(&self, value: &Value) -> bool {
        match value {
            Value::String(word) => self.null_words.contains(word),
            _ => value.is_null(),
        }
    }

    /// A field that has been claimed.
    pub fn get(&self, name: &str) -> Option<FieldValue<'_>> {
        self.used().find(|field| field.name == name)
    }

    /// The claimed fields that have a value, in the order in which they were claimed.
    pub fn used(&self) -> impl Iterator<Item = FieldValue<'_>> {
        self.known.iter().filter_map(|(name, value)| Some(FieldValue { name, value: value.as_ref()? }))
    }

    /// Every name that was looked up.
    pub fn known_names(&self) -> impl Iterator<Item = &'static str> {
        self.known.iter().map(|(name, _)| *name)
    }

    /// The names of the fields that have a value, but have not been claimed.
    pub fn extra(&self) -> impl Iterator<Item = &str> {
        self.unused.iter().filter(|(_, value)| !self.is_null(value)).map(|(name, _)| &**name)
    }

    /// The names and ids that the record uses.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.used().filter(|field| NAMES.contains(&field.name)).filter_map(|field| field.value.as_str())
    }

    pub fn near_misses(&self) -> impl Iterator<Item = NearMiss<'_>> {
        self.extra().flat_map(|extra| {
            let similar = self.known.iter().filter(move |(known, _)| keywords::is_near_miss(extra, known));
            similar.map(move |(known, value)| NearMiss { extra, known, has_both: value.is_some() })
        })
    }

    /// Fails if there is an extra field.
    pub fn reject_extra(&self) -> Result<(), Error> {
        let Some(extra) = self.extra().next() else { return Ok(()) };
        let known: Vec<&str> = self.known_names().collect();
        Err(Error::custom(format_args!(
            "unknown field `{extra:.80}`, expected one of `{}`",
            known.join("`, `")
        )))
    }
}

fn with_field_name(name: &str, error: &Error) -> Error {
    Error::custom(format_args!("`{name}`: {error}"))
}

impl<'de> Deserializer<'de> for &'de mut Fields {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        // A type that is not a struct supplies no field names, so it claims nothing and sees an empty map.
        self.deserialize_struct("", &[], visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        // Offer the struct only its own fields, not those claimed earlier, such as `do`.
        let already_used = self.used().count();
        names.iter().try_for_each(|name| self.claim(name))?;
        let mut access = StructAccess { fields: self.used().skip(already_used), current: None };
        let result = visitor.visit_map(&mut access);
        // serde looks for missing fields after it has read the last one, so an error without a current field
        // means that one is missing.
        self.lacks_required.set(result.is_err() && access.current.is_none());
        result
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

/// Feeds fields to a struct, and adds the field's name to each error.
struct StructAccess<'de, I> {
    fields: I,
    /// The field whose key was returned last, or `None` after the last field.
    current: Option<FieldValue<'de>>,
}

impl<'de, I: Iterator<Item = FieldValue<'de>>> MapAccess<'de> for StructAccess<'de, I> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        self.current = self.fields.next();
        self.current.map(|field| seed.deserialize(field.name.into_deserializer())).transpose()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        let field = self.current.expect("serde reads the key first");
        seed.deserialize(field).map_err(|error| with_field_name(field.name, &error))
    }
}
