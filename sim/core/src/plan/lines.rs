//! Finds the line on which an action or a fault begins in the text of a plan.
//!
//! `serde_json` reports a position only with an error, so the text is read again and rejected at that item.

use super::Plan;
use crate::units::{ActionId, FaultId};
use serde::Deserializer;
use serde::de::{DeserializeSeed, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Item {
    Action(ActionId),
    Fault(FaultId),
}

impl Item {
    /// `plan` was read from `text`. Of several items with one id, the last is the wrong one.
    pub fn line(self, plan: &Plan, text: &str) -> Option<usize> {
        let (list, index) = match self {
            Self::Action(id) => ("actions", plan.actions.iter().rposition(|action| action.id == id)?),
            Self::Fault(id) => ("faults", plan.faults.iter().rposition(|fault| fault.id == id)?),
        };
        let error = serde_json::Deserializer::from_str(text).deserialize_map(StopAt { list, index }).err()?;
        Some(error.line())
    }
}

/// Visits a plan and then one of its lists, and fails at the start of the element with this index.
#[derive(Clone, Copy)]
struct StopAt {
    list: &'static str,
    index: usize,
}

impl<'de> DeserializeSeed<'de> for StopAt {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, list: D) -> Result<(), D::Error> {
        list.deserialize_seq(self)
    }
}

impl<'de> Visitor<'de> for StopAt {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a plan")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut plan: A) -> Result<(), A::Error> {
        while let Some(name) = plan.next_key::<String>()? {
            if name == self.list {
                plan.next_value_seed(self)?;
            } else {
                plan.next_value::<IgnoredAny>()?;
            }
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        for _ in 0..self.index {
            list.next_element::<IgnoredAny>()?;
        }
        // The element is an object, so this fails at its opening brace.
        list.next_element::<bool>()?;
        Err(A::Error::custom("the list is shorter"))
    }
}
