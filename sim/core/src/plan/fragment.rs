//! Deserializes a part of a plan, or an edited plan.
//!
//! Everything is read from text, because a second source would double the machine code of each type's deserializer.

use serde::de::{DeserializeOwned, Error as _};
use serde_json::{Error, Value};

pub(crate) fn from_text<T: DeserializeOwned>(text: &str) -> Result<T, Error> {
    serde_json::from_str(text).map_err(without_position)
}

pub(crate) fn from_value<T: DeserializeOwned>(value: &Value) -> Result<T, Error> {
    from_text(&serde_json::to_string(value)?)
}

/// A position in a fragment would not match the plan's file. `serde_json` has no accessor for the message alone.
fn without_position(error: Error) -> Error {
    let position = format!(" at line {} column {}", error.line(), error.column());
    Error::custom(error.to_string().trim_end_matches(&position))
}
