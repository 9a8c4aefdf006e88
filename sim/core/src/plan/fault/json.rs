//! The JSON form of a `FaultKind`: an object whose field `kind` names the fault.
//!
//! A kind that is not built in belongs to the protection. It is kept as plain JSON in `FaultKind::Own`, and
//! the protection validates it later.

use super::FaultKind;
use crate::plan::script::{COMMON_KINDS, fill_defaults};
use crate::plan::{Entry, PlanError};
use crate::units::FaultId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Rejects a fault whose kind is not one of the protection's `own_kinds`. `fault` is the JSON of a
/// [`FaultKind::Own`], so its kind is not built in.
pub fn check_fault_kind(id: FaultId, fault: &Entry, own_kinds: &[&str]) -> Result<(), PlanError> {
    let kind = fault.common().kind.as_str();
    if own_kinds.contains(&kind) {
        return Ok(());
    }
    let known = [own_kinds, &BUILT_IN_KINDS].concat().join("`, `");
    let problem = format!("unknown kind `{kind}`, expected one of `{known}`");
    Err(PlanError::wrong(format_args!("fault {}", id.0), problem).in_fault(id))
}

/// The `kind` values of the built-in faults. Any other value belongs to the protection.
const BUILT_IN_KINDS: [&str; 5] = ["crash", "disk", "link", "clock", "slow-processor"];

// `#[serde(remote = "Self")]` turns the derived code into the inherent functions `Self::serialize` and
// `Self::deserialize`. These two impls call them for the built-in kinds, and keep any other kind as plain
// JSON.
impl Serialize for FaultKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Own(own) => own.serialize(serializer),
            _ => Self::serialize(self, serializer),
        }
    }
}

impl<'de> Deserialize<'de> for FaultKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let entry = Entry::deserialize(deserializer)?;
        let fields = serde_json::Value::Object(entry.fields());
        if BUILT_IN_KINDS.iter().any(|kind| fields["kind"] == *kind) {
            let with_defaults = |_| Self::deserialize(fill_defaults(&*COMMON_KINDS, &entry, None));
            return Self::deserialize(fields).or_else(with_defaults).map_err(serde::de::Error::custom);
        }
        Ok(Self::Own(entry))
    }
}

/// The format has no field for the number of a result, and stores it as a poll that no run reaches.
pub(super) mod result_as_poll {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    const FIRST_RESULT: u64 = 1_000_000_000_000;

    pub fn serialize<S: Serializer>(number: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(FIRST_RESULT + number)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        u64::deserialize(deserializer)?
            .checked_sub(FIRST_RESULT)
            .ok_or_else(|| D::Error::custom("it is a poll"))
    }
}
