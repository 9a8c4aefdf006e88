//! What a line of a recording says: the part that is the same for every protection.

use super::Judge;
use groundhog_engine::host::memory::MemoryMachine;
use serde::de::value::MapDeserializer;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;
use std::borrow::Cow;
use std::fmt;

/// One line.
pub struct Line<J: Judge> {
    /// The node's wall clock.
    pub at_ms: u64,
    /// Whom it came from, where it says so.
    pub origin: Option<String>,
    /// What happened.
    pub act: Act<J>,
}

/// What happened.
pub enum Act<J: Judge> {
    /// The limits and the name of the node are said.
    Config(J::Config, String),
    /// The process ends in this way, and begins anew.
    Restart(fn(&MemoryMachine)),
    /// Something that only the protection knows.
    Own(J::Line),
}

/// What a node is called unless its recording says so.
pub const NAME: &str = "me";

/// Reads a line.
///
/// # Errors
/// Says what is wrong with it.
pub fn read<J: Judge>(line: &[u8]) -> Result<Line<J>, String> {
    let mut fields: Fields<'_> = serde_json::from_slice(line)
        .map_err(|error| format!("the line is no JSON object: {}", told(&error)))?;
    let at_ms = fields.take("at_ms").ok_or("missing field `at_ms`, the node's wall clock")?;
    if fields.get("at_ms").is_some() {
        return Err("`at_ms` stands there twice".to_owned());
    }
    let at_ms = at_ms.as_u64().ok_or("`at_ms` is no whole number of milliseconds")?;
    let origin =
        fields.get(J::ORIGIN).map(|origin| origin.as_str().map_or_else(|| origin.to_string(), str::to_owned));
    let act = match fields.get("do").and_then(Value::as_str) {
        Some("config") => {
            fields.take("do");
            let name = fields.take("name").unwrap_or_else(|| NAME.into());
            let name = name.as_str().ok_or("`name` is no text")?.to_owned();
            Act::Config(fields.parsed()?, name)
        }
        Some("restart") if fields.0.len() == 1 => Act::Restart(MemoryMachine::crash),
        Some("power-loss") if fields.0.len() == 1 => Act::Restart(MemoryMachine::lose_power),
        Some("restart" | "power-loss") => return Err("only `at_ms` and `do` belong here".to_owned()),
        _ => Act::Own(fields.parsed()?),
    };
    Ok(Line { at_ms, origin, act })
}

/// Whether a line that cannot be read may have been to say the limits.
pub fn may_be_config(line: &[u8]) -> bool {
    let act = serde_json::from_slice::<Value>(line).map(|line| line["do"].as_str().map(str::to_lowercase));
    act.map_or(true, |act| act.as_deref() == Some("config"))
}

/// The fields of a line, in their order. There are so few that a map of them costs more than all else here.
struct Fields<'a>(Vec<(Cow<'a, str>, Value)>);

impl Fields<'_> {
    fn get(&self, name: &str) -> Option<&Value> {
        self.0.iter().find(|(other, _)| other == name).map(|(_, value)| value)
    }

    fn take(&mut self, name: &str) -> Option<Value> {
        let place = self.0.iter().position(|(other, _)| other == name)?;
        Some(self.0.remove(place).1)
    }

    fn parsed<T: DeserializeOwned>(&self) -> Result<T, String> {
        self.read_without(None).map_err(|error| {
            let error = told(&error);
            let act = self.get("do").and_then(Value::as_str).unwrap_or_default();
            if error.starts_with(&format!("unknown variant `{act}`")) {
                return format!("{error}; or `config`, `restart`, `power-loss`, which every protection has");
            }
            self.at_fault::<T>(&error).map_or_else(|| error.clone(), |name| format!("`{name}`: {error}"))
        })
    }

    fn read_without<T: DeserializeOwned>(&self, name: Option<&str>) -> Result<T, serde_json::Error> {
        let others = self.0.iter().filter(|(other, _)| Some(&**other) != name);
        T::deserialize(MapDeserializer::new(others.map(|(name, value)| (&**name, value))))
    }

    /// The field whose value is wrong. The error does not name it; without that field there is another error.
    fn at_fault<T: DeserializeOwned>(&self, error: &str) -> Option<&str> {
        if !error.starts_with("invalid ") {
            return None;
        }
        let without = |name: &str| self.read_without::<T>(Some(name)).err();
        let is_at_fault = |name: &&str| without(name).is_none_or(|other| told(&other) != error);
        self.0.iter().map(|(name, _)| &**name).filter(|name| *name != "do").find(is_at_fault)
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Fields<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

        struct Object;
        impl<'de> Visitor<'de> for Object {
            type Value = Fields<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Fields<'de>, A::Error> {
                let mut fields = Vec::with_capacity(16);
                while let Some((Name(name), value)) = map.next_entry()? {
                    fields.push((name, value));
                }
                Ok(Fields(fields))
            }
        }
        deserializer.deserialize_map(Object)
    }
}

/// Without the place in the text where it is always line 1.
fn told(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let place = format!(" at line {} column {}", error.line(), error.column());
    text.strip_suffix(&place).map_or_else(|| text.clone(), str::to_owned)
}
