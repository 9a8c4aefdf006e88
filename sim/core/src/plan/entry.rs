//! `Entry` holds a part of a plan whose type only the protection knows, such as its configuration or the
//! content of an action. The entry stores JSON text, and the protection reads and edits it as its own type.

use super::json_text::{Cacheable, JsonText};
use super::{CommonFields, fragment};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};
use std::fmt;

/// A protection-specific JSON object in a plan, such as `{"do": "send", "to": 3}`. Field order is preserved.
#[derive(Clone, PartialEq, Eq)]
pub struct Entry {
    pub(crate) text: JsonText,
}

impl Entry {
    /// Creates an entry by serializing a value.
    ///
    /// # Panics
    /// If the value does not serialize to a JSON object.
    pub fn of(value: &impl Serialize) -> Self {
        let text = serde_json::to_string(value).expect("the value serializes to JSON");
        assert!(text.starts_with('{'), "an entry is an object, not {text}");
        Self { text: JsonText::new(&text) }
    }

    /// Deserializes the entry.
    ///
    /// # Errors
    /// If it is not a valid `T`. The error names the field or value.
    pub fn read<T: DeserializeOwned>(&self) -> Result<T, serde_json::Error> {
        fragment::from_text(&self.text)
    }

    /// Like [`read`](Self::read), but parses only once, however often the plan is cloned, checked and run.
    #[doc(hidden)]
    pub fn read_cached<T>(&self) -> Result<T, serde_json::Error>
    where
        T: DeserializeOwned + Clone + Cacheable,
    {
        self.text.cached(|| self.read())
    }

    /// Like [`read`](Self::read), for an entry that has been validated.
    ///
    /// # Panics
    /// If it is not a valid `T`.
    pub fn read_validated<T: DeserializeOwned>(&self) -> T {
        self.read().unwrap_or_else(|error| panic!("{self:?}: {error}"))
    }

    /// Edits the entry as a `T`.
    ///
    /// # Panics
    /// If it is not a valid `T`.
    pub fn change<T: Serialize + DeserializeOwned>(&mut self, change: impl FnOnce(&mut T)) {
        let mut value = self.read_validated();
        change(&mut value);
        *self = Self::of(&value);
    }

    /// The fields that have the same meaning in every protection.
    pub fn common(&self) -> &CommonFields {
        self.text.common(|| CommonFields::read(&self.fields()))
    }

    /// Its fields, in their order.
    pub fn fields(&self) -> Map<String, Value> {
        serde_json::from_str(&self.text).expect("an entry is an object")
    }

    /// Its fields for a reader, such as `do send, to 3`.
    #[doc(hidden)]
    pub fn describe_fields(&self) -> String {
        let describe = |(name, value): (String, Value)| match value {
            Value::String(text) => format!("{name} {text}"),
            other => format!("{name} {other}"),
        };
        self.fields().into_iter().map(describe).collect::<Vec<_>>().join(", ")
    }
}

/// An empty object.
impl Default for Entry {
    fn default() -> Self {
        Self { text: JsonText::new("{}") }
    }
}

impl fmt::Debug for Entry {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

impl Serialize for Entry {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.fields().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Entry {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Map::deserialize(deserializer).map(|fields: Map<String, Value>| Self::of(&fields))
    }
}
