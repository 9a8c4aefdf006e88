//! Deserializes the fields of one log record, and tracks which of them were used.
//!
//! [`Fields`] has two roles in serde. It is deserialized from a JSON object, with all fields *unused*. It is
//! then itself the deserializer for a record type, which *claims* the fields that it knows by name. Whatever
//! remains unused is an *extra* field. The record types supply the known names through serde, so there is no
//! second list to maintain.

use super::field_value::FieldValue;
use super::keywords;
use super::mapping::{self, Mapping, Pairs};
use serde::de::{DeserializeOwned, DeserializeSeed, Error as _, IntoDeserializer, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Error, Value};
use std::borrow::Cow;
use std::cell::Cell;
use std::fmt;

/// Unrelated names resemble fields of at most this length by chance: `pid` and `id`, `lat_ms` and `at_ms`.
const SHORT_NAME: usize = 5;

/// The initial capacity of a list of fields.
const TYPICAL_FIELDS: usize = 16;

/// The fields of a record. They are so few that a list is faster than a map.
pub struct Fields<'a> {
    /// The fields that have not been claimed, as the log names them.
    unused: Pairs<'a>,
    /// Every name that was looked up, with its value unless that is absent or `null`.
    known: Vec<(&'static str, Option<Value>)>,
    /// Whether parsing has failed because a field is missing. The error then gets a hint that lists the
    /// record's paths. It is a `Cell` because the deserializer sets it while the fields are borrowed.
    pub lacks_required: Cell<bool>,
}

impl<'a> Fields<'a> {
    pub fn new(pairs: Pairs<'a>) -> Self {
        Self { unused: pairs, known: Vec::with_capacity(TYPICAL_FIELDS), lacks_required: Cell::new(false) }
    }

    /// Applies `--field`, and returns the mappings that matched.
    pub fn apply_mappings<'m>(&mut self, mappings: &'m [Mapping]) -> Vec<&'m Mapping> {
        mapping::apply(mappings, &mut self.unused)
    }

    /// Adds a field unless the record has it. Returns whether it was added.
    pub fn insert_if_absent(&mut self, name: &'static str, value: String) -> bool {
        let is_absent = !self.extra().any(|other| keywords::is_same(other, name));
        if is_absent {
            self.unused.push((name.into(), value.into()));
        }
        is_absent
    }

    /// The path of every field, including nested ones.
    pub fn paths(&self) -> Vec<String> {
        let mut paths: Vec<String> = self.used().map(|field| field.name.to_owned()).collect();
        for (name, value) in &self.unused {
            mapping::list_paths(name, value, &mut paths);
        }
        paths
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
        self.known.push((name, value.filter(|value| !value.is_null())));
        Ok(())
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

    /// The names of the fields that have not been claimed.
    pub fn extra(&self) -> impl Iterator<Item = &str> {
        self.unused.iter().map(|(name, _)| &**name)
    }

    /// Fails if an extra field is probably a misspelling of a known one.
    pub fn reject_near_misses(&self) -> Result<(), Error> {
        // An extra field may resemble a short name by chance. It counts as a misspelling of such a name only
        // if the record lacks the correctly spelled field.
        let candidates = self.known.iter().filter(|(name, value)| value.is_none() || name.len() > SHORT_NAME);
        for (known, _) in candidates {
            if let Some(extra) = self.extra().find(|extra| keywords::is_near_miss(extra, known)) {
                return Err(Error::custom(format_args!("unknown field `{extra}`; did you mean `{known}`?")));
            }
        }
        Ok(())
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

impl<'de> Deserialize<'de> for Fields<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        /// Borrows the name from the input if it has no escapes, which a plain `Cow` would not.
        #[derive(Deserialize)]
        struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

        struct ObjectVisitor;
        impl<'de> Visitor<'de> for ObjectVisitor {
            type Value = Fields<'de>;

            fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Fields<'de>, A::Error> {
                let mut unused = Vec::with_capacity(TYPICAL_FIELDS);
                while let Some((Name(name), value)) = map.next_entry()? {
                    unused.push((name, value));
                }
                Ok(Fields::new(unused))
            }
        }
        deserializer.deserialize_map(ObjectVisitor)
    }
}

impl<'de> Deserializer<'de> for &'de mut Fields<'_> {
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
        self.reject_near_misses()?;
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
