//! The JSON of actions and faults. The format stores three variants as another one with `options`:
//!
//! - [`Act::Hostile`] as a flood with the option `hostile`;
//! - [`StoreAct::Rewrite`] as `without-charge` with the option `rewrite`;
//! - [`StoreAct::RemoveNote`] as `remove-store` with the option `only_note`.
//!
//! With `remote = "Self"`, serde derives the inherent functions that these traits call.

use super::hostile::{HostileBurst, Hostility};
use super::rewrites::Rewrite;
use crate::{Act, Flood, OwnFault, StoreAct};
use groundhog_engine::streams::key::Table;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value, json};

#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Options {
    Hostile(Hostility),
    Rewrite(Rewrite),
    OnlyNote(bool),
}

#[derive(Serialize)]
struct WithOptions {
    #[serde(flatten)]
    stored: Value,
    options: Options,
}

/// Splits an entry into its options and the rest. Those of a send action are its own field, and a shutdown has none.
fn split<'de, D: Deserializer<'de>>(deserializer: D) -> Result<(Value, Vec<Options>), D::Error> {
    let mut fields = Map::deserialize(deserializer)?;
    let keeps_options = fields.get("do").is_some_and(|kind| kind == "send")
        || fields.get("kind").is_some_and(|kind| kind == "shutdown");
    let options = if keeps_options { None } else { fields.shift_remove("options") };
    let invalid = |error| D::Error::custom(format_args!("options: {error}"));
    let options = Option::<Map<_, _>>::deserialize(options.unwrap_or_default()).map_err(invalid)?;
    let parse =
        |(name, value): (String, Value)| Options::deserialize(json!({ name: value })).map_err(invalid);
    Ok((fields.into(), options.into_iter().flatten().map(parse).collect::<Result<_, _>>()?))
}

impl Serialize for Act {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self::Hostile(burst) = self else { return Self::serialize(self, serializer) };
        let stored = json!(Self::Flood(burst.as_flood()));
        WithOptions { stored, options: Options::Hostile(burst.hostility) }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Act {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (fields, options) = split(deserializer)?;
        match (Self::deserialize(fields).map_err(D::Error::custom)?, &options[..]) {
            (act, []) => Ok(act),
            (Self::Flood(flood), &[Options::Hostile(hostility)]) => {
                let Flood { to, keys: party, count, every_us, bytes, .. } = flood;
                let burst = HostileBurst { hostility, to, party, count, every_us, bytes };
                let rule = "a hostile flood must have class application and no via, first_key, sequence, stamp_ms or forgery";
                if flood == burst.as_flood() { Ok(Self::Hostile(burst)) } else { Err(D::Error::custom(rule)) }
            }
            _ => Err(D::Error::custom("options: they do not apply to this action")),
        }
    }
}

impl Serialize for OwnFault {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self::Store { node, act, stopped_us } = *self else { return Self::serialize(self, serializer) };
        let (act, options) = match act {
            StoreAct::Rewrite { of, rewrite } => (StoreAct::WithoutCharge { of }, Options::Rewrite(rewrite)),
            StoreAct::RemoveNote => (StoreAct::RemoveStore, Options::OnlyNote(true)),
            _ => return Self::serialize(self, serializer),
        };
        WithOptions { stored: json!(Self::Store { node, act, stopped_us }), options }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for OwnFault {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (fields, options) = split(deserializer)?;
        let mut fault = Self::deserialize(fields).map_err(D::Error::custom)?;
        match (&mut fault, &options[..]) {
            (_, []) | (Self::Store { act: StoreAct::RemoveStore, .. }, [Options::OnlyNote(false)]) => {}
            (Self::Store { act: act @ StoreAct::RemoveStore, .. }, [Options::OnlyNote(true)]) => {
                *act = StoreAct::RemoveNote;
            }
            (Self::Store { act, stopped_us, .. }, &[Options::Rewrite(rewrite)]) => {
                let (StoreAct::WithoutCharge { of }, 1..) = (*act, *stopped_us) else {
                    let rule = "`rewrite` needs the act `without-charge` and a `stopped_us` of at least 1";
                    return Err(D::Error::custom(rule));
                };
                if rewrite == Rewrite::ExhaustedLease && of.table != Table::Sender {
                    return Err(D::Error::custom("`exhausted-lease` needs a sender record"));
                }
                *act = StoreAct::Rewrite { of, rewrite };
            }
            _ => return Err(D::Error::custom("options: they do not apply to this fault")),
        }
        Ok(fault)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RecordOf;
    use groundhog_core::plan::Entry;
    use groundhog_core::units::NodeId;
    use groundhog_engine::streams::key::Class;

    #[test]
    fn a_rewrite_that_cannot_be_applied_is_rejected() {
        let node = NodeId(1);
        let of =
            RecordOf { origin: NodeId(0), destination: node, class: Class::Control, table: Table::Receiver };
        // The invalid cases do not stop the node, use another act, or treat a receiver record as a lease.
        for (rewrite, act, stopped_us, is_valid) in [
            (Rewrite::TrailingByte, StoreAct::WithoutCharge { of }, 1, true),
            (Rewrite::TrailingByte, StoreAct::WithoutCharge { of }, 0, false),
            (Rewrite::TrailingByte, StoreAct::Clear { of }, 1, false),
            (Rewrite::ExhaustedLease, StoreAct::WithoutCharge { of }, 1, false),
        ] {
            let stored = json!(OwnFault::Store { node, act, stopped_us });
            let entry = Entry::of(&WithOptions { stored, options: Options::Rewrite(rewrite) });
            let written_again = entry.read::<OwnFault>().ok().map(|fault| Entry::of(&fault));
            assert_eq!(written_again, is_valid.then_some(entry));
        }
    }
}
