//! The `options` field of an entry, which holds settings that the entry's released type has no field for.

use super::Entry;
use serde::Serialize;
use serde::de::DeserializeOwned;

const OPTIONS: &str = "options";

impl Entry {
    /// This entry with the given options.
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
        serde_json::from_value(self.fields().remove(OPTIONS).unwrap_or_default())
    }

    /// Copies the options to `changed` if a round trip through `T` has dropped them.
    pub(super) fn keep_options<T: DeserializeOwned>(&self, changed: Self) -> Self {
        match self.options::<Self>() {
            Ok(Some(options)) if serde_json::from_str::<T>(&self.text).is_err() => {
                changed.with_options(&options)
            }
            _ => changed,
        }
    }

    /// Deserializes everything but the options.
    pub(super) fn read_without_options<T: DeserializeOwned>(&self) -> Option<T> {
        let mut fields = self.fields();
        fields.remove(OPTIONS)?;
        serde_json::from_value(fields.into()).ok()
    }
}
