//! Reads a plan without building its lists of actions and faults. As JSON values they take twenty times their text.

use super::PlanError;
use super::check::{MAX_ACTIONS, MAX_FAULTS, ensure};
use serde::Deserializer;
use serde::de::{Error, IgnoredAny, MapAccess, Visitor};
use serde_json::{Map, Value};
use std::fmt;

const LIMITS: [(&str, usize); 2] = [("actions", MAX_ACTIONS), ("faults", MAX_FAULTS)];

/// Returns the plan's fields with both lists emptied, or `None` if the text does not have the shape of a plan.
///
/// # Errors
/// If a list exceeds its limit.
pub(super) fn read(text: &str) -> Result<Option<Value>, PlanError> {
    let mut excess = Ok(());
    let mut deserializer = serde_json::Deserializer::from_str(text);
    let fields = deserializer.deserialize_map(Outline { excess: &mut excess }).ok();
    excess?;
    Ok(fields.filter(|_| deserializer.end().is_ok()).map(Value::Object))
}

struct Outline<'a> {
    excess: &'a mut Result<(), PlanError>,
}

impl<'de> Visitor<'de> for Outline<'_> {
    type Value = Map<String, Value>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a plan")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = Map::new();
        while let Some(name) = map.next_key::<String>()? {
            let Some(&(_, limit)) = LIMITS.iter().find(|(list, _)| *list == name) else {
                fields.insert(name, map.next_value()?);
                continue;
            };
            // The elements have size zero, so this allocates nothing.
            let length = map.next_value::<Vec<IgnoredAny>>()?.len();
            *self.excess = ensure(length <= limit, "plan", format_args!("more than {limit} {name}"));
            self.excess.as_ref().map_err(A::Error::custom)?;
            fields.insert(name, Value::Array(Vec::new()));
        }
        Ok(fields)
    }
}
