//! Reads the *outline* of a plan: its format and seeds, with empty lists of actions and faults.
//!
//! JSON values take twenty times the memory of their text. The outline lets the plan reader check the format
//! and the lengths of the lists before it builds anything.

use super::PlanError;
use super::check::{MAX_ACTIONS, MAX_FAULTS, ensure};
use serde::Deserializer;
use serde::de::{Error, IgnoredAny, MapAccess, Visitor};
use serde_json::{Map, Value};
use std::fmt;

/// The name and maximum length of each list that the outline leaves empty.
const LIST_LIMITS: [(&str, usize); 2] = [("actions", MAX_ACTIONS), ("faults", MAX_FAULTS)];

/// The fields that the reader checks first.
const KEPT_FIELDS: [&str; 7] =
    ["format", "kind", "groundhog", "seed", "seed_exact", "schedule_seed", "schedule_seed_exact"];

/// Returns the outline, or `None` if the text does not have the shape of a plan.
///
/// # Errors
/// If a list exceeds its limit.
pub(super) fn read(text: &str) -> Result<Option<Value>, PlanError> {
    let mut limit_check = Ok(());
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let fields = deserializer.deserialize_map(OutlineVisitor { limit_check: &mut limit_check }).ok();
    limit_check?;
    let Some(fields) = fields else { return Ok(None) };
    let has_trailing_text = deserializer.end().is_err();
    Ok(if has_trailing_text { None } else { Some(Value::Object(fields)) })
}

struct OutlineVisitor<'a> {
    /// Receives the error of a list that is too long, so that the caller can tell it from a syntax error.
    limit_check: &'a mut Result<(), PlanError>,
}

impl<'de> Visitor<'de> for OutlineVisitor<'_> {
    type Value = Map<String, Value>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a plan")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = Map::new();
        while let Some(name) = map.next_key::<String>()? {
            if KEPT_FIELDS.contains(&name.as_str()) {
                fields.insert(name, map.next_value()?);
                continue;
            }
            let Some(&(_, limit)) = LIST_LIMITS.iter().find(|(list, _)| *list == name) else {
                map.next_value::<IgnoredAny>()?;
                continue;
            };
            // The elements have size zero, so this allocates nothing.
            let length = map.next_value::<Vec<IgnoredAny>>()?.len();
            *self.limit_check = ensure(length <= limit, "plan", format_args!("more than {limit} {name}"));
            // Stop parsing at the first list that is too long.
            self.limit_check.as_ref().map_err(A::Error::custom)?;
            fields.insert(name, Value::Array(Vec::new()));
        }
        Ok(fields)
    }
}
