//! Parses one record of a log. The fields and actions that all protections share are parsed first, and then
//! those of one protection.
//!
//! The field `do` names the action. A protection declares its actions as an enum, [`Judge::Line`], that
//! derives `Deserialize`. [`ActionDeserializer`] presents `do` to that enum as the variant, and the record's
//! other fields as the variant's fields.

use super::Judge;
use super::fields::Fields;
use crate::input::logs::{keywords, spellings};
use groundhog_engine::host::memory::MemoryMachine;
use serde::de::{DeserializeSeed, EnumAccess, Error as _, IntoDeserializer, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Error, Value};

/// The name of the node, unless `config` sets one.
pub const DEFAULT_NAME: &str = "me";

const SHARED_ACTIONS: [&str; 3] = ["config", "restart", "power-loss"];

/// A parsed record. It differs from `J::Line`, which is only the action of a protection.
pub struct Line<J: Judge> {
    /// The node's wall clock.
    pub at_ms: u64,
    /// The sender, if the action has one.
    pub origin: Option<String>,
    /// The verdict of the real node.
    pub observed: Option<String>,
    /// When the message was signed, if the action has a signed message.
    pub stamp_ms: Option<u64>,
    pub action: Action<J>,
}

/// The event that a record describes.
pub enum Action<J: Judge> {
    /// Sets the node's limits and name.
    Config { config: J::Config, name: String },
    /// Crashes the node with this function, and restarts it.
    Restart(fn(&MemoryMachine)),
    /// An action of the protection.
    Protection(J::Line),
}

/// Parses a record. Its extra fields remain in `fields`.
pub fn parse<J: Judge>(fields: &mut Fields) -> Result<Line<J>, Error> {
    let action: String = fields.require("do", "the action")?;
    let at_ms = fields.require("at_ms", "the node's wall clock")?;
    let observed = fields.take("observed")?.map(observed_verdict).transpose()?;
    let action = match keywords::find(&action, &SHARED_ACTIONS) {
        Some("restart") => Action::Restart(MemoryMachine::crash),
        Some("power-loss") => Action::Restart(MemoryMachine::lose_power),
        Some("config") => {
            let name = fields.take("name")?.unwrap_or_else(|| DEFAULT_NAME.to_owned());
            Action::Config { config: J::Config::deserialize(&mut *fields)?, name }
        }
        _ => Action::Protection(J::Line::deserialize(ActionDeserializer { action: &action, fields })?),
    };
    // A sender that is neither a string nor a number is named by its JSON text.
    let origin = fields.get(J::ORIGIN);
    let origin = origin.map(|field| String::deserialize(field).unwrap_or_else(|_| field.value.to_string()));
    let stamp_ms = fields.get("stamp_ms").map(u64::deserialize).transpose()?;
    Ok(Line { at_ms, origin, observed, stamp_ms, action })
}

/// The verdict that the field `observed` names. True means `accept`, and false means `reject`.
fn observed_verdict(value: Value) -> Result<String, Error> {
    let word = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match spellings::boolean(&word) {
        Some(true) => Ok("accept".to_owned()),
        Some(false) => Ok("reject".to_owned()),
        None if value.is_string() => Ok(word),
        None => Err(Error::custom("`observed`: expected a verdict, true or false")),
    }
}

/// Whether a record that [`parse`] has seen is `config`, possibly misspelled. A malformed `config` must not
/// be skipped, because all verdicts depend on its limits.
pub fn is_config(fields: &Fields) -> bool {
    let action = fields.get("do").and_then(|field| field.value.as_str());
    action.is_some_and(|action| keywords::is_near_miss(action, "config"))
}

/// The protection's own actions and the shared ones.
pub fn action_names<J: Judge>() -> Vec<&'static str> {
    let mut actions: &[&str] = &[];
    // This fails. It is called only to learn the names that serde asks for.
    _ = J::Line::deserialize(VariantNames(&mut actions));
    [actions, &SHARED_ACTIONS].concat()
}

/// The field names of all actions. To find them, it parses a record of each action that has only `do` and
/// `at_ms`, and collects the names that the parser asks for.
pub fn field_names<J: Judge>() -> Vec<&'static str> {
    let mut names = Vec::new();
    for action in action_names::<J>() {
        let mut fields =
            Fields::new(vec![("do".into(), action.into()), ("at_ms".into(), 0.into())], Vec::new());
        _ = parse::<J>(&mut fields);
        for name in fields.known_names() {
            if !names.contains(&name) {
                names.push(name);
            }
        }
    }
    names
}

/// Stores the names of an enum's variants instead of deserializing it.
struct VariantNames<'a>(&'a mut &'static [&'static str]);

impl<'de> Deserializer<'de> for VariantNames<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("there is no value"))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        *self.0 = variants;
        self.deserialize_any(visitor)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

/// Deserializes the enum variant that `do` names. `#[serde(tag)]` would hide the variant's field names and
/// types.
struct ActionDeserializer<'de> {
    action: &'de str,
    fields: &'de mut Fields,
}

impl<'de> Deserializer<'de> for ActionDeserializer<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_enum(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        actions: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let Some(action) = keywords::find(self.action, actions) else {
            let expected = [actions, &SHARED_ACTIONS].concat().join("`, `");
            let found = self.action;
            return Err(Error::custom(format_args!(
                "`do`: unknown action `{found:.80}`, expected one of `{expected}`"
            )));
        };
        visitor.visit_enum(Self { action, ..self })
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

impl<'de> EnumAccess<'de> for ActionDeserializer<'de> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        seed.deserialize(self.action.into_deserializer()).map(|variant| (variant, self))
    }
}

impl<'de> VariantAccess<'de> for ActionDeserializer<'de> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self.fields)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.fields.deserialize_tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.fields.deserialize_struct("", names, visitor)
    }
}
