//! Reads and writes the `options` field of an [`Entry`].
//!
//! The released Rust type of an entry cannot gain fields, so later settings go into a nested object instead.
//! For example, a send action keeps its traffic schedule there: `{"do": "send", ..., "options": {...}}`. A
//! type that rejects unknown fields cannot read such an entry, so the options are left out for reading and
//! put back after an edit.

use crate::plan::{Entry, fragment};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const OPTIONS: &str = "options";

#[derive(Deserialize)]
struct OptionsOnly<T> {
    options: Option<T>,
}

impl Entry {
    /// Returns a copy of this entry with the given options.
    pub(crate) fn with_options(&self, options: &impl Serialize) -> Self {
        let mut fields = self.fields();
        fields.insert(OPTIONS.to_owned(), Self::of(options).fields().into());
        Self::of(&fields)
    }

    /// The options, if there are any.
    pub(crate) fn options<T: DeserializeOwned>(&self) -> Result<Option<T>, serde_json::Error> {
        // Most entries have none, and need not be parsed.
        if !self.text.contains(OPTIONS) {
            return Ok(None);
        }
        fragment::from_text(&self.text).map(|OptionsOnly { options }| options)
    }

    /// Returns `edited`, the result of editing this entry as a `T`, with this entry's options if the edit has
    /// dropped them.
    pub(crate) fn keep_options<T: DeserializeOwned>(&self, edited: Self) -> Self {
        let Ok(Some(options)) = self.options::<Self>() else { return edited };
        // If `T` cannot read the whole entry, it was read without the options.
        let were_dropped = serde_json::from_str::<T>(&self.text).is_err();
        if were_dropped { edited.with_options(&options) } else { edited }
    }

    /// Deserializes everything but the options. Returns `None` if there are none, or the rest is not a `T`.
    pub(crate) fn read_without_options<T: DeserializeOwned>(&self) -> Option<T> {
        let mut fields = self.fields();
        fields.remove(OPTIONS)?;
        fragment::from_value(&fields.into()).ok()
    }
}
